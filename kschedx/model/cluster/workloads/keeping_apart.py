"""Finds the rules by which a workload's old pod keeps its successor away.

With anti-affinity, a host port or a spread constraint, a rollout that starts the new pod first
needs one more node or zone than the workload uses. The two pods alone show that, without any node.
"""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.model.api.pod import Affinity, Pod, PodAffinityTerm, TopologySpreadConstraint
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.selectors import may_match
from kschedx.model.cluster.workloads.template_differences import PlacementRule, placement_rules
from kschedx.model.ecosystem.scheduler_advice import (
    ANTI_AFFINITY_REASON,
    PORT_CONFLICT_REASON,
    SPREAD_REASON,
)

_REASON_BY_KIND: Final = frozendict() | {
    RuleKind.ANTI_AFFINITY: ANTI_AFFINITY_REASON,
    RuleKind.HOST_PORT: re.escape(PORT_CONFLICT_REASON),
    RuleKind.SPREAD: SPREAD_REASON,
}
KEEP_APART: Final = tuple(_REASON_BY_KIND)
"""The rules with which the number of nodes or zones can limit the number of pods."""


def rules_between(new: Pod, old: Pod) -> Iterator[PlacementRule]:
    """Yield the rules that may keep `new` from the node of `old`, a pod of its namespace.

    A rule has only its kind and its key.
    """
    # The scheduler heeds the anti-affinity of the running pod too.
    for pod, other in ((new, old), (old, new)):
        anti_affinity = (pod.spec.affinity or Affinity()).pod_anti_affinity
        for term in anti_affinity.required if anti_affinity else ():
            has_namespace = not term.namespaces or other.namespace in term.namespaces
            if (has_namespace or term.namespace_selector) and _selects(term, pod, other):
                yield PlacementRule(RuleKind.ANTI_AFFINITY, term.topology_key)
    ports = [rule for rule in placement_rules(new) if rule.kind is RuleKind.HOST_PORT]
    for port in ports:
        if port in placement_rules(old):
            yield PlacementRule(RuleKind.HOST_PORT, port.key)
    for spread in hard_spreads(new):
        if _selects(spread, new, old):
            yield PlacementRule(RuleKind.SPREAD, spread.topology_key)


def reported_rule_between(pending: Pod, old: Pod) -> PlacementRule | None:
    """Return a rule between two pods for which the real scheduler has rejected `pending`."""
    condition = pending.condition("PodScheduled")
    message = condition.message if condition else ""
    rules = rules_between(pending, old)
    return next((rule for rule in rules if re.search(_REASON_BY_KIND[rule.kind], message)), None)


def hard_spreads(pod: Pod) -> list[TopologySpreadConstraint]:
    """Return the spread constraints that can keep a pod Pending."""
    spreads = pod.spec.topology_spread_constraints
    return [spread for spread in spreads if spread.when_unsatisfiable != "ScheduleAnyway"]


def _selects(rule: PodAffinityTerm | TopologySpreadConstraint, pod: Pod, other: Pod) -> bool:
    """Return whether a rule of `pod` counts the `other` pod."""
    if rule.label_selector is None or not may_match(rule.label_selector, other.labels):
        return False
    # With pod-template-hash among these keys, each revision counts only its own pods.
    return all(pod.labels.get(key) == other.labels.get(key) for key in rule.match_label_keys)
