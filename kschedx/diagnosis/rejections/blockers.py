"""The causes that keep a pod off the nodes, grouped by cause or listed by node.

The real scheduler reports only one cause for each node. This module reports all of them. That
reveals a cause that blocks every node, even if other causes come first on some. The input is a
"trace" for each node: the results ("verdicts") of all filter plugins that did not accept the pod
there. For speed, nodes whose causes differ only in amounts are handled together, as `AlikeNodes`.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import filterfalse, islice
from typing import Any, Final, NamedTuple

from kschedx.base.record import Record, field, replace
from kschedx.base.words import format_count, join_names
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause, FilterResult
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.placement import (
    ExcludedByPreFilter,
    NodeCordoned,
    UntoleratedTaint,
)
from kschedx.replay.engine.traces import AlikeNodes, NodeTrace, PluginResult, Traces


class ReportedCause(Record):
    """One reason why a pod cannot be scheduled, in the form that reports show."""

    plugin: str
    """The scheduler plugin that reports the cause; empty if it is the scheduler itself."""
    code: str
    """The stable identifier of the kind of cause; codes never change."""
    subject: str
    """A short label for the cause; nodes with the same code and subject are grouped."""
    message: str
    outcome: FilterResult
    """Whether evictions might remove this cause ("unschedulable") or cannot ("unresolvable")."""
    facts: Mapping[str, Any] = field(default_factory=dict)
    """The numbers and names in the message. Cpu is in millicores, all else in whole units."""
    clauses: tuple[str, ...] = ()
    """The independent clauses of `message`."""

    @classmethod
    def of(cls, plugin: str, cause: Cause) -> ReportedCause:
        clauses = cause.clauses()
        message = "; ".join(clauses)
        facts = cause.facts()
        return cls(plugin, cause.code, cause.short_label(), message, cause.outcome, facts, clauses)


def causes_of(verdicts: Iterable[PluginResult]) -> tuple[ReportedCause, ...]:
    """Return the causes of all verdicts as reports show them, in plugin order."""
    return tuple(ReportedCause.of(v.plugin, cause) for v in verdicts for cause in v.causes)


class Detail(Record):
    """A text with details on why the pod is rejected, and the nodes to which it applies."""

    text: str
    """Details on why these nodes reject the pod; empty if the cause's `short_label` says all."""
    nodes: tuple[str, ...]


class Blocker(Record):
    """One cause and the nodes that it blocks. A node is listed under each of its causes."""

    subject: str
    nodes: tuple[str, ...]
    """Names of the nodes that this cause blocks, in the cluster's node order."""
    alone: tuple[str, ...]
    """Names of the nodes that are blocked by this cause and no other."""
    evictable: tuple[str, ...]
    """Names of the blocked nodes where evicting pods might let the pod fit."""
    checked: bool
    """Whether kschedx could check the rule behind this cause on at least one of the nodes."""
    nearest: str
    """The blocked node that comes closest to fitting, preferably one without another cause."""
    cause: ReportedCause
    """The cause as it occurs on the node that is closest to fitting."""
    short_by: int | None
    """The amount that is missing on the node where the pod comes closest to fitting.

    Amounts of cpu are in millicores, and other amounts are in whole units. None if the cause has no
    amount, such as a taint.
    """
    details: tuple[Detail, ...]
    """The blocked nodes, grouped by the details of the cause.

    The largest group comes first. If the cause is a lack of devices, the group that is closest to
    fitting comes first instead. The list is empty if the cause has a `missing_amount`, such as
    insufficient cpu. Such a cause is shown only for the node that lacks the least.
    """

    def lines(self, max_lines: int = 3) -> list[str]:
        """Return the lines that describe this cause in detail.

        There is one line for each group of nodes, up to `max_lines`. If the nodes are not grouped,
        one line describes the node that is closest to fitting.
        """
        if not self.details:
            closest = "closest " if len(self.nodes) > 1 else ""
            return [f"{closest}{self.nearest}: {self.cause.message}"]
        lines = []
        for detail in self.details[:max_lines]:
            nodes = join_names(detail.nodes)
            lines.append(f"{nodes}: {detail.text}" if detail.text else nodes)
        if omitted := sum(len(detail.nodes) for detail in self.details[max_lines:]):
            lines.append(f"and {format_count(omitted, 'more node')}")
        return lines


