"""The building blocks for reading the output of `kubectl describe`.

`split_sections` splits the output into sections: a line "Label: value" with the lines indented
below it. A reader is a function that takes one section and returns its value as it would be in
JSON. This module has readers of single values, such as `number`, and functions that build larger
readers, such as `fields`. A notation is the way in which kubectl prints one type of value, such as
a date.

A reader raises ValueError or LookupError for text that is not in its notation.

Upstream: kubectl pkg/describe/describe.go (1.17 to 1.34).
"""

import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any, Final, NamedTuple

from kschedx.model.api.quantity import is_quantity

JsonFields = dict[str, Any]
"""The fields of an object, or of a part of one, as they would be in JSON."""
EMPTY_VALUES: Final = ("", "<none>", "<unset>", "<nil>")
"""What kubectl prints for a field without a value."""
AGE: Final = r"(?:<\w+>|(?:\d{1,3}[ydhms]){1,3})"
"""Pattern of an age such as "2m30s", or of a placeholder such as "<unknown>"."""
_YEARS: Final = range(1970, 9000)
"""The plausible years. Go prints an unset time as the year 1."""
_SECONDS_PER_UNIT: Final = frozendict() | {"y": 365 * 86400, "d": 86400, "h": 3600, "m": 60, "s": 1}
_ACCESS_MODES: Final = frozendict() | {
    "RWO": "ReadWriteOnce",
    "ROX": "ReadOnlyMany",
    "RWX": "ReadWriteMany",
    "RWOP": "ReadWriteOncePod",
}
_OPERATORS: Final = frozendict() | {
    operator.lower(): operator for operator in ("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")
}
_LABEL_PAIR: Final = r"([\w./-]+)=([\w.-]*)"
_PLACEHOLDER: Final = re.compile(r"\{([a-zA-Z.]+)(?::(\w+))?\}")
"""Pattern of a placeholder in a `template`: "{path}" or "{path:notation}"."""


class Section(NamedTuple):
    """A line "Label: value", and the lines that are indented below it."""

    label: str
    value: str
    indented_lines: list[str]

    @property
    def items(self) -> list[str]:
        """The values of a list, which has one on each line."""
        return [
            stripped
            for line in (self.value, *self.indented_lines)
            if (stripped := line.strip()) not in EMPTY_VALUES
        ]

    @property
    def rows(self) -> list[str]:
        """The rows of a table, without its heading and the dashes below that."""
        return [
            stripped
            for line in self.indented_lines[1:]
            if not (stripped := line.strip()).startswith("--")
        ]


Reader = Callable[[Section], Any]


def split_sections(lines: Sequence[str]) -> list[Section]:
    """Split lines into the sections that are indented like the first one."""
    sections: list[Section] = []
    deeper_indent = " " * (len(lines[0]) - len(lines[0].lstrip()) + 1) if lines else ""
    below: list[str] = []
    for line in lines:
        if line.startswith(deeper_indent):
            below.append(line)
        else:
            label, _, value = line.partition(":")
            below = []
            sections.append(Section(label.strip(), value.strip(), below))
    return sections


def set_field(target: JsonFields, path: str, value: Any) -> None:
    """Set a nested field such as "spec.nodeName". Dictionaries are merged, and None sets nothing.

    If the path is empty or ends in a dot, `value` is a dictionary of several fields to set there.
    """
    if value is None:
        return
    *parents, last = path.split(".")
    for name in parents:
        target = target.setdefault(name, {})
    _merge(target, {last: value} if last else value)


def _merge(target: JsonFields, part: JsonFields) -> None:
    for key, value in part.items():
        if isinstance(value, dict) and isinstance(target.get(key), dict):
            _merge(target[key], value)
        else:
            target[key] = value


def require_match(pattern: str, text: str) -> re.Match[str]:
    """Match the whole text against a pattern. Raises ValueError if it does not match."""
    if (match := re.fullmatch(pattern, text)) is None:
        raise ValueError(pattern)
    return match


