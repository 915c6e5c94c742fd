"""The progress bar appears in terminals, after a while."""

import io
import threading
import time
from contextlib import contextmanager
from unittest import mock

import pytest

from kschedx.cli.main import run
from kschedx.cli.printing import progress
from kschedx.input.files.sources import load_documents


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def terminal_without_delay(monkeypatch: pytest.MonkeyPatch) -> Terminal:
    """Return a terminal for stderr, on which each step is drawn at its beginning and its end."""

    @contextmanager
    def at_both_ends(draw, delay, interval):
        draw()
        yield
        draw()

    terminal = Terminal()
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stderr", terminal)
    monkeypatch.setattr(progress, "_repeated", at_both_ends)
    return terminal


def shown(stream: io.StringIO, *, quiet: bool = False, what: str = "pods") -> str:
    with progress.progress_bar(stream, "reading", quiet=quiet) as on_progress:
        on_progress(what, 600, 1_200)
    return stream.getvalue()


def screen_of(text: str) -> list[str]:
    """Return the lines that a terminal shows after this output."""
    lines = []
    for written in text.split("\n"):
        line = ""
        for part in written.split("\r"):
            line = part + line[len(part) :]
        lines.append(line.rstrip())
    return lines


def test_no_progress_without_a_terminal_or_with_quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    terminal = terminal_without_delay(monkeypatch)

    assert shown(io.StringIO()) == ""
    assert shown(terminal, quiet=True) == ""
    monkeypatch.setenv("TERM", "dumb")
    assert shown(terminal) == ""


def test_no_progress_for_a_short_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(progress, "_began", time.monotonic())
    monkeypatch.setattr(progress, "QUIET_SECONDS", 3600)

    assert shown(Terminal()) == ""


def test_a_thread_draws_while_the_step_is_busy(monkeypatch: pytest.MonkeyPatch) -> None:
    """Earlier steps of the command count towards the wait, too."""
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(progress, "_began", time.monotonic() - progress.QUIET_SECONDS)
    terminal = Terminal()
    is_drawn = threading.Event()
    monkeypatch.setattr(terminal, "flush", is_drawn.set)

    with progress.progress_bar(terminal, "reading"):
        is_drawn.wait()

    assert terminal.getvalue().startswith("\rreading (")


def test_progress_shows_the_count_and_is_erased(monkeypatch: pytest.MonkeyPatch) -> None:
    text = shown(terminal_without_delay(monkeypatch))

    assert "[##########          ] 600 of 1,200 pods" in text
    assert screen_of(text) == [""]


def test_progress_never_wraps_or_controls_the_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    text = shown(terminal_without_delay(monkeypatch), what="\x1b[2J\n" * 50)

    assert max(map(len, text.split("\r"))) == 79
    assert text.replace("\r", "").isprintable()


def test_a_note_within_a_step_has_its_line_to_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    terminal = terminal_without_delay(monkeypatch)

    with progress.progress_bar(terminal, "checking the manifests"), progress.hidden_progress():
        terminal.write("note\n")

    assert screen_of(terminal.getvalue()) == ["note", ""]


@pytest.mark.parametrize("output", ["text", "json"])
def test_a_rollout_counts_its_pods_and_leaves_only_the_answer(
    output: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = f"try -f example:upgrade -o {output} kubectl -n prod rollout restart deploy/web"
    screens = []
    for options in (["--quiet"], []):
        terminal = terminal_without_delay(monkeypatch)
        monkeypatch.setattr("sys.stdout", terminal)
        name, *words = command.split()
        run([name, *options, *words])
        screens.append(terminal.getvalue())
    quiet, with_progress = screens

    assert "\r" not in quiet
    assert "simulated pods placed" in with_progress
    assert screen_of(with_progress) == screen_of(quiet)


@pytest.mark.parametrize(
    ("command", "doing"),
    [
        ("why prod/api-7 -f example:pending", "explaining"),
        ("preempt prod/api-7 -f example:pending", "replaying"),
        ("score prod/api-7 -f example:pending", "replaying"),
        ("verify -f example:pending", "verifying"),
        ("simulate-upgrade sts/db -f example:upgrade", "simulating"),
        ("simulate-drain worker-1 -f example:pending", "simulating"),
        ("simulate-upgrade deploy/web --replicas max -f example:upgrade", "searching"),
        ("check example:upgrade -f example:pending", "checking"),
        ("check example:upgrade -f example:pending", "applying defaults"),
        ("why -f example:pending --without pod/prod/api-7", "applying --with"),
        ("why -f example:pending -o html", "writing the answer"),
        ("snapshot /dev/null -f example:pending", "saving"),
    ],
)
def test_progress_bar_names_the_current_step(
    command: str, doing: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    terminal = terminal_without_delay(monkeypatch)

    run(command.split())

    assert "reading files" in terminal.getvalue()
    assert doing in terminal.getvalue()


def test_watch_shows_progress_only_for_its_first_answer(monkeypatch):
    terminal = terminal_without_delay(monkeypatch)
    watcher = mock.Mock(wraps=progress.progress_bar)
    monkeypatch.setattr("kschedx.cli.commands.watch.progress_bar", watcher)
    monkeypatch.setattr("kschedx.cli.sources.rereading.Rereader.may_have_changed", True)
    # It would scan the answers that all tests of this process share.
    monkeypatch.setattr("kschedx.cli.garbage_collection.free_old_snapshots", lambda: None)
    clock = mock.Mock(wraps=time, **{"sleep.side_effect": [None, KeyboardInterrupt]})
    monkeypatch.setattr("kschedx.cli.commands.watch.time", clock)

    assert run(["watch", "-f", "example:pending", "--port", "0"]) == 0

    assert "explaining" in terminal.getvalue()
    assert [call.kwargs["quiet"] for call in watcher.call_args_list] == [False, True]


@pytest.mark.parametrize(
    "command",
    [
        "why -f -",
        "why -f example:pending --with -",
        "check example:upgrade -f -",
        "why -f example:pending -f -",
        "check - --kubeconfig missing",
    ],
)
def test_progress_bar_starts_after_piped_input_ends(
    command: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Until then it could draw over a password prompt."""
    terminal = terminal_without_delay(monkeypatch)
    while_open: set[str] = set()

    class Pipe(io.BytesIO):
        def read(self, size: int | None = -1) -> bytes:
            while_open.add(terminal.getvalue())
            return super().read(size)

    (example,) = load_documents("example:upgrade")
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(Pipe(example.content)))

    run(command.split())

    assert while_open == {""}
    assert "reading files" in terminal.getvalue()
