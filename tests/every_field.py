"""Kubernetes objects with every field that the API knows, and a text of one's choice in each.

The schema is a short form of the API server's OpenAPI document. To write it anew:

    python -m tests.every_field \\
        $(go env GOMODCACHE)/k8s.io/kubernetes@v1.38.0/api/openapi-spec/swagger.json
"""

from __future__ import annotations

import json
import random
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any, Final

from kschedx.model.snapshot import kinds

SCHEMA: Final = Path(__file__).parent / "fixtures" / "schemas" / "kubernetes-1.38.json"
NOT_READ: Final = ("core.v1.Secret", "core.v1.ConfigMap")
"""Kinds that every dump contains and that no snapshot may."""

Text = Callable[[str], str]
"""The text for a field, by its type and name: "core.v1.Container.image". In a map, "{key}" or
"{value}" is added."""

WORDS: Final[dict[str, tuple[str, ...]]] = {
    "effect": ("NoSchedule", "NoExecute", "PreferNoSchedule"),
    "key": ("disk", "zone"),
    "nodeName": ("", "", "n1"),
    "operator": ("In", "NotIn", "Exists", "DoesNotExist", "Equal"),
    "phase": ("Pending", "Running", "Bound"),
    "protocol": ("TCP", "UDP"),
    "restartPolicy": ("Always",),
    "schedulerName": ("default-scheduler",),
    "status": ("True", "False"),
    "topologyKey": ("zone", "kubernetes.io/hostname"),
    "volumeBindingMode": ("Immediate", "WaitForFirstConsumer"),
    "whenUnsatisfiable": ("DoNotSchedule", "ScheduleAnyway"),
}
"""Field -> texts with which the scheduler looks at more of the object."""
MOSTLY: Final = 0.85
HINDRANCES: Final = frozenset(
    {
        "core.v1.PodSpec.nodeName",
        "core.v1.PodSpec.resourceClaims",
        "core.v1.PodSpec.schedulingGates",
        "core.v1.PodSpec.volumes",
        "meta.v1.ObjectMeta.deletionTimestamp",
    }
)
"""Fields that keep a pod from being scheduled."""
NEEDED: Final = frozenset({"containers", "metadata", "name", "spec"})
VALUES: Final = {
    "boolean": True,
    "integer": 1,
    "number": 1.5,
    "quantity": "1",
    "time": "2026-01-02T03:04:05Z",
}


@cache
def schema() -> dict[str, Any]:
    """Type -> field -> "string", "integer", a type, [the type of items] or {"": of values}."""
    types: dict[str, Any] = json.loads(SCHEMA.read_text())
    return types


def all_kinds() -> tuple[str, ...]:
    """The types of all objects that can be filled."""
    built_in = (kind for kind in kinds.SAVED if not (kind.is_custom or kind.only_names))
    return (*map(_type_name, built_in), *NOT_READ)


class Objects:
    """Makes objects with a text in each field, and with one item in each list and map."""

    def __init__(self, text: Text, has: Callable[[str], bool] = lambda field: True) -> None:
        """`has`: whether an object gets this field."""
        self._text = text
        self._has = has

    def one(self, kind: str) -> dict[str, Any]:
        """An object of this kind, such as "apps.v1.Deployment"."""
        group, version, name = kind.rsplit(".", 2)
        return {"apiVersion": _api_version(group, version), "kind": name, **self._fields(kind)}

    def _fields(self, kind: str) -> dict[str, Any]:
        return {
            name: self._value(wanted, f"{kind}.{name}")
            for name, wanted in schema()[kind].items()
            if name in NEEDED or self._has(f"{kind}.{name}")
        }

    def _value(self, wanted: Any, field: str) -> Any:
        if isinstance(wanted, list):
            return [self._value(wanted[0], field)]
        if isinstance(wanted, dict):
            value = self._value(wanted[""], f"{field}{{value}}")
            return {self._text(f"{field}{{key}}"): value}
        if wanted in schema():
            return self._fields(wanted)
        if wanted == "raw":
            return self._raw(field)
        if field == "resource.v1.CELDeviceSelector.expression":
            return self._selector(field)
        return VALUES[wanted] if wanted in VALUES else self._text(field)

    def _selector(self, field: str) -> str:
        """With a text in every place that can hold one."""
        domain, name, value, start = (self._text(field) for _ in range(4))
        attribute = f"device.attributes['{domain}'].{name}"
        return f"{attribute} == '{value}' || {attribute}.startsWith(\"{start}\")"

    def _raw(self, field: str) -> Any:
        """What such a field holds in practice."""
        if field == "apps.v1.ControllerRevision.data":
            template = self._fields("core.v1.PodTemplateSpec")
            return {"spec": {"template": {"$patch": "replace", **template}}}
        item = json.dumps({"name": self._text(field)})
        return {f"f:{self._text(field)}": {f"k:{item}": {}}}


