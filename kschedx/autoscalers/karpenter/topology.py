"""Karpenter's handling of topology spread, pod affinity and pod anti-affinity.

Each rule counts its pods by domain, such as by zone. Unlike kube-scheduler, Karpenter also counts
domains that have no node yet, if a NodePool or one of its instance types offers them.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{topology,topologygroup,
topologydomaingroup,topologynodefilter}.go (v1.15.0).
Differences: if several domains are equally good, kschedx takes the first by name. Upstream takes
any of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from kschedx.api.core import Namespace
from kschedx.api.karpenter import NodePool
from kschedx.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.api.node import Node, Taint
from kschedx.api.pod import Pod, PodAffinityTerm, Toleration, TopologySpreadConstraint
from kschedx.api.selectors import EVERYTHING, IN, NOTHING, Selector, SelectorError, parse
from kschedx.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.autoscalers.karpenter.compatibility import is_met
from kschedx.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.autoscalers.karpenter.refusals import NoDomain
from kschedx.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    anything,
    exactly,
    intersect_requirements,
    of_labels,
    of_selector,
)
from kschedx.autoscalers.karpenter.state import StateNode
from kschedx.autoscalers.karpenter.upstream_messages import AFFINITY, ANTI_AFFINITY, SPREAD
from kschedx.base.overlay import changed_keys
from kschedx.base.record import Record
from kschedx.cluster.placement import tolerated
from kschedx.ecosystem.karpenter import HOSTNAME

HONOR: Final = "Honor"
IGNORE: Final = "Ignore"
SCHEDULE_ANYWAY: Final = "ScheduleAnyway"


def untolerated_taints(
    taints: Sequence[Taint], tolerations: Sequence[Toleration]
) -> tuple[Taint, ...]:
    """Return the taints that the tolerations do not cover, including PreferNoSchedule ones."""
    return tuple(taint for taint in taints if not tolerated(taint, tolerations, comparing=True))


class TopologyNodeFilter(Record):
    """Decides which nodes count for a topology spread constraint."""

    terms: tuple[Requirements, ...] = ()
    tolerations: tuple[Toleration, ...] = ()
    taints: str = IGNORE
    affinity: str = IGNORE

    def counts(self, taints: Sequence[Taint], requirements: Requirements) -> bool:
        if self.taints == HONOR and untolerated_taints(taints, self.tolerations):
            return False
        return (
            self.affinity == IGNORE
            or not self.terms
            or any(is_met(requirements, t) for t in self.terms)
        )

    def identity(self) -> Hashable:
        """Return a key that is equal for two node filters if Karpenter treats them as identical.

        The key reproduces a Karpenter bug: it ignores label values, so "zone in (a)" equals "zone
        in (b)". Also, two identical node affinity terms or tolerations cancel each other out.
        """
        return (
            self.taints,
            self.affinity,
            _with_odd_count(frozenset(term) for term in self.terms),
            _with_odd_count(self.tolerations),
        )


def _with_odd_count(items: Iterable[Hashable]) -> frozenset[Hashable]:
    return frozenset(item for item, count in Counter(items).items() if count % 2)


def _filter_of(pod: Pod, constraint: TopologySpreadConstraint) -> TopologyNodeFilter:
    selector = of_labels(pod.spec.node_selector)
    affinity = pod.spec.node_affinity
    terms: tuple[Requirements, ...] = (selector,)
    if affinity is not None and affinity.required is not None:
        terms = tuple(
            intersect_requirements(selector, of_selector(term.match_expressions).values())
            for term in affinity.required.node_selector_terms
        )
    return TopologyNodeFilter(
        terms,
        pod.spec.tolerations,
        constraint.node_taints_policy or IGNORE,
        constraint.node_affinity_policy or HONOR,
    )


@dataclass(slots=True, eq=False)
class TopologyGroup:
    """A spread or affinity rule, with the number of matching pods in each domain.

    Pods that have the same rule share one object.

    Upstream: TopologyGroup.
    """

    kind: str
    label: str
    namespaces: frozenset[str]
    raw_selector: LabelSelector | None
    filter: TopologyNodeFilter = TopologyNodeFilter()  # noqa: RUF009 - immutable
    max_skew: int = 0
    min_domains: int | None = None
    counts: dict[str, int] = field(default_factory=dict)
    """The number of matching pods in each topology domain."""
    empty: set[str] = field(default_factory=set)
    owners: set[str] = field(default_factory=set)
    selector: Selector = NOTHING

    def __post_init__(self) -> None:
        try:
            self.selector = parse(self.raw_selector)
        except SelectorError:
            self.selector = NOTHING

    def identity(self) -> Hashable:
        """Return a key that identifies this spread or affinity rule.

        Rules with equal keys share one set of pod counts.
        """
        selector = self.raw_selector or LabelSelector()
        expressions = frozenset(
            (expression.key, expression.operator, _with_odd_count(expression.values))
            for expression in selector.match_expressions
        )
        labels = frozenset(selector.match_labels.items())
        filter_key = self.filter.identity()
        return (
            self.kind,
            self.label,
            self.namespaces,
            self.max_skew,
            filter_key,
            expressions,
            labels,
        )

    def selects(self, pod: Pod) -> bool:
        return pod.namespace in self.namespaces and self.selector.matches(pod.labels)

    def counts_on(self, pod: Pod, taints: Sequence[Taint], requirements: Requirements) -> bool:
        """Return whether the pod would be included in this rule's count of matching pods."""
        return self.selects(pod) and self.filter.counts(taints, requirements)

    def register(self, domains: Iterable[str]) -> None:
        new = set(domains).difference(self.counts)
        self.counts.update(dict.fromkeys(new, 0))
        self.empty |= new

    def record(self, domains: Iterable[str]) -> None:
        for domain in domains:
            self.counts[domain] = self.counts.get(domain, 0) + 1
            self.empty.discard(domain)

    def allowed_domains(
        self, pod: Pod, of_pod: KarpenterRequirement, of_node: KarpenterRequirement
    ) -> KarpenterRequirement:
        """Return the domains, such as zones, in which the rule allows the pod; possibly none.

        `of_pod` and `of_node` are the domains that the pod and the node allow.
        """
        if self.label == HOSTNAME and len(of_node.values) == 1:
            (host,) = of_node.values
            return exactly(self.label, *((host,) if self._allows_host(pod, of_pod, host) else ()))
        if self.kind == SPREAD:
            return exactly(self.label, *self._emptiest(pod, of_pod, of_node))
        if self.kind == ANTI_AFFINITY:
            return exactly(
                self.label, *(d for d in self.empty if of_node.allows(d) and of_pod.allows(d))
            )
        taken = [d for d, n in self.counts.items() if n and of_pod.allows(d) and of_node.allows(d)]
        if not taken and self._may_be_first(pod, of_pod):
            taken = self._first(of_pod, of_node)
        return exactly(self.label, *taken)

    def _allows_host(self, pod: Pod, of_pod: KarpenterRequirement, host: str) -> bool:
        """Return whether the rule allows the pod on this host; a new host counts as empty."""
        count = self.counts.get(host, 0)
        if self.kind == SPREAD:
            return count + self.selects(pod) <= self.max_skew
        if self.kind == ANTI_AFFINITY:
            return count == 0
        return of_pod.allows(host) and (count > 0 or self._may_be_first(pod, of_pod))

    def _emptiest(
        self, pod: Pod, of_pod: KarpenterRequirement, of_node: KarpenterRequirement
    ) -> Iterator[str]:
        least = self._min_count(of_pod)
        self_match = int(self.selects(pod))
        open_to = [
            (count, domain)
            for domain, count in self.counts.items()
            if of_node.allows(domain) and count + self_match - least <= self.max_skew
        ]
        if open_to:
            yield min(open_to)[1]

    def _min_count(self, of_pod: KarpenterRequirement) -> int:
        if self.label == HOSTNAME:
            return 0
        counts = [count for domain, count in self.counts.items() if of_pod.allows(domain)]
        if self.min_domains is not None and len(counts) < self.min_domains:
            return 0
        return min(counts, default=2**31 - 1)

    def _may_be_first(self, pod: Pod, of_pod: KarpenterRequirement) -> bool:
        """Return whether the pod may ignore this affinity rule because it is the first of its kind.

        This lets pods with affinity to each other get started. The pod must match its own affinity
        term. Also, no matching pod may be running in the domains, such as zones, that `of_pod`
        allows.
        """
        return self.selects(pod) and (
            len(self.counts) == len(self.empty)
            or not any(count and of_pod.allows(domain) for domain, count in self.counts.items())
        )

    def _first(self, of_pod: KarpenterRequirement, of_node: KarpenterRequirement) -> list[str]:
        both = of_pod.intersect(of_node)
        domains = sorted(self.counts)
        here = next((domain for domain in domains if both.allows(domain)), None)
        anywhere = next((domain for domain in domains if of_pod.allows(domain)), None)
        return [domain for domain in (here or anywhere,) if domain is not None]


