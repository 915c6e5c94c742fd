"""PodTopologySpread: matching pods are spread evenly over the domains of a topology key.

Upstream: plugins/podtopologyspread/plugin.go, filtering.go, scoring.go (v1.35.4), PreFilter,
Filter, AddPod, RemovePod, PreScore, Score, NormalizeScore, criticalPaths, TpValueToMatchNum.
Differences: besides the first violated constraint, all others that are violated in the same way are
reported. The global minimum stays exact after any change. Upstream keeps it exact only for changes
on a single node, which is enough for its preemption dry runs.
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.plugin_args import PodTopologySpreadArgs, read_args, unusable_args
from kschedx.model.api.pod import Toleration, TopologySpreadConstraint
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import NOTHING, SelectorError
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import HOSTNAME, RequiredNodeAffinity
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.neighbours import SkewTooLarge, SpreadLabelMissing
from kschedx.replay.engine.plugin import (
    MAX_NODE_SCORE,
    SKIP,
    CycleError,
    FilterPlugin,
    Prepared,
    Reads,
    ScorePlugin,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.kube.plugins.pod_topology_spread.constraints import (
    DO_NOT_SCHEDULE,
    SCHEDULE_ANYWAY,
    SYSTEM,
    SYSTEM_DEFAULTS,
    SpreadConstraint,
    has_all_keys,
    invalid_defaults,
    spread_constraints,
    unread_kind,
)

NO_DOMAIN: Final = 2**31 - 1
"""The global minimum of a constraint without domains: the largest int32, as upstream."""


class DomainCounts:
    """Immutable counts of matching pods by domain. An updated copy stores only the differences."""

    __slots__ = ("_base", "_changes", "domains", "minimum", "minimum_domain", "ranking")

    def __init__(
        self,
        base: Mapping[str, int],
        changes: Mapping[str, int] | None = None,
        ranking: tuple[tuple[int, str], ...] | None = None,
    ) -> None:
        """Create the pod counts per domain, by adding `changes` to the counts in `base`.

        `ranking` lists the entries of `base` as sorted (count, domain) pairs. It is computed if
        omitted.
        """
        self._base = base
        self._changes: Mapping[str, int] = changes or {}
        if ranking is None:
            ranking = tuple(sorted((count, domain) for domain, count in base.items()))
        self.ranking = ranking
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
        return DomainCounts(self._base, changes, self.ranking)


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
        required = RequiredNodeAffinity.of(pod.pod)
        rules = constraints, pod.pod.spec.tolerations, required
        counts = cluster.cached_for_namespace(_count_pods, pod.namespace, rules)
        return cls(pod, required, constraints, counts)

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
        namespace = self.pod.namespace
        signed = ((1, added), (-1, removed))
        changes = [(sign, p) for sign, pods in signed for p in pods if p.namespace == namespace]
        if not changes or not has_all_keys(node, self.constraints):
            return self
        counts = list(self.counts)
        for constraint in self.constraints:
            matches = constraint.selector.matches
            difference = sum(sign for sign, pod in changes if matches(pod.labels))
            if difference and constraint.counts(node, self.pod.pod.spec.tolerations, self.required):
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
        first: FilterResult | None = None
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
        count = counts.count(domain)
        itself = int(constraint.selector.matches(self.pod.labels))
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


_SpreadRules = tuple[tuple[SpreadConstraint, ...], tuple[Toleration, ...], RequiredNodeAffinity]
"""A pod's constraints, with the tolerations and the affinity that decide which nodes count."""


def _count_pods(
    cluster: ClusterView, namespace: str, rules: _SpreadRules
) -> tuple[DomainCounts, ...]:
    """Count the matching pods in each domain, at each constraint's `slot`.

    A node is skipped if it lacks one of the topology keys, or if `nodeAffinityPolicy` or
    `nodeTaintsPolicy` excludes it.
    """
    constraints, tolerations, required = rules
    for_any_pods = tuple(replace(each, selector=NOTHING) for each in constraints)
    domains, places = cluster.cached_for_nodes(_topology, (for_any_pods, tolerations, required))
    counts = [dict.fromkeys(each, 0) for each in domains]
    for index, constraint in enumerate(constraints):
        by_domain = counts[constraint.slot]
        for name, count in constraint.count_matching(namespace, cluster).items():
            if (domain := places[name].get(index)) is not None:
                by_domain[domain] += count
    return tuple(map(DomainCounts, counts))


