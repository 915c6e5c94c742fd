"""The Nodes rows: why the nodes that a pod may use differ."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import (
    MIN_FULL_PER_UNAVAILABLE,
    FunnelStage,
    RejectionGroup,
    only_nodes,
    stage_of,
    without_nodes,
)
from kschedx.diagnosis.explain.rejections.funnel_rows import (
    describe_rejection,
    phrased_groups,
    shortfall,
)
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.selectors import IN
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.optional import DEVICES_ELSEWHERE
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import TooManyPods

_MAX_ROWS: Final = 4
_MAX_NAMES: Final = 2


def node_rows(evidence: Evidence, covered: Collection[str] = ()) -> Iterator[Row]:
    """Yield why the nodes that the pod may use reject it, and why it cannot use one with room.

    `covered` are the nodes that the verdict or other rows explain. By default, that is all of
    `evidence.left` if they have one kind of cause, and otherwise none.
    """
    funnel = evidence.funnel
    left = evidence.left
    if not left or left[0].stage.permanent:
        return
    if not covered and _have_one_cause(left):
        covered = funnel.remaining_nodes
    nodes = {*funnel.remaining_nodes, *_unavailable_nodes(evidence)}.difference(covered)
    rows = (*rejection_rows(nodes, evidence), *_closed_with_room(covered, evidence))
    yield from islice(rows, _MAX_ROWS)


def rejection_rows(nodes: Iterable[str], evidence: Evidence) -> Iterator[Row]:
    """Yield up to four rows on why these nodes reject the pod, the most common cause first.

    A row on a lack of room has the free and the needed amount.
    """
    found = phrased_groups(only_nodes(evidence.funnel.groups, nodes), evidence)
    found.sort(key=lambda each: -len(each[0].nodes))
    shown = found if len(found) <= _MAX_ROWS else found[: _MAX_ROWS - 1]
    for group, words in shown:
        yield _row(f"{named_or_counted(group.nodes, evidence)} {words}{shortfall(group, evidence)}")
    if rest := sum(len(group.nodes) for group, _ in found[len(shown) :]):
        yield _row(f"{rest} more nodes reject it for other reasons")


def rows_beside_obstacle(nodes: Collection[str], evidence: Evidence) -> Iterator[Row]:
    """Yield the `rejection_rows` for a verdict with their `obstacle`: a detail if that says all."""
    group, *_ = only_nodes(evidence.funnel.groups, nodes)
    first, *others = rejection_rows(nodes, evidence)
    is_plain = group.stage is FunnelStage.STATE or isinstance(group.cause, TooManyPods)
    yield first.as_detail() if is_plain and not others else first
    yield from others


def excluded_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield why the pod may not use the other nodes, but for those of foreign pools."""
    funnel = evidence.funnel
    groups = (group for group in funnel.excluded if group.stage is not FunnelStage.PINNED)
    nodes = (node for group in groups for node in group.nodes if node not in funnel.foreign)
    return rejection_rows(nodes, evidence)


def named_or_counted(nodes: Sequence[str], evidence: Evidence) -> str:
    """Return "n1", "n1 and n2", "5 nodes", or "5 nodes of pool data" in a large cluster."""
    if pools := evidence.target_pools.describe_nodes(nodes):
        return f"{len(nodes)} nodes of {pools}"
    return join_few_names(nodes) if len(nodes) <= _MAX_NAMES else f"{len(nodes)} nodes"


def _row(text: str) -> Row:
    return Row(Label.NODES, text, is_replayed=True)


def _unavailable_nodes(evidence: Evidence) -> Collection[str]:
    """Return the unavailable nodes that are not in `left`, but for a few that would not help.

    If the verdict is about unavailable nodes, all count, so that it does not seem to name all.
    """
    funnel = evidence.funnel
    are_few = len(funnel.remaining_nodes) >= MIN_FULL_PER_UNAVAILABLE * len(funnel.unavailable)
    if funnel.left[0].stage is FunnelStage.STATE or not are_few:
        return funnel.unavailable
    return [
        node for group in funnel.groups if group.stage is FunnelStage.STATE for node in group.nodes
    ]


def _have_one_cause(groups: Sequence[RejectionGroup]) -> bool:
    """Return whether one clause covers the groups. A lack of several resources counts as one."""
    return len({group.cause.code for group in groups}) == 1


def _closed_with_room(covered: Collection[str], evidence: Evidence) -> Iterator[Row]:
    """Yield one row on nodes that have room but are closed to the pod, except in foreign pools."""
    funnel = evidence.funnel
    if funnel.left[-1].stage is FunnelStage.STATE or _is_tied_to_hosts(evidence):
        return  # nobody wonders about the room on other nodes then
    with_room = (
        node
        for alike in evidence.attempt.grouped.alike
        if all(map(_only_closes, alike.example.causes))
        if not _hides_control_plane(alike.example.causes)
        for node in alike.causes
    )
    groups = without_nodes(only_nodes(funnel.excluded, with_room), funnel.foreign.union(covered))
    if groups:
        group = min(groups, key=lambda each: (each.is_control_plane, -len(each.nodes)))
        nodes = named_or_counted(group.nodes, evidence)
        have = inflect(len(group.nodes), "has", "have")
        yield _row(f"{nodes} {have} room, but {describe_rejection(group, evidence)}")


def _only_closes(cause: Cause) -> bool:
    """Return whether the cause is a label, a taint, or devices that the pod has on another node."""
    return stage_of(cause) in (FunnelStage.LABELS, FunnelStage.TAINTS) or isinstance(
        cause, DEVICES_ELSEWHERE.if_loaded
    )


def _hides_control_plane(causes: Collection[Cause]) -> bool:
    """Return whether a node of the control plane could be counted among workers with its labels."""
    taints = [each for each in causes if isinstance(each, UntoleratedTaint)]
    return len(taints) < len(causes) and any(each.key in CONTROL_PLANE for each in taints)


def _is_tied_to_hosts(evidence: Evidence) -> bool:
    failed = (
        rule for each in evidence.causes.examples(NodeAffinityMismatch) for rule in each.failed
    )
    return any(rule.key == HOSTNAME and rule.operator == IN for rule in failed)
