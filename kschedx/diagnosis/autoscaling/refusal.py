"""Says in a few words why the autoscaler adds no node, for the first sentence of an answer.

In "the nodes have too little free cpu, and pool general is at its maximum size", the second clause
comes from here. It rests on the autoscaler's own event if the report has one, and otherwise on
kschedx's *forecast*, in which `likeliest_group` is the pool that comes closest to adding a node. An
*obstacle* is a limit or a failure that stops a pool that would suit the pod. `target_pools` are the
NodePools that the pod is meant for. `adds` is True, False, or None if the outcome is uncertain.
"""

from kschedx.base.words import join_names
from kschedx.diagnosis.autoscaling.cloud_errors import quota_name
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import Obstacle


def refusal_clause(evidence: Evidence) -> str:
    """Return why the autoscaler adds no node, if that is the deciding cause; otherwise "".

    If the existing nodes lack room and the autoscaler is at a limit, the pod's own request may be
    the real cause. That case is left to `limit_clause`.
    """
    scale_up = evidence.scale_up
    if scale_up is None or (scale_up.obstacle is Obstacle.LIMIT and evidence.shortage is not None):
        return ""
    return (
        obstacle_clause(scale_up, evidence)
        if scale_up.obstacle
        else _unsuitable_pool_clause(scale_up)
    )


def limit_clause(evidence: Evidence) -> str:
    """Return the maximum or limit that keeps the pod's full pool from growing; otherwise ""."""
    scale_up = evidence.scale_up
    shortage = evidence.shortage
    if scale_up is None or shortage is None or scale_up.obstacle is not Obstacle.LIMIT:
        return ""
    if scale_up.event and shortage.are_nodes_too_small:
        # The nodes are too small for the pod, and the event does not show that the group at its
        # limit has larger ones.
        return ""
    return obstacle_clause(scale_up, evidence)


def is_outside_node_pools(evidence: Evidence) -> bool:
    """Return whether the pod waits for room on nodes that Karpenter does not manage.

    The pod selects such nodes, and no NodePool. So no NodePool is to blame, although each has a
    reason to refuse the pod.
    """
    scale_up = evidence.scale_up
    nodes = evidence.cluster.nodes
    if scale_up is None or scale_up.autoscaler != KARPENTER or scale_up.adds is not False:
        return False
    forecast = scale_up.forecast
    # A real event, or Karpenter's `pod_ignored_reason`, is the better answer.
    if (
        scale_up.event
        or forecast.pod_ignored_reason
        or any(pool.is_selected for pool in forecast.target_pools)
    ):
        return False
    # The usable nodes are those that no permanent cause, such as a label, rules out.
    usable = [
        name
        for group in evidence.remaining_groups
        if not group.stage.is_permanent
        for name in group.nodes
    ]
    return bool(usable) and all(NODE_POOL not in nodes[name].labels for name in usable)


def obstacle_clause(scale_up: ScaleUpReport, evidence: Evidence) -> str:
    """Return the autoscaler's obstacle in a few words, such as "Karpenter is at its cpu limit"."""
    autoscaler = scale_up.autoscaler
    nearest = None if scale_up.event else scale_up.forecast.likeliest_group
    match scale_up.obstacle, nearest and nearest.reason:
        case Obstacle.LIMIT, Reason(
            kind=Why.LIMIT | Why.LIMIT_FOR_POD, values={"resource": resource}
        ):
            return f"{autoscaler} is at its {resource} limit"
        case Obstacle.LIMIT, _ if is_at_maximum_size(scale_up):
            return _maximum_clause(scale_up, evidence)
        case Obstacle.LIMIT, _:
            return f"{autoscaler} is at its limit"
        case Obstacle.QUOTA, _:
            name = quota_name(scale_up.failure_event)
            quota = f"the cloud's quota {name}" if name else "a quota of the cloud"
            return f"{quota} allows no new node"
        case Obstacle.NO_MACHINE, Reason(kind=Why.SOLD_OUT, values={"kinds": (kind,)}):
            return f"the cloud has no {kind} capacity for a new node"
        case Obstacle.NO_MACHINE, _:
            return "the cloud has no capacity for a new node"
        case Obstacle.NOT_READY, _:
            return f"{autoscaler} adds none to a pool that is not ready"
        # ONCE_READY and SKIPPED_BUT_SUITS wrap the reason of a pool that would take the pod.
        case _, Reason(kind=Why.ONCE_READY) if nearest:
            return f"NodePool {nearest.name} is not ready"
        case _, Reason(Why.SKIPPED_BUT_SUITS, {"reason": Reason(Why.BACKOFF_FOR_TIMEOUT)}):
            return "new nodes do not join the cluster"
    return f"{autoscaler} fails to get a new node"


