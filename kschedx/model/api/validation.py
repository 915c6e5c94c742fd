"""The result of the API server's validation of an object."""

from collections.abc import Iterable
from enum import Enum, auto
from typing import Any, Final, Self

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record

IMMUTABLE: Final = "cannot be changed"
_FREE_TEXT: Final = frozenset(
    {"annotations", "binaryData", "data", "opaque", "options", "volumeAttributes"}
)
"""The fields that can hold anything, such as credentials."""
_SECRET_PARAMETER: Final = lazy_compile(r"(?i)secret|passw|token|key|credential|url")


class RefusalAdvice(Record):
    """Advice on how to make the API server accept a manifest."""

    action: str
    """The instruction, without a full stop."""
    note: str = ""
    """What one must know before one follows it."""
    harm: str = ""
    command: str = ""
    values: tuple[tuple[str, str | int | None], ...] = ()
    """The new values of the refused field or of those beside it. None removes one."""
    or_keep: bool = False
    """Whether keeping the field's old value is the other way out."""


RECREATE_IT: Final = RefusalAdvice("Recreate the object", or_keep=True)


class ValidationFault(Enum):
    """The kind of reason for which the API server refuses a manifest."""

    COMBINATION = auto()
    """The value does not agree with the stored object, or with a workload's other settings."""
    RESOURCES = auto()
    """A request does not agree with its limit, so no such pod can be created."""
    OF_PODS = auto()
    """The server takes the workload, but refuses the pods or claims that it then creates."""
    VALUE = auto()
    """The field has a wrong type or format, or is missing."""
    UNKNOWN_FIELD = auto()
    NOT_SERVED = auto()
    """The server does not have the kind in this API version."""
    CONFLICT = auto()
    """Another manager owns the field, and a server-side apply does not overwrite it."""


class InvalidField(Record):
    """A field that the API server rejects, and why.

    The two parts form a sentence, such as "spec.strategy.type" + "must be RollingUpdate or
    Recreate".
    """

    field: str
    why: str
    remedy: RefusalAdvice | None = None
    """Advice on how to correct the field; None if that is obvious."""
    path: tuple[str | int, ...] = ()
    """The steps to the value at fault, in or below `field`. An item is its index or "[NAME]"."""
    is_certain: bool = True
    """Whether the refusal is known. If not, `why` says what it depends on."""
    needs_recreation: bool = False
    """Whether the value is valid, but only for a new object."""
    fault: ValidationFault = ValidationFault.COMBINATION
    meant: tuple[str | int, ...] = ()
    """Where the value belongs. If that is where it is, it only needs other quotes."""
    is_superfluous: bool = False
    """Whether the object means the same without the value."""

    @property
    def has_workaround(self) -> bool:
        """Whether a change of the stored object may make the API server accept the manifest."""
        has_command = bool(self.remedy and self.remedy.command)
        return self.needs_recreation or has_command or self.field.endswith(".rollingUpdate")

    @property
    def top_field(self) -> str:
        """The field of the spec that holds the value, or that of the object if it has no spec."""
        return self.field.removeprefix("spec.").partition(".")[0]

    @property
    def message(self) -> str:
        return f"{format_path(self.path) or self.field} {self.why}".lstrip()

    @classmethod
    def immutable(cls, field: str) -> Self:
        return cls(field, IMMUTABLE, RECREATE_IT, needs_recreation=True)

    @classmethod
    def changed(
        cls, path: tuple[str, ...], old: Any, new: Any, remedy: RefusalAdvice | None = None
    ) -> Self:
        """Return the refusal of an immutable value. None stands for no value.

        It has both values, unless they may be secret.
        """
        private = _private_part(path)
        values = f" from {shown(old)} to {shown(new)}"
        if private or not (_is_plain(old) and _is_plain(new)):
            path = private or path
            values = ""
        return cls(".".join(path[:2]), IMMUTABLE + values, remedy, path, needs_recreation=True)


def format_path(path: Iterable[str | int]) -> str:
    """Return a path as messages show it, such as "spec.ports[0].name"."""
    steps = (f"[{step}]" if isinstance(step, int) else step for step in path)
    return ".".join(steps).replace(".[", "[")


def _private_part(path: tuple[str, ...]) -> tuple[str, ...]:
    """Return the start of a path below which nothing is quoted; empty if all of it may be."""
    for length, key in enumerate(path, 1):
        below = "".join(path[length:])
        if key in _FREE_TEXT or (key == "parameters" and _SECRET_PARAMETER.search(below)):
            return path[:length]
    return ()


def _is_plain(value: Any) -> bool:
    return not any(
        isinstance(member, dict) for member in (value if isinstance(value, list) else [value])
    )


def shown(value: Any) -> str:
    """Return a value as messages show it, such as "[IPv4]" or "unset"."""
    if isinstance(value, list | tuple) and all(isinstance(item, str) for item in value):
        return f"[{', '.join(value)}]"
    if value is None or (value and isinstance(value, str)):
        return value or "unset"
    return msgspec.json.encode(value, enc_hook=str).decode()
