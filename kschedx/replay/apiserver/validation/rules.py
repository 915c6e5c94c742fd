"""The kinds of validation rules, such as "a number is within limits" or "a field is required".

`rule_table.py` uses these classes to describe what the API server refuses. A rule is given a part
of a manifest as plain JSON values, such as one container, whose values are known to have the right
types. The `path` of a rule is relative to that part, as in "ports.*.name". A rule's message never
quotes a value, because that may be secret.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from kschedx.base.nested_values import Address, split_path, value_at
from kschedx.base.record import Record
from kschedx.base.words import join_all
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR
from kschedx.model.api.schema import Value
from kschedx.replay.apiserver.validation.formats import StringFormat


class RuleViolation(Record):
    """A field that breaks a rule."""

    segments: Address
    why: str
    """The rest of a sentence that begins with the field, such as "must not be negative"."""
    judged_value: Any = None
    """The values that the rule has judged, to tell whether a variable like ${TAG} is at fault."""
    is_missing_field: bool = False
    """Whether a field is missing, which proves nothing if the object is only partly known."""
    intended_segments: Address = ()
    """The path at which the value probably belongs; `segments` if only quotes are wrong."""
    is_superfluous: bool = False
    """Whether the object means the same without the value."""
    lacks_value: bool = False
    """Whether the rule asks for a value, and the field is empty or missing."""
    misses_saved_field: bool = False
    """Whether a snapshot file has the missing field, so that an edit of it proves the absence."""


class ValidationRule(Record, kw_only=True):
    """The base class of all rules.

    A rule holds from Kubernetes 1.`since_minor` to 1.`until_minor`.
    """

    when: str = ""
    """A condition on another field, without which the rule does not apply; empty for none.

    It is "PATH=VALUE|VALUE", or "PATH" for any value. An empty VALUE matches an unset field, and a
    leading "!" negates the condition.
    """
    since_minor: int = OLDEST_MINOR
    until_minor: int = NEWEST_MINOR

    @property
    def holds_always(self) -> bool:
        """Whether the rule holds in all supported releases."""
        return (self.since_minor, self.until_minor) == (OLDEST_MINOR, NEWEST_MINOR)

    def violations(self, value: Value) -> Iterator[RuleViolation]:
        """Yield the violations of this rule in `value`, if the condition `when` is met."""
        if not self.when or _meets_condition(self.when, value):
            yield from self._problems(value)

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        raise NotImplementedError

    @property
    def _condition(self) -> str:
        """The end of a message that states `when`, such as " if type is Exact"; else empty."""
        if not self.when:
            return ""
        path, _, values = self.when.lstrip("!").partition("=")
        state = "set"
        if values:
            state = join_with_or([value or "not set" for value in values.split("|")])
        conjunction = "unless" if self.when.startswith("!") else "if"
        return f" {conjunction} {path} is {state}"


def _meets_condition(condition: str, value: Value) -> bool:
    """Return whether `value` meets a condition in the format of `ValidationRule.when`."""
    is_negated = condition.startswith("!")
    path, has_values, values = condition.lstrip("!").partition("=")
    actual = value_at(value, path)
    if has_values:
        text = str(actual).lower() if isinstance(actual, bool) else str(actual or "")
        matches = text in values.split("|")
    else:
        matches = is_set(actual)
    return matches != is_negated


def is_set(value: Any) -> bool:
    """Return whether a field counts as set. For the server, {} does, but "" and [] do not."""
    return value not in (None, "", [])


def join_with_or(words: Any) -> str:
    """Return a list of words as text, such as "a, b or c"."""
    *first, last = words
    return f"{', '.join(first)} or {last}" if first else str(last)


def values_at(value: Any, path: str) -> Iterator[tuple[Address, Any]]:
    """Yield the values at a path such as "ports.*.name", each with its exact segments.

    "*" stands for every item of a list or value of a map. If the last field of the path is absent,
    its value is None. If an earlier one is absent, nothing is yielded.
    """
    return _walk_path(value, split_path(path), ())


def _walk_path(
    value: Any, keys: tuple[str, ...], segments: Address
) -> Iterator[tuple[Address, Any]]:
    """Follow the remaining `keys` from `value`, which was reached by `segments`."""
    if not keys:
        yield segments, value
    elif keys[0] != "*" and isinstance(value, dict):
        yield from _walk_path(value.get(keys[0]), keys[1:], (*segments, keys[0]))
    elif keys[0] == "*" and isinstance(value, dict | list):
        children: Iterable[tuple[Any, Any]] = (
            value.items() if isinstance(value, dict) else enumerate(value)
        )
        for segment, child in children:
            yield from _walk_path(child, keys[1:], (*segments, segment))


class TextRule(ValidationRule):
    """A string must have a format. An empty string counts as absent, unless it is a list item."""

    path: str
    format: StringFormat
    may_be_empty: bool = True
    """False if the field is a pointer in Go, so that the server can tell "" from no value."""

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, text in values_at(value, self.path):
            is_stated = isinstance(text, str) and (text or isinstance(segments[-1], int))
            if text == "" and not self.may_be_empty:
                yield RuleViolation(
                    segments, "must not be empty", is_superfluous=True, lacks_value=True
                )
            elif is_stated and not self.format.accepts(text):
                yield RuleViolation(
                    segments, f"must be {self.format.description}{self._condition}", text
                )


class Keys(ValidationRule):
    """The keys of a map must have a format."""

    path: str
    format: StringFormat

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, _ in values_at(value, f"{self.path}.*"):
            if not self.format.accepts(key := str(segments[-1])):
                yield RuleViolation(
                    segments, f"has an invalid key, which must be {self.format.description}", key
                )


class Choice(ValidationRule):
    """A string must be one of `words`. It may be empty only if `words` includes ""."""

    path: str
    words: tuple[str, ...]

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, text in values_at(value, self.path):
            if text is not None and text not in self.words:
                allowed = join_with_or(filter(None, self.words))
                yield RuleViolation(segments, f"must be {allowed}{self._condition}", text)


class Between(ValidationRule):
    """A whole number must be within limits. By default, it must only not be negative."""

    path: str
    lowest: int = 0
    highest: int | None = None

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, number in values_at(value, self.path):
            if not isinstance(number, int | float):
                continue
            if number < self.lowest or (self.highest is not None and number > self.highest):
                yield RuleViolation(segments, f"must {self._limits}{self._condition}")

    @property
    def _limits(self) -> str:
        """The limits in words that follow "must", such as "be between 1 and 100"."""
        if self.highest is not None:
            if self.lowest < 0:  # The tables use the lowest int32 to say that there is no minimum.
                return f"be at most {self.highest}"
            return f"be between {self.lowest} and {self.highest}"
        return f"be at least {self.lowest}" if self.lowest else "not be negative"


class Amount(ValidationRule):
    """A quantity must not be negative. Without `allows_zero`, it must be positive."""

    path: str
    allows_zero: bool = True

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, amount in values_at(value, self.path):
            if amount is not None and to_nano(amount) < (0 if self.allows_zero else 1):
                yield RuleViolation(
                    segments, "must not be negative" if self.allows_zero else "must be positive"
                )


class Length(ValidationRule):
    """A string must have at most `maximum` characters, or a list at most that many items."""

    path: str
    maximum: int

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, sequence in values_at(value, self.path):
            if sequence and len(sequence) > self.maximum:
                noun = "characters" if isinstance(sequence, str) else "items"
                yield RuleViolation(segments, f"must have at most {self.maximum} {noun}", sequence)


class Required(ValidationRule):
    """A field must be set."""

    path: str

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, field_value in values_at(value, self.path):
            if not is_set(field_value):
                yield RuleViolation(
                    segments,
                    f"is required{self._condition}",
                    is_missing_field=field_value is None,
                    lacks_value=True,
                )


class Forbidden(ValidationRule):
    """A field must be unset or false."""

    path: str

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for segments, field_value in values_at(value, self.path):
            if is_set(field_value) and field_value is not False:
                yield RuleViolation(segments, f"is not allowed{self._condition or ' here'}")


class OneOf(ValidationRule):
    """Exactly one of several fields must be set."""

    names: str
    """The names of the fields, separated by spaces."""
    is_optional: bool = False
    """Whether it is also valid to set none of the fields."""

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        names = self.names.split()
        # The server cannot tell a 0, such as a port's number, from no value.
        set_names = [name for name in names if is_set(value.get(name)) and value[name] != 0]
        if len(set_names) > 1:
            yield RuleViolation((set_names[1],), f"is not allowed beside {set_names[0]}")
        elif not (set_names or self.is_optional):
            yield RuleViolation((), f"needs {join_with_or(names)}", is_missing_field=True)


class Unique(ValidationRule):
    """No two items of a list may have the same values in all the fields `names`."""

    path: str
    names: str = "name"
    """The names of the fields, separated by spaces."""

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        seen = []
        names = self.names.split()
        for segments, item in values_at(value, f"{self.path}.*"):
            key = [value_at(item, name) for name in names]
            if any(key) and key in seen:
                why = f"is not unique: an earlier item has the same {join_all(names)}"
                yield RuleViolation((*segments, names[0]), why)
            seen.append(key)


class RelationRule(ValidationRule):
    """Several fields must agree with each other. `test` is a function from `relations.py`."""

    test: Callable[[Value], Iterator[RuleViolation]]

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        return self.test(value)
