"""Writes the names of the fields that the operators' CRDs define, as `check` reads them.

    python -m tests.judges.operators.field_names CRDS.yaml... \\
        >kschedx/model/snapshot/admission/crd_fields.tsv

The files are the CRDs of the versions in docs/reference/operators.md. Each row is a type of object:
its name, then its fields. A field that holds such objects has their type after a colon. Maps,
metadata and free-form objects have none.
"""

import sys
from collections.abc import Iterator
from functools import reduce
from pathlib import Path
from typing import Any

from msgspec import inspect

from kschedx.model.api.pod import PodSpec, PodTemplate
from kschedx.model.ecosystem.owner_kind import CONTAINERS, INIT_CONTAINERS, POD_SPEC
from kschedx.model.snapshot.custom_resources import TYPES, shape_of
from kschedx.model.snapshot.kinds import ALL
from tests.judges.workloads.managers import documents_in

Fields = dict[str, "Fields"]
"""The fields of an object, each with its own. An object without any may have all."""
_HEAD: Fields = {name: {} for name in ("apiVersion", "kind", "metadata", "status")}
_OTHER_PODS = {"zookeeper", "jmxTrans"}
"""Fields of older versions of Strimzi whose pods kschedx does not know."""


def _shape(info: inspect.Type) -> Any:
    """Return the fields that a workload's type reads, in the form of `shape_of`."""
    match info:
        case inspect.StructType(cls=cls) if cls is PodTemplate:
            return {"spec": POD_SPEC}
        case inspect.StructType(fields=fields):
            return {field.encode_name: _shape(field.type) for field in fields}
        case inspect.UnionType(types=options):
            return next(filter(None, map(_shape, options)), None)
    return None


def _union(first: Fields, second: Fields) -> Fields:
    return {name: _union(first.get(name, {}), second.get(name, {})) for name in first | second}


def _defined(schema: Any) -> Fields:
    if "items" in schema:
        return _defined(schema["items"])
    if schema.get("x-kubernetes-preserve-unknown-fields"):
        return {}
    stated = schema.get("properties", {})
    return {name: {} if name == "metadata" else _defined(part) for name, part in stated.items()}


def _pod_specs(fields: Fields) -> Iterator[Fields]:
    yield from [fields] if {"nodeName", "overhead"} <= set(fields) else ()
    for inner in fields.values():
        yield from _pod_specs(inner)


def _with_read_fields(fields: Fields, shape: Any, pod: Fields) -> Fields:
    """Add the fields that kschedx reads. Some CRDs do not describe their pods or containers."""
    if isinstance(shape, list):
        return _with_read_fields(fields, shape[0], pod)
    if shape in (POD_SPEC, CONTAINERS, INIT_CONTAINERS):
        return _union(fields, pod if shape == POD_SPEC else pod[CONTAINERS])
    if isinstance(shape, dict) and shape.get("spec") == POD_SPEC:
        return {"metadata": {}, "spec": pod}
    if not (isinstance(shape, dict) and fields):
        return fields
    read = (name for name in shape if "/" not in name)
    return fields | {
        name: _with_read_fields(fields.get(name, {}), shape[name], pod) for name in read
    }


def _row(fields: Fields, types: dict[str, str]) -> str:
    """Return the text for some fields. `types` gets the name for the text of each inner object."""
    words = []
    for name, inner in sorted(fields.items()):
        if (text := _row(inner, types)) and text not in types:
            taken = sum(type_name.partition("-")[0] == name for type_name in types.values())
            types[text] = f"{name}-{taken + 1}"
        words.append(f"{name}:{types[text]}" if text else name)
    return " ".join(words)


def main(*files: str) -> None:
    kinds = {(row.groups[0], row.kind): row for row in ALL if row.is_custom}
    specs: dict[tuple[str, str], Fields] = {}
    for crd in (document["spec"] for file in files for document in documents_in(Path(file))):
        if (key := (crd["group"], crd["names"]["kind"])) in kinds:
            for version in crd["versions"]:
                fields = _defined(version["schema"]["openAPIV3Schema"]).get("spec", {})
                specs[key] = _union(specs.get(key, {}), fields)
    pod: Fields = {name: {} for name in PodSpec.__struct_encode_fields__}
    pod = reduce(
        _union, (pod_spec for spec in specs.values() for pod_spec in _pod_specs(spec)), pod
    )
    types: dict[str, str] = {}
    for key, spec in sorted(specs.items()):
        kind = kinds[key]
        shape = shape_of(*key) if key in TYPES else _shape(inspect.type_info(kind.type))["spec"]
        known = {name: field for name, field in spec.items() if name not in _OTHER_PODS}
        if known.get("volumeClaimTemplates") == {}:  # OpenKruise does not describe them
            known["volumeClaimTemplates"] = (
                _HEAD | pod["volumes"]["ephemeral"]["volumeClaimTemplate"]
            )
        whole = _HEAD | {"spec": _with_read_fields(known, shape, pod)}
        sys.stdout.write(f"{kind.name}\t{_row(whole, types)}\n")
    sys.stdout.writelines(sorted(f"{name}\t{text}\n" for text, name in types.items()))


if __name__ == "__main__":
    main(*sys.argv[1:])
