"""Finds the parts of a custom resource that describe sets of pods, and reads their fields.

An Elasticsearch with the node sets "hot" and "warm" has two such parts, also called places. The
table `OWNER_KINDS` says where each kind keeps a "setting" of its pods, such as "replicas", as a
path with a placeholder: "nodeSets[NAME].count". A `ResourcePart` replaces the placeholder with its
own position, and so reads `spec.nodeSets.1.count`.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.nested_values import split_path, value_at
from kschedx.base.record import Record
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS, OperatorAdditions
from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.ecosystem.owner_kind import Scalar
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.custom_resources import CustomResource, key_of_items
from kschedx.model.snapshot.field_path import FieldPath, Where

_HERE: Final = "@"
"""The start of a path that is relative to a `ResourcePart`, and not to the resource's spec."""


class ResourceField(Record):
    """A field of a custom resource."""

    resource: CustomResource
    path: FieldPath
    """The path below `spec`. An item of a list is selected by its name, or else by its number."""

    def __str__(self) -> str:
        text = "spec"
        for segment in self.path:
            if isinstance(segment, Where):
                text += f"[{segment.value}]"
            elif str(segment).isdecimal():
                text += f"[{segment}]"
            else:
                text += f".{segment}"
        return text

    @property
    def is_stated(self) -> bool:
        return self.value not in (None, "", [], {})

    @property
    def value(self) -> Any:
        """The field's value in the resource; None if it is absent."""
        value = self.resource.spec
        for step in self.path:
            if isinstance(step, Where):  # selects the item of a list by a field, such as its name
                items = value if isinstance(value, list) else ()
                key = step.path[0]
                # An item without a name matches too: an operator names such a container itself.
                names = (step.value, "", None)
                value = next((item for item in items if value_at(item, key) in names), None)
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
    """The field that identifies the items of that list, such as "name"."""
    paths: Mapping[str, str] | None = None
    """The path of each setting relative to this part; None if the kind's usual paths apply."""

    @property
    def pod_rules(self) -> PodRules:
        """How the operator names, labels and counts the pods of this part."""
        rules = POD_RULES[self.resource.group, self.resource.kind]
        return rules.rules_by_part.get(self.field, rules)

    @property
    def is_model_verified(self) -> bool:
        """Whether kschedx's model of this kind was compared with the real operator."""
        return (self.resource.group, self.resource.kind) in COMPARED_OPERATORS

    @property
    def operator_additions(self) -> OperatorAdditions:
        """The containers and defaults that the operator adds; empty unless `is_model_verified`."""
        return COMPARED_OPERATORS.get(
            (self.resource.group, self.resource.kind), OperatorAdditions()
        )

    @property
    def name(self) -> str:
        """The name of this set of pods, such as "hot" for a node set, or "driver" for Spark."""
        if self.index is None:
            return self.pod_rules.part_names.get(self.field, self.field)
        return str(self.resource.value(f"{self.field}.{self.index}.{self.key}", self.index))

    def _resolve(self, path: str) -> str:
        """Return a path with this part's position in place of the placeholder, or of "@"."""
        position = self.field if self.index is None else f"{self.field}.{self.index}"
        marker = _HERE if path.startswith(_HERE) else self.resource.owner_kind.placeholder
        return path.replace(marker, position).lstrip(".") if marker else path

    def below(self, path: str) -> Any:
        """Return the value at a path that is relative to this part; None if it is absent."""
        return self.value(f"{_HERE}.{path}")

    def places_below(self, part: str) -> Iterator[ResourcePart]:
        """Yield the parts that a pattern such as "steps[]" stands for, relative to this part."""
        return places_in(self.resource, self._resolve(f"{_HERE}.{part}"))

    def value(self, path: str, default: Any = None) -> Any:
        """Return the value at a path below `spec`, which may contain the kind's placeholder.

        Return `default` if the field is absent, or if `path` is empty.
        """
        return self.resource.value(self._resolve(path), default) if path else default

    def path_of(self, setting: str) -> str:
        """Return the path of a setting such as "tolerations"; empty if there is no such field."""
        if self.paths is not None:
            return f"{_HERE}.{self.paths[setting]}" if setting in self.paths else ""
        return self.resource.owner_kind.read_paths.get(setting, "")

    def setting(self, setting: str, default: Any = None) -> Any:
        """Return this part's value of a setting such as "tolerations", or else `default`."""
        return self.value(self.path_of(setting), default)

    def path_of_scalar(self, wanted: Scalar) -> str:
        """Return the path of the resource's image, version or roles; empty if the kind has none."""
        for path, scalar in self.resource.owner_kind.extra_fields.items():
            if scalar is wanted:
                return path
        return ""

    def fields_at(self, path: str, rest: FieldPath = ()) -> Iterator[ResourceField]:
        """Yield the one field at `path`, or at `rest` below it. Yield nothing for an empty `path`.

        `path` may contain the kind's placeholder. The field need not exist in the resource.
        """
        if not path:
            return
        steps: list[str | Where] = []
        value = self.resource.spec
        for step in split_path(self._resolve(path)):
            value = value_at(value, step)
            # Select an item of a list by its name, if it has one, and not by its position.
            name_keys = (key for key in (self.key, "name") if value_at(value, key) is not None)
            name_key = next(name_keys, "") if step.isdecimal() else ""
            steps.append(Where((name_key,), value[name_key]) if name_key else step)
        yield ResourceField(self.resource, (*steps, *rest))


def places_of(resource: CustomResource) -> Iterator[ResourcePart]:
    """Yield one part for each set of pods that a resource describes."""
    rules = ResourcePart(resource).pod_rules
    for part in resource.owner_kind.part_paths or ("",):
        if not part:  # the kind has only one set of pods, which the spec itself describes
            yield ResourcePart(resource)
        elif part != rules.shared_part:  # a shared part has settings, but no pods
            is_absent = part in rules.optional_parts and resource.value(part) is None
            if not is_absent:
                yield from places_in(resource, part)


def places_in(resource: CustomResource, part: str) -> Iterator[ResourcePart]:
    """Yield the parts that a pattern such as "nodeSets[name]" stands for: one for each item."""
    paths = resource.owner_kind.other_paths.get(part)

    def expand(pattern: str) -> Iterator[ResourcePart]:
        field, bracket, rest = pattern.partition("[")
        if not bracket:
            yield ResourcePart(resource, pattern, paths=paths)
            return
        rest = rest.partition("]")[2]
        for index in range(len(resource.value(field, ()))):
            if rest:  # the pattern goes on below the item, perhaps with another list
                yield from expand(f"{field}.{index}{rest}")
            else:
                yield ResourcePart(resource, field, index, key_of_items(part), paths)

    return expand(part)
