"""The short help of `-h`, and the full help of `--help`."""

import re
import shlex
from collections.abc import Callable

import pytest

from kschedx.cli.arguments.subcommand import EVERYDAY_OPTIONS
from kschedx.cli.main import COMMANDS, command_group_for, run

Help = Callable[..., str]
PLUGIN = "kubectl schedx"


@pytest.fixture
def help_of(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Help:
    monkeypatch.setenv("COLUMNS", "80")

    def printed(words: str, program: str = "kschedx") -> str:
        assert run(words.split(), program) == 0
        return capsys.readouterr().out

    return printed


def listed_options(text: str) -> set[str]:
    return set(re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE))


def examples(text: str) -> list[str]:
    return text.partition("Examples:\n")[2].partition("\n\n")[0].splitlines()


@pytest.mark.parametrize("program", ["kschedx", PLUGIN])
@pytest.mark.parametrize("command", ["", *COMMANDS])
def test_short_help_fits_a_screen_and_points_to_the_full_help(
    help_of: Help, command: str, program: str
) -> None:
    text = help_of(f"{command} -h", program)

    assert len(text.splitlines()) <= 44
    assert max(map(len, text.splitlines())) <= 80
    assert " ".join(text.split()).endswith("--help shows all options.")
    assert examples(text)
    assert [line for line in examples(text) if f" {program} {command}" not in line] == []


@pytest.mark.parametrize("command", [name for name in COMMANDS if name != "rbac"])
def test_short_help_has_the_everyday_options_and_full_help_has_all(
    help_of: Help, command: str
) -> None:
    params = command_group_for([command]).commands[command].params
    visible = {param.opts[0] for param in params if not param.hidden}
    short, full = (listed_options(help_of(f"{command} {flag}")) for flag in ("-h", "--help"))

    source = "--context" if command == "shell" else "--filename"  # a shell reads no file
    assert {source, *EVERYDAY_OPTIONS.get(command, ())} <= short
    assert "--kubeconfig" not in short
    assert full == {"--help", *(name for name in visible if name.startswith("--"))}


def test_short_help_has_the_first_sentence_and_the_default(help_of: Help) -> None:
    text = " ".join(help_of("-n shop watch -h").split())

    assert "Address for the metrics. [default: 127.0.0.1]" in text


@pytest.mark.parametrize("command", COMMANDS)
def test_help_shows_no_ranges(help_of: Help, command: str) -> None:
    assert re.findall(r"x[<>]=", help_of(f"{command} --help")) == []


def test_usage_has_no_hidden_argument(help_of: Help) -> None:
    assert help_of("why --help").startswith("Usage: kschedx why [OPTIONS] [POD | KIND/NAME]\n")


def test_first_example_works_without_a_cluster(help_of: Help) -> None:
    _, *arguments = shlex.split(examples(help_of("--help"))[0], comments=True)

    assert arguments == ["why", "-f", "example:deadlock"]
    assert run(arguments) == 0
