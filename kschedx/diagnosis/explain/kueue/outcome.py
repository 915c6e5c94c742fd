"""Reads the Outcome of a change from the replays of Kueue and of the scheduler."""

from collections.abc import Iterable

from kschedx.base.record import replace
from kschedx.diagnosis.explain.kueue.diagnoses import AdmissionNotChecked
from kschedx.diagnosis.explain.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.outcome import AdmissionStage, Outcome, QueueEndState, Stop, StopCode


def newly_evicted(before: AdmissionEvidence, after: AdmissionEvidence) -> tuple[str, ...]:
    """Return the keys of the Workloads that Kueue evicts only after a change."""
    anyway = before.kueue.replay.workloads
    verdicts = after.kueue.replay.workloads.items()
    return tuple(key for key, verdict in verdicts if verdict.eviction and not anyway[key].eviction)


def admission_outcome(
    after: AdmissionEvidence, diagnosis: AdmissionDiagnosis, evicts: Iterable[str]
) -> Outcome:
    """Return how far a workload gets after a change, which `evicts` the Workloads with these keys.

    `diagnosis` is that of `after`.
    """
    pods = len(after.siblings) if after.siblings[1:] else after.queued.pod_count
    evicted = tuple(dict.fromkeys(map(after.name, evicts)))
    end_state = QueueEndState(AdmissionStage.WAITS, evicted=evicted)
    outcome = Outcome(ObjectName(*after.queued.owner), pods, 0, 0, 0, pods, 0, queue=end_state)
    if isinstance(diagnosis, AdmissionNotChecked):
        return replace(outcome, not_checked=diagnosis.reason(after))
    if not after.alone and (not after.waits or after.admitted_later):
        return _admitted(outcome, end_state, after)
    if after.alone and not diagnosis.lasting and (after.current_attempt or not after.waits):
        stop = (
            Stop(StopCode.NO_NODE, reason=after.fit.reason)
            if after.fit and after.fit.unplaced
            else None
        )
        return replace(
            outcome, stop=stop, queue=replace(end_state, stage=AdmissionStage.ADMISSIBLE)
        )
    return replace(outcome, stop=Stop(StopCode.QUEUED, reason=diagnosis.reason(after)))


def _admitted(outcome: Outcome, end_state: QueueEndState, after: AdmissionEvidence) -> Outcome:
    stage = AdmissionStage.QUOTA_RESERVED if after.verdict.checks else AdmissionStage.ADMITTED
    count = sum(quota.count for quota in after.assignment)
    stop = None
    if after.siblings[1:]:
        admitted = [workload for workload in after.siblings if not after.about(workload.key).waits]
        count = max(1, len(admitted))
        stop = Stop(StopCode.QUEUED) if count < outcome.waiting else None
        if admitted[1:]:  # the pods of the last are placed after all the others
            last = max(admitted, key=lambda workload: workload.metadata.creation_timestamp or "")
            after = replace(after, queued=replace(after.queued, workload=last))
    fit = after.fit
    placed = 0
    if fit is not None:
        placed = count - (fit.wanted - fit.placed)
        stop = Stop(StopCode.NO_NODE, reason=fit.reason) if fit.unplaced else stop
        end_state = replace(
            end_state, nodes_checked=True, rescue=fit.rescue_clause, preempts=fit.preempts
        )
    end_state = replace(end_state, stage=stage, admitted=count)
    return replace(
        outcome, ready=placed, ready_after=placed, placed=placed, stop=stop, queue=end_state
    )