class Topology:
    """The spread and affinity rules of all pods in one provisioning pass."""

    def __init__(  # noqa: PLR0913 - one is an option
        self,
        domains: Domains,
        censuses: Censuses,
        nodes: StateNodes,
        waiting: Collection[Pod],
        namespaces: Mapping[str, Namespace],
        *,
        preferences: bool,
    ) -> None:
        """Index the existing pods and nodes for topology spread and pod affinity rules.

        `waiting` are the pods to place, which may still be on one of the `nodes`. `domains` are the
        places, such as zones, where new nodes can be created. `preferences` says whether preferred
        rules count too.
        """
        self._domains = domains
        self._censuses = censuses
        self._nodes = nodes.by_id
        self._moving = {pod.key for pod in waiting}
        self._waiting_in = {pod.namespace for pod in waiting}
        self._namespaces = namespaces
        self._preferences = preferences
        self._rules: dict[Hashable, TopologyGroup] = {}
        self._inverse_anti_affinities: dict[Hashable, TopologyGroup] = {}
        """The required anti-affinity rules of all pods, used to keep other pods away from them.

        If a new pod matches the rule of pod A, it must not be placed in A's topology domain.
        """
        groups = nodes.grouped(_repelled_namespaces)
        repelling = set[str]().union(*(groups.get(name, ()) for name in (None, *self._waiting_in)))
        for state in nodes.by_name(repelling):
            for pod in state.pods:
                if pod.spec.affinity and state.node and pod.key not in self._moving:
                    self._add_inverse_anti_affinity(pod, state.node.labels)
        for pod in waiting:
            self.update(pod)

    def update(self, pod: Pod) -> None:
        """Register the pod's current topology rules, replacing those that it had before."""
        for rule in self._rules.values():
            rule.owners.discard(pod.key)
        self._add_inverse_anti_affinity(pod, {})
        for rule in self._rules_of(pod):
            shared_rule = self._rules.get(rule.identity())
            if shared_rule is None:
                self._count(rule)
                shared_rule = self._rules[rule.identity()] = rule
            shared_rule.owners.add(pod.key)

    def concerns(self, pod: Pod) -> bool:
        """Return whether a topology spread, pod affinity or anti-affinity rule applies to the pod.

        If one does, a node that rejects the pod now may accept it after other pods are placed.
        """
        return any(pod.key in rule.owners for rule in self._rules.values()) or any(
            rule.selects(pod) for rule in self._inverse_anti_affinities.values()
        )

    def narrow(
        self, pod: Pod, taints: Sequence[Taint], of_pod: Requirements, of_node: Requirements
    ) -> dict[str, KarpenterRequirement] | NoDomain:
        """Narrow a node's label requirements so that they satisfy the pod's topology rules.

        For example, a spread constraint may leave only one zone. `of_pod` and `of_node` are the
        label requirements of the pod and of the node. If a rule cannot be satisfied, return the
        reason.
        """
        left: list[KarpenterRequirement] = []
        for rule in self._rules_for(pod, taints, of_node):
            pod_domains = of_pod.get(rule.label) or anything(rule.label)
            node_domains = of_node.get(rule.label) or anything(rule.label)
            domains = rule.allowed_domains(pod, pod_domains, node_domains)
            if not domains.values:
                return NoDomain(rule.kind, rule.label, dict(rule.counts), pod_domains, node_domains)
            left.append(domains)
        return intersect_requirements(of_node, left)

    def record(self, pod: Pod, taints: Sequence[Taint], requirements: Requirements) -> None:
        """Count a newly placed pod in the topology spread and affinity rules that match it."""
        for rule in self._rules.values():
            if not rule.counts_on(pod, taints, requirements):
                continue
            domains = requirements.get(rule.label, anything(rule.label))
            if rule.kind == ANTI_AFFINITY or (len(domains.values) == 1 and not domains.complement):
                rule.record(domains.values)
        for rule in self._inverse_anti_affinities.values():
            if pod.key in rule.owners:
                rule.record(requirements.get(rule.label, anything(rule.label)).values)

    def register(self, label: str, domains: Collection[str]) -> None:
        """Add topology domains, such as hostnames, to all rules whose topology key is `label`."""
        for rules in (self._rules, self._inverse_anti_affinities):
            for rule in rules.values():
                if rule.label == label:
                    rule.register(domains)

    def _rules_for(
        self, pod: Pod, taints: Sequence[Taint], of_node: Requirements
    ) -> Iterator[TopologyGroup]:
        yield from (rule for rule in self._rules.values() if pod.key in rule.owners)
        yield from (
            r for r in self._inverse_anti_affinities.values() if r.counts_on(pod, taints, of_node)
        )

    def _rules_of(self, pod: Pod) -> Iterator[TopologyGroup]:
        for constraint in pod.spec.topology_spread_constraints:
            if self._preferences or constraint.when_unsatisfiable != SCHEDULE_ANYWAY:
                yield self._spread(pod, constraint)
        affinity = pod.spec.affinity
        if affinity is None:
            return
        for kind, side in (
            (AFFINITY, affinity.pod_affinity),
            (ANTI_AFFINITY, affinity.pod_anti_affinity),
        ):
            if side is None:
                continue
            terms = side.required
            if self._preferences:
                terms += tuple(term.pod_affinity_term for term in side.preferred)
            yield from (self._affinity(pod, kind, term) for term in terms)

    def _spread(self, pod: Pod, constraint: TopologySpreadConstraint) -> TopologyGroup:
        selector = constraint.label_selector
        same = tuple(
            LabelSelectorRequirement(key, IN, (pod.labels[key],))
            for key in constraint.match_label_keys
            if key in pod.labels
        )
        if same and selector is not None:
            selector = LabelSelector(selector.match_labels, selector.match_expressions + same)
        return self._domains.register_with(
            pod,
            TopologyGroup(
                SPREAD,
                constraint.topology_key,
                frozenset((pod.namespace,)),
                selector,
                _filter_of(pod, constraint),
                constraint.max_skew,
                constraint.min_domains,
            ),
        )

    def _affinity(self, pod: Pod, kind: str, term: PodAffinityTerm) -> TopologyGroup:
        return self._domains.register_with(
            pod,
            TopologyGroup(
                kind, term.topology_key, self._namespaces_of(pod, term), term.label_selector
            ),
        )

    def _namespaces_of(self, pod: Pod, term: PodAffinityTerm) -> frozenset[str]:
        if term.namespace_selector is None:
            return frozenset(term.namespaces or (pod.namespace,))
        selector = parse(term.namespace_selector)
        selected = (
            name
            for name, item in self._namespaces.items()
            if selector.matches(item.metadata.labels)
        )
        return frozenset((*term.namespaces, *selected))

    def _add_inverse_anti_affinity(self, pod: Pod, domains: Mapping[str, str]) -> None:
        for term in _required_anti_affinity(pod):
            if self._waiting_in.isdisjoint(self._namespaces_of(pod, term)):
                continue  # it keeps no waiting pod away
            rule = self._affinity(pod, ANTI_AFFINITY, term)
            rule = self._inverse_anti_affinities.setdefault(rule.identity(), rule)
            if rule.label in domains:
                rule.record((domains[rule.label],))
            rule.owners.add(pod.key)

    def _count(self, rule: TopologyGroup) -> None:
        """Initialize a new spread or affinity rule from the existing cluster.

        The rule learns the topology domains of all nodes, and how many matching pods run in each.
        """
        census = self._censuses.get(rule.identity())
        if census is None or not census.is_for(rule):
            census = self._censuses[rule.identity()] = Census(rule)
        census.update(self._nodes)
        rule.register(census.domains.values())
        for domain, keys in census.pods.values():
            rule.record(domain for key in keys if key not in self._moving)


