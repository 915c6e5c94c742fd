"""Every slip in the samples: one field is left out, gets another value, or is added."""

import copy
import json
from collections import defaultdict
from functools import cache
from pathlib import Path

import yaml

from kschedx.model.api.schema import schema_of
from kschedx.model.api.validation import format_path

NAMESPACE = "slips"
_FIXED = (("apiVersion",), ("kind",), ("metadata",))
_TEXTS = ("", "-", "/a", "../a", "a.b", "a=b", "1a", "150%", "x" * 60, "x" * 64)
_LARGE = {
    "ConfigMap a: data is too large": ("data", "a.conf"),
    "ConfigMap a: annotations are too large": ("metadata", "annotations"),
}


@cache
def samples():
    text = Path(__file__).with_name("samples.yaml").read_text()
    return json.loads(json.dumps(yaml.load(text, yaml.SafeLoader)))  # noqa: TID251


def _places(value, schema, path=()):
    """Yield the path of each value below, with the value and its schema."""
    if isinstance(value, dict | list):
        for step, part in value.items() if isinstance(value, dict) else enumerate(value):
            inner = schema.item_schema if schema.is_list else schema.field_schema(step)
            yield (*path, step), part, inner
            yield from _places(part, inner, (*path, step))


def _of_sample(sample):
    schema = schema_of(sample["apiVersion"], sample["kind"])
    return [((), sample, schema), *_places(sample, schema)]


def _other_values(value, schema):
    """Yield what a hand or a template makes of a value."""
    if schema.type in ("integer-or-string", "quantity"):
        yield from (-1, 0, 70000, "-1", "500m", "80", "a_b", "150%")
    elif isinstance(value, bool):
        yield from (not value, str(value).lower())
    elif isinstance(value, int):
        yield from (-1, 0, value + 1, value * 1000, 70000, 2**31, str(value))
    elif isinstance(value, str):
        yield from (*_TEXTS, value.swapcase(), f"{value} ", value[:-1], f"{value}_v2", 1)
    elif isinstance(value, list):
        yield from ([], value + value[-1:], value[0])
    else:
        yield {}
        yield from ({**value, "a b": text} for text in list(value.values())[:1] if schema.is_map)


def _with(sample, path, value):
    parent = item = copy.deepcopy(sample)
    for step in path[:-1]:
        parent = parent[step]
    if value is None:
        del parent[path[-1]]
    else:
        parent[path[-1]] = value
    return item


def _fields_by_type():
    """Return a value for each field that any sample has, by the type with that field."""
    fields = defaultdict(dict)
    for sample in samples():
        for path, value, schema in _of_sample(sample):
            if path and schema.fields and path[-1] != "metadata":
                fields[schema.type] = value | fields[schema.type]
    fields["PodSpec"]["ephemeralContainers"] = [{"name": "debug", "image": "example.org/a:1"}]
    return fields


def slips_of(sample, fields):
    """Yield each slip in one object, with its description. `fields` may be added."""
    for path, value, schema in _of_sample(sample)[1:]:
        others = () if path in _FIXED else (None, *_other_values(value, schema))
        slips = [(path, other) for other in others if other != value or other is None]
        added = fields.get(schema.type, {}) if path not in _FIXED else {}
        slips += (((*path, key), added[key]) for key in added if key not in value)
        for place, other in slips:
            text = "absent" if other is None else json.dumps(other)[:70]
            yield f"{format_path(place)} = {text}", _with(sample, place, other)


@cache
def cases():
    """Return the samples and their slips by name."""
    found, fields = {}, _fields_by_type()
    for sample in samples():
        title = f"{sample['kind']} {sample['metadata']['name']}"
        found[title] = sample
        found |= {f"{title}: {text}": item for text, item in slips_of(sample, fields)}
    large = "x" * (1 << 21)
    for name, path in _LARGE.items():
        found[name] = _with(
            found["ConfigMap a"], path, large if path[0] == "data" else {"a": large}
        )
    return {name: item for name, item in found.items() if item["metadata"].get("name")}
