"""Exit codes and error messages."""

import os
import subprocess
import sys
from collections.abc import Callable
from itertools import pairwise

import pytest
import typer

from kschedx import __version__
from kschedx.base.errors import KschedxError
from kschedx.cli import main as command_line
from kschedx.cli.arguments.options import Verbose


@pytest.fixture
def app(monkeypatch: pytest.MonkeyPatch) -> typer.Typer:
    """The real root command, to which a test can add a command."""
    app = typer.Typer(pretty_exceptions_enable=False)
    app.callback(invoke_without_command=True)(command_line.kschedx)
    monkeypatch.setattr(command_line, "app", app)
    return app


def fail_with(app: typer.Typer, error: BaseException) -> None:
    @app.command()
    def fail(verbose: Verbose = False) -> None:
        raise error


ENDS: dict[str, tuple[BaseException, int, str]] = {
    "input that cannot be used": (
        KschedxError("snapshot-not-json", "a.json, line 3: not JSON", hint="look at line 3"),
        3,
        "error[snapshot-not-json]: a.json, line 3: not JSON\nhint: look at line 3\n",
    ),
    "an error with an exit code of its own": (
        KschedxError("two-pods", "two pods are named api-7", exit_code=2),
        2,
        "error[two-pods]: two pods are named api-7\n",
    ),
    "the system refuses": (
        PermissionError(13, "Permission denied", "a.json"),
        3,
        "error[system]: a.json: Permission denied\n",
    ),
    "no memory": (
        MemoryError(),
        3,
        "error[system]: memory ran out\n"
        "hint: allow kschedx more memory, or give it less input, such as one namespace\n",
    ),
    "interrupted": (KeyboardInterrupt(), 130, ""),
    "the command's own exit code": (typer.Exit(1), 1, ""),
}


@pytest.mark.parametrize(("error", "code", "stderr"), ENDS.values(), ids=ENDS.keys())
def test_exception_sets_the_exit_code_and_the_error_message(
    app: typer.Typer,
    capsys: pytest.CaptureFixture[str],
    error: BaseException,
    code: int,
    stderr: str,
) -> None:
    fail_with(app, error)

    assert command_line.run(["fail"]) == code
    assert capsys.readouterr() == ("", stderr)


@pytest.mark.parametrize("error", [KeyError("spec"), EOFError("cut\noff"), RecursionError()])
def test_an_internal_error_is_one_sentence(
    app: typer.Typer, capsys: pytest.CaptureFixture[str], error: Exception
) -> None:
    fail_with(app, error)

    assert command_line.run(["fail"]) == 4
    stdout, stderr = capsys.readouterr()
    sentence, hint = stderr.splitlines()
    name = type(error).__name__
    assert stdout == ""
    assert sentence.startswith(
        f"error[internal]: internal error in kschedx {__version__} (test_main.py:"
    )
    assert name in sentence
    assert hint.startswith("hint: please report it")


@pytest.mark.parametrize("arguments", [["-v", "fail"], ["fail", "-v"], ["fail", "--verbose"]])
def test_an_internal_error_shows_its_traceback_with_v(
    app: typer.Typer, capsys: pytest.CaptureFixture[str], arguments: list[str]
) -> None:
    fail_with(app, ZeroDivisionError("by zero"))

    assert command_line.run(arguments) == 4
    assert "Traceback (most recent call last):" in capsys.readouterr().err


def test_a_command_returns_its_exit_code(app: typer.Typer) -> None:
    @app.command()
    def find() -> int:
        return 1

    assert command_line.run(["find"]) == 1


USAGE = {
    "no such option": (
        ["--colour"],
        "error[usage]: No such option: --colour\nhint: see kschedx --help\n",
    ),
    "no such command": (
        ["whi"],
        "error[usage]: No such command 'whi'. Did you mean 'why'?\nhint: see kschedx --help\n",
    ),
    "no such option of a command": (
        ["fail", "-x"],
        "error[usage]: No such option: -x\nhint: see kschedx fail --help\n",
    ),
    "an argument for a command without any": (
        ["fail", "api-7"],
        "error[usage]: Got unexpected extra argument(s) (api-7)\n"
        "hint: this command takes only options; see kschedx fail --help\n",
    ),
}


@pytest.mark.parametrize(("arguments", "stderr"), USAGE.values(), ids=USAGE.keys())
def test_wrong_usage_exits_with_2_and_a_message(
    app: typer.Typer, capsys: pytest.CaptureFixture[str], arguments: list[str], stderr: str
) -> None:
    fail_with(app, ValueError())

    assert command_line.run(arguments) == 2
    assert capsys.readouterr() == ("", stderr)


def test_version_option_prints_the_version(capsys: pytest.CaptureFixture[str]) -> None:
    assert command_line.run(["--version"]) == 0
    assert capsys.readouterr() == (f"kschedx {__version__}\n", "")


