"""One spread or affinity rule of Karpenter, with its count of pods in each domain.

A *rule* is a topology spread constraint, or a term of a pod affinity or anti-affinity. Its
*domains* are the values of its topology key, such as the zones. `TopologyGroup.allowed_domains`
says where the next pod may go, and so where a new node for it must be launched. For example, a
spread with the counts a=2, b=2 and c=1 allows zone c.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{topologygroup,
topologynodefilter}.go (v1.15.0).
Differences: if several domains are equally good, kschedx takes the first by name. Upstream takes
any of them.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, Toleration, TopologySpreadConstraint
from kschedx.model.api.selectors import NOTHING, Selector, SelectorError, parse_label_selector
from kschedx.model.cluster.scheduling.placement import is_tolerated
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.replay.autoscalers.karpenter.compatibility import meets_requirements
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    Requirements,
    exact_requirement,
    intersect_requirements,
    requirements_from_labels,
    requirements_from_selector,
)
from kschedx.replay.autoscalers.karpenter.upstream_messages import AFFINITY, ANTI_AFFINITY, SPREAD

HONOR: Final = "Honor"
IGNORE: Final = "Ignore"
SCHEDULE_ANYWAY: Final = "ScheduleAnyway"


def untolerated_taints(
    taints: Sequence[Taint], tolerations: Sequence[Toleration]
) -> tuple[Taint, ...]:
    """Return the taints that the tolerations do not cover, including PreferNoSchedule ones."""
    return tuple(taint for taint in taints if not is_tolerated(taint, tolerations, comparing=True))


class TopologyNodeFilter(Record):
    """Decides which nodes count for a topology spread constraint."""

    terms: tuple[Requirements, ...] = ()
    """The pod's node affinity terms, each with its nodeSelector. A node must meet one of them."""
    tolerations: tuple[Toleration, ...] = ()
    taints_policy: str = IGNORE
    """The constraint's nodeTaintsPolicy: Honor or Ignore."""
    affinity_policy: str = IGNORE
    """The constraint's nodeAffinityPolicy: Honor or Ignore."""

    def includes_node(self, taints: Sequence[Taint], requirements: Requirements) -> bool:
        """Return whether a node with these taints and label requirements counts."""
        if self.taints_policy == HONOR and untolerated_taints(taints, self.tolerations):
            return False
        if self.affinity_policy == IGNORE or not self.terms:
            return True
        return any(meets_requirements(requirements, term) for term in self.terms)

    @property
    def key(self) -> Hashable:
        """An exact key: unlike with `identity`, filters with equal keys count the same nodes."""
        terms = tuple(frozenset(term.values()) for term in self.terms)
        return terms, self.tolerations, self.taints_policy, self.affinity_policy

    def identity(self) -> Hashable:
        """Return a key that is equal for two node filters if Karpenter treats them as identical.

        The key reproduces a Karpenter bug: it ignores label values, so "zone in (a)" equals "zone
        in (b)". Also, two identical node affinity terms or tolerations cancel each other out.
        """
        return (
            self.taints_policy,
            self.affinity_policy,
            _with_odd_count(frozenset(term) for term in self.terms),
            _with_odd_count(self.tolerations),
        )


def _with_odd_count(items: Iterable[Hashable]) -> frozenset[Hashable]:
    """Return the items that occur an odd number of times, so that pairs cancel each other out."""
    return frozenset(item for item, count in Counter(items).items() if count % 2)


