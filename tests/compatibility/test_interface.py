"""Nothing that a release offered disappears or changes its type: docs/compatibility.md."""

from pathlib import Path

import pytest

from kschedx.cli.main import run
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


@pytest.mark.parametrize(
    ("command", "former", "current"),
    [
        ("why prod/api-7 -f example:pending", "--no-hints", "--no-fixes"),
        ("simulate-upgrade sts/db -f example:upgrade", "--no-remedies", "--no-fixes"),
        (
            "simulate-upgrade sts/db -f example:upgrade --without pod/batch/report-x",
            "--no-arrivals",
            "--no-new-pods",
        ),
    ],
)
def test_former_names_work_and_are_hidden(
    command: str, former: str, current: str, capsys: pytest.CaptureFixture[str]
) -> None:
    def printed(*more: str) -> tuple[int, str]:
        return run([*command.split(), "-o", "json", *more]), capsys.readouterr().out

    assert printed(former) == printed(current) != printed()
    assert former not in printed("--help")[1]
