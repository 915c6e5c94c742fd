"""The parts of a card by their names, from a screen or from an explanation.

The names are "verdict", "outlook", "do not", each label, "1" for the action of fix 1, "1 Harm" for
its Harm rows, and "fixes" for the actions and rows of all fixes.
"""

from collections.abc import Iterable, Mapping

from kschedx.output.reports.explanation import Explanation
from kschedx.rows.row import Label, Row
from tests.screens import Screen, ShownFix

Values = Mapping[str, str | tuple[str, ...]]
"""The names and numbers that belong in each part."""


class Parts(dict[str, str]):
    """The text of each part of a card. That of an absent part is empty."""

    def __missing__(self, name: str) -> str:
        return ""

    @property
    def text(self) -> str:
        return " ".join(self.values())

    def lacks(self, values: Values) -> list[tuple[str, str, str]]:
        """Return each value that is not in its part, with the name and the text of that part."""
        return [
            (name, value, self[name])
            for name, wanted in values.items()
            for value in ((wanted,) if isinstance(wanted, str) else wanted)
            if value not in self[name]
        ]


def parts_of(answer: str | Explanation) -> Parts:
    """Return the parts of a screen, or those of an explanation with all fixes and no details."""
    screen = Screen.of(answer) if isinstance(answer, str) else _as_screen(answer)
    parts = Parts(verdict=screen.verdict, outlook=screen.outlook, **screen.rows)
    fixes = {}
    for fix in screen.fixes:
        fixes[str(fix.number)] = fix.action
        fixes |= {f"{fix.number} {label}": text for label, text in fix.rows.items()}
    parts.update({**fixes, "fixes": " ".join(fixes.values()), "do not": screen.do_not})
    return parts


def _as_screen(found: Explanation) -> Screen:
    items, warnings = (found.fixes.items, found.fixes.warnings) if found.fixes else ((), ())
    fixes = [
        ShownFix(number, fix.action, _by_label(fix.rows), list(fix.commands))
        for number, fix in enumerate(items, 1)
    ]
    rows = _by_label(found.diagnosis.rows)
    return Screen(found.message, rows, found.waiting, fixes, " ".join(warnings), {}, {})


def _by_label(rows: Iterable[Row]) -> dict[str, str]:
    texts: dict[Label, list[str]] = {}
    for row in rows:
        if not row.is_detail:
            texts.setdefault(row.label, []).extend(filter(None, (row.text, *row.lines)))
    return {label.value: " ".join(each) for label, each in texts.items()}
