"""Works out how far a job that waits for Kueue would get after a proposed fix.

If a fix raises a quota, for example, the user wants to know whether the job is then admitted,
whether its pods get nodes, and which jobs Kueue evicts for it. The caller applies the fix to a copy
of the cluster, and collects new evidence there. This module turns that evidence into an `Outcome`,
the record by which all fixes are judged.
"""

from collections.abc import Iterable

from kschedx.base.record import replace
from kschedx.diagnosis.kueue.diagnoses import AdmissionNotChecked, QuotaUsed
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect, Range, Stop, StopCode
from kschedx.replay.simulate.outcome import AdmissionStage, Outcome, QueueEndState


def newly_evicted(before: AdmissionEvidence, after: AdmissionEvidence) -> tuple[str, ...]:
    """Return the keys of the Workloads that Kueue evicts after a change, but not without it."""
    verdicts_before = before.kueue.replay.workloads
    return tuple(
        key
        for key, verdict in after.kueue.replay.workloads.items()
        if verdict.eviction and not verdicts_before[key].eviction
    )


def admission_outcome(
    after: AdmissionEvidence, diagnosis: AdmissionDiagnosis, evicted_keys: Iterable[str]
) -> Outcome:
    """Return how far a job gets after a change.

    `after` is the evidence in the changed cluster, and `diagnosis` was made from that evidence.
    `evicted_keys` names the Workloads that Kueue evicts because of the change.
    """
    # A Deployment has one Workload for each pod. `siblings` are those that still lack quota.
    pod_count = len(after.siblings) if len(after.siblings) > 1 else after.queued_job.pod_count
    evicted = tuple(dict.fromkeys(map(after.describe_workload, evicted_keys)))
    end_state = QueueEndState(AdmissionStage.WAITS, evicted=evicted)
    effect = Effect.of(ObjectName(*after.queued_job.owner), wanted=pod_count)
    outcome = Outcome(effect, ready=0, waiting=pod_count, placed=0, queue=end_state)
    if isinstance(diagnosis, AdmissionNotChecked):
        return replace(outcome, not_checked=diagnosis.reason(after))

    # For a job that is not submitted yet, the question is only whether it can be admitted once
    # the other jobs have ended.
    ignores_other_jobs = after.ignores_other_jobs
    if not ignores_other_jobs and (not after.waits_for_quota or after.is_admitted_after_evictions):
        return _outcome_with_quota(outcome, end_state, after)
    if (
        ignores_other_jobs
        and not diagnosis.is_permanent
        and (after.current_attempt or not after.waits_for_quota)
    ):
        stop = None
        if after.node_fit and after.node_fit.unplaced_evidence:
            stop = Stop(StopCode.NO_NODE, reason=after.node_fit.reason)
        end_state = replace(end_state, stage=AdmissionStage.ADMISSIBLE)
        return replace(outcome, stop=stop, queue=end_state)
    end_state = replace(end_state, waits_for_turn=isinstance(diagnosis, QuotaUsed))
    stop = Stop(StopCode.QUEUED, reason=diagnosis.reason(after))
    return replace(outcome, stop=stop, queue=end_state)


def _outcome_with_quota(
    outcome: Outcome, end_state: QueueEndState, after: AdmissionEvidence
) -> Outcome:
    """Complete the outcome of a job that gets quota: count the pods that get quota and nodes."""
    stage = (
        AdmissionStage.QUOTA_RESERVED if after.verdict.admission_checks else AdmissionStage.ADMITTED
    )
    admitted_count = sum(pod_set.count for pod_set in after.assignment)
    stop = None
    if len(after.siblings) > 1:
        # Each pod has a Workload of its own, so the quota may suffice for only some pods.
        admitted = [
            workload
            for workload in after.siblings
            if not after.evidence_about(workload.key).waits_for_quota
        ]
        admitted_count = max(1, len(admitted))
        if admitted_count < outcome.waiting:
            stop = Stop(StopCode.QUEUED)
        if len(admitted) > 1:
            # Check the nodes for the newest Workload, whose pod is placed after all the others.
            newest = max(admitted, key=lambda workload: workload.metadata.creation_timestamp or "")
            after = replace(after, queued_job=replace(after.queued_job, workload=newest))

    fit = after.node_fit
    placed = 0
    if fit is not None:
        unplaced_count = fit.pod_count - fit.placed_count
        placed = admitted_count - unplaced_count
        if fit.unplaced_evidence:
            stop = Stop(StopCode.NO_NODE, reason=fit.reason)
        end_state = replace(
            end_state,
            nodes_checked=True,
            rescue=fit.rescue_clause,
            is_rescue_by_preemption=fit.preempts,
        )
    end_state = replace(end_state, stage=stage, admitted=admitted_count)
    effect = replace(outcome.own_effect, after=Range.of(placed))
    return replace(
        outcome, own_effect=effect, ready=placed, placed=placed, stop=stop, queue=end_state
    )
