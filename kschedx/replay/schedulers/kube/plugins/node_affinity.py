"""NodeAffinity: the node must match the pod's nodeSelector and required node affinity.

Among the nodes that match, the plugin scores each by the weights of the preferred terms that it
satisfies. A scheduler profile can add terms of both kinds to every pod, with `addedAffinity`.

Upstream: plugins/nodeaffinity/node_affinity.go (v1.35.4), PreFilter, Filter, PreScore, Score.
Differences: none.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, NamedTuple, Self

from kschedx.base.record import replace
from kschedx.model.api.label_syntax import join_errors
from kschedx.model.api.plugin_args import NodeAffinityArgs, invalid_args_error, read_args
from kschedx.model.api.pod import NodeAffinity as NodeAffinityRules
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import (
    IN,
    NodeTerm,
    PreferredSchedulingTerm,
    SelectorError,
    matches_any_term,
    parse_node_terms,
    term_errors,
)
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import AffinityTermsConflict, EnforcedAffinityMismatch
from kschedx.replay.engine.plugin import (
    CycleError,
    NodeFilter,
    Prepared,
    ScorePlugin,
    default_normalize,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.shared.filters import (
    NODE_NAME_FIELD,
    node_affinity_mismatch,
    unmet_in_closest_term,
)


def _named_nodes(affinity: NodeAffinityRules) -> frozenset[str] | None:
    """Return the names of the only nodes that the pod's required node affinity allows.

    The names come from `matchFields`. Returns None if any term does not list node names there.
    """
    terms = affinity.required.node_selector_terms if affinity.required is not None else ()
    # A node must meet all requirements of one term, so names are intersected within a term and
    # united across terms.
    union: frozenset[str] | None = None
    for term in terms:
        names: frozenset[str] | None = None
        for requirement in term.match_fields:
            if requirement.key == NODE_NAME_FIELD and requirement.operator == IN:
                values = frozenset(requirement.values)
                names = values if names is None else names & values
        if names is None:
            return None
        union = names if union is None else union | names
    return union


class _WeightedTerm(NamedTuple):
    weight: int
    term: NodeTerm


def _parse_preferred(
    terms: Sequence[PreferredSchedulingTerm], minor: int
) -> tuple[_WeightedTerm, ...]:
    """Parse preferred terms, ignoring empty ones and those with weight 0.

    Raises SelectorError for an invalid term, worded as in Kubernetes 1.<minor>.
    """
    weighted = []
    errors = []
    for index, preferred in enumerate(terms):
        if not preferred.weight:
            continue
        term = NodeTerm(preferred.preference)
        if term.valid:
            weighted.append(_WeightedTerm(preferred.weight, term))
        else:
            errors += [f"[{index}].{text}" for text in term_errors(preferred.preference, minor)]
    if errors:
        raise SelectorError(join_errors(errors))
    return tuple(weighted)


class NodeAffinity(KubePlugin, NodeFilter, ScorePlugin):
    """The plugin that filters and scores nodes by the pod's nodeSelector and node affinity."""

    name: ClassVar[str] = "NodeAffinity"
    has_prefilter: ClassVar[bool] = True
    has_prescore: ClassVar[bool] = True
    added_required: tuple[NodeTerm, ...] | None = None
    """The required terms in the profile's `addedAffinity`, which apply to every pod.

    A node must match at least one of them.
    """
    added_preferred: tuple[_WeightedTerm, ...] = ()
    """The preferred terms in the profile's `addedAffinity`, which apply to every pod."""

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        added = read_args(NodeAffinityArgs, cls.name, args).added_affinity or NodeAffinityRules()
        required = parse_node_terms(added.required) if added.required is not None else None
        for term in required or ():
            # An empty term matches no node, but is not an error.
            has_requirements = term.term.match_expressions or term.term.match_fields
            if has_requirements and not term.valid:
                raise invalid_args_error(cls.name, "addedAffinity: a term cannot be parsed")
        try:
            return cls(release, required, _parse_preferred(added.preferred, release.minor))
        except SelectorError:
            raise invalid_args_error(cls.name, "addedAffinity: a term cannot be parsed") from None

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        required = RequiredNodeAffinity.of(pod.pod)
        if required.terms is None and not required.labels and self.added_required is None:
            # There is nothing to filter by: no required affinity, nodeSelector or `addedAffinity`.
            return Prepared(required, skip=True)
        rules = pod.pod.spec.node_affinity
        # If the terms name their nodes, as those of a DaemonSet's pod do, only these are filtered.
        nodes = _named_nodes(rules) if rules is not None else None
        if nodes is not None and not nodes:  # each term demands names that exclude each other
            return Prepared(required, rejection_causes=(AffinityTermsConflict(),))
        return Prepared(required, allowed_nodes=nodes)

    def prepare_for_unread_nodes(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Keep the pod of a DaemonSet on the node to which it is pinned."""
        named_nodes = self.prepare(pod, cluster).allowed_nodes or frozenset()
        return Prepared(skip=True, allowed_nodes=named_nodes.intersection(cluster.nodes) or None)

    def filter(self, state: RequiredNodeAffinity, node: NodeView) -> Iterator[Cause]:
        added = self.added_required
        if added is not None and not matches_any_term(added, node.name, node.labels):
            yield EnforcedAffinityMismatch(unmet_in_closest_term(added, node), len(added))
        else:
            yield from node_affinity_mismatch(state, node)

    def deciding_labels(self, state: RequiredNodeAffinity) -> frozenset[str] | None:
        """Return the keys of the node labels that `filter` reads; None if it reads node names."""
        pod_terms = state.terms or ()
        added_terms = self.added_required or ()
        return replace(state, terms=(*pod_terms, *added_terms)).label_keys

    def group_equivalent_nodes(
        self, state: RequiredNodeAffinity, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Group the nodes by the labels that `filter` reads, so that one per group is filtered."""
        keys = self.deciding_labels(state)
        if not keys:  # no labels to group by, so each node is a group of its own
            return cluster.node_index.one_per_group
        return cluster.node_index.by_labels(tuple(sorted(keys))).values()

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[_WeightedTerm] | None:
        """Return the preferred terms of the profile and the pod, or None if there are none.

        Raises CycleError for an invalid term.
        """
        rules = pod.pod.spec.node_affinity
        try:
            pod_terms = (
                _parse_preferred(rules.preferred, self.release.minor) if rules is not None else ()
            )
        except SelectorError as error:
            raise CycleError(f'running PreScore plugin "{self.name}": {error}') from None
        return (*self.added_preferred, *pod_terms) or None

    def score(self, state: Sequence[_WeightedTerm], node: NodeView) -> int:
        return sum(weight for weight, term in state if term.matches(node.name, node.labels))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False)