def quantity(value: str) -> str:
    """Return a quantity such as "500m" unchanged. Raises ValueError for any other text."""
    if not is_quantity(value):
        raise ValueError("not a quantity")
    return value


def parse_labels(value: str) -> dict[str, str]:
    """Read labels such as "app=web,tier=front"."""
    matches = (
        require_match(_LABEL_PAIR, pair) for pair in value.split(",") if pair not in EMPTY_VALUES
    )
    return {match[1]: match[2] for match in matches}


def parse_age(age: str) -> int | None:
    """Convert an age such as "2m30s" to seconds; None for "<unknown>" or any other text."""
    parts = re.findall(r"(\d+)([ydhms])", age) if re.fullmatch(AGE, age) else ()
    return sum(int(count) * _SECONDS_PER_UNIT[unit] for count, unit in parts) if parts else None


@lru_cache(maxsize=4096)
def timestamp_before(now: datetime, age: int) -> str:
    """Return the timestamp `age` seconds before `now`, or after it if `age` is negative."""
    seconds_ago = max(-(10**9), min(age, 10**9))  # at most about 30 years
    return f"{now - timedelta(seconds=seconds_ago):%Y-%m-%dT%H:%M:%SZ}"


@lru_cache(maxsize=4096)
def _parse_date(value: str) -> str | None:
    """Convert "Mon, 02 Jan 2006 15:04:05 -0700" to UTC; None for a time that is not set."""
    moment = datetime.strptime(value, "%a, %d %b %Y %H:%M:%S %z")
    return f"{moment.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}" if moment.year in _YEARS else None


def _parse_selector(value: str) -> JsonFields | None:
    """Read a label selector such as "app=web,tier in (a,b),!old"; None if there is none."""
    if value in ("<unset>", "<error>"):
        return None
    match_labels = JsonFields()
    expressions = list[JsonFields]()
    # Split at the commas outside parentheses.
    for part in re.findall(r"[^,(]+(?:\([^()]*\))?", "" if value in EMPTY_VALUES else value):
        if "=" in part:
            match_labels |= parse_labels(part)
            continue
        match = require_match(r"(!?)([\w./-]+)(?: (\w+) \((.*)\))?", part)
        negation, key, operator_word, listed_values = match.groups()
        if operator_word:
            operator = _OPERATORS[operator_word]
            values = listed_values.split(",")
        else:
            operator = _OPERATORS["doesnotexist" if negation else "exists"]
            values = []
        expressions.append({"key": key, "operator": operator, "values": values})
    return {"matchLabels": match_labels, "matchExpressions": expressions}


_NOTATIONS: Final[frozendict[str, tuple[str, Callable[[str], Any]]]] = frozendict() | {
    "": (r"[\w./-]++", str),
    "name": (r"[a-z0-9][\w.-]*+", str),
    "word": (r"\S++", lambda cell: None if cell in EMPTY_VALUES else cell),
    "text": (".*", str),
    "number": (r"-?\d{1,18}", int),
    "share": (r"\d{1,9}%?", lambda cell: cell if cell.endswith("%") else int(cell)),
    "status": ("True|False|Unknown", str),
    "amount": (r"\S++", quantity),
    "date": (r"\w{3}, +\d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}", _parse_date),
    "age": (AGE, parse_age),
    "list": (".*", lambda cell: re.findall(r"[^][, ]+", cell)),
    "modes": (
        r"\[.*\]|[A-Z,]++",
        lambda cell: [_ACCESS_MODES.get(mode, mode) for mode in re.findall(r"\w+", cell)],
    ),
    "operator": ("|".join(_OPERATORS), _OPERATORS.get),
    "selector": (".*", _parse_selector),
}
"""For each notation, the pattern of its text and the function that converts that text.

The notation "" is the default, and fits the key or the value of a label. A "share" is a number or a
percentage.
"""