def is_at_maximum_size(scale_up: ScaleUpReport) -> bool:
    """Return whether the limit is the number of nodes in a group of Cluster Autoscaler."""
    if scale_up.autoscaler == KARPENTER or scale_up.obstacle is not Obstacle.LIMIT:
        return False
    if scale_up.event is not None:
        return not scale_up.event.is_cluster_limit
    nearest = scale_up.forecast.likeliest_group
    match nearest and nearest.reason:
        case Reason(Why.SKIPPED_BUT_SUITS, {"reason": Reason(Why.AT_MAXIMUM)}):
            return True
    return False


def _maximum_clause(scale_up: ScaleUpReport, evidence: Evidence) -> str:
    """Return a clause such as "pool general is at its maximum size"."""
    if scale_up.event is not None:
        # The event does not name the pool, which is certain only if the pod can use just one.
        target_pools = evidence.target_pools
        pools = target_pools.all_pools.containing(target_pools.allowed_nodes)
        if len(pools) == 1 and pools[0].is_labelled:
            return f"pool {pools[0].name} is at its maximum size"
        return f"{scale_up.autoscaler} reports a pool at its maximum size"
    names = list(maximum_sizes(scale_up))
    subject = f"pool {names[0]}" if len(names) == 1 else "each node group that suits it"
    return f"{subject} is at its maximum size"


def maximum_sizes(scale_up: ScaleUpReport) -> dict[str, int]:
    """Return the maximum of each pool that would take the pod, but has reached that maximum."""
    sizes = {}
    for answer in scale_up.forecast.group_answers:
        match answer.reason:
            case Reason(
                Why.SKIPPED_BUT_SUITS,
                {"reason": Reason(Why.AT_MAXIMUM, {"maximum": int(maximum), "pool": str(pool)})},
            ):
                # `pool` is set if the node groups of several zones share one maximum.
                sizes[pool or answer.name] = maximum
    return sizes


def pool_fault(scale_up: ScaleUpReport) -> str:
    """Return why the pod's NodePool is not ready, such as a missing image; otherwise ""."""
    nearest = None if scale_up.event else scale_up.forecast.likeliest_group
    match nearest and nearest.reason:
        case Reason(Why.ONCE_READY, {"reason": Reason(Why.NOT_READY, {"state": str(message)})}):
            return message
    return ""


def _unsuitable_pool_clause(scale_up: ScaleUpReport) -> str:
    """Return why Karpenter's NodePool for the pod can make no node that suits it.

    Return "" unless the pod selects that NodePool and tolerates its taints.
    """
    if (nearest := scale_up.unsuitable_pool) is None:
        return ""
    if not any(
        pool.name == nearest.name and pool.suits_pod for pool in scale_up.forecast.target_pools
    ):
        return ""
    pool = f"NodePool {nearest.name}"
    match nearest.reason:
        case Reason(
            kind=Why.VOLUME_LABEL_CLASH,
            values={"label": str(key), "wanted": Reason(Why.IN, {"text": value})},
        ):
            return f"{pool} does not allow {topology_word(key)} {value}, where its volume is"
        case Reason(
            kind=Why.POD_LABEL_CLASH,
            values={"label": str(key), "wanted": Reason(Why.IN, {"text": value})},
        ):
            return f"{pool} does not allow {topology_word(key)} {value}, which the pod requires"
        case Reason(kind=Why.NOT_FOR_SALE, values={"zones": tuple(zones), "offered": (_, *_)}):
            return f"{pool} has no subnet in zone {join_names([*map(str, zones)], 'or')}"
        case Reason(kind=Why.NO_SUBNET):
            return f"{pool} has no subnet in a zone that it allows"
        case Reason(kind=Why.TOO_LARGE | Why.TOO_LARGE_TOGETHER):
            return f"no instance type of {pool} is large enough"
    return f"{pool} can add no node for it"
