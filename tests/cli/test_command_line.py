"""Hints repeat the user's command line, unless that would show a secret or would not work."""

import shutil
from contextvars import copy_context
from pathlib import Path

import pytest

from kschedx.cli.arguments.command_line import ARGUMENTS, repeatable_arguments
from tests.questions import FIXTURES, ask


def repeated(*arguments: str) -> tuple[str, ...]:
    context = copy_context()
    context.run(ARGUMENTS.set, arguments)
    return context.run(repeatable_arguments)


def test_ordinary_options_are_repeated() -> None:
    arguments = ("why", "web", "-n", "shop", "--context", "prod", "--scheduler=kube", "-q")

    assert repeated(*arguments) == arguments


@pytest.mark.parametrize(
    "options",
    [
        "--token hunter2",
        "--token=hunter2",
        "--password hunter2",
        "--as-user-extra key=hunter2",
        "--server me:hunter2@cluster.example",
        "-s me:hunter2@cluster.example",
        "-qs me:hunter2@cluster.example",
        "-f https://files.example/a?sig=hunter2",
        "-f -",
        "--filename=/dev/fd/63",
    ],
)
def test_credentials_and_pipes_are_not_repeated(options: str) -> None:
    assert repeated("why", "web", *options.split()) == ()


@pytest.mark.parametrize("arguments", ["why -f example:pending", "why --no-such-option"])
def test_arguments_do_not_outlive_their_run(arguments: str) -> None:
    ask(*arguments.split())

    assert repeatable_arguments() == ()


@pytest.mark.parametrize("name", ["##[error]forged.yaml", "a\x1b[2J\nforged.yaml"])
def test_hint_does_not_repeat_a_file_name_that_steers_a_log(name: str, tmp_path: Path) -> None:
    file = shutil.copy(FIXTURES / "clouds" / "aks-spot-pool.yaml", tmp_path / name)

    *card, footer = ask("why", "-f", str(file), "--complete", "--no-fixes").out.splitlines()

    assert "ask about" in card[-1]
    assert "forged" not in "".join(card)
    assert footer.isprintable()
    assert "##[" not in footer
