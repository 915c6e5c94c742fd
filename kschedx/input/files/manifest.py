"""One object of the user's manifests, with all its fields as they are written.

kschedx's typed objects exist only for some kinds, and have only the fields that it reads. To
simulate an apply, every object is needed in full, so it is also kept as a `Manifest`.
"""

from typing import Any, Self

from kschedx.base.nested_values import text_at, value_at
from kschedx.base.record import Record
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.served_kinds import is_namespaced
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.kinds import kind_of
from kschedx.model.snapshot.other_objects import name_of_kind
from kschedx.model.snapshot.snapshot import Source

ManifestKey = tuple[str, str, str]
"""The kind, namespace and name of an object."""


class Manifest(Record):
    """An object of any kind, whether or not scheduling reads it."""

    api_version: str
    kind: str
    metadata_object: Object
    """An object with only the name, namespace, labels and annotations.

    It has a namespace even if its kind is cluster-scoped.
    """
    value: dict[str, Any]
    """The whole object as plain values."""
    source: Source

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Manifest({self.key})"

    @classmethod
    def of(
        cls, api_version: str, kind: str, value: dict[str, Any], source: Source, namespace: str
    ) -> Self:
        """Read a manifest. `namespace` is the default for an object without one."""
        metadata = ObjectMeta(
            text_at(value, "metadata.name"),
            text_at(value, "metadata.namespace") or namespace,
            labels=_string_map(value_at(value, "metadata.labels")),
            annotations=_string_map(value_at(value, "metadata.annotations")),
        )
        value = {**value, "apiVersion": api_version, "kind": kind}
        return cls(api_version, kind, Object(metadata=metadata), value, source)

    @property
    def key(self) -> ManifestKey:
        """The object's identity. The namespace is empty if its kind is cluster-scoped."""
        known_kind = kind_of(self.api_version, self.kind)
        item = self.metadata_object
        kind_name = known_kind.name if known_kind else name_of_kind(self.api_version, self.kind)
        has_namespace = known_kind.namespaced if known_kind else is_namespaced(kind_name)
        return kind_name, item.namespace if has_namespace else "", item.name


def _string_map(value: Any) -> dict[str, str]:
    """Return the labels or annotations in `value` that are strings.

    kubectl's last-applied annotation is left out, because it repeats the object with all its data.
    """
    pairs = value.items() if isinstance(value, dict) else ()
    return {key: text for key, text in pairs if isinstance(text, str) and key != LAST_APPLIED}
