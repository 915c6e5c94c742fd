"""Builds the report of `kschedx preempt` from one scheduling attempt for a pod.

If the pod fits no node, the scheduler makes a "dry run" of preemption: on each node, it leaves out
the pods of lower priority and checks whether the pod then fits. This module copies the result into
a `PreemptReport`. `answers/preemption/preempt.py` then adds the rest, such as the fixes.
"""

from kschedx.diagnosis.rejections.blockers import causes_of, unchecked_causes
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.wording.references import PodReference
from kschedx.output.reports.candidates import RankedCandidate, Shortlist, possible_nominations
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.rejected_nodes import RejectedNodes, group_nodes_by_causes
from kschedx.output.reports.victims import EvictedPod
from kschedx.replay.engine.attempt import Attempt, Preemption
from kschedx.replay.engine.causes.cause import FilterResult


def dry_run_report(
    attempt: Attempt,
    *,
    version_assumed: bool,
    not_modelled: tuple[str, ...],
    evicted: tuple[EvictedPod, ...],
    budgets_read: bool,
) -> PreemptReport:
    """Build the part of the report that follows from one scheduling attempt for the pod.

    The report lists no evictions if the pod already fits a node or could not be checked. The
    keyword arguments are copied to the report's fields of the same names.
    """
    preemption = attempt.preemption
    # `preemption` is None if the attempt did not get that far. An empty result then stands in.
    dry_run = preemption or Preemption(eligible=True, undecided_by=attempt.may_reject)
    # The plugin result that stops the pod before any node is checked, at PreEnqueue or PreFilter.
    rejection = attempt.held if preemption is None else attempt.prefilter
    ranked = [
        RankedCandidate.of(candidate, chosen=candidate.node in dry_run.best)
        for candidate in dry_run.candidates.values()
    ]
    # A higher rank is better, so the best candidate comes first.
    ranked.sort(key=lambda candidate: (*(-value for value in candidate.rank), candidate.node))
    shortlist = None
    if dry_run.max_candidates is not None:
        names = possible_nominations(dry_run.tried_nodes, ranked, dry_run.max_candidates)
        shortlist = Shortlist(dry_run.max_candidates, len(dry_run.tried_nodes), names)
    not_helpful: tuple[RejectedNodes, ...] = ()
    if rejection is None:
        traces = (attempt.traces[name] for name in dry_run.not_helpful if name in attempt.traces)
        not_helpful = group_nodes_by_causes(traces)
    return PreemptReport(
        scheduler=attempt.scheduler,
        version_assumed=version_assumed,
        pod=PodReference.of(attempt.pod.pod),
        node_count=attempt.node_count,
        winners=attempt.winners,
        held=causes_of([rejection]) if rejection is not None else (),
        unchecked=unchecked_causes(attempt) if preemption is None else (),
        not_modelled=not_modelled,
        unknown_fields=attempt.unknown_fields,
        scheduler_message=attempt.message,
        error=attempt.error if preemption is None else "",
        not_checked=preemption is None and attempt.outcome is FilterResult.NOT_CHECKED,
        enabled=dry_run.enabled,
        eligible=dry_run.eligible,
        ineligible_reason=dry_run.ineligible_reason,
        never_preempts=attempt.pod.pod.spec.preemption_policy == PREEMPT_NEVER,
        ineligible_cause=dry_run.ineligible_cause,
        tried=dry_run.tried_nodes,
        not_helpful=not_helpful,
        nothing_to_evict=dry_run.no_victims,
        still_rejected=group_nodes_by_causes(dry_run.still_rejected.values()),
        candidates=tuple(ranked),
        nominated=dry_run.best,
        decided_by=dry_run.decided_by,
        evicted=evicted,
        shortlist=shortlist,
        budgets_read=budgets_read,
        undecided_by=dry_run.undecided_by,
    )
