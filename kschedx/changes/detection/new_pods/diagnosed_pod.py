"""Explains why a new pod of the manifests gets no node.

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
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.table import all_remarks, diagnose
from kschedx.diagnosis.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.rejections.blockers import Blocker
from kschedx.diagnosis.situation import Situation
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.rows.row import Label, Row

VOLUME_PLUGINS: Final = frozenset({"VolumeBinding", "VolumeRestrictions", "VolumeZone"})
_MAX_CAUSE_LINES: Final = 6


class DiagnosedPod(Record, dict=True):
    """A simulated pod that gets no node, with its scheduling attempt and the diagnosed cause."""

    evidence: Evidence
    diagnosis: Diagnosis
    scheduler: Scheduler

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
    def unknown_reason(self) -> str:
        """The reason why the scheduler's verdict is unknown. Empty if it is known."""
        attempt = self.attempt
        if attempt.pre_enqueue_rejection is not None or attempt.error:
            return ""  # the pod is certain to stay Pending, for example behind a scheduling gate
        # With winners, this replay finds a node although the simulation has found none.
        if attempt.best_nodes or attempt.outcome is FilterResult.NOT_CHECKED:
            return self.reason or "not decided"
        return ""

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
