"""The manifests of Kubernetes' own kinds with all their fields, which the API server compares."""

from base64 import b64encode
from typing import Any, Final, Self

from kschedx.api.meta import Object, ObjectMeta
from kschedx.base.record import Record
from kschedx.ecosystem.custom_resources import text_at
from kschedx.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.snapshot import Source

CONTENT: Final = ("data", "binaryData", "stringData")
"""The fields of a Secret or ConfigMap whose values are not kept."""


class BuiltInManifest(Record):
    """An object of a built-in kind as it is written, whether or not scheduling reads it."""

    api_version: str
    kind: str
    item: Object
    """The name, labels and annotations. It has a namespace even if its kind has none."""
    fields: dict[str, Any]
    """All fields but the metadata. A Secret or ConfigMap has a hash in place of each value."""
    source: Source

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
        fields = {name: part for name, part in value.items() if name not in ("metadata", "status")}
        for name in CONTENT if kind in ("Secret", "ConfigMap") else ():
            content = fields.pop(name, None)
            if isinstance(content, dict):
                fields[name] = {key: _hash(kind, name, entry) for key, entry in content.items()}
        return cls(api_version, kind, Object(metadata=metadata), fields, source)


def _texts(value: Any) -> dict[str, str]:
    """Return labels or annotations, except the one that repeats the object with its data."""
    pairs = value.items() if isinstance(value, dict) else ()
    return {key: text for key, text in pairs if isinstance(text, str) and key != LAST_APPLIED}


def _hash(kind: str, field: str, value: Any) -> str:
    """Return a hash that is valid only in this process, and equal for equal stored bytes."""
    text = "" if value is None else str(value)
    if field == "stringData":
        text = b64encode(text.encode(errors="replace")).decode()
    elif (kind, field) != ("ConfigMap", "data"):
        text = "".join(text.split())
    return f"#{hash(text)}"
