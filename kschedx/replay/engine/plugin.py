"""Base classes for scheduler plugins: PreEnqueue, Filter and Score.

kschedx reimplements the scheduler's plugins, such as TaintToleration, to explain their decisions. A
filter plugin implements `prepare`, which runs once for a pod, and `filter`, which yields a `Cause`
for each reason why a node rejects the pod. Most other methods only declare what a plugin reads, so
that results can be reused for similar pods and nodes. Their defaults are safe, but slow.

Upstream: k8s.io/kube-scheduler/framework interface.go (v0.35.4).
Differences: a plugin yields Cause objects instead of returning a status. A rejection by one plugin
does not keep the other plugins from running.
"""

import enum
from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause


class CycleError(Exception):
    """An error that would abort the real scheduler's scheduling cycle.

    Its message is the same as the real scheduler's.
    """

    def __init__(self, text: str, cause: Cause | None = None) -> None:
        super().__init__(text)
        self.cause = cause
        self.plugin = ""
        """The name of the filter plugin that failed; empty if the error is not from a filter."""


class Prepared(Record):
    """The result that a filter plugin computes once per pod. Upstream: PreFilter."""

    state: Any = None
    """Plugin-specific state, which is passed back to the plugin for each node."""
    skip: bool = False
    """Whether to skip the plugin's `filter`, because the plugin does not apply to this pod."""
    rejection_causes: tuple[Cause, ...] = ()
    """Causes that rule out every node at once."""
    allowed_nodes: frozenset[str] | None = None
    """Names of the only nodes to evaluate; None for all nodes."""


SKIP: Final = Prepared(skip=True)


class PreEnqueuePlugin:
    """A plugin that can keep a pod out of the scheduling queue. Upstream: PreEnqueue."""

    name: ClassVar[str]

    def hold(self, pod: PodView, cluster: ClusterView) -> Iterable[Cause]:
        """Yield the causes that keep the pod out of the scheduling queue, if any.

        An implementation must read only the pod and `cluster.snapshot`.
        """
        raise NotImplementedError


class Reads(enum.IntEnum):
    """How much of a pod a scheduler plugin reads: only the namespace and spec, or the whole pod.

    Two pods can share a cached result if they are equal in what the plugin reads. A higher enum
    value means that more is read.
    """

    SPEC = 0
    """The plugin reads only the pod's namespace and spec."""
    NAME = 1
    """The plugin may read the whole pod, so two pods never share a cached result."""


class Plugin:
    """Base class of filter and score plugins.

    A plugin can declare which inputs it reads, for example by overriding `pod_parts_read`. The
    scheduler caches the plugin's results only if it does so.
    """

    name: ClassVar[str]
    """The plugin's upstream name, as written in a scheduler configuration."""

    def pod_parts_read(self, pod: PodView) -> Reads:
        """Return how much of the pod the plugin reads: only its namespace and spec, or all of it.

        A filter plugin declares its other inputs in `depends_on_other_nodes`.
        """
        return Reads.NAME


