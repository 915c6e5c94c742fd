"""Device selectors, which are compiled once and then evaluated for many devices.

    selector = compile_selector("device.driver == 'gpu.example.com'", minor=35)
    selector.matches(device)     # True, False, or raises EvaluationError
    selector.decided_by(device)  # the part of the expression that decided, with the values it read

Upstream: dynamic-resource-allocation cel/compile.go (v0.35.4, v0.38.0-rc.0).
Differences: before 1.38, list attributes (off by default) have no value.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Final

from kschedx.base.record import Record, cached_property, field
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

if TYPE_CHECKING:  # the compiler loads slowly, and most clusters have no selectors
    from kschedx.model.cel.evaluator import Planner
    from kschedx.model.cel.explain import DecidingPart
    from kschedx.model.cel.tree import Expr

_DYNAMIC_ATTRIBUTES: Final = 37
"""The first Kubernetes minor version in which CEL allows device attributes to be lists."""
_NO_BOOL: Final = {
    "string": "unsupported native conversion from string to 'bool'",
    "int": "unsupported type conversion from 'int' to bool",
    "uint": "unsupported type conversion from 'uint' to bool",
    "double": "type conversion error from Double to 'bool'",
    "kubernetes.Semver": "type conversion error from 'Semver' to 'bool'",
    "kubernetes.Quantity": "type conversion error from 'Quantity' to 'bool'",
}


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
        attributes = {name: _attribute(name, each) for name, each in self.attributes.items()}
        capacity = {name: Quantity.parse(each) for name, each in self.capacity.items()}
        return {
            "device": {
                "driver": self.driver,
                "allowMultipleAllocations": self.allow_multiple_allocations,
                "attributes": self._by_domain(attributes),
                "capacity": self._by_domain(capacity),
            }
        }

    def _by_domain(self, values: Mapping[str, object]) -> DomainMap:
        domains: dict[object, dict[object, object]] = {}
        for name, value in values.items():
            domain, slash, identifier = name.partition("/")
            key = (domain, identifier) if slash else (self.driver, name)
            domains.setdefault(key[0], {})[key[1]] = value
        return DomainMap(domains)


def _attribute(name: str, value: Attribute) -> object:
    if value is None:
        raise EvaluationError(f"attribute {name}: unsupported attribute value")
    if isinstance(value, tuple):
        return [_attribute(name, each) for each in value]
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
    _plan: Planner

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
        kind = type_name(value)
        reason = _NO_BOOL.get(kind, f"type conversion error from {kind} to 'bool'")
        raise EvaluationError(f"CEL result of type {kind} could not be converted to bool: {reason}")

    def decided_by(self, device: CelDevice) -> DecidingPart:
        """Explain the selector's result for this device: a match, a mismatch or an error.

        This method never raises an exception.
        """
        from kschedx.model.cel.explain import DecidingPart, decide

        try:
            names = device.variables
        except EvaluationError as error:  # no part of the expression is to blame
            return DecidingPart(self.expression, None, str(error))
        return decide(self.expression, self._tree, self._plan, names)


@lru_cache(maxsize=4096)
def compile_selector(expression: str, minor: int) -> CelSelector:
    """Compile an expression as kube-scheduler 1.<minor> does. Results are cached.

    Raises CompileError, with the scheduler's message, if the expression is invalid. Raises
    NotEvaluatedError if kschedx cannot tell whether it is valid.
    """
    from kschedx.model.cel.checker import Checker
    from kschedx.model.cel.evaluator import Planner, evaluate
    from kschedx.model.cel.parser import parse
    from kschedx.model.cel.types import ANY, BOOL, DYN

    mistakes: list[SourceError] = []
    try:
        tree = parse(expression, mistakes)
        if tree is None:
            raise CompileError(_format_errors(expression, mistakes))
        attribute = DYN if minor >= _DYNAMIC_ATTRIBUTES else ANY
        checked = Checker(attribute, minor).check(tree)
        if checked.mistakes:
            raise CompileError(_format_errors(expression, checked.mistakes))
        if checked.types[tree] not in (BOOL, attribute):
            kind = checked.types[tree]
            raise CompileError(f"must evaluate to bool or the unknown type, not {kind}")
        plan = Planner(checked)
        return CelSelector(expression, tree, partial(evaluate, plan.plan(tree)), plan)
    except RecursionError:
        raise NotEvaluatedError("the expression is nested too deeply for kschedx") from None


def _format_errors(expression: str, mistakes: list[SourceError]) -> str:
    """Format compile errors in source order, each with its line and a caret below it."""
    lines = []
    for mistake in sorted(mistakes, key=lambda each: each.at):
        before = expression[: mistake.at]
        number = before.count("\n") + 1
        column = len(before) - (before.rfind("\n") + 1)
        line = expression.split("\n")[number - 1].replace("\t", " ")
        dots = "".join("." if character.isascii() else "\uff0e" for character in line[:column])
        mark = "^" if line[column : column + 1].isascii() else "\uff3e"
        lines.append(f"ERROR: <input>:{number}:{column + 1}: {mistake.problem}")
        lines.append(f" | {line}\n | {dots}{mark}")
    return "compilation failed: " + "\n".join(lines)


def to_selector_device(driver: str, device: PublishedDevice, *, lists: bool = True) -> CelDevice:
    """Convert a device from a ResourceSlice of this driver into the input for CEL selectors.

    `lists` says whether the scheduler supports attributes that are lists.
    """
    return CelDevice(
        driver=driver,
        attributes={name: _value(each, lists=lists) for name, each in device.attributes.items()},
        capacity={name: str(each.value) for name, each in device.capacity.items()},
        allow_multiple_allocations=bool(device.allow_multiple_allocations),
    )


def _value(attribute: DeviceAttribute, *, lists: bool) -> Attribute:
    versions = tuple(map(Version, attribute.version_values or ()))
    values = attribute.int_values or attribute.bool_values or attribute.string_values or versions
    if values and lists:
        return values
    if attribute.version_value is not None:
        return Version(attribute.version_value)
    if attribute.string_value is not None:
        return attribute.string_value
    return attribute.int_value if attribute.bool_value is None else attribute.bool_value
