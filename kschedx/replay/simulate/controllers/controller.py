"""The base class of simulated controllers, such as the one for Deployments.

To predict a rollout or a drain, kschedx runs a model of each workload's controller in a `World`,
the state of one simulation. A controller creates and deletes pods in `sync`. Most of its other
methods describe its state for the report, and their defaults mean "nothing to say". Facts about a
kind that need no simulation are in `model/api/workloads/workload.py`.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import ClassVar, cast

from kschedx.base.record import Record
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.facts import Basis, OutsideWait, StrategyStep
from kschedx.replay.simulate.controllers.templates import pod_from_template, pod_suffix
from kschedx.replay.simulate.events import RESYNC
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_limit import pod_limit
from kschedx.replay.simulate.world import World


class MissedDeadline(Record):
    """A progress deadline that a rollout has missed."""

    at: Seconds
    """The second of the simulation at which the deadline runs out."""
    deadline_seconds: int


class Controller[W: Workload](ABC):
    """The base class of controllers, which create and delete the pods of one workload.

    Each instance belongs to one simulation and keeps its own state. Subclasses must implement only
    `sync`. If the workload kind has rollouts, they also report which pods have the newest template.
    """

    model_basis: Basis = Basis.SOURCE
    """How kschedx knows what the real controller does. Every answer about a rollout states it."""
    awaited_state: ClassVar[str] = "available"
    """The state that a new pod must reach before the rollout continues.

    It is "available" or "Ready". Reports show this word.
    """
    assumption: ClassVar[str] = ""
    """A sentence for reports that states what the simulation assumes about this controller.

    Empty unless the simulation assumes behaviour that Kubernetes does not guarantee.
    """
    warning: str = ""
    """A sentence for reports on a side effect of the controller's actions, such as lost data."""

    failure_reason: str = ""
    """A clause on why the workload has failed for good, as a Job can; else empty."""

    def __init__(self, world: World, owner: Owner) -> None:
        self.world = world
        self.owner = owner

    @property
    def item(self) -> W:
        """The workload that this controller manages, as it is stored now."""
        return cast("W", self.world.store.workloads[self.owner])

    @abstractmethod
    def sync(self) -> None:
        """Take one step towards the workload's spec.

        This is called whenever one of the workload's pods changes.
        """

    def create_pod(self, template: PodTemplate, labels: Mapping[str, str]) -> bool:
        """Create a pod from `template`, with a generated name and the extra `labels`.

        Return False if the API server refuses the pod, for example because of a quota.
        """
        world = self.world
        item = self.item
        name = f"{item.name}-{pod_suffix(world.admission.next_serial())}"
        pod = pod_from_template(template, item, name, labels, world.timestamp())
        return world.create_pod(world.admission.admit_replica(pod), self.owner)

    def desired_pods(self) -> int:
        return self.item.replicas

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        """Return those of `pods` that have the workload's current template."""
        return [live for live in pods if self.has_template(live, self.item.template)]

    def owners_of_updated_pods(self) -> Sequence[Owner]:
        """Return the direct controllers whose pods may have the workload's current template."""
        return self.world.store.pod_owners(self.owner)

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        """Whether a pod of the workload was created from this template."""
        return True

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        """Describe the setting that keeps the pods in `old` from being replaced.

        An example is "the Deployment is paused". The result is empty if there is no such setting.
        `healthy` tells whether all desired pods exist and are available.
        """
        return ""

    def outside_wait(self) -> OutsideWait | None:
        """Return what the controller waits for in the snapshot, such as a hook; None if nothing.

        Only something outside the simulation, such as another program, can end such a wait. The
        simulation assumes that it ends at once, unless `World.outside_waits_never_end` is set.
        """
        return None

    def is_sure_to_complete(self) -> bool:
        """Return whether the running rollout is known to complete without evicting a pod.

        The caller makes sure that nothing else changes in the cluster. False means unknown.
        """
        return False

    def count_unchanged_pods(self) -> int:
        """Return the number of the workload's pods that the change does not affect.

        An example is the pods of an operator's other node pools, if only one pool is changed.
        """
        return 0

    def describe_replacement(self) -> str:
        """Return a clause on how the pods are replaced; empty if the workload's kind implies it."""
        return ""

    def stated_assumptions(self) -> Iterable[str]:
        """Return assumptions that every answer shows, as clauses after "assumes that"."""
        return ()

    def risk_when_stuck(self) -> str:
        """Return a clause on harm that may follow if a pod stays Pending; usually empty."""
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

    def strategy_step(self) -> StrategyStep | None:
        """Return the step that the update has reached, as in a canary; None if it has no steps."""
        return None

    def update_assumptions(self) -> Iterator[str]:
        """Yield what this update is assumed to get from outside, such as a person's promotion."""
        yield from ()

    @property
    def untested_features(self) -> tuple[str, ...]:
        """The features in use whose model was not compared with the real controller.

        They were written from its source code. `model_basis` applies to all other features.
        """
        return ()

    @property
    def abort_after_seconds(self) -> int | None:
        """The seconds without progress after which the controller aborts this update.

        None if no abort is due in the update's current state.
        """
        return None

    def abort(self) -> None:
        """Abort the update, so that the old pods return."""
        raise NotImplementedError


def cap_pods_to_create(world: World, owner: Owner, existing: int, missing: int) -> int:
    """Return how many of a controller's missing pods to create in the simulation.

    The controller has `existing` pods and wants `missing` more. A manifest may ask for far more
    replicas than can be simulated, so the pods beyond `pod_limit` are only counted, in
    `World.unsimulated_pods`.
    """
    count = missing and min(missing, max(pod_limit(world, owner, existing + missing) - existing, 0))
    world.unsimulated_pods[owner] = missing - count
    return count


def resync_when_available(
    world: World, owner: Owner, min_ready_seconds: int, pods: Iterable[LivePod] | None = None
) -> None:
    """Schedule a sync of the workload for the time when its next pod becomes available.

    A pod becomes available once it has been ready for `min_ready_seconds`. Only `pods` count, if
    they are given.
    """
    if not min_ready_seconds:
        return
    store = world.store
    available_if_ready_at = world.now - min_ready_seconds
    if pods is None:
        tallies = map(store.tally_of, store.pod_owners(owner))
        times = [tally.first_ready_time_after(available_if_ready_at) for tally in tallies]
    else:
        times = [live.ready_since for live in pods]
    recent_times = [time for time in times if time is not None and time > available_if_ready_at]
    if recent_times:
        world.event_queue.add(min(recent_times) + min_ready_seconds, RESYNC, owner)
