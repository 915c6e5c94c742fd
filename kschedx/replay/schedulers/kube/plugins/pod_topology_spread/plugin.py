"""PodTopologySpread: matching pods are spread evenly over the domains of a topology key.

A domain is one value of the key, such as one zone. With 3 matching pods in zone a, 1 in zone b and
a `maxSkew` of 1, a DoNotSchedule constraint rejects the nodes in zone a. The count in the emptiest
domain is the "global minimum". ScheduleAnyway constraints only lower the scores of fuller domains.
The counts are kept in a list, in which each constraint has a "slot", its `counts_index`. Before
Kubernetes 1.33, constraints with the same topology key share a slot.

Upstream: plugins/podtopologyspread/plugin.go, filtering.go, scoring.go (v1.35.4), PreFilter,
Filter, AddPod, RemovePod, PreScore, Score, NormalizeScore, criticalPaths, TpValueToMatchNum.
Differences: besides the first violated constraint, all others that are violated in the same way are
reported. The global minimum stays exact after any change. Upstream keeps it exact only for changes
on a single node, which is enough for its preemption dry runs.
"""

import math
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, ClassVar, Final, Self

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record, replace
from kschedx.model.api.plugin_args import PodTopologySpreadArgs, invalid_args_error, read_args
from kschedx.model.api.pod import Toleration, TopologySpreadConstraint
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import NOTHING, SelectorError
from kschedx.model.cluster.scheduling.placement import HOSTNAME, RequiredNodeAffinity
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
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
    SYSTEM_DEFAULTING,
    SYSTEM_DEFAULTS,
    SpreadConstraint,
    default_constraints_error,
    has_all_keys,
    missing_kind_for_defaults,
    spread_constraints,
)

MINIMUM_WITHOUT_DOMAINS: Final = 2**31 - 1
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
        # The emptiest domain is either a changed one, or the first unchanged one in the ranking.
        candidates = [(self.count(domain), domain) for domain in self._changes]
        for count, domain in ranking:
            if domain not in self._changes:
                candidates.append((count, domain))
                break
        self.minimum, self.minimum_domain = min(candidates, default=(MINIMUM_WITHOUT_DOMAINS, ""))

    def count(self, domain: str) -> int:
        return self._base.get(domain, 0) + self._changes.get(domain, 0)

    def with_change(self, domain: str, difference: int) -> DomainCounts:
        changes = {**self._changes, domain: self._changes.get(domain, 0) + difference}
        return DomainCounts(self._base, changes, self.ranking)