class Combination(Record):
    """A group of nodes that are all blocked by the same combination of several causes."""

    subjects: tuple[str, ...]
    """The short labels of the causes, in plugin order."""
    nodes: tuple[str, ...]


def is_cordon_taint(cause: Cause) -> bool:
    """Return whether the cause is the untolerated taint that every cordoned node has."""
    return isinstance(cause, UntoleratedTaint) and cause.key == UNSCHEDULABLE.key


def is_cordon(cause: Cause) -> bool:
    """Return whether the cause is a cordon or its taint."""
    return isinstance(cause, NodeCordoned) or is_cordon_taint(cause)


def traces_of_all_nodes(
    traces: Mapping[str, NodeTrace], narrowed_by: tuple[str, ...], node_names: Iterable[str]
) -> Iterator[NodeTrace]:
    """Yield a filter result for each node in `node_names`.

    The results come from `traces`. A node that is missing there is reported as excluded by the
    PreFilter plugins in `narrowed_by`.
    """
    excluded = (PluginResult("", (ExcludedByPreFilter(narrowed_by),)),)
    for name in node_names:
        trace = traces.get(name)
        yield NodeTrace(name, excluded) if trace is None else trace


_MAX_VALUES: Final = 3
"""The maximum number of similar causes that a table shows in separate rows.

An example is taints with the same key but different values. If there are more, they are merged into
one row.
"""
_Key = tuple[str, str]
"""The key by which causes are grouped: their code and subject."""


class _ClosestNode(NamedTuple):
    """The node of a group that comes closest to fitting, with the cause as it occurs there."""

    position: int
    """The node's position in the cluster's node order."""
    name: str
    cause: Cause


class _Rejection(Record):
    """One cause that rejects the pod on a group of nodes."""

    nodes: AlikeNodes
    plugin: str
    cause: Cause
    """The cause on the first of the nodes."""
    alone: bool
    """Whether this is the only cause that blocks the nodes."""
    evictable: bool
    """Whether evicting pods could resolve every cause on the nodes."""

    def closest(self) -> _ClosestNode:
        """Return the node that lacks the least. Of several such nodes, return the first."""
        group = self.nodes
        if self.cause.grouping_key() is self.cause:  # the cause has no amounts that differ by node
            return _ClosestNode(group.positions[0], group.first_trace.node, self.cause)
        cause_by_node = group.cause_at(group.first_trace.causes.index(self.cause))
        missing = [cause.missing_amount() or 0 for cause in cause_by_node.values()]
        index = missing.index(min(missing))
        name, cause = next(islice(cause_by_node.items(), index, None))
        return _ClosestNode(group.positions[index], name, cause)


