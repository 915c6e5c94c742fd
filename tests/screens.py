"""The parts of a card, read back from its screen, so that tests can assert labels and values."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from kschedx.rows.row import Label

_ROW = re.compile(rf"( +)({'|'.join(Label)})  +(?=\S)")
TABLE_LINE = re.compile(r"(?m)^  ((?:\w+ )?\S+/\S+)  +(\d+  +[\d-]+  +[\d-]+.*)")
_POINTER = re.compile(r"for the (commands?|change), add --(fix \d+|details)$")
_FIX = re.compile(r"  (\d+)\. ")


def flat(text: str) -> str:
    """Return the text on one line, with single spaces."""
    return " ".join(text.split())


class ShownFix(NamedTuple):
    number: int
    action: str
    rows: dict[str, str]
    """The text under each label, on one line."""
    commands: list[str]
    """The lines of its Run rows."""
    in_order: Sequence[tuple[str, list[str]]] = ()
    """The label and the lines of each row, from top to bottom."""

    @property
    def has_diff(self) -> bool:
        return bool(re.search(r": .*?[+-] ", self.rows.get("In git", "")))

    @property
    def is_shortened(self) -> bool:
        """Whether it names the option that shows its commands or its diff."""
        return any(map(_POINTER.match, self.rows.values()))


class Screen(NamedTuple):
    verdict: str
    rows: dict[str, str]
    """The text under each label above the fixes, on one line."""
    outlook: str
    fixes: list[ShownFix]
    do_not: str
    table: dict[str, str]
    """For each workload in the table of effects, the rest of its line with single spaces."""
    victims: dict[str, str]
    """For each pod in the table of victims, the rest of its line with single spaces."""

    @classmethod
    def of(cls, text: str) -> Screen:
        """Parse the first card of a screen."""
        head, *rest = re.split(r"(?m)^What to do.*\n", text, maxsplit=1)
        paragraphs = [flat(each) for each in head.split("\n\n")]
        outlooks = (each for each in paragraphs[1:] if re.match(r"It (will|may|waits) ", each))
        warning = re.search(r"(?m)^ *Do not .*(\n.+)*", text)
        to_do = re.split(r"(?m)^\S|^ *Do not ", rest[0], maxsplit=1)[0] if rest else ""
        return cls(
            paragraphs[0],
            _joined(_lines_by_label(head)),
            next(outlooks, ""),
            [_fix(block) for block in re.split(r"\n(?=  \d+\. )", to_do) if _FIX.match(block)],
            flat(warning[0]) if warning else "",
            {name: flat(rest) for name, rest in TABLE_LINE.findall(head)},
            _victims(head),
        )

    def lacks(self, verdict: Iterable[str], rows: Mapping[str, Iterable[str]]) -> list[str]:
        """Return those of the values that are not in the verdict, or not under their label."""
        missing = [f"verdict: {value}" for value in verdict if value not in self.verdict]
        for label, values in rows.items():
            text = self.rows.get(label, "")
            missing += [f"{label}: {value}" for value in values if value not in text]
        return missing


def _victims(text: str) -> dict[str, str]:
    table = re.search(r"(?m)^  EVICTED .*\n(.+\n)*", text)
    lines = re.findall(r"(?m)^  (\S+/\S+)  +(.*(?:\n {4}.*)*)", table[0] if table else "")
    return {name: flat(rest) for name, rest in lines}


def _fix(block: str) -> ShownFix:
    number, lines = _FIX.match(block), _lines_by_label(block)
    action = re.split(rf"(?m)^{_ROW.pattern}", block[number.end() :], maxsplit=1)[0]
    commands = [line for line in lines.get("Run", []) if not _POINTER.match(line)]
    return ShownFix(int(number[1]), flat(action), _joined(lines), commands, _rows(block))


def _rows(text: str) -> list[tuple[str, list[str]]]:
    found, column = [], None
    for line in text.splitlines():
        if row := _ROW.match(line):
            column = row.end()
            found.append((row[2], []))
        elif line[:column].strip() or not line:
            column = None
        if column:
            found[-1][1].append(line[column:])
    return found


def _lines_by_label(text: str) -> dict[str, list[str]]:
    found = {}
    for label, lines in _rows(text):
        found.setdefault(label, []).extend(lines)
    return found


def _joined(lines: dict[str, list[str]]) -> dict[str, str]:
    return {label: flat(" ".join(each)) for label, each in lines.items()}


def head_and_fixes(screen):
    """Return the text above the fixes, and that of each fix, each on one line."""
    head, _, rest = screen.partition("\nWhat to do")
    fixes = re.split(r"(?m)^  \d\. ", rest.partition("\nRead from")[0])[1:]
    return " ".join(head.split()), [" ".join(fix.split()) for fix in fixes]
