"""The table of the nodes that reject a pod, in which each node appears once, under its main cause.

A row says, for example, that 3 nodes "are cordoned". It has the words and numbers of the short
answer, because both come from the "funnel" in `diagnosis/rejections/funnel.py`.
"""

from collections.abc import Set

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import without_nodes
from kschedx.diagnosis.rejections.predicates import phrased_groups, predicate_for_other_pools
from kschedx.model.cluster.nodes.target_pools import MIN_NODES_FOR_POOLS, TargetPools
from kschedx.output.markers import Hidden, NodeNames


class FunnelRow(Record):
    """Nodes that reject the pod for one reason. Each node is in one row only."""

    code: str
    """The machine-readable code of the reason why these nodes reject the pod."""
    message: str
    """What is wrong with the nodes, such as "are cordoned" in "3 nodes are cordoned"."""
    permanent: bool
    """Whether the pod can never use these nodes, whatever their state and their other pods."""
    nodes: NodeNames
    pools: tuple[str, ...] = ()
    """The pools of these nodes, the one with the most of them first."""
    is_foreign: bool = False
    """Whether the row sums up the pools that the pod is not meant for."""
    nodes_text: Hidden[str] = ""
    """The nodes in the terms of a large cluster, such as "pool general"; empty in a small one."""


def funnel_rows(evidence: Evidence) -> tuple[FunnelRow, ...]:
    """Return one table row for each group of nodes. Groups that would read the same share a row.

    All pools that the pod is not meant for share the last row.
    """
    funnel = evidence.funnel
    foreign = (
        funnel.other_pool_nodes.difference(funnel.remaining_nodes) if funnel.groups else frozenset()
    )
    rows = [
        FunnelRow(group.cause.code, message, group.stage.is_permanent, group.nodes)
        for group, message in phrased_groups(without_nodes(funnel.groups, foreign), evidence)
    ]
    if foreign:
        rows.append(_foreign_row(foreign, evidence))
    return tuple(_with_pools(row, evidence.target_pools) for row in rows)


def _foreign_row(foreign: Set[str], evidence: Evidence) -> FunnelRow:
    """Return the one row for all nodes of the pools that the pod is not meant for."""
    nodes = tuple(name for name in evidence.cluster.nodes if name in foreign)
    code, problem = predicate_for_other_pools(foreign, evidence)
    return FunnelRow(code, problem.text_for(nodes), permanent=True, nodes=nodes, is_foreign=True)


def _with_pools(row: FunnelRow, target_pools: TargetPools) -> FunnelRow:
    """Return the row with its pools. In a large cluster, also set its `nodes_text`."""
    pools = target_pools.all_pools.containing(row.nodes)
    row = replace(row, pools=tuple(pool.name for pool in pools))
    if len(target_pools.cluster.nodes) < MIN_NODES_FOR_POOLS:
        return row
    # If each node is a pool of its own, naming the pools says no more than naming the nodes.
    pools_group_nodes = len(pools) < len(row.nodes)
    if row.is_foreign and len(pools) > 1:
        where = f"{len(pools)} other pools" if pools_group_nodes else "other nodes"
    elif pools_group_nodes and (target_pools.prefers_pool_names or row.is_foreign):
        fallback = f"pool {pools[0].name}" if len(pools) == 1 else f"{len(pools)} pools"
        where = target_pools.describe_nodes(row.nodes) or fallback
    else:
        where = join_few_names(row.nodes)
    return replace(row, nodes_text=where)
