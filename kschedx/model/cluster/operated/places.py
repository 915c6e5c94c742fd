"""Finds the parts of a custom resource that describe sets of pods, and reads their fields."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.ecosystem.compared_operators import COMPARED, Additions
from kschedx.model.ecosystem.operator_pods import POD_RULES, PodRules
from kschedx.model.ecosystem.operators import Scalar
from kschedx.model.snapshot.custom_resources import (
    CustomResource,
    key_of_items,
    split_path,
    value_at,
)
from kschedx.model.snapshot.files.field_path import FieldPath, Where

_HERE: Final = "@"
"""The start of a path that is relative to its place, and not to the spec."""


class ResourceField(Record):
    """A field of a custom resource."""

    resource: CustomResource
    path: FieldPath
    """The path below `spec`. An item of a list is selected by its name, or else by its number."""

    def __str__(self) -> str:
        steps = (
            f"[{segment.value}]"
            if isinstance(segment, Where)
            else f"[{segment}]"
            if str(segment).isdecimal()
            else f".{segment}"
            for segment in self.path
        )
        return f"spec{''.join(steps)}"

    @property
    def is_stated(self) -> bool:
        return self.value not in (None, "", [], {})

    @property
    def value(self) -> Any:
        value = self.resource.spec
        for step in self.path:
            if isinstance(step, Where):  # an operator names a container that has no name
                items = value if isinstance(value, list) else ()
                key = step.path[0]
                value = next((v for v in items if value_at(v, key) in (step.value, "", None)), None)
            else:
                value = value_at(value, str(step).replace(".", r"\."))
        return value


class ResourcePart(Record):
    """The part of a custom resource that describes one set of pods, such as a node set."""

    resource: CustomResource
    field: str = ""
    """The set's field below `spec`, such as "nodeSets"; empty if the resource has only one set."""
    index: int | None = None
    """The set's position, if the field is a list."""
    key: str = ""
    """The field that names the items of that list."""
    paths: Mapping[str, str] | None = None
    """The path of each setting below this place, if it is one of the kind's `other_paths`."""

    @property
    def rules(self) -> PodRules:
        rules = POD_RULES[self.resource.group, self.resource.kind]
        return rules.of_part.get(self.field, rules)

    @property
    def is_compared(self) -> bool:
        return (self.resource.group, self.resource.kind) in COMPARED

    @property
    def additions(self) -> Additions:
        return COMPARED.get((self.resource.group, self.resource.kind), Additions())

    @property
    def name(self) -> str:
        if self.index is None:
            return self.rules.part_names.get(self.field, self.field)
        return str(self.resource.value(f"{self.field}.{self.index}.{self.key}", self.index))

    def _concrete(self, path: str) -> str:
        indexed = self.field if self.index is None else f"{self.field}.{self.index}"
        marker = _HERE if path.startswith(_HERE) else self.resource.known.placeholder
        return path.replace(marker, indexed).lstrip(".") if marker else path

    def below(self, path: str) -> Any:
        """Return the value at a path that starts at this place, or None."""
        return self.value(f"{_HERE}.{path}")

    def places_below(self, part: str) -> Iterator[ResourcePart]:
        """Yield the places that a part such as "steps[]" stands for, starting at this place."""
        return places_in(self.resource, self._concrete(f"{_HERE}.{part}"))

    def value(self, path: str, default: Any = None) -> Any:
        """Return the value at a path of the table, which may contain the placeholder."""
        return self.resource.value(self._concrete(path), default) if path else default

    def path_of(self, setting: str) -> str:
        if self.paths is not None:
            return f"{_HERE}.{self.paths[setting]}" if setting in self.paths else ""
        return self.resource.known.read_paths.get(setting, "")

    def setting(self, setting: str, default: Any = None) -> Any:
        return self.value(self.path_of(setting), default)

    def scalar(self, wanted: Scalar) -> str:
        """Return the path of the resource's image, version or roles; empty if the kind has none."""
        return next(
            (path for path, setting in self.resource.known.settings.items() if setting is wanted),
            "",
        )

    def fields(self, path: str, rest: FieldPath = ()) -> Iterator[ResourceField]:
        """Yield the field at a path of the table, followed by `rest`; nothing for an empty path."""
        if path:
            steps: list[str | Where] = []
            value = self.resource.spec
            for step in split_path(self._concrete(path)):
                value = value_at(value, step)
                keys = (key for key in (self.key, "name") if value_at(value, key) is not None)
                key = next(keys, "") if step.isdecimal() else ""
                steps.append(Where((key,), value[key]) if key else step)
            yield ResourceField(self.resource, (*steps, *rest))


def places_of(resource: CustomResource) -> Iterator[ResourcePart]:
    """Yield the place of each set of pods in a resource."""
    rules = ResourcePart(resource).rules
    for part in resource.known.parts or ("",):
        if not part:
            yield ResourcePart(resource)
        elif part != rules.shared_part and (
            part not in rules.optional or resource.value(part) is not None
        ):
            yield from places_in(resource, part)


def places_in(resource: CustomResource, part: str) -> Iterator[ResourcePart]:
    """Yield the places that a part such as "nodeSets[name]" stands for: one for each item."""
    paths = resource.known.other_paths.get(part)

    def expand(path: str) -> Iterator[ResourcePart]:
        field, bracket, rest = path.partition("[")
        if not bracket:
            yield ResourcePart(resource, path, paths=paths)
            return
        rest = rest.partition("]")[2]
        for n in range(len(resource.value(field, ()))):
            last = ResourcePart(resource, field, n, key_of_items(part), paths)
            yield from expand(f"{field}.{n}{rest}") if rest else (last,)

    return expand(part)
