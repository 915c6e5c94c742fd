"""Finds the placement rules in which a pod differs from the template of its workload.

A webhook may give a pod a nodeSelector that its Deployment does not have. If that rule keeps the
pod Pending, the user would search the manifest in vain, and editing the template would not help. A
*placement rule* is any setting that affects where a pod may run: a selector, an affinity term, a
toleration, a spread constraint, a host port, a claim, or the name of a class or scheduler.
"""

from collections.abc import Hashable, Iterator, Mapping
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record, field
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.pod import Affinity, Pod, PodAffinityTerm, PodSpec
from kschedx.model.api.pod_fields import RuleKind, Trait, fields_with
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.leaderworkerset import EXCLUSIVE_TOPOLOGY, WORKER_INDEX_LABEL
from kschedx.model.api.workloads.workload import Templated
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.workloads.ownership import controller_chain, pods_of
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.model.snapshot.snapshot import Snapshot

NODE_RULES: Final = (RuleKind.NODE_SELECTOR, RuleKind.NODE_AFFINITY)
_NAME_RULE_FIELDS: Final = frozendict() | {
    kind: spec_field.attribute
    for spec_field in fields_with(Trait.WEBHOOKS_REPLACE)
    for kind in spec_field.rules
}
"""The kinds of rules that are just a name, such as schedulerName, with their `PodSpec` field."""


class PlacementRule(NamedTuple):
    """One placement rule of a pod, without the defaults that the API server fills in."""

    kind: RuleKind
    key: str
    """The label, taint, topology key, port or claim of the rule; empty for a single field."""
    value: Hashable = ""
    """The rest of the rule, in any form that can be compared."""

    @property
    def kind_and_key(self) -> tuple[RuleKind, str]:
        """What the rule is about, regardless of its value."""
        return self.kind, self.key

    @property
    def description(self) -> str:
        """The rule in words, such as "host port 80" or "schedulerName volcano"."""
        name = self.kind.value.format(self.key)
        return f"{name} {self.value}" if self.kind in _NAME_RULE_FIELDS else name


class TemplateDifferences(Record):
    """The rules that only a pod has, and those that only its template has."""

    added_rules: tuple[PlacementRule, ...] = ()
    """The rules that the pod has, and that its template lacks."""
    removed: tuple[PlacementRule, ...] = ()
    """The template's tolerations and names of classes or schedulers that the pod lacks."""
    template_may_be_newer: bool = False
    """Whether the template may have changed since the pod was created."""
    controller_rule_reasons: Mapping[PlacementRule, str] = field(default_factory=dict)
    """The added rules that the workload's controller makes, each with a sentence on why."""
    not_in_resource: Mapping[PlacementRule, str] = field(default_factory=dict)
    """The added rules that an operator's custom resource lacks, each with the resource's name."""
    resource_may_be_newer: bool = False
    """Whether the operator's custom resource may have changed since the pod was created."""
    operator_writes_template: bool = False
    """Whether `not_in_resource` is in a template that an operator wrote, as in a StatefulSet."""

    @classmethod
    def of(cls, pod: Pod, snapshot: Snapshot) -> Self:
        """Compare a pod with its direct owner's template. Without one, there are no differences."""
        owners = controller_chain(pod, snapshot)
        if not owners or not owners[0].template.spec.containers:
            return cls()
        owner = owners[0]
        top_owner = owners[-1]
        generated = dict(_generated_rules(pod, top_owner))
        generated |= _leader_domain_rule(pod, top_owner)

        written = tuple(placement_rules(Pod(metadata=pod.metadata, spec=owner.template.spec)))
        actual = tuple(placement_rules(pod))
        expected = {*written, *_default_rules(pod, owner, snapshot)}
        removable_kinds = (RuleKind.TOLERATION, *_NAME_RULE_FIELDS)
        added = tuple(rule for rule in actual if rule not in expected and rule not in generated)
        removed = tuple(
            rule for rule in written if rule.kind in removable_kinds and rule not in actual
        )

        may_be_newer = owner.may_have_changed_since(pod)
        # An added toleration does not count, because it cannot keep the pod Pending.
        differs = removed or any(rule.kind is not RuleKind.TOLERATION for rule in added)
        if may_be_newer and differs:
            # If the pods of the current revision differ in the same way, a new pod would too.
            may_be_newer = not _current_pods_differ_alike(owner, added, removed, snapshot)

        # The reason for a node's rejection names only a topology key. If another rule has the same
        # key as a generated one, that other rule may be to blame, so drop the generated one.
        other_keys = {rule.kind_and_key for rule in actual if rule not in generated}
        generated = {
            rule: why for rule, why in generated.items() if rule.kind_and_key not in other_keys
        }
        return cls((*added, *generated), removed, may_be_newer, generated)

    def are_affected_by_edit(self, before: Pod, after: Pod) -> bool:
        """Return whether an edit of the pod changes a rule in which it differs from its template.

        `before` and `after` are the pod without and with the edit. Added tolerations do not count.
        """
        added = (rule for rule in self.added_rules if rule.kind is not RuleKind.TOLERATION)
        differing = {rule.kind_and_key for rule in (*added, *self.removed)}
        if not differing:
            return False
        edited = set(placement_rules(before)) ^ set(placement_rules(after))
        return any(rule.kind_and_key in differing for rule in edited)


