"""Options that commands share, and how help lists them."""

import inspect
from typing import Annotated, NamedTuple, get_type_hints

import pytest
import typer

from kschedx.cli.arguments.options import with_option_groups
from kschedx.cli.main import COMMANDS, run

Colour = Annotated[str, typer.Option("--colour")]


class Paint(NamedTuple):
    colour: Colour = "red"
    coats: Annotated[int, typer.Option("--coats")] = 1


@with_option_groups
def paint(wall: str, *, paint: Paint, quick: bool = False) -> str:
    """Paint a wall."""
    return f"{wall}: {paint}, quick={quick}"


def test_option_group_is_expanded_into_parameters_for_typer() -> None:
    signature = inspect.signature(paint)

    assert list(signature.parameters) == ["wall", "colour", "coats", "quick"]
    assert signature.parameters["coats"].default == 1
    assert get_type_hints(paint, include_extras=True)["colour"] == Colour
    assert paint.__doc__ == "Paint a wall."


def test_command_receives_an_option_group_as_one_value() -> None:
    painted = paint(wall="west", colour="blue", coats=2, quick=True)

    assert painted == "west: Paint(colour='blue', coats=2), quick=True"


@pytest.mark.parametrize("command", [name for name in COMMANDS if name != "rbac"])
def test_help_fits_a_small_terminal(
    command: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "80")

    assert run([command, "--help"]) == 0
    lines = capsys.readouterr().out.splitlines()

    assert max(map(len, lines)) <= 80
    assert lines[0].startswith(f"Usage: kschedx {command} [OPTIONS]")
    assert {"  Examples:", "Cluster options:", "Output options:"} <= {*lines}
    assert ("Scheduler options:" in lines) == (command != "shell")  # a shell replays nothing
