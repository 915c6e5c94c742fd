"""The plugin protocol: what a scheduler's rule offers, and what it gets to see.

Upstream: k8s.io/kube-scheduler/framework interface.go (v0.35.4).
Differences: a plugin yields causes instead of a status, and never stops another plugin.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final

from kschedx.api.record import Record
from kschedx.cluster.views import ClusterView, NodeView, PodView
from kschedx.engine.causes.cause import Cause


class CycleError(Exception):
    """The real scheduler ends this cycle with an error instead of a verdict; the text is its own."""

    def __init__(self, text: str, cause: Cause | None = None) -> None:
        super().__init__(text)
        self.cause = cause
        self.plugin = ""
        """The filter that failed, if it was one."""


class Prepared(Record):
    """What a filter plugin knows of a pod before it looks at any node. Upstream: PreFilter."""

    state: Any = None
    """The plugin's own; handed back to `filter` and `after`."""
    skip: bool = False
    """The rule does not concern this pod: `filter` is not called."""
    rejects: tuple[Cause, ...] = ()
    """Causes that rule out every node at once."""
    nodes: frozenset[str] | None = None
    """The only nodes to look at; None for all."""


SKIP: Final = Prepared(skip=True)


class PreEnqueuePlugin:
    """A rule that keeps a pod out of the queue: it is not even tried. Upstream: PreEnqueue."""

    name: ClassVar[str]

    def hold(self, pod: PodView, cluster: ClusterView) -> Iterable[Cause]:
        """Why the pod is held back; nothing yielded means that it may be tried.

        The answer may depend only on the pod and the snapshot.
        """
        raise NotImplementedError


class Reads(enum.IntEnum):
    """How much of a pod a plugin looks at. Each level includes those before it."""

    SPEC = 0
    """Namespace and spec."""
    NAME = 1
    """Everything: no two pods share an answer."""


class Plugin:
    """What every rule declares.

    Schedulers remember answers accordingly. A plugin that declares nothing is asked every time.
    """

    name: ClassVar[str]
    """Upstream's name, as a scheduler configuration writes it."""

    def reads(self, pod: PodView) -> Reads:
        """How much of this pod the answer depends on, apart from what `looks_elsewhere` covers."""
        return Reads.NAME


class FilterPlugin(Plugin):
    """A rule that can rule out nodes. Subclasses are values: they keep nothing between calls."""

    has_prefilter: ClassVar[bool] = False
    """Upstream registers it for PreFilter: a profile can leave that half out."""
    prefilter_since: ClassVar[int] = 0
    """The first minor version in which it is."""
    needs_prefilter: ClassVar[bool] = False
    """Upstream's Filter fails with an error where its PreFilter has not run."""

    def looks_elsewhere(self, pod: PodView, cluster: ClusterView) -> bool:
        """Whether it looks at more than the node in question: at other nodes, pods or claims.

        The answer may depend only on the pod, the snapshot and `required_anti_affinities`.
        """
        return True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Once per pod: everything that does not depend on the node looked at."""
        return Prepared()

    def filter(self, state: Any, node: NodeView) -> Iterable[Cause]:
        """Why this node is ruled out; nothing yielded means that it fits. Changes nothing."""
        raise NotImplementedError

    def detailed(self, state: Any, node: NodeView, causes: Sequence[Cause]) -> Sequence[Cause]:
        """The causes with details that only an explanation needs."""
        return causes

    def after(
        self, state: Any, node: NodeView, added: Sequence[PodView], removed: Sequence[PodView]
    ) -> Any:
        """The state as if these pods had come to or gone from this node (dry runs).

        Upstream: PreFilterExtensions AddPod and RemovePod. The given state stays as it is.
        """
        return state


class NodeFilter(FilterPlugin):
    """A filter that looks at nothing but the pod's spec and the node in question."""

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def looks_elsewhere(self, pod: PodView, cluster: ClusterView) -> bool:
        return False


class ClaimFilter(FilterPlugin):
    """A filter that also looks up the claims behind the pod's volumes."""

    def reads(self, pod: PodView) -> Reads:
        """An ephemeral volume's claim is named after the pod."""
        ephemeral = any(volume.ephemeral is not None for volume in pod.pod.spec.volumes)
        return Reads.NAME if ephemeral else Reads.SPEC

    def looks_elsewhere(self, pod: PodView, cluster: ClusterView) -> bool:
        return any(v.persistent_volume_claim or v.ephemeral for v in pod.pod.spec.volumes)


class ScorePlugin(Plugin):
    """A rule that prefers nodes over others."""

    has_prescore: ClassVar[bool] = False
    """Upstream registers it for PreScore: a profile can leave that half out."""
    needs_prescore: ClassVar[bool] = False
    """Upstream's Score fails with an error where its PreScore has not run."""
    score_since: ClassVar[int] = 0
    """The first minor version in which it scores."""
    scores_alone: ClassVar[bool] = False
    """A score depends on nothing but the node's `load` and a hashable state: it is remembered."""

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Any | None:
        """Once per pod, with the feasible nodes. None: the rule adds nothing on any node.

        Upstream: PreScore, where None is Skip.
        """
        return ()

    def score(self, state: Any, node: NodeView) -> int:
        """The raw score of one feasible node."""
        raise NotImplementedError

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        """Raw scores by node name -> 0..100. Upstream: NormalizeScore."""
        return scores


MAX_NODE_SCORE: Final = 100


def default_normalize(
    scores: Mapping[str, int], *, reverse: bool, highest: int = MAX_NODE_SCORE
) -> dict[str, int]:
    """Scores from 0 to `highest`, in proportion. Upstream: helper.DefaultNormalizeScore."""
    most = max(scores.values(), default=0)
    if most == 0:
        return dict.fromkeys(scores, highest if reverse else 0)
    normalized = {name: highest * score // most for name, score in scores.items()}
    if reverse:
        return {name: highest - score for name, score in normalized.items()}
    return normalized
