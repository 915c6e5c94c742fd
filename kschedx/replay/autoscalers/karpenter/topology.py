"""Karpenter's handling of topology spread, pod affinity and pod anti-affinity.

Each rule counts its pods by domain, such as by zone. Unlike kube-scheduler, Karpenter also counts
domains that have no node yet, if a NodePool or one of its instance types offers them.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{topology,
topologydomaingroup}.go (v1.15.0).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from operator import attrgetter

from kschedx.model.api.core import Namespace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, PodAffinityTerm, TopologySpreadConstraint
from kschedx.model.api.selectors import IN, parse
from kschedx.model.cluster.pod_view import replica_key
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.replay.autoscalers.karpenter.census import Censuses
from kschedx.replay.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.replay.autoscalers.karpenter.refusals import NoDomain
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    anything,
    intersect_requirements,
    requirements_from_labels,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology_group import (
    HONOR,
    SCHEDULE_ANYWAY,
    TopologyGroup,
    node_filter_of,
    untolerated_taints,
)
from kschedx.replay.autoscalers.karpenter.upstream_messages import AFFINITY, ANTI_AFFINITY, SPREAD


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
        self._nodes = nodes
        self._moving = {pod.key for pod in waiting}
        self._waiting_in = {pod.namespace for pod in waiting}
        self._namespaces = namespaces
        self._preferences = preferences
        self._of_replicas: dict[Hashable, list[TopologyGroup]] = {}
        self._rules = _Rules()
        self._inverse_anti_affinities = _Rules()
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
        self._add_inverse_anti_affinity(pod, {})
        if not (pod.spec.affinity or pod.spec.topology_spread_constraints):
            self._rules.of_owner.pop(pod.key, None)
            return
        key = replica_key(pod)
        if key not in self._of_replicas:
            shared = {self._rules.shared(rule, is_counted=False) for rule in self._rules_of(pod)}
            self._of_replicas[key] = sorted(shared, key=attrgetter("number"))
        self._rules.of_owner[pod.key] = self._of_replicas[key]

    def concerns(self, pod: Pod) -> bool:
        """Return whether a topology spread, pod affinity or anti-affinity rule applies to the pod.

        If one does, a node that rejects the pod now may accept it after other pods are placed.
        """
        inverse = self._inverse_anti_affinities.in_namespace[pod.namespace]
        return bool(self._rules.of_owner.get(pod.key)) or any(r.selects(pod) for r in inverse)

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
        for rule in self._rules.in_namespace[pod.namespace]:
            if not rule.counts_on(pod, taints, requirements):
                continue
            domains = requirements.get(rule.label, anything(rule.label))
            if rule.kind == ANTI_AFFINITY or (len(domains.values) == 1 and not domains.complement):
                rule.record(domains.values)
        for rule in self._inverse_anti_affinities.of_owner.get(pod.key, ()):
            rule.record(requirements.get(rule.label, anything(rule.label)).values)

    def register_hosts(self, hosts: Collection[str]) -> None:
        for rule in self._rules.with_hosts:
            rule.register(hosts)

    def _rules_for(
        self, pod: Pod, taints: Sequence[Taint], of_node: Requirements
    ) -> Iterator[TopologyGroup]:
        for rule in self._rules.of_owner.get(pod.key, ()):
            if not rule.is_counted:  # most pods that get no node fail before their rules are asked
                self._count(rule)
            yield rule
        inverse = self._inverse_anti_affinities.in_namespace[pod.namespace]
        yield from (rule for rule in inverse if rule.counts_on(pod, taints, of_node))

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
                node_filter_of(pod, constraint),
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
            rule = self._inverse_anti_affinities.shared(self._affinity(pod, ANTI_AFFINITY, term))
            if rule.label in domains:
                rule.record((domains[rule.label],))
            if rule not in (own := self._inverse_anti_affinities.of_owner.setdefault(pod.key, [])):
                own.append(rule)

    def _count(self, rule: TopologyGroup) -> None:
        """Initialize a new spread or affinity rule from the existing cluster.

        The rule learns the topology domains of all nodes, and how many matching pods run in each.
        """
        rule.is_counted = True
        if rule.lists_empty_domains:
            rule.register(self._censuses.domains(rule, self._nodes))
        for domain, keys in self._censuses.pods(rule, self._nodes):
            rule.record(domain for key in keys if key not in self._moving)


class _Rules:
    """The rules of one pass, with indexes. Each list is in the order in which they were added."""

    def __init__(self) -> None:
        self._by_identity: dict[Hashable, TopologyGroup] = {}
        self.of_owner: dict[str, list[TopologyGroup]] = {}
        self.with_hosts: list[TopologyGroup] = []
        self.in_namespace = defaultdict[str, list[TopologyGroup]](list)

    def shared(self, rule: TopologyGroup, *, is_counted: bool = True) -> TopologyGroup:
        """Return the rule with the same identity. If there is none, add this one."""
        known = self._by_identity.setdefault(rule.identity(), rule)
        if known is rule:
            rule.is_counted, rule.number = is_counted, len(self._by_identity)
            if rule.label == HOSTNAME and rule.lists_empty_domains:
                self.with_hosts.append(rule)
            for namespace in rule.namespaces:
                self.in_namespace[namespace].append(rule)
        return known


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
                requirements_from_selector(template.spec.requirements),
                requirements_from_labels(template.metadata.labels).values(),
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
