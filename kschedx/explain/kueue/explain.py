"""Builds the explanation of one Workload from its evidence and its diagnosis."""

from __future__ import annotations

from typing import Final

from kschedx.explain.explanation import ReportedDiagnosis
from kschedx.explain.kueue import sentences
from kschedx.explain.kueue.diagnoses import AdmissibleNow, Admitted, QuotaUsed
from kschedx.explain.kueue.diagnosis import AdmissionDiagnosis
from kschedx.explain.kueue.evidence import AdmissionEvidence
from kschedx.explain.kueue.explanation import AdmissionExplanation, QuotaHolder
from kschedx.kueue.results import AdmissionState, KueueGap, Obstacle

_TOPOLOGY: Final = (KueueGap.TOPOLOGY, KueueGap.TOPOLOGY_REQUEST)
_MAX_HOLDERS: Final = 20


def explain_admission(
    evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis
) -> AdmissionExplanation:
    """Write the sentences and collect the facts about one Workload."""
    queued, verdict, workload = evidence.queued, evidence.verdict, evidence.workload
    reason, story = diagnosis.reason(evidence), tuple(diagnosis.story(evidence))
    has_quota = verdict.had_quota and not evidence.waits
    starts = not (has_quota and verdict.state is AdmissionState.ADMITTED)
    starts &= all(part.gap not in _TOPOLOGY for part in verdict.not_checked)
    fit = evidence.fit if starts else None
    outlook = [*diagnosis.outlook(evidence)]
    if starts and not (fit and fit.unplaced and fit.reason in reason):
        outlook += filter(None, [sentences.nodes(evidence)])
    table = sentences.flavor_rows(evidence) if diagnosis.shows_flavors else []
    held = evidence.holders(evidence.shortfalls[0]) if isinstance(diagnosis, QuotaUsed) else []
    table += sentences.holder_rows(evidence) if held else []
    recorded = workload.status.condition("QuotaReserved")
    fits = False if evidence.pending else None if fit is None else fit.unplaced is None
    replayed = queued.workload is not None and verdict.obstacle is not Obstacle.NOT_READ
    return AdmissionExplanation(
        workloads=(str(queued.owner),),
        pod_count=queued.pod_count,
        diagnosis=ReportedDiagnosis(
            diagnosis.code,
            diagnosis.state,
            reason,
            diagnosis.shared_reason(evidence),
            story,
            tuple(outlook),
            {name: getattr(diagnosis, name) for name in diagnosis.__struct_fields__},
        ),
        target=queued.target,
        finding=fits is False or not isinstance(diagnosis, AdmissibleNow | Admitted),
        workload=workload.key if queued.workload else "",
        local_queue=workload.spec.queue_name,
        cluster_queue=verdict.cluster_queue,
        has_quota=has_quota,
        place=verdict.place,
        table=tuple(table),
        holders=tuple(_holder(evidence, key) for key in held[:_MAX_HOLDERS]),
        evicts=tuple(_holder(evidence, victim.key) for victim in verdict.victims),
        fits_nodes=fits,
        nodes_replayed=fits is not None,
        caveats=tuple(sentences.caveats(evidence, reason)),
        replayed_with=sentences.KUEUE if replayed else "",
        recorded_message=sentences.quote(recorded.message) if recorded and recorded.message else "",
    )


def _holder(evidence: AdmissionEvidence, key: str) -> QuotaHolder:
    other = evidence.about(key)
    queue, priority = other.verdict.cluster_queue, other.workload.spec.priority
    return QuotaHolder(str(other.queued.owner), key, queue, priority)
