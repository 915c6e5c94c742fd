"""The card of one problem that `kschedx check` has found."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fixes
from kschedx.base.words import join_few_names
from kschedx.findings.findings import Severity
from kschedx.output.reports.cards.card import Card, Tone, WhatToDo
from kschedx.output.reports.check import Problem

_TONES: Final = {
    Severity.ERROR: Tone.WRONG,
    Severity.WARNING: Tone.WAITS,
    Severity.NOTE: Tone.NEUTRAL,
}


_MIN_ALIKE: Final = 3


def by_kind(problems: Iterable[Problem]) -> Iterator[Sequence[Problem]]:
    """Yield each problem alone, but many notes with the same codes and the same reason together."""
    kinds: dict[object, list[Problem]] = {}
    for index, each in enumerate(problems):
        found = each.assessment
        codes = frozenset((*(r.code for r in found.risks), *(d.code for d in found.doubts)))
        is_small = each.severity is Severity.NOTE and not each.objects[1:]
        kinds.setdefault((each.rule, codes, each.label) if is_small else index, []).append(each)
    for alike in kinds.values():
        yield from [alike] if len(alike) >= _MIN_ALIKE else ([each] for each in alike)


def summary_of(alike: Sequence[Problem]) -> str:
    """Return one line for several notes: the first, and the objects of the others."""
    first, *others = alike
    names = join_few_names(list(dict.fromkeys(each.named for each in others)))
    return f"{first.message}. {len(others)} more notes like it: {names}"


def problem_card(problem: Problem) -> Card:
    """Return the card of a problem. Each format adds the rule, the place and the excerpt."""
    items = problem.fixes
    if commands := [each.command for each in problem.objects if each.command]:
        from kschedx.advice.problems.check_input import (
            fixes_for_unrendered,  # slow, and rarely needed
        )

        items = fixes_for_unrendered(commands, problem.fixes)
    fixes = Fixes(items, rejected=problem.rejected_fixes)
    return Card(
        verdict=problem.message,
        tone=_TONES[problem.severity],
        rows=problem.rows,
        table=problem.assessment.table(problem.effects),
        outlook=problem.outlook,
        what_to_do=WhatToDo(fixes, is_needed=False, has_scripts=False),
    )
