"""Karpenter's handling of topology spread, pod affinity and pod anti-affinity.

These rules decide where a new node must be: if app=web is spread over zones and zone c has the
fewest such pods, the next node for it is launched in zone c. A *rule* (`TopologyGroup`) is one
spread constraint or affinity term, and counts its matching pods by *domain*, such as by zone.
Unlike kube-scheduler, Karpenter also counts domains that have no node yet, if a NodePool or one of
its instance types offers them.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{topology,
topologydomaingroup}.go (v1.15.0).
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from operator import attrgetter

from kschedx.model.api.core import Namespace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, PodAffinityTerm, TopologySpreadConstraint
from kschedx.model.api.selectors import IN, parse_label_selector
from kschedx.model.cluster.views.pod_view import replica_key
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.replay.autoscalers.karpenter.census import TopologyCensus
from kschedx.replay.autoscalers.karpenter.cluster_state import StateNodes
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType
from kschedx.replay.autoscalers.karpenter.refusals import NoDomain
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    any_value_requirement,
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

type _TermWithRule = tuple[PodAffinityTerm, TopologyGroup | None]


class Topology:
    """The spread and affinity rules of all pods, during one pass over the pending pods."""

    def __init__(  # noqa: PLR0913 - one is an option
        self,
        domains: Domains,
        censuses: TopologyCensus,
        nodes: StateNodes,
        waiting: Collection[Pod],
        namespaces: Mapping[str, Namespace],
        *,
        preferences: bool,
    ) -> None:
        """Index the existing pods and nodes for topology spread and pod affinity rules.

        `waiting` are the pods to place, which may still be on one of the `nodes`. `domains` are the
        places, such as zones, where new nodes can be created. `censuses` caches the counts on
        existing nodes. `preferences` says whether preferred rules count too.
        """
        self._domains = domains
        self._censuses = censuses
        self._nodes = nodes
        self._waiting_keys = {pod.key for pod in waiting}
        self._waiting_namespaces = {pod.namespace for pod in waiting}
        self._namespaces = namespaces
        self._preferences = preferences
        self._rules_by_replica_key: dict[Hashable, list[TopologyGroup]] = {}
        """A cache of the rules of interchangeable pods, by their `replica_key`."""
        self._rules = _Rules()
        self._inverse_anti_affinities = _Rules()
        """The required anti-affinity rules of all pods, used to keep other pods away from them.

        If a new pod matches the rule of pod A, it must not be placed in A's topology domain.
        """
        self._inverse_rules_by_owner = defaultdict[Hashable, list[_TermWithRule]](list)
        """A cache of the results of `_inverse_rule`, by the pods' namespace and controller."""
        # Visit only the nodes with a pod whose anti-affinity covers a waiting pod's namespace.
        ids_by_namespace = nodes.group_nodes(_repelled_namespaces)
        repelling_ids: set[str] = set()
        for namespace in (None, *self._waiting_namespaces):  # None stands for any namespace
            repelling_ids.update(ids_by_namespace.get(namespace, ()))
        for state in nodes.sorted_by_name(repelling_ids):
            for pod in state.pods:
                if pod.spec.affinity and state.node and pod.key not in self._waiting_keys:
                    self._add_inverse_anti_affinity(pod, state.node.labels)
        for pod in waiting:
            self.update(pod)

    def update(self, pod: Pod) -> None:
        """Register the pod's current topology rules, replacing those that it had before."""
        self._add_inverse_anti_affinity(pod, node_labels={})  # the pod has no node yet
        if not (pod.spec.affinity or pod.spec.topology_spread_constraints):
            self._rules.by_owner.pop(pod.key, None)
            return
        key = replica_key(pod)
        if key not in self._rules_by_replica_key:
            rules = {
                self._rules.get_or_add(rule, is_counted=False) for rule in self._make_rules(pod)
            }
            self._rules_by_replica_key[key] = sorted(rules, key=attrgetter("number"))
        self._rules.by_owner[pod.key] = self._rules_by_replica_key[key]

    def has_rules_for(self, pod: Pod) -> bool:
        """Return whether a topology spread, pod affinity or anti-affinity rule applies to the pod.

        If one does, a node that rejects the pod now may accept it after other pods are placed.
        """
        inverse_rules = self._inverse_anti_affinities.in_namespace[pod.namespace]
        has_own_rules = bool(self._rules.by_owner.get(pod.key))
        return has_own_rules or any(rule.selects(pod) for rule in inverse_rules)

    def narrow_requirements(
        self,
        pod: Pod,
        taints: Sequence[Taint],
        pod_requirements: Requirements,
        node_requirements: Requirements,
    ) -> dict[str, KarpenterRequirement] | NoDomain:
        """Narrow a node's label requirements so that they satisfy the pod's topology rules.

        For example, a spread constraint may leave only one zone. `taints` are those of the node. If
        a rule cannot be satisfied, return the reason.
        """
        allowed_by_rules: list[KarpenterRequirement] = []
        for rule in self._rules_to_satisfy(pod, taints, node_requirements):
            pod_domains = pod_requirements.get(rule.topology_key) or any_value_requirement(
                rule.topology_key
            )
            node_domains = node_requirements.get(rule.topology_key) or any_value_requirement(
                rule.topology_key
            )
            domains = rule.allowed_domains(pod, pod_domains, node_domains)
            if not domains.values:
                return NoDomain(
                    rule.kind, rule.topology_key, dict(rule.counts), pod_domains, node_domains
                )
            allowed_by_rules.append(domains)
        return intersect_requirements(node_requirements, allowed_by_rules)

    def count_placed_pod(
        self, pod: Pod, taints: Sequence[Taint], requirements: Requirements
    ) -> None:
        """Count a newly placed pod in the topology spread and affinity rules that match it.

        `taints` and `requirements` are those of the node on which the pod is placed.
        """
        for rule in self._rules.in_namespace[pod.namespace]:
            if not rule.counts_pod_on(pod, taints, requirements):
                continue
            domains = requirements.get(rule.topology_key, any_value_requirement(rule.topology_key))
            # A planned node may still end up in several domains. Anti-affinity then blocks them
            # all, while the other rules count the pod only if its domain is certain.
            # With `excludes_values`, the values are forbidden domains and not possible ones.
            has_one_domain = len(domains.values) == 1 and not domains.excludes_values
            if rule.kind == ANTI_AFFINITY or has_one_domain:
                rule.record(domains.values)
        for rule in self._inverse_anti_affinities.by_owner.get(pod.key, ()):
            rule.record(
                requirements.get(rule.topology_key, any_value_requirement(rule.topology_key)).values
            )

    def register_hosts(self, hosts: Collection[str]) -> None:
        """Add these hostnames as domains to the rules that keep track of empty hosts."""
        for rule in self._rules.tracking_hosts:
            rule.register(hosts)

    def _rules_to_satisfy(
        self, pod: Pod, taints: Sequence[Taint], node_requirements: Requirements
    ) -> Iterator[TopologyGroup]:
        """Yield the pod's own rules, and then the anti-affinity rules that select the pod."""
        for rule in self._rules.by_owner.get(pod.key, ()):
            # Counting is put off until here, as most pods that get no node fail an earlier check.
            if not rule.is_counted:
                self._count_existing_pods(rule)
            yield rule
        for rule in self._inverse_anti_affinities.in_namespace[pod.namespace]:
            if rule.counts_pod_on(pod, taints, node_requirements):
                yield rule

    def _make_rules(self, pod: Pod) -> Iterator[TopologyGroup]:
        """Yield a new rule for each spread constraint and pod (anti-)affinity term of the pod."""
        for constraint in pod.spec.topology_spread_constraints:
            if self._preferences or constraint.when_unsatisfiable != SCHEDULE_ANYWAY:
                yield self._make_spread_rule(pod, constraint)
        affinity = pod.spec.affinity
        if affinity is None:
            return
        for kind, declared in (
            (AFFINITY, affinity.pod_affinity),
            (ANTI_AFFINITY, affinity.pod_anti_affinity),
        ):
            if declared is None:
                continue
            terms = declared.required
            if self._preferences:
                terms += tuple(term.pod_affinity_term for term in declared.preferred)
            yield from (self._make_affinity_rule(pod, kind, term) for term in terms)

    def _make_spread_rule(self, pod: Pod, constraint: TopologySpreadConstraint) -> TopologyGroup:
        selector = constraint.label_selector
        # With matchLabelKeys, only pods that have this pod's values for those labels count.
        same_label_values = tuple(
            LabelSelectorRequirement(key, IN, (pod.labels[key],))
            for key in constraint.match_label_keys
            if key in pod.labels
        )
        if same_label_values and selector is not None:
            selector = LabelSelector(
                selector.match_labels, selector.match_expressions + same_label_values
            )
        return self._domains.add_domains_to(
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

    def _make_affinity_rule(self, pod: Pod, kind: str, term: PodAffinityTerm) -> TopologyGroup:
        return self._domains.add_domains_to(
            pod,
            TopologyGroup(
                kind, term.topology_key, self._namespaces_of(pod, term), term.label_selector
            ),
        )

    def _namespaces_of(self, pod: Pod, term: PodAffinityTerm) -> frozenset[str]:
        """Return the namespaces in which an affinity term of the pod looks for other pods."""
        if term.namespace_selector is None:
            return frozenset(term.namespaces or (pod.namespace,))
        selector = parse_label_selector(term.namespace_selector)
        selected = (
            name
            for name, item in self._namespaces.items()
            if selector.matches(item.metadata.labels)
        )
        return frozenset((*term.namespaces, *selected))

    def _add_inverse_anti_affinity(self, pod: Pod, node_labels: Mapping[str, str]) -> None:
        """Register the pod's required anti-affinity, which keeps other pods away from it.

        `node_labels` are those of the pod's node; empty if the pod has yet to be placed.
        """
        for term in _required_anti_affinity(pod):
            rule = self._inverse_rule(pod, term)
            if rule is None:
                continue
            if rule.topology_key in node_labels:
                rule.record((node_labels[rule.topology_key],))
            rules_of_pod = self._inverse_anti_affinities.by_owner.setdefault(pod.key, [])
            if rule not in rules_of_pod:
                rules_of_pod.append(rule)

    def _inverse_rule(self, pod: Pod, term: PodAffinityTerm) -> TopologyGroup | None:
        """Return the rule for a pod's anti-affinity term; None if it keeps no waiting pod away."""
        # Replicas have equal terms, and comparing a term takes much less than making its rule.
        known_rules = self._inverse_rules_by_owner[pod.namespace, pod.metadata.controller]
        for known_term, rule in known_rules:
            if known_term == term:
                return rule
        rule = None
        if not self._waiting_namespaces.isdisjoint(self._namespaces_of(pod, term)):
            new_rule = self._make_affinity_rule(pod, ANTI_AFFINITY, term)
            rule = self._inverse_anti_affinities.get_or_add(new_rule)
        known_rules.append((term, rule))
        return rule

    def _count_existing_pods(self, rule: TopologyGroup) -> None:
        """Initialize a new spread or affinity rule from the existing cluster.

        The rule learns the topology domains of all nodes, and how many matching pods run in each.
        """
        rule.is_counted = True
        if rule.lists_empty_domains:
            rule.register(self._censuses.domains(rule, self._nodes))
        for domain, pod_keys in self._censuses.pods(rule, self._nodes):
            # Count the domain once for each pod, except for pods that are leaving their node.
            rule.record(domain for key in pod_keys if key not in self._waiting_keys)


class _Rules:
    """A set of rules with indexes. Each list is in the order in which the rules were added."""

    def __init__(self) -> None:
        self._by_identity: dict[Hashable, TopologyGroup] = {}
        self.by_owner: dict[str, list[TopologyGroup]] = {}
        """The rules that each pod declares, by the pod's key. `Topology` fills this in."""
        self.tracking_hosts: list[TopologyGroup] = []
        """The rules whose domains are hosts, and that must know the empty ones too."""
        self.in_namespace = defaultdict[str, list[TopologyGroup]](list)
        """The rules that select pods in each namespace."""

    def get_or_add(self, rule: TopologyGroup, *, is_counted: bool = True) -> TopologyGroup:
        """Return the stored rule with the same identity. If there is none, store `rule`.

        Pass `is_counted=False` if the existing pods still have to be counted for a new rule.
        """
        stored = self._by_identity.setdefault(rule.identity(), rule)
        if stored is rule:
            rule.is_counted = is_counted
            rule.number = len(self._by_identity)
            if rule.topology_key == HOSTNAME and rule.lists_empty_domains:
                self.tracking_hosts.append(rule)
            for namespace in rule.namespaces:
                self.in_namespace[namespace].append(rule)
        return stored


def _required_anti_affinity(pod: Pod) -> Sequence[PodAffinityTerm]:
    anti_affinity = pod.spec.affinity and pod.spec.affinity.pod_anti_affinity
    return anti_affinity.required if anti_affinity else ()


def _repelled_namespaces(node: StateNode) -> set[str | None]:
    """Return the namespaces that the required anti-affinity of the node's pods applies to.

    None stands for any namespace, and is included if a term has a namespace selector.
    """
    namespaces: set[str | None] = set()
    for pod in node.pods:
        for term in _required_anti_affinity(pod):
            if term.namespace_selector is None:
                namespaces.update(term.namespaces or (pod.namespace,))
            else:
                namespaces.add(None)
    return namespaces


class Domains:
    """The topology domains, such as zones, in which new nodes can be created.

    Each domain is stored with the taints of the NodePools that can create nodes there.
    """

    def __init__(
        self,
        node_pools: Sequence[NodePool],
        types_by_pool: Mapping[str, Sequence[ParsedInstanceType]],
    ) -> None:
        self._pools_with_types = [
            (pool, types_by_pool[pool.name]) for pool in node_pools if types_by_pool[pool.name]
        ]
        self._taints: dict[str, dict[str, list[tuple[Taint, ...]]]] = {}
        """A cache of the taints of the NodePools that can create nodes in each topology domain.

        It is keyed by topology key and then by domain, such as a zone name.
        """

    def _taints_by_domain(self, label: str) -> dict[str, list[tuple[Taint, ...]]]:
        """Return the domains of a topology key, each with the taints of the NodePools there."""
        if label in self._taints:
            return self._taints[label]
        taints_by_domain = self._taints[label] = {}
        for node_pool, machines in self._pools_with_types:
            for domain in _domains_of_pool(label, node_pool, machines):
                _add_pool_taints(taints_by_domain, domain, node_pool.spec.template.spec.taints)
        return taints_by_domain

    def add_domains_to(self, pod: Pod, rule: TopologyGroup) -> TopologyGroup:
        """Add the domains where NodePools can create nodes, such as zones, to `rule`.

        If the rule has `nodeTaintsPolicy: Honor`, a domain is added only if the pod tolerates the
        taints of at least one NodePool there.
        """
        for domain, taints_of_pools in self._taints_by_domain(rule.topology_key).items():
            if rule.node_filter.taints_policy != HONOR or any(
                not untolerated_taints(taints, pod.spec.tolerations) for taints in taints_of_pools
            ):
                rule.register((domain,))
        return rule


def _domains_of_pool(
    label: str, node_pool: NodePool, machines: Sequence[ParsedInstanceType]
) -> set[str]:
    """Return the values of `label` that the NodePool and its instance types name."""
    template = node_pool.spec.template
    pool_requirements = intersect_requirements(
        requirements_from_selector(template.spec.requirements),
        requirements_from_labels(template.metadata.labels).values(),
    )
    pool_requirement = pool_requirements.get(label)
    restriction: Requirements = {} if pool_requirement is None else {label: pool_requirement}
    # None stands for instance types that say nothing about the label.
    type_requirements = {machine.requirements.get(label) for machine in machines}
    requirements = [
        intersect_requirements(restriction, (type_requirement,))[label]
        for type_requirement in type_requirements
        if type_requirement is not None
    ]
    # The values that the NodePool lists count even if no instance type offers them.
    if pool_requirement is not None and (
        pool_requirement.operator == IN or None in type_requirements
    ):
        requirements.append(pool_requirement)
    return {value for requirement in requirements for value in requirement.values}


def _add_pool_taints(
    taints_by_domain: dict[str, list[tuple[Taint, ...]]], domain: str, taints: tuple[Taint, ...]
) -> None:
    """Record that a NodePool with these taints can create nodes in the domain."""
    # A NodePool without taints opens the domain to every pod, so the others no longer matter.
    if not taints or domain not in taints_by_domain:
        taints_by_domain[domain] = [taints]
    elif () not in taints_by_domain[domain]:
        taints_by_domain[domain].append(taints)