def _current_pods_differ_alike(
    owner: Templated,
    added: tuple[PlacementRule, ...],
    removed: tuple[PlacementRule, ...],
    snapshot: Snapshot,
) -> bool:
    """Return whether the current template has pods, and all of them have these differences."""
    current_pods = [
        pod for pod in pods_of(snapshot, owner) if not owner.may_have_changed_since(pod)
    ]
    for pod in current_pods:
        rules = set(placement_rules(pod))
        if not (rules.issuperset(added) and rules.isdisjoint(removed)):
            return False
    return bool(current_pods)


def _generated_rules(pod: Pod, workload: Templated) -> Iterator[tuple[PlacementRule, str]]:
    """Yield the affinity terms that the pod's controller has added, each with a sentence on why.

    An Argo Rollout, for example, adds a term for its setting `antiAffinity`. Such a term is
    recognized by the label that it selects.
    """
    if not workload.generated_terms:
        return
    written = set(placement_rules(Pod(metadata=pod.metadata, spec=workload.template.spec)))
    for kind, term in _inter_pod_terms(pod.spec.affinity or Affinity()):
        rule = _term_rule(kind, term)
        if rule in written:
            continue
        for expression in (term.label_selector or LabelSelector()).match_expressions:
            setting = workload.generated_terms.get(expression.key)
            if setting and expression.key not in _merged_label_keys(term):
                yield rule, f"The controller adds it for the {setting}."


def _leader_domain_rule(pod: Pod, workload: Templated) -> dict[PlacementRule, str]:
    """Return the nodeSelector that keeps a LeaderWorkerSet's worker in its leader's domain.

    The result maps that rule to a sentence on why the pod has it, and is empty for other pods.
    """
    annotations = {**workload.metadata.annotations, **pod.metadata.annotations}
    topology_key = annotations.get(EXCLUSIVE_TOPOLOGY, "")
    is_worker = pod.labels.get(WORKER_INDEX_LABEL, "0") != "0"  # the leader has the index 0
    if topology_key not in pod.spec.node_selector or not is_worker:
        return {}
    domain = pod.spec.node_selector[topology_key]
    if workload.name_label and workload.template.spec.node_selector.get(topology_key) == domain:
        return {}  # the LeaderWorkerSet's own template has this selector
    why = (
        f"The controller copies it from the leader's node, for the annotation {EXCLUSIVE_TOPOLOGY}."
    )
    return {PlacementRule(RuleKind.NODE_SELECTOR, topology_key, domain): why}


def node_rules(pod: Pod) -> list[PlacementRule]:
    """Return the rules of the pod's nodeSelector and required node affinity."""
    return [rule for rule in placement_rules(pod) if rule.kind in NODE_RULES]


