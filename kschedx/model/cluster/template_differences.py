"""The placement rules in which a pod differs from the template that it was created from."""

from collections.abc import Hashable, Iterator, Mapping
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record, field
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.pod import Affinity, Pod, PodAffinityTerm, PodSpec
from kschedx.model.api.pod_fields import RuleKind, Trait, fields_with
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.leaderworkerset import EXCLUSIVE_TOPOLOGY, WORKER_INDEX_LABEL
from kschedx.model.api.workloads.workload import Templated
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.ownership import controller_chain, pods_of
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.model.snapshot.snapshot import Snapshot

NODE_RULES: Final = (RuleKind.NODE_SELECTOR, RuleKind.NODE_AFFINITY)
_SINGLE: Final = {
    kind: each.attribute for each in fields_with(Trait.WEBHOOKS_REPLACE) for kind in each.rules
}
"""The rules that are one name, each with its attribute of `PodSpec`."""


class PlacementRule(NamedTuple):
    """One placement rule of a pod, without the defaults that the API server fills in."""

    kind: RuleKind
    key: str
    """The label, taint, topology key, port or claim of the rule; empty for a single field."""
    value: Hashable = ""

    @property
    def words(self) -> str:
        """The rule in words, such as "host port 80" or "schedulerName volcano"."""
        name = self.kind.value.format(self.key)
        return f"{name} {self.value}" if self.kind in _SINGLE else name


class TemplateDifferences(Record):
    """The rules that only a pod has, and those that only its template has."""

    added: tuple[PlacementRule, ...] = ()
    removed: tuple[PlacementRule, ...] = ()
    """The tolerations and names of classes or schedulers that the pod lacks."""
    template_may_be_newer: bool = False
    """Whether the template may have changed since the pod was created."""
    generated: Mapping[PlacementRule, str] = field(default_factory=dict)
    """The added rules that the workload's controller makes, each with a sentence on why."""
    not_in_resource: Mapping[PlacementRule, str] = field(default_factory=dict)
    """The added rules that an operator's custom resource lacks, each with the resource's name."""
    resource_may_be_newer: bool = False
    operator_writes_template: bool = False
    """Whether those rules are in a template that the operator wrote, such as a StatefulSet's."""

    @classmethod
    def of(cls, pod: Pod, snapshot: Snapshot) -> Self:
        """Compare a pod with its direct owner's template. Without one, there are no differences."""
        owners = controller_chain(pod, snapshot)
        if not owners or not owners[0].template.spec.containers:
            return cls()
        owner = owners[0]
        generated = dict(_generated(pod, owners[-1]))
        generated |= _tie_to_leader(pod, owners[-1])
        written = tuple(placement_rules(Pod(metadata=pod.metadata, spec=owner.template.spec)))
        actual = tuple(placement_rules(pod))
        expected = {*written, *_defaults(pod, owner, snapshot)}
        losable = (RuleKind.TOLERATION, *_SINGLE)
        added = tuple(rule for rule in actual if rule not in expected and rule not in generated)
        removed = tuple(rule for rule in written if rule.kind in losable and rule not in actual)
        newer = owner.may_have_changed_since(pod)
        if newer and (removed or any(rule.kind is not RuleKind.TOLERATION for rule in added)):
            # If the pods of the current revision differ in the same way, a new pod would too.
            current = [p for p in pods_of(snapshot, owner) if not owner.may_have_changed_since(p)]
            rules = (set(placement_rules(each)) for each in current)
            newer = not (
                current and all(r.issuperset(added) and r.isdisjoint(removed) for r in rules)
            )
        # A cause names only the topology key, so another rule with that key may be the one to
        # blame.
        others = {rule[:2] for rule in actual if rule not in generated}
        generated = {rule: by for rule, by in generated.items() if rule[:2] not in others}
        return cls((*added, *generated), removed, newer, generated)

    def touched_by(self, before: Pod, after: Pod) -> bool:
        """Return whether a change of the pod concerns a rule that the template does not decide."""
        added = (rule for rule in self.added if rule.kind is not RuleKind.TOLERATION)
        foreign = {rule[:2] for rule in (*added, *self.removed)}
        changed = set(placement_rules(before)) ^ set(placement_rules(after)) if foreign else ()
        return any(rule[:2] in foreign for rule in changed)


def _generated(pod: Pod, workload: Templated) -> Iterator[tuple[PlacementRule, str]]:
    """Yield the pod's rules that the controller has added, each with a sentence on why."""
    if not workload.generated_terms:
        return
    written = set(placement_rules(Pod(metadata=pod.metadata, spec=workload.template.spec)))
    for kind, term in _terms(pod.spec.affinity or Affinity()):
        rule = _term_rule(kind, term)
        tests = (term.label_selector or LabelSelector()).match_expressions
        for label in (test.key for test in tests if test.key not in _merged(term)):
            if rule in written or not (setting := workload.generated_terms.get(label)):
                continue
            yield rule, f"The controller adds it for the {setting}."