def _topology(
    cluster: ClusterView, rules: _SpreadRules
) -> tuple[list[list[str]], Mapping[str, Mapping[int, str]]]:
    """Return the `_domains`, and for each node those that its pods count in, by constraint."""
    (constraints, tolerations, required), nodes = rules, cluster.nodes

    def places_of(name: str) -> Mapping[int, str]:
        node = nodes[name]
        counting = {  # of the constraints with one slot, the last decides
            each.slot: index
            for index, each in enumerate(constraints if has_all_keys(node, constraints) else ())
            if each.counts(node, tolerations, required)
        }
        return {index: node.labels[constraints[index].topology_key] for index in counting.values()}

    return _domains(cluster, rules), LazyDict(places_of)


def _domains(cluster: ClusterView, rules: _SpreadRules) -> list[list[str]]:
    """Return the domains that count for a pod's constraints, at each constraint's `slot`."""
    constraints, tolerations, required = rules
    found: list[list[str]] = [[] for _ in {each.slot for each in constraints}]
    nodes: Iterable[NodeView]
    if required.keys is None:
        nodes = cluster.nodes.values()
    else:
        keys = required.keys.union(each.topology_key for each in constraints)
        nodes = (example for example, _ in cluster.group_alike_nodes(keys))
    for node in nodes:
        for each in constraints if has_all_keys(node, constraints) else ():
            if each.counts(node, tolerations, required):
                found[each.slot].append(node.labels[each.topology_key])
    return found


class SpreadScores(Record):
    """A pod's ScheduleAnyway spread constraints, with the counts of the matching pods."""

    constraints: tuple[SpreadConstraint, ...]
    counts: tuple[Mapping[str, int], ...]
    """The number of matching pods in each domain, at each constraint's `slot`."""
    weights: tuple[float, ...]
    """The weight of each constraint. A topology key with more domains weighs more."""
    ignored: frozenset[str]
    """Names of the nodes that get no score because they lack a topology key."""
    matching: tuple[Mapping[str, int], ...]
    """For each spread constraint, the number of matching pods by node name."""

    @classmethod
    def of(
        cls,
        pod: PodView,
        constraints: tuple[SpreadConstraint, ...],
        cluster: ClusterView,
        nodes: Sequence[NodeView],
        *,
        all_keys: bool,
    ) -> Self:
        """Count the matching pods in the domains of the nodes to be scored.

        With `all_keys`, only nodes that have all topology keys are counted and scored.
        """
        counts: list[dict[str, int]] = [{} for _ in {each.slot for each in constraints}]
        scored = [node for node in nodes if not all_keys or has_all_keys(node, constraints)]
        sizes = _add_domains(constraints, scored, counts)
        required = RequiredNodeAffinity.of(pod.pod)
        distinct = {each.selector: each for each in constraints}  # the defaults share one selector
        found = {key: each.count_matching(pod.namespace, cluster) for key, each in distinct.items()}
        matching = tuple(found[each.selector] for each in constraints)
        for constraint, by_node in zip(constraints, matching, strict=True):
            domains = counts[constraint.slot]
            for name, count in by_node.items():
                node = cluster.nodes[name]
                if all_keys and not has_all_keys(node, constraints):
                    continue
                domain = node.labels.get(constraint.topology_key, "")
                if domain in domains and constraint.counts(
                    node, pod.pod.spec.tolerations, required
                ):
                    domains[domain] += count
        return cls(
            constraints,
            tuple(counts),
            tuple(math.log(size + 2) for size in sizes),
            frozenset(node.name for node in nodes) - {node.name for node in scored},
            matching,
        )


def _add_domains(
    constraints: Sequence[SpreadConstraint],
    scored: Iterable[NodeView],
    counts: Sequence[dict[str, int]],
) -> list[int]:
    """Add the topology domains of the `scored` nodes to `counts`, each with a count of 0.

    Returns the number of new domains for each constraint.
    """
    sizes = [0] * len(constraints)
    for node in scored:
        for index, constraint in enumerate(constraints):
            if constraint.topology_key == HOSTNAME:
                sizes[index] += 1
                continue
            domains = counts[constraint.slot]
            domain = node.labels.get(constraint.topology_key, "")
            if domain not in domains:
                domains[domain] = 0
                sizes[index] += 1
    return sizes


def _go_round(score: float) -> int:
    """Round to the nearest integer, with halves away from zero, like Go's math.Round."""
    whole = int(score)
    if abs(score - whole) < 0.5:
        return whole
    return whole + (1 if score > 0 else -1)


