"""Finds what a new pod asks of its node that the pods which have run did not.

Somebody who may not read Nodes cannot know whether a node has the label pool=aps. But a running pod
proves that some node meets all that it asks for. So a new pod that asks for no more needs only free
room, and anything beyond that is a `NewNeed`.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.record import Record
from kschedx.base.words import join_all, join_few_names
from kschedx.changes.detection import suspects
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.model.api.pod import Affinity, Pod, PodSpec
from kschedx.model.api.pod_fields import POD_FIELDS, RuleKind, Trait, fields_without
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES
from kschedx.model.api.selectors import IN, NodeSelectorTerm
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.model.cluster.startup.start_obstacles import OS_LABEL
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.keeping_apart import KEEP_APART
from kschedx.model.cluster.workloads.template_differences import PlacementRule, placement_rules

MODEST_REQUESTS: Final[Amounts] = {CPU: 1000, MEMORY: 2 << 30, "ephemeral-storage": 2 << 30}
"""Requests that fit an empty node of the smallest usual size, which has 2 cpus and 4Gi."""
_CLASSES: Final = (RuleKind.PRIORITY_CLASS, RuleKind.RUNTIME_CLASS)
_FIELD_OF_RULE: Final = {kind: field.name for field in POD_FIELDS for kind in field.rules}
_OTHER_FIELDS: Final = tuple(
    field
    for field in fields_without(Trait.HAS_OTHER_PARTS, Trait.ONLY_FOR_SCHEDULER)
    if not field.rules and field.name not in ("overhead", "resources")  # these count as requests
)
"""The fields that tie a pod to certain nodes, and are no placement rule, such as nodeName."""


class ComparedPod(Record):
    """A pod that has run or is new, with what decides where it fits."""

    pod: Pod
    requests: Amounts
    rules: Sequence[PlacementRule]
    """Its placement rules. Its tolerations are only those that somebody has written."""

    def rules_of(self, *kinds: RuleKind) -> list[PlacementRule]:
        return [rule for rule in self.rules if rule.kind in kinds]


class NewNeed(NamedTuple):
    """Something that a new pod needs, and that no earlier pod shows to exist."""

    what: str
    """The words after "the new pods need", such as "a node with the label pool=aps"."""
    earlier: str
    """The words after "the running pods", such as "ask for pool=apps"; or empty."""
    fields: tuple[SuspectField, ...] = ()
    rule: PlacementRule | None = None
    """The rule, if the need is for a class or a claim."""
    pending_pod: str = ""
    """The name of a pod that has this need too, and for which the scheduler has found no node."""


class _Requirement(NamedTuple):
    """One condition on a node's labels, from a nodeSelector or a required node affinity."""

    key: str
    operator: str
    values: frozenset[str]

    def __str__(self) -> str:
        values = sorted(self.values)
        if self.operator == IN and len(values) == 1:
            return f"{self.key}={values[0]}"
        listed = f" ({', '.join(values)})" if values else ""
        return f"{self.key} {self.operator}{listed}"

    def follows_from(self, term: Iterable[_Requirement]) -> bool:
        """Return whether each node that meets all of `term` meets this requirement too."""
        allows_linux = (self.key, self.operator) == (OS_LABEL, IN) and "linux" in self.values
        if allows_linux and all(other.key != OS_LABEL for other in term):
            return True  # every cluster has such nodes
        for other in term:
            is_narrower = self.operator == other.operator == IN and other.values <= self.values
            if other == self or (other.key == self.key and is_narrower):
                return True
        return False


def needs_beyond_own_pods(new: ComparedPod, earlier: Sequence[ComparedPod]) -> list[NewNeed]:
    """Return what a workload's new pod needs beyond its `earlier` pods."""
    return [
        *_label_needs(new, earlier, names_only_changes=True),
        *_toleration_needs(new, earlier),
        *_size_needs(new, earlier, {}),
        *_rule_needs(new, earlier),
        *_field_needs(new, earlier),
    ]