def template(pattern: str) -> Callable[[str], JsonFields]:
    """Return a function that reads one line into fields.

    `pattern` is a regular expression with placeholders "{path:notation}". For example,
    "{spec.replicas:number} desired" reads "3 desired" as {"spec": {"replicas": 3}}.
    """
    placeholders = _PLACEHOLDER.findall(pattern)

    def to_group(placeholder: re.Match[str]) -> str:
        value_pattern, _ = _NOTATIONS[placeholder[2] or ""]
        return f"({value_pattern})"

    line_pattern = _PLACEHOLDER.sub(to_group, pattern)

    def read(text: str) -> JsonFields:
        values: JsonFields = {}
        cells = require_match(line_pattern, text).groups()
        for (path, notation), cell in zip(placeholders, cells, strict=True):
            if cell is not None:  # None is an optional part that the line lacks
                _, convert = _NOTATIONS[notation]
                set_field(values, path, convert(cell))
        return values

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
    """Return a reader of a section with one value in this notation. It reads "<none>" as None."""
    pattern, convert = _NOTATIONS[notation]
    return lambda section: (
        None if section.value in EMPTY_VALUES else convert(require_match(pattern, section.value)[0])
    )


word = value("word")
number = value("number")
amount = value("amount")
time = value("date")
modes = value("modes")
listed = value("list")


def text(section: Section) -> str:
    """Read a message, which may have several lines."""
    return " ".join(section.items)


def flag(section: Section) -> bool:
    """Read "true", "True" or "Yes"."""
    return section.value.lower() in ("true", "yes")


def selector(section: Section) -> JsonFields | None:
    """Read a label selector. "<none>" selects everything."""
    return _parse_selector(section.value)


def labels(section: Section) -> dict[str, str]:
    """Read labels, whether each has its own line or commas separate them."""
    return parse_labels(",".join(section.items))


def quantities(section: Section) -> dict[str, str]:
    """Read lines such as "cpu: 500m"."""
    if not section.indented_lines:
        raise ValueError("no amounts")
    return {entry.label: quantity(entry.value) for entry in split_sections(section.indented_lines)}


class SectionField(NamedTuple):
    """A section that kubectl prints, and the field of the object that it shows."""

    label: str
    path: str
    """The path of the field, such as "spec.nodeName".

    With a "+" in front, `read` returns fields from the top of the object, such as {"spec": ...,
    "status": ...}. The path then only names the field that is unknown without the section.
    """
    read: Reader = word
    is_always_printed: bool = False
    """Whether kubectl always prints the section, so that the field is unknown without it."""

    def fill(self, target: JsonFields, section: Section, prefix: str = "") -> None:
        """Read the section into `target`, below a `prefix` such as "spec.template."."""
        path = prefix if self.path.startswith("+") else prefix + self.path
        set_field(target, path, self.read(section))


def fields(*rows: SectionField) -> Callable[[Section], JsonFields]:
    """Return a reader of a section that has these sections nested in it.

    Of two nested sections with the same label, the first counts.
    """

    def read(section: Section) -> JsonFields:
        values: JsonFields = {}
        children = {
            child.label: child for child in reversed(split_sections(section.indented_lines))
        }
        for row in rows:
            if row.is_always_printed or row.label in children:
                row.fill(values, children[row.label])  # KeyError if a required one is missing
        return values

    return read


def named_items(read: Callable[[Section], JsonFields]) -> Reader:
    """Return a reader of a list whose items have their names as labels, as containers do."""

    def read_all(section: Section) -> list[JsonFields]:
        children = split_sections(section.indented_lines)
        lacks_items = not children and section.value != "<none>"
        # An item's own line has only "NAME:". A line with a value means that this line is missing.
        if lacks_items or any(child.value for child in children):
            raise ValueError("not a list")
        return [{"name": child.label, **read(child)} for child in children]

    return read_all


def series(*rows: SectionField) -> Reader:
    """Return a reader of a list whose items follow each other without a separator.

    Each item has the sections in `rows`, and the last of those ends the item.
    """

    def read(section: Section) -> list[JsonFields]:
        items = []
        item: JsonFields = {}
        row_by_label = {row.label: row for row in rows}
        for child in split_sections(section.indented_lines):
            if row := row_by_label.get(child.label):
                row.fill(item, child)
                if row is rows[-1]:
                    items.append(item)
                    item = {}
        return items

    return read
