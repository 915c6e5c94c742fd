"""The rules that keep a pod Pending although its template lacks them, and their source."""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.base.record import Record
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Namespace
from kschedx.model.api.node import Taint
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.cluster.mutations.addition import added_rule_clause, additions_of
from kschedx.model.cluster.node_kinds import is_openshift
from kschedx.model.cluster.ownership import controller_chain
from kschedx.model.cluster.placement import is_tolerated
from kschedx.model.cluster.template_differences import (
    NODE_RULES,
    PlacementRule,
    placement_rules,
)
from kschedx.model.ecosystem.node_selectors import (
    NAMESPACE_SELECTORS,
    OPENSHIFT_SELECTOR,
)
from kschedx.model.ecosystem.taints import TEMPORARY
from kschedx.replay.engine.causes import neighbours
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.claims import ClaimCause
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import (
    ClaimInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
)


class ForeignRule(Record):
    """A difference between a pod and its template that keeps the pod off a node."""

    rule: PlacementRule
    added: bool
    """True if only the pod has the rule, and False if only the template has it."""
    decides: bool
    """Whether the rule is the pod's main problem, and does not merely close further nodes to it."""

    @property
    def replaces_template_steps(self) -> bool:
        """Whether advice to change the template would be about this rule, and so cannot work."""
        kind = self.rule.kind
        return kind is RuleKind.SCHEDULER or (self.decides and kind is not RuleKind.PRIORITY_CLASS)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield the difference, and its source if an object shows that."""
        template = f"the template of {evidence.own_workload}"
        rule = self.rule.words
        differences = evidence.template_differences
        place = differences.not_in_resource.get(self.rule) or template
        if source := differences.generated.get(self.rule):
            yield Row(Label.WHY, f"Its {rule} is not in {place}. {source}")
        elif self.added:
            yield Row(Label.WHY, f"its {rule} is not in {place}")
        else:
            yield Row(Label.WHY, f"it lacks the {rule} that {template} has")


def foreign_rules(evidence: Evidence) -> tuple[ForeignRule, ...]:
    """Return the differences from the template that keep the pod off a node, deciding first."""
    if not evidence.exists or evidence.pod.spec.node_name or evidence.what_if.outdated:
        return ()
    differences = evidence.template_differences
    rules = (*((r, True) for r in differences.added), *((r, False) for r in differences.removed))
    found: dict[object, ForeignRule] = {}
    for rule, added in rules:
        if (decides := _decides(rule, evidence, added=added)) is not None:
            found.setdefault(rule[:2], ForeignRule(rule, added, decides))
    return tuple(sorted(found.values(), key=lambda each: not each.decides))


def added_rule_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the first rule that admission adds to a simulated pod, and that closes a node to it."""
    added = {addition.rule: addition for addition in additions_of(evidence.pod)}
    for rule in (rule for rule in placement_rules(evidence.pod) if rule.words in added):
        causes = (cause for causes in evidence.causes.by_node.values() for cause in causes)
        is_due = (_is_due_to(cause, rule, evidence, added=True) for cause in causes)
        if rule.kind not in (RuleKind.PRIORITY_CLASS, RuleKind.TOLERATION) and any(is_due):
            yield Row(Label.WHY, added_rule_clause(added[rule.words]))
            return


def _decides(rule: PlacementRule, evidence: Evidence, *, added: bool) -> bool | None:
    """Return whether the difference is the pod's main problem; None if it is no problem at all."""
    if rule.kind is RuleKind.SCHEDULER:  # the other scheduler may still do its work
        return False if evidence.situation is Situation.SCHEDULER_NOT_SERVED else None
    if rule.kind is RuleKind.TOLERATION and added and not _widens_spread(rule, evidence):
        return None
    if rule.kind is RuleKind.PRIORITY_CLASS and not _lost_priority(evidence):
        return None
    if rule.kind is RuleKind.NODE_SELECTOR and rule.key in _runtime_selector(evidence):
        return None

    def is_due(cause: Cause) -> bool:
        return _is_due_to(cause, rule, evidence, added=added)

    prefilter = evidence.attempt.prefilter
    left = (cause for group in evidence.funnel.left for cause in group.causes.values())
    if any(map(is_due, (*(prefilter.causes if prefilter else ()), *left))):
        return True
    alone = (causes and all(map(is_due, causes)) for causes in evidence.causes.by_node.values())
    return False if any(alone) else None


