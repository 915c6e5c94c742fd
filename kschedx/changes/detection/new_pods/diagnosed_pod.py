"""Explains why a new pod of a change gets no node.

The scheduler is replayed for the simulated pod, and the result is diagnosed in the same way as for
a real Pending pod. The `Evidence` is what the replay has found, and the `Diagnosis` is its reading,
such as "the request is larger than any node".
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count
from kschedx.changes.detection.suspects import fields_for_diagnosis
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.diagnosis.autoscaling.simulated import describe_not_checked, why_scale_up_is_unknown
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.table import all_remarks, diagnose
from kschedx.diagnosis.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.rejections.blockers import Blocker
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.scheduling.scheduler_names import misspells_default_scheduler
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.scenario import Simulated
from kschedx.rows.row import Label, Row

VOLUME_PLUGINS: Final = frozenset({"VolumeBinding", "VolumeRestrictions", "VolumeZone"})
_MAX_CAUSE_LINES: Final = 6


class DiagnosedPod(Record, dict=True):
    """A simulated pod that gets no node, with its scheduling attempt and the diagnosed cause."""

    evidence: Evidence
    diagnosis: Diagnosis
    scheduler: Scheduler
    unknown_reason: str = ""
    """The reason why kschedx cannot tell whether the pod gets a node; empty if it can tell."""

    @classmethod
    def of(cls, pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Self:
        """Replay the scheduler for the pod, without an autoscaler, and diagnose the result."""
        # `is_from_unapplied_manifest` says that the pod comes from a manifest, and does not exist
        # yet.
        evidence = replace(
            evidence_without_autoscaler(scheduler, pod.pod, cluster),
            is_from_unapplied_manifest=True,
        )
        return cls(evidence, diagnose(evidence), scheduler)

    @property
    def attempt(self) -> Attempt:
        return self.evidence.attempt

    @cached_property
    def reason(self) -> str:
        """The clause that says why the pod has no node."""
        return self.diagnosis.reason(self.evidence) or self.attempt.error

    @property
    def suspect_fields(self) -> tuple[SuspectField, ...]:
        """The fields of the manifest that may be at fault."""
        return fields_for_diagnosis(self.diagnosis, self.evidence)

    @property
    def why_replay_is_undecided(self) -> str:
        """The reason why the scheduler's verdict is unknown. Empty if it is known."""
        attempt = self.attempt
        if attempt.pre_enqueue_rejection is not None or attempt.error:
            return ""  # the pod is certain to stay Pending, for example behind a scheduling gate
        # With winners, this replay finds a node although the simulation has found none.
        if attempt.best_nodes or attempt.outcome is FilterResult.NOT_CHECKED:
            return self.reason or "not decided"
        return ""

    @property
    def held_reason(self) -> str:
        """The reason why the scheduler does not try to place the pod, such as a scheduling gate.

        Empty if it does try, or if a misspelt schedulerName makes it certain that none ever will.
        """
        held = self.attempt.pre_enqueue_rejection
        situation = self.evidence.situation
        if held is None or situation is Situation.REJECTED_BEFORE_NODES:
            return ""
        if isinstance(held.causes[0], SchedulerNotServed):
            evidence = self.evidence
            if misspells_default_scheduler(evidence.pod.spec.scheduler_name, evidence.snapshot):
                return ""
            # The diagnosis of this case speaks of what a real pod has recorded, and there is none.
            return held.causes[0].sentence()
        return self.reason

    @property
    def is_rejected(self) -> bool:
        """Whether it is certain that no scheduler finds a node for the pod."""
        return not self.unknown_reason and not self.held_reason

    @property
    def blocked_by_volumes(self) -> bool:
        """Whether a volume plugin rejects the pod outright, or on every node."""
        attempt = self.attempt
        if attempt.prefilter_rejection is not None:
            return attempt.prefilter_rejection.plugin in VOLUME_PLUGINS
        # Each trace has the verdicts of the plugins that reject the pod on one node.
        return bool(attempt.traces) and all(
            any(verdict.plugin in VOLUME_PLUGINS for verdict in trace.verdicts)
            for trace in attempt.traces.values()
        )


def diagnose_new_pod(
    live: LivePod, workload: Workload | None, run: Simulated, before: Snapshot
) -> DiagnosedPod:
    """Find out why a pod of the written `workload`, or a bare pod, has no node after `run`."""
    world = run.world
    cluster = world.cluster
    # If the cluster lacked a new workload of a custom kind, such as an Argo Rollout, the
    # diagnosis would take the pod's owner for an operator's resource.
    if workload is not None and (kind := BY_NAME.get(workload.kind_name)) and kind.is_custom:
        is_new = before.get(type(workload), key_of(workload)) is None
        if is_new:
            cluster = cluster.with_objects([workload])
    scheduler = run.scenario.control_plane.scheduler_for(live.pod)
    diagnosed = DiagnosedPod.of(live.view, cluster, scheduler)
    unknown_reason = (
        describe_not_checked(world).get(live.key)
        or diagnosed.why_replay_is_undecided
        or why_scale_up_is_unknown(world, live.view)
    )
    return replace(diagnosed, unknown_reason=unknown_reason)


def cause_rows(blockers: Sequence[Blocker], evidence: Evidence) -> Iterator[Row]:
    """Yield the rows that --details shows on why the nodes reject a pod.

    Each blocker is one cause with the nodes that it blocks, and the most common one comes first.
    """
    for blocker in blockers[:_MAX_CAUSE_LINES]:
        message = blocker.cause.message
        example = f"closest {blocker.nearest}: {message}" if len(blocker.nodes) > 1 else message
        node_count = format_count(len(blocker.nodes), "node")
        yield Row(Label.NODES, f"{node_count}: {blocker.subject} ({example})", is_detail=True)
    omitted = len(blockers) - _MAX_CAUSE_LINES
    if omitted > 0:
        yield Row(Label.NODES, f"and {format_count(omitted, 'more cause')}", is_detail=True)
    for remark in all_remarks(evidence):
        if remark.code == "claim-template":
            yield Row(Label.NOTE, remark.message, is_detail=True)
    message = evidence.attempt.message
    # A pod whose schedulerName no scheduler serves gets no message at all.
    if message and evidence.situation is not Situation.SCHEDULER_NOT_SERVED:
        yield Row(Label.NODES, f'the scheduler would report "{message}"', is_detail=True)
