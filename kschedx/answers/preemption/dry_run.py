"""Reads from one scheduling attempt which node and victims the scheduler would choose for a pod.

If the pod fits no node, the scheduler makes a "dry run" of preemption: on each node, it leaves out
the pods of lower priority and checks whether the pod then fits.
"""

from collections.abc import Sequence

from kschedx.answers.preemption.priority_trials import PriorityTrials
from kschedx.diagnosis.diagnoses.scheduler.fits import may_lack_blocking_pods
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.blockers import causes_of, unchecked_causes
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.scheduling.accounting import resize_may_evict
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.output.reports.candidates import RankedCandidate, Shortlist, possible_nominations
from kschedx.output.reports.preempt_dry_run import PreemptionDryRun
from kschedx.output.reports.rejected_nodes import RejectedNodes, group_nodes_by_causes
from kschedx.replay.engine.attempt import Attempt, Preemption
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.room import InsufficientResource


def dry_run_of(attempt: Attempt, trials: PriorityTrials) -> PreemptionDryRun:
    """Return the result of an attempt for the pod of `trials`.

    It lists no evictions if the pod already fits a node or could not be checked.
    """
    pod = trials.pod
    snapshot = trials.replay.snapshot
    preemption = attempt.preemption
    # `preemption` is None if the attempt did not get that far. An empty result then stands in.
    dry_run = preemption or Preemption(eligible=True, unchecked_rules=attempt.unmodelled_filters)
    # The plugin result that stops the pod before any node is checked, at PreEnqueue or PreFilter.
    rejection = attempt.pre_enqueue_rejection if preemption is None else attempt.prefilter_rejection
    ranked = [
        RankedCandidate.of(candidate, chosen=candidate.node in dry_run.best_nodes)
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
        traces = (
            attempt.traces[name] for name in dry_run.unresolvable_nodes if name in attempt.traces
        )
        not_helpful = group_nodes_by_causes(traces)
    evidence = Evidence(attempt, trials.cluster)
    usable = evidence.funnel.remaining_nodes
    workload = top_workload(pod, snapshot)
    is_about_pod_alone = pod.spec.node_name or workload.kind == Pod.kind_name
    # An in-place resize that waits for room may evict pods too, which the dry run does not cover.
    resize = ("its deferred resize",) if resize_may_evict(pod, trials.setup.server_release) else ()
    # The real scheduler's last message is about a pod that waits in the unchanged cluster.
    is_real = not (pod.spec.node_name or snapshot.has_what_if_changes)
    return PreemptionDryRun(
        scheduler=attempt.scheduler,
        version_assumed=trials.setup.version_assumed,
        pod=PodReference.of(attempt.pod.pod),
        node_count=attempt.node_count,
        winners=attempt.best_nodes,
        held=causes_of([rejection]) if rejection is not None else (),
        unchecked=unchecked_causes(attempt) if preemption is None else (),
        not_modelled=trials.replay.scheduler.not_modelled(attempt.pod),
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
        nothing_to_evict=dry_run.nodes_without_victims,
        still_rejected=group_nodes_by_causes(dry_run.still_rejecting_nodes.values()),
        candidates=tuple(ranked),
        nominated=dry_run.best_nodes,
        decided_by=dry_run.deciding_criterion,
        evicted=tuple(trials.victims(attempt)),
        shortlist=shortlist,
        budgets_read=snapshot.was_read(PodDisruptionBudget),
        undecided_by=(*dry_run.unchecked_rules, *resize),
        workload=None if is_about_pod_alone else workload,
        on_node=pod.spec.node_name,
        may_lack_blocking_pods=bool(attempt.best_nodes)
        and is_real
        and may_lack_blocking_pods(Evidence(trials.attempt(None), trials.cluster)),
        usable_nodes=usable,
        too_small_resources=_resources_too_small(evidence, dry_run.nodes_without_victims),
        usable_nodes_text=evidence.target_pools.describe_nodes(usable),
    )


def _resources_too_small(evidence: Evidence, nothing_to_evict: Sequence[str]) -> tuple[str, ...]:
    """Return the resources that every node with possible victims would lack even if it were empty.

    This explains why preemption fails although there are pods of a lower priority: they are all on
    small nodes. The result is empty if no node has such pods, or if no node is large enough anyway.
    """
    usable = set(evidence.funnel.remaining_nodes)
    priority = evidence.pod.priority
    lacking_by_node: dict[str, set[str]] = {name: set() for name in usable}
    for name, cause in evidence.causes.on_nodes(InsufficientResource):
        if name in usable and cause.requested > cause.allocatable:
            lacking_by_node[name].add(cause.resource)
    lacking_on_victim_nodes = []
    for name in usable.difference(nothing_to_evict):
        if any(other.pod.priority < priority for other in evidence.cluster.nodes[name].pods):
            lacking_on_victim_nodes.append(lacking_by_node[name])
    if not lacking_on_victim_nodes or all(lacking_by_node.values()):
        return ()
    return tuple(sorted(set.intersection(*lacking_on_victim_nodes)))