def blockers(
    results: Mapping[str, NodeTrace],
) -> tuple[tuple[Blocker, ...], tuple[Combination, ...]]:
    """Group the nodes by the causes that keep the pod off them.

    Return the groups for single causes, and the groups for combinations of several causes. Runs in
    O(nodes).

    Causes that block every node come first. The others are ordered by how many nodes they block on
    their own. Rules that could not be checked come last, followed by the nodes that the scheduler
    skips.
    """
    rejections: dict[_Key, list[_Rejection]] = {}
    groups_by_combination: dict[tuple[_Key, ...], list[AlikeNodes]] = {}
    traces = Traces.of(results)
    causes_by_group = [_plugins_and_causes(group.first_trace) for group in traces.alike]
    merged = _merged_subjects(causes_by_group)
    for group, group_causes in zip(traces.alike, causes_by_group, strict=True):
        causes = [(_grouping_key(cause, merged), plugin, cause) for plugin, cause in group_causes]
        # A rule that could not be checked does not make a certain cause less important. So
        # such rules count only on a node that has no certain cause.
        certain = [
            (key, plugin, cause)
            for key, plugin, cause in causes
            if cause.outcome is not NOT_CHECKED
        ]
        deciding_keys = tuple(dict.fromkeys(key for key, _, _ in certain or causes))
        if len(deciding_keys) > 1:
            groups_by_combination.setdefault(deciding_keys, []).append(group)
        # UNSCHEDULABLE is the outcome of a cause that evictions might remove.
        is_evictable = {cause.outcome for _, _, cause in certain} == {FilterResult.UNSCHEDULABLE}
        for key, plugin, cause in causes:
            is_only_cause = deciding_keys == (key,)
            rejection = _Rejection(group, plugin, cause, is_only_cause, is_evictable)
            rejections.setdefault(key, []).append(rejection)

    combinations = [
        Combination(tuple(subject for _, subject in keys), traces.nodes_in(groups))
        for keys, groups in groups_by_combination.items()
    ]
    combinations.sort(key=lambda c: (-len(c.nodes), len(c.subjects), c.subjects))
    grouped = [
        _make_blocker(subject, same_cause, traces)
        for (_, subject), same_cause in rejections.items()
    ]
    grouped.sort(key=lambda blocker: _importance(blocker, len(traces)))
    return tuple(grouped), tuple(combinations)


def blockers_of_all_nodes(
    traces: Mapping[str, NodeTrace], narrowed_by: tuple[str, ...], node_names: Iterable[str]
) -> tuple[tuple[Blocker, ...], tuple[Combination, ...]]:
    """Group all nodes by the causes that keep the pod off them.

    This includes the nodes that the PreFilter plugins in `narrowed_by` excluded. To save time, it
    processes only one of them.
    """
    excluded = tuple(filterfalse(traces.keys().__contains__, node_names))
    if not excluded:
        return blockers(traces)
    with_one_excluded = traces_of_all_nodes(traces, narrowed_by, [*traces, excluded[0]])
    grouped, combinations = blockers({trace.node: trace for trace in with_one_excluded})
    # The blocker of the excluded node always comes last. Extend it to all excluded nodes.
    last = replace(grouped[-1], nodes=excluded, alone=excluded, details=(Detail("", excluded),))
    return (*grouped[:-1], last), combinations


def _merged_subjects(by_node: Iterable[Iterable[tuple[str, Cause]]]) -> Mapping[_Key, str]:
    """Return shared labels for similar causes, so that a table shows them in one row.

    An example is many taints that have the same key but different values. The result maps the code
    and label of each such cause to the shared label.
    """
    subjects: dict[_Key, set[str]] = {}
    for causes in by_node:
        for _, cause in causes:
            if type(cause).generic_label is Cause.generic_label:
                continue  # this type of cause has no value that a shared label could leave out
            subjects.setdefault((cause.code, cause.generic_label()), set()).add(cause.short_label())
    shared_labels = {}
    for (code, generic_subject), similar in subjects.items():
        if len(similar) > _MAX_VALUES:
            for subject in similar:
                shared_labels[code, subject] = f"{generic_subject} ({len(similar)} values)"
    return shared_labels


def _grouping_key(cause: Cause, merged: Mapping[_Key, str]) -> _Key:
    """Return the cause's code and subject, or its shared label if `merged` has one for it."""
    key = cause.code, cause.short_label()
    return (cause.code, merged[key]) if key in merged else key


