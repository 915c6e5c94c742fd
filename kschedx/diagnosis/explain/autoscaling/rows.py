"""The Autoscaler rows: whether a node is added for a pod, or why not."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import format_count, format_range, join_few_names, join_names
from kschedx.diagnosis.explain.autoscaling.cloud_errors import deciding_words
from kschedx.diagnosis.explain.autoscaling.reasons import in_words
from kschedx.diagnosis.explain.autoscaling.refusal import is_outside_node_pools, maximum_sizes
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpEvent, ScaleUpReport
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_requirement
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Taint
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.units import Unit
from kschedx.model.ecosystem.node_groups import KARPENTER, zonal_name
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import (
    IGNORES_DAEMON_PODS,
    OTHERS,
    ExpectedNode,
    GroupAnswer,
)
from kschedx.replay.engine.causes import claims, neighbours, placement, room
from kschedx.replay.engine.causes.cause import Cause

_AFTER_FAILURE: Final = {
    Why.BACKOFF_FOR_QUOTA: "after a failed scale-up",
    Why.BACKOFF_FOR_STOCK: "after a failed scale-up",
    Why.BACKOFF_FOR_FAULT: "after the cloud refused it a node",
    Why.BACKOFF_FOR_TIMEOUT: "after new nodes did not join in time",
}


def autoscaler_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield what the autoscaler does for the pod. Nothing, if there is none."""
    if (scale_up := evidence.scale_up) is None:
        return
    if is_outside_node_pools(evidence):
        yield _row(f"{KARPENTER} does not manage the nodes{evidence.node_scope_text}")
        return
    # New nodes have the taints of the others, which the verdict names.
    is_tainted = any(group.stage is FunnelStage.TAINTS for group in evidence.left)
    is_obvious = is_tainted and scale_up.adds is False and not scale_up.obstacle
    yield from (row.as_detail() if is_obvious else row for row in scale_up_rows(scale_up))


def scale_up_rows(scale_up: ScaleUpReport) -> Iterator[Row]:
    """Yield an Autoscaler row, or an Unsure row, and the words of the autoscaler's failure."""
    forecast = scale_up.forecast
    failure = scale_up.failure
    nearest = forecast.nearest
    if scale_up.event is not None:
        yield _event_row(scale_up.event, is_quoted=failure is not None)
    elif forecast.node is not None and not forecast.reported:
        yield _unsure(scale_up, "its status was not read")
    elif forecast.node is not None:
        yield _row(_new_node(forecast.node, scale_up))
    elif forecast.reason == IGNORES_DAEMON_PODS:
        return  # nobody expects a new node for a pod that is tied to its own
    elif forecast.reason is not None:
        yield _row(f"adds no node: {_in_few_words(forecast.reason)}")
    elif nearest is None:
        yield _row(f"adds no node: {scale_up.autoscaler} has no {scale_up.groups}")
    elif not nearest.decided:
        where = "" if nearest.name == OTHERS else f" to {_pool(nearest.name, scale_up)}"
        yield _unsure(scale_up, _in_few_words(nearest.reason), where)
    elif not nearest.is_own:
        yield _row("has no pool that the pod may use")
    else:
        yield _row(_refusal(nearest, scale_up))
    if failure is not None:
        yield Row(Label.REPORTED, f'"{deciding_words(failure)}"', source=failure.source)


def _row(text: str) -> Row:
    return Row(Label.AUTOSCALER, text, is_replayed=True)


def _unsure(scale_up: ScaleUpReport, why: str, where: str = "") -> Row:
    return Row(Label.UNSURE, f"whether {scale_up.autoscaler} adds a node{where}: {why}")


def _pool(name: str, scale_up: ScaleUpReport) -> str:
    return f"{'NodePool' if scale_up.autoscaler == KARPENTER else 'pool'} {name}"


def _event_row(event: ScaleUpEvent, *, is_quoted: bool) -> Row:
    """Return what the event says. The outlook covers a new node, and the quote an obstacle."""
    is_detail = event.adds or (is_quoted and event.obstacle is not None)
    return Row(Label.AUTOSCALER, event.summary or event.message, is_detail=is_detail)


def _new_node(node: ExpectedNode, scale_up: ScaleUpReport) -> str:
    """Return words such as "would add a node to NodePool default (m5.large or 11 other types)"."""
    pool = _pool(join_names(node.pools, "or"), scale_up)
    text = f"would add a node to {pool}"
    if scale_up.node is not None and scale_up.node.starting:
        text = f"is starting {scale_up.node.starting} in {pool}"
    if scale_up.trouble and scale_up.retries:
        return scale_up.trouble
    if scale_up.trouble:
        return f"{text}, but {scale_up.trouble}"
    if types := node.instance_types:
        others = f" or {format_count(len(types) - 1, 'other type')}" if types[1:] else ""
        text += f" ({types[0]}{others})"
    if node.delay_seconds:
        text += f" once the pod is {format_age(node.delay_seconds)} old, as its annotation asks"
    return text


