"""Works out when a ResourceQuota, a LimitRange or a namespace's Pod Security level last changed.

If the API server refuses a workload's new pods, a recent change of one of these limits may be to
blame. The time comes from managedFields, and a quota's earlier amounts from the annotation of the
last `kubectl apply`.
"""

from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import Quantity, is_quantity, to_nano
from kschedx.model.api.saved_facts import LastChange, ManagerWrite
from kschedx.model.snapshot.admission.field_owners import last_applied_manifest
from kschedx.model.snapshot.admission.pod_security import ENFORCE_LABEL
from kschedx.model.snapshot.managed_fields import writes_in
from kschedx.model.snapshot.snapshot import Original, Snapshot

_LIMITING_FIELDS: Final[Mapping[type[Object], str]] = frozendict() | {
    ResourceQuota: "spec.hard",
    LimitRange: "spec.limits",
    Namespace: f"metadata.labels.{ENFORCE_LABEL}",
}
"""For each kind, the prefix of the paths of its limiting fields, which admission reads."""
LIMITING_KINDS: Final = tuple(_LIMITING_FIELDS)


def last_change_of(item: Object, snapshot: Snapshot) -> LastChange:
    """Return what an object shows of the last change of its limits; empty if it shows nothing."""
    original = snapshot.original_as_read(item)
    if original is None:
        # A saved snapshot has no managedFields, and keeps only the result.
        return item.metadata.facts.last_change or LastChange()
    prefix = _LIMITING_FIELDS[type(item)]
    created = item.metadata.creation_timestamp or ""
    changes = (write for write in _writes_of_fields(original, prefix) if write.time > created)
    last = max(changes, key=attrgetter("time"), default=None)
    return LastChange(
        write=last and replace(last, fields=()),
        is_time_certain=last is not None and all(path.startswith(prefix) for path in last.fields),
        hard=_earlier_amounts(item) if isinstance(item, ResourceQuota) else {},
    )


def is_unchanged_since_creation(item: Object, snapshot: Snapshot) -> bool:
    """Return whether managedFields show that the object was created with its present limits."""
    original = snapshot.original_as_read(item)
    if original is None:
        return False
    times = [write.time for write in _writes_of_fields(original, _LIMITING_FIELDS[type(item)])]
    return bool(times) and max(times) <= (item.metadata.creation_timestamp or "")


def _writes_of_fields(original: Original, prefix: str) -> Iterator[ManagerWrite]:
    """Yield the entries of managedFields that own a field whose path begins with `prefix`."""
    for write in writes_in(original):
        if any(path.startswith(prefix) for path in write.fields):
            yield write


def _earlier_amounts(quota: ResourceQuota) -> dict[str, Quantity]:
    """Return the amounts in the quota's last applied manifest that differ from `spec.hard`."""
    applied = value_at(last_applied_manifest(quota), "spec.hard")
    if not isinstance(applied, dict):
        return {}
    amounts: dict[str, Quantity] = {}
    for name, amount in applied.items():
        # The result is saved in snapshots, and any text but a quantity could be a secret.
        is_valid = name in quota.spec.hard and type(amount) in (str, int, float)
        if is_valid and is_quantity(amount) and to_nano(amount) != to_nano(quota.spec.hard[name]):
            amounts[name] = amount
    return amounts
