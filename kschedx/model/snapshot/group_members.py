"""Assignment of nodes to the node groups in Cluster Autoscaler's status.

The status names the groups but not their nodes, so nodes are matched by name, label or count.
"""

import re
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.node import Node
from kschedx.model.ecosystem import node_groups as known
from kschedx.model.ecosystem.karpenter import ZONE

_DECIDING_LABELS: Final = (
    known.OWN_LABEL,
    ZONE,
    *known.GROUP_LABELS,
    *known.NAME_LABELS,
    *known.IN_NO_GROUP,
)


class Members(Record):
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
) -> list[Members]:
    """Return the node groups with their nodes. Each node belongs to at most one group.

    The groups come from Cluster Autoscaler's `statuses` and from the nodes' group labels.
    A node may stand for `count_of(node)` nodes that have the same `membership_key`.
    """
    left = {node.name: node for node in sorted(nodes, key=lambda node: node.name)}
    names = {group.name for group in statuses}
    marked = _take(left, [n for n in left.values() if n.labels.get(known.OWN_LABEL) in names])
    groups = list(_by_machine(left, statuses))
    matched = {group.statuses[0].name for group in groups}
    groups += _by_label(left, [group for group in statuses if group.name not in matched])
    groups = _by_size(groups, left, marked, count_of)
    groups = [_complete_group(group, left, marked) for group in groups]
    groups = [group if group.nodes else _with_pool_name(group, groups) for group in groups]
    for label in sorted({group_label(node) for node in left.values()} - {""}):
        members = tuple(node for node in left.values() if group_label(node) == label)
        groups.append(Members(_group_name(members[0]), members))
    return sorted(groups, key=lambda group: (group.name, group.zone))


def membership_key(node: Node, groups: tuple[str, ...]) -> Hashable:
    """Return all that `group_members` reads of a node, given the names in the status."""
    labels = tuple(map(node.labels.get, _DECIDING_LABELS))
    return labels, bool(node.metadata.uid), _group_of_machine(node, groups)


def with_group_label(node: Node, status: NodeGroupStatus) -> Node:
    """Return the node with a label that names its node group.

    The group can then be found even if the node's name changes.
    """
    return node.with_label(known.OWN_LABEL, status.name)


def group_label(node: Node) -> str:
    """Return the node's group name from its labels, or "" if it has none."""
    labels = node.labels
    return next(map(labels.__getitem__, filter(labels.__contains__, known.GROUP_LABELS)), "")


def _group_name(node: Node) -> str:
    return next(filter(None, map(node.labels.get, known.NAME_LABELS)), group_label(node))


def may_have_label(status: NodeGroupStatus, value: str) -> bool:
    """Return whether the name of a group without nodes allows this value of its group label."""
    return _label_in(status.name, _form(status.name)[0], [value]) == value


def group_creator(nodes: Collection[Node]) -> str:
    """Return the name of the cloud feature that creates node groups, such as "GKE Autopilot".

    The feature is detected from the names and labels of the nodes. Return "" if none is detected.
    """
    pools = {node.labels.get(known.GKE_POOL, "") for node in nodes}
    for creator in known.GROUP_CREATORS:
        if any(node.name.startswith(creator.node_prefixes) for node in nodes) or any(
            pool.startswith(creator.pool_prefixes) for pool in pools
        ):
            return creator.name
    return "the provider" if any(known.CREATOR_LABEL in node.labels for node in nodes) else ""


def _form(name: str) -> tuple[dict[str, str], str]:
    """Parse a node group's name, and return (parts, pattern).

    `parts` holds pieces of the name, such as its prefix and zone. `pattern` matches what follows
    that prefix in the names of the group's machines.
    """
    for form in known.NAME_FORMS:
        if match := form.pattern.fullmatch(name):
            return match.groupdict(), form.suffix
    return {}, ""


def _by_machine(left: dict[str, Node], statuses: Sequence[NodeGroupStatus]) -> Iterator[Members]:
    """Yield the node groups whose nodes can be recognised by the prefix of their machine names.

    `left` holds the nodes that have no group yet. Matched nodes are removed from it.
    """
    names = tuple(status.name for status in statuses)
    found = dict[int, list[Node]]()
    for node in left.values():
        if (place := _group_of_machine(node, names)) is not None:
            found.setdefault(place, []).append(node)
    for place, prefix, _ in _machine_names(names):
        if place in found:
            zone = _form(names[place])[0].get("zone", "")
            yield Members(prefix, _take(left, found[place]), (statuses[place],), zone)


def _group_of_machine(node: Node, groups: tuple[str, ...]) -> int | None:
    """Return the index of the group after which the node's machine is named."""
    named = filter(None, map(node.metadata.annotations.get, known.MACHINE_ANNOTATIONS))
    machine = next(named, node.name).rpartition("/")[2]
    for place, prefix, suffix in _machine_names(groups):
        if machine.startswith(prefix) and re.fullmatch(suffix, machine[len(prefix) :]):
            return place
    return None


@lru_cache(maxsize=8)
def _machine_names(groups: tuple[str, ...]) -> list[tuple[int, str, str]]:
    """Return each group's index, and its machines' prefix and pattern. Long prefixes come first."""
    forms = enumerate(map(_form, groups))
    found = [(at, parts["prefix"], suffix) for at, (parts, suffix) in forms if parts.get("prefix")]
    return sorted(found, key=lambda each: -len(each[1]))


