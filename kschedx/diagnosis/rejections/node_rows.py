"""Writes the "Nodes" lines of an answer, such as "Nodes: n1 and n2 are cordoned".

An answer's first sentence names one cause. These rows add why the other usable nodes reject the
pod, and why the pod cannot go to a node that has room. They are made from the "funnel", which
groups the nodes by their main cause. Its `remaining_groups` has the nodes that no label, taint or
other permanent cause rules out, and `excluded_groups` has the rest. A group with the stage `STATE`
has cordoned, unhealthy or otherwise unavailable nodes. "Foreign" nodes are in pools that the pod is
not meant for.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import (
    MIN_FULL_PER_UNAVAILABLE,
    FunnelStage,
    RejectionGroup,
    only_nodes,
    stage_of,
    without_nodes,
)
from kschedx.diagnosis.rejections.predicates import (
    describe_free_and_needed,
    describe_rejection,
    phrased_groups,
)
from kschedx.model.api.selectors import IN
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.optional import DEVICES_ELSEWHERE
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import TooManyPods
from kschedx.rows.row import Label, Row

_MAX_ROWS: Final = 4
_MAX_NAMES: Final = 2
"""More nodes than this are counted instead of named."""


def node_rows(evidence: Evidence, covered: Collection[str] = ()) -> Iterator[Row]:
    """Yield why the nodes that the pod may use reject it, and why it cannot use one with room.

    `covered` names the nodes that the answer explains elsewhere. If it is empty, all nodes in
    `remaining_groups` count as covered, provided that they have the same kind of cause.
    """
    funnel = evidence.funnel
    usable_groups = evidence.remaining_groups
    if not usable_groups or usable_groups[0].stage.is_permanent:
        return  # no node rejects the pod, or there is none that it may use
    if not covered and _have_one_cause(usable_groups):
        covered = funnel.remaining_nodes
    nodes = {*funnel.remaining_nodes, *_unavailable_nodes(evidence)}.difference(covered)
    rows = (*rejection_rows(nodes, evidence), *_rows_on_room_out_of_reach(covered, evidence))
    yield from islice(rows, _MAX_ROWS)


def rejection_rows(nodes: Iterable[str], evidence: Evidence) -> Iterator[Row]:
    """Yield up to four rows on why these nodes reject the pod, the most common cause first.

    A row on a lack of room has the free and the needed amount.
    """
    phrased = phrased_groups(only_nodes(evidence.funnel.groups, nodes), evidence)
    phrased.sort(key=lambda group_and_text: -len(group_and_text[0].nodes))
    shown = phrased if len(phrased) <= _MAX_ROWS else phrased[: _MAX_ROWS - 1]
    for group, problem in shown:
        names = name_or_count_nodes(group.nodes, evidence)
        yield _row(f"{names} {problem}{describe_free_and_needed(group, evidence)}")
    if omitted := sum(len(group.nodes) for group, _ in phrased[len(shown) :]):
        yield _row(f"{omitted} more nodes reject it for other reasons")


def rows_beside_obstacle(nodes: Collection[str], evidence: Evidence) -> Iterator[Row]:
    """Yield the `rejection_rows` for nodes whose problem the first sentence already names briefly.

    If the only row would add nothing to that, as for a cordon, only --details shows it.
    """
    group, *_ = only_nodes(evidence.funnel.groups, nodes)
    first, *others = rejection_rows(nodes, evidence)
    adds_nothing = group.stage is FunnelStage.STATE or isinstance(group.cause, TooManyPods)
    yield first.as_detail() if adds_nothing and not others else first
    yield from others


def excluded_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield why the nodes outside `remaining_groups` reject the pod.

    Foreign nodes are left out, and so are the nodes that a pod pinned by name cannot use.
    """
    funnel = evidence.funnel
    groups = (group for group in funnel.excluded_groups if group.stage is not FunnelStage.PINNED)
    nodes = (
        node for group in groups for node in group.nodes if node not in funnel.other_pool_nodes
    )
    return rejection_rows(nodes, evidence)


