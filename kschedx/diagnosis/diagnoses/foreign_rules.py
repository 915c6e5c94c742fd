"""Finds the rules that keep a pod Pending although they do not come from its template.

If a webhook has added a nodeSelector to the pod, the user would search the Deployment for it in
vain. Such a difference between a pod and its template is a *foreign rule*; it can also be a rule
that the pod has lost, such as a toleration. This module matches the differences with the *causes*
for which the replayed scheduler rejects each node, and keeps those that matter.
"""

from collections.abc import Iterator
from itertools import chain

from kschedx.base.record import Record
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.core import Namespace
from kschedx.model.api.node import Taint
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.cluster.mutations.addition import added_rule_clause, additions_of
from kschedx.model.cluster.nodes.node_kinds import is_openshift
from kschedx.model.cluster.scheduling.placement import is_tolerated
from kschedx.model.cluster.workloads.ownership import controller_chain
from kschedx.model.cluster.workloads.template_differences import (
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
from kschedx.rows.row import Label, Row


class ForeignRule(Record):
    """A difference between a pod and its template that keeps the pod off a node."""

    rule: PlacementRule
    added: bool
    """True if only the pod has the rule, and False if only the template has it."""
    is_main_problem: bool
    """Whether the rule is the pod's main problem, and does not merely close further nodes to it."""

    @property
    def makes_template_advice_useless(self) -> bool:
        """Whether advice to change the template is left out, as it would not reach this rule."""
        kind = self.rule.kind
        return kind is RuleKind.SCHEDULER or (
            self.is_main_problem and kind is not RuleKind.PRIORITY_CLASS
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield a row on the difference, which also says who makes it if that is known."""
        template = f"the template of {evidence.own_workload}"
        rule = self.rule.description
        differences = evidence.template_differences
        # The pod of an operator is also compared with its custom resource.
        compared_with = differences.not_in_resource.get(self.rule) or template
        # `controller_rule_reasons` has the rules that the workload's own controller adds, with a
        # sentence on why.
        if why_added := differences.controller_rule_reasons.get(self.rule):
            yield Row(Label.WHY, f"Its {rule} is not in {compared_with}. {why_added}")
        elif self.added:
            yield Row(Label.WHY, f"its {rule} is not in {compared_with}")
        else:
            yield Row(Label.WHY, f"it lacks the {rule} that {template} has")


def foreign_rules(evidence: Evidence) -> tuple[ForeignRule, ...]:
    """Return the differences from the template that keep an existing pod off a node.

    Those that are the pod's main problem come first.
    """
    # `outdated` is set for a StatefulSet's pod that is stuck at an old revision. That has its own
    # diagnosis.
    if not evidence.pod_exists or evidence.pod.spec.node_name or evidence.what_if.outdated:
        return ()
    differences = evidence.template_differences
    by_kind_and_key: dict[object, ForeignRule] = {}
    for rules, added in ((differences.added_rules, True), (differences.removed, False)):
        for rule in rules:
            is_main = _is_main_problem(rule, evidence, added=added)
            if is_main is not None:  # None means that the difference does no harm
                by_kind_and_key.setdefault(rule.kind_and_key, ForeignRule(rule, added, is_main))
    return tuple(sorted(by_kind_and_key.values(), key=lambda foreign: not foreign.is_main_problem))


def added_rule_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield a row on the first rule that admission adds to a simulated pod and that blocks a node.

    Yield nothing for a pod of the real cluster, which has no record of such additions.
    """
    addition_by_rule = {addition.rule: addition for addition in additions_of(evidence.pod)}
    for rule in placement_rules(evidence.pod):
        if rule.description not in addition_by_rule:
            continue
        if rule.kind in (RuleKind.PRIORITY_CLASS, RuleKind.TOLERATION):
            continue
        causes = chain.from_iterable(evidence.causes.by_node.values())
        if any(_is_due_to(cause, rule, evidence, added=True) for cause in causes):
            yield Row(Label.WHY, added_rule_clause(addition_by_rule[rule.description]))
            return


def _is_main_problem(rule: PlacementRule, evidence: Evidence, *, added: bool) -> bool | None:
    """Return True if the difference is the pod's main problem, and False if it is a lesser one.

    Return None if it is no problem at all. `added` is True if only the pod has the rule, and False
    if only the template has it.
    """
    # Another schedulerName is a problem only if no scheduler serves that name.
    if rule.kind is RuleKind.SCHEDULER:
        return False if evidence.situation is Situation.SCHEDULER_NOT_SERVED else None
    # An added toleration opens nodes. It can only do harm through a spread constraint.
    if rule.kind is RuleKind.TOLERATION and added and not _widens_spread(rule, evidence):
        return None
    if rule.kind is RuleKind.PRIORITY_CLASS and not _has_lost_priority(evidence):
        return None
    # Admission copies a RuntimeClass's nodeSelector into the pod, so the class is its source.
    if rule.kind is RuleKind.NODE_SELECTOR and rule.key in _runtime_selector_keys(evidence):
        return None

    def is_due(cause: Cause) -> bool:
        return _is_due_to(cause, rule, evidence, added=added)

    # The main causes are those from PreFilter, and those on the nodes that pass the most checks.
    prefilter = evidence.attempt.prefilter_rejection
    main_causes = list(prefilter.causes) if prefilter else []
    main_causes += (
        cause for group in evidence.funnel.remaining_groups for cause in group.causes.values()
    )
    if any(map(is_due, main_causes)):
        return True
    is_only_obstacle_on_a_node = any(
        causes and all(map(is_due, causes)) for causes in evidence.causes.by_node.values()
    )
    return False if is_only_obstacle_on_a_node else None


def _is_due_to(cause: Cause, rule: PlacementRule, evidence: Evidence, *, added: bool) -> bool:
    """Return whether a node rejects the pod for this cause because of the added or removed rule."""
    if rule.kind is RuleKind.TOLERATION and added:
        return isinstance(cause, neighbours.SkewTooLarge)
    if isinstance(cause, UntoleratedTaint) and rule.kind is RuleKind.TOLERATION:
        # The pod has lost a toleration. One with an empty key is for all taints.
        template = controller_chain(evidence.pod, evidence.snapshot)[0].template
        taint = Taint(cause.key, cause.value, cause.effect)
        return rule.key in ("", cause.key) and is_tolerated(taint, template.spec.tolerations)
    if rule.kind is RuleKind.RUNTIME_CLASS:
        return added and _is_due_to_runtime(cause, evidence)
    # Of the remaining kinds, only a PriorityClass can do harm by being removed.
    may_do_harm = added or rule.kind is RuleKind.PRIORITY_CLASS
    return may_do_harm and rule.kind_and_key in _rules_behind(cause)


def _rules_behind(cause: Cause) -> Iterator[tuple[RuleKind, str]]:
    """Yield the kind and key of each rule of the pod that can lead to this cause."""
    match cause:
        case NodeAffinityMismatch():
            keys = [failed.key for failed in cause.failed]
            yield from ((kind, key) for kind in NODE_RULES for key in keys)
        case neighbours.PodAffinityNotMet() | neighbours.AffinityLabelMissing():
            yield RuleKind.POD_AFFINITY, cause.topology_key
        case neighbours.PodAntiAffinityConflict():
            yield RuleKind.ANTI_AFFINITY, cause.topology_key
        case neighbours.SkewTooLarge() | neighbours.SpreadLabelMissing():
            yield RuleKind.SPREAD, cause.topology_key
        case HostPortTaken():
            yield RuleKind.HOST_PORT, str(cause.port)
        case ClaimCause() | ClaimInUse():
            yield RuleKind.CLAIM, cause.claim.rpartition("/")[2]
        case InsufficientResource() | TooManyPods():
            yield RuleKind.PRIORITY_CLASS, ""  # with a higher priority, the pod might preempt


def _is_due_to_runtime(cause: Cause, evidence: Evidence) -> bool:
    """Return whether the overhead or the nodeSelector of the pod's RuntimeClass is the cause."""
    if isinstance(cause, InsufficientResource):
        overhead = evidence.pod.spec.overhead.get(cause.resource, 0)
        return scheduler_amount(cause.resource, overhead) >= cause.missing_amount()
    failed = cause.failed if isinstance(cause, NodeAffinityMismatch) else ()
    return any(requirement.key in _runtime_selector_keys(evidence) for requirement in failed)


def _runtime_selector_keys(evidence: Evidence) -> tuple[str, ...]:
    """Return the keys of the nodeSelector of the pod's RuntimeClass; empty without one."""
    runtime_class = evidence.snapshot.get(RuntimeClass, evidence.pod.spec.runtime_class_name or "")
    return (
        tuple(runtime_class.scheduling.node_selector)
        if runtime_class and runtime_class.scheduling
        else ()
    )


def _widens_spread(rule: PlacementRule, evidence: Evidence) -> bool:
    """Return whether a toleration makes a spread constraint count tainted nodes."""
    # With nodeTaintsPolicy Honor, a constraint counts only the nodes that the pod tolerates.
    constraints = evidence.pod.spec.topology_spread_constraints
    if not any(constraint.node_taints_policy == "Honor" for constraint in constraints):
        return False
    return any(
        taint.key == rule.key and not taint.key.startswith(TEMPORARY)
        for node in evidence.cluster.nodes.values()
        for taint in node.node.spec.taints
    )


def _has_lost_priority(evidence: Evidence) -> bool:
    """Return whether the template's PriorityClass would let the pod evict more pods."""
    template = controller_chain(evidence.pod, evidence.snapshot)[0].template
    template_class = evidence.snapshot.get(PriorityClass, template.spec.priority_class_name)
    template_priority = template_class.value if template_class else 0
    priority = evidence.attempt.pod.priority
    nodes = (evidence.cluster.nodes[name] for name in evidence.funnel.remaining_nodes)
    return priority < template_priority and any(
        priority <= pod.priority < template_priority for node in nodes for pod in node.pods
    )


def annotation_adding_selector(label: str, evidence: Evidence) -> str:
    """Return the key of the namespace's annotation that adds `label` to the pod's nodeSelector.

    `label` has the form "key=value". Return "" if no annotation adds it.
    """
    namespace = evidence.snapshot.get(Namespace, evidence.pod.namespace)
    annotations = namespace.metadata.annotations if namespace is not None else {}
    for key in NAMESPACE_SELECTORS:
        added_labels = annotations.get(key, "").replace(" ", "").split(",")
        if label in added_labels:
            return key
    return ""


def gets_openshift_default(evidence: Evidence) -> bool:
    """Return whether OpenShift would add its cluster-wide default node selector to the pod."""
    namespace = evidence.snapshot.get(Namespace, evidence.pod.namespace)
    if namespace is not None and OPENSHIFT_SELECTOR in namespace.metadata.annotations:
        return False  # the namespace's own selector replaces the default
    # `is_openshift` recognizes only the nodes of OpenShift 4. OpenShift 3 shows in its system
    # namespaces, which use the annotation to opt out of the default.
    others = evidence.snapshot.all(Namespace).values()
    return is_openshift(evidence.snapshot) or any(
        OPENSHIFT_SELECTOR in other.metadata.annotations for other in others
    )
