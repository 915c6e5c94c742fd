"""Blockers: what keeps a pod off the nodes, grouped by cause or node by node.

The scheduler reports one cause for each node. Here a node counts for every cause that it has, so
that a cause which affects all nodes is visible as such.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.api.node import UNSCHEDULABLE
from kschedx.api.published import Facts, Hidden, NodeNames
from kschedx.api.record import Record, field, replace
from kschedx.api.words import counted, listed
from kschedx.cluster.views import ClusterView, PodView
from kschedx.engine.attempt import Attempt, NodeScore
from kschedx.engine.causes.cause import NOT_CHECKED, Cause, Outcome
from kschedx.engine.causes.devices import TooFewDevices
from kschedx.engine.causes.placement import NodeCordoned, NodesNotSatisfying, UntoleratedTaint
from kschedx.engine.verdict import NodeTrace, Verdict
from kschedx.explain.room import NodeRoom, room


class ReportedCause(Record):
    """One cause as reports show it."""

    plugin: str
    """The scheduler's plugin; empty for the scheduler itself."""
    code: str
    """The kind of cause. Codes never change."""
    subject: str
    """Nodes with the same code and subject have the same cause."""
    message: str
    outcome: Outcome
    """ "unschedulable": evicting pods may help. "unresolvable": it does not."""
    facts: Facts = field(default_factory=dict)
    """The numbers and names in the message; cpu in milli, all else in whole units."""

    @classmethod
    def of(cls, plugin: str, cause: Cause) -> ReportedCause:
        return cls(
            plugin, cause.code, cause.subject(), cause.sentence(), cause.outcome, cause.facts()
        )


def causes_of(verdicts: Iterable[Verdict]) -> tuple[ReportedCause, ...]:
    """All causes, in plugin order."""
    return tuple(ReportedCause.of(v.plugin, cause) for v in verdicts for cause in v.causes)


class Detail(Record):
    """What differs between the nodes of one blocker."""

    text: str
    """Empty if the subject says it all."""
    nodes: tuple[str, ...]


class Blocker(Record):
    """One cause and the nodes that it blocks. A node is listed under each of its causes."""

    subject: str
    nodes: NodeNames
    """In the cluster's order."""
    alone: NodeNames
    """Nodes that only this cause blocks."""
    evictable: NodeNames
    """Nodes where evicting pods could resolve all causes."""
    checked: bool
    """False: the rule could not be checked on any of the nodes."""
    nearest: str
    """The node where least is missing, preferably one that only this cause blocks."""
    cause: ReportedCause
    """On the nearest node."""
    short_by: int | None
    """What is missing there, in the unit of the cause's facts; null if it is not an amount."""
    details: Hidden[tuple[Detail, ...]]
    """Most nodes first, for devices the closest; none for an amount, where the nearest node says enough."""
    merged_values: Hidden[int] = 0
    """Number of values, if the blocker merges causes that differ only in a value; else 0."""

    def lines(self, most: int = 3) -> list[str]:
        """What is missing on the nearest node, or what the nodes have instead."""
        if not self.details:
            closest = "closest " if len(self.nodes) > 1 else ""
            return [f"{closest}{self.nearest}: {self.cause.message}"]
        lines = [
            f"{listed(detail.nodes)}: {detail.text}" if detail.text else listed(detail.nodes)
            for detail in self.details[:most]
        ]
        rest = sum(len(detail.nodes) for detail in self.details[most:])
        return [*lines, f"and {counted(rest, 'more node')}"] if rest else lines


class Combination(Record):
    """Nodes that the same several causes block at once."""

    subjects: tuple[str, ...]
    """In plugin order."""
    nodes: NodeNames


class NodeResult(Record):
    """One node, and everything that keeps the pod off it."""

    node: str
    fits: bool
    causes: tuple[ReportedCause, ...] = ()
    score: int | None = None
    """The weighted total; null if the scheduler does not score the node."""
    room: tuple[NodeRoom, ...] = ()


