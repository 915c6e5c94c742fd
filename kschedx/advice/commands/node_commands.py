"""The commands with which a fix adds nodes."""

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Final

from kschedx.advice.commands.new_pools import NewPool, joins_pool, with_machine_set
from kschedx.advice.edits.added_nodes import NEW_DOMAIN, AddNode
from kschedx.advice.edits.autoscaler import AddNodeGroup
from kschedx.advice.edits.cloud_pools import CloudPool
from kschedx.advice.edits.edit import Edits, Step, Wording, kind_of
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.kubectl.pool_growth import PoolResize
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_all
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.printed_commands import join_commands, kubectl
from kschedx.model.ecosystem.clouds import GOOGLE, cloud_command, plain_names
from kschedx.model.ecosystem.node_kinds import ADD_MINIKUBE_NODE, MINIKUBE_PROFILE, POOL_LABELS

_NEW_SIZE: Final = "NEW_SIZE"
_MAX_LOCAL_NODES: Final = 5
_Made = tuple[Step, list[Row]]


def with_node_commands(
    given: Sequence[Step], edits: Edits, wording: Wording
) -> tuple[list[Step], list[Row]]:
    """Complete the steps that add nodes. Also return the rows on what their commands do."""
    made = list[Step]()
    rows = list[Row]()
    added = [edit for edit in edits if isinstance(edit, AddNode)]
    for step, following in zip_longest(given, given[1:]):
        if isinstance(edit := step.edit, AddNodeGroup):
            done, more = _new_pool(step, edit.node, wording, edit.after)
            made.append(done)
        elif isinstance(edit, AddNode):
            edit = next((e for e in added if e.name == edit.name), edit)  # it may be newer
            done, more = _add(step, edit, added, wording)
            labelling = list(_labelling(edit, wording)) if done.command else []
            if labelling or not (following and isinstance(following.edit, AddNode)):
                done = replace(
                    done, wait=f"until the new {inflect(edit.count, 'node is', 'nodes are')} Ready"
                )
            made += [done, *labelling]
        else:
            made = [*made, step]
            more = []
        rows += more
    return made, list(dict.fromkeys(rows))


def _add(step: Step, edit: AddNode, added: Sequence[AddNode], wording: Wording) -> _Made:
    profile = wording.cluster.nodes[edit.like].labels.get(MINIKUBE_PROFILE, "")
    is_plain = not (edit.room or edit.labels) and edit.count <= _MAX_LOCAL_NODES
    if is_plain and (names := plain_names([("profile", profile)])):
        commands = [cloud_command(ADD_MINIKUBE_NODE, names)] * edit.count
        return replace(step, command=join_commands(commands)), []
    if not joins_pool(edit, wording):
        return _new_pool(step, edit, wording)
    same = [
        e for e in added if _group(e, wording) == _group(edit, wording) and joins_pool(e, wording)
    ]
    parts = [each.added_nodes(wording) for each in same]  # one command must add them all
    growth = edit.growth(parts, wording)
    count = sum(part.count for part in parts)
    pool = CloudPool.of(edit.like, wording.cluster, growth.group, has_total=growth.has_total)
    by_minimum = bool(growth.group) and (edit.by_minimum or growth.limit <= growth.maximum)
    if pool is None or edit.count_at_once:
        note = f"also scale it to {growth.size}: by default, a higher minimum adds no node"
        return step, [Row(Label.NOTE, note)] if by_minimum else []
    rows = [*_zone_rows(same, growth, pool, wording)]
    limits = {"minimum": growth.limit, "maximum": max(growth.limit, growth.maximum)}
    if by_minimum:
        step = pool.fill(step, pool.kind.minimum, {**limits, "size": growth.size})
    elif growth.group:
        return pool.fill(step, (pool.kind.maximum,), {**limits, "minimum": growth.minimum}), rows
    elif (size := _new_size(pool, growth, count, wording)) is None:
        return _with_unknown_size(step, edit, count, pool, wording), rows
    else:
        step = pool.fill(step, (pool.kind.resize,), {"size": size})
        if more := pool.kind.with_maximum.format(size=size):
            # Without it, the cloud refuses the command and says why.
            note = f"if the group's maximum is lower, append {more}"
            rows.append(Row(Label.NOTE, note, is_detail=True))
    if growth.added > count:
        note = f"GKE gives each zone that size, and so adds {growth.added} nodes"
        rows.append(Row(Label.NOTE, note))
    return step, rows


def _group(edit: AddNode, wording: Wording) -> object:
    """Return a key that is equal for the nodes that have one size setting."""
    pool = wording.target_pools.all_pools.by_node[edit.like]
    own = CloudPool.of(edit.like, wording.cluster) if pool.maximum is None else None
    return own if own and own.kind.sizes else pool.name