def needs_beyond_other_pods(new: ComparedPod, others: Sequence[ComparedPod]) -> list[NewNeed]:
    """Return what the first pod of a workload needs beyond the `others` of its namespace."""
    selection = _node_terms(new.pod.spec)
    # A toleration is only known to be necessary for the nodes that its pod selects.
    on_same_nodes = [other for other in others if _node_terms(other.pod.spec) == selection]
    return [
        *_label_needs(new, others, names_only_changes=False),
        *_toleration_needs(new, on_same_nodes),
        *_size_needs(new, others, MODEST_REQUESTS),
        *_rule_needs(new, others),
        *_field_needs(new, others),
    ]


def may_use_node_of(new: ComparedPod, other: ComparedPod) -> bool:
    """Return whether the labels and taints that suit the `other` pod suit the new one too."""
    labels = _label_needs(new, [other], names_only_changes=False)
    return not (any(labels) or any(_toleration_needs(new, [other])))


def describe_rule(rule: PlacementRule) -> str:
    """Return a rule in words, such as "host port 80" or "anti-affinity by zone"."""
    has_topology_key = rule.key and "{}" not in rule.kind.value
    return f"{rule.description} by {rule.key}" if has_topology_key else rule.description


def _node_terms(spec: PodSpec) -> list[frozenset[_Requirement]]:
    """Return the alternatives of which a pod's node must meet one, each with its nodeSelector."""
    selector = [_Requirement(key, IN, frozenset([v])) for key, v in spec.node_selector.items()]
    affinity = (spec.affinity or Affinity()).node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    alternatives = []
    for term in terms or (NodeSelectorTerm(),):
        expressions = (*term.match_expressions, *term.match_fields)
        required = (_Requirement(e.key, e.operator, frozenset(e.values)) for e in expressions)
        alternatives.append(frozenset((*selector, *required)))
    return alternatives


def _label_needs(
    new: ComparedPod, earlier: Sequence[ComparedPod], *, names_only_changes: bool
) -> Iterator[NewNeed]:
    """Yield a need unless the new pod may use all nodes that one of the `earlier` pods may.

    With `names_only_changes`, the need names only what has changed.
    """
    new_terms = _node_terms(new.pod.spec)
    selections = [_node_terms(other.pod.spec) for other in earlier] or [[frozenset()]]

    def is_allowed(old_term: frozenset[_Requirement]) -> bool:
        return any(all(rule.follows_from(old_term) for rule in term) for term in new_terms)

    if any(all(map(is_allowed, old_terms)) for old_terms in selections):
        return
    asked = frozenset().union(*new_terms)
    old = frozenset().union(*(term for terms in selections for term in terms))
    named = (asked - old if names_only_changes else None) or asked
    keys = sorted({requirement.key for requirement in named})
    old_labels = sorted({str(each) for each in old if each.key in keys} or map(str, old))
    labels = sorted(map(str, named))
    if len(new_terms) > 1:
        what = f"a node that matches their node affinity for {join_few_names(labels)}"
    else:
        what = f"a node with the {'labels' if labels[1:] else 'label'} {join_all(labels)}"
    fields = (*(suspects.in_pod("nodeSelector", key) for key in keys), suspects.in_pod("affinity"))
    yield NewNeed(what, f"ask for {join_few_names(old_labels) if old_labels else 'none'}", fields)


def _toleration_needs(new: ComparedPod, earlier: Sequence[ComparedPod]) -> Iterator[NewNeed]:
    """Yield a need if each of the `earlier` pods tolerates a taint that the new pod does not."""
    kept = [rule for rule in placement_rules(new.pod) if rule.kind is RuleKind.TOLERATION]
    lost_by_pod = [
        [rule for rule in other.rules_of(RuleKind.TOLERATION) if not _is_covered(rule, kept)]
        for other in earlier
    ]
    if not (lost_by_pod and all(lost_by_pod)):
        return
    taints = [_describe_taint(rule) for rule in lost_by_pod[0]]
    if "" in taints:
        what = "a node without a taint that they do not tolerate"
    else:
        what = f"a node without the taint {join_few_names(list(dict.fromkeys(taints)), 'or')}"
    tolerated = "every taint" if "" in taints else "that"
    yield NewNeed(what, f"tolerate {tolerated}", (suspects.in_pod("tolerations"),))


def _toleration_parts(rule: PlacementRule) -> tuple[str, str, str]:
    """Return the operator, the value and the effect of a toleration."""
    assert isinstance(rule.value, tuple)
    return rule.value