def _default_rules(pod: Pod, owner: Templated, snapshot: Snapshot) -> Iterator[PlacementRule]:
    """Yield the rules that the controller or the API server gives every pod of this owner."""
    for claim in owner.claim_templates:
        yield PlacementRule(RuleKind.CLAIM, f"{claim.metadata.name}-{pod.name}")
    priority_class = snapshot.get(PriorityClass, pod.spec.priority_class_name)
    # The API server fills in the default class. A class that is not in the snapshot may be that.
    may_be_default = priority_class is None or priority_class.global_default
    if not owner.template.spec.priority_class_name and may_be_default:
        yield PlacementRule(RuleKind.PRIORITY_CLASS, "", pod.spec.priority_class_name)


def placement_rules(pod: Pod) -> Iterator[PlacementRule]:
    """Yield all placement rules of a pod. Mere preferences, such as ScheduleAnyway, are skipped."""
    spec = pod.spec
    for key, value in spec.node_selector.items():
        yield PlacementRule(RuleKind.NODE_SELECTOR, key, value)
    yield from _affinity_rules(spec.affinity or Affinity())
    for toleration in spec.tolerations:
        setting = toleration.operator or "Equal", toleration.value, toleration.effect
        yield PlacementRule(RuleKind.TOLERATION, toleration.key, setting)
    for spread in spec.topology_spread_constraints:
        if spread.when_unsatisfiable != "ScheduleAnyway":
            selector = _selector_as_written(spread.label_selector, spread.match_label_keys)
            limits = spread.max_skew, spread.min_domains, spread.node_taints_policy
            yield PlacementRule(RuleKind.SPREAD, spread.topology_key, (selector, limits))
    for container in (*spec.init_containers, *spec.containers):
        for port in container.ports:
            # With hostNetwork, the API server defaults the host port to the container port.
            if number := port.host_port or (spec.host_network and port.container_port):
                yield PlacementRule(RuleKind.HOST_PORT, str(number), port.protocol or "TCP")
    for volume in spec.volumes:
        if claim := claim_name(pod, volume):
            yield PlacementRule(RuleKind.CLAIM, claim)
    yield from _name_rules(spec)


def _name_rules(spec: PodSpec) -> Iterator[PlacementRule]:
    """Yield the rules that are just a name. The default scheduler's name is no rule."""
    for kind, attribute in _NAME_RULE_FIELDS.items():
        name = getattr(spec, attribute)
        if name and (kind, name) != (RuleKind.SCHEDULER, DEFAULT_NAME):
            yield PlacementRule(kind, "", name)


def _affinity_rules(affinity: Affinity) -> Iterator[PlacementRule]:
    required = affinity.node_affinity.required if affinity.node_affinity is not None else None
    node_terms = required.node_selector_terms if required is not None else ()
    for term in node_terms:
        for requirement in term.match_expressions:
            setting = requirement.operator, frozenset(requirement.values)
            yield PlacementRule(RuleKind.NODE_AFFINITY, requirement.key, setting)
    yield from (_term_rule(kind, term) for kind, term in _inter_pod_terms(affinity))


def _inter_pod_terms(affinity: Affinity) -> Iterator[tuple[RuleKind, PodAffinityTerm]]:
    """Yield the required terms of inter-pod affinity and anti-affinity, each with its kind."""
    if affinity.pod_affinity is not None:
        for term in affinity.pod_affinity.required:
            yield RuleKind.POD_AFFINITY, term
    if affinity.pod_anti_affinity is not None:
        for term in affinity.pod_anti_affinity.required:
            yield RuleKind.ANTI_AFFINITY, term


def _term_rule(kind: RuleKind, term: PodAffinityTerm) -> PlacementRule:
    return PlacementRule(
        kind, term.topology_key, _selector_as_written(term.label_selector, _merged_label_keys(term))
    )


def _merged_label_keys(term: PodAffinityTerm) -> tuple[str, ...]:
    """Return the label keys for which the API server adds expressions to the term's selector."""
    return (*term.match_label_keys, *term.mismatch_label_keys)


def _selector_as_written(selector: LabelSelector | None, merged_keys: tuple[str, ...]) -> Hashable:
    """Return a selector's parts, without those that the API server adds for `matchLabelKeys`."""
    selector = selector or LabelSelector()
    expressions = (
        expression for expression in selector.match_expressions if expression.key not in merged_keys
    )
    return frozenset((*selector.match_labels.items(), *expressions))
