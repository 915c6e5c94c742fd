"""Manifest: one object with all its fields, as it is written."""

from typing import Any, Self

from kschedx.base.record import Record
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.served_kinds import is_namespaced
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import kind_of
from kschedx.model.snapshot.other_objects import name_of_kind
from kschedx.model.snapshot.snapshot import Source

ManifestKey = tuple[str, str, str]
"""The kind, namespace and name of an object."""


class Manifest(Record):
    """An object of any kind, whether or not scheduling reads it."""

    api_version: str
    kind: str
    item: Object
    """The name, labels and annotations. It has a namespace even if its kind has none."""
    value: dict[str, Any]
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
            labels=_texts(value_at(value, "metadata.labels")),
            annotations=_texts(value_at(value, "metadata.annotations")),
        )
        value = {**value, "apiVersion": api_version, "kind": kind}
        return cls(api_version, kind, Object(metadata=metadata), value, source)

    @property
    def key(self) -> ManifestKey:
        known = kind_of(self.api_version, self.kind)
        item = self.item
        name = known.name if known else name_of_kind(self.api_version, self.kind)
        has_namespace = known.namespaced if known else is_namespaced(name)
        return name, item.namespace if has_namespace else "", item.name


def _texts(value: Any) -> dict[str, str]:
    """Return labels or annotations, except the one that repeats the object with its data."""
    pairs = value.items() if isinstance(value, dict) else ()
    return {key: text for key, text in pairs if isinstance(text, str) and key != LAST_APPLIED}
