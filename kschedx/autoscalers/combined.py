"""Karpenter and Cluster Autoscaler in one cluster: each adds nodes of its own."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.autoscalers.autoscaler import Autoscaler, OrderedNode
from kschedx.cluster.views import ClusterView
from kschedx.explain.scale_up import ScaleUp


class TwoAutoscalers:
    """Answers of the one that adds a node, or else comes closer to it."""

    def __init__(
        self,
        first: Callable[[ClusterView], Autoscaler],
        second: Callable[[ClusterView], Autoscaler],
        cluster: ClusterView,
    ) -> None:
        self._first = first(cluster)
        self._second = second
        self._cluster = cluster

    def answer(self, pod: Pod, *, with_fixes: bool = True) -> ScaleUp:
        """What they do for one pod. `with_fixes`: and what would help."""
        answer = self._first.answer(pod, with_fixes=with_fixes)
        if answer.adds:
            return answer
        other = self._second(self._cluster).answer(pod, with_fixes=with_fixes)
        if _closeness(other) > _closeness(answer):
            answer, other = other, answer
        if answer.adds or not other.headline:
            return answer
        return replace(answer, notes=(*answer.notes, other.headline))

    def plan(self, pods: Sequence[Pod]) -> Sequence[OrderedNode]:
        """The nodes that they add for these pods: the second one for those that the first leaves."""
        ordered = self._first.plan(pods)
        served = {key for own in ordered for key in own.pods}
        left = [pod for pod in pods if pod.key not in served]
        if not left:
            return ordered
        larger = self._cluster.with_objects([own.node for own in ordered])
        return [*ordered, *self._second(larger).plan(left)]


def _closeness(answer: ScaleUp) -> tuple[bool, bool, bool]:
    """The highest comes first: a node, perhaps a node, something that would help."""
    fixes = any(own.fix is not None for own in answer.answers)
    return answer.adds is True, answer.adds is None, fixes
