"""A proof that a rollout completes, without a simulation: every step has room to spare.

Take a pod of the workload and its node. The replacement fits there once the pod is gone. No waiting
pod and no new pod (new_pods.py) fits there, not even once all pods of the workload are gone: earlier
replacements may have gone elsewhere. Then nobody can take the pod's room, and the replacement always
has at least this node. So every step completes. A workload that surges also needs a node with room
for one more pod now, where no waiting pod fits.

If rules relate a waiting pod to other nodes, only rules about the node itself count. Nor may a
waiting pod that gets another node keep the replacement away: by its anti-affinity, or because it
evicts a pod there which then takes the room.

If any of this is uncertain the rollout is simulated, which takes hundreds of times as long.
"""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.api.pod import Pod
from kschedx.api.policy import ResourceQuota
from kschedx.api.record import Record
from kschedx.api.scheduling import PREEMPT_NEVER
from kschedx.api.workloads.workload import Rollable
from kschedx.cluster.attachments import disks_of
from kschedx.cluster.ownership import Owner
from kschedx.cluster.views import NodeView, PodView
from kschedx.engine.causes.cause import Outcome
from kschedx.engine.plugin import CycleError
from kschedx.engine.rules import Rules
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.controllers.kinds import why_not_simulated
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.scenarios.rollout.new_pods import ExtraPods
from kschedx.snapshot.snapshot import Snapshot


class _Rival(Record):
    """A pending or new pod that might take the capacity that a rollout frees."""

    workload: Owner | None
    """The workload of a hypothetical new pod; None for a pod that is already pending."""
    rules: Rules
    looks_elsewhere: bool

    def is_rejected(self, node: NodeView) -> bool:
        """Whether the node certainly rejects this pod."""
        if not self.rules.looks_at(node.name):
            return True
        if self.looks_elsewhere:
            return self.rules.rejected_by_node_alone(node)
        try:
            return self.rules.trace(node, every=False).outcome > Outcome.NOT_CHECKED
        except CycleError:
            return False


class RoomToSpare:
    """Proves that rollouts in one snapshot have enough capacity, without simulating them."""

    def __init__(
        self, control_plane: ControlPlane, snapshot: Snapshot, extra: ExtraPods | None = None
    ) -> None:
        """Prepare the proofs. `extra` holds new pods that may be created during a rollout."""
        self._scheduler = control_plane.scheduler
        self._state = control_plane.initial_state(snapshot)
        self._cluster = cluster = self._state.cluster
        pods = [pod for node in cluster.nodes.values() for pod in node.pods]
        self._lowest = min((pod.priority for pod in pods), default=0)
        """The lowest priority of any scheduled pod. A pod with a higher one may preempt."""
        uncertain = cluster.nominated or snapshot.all(ResourceQuota)
        self._certain = not uncertain and not cluster.terminating
        self._rivals: list[_Rival] = []
        waiting = {self._scheduler.shape(pod): pod for pod in cluster.waiting.values()}
        for pod in waiting.values():
            self._add_rival(pod, None)
        for workload, pod in (extra or {}).items():
            self._add_rival(pod, workload)

    def _add_rival(self, pod: PodView, workload: Owner | None) -> None:
        if self._scheduler.held(pod, self._cluster) is not None:
            return
        try:
            rules = self._scheduler.rules(pod, self._cluster)
        except CycleError:
            self._certain = False
            return
        if rules.rejection is None:
            self._certain = self._certain and not rules.not_checked
            looks_elsewhere = self._scheduler.looks_elsewhere(pod, self._cluster)
            self._rivals.append(_Rival(workload, rules, looks_elsewhere))

    def proves(self, item: Rollable) -> bool:
        """Whether the rollout certainly completes, given that the pods' requirements stay equal."""
        pods = self._pods_of(item)
        if not self._certain or not pods or not item.has_simple_rollout or why_not_simulated(item):
            return False
        by_node: dict[str, list[PodView]] = {}
        for live in pods:
            by_node.setdefault(live.node, []).append(live.view)
        if any(True for live in pods for _ in disks_of(live.pod, self._state.snapshot)):
            return False  # a replacement may have to wait for the volume
        own = Owner.of(item)
        rivals = [rival for rival in self._rivals if rival.workload != own]
        return (
            len(pods) == item.desired_pods
            and all(live.ready for live in pods)
            and all(self._keeps_room(name, there, rivals) for name, there in by_node.items())
            and self._has_room_to_surge(item.surge_pods, pods[0].view)
        )

    def _pods_of(self, item: Rollable) -> list[LivePod]:
        """Return the workload's pods that have not ended."""
        pods = self._state.store.pods_of_workload(Owner.of(item))
        return [live for live in pods if not live.terminal]

    def _keeps_room(self, name: str, pods: Sequence[PodView], rivals: Sequence[_Rival]) -> bool:
        """Whether each pod's replacement fits the node and no competing pod does.

        Competing pods must not fit even after all of these pods have left.
        """
        node = self._cluster.nodes[name]
        lowest = min(other.priority for other in node.pods)
        emptied = node.without(pods)
        if any(r.rules.pod.priority > lowest or not r.is_rejected(emptied) for r in rivals):
            return False
        rules = [(pod, self._replacement(pod)) for pod in pods]
        return all(own is not None and own.fits(node, removed=(pod,)) for pod, own in rules)

    def _replacement(self, pod: PodView) -> Rules | None:
        """Return the scheduling rules of the pod's replacement; None if they are not certain."""
        new = self._cluster.view(pod.pod.with_spec(node_name=""))
        if (
            self._scheduler.looks_elsewhere(new, self._cluster)
            or self._scheduler.held(new, self._cluster) is not None
            or any(self._keeps_away(rival, new) for rival in self._rivals)
        ):
            return None
        rules = self._scheduler.rules_if_tried(new, self._cluster)
        return None if rules is None or rules.not_checked else rules

    def _keeps_away(self, rival: _Rival, pod: PodView) -> bool:
        """Whether a competing pod on another node might keep this pod off its own node."""
        other = rival.rules.pod
        evicts = other.priority > self._lowest
        if pod.pod.spec.preemption_policy == PREEMPT_NEVER and evicts:
            return True
        terms = other.affinity.required_anti
        if not any(term.may_match(pod.namespace, pod.labels) for term in terms):
            return False
        return evicts or not all(map(rival.is_rejected, self._cluster.nodes.values()))

    def _has_room_to_surge(self, surge: int, pod: PodView) -> bool:
        """Whether the nodes have free capacity for `surge` more copies of the pod now."""
        rules = self._replacement(pod) if surge else None
        if rules is None:
            return surge == 0
        copy = self._cluster.view(Pod(metadata=pod.pod.metadata, spec=pod.pod.spec))
        for node in self._cluster.nodes.values():
            if any(r.workload is None and not r.is_rejected(node) for r in self._rivals):
                continue  # a pending pod may take this capacity first
            filled = node
            while surge > 0 and rules.fits(filled):
                surge -= 1
                filled = filled.with_pod(copy)
        return surge == 0
