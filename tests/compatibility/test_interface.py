"""Nothing that a release offered disappears or changes its type: docs/compatibility.md."""

from pathlib import Path

import pytest

from tests.compatibility.interface import interface, possible_codes

PROMISES = Path(__file__).parents[1] / "fixtures" / "compatibility" / "interface.txt"


@pytest.fixture(scope="module")
def today() -> set[str]:
    return interface()


def promised() -> set[str]:
    return set(PROMISES.read_text().splitlines())


def test_every_released_name_still_exists(today: set[str]) -> None:
    assert sorted(promised() - today - possible_codes()) == []


def test_every_current_name_is_in_the_list_of_released_names(
    today: set[str], request: pytest.FixtureRequest
) -> None:
    """`make generated` adds it, and never removes a line."""
    if request.config.getoption("--update-goldens"):
        PROMISES.write_text("".join(f"{line}\n" for line in sorted(today | promised())))

    assert sorted(today - promised()) == []