def is_cordon_taint(cause: Cause) -> bool:
    """Whether it is the taint that every cordoned node has."""
    return isinstance(cause, UntoleratedTaint) and cause.key == UNSCHEDULABLE.key


def traces_of_all(
    traces: Mapping[str, NodeTrace], narrowed_by: tuple[str, ...], node_names: Iterable[str]
) -> Iterator[NodeTrace]:
    """A trace for every node of the cluster, including those that PreFilter plugins excluded."""
    excluded = (Verdict("", (NodesNotSatisfying(narrowed_by),)),)
    for name in node_names:
        trace = traces.get(name)
        yield NodeTrace(name, excluded) if trace is None else trace


_MOST_VALUES: Final = 3
"""Causes that differ in one value alone get a row each, up to so many."""
_Key = tuple[str, str]
"""Code and subject of a cause."""


class _Rejection(Record):
    """One cause on one node."""

    node: str
    plugin: str
    cause: Cause
    alone: bool
    """Nothing else blocks the node."""
    evictable: bool
    """Evicting pods could remove every cause on the node."""


def blockers(traces: Iterable[NodeTrace]) -> tuple[tuple[Blocker, ...], tuple[Combination, ...]]:
    """All causes, the most important first, and the nodes that have several. O(nodes).

    Causes that block every node come first, then those that alone block the most nodes. Rules that
    could not be checked and nodes that the scheduler does not check come last.
    """
    rejections: dict[_Key, list[_Rejection]] = {}
    combined: dict[tuple[_Key, ...], list[str]] = {}
    traces = list(traces)
    by_node = [list(_causes(trace)) for trace in traces]
    folded = _folded(by_node)
    for trace, own in zip(traces, by_node, strict=True):
        causes = [(_key(cause, folded), plugin, cause) for plugin, cause in own]
        # A rule that could not be checked does not make a certain cause less important.
        certain = [item for item in causes if item[2].outcome is not NOT_CHECKED]
        keys = tuple(dict.fromkeys(key for key, _, _ in certain or causes))
        if len(keys) > 1:
            combined.setdefault(keys, []).append(trace.node)
        evictable = bool(certain) and all(c.outcome is Outcome.UNSCHEDULABLE for _, _, c in certain)
        for key, plugin, cause in causes:
            rejection = _Rejection(trace.node, plugin, cause, keys == (key,), evictable)
            rejections.setdefault(key, []).append(rejection)
    combinations = [
        Combination(tuple(subject for _, subject in keys), tuple(nodes))
        for keys, nodes in combined.items()
    ]
    combinations.sort(key=lambda c: (-len(c.nodes), len(c.subjects), c.subjects))
    grouped = [_blocker(subject, group) for (_, subject), group in rejections.items()]
    grouped.sort(key=lambda blocker: _importance(blocker, len(traces)))
    return tuple(grouped), tuple(combinations)


def blockers_of_all(
    traces: Mapping[str, NodeTrace], narrowed_by: tuple[str, ...], node_names: Iterable[str]
) -> tuple[tuple[Blocker, ...], tuple[Combination, ...]]:
    """The `blockers` of `traces_of_all`. One node stands for all excluded ones, which is faster."""
    excluded = tuple([name for name in node_names if name not in traces])
    grouped, combinations = blockers(traces_of_all(traces, narrowed_by, [*traces, *excluded[:1]]))
    if excluded:
        last = replace(grouped[-1], nodes=excluded, alone=excluded, details=(Detail("", excluded),))
        grouped = (*grouped[:-1], last)
    return grouped, combinations


def _folded(by_node: Iterable[Iterable[tuple[str, Cause]]]) -> Mapping[_Key, str]:
    """One subject for causes that differ in nothing but a value, if there are many of them."""
    subjects: dict[_Key, set[str]] = {}
    for causes in by_node:
        for _, cause in causes:
            if type(cause).alike is Cause.alike:
                continue  # it has no such value
            subjects.setdefault((cause.code, cause.alike()), set()).add(cause.subject())
    return {
        (code, subject): f"{alike} ({len(values)} values)"
        for (code, alike), values in subjects.items()
        if len(values) > _MOST_VALUES
        for subject in values
    }