def _is_due_to(cause: Cause, rule: PlacementRule, evidence: Evidence, *, added: bool) -> bool:
    """Return whether a node rejects the pod for this cause because of the added or removed rule."""
    if rule.kind is RuleKind.TOLERATION and added:
        return isinstance(cause, neighbours.SkewTooLarge)
    if isinstance(cause, UntoleratedTaint) and rule.kind is RuleKind.TOLERATION:
        written = controller_chain(evidence.pod, evidence.snapshot)[0].template.spec.tolerations
        taint = Taint(cause.key, cause.value, cause.effect)
        return rule.key in ("", cause.key) and is_tolerated(taint, written)
    if rule.kind is RuleKind.RUNTIME_CLASS:
        return added and _is_due_to_runtime(cause, evidence)
    return (added or rule.kind is RuleKind.PRIORITY_CLASS) and rule[:2] in _blamed(cause)


def _blamed(cause: Cause) -> Iterator[tuple[RuleKind, str]]:
    """Yield the kind and key of each rule of the pod that can lead to this cause."""
    match cause:
        case NodeAffinityMismatch():
            keys = [failed.key for failed in cause.failed]
            yield from ((kind, key) for kind in NODE_RULES for key in keys)
        case neighbours.NoPodToBeNear() | neighbours.AffinityLabelMissing():
            yield RuleKind.POD_AFFINITY, cause.topology_key
        case neighbours.PodToBeApartFrom():
            yield RuleKind.ANTI_AFFINITY, cause.topology_key
        case neighbours.SkewTooLarge() | neighbours.SpreadLabelMissing():
            yield RuleKind.SPREAD, cause.topology_key
        case HostPortTaken():
            yield RuleKind.HOST_PORT, str(cause.port)
        case ClaimCause() | ClaimInUse():
            yield RuleKind.CLAIM, cause.claim.rpartition("/")[2]
        case InsufficientResource() | TooManyPods():
            yield RuleKind.PRIORITY_CLASS, ""


def _is_due_to_runtime(cause: Cause, evidence: Evidence) -> bool:
    if isinstance(cause, InsufficientResource):
        overhead = evidence.pod.spec.overhead.get(cause.resource, 0)
        return scheduler_amount(cause.resource, overhead) >= cause.short_by()
    failed = cause.failed if isinstance(cause, NodeAffinityMismatch) else ()
    return any(each.key in _runtime_selector(evidence) for each in failed)


def _runtime_selector(evidence: Evidence) -> tuple[str, ...]:
    item = evidence.snapshot.get(RuntimeClass, evidence.pod.spec.runtime_class_name or "")
    return tuple(item.scheduling.node_selector) if item and item.scheduling else ()


def _widens_spread(rule: PlacementRule, evidence: Evidence) -> bool:
    """Return whether a toleration makes a spread constraint count tainted nodes."""
    spreads = evidence.pod.spec.topology_spread_constraints
    return any(each.node_taints_policy == "Honor" for each in spreads) and any(
        taint.key == rule.key and not taint.key.startswith(TEMPORARY)
        for node in evidence.cluster.nodes.values()
        for taint in node.node.spec.taints
    )


def _lost_priority(evidence: Evidence) -> bool:
    """Return whether the template's PriorityClass would let the pod evict more pods."""
    written = controller_chain(evidence.pod, evidence.snapshot)[0].template.spec.priority_class_name
    item = evidence.snapshot.get(PriorityClass, written)
    wanted = item.value if item else 0
    priority = evidence.attempt.pod.priority
    nodes = (evidence.cluster.nodes[name] for name in evidence.funnel.remaining_nodes)
    return priority < wanted and any(
        priority <= pod.priority < wanted for node in nodes for pod in node.pods
    )


def annotation_adding(label: str, evidence: Evidence) -> str:
    """Return the namespace annotation that adds "key=value" to the nodeSelector; empty if none."""
    namespace = evidence.snapshot.get(Namespace, evidence.pod.namespace)
    annotations = namespace.metadata.annotations if namespace is not None else {}
    labels = {k: annotations.get(k, "").replace(" ", "").split(",") for k in NAMESPACE_SELECTORS}
    return next((key for key in labels if label in labels[key]), "")


def gets_openshift_default(evidence: Evidence) -> bool:
    """Return whether OpenShift would add its cluster-wide default node selector to the pod."""
    namespace = evidence.snapshot.get(Namespace, evidence.pod.namespace)
    if namespace is not None and OPENSHIFT_SELECTOR in namespace.metadata.annotations:
        return False
    # The nodes of OpenShift 3 have no such label, but its own namespaces opt out of the default.
    others = evidence.snapshot.all(Namespace).values()
    return is_openshift(evidence.snapshot) or any(
        OPENSHIFT_SELECTOR in other.metadata.annotations for other in others
    )
