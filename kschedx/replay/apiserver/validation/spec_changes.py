"""Refusals of changes to immutable fields in the spec of a PersistentVolumeClaim or a Service.

In these two kinds, the cluster fills in fields that a manifest omits, such as `clusterIP`. If only
the previous manifest is known, and the new one adds such a field, kschedx cannot tell whether the
value changes. The refusal is then marked as uncertain.
"""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.validation import IMMUTABLE, InvalidField, RefusalAdvice, show_field_value
from kschedx.replay.apiserver.objects.version import Knowledge

_SET_BY_CLUSTER: Final = frozenset(
    {"storageClassName", "volumeName"}
    | {"clusterIP", "healthCheckNodePort", "ipFamilies", "loadBalancerClass"}
)
"""The fields that the cluster may set if a manifest does not."""
MAYBE_DROPPED: Final = "cannot be removed, and only --base or a new snapshot shows if it was set"
"""The message for an immutable field that a manifest omits and an earlier one may have set."""


class SpecChange(Record):
    """A typed claim or Service before and after a request. `old` is None for a new object."""

    old: Any
    new: Any
    known_fields: Knowledge
    """Which fields of `old` are known."""

    def refuse_changes(self, remedy: RefusalAdvice, *names: str) -> Iterator[InvalidField]:
        """Yield a refusal with this `remedy` for each of the named spec fields that changes."""
        old = as_document(self.old.spec)
        new = as_document(self.new.spec)
        for name in names:
            if old.get(name) == new.get(name):
                continue
            refusal = InvalidField.of_immutable_change(
                ("spec", name), old.get(name), new.get(name), remedy
            )
            is_old_value_unknown = (
                name in _SET_BY_CLUSTER
                and name not in old
                and self.known_fields is Knowledge.MANIFEST_ONLY
            )
            if is_old_value_unknown:
                new_value = show_field_value(new[name])
                why = f"{IMMUTABLE}, and it is not known whether it is {new_value} now"
                refusal = InvalidField(refusal.field, why, is_certain=False)
            yield refusal
