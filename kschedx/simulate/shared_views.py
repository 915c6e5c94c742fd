"""SharedViews: a cache of PodView and NodeView objects for the simulations of a rollout.

One rollout is simulated several times. Each simulation creates the same pods and changes nodes in
the same ways. Scheduling decisions are cached per view object, so sharing these objects lets one
simulation reuse the decisions of another.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from kschedx.api.pod import Pod
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView

_MAX_CACHED_VIEWS: Final = 2048
"""Maximum number of PodView objects, and of NodeView objects, to keep in the cache."""


class SharedViews:
    """A factory for PodView and NodeView objects, which reuses an equal recent one if it can."""

    def __init__(self, accounting: Accounting) -> None:
        self._accounting = accounting
        self._pods: dict[tuple[str, str, str], PodView] = {}
        self.with_pod = lru_cache(_MAX_CACHED_VIEWS)(NodeView.with_pod)
        self.without = lru_cache(_MAX_CACHED_VIEWS)(NodeView.without)

    def of(self, pod: Pod) -> PodView:
        key = pod.metadata.name, pod.spec.node_name, pod.status.phase
        view = self._pods.get(key)
        if view is None or view.pod != pod:
            if len(self._pods) == _MAX_CACHED_VIEWS:
                self._pods.clear()
            view = self._pods[key] = PodView.of(pod, self._accounting)
        return view
