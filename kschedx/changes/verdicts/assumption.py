"""Assumption: what nobody can know before a change is made, such as whether an image works."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.references import ObjectName

STAYS_DOWN: Final = "If not, it stays down until you roll back"
_OF_TIMING: Final = frozenset(
    {"concurrencyPolicy", "schedule", "startingDeadlineSeconds", "timeZone"}
)
"""The fields that say when pods run, and cannot keep them from working."""


class Assumption(Record):
    """The changes of one object that are assumed to work. It does not affect the verdict."""

    object: ObjectName
    fields: tuple[str, ...] = ()
    """The names of the changed fields, such as "env". A new workload has none."""
    images: tuple[str, ...] = ()
    """The images that it did not have before."""
    if_not: str = ""
    """A sentence on what happens if its new pods never become Ready; may be empty."""
    has_pods: Hidden[bool] = False

    @published
    def message(self) -> str:
        """A clause on what is assumed."""
        return ", and that ".join(_clauses([self]))


def assumption_rows(assumptions: Sequence[Assumption]) -> Iterator[Row]:
    """Yield one row for all. If that leaves something out, --details has a row for each."""
    if not assumptions:
        return
    with_pods = [each for each in assumptions if each.has_pods]
    if_not = with_pods[0].if_not if len(with_pods) == 1 else _worst_case(with_pods)
    is_obvious = all(
        e.has_pods and not e.images and _OF_TIMING.issuperset(e.fields) for e in assumptions
    )
    yield replace(_row(", and that ".join(_clauses(assumptions)), if_not), is_detail=is_obvious)
    for each in assumptions if assumptions[1:] else ():
        subject = f"for {each.object}, " if each.images else ""
        row = _row(each.message, each.if_not).as_detail()
        yield replace(row, text=f"{subject}{row.text}")


def _row(clause: str, if_not: str) -> Row:
    return Row(Label.ASSUMES, ". ".join(filter(None, (f"that {clause}", if_not))))


def _clauses(assumptions: Sequence[Assumption]) -> Iterator[str]:
    images = list(dict.fromkeys(image for each in assumptions for image in each.images))
    if len(images) == 1:
        yield f"image {images[0].rpartition('/')[2].partition('@')[0]} exists and starts"
    elif images:
        yield f"{len(images)} new images exist and start"
    changed = [each for each in assumptions if each.fields]
    if not changed:
        return
    names = join_few_names([str(e.object) for e in changed])
    verb = inflect(len(changed), "works", "work")
    if all(each.has_pods for each in changed):
        subject = "it" if len(images) == len(changed) == 1 and changed[0].images else names
        fields = list(dict.fromkeys(field for each in changed for field in each.fields))
        yield f"{subject} {verb} with the new {join_few_names(fields)}"
    else:
        yield f"{names} {verb} as written"


def _worst_case(assumptions: Sequence[Assumption]) -> str:
    down = [each.object for each in assumptions if each.if_not == STAYS_DOWN]
    if down:
        who = str(down[0]) if len(down) == 1 else f"{len(down)} workloads"
        return f"If not, {who} may stay down until you roll back"
    return ""
