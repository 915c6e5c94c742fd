"""In a real terminal, the verdict and its rows come before the search for fixes."""

import contextlib
import os
import pty
import re
import signal
import subprocess
import sys

import pytest

from kschedx.advice import pipeline
from tests import questions
from tests.questions import ask

COLOUR = re.compile(r"\x1b\[[0-9;]*m")
ENDLESS_SEARCH = """
import time
from kschedx.advice.searches.pod import PodSearch
from kschedx.cli.main import run_and_exit
PodSearch.propose = lambda *_, **__: [time.sleep(0.1) for _ in range(600)]
run_and_exit()
"""


@contextlib.contextmanager
def in_terminal(*arguments, errors=subprocess.DEVNULL):
    """Yield a Python process and its screen. With `errors=None`, those go to the screen too."""
    screen, output = pty.openpty()
    environment = {**os.environ, "TERM": "xterm", "NO_COLOR": "1", "COLUMNS": "100"}
    with subprocess.Popen(
        [sys.executable, *arguments],
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=errors or output,
        env={**environment, "PYTHONIOENCODING": "utf-8"},
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    ) as process:
        os.close(output)
        try:
            yield process, screen
        finally:
            process.kill()
            os.close(screen)


def read(screen, until=b"\0"):
    shown = b""
    with contextlib.suppress(OSError):  # how Linux reports the end of a terminal
        while until not in shown and (chunk := os.read(screen, 65536)):
            shown += chunk
    return shown.decode(errors="replace").replace("\r\n", "\n")


@pytest.mark.parametrize(
    "question",
    [
        "why prod/api-7 -f example:pending",
        "why prod/api-7 -f example:pending --details",
        "why sts/api -n prod -f example:pending",
        "preempt prod/api-7 -f example:pending",
        "simulate-upgrade sts/db -f example:upgrade",
    ],
)
def test_terminal_ends_with_the_text_of_a_pipe(question):
    piped = ask(*question.split())

    with in_terminal("-m", "kschedx", *question.split()) as (_, screen):
        assert read(screen) == piped.out != ""


@pytest.mark.parametrize("target", ["prod/api-7", "sts/prod/api"])
def test_cause_is_shown_during_the_search_and_ctrl_c_ends_quietly(target):
    question = ("why", target, "-f", "example:pending")
    cause = ask(*question).out.partition("\nWhat to do")[0]

    with in_terminal("-c", ENDLESS_SEARCH, *question, errors=None) as (process, screen):
        shown = read(screen, until=b"searching for fixes")
        process.send_signal(signal.SIGINT)
        rest = read(screen)

        assert process.wait() == 130
    assert "searching for fixes" in shown
    assert [line for line in cause.splitlines() if line not in shown] == []
    assert "Traceback" not in rest
    assert "error" not in rest


@pytest.mark.parametrize(
    "question",
    [
        "try -f example:shop kubectl drain node-1",
        "try -f example:upgrade kubectl rollout restart sts/db -n prod",
        "try -f example:upgrade --complete kubectl delete node worker-1",
        "simulate-failure node-1 -f example:shop",
        "simulate-failure -f example:upgrade --complete --out-of-service",
        "simulate-drain --each -f example:shop",
    ],
)
def test_verdict_of_a_change_is_shown_once_and_before_the_search(question, monkeypatch):
    piped, review, shown = ask(*question.split()).out, pipeline.Review, []

    def watched(*arguments):
        shown.append(COLOUR.sub("", sys.stdout.getvalue()))
        return review(*arguments)

    monkeypatch.setattr(pipeline, "Review", watched)  # every search begins with one
    answer, _ = questions.in_terminal(*question.split())

    assert shown[0].startswith(piped.partition("\n\n")[0])
    assert COLOUR.sub("", answer.out) == piped