def _by_label(left: dict[str, Node], statuses: Sequence[NodeGroupStatus]) -> Iterator[Members]:
    """Yield the node groups whose nodes can be recognised by their node group label.

    `statuses` are the groups in Cluster Autoscaler's status. Those with the same label and zone are
    combined into one group. `left` holds the nodes that have no group yet. Matched nodes are
    removed from it.
    """
    labels = {group_label(node) for node in left.values()} - {""}
    together: dict[tuple[str, str], list[NodeGroupStatus]] = {}
    # A label that a managed group names exactly is not looked for in the names of others.
    unclaimed = labels - {_form(group.name)[0].get("label") for group in statuses}
    for status in statuses:
        parts = _form(status.name)[0]
        label = _label_in(status.name, parts, unclaimed) or parts.get("prefix") or status.name
        together.setdefault((label, parts.get("zone", "")), []).append(status)
    for (label, zone), shared in together.items():
        yield Members(label, _take(left, _nodes_with_label(left, label, zone)), tuple(shared), zone)


def _nodes_with_label(left: dict[str, Node], label: str, zone: str) -> list[Node]:
    in_zone = (node for node in left.values() if zone in ("", node.labels.get(ZONE)))
    return [node for node in in_zone if group_label(node) == label]


def _complete_group(group: Members, left: dict[str, Node], marked: Sequence[Node]) -> Members:
    """Return the node group with the nodes added that belong to it according to their labels.

    This finds simulated nodes, for example. The candidates are the nodes that kschedx itself has
    labelled with a group (`marked`), and those without a group so far (`left`). If the group's
    nodes have a node group label, the group is renamed to that label's value.
    """
    names = {status.name for status in group.statuses}
    nodes = (*group.nodes, *(node for node in marked if node.labels[known.OWN_LABEL] in names))
    label = group_label(nodes[0]) if nodes else ""
    if label and group.zone:
        nodes += _take(left, _nodes_with_label(left, label, group.zone))
    return replace(group, name=_group_name(nodes[0]) if label else group.name, nodes=nodes)


def _with_pool_name(empty: Members, groups: Sequence[Members]) -> Members:
    """Name a GKE group without nodes after the pool whose other zones have the same stem."""

    def stem(group: Members) -> str | None:
        return _form(group.statuses[0].name)[0].get("shortened")

    zones = [g for g in groups if empty.zone and g.nodes and stem(g) == stem(empty)]
    is_clear = len({g.name for g in zones}) == 1 and all(g.zone != empty.zone for g in zones)
    return replace(empty, name=zones[0].name) if is_clear else empty


def _label_in(name: str, parts: dict[str, str], labels: Collection[str]) -> str:
    """Return the node label value that corresponds to Cluster Autoscaler's name for a group.

    `parts` is that name in parsed form, and `labels` holds the candidate values. Return "" if none
    corresponds.
    """
    if name in labels:
        return name
    if "label" in parts:
        return parts["label"]
    if "shortened" in parts:
        text = parts["shortened"].rstrip("-")
        found = [
            label
            for label in labels
            if text.endswith((f"-{label}", f"-{label[: known.SHORTENED_TO].rstrip('-')}"))
        ]
    elif parts:
        return ""
    else:
        found = [
            label for label in labels if re.search(rf"(?:^|[-/]){re.escape(label)}(?:[-.]|$)", name)
        ]
    return max(sorted(found), key=len, default="")


def _by_size(
    groups: list[Members],
    left: dict[str, Node],
    marked: Sequence[Node],
    count_of: Callable[[Node], int],
) -> list[Members]:
    """Assign the unlabelled worker nodes to a node group whose target size equals their number.

    This is done only if exactly one group should have nodes but has none so far.
    """
    redacted = any(node.metadata.uid for node in marked)  # then this was done before
    lacking = [group for group in groups if not group.nodes and target_of(group.statuses)]
    workers = [node for node in left.values() if node.labels.keys().isdisjoint(known.IN_NO_GROUP)]
    unlabelled = [node for node in workers if not group_label(node)]
    if (
        redacted
        or len(lacking) != 1
        or target_of(lacking[0].statuses) != sum(map(count_of, unlabelled))
    ):
        return groups
    if any(group.scale_up.status in ("InProgress", "Backoff") for group in lacking[0].statuses):
        return groups  # its nodes may not have joined yet
    found = replace(lacking[0], nodes=_take(left, unlabelled))
    return [found if group is lacking[0] else group for group in groups]


def target_of(statuses: Iterable[NodeGroupStatus]) -> int:
    """Return the total target size of these node groups."""
    return sum(group.health.cloud_provider_target for group in statuses)


def total_maximum(groups: Sequence[Members]) -> int | None:
    """Return the maximum that the zones of a GKE pool share; None if the status shows none.

    Each zone then reports the total without the nodes of the others. So different maxima with
    the same room show a total. With zones of one size, it looks like a maximum for each zone.
    """
    parts = [status for group in groups for status in group.statuses]
    if not all(group.zone for group in groups) or len({s.health.max_size for s in parts}) <= 1:
        return None
    # A maximum of 0 may stand for a negative one.
    rooms = {s.health.max_size - s.health.cloud_provider_target for s in parts if s.health.max_size}
    return None if len(rooms) > 1 else target_of(parts) + min(rooms)


def _take(left: dict[str, Node], nodes: Iterable[Node]) -> tuple[Node, ...]:
    return tuple(left.pop(node.name) for node in nodes)