def _tie_to_leader(pod: Pod, workload: Templated) -> dict[PlacementRule, str]:
    """Return the nodeSelector that keeps a LeaderWorkerSet's worker in its leader's domain."""
    key = {**workload.metadata.annotations, **pod.metadata.annotations}.get(EXCLUSIVE_TOPOLOGY, "")
    if key not in pod.spec.node_selector or pod.labels.get(WORKER_INDEX_LABEL, "0") == "0":
        return {}
    value = pod.spec.node_selector[key]
    if workload.name_label and workload.template.spec.node_selector.get(key) == value:
        return {}
    why = (
        f"The controller copies it from the leader's node, for the annotation {EXCLUSIVE_TOPOLOGY}."
    )
    return {PlacementRule(RuleKind.NODE_SELECTOR, key, value): why}


def node_rules(pod: Pod) -> list[PlacementRule]:
    """Return the rules of the pod's nodeSelector and required node affinity."""
    return [rule for rule in placement_rules(pod) if rule.kind in NODE_RULES]


def _defaults(pod: Pod, owner: Templated, snapshot: Snapshot) -> Iterator[PlacementRule]:
    """Yield the rules that the controller or the API server gives every pod of this owner."""
    for claim in owner.claim_templates:
        yield PlacementRule(RuleKind.CLAIM, f"{claim.metadata.name}-{pod.name}")
    item = snapshot.get(PriorityClass, pod.spec.priority_class_name)
    if not owner.template.spec.priority_class_name and (item is None or item.global_default):
        yield PlacementRule(RuleKind.PRIORITY_CLASS, "", pod.spec.priority_class_name)


def placement_rules(pod: Pod) -> Iterator[PlacementRule]:
    """Yield the rules that can keep the pod off a node."""
    spec = pod.spec
    for key, value in spec.node_selector.items():
        yield PlacementRule(RuleKind.NODE_SELECTOR, key, value)
    yield from _affinity_rules(spec.affinity or Affinity())
    for toleration in spec.tolerations:
        setting = toleration.operator or "Equal", toleration.value, toleration.effect
        yield PlacementRule(RuleKind.TOLERATION, toleration.key, setting)
    for spread in spec.topology_spread_constraints:
        if spread.when_unsatisfiable != "ScheduleAnyway":
            selector = _as_written(spread.label_selector, spread.match_label_keys)
            limits = spread.max_skew, spread.min_domains, spread.node_taints_policy
            yield PlacementRule(RuleKind.SPREAD, spread.topology_key, (selector, limits))
    for container in (*spec.init_containers, *spec.containers):
        for port in container.ports:
            if number := port.host_port or (spec.host_network and port.container_port):
                yield PlacementRule(RuleKind.HOST_PORT, str(number), port.protocol or "TCP")
    for volume in spec.volumes:
        if claim := claim_name(pod, volume):
            yield PlacementRule(RuleKind.CLAIM, claim)
    yield from _single_rules(spec)


def _single_rules(spec: PodSpec) -> Iterator[PlacementRule]:
    for kind, attribute in _SINGLE.items():
        name = getattr(spec, attribute)
        if name and (kind, name) != (RuleKind.SCHEDULER, DEFAULT_NAME):
            yield PlacementRule(kind, "", name)


def _affinity_rules(affinity: Affinity) -> Iterator[PlacementRule]:
    required = affinity.node_affinity.required if affinity.node_affinity is not None else None
    for term in required.node_selector_terms if required is not None else ():
        for requirement in term.match_expressions:
            setting = requirement.operator, frozenset(requirement.values)
            yield PlacementRule(RuleKind.NODE_AFFINITY, requirement.key, setting)
    yield from (_term_rule(kind, term) for kind, term in _terms(affinity))


def _terms(affinity: Affinity) -> Iterator[tuple[RuleKind, PodAffinityTerm]]:
    for kind, side in (
        (RuleKind.POD_AFFINITY, affinity.pod_affinity),
        (RuleKind.ANTI_AFFINITY, affinity.pod_anti_affinity),
    ):
        yield from ((kind, term) for term in (side.required if side is not None else ()))


def _term_rule(kind: RuleKind, term: PodAffinityTerm) -> PlacementRule:
    return PlacementRule(kind, term.topology_key, _as_written(term.label_selector, _merged(term)))


def _merged(term: PodAffinityTerm) -> tuple[str, ...]:
    return (*term.match_label_keys, *term.mismatch_label_keys)


def _as_written(selector: LabelSelector | None, merged: tuple[str, ...]) -> Hashable:
    """Return a selector's parts, without those that the API server adds for `matchLabelKeys`."""
    selector = selector or LabelSelector()
    expressions = (each for each in selector.match_expressions if each.key not in merged)
    return frozenset((*selector.match_labels.items(), *expressions))