def _is_covered(lost: PlacementRule, kept: Iterable[PlacementRule]) -> bool:
    """Return whether one of the `kept` tolerations opens every node that `lost` has opened."""
    operator, value, effect = _toleration_parts(lost)
    if effect == "PreferNoSchedule":
        return True  # such a taint keeps no pod away
    for rule in kept:
        kept_operator, kept_value, kept_effect = _toleration_parts(rule)
        has_value = kept_operator == "Exists" or (kept_operator, kept_value) == (operator, value)
        if rule.key in ("", lost.key) and kept_effect in ("", effect) and has_value:
            return True
    return False


def _describe_taint(toleration: PlacementRule) -> str:
    """Return the taint that a toleration is for, such as "a=b:NoSchedule"; empty for all taints."""
    _, value, effect = _toleration_parts(toleration)
    taint = "=".join(filter(None, (toleration.key, value)))
    return ":".join(filter(None, (taint, effect))) if toleration.key else ""


def _size_needs(
    new: ComparedPod, earlier: Sequence[ComparedPod], always_fit: Amounts
) -> Iterator[NewNeed]:
    """Yield a need for each request that is above `always_fit` and those of all `earlier` pods."""
    for resource, amount in sorted(new.requests.items()):
        amounts = {other.requests.get(resource, 0) for other in earlier}
        largest = max(amounts, default=0)
        if amount <= max(largest, always_fit.get(resource, 0)):
            continue
        needed = Unit.of(resource, amount, [largest]).format_with_noun(amount, needed=True)
        unit = Unit.of(resource, largest, [amount]) if largest else None
        old = unit.format_number(largest) if unit else "none"
        yield NewNeed(
            f"a node with {needed} free",
            f"request at most {old}" if len(amounts) > 1 else f"request {old}",
            tuple(suspects.request_fields(new.pod.spec, resource)),
        )


def _rule_needs(new: ComparedPod, earlier: Sequence[ComparedPod]) -> Iterator[NewNeed]:
    """Yield a need for each rule about other pods, ports, claims or classes that is new."""
    for kind in (RuleKind.POD_AFFINITY, *KEEP_APART, RuleKind.CLAIM, *_CLASSES):
        old_rules = {rule for other in earlier for rule in other.rules_of(kind)}
        for rule in dict.fromkeys(new.rules_of(kind)):
            if rule not in old_rules and rule.value not in SYSTEM_PRIORITIES:
                yield _need_of_rule(rule, old_rules)


def _need_of_rule(rule: PlacementRule, old_rules: Iterable[PlacementRule]) -> NewNeed:
    words = describe_rule(rule)
    fields: tuple[SuspectField, ...] = (suspects.in_pod(_FIELD_OF_RULE[rule.kind]),)
    old = sorted({describe_rule(old_rule) for old_rule in old_rules})
    earlier = f"have {join_few_names(old) if old else 'none'}"
    if rule.kind in _CLASSES:
        kind = "PriorityClass" if rule.kind is RuleKind.PRIORITY_CLASS else "RuntimeClass"
        return NewNeed(f"the {kind} {rule.value}", earlier, fields, rule)
    if rule.kind is RuleKind.CLAIM:
        fields = tuple(suspects.claim_name_fields(rule.key))
        return NewNeed(f"a node that can use the {words}", "do not use that claim", fields, rule)
    if rule.kind is RuleKind.HOST_PORT:
        fields = (suspects.in_pod("hostNetwork"), suspects.in_pod("containers"))
        return NewNeed(f"a node on which {words} is free", earlier, fields)
    if words in old:
        earlier = "have one with other settings"
    return NewNeed(f"a node that meets their {words}", earlier, fields)


def _field_needs(new: ComparedPod, earlier: Sequence[ComparedPod]) -> Iterator[NewNeed]:
    """Yield a need for each of the `_OTHER_FIELDS` whose value no earlier pod has."""
    for field in _OTHER_FIELDS:
        value = field.value_in(new.pod.spec)
        known = (PodSpec(), *(other.pod.spec for other in earlier))
        if all(field.value_in(spec) != value for spec in known):
            setting = f"{field.name} {value}" if isinstance(value, str) else field.name
            fields = (suspects.in_pod(field.name),)
            yield NewNeed(f"a node that suits their {setting}", "differ in that", fields)
