"""Which pods of lower priority would have to go, node by node, and which node is the best.

Upstream: pkg/scheduler/core/generic_scheduler.go (v1.11.10), Preempt, selectVictimsOnNode,
pickOneNodeForPreemption.
Differences: all nodes that tie are reported; upstream takes one of them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.record import replace
from kschedx.cluster.budgets import by_namespace
from kschedx.cluster.views import ClusterView, NodeView, PodView
from kschedx.engine.attempt import Candidate, Preemption
from kschedx.engine.candidates import COMMON_CRITERIA, Criterion, best, ranked, unchecked
from kschedx.engine.causes.cause import Cause, Outcome
from kschedx.engine.causes.neighbours import AffinityLabelMissing, NoPodToBeNear
from kschedx.engine.verdict import NodeTrace
from kschedx.schedulers.legacy.go_sort import go_sorted
from kschedx.schedulers.legacy.predicates.check_node_condition import UnhealthyNode
from kschedx.schedulers.legacy.rules import Predicates

TERMINATING: Final = "a pod of lower priority is still terminating on the node that is held for it"
CRITERIA: Final[tuple[Criterion, ...]] = (
    ("no pod has to go", lambda candidate: not candidate.victims),
    *COMMON_CRITERIA,
)
_HOPELESS: Final = ("Ready", "NetworkUnavailable")
"""Conditions of a node for which no eviction is tried. It is for those that name a shortage."""


def might_help(cause: Cause) -> bool:
    """Whether 1.11 tries evictions against this cause, even if they cannot help."""
    if isinstance(cause, UnhealthyNode):
        return cause.condition not in _HOPELESS
    return cause.outcome <= Outcome.UNSCHEDULABLE or isinstance(
        cause, AffinityLabelMissing | NoPodToBeNear
    )


class Budgets:
    """Disruption budgets that allow no eviction now. An eviction does not use them up."""

    def __init__(self, budgets: Iterable[PodDisruptionBudget]) -> None:
        self._exhausted = by_namespace(b for b in budgets if b.status.disruptions_allowed <= 0)

    def violated(self, pod: PodView) -> tuple[str, ...]:
        """Those that the pod's eviction breaks."""
        budgets = self._exhausted.get(pod.namespace)
        if budgets is None or not pod.labels:
            return ()
        return tuple(
            key
            for key, _, selector in budgets.near(pod.labels)
            if not selector.empty and selector.matches(pod.labels)
        )


def preempt(
    predicates: Predicates, cluster: ClusterView, traces: Mapping[str, NodeTrace]
) -> Preemption:
    """The dry run on every node where 1.11 tries evictions."""
    potential = tuple(
        name for name, trace in traces.items() if all(map(might_help, predicates.causes(trace)))
    )
    tried = set(potential)
    helpless = tuple(name for name in traces if name not in tried)
    if _awaits_victims(predicates.pod, cluster):
        return Preemption(
            eligible=False,
            ineligible_reason=TERMINATING,
            potential=potential,
            not_helpful=helpless,
        )
    budgets = Budgets(cluster.snapshot.all(PodDisruptionBudget).values())
    candidates: dict[str, Candidate] = {}
    still_rejected: dict[str, NodeTrace] = {}
    no_victims: list[str] = []
    for name in potential:
        found = dry_run(predicates, cluster.nodes[name], budgets)
        if found is None:
            no_victims.append(name)
        elif isinstance(found, Candidate):
            candidates[name] = found
        else:
            still_rejected[name] = found
    best_nodes, decided_by = best(candidates, CRITERIA)
    doubts = {rule for candidate in candidates.values() for rule in candidate.not_checked}
    return Preemption(
        eligible=True,
        potential=potential,
        candidates=candidates,
        still_rejected=still_rejected,
        no_victims=tuple(no_victims),
        not_helpful=helpless,
        best=best_nodes,
        decided_by=decided_by,
        undecided_by=tuple(sorted(doubts)),
        stays_nominated=bool(potential),
    )


def _awaits_victims(pod: PodView, cluster: ClusterView) -> bool:
    """Upstream: podEligibleToPreemptOthers."""
    held = cluster.nodes.get(pod.pod.status.nominated_node_name)
    return held is not None and any(
        other.terminating and other.priority < pod.priority for other in held.pods
    )


def dry_run(
    predicates: Predicates, node: NodeView, budgets: Budgets
) -> Candidate | NodeTrace | None:
    """Make room on one node: a candidate, what still rejects the pod, or None without victims."""
    priority = predicates.pod.priority
    lower = [other for other in node.pods if other.priority < priority]
    if not lower:
        return None
    view, states = node.without(lower), predicates.after(predicates.states, node, removed=lower)
    if predicates.outcome(states, view) > Outcome.NOT_CHECKED:
        return predicates.trace_with(states, view, every=True)
    ordered = go_sorted(lower, lambda pod: -pod.priority)
    violated = {pod.key: budgets.violated(pod) for pod in ordered}
    victims: list[PodView] = []
    spared: list[PodView] = []
    # Those whose eviction breaks a budget are put back first, and come first among the victims.
    for other in sorted(ordered, key=lambda pod: not violated[pod.key]):
        fuller = view.with_pod(other)
        fuller_states = predicates.after(states, node, added=(other,))
        if predicates.outcome(fuller_states, fuller) > Outcome.NOT_CHECKED:
            victims.append(other)
        else:
            view, states = fuller, fuller_states
            spared.append(other)
    broken = {pod.key: violated[pod.key] for pod in victims if violated[pod.key]}
    doubts = unchecked(predicates.trace_with(states, view, every=True))
    found = Candidate(node.name, tuple(victims), len(broken), tuple(spared), broken)
    return ranked(replace(found, not_checked=doubts), CRITERIA)
