"""One spread or affinity rule of Karpenter, with its count of pods in each domain.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{topologygroup,
topologynodefilter}.go (v1.15.0).
Differences: if several domains are equally good, kschedx takes the first by name. Upstream takes
any of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, Toleration, TopologySpreadConstraint
from kschedx.model.api.selectors import NOTHING, Selector, SelectorError, parse
from kschedx.model.cluster.placement import is_tolerated
from kschedx.model.ecosystem.karpenter import HOSTNAME
from kschedx.replay.autoscalers.karpenter.compatibility import is_met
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

    @property
    def key(self) -> Hashable:
        """A key that is equal for filters that really count the same nodes."""
        terms = tuple(frozenset(term.values()) for term in self.terms)
        return terms, self.tolerations, self.taints, self.affinity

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
    label: str
    namespaces: frozenset[str]
    raw_selector: LabelSelector | None
    filter: TopologyNodeFilter = TopologyNodeFilter()  # noqa: RUF009 - immutable
    max_skew: int = 0
    min_domains: int | None = None
    counts: dict[str, int] = field(default_factory=dict)
    """The number of matching pods in each topology domain."""
    empty: set[str] = field(default_factory=set)
    is_counted: bool = True
    """False while the pods that are on nodes already have not been counted."""
    number: int = 0
    """Its place among the rules of a pass, which are tested in that order."""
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

    @property
    def lists_empty_domains(self) -> bool:
        """Empty hosts matter only to the message of a rule that can reject a new node."""
        return self.label != HOSTNAME or self.kind == AFFINITY

    def register(self, domains: Iterable[str]) -> None:
        new = set(domains).difference(self.counts) if self.lists_empty_domains else set()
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
            return exact_requirement(
                self.label, *((host,) if self._allows_host(pod, of_pod, host) else ())
            )
        if self.kind == SPREAD:
            return exact_requirement(self.label, *self._emptiest(pod, of_pod, of_node))
        if self.kind == ANTI_AFFINITY:
            return exact_requirement(
                self.label, *(d for d in self.empty if of_node.allows(d) and of_pod.allows(d))
            )
        taken = [d for d, n in self.counts.items() if n and of_pod.allows(d) and of_node.allows(d)]
        if not taken and self._may_be_first(pod, of_pod):
            taken = self._first(of_pod, of_node)
        return exact_requirement(self.label, *taken)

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
