"""Works out what a change takes away: an object, or a part of it that others may need.

Only what is known to go counts. Earlier content that was not read is assumed not to matter, unless
a command explicitly wipes it.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from typing import Final, NamedTuple

from kschedx.base.nested_values import items_at, mapping_or_empty, text_at, value_at
from kschedx.changes.detection.net_changes import NetChange
from kschedx.model.api.object_references import GATEWAY_API, group_of
from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.custom_resources import secret_name_field
from kschedx.model.ecosystem.version_labels import VERSION_LABELS
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, filled_by_key
from kschedx.model.snapshot.snapshot import ConfigContents
from kschedx.replay.apiserver.objects.version import Knowledge

_PORT_FIELDS: Final = frozendict() | {
    "Service": "spec.ports",
    f"Gateway.{GATEWAY_API}": "spec.listeners",
}


class Part(Enum):
    """The part of an object that goes."""

    OBJECT = auto()
    CONTENT = auto()
    """All values of a ConfigMap or a Secret."""
    KEY = auto()
    VALUE = auto()
    """The whole content of one key, which itself stays."""
    PORT = auto()
    """A port of a Service, or a listener of a Gateway."""
    LABEL = auto()
    SECRET = auto()
    """The Secret that the object has made so far."""


class Taken(NamedTuple):
    """One thing that a change takes away."""

    change: NetChange
    part: Part
    detail: str = ""
    """The key, the port or the label. For `CONTENT`, the only key if there was just one."""
    is_certain: bool = True
    """False if the object may have been empty already."""


def taken_by(change: NetChange, contents: ConfigContents | None) -> Iterator[Taken]:
    """Yield what goes of one object. `contents` is what is left of a ConfigMap or Secret."""
    if not change.may_be_named:
        return
    if change.is_deleted:
        yield Taken(change, Part.OBJECT)
    elif change.name.kind in CONFIG_KINDS:
        yield from _taken_data(change, contents)
    elif change.after.document:
        yield from _taken_parts(change, change.before.document, change.after.document)


def _taken_parts(change: NetChange, old: Value, new: Value) -> Iterator[Taken]:
    if field := _PORT_FIELDS.get(change.name.kind):
        ports = _ports_at(old, field) - _ports_at(new, field)
        yield from (Taken(change, Part.PORT, port) for port in sorted(ports))
    if change.name.kind == "Service" or change.after.known_fields is Knowledge.SNAPSHOT_ONLY:
        return
    labels = labels_of(old).items() - labels_of(new).items()
    keys = sorted(key for key, _ in labels if key not in VERSION_LABELS)
    yield from (Taken(change, Part.LABEL, key) for key in keys)
    field = secret_name_field(group_of(old), text_at(old, "kind"))
    if old and text_at(old, field) != text_at(new, field):
        yield Taken(change, Part.SECRET)


def labels_of(document: Value) -> Mapping[str, str]:
    """Return the labels of an object."""
    labels = mapping_or_empty(value_at(document, "metadata.labels"))
    return {str(key): str(value) for key, value in labels.items()}


def _ports_at(document: Value, path: str) -> set[str]:
    ports = items_at(document, path)
    return {str(port[field]) for port in ports for field in ("port", "name") if port.get(field)}


def _taken_data(change: NetChange, contents: ConfigContents | None) -> Iterator[Taken]:
    if not (change.before.document and change.after.document):
        if contents and contents.is_wiped:
            yield Taken(change, Part.CONTENT, is_certain=False)
        for key in sorted(contents.emptied_keys) if contents else ():
            yield Taken(change, Part.VALUE, key, is_certain=False)
        for key, is_present in sorted(contents.presence_by_key.items()) if contents else ():
            if not is_present:
                yield Taken(change, Part.KEY, key)
        return
    old = filled_by_key(change.before.document)
    new = filled_by_key(change.after.document)
    filled = [key for key in old if old[key]]
    if filled and not any(new.values()):
        yield Taken(change, Part.CONTENT, filled[0] if len(filled) == 1 else "")
        return
    for key in sorted(old):
        if key not in new:
            yield Taken(change, Part.KEY, key)
        elif old[key] and not new[key]:
            yield Taken(change, Part.VALUE, key)
