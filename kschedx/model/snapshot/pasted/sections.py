"""Section, the outline of what `kubectl describe` prints, and the notations of its values.

Upstream: kubectl pkg/describe/describe.go (1.17 to 1.34).
A reader raises ValueError or LookupError for text that is not in its notation.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any, Final, NamedTuple

from kschedx.model.api.quantity import is_quantity

Raw = dict[str, Any]
NOTHING: Final = ("", "<none>", "<unset>", "<nil>")
AGE: Final = r"(?:<\w+>|(?:\d{1,3}[ydhms]){1,3})"
_YEARS: Final = range(1970, 9000)
_SECONDS: Final = {"y": 365 * 86400, "d": 86400, "h": 3600, "m": 60, "s": 1}
_ACCESS_MODES: Final = {
    "RWO": "ReadWriteOnce",
    "ROX": "ReadOnlyMany",
    "RWX": "ReadWriteMany",
    "RWOP": "ReadWriteOncePod",
}
_OPERATORS: Final = {
    operator.lower(): operator for operator in ("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")
}
_PAIR: Final = r"([\w./-]+)=([\w.-]*)"
_FIELD: Final = re.compile(r"\{([a-zA-Z.]+)(?::(\w+))?\}")


class Section(NamedTuple):
    """A line "Label: value", and the lines that are indented below it."""

    label: str
    value: str
    below: list[str]

    @property
    def items(self) -> list[str]:
        """The values of a list, which has one on each line."""
        return [
            stripped
            for line in (self.value, *self.below)
            if (stripped := line.strip()) not in NOTHING
        ]

    @property
    def rows(self) -> list[str]:
        """The rows of a table, without its heading."""
        return [
            stripped for line in self.below[1:] if not (stripped := line.strip()).startswith("--")
        ]


Reader = Callable[[Section], Any]


def outline(lines: Sequence[str]) -> list[Section]:
    """Split lines into the sections that are indented like the first one."""
    sections: list[Section] = []
    deeper = " " * (len(lines[0]) - len(lines[0].lstrip()) + 1) if lines else ""
    below: list[str] = []
    for line in lines:
        if line.startswith(deeper):
            below.append(line)
        else:
            label, _, value = line.partition(":")
            below = []
            sections.append(Section(label.strip(), value.strip(), below))
    return sections


def set_field(target: Raw, path: str, value: Any) -> None:
    """Set a field such as "spec.nodeName", or with an empty path several. None sets nothing."""
    if value is None:
        return
    *parents, last = path.split(".")
    for name in parents:
        target = target.setdefault(name, {})
    _merge(target, {last: value} if last else value)


def _merge(target: Raw, part: Raw) -> None:
    for key, value in part.items():
        if isinstance(value, dict) and isinstance(target.get(key), dict):
            _merge(target[key], value)
        else:
            target[key] = value


def matched(pattern: str, text: str) -> re.Match[str]:
    """Match the whole text."""
    if (match := re.fullmatch(pattern, text)) is None:
        raise ValueError(pattern)
    return match


def quantity(value: str) -> str:
    """Check a quantity such as "500m"."""
    if not is_quantity(value):
        raise ValueError("not a quantity")
    return value


def pairs(value: str) -> dict[str, str]:
    """Read labels such as "app=web,tier=front"."""
    found = (matched(_PAIR, pair) for pair in value.split(",") if pair not in NOTHING)
    return {match[1]: match[2] for match in found}


def seconds(age: str) -> int | None:
    """Convert an age such as "2m30s"; None for "<unknown>"."""
    parts = re.findall(r"(\d+)([ydhms])", age) if re.fullmatch(AGE, age) else ()
    return sum(int(count) * _SECONDS[unit] for count, unit in parts) if parts else None


@lru_cache(maxsize=4096)
def before(now: datetime, age: int) -> str:
    """Return the timestamp of something that is so many seconds old."""
    return f"{now - timedelta(seconds=max(-(10**9), min(age, 10**9))):%Y-%m-%dT%H:%M:%SZ}"


@lru_cache(maxsize=4096)
def _timestamp(value: str) -> str | None:
    """Convert "Mon, 02 Jan 2006 15:04:05 -0700" to UTC; None for the zero time."""
    at = datetime.strptime(value, "%a, %d %b %Y %H:%M:%S %z")
    return f"{at.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}" if at.year in _YEARS else None


def _selector(value: str) -> Raw | None:
    """Read a label selector such as "app=web,tier in (a,b),!old"."""
    if value in ("<unset>", "<error>"):
        return None
    exact = Raw()
    tests = list[Raw]()
    for part in re.findall(r"[^,(]+(?:\([^()]*\))?", "" if value in NOTHING else value):
        if "=" in part:
            exact |= pairs(part)
            continue
        absent, key, name, values = matched(r"(!?)([\w./-]+)(?: (\w+) \((.*)\))?", part).groups()
        operator = _OPERATORS[name or ("doesnotexist" if absent else "exists")]
        tests.append(
            {"key": key, "operator": operator, "values": values.split(",") if name else []}
        )
    return {"matchLabels": exact, "matchExpressions": tests}


_NOTATIONS: Final[dict[str, tuple[str, Callable[[str], Any]]]] = {
    "": (r"[\w./-]++", str),
    "name": (r"[a-z0-9][\w.-]*+", str),
    "word": (r"\S++", lambda cell: None if cell in NOTHING else cell),
    "text": (".*", str),
    "number": (r"-?\d{1,18}", int),
    "share": (r"\d{1,9}%?", lambda cell: cell if cell.endswith("%") else int(cell)),
    "status": ("True|False|Unknown", str),
    "amount": (r"\S++", quantity),
    "date": (r"\w{3}, +\d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}", _timestamp),
    "age": (AGE, seconds),
    "list": (".*", lambda cell: re.findall(r"[^][, ]+", cell)),
    "modes": (
        r"\[.*\]|[A-Z,]++",
        lambda cell: [_ACCESS_MODES.get(m, m) for m in re.findall(r"\w+", cell)],
    ),
    "operator": ("|".join(_OPERATORS), _OPERATORS.get),
    "selector": (".*", _selector),
}
"""The pattern of each notation, and the function that converts it.

