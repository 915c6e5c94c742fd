"""Reads from a live cluster the custom resources that own pods and workloads.

A Deployment may belong to a custom resource, such as a Ledger of example.com, whose status says why
pods are missing. kschedx has no type for such a kind, and finds it through ownerReferences and API
discovery. Each kind takes one request, and its objects are stored as `OtherObject`.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.input.live.lister import Lister
from kschedx.input.live.retries import FORBIDDEN
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot.kinds import OPERATOR_KINDS, POD_OWNERS, find_kind
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.snapshot import Snapshot


class NamedTarget(NamedTuple):
    """The object that the user has named. A part that is not stated is empty."""

    kind_word: str
    """The kind as the user has typed it, such as "deploy"."""
    namespace: str
    name: str


class _Reference(NamedTuple):
    """Objects of a custom kind to read. An empty namespace or name stands for any."""

    kind: str
    """The kind with its API group, such as "Ledger.example.com"."""
    namespace: str
    name: str


def with_custom_owners(  # noqa: PLR0913 - what the question needs, and what it may cost
    snapshot: Snapshot,
    lister: Lister,
    subjects: Iterable[Object],
    target: NamedTarget,
    max_requests: int,
    *,
    everything: bool,
) -> Snapshot:
    """Add the custom owners of `subjects` up to the top, and the objects of the target's kind.

    With `everything`, add all objects of those kinds, and of each custom kind that has a Warning.
    A kind that cannot be read is added to `InputCoverage.unreadable_kinds`, such as
    "Ledger.example.com".
    """
    target_kinds = list(custom_kinds_called(target.kind_word, lister))
    wanted = [_Reference(kind, target.namespace, name="") for kind in target_kinds]
    wanted += _custom_owner_references(subjects, snapshot)
    if everything:
        wanted += _kinds_with_warnings(snapshot, lister)
    owners: dict[str, Object] = {}
    problem_by_kind: dict[str, str] = {}
    requested: set[_Reference] = set()
    # Each round reads one kind. Its objects may have owners too, which are added to `wanted`.
    while wanted := [
        reference
        for reference in wanted
        if reference.kind not in problem_by_kind and not _was_requested(requested, reference)
    ]:
        kind = wanted[0].kind
        namespaces = {reference.namespace for reference in wanted if reference.kind == kind}
        names = {reference.name for reference in wanted if reference.kind == kind}
        served_kinds = lister.custom_kinds(kind)
        if not served_kinds:
            problem_by_kind[kind] = "not read, because discovery does not list them"
            continue
        if len(requested) == max_requests:
            problem_by_kind[kind] = "not read, because there are too many kinds of owners"
            continue
        # A request can be narrowed to one namespace and to one name, but not to several.
        namespace = min(namespaces) if len(namespaces) == 1 and not everything else ""
        name = min(names) if len(names) == 1 and not everything else ""
        requested.add(_Reference(kind, namespace, name))
        selector = f"metadata.name={name}" if name else ""
        result = lister.select(served_kinds[0], namespace, selector)
        objects = result.objects or {}
        owners |= objects
        if result.failure_reason:  # why the list is missing or incomplete
            problem_by_kind[kind] = result.failure_reason
        # The name of an OtherObject has its kind in front, up to a slash.
        related_names = {*names, target.name}
        related = (
            item
            for item in objects.values()
            if everything or item.name.partition("/")[2] in related_names
        )
        wanted += _custom_owner_references(related, snapshot)
    unread_kinds = {kind for kind in problem_by_kind if find_kind(kind) is None}
    notes = _notes_on_unread_owners(problem_by_kind, unread_kinds.intersection(target_kinds))
    return replace(
        snapshot,
        objects={**snapshot.objects, OtherObject: owners},
        coverage=snapshot.coverage.with_unreadable(unread_kinds),
        notes=(*snapshot.notes, *notes),
    )


def _kinds_with_warnings(snapshot: Snapshot, lister: Lister) -> Iterator[_Reference]:
    """Yield a reference to all objects of each custom kind that has a Warning."""
    events = snapshot.all(Event).values()
    warned_kinds = {event.involved_object.kind for event in events if event.type == "Warning"}
    for kind_word in sorted(warned_kinds):
        for kind in custom_kinds_called(kind_word, lister):
            yield _Reference(kind, namespace="", name="")


def _notes_on_unread_owners(
    problem_by_kind: Mapping[str, str], needed_kinds: Collection[str]
) -> list[str]:
    """Return one note per problem. A forbidden kind is named only if it is in `needed_kinds`."""
    kinds_by_problem: dict[str, list[str]] = {}
    for kind, problem in sorted(problem_by_kind.items()):
        # The right to list owners is optional, and an answer that needs one says so itself.
        if problem != FORBIDDEN or kind in needed_kinds:
            kinds_by_problem.setdefault(problem, []).append(kind)
    return [f"{problem}: {join_names(kinds)}" for problem, kinds in kinds_by_problem.items()]


def _was_requested(requested: set[_Reference], reference: _Reference) -> bool:
    """Return whether an earlier request has already included the objects of `reference`."""
    return any(
        _Reference(reference.kind, namespace, name) in requested
        for namespace in (reference.namespace, "")
        for name in (reference.name, "")
    )


def custom_kinds_called(word: str, lister: Lister) -> Iterator[str]:
    """Yield the custom kinds that a word such as "ledger" means, such as "Ledger.example.com".

    A kind whose status kschedx reads into a type of its own, such as Volcano's Job, is left out.
    """
    if find_kind(word) in (None, *OPERATOR_KINDS):
        yield from (f"{kind.kind}.{kind.groups[0]}" for kind in lister.custom_kinds(word))


def _custom_owner_references(items: Iterable[Object], snapshot: Snapshot) -> Iterator[_Reference]:
    """Yield the custom owners of these objects, and of the workloads above them."""
    to_visit = list(items)
    seen = set[tuple[str, ...]]()
    for item in to_visit:  # the loop appends to this list
        for owner in item.metadata.owner_references:
            key = owner.api_version, owner.kind, item.namespace, owner.name
            if key in seen:
                continue
            seen.add(key)
            group = owner.api_version.rpartition("/")[0]
            qualified_kind = f"{owner.kind}.{group}".rstrip(".")
            kind = find_kind(qualified_kind)
            if kind is not None and kind.type in POD_OWNERS:
                if workload := snapshot.get(kind.type, f"{item.namespace}/{owner.name}"):
                    to_visit.append(workload)
            # Read an owner that has no type in kschedx, or whose type lacks its conditions.
            elif is_custom(owner.api_version) and kind in (None, *OPERATOR_KINDS):
                yield _Reference(qualified_kind, item.namespace, owner.name)
