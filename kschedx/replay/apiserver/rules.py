"""The kinds of rules by which the API server validates the fields of one type.

A rule sees an object of its type whose values have the right types. It quotes no value, which may
be secret.
"""

from collections.abc import Callable, Iterator
from typing import Any

from kschedx.base.record import Record
from kschedx.base.words import join_all
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.release import NEWEST, OLDEST
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.custom_resources import split_path, value_at
from kschedx.replay.apiserver.formats import StringFormat

Steps = tuple[str | int, ...]


class RuleViolation(Record):
    """What a rule has found."""

    steps: Steps
    why: str
    """The rest of a sentence that begins with the field, such as "must not be negative"."""
    subject: Any = None
    """The values that the rule has judged."""
    is_absence: bool = False
    """Whether a field is missing, which proves nothing if the object is only partly known."""
    meant: Steps = ()
    """Where the value belongs. If that is where it is, it only needs other quotes."""
    is_superfluous: bool = False
    """Whether the object means the same without the value."""


class ValidationRule(Record, kw_only=True):
    """One rule, which holds from Kubernetes 1.`since` to 1.`until`."""

    when: str = ""
    """A condition on another field: "PATH=VALUE|VALUE", or "PATH" for any value.

    An empty value stands for none, and a leading "!" negates the condition.
    """
    since: int = OLDEST
    until: int = NEWEST

    @property
    def holds_always(self) -> bool:
        return (self.since, self.until) == (OLDEST, NEWEST)

    def problems(self, value: Value) -> Iterator[RuleViolation]:
        if not self.when or _holds(self.when, value):
            yield from self._problems(value)

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        raise NotImplementedError

    @property
    def _condition(self) -> str:
        """The end of a refusal that names the condition, such as " if type is Exact"."""
        path, _, values = self.when.lstrip("!").partition("=")
        stated = _either([each or "not set" for each in values.split("|")]) if values else "set"
        return self.when and f" {'unless' if self.when[0] == '!' else 'if'} {path} is {stated}"


def _holds(condition: str, value: Value) -> bool:
    path, equals, values = condition.lstrip("!").partition("=")
    found = value_at(value, path)
    text = str(found).lower() if isinstance(found, bool) else str(found or "")
    return (text in values.split("|") if equals else is_set(found)) != (condition[0] == "!")


def is_set(value: Any) -> bool:
    """Return whether Go can tell a value from an absent one, as it can for {} but not for ""."""
    return value not in (None, "", [])


def _either(words: Any) -> str:
    *first, last = words
    return f"{', '.join(first)} or {last}" if first else str(last)


def values_at(value: Any, path: str) -> Iterator[tuple[Steps, Any]]:
    """Yield what is at a path such as "ports.*.name", where "*" is each item or value.

    Only the last field is also yielded if it is absent.
    """
    return _below(value, split_path(path), ())


def _below(value: Any, keys: tuple[str, ...], steps: Steps) -> Iterator[tuple[Steps, Any]]:
    if not keys:
        yield steps, value
    elif keys[0] != "*" and isinstance(value, dict):
        yield from _below(value.get(keys[0]), keys[1:], (*steps, keys[0]))
    elif keys[0] == "*" and isinstance(value, dict | list):
        for step, part in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _below(part, keys[1:], (*steps, step))


class TextRule(ValidationRule):
    """A string has a format. An empty one counts as absent, unless it is an item of a list."""

    path: str
    format: StringFormat
    may_be_empty: bool = True
    """False for a pointer, in which Go can tell an empty string from none."""

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, text in values_at(value, self.path):
            is_stated = isinstance(text, str) and (text or isinstance(steps[-1], int))
            if text == "" and not self.may_be_empty:
                yield RuleViolation(steps, "must not be empty", is_superfluous=True)
            elif is_stated and not self.format.accepts(text):
                yield RuleViolation(steps, f"must be {self.format.words}{self._condition}", text)


class Keys(ValidationRule):
    """The keys of a map have a format."""

    path: str
    format: StringFormat

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, _ in values_at(value, f"{self.path}.*"):
            if not self.format.accepts(key := str(steps[-1])):
                yield RuleViolation(
                    steps, f"has an invalid key, which must be {self.format.words}", key
                )


class Choice(ValidationRule):
    """A string is one of some words. It may be empty only if that is one of them."""

    path: str
    words: tuple[str, ...]

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, text in values_at(value, self.path):
            if text is not None and text not in self.words:
                allowed = _either(filter(None, self.words))
                yield RuleViolation(steps, f"must be {allowed}{self._condition}", text)


class Between(ValidationRule):
    """A whole number is within limits."""

    path: str
    lowest: int = 0
    highest: int | None = None

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, number in values_at(value, self.path):
            if not isinstance(number, int | float):
                continue
            if number < self.lowest or (self.highest is not None and number > self.highest):
                yield RuleViolation(steps, f"must {self._limits}{self._condition}")

    @property
    def _limits(self) -> str:
        if self.highest is not None:
            if self.lowest < 0:
                return f"be at most {self.highest}"
            return f"be between {self.lowest} and {self.highest}"
        return f"be at least {self.lowest}" if self.lowest else "not be negative"


class Amount(ValidationRule):
    """A quantity is not negative."""

    path: str
    allows_zero: bool = True

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, amount in values_at(value, self.path):
            if amount is not None and to_nano(amount) < (0 if self.allows_zero else 1):
                yield RuleViolation(
                    steps, "must not be negative" if self.allows_zero else "must be positive"
                )


class Length(ValidationRule):
    """A string or a list has a maximum length."""

    path: str
    most: int

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, found in values_at(value, self.path):
            if found and len(found) > self.most:
                noun = "characters" if isinstance(found, str) else "items"
                yield RuleViolation(steps, f"must have at most {self.most} {noun}", found)


class Required(ValidationRule):
    """A field is set."""

    path: str

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, found in values_at(value, self.path):
            if not is_set(found):
                yield RuleViolation(
                    steps, f"is required{self._condition}", is_absence=found is None
                )


class Forbidden(ValidationRule):
    """A field is not set, or is false."""

    path: str

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for steps, found in values_at(value, self.path):
            if is_set(found) and found is not False:
                yield RuleViolation(steps, f"is not allowed{self._condition or ' here'}")


class OneOf(ValidationRule):
    """Exactly one of some fields is set, or at most one."""

    names: str
    is_optional: bool = False

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        stated = [name for name in self.names.split() if is_set(value.get(name))]
        stated = [name for name in stated if value[name] != 0]
        if stated[1:]:
            yield RuleViolation((stated[1],), f"is not allowed beside {stated[0]}")
        elif not (stated or self.is_optional):
            yield RuleViolation((), f"needs {_either(self.names.split())}", is_absence=True)


class Unique(ValidationRule):
    """No two items of a list have the same values in some fields."""

    path: str
    names: str = "name"

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        seen = []
        names = self.names.split()
        for steps, item in values_at(value, f"{self.path}.*"):
            key = [value_at(item, name) for name in names]
            if any(key) and key in seen:
                why = f"is not unique: an earlier item has the same {join_all(names)}"
                yield RuleViolation((*steps, names[0]), why)
            seen.append(key)


class RelationRule(ValidationRule):
    """Several fields agree, as a function tests."""

    test: Callable[[Value], Iterator[RuleViolation]]

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        return self.test(value)
