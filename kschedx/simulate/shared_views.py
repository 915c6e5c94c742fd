"""SharedViews: the runs of one rollout make the same pods, and change nodes in the same ways.

Decisions are remembered by view. With the same views, what one run has found out serves the others.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from kschedx.api.pod import Pod
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.views import NodeView, PodView

_MOST: Final = 2048
"""Views of each kind that are kept."""


class SharedViews:
    """Makes views, or returns equal ones that it made a short time ago."""

    def __init__(self, accounting: Accounting) -> None:
        self._accounting = accounting
        self._pods: dict[tuple[str, str, str], PodView] = {}
        self.with_pod = lru_cache(_MOST)(NodeView.with_pod)
        self.without = lru_cache(_MOST)(NodeView.without)

    def of(self, pod: Pod) -> PodView:
        key = pod.metadata.name, pod.spec.node_name, pod.status.phase
        view = self._pods.get(key)
        if view is None or view.pod != pod:
            if len(self._pods) == _MOST:
                self._pods.clear()
            view = self._pods[key] = PodView.of(pod, self._accounting)
        return view
