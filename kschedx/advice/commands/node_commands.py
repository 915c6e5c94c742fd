"""Builds the commands with which a fix adds nodes, such as `az aks nodepool scale`.

A fix describes new nodes as an `AddNode` edit: copies of an existing node. Depending on that node's
pool, the command resizes the pool, raises its autoscaler's limits, or creates a new pool. A row is
a labelled line of the answer.

`growth` has a pool's present limits, `minimum` and `maximum`, and the value that a limit needs for
the new nodes, `size_as_limit`. `pool.kind` has the cloud's command templates. Of those,
`show_sizes_command` prints the present size. It is empty unless a pool's nodes may be in several
groups, each with its own size.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Final

from kschedx.advice.commands.new_pools import (
    NewPool,
    can_join_existing_pool,
    nodes_of_new_pools,
    with_machine_set,
)
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import AddNodeGroup
from kschedx.advice.edits.cloud_pools import CloudPool, cloud_command
from kschedx.advice.edits.edit import Edits, FixScope, Step, remedy_kind_of
from kschedx.advice.edits.node_words import NEW_DOMAIN_PREFIX
from kschedx.advice.edits.nodes import LabelNode
from kschedx.advice.kubectl.pool_growth import PoolResize
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all
from kschedx.model.api.node import Node
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.ecosystem.clouds import GOOGLE, safe_names
from kschedx.model.ecosystem.node_kinds import ADD_MINIKUBE_NODE, MINIKUBE_PROFILE, POOL_LABELS
from kschedx.rows.row import Label, Row

_NEW_SIZE: Final = "NEW_SIZE"
"""The placeholder in a command for a pool size that the user has to work out."""
_MAX_LOCAL_NODES: Final = 5
"""The most nodes for which minikube's command is printed. It is repeated for each node."""
_StepAndRows = tuple[Step, list[Row]]


def with_node_commands(
    given: Sequence[Step], edits: Edits, scope: FixScope
) -> tuple[list[Step], list[Row]]:
    """Return the `given` steps of a fix, with commands for those that add nodes.

    Also return the rows that say what those commands do.
    """
    steps: list[Step] = []
    rows: list[Row] = []
    node_edits = [edit for edit in edits if isinstance(edit, AddNode)]
    new_pools = nodes_of_new_pools(edits, scope)
    for step, next_step in zip_longest(given, given[1:]):
        edit = step.edit
        if isinstance(edit, AddNodeGroup):
            completed, new_rows = _with_new_pool_command(
                step, edit.node, new_pools, scope, edit.nodes_after
            )
            steps.append(completed)
            rows += new_rows
        elif isinstance(edit, AddNode):
            # `edits` may have a newer version of the edit than the step has.
            edit = next(
                (other for other in node_edits if other.first_node_name == edit.first_node_name),
                edit,
            )
            completed, new_rows = _with_add_command(step, edit, node_edits, new_pools, scope)
            label_steps = list(_label_steps(edit, scope)) if completed.command else []
            # Consecutive steps that add nodes share one wait, unless nodes are labelled between.
            more_nodes_follow = next_step and isinstance(next_step.edit, AddNode)
            if label_steps or not more_nodes_follow:
                count = edit.count if label_steps else sum(other.count for other in node_edits)
                wait = f"until the new {inflect(count, 'node is', 'nodes are')} Ready"
                completed = replace(completed, wait=wait)
            steps += [completed, *label_steps]
            rows += [*new_rows, *_what_if_rows(edit, scope)]
        else:
            steps.append(step)
    return steps, list(dict.fromkeys(rows))


def _what_if_rows(edit: AddNode, scope: FixScope) -> Iterator[Row]:
    """Yield a note if the edit's pool has nodes of --add-nodes, which the real pool lacks."""
    pool = scope.target_pools.all_pools.by_node[edit.copied_node]
    if assumed := scope.cluster.snapshot.what_if_nodes.intersection(pool.nodes):
        nodes = format_count(len(assumed), "assumed node")
        yield Row(Label.NOTE, f"that is besides the {nodes}, which the pool's size must include")


