"""The result of the simulation for the pods of new and scaled-up workloads."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING

from kschedx.base.record import Record, cached_property
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import SCALED, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.pod_counts import part_of, pods_would_not
from kschedx.changes.scenarios.pending_pod import with_autoscaler
from kschedx.changes.verdicts.origin import RiskFacts, RiskOrigin
from kschedx.diagnosis.explain.autoscaling.simulated import (
    not_checked_in,
    why_scale_up_is_unknown,
)
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.attachments import AttachedElsewhere
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_limit import room_on_empty_nodes

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod


class PendingPods(Record):
    """The pods of one workload that have no node when the simulation ends."""

    target: Target
    pods: Sequence[LivePod]
    first: DiagnosedPod
    """The first of `pods`, with the reason why it has no node."""
    unknown_reason: str
    """The reason why kschedx cannot tell whether the pods get a node; empty if it can tell."""

    @property
    def held_reason(self) -> str:
        """The reason why the scheduler does not try to place the pods, such as a scheduling gate.

        Empty if it does try.
        """
        held = self.first.attempt.held
        situation = self.first.evidence.situation
        if held is None or situation is Situation.REJECTED_BEFORE_NODES:
            return ""
        if isinstance(held.causes[0], SchedulerNotServed):
            return held.causes[0].sentence()  # its diagnosis is about what a real pod has recorded
        return self.first.reason

    @property
    def rejected(self) -> bool:
        """Whether it is certain that the scheduler tries to place the pods and finds no node."""
        return not self.unknown_reason and not self.held_reason


class PodsWithoutNode(RiskFacts):
    """New pods that the scheduler rejects."""

    applied: SimulatedApply
    pending: PendingPods
    not_created: int
    """The number of further pods like them that need a node too."""
    alike: Sequence[Target] = ()
    """The other written workloads whose pods it rejects with the same diagnosis."""


class PartlySimulated(Record):
    """A workload with more pods than the simulation creates. All simulated pods got a node."""

    target: Target
    simulated: int
    wanted: int
    capacity: int
    """The number of the workload's pods that the nodes could hold if they were empty."""


class BlockedVolume(Record):
    """A volume that is in use on one node, so that pods on other nodes cannot start."""

    target: Target
    volume: AttachedElsewhere
    blocked: int
    """The number of the workload's pods that wait for a volume on another node."""
    wanted: int

    def origin(self) -> RiskOrigin:
        name = self.target.shown
        claim = self.volume.claim
        return RiskOrigin(
            name,
            pods_would_not(self.blocked, self.wanted, name, "start"),
            "its volume is attached to another node",
            tuple(self._rows()),
            suspects=tuple(suspects.claim_name(claim)),
            about=f"volume of {claim}",
            amount=self.blocked,
        )

    def _rows(self) -> Iterator[Row]:
        volume = self.volume
        claim = relative_name(volume.claim, self.target.shown.namespace)
        yield Row(Label.NEEDS, f"the volume of claim {claim}")
        if volume.pod_count:
            yield Row(Label.USED_BY, f"{format_count(volume.pod_count, 'pod')} on {volume.node}")
        else:
            yield Row(Label.FOUND, f"it stays attached to {volume.node}")
        if volume.driver:
            yield Row(Label.UNSURE, f"whether {volume.driver} can attach it to two nodes")
        else:
            yield Row(Label.WHY, "only one node can use it at a time (Multi-Attach error)")


