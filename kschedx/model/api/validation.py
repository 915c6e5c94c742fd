"""Types that describe why the API server would reject a manifest, and what to do about it.

kschedx imitates the API server's validation, so that a user learns of a refusal before applying a
change. Each problem is an `InvalidField`, such as "spec.selector cannot be changed", which may
carry a `RefusalAdvice`. Messages quote a field's old and new value unless these may be secret.
"""

from collections.abc import Iterable
from enum import Enum, auto
from typing import Any, Final, Self

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record

IMMUTABLE: Final = "cannot be changed"
_FREE_TEXT_FIELDS: Final = frozenset(
    {"annotations", "binaryData", "data", "opaque", "options", "volumeAttributes"}
)
"""The fields that can hold anything, including credentials. Their values are never quoted."""
_SECRET_PARAMETER: Final = lazy_compile(r"(?i)secret|passw|token|key|credential|url")
"""A pattern for the keys in a map `parameters` whose values may be secret."""


class RefusalAdvice(Record):
    """Advice on how to make the API server accept a manifest."""

    action: str
    """The instruction, without a full stop."""
    note: str = ""
    """What the user must know before following the instruction."""
    harm: str = ""
    """The damage that following the instruction does, such as recreating pods; else empty."""
    kubectl_arguments: tuple[str, ...] = ()
    """The arguments with which kubectl carries out the instruction; empty if it cannot."""
    values: tuple[tuple[str, str | int | None], ...] = ()
    """(name, new value) for the refused field or its sibling fields. None removes the field."""
    can_keep_old_value: bool = False
    """Whether the user can instead avoid the refusal by keeping the field's old value."""


RECREATE_ADVICE: Final = RefusalAdvice("Recreate the object", can_keep_old_value=True)


class ValidationFault(Enum):
    """The kind of reason for which the API server refuses a manifest."""

    COMBINATION = auto()
    """The value does not agree with the stored object, or with a workload's other settings."""
    RESOURCES = auto()
    """A request does not agree with its limit, so no such pod can be created."""
    OF_PODS = auto()
    """The server accepts the workload, but refuses the pods or claims that it then creates."""
    VALUE = auto()
    """The field has a wrong type or format, or is missing."""
    UNKNOWN_FIELD = auto()
    NOT_SERVED = auto()
    """The server does not have the kind in this API version."""
    CONFLICT = auto()
    """Another manager owns the field, and a server-side apply does not overwrite it."""


class InvalidField(Record):
    """A field that the API server rejects, and why.

    `field` and `why` form a sentence, such as "spec.strategy.type" + "must be RollingUpdate or
    Recreate".
    """

    field: str
    why: str
    remedy: RefusalAdvice | None = None
    """Advice on how to correct the field; None if that is obvious."""
    path: tuple[str | int, ...] = ()
    """The keys that lead from the object's root to the invalid value, at or below `field`.

    An item of a list is given by its index or as "[NAME]".
    """
    is_certain: bool = True
    """Whether the refusal is known. If not, `why` says what it depends on."""
    has_exception: bool = False
    """Whether the server accepts the value in a rare state that the input does not show.

    `why` names that state. The refusal is so likely that it fails the change like a certain one,
    but the answer says that it "may" happen.
    """
    needs_recreation: bool = False
    """Whether the value is valid, but only for a new object."""
    fault: ValidationFault = ValidationFault.COMBINATION
    meant: tuple[str | int, ...] = ()
    """The path that the author probably meant, for a misspelt or misplaced field; else empty.

    If it equals `path`, the value is in the right place and only needs quotes added or removed.
    """
    is_superfluous: bool = False
    """Whether the value can be removed without changing the object's meaning, like a duplicate."""
    changed_parts: frozenset[str] = frozenset()
    """If `field` is an immutable pod template or pod spec, what changes in it, such as "image"."""
    old_and_new: tuple[str, ...] = ()
    """The two values of an immutable field, as `why` quotes them; empty if it quotes none."""

    @property
    def has_workaround(self) -> bool:
        """Whether a change of the stored object may make the API server accept the manifest."""
        has_command = bool(self.remedy and self.remedy.kubectl_arguments)
        # A refused `rollingUpdate` section may be left over in the stored object.
        return self.needs_recreation or has_command or self.field.endswith(".rollingUpdate")

    @property
    def top_field(self) -> str:
        """The first part of `field` after any "spec.": "strategy" for "spec.strategy.type"."""
        return self.field.removeprefix("spec.").partition(".")[0]

    @property
    def message(self) -> str:
        return f"{format_path(self.path) or self.field} {self.why}".lstrip()

    @classmethod
    def immutable(cls, field: str) -> Self:
        """Return the refusal of a change to an immutable field, without quoting its values."""
        return cls(field, IMMUTABLE, RECREATE_ADVICE, needs_recreation=True)

    @classmethod
    def of_immutable_change(
        cls, path: tuple[str, ...], old: Any, new: Any, remedy: RefusalAdvice | None = None
    ) -> Self:
        """Return the refusal of a change to the immutable value at `path`. None means unset.

        The message quotes the old and the new value, unless they may be secret or contain maps.
        """
        secret_prefix = _secret_prefix(path)
        shown: tuple[str, ...] = show_field_value(old), show_field_value(new)
        if secret_prefix or _contains_map(old) or _contains_map(new):
            path = secret_prefix or path
            shown = ()
        values = f" from {' to '.join(shown)}" if shown else ""
        field = ".".join(path[:2])  # such as "spec.selector"
        return cls(
            field, IMMUTABLE + values, remedy, path, needs_recreation=True, old_and_new=shown
        )


def format_path(path: Iterable[str | int]) -> str:
    """Return a path as messages show it, such as "spec.ports[0].name"."""
    steps = (f"[{step}]" if isinstance(step, int) else step for step in path)
    return ".".join(steps).replace(".[", "[")


def _secret_prefix(path: tuple[str, ...]) -> tuple[str, ...]:
    """Return the path up to the first field that may hold secrets; empty if there is none."""
    for length, key in enumerate(path, 1):
        keys_below = "".join(path[length:])
        if key in _FREE_TEXT_FIELDS or (
            key == "parameters" and _SECRET_PARAMETER.search(keys_below)
        ):
            return path[:length]
    return ()


def _contains_map(value: Any) -> bool:
    """Return whether the value is a map, or a list that has a map as an item."""
    if isinstance(value, list):
        return any(isinstance(item, dict) for item in value)
    return isinstance(value, dict)


def show_field_value(value: Any) -> str:
    """Return a value as messages show it, such as "[IPv4]" or "unset"."""
    if isinstance(value, list | tuple) and all(isinstance(item, str) for item in value):
        return f"[{', '.join(value)}]"
    if value is None:
        return "unset"
    if isinstance(value, str) and value:  # an empty string is shown as JSON, with its quotes
        return value
    return msgspec.json.encode(value, enc_hook=str).decode()
