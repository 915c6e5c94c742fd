"""Preemption in 1.11: the pods to evict on each node, and the choice of the best node.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), Preempt, selectVictimsOnNode,
pickOneNodeForPreemption.
Differences: all nodes that tie are reported; upstream takes one of them.
"""

from collections.abc import Callable, Mapping
from itertools import filterfalse
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.budgets import by_namespace
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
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
from kschedx.replay.engine.causes.neighbours import AffinityLabelMissing, NoPodToBeNear
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.legacy.go_sort import go_sorted
from kschedx.replay.schedulers.legacy.rules import PredicateRules

TERMINATING: Final = "a pod of lower priority is still terminating on the node that is held for it"
CRITERIA: Final[tuple[Criterion, ...]] = (
    ("no pod has to go", lambda candidate: not candidate.victims),
    *COMMON_CRITERIA,
)
_UNRESOLVABLE_CONDITIONS: Final = ("Ready", "NetworkUnavailable")
"""Node conditions that evicting pods cannot fix.

Preemption skips a node that was rejected because of one of them. It still tries nodes whose
condition reports a shortage, such as OutOfDisk.
"""


def might_help(cause: Cause) -> bool:
    """Return whether kube-scheduler 1.11 tries preemption on a node rejected for this cause.

    It sometimes tries even though eviction cannot help, such as for unmet pod affinity.
    """
    if isinstance(cause, UnhealthyNode):
        return cause.condition not in _UNRESOLVABLE_CONDITIONS
    return cause.outcome <= FilterResult.UNSCHEDULABLE or isinstance(
        cause, AffinityLabelMissing | NoPodToBeNear
    )


class ExhaustedBudgets:
    """The PodDisruptionBudgets that currently allow no disruption.

    Preemption in kube-scheduler 1.11 considers only these. If a budget allows even one disruption,
    any number of its pods can be evicted without counting as a violation.
    """

    def __init__(self, budgets: Mapping[str, PodDisruptionBudget]) -> None:
        self._by_namespace = by_namespace(budgets)

    def violations(self, pod: PodView) -> tuple[str, ...]:
        budgets = self._by_namespace[pod.namespace]
        if budgets is None or not pod.labels:
            return ()
        return tuple(
            key
            for key, budget, selector in budgets.candidates(pod.labels)
            if budget.status.disruptions_allowed <= 0
            and not selector.empty
            and selector.matches(pod.labels)
        )


DryRun = PreemptionCandidate | NodeTrace | None


def is_worth_trying(predicates: PredicateRules, trace: NodeTrace) -> bool:
    """Return whether 1.11 makes a dry run on a node that has rejected the pod."""
    return all(map(might_help, predicates.causes(trace)))


def preempt(
    predicates: PredicateRules,
    cluster: ClusterView,
    potential: tuple[str, ...],
    run_on: Callable[[PredicateRules, NodeView, ExhaustedBudgets], DryRun],
) -> Preemption:
    """Make a dry run with `run_on` on each of the `potential` nodes, and pick the best."""
    not_helpful = tuple(filterfalse(set(potential).__contains__, cluster.nodes))
    if _awaits_victims(predicates.pod, cluster):
        return Preemption(
            eligible=False,
            ineligible_reason=TERMINATING,
            ineligible_cause=TERMINATING,
            tried_nodes=potential,
            not_helpful=not_helpful,
        )
    budgets = ExhaustedBudgets(cluster.snapshot.all(PodDisruptionBudget))
    candidates: dict[str, PreemptionCandidate] = {}
    still_rejected: dict[str, NodeTrace] = {}
    no_victims: list[str] = []
    for name in potential:
        found = run_on(predicates, cluster.nodes[name], budgets)
        if found is None:
            no_victims.append(name)
        elif isinstance(found, PreemptionCandidate):
            candidates[name] = found
        else:
            still_rejected[name] = found
    best_nodes, decided_by = best_candidates(candidates, CRITERIA)
    not_checked = {rule for candidate in candidates.values() for rule in candidate.not_checked}
    return Preemption(
        eligible=True,
        tried_nodes=potential,
        candidates=candidates,
        still_rejected=still_rejected,
        no_victims=tuple(no_victims),
        not_helpful=not_helpful,
        best=best_nodes,
        decided_by=decided_by,
        undecided_by=tuple(sorted(not_checked)),
        stays_nominated=bool(potential),
    )


def _awaits_victims(pod: PodView, cluster: ClusterView) -> bool:
    """Return whether a lower-priority pod is still terminating on the pod's nominated node.

    Upstream: podEligibleToPreemptOthers.
    """
    held = cluster.nodes.get(pod.pod.status.nominated_node_name)
    return held is not None and any(
        other.terminating and other.priority < pod.priority for other in held.pods
    )


def dry_run(predicates: PredicateRules, node: NodeView, budgets: ExhaustedBudgets) -> DryRun:
    """Find the pods to evict from one node so that the pending pod fits there.

    Returns a Candidate if eviction helps, and the node's predicate results if it does not. Returns
    None if the node has no pods of lower priority.
    """
    priority = predicates.pod.priority
    lower = [other for other in node.pods if other.priority < priority]
    if not lower:
        return None
    view = node.without(lower)
    states = predicates.after(predicates.states, node, removed=lower)
    if predicates.outcome(states, view) > FilterResult.NOT_CHECKED:
        return predicates.trace_with(states, view, every=True)
    ordered = go_sorted(lower, lambda pod: -pod.priority)
    violated = {pod.key: budgets.violations(pod) for pod in ordered}
    victims: list[PodView] = []
    spared: list[PodView] = []
    # Those whose eviction breaks a budget are put back first, and come first among the victims.
    for other in sorted(ordered, key=lambda pod: not violated[pod.key]):
        fuller = view.with_pod(other)
        fuller_states = predicates.after(states, node, added=(other,))
        if predicates.outcome(fuller_states, fuller) > FilterResult.NOT_CHECKED:
            victims.append(other)
        else:
            view = fuller
            states = fuller_states
            spared.append(other)
    broken = {pod.key: violated[pod.key] for pod in victims if violated[pod.key]}
    not_checked = unchecked_rules(predicates.trace_with(states, view, every=True))
    found = PreemptionCandidate(node.name, tuple(victims), len(broken), tuple(spared), broken)
    return with_rank(replace(found, not_checked=not_checked), CRITERIA)
