"""Which tests run where. CI takes a tenth of each law, and `make test` what was measured quick."""

from collections.abc import Collection, Iterable
from typing import Final
from zlib import crc32

import pytest

from tests.durations import function_of, read_durations
from tests.questions import QUESTIONS

MAX_SECONDS_OF_CASE: Final = 0.1
"""`make test` leaves out a test function whose average case takes longer."""
MAX_SECONDS_OF_FUNCTION: Final = 0.5
"""`make test` takes a tenth of the cases of a test function that takes longer in all."""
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
    name = _parameters(item).get("name")
    return next((each for each in (name, f"reports/{name}") if each in QUESTIONS), "")


def items_of_part(part: str, items: Iterable[pytest.Item]) -> set[pytest.Item]:
    """Return the tests that a value of --part runs."""
    by_function: dict[str, list[pytest.Item]] = {}
    for item in items:
        by_function.setdefault(function_of(item.nodeid), []).append(item)
    durations, kept = read_durations(), set()
    for function, cases in by_function.items():
        in_ci = _tenth_of(cases) if cases[0].get_closest_marker("law") else set(cases)
        quick = in_ci if function.startswith(WHOLE) else _quick(in_ci, durations.get(function, 0))
        kept.update({"quick": quick, "rest": in_ci - quick, "ci": in_ci, "all": cases}[part])
    return kept


def _quick(cases: set[pytest.Item], seconds_each: float) -> set[pytest.Item]:
    if seconds_each > MAX_SECONDS_OF_CASE:
        return set()
    if seconds_each * len(cases) > MAX_SECONDS_OF_FUNCTION:
        return _tenth_of(cases)
    return cases


def _tenth_of(cases: Collection[pytest.Item]) -> set[pytest.Item]:
    """Return a fixed tenth of the cases of one function, and at least one."""
    return set(filter(_is_in_tenth, cases)) or {min(cases, key=lambda item: item.name)}


def _is_in_tenth(item: pytest.Item) -> bool:
    """All laws take the same questions, and so share their answers."""
    parameters = _parameters(item)
    if parameters.get("family") == ALWAYS:
        return True
    if parameters.get("part") in PARTS:
        return parameters["part"] == 0
    return part_of(question_of(item) or item.name) == 0


def _parameters(item: pytest.Item) -> dict[str, object]:
    return item.callspec.params if hasattr(item, "callspec") else {}
