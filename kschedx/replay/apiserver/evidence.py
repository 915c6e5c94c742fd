"""Decides what shows that the real API server accepts a write. A write without any is a doubt."""

from collections.abc import Iterable, Iterator
from enum import StrEnum
from typing import Any

from kschedx.base.record import Record
from kschedx.model.api.schema import ANY
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.apiserver.write import Write, accepted_requests, schema_in


class Evidence(StrEnum):
    """What shows that the API server accepts a write."""

    DRY_RUN = "dry-run"
    """The API server has accepted the request as a dry run."""
    DEFINITION = "definition"
    """The object passes the schema and the rules of its kind."""
    STORED_OBJECT = "stored-object"
    """The kind's definition is not known, but only values change, and they keep their types."""
    NONE = "none"


class WriteEvidence(Record):
    """An object that the change writes, and what shows that the API server accepts it."""

    object: ObjectName
    evidence: Evidence


def evidence_for(writes: Iterable[Write]) -> tuple[WriteEvidence, ...]:
    """Return the evidence for each accepted write that changes its object."""
    each = (WriteEvidence(write.name, evidence_of(write)) for write in accepted_requests(writes))
    return tuple(dict.fromkeys(each))


def evidence_of(write: Write) -> Evidence:
    """Return the best evidence for a write that the simulated server has accepted."""
    named = write.requested_object
    if write.dry_run.is_accepted:
        return Evidence.DRY_RUN
    if write.validation.why_untested:
        return Evidence.NONE
    schema = schema_in(write.after.document) if write.after.document else named and named.schema
    if write.validation.has_definition or schema is not ANY:
        return Evidence.DEFINITION
    if not write.after.document:  # the edit of an object that was not read
        is_of_metadata = all(change.path[0] == "metadata" for change in write.changes)
        return Evidence.DEFINITION if is_of_metadata else Evidence.NONE
    versions = [(write.before.document, write.after.document)]
    if named and named.manifest:
        versions.append((write.last_applied or dict(named.earlier_run or {}), dict(named.manifest)))
    for old, new in versions:
        is_same_version = old.get("apiVersion") == new.get("apiVersion")
        if is_same_version and set(_shapes(new)) <= set(_shapes(old)):
            return Evidence.STORED_OBJECT
    return Evidence.NONE


def _shapes(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], object]]:
    """Yield the type of each value and the keys of each mapping, by their paths without indexes."""
    if isinstance(value, dict):
        # The rules for metadata are the same for all kinds, and a write has no say in the status.
        ignored = ("metadata", "labels", "annotations") if path else ("metadata", "status")
        members = {
            key: member
            for key, member in value.items()
            if key not in ignored and member is not None
        }
        yield path, frozenset(members)
        for key, member in members.items():
            yield from _shapes(member, (*path, key))
    elif isinstance(value, list | tuple):
        yield path, (list, bool(value))
        for item in value:
            yield from _shapes(item, (*path, "[]"))
    else:
        yield path, type(value)
