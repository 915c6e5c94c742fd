"""The rule never-starts."""

import pytest

from tests.check.rules.cases import TWO, Case
from tests.check.sets import found, workload


def limited(memory: str) -> list[str]:
    return [workload("Deployment", "x", 1, "1", resources={"limits": {"memory": memory}})]


CASES: dict[str, Case] = {
    "thousandths of a byte": (
        TWO,
        limited("512m"),
        [
            (
                "never-starts",
                "Deployment prod/x",
                "container main of Deployment prod/x could not start: its memory limit is 512m, "
                "and m means thousandths of a byte",
            )
        ],
    ),
    "megabytes": (TWO, limited("512M"), []),
    "a plausible number of bytes": (TWO, limited("536870912"), []),
    "no limit": (TWO, limited("0"), []),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected
