"""A summary of a scheduling attempt, reduced to what a simulation needs.

An `Attempt` records for every node why the scheduler accepts or rejects a pod. A simulation of a
rollout or a drain schedules many pods, and keeps only a `Decision` for each: the chosen nodes, or a
count of the causes, such as "0 of 3 nodes: 3 insufficient cpu".
"""

from collections import Counter
from collections.abc import Iterator, Mapping

from kschedx.base.record import Record, field
from kschedx.base.words import format_count
from kschedx.replay.engine.attempt import Attempt, Preemption
from kschedx.replay.engine.causes.cause import FilterResult


class Decision(Record):
    """The outcome of one scheduling attempt, without the details for each node."""

    best_nodes: tuple[str, ...] = ()
    """Names of the highest-scoring nodes; empty if the pod fits no node."""
    rejecting_plugins: frozenset[str] = frozenset()
    """Names of the plugins that rejected the pod. Upstream: Diagnosis.UnschedulablePlugins."""
    node_count_by_cause: Mapping[str, int] = field(default_factory=dict)
    """The number of nodes that reject the pod for each cause, largest number first.

    The key is the text of the cause, such as "insufficient cpu".
    """
    node_count: int | None = 0
    """The number of nodes that were tried; None if they are assumed, and must not be counted."""
    preemption: Preemption | None = None
    unknown_reason: str = ""
    """The reason why the scheduler's decision is unknown; empty if it is known."""


def decision_of(attempt: Attempt) -> Decision:
    """Reduce a scheduling attempt to the summary that a simulation needs."""
    return Decision(
        attempt.best_nodes,
        rejecting_plugins(attempt),
        node_counts_by_cause(attempt),
        attempt.node_count,
        attempt.preemption,
        _unknown_reason(attempt),
    )


def rejecting_plugins(attempt: Attempt) -> frozenset[str]:
    """Return the names of the plugins that rejected the pod.

    Upstream: Diagnosis.UnschedulablePlugins.
    """
    # A plugin that limited the search to certain nodes has in effect rejected all other nodes.
    if attempt.prefilter_rejection is not None:
        prefilter_plugin = {attempt.prefilter_rejection.plugin} - {""}
        return frozenset({*prefilter_plugin, *attempt.narrowing_plugins})
    # The real scheduler stops at the first plugin that rejects a node.
    first_verdicts = (
        group.template_trace.reported_verdict for group in attempt.grouped_traces.alike
    )
    plugins = (verdict.plugin for verdict in first_verdicts if verdict is not None)
    return frozenset({*plugins, *attempt.narrowing_plugins})


def node_counts_by_cause(attempt: Attempt) -> dict[str, int]:
    """Count the nodes that each cause rules out, keyed by the cause's text."""
    if attempt.prefilter_rejection is not None:
        sentences = (cause.sentence() for cause in attempt.prefilter_rejection.causes)
        return dict.fromkeys(sentences, attempt.node_count)
    counts = Counter[str]()
    # The nodes of a group reject the pod in the same way, and `template_trace` stands for them all.
    for group in attempt.grouped_traces.alike:
        if first_verdict := group.template_trace.reported_verdict:
            node_count = len(group.causes_by_node)  # it has one entry for each node
            counts.update({cause.short_label(): node_count for cause in first_verdict.causes})
    return sort_by_count(counts)


def sort_by_count(counts: Mapping[str, int]) -> dict[str, int]:
    """Return `counts` sorted by descending count and then by key.

    Entries with a count of 0 or less are dropped.
    """
    counted = [(subject, count) for subject, count in counts.items() if count > 0]
    return dict(sorted(counted, key=lambda item: (-item[1], item[0])))


def format_rejection(causes: Mapping[str, int], nodes: int | None) -> str:
    """Format the causes of a failed attempt, such as "0 of 3 nodes: 3 insufficient cpu"."""
    if nodes is None:
        return ", ".join(causes)
    counts = ", ".join(f"{count} {subject}" for subject, count in causes.items())
    return f"0 of {format_count(nodes, 'node')}" + (f": {counts}" if counts else "")


def _unknown_reason(attempt: Attempt) -> str:
    """Return the reason why the result of the scheduling attempt is unknown.

    Return "" if it is known. If several filter rules could not be checked, only one is reported. It
    is the one that appears earliest in a node's filter results. Ties are broken alphabetically.
    """
    if attempt.error:
        return attempt.error
    if attempt.preemption is not None:
        return attempt.preemption.unknown_reason
    if attempt.best_nodes or attempt.outcome is not FilterResult.NOT_CHECKED:
        return ""
    _, sentence = min(_unchecked_causes(attempt), default=(0, "no rule could be decided"))
    return sentence


def _unchecked_causes(attempt: Attempt) -> Iterator[tuple[int, str]]:
    """Yield (position among its node's verdicts, text) for each rule that could not be checked."""
    for trace in attempt.traces.values():
        for position, verdict in enumerate(trace.verdicts):
            for cause in verdict.causes:
                if cause.outcome is FilterResult.NOT_CHECKED:
                    yield position, cause.sentence()