class NewPods(Record, dict=True):
    """The new pods that do not run when the simulation ends, grouped by the kind of reason."""

    applied: SimulatedApply
    """The simulation in which the new pods were placed."""

    @cached_property
    def pending(self) -> Sequence[PendingPods]:
        return [
            self._diagnose(target, pods)
            for target in self.applied.new_or_scaled
            if (pods := self._without_node(target))
        ]

    @property
    def partly_simulated(self) -> Iterator[PartlySimulated]:
        """The workloads that were too large to simulate fully and have no Pending pod."""
        applied = self.applied
        world = self.applied.world
        for target in applied.new_or_scaled:
            pods = applied.pods(target) if world.count_unsimulated_pods(target.owner) else []
            if pods and not self._without_node(target):
                capacity = room_on_empty_nodes(world, pods[0].view)
                yield PartlySimulated(target, len(pods), wanted_pods(applied, target), capacity)

    @property
    def blocked_volumes(self) -> Iterator[BlockedVolume]:
        """The volumes that keep new pods from starting, because they are attached to another node.

        Only the first such volume of each workload is included.
        """
        applied = self.applied
        world = self.applied.world
        for target in applied.new_or_scaled:
            volumes = [
                attached[0]
                for live in applied.pods(target)
                if live.node
                and (attached := world.attachments.attached_elsewhere(live.pod, world.snapshot))
            ]
            if volumes:
                yield BlockedVolume(target, volumes[0], len(volumes), wanted_pods(applied, target))

    @property
    def doubted(self) -> Iterator[tuple[Target, str]]:
        """The workloads with a new pod that has a node and may never start, with the reason."""
        world = self.applied.world
        for target in self.applied.new_or_scaled:
            if not self._without_node(target):
                reasons = (world.doubts.get(live.uid) for live in self._new(target))
                yield from ((target, why) for why in islice(filter(None, reasons), 1))

    @property
    def never_started(self) -> Iterator[tuple[Target, Sequence[StartObstacle]]]:
        """The workloads with new pods that have a node and never start, with what each lacks."""
        obstacles = self.applied.world.cannot_start
        for target in self.applied.new_or_scaled:
            found = filter(None, (obstacles.get(live.uid) for live in self._new(target)))
            # A DaemonSet's pod for a node that is down waits for that node, whatever its manifest.
            is_agent = target.workload is not None and target.workload.one_per_node
            of_node = NeedKind.NODE, NeedKind.NETWORK
            if reasons := [each for each in found if not (is_agent and each.need in of_node)]:
                yield target, reasons

    def _new(self, target: Target) -> Iterator[LivePod]:
        first = self.applied.world.initial
        return (live for live in self.applied.pods(target) if not first.has(live))

    def without_nodes(self, workloads: Iterable[PendingPods]) -> Iterator[RiskOrigin]:
        return map(self._without_nodes, workloads)

    def _without_nodes(self, pending: PendingPods) -> RiskOrigin:
        from kschedx.changes.detection.new_pods.diagnosed_pod import cause_rows
        from kschedx.diagnosis.explain.investigation import investigate
        from kschedx.diagnosis.explain.obstacles import Obstacles, obstacles_of

        target = pending.target
        first = pending.first
        wanted = wanted_pods(self.applied, target)
        missing = len(pending.pods)
        workload = target.workload
        not_created = _not_created_yet(self.applied, pending, wanted)
        if workload is not None and workload.one_per_node:
            nodes = f"{missing} of {format_count(wanted, 'node')}"
            effect = f"its pod does not fit {nodes}"
            headline = f"the pod of {target.shown} would not fit {nodes}"
        else:
            missing += not_created
            placed = (live for live in self.applied.pods(target) if live.node)
            wanted, noun = counted_pods(self.applied, target, placed)
            pods = "the pod" if workload is None else part_of(missing, wanted, noun)
            effect = f"{pods} {inflect(missing, 'gets', 'get')} no node"
            headline = pods_would_not(missing, wanted, target.shown, "get a node", noun)
        found = investigate(with_autoscaler(first.evidence, self.applied.world))
        obstacles = obstacles_of(found.evidence) or Obstacles()
        causes = tuple(cause_rows(obstacles.blockers, found.evidence))
        blockers = tuple((each.subject, each.nodes, each.short_by) for each in obstacles.blockers)
        fields = first.suspects
        count = suspects.replicas(wanted)
        if missing < wanted:  # some pods get a node, so there may just be too many
            fields = (*count, *fields) if target.change == SCALED else (*fields, *count)
        return RiskOrigin(
            target.shown,
            headline,
            found.reason or first.reason,
            (*found.rows, *self._manifest_rows(pending, missing), *causes),
            facts=PodsWithoutNode(self.applied, pending, not_created, self._alike(pending)),
            suspects=fields,
            amount=missing,
            effect=effect,
            cause=(found.shared_reason, *(row.text for row in causes)),
            shared_cause=(found.shared_cause, blockers),
        )

    def _alike(self, pending: PendingPods) -> list[Target]:
        code = pending.first.diagnosis.code
        others = (each for each in self.pending if each.target is not pending.target)
        return [
            each.target for each in others if each.rejected and each.first.diagnosis.code == code
        ]

    def _manifest_rows(self, pending: PendingPods, missing: int) -> Iterator[Row]:
        """Yield what the diagnosis of one pod does not show. `missing` pods get no node."""
        target = pending.target
        shortage = pending.first.evidence.shortage
        if shortage is not None and self._takes_room(shortage, target):
            yield Row(Label.NOTE, "other new pods of these manifests take part of the room")
        if target.workload and target.workload.has_ordinals and len(pending.pods) != missing:
            names = join_names([live.pod.name for live in pending.pods])
            verb = inflect(len(pending.pods), "is", "are")
            yield Row(Label.NOTE, f"the other pods are only created once {names} {verb} Ready")

    def _takes_room(self, shortage: Shortage, checked: Target) -> bool:
        """Return whether new pods of other workloads help to fill the nodes."""
        applied = self.applied
        others = (target for target in applied.new_or_scaled if target.owner != checked.owner)
        pods = (live for target in others for live in applied.pods(target))
        return not shortage.too_small and any(
            live.node in shortage.nodes and applied.before.get(Pod, live.key) is None
            for live in pods
        )

    def _without_node(self, target: Target) -> list[LivePod]:
        return [live for live in self.applied.pods(target) if not live.node and not live.terminal]

    def _diagnose(self, target: Target, pods: Sequence[LivePod]) -> PendingPods:
        from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod

        world = self.applied.world
        first = pods[0]
        scheduler = self.applied.control_plane.scheduler_for(first.pod)
        cluster = world.cluster
        workload = target.workload
        # Without the object, a new workload of a custom kind would be taken for an operator.
        if workload is not None and (kind := BY_NAME.get(workload.kind_name)) and kind.custom:
            is_new = self.applied.before.get(type(workload), key_of(workload)) is None
            cluster = cluster.with_objects([workload]) if is_new else cluster
        diagnosed = DiagnosedPod.of(first.view, cluster, scheduler)
        unknown_reason = (
            not_checked_in(world).get(first.key)
            or diagnosed.unknown_reason
            or why_scale_up_is_unknown(world, first.view)
        )
        return PendingPods(target, pods, diagnosed, unknown_reason)