def _with_add_command(
    step: Step,
    edit: AddNode,
    node_edits: Sequence[AddNode],
    new_pools: Sequence[AddNode],
    scope: FixScope,
) -> _StepAndRows:
    """Give the step the command that adds the edit's nodes, if one is known.

    `node_edits` are all edits of the fix that add nodes, and `new_pools` those that need a pool.
    """
    profile = scope.cluster.nodes[edit.copied_node].labels.get(MINIKUBE_PROFILE, "")
    copies = [other for other in node_edits if not (other.larger_resources or other.changed_labels)]
    count = sum(other.count for other in copies)
    are_few_plain_copies = edit in copies and count <= _MAX_LOCAL_NODES
    if are_few_plain_copies and (names := safe_names([("profile", profile)])):
        # Equal commands of several steps are printed once, so each adds the nodes of all.
        commands = [cloud_command(ADD_MINIKUBE_NODE, names)] * count
        return replace(step, command=join_commands(commands)), []
    if not can_join_existing_pool(edit, scope):
        return _with_new_pool_command(step, edit, new_pools, scope)
    # A command sets the size of a pool, so it must count all nodes that the fix adds to that pool.
    pool_edits = [
        other
        for other in node_edits
        if _size_setting_key(other, scope) == _size_setting_key(edit, scope)
        and can_join_existing_pool(other, scope)
    ]
    return _with_resize_command(step, edit, pool_edits, scope)


def _with_resize_command(
    step: Step, edit: AddNode, pool_edits: Sequence[AddNode], scope: FixScope
) -> _StepAndRows:
    """Give the step the command that grows an existing pool by the nodes of all `pool_edits`."""
    additions = [part for other in pool_edits for part in other.added_nodes_by_zone(scope)]
    growth = edit.growth(additions, scope)
    count = sum(addition.count for addition in additions)
    pool = CloudPool.of(
        edit.copied_node, scope.cluster, growth.group, has_total=growth.has_total_limits
    )
    # `growth.group` is set only if Cluster Autoscaler manages the pool. A higher maximum does not
    # help if the autoscaler adds no node for these pods, or if the maximum is high enough already.
    raises_minimum = bool(growth.group) and not growth.only_raises_maximum(
        needs_higher_minimum=edit.needs_higher_minimum
    )
    # With `count_at_once`, the nodes must join one at a time, which one command cannot ensure.
    if pool is None or edit.count_at_once:
        note = f"also scale it to {growth.size}: by default, a higher minimum adds no node"
        return step, [Row(Label.NOTE, note)] if raises_minimum else []

    rows = [*_zone_rows(pool_edits, growth, pool, scope)]
    limits = {"minimum": growth.size_as_limit, "maximum": max(growth.size_as_limit, growth.maximum)}
    if raises_minimum:
        step = pool.add_commands_to(
            step, pool.kind.set_minimum_commands, {**limits, "size": growth.size}
        )
    elif growth.group:
        return pool.add_commands_to(
            step, (pool.kind.set_maximum_command,), {**limits, "minimum": growth.minimum}
        ), rows
    elif (size := _new_size(pool, growth, count, scope)) is None:
        return _with_unknown_size(step, edit, count, pool, scope), rows
    else:
        step = pool.add_commands_to(step, (pool.kind.resize_command,), {"size": size})
        if maximum_option := pool.kind.with_maximum.format(size=size):
            # The note is only for --details: if the option is needed, the cloud says so.
            note = f"if the group's maximum is lower, append {maximum_option}"
            rows.append(Row(Label.NOTE, note, is_detail=True))
    if growth.added > count:  # as in a zone that is down, where no new node is simulated
        note = f"GKE gives each zone that size, and so adds {growth.added} nodes"
        rows.append(Row(Label.NOTE, note))
    return step, rows