def _at_maximum(scale_up: ScaleUpReport) -> str:
    """Return the pools that would take the pod, but are at their maximum."""
    sizes = maximum_sizes(scale_up)
    fewest = min(sizes.values())
    most = max(sizes.values())
    nodes = format_range(fewest, most, format_count(most, "node"))
    if len(sizes) == 1:
        return f"{_pool(min(sizes), scale_up)} is at its maximum of {nodes}"
    pools = {name.partition(zonal_name("", ""))[0] for name in sizes}
    if len(pools) == 1:
        pool = _pool(min(pools), scale_up)
        return f"{pool} is at its maximum in {len(sizes)} zones ({nodes} each)"
    return f"pools {join_few_names(sorted(sizes))} are at their maximum of {nodes} each"


def _refusal(answer: GroupAnswer, scale_up: ScaleUpReport) -> str:
    """Return why the pod's pool gets no node, with its limit and the use of it."""
    pool = _pool(answer.name, scale_up)
    match answer.reason:
        case Reason(Why.SKIPPED_BUT_SUITS, {"reason": Reason(Why.AT_MAXIMUM)}):
            return _at_maximum(scale_up)
        case Reason(Why.SKIPPED_BUT_SUITS, {"reason": Reason(Why.UNMANAGED)}) | Reason(
            Why.UNMANAGED
        ):
            return f"none for {pool}"
        case Reason(
            Why.SKIPPED_BUT_SUITS, {"reason": Reason(why, values), "size": size, "maximum": maximum}
        ) if why in _AFTER_FAILURE:
            detail = (
                f" ({values['error']})" if values.get("error") and scale_up.failure is None else ""
            )
            backoff = f"in backoff {_AFTER_FAILURE[why]}{detail}"
            return f"{pool} has {size} of at most {maximum} nodes, and is {backoff}"
        case Reason(Why.FILLED_BY_OTHERS, {"maximum": int(maximum), "pool": str(shared)}):
            pool = _pool(shared, scale_up) if shared else pool
            nodes = format_count(maximum, "node")
            return f"other waiting pods fill {pool} to its maximum of {nodes}"
        case Reason(Why.NEW_NODE_REJECTS, {"reason": Reason() as cause}):
            return f"a new node of {pool} would not help: {_in_few_words(cause)}"
        case Reason(
            Why.LIMIT | Why.LIMIT_FOR_POD,
            {"resource": resource, "limit": limit, "used": used, "smallest": smallest},
        ):
            use = f"uses {used} of its limit of {limit} {resource}"
            return f"{pool} {use}, and a new node would add at least {smallest}"
        case Reason(
            Why.VOLUME_LABEL_CLASH | Why.POD_LABEL_CLASH,
            {"wanted": Reason(Why.IN), "offered": Reason(Why.VALUES, {"text": values})},
        ) if any(own.name == answer.name and own.suits for own in scale_up.forecast.own_pools):
            return f"{pool} allows only {values}"
        case Reason(Why.NO_SUBNET, {"allowed": tuple(allowed), "subnets": tuple(subnets)}):
            zones = join_names([*map(str, allowed)])
            present = join_names([*map(str, subnets)])
            return f"{pool} allows {zones}, and its subnets are in {present}"
    return f"adds no node to {pool}: {_in_few_words(answer.reason)}"


def _in_few_words(reason: Reason | None) -> str:
    """Like `in_words`, but with a short phrase for the scheduler's cause."""
    return in_words(reason and _shortened(reason))


def _shortened(reason: Reason) -> Reason:
    match reason.values:
        case {"cause": Cause() as cause}:
            return Why.QUOTED.of(text=_phrase(cause))
        case {"reason": Reason() as inner, **others} if not others:
            return reason.why.of(reason=_shortened(inner))
    return reason


def _phrase(cause: Cause) -> str:
    """Return a clause in which "it" is the new node."""
    match cause:
        case room.InsufficientResource(resource=resource, requested=requested):
            free = max(0, cause.allocatable - cause.used)
            unit = Unit.of(resource, requested, [free])
            has = f"only {unit.amount(free)} free" if free else f"no {unit.noun}"
            return f"it would have {has}"
        case placement.UntoleratedTaint(key=key, value=value, effect=effect):
            return f"it would have the taint {Taint(key, value, effect)}"
        case placement.NodeAffinityMismatch(failed=(first, *_)):
            return f"it would not match {describe_requirement(first)}"
        case claims.VolumeOutOfReach() | claims.VolumeInOtherZone():
            return "it could not reach the pod's volume"
        case neighbours.PodToBeApartFrom() | neighbours.RepelledByPod():
            return f"anti-affinity excludes {_domain(cause.topology_key)} too"
        case neighbours.SkewTooLarge():
            return f"the spread rule excludes {_domain(cause.topology_key)} too"
        case neighbours.NoPodToBeNear():
            return f"the pod affinity excludes {_domain(cause.topology_key)} too"
    return cause.subject()


def _domain(topology_key: str) -> str:
    word = topology_word(topology_key)
    return "it" if word == "node" else f"its {word}"