@pytest.mark.parametrize("arguments", [[], ["--help"], ["-h"]])
def test_help_prints_the_usage(capsys: pytest.CaptureFixture[str], arguments: list[str]) -> None:
    assert command_line.run(arguments) == 0
    stdout, stderr = capsys.readouterr()
    assert "Usage: kschedx [OPTIONS] COMMAND [ARGS]..." in stdout
    assert stderr == ""


COMMANDS = [
    "why",
    "preempt",
    "score",
    "simulate-upgrade",
    "simulate-drain",
    "check",
    "snapshot",
    "verify",
]


@pytest.mark.parametrize("width", [80, 100, 120])
@pytest.mark.parametrize("command", COMMANDS)
def test_help_breaks_lines_at_the_terminal_only(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, command: str, width: int
) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    assert command_line.run([command, "--help"]) == 0
    prose = capsys.readouterr().out.partition("Examples:")[0].splitlines()

    room = min(width, 100) - 2
    early = [
        (line, following)
        for line, following in pairwise(prose)
        if line and following and len(f"{line} {following.split()[0]}") <= room
    ]
    assert early == []


def test_usage_names_the_kubectl_plugin_as_it_was_called(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert command_line.run(["--colour"], program="kubectl schedx") == 2
    assert "hint: see kubectl schedx --help" in capsys.readouterr().err


def run_process(*arguments: str, close_stdout: Callable[[], int] | None = None) -> tuple[int, str]:
    process = subprocess.run(
        [sys.executable, "-m", "kschedx", *arguments],
        stdout=subprocess.PIPE if close_stdout is None else close_stdout(),
        stderr=subprocess.PIPE,
        env={**os.environ, "PYTHONUNBUFFERED": ""},  # buffered, as for a user
        text=True,
        check=False,
    )
    return process.returncode, process.stderr


@pytest.mark.parametrize("arguments", [["--help"], ["--version"]])
def test_a_closed_pipe_ends_quietly(arguments: list[str]) -> None:
    def pipe_without_reader() -> int:
        reader, writer = os.pipe()
        os.close(reader)
        return writer

    assert run_process(*arguments, close_stdout=pipe_without_reader) == (141, "")


def test_a_pipe_that_closes_during_an_unbuffered_write_is_noticed() -> None:
    script = (
        "import sys; from kschedx.cli import main;"
        "main._invoke = lambda *_: sys.stdout.write('line\\n' * 200_000) and 0; main.run_and_exit()"
    )
    with subprocess.Popen([sys.executable, "-u", "-c", script], stdout=subprocess.PIPE) as process:
        process.stdout.read(1)
        process.stdout.close()

    assert process.returncode == 141


def test_completion_for_kubectl_ends_quietly_in_a_closed_pipe() -> None:
    script = "from kschedx.cli.kubectl_plugin import kubectl_complete; kubectl_complete()"
    reader, writer = os.pipe()
    os.close(reader)
    process = subprocess.run(
        [sys.executable, "-c", script, "wh"], stdout=writer, stderr=subprocess.PIPE, check=False
    )
    os.close(writer)

    assert (process.returncode, process.stderr) == (0, b"")


def test_closed_standard_output_is_not_an_error() -> None:
    command = 'exec "$0" -m kschedx why prod/api-7 -f example:pending --no-fixes >&-'
    process = subprocess.run(
        ["/bin/sh", "-c", command, sys.executable], stderr=subprocess.PIPE, text=True, check=False
    )

    assert (process.returncode, process.stderr) == (0, "")


@pytest.mark.parametrize(("file", "code"), [("example:pending", 0), ("no-such-file", 3)])
def test_closed_standard_error_changes_no_answer(file: str, code: int) -> None:
    command = f'exec "$0" -m kschedx why prod/api-7 -f {file} --no-fixes 2>&-'
    process = subprocess.run(
        ["/bin/sh", "-c", command, sys.executable], stdout=subprocess.PIPE, text=True, check=False
    )

    assert (process.returncode, "Pending" in process.stdout) == (code, code == 0)


@pytest.mark.parametrize(
    "arguments", [["--version"], ["--help"], ["why", "prod/api-7", "-f", "example:pending", "-q"]]
)
def test_a_full_disk_is_not_an_internal_error(arguments: list[str]) -> None:
    with open("/dev/full", "w") as full:  # noqa: PTH123
        ended = run_process(*arguments, close_stdout=full.fileno)

    assert ended == (3, "error[system]: No space left on device\n")


@pytest.mark.parametrize(
    ("arguments", "hint"),
    [
        ("capacity w1", "this command takes only options"),
        ("score a b c", "write a kind and a name as one word, such as pod/api-7"),
    ],
)
def test_the_hint_on_an_extra_argument_suits_the_command(
    capsys: pytest.CaptureFixture[str], arguments: str, hint: str
) -> None:
    assert command_line.run([*arguments.split(), "-f", "example:capacity"]) == 2
    assert f"hint: {hint}" in capsys.readouterr().err
