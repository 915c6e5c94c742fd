"""Builds the line of an answer that says whether the autoscaler adds a node for a pod.

An answer consists of labelled rows, such as "Autoscaler: pool general is at its maximum of 5
nodes". This row rests on the autoscaler's own event if the report has one. Otherwise it rests on
kschedx's *forecast*, in which `likeliest_group` is the pool that comes closest to adding a node. A
row that is a *detail* is shown only with --details.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import format_count, format_range, join_few_names, join_names
from kschedx.diagnosis.autoscaling.cloud_errors import error_excerpt
from kschedx.diagnosis.autoscaling.reasons import describe_reason
from kschedx.diagnosis.autoscaling.refusal import is_outside_node_pools, maximum_sizes
from kschedx.diagnosis.autoscaling.report import ScaleUpEvent, ScaleUpReport
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.rejections.predicates import describe_requirement
from kschedx.model.api.node import Taint
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.ecosystem.node_groups import KARPENTER, zonal_name
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import (
    IGNORES_DAEMON_PODS,
    OTHER_GROUPS,
    ExpectedNode,
    GroupAnswer,
)
from kschedx.replay.engine.causes import claims, neighbours, placement, room
from kschedx.replay.engine.causes.cause import Cause
from kschedx.rows.row import Label, Row

_BACKOFF_WORDS: Final = frozendict() | {
    Why.BACKOFF_FOR_QUOTA: "after a failed scale-up",
    Why.BACKOFF_FOR_STOCK: "after a failed scale-up",
    Why.BACKOFF_FOR_FAULT: "after the cloud refused it a node",
    Why.BACKOFF_FOR_TIMEOUT: "after new nodes did not join in time",
}
"""The words that follow "in backoff", for each reason why a node group is in backoff."""


def autoscaler_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the rows on what the autoscaler does for the pod; none without an autoscaler."""
    if (scale_up := evidence.scale_up) is None:
        return
    if is_outside_node_pools(evidence):
        yield _autoscaler_row(f"{KARPENTER} does not manage the nodes{evidence.node_scope_text}")
        return
    # If taints keep the pod off the existing nodes, the answer's first sentence says so. New nodes
    # would have the same taints, so the autoscaler's refusal is only a detail.
    is_tainted = any(group.stage is FunnelStage.TAINTS for group in evidence.remaining_groups)
    is_obvious = is_tainted and scale_up.adds is False and not scale_up.obstacle
    yield from (row.as_detail() if is_obvious else row for row in scale_up_rows(scale_up))


def scale_up_rows(scale_up: ScaleUpReport) -> Iterator[Row]:
    """Yield one row on the autoscaler's decision, and one that quotes its failure, if any."""
    forecast = scale_up.forecast
    failure = scale_up.failure_event
    nearest = forecast.likeliest_group
    if scale_up.event is not None:
        yield _event_row(scale_up.event, is_quoted=failure is not None)
    elif forecast.expected_node is not None and not forecast.knows_groups:
        yield _unsure_row(scale_up, "its status was not read")
    elif forecast.expected_node is not None:
        yield _autoscaler_row(_describe_new_node(forecast.expected_node, scale_up))
    elif forecast.pod_ignored_reason == IGNORES_DAEMON_PODS:
        return  # nobody expects a new node for a DaemonSet's pod or a static pod
    elif (
        forecast.pod_ignored_reason is not None
    ):  # the autoscaler considers no pool at all for the pod
        yield _autoscaler_row(f"adds no node: {_in_few_words(forecast.pod_ignored_reason)}")
    elif nearest is None:
        yield _autoscaler_row(f"adds no node: {scale_up.autoscaler} has no {scale_up.group_noun}")
    elif not nearest.is_decided:
        # OTHER_GROUPS stands for the node groups that the snapshot does not show.
        where = "" if nearest.name == OTHER_GROUPS else f" to {_name_pool(nearest.name, scale_up)}"
        yield _unsure_row(scale_up, _in_few_words(nearest.reason), where)
    elif not nearest.is_target_pool:  # the pod is not meant even for the likeliest pool
        yield _autoscaler_row("has no pool that the pod may use")
    else:
        yield _autoscaler_row(_describe_refusal(nearest, scale_up))
    if failure is not None:
        yield Row(Label.REPORTED, f'"{error_excerpt(failure)}"', source=failure.source)