def _required_anti_affinity(pod: Pod) -> Sequence[PodAffinityTerm]:
    side = pod.spec.affinity and pod.spec.affinity.pod_anti_affinity
    return side.required if side else ()


def _repelled_namespaces(node: StateNode) -> set[str | None]:
    """Return the namespaces whose pods those of a node may keep away. None stands for any."""
    found: set[str | None] = set()
    for pod in node.pods:
        for term in _required_anti_affinity(pod):
            is_named = term.namespace_selector is None
            found.update((term.namespaces or (pod.namespace,)) if is_named else (None,))
    return found


class Census:
    """What one rule counts on each node. The passes of a question share it, as few nodes differ."""

    def __init__(self, rule: TopologyGroup) -> None:
        self._rule = rule
        self._nodes: Mapping[str, StateNode] = {}
        self.domains: dict[StateNode, str] = {}
        self.pods: dict[StateNode, tuple[str, list[str]]] = {}
        """The domain and the keys of the matching pods, for each node that has any."""

    def is_for(self, rule: TopologyGroup) -> bool:
        """Return whether a rule with the same `identity` really counts the same."""
        return (rule.filter, rule.raw_selector) == (self._rule.filter, self._rule.raw_selector)

    def update(self, nodes: Mapping[str, StateNode]) -> None:
        for key in changed_keys(self._nodes, nodes):
            if (old := self._nodes.get(key)) is not None:
                self.domains.pop(old, None)
                self.pods.pop(old, None)
            if (new := nodes.get(key)) is not None and new.node is not None:
                self._add(new, new.node)
        self._nodes = nodes

    def _add(self, state: StateNode, node: Node) -> None:
        rule = self._rule
        domain = node.labels.get(rule.label, node.name if rule.label == HOSTNAME else None)
        if domain is None or not rule.filter.counts(node.spec.taints, state.node_requirements):
            return
        if rule.label in node.labels and not state.is_being_deleted:
            self.domains[state] = domain
        selector = EVERYTHING if rule.raw_selector is None else rule.selector
        if keys := [
            pod.key
            for namespace in rule.namespaces
            for pod in state.pods_by_namespace.get(namespace, ())
            if selector.matches(pod.labels) and not pod.terminating
        ]:
            self.pods[state] = domain, keys