class PodTopologySpread(KubePlugin, FilterPlugin, ScorePlugin):
    """The plugin that filters and scores nodes by topology spread constraints."""

    name: ClassVar[str] = "PodTopologySpread"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    has_prescore: ClassVar[bool] = True
    needs_prescore: ClassVar[bool] = True
    defaults: tuple[TopologySpreadConstraint, ...] = SYSTEM_DEFAULTS

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        read = read_args(PodTopologySpreadArgs, cls.name, args)
        kind = read.defaulting_type or SYSTEM
        problem = invalid_defaults(kind, read.default_constraints)
        if problem:
            raise unusable_args(cls.name, problem)
        return cls(release, SYSTEM_DEFAULTS if kind == SYSTEM else read.default_constraints)

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        return bool(pod.pod.spec.topology_spread_constraints) or self._rejects_by_default

    def topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        constraints = pod.pod.spec.topology_spread_constraints or self.defaults
        is_hard = any(each.when_unsatisfiable == DO_NOT_SCHEDULE for each in constraints)
        return None if is_hard else frozenset()

    @property
    def _rejects_by_default(self) -> bool:
        return any(each.when_unsatisfiable == DO_NOT_SCHEDULE for each in self.defaults)

    def _constraints(
        self, pod: PodView, cluster: ClusterView, action: str, failure: str
    ) -> tuple[SpreadConstraint, ...]:
        """Return the pod's spread constraints whose whenUnsatisfiable equals `action`.

        Raises CycleError for an invalid selector, with a message that starts with `failure`.
        """
        try:
            return spread_constraints(pod, self.defaults, action, cluster.snapshot, self.release)
        except SelectorError as error:
            text = error.message(self.release.minor)
            raise CycleError(f"{failure} topology spread constraints: {text}") from None

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if not pod.pod.spec.topology_spread_constraints and self._rejects_by_default:
            unread = unread_kind(pod, cluster.snapshot)
            if unread:
                what = "the selector of the default spread constraints"
                return Prepared(rejects=(SnapshotLacks(unread, what),))
        constraints = self._constraints(
            pod,
            cluster,
            DO_NOT_SCHEDULE,
            f'running PreFilter plugin "{self.name}": get constraints from pod: '
            "obtaining pod's hard",
        )
        if not constraints:
            return SKIP
        return Prepared(SpreadState.of(pod, constraints, cluster))

    def filter(self, state: SpreadState, node: NodeView) -> Iterable[Cause]:
        return state.problems(node.labels)

    def state_key(self, state: SpreadState) -> Hashable:
        counts = tuple(each.ranking for each in state.counts)
        itself = tuple(each.selector.matches(state.pod.labels) for each in state.constraints)
        pod = state.pod.namespace, state.pod.pod.spec.tolerations, itself
        return pod, state.required, state.constraints, counts

    def alike_nodes(self, state: SpreadState, cluster: ClusterView) -> Iterable[Sequence[NodeView]]:
        return cluster.index.by_labels(state.keys).values()

    def update_state(
        self,
        state: SpreadState,
        node: NodeView,
        added: Sequence[PodView],
        removed: Sequence[PodView],
    ) -> SpreadState:
        return state.with_changes(node, added, removed)

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> SpreadScores | None:
        constraints = self._constraints(
            pod,
            cluster,
            SCHEDULE_ANYWAY,
            f'running PreScore plugin "{self.name}": calculating preScoreState: '
            "obtaining pod's soft",
        )
        if not constraints:
            return None
        # With the system's defaults, a node without a zone is still spread by its host name.
        has_constraints = bool(pod.pod.spec.topology_spread_constraints)
        all_keys = has_constraints or self.defaults is not SYSTEM_DEFAULTS
        return SpreadScores.of(pod, constraints, cluster, nodes, all_keys=all_keys)

    def score(self, state: SpreadScores, node: NodeView) -> int:
        """Return the node's raw spread score, where lower is better."""
        if node.name in state.ignored:
            return 0
        score = 0.0
        for index, constraint in enumerate(state.constraints):
            domain = node.labels.get(constraint.topology_key)
            if domain is None:
                continue
            if constraint.topology_key == HOSTNAME:
                count = state.matching[index].get(node.name, 0)
            else:
                count = state.counts[constraint.slot][domain]
            score += count * state.weights[index] + float(constraint.max_skew - 1)
        return _go_round(score)

    def normalize(self, state: SpreadScores, scores: Mapping[str, int]) -> Mapping[str, int]:
        """Convert raw scores to a range from 0 to 100, where higher is better."""
        counted = [score for name, score in scores.items() if name not in state.ignored]
        lowest = min(counted, default=0)
        highest = max([0, *counted])
        if highest == 0:
            return {name: 0 if name in state.ignored else MAX_NODE_SCORE for name in scores}
        return {
            name: 0
            if name in state.ignored
            else MAX_NODE_SCORE * (highest + lowest - score) // highest
            for name, score in scores.items()
        }
