"""Finds out why pods of new and scaled-up workloads do not run after an apply of manifests.

The simulation has created the pods and run the scheduler. This module sorts the pods that are left
by their problem, such as no node or a volume that is attached elsewhere, and words it: "2 of 5 pods
of Deployment shop/web would not get a node". A `Target` is one workload of the manifests, and a
`RiskOrigin` is the report of a problem with it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import TYPE_CHECKING

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import SCALED, Target
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.pod_counts import format_part_of_total, format_pods_would_not
from kschedx.changes.scenarios.pending_pod import with_autoscaler
from kschedx.changes.verdicts.origin import Grounds, RiskFacts, RiskOrigin
from kschedx.diagnosis.autoscaling.simulated import (
    describe_not_checked,
    why_scale_up_is_unknown,
)
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.scheduler_names import misspells_default_scheduler
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_limit import room_on_empty_nodes
from kschedx.rows.row import Label, Row

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod


class PendingPods(Record):
    """The pods of one workload that have no node when the simulation ends."""

    target: Target
    pods: Sequence[LivePod]
    first_pod: DiagnosedPod
    """The first of `pods`, with the reason why it has no node."""
    unknown_reason: str
    """The reason why kschedx cannot tell whether the pods get a node; empty if it can tell."""

    @property
    def held_reason(self) -> str:
        """The reason why the scheduler does not try to place the pods, such as a scheduling gate.

        Empty if it does try, or if a misspelt schedulerName makes it certain that none ever will.
        """
        held = self.first_pod.attempt.pre_enqueue_rejection
        situation = self.first_pod.evidence.situation
        if held is None or situation is Situation.REJECTED_BEFORE_NODES:
            return ""
        if isinstance(held.causes[0], SchedulerNotServed):
            evidence = self.first_pod.evidence
            if misspells_default_scheduler(evidence.pod.spec.scheduler_name, evidence.snapshot):
                return ""
            # The diagnosis of this case speaks of what a real pod has recorded, and there is none.
            return held.causes[0].sentence()
        return self.first_pod.reason

    @property
    def is_rejected(self) -> bool:
        """Whether it is certain that no scheduler finds a node for the pods."""
        return not self.unknown_reason and not self.held_reason


class PodsWithoutNode(RiskFacts):
    """New pods that the scheduler rejects, with what the search for fixes needs to know of them."""

    applied: SimulatedApply
    pending: PendingPods
    uncreated_pod_count: int
    """The number of the workload's pods that do not exist yet, and will need a node too."""
    with_same_diagnosis: Sequence[Target] = ()
    """The other written workloads whose pods the scheduler rejects with the same diagnosis."""


class PartlySimulated(Record):
    """A workload with more pods than the simulation creates. All simulated pods got a node."""

    target: Target
    simulated: int
    wanted_pod_count: int
    pod_capacity: int
    """The number of the workload's pods that the nodes could hold if they were empty."""


class BlockedVolume(Record):
    """A volume that is in use on one node, so that pods on other nodes cannot start."""

    target: Target
    volume: AttachedElsewhere
    blocked: int
    """The number of the workload's pods that wait for a volume on another node."""
    wanted: int

    def risk_origin(self) -> RiskOrigin:
        """Return the report that the workload's pods would not start."""
        name = self.target.shown_name
        claim = self.volume.claim
        return RiskOrigin(
            name,
            format_pods_would_not(self.blocked, self.wanted, name, "start"),
            "its volume is attached to another node",
            tuple(self._rows()),
            suspect_fields=tuple(suspects.claim_name_fields(claim)),
            about=f"volume of {claim}",
            amount=self.blocked,
            grounds=Grounds.only(claim),
        )

    def _rows(self) -> Iterator[Row]:
        volume = self.volume
        claim = relative_name(volume.claim, self.target.shown_name.namespace)
        yield Row(Label.NEEDS, f"the volume of claim {claim}")
        if volume.pod_count:
            yield Row(Label.USED_BY, f"{format_count(volume.pod_count, 'pod')} on {volume.node}")
        else:
            yield Row(Label.FOUND, f"it stays attached to {volume.node}")
        if volume.driver:  # only set if it is unknown whether the driver attaches volumes
            yield Row(Label.UNSURE, f"whether {volume.driver} can attach it to two nodes")
        else:
            yield Row(Label.WHY, "only one node can use it at a time (Multi-Attach error)")


