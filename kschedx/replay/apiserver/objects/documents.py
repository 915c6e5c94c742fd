"""Helpers for "documents": Kubernetes objects as plain JSON values.

kschedx has objects in two forms. A document can have every field, which merging and validation
need. A typed object, such as a `Deployment`, has only the fields that kschedx reads. This module
converts documents to typed objects, imitates what kubectl and the server change before they store a
document, and finds parts of one.
"""

import json
from base64 import b64encode
from functools import cache
from typing import Any

from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.input.files.old_versions import to_current_version, with_original_version
from kschedx.model.api.convert import convert
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED


def typed_without_defaults[T: Object](document: Value, kind: type[T]) -> T:
    """Convert a document to the type `kind`, without adding defaults. Raises WrongTypeError."""
    version = str(document.get("apiVersion", ""))
    kind_name = str(document.get("kind", ""))
    item = convert(to_current_version(version, kind_name, document), kind)
    return with_original_version(item, version)


def typed_with_defaults[T: Object](document: Value, kind: type[T], release: Release) -> T:
    """Convert a document to the type `kind`, with the server's defaults. Raises WrongTypeError."""
    return apply_defaults(typed_without_defaults(document, kind), release)


def with_string_data_encoded(document: Value) -> Value:
    """Return a Secret with its `stringData` encoded into `data`, as the server stores it.

    A later apply that drops a key from `stringData` therefore does not remove it. Other documents
    are returned unchanged.
    """
    if document.get("kind") != "Secret" or not isinstance(document.get("stringData"), dict):
        return document
    secret = dict(document)
    texts = secret.pop("stringData").items()
    encoded = {
        key: b64encode(str(text or "").encode(errors="replace")).decode() for key, text in texts
    }
    data = secret.get("data")
    return secret | {"data": (data if isinstance(data, dict) else {}) | encoded}


def with_last_applied(document: Value, manifest: Value) -> Value:
    """Return `document` with `manifest` in kubectl's last-applied-configuration annotation."""
    metadata = document.get("metadata") or {}
    text = json.dumps(manifest, default=str, ensure_ascii=False, separators=(",", ":"))
    annotations = {**(metadata.get("annotations") or {}), LAST_APPLIED: text}
    return document | {"metadata": metadata | {"annotations": annotations}}


def metadata_of(document: Any) -> Object:
    """Return a typed object that has only the labels and annotations of a document of any kind."""

    def string_map(name: str) -> dict[str, str]:
        entries = value_at(document, f"metadata.{name}")
        if not isinstance(entries, dict):
            return {}
        return {str(key): str(value) for key, value in entries.items()}

    metadata = ObjectMeta(labels=string_map("labels"), annotations=string_map("annotations"))
    return Object(metadata=metadata)


def pod_spec_in(document: Any) -> Value | None:
    """Return the pod spec of a pod, a workload or a CronJob; None for other objects."""
    paths = "spec.jobTemplate.spec.template.spec", "spec.template.spec", "spec"
    specs = (value_at(document, path) for path in paths)
    return next((spec for spec in specs if isinstance(spec, dict) and "containers" in spec), None)


def containers_in(document: Value) -> list[Value]:
    """Return the init containers and containers of a document. They are not copies."""
    spec = pod_spec_in(document) or {}
    containers = [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]
    return [container for container in containers if isinstance(container, dict)]


def add_start_settings(pod_spec: Value, item: Object) -> None:
    """Add to a pod spec the fields that a snapshot file keeps in the facts of `item`."""
    if settings := item.metadata.facts.start_settings:
        _add_saved_fields(pod_spec, as_document(settings.without_setup))


def _add_saved_fields(spec: Value, saved: Value) -> None:
    """Add the fields in `saved` to a pod spec or a container, so that an edit can find them."""
    for name, saved_value in saved.items():
        if name in ("containers", "initContainers"):
            saved_by_name = {entry.get("name"): entry for entry in saved_value}
            for container in spec.get(name) or ():
                _add_saved_fields(container, saved_by_name.get(container.get("name"), {}))
        elif isinstance(spec.setdefault(name, saved_value), dict):
            spec[name] = saved_value | spec[name]


def untyped_object_for(name: ObjectName, document: Value) -> Object:
    """Return an object of a kind without a type. It has only its metadata and its kind's name."""
    metadata = replace(metadata_of(document).metadata, name=name.name, namespace=name.namespace)
    return _class_for(name.kind)(metadata=metadata)


@cache
def _class_for(kind: str) -> type[Object]:
    return type("UntypedObject", (Object,), {"kind_name": kind}, frozen=True, kw_only=True)
