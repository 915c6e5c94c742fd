"""The contract for controllers, which simulate the behaviour of a workload kind over time.

Facts about a kind that need no simulation are in `api/workloads/workload.py`.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import ClassVar, Generic, TypeVar, cast

from kschedx.api.pod import PodTemplate
from kschedx.api.record import Record
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.clock import Seconds
from kschedx.cluster.ownership import Owner
from kschedx.simulate.controllers.templates import pod_from_template, pod_suffix
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World

W = TypeVar("W", bound=Workload)


class MissedDeadline(Record):
    """A missed progress deadline of a rollout: the time at which it expired, and its length."""

    at: Seconds
    deadline_seconds: int


class Controller(ABC, Generic[W]):
    """Creates and deletes the pods of one workload in one simulation, and keeps its own state.

    Only `sync` is required. The controller of a kind with rollouts also tells which pods are new.
    """

    awaited_state: ClassVar[str] = "available"
    """The state that a new pod must reach before the rollout goes on, as reports name it.

    It is "available" or "Ready".
    """
    assumption: ClassVar[str] = ""
    """A sentence for reports that states what the simulation assumes about this controller.

    Empty unless the simulation assumes behaviour that Kubernetes does not guarantee.
    """

    def __init__(self, world: World, owner: Owner) -> None:
        self.world = world
        self.owner = owner

    @property
    def item(self) -> W:
        """The workload as it is stored now."""
        return cast("W", self.world.store.workloads[self.owner])

    @abstractmethod
    def sync(self) -> None:
        """Take one step towards the workload's spec.

        This is called whenever one of its pods changes.
        """

    def create_pod(self, template: PodTemplate, labels: Mapping[str, str]) -> bool:
        """Create a pod with a generated name and these extra labels; False if a quota forbids it."""
        world, item = self.world, self.item
        name = f"{item.name}-{pod_suffix(world.admission.next_serial())}"
        pod = pod_from_template(template, item, name, labels, world.timestamp())
        return world.create(world.admission.admit_pod(pod), self.owner)

    def desired_pods(self) -> int:
        """Return the number of pods that the workload should have now."""
        return self.item.replicas

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        """Return those of the workload's pods that have its newest template."""
        return [live for live in pods if self.has_template(live, self.item.template)]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        """Whether a pod of the workload was created from this template."""
        return True

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        """Describe the setting that keeps these old pods from being replaced; empty if none does.

        An example is "the Deployment is paused". `healthy` tells whether all desired pods exist and
        are available.
        """
        return ""

    def missed_deadline(self, *, complete: bool, changes: int) -> MissedDeadline | None:
        """Return the progress deadline that the rollout misses, or None if it misses none.

        `changes` is the number of times that the workload's spec was updated. `complete` tells
        whether the rollout has finished.
        """
        return None

    def pods_to_delete(self, active: Sequence[LivePod], count: int) -> Sequence[LivePod]:
        """Return the `count` pods that a scale-down would delete first; empty if unknown."""
        return ()
