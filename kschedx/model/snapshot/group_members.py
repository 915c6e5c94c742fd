"""Works out which nodes belong to which node group of Cluster Autoscaler.

To say whether a group can add a node for a pod, kschedx must know what the group's nodes look like.
The autoscaler's status names the groups, but not their nodes. So `group_members` matches nodes to
groups by the names of their machines, then by the provider's *group label*, such as
`eks.amazonaws.com/nodegroup`, and last by their number.
"""

import re
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.node import Node
from kschedx.model.ecosystem import node_groups
from kschedx.model.ecosystem.karpenter import ZONE

_DECIDING_LABELS: Final = (
    node_groups.NODE_GROUP_LABEL,
    ZONE,
    *node_groups.GROUP_LABELS,
    *node_groups.NAME_LABELS,
    *node_groups.UNMANAGED_NODE_LABELS,
)
"""All labels that affect the group to which a node is assigned."""


class GroupMembers(Record):
    """A node group and its nodes."""

    name: str
    """Name of the group as users know it, usually the value of its node label."""
    nodes: tuple[Node, ...]
    statuses: tuple[NodeGroupStatus, ...] = ()
    """The node group's entries in Cluster Autoscaler's status; empty if it is not listed.

    There are several entries if kschedx cannot tell their nodes apart and treats them as one group.
    """
    zone: str = ""
    """The zone of this node group, or empty if it is not a per-zone group.

    Some cloud providers split a node pool into one group for each zone.
    """


def group_members(
    nodes: Iterable[Node],
    statuses: Sequence[NodeGroupStatus],
    count_of: Callable[[Node], int] = lambda _: 1,
) -> list[GroupMembers]:
    """Return the node groups with their nodes. Each node belongs to at most one group.

    The groups come from Cluster Autoscaler's `statuses` and from the nodes' group labels.
    A node may stand for `count_of(node)` nodes that have the same `membership_key`.
    """
    # Each step below removes the nodes that it assigns from `unassigned`.
    unassigned = {node.name: node for node in sorted(nodes, key=lambda node: node.name)}
    names = {status.name for status in statuses}
    # kschedx itself marks redacted and simulated nodes with the name of their group.
    marked = _take(
        unassigned,
        [
            node
            for node in unassigned.values()
            if node.labels.get(node_groups.NODE_GROUP_LABEL) in names
        ],
    )
    groups = list(_match_by_machine_name(unassigned, statuses))
    matched_names = {group.statuses[0].name for group in groups}
    unmatched = [status for status in statuses if status.name not in matched_names]
    groups += _match_by_label(unassigned, unmatched)
    groups = _match_by_size(groups, unassigned, marked, count_of)
    groups = [_complete_group(group, unassigned, marked) for group in groups]
    groups = [group if group.nodes else _with_pool_name(group, groups) for group in groups]
    # The remaining nodes with a group label form groups that the autoscaler does not list.
    for label in sorted({group_label(node) for node in unassigned.values()} - {""}):
        members = tuple(node for node in unassigned.values() if group_label(node) == label)
        groups.append(GroupMembers(_group_name(members[0]), members))
    return sorted(groups, key=lambda group: (group.name, group.zone))


def membership_key(node: Node, groups: tuple[str, ...]) -> Hashable:
    """Return a key that is equal for nodes which `group_members` cannot tell apart.

    `groups` are the names of the node groups in the autoscaler's status.
    """
    labels = tuple(map(node.labels.get, _DECIDING_LABELS))
    # Only a real node has a uid, and `_match_by_size` tells it from a simulated one.
    return labels, bool(node.metadata.uid), _group_of_machine(node, groups)


def with_group_label(node: Node, status: NodeGroupStatus) -> Node:
    """Return the node with a label that names its node group.

    The group can then be found even if the node's name changes.
    """
    return node.with_label(node_groups.NODE_GROUP_LABEL, status.name)


def group_label(node: Node) -> str:
    """Return the node's group name from its labels, or "" if it has none."""
    labels = node.labels
    return next(map(labels.__getitem__, filter(labels.__contains__, node_groups.GROUP_LABELS)), "")


def _group_name(node: Node) -> str:
    """Return the name that users know a node's group by, even if its group label holds an ID."""
    return next(filter(None, map(node.labels.get, node_groups.NAME_LABELS)), group_label(node))


def may_have_label(status: NodeGroupStatus, value: str) -> bool:
    """Return whether a group's nodes may have `value` as their group label, judging by its name."""
    parts, _ = _parse_group_name(status.name)
    return _label_for_group(status.name, parts, [value]) == value


