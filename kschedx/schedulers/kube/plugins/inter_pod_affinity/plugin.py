"""InterPodAffinity: required and preferred affinity and anti-affinity between pods.

Upstream: plugins/interpodaffinity/filtering.go, scoring.go (v1.35.4), PreFilter, Filter, AddPod,
RemovePod, PreScore, Score, NormalizeScore.
Differences: if the snapshot has no Namespaces, the filter treats namespace labels as unknown, and
scoring treats them as empty.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.api.label_syntax import reword_for_version
from kschedx.api.plugin_args import InterPodAffinityArgs, read_args, unusable_args
from kschedx.api.release import Release
from kschedx.api.selectors import NOTHING
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.neighbours import AffinityUnreadable
from kschedx.engine.plugin import (
    MAX_NODE_SCORE,
    SKIP,
    CycleError,
    FilterPlugin,
    Prepared,
    Reads,
    ScorePlugin,
)
from kschedx.schedulers.kube.plugin import KubePlugin
from kschedx.schedulers.kube.plugins.inter_pod_affinity.filtering import AffinityState
from kschedx.schedulers.kube.plugins.inter_pod_affinity.incoming_terms import incoming_terms
from kschedx.schedulers.kube.plugins.inter_pod_affinity.scoring import (
    AffinityScores,
    affinity_scores,
)

_MAX_HARD_WEIGHT: Final = 100


class InterPodAffinity(KubePlugin, FilterPlugin, ScorePlugin):
    """The plugin that filters and scores nodes by pod affinity and anti-affinity."""

    name: ClassVar[str] = "InterPodAffinity"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    has_prescore: ClassVar[bool] = True
    needs_prescore: ClassVar[bool] = True
    hard_pod_affinity_weight: int = 1
    """The score weight, from 0 to 100, of the required affinity terms of running pods.

    It is added when such a term selects the pod being scheduled.
    """
    ignore_preferred_terms_of_existing_pods: bool = False

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        read = read_args(InterPodAffinityArgs, cls.name, args)
        weight = read.hard_pod_affinity_weight
        if not 0 <= weight <= _MAX_HARD_WEIGHT:
            problem = f"hardPodAffinityWeight: {weight} is not from 0 to {_MAX_HARD_WEIGHT}"
            raise unusable_args(cls.name, problem)
        return cls(release, weight, read.ignore_preferred_terms_of_existing_pods)

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether the result for one node can depend on pods that run elsewhere."""
        return pod.has_affinity or any(cluster.pods_that_may_repel(pod))

    def topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        """Return the topology keys of the required anti-affinity that involves the pod.

        Returns None for required affinity, whose first pod may start anywhere, and for terms that
        select other pods by the labels of their namespaces.
        """
        own = pod.affinity
        theirs = [term for term, _ in cluster.terms_that_may_repel(pod)]
        # Without terms of its own, the pod skips this filter unless some node repels it.
        if own.error or own.required or (theirs and not own.required_anti):
            return None
        selectors = (term.namespace_selector for term in own.required_anti)
        if not all(selector is NOTHING or selector.empty for selector in selectors):
            return None
        return frozenset(term.topology_key for term in (*own.required_anti, *theirs))

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if pod.affinity.error:
            return Prepared(rejects=(AffinityUnreadable(pod.affinity.error),))
        state = AffinityState.of(pod, cluster, self.release)
        return Prepared(state) if state.matters else SKIP

    def filter(self, state: AffinityState, node: NodeView) -> Iterable[Cause]:
        return state.problems(node.labels) if state.may_exclude(node.labels) else ()

    def alike_nodes(
        self, state: AffinityState, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        return state.alike_nodes(cluster.index)

    def update_state(
        self,
        state: AffinityState,
        node: NodeView,
        added: Sequence[PodView],
        removed: Sequence[PodView],
    ) -> AffinityState:
        return state.with_changes(node, added, removed)

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> AffinityScores | None:
        affinity = pod.pod.spec.affinity
        sides = (affinity.pod_affinity, affinity.pod_anti_affinity) if affinity else ()
        prefers = any(side.preferred for side in sides if side is not None)
        if self.ignore_preferred_terms_of_existing_pods and not prefers:
            return None
        if pod.affinity.error:
            complaint = reword_for_version(pod.affinity.error, self.release.minor)
            raise CycleError(
                f'running PreScore plugin "{self.name}": failed to parse pod: {complaint}'
            )
        preferred = incoming_terms(pod.affinity.preferred, cluster, self.release)
        preferred_anti = incoming_terms(pod.affinity.preferred_anti, cluster, self.release)
        weight = self.hard_pod_affinity_weight
        return affinity_scores(pod, cluster, preferred, preferred_anti, weight) or None

    def score(self, state: AffinityScores, node: NodeView) -> int:
        return sum(
            values.get(node.labels[key], 0) for key, values in state.items() if key in node.labels
        )

    def normalize(self, state: AffinityScores, scores: Mapping[str, int]) -> Mapping[str, int]:
        lowest, highest = min(scores.values(), default=0), max(scores.values(), default=0)
        spread = highest - lowest
        if spread == 0:
            return dict.fromkeys(scores, 0)
        # With upstream's floating point and truncation.
        return {
            name: int(float(MAX_NODE_SCORE) * ((score - lowest) / spread))
            for name, score in scores.items()
        }