def _autoscaler_row(text: str) -> Row:
    return Row(Label.AUTOSCALER, text, is_from_simulation=True)


def _unsure_row(scale_up: ScaleUpReport, why: str, where: str = "") -> Row:
    return Row(Label.UNSURE, f"whether {scale_up.autoscaler} adds a node{where}: {why}")


def _name_pool(name: str, scale_up: ScaleUpReport) -> str:
    """Return words such as "NodePool default" for Karpenter, and "pool general" otherwise."""
    return f"{'NodePool' if scale_up.autoscaler == KARPENTER else 'pool'} {name}"


def _event_row(event: ScaleUpEvent, *, is_quoted: bool) -> Row:
    """Return the row on what the autoscaler's event says.

    It is a detail if the answer says the same elsewhere: in its outlook for a new node, or in the
    quotation of the event (`is_quoted`) for a limit or a failure.
    """
    is_detail = event.adds or (is_quoted and event.obstacle is not None)
    return Row(Label.AUTOSCALER, event.short_message or event.message, is_detail=is_detail)


def _describe_new_node(node: ExpectedNode, scale_up: ScaleUpReport) -> str:
    """Return words such as "would add a node to NodePool default (m5.large or 11 other types)"."""
    pool = _name_pool(join_names(node.pools, "or"), scale_up)
    text = f"would add a node to {pool}"
    if scale_up.node is not None and scale_up.node.starting:
        text = f"is starting {scale_up.node.starting} in {pool}"
    # `trouble` says why the node may never run the pod. With `will_retry`, an attempt to add it has
    # failed already, so the row does not announce a node.
    if scale_up.trouble and scale_up.will_retry:
        return scale_up.trouble
    if scale_up.trouble:
        return f"{text}, but {scale_up.trouble}"
    if types := node.instance_types:
        others = f" or {format_count(len(types) - 1, 'other type')}" if len(types) > 1 else ""
        text += f" ({types[0]}{others})"
    if node.delay_seconds:
        text += f" once the pod is {format_age(node.delay_seconds)} old, as its annotation asks"
    return text


def _describe_pools_at_maximum(scale_up: ScaleUpReport) -> str:
    """Say which pools would take the pod, but are at their maximum size."""
    sizes = maximum_sizes(scale_up)
    fewest = min(sizes.values())
    most = max(sizes.values())
    nodes = format_range(fewest, most, format_count(most, "node"))
    if len(sizes) == 1:
        return f"{_name_pool(min(sizes), scale_up)} is at its maximum of {nodes}"
    # A pool may have one node group per zone, with a name such as "workers in us-east-1a".
    zone_separator = zonal_name("", "")
    pools = {name.partition(zone_separator)[0] for name in sizes}
    if len(pools) == 1:
        pool = _name_pool(min(pools), scale_up)
        return f"{pool} is at its maximum in {len(sizes)} zones ({nodes} each)"
    return f"pools {join_few_names(sorted(sizes))} are at their maximum of {nodes} each"


