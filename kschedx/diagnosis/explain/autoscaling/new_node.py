"""Why a node that does not exist yet would reject a pod, in a few words."""

from kschedx.diagnosis.explain.autoscaling.reasons import in_words
from kschedx.diagnosis.explain.rejections.funnel_rows import requirement_words
from kschedx.model.api.node import Taint
from kschedx.model.cluster.names import domain_word
from kschedx.model.cluster.units import Unit
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.engine.causes import claims, neighbours, placement, room
from kschedx.replay.engine.causes.cause import Cause


def in_few_words(reason: Reason | None) -> str:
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
            return f"it would not match {requirement_words(first)}"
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
    word = domain_word(topology_key)
    return "it" if word == "node" else f"its {word}"