def _plugins_and_causes(trace: NodeTrace) -> list[tuple[str, Cause]]:
    """Return (plugin, cause) for each cause that rejects the pod on the node.

    On a cordoned node, the "unschedulable" taint is left out, because it only repeats the cordon.
    """
    pairs = [(verdict.plugin, cause) for verdict in trace.verdicts for cause in verdict.causes]
    if len(pairs) > 1 and NodeCordoned in map(type, trace.causes):
        return [(plugin, cause) for plugin, cause in pairs if not is_cordon_taint(cause)]
    return pairs


def _make_blocker(subject: str, rejections: Sequence[_Rejection], traces: Traces) -> Blocker:
    """Sum up the rejections for one cause on all groups of nodes."""

    def nodes_of(chosen: Iterable[_Rejection]) -> tuple[str, ...]:
        return traces.nodes_in(rejection.nodes for rejection in chosen)

    def closeness(candidate: tuple[_Rejection, _ClosestNode]) -> tuple[object, ...]:
        _, node = candidate
        return node.cause.missing_amount() or 0, _device_distance(node.cause), node.position

    sole_causes = [rejection for rejection in rejections if rejection.alone]
    candidates = ((rejection, rejection.closest()) for rejection in sole_causes or rejections)
    nearest_rejection, nearest = min(candidates, key=closeness)
    return Blocker(
        subject=subject,
        nodes=nodes_of(rejections),
        alone=nodes_of(sole_causes),
        evictable=nodes_of(rejection for rejection in rejections if rejection.evictable),
        checked=any(rejection.cause.outcome is not NOT_CHECKED for rejection in rejections),
        nearest=nearest.name,
        cause=ReportedCause.of(nearest_rejection.plugin, nearest.cause),
        short_by=nearest.cause.missing_amount(),
        details=_group_by_detail(rejections, traces),
    )


def _group_by_detail(rejections: Iterable[_Rejection], traces: Traces) -> tuple[Detail, ...]:
    """Return the value of `Blocker.details` for the rejections of one cause."""
    groups_by_detail: dict[tuple[tuple[int, ...], str], list[AlikeNodes]] = {}
    for rejection in rejections:
        if rejection.cause.missing_amount() is None:
            key = _device_distance(rejection.cause), rejection.cause.detail()
            groups_by_detail.setdefault(key, []).append(rejection.nodes)

    def order(entry: tuple[tuple[int, ...], Detail]) -> tuple[object, ...]:
        distance, detail = entry
        return distance, -len(detail.nodes), detail.text

    entries = [
        (distance, Detail(text, traces.nodes_in(groups)))
        for (distance, text), groups in groups_by_detail.items()
    ]
    return tuple(detail for _, detail in sorted(entries, key=order))


def _device_distance(cause: Cause) -> tuple[int, ...]:
    """Return a sort key for how close a node is to having the devices that the pod needs."""
    return cause.shortage_sort_key() if isinstance(cause, TOO_FEW_DEVICES.if_loaded) else ()


def _importance(blocker: Blocker, node_count: int) -> tuple[bool, bool, bool, int, int, str, str]:
    """Return a sort key that puts the most important blocker first."""
    return (
        blocker.cause.code == ExcludedByPreFilter.code,
        not blocker.checked,
        len(blocker.nodes) < node_count,
        -len(blocker.alone),
        -len(blocker.nodes),
        blocker.cause.code,
        blocker.subject,
    )


def unchecked_nodes(attempt: Attempt) -> tuple[str, ...]:
    """Return the nodes whose result is unknown because a rule could not be checked."""
    return attempt.grouped_traces.nodes_with_outcome(NOT_CHECKED)


def unchecked_causes(attempt: Attempt) -> tuple[ReportedCause, ...]:
    """Return the reasons why kschedx could not check some nodes, without duplicates."""
    causes: dict[_Key, ReportedCause] = {}
    for name in unchecked_nodes(attempt):
        for cause in causes_of(attempt.traces[name].verdicts):
            if cause.outcome is NOT_CHECKED:
                causes.setdefault((cause.code, cause.subject), cause)
    return tuple(causes.values())