class NewPods(Record, dict=True):
    """The new pods that do not run when the simulation ends, grouped by the kind of reason."""

    applied: SimulatedApply
    """The simulation in which the new pods were placed."""

    @cached_property
    def pending(self) -> Sequence[PendingPods]:
        """The pods that have no node, with one entry for each workload that has such pods."""
        return [
            self._diagnose(target, pods)
            for target in self.applied.new_or_scaled_targets
            if (pods := self._pods_without_node(target))
        ]

    @property
    def partly_simulated(self) -> Iterator[PartlySimulated]:
        """The workloads that were too large to simulate fully and have no Pending pod."""
        applied = self.applied
        world = self.applied.world
        for target in applied.new_or_scaled_targets:
            pods = applied.pods(target) if world.count_unsimulated_pods(target.owner) else []
            if pods and not self._pods_without_node(target):
                capacity = room_on_empty_nodes(world, pods[0].view)
                yield PartlySimulated(
                    target, len(pods), count_wanted_pods(applied, target), capacity
                )

    @property
    def blocked_volumes(self) -> Iterator[BlockedVolume]:
        """The volumes that keep new pods from starting, because they are attached to another node.

        Only the first such volume of each workload is included.
        """
        applied = self.applied
        world = self.applied.world
        for target in applied.new_or_scaled_targets:
            volumes: list[AttachedElsewhere] = []  # one for each blocked pod
            for live in applied.pods(target):
                if not live.node:
                    continue
                if attached := world.attachments.attached_elsewhere(live.pod, world.snapshot):
                    volumes.append(attached[0])
            if volumes:
                yield BlockedVolume(
                    target, volumes[0], len(volumes), count_wanted_pods(applied, target)
                )

    @property
    def doubted_starts(self) -> Iterator[tuple[Target, str]]:
        """The workloads with a new pod that has a node and may never start, with the reason."""
        world = self.applied.world
        for target in self.applied.new_or_scaled_targets:
            if self._pods_without_node(target):
                continue
            reasons = (world.doubts.get(live.uid) for live in self._created_pods(target))
            if why := next(filter(None, reasons), None):
                yield target, why

    @property
    def never_started(self) -> Iterator[tuple[Target, Sequence[StartObstacle]]]:
        """The workloads with new pods that have a node and never start, with one obstacle a pod."""
        obstacle_by_uid = self.applied.world.cannot_start
        for target in self.applied.new_or_scaled_targets:
            is_daemon_set = target.workload is not None and target.workload.one_per_node
            obstacles: list[StartObstacle] = []
            for live in self._created_pods(target):
                obstacle = obstacle_by_uid.get(live.uid)
                if not obstacle:
                    continue
                # A DaemonSet's pod on a broken node waits for that node, whatever its manifest is.
                if not (is_daemon_set and obstacle.need_kind in (NeedKind.NODE, NeedKind.NETWORK)):
                    obstacles.append(obstacle)
            if obstacles:
                yield target, obstacles

    def _created_pods(self, target: Target) -> Iterator[LivePod]:
        """Return the workload's pods that did not exist before the simulation."""
        initial = self.applied.world.initial
        return (live for live in self.applied.pods(target) if not initial.has_pod(live))

    def explain_pending(self, workloads: Iterable[PendingPods]) -> Iterator[RiskOrigin]:
        """Return, for each of `workloads`, the report of how many pods get no node, and why."""
        return map(self._explain_pending, workloads)

    def _explain_pending(self, pending: PendingPods) -> RiskOrigin:
        from kschedx.changes.detection.new_pods.diagnosed_pod import cause_rows
        from kschedx.diagnosis.investigation import investigate
        from kschedx.diagnosis.rejections.all_nodes import Rejections, rejections_of

        target = pending.target
        first_pod = pending.first_pod
        wanted = count_wanted_pods(self.applied, target)
        missing = len(pending.pods)
        workload = target.workload
        not_created = _count_not_created(self.applied, pending, wanted)
        if workload is not None and workload.one_per_node:
            nodes = f"{missing} of {format_count(wanted, 'node')}"
            effect = f"its pod does not fit {nodes}"
            headline = f"the pod of {target.shown_name} would not fit {nodes}"
        else:
            missing += not_created
            placed = (live for live in self.applied.pods(target) if live.node)
            wanted, noun = pod_total_and_noun(self.applied, target, placed)
            pods = "the pod" if workload is None else format_part_of_total(missing, wanted, noun)
            effect = f"{pods} {inflect(missing, 'gets', 'get')} no node"
            headline = format_pods_would_not(missing, wanted, target.shown_name, "get a node", noun)

        # The first pod stands for all, and is explained like a real Pending pod.
        investigation = investigate(with_autoscaler(first_pod.evidence, self.applied.world))
        # The further obstacles are added to the risk, which knows what the change writes.
        investigation = replace(investigation, lists_obstacles=False)
        rejections = rejections_of(investigation.evidence) or Rejections()
        detail_rows = tuple(cause_rows(rejections.blockers, investigation.evidence))
        blockers = tuple(
            (blocker.subject, blocker.nodes, blocker.short_by) for blocker in rejections.blockers
        )

        # Of these fields, the first that the manifest has is reported.
        fields = first_pod.suspect_fields
        replica_fields = suspects.replica_fields(wanted)
        if missing < wanted:  # some pods get a node, so there may just be too many
            if target.difference == SCALED:
                fields = (*replica_fields, *fields)
            else:
                fields = (*fields, *replica_fields)
        return RiskOrigin(
            target.shown_name,
            headline,
            investigation.reason or first_pod.reason,
            (*investigation.rows, *self._manifest_rows(pending, missing), *detail_rows),
            facts=PodsWithoutNode(
                self.applied, pending, not_created, self._others_with_same_diagnosis(pending)
            ),
            suspect_fields=fields,
            amount=missing,
            effect=effect,
            # Workloads with equal values in these two fields are reported together.
            cause=(investigation.shared_reason, *(row.text for row in detail_rows)),
            shared_cause_key=(investigation.shared_cause_key, blockers),
            grounds=grounds.of_pending_pod(
                investigation.shared_cause_key, investigation.evidence, first_pod.suspect_fields
            ),
        )

    def _others_with_same_diagnosis(self, pending: PendingPods) -> list[Target]:
        code = pending.first_pod.diagnosis.code
        others = (other for other in self.pending if other.target is not pending.target)
        return [
            other.target
            for other in others
            if other.is_rejected and other.first_pod.diagnosis.code == code
        ]

    def _manifest_rows(self, pending: PendingPods, missing: int) -> Iterator[Row]:
        """Yield notes that the diagnosis of a single pod cannot give.

        `missing` is the number of pods that get no node, including those that do not exist yet.
        """
        target = pending.target
        shortage = pending.first_pod.evidence.shortage
        if shortage is not None and self._others_take_room(shortage, target):
            yield Row(Label.NOTE, "other new pods of these manifests take part of the room")
        if target.workload and target.workload.has_ordinals and len(pending.pods) != missing:
            names = join_names([live.pod.name for live in pending.pods])
            verb = inflect(len(pending.pods), "is", "are")
            yield Row(Label.NOTE, f"the other pods are only created once {names} {verb} Ready")

    def _others_take_room(self, shortage: Shortage, target: Target) -> bool:
        """Return whether new pods of other workloads help to fill the nodes that `target` needs."""
        if shortage.are_nodes_too_small:
            return False  # the pod would not fit without them either
        applied = self.applied
        others = (other for other in applied.new_or_scaled_targets if other.owner != target.owner)
        pods = (live for other in others for live in applied.pods(other))
        return any(
            live.node in shortage.nodes and applied.before.get(Pod, live.key) is None
            for live in pods
        )

    def _pods_without_node(self, target: Target) -> list[LivePod]:
        return [live for live in self.applied.pods(target) if not live.node and not live.terminal]

    def _diagnose(self, target: Target, pods: Sequence[LivePod]) -> PendingPods:
        """Find out why the first of a workload's Pending pods has no node."""
        from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod

        world = self.applied.world
        first = pods[0]
        scheduler = self.applied.control_plane.scheduler_for(first.pod)
        cluster = world.cluster
        workload = target.workload
        # If the cluster lacked a new workload of a custom kind, such as an Argo Rollout, the
        # diagnosis would take the pod's owner for an operator's resource.
        if workload is not None and (kind := BY_NAME.get(workload.kind_name)) and kind.is_custom:
            is_new = self.applied.before.get(type(workload), key_of(workload)) is None
            if is_new:
                cluster = cluster.with_objects([workload])
        diagnosed = DiagnosedPod.of(first.view, cluster, scheduler)
        unknown_reason = (
            describe_not_checked(world).get(first.key)
            or diagnosed.unknown_reason
            or why_scale_up_is_unknown(world, first.view)
        )
        return PendingPods(target, pods, diagnosed, unknown_reason)


