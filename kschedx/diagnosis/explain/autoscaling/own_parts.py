"""The part of an autoscaler's event that is about the pod's own pools.

Both autoscalers list one reason for each pool, and most reasons do not name theirs.
"""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.cluster.events import Reported
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.model.ecosystem.karpenter import ADJUSTABLE_LABELS
from kschedx.replay.autoscalers.scale_up import Obstacle, ScaleUp

MISMATCHES: Final = {
    Meaning.VOLUME_MISMATCH: "volume",
    Meaning.SELECTOR_MISMATCH: "node selector",
    Meaning.TAINT_MISMATCH: "tolerations",
    Meaning.SIZE_MISMATCH: "requests",
}
"""The reasons for which a pool does not suit a pod, each with the part of the pod that it is."""
_NEXT_GROUP: Final = lazy_compile(r", (?=\d+ )")
_NODE_POOL: Final = lazy_compile(
    r'(?:\(NodePool=|nodepool:? "|karpenter\.sh/nodepool In \[)([\w.-]+)[)"\]](?! not in)'
)
_LABEL: Final = lazy_compile(r"incompatible requirements, key ([\w./-]+)")


def of_node_groups(event: Reported) -> Reported:
    """Return Cluster Autoscaler's event without the unsuitable groups, if there are others."""
    parts = _NEXT_GROUP.split(event.text)
    own = [part for part in parts if _meanings(part).isdisjoint(MISMATCHES)]
    return _with_parts(event, own, ", ") if own and parts[1:] else event


def of_node_pools(event: Reported, forecast: ScaleUp) -> Reported:
    """Return Karpenter's event without the reasons of the NodePools that the pod is not for."""
    if not forecast.own_pools or not forecast.has_other_pools:
        return event
    parts = event.text.split("; ")
    return _with_parts(event, [part for part in parts if _is_own(part, forecast)], "; ")


def _is_own(part: str, forecast: ScaleUp) -> bool:
    pools, meanings = forecast.own_pools, _meanings(part)
    if named := _NODE_POOL.search(part):
        return any(pool.name == named[1] for pool in pools)
    if Meaning.TAINT_MISMATCH in meanings:  # a saved snapshot does not keep the taint
        keys = [key for pool in pools for key in pool.untolerated]
        return any(key in part or ":No" not in part for key in keys)
    if Meaning.SELECTOR_MISMATCH in meanings:
        label = _LABEL.search(part)
        return bool(label and label[1] in ADJUSTABLE_LABELS) or not pools[0].is_selected
    return Meaning.MAX_SIZE not in meanings or Obstacle.LIMIT not in forecast.other_obstacles


def _meanings(part: str) -> set[Meaning]:
    return {phrase.meaning for phrase in phrases_in(part)}


def _with_parts(event: Reported, parts: list[str], separator: str) -> Reported:
    text = separator.join(parts)
    return replace(event, text=text, phrases=phrases_in(text))
