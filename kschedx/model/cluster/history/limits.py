"""When a quota, a LimitRange or a namespace was last changed, and what it was before."""

from collections.abc import Mapping
from operator import attrgetter
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import Quantity, is_quantity, to_nano
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.admission.pod_security import ENFORCE
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.managed_fields import ManagerWrite, writes_in
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation

LAST_CHANGE: Final = "kschedx.io/last-change"
_FIELDS: Final[Mapping[type[Object], str]] = {
    ResourceQuota: "spec.hard",
    LimitRange: "spec.limits",
    Namespace: f"metadata.labels.{ENFORCE}",
}
"""For each kind, the start of the paths of the fields that admission reads."""
LIMITING_KINDS: Final = tuple(_FIELDS)


class LastChange(Struct, frozen=True):
    """The last change of what an object limits."""

    write: ManagerWrite | None = None
    """The write of those fields; None without managedFields, or if it has created the object."""
    is_time_certain: bool = False
    """Whether its manager has set no other field, and so wrote these at that time."""
    hard: dict[str, Quantity] = {}  # noqa: RUF012 - msgspec copies it
    """The earlier amounts of a quota, as far as its last manifest has other ones."""


def last_change_of(item: Object, snapshot: Snapshot) -> LastChange:
    """Return what the object shows of its last change."""
    original = snapshot.original_as_read(item)
    if original is None:
        return decode_annotation(item, LAST_CHANGE, LastChange) or LastChange()
    start = _FIELDS[type(item)]
    created = item.metadata.creation_timestamp or ""
    writes = (w for w in writes_in(original) if any(path.startswith(start) for path in w.fields))
    last = max(
        (each for each in writes if each.time > created), key=attrgetter("time"), default=None
    )
    return LastChange(
        last and replace(last, fields=()),
        is_time_certain=last is not None and all(path.startswith(start) for path in last.fields),
        hard=_earlier_amounts(item) if isinstance(item, ResourceQuota) else {},
    )


def is_unchanged_since_creation(item: Object, snapshot: Snapshot) -> bool:
    """Return whether managedFields show that the object was created with its present limits."""
    original = snapshot.original_as_read(item)
    if original is None:
        return False
    start = _FIELDS[type(item)]
    times = [
        write.time
        for write in writes_in(original)
        if any(path.startswith(start) for path in write.fields)
    ]
    return bool(times) and max(times) <= (item.metadata.creation_timestamp or "")


def _earlier_amounts(quota: ResourceQuota) -> dict[str, Quantity]:
    """Return the amounts in the quota's last manifest that differ. Other text could be a secret."""
    applied = value_at(decode_annotation(quota, LAST_APPLIED, dict), "spec.hard")
    return {
        name: amount
        for name, amount in (applied.items() if isinstance(applied, dict) else ())
        if name in quota.spec.hard and type(amount) in (str, int, float) and is_quantity(amount)
        if to_nano(amount) != to_nano(quota.spec.hard[name])
    }
