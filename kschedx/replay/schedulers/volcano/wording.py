"""Volcano's exact messages in conditions: for each cause, and for a task on all nodes.

Upstream: pkg/scheduler/api/unschedule_info.go, job_info.go (v1.15).
Differences: none.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import Self

from kschedx.base.record import Record, field
from kschedx.replay.engine.causes.room import TooManyPods
from kschedx.replay.engine.traces import NodeTrace, PluginResult
from kschedx.replay.schedulers.kube.wording import texts_of
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES


def _texts(verdict: PluginResult) -> list[str]:
    if any(isinstance(cause, TooManyPods) for cause in verdict.causes):
        return ["node(s) pod number exceeded"]
    return texts_of(verdict, KUBERNETES)


class ReasonCache:
    """A cache of Volcano's messages by node trace. Tasks that fail alike share their traces."""

    def __init__(self) -> None:
        self._texts: dict[int, list[str]] = {}
        self._traces: list[NodeTrace] = []
        """The cached traces, which are kept so that Python cannot reuse their ids."""

    def count(self, traces: Collection[NodeTrace]) -> Counter[str]:
        texts = self._texts
        new = [trace for trace in traces if id(trace) not in texts]
        self._traces += new
        for trace in new:
            texts[id(trace)] = [text for verdict in trace.verdicts for text in _texts(verdict)]
        return Counter([text for trace in traces for text in texts[id(trace)]])


class FitErrors(Record):
    """The reasons why one task fits no node."""

    traces: Mapping[str, NodeTrace] = field(default_factory=dict)
    head: str = ""
    """Text that replaces "0/N nodes are unavailable" at the start of the message."""

    every: str = ""
    """The message for a task that is rejected on all nodes for the same reason; otherwise empty."""

    @classmethod
    def everywhere(cls, nodes: Iterable[str], verdict: PluginResult) -> Self:
        """Create the errors for a task that is rejected before any node is evaluated."""
        texts = ", ".join(texts_of(verdict, KUBERNETES))
        message = f"plugin {verdict.plugin} pre-predicates failed {texts}"
        return cls({name: NodeTrace(name, (verdict,)) for name in nodes}, every=message)

    def text(self, cache: ReasonCache | None = None) -> str:
        cache = cache or ReasonCache()
        head = self.head or f"0/{len(self.traces)} nodes are unavailable"
        if not self.traces:
            return head
        counts = {self.every: len(self.traces)} if self.every else cache.count(self.traces.values())
        return f"{head}: {', '.join(sorted(f'{n} {text}' for text, n in counts.items()))}."
