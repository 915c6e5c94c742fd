"""CEL device selectors, which are compiled once and then evaluated for many devices.

A ResourceClaim or DeviceClass chooses devices with a CEL expression. This module is the entry point
for finding out whether a device matches such an expression, and why:

    selector = compile_selector("device.driver == 'gpu.example.com'", minor=35)
    selector.matches(device)     # True, False, or raises EvaluationError
    selector.decided_by(device)  # the part of the expression that decided, with the values it read

Upstream: dynamic-resource-allocation cel/compile.go (v0.35.4, v0.38.0-rc.0).
Differences: before 1.38, list attributes (off by default) have no value.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property, lru_cache, partial
from typing import Final

from kschedx.base.record import Record, field
from kschedx.model.api.devices import Device as PublishedDevice
from kschedx.model.api.devices import DeviceAttribute
from kschedx.model.cel.errors import (
    CompileError,
    EvaluationError,
    NotEvaluatedError,
    SourceError,
    StoppedError,
)
from kschedx.model.cel.values import DomainMap, Quantity, Semver, type_name
lazy from kschedx.model.cel.checker import Checker
lazy from kschedx.model.cel.evaluator import Planner, evaluate
lazy from kschedx.model.cel.explain import DecidingPart, find_deciding_part
lazy from kschedx.model.cel.parser import parse
lazy from kschedx.model.cel.tree import Expr
lazy from kschedx.model.cel.types import ANY, BOOL, DYN

_LIST_ATTRIBUTES_MINOR: Final = 37
"""The first Kubernetes minor version in which CEL allows device attributes to be lists."""
_NOT_A_BOOL_REASONS: Final = frozendict() | {
    "string": "unsupported native conversion from string to 'bool'",
    "int": "unsupported type conversion from 'int' to bool",
    "uint": "unsupported type conversion from 'uint' to bool",
    "double": "type conversion error from Double to 'bool'",
    "kubernetes.Semver": "type conversion error from 'Semver' to 'bool'",
    "kubernetes.Quantity": "type conversion error from 'Quantity' to 'bool'",
}
"""Upstream's reason why a selector's result is not a bool, by the type of the result."""


class Version(Record):
    """A device attribute that is a semantic version."""

    text: str


Scalar = bool | int | str | Version
Attribute = Scalar | tuple[Scalar, ...] | None
"""The value of a device attribute; None if the scheduler does not support its type."""


class CelDevice(Record, dict=True):
    """A device in the form that CEL selectors read.

    Create only one instance per device, because it caches its CEL value. Names of attributes and
    capacities have the form "domain/name". If the domain is missing, the driver's name is used.
    """

    driver: str
    attributes: Mapping[str, Attribute] = field(default_factory=dict)
    capacity: Mapping[str, str] = field(default_factory=dict)
    """The capacities by name, as quantity strings from the ResourceSlice."""
    allow_multiple_allocations: bool = False

    @cached_property
    def variables(self) -> dict[str, object]:
        """The CEL variables for this device. Raises EvaluationError for an invalid value."""
        attributes = {name: _to_cel_value(name, value) for name, value in self.attributes.items()}
        capacity = {name: Quantity.parse(text) for name, text in self.capacity.items()}
        return {
            "device": {
                "driver": self.driver,
                "allowMultipleAllocations": self.allow_multiple_allocations,
                "attributes": self._group_by_domain(attributes),
                "capacity": self._group_by_domain(capacity),
            }
        }

    def _group_by_domain(self, values: Mapping[str, object]) -> DomainMap:
        """Turn {"domain/name": value} into {"domain": {"name": value}}."""
        domains: dict[object, dict[object, object]] = {}
        for name, value in values.items():
            domain, slash, identifier = name.partition("/")
            if not slash:
                domain = self.driver
                identifier = name
            domains.setdefault(domain, {})[identifier] = value
        return DomainMap(domains)


def _to_cel_value(name: str, value: Attribute) -> object:
    """Convert an attribute to a CEL value. Raises EvaluationError, which mentions `name`."""
    if value is None:
        raise EvaluationError(f"attribute {name}: unsupported attribute value")
    if isinstance(value, tuple):
        return [_to_cel_value(name, item) for item in value]
    if not isinstance(value, Version):
        return value
    try:
        return Semver.parse(value.text)
    except EvaluationError as error:
        raise EvaluationError(f"attribute {name}: parse semantic version: {error}") from None


class CelSelector(Record, eq=False):
    """A compiled device selector."""

    expression: str
    _tree: Expr
    _evaluate: Callable[[dict[str, object]], object]
    _planner: Planner

    def matches(self, device: CelDevice) -> bool:
        """Return whether the device matches the selector.

        Raises EvaluationError, with the scheduler's message, if the expression fails. Raises
        NotEvaluatedError if kschedx cannot evaluate the expression.
        """
        try:
            value = self._evaluate(device.variables)
        except StoppedError as error:
            raise EvaluationError(str(error)) from None
        except RecursionError:
            raise NotEvaluatedError("the expression is nested too deeply for kschedx") from None
        if isinstance(value, bool):
            return value
        result_type = type_name(value)
        reason = _NOT_A_BOOL_REASONS.get(
            result_type, f"type conversion error from {result_type} to 'bool'"
        )
        raise EvaluationError(
            f"CEL result of type {result_type} could not be converted to bool: {reason}"
        )

    def decided_by(self, device: CelDevice) -> DecidingPart:
        """Explain the selector's result for this device: a match, a mismatch or an error.

        This method never raises an exception.
        """
        try:
            variables = device.variables
        except EvaluationError as error:  # no part of the expression is to blame
            return DecidingPart(self.expression, None, str(error))
        return find_deciding_part(self.expression, self._tree, self._planner, variables)


@lru_cache(maxsize=4096)
def compile_selector(expression: str, minor: int) -> CelSelector:
    """Compile an expression as kube-scheduler 1.<minor> does. Results are cached.

    Raises CompileError, with the scheduler's message, if the expression is invalid. Raises
    NotEvaluatedError if kschedx cannot tell whether it is valid.
    """
    syntax_errors: list[SourceError] = []
    try:
        tree = parse(expression, syntax_errors)
        if tree is None:
            raise CompileError(_format_errors(expression, syntax_errors))
        # An attribute's type is known only at run time. So a selector that is just an attribute
        # may be a bool, and is valid.
        attribute_type = DYN if minor >= _LIST_ATTRIBUTES_MINOR else ANY
        checked = Checker(attribute_type, minor).check(tree)
        if checked.errors:
            raise CompileError(_format_errors(expression, checked.errors))
        if checked.types[tree] not in (BOOL, attribute_type):
            result_type = checked.types[tree]
            raise CompileError(f"must evaluate to bool or the unknown type, not {result_type}")
        planner = Planner(checked)
        return CelSelector(expression, tree, partial(evaluate, planner.plan(tree)), planner)
    except RecursionError:
        raise NotEvaluatedError("the expression is nested too deeply for kschedx") from None


def _format_errors(expression: str, errors: list[SourceError]) -> str:
    """Format compile errors in source order, each with its line and a caret below it."""
    lines = []
    for error in sorted(errors, key=lambda error: error.offset):
        text_before = expression[: error.offset]
        line_number = text_before.count("\n") + 1
        column = len(text_before) - (text_before.rfind("\n") + 1)
        line = expression.split("\n")[line_number - 1].replace("\t", " ")
        # Below characters that are not ASCII, cel-go prints full-width dots and carets.
        dots = "".join("." if character.isascii() else "\uff0e" for character in line[:column])
        caret = "^" if line[column : column + 1].isascii() else "\uff3e"
        lines.append(f"ERROR: <input>:{line_number}:{column + 1}: {error.problem}")
        lines.append(f" | {line}\n | {dots}{caret}")
    return "compilation failed: " + "\n".join(lines)


def to_selector_device(driver: str, device: PublishedDevice, *, lists: bool = True) -> CelDevice:
    """Convert a device from a ResourceSlice of this driver into the input for CEL selectors.

    `lists` says whether the scheduler supports attributes that are lists.
    """
    return CelDevice(
        driver=driver,
        attributes={
            name: _attribute_value(attribute, lists=lists)
            for name, attribute in device.attributes.items()
        },
        capacity={name: str(capacity.value) for name, capacity in device.capacity.items()},
        allow_multiple_allocations=bool(device.allow_multiple_allocations),
    )


def _attribute_value(attribute: DeviceAttribute, *, lists: bool) -> Attribute:
    """Return the value of whichever field of the attribute is set, or None if none is.

    The fields that hold lists are ignored unless `lists` is true.
    """
    versions = tuple(map(Version, attribute.version_values or ()))
    list_value = (
        attribute.int_values or attribute.bool_values or attribute.string_values or versions
    )
    if list_value and lists:
        return list_value
    if attribute.version_value is not None:
        return Version(attribute.version_value)
    if attribute.string_value is not None:
        return attribute.string_value
    return attribute.int_value if attribute.bool_value is None else attribute.bool_value