def _new_size(pool: CloudPool, growth: PoolResize, count: int, wording: Wording) -> int | None:
    """Return None if the files may lack nodes, because a number could then shrink the pool."""
    if not wording.cluster.snapshot.complete:
        return None
    if not pool.kind.sizes:
        return growth.size
    now = pool.count_nodes(wording.cluster)
    return None if now is None else now + count


def _with_unknown_size(
    step: Step, edit: AddNode, count: int, pool: CloudPool, wording: Wording
) -> Step:
    """Leave the size to the user, with the check that tells it."""
    confirm = _list_nodes(edit, wording)
    size = f"the node count plus {count}"
    if pool.kind.sizes:
        confirm = cloud_command(pool.kind.sizes, pool.names)
        size = f"its size, plus {count}"
    elif pool.kind.cloud is GOOGLE:
        zones = len(wording.target_pools.all_pools.by_node[edit.like].zones) or 1
        each = count if edit.added_nodes(wording).zone else math.ceil(count / zones)
        size = f"the most nodes in one zone, plus {each}"
        size += ". GKE gives each zone that size" if zones > 1 else ""
    elif more := pool.kind.with_maximum.format(size=_NEW_SIZE):
        size += f". Above the maximum, append {more}"
    step = pool.fill(step, (pool.kind.resize,), {"size": _NEW_SIZE})
    return replace(step, confirm=confirm, look_for=f"{_NEW_SIZE}: {size}")


def _zone_rows(
    edits: Sequence[AddNode], growth: PoolResize, pool: CloudPool, wording: Wording
) -> Iterator[Row]:
    """Say so if the command cannot choose the zone that the nodes must be in."""
    needed = sorted({edit.added_nodes(wording).zone for edit in edits} - {""})
    zones = sorted({*wording.target_pools.all_pools.by_node[edits[0].like].zones, *needed})
    is_groups_zone = len(needed) == 1 and needed[0] in pool.names.get("name", growth.group)
    if needed and zones[1:] and pool.kind.cloud is not GOOGLE and not is_groups_zone:
        yield Row(
            Label.UNSURE,
            f"the pool spans {len(zones)} zones, and {pool.kind.cloud.name} may choose another. "
            f"Only a pool of its own is sure to be in {join_all(needed)}",
        )


def _new_pool(step: Step, edit: AddNode, wording: Wording, maximum: int = 0) -> _Made:
    if (pool := NewPool.of(edit, wording)) and not (maximum and pool.later_labels):
        return pool.fill(step, maximum), list(pool.rows())
    if pool and maximum:
        why = f"a pool cannot give its nodes {join_all(list(pool.later_labels))}"
        return step, [Row(Label.NOTE, f"{why}, so each new node needs that label from you")]
    by_name = (wording.pod.spec.node_selector.keys() & POOL_LABELS) - dict(edit.labels).keys()
    note = Row(Label.NOTE, "the pod selects its pool by name, so change that too")
    step = with_machine_set(step, edit, wording, maximum) or step
    return step, [note] if by_name and pool is None else []


def _labelling(edit: AddNode, wording: Wording) -> Iterator[Step]:
    """Yield the step that gives new nodes the labels that their pool does not give."""
    labels: Mapping[str, str] = edit.extra_labels(wording)
    if not joins_pool(edit, wording):
        labels = pool.later_labels if (pool := NewPool.of(edit, wording)) else {}
    pairs = [
        f"{key}={'NEW_VALUE' if value.startswith(NEW_DOMAIN) else value}"
        for key, value in labels.items()
    ]
    if pairs:
        command = kubectl("label", "nodes", inflect(edit.count, "NEW_NODE", "NEW_NODES"), *pairs)
        yield Step(LabelNode.code, f"label the new nodes with {join_all(pairs)}", command=command)


def _list_nodes(edit: AddNode, wording: Wording) -> str:
    """Return the command that lists the nodes of the pool."""
    like = wording.cluster.nodes[edit.like].labels
    pairs = [f"{key}={like[key]}" for key in POOL_LABELS if like.get(key)]
    selector = ("-l", pairs[0]) if pairs else ()
    return kubectl("get", "nodes", *selector, *(("-L", ZONE) if ZONE in like else ()))


def kind_of_growth(kind: RemedyKind, edits: Edits, wording: Wording) -> RemedyKind:
    """Correct the kind of a fix that adds nodes, by what is known of their pool."""
    nodes = [edit for edit in edits if isinstance(edit, AddNode)]
    if not all(joins_pool(edit, wording) for edit in nodes):
        # The pool has no node in that zone.
        return RemedyKind.NEW_POOL if kind is RemedyKind.GROW_POOL else kind
    if kind is not RemedyKind.ADD_MACHINES or not nodes:
        return kind
    # Only the autoscaler's status names some pools, such as those of Cluster API.
    groups = ((e.like, e.growth([e.added_nodes(wording)], wording).group) for e in nodes)
    has_command = all(
        group and CloudPool.of(like, wording.cluster, group) for like, group in groups
    )
    return kind_of(edits) if has_command else kind
