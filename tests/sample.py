"""Which tests run where.

CI takes a sample of each law and of the slowest functions, and `make test` what was measured quick.
"""

from collections.abc import Collection, Iterable
from functools import cache
from math import ceil
from typing import Final
from zlib import crc32

import pytest

from tests.durations import function_of, read_durations
from tests.questions import QUESTIONS
from tests.recorded.change import RecordedChange
from tests.recorded.corpus import CORPUS, names_in

MAX_SECONDS_OF_CASE: Final = 0.1
"""`make test` leaves out a test function whose average case takes longer."""
MAX_SECONDS_OF_FUNCTION: Final = 0.4
"""`make test` takes a tenth of the cases of a test function that takes longer in all."""
MAX_SECONDS_IN_CI: Final = 8
"""Of a test function that takes longer in all, CI takes as many tenths as fit, and at least one."""
WHOLE: Final = ("tests/cases/test_reports.py", "tests/changes/detection/test_verdicts.py")
"""`make test` has all of these, whatever they take: each is the only case of a cause or a risk."""
PARTS: Final = range(10)
"""The values of the parameter `part`, for a law that loops over many inputs. 0 is the sample."""
ALWAYS: Final = "found"
"""The family of the recordings that once showed a fault."""


def part_of(name: str) -> int:
    """Return the tenth that an input belongs to. It does not depend on the other inputs."""
    return crc32(name.encode()) % len(PARTS)


def question_of(item: pytest.Item) -> str:
    """Return the name of the case that a test asks about; empty if it has none."""
    parameters = _parameters(item)
    if isinstance(change := parameters.get("change"), RecordedChange):
        return change.name
    name = parameters.get("name")
    folders = ("", "reports/", "grid/", "pairs/", "moments/")
    names = (f"{folder}{name}" for folder in folders)
    return next((each for each in names if each in QUESTIONS or each in _recorded_names()), "")


@cache
def _recorded_names() -> frozenset[str]:
    folders = ("grid", "pairs", "moments")
    return frozenset([*CORPUS, *(f"{each}/{name}" for each in folders for name in names_in(each))])


def items_of_part(part: str, items: Iterable[pytest.Item]) -> set[pytest.Item]:
    """Return the tests that a value of --part runs."""
    by_function: dict[str, list[pytest.Item]] = {}
    for item in items:
        by_function.setdefault(function_of(item.nodeid), []).append(item)
    durations, kept = read_durations(), set()
    for function, cases in by_function.items():
        seconds_each = durations.get(function, 0)
        in_ci = _tenths_of(cases) if cases[0].get_closest_marker("law") else set(cases)
        if function.startswith(WHOLE):
            quick = in_ci
        else:
            in_ci = _affordable(in_ci, seconds_each)
            quick = _quick(in_ci, seconds_each)
        kept.update({"quick": quick, "rest": in_ci - quick, "ci": in_ci, "all": cases}[part])
    return kept


def _affordable(cases: set[pytest.Item], seconds_each: float) -> set[pytest.Item]:
    seconds = seconds_each * len(cases)
    if seconds <= MAX_SECONDS_IN_CI:
        return cases
    return _tenths_of(cases, ceil(len(PARTS) * MAX_SECONDS_IN_CI / seconds))


def _quick(cases: set[pytest.Item], seconds_each: float) -> set[pytest.Item]:
    if seconds_each > MAX_SECONDS_OF_CASE:
        return set()
    if seconds_each * len(cases) > MAX_SECONDS_OF_FUNCTION:
        return _tenths_of(cases)
    return cases


def _tenths_of(cases: Collection[pytest.Item], count: int = 1) -> set[pytest.Item]:
    """Return fixed tenths of the cases of one function, and at least one case."""
    chosen = {item for item in cases if _tenth_with(item) < count}
    return chosen or {min(cases, key=lambda item: item.name)}


def _tenth_with(item: pytest.Item) -> int:
    """All laws take the same questions, and so share their answers."""
    parameters = _parameters(item)
    if parameters.get("family") == ALWAYS:
        return 0
    if parameters.get("part") in PARTS:
        return parameters["part"]
    return part_of(question_of(item) or item.name)


def _parameters(item: pytest.Item) -> dict[str, object]:
    return item.callspec.params if hasattr(item, "callspec") else {}
