"""Words the doubts `room` and `placement`, with one row for all workloads that need the same."""

from collections.abc import Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.verdicts.origin import ABOUT_LACKING_PLACE
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, origin_of
from kschedx.model.cluster.wording.references import ObjectName

_MAX_NAMED: Final = 3
"""A clause names up to this many workloads, and otherwise counts them."""


def room_clause(names: Sequence[ObjectName]) -> str:
    """Return a clause such as "new pods of Deployment shop/web need room"."""
    return _need_clause(names, "new pods", "room")


def placement_clause(names: Sequence[ObjectName], needed: str) -> str:
    """Return a clause such as "the new pods of Deployment shop/web need a node with ..."."""
    return _need_clause(names, "the new pods", needed)


def _need_clause(names: Sequence[ObjectName], pods: str, needed: str) -> str:
    first, *others = names
    if not others:
        return (
            f"{first} needs {needed}" if first.kind == "Pod" else f"{pods} of {first} need {needed}"
        )
    if len(names) > _MAX_NAMED:
        return f"{pods} of {len(names)} workloads need {needed}"
    is_alike = all((name.kind, name.namespace) == (first.kind, first.namespace) for name in others)
    shown = list(map(str, names))
    if is_alike:
        shown = [str(replace(first, kind=f"{first.kind}s")), *(name.name for name in others)]
    return f"{pods} of {join_few_names(shown)} need {needed}"


def with_places_joined(doubts: Sequence[Doubt]) -> list[Doubt]:
    """Return the doubts, with one for all workloads that need the same place.

    A workload's `room` is left out if it has `placement`, which says more.
    """
    with_placement = {doubt.objects for doubt in doubts if doubt.code is DoubtCode.PLACEMENT}
    groups: dict[object, list[Doubt]] = {}
    for position, doubt in enumerate(doubts):
        if not doubt.is_about_places:
            groups[position] = [doubt]
        elif doubt.code is DoubtCode.PLACEMENT or doubt.objects not in with_placement:
            groups.setdefault(origin_of(doubt).cause, []).append(doubt)
    return [_joined(group) if group[1:] else group[0] for group in groups.values()]


def _joined(doubts: Sequence[Doubt]) -> Doubt:
    first = doubts[0]
    origin = origin_of(first)
    names = [name for doubt in doubts for name in doubt.objects]
    if first.code is DoubtCode.ROOM:
        return first.with_origin(replace(origin, headline=room_clause(names)))
    needed, _ = origin.cause
    return first.with_origin(replace(origin, headline=placement_clause(names, needed)))


def describe_clear_namespaces(doubts: Sequence[Doubt]) -> str:
    """Return the start of a verdict whose doubts all lie outside its namespaces; else empty."""
    if not all(doubt.is_about_places for doubt in doubts):
        return ""
    if any(origin_of(doubt).about == ABOUT_LACKING_PLACE for doubt in doubts):
        return ""  # the workload's own pods may be in the way
    namespaces = sorted({name.namespace for doubt in doubts for name in doubt.objects})
    noun = "namespaces" if namespaces[1:] else "namespace"
    return f"nothing in {noun} {join_few_names(namespaces)} stands in the way, but "
