"""Explains why a new pod gets no node."""

from collections.abc import Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count
from kschedx.changes.detection.suspects import of_diagnosis
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.table import all_remarks, diagnose
from kschedx.diagnosis.explain.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.explain.rejections.blockers import Blocker
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.scheduler import Scheduler

VOLUME_PLUGINS: Final = frozenset({"VolumeBinding", "VolumeRestrictions", "VolumeZone"})
_MAX_CAUSE_LINES: Final = 6


class DiagnosedPod(Record, dict=True):
    """A simulated pod that gets no node, with its scheduling attempt and the diagnosed cause."""

    evidence: Evidence
    diagnosis: Diagnosis
    scheduler: Scheduler

    @classmethod
    def of(cls, pod: PodView, cluster: ClusterView, scheduler: Scheduler) -> Self:
        evidence = replace(evidence_without_autoscaler(scheduler, pod.pod, cluster), planned=True)
        return cls(evidence, diagnose(evidence), scheduler)

    @property
    def attempt(self) -> Attempt:
        return self.evidence.attempt

    @cached_property
    def reason(self) -> str:
        """The clause that says why the pod has no node."""
        return self.diagnosis.reason(self.evidence) or self.attempt.error

    @property
    def suspects(self) -> tuple[SuspectField, ...]:
        return of_diagnosis(self.diagnosis, self.evidence)

    @property
    def unknown_reason(self) -> str:
        """The reason why the scheduler's verdict is unknown. Empty if it is known."""
        attempt = self.attempt
        if attempt.held is not None or attempt.error:
            return ""
        if attempt.winners or attempt.outcome is FilterResult.NOT_CHECKED:
            return self.reason or "not decided"
        return ""

    @property
    def blocked_by_volumes(self) -> bool:
        attempt = self.attempt
        if attempt.prefilter is not None:
            return attempt.prefilter.plugin in VOLUME_PLUGINS
        return bool(attempt.traces) and all(
            any(v.plugin in VOLUME_PLUGINS for v in trace.verdicts)
            for trace in attempt.traces.values()
        )


def cause_rows(blockers: Sequence[Blocker], evidence: Evidence) -> Iterator[Row]:
    """Yield the rows of --details on why nodes reject the pod, the most common cause first."""
    for blocker in blockers[:_MAX_CAUSE_LINES]:
        message = blocker.cause.message
        closest = f"closest {blocker.nearest}: {message}" if len(blocker.nodes) > 1 else message
        names = format_count(len(blocker.nodes), "node")
        yield Row(Label.NODES, f"{names}: {blocker.subject} ({closest})", is_detail=True)
    if more := len(blockers[_MAX_CAUSE_LINES:]):
        yield Row(Label.NODES, f"and {format_count(more, 'more cause')}", is_detail=True)
    for remark in all_remarks(evidence):
        if remark.code == "claim-template":
            yield Row(Label.NOTE, remark.message, is_detail=True)
    message = evidence.attempt.message
    if message and evidence.situation is not Situation.SCHEDULER_NOT_SERVED:
        yield Row(Label.NODES, f'the scheduler would report "{message}"', is_detail=True)