def node_filter_of(pod: Pod, constraint: TopologySpreadConstraint) -> TopologyNodeFilter:
    """Return which nodes count for a spread constraint of a pod."""
    selector = requirements_from_labels(pod.spec.node_selector)
    affinity = pod.spec.node_affinity
    terms: tuple[Requirements, ...] = (selector,)
    if affinity is not None and affinity.required is not None:
        terms = tuple(
            intersect_requirements(
                selector, requirements_from_selector(term.match_expressions).values()
            )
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
    """SPREAD, AFFINITY or ANTI_AFFINITY."""
    topology_key: str
    """The topology key, such as "topology.kubernetes.io/zone"."""
    namespaces: frozenset[str]
    raw_selector: LabelSelector | None
    node_filter: TopologyNodeFilter = TopologyNodeFilter()  # noqa: RUF009 - immutable
    max_skew: int = 0
    min_domains: int | None = None
    counts: dict[str, int] = field(default_factory=dict)
    """The number of matching pods in each topology domain."""
    empty_domains: set[str] = field(default_factory=set)
    """The known domains that have no matching pod."""
    is_counted: bool = True
    """Whether the pods on existing nodes have been counted. That is put off until needed."""
    number: int = 0
    """The rule's position in the order of creation. A pod's rules are checked in that order."""
    selector: Selector = NOTHING
    """`raw_selector` in parsed form. It matches no pod if that is invalid."""

    def __post_init__(self) -> None:
        try:
            self.selector = parse_label_selector(self.raw_selector)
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
        filter_key = self.node_filter.identity()
        return (
            self.kind,
            self.topology_key,
            self.namespaces,
            self.max_skew,
            filter_key,
            expressions,
            labels,
        )

    def selects(self, pod: Pod) -> bool:
        return pod.namespace in self.namespaces and self.selector.matches(pod.labels)

    def counts_pod_on(self, pod: Pod, taints: Sequence[Taint], requirements: Requirements) -> bool:
        """Return whether the rule counts the pod on a node with these taints and requirements."""
        return self.selects(pod) and self.node_filter.includes_node(taints, requirements)

    @property
    def lists_empty_domains(self) -> bool:
        """Whether `counts` also lists the domains without a matching pod.

        Hosts are many, and an unlisted host counts as empty anyway. They are listed only for pod
        affinity, which can reject a new host, and whose error message then shows the counts.
        """
        return self.topology_key != HOSTNAME or self.kind == AFFINITY

    def register(self, domains: Iterable[str]) -> None:
        """Make these domains known to the rule. New ones start without pods."""
        new = set(domains).difference(self.counts) if self.lists_empty_domains else set()
        self.counts.update(dict.fromkeys(new, 0))
        self.empty_domains |= new

    def record(self, domains: Iterable[str]) -> None:
        """Count one more matching pod in each of these domains."""
        for domain in domains:
            self.counts[domain] = self.counts.get(domain, 0) + 1
            self.empty_domains.discard(domain)

    def allowed_domains(
        self, pod: Pod, pod_domains: KarpenterRequirement, node_domains: KarpenterRequirement
    ) -> KarpenterRequirement:
        """Return the domains, such as zones, in which the rule allows the pod; possibly none.

        `pod_domains` and `node_domains` are what the label requirements of the pod and of the node
        allow.
        """
        # A node has just one hostname, so there is nothing to choose: only that host is checked.
        if self.topology_key == HOSTNAME and len(node_domains.values) == 1:
            (host,) = node_domains.values
            allowed = [host] if self._allows_host(pod, pod_domains, host) else []
        elif self.kind == SPREAD:
            allowed = self._emptiest_domain(pod, pod_domains, node_domains)
        elif self.kind == ANTI_AFFINITY:
            allowed = [
                domain
                for domain in self.empty_domains
                if node_domains.allows(domain) and pod_domains.allows(domain)
            ]
        else:  # pod affinity: the domains that have a matching pod
            allowed = [
                domain
                for domain, count in self.counts.items()
                if count and pod_domains.allows(domain) and node_domains.allows(domain)
            ]
            if not allowed and self._may_be_first(pod, pod_domains):
                allowed = self._domain_for_first_pod(pod_domains, node_domains)
        return exact_requirement(self.topology_key, *allowed)

    def _allows_host(self, pod: Pod, pod_domains: KarpenterRequirement, host: str) -> bool:
        """Return whether the rule allows the pod on this host; a new host counts as empty."""
        count = self.counts.get(host, 0)
        if self.kind == SPREAD:
            count_with_pod = count + 1 if self.selects(pod) else count
            return count_with_pod <= self.max_skew  # the minimum is 0: see `_min_count`
        if self.kind == ANTI_AFFINITY:
            return count == 0
        return pod_domains.allows(host) and (count > 0 or self._may_be_first(pod, pod_domains))

    def _emptiest_domain(
        self, pod: Pod, pod_domains: KarpenterRequirement, node_domains: KarpenterRequirement
    ) -> list[str]:
        """Return a list with the emptiest domain open to the node; [] if maxSkew forbids all."""
        min_count = self._min_count(pod_domains)
        self_match = int(self.selects(pod))  # the pod counts only if it matches its own selector
        within_skew = [
            (count, domain)
            for domain, count in self.counts.items()
            if node_domains.allows(domain) and count + self_match - min_count <= self.max_skew
        ]
        if not within_skew:
            return []
        _, emptiest = min(within_skew)
        return [emptiest]

    def _min_count(self, pod_domains: KarpenterRequirement) -> int:
        """Return the global minimum: the pod count against which the skew is measured."""
        if self.topology_key == HOSTNAME:  # Karpenter can always create a new, empty host
            return 0
        counts = [count for domain, count in self.counts.items() if pod_domains.allows(domain)]
        if self.min_domains is not None and len(counts) < self.min_domains:
            return 0
        return min(counts, default=2**31 - 1)  # upstream starts from math.MaxInt32

    def _may_be_first(self, pod: Pod, pod_domains: KarpenterRequirement) -> bool:
        """Return whether the pod may ignore this affinity rule because it is the first of its kind.

        This lets pods with affinity to each other get started. The pod must match its own affinity
        term. Also, no matching pod may be running in the domains that `pod_domains` allows.
        """
        if not self.selects(pod):
            return False
        if len(self.counts) == len(self.empty_domains):  # no domain has a matching pod
            return True
        return not any(
            count and pod_domains.allows(domain) for domain, count in self.counts.items()
        )

    def _domain_for_first_pod(
        self, pod_domains: KarpenterRequirement, node_domains: KarpenterRequirement
    ) -> list[str]:
        """Return a list with one domain that the pod allows; [] if there is none.

        A domain that the node allows too is preferred.
        """
        common = pod_domains.intersect(node_domains)
        domains = sorted(self.counts)
        allowed_by_both = next((domain for domain in domains if common.allows(domain)), None)
        allowed_by_pod = next((domain for domain in domains if pod_domains.allows(domain)), None)
        chosen = allowed_by_both or allowed_by_pod
        return [] if chosen is None else [chosen]
