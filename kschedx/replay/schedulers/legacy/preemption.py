"""Preemption in kube-scheduler 1.11: which pods to evict on each node, and which node to take.

It answers "would this Pending pod evict others, and which ones?". A "dry run" takes all pods of
lower priority off one node. If the Pending pod then fits, it puts back as many of them as possible,
and the rest are the victims. The nodes are then ranked by their victims.

Outcomes are ordered: FITS, NOT_CHECKED (unknown), UNSCHEDULABLE (eviction may help), UNRESOLVABLE.
So an outcome above NOT_CHECKED is a sure rejection.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), Preempt, selectVictimsOnNode,
pickOneNodeForPreemption.
Differences: all nodes that tie are reported; upstream takes one of them.
"""

from collections.abc import Callable, Mapping
from itertools import filterfalse
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.budgets import index_budgets_by_namespace
from kschedx.replay.engine.attempt import Preemption, PreemptionCandidate
from kschedx.replay.engine.candidates import (
    COMMON_CRITERIA,
    Criterion,
    best_candidates,
    unchecked_rules,
    with_rank,
)
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.causes.legacy import UnhealthyNode
from kschedx.replay.engine.causes.neighbours import AffinityLabelMissing, PodAffinityNotMet
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.legacy.go_sort import go_sorted
from kschedx.replay.schedulers.legacy.rules import PredicateRules

VICTIMS_STILL_TERMINATING: Final = (
    "a pod of lower priority is still terminating on the node that is held for it"
)
"""The reason why a pod does not preempt again while its earlier victims are shutting down."""
CRITERIA: Final[tuple[Criterion, ...]] = (
    ("no pod has to go", lambda candidate: not candidate.victims),
    *COMMON_CRITERIA,
)
"""The criteria that rank the candidate nodes, in order of precedence."""
_UNRESOLVABLE_CONDITIONS: Final = ("Ready", "NetworkUnavailable")
"""Node conditions that evicting pods cannot fix.

Preemption skips a node that was rejected because of one of them. It still tries nodes whose
condition reports a shortage, such as OutOfDisk.
"""


def preemption_might_help(cause: Cause) -> bool:
    """Return whether kube-scheduler 1.11 tries preemption on a node rejected for this cause.

    It sometimes tries even though eviction cannot help, such as for unmet pod affinity.
    """
    if isinstance(cause, UnhealthyNode):
        return cause.condition not in _UNRESOLVABLE_CONDITIONS
    return cause.outcome <= FilterResult.UNSCHEDULABLE or isinstance(
        cause, AffinityLabelMissing | PodAffinityNotMet
    )


class ExhaustedBudgets:
    """The PodDisruptionBudgets that currently allow no disruption.

    Preemption in kube-scheduler 1.11 considers only these. If a budget allows even one disruption,
    any number of its pods can be evicted without counting as a violation.
    """

    def __init__(self, budgets: Mapping[str, PodDisruptionBudget]) -> None:
        self._by_namespace = index_budgets_by_namespace(budgets)

    def violated_by(self, pod: PodView) -> tuple[str, ...]:
        """Return the keys of the exhausted budgets that evicting the pod would violate."""
        budgets = self._by_namespace[pod.namespace]
        # In 1.11, a pod without labels matches no budget, and an empty selector matches no pod.
        if budgets is None or not pod.labels:
            return ()
        return tuple(
            key
            for key, budget, selector in budgets.candidates(pod.labels)
            if budget.status.disruptions_allowed <= 0
            and not selector.empty
            and selector.matches(pod.labels)
        )


DryRunResult = PreemptionCandidate | NodeTrace | None
"""The result of a dry run on one node. See `dry_run` for the meaning of the three cases."""


def is_worth_preempting_on(predicates: PredicateRules, trace: NodeTrace) -> bool:
    """Return whether 1.11 tries preemption on a node, given why it rejected the pod (`trace`)."""
    return all(map(preemption_might_help, predicates.causes(trace)))