A plain field is a label's key or value.
"""


def template(pattern: str) -> Callable[[str], Raw]:
    """Return a reader of one line. The pattern has each field with its notation: "{a.b:number}"."""
    fields = _FIELD.findall(pattern)
    line = _FIELD.sub(lambda match: f"({_NOTATIONS[match[2] or ''][0]})", pattern)

    def read(text: str) -> Raw:
        found: Raw = {}
        for (path, notation), value in zip(fields, matched(line, text).groups(), strict=True):
            set_field(found, path, None if value is None else _NOTATIONS[notation][1](value))
        return found

    return read


def line(pattern: str) -> Reader:
    """Return a reader of a section whose value fits the pattern of a `template`."""
    read = template(pattern)
    return lambda section: read(section.value) or None


def lines(pattern: str, *, table: bool = False) -> Reader:
    """Return a reader of a list or a table, whose lines each fit the pattern of a `template`."""
    read = template(pattern)
    return lambda section: list(map(read, section.rows if table else section.items))


def value(notation: str) -> Reader:
    """Return a reader of a section with one value."""
    pattern, convert = _NOTATIONS[notation]
    return lambda section: (
        None if section.value in NOTHING else convert(matched(pattern, section.value)[0])
    )


word, number, amount, time, modes, listed = map(
    value, ("word", "number", "amount", "date", "modes", "list")
)


def text(section: Section) -> str:
    """Read a message, which may have several lines."""
    return " ".join(section.items)


def flag(section: Section) -> bool:
    """Read "true", "True" or "Yes"."""
    return section.value.lower() in ("true", "yes")


def selector(section: Section) -> Raw | None:
    """Read a label selector. "<none>" selects everything."""
    return _selector(section.value)


def labels(section: Section) -> dict[str, str]:
    """Read labels, whether each has its own line or commas separate them."""
    return pairs(",".join(section.items))


def quantities(section: Section) -> dict[str, str]:
    """Read lines such as "cpu: 500m"."""
    if not section.below:
        raise ValueError("no amounts")
    return {entry.label: quantity(entry.value) for entry in outline(section.below)}


class SectionField(NamedTuple):
    """One section, and the field that it gives."""

    label: str
    path: str
    """The field, such as "spec.nodeName".

    With a "+" in front, `read` returns a part of the object.
    """
    read: Reader = word
    always: bool = False
    """Whether kubectl always prints the section, so that the field is unknown without it."""

    def fill(self, target: Raw, section: Section, at: str = "") -> None:
        """Set the field, below the path `at`."""
        set_field(target, at if self.path.startswith("+") else at + self.path, self.read(section))


def fields(*rows: SectionField) -> Callable[[Section], Raw]:
    """Return a reader of the sections below one. Of two with one label, the first counts."""

    def read(section: Section) -> Raw:
        found: Raw = {}
        parts = {child.label: child for child in reversed(outline(section.below))}
        for row in rows:
            if row.always or row.label in parts:
                row.fill(found, parts[row.label])
        return found

    return read


def named(read: Callable[[Section], Raw]) -> Reader:
    """Return a reader of a list whose items have their names as labels."""

    def read_all(section: Section) -> list[Raw]:
        found = outline(section.below)
        if any(child.value for child in found) or not (found or section.value == "<none>"):
            raise ValueError("not a list")
        return [{"name": child.label, **read(child)} for child in found]

    return read_all


def series(*rows: SectionField) -> Reader:
    """Return a reader of a list in which nothing marks the items. The last row ends each one."""

    def read(section: Section) -> list[Raw]:
        found = [Raw()]
        by_label = {row.label: row for row in rows}
        for child in outline(section.below):
            if row := by_label.get(child.label):
                row.fill(found[-1], child)
                if row is rows[-1]:
                    found.append({})
        return found[:-1]

    return read