def _key(cause: Cause, folded: Mapping[_Key, str]) -> _Key:
    key = cause.code, cause.subject()
    return (cause.code, folded[key]) if key in folded else key


def _causes(trace: NodeTrace) -> Iterator[tuple[str, Cause]]:
    """Each cause with its plugin, without the taint that only repeats that the node is cordoned."""
    cordoned = NodeCordoned in map(type, trace.causes)
    for verdict in trace.verdicts:
        for cause in verdict.causes:
            if not (cordoned and is_cordon_taint(cause)):
                yield verdict.plugin, cause


def _blocker(subject: str, rejections: Sequence[_Rejection]) -> Blocker:
    nearest = min(
        rejections, key=lambda r: (not r.alone, r.cause.short_by() or 0, _distance(r.cause))
    )
    details: dict[tuple[tuple[int, ...], str], dict[str, None]] = {}
    for rejection in rejections:
        if rejection.cause.short_by() is None:
            key = _distance(rejection.cause), rejection.cause.detail()
            details.setdefault(key, {})[rejection.node] = None
    merged = subject != nearest.cause.subject()
    return Blocker(
        subject=subject,
        nodes=tuple(dict.fromkeys(r.node for r in rejections)),
        alone=tuple(dict.fromkeys(r.node for r in rejections if r.alone)),
        evictable=tuple(dict.fromkeys(r.node for r in rejections if r.evictable)),
        checked=any(r.cause.outcome is not NOT_CHECKED for r in rejections),
        nearest=nearest.node,
        cause=ReportedCause.of(nearest.plugin, nearest.cause),
        short_by=nearest.cause.short_by(),
        details=tuple(
            Detail(text, tuple(nodes))
            for (_, text), nodes in sorted(
                details.items(), key=lambda item: (item[0][0], -len(item[1]), item[0][1])
            )
        ),
        merged_values=len({r.cause.subject() for r in rejections}) if merged else 0,
    )


def _distance(cause: Cause) -> tuple[int, ...]:
    """How far a node is from having enough devices; of other causes nothing."""
    return cause.distance() if isinstance(cause, TooFewDevices) else ()


def _importance(blocker: Blocker, node_count: int) -> tuple[bool, bool, bool, int, int, str, str]:
    """A sort key: the smallest is the most important."""
    return (
        blocker.cause.code == NodesNotSatisfying.code,
        not blocker.checked,
        len(blocker.nodes) < node_count,
        -len(blocker.alone),
        -len(blocker.nodes),
        blocker.cause.code,
        blocker.subject,
    )


def node_results(
    traces: Iterable[NodeTrace], scores: Mapping[str, NodeScore], pod: PodView, cluster: ClusterView
) -> tuple[NodeResult, ...]:
    """Nodes that fit come first, the best score first; then those with the fewest causes."""
    rows = []
    for trace in traces:
        causes, score = causes_of(trace.verdicts), scores.get(trace.node)
        total = score.total if score else None
        there = room(pod, cluster.nodes[trace.node], cluster)
        rows.append(NodeResult(trace.node, not causes, causes, total, there))
    rows.sort(key=lambda row: (len(row.causes), -(row.score or 0)))
    return tuple(rows)


def unchecked_nodes(attempt: Attempt) -> tuple[str, ...]:
    """Nodes that may or may not fit because some rule could not be checked, in cluster order."""
    return tuple(n for n, outcome in attempt.outcomes.items() if outcome is NOT_CHECKED)


def unchecked_causes(attempt: Attempt) -> tuple[ReportedCause, ...]:
    """The rules that could not be checked on those nodes, each once."""
    causes: dict[_Key, ReportedCause] = {}
    for name in unchecked_nodes(attempt):
        for cause in causes_of(attempt.traces[name].verdicts):
            if cause.outcome is NOT_CHECKED:
                causes.setdefault((cause.code, cause.subject), cause)
    return tuple(causes.values())