def preempt(
    predicates: PredicateRules,
    cluster: ClusterView,
    nodes_to_try: tuple[str, ...],
    run_dry: Callable[[PredicateRules, NodeView, ExhaustedBudgets], DryRunResult],
) -> Preemption:
    """Try preemption on each of the nodes named in `nodes_to_try`, and pick the best.

    `predicates` are prepared for the Pending pod. `run_dry` is `dry_run`, or a cached version of
    it.
    """
    not_helpful = tuple(filterfalse(set(nodes_to_try).__contains__, cluster.nodes))
    if _awaits_victims(predicates.pod, cluster):
        return Preemption(
            eligible=False,
            ineligible_reason=VICTIMS_STILL_TERMINATING,
            ineligible_cause=VICTIMS_STILL_TERMINATING,
            tried_nodes=nodes_to_try,
            unresolvable_nodes=not_helpful,
        )
    budgets = ExhaustedBudgets(cluster.snapshot.all(PodDisruptionBudget))
    candidates: dict[str, PreemptionCandidate] = {}
    still_rejected: dict[str, NodeTrace] = {}
    no_victims: list[str] = []
    for name in nodes_to_try:
        result = run_dry(predicates, cluster.nodes[name], budgets)
        if result is None:
            no_victims.append(name)
        elif isinstance(result, PreemptionCandidate):
            candidates[name] = result
        else:
            still_rejected[name] = result
    best_nodes, decided_by = best_candidates(candidates, CRITERIA)
    not_checked = {rule for candidate in candidates.values() for rule in candidate.unchecked_rules}
    return Preemption(
        eligible=True,
        tried_nodes=nodes_to_try,
        candidates=candidates,
        still_rejecting_nodes=still_rejected,
        nodes_without_victims=tuple(no_victims),
        unresolvable_nodes=not_helpful,
        best_nodes=best_nodes,
        deciding_criterion=decided_by,
        unchecked_rules=tuple(sorted(not_checked)),
        # Upstream clears the pod's nominatedNodeName only if there was no node to try.
        stays_nominated=bool(nodes_to_try),
    )


def _awaits_victims(pod: PodView, cluster: ClusterView) -> bool:
    """Return whether a lower-priority pod is still terminating on the pod's nominated node.

    Upstream: podEligibleToPreemptOthers.
    """
    nominated_node = cluster.nodes.get(pod.pod.status.nominated_node_name)
    return nominated_node is not None and any(
        other.terminating and other.priority < pod.priority for other in nominated_node.pods
    )


def dry_run(predicates: PredicateRules, node: NodeView, budgets: ExhaustedBudgets) -> DryRunResult:
    """Find the pods to evict from one node so that the pending pod fits there.

    Returns a PreemptionCandidate if eviction helps, and a NodeTrace with the remaining rejections
    if it does not. Returns None if the node has no pods of lower priority.
    """
    priority = predicates.pod.priority
    evictable = [other for other in node.pods if other.priority < priority]
    if not evictable:
        return None
    # `states` is what the predicates have precomputed about the cluster's pods. It has to follow
    # every change to `trial_node`.
    trial_node = node.without_pods(evictable)
    states = predicates.states_after(predicates.states, node, removed=evictable)
    if predicates.outcome(states, trial_node) > FilterResult.NOT_CHECKED:
        return predicates.trace_with_states(states, trial_node, every=True)

    # Go's sort is unstable, and its order of equal priorities decides who is evicted.
    by_priority = go_sorted(evictable, lambda pod: -pod.priority)
    budgets_by_pod = {pod.key: budgets.violated_by(pod) for pod in by_priority}
    victims: list[PodView] = []
    spared: list[PodView] = []
    # Pods whose eviction violates a budget are put back first, and come first among the victims.
    for other in sorted(by_priority, key=lambda pod: not budgets_by_pod[pod.key]):
        node_with_pod = trial_node.with_pod(other)
        states_with_pod = predicates.states_after(states, node, added=(other,))
        if predicates.outcome(states_with_pod, node_with_pod) > FilterResult.NOT_CHECKED:
            victims.append(other)
        else:
            trial_node = node_with_pod
            states = states_with_pod
            spared.append(other)

    violated = {pod.key: budgets_by_pod[pod.key] for pod in victims if budgets_by_pod[pod.key]}
    not_checked = unchecked_rules(predicates.trace_with_states(states, trial_node, every=True))
    candidate = PreemptionCandidate(
        node.name, tuple(victims), len(violated), tuple(spared), violated
    )
    return with_rank(replace(candidate, unchecked_rules=not_checked), CRITERIA)