def _size_setting_key(edit: AddNode, scope: FixScope) -> object:
    """Return a key that is equal for edits whose nodes are added by changing the same size."""
    pool = scope.target_pools.all_pools.by_node[edit.copied_node]
    cloud_pool = CloudPool.of(edit.copied_node, scope.cluster) if pool.maximum is None else None
    return cloud_pool if cloud_pool and cloud_pool.kind.show_sizes_command else pool.name


def _new_size(pool: CloudPool, growth: PoolResize, count: int, scope: FixScope) -> int | None:
    """Return the size to which to set the pool, so that it gets `count` more nodes.

    Return None if its present size is not certain, as when the input may lack nodes. A wrong number
    could shrink the pool.
    """
    if not scope.cluster.snapshot.coverage.has_all(Node.kind_name):
        return None
    if not pool.kind.show_sizes_command:
        return growth.size
    current_size = pool.count_nodes(scope.cluster)
    return None if current_size is None else current_size + count


def _with_unknown_size(
    step: Step, edit: AddNode, count: int, pool: CloudPool, scope: FixScope
) -> Step:
    """Give the step a command with a placeholder for the size, and say how to work that out."""
    confirm = _list_nodes_command(edit, scope)
    size = f"the node count plus {count}"
    if pool.kind.show_sizes_command:
        confirm = cloud_command(pool.kind.show_sizes_command, pool.placeholder_values)
        size = f"its size, plus {count}"
    elif pool.kind.cloud is GOOGLE:
        zone_count = len(scope.target_pools.all_pools.by_node[edit.copied_node].zones) or 1
        count_per_zone = count if edit.added_nodes(scope).zone else math.ceil(count / zone_count)
        if edit.zone_counts:  # the largest zone gets the fewest
            count_per_zone = min(in_zone for _, in_zone in edit.zone_counts)
        size = f"the most nodes in one zone, plus {count_per_zone}"
        if zone_count > 1:
            size += ". GKE gives each zone that size"
    elif maximum_option := pool.kind.with_maximum.format(size=_NEW_SIZE):
        size += f". Above the maximum, append {maximum_option}"
    step = pool.add_commands_to(step, (pool.kind.resize_command,), {"size": _NEW_SIZE})
    return replace(
        step,
        confirm_command=confirm,
        look_for=f"{_NEW_SIZE}: {size}",
        looked_up_placeholder=_NEW_SIZE,
    )


def _zone_rows(
    edits: Sequence[AddNode], growth: PoolResize, pool: CloudPool, scope: FixScope
) -> Iterator[Row]:
    """Yield a warning if the command cannot choose the zone that the nodes must be in."""
    needed = sorted({edit.added_nodes(scope).zone for edit in edits} - {""})
    members = scope.target_pools.all_pools.by_node[edits[0].copied_node]
    zones = {*members.zones, *(group.zone for group in members.empty_zones)}
    # A node group that is named after the needed zone is taken to be only in that zone.
    is_named_after_zone = len(needed) == 1 and needed[0] in pool.placeholder_values.get(
        "name", growth.group
    )
    if is_named_after_zone:
        return
    if unseen := [zone for zone in needed if zone not in zones]:
        yield Row(
            Label.UNSURE,
            f"the command adds no node in {join_all(unseen)} unless the pool reaches there, "
            "which the input does not show",
        )
    # GKE grows every zone of a pool, and so also the needed one.
    elif needed and len(zones) > 1 and pool.kind.cloud is not GOOGLE:
        yield Row(
            Label.UNSURE,
            f"the pool spans {len(zones)} zones, and {pool.kind.cloud.name} may choose another. "
            f"Only a pool of its own is sure to be in {join_all(needed)}",
        )