def _describe_refusal(answer: GroupAnswer, scale_up: ScaleUpReport) -> str:
    """Say why the pod's own pool adds no node, with the numbers of its limit if there is one."""
    pool = _name_pool(answer.name, scale_up)
    match answer.reason:
        # SKIPPED_BUT_SUITS wraps the reason why a group is skipped whose nodes would suit the pod.
        case Reason(Why.SKIPPED_BUT_SUITS, {"reason": Reason(Why.AT_MAXIMUM)}):
            return _describe_pools_at_maximum(scale_up)
        case Reason(Why.SKIPPED_BUT_SUITS, {"reason": Reason(Why.UNMANAGED)}) | Reason(
            Why.UNMANAGED
        ):
            return f"none for {pool}"
        case Reason(
            Why.SKIPPED_BUT_SUITS, {"reason": Reason(why, values), "size": size, "maximum": maximum}
        ) if why in _BACKOFF_WORDS:
            # If there is a `failure_event`, a row of its own quotes the error.
            shows_error = values.get("error") and scale_up.failure_event is None
            error = f" ({values['error']})" if shows_error else ""
            return (
                f"{pool} has {size} of at most {maximum} nodes, "
                f"and is in backoff {_BACKOFF_WORDS[why]}{error}"
            )
        case Reason(Why.FILLED_BY_OTHERS, {"maximum": int(maximum), "pool": str(shared)}):
            pool = _name_pool(shared, scale_up) if shared else pool
            nodes = format_count(maximum, "node")
            return f"other waiting pods fill {pool} to its maximum of {nodes}"
        case Reason(Why.NEW_NODE_REJECTS, {"reason": Reason() as cause}):
            return f"a new node of {pool} would not help: {_in_few_words(cause)}"
        case Reason(
            Why.LIMIT | Why.LIMIT_FOR_POD,
            {"resource": resource, "limit": limit, "used": used, "smallest": smallest},
        ):
            return (
                f"{pool} uses {used} of its limit of {limit} {resource}, "
                f"and a new node would add at least {smallest}"
            )
        case Reason(
            Why.VOLUME_LABEL_CLASH | Why.POD_LABEL_CLASH,
            {"wanted": Reason(Why.IN), "offered": Reason(Why.VALUES, {"text": values})},
        ) if any(
            own_pool.name == answer.name and own_pool.suits_pod
            for own_pool in scale_up.forecast.target_pools
        ):
            return f"{pool} allows only {values}"
        case Reason(Why.NO_SUBNET, {"allowed": tuple(allowed), "subnets": tuple(subnets)}):
            zones = join_names([*map(str, allowed)])
            subnet_zones = join_names([*map(str, subnets)])
            return f"{pool} allows {zones}, and its subnets are in {subnet_zones}"
    return f"adds no node to {pool}: {_in_few_words(answer.reason)}"


def _in_few_words(reason: Reason | None) -> str:
    """Return the reason as a clause, in which a cause of the scheduler is a short phrase."""
    return describe_reason(reason and _shorten_reason(reason))


def _shorten_reason(reason: Reason) -> Reason:
    """Return the reason with a short text in place of the scheduler's cause, even if nested."""
    match reason.values:
        case {"cause": Cause() as cause}:
            return Why.QUOTED.of(text=_describe_cause(cause))
        case {"reason": Reason() as inner, **others} if not others:
            return reason.kind.of(reason=_shorten_reason(inner))
    return reason


def _describe_cause(cause: Cause) -> str:
    """Say briefly why the scheduler would reject a new node. In the clause, "it" is that node."""
    match cause:
        case room.InsufficientResource(resource=resource, requested=requested):
            free = max(0, cause.allocatable - cause.used)
            unit = Unit.of(resource, requested, [free])
            room_left = f"only {unit.format_with_noun(free)} free" if free else f"no {unit.noun}"
            return f"it would have {room_left}"
        case placement.UntoleratedTaint(key=key, value=value, effect=effect):
            return f"it would have the taint {Taint(key, value, effect)}"
        case placement.NodeAffinityMismatch(failed=(first, *_)):
            return f"it would not match {describe_requirement(first)}"
        case claims.VolumeOutOfReach() | claims.VolumeInOtherZone():
            return "it could not reach the pod's volume"
        case neighbours.PodAntiAffinityConflict() | neighbours.RepelledByPod():
            return f"anti-affinity excludes {_name_domain(cause.topology_key)} too"
        case neighbours.SkewTooLarge():
            return f"the spread rule excludes {_name_domain(cause.topology_key)} too"
        case neighbours.PodAffinityNotMet():
            return f"the pod affinity excludes {_name_domain(cause.topology_key)} too"
    return cause.short_label()


def _name_domain(topology_key: str) -> str:
    """Return how to refer to the new node's topology domain: "it", or words such as "its zone"."""
    word = topology_word(topology_key)
    return "it" if word == "node" else f"its {word}"