def cluster(draw: random.Random, text: Text) -> list[dict[str, Any]]:
    """Nodes, pods and others with some of their fields. The scheduler looks at some of the pods."""

    def plausible(field: str) -> str:
        words = WORDS.get(field.rpartition(".")[2], ())
        return draw.choice(words) if words and draw.random() < MOSTLY else text(field)

    def has(field: str) -> bool:
        return draw.random() < (1 - MOSTLY if field in HINDRANCES else 0.5)

    objects = Objects(plausible, has)
    kinds = ("core.v1.Node", "core.v1.Node", "core.v1.Pod", "core.v1.Pod", "core.v1.Pod")
    return [objects.one(kind) for kind in (*kinds, *draw.sample(all_kinds(), 4))]


def _api_version(group: str, version: str) -> str:
    known = next((kind.groups[0] for kind in kinds.SAVED if _group(kind.groups[0]) == group), "")
    return f"{known}/{version}" if known else version


def _group(group: str) -> str:
    return group.partition(".")[0] or "core"


def _type_name(kind: kinds.Kind) -> str:
    return f"{_group(kind.groups[0])}.v1.{kind.name}"


def _short_form(openapi: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """The types that are needed, by their name without "io.k8s.api"."""
    definitions = openapi["definitions"]
    known: dict[str, dict[str, Any]] = {}
    pending = [f"io.k8s.api.{name}" for name in all_kinds()]

    def short(value: dict[str, Any]) -> Any:
        if "$ref" in value:
            name = value["$ref"].removeprefix("#/definitions/")
            if definitions[name].get("properties"):
                pending.append(name)
                return _short_name(name)
            value = definitions[name]
            if name.endswith((".Quantity", "Time")):
                return "quantity" if name.endswith(".Quantity") else "time"
        if value.get("type") == "array":
            return [short(value["items"])]
        if "additionalProperties" in value:
            return {"": short(value["additionalProperties"])}
        if value.get("format") == "int-or-string":
            return value["format"]
        return "raw" if value.get("type", "object") == "object" else value["type"]

    while pending:
        name = pending.pop()
        if _short_name(name) not in known:
            is_object = "x-kubernetes-group-version-kind" in definitions[name]
            known[_short_name(name)] = {
                field: short(value)
                for field, value in definitions[name]["properties"].items()
                if not (is_object and field in ("apiVersion", "kind"))
            }
    return dict(sorted(known.items()))


def _short_name(name: str) -> str:
    return name.removeprefix("io.k8s.").removeprefix("api.").removeprefix("apimachinery.pkg.apis.")


if __name__ == "__main__":
    lines = [
        f"{json.dumps(name)}: {json.dumps(fields, separators=(',', ':'))}"
        for name, fields in _short_form(json.loads(Path(sys.argv[1]).read_text())).items()
    ]
    SCHEMA.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def with_readable_namespaces(items: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Take the slashes out of the objects' namespaces, for which a file would be refused."""
    for metadata in (item["metadata"] for item in items if "namespace" in item["metadata"]):
        metadata["namespace"] = metadata["namespace"].replace("/", ".")
    return items
