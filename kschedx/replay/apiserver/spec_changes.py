"""The refusal of changed fields in the spec of a claim or a Service."""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.validation import IMMUTABLE, InvalidField, RefusalAdvice, shown

_FILLED_IN: Final = frozenset(
    {"storageClassName", "volumeName"}
    | {"clusterIP", "healthCheckNodePort", "ipFamilies", "loadBalancerClass"}
)
"""The fields that the cluster may set if a manifest does not."""
MAYBE_DROPPED: Final = "cannot be removed, and only --base or a new snapshot shows if it was set"


class SpecChange(Record):
    """An object before and after its manifest is applied."""

    old: Any
    new: Any
    is_stored: bool
    """Whether `old` is what the cluster has.

    Otherwise it lacks the values that the cluster sets.
    """

    def changes(self, remedy: RefusalAdvice, *names: str) -> Iterator[InvalidField]:
        """Yield a refusal for each of these fields of the spec that changes."""
        old = as_document(self.old.spec)
        new = as_document(self.new.spec)
        for name in names:
            if old.get(name) != new.get(name):
                field = InvalidField.changed(("spec", name), old.get(name), new.get(name), remedy)
                if name in _FILLED_IN and name not in old and not self.is_stored:
                    why = f"{IMMUTABLE}, and it is not known whether it is {shown(new[name])} now"
                    field = InvalidField(field.field, why, is_certain=False)
                yield field
