"""What nobody can know before a change is made, such as whether a new image works.

kschedx simulates scheduling, but not the application. So the answer on a change has a line such as
"Assumes: that image web:2 exists and starts". This module holds the facts for that line, one
`Assumption` for each changed workload, and words them.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_all, join_few_names
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.rows.row import Label, Row

STAYS_DOWN: Final = "If not, it stays down until you roll back"
"""The value of `Assumption.if_not` for a workload that has no Ready pod if its new pods fail."""
_TIMING_FIELDS: Final = frozenset(
    {"concurrencyPolicy", "schedule", "startingDeadlineSeconds", "timeZone"}
)
"""The fields that say when pods run, and cannot keep them from working."""
_MAX_NAMED: Final = 3
"""The most objects that a clause names one by one."""


class Assumption(Record):
    """An object that is assumed to work as changed, or to exist. It does not affect the verdict."""

    object: ObjectName
    fields: tuple[str, ...] = ()
    """The names of the changed fields, such as "env". A new workload has none."""
    images: tuple[str, ...] = ()
    """The images that the object did not have before."""
    if_not: str = ""
    """A sentence on what happens if its new pods never become Ready; may be empty."""
    has_pods: bool = False
    """Whether the object has a pod template, as a workload does."""
    is_unread: bool = False
    """Whether the object is a ConfigMap or Secret that new pods need, and that was not read."""
    is_from_file: bool = False
    """Whether it is unread because the input is a file. Otherwise the user may not read it."""
    reliance: str = ""
    """A clause on something else that the object now relies on, such as unvalidated values."""

    @property
    def message(self) -> str:
        """A clause on what is assumed."""
        if self.is_unread:
            return existence_clause([self])
        return ", and that ".join(_clauses([self]))


def summary_rows(assumptions: Sequence[Assumption]) -> Iterator[Row]:
    """Yield one row for all changes that are assumed to work, and one for forbidden objects."""
    if changes := [assumption for assumption in assumptions if not assumption.is_unread]:
        with_pods = [assumption for assumption in changes if assumption.has_pods]
        if_not = with_pods[0].if_not if len(with_pods) == 1 else _describe_worst_case(with_pods)
        combined = _assumes_row(", and that ".join(_clauses(changes)), if_not)
        yield replace(combined, is_detail=all(map(_changes_only_timing, changes)))
    unread = (assumption for assumption in assumptions if assumption.is_unread)
    if forbidden := [assumption for assumption in unread if not assumption.is_from_file]:
        yield _assumes_row(existence_clause(forbidden), "")


def assumption_rows(assumptions: Sequence[Assumption]) -> Iterator[Row]:
    """Yield the `summary_rows`. If there are several changes, --details adds a row for each."""
    yield from summary_rows(assumptions)
    # Nearly every answer from a file assumes this, so it is only a detail.
    if not_in_file := [assumption for assumption in assumptions if assumption.is_from_file]:
        yield _assumes_row(existence_clause(not_in_file), "").as_detail()
    changes = [assumption for assumption in assumptions if not assumption.is_unread]
    if len(changes) == 1:
        return
    for assumption in changes:
        # The clause on an image does not name the object.
        subject = f"for {assumption.object}, " if assumption.images else ""
        row = _assumes_row(assumption.message, assumption.if_not).as_detail()
        yield replace(row, text=f"{subject}{row.text}")


def existence_clause(unread: Sequence[Assumption]) -> str:
    """Return a clause such as "Secret a/b, which you may not read, still exists"."""
    names = [str(assumption.object) for assumption in unread]
    if len(names) > _MAX_NAMED:
        names[_MAX_NAMED:] = [f"{len(names) - _MAX_NAMED} more"]
    verb = inflect(len(unread), "exists", "exist")
    reason = "the input does not show" if unread[0].is_from_file else "you may not read"
    return f"{join_all(names)}, which {reason}, still {verb}"


def _changes_only_timing(assumption: Assumption) -> bool:
    """Return whether the change is one like a CronJob's new schedule, which cannot break pods."""
    return (
        assumption.has_pods
        and not assumption.images
        and _TIMING_FIELDS.issuperset(assumption.fields)
    )


def _assumes_row(clause: str, if_not: str) -> Row:
    return Row(Label.ASSUMES, ". ".join(filter(None, (f"that {clause}", if_not))))


def _clauses(assumptions: Sequence[Assumption]) -> Iterator[str]:
    """Yield a clause on the new images and clauses on the changed objects, if there are any."""
    images = list(dict.fromkeys(image for assumption in assumptions for image in assumption.images))
    if len(images) == 1:
        image = hide_in_addresses(images[0])
        name_and_tag = image.rpartition("/")[2].partition("@")[0]  # no registry, no digest
        yield f"image {name_and_tag} exists and starts"
    elif images:
        yield f"{len(images)} new images exist and start"

    if workloads := [assumption for assumption in assumptions if assumption.fields]:
        # "It" refers to the image, if the only new image belongs to the only changed workload.
        is_of_image = len(images) == len(workloads) == 1 and workloads[0].images
        subject = "it works" if is_of_image else _subject_and_verb(workloads)
        fields = dict.fromkeys(field for assumption in workloads for field in assumption.fields)
        yield f"{subject} with the new {join_few_names(list(fields))}"
    yield from (assumption.reliance for assumption in assumptions if assumption.reliance)


def _subject_and_verb(assumptions: Sequence[Assumption]) -> str:
    """Return words such as "Job a works", or "Job a and 4 other workloads work"."""
    names = [str(assumption.object) for assumption in assumptions]
    if len(names) > _MAX_NAMED:
        names = [names[0], f"{len(names) - 1} other workloads"]
    return f"{join_all(names)} {inflect(len(assumptions), 'works', 'work')}"


def _describe_worst_case(assumptions: Sequence[Assumption]) -> str:
    """Return a sentence on the workloads that stay down if their new pods fail; "" if none does."""
    down = [assumption.object for assumption in assumptions if assumption.if_not == STAYS_DOWN]
    if down:
        subject = str(down[0]) if len(down) == 1 else f"{len(down)} workloads"
        return f"If not, {subject} may stay down until you roll back"
    return ""