def _with_new_pool_command(
    step: Step, edit: AddNode, new_pools: Sequence[AddNode], scope: FixScope, maximum: int = 0
) -> _StepAndRows:
    """Give the step the command that creates a pool for the edit's nodes, if one is known.

    With a `maximum`, the pool starts empty, and the autoscaler grows it up to that size.
    `new_pools` has the nodes of all pools that the fix creates, each of which needs its own name.
    """
    number = new_pools.index(edit) + 1 if edit in new_pools else 1
    pool = NewPool.of(edit, scope, number)
    if pool is not None:
        if maximum and pool.labels_to_add_by_kubectl:
            labels = join_all(list(pool.labels_to_add_by_kubectl))
            note = (
                f"a pool cannot give its nodes {labels}, so each new node needs that label from you"
            )
            return step, [Row(Label.NOTE, note)]
        rows = list(pool.rows())
        zone = edit.added_nodes(scope).zone
        if len(new_pools) > 1 and zone and not zone.startswith(NEW_DOMAIN_PREFIX):
            rows.append(Row(Label.NOTE, f"{pool.name} is the pool in zone {zone}"))
        return pool.add_command_to(step, maximum), rows

    selected_pool_labels = scope.pod.spec.node_selector.keys() & POOL_LABELS
    selects_old_pool = selected_pool_labels - dict(edit.changed_labels).keys()
    step = with_machine_set(step, edit, scope, maximum, number) or step
    if selects_old_pool:
        return step, [Row(Label.NOTE, "the pod selects its pool by name, so change that too")]
    return step, []


def _label_steps(edit: AddNode, scope: FixScope) -> Iterator[Step]:
    """Yield the step that gives new nodes the labels that their pool does not give."""
    labels: Mapping[str, str] = edit.extra_labels(scope)
    if not can_join_existing_pool(edit, scope):
        pool = NewPool.of(edit, scope)
        labels = pool.labels_to_add_by_kubectl if pool else {}
    pairs = [
        f"{key}={'NEW_VALUE' if value.startswith(NEW_DOMAIN_PREFIX) else value}"
        for key, value in labels.items()
    ]
    if pairs:
        command = kubectl("label", "nodes", inflect(edit.count, "NEW_NODE", "NEW_NODES"), *pairs)
        yield Step(LabelNode.code, f"label the new nodes with {join_all(pairs)}", command=command)


def _list_nodes_command(edit: AddNode, scope: FixScope) -> CommandLine:
    """Return the command that lists the nodes of the copied node's pool, with their zones."""
    labels = scope.cluster.nodes[edit.copied_node].labels
    pool_labels = [f"{key}={labels[key]}" for key in POOL_LABELS if labels.get(key)]
    selector = ("-l", pool_labels[0]) if pool_labels else ()
    zone_column = ("-L", ZONE) if ZONE in labels else ()
    return kubectl("get", "nodes", *selector, *zone_column)


def refine_kind_by_pools(kind: RemedyKind, edits: Edits, scope: FixScope) -> RemedyKind:
    """Return the kind of a fix, corrected by what is known about the pools that it grows.

    `GROW_POOL` becomes `NEW_POOL` if a pool cannot add the nodes. `ADD_MACHINES`, which means that
    there is no command, is withdrawn if commands turn out to exist.
    """
    node_edits = [edit for edit in edits if isinstance(edit, AddNode)]
    if not all(can_join_existing_pool(edit, scope) for edit in node_edits):
        # For example, the pool has no node in the zone that the pod needs.
        return RemedyKind.NEW_POOL if kind is RemedyKind.GROW_POOL else kind
    if kind is not RemedyKind.ADD_MACHINES or not node_edits:
        return kind
    for edit in node_edits:
        # Only the autoscaler's status names some pools, such as those of Cluster API.
        group = edit.growth([edit.added_nodes(scope)], scope).group
        if not (group and CloudPool.of(edit.copied_node, scope.cluster, group)):
            return kind
    return remedy_kind_of(edits)
