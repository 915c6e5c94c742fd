"""Repeats Karpenter's provisioning pass while a NodePool's limits may allow more nodes.

In one *pass*, Karpenter plans nodes for all pending pods; the result is a `Plan`. It counts each
planned node against the NodePool's limits as the largest instance type that the node could become.
So a pass may refuse a pod for a limit that is not really reached. The next pass sees the real size
of the launched nodes, and may plan a node for that pod.
"""

from collections.abc import Callable, Iterator
from itertools import count

from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.planned import launched_node
from kschedx.replay.autoscalers.karpenter.provisioner import Plan
from kschedx.replay.autoscalers.karpenter.refusals import (
    LimitReached,
    NodePoolRefusal,
    NoInstanceType,
)


def is_caused_by_limits(reason: NodePoolRefusal) -> bool:
    """Return whether a NodePool's `limits` are at least part of the reason why it adds no node."""
    if isinstance(reason, LimitReached):
        return True
    # The field `unused_limits` is filled in only if the limits ruled out some instance types.
    return isinstance(reason, NoInstanceType) and bool(reason.unused_limits)


def successive_passes(
    make_plan: Callable[[Snapshot], Plan], snapshot: Snapshot, first: Plan
) -> Iterator[Plan]:
    """Yield `first`, the plan for `snapshot`, and then the plans of the passes that follow it.

    Before each further pass, the planned nodes and their pods are added to the snapshot.
    """
    plan = first
    node_numbers = count(1)
    while True:
        yield plan
        if not _next_pass_may_add_more(plan):
            return
        nodes: list[Node] = []
        bound_pods: list[Pod] = []
        for planned_node in plan.new_nodes:
            node = launched_node(planned_node, f"planned-{next(node_numbers)}")
            nodes.append(node)
            bound_pods += (pod.with_spec(node_name=node.name) for pod in planned_node.pods)
        snapshot = snapshot.with_objects([*nodes, *bound_pods])
        plan = make_plan(snapshot)


def _next_pass_may_add_more(plan: Plan) -> bool:
    """Return whether some NodePool both planned a node and refused a pod because of its limits."""
    grown_pools = {node.template.name for node in plan.new_nodes}
    return any(
        pool in grown_pools and is_caused_by_limits(reason)
        for refusals in plan.refusals_by_pod.values()
        for pool, reason in refusals.by_pool.items()
    )