class SpreadState(Record, dict=True):
    """A pod's DoNotSchedule spread constraints, with the counts of the matching pods."""

    pod: PodView
    required: RequiredNodeAffinity
    """The pod's nodeSelector and required node affinity, which may limit the nodes that count."""
    constraints: tuple[SpreadConstraint, ...]
    counts: tuple[DomainCounts, ...] = ()
    """The number of matching pods in each domain, at each constraint's `counts_index`."""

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
        changes = [(1, pod) for pod in added if pod.namespace == namespace]
        changes += [(-1, pod) for pod in removed if pod.namespace == namespace]
        if not changes or not has_all_keys(node, self.constraints):
            return self
        counts = list(self.counts)
        for constraint in self.constraints:
            matches = constraint.selector.matches
            difference = sum(sign for sign, pod in changes if matches(pod.labels))
            if difference and constraint.includes_node(
                node, self.pod.pod.spec.tolerations, self.required
            ):
                domain = node.labels[constraint.topology_key]
                counts[constraint.counts_index] = counts[constraint.counts_index].with_change(
                    domain, difference
                )
        return self if tuple(counts) == self.counts else replace(self, counts=tuple(counts))

    def problems(self, labels: Mapping[str, str]) -> tuple[Cause, ...]:
        """Return a cause for each constraint that rejects a node with these labels."""
        domains = tuple([labels.get(constraint.topology_key) for constraint in self.constraints])
        causes = self._causes_by_domains.get(domains)
        if causes is None:
            causes = tuple(self._violations(labels))
            self._causes_by_domains[domains] = causes
        return causes

    @cached_property
    def _causes_by_domains(self) -> dict[tuple[str | None, ...], tuple[Cause, ...]]:
        """A cache for `problems`. Nodes in the same domains get the same result."""
        return {}

    def _violations(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        first_outcome: FilterResult | None = None
        for constraint in self.constraints:
            cause = self._check_constraint(constraint, self.counts[constraint.counts_index], labels)
            if cause is None:
                continue
            # Upstream stops at the first violation. Further ones are reported only if they are of
            # the same kind, so that the node's outcome and the scheduler's message stay the same.
            if first_outcome is None:
                first_outcome = cause.outcome
            if cause.outcome is first_outcome:
                yield cause

    def _check_constraint(
        self, constraint: SpreadConstraint, counts: DomainCounts, labels: Mapping[str, str]
    ) -> Cause | None:
        """Return why one constraint rejects a node with these labels, or None if it does not."""
        domain = labels.get(constraint.topology_key)
        if domain is None:
            return SpreadLabelMissing(constraint.topology_key)
        # With fewer domains than `minDomains`, the missing domains count as empty.
        has_min_domains = counts.domains >= constraint.min_domains
        minimum = counts.minimum if has_min_domains else 0
        count = counts.count(domain)
        # The pod adds to the count only if it matches its own selector.
        self_match = int(constraint.selector.matches(self.pod.labels))
        if count + self_match - minimum <= constraint.max_skew:
            return None
        return SkewTooLarge(
            topology_key=constraint.topology_key,
            domain=domain,
            selector=str(constraint.selector),
            count=count,
            itself=self_match,
            minimum=minimum,
            minimum_domain=counts.minimum_domain if has_min_domains else "",
            max_skew=constraint.max_skew,
            domains=counts.domains,
            min_domains=constraint.min_domains,
        )


_SpreadRules = tuple[tuple[SpreadConstraint, ...], tuple[Toleration, ...], RequiredNodeAffinity]
"""A pod's constraints, with the tolerations and the affinity that decide which nodes count."""


def _count_pods(
    cluster: ClusterView, namespace: str, rules: _SpreadRules
) -> tuple[DomainCounts, ...]:
    """Count the matching pods in each domain, at each constraint's `counts_index`.

    A node is skipped if it lacks one of the topology keys, or if `nodeAffinityPolicy` or
    `nodeTaintsPolicy` excludes it.
    """
    constraints, tolerations, node_affinity = rules
    # The domains do not depend on the selectors. Without those, more pods share the cached result.
    without_selectors = tuple(replace(constraint, selector=NOTHING) for constraint in constraints)
    domains_by_slot, domains_by_node = cluster.cached_for_nodes(
        _find_topology, (without_selectors, tolerations, node_affinity)
    )
    counts = [dict.fromkeys(domains, 0) for domains in domains_by_slot]
    for index, constraint in enumerate(constraints):
        by_domain = counts[constraint.counts_index]
        for node_name, count in constraint.count_matching(namespace, cluster).items():
            domain = domains_by_node[node_name].get(index)
            if domain is not None:
                by_domain[domain] += count
    return tuple(map(DomainCounts, counts))


def _find_topology(
    cluster: ClusterView, rules: _SpreadRules
) -> tuple[list[list[str]], Mapping[str, Mapping[int, str]]]:
    """Return the domains at each `counts_index`, and those in which each node's pods count.

    The second result maps a node's name to {index of a constraint: domain}. It leaves out the
    constraints for which the node does not count, and is computed for each node on first use.
    """
    constraints, tolerations, node_affinity = rules
    nodes = cluster.nodes

    def domains_of_node(name: str) -> Mapping[int, str]:
        node = nodes[name]
        if not has_all_keys(node, constraints):
            return {}
        # If several constraints share a slot, only the last one counts the node's pods.
        index_by_slot = {}
        for index, constraint in enumerate(constraints):
            if constraint.includes_node(node, tolerations, node_affinity):
                index_by_slot[constraint.counts_index] = index
        return {
            index: node.labels[constraints[index].topology_key] for index in index_by_slot.values()
        }

    return _list_domains(cluster, rules), LazyDict(domains_of_node)


def _list_domains(cluster: ClusterView, rules: _SpreadRules) -> list[list[str]]:
    """Return the domains that count for a pod's constraints, at each constraint's `counts_index`.

    A domain may be listed more than once.
    """
    constraints, tolerations, node_affinity = rules
    slots = {constraint.counts_index for constraint in constraints}
    domains: list[list[str]] = [[] for _ in slots]
    nodes: Iterable[NodeView]
    if node_affinity.label_keys is None:  # the affinity depends on node names
        nodes = cluster.nodes.values()
    else:
        # One node stands for all that have the same taints and the same values of these labels.
        keys = node_affinity.label_keys.union(constraint.topology_key for constraint in constraints)
        nodes = (example for example, _ in cluster.group_alike_nodes(keys))
    for node in nodes:
        if not has_all_keys(node, constraints):
            continue
        for constraint in constraints:
            if constraint.includes_node(node, tolerations, node_affinity):
                domains[constraint.counts_index].append(node.labels[constraint.topology_key])
    return domains


class SpreadScores(Record):
    """A pod's ScheduleAnyway spread constraints, with the counts of the matching pods."""

    constraints: tuple[SpreadConstraint, ...]
    counts: tuple[Mapping[str, int], ...]
    """The number of matching pods in each domain, at each constraint's `counts_index`."""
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
        slots = {constraint.counts_index for constraint in constraints}
        counts: list[dict[str, int]] = [{} for _ in slots]
        ignored: frozenset[str] = frozenset()
        if all_keys:
            ignored = frozenset(node.name for node in nodes if not has_all_keys(node, constraints))
        scored = [node for node in nodes if node.name not in ignored] if ignored else nodes
        domain_counts = _add_domains(constraints, scored, counts)
        node_affinity = RequiredNodeAffinity.of(pod.pod)

        # Count only once for each selector, since the default constraints share one.
        one_per_selector = {constraint.selector: constraint for constraint in constraints}
        counts_by_selector = {
            selector: constraint.count_matching(pod.namespace, cluster)
            for selector, constraint in one_per_selector.items()
        }
        matching = tuple(counts_by_selector[constraint.selector] for constraint in constraints)
        for constraint, by_node in zip(constraints, matching, strict=True):
            domains = counts[constraint.counts_index]
            for name, count in by_node.items():
                node = cluster.nodes[name]
                if all_keys and not has_all_keys(node, constraints):
                    continue
                domain = node.labels.get(constraint.topology_key, "")
                if domain in domains and constraint.includes_node(
                    node, pod.pod.spec.tolerations, node_affinity
                ):
                    domains[domain] += count

        # The formula is upstream's topologyNormalizingWeight.
        weights = tuple(math.log(size + 2) for size in domain_counts)
        return cls(constraints, tuple(counts), weights, ignored, matching)


def _add_domains(
    constraints: Sequence[SpreadConstraint],
    scored: Sequence[NodeView],
    counts: Sequence[dict[str, int]],
) -> list[int]:
    """Add the topology domains of the `scored` nodes to `counts`, each with a count of 0.

    Returns the number of new domains for each constraint.
    """
    sizes = []
    for constraint in constraints:
        key = constraint.topology_key
        if key == HOSTNAME:
            # Each node is its own domain. Its pods are counted in `SpreadScores.matching`.
            sizes.append(len(scored))
            continue
        domains = counts[constraint.counts_index]
        known_count = len(domains)
        domains.update({node.labels.get(key, ""): 0 for node in scored})
        sizes.append(len(domains) - known_count)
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
    """The constraints for a pod that has none of its own."""

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        parsed = read_args(PodTopologySpreadArgs, cls.name, args)
        defaulting_type = parsed.defaulting_type or SYSTEM_DEFAULTING
        problem = default_constraints_error(defaulting_type, parsed.default_constraints)
        if problem:
            raise invalid_args_error(cls.name, problem)
        return cls(
            release,
            SYSTEM_DEFAULTS if defaulting_type == SYSTEM_DEFAULTING else parsed.default_constraints,
        )

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        return bool(pod.pod.spec.topology_spread_constraints) or self._rejects_by_default

    def topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        """Return None if a DoNotSchedule constraint applies, otherwise an empty set.

        None tells the scheduler's cache that a pod on any node can change the result of any other
        node, because it can change the global minimum.
        """
        constraints = pod.pod.spec.topology_spread_constraints or self.defaults
        is_hard = any(
            constraint.when_unsatisfiable == DO_NOT_SCHEDULE for constraint in constraints
        )
        return None if is_hard else frozenset()

    @property
    def _rejects_by_default(self) -> bool:
        """Whether one of the default constraints is DoNotSchedule."""
        return any(default.when_unsatisfiable == DO_NOT_SCHEDULE for default in self.defaults)

    def _constraints(
        self, pod: PodView, cluster: ClusterView, action: str, error_prefix: str
    ) -> tuple[SpreadConstraint, ...]:
        """Return the pod's spread constraints whose whenUnsatisfiable equals `action`.

        Raises CycleError for an invalid selector, with a message that starts with `error_prefix`.
        """
        try:
            return spread_constraints(pod, self.defaults, action, cluster.snapshot, self.release)
        except SelectorError as error:
            text = error.message(self.release.minor)
            raise CycleError(f"{error_prefix} topology spread constraints: {text}") from None

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if not pod.pod.spec.topology_spread_constraints and self._rejects_by_default:
            missing_kind = missing_kind_for_defaults(pod, cluster.snapshot)
            if missing_kind:
                needed_for = "the selector of the default spread constraints"
                return Prepared(rejection_causes=(SnapshotLacks(missing_kind, needed_for),))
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
        """Return a key for a state from `prepare`. Equal keys mean equal filter results."""
        counts = tuple(domain_counts.ranking for domain_counts in state.counts)
        # The pod's labels matter only through whether it matches its own selectors.
        self_matches = tuple(
            constraint.selector.matches(state.pod.labels) for constraint in state.constraints
        )
        pod_part = state.pod.namespace, state.pod.pod.spec.tolerations, self_matches
        return pod_part, state.required, state.constraints, counts

    def group_equivalent_nodes(
        self, state: SpreadState, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        return cluster.node_index.by_labels(state.keys).values()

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
                count = state.counts[constraint.counts_index][domain]
            # Adding `maxSkew` makes differences in the count matter less for a lenient constraint.
            score += count * state.weights[index] + float(constraint.max_skew - 1)
        return _go_round(score)

    def normalize(self, state: SpreadScores, scores: Mapping[str, int]) -> Mapping[str, int]:
        """Convert raw scores to a range from 0 to 100, where higher is better."""
        counted = [score for name, score in scores.items() if name not in state.ignored]
        lowest = min(counted, default=0)
        highest = max([0, *counted])
        if highest == 0:  # all scored nodes are equally good
            return {name: 0 if name in state.ignored else MAX_NODE_SCORE for name in scores}
        normalized = {}
        for name, score in scores.items():
            if name in state.ignored:
                normalized[name] = 0
            else:
                normalized[name] = MAX_NODE_SCORE * (highest + lowest - score) // highest
        return normalized