def name_or_count_nodes(nodes: Sequence[str], evidence: Evidence) -> str:
    """Return "n1", "n1 and n2", "5 nodes", or "5 nodes of pool data" in a large cluster."""
    if pools := evidence.target_pools.describe_nodes(nodes):
        return f"{len(nodes)} nodes of {pools}"
    return join_few_names(nodes) if len(nodes) <= _MAX_NAMES else f"{len(nodes)} nodes"


def _row(text: str) -> Row:
    return Row(Label.NODES, text, is_from_simulation=True)


def _unavailable_nodes(evidence: Evidence) -> Collection[str]:
    """Return the cordoned or unhealthy nodes outside `remaining_groups` that the rows mention.

    If they are few compared with the usable nodes, only those count whose main cause is that they
    are unavailable. But if the answer is about unavailable nodes, all count, so that its list of
    them does not seem complete.
    """
    funnel = evidence.funnel
    are_few = len(funnel.remaining_nodes) >= MIN_FULL_PER_UNAVAILABLE * len(
        funnel.ignored_unavailable_nodes
    )
    if funnel.remaining_groups[0].stage is FunnelStage.STATE or not are_few:
        return funnel.ignored_unavailable_nodes
    return [
        node for group in funnel.groups if group.stage is FunnelStage.STATE for node in group.nodes
    ]


def _have_one_cause(groups: Sequence[RejectionGroup]) -> bool:
    """Return whether the groups have one kind of cause. All lacks of resources are of one kind."""
    return len({group.cause.code for group in groups}) == 1


def _rows_on_room_out_of_reach(covered: Collection[str], evidence: Evidence) -> Iterator[Row]:
    """Yield at most one row such as "n3 has room, but has the taint gpu:NoSchedule"."""
    funnel = evidence.funnel
    if funnel.remaining_groups[-1].stage is FunnelStage.STATE or _is_tied_to_hosts(evidence):
        return  # nobody wonders about the room on other nodes then
    nodes_with_room: list[str] = []
    for alike in evidence.attempt.grouped_traces.alike:
        causes = alike.first_trace.causes
        if all(map(_is_not_about_room, causes)) and not _hides_control_plane(causes):
            nodes_with_room.extend(alike.causes_by_node)  # its keys are the names of the nodes
    groups = only_nodes(funnel.excluded_groups, nodes_with_room)
    groups = without_nodes(groups, funnel.other_pool_nodes.union(covered))
    if groups:
        # Prefer workers to the control plane, and then the largest group.
        best = min(groups, key=lambda group: (group.is_control_plane, -len(group.nodes)))
        nodes = name_or_count_nodes(best.nodes, evidence)
        have = inflect(len(best.nodes), "has", "have")
        yield _row(f"{nodes} {have} room, but {describe_rejection(best, evidence)}")


def _is_not_about_room(cause: Cause) -> bool:
    """Return whether the cause is a label, a taint, or devices that the pod has on another node."""
    is_label_or_taint = stage_of(cause) in (FunnelStage.LABELS, FunnelStage.TAINTS)
    return is_label_or_taint or isinstance(cause, DEVICES_ELSEWHERE.if_loaded)


def _hides_control_plane(causes: Collection[Cause]) -> bool:
    """Return whether a node has the control-plane taint, and also a cause that is no taint.

    The funnel counts such a node under its labels, together with workers. A row would then suggest
    that only a label keeps the pod from the room there.
    """
    taints = [cause for cause in causes if isinstance(cause, UntoleratedTaint)]
    return len(taints) < len(causes) and any(taint.key in CONTROL_PLANE for taint in taints)


def _is_tied_to_hosts(evidence: Evidence) -> bool:
    """Return whether the pod selects its nodes by their hostname label."""
    mismatches = evidence.causes.distinct_causes(NodeAffinityMismatch)
    failed_rules = (rule for mismatch in mismatches for rule in mismatch.failed)
    return any(rule.key == HOSTNAME and rule.operator == IN for rule in failed_rules)