def group_creator(nodes: Collection[Node]) -> str:
    """Return the name of the cloud feature that creates node groups, such as "GKE Autopilot".

    The feature is detected from the names and labels of the nodes. Return "" if none is detected.
    """
    pools = {node.labels.get(node_groups.GKE_POOL, "") for node in nodes}
    for creator in node_groups.GROUP_CREATORS:
        if any(node.name.startswith(creator.node_prefixes) for node in nodes):
            return creator.name
        if any(pool.startswith(creator.pool_prefixes) for pool in pools):
            return creator.name
    # In a redacted snapshot, the names reveal nothing, so kschedx has added a label instead.
    return "the provider" if any(node_groups.CREATOR_LABEL in node.labels for node in nodes) else ""


def _parse_group_name(name: str) -> tuple[dict[str, str], str]:
    """Parse a node group's name by the providers' formats, and return (parts, pattern).

    `parts` may have the keys "label", "prefix", "zone" and "shortened" (see `NameForm`), and is
    empty for an unknown format. `pattern` matches what follows the prefix in the names of the
    group's machines.
    """
    for form in node_groups.NAME_FORMS:
        if match := form.pattern.fullmatch(name):
            return match.groupdict(), form.suffix
    return {}, ""


def _match_by_machine_name(
    unassigned: dict[str, Node], statuses: Sequence[NodeGroupStatus]
) -> Iterator[GroupMembers]:
    """Yield the node groups whose nodes can be recognised by the prefix of their machine names.

    `unassigned` holds the nodes that have no group yet. Matched nodes are removed from it.
    """
    names = tuple(status.name for status in statuses)
    nodes_by_group = dict[int, list[Node]]()
    for node in unassigned.values():
        if (index := _group_of_machine(node, names)) is not None:
            nodes_by_group.setdefault(index, []).append(node)
    for index, prefix, _ in _machine_name_patterns(names):
        if index in nodes_by_group:
            parts, _ = _parse_group_name(names[index])
            nodes = _take(unassigned, nodes_by_group[index])
            yield GroupMembers(prefix, nodes, (statuses[index],), parts.get("zone", ""))


def _group_of_machine(node: Node, groups: tuple[str, ...]) -> int | None:
    """Return the index in `groups` of the group that the node's machine is named after, or None."""
    annotated = filter(None, map(node.metadata.annotations.get, node_groups.MACHINE_ANNOTATIONS))
    machine = next(annotated, node.name).rpartition("/")[2]
    for index, prefix, suffix in _machine_name_patterns(groups):
        if machine.startswith(prefix) and re.fullmatch(suffix, machine[len(prefix) :]):
            return index
    return None


@lru_cache(maxsize=8)
def _machine_name_patterns(groups: tuple[str, ...]) -> list[tuple[int, str, str]]:
    """Return (index, prefix, pattern of the rest) for each group that names its machines.

    Long prefixes come first, so that a machine of "workers-gpu" is not taken for one of "workers".
    """
    patterns = []
    for index, name in enumerate(groups):
        parts, suffix = _parse_group_name(name)
        if parts.get("prefix"):
            patterns.append((index, parts["prefix"], suffix))
    return sorted(patterns, key=lambda pattern: -len(pattern[1]))


def _match_by_label(
    unassigned: dict[str, Node], statuses: Sequence[NodeGroupStatus]
) -> Iterator[GroupMembers]:
    """Yield the node groups whose nodes can be recognised by their node group label.

    `statuses` are the groups in Cluster Autoscaler's status. Those with the same label and zone are
    combined into one group. `unassigned` holds the nodes that have no group yet. Matched nodes are
    removed from it.
    """
    labels = {group_label(node) for node in unassigned.values()} - {""}
    by_label_and_zone: dict[tuple[str, str], list[NodeGroupStatus]] = {}
    # A label that a managed group names exactly is not looked for in the names of others.
    unclaimed = labels - {_parse_group_name(status.name)[0].get("label") for status in statuses}
    for status in statuses:
        parts, _ = _parse_group_name(status.name)
        label = (
            _label_for_group(status.name, parts, unclaimed) or parts.get("prefix") or status.name
        )
        by_label_and_zone.setdefault((label, parts.get("zone", "")), []).append(status)
    for (label, zone), group_statuses in by_label_and_zone.items():
        nodes = _take(unassigned, _nodes_with_label(unassigned, label, zone))
        yield GroupMembers(label, nodes, tuple(group_statuses), zone)


def _nodes_with_label(unassigned: dict[str, Node], label: str, zone: str) -> list[Node]:
    """Return the unassigned nodes with this group label in `zone`; in any zone if that is empty."""
    in_zone = (node for node in unassigned.values() if zone in ("", node.labels.get(ZONE)))
    return [node for node in in_zone if group_label(node) == label]


