"""Filtering by DoNotSchedule spread constraints, based on the matching pods in each domain.

Upstream: plugins/podtopologyspread/filtering.go (v1.35.4), preFilterState, criticalPaths,
TpValueToMatchNum.
Differences: besides the first violated constraint, all others that are violated in the same way are
reported. The global minimum stays exact after any change. Upstream keeps it exact only for changes
on a single node, which is enough for its preemption dry runs.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from kschedx.api.record import Record, replace
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import RequiredNodeAffinity
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause, Outcome
from kschedx.engine.causes.neighbours import SkewTooLarge, SpreadLabelMissing
from kschedx.schedulers.kube.plugins.pod_topology_spread.constraints import (
    SpreadConstraint,
    has_all_keys,
)

NO_DOMAIN: Final = 2**31 - 1
"""The global minimum of a constraint without domains: the largest int32, as upstream."""


class DomainCounts:
    """Immutable counts of matching pods by domain. An updated copy stores only the differences."""

    __slots__ = ("_base", "_changes", "_ranking", "domains", "minimum", "minimum_domain")

    def __init__(
        self,
        base: Mapping[str, int],
        changes: Mapping[str, int] | None = None,
        ranking: Sequence[tuple[int, str]] | None = None,
    ) -> None:
        """Create the pod counts per domain, by adding `changes` to the counts in `base`.

        `ranking` lists the entries of `base` as sorted (count, domain) pairs. It is computed if
        omitted.
        """
        self._base = base
        self._changes: Mapping[str, int] = changes or {}
        if ranking is None:
            ranking = sorted((count, domain) for domain, count in base.items())
        self._ranking = ranking
        self.domains = len(base) + sum(1 for domain in self._changes if domain not in base)
        """The number of domains, including empty ones."""
        least = [(self.count(domain), domain) for domain in self._changes]
        for count, domain in ranking:
            if domain not in self._changes:
                least.append((count, domain))
                break
        self.minimum, self.minimum_domain = min(least, default=(NO_DOMAIN, ""))

    def count(self, domain: str) -> int:
        return self._base.get(domain, 0) + self._changes.get(domain, 0)

    def with_change(self, domain: str, difference: int) -> DomainCounts:
        changes = {**self._changes, domain: self._changes.get(domain, 0) + difference}
        return DomainCounts(self._base, changes, self._ranking)


class SpreadState(Record, dict=True):
    """A pod's DoNotSchedule spread constraints, with the counts of the matching pods."""

    pod: PodView
    required: RequiredNodeAffinity
    constraints: tuple[SpreadConstraint, ...]
    counts: tuple[DomainCounts, ...] = ()
    """The number of matching pods in each domain, at each constraint's `slot`."""

    @classmethod
    def of(
        cls, pod: PodView, constraints: tuple[SpreadConstraint, ...], cluster: ClusterView
    ) -> SpreadState:
        empty = cls(pod, RequiredNodeAffinity.of(pod.pod), constraints)
        return replace(empty, counts=tuple(map(DomainCounts, empty._count_pods(cluster))))

    def _count_pods(self, cluster: ClusterView) -> list[dict[str, int]]:
        """Count the matching pods in each domain, for each spread constraint.

        The result is indexed by the constraint's `slot`. A node is skipped if it lacks one of the
        topology keys, or if `nodeAffinityPolicy` or `nodeTaintsPolicy` excludes it.
        """
        counts: list[dict[str, int]] = [{} for _ in {each.slot for each in self.constraints}]
        matching = [each.count_matching(self.pod.namespace, cluster) for each in self.constraints]
        hosts = set[str]().union(*matching)
        for domains, nodes in cluster.index.by_labels(self.keys).items():
            if None in domains:
                continue
            here: dict[int, tuple[str, int]] = {}
            for node in nodes:
                if node.name not in hosts and len(here) == len(counts):
                    continue  # an earlier node has added these domains already
                here = {}
                for constraint, by_node in zip(self.constraints, matching, strict=True):
                    if constraint.counts(node, self.pod, self.required):
                        domain = node.labels[constraint.topology_key]
                        here[constraint.slot] = domain, by_node.get(node.name, 0)
                for slot, (domain, count) in here.items():
                    counts[slot][domain] = counts[slot].get(domain, 0) + count
        return counts

    @property
    def keys(self) -> tuple[str, ...]:
        return tuple([constraint.topology_key for constraint in self.constraints])

    def with_changes(
        self, node: NodeView, added: Sequence[PodView], removed: Sequence[PodView]
    ) -> SpreadState:
        """Return the state after adding pods to the node and removing pods from it.

        Like upstream, this differs from the initial count in two ways. Terminating pods are counted
        here. Also, an empty selector matches every pod here, even in releases where it initially
        matches none.
        """
        namespace, signed = self.pod.namespace, ((1, added), (-1, removed))
        changes = [(sign, p) for sign, pods in signed for p in pods if p.namespace == namespace]
        if not changes or not has_all_keys(node, self.constraints):
            return self
        counts = list(self.counts)
        for constraint in self.constraints:
            matches = constraint.selector.matches
            difference = sum(sign for sign, pod in changes if matches(pod.labels))
            if difference and constraint.counts(node, self.pod, self.required):
                domain = node.labels[constraint.topology_key]
                counts[constraint.slot] = counts[constraint.slot].with_change(domain, difference)
        return self if tuple(counts) == self.counts else replace(self, counts=tuple(counts))

    def problems(self, labels: Mapping[str, str]) -> tuple[Cause, ...]:
        """Return a cause for each constraint that rejects a node with these labels."""
        domains = tuple([labels.get(each.topology_key) for each in self.constraints])
        found = self._by_domains.get(domains)
        if found is None:
            found = self._by_domains[domains] = tuple(self._problems(labels))
        return found

    @cached_property
    def _by_domains(self) -> dict[tuple[str | None, ...], tuple[Cause, ...]]:
        return {}

    def _problems(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        first: Outcome | None = None
        for constraint in self.constraints:
            cause = self._problem(constraint, self.counts[constraint.slot], labels)
            if cause is None:
                continue
            # Upstream stops at the first: further causes must not change its outcome and text.
            first = cause.outcome if first is None else first
            if cause.outcome is first:
                yield cause

    def _problem(
        self, constraint: SpreadConstraint, counts: DomainCounts, labels: Mapping[str, str]
    ) -> Cause | None:
        domain = labels.get(constraint.topology_key)
        if domain is None:
            return SpreadLabelMissing(constraint.topology_key)
        enough = counts.domains >= constraint.min_domains
        minimum = counts.minimum if enough else 0
        count, itself = counts.count(domain), int(constraint.selector.matches(self.pod.labels))
        if count + itself - minimum <= constraint.max_skew:
            return None
        return SkewTooLarge(
            topology_key=constraint.topology_key,
            domain=domain,
            selector=str(constraint.selector),
            count=count,
            itself=itself,
            minimum=minimum,
            minimum_domain=counts.minimum_domain if enough else "",
            max_skew=constraint.max_skew,
            domains=counts.domains,
            min_domains=constraint.min_domains,
        )
