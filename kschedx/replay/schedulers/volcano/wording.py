"""Volcano's exact message for a task (a pod) that fits no node.

An example is "0/3 nodes are unavailable: 3 Insufficient cpu.". kschedx records the rejections on
each node as a `NodeTrace`, which has one "verdict" for each rejecting plugin. This module turns
them into Volcano's texts, and counts the nodes for each text.

Upstream: pkg/scheduler/api/unschedule_info.go, job_info.go (v1.15).
Differences: none.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import Self

from kschedx.base.record import Record, field
from kschedx.replay.engine.causes.room import TooManyPods
from kschedx.replay.engine.traces import NodeTrace, PluginResult
from kschedx.replay.schedulers.kube.wording import scheduler_messages
from kschedx.replay.schedulers.volcano.configuration import KUBERNETES_RELEASE


def _messages_of(verdict: PluginResult) -> list[str]:
    """Return the verdict's messages. All but that for the pod limit are kube-scheduler's."""
    if any(isinstance(cause, TooManyPods) for cause in verdict.causes):
        return ["node(s) pod number exceeded"]
    return scheduler_messages(verdict, KUBERNETES_RELEASE)


class ReasonCache:
    """A cache of Volcano's messages by node trace. Tasks that fail alike share their traces."""

    def __init__(self) -> None:
        self._texts_by_id: dict[int, list[str]] = {}
        """The messages of each trace, by the trace's `id()`."""
        self._traces: list[NodeTrace] = []
        """The cached traces, which are kept so that Python cannot reuse their ids."""

    def count(self, traces: Collection[NodeTrace]) -> Counter[str]:
        """Return how often each message occurs in these traces."""
        texts = self._texts_by_id
        uncached = [trace for trace in traces if id(trace) not in texts]
        self._traces += uncached
        for trace in uncached:
            texts[id(trace)] = [
                text for verdict in trace.verdicts for text in _messages_of(verdict)
            ]
        return Counter([text for trace in traces for text in texts[id(trace)]])


class FitErrors(Record):
    """The reasons why one task fits no node."""

    traces: Mapping[str, NodeTrace] = field(default_factory=dict)
    """The rejections on each node, by node name."""
    custom_prefix: str = ""
    """Text that replaces "0/N nodes are unavailable" at the start of the message."""
    common_reason: str = ""
    """The message for a task that is rejected on all nodes for the same reason; otherwise empty."""

    @classmethod
    def on_all_nodes(cls, nodes: Iterable[str], verdict: PluginResult) -> Self:
        """Create the errors for a task that is rejected before any node is evaluated."""
        texts = ", ".join(scheduler_messages(verdict, KUBERNETES_RELEASE))
        message = f"plugin {verdict.plugin} pre-predicates failed {texts}"
        return cls({name: NodeTrace(name, (verdict,)) for name in nodes}, common_reason=message)

    def text(self, cache: ReasonCache | None = None) -> str:
        """Return the whole message, with the number of nodes for each reason."""
        cache = cache or ReasonCache()
        prefix = self.custom_prefix or f"0/{len(self.traces)} nodes are unavailable"
        if not self.traces:
            return prefix
        counts = (
            {self.common_reason: len(self.traces)}
            if self.common_reason
            else cache.count(self.traces.values())
        )
        # As upstream, these are sorted as strings, so "10 ..." comes before "2 ...".
        reasons = sorted(f"{count} {reason}" for reason, count in counts.items())
        return f"{prefix}: {', '.join(reasons)}."