Censuses = dict[Hashable, Census]
"""The census of each rule, by its `identity`."""


class Domains:
    """The topology domains, such as zones, in which new nodes can be created.

    Each domain is stored with the taints of the NodePools that can create nodes there.
    """

    def __init__(
        self, node_pools: Sequence[NodePool], sold: Mapping[str, Sequence[ParsedInstanceType]]
    ) -> None:
        self._pools_with_types = [(pool, sold[pool.name]) for pool in node_pools if sold[pool.name]]
        self._taints: dict[str, dict[str, list[tuple[Taint, ...]]]] = {}
        """A cache of the taints of the NodePools that can create nodes in each topology domain.

        It is keyed by topology key and then by domain, such as a zone name.
        """

    def _taints_by_domain(self, label: str) -> dict[str, list[tuple[Taint, ...]]]:
        if label in self._taints:
            return self._taints[label]
        taints_by_domain = self._taints[label] = {}
        for node_pool, machines in self._pools_with_types:
            template = node_pool.spec.template
            pool_requirements = intersect_requirements(
                of_selector(template.spec.requirements),
                of_labels(template.metadata.labels).values(),
            )
            base = {label: pool_requirements[label]} if label in pool_requirements else {}
            offered = {machine.requirements.get(label) for machine in machines}
            requirements = [
                intersect_requirements(base, (each,))[label] for each in offered if each is not None
            ]
            if label in pool_requirements and (
                pool_requirements[label].operator == IN or None in offered
            ):
                requirements.append(pool_requirements[label])
            for domain in {value for each in requirements for value in each.values}:
                _insert(taints_by_domain, domain, template.spec.taints)
        return taints_by_domain

    def register_with(self, pod: Pod, rule: TopologyGroup) -> TopologyGroup:
        """Add the domains where NodePools can create nodes, such as zones, to `rule`.

        If the rule has `nodeTaintsPolicy: Honor`, a domain is added only if the pod tolerates the
        taints of at least one NodePool there.
        """
        for domain, groups in self._taints_by_domain(rule.label).items():
            if rule.filter.taints != HONOR or any(
                not untolerated_taints(taints, pod.spec.tolerations) for taints in groups
            ):
                rule.register((domain,))
        return rule


def _insert(
    taints_by_domain: dict[str, list[tuple[Taint, ...]]], domain: str, taints: tuple[Taint, ...]
) -> None:
    if not taints or domain not in taints_by_domain:
        taints_by_domain[domain] = [taints]
    elif taints_by_domain[domain][0]:
        taints_by_domain[domain].append(taints)
