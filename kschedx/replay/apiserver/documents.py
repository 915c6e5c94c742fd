"""Objects as plain values: the form in which the server stores them, and their parts."""

import json
from base64 import b64encode
from typing import Any, TypeVar

from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.files.convert import convert
from kschedx.model.snapshot.files.old_versions import to_current_version

T = TypeVar("T", bound=Object)


def as_stated(document: Value, kind: type[T]) -> T:
    """Return an object in its type, without defaults. Raises WrongTypeError."""
    version, name = (str(document.get(key, "")) for key in ("apiVersion", "kind"))
    return convert(to_current_version(version, name, document), kind)


def as_typed(document: Value, kind: type[T], release: Release) -> T:
    """Return an object in its type, with defaults. Raises WrongTypeError."""
    return apply_defaults(as_stated(document, kind), release)


def as_stored(document: Value) -> Value:
    """Move a Secret's `stringData` into its `data`, from which no later apply removes it."""
    if document.get("kind") != "Secret" or not isinstance(document.get("stringData"), dict):
        return document
    rest = dict(document)
    texts = rest.pop("stringData").items()
    encoded = {
        key: b64encode(str(text or "").encode(errors="replace")).decode() for key, text in texts
    }
    data = rest.get("data")
    return rest | {"data": (data if isinstance(data, dict) else {}) | encoded}


def with_last_applied(document: Value, manifest: Value) -> Value:
    """Return an object with the annotation from which the next apply learns what was dropped."""
    metadata = document.get("metadata") or {}
    text = json.dumps(manifest, default=str, ensure_ascii=False, separators=(",", ":"))
    annotations = {**(metadata.get("annotations") or {}), LAST_APPLIED: text}
    return document | {"metadata": metadata | {"annotations": annotations}}


def metadata_of(document: Any) -> Object:
    """Return an object with the labels and annotations of a document, whatever its kind."""

    def texts(name: str) -> dict[str, str]:
        found = value_at(document, f"metadata.{name}")
        return {str(k): str(text) for k, text in found.items()} if isinstance(found, dict) else {}

    return Object(metadata=ObjectMeta(labels=texts("labels"), annotations=texts("annotations")))


def pod_spec_in(document: Any) -> Value | None:
    """Return the pod spec of a pod, a workload or a CronJob; None for other objects."""
    paths = "spec.jobTemplate.spec.template.spec", "spec.template.spec", "spec"
    specs = (value_at(document, path) for path in paths)
    return next((spec for spec in specs if isinstance(spec, dict) and "containers" in spec), None)


def containers_in(document: Value) -> list[Value]:
    """Return the containers and init containers of an object, which the caller may change."""
    spec = pod_spec_in(document) or {}
    lists = spec.get("initContainers"), spec.get("containers")
    return [each for items in lists for each in items or () if isinstance(each, dict)]
