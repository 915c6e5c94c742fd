"""PodTopologySpread: matching pods are spread evenly over the domains of a topology key.

Upstream: plugins/podtopologyspread/plugin.go, filtering.go, scoring.go (v1.35.4), PreFilter,
Filter, AddPod, RemovePod, PreScore, Score, NormalizeScore.
Differences: see the other modules of this package.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar, Self

from kschedx.api.label_syntax import reword_for_version
from kschedx.api.plugin_args import PodTopologySpreadArgs, read_args, unusable_args
from kschedx.api.pod import TopologySpreadConstraint
from kschedx.api.release import Release
from kschedx.api.selectors import SelectorError
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause, SnapshotLacks
from kschedx.engine.plugin import SKIP, CycleError, FilterPlugin, Prepared, Reads, ScorePlugin
from kschedx.schedulers.kube.plugin import KubePlugin
from kschedx.schedulers.kube.plugins.pod_topology_spread.constraints import (
    DO_NOT_SCHEDULE,
    SCHEDULE_ANYWAY,
    SYSTEM,
    SYSTEM_DEFAULTS,
    SpreadConstraint,
    invalid_defaults,
    spread_constraints,
    unread_kind,
)
from kschedx.schedulers.kube.plugins.pod_topology_spread.filtering import SpreadState
from kschedx.schedulers.kube.plugins.pod_topology_spread.scoring import SpreadScores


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
            text = reword_for_version(str(error), self.release.minor)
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
        own = bool(pod.pod.spec.topology_spread_constraints)
        all_keys = own or self.defaults is not SYSTEM_DEFAULTS
        return SpreadScores.of(pod, constraints, cluster, nodes, all_keys=all_keys)

    def score(self, state: SpreadScores, node: NodeView) -> int:
        return state.score(node)

    def normalize(self, state: SpreadScores, scores: Mapping[str, int]) -> Mapping[str, int]:
        return state.normalize(scores)