def count_wanted_pods(applied: SimulatedApply, target: Target) -> int:
    """Return the number of pods that the workload should have."""
    return 1 if target.is_bare_pod else controller_of(applied.world, target.owner).desired_pods()


def pod_total_and_noun(
    applied: SimulatedApply, target: Target, healthy: Iterable[LivePod]
) -> tuple[int, str]:
    """Return the total and the noun for a phrase such as "2 of 5 pods" about a workload.

    `healthy` are the pods without a problem. For an operator's custom resource, only the roles
    that have a pod with a problem are counted, as in "2 of 5 mon pods" for a Ceph cluster.
    """
    for change in applied.plan.resource_changes:
        if change.shown_name != target.shown_name:
            continue
        if change.pod_counts_by_role:
            return change.count_peer_pods({live.pod.name for live in healthy})
        if change.unsimulated_pod_counts:
            return count_wanted_pods(applied, target) + sum(
                change.unsimulated_pod_counts.values()
            ), "pod"
    return count_wanted_pods(applied, target), "pod"


def _count_unsimulated(applied: SimulatedApply, pending: PendingPods) -> int:
    """Return the number of further pods like the pending ones, which are too many to simulate."""
    target = pending.target
    names = [live.pod.name for live in pending.pods]
    changes = (
        resource
        for resource in applied.plan.resource_changes
        if resource.shown_name == target.shown_name
    )
    of_operator = sum(change.count_unsimulated_peers(names) for change in changes)
    return of_operator + applied.world.count_unsimulated_pods(target.owner)


def _count_not_created(applied: SimulatedApply, pending: PendingPods, wanted: int) -> int:
    """Return how many of the workload's `wanted` pods the simulation has not created.

    A StatefulSet creates no further pods while one is Pending. Other workloads may have too many
    pods to simulate them all.
    """
    target = pending.target
    if target.workload is None or not target.workload.has_ordinals:
        return _count_unsimulated(applied, pending)
    if target.owner in applied.world.blocked.reasons:
        return 0  # the API server refuses the other pods, which is reported separately
    return max(wanted - len(applied.pods(target)), _count_unsimulated(applied, pending))