def _complete_group(
    group: GroupMembers, unassigned: dict[str, Node], marked: Sequence[Node]
) -> GroupMembers:
    """Return the node group with the nodes added that belong to it according to their labels.

    This finds simulated nodes, for example. The candidates are the nodes that kschedx itself has
    labelled with a group (`marked`), and those without a group so far (`unassigned`). If the
    group's nodes have a node group label, the group is renamed to that label's value.
    """
    names = {status.name for status in group.statuses}
    nodes = (
        *group.nodes,
        *(node for node in marked if node.labels[node_groups.NODE_GROUP_LABEL] in names),
    )
    label = group_label(nodes[0]) if nodes else ""
    if label and group.zone:  # a pool has one group in each zone, so label and zone identify it
        nodes += _take(unassigned, _nodes_with_label(unassigned, label, group.zone))
    return replace(group, name=_group_name(nodes[0]) if label else group.name, nodes=nodes)


def _with_pool_name(empty: GroupMembers, groups: Sequence[GroupMembers]) -> GroupMembers:
    """Return a GKE group without nodes, renamed after its node pool if that is unambiguous.

    A pool has one group in each zone, and their names share a stem. The group `empty` has no node
    with a label that names the pool, so the name is taken from the groups in the other zones.
    """

    def stem_of(group: GroupMembers) -> str | None:
        parts, _ = _parse_group_name(group.statuses[0].name)
        return parts.get("shortened")

    if not empty.zone:
        return empty
    siblings = [group for group in groups if group.nodes and stem_of(group) == stem_of(empty)]
    has_one_name = len({group.name for group in siblings}) == 1
    if has_one_name and all(group.zone != empty.zone for group in siblings):
        return replace(empty, name=siblings[0].name)
    return empty


def _label_for_group(name: str, parts: dict[str, str], labels: Collection[str]) -> str:
    """Return the node label value that corresponds to Cluster Autoscaler's name for a group.

    `parts` is that name in parsed form, and `labels` holds the candidate values. Return "" if none
    corresponds.
    """
    if name in labels:
        return name
    if "label" in parts:  # the provider's format has the label as a part of the name
        return parts["label"]
    if "shortened" in parts:  # GKE, which may have cut off the end of the pool's name
        stem = parts["shortened"].rstrip("-")
        matching = [
            label
            for label in labels
            if stem.endswith(
                (f"-{label}", f"-{label[: node_groups.GKE_POOL_NAME_LENGTH].rstrip('-')}")
            )
        ]
    elif parts:  # a known format that does not contain the label
        return ""
    else:  # an unknown format: look for the label between separators
        matching = [
            label for label in labels if re.search(rf"(?:^|[-/]){re.escape(label)}(?:[-.]|$)", name)
        ]
    return max(sorted(matching), key=len, default="")


def _match_by_size(
    groups: list[GroupMembers],
    unassigned: dict[str, Node],
    marked: Sequence[Node],
    count_of: Callable[[Node], int],
) -> list[GroupMembers]:
    """Assign the unlabelled worker nodes to a node group whose target size equals their number.

    This is done only if exactly one group should have nodes but has none so far.
    """
    # A marked node with a uid is a real one from a redacted snapshot. The nodes of such a snapshot
    # were assigned before the redaction.
    is_redacted = any(node.metadata.uid for node in marked)
    without_nodes = [
        group for group in groups if not group.nodes and total_target_size(group.statuses)
    ]
    if is_redacted or len(without_nodes) != 1:
        return groups
    candidate = without_nodes[0]
    unlabelled = [
        node
        for node in unassigned.values()
        if node.labels.keys().isdisjoint(node_groups.UNMANAGED_NODE_LABELS)
        and not group_label(node)
    ]
    if total_target_size(candidate.statuses) != sum(map(count_of, unlabelled)):
        return groups
    if any(status.scale_up.status in ("InProgress", "Backoff") for status in candidate.statuses):
        return groups  # the group's own nodes may not have joined yet
    with_nodes = replace(candidate, nodes=_take(unassigned, unlabelled))
    return [with_nodes if group is candidate else group for group in groups]


def total_target_size(statuses: Iterable[NodeGroupStatus]) -> int:
    """Return the total target size of these node groups."""
    return sum(group.health.cloud_provider_target for group in statuses)


def total_maximum(groups: Sequence[GroupMembers]) -> int | None:
    """Return the maximum of nodes that the zones of a GKE pool share; None if none is evident.

    With such a limit, each zone's group reports as its maximum the total minus the nodes of the
    other zones. So the limit shows if the maxima differ, while each group has the same room to
    grow. If all zones have the same size, it cannot be told from a maximum for each zone.
    """
    statuses = [status for group in groups for status in group.statuses]
    maxima = {status.health.max_size for status in statuses}
    if not all(group.zone for group in groups) or len(maxima) <= 1:
        return None
    room_to_grow = {
        status.health.max_size - status.health.cloud_provider_target
        for status in statuses
        if status.health.max_size  # a maximum of 0 may stand for a negative one
    }
    return None if len(room_to_grow) > 1 else total_target_size(statuses) + min(room_to_grow)


def _take(unassigned: dict[str, Node], nodes: Iterable[Node]) -> tuple[Node, ...]:
    """Remove `nodes` from `unassigned`, and return them."""
    return tuple(unassigned.pop(node.name) for node in nodes)