def wanted_pods(applied: SimulatedApply, target: Target) -> int:
    """Return the number of pods that the workload should have."""
    return 1 if target.is_bare_pod else controller_of(applied.world, target.owner).desired_pods()


def counted_pods(
    applied: SimulatedApply, target: Target, fine: Iterable[LivePod]
) -> tuple[int, str]:
    """Return the total and the noun for a headline about the pods that are not among `fine`.

    For an operator's resource, these are the sets with such pods, as in "5 mon pods".
    """
    for change in applied.plan.resources:
        if change.sizes and change.shown == target.shown:
            return change.peers({live.pod.name for live in fine})
        if change.unsimulated and change.shown == target.shown:
            return wanted_pods(applied, target) + sum(change.unsimulated.values()), "pod"
    return wanted_pods(applied, target), "pod"


def _unsimulated(applied: SimulatedApply, pending: PendingPods) -> int:
    """Return the number of further pods like the pending ones, which are too many to simulate."""
    target = pending.target
    names = [live.pod.name for live in pending.pods]
    changes = (each for each in applied.plan.resources if each.shown == target.shown)
    operated = sum(change.unsimulated_like(names) for change in changes)
    return operated + applied.world.count_unsimulated_pods(target.owner)


def _not_created_yet(applied: SimulatedApply, pending: PendingPods, wanted: int) -> int:
    """Return how many of the workload's `wanted` pods the simulation has not created.

    A StatefulSet creates no further pods while one is Pending. Other workloads may have too many
    pods to simulate them all.
    """
    target = pending.target
    if target.workload is None or not target.workload.has_ordinals:
        return _unsimulated(applied, pending)
    if target.owner in applied.world.blocked.reasons:
        return 0
    return max(wanted - len(applied.pods(target)), _unsimulated(applied, pending))
