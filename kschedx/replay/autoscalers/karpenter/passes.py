"""Karpenter's provisioning passes, one after the other, while the pods stay the same.

A pass counts each planned node against the limits as its largest possible type. The next pass sees
the real size, and may plan more.
"""

from collections.abc import Callable, Iterator
from itertools import count

from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.planned import node_of
from kschedx.replay.autoscalers.karpenter.provisioner import Plan
from kschedx.replay.autoscalers.karpenter.refusals import (
    LimitReached,
    NodePoolRefusal,
    NoInstanceType,
)


def is_limited(reason: NodePoolRefusal) -> bool:
    """Return whether a NodePool's `limits` are at least part of the reason why it adds no node."""
    return isinstance(reason, LimitReached) or (
        isinstance(reason, NoInstanceType) and bool(reason.left)
    )


def passes(plan: Callable[[Snapshot], Plan], snapshot: Snapshot, first: Plan) -> Iterator[Plan]:
    """Yield the first pass, and the next as long as the limits may allow more than one has seen."""
    planned, names = first, count(1)
    while True:
        yield planned
        grown = {node.template.name for node in planned.new}
        refusals = (pair for each in planned.refused.values() for pair in each.by_pool.items())
        if not any(name in grown and is_limited(reason) for name, reason in refusals):
            return
        nodes = [(node_of(each, f"planned-{next(names)}"), each.pods) for each in planned.new]
        placed = (pod.with_spec(node_name=node.name) for node, pods in nodes for pod in pods)
        snapshot = snapshot.with_objects([*(node for node, _ in nodes), *placed])
        planned = plan(snapshot)
