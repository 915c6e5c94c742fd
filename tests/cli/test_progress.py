"""The progress bar appears in terminals, after a while."""

import io
import threading
import time
from unittest import mock

import pytest

from kschedx.cli.main import run
from kschedx.cli.printing import progress
from kschedx.input.files.sources import load_documents


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def shown(stream: io.StringIO, seconds: float, *, quiet: bool = False) -> str:
    with progress.progress_bar(stream, "reading", quiet=quiet) as on_progress:
        on_progress("pods", 500, 1_200)
        time.sleep(seconds)
        on_progress("pods", 1_200, 1_200)
    return stream.getvalue()


def test_no_progress_bar_without_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(progress, "QUIET_SECONDS", 0.0)

    assert shown(io.StringIO(), 0.3) == ""


def test_no_progress_bar_with_quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(progress, "QUIET_SECONDS", 0.0)

    assert shown(Terminal(), 0.3, quiet=True) == ""


def test_no_progress_bar_for_a_short_wait() -> None:
    assert shown(Terminal(), 0.0) == ""


def test_progress_bar_shows_the_count_during_a_long_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """Earlier steps of the command count, too."""
    monkeypatch.setattr(progress, "_BEGAN", time.monotonic() - progress.QUIET_SECONDS)
    monkeypatch.setattr(progress, "_FLICKER_SECONDS", 0.0)

    assert "500 of 1,200" in shown(Terminal(), 0.5)


def terminal_without_delay(monkeypatch: pytest.MonkeyPatch) -> Terminal:
    terminal = Terminal()
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stderr", terminal)
    monkeypatch.setattr(threading.Timer, "start", lambda timer: timer.function())
    return terminal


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