class FilterPlugin(Plugin):
    """A plugin that can reject nodes for a pod. Subclasses keep no state between calls."""

    has_prefilter: ClassVar[bool] = False
    """Whether the plugin has a PreFilter step in kube-scheduler, which a profile can disable."""
    prefilter_since: ClassVar[int] = 0
    """The first Kubernetes minor version in which the plugin has a PreFilter."""
    needs_prefilter: ClassVar[bool] = False
    """Whether, in kube-scheduler, this plugin's Filter fails if its PreFilter has not run."""

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether filtering a node also depends on other nodes, their pods, or claims.

        An override of this method may read only the pod, `cluster.snapshot` and
        `cluster.required_anti_affinities`.
        """
        return True

    def topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        """Return the node labels through which pods on other nodes can affect a node's result.

        Only nodes with the same value of such a label affect each other. Returns None if the result
        may depend on more. An override may read only what `depends_on_other_nodes` may read.
        """
        return None if self.depends_on_other_nodes(pod, cluster) else frozenset()

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Compute the data that `filter` needs for this pod and that is the same for all nodes."""
        return Prepared()

    def prepare_for_unread_nodes(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Return what `prepare` decides whatever the nodes are like; by default, nothing.

        If the real nodes were not read, nobody knows their labels, sizes and number. A rule about
        them then counts as met, because the real cluster may well meet it.
        """
        return SKIP

    def filter(self, state: Any, node: NodeView) -> Iterable[Cause]:
        """Yield the reasons why the pod does not fit the node; yield nothing if it fits.

        `state` is the data that `prepare` computed for the pod. This method has no side effects.
        """
        raise NotImplementedError

    def state_key(self, state: Any) -> Hashable:
        """Return a cache key for a `state` from `prepare`.

        `filter` must give the same results for states with equal keys. The default key equals no
        other.
        """
        return object()

    def deciding_labels(self, state: Any) -> frozenset[str] | None:
        """Return the keys of the node labels on which the result of `filter` depends.

        Return None if it depends on anything besides these labels, the node's taints and its
        cordon.
        """
        return None

    def group_equivalent_nodes(
        self, state: Any, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Return groups of nodes for which `filter` and `add_details` give the same result.

        Only one node of each group is then filtered. Nodes that the plugin accepts may be left out.
        """
        return cluster.node_index.one_per_group  # each node in a group of its own

    def add_details(self, state: Any, node: NodeView, causes: Sequence[Cause]) -> Sequence[Cause]:
        """Return `causes` with details added for display."""
        return causes

    def update_state(
        self, state: Any, node: NodeView, added: Sequence[PodView], removed: Sequence[PodView]
    ) -> Any:
        """Return the plugin's `state`, adjusted for a change to the pods on `node`.

        The pods in `added` are put on the node, and those in `removed` are taken off it. The
        `state` argument is not modified.

        Upstream: PreFilterExtensions AddPod and RemovePod.
        """
        return state


class NodeFilter(FilterPlugin):
    """A filter plugin that reads only the pod's spec and the node being filtered."""

    def state_key(self, state: Hashable) -> Hashable:
        return state

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        return False


class ClaimFilter(FilterPlugin):
    """A filter plugin that also reads the PersistentVolumeClaims of the pod's volumes."""

    def pod_parts_read(self, pod: PodView) -> Reads:
        """Return Reads.NAME if the pod has an ephemeral volume, otherwise Reads.SPEC.

        The pod's name matters because the claim of an ephemeral volume is named after the pod.
        """
        ephemeral = any(volume.ephemeral is not None for volume in pod.pod.spec.volumes)
        return Reads.NAME if ephemeral else Reads.SPEC

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        return any(v.persistent_volume_claim or v.ephemeral for v in pod.pod.spec.volumes)


class ScorePlugin(Plugin):
    """A plugin that scores the feasible nodes for a pod."""

    has_prescore: ClassVar[bool] = False
    """Whether the plugin has a PreScore step in kube-scheduler, which a profile can disable."""
    needs_prescore: ClassVar[bool] = False
    """Whether, in kube-scheduler, this plugin's Score fails if its PreScore has not run."""
    score_since: ClassVar[int] = 0
    """The first Kubernetes minor version in which the plugin scores nodes."""
    score_is_cacheable: ClassVar[bool] = False
    """Whether the plugin's scores can be cached.

    Set this only if a score depends on nothing but the node's allocatable and requested resources
    (`NodeView.load`) and the result of `prepare_score`. That result must be hashable.
    """

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Any | None:
        """Compute the data that `score` needs for this pod. This is called once per pod.

        `nodes` are the nodes that the pod fits. Return None to skip the plugin for this pod.

        Upstream: PreScore. Returning None corresponds to its Skip status.
        """
        return ()  # no data is needed, but None would skip the plugin

    def score(self, state: Any, node: NodeView) -> int:
        raise NotImplementedError

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        """Scale the raw scores, given by node name, to 0..100. Upstream: NormalizeScore."""
        return scores


MAX_NODE_SCORE: Final = 100


def default_normalize(
    scores: Mapping[str, int], *, reverse: bool, highest: int = MAX_NODE_SCORE
) -> dict[str, int]:
    """Scale node scores proportionally, so that the largest becomes `highest`.

    If `reverse` is set, each result is subtracted from `highest`, so that low scores win.

    Upstream: helper.DefaultNormalizeScore.
    """
    max_score = max(scores.values(), default=0)
    if max_score == 0:
        return dict.fromkeys(scores, highest if reverse else 0)
    normalized = {name: highest * score // max_score for name, score in scores.items()}
    if reverse:
        return {name: highest - score for name, score in normalized.items()}
    return normalized
