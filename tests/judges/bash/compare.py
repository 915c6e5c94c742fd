"""The calls of kubectl that bash makes for a script, and those that kschedx expands it to."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from types import SimpleNamespace

from kschedx.base.errors import KschedxError
from kschedx.changes.deploy.commands import Command, CommandRunner, KnownResult
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.interpreter import Interpreter
from kschedx.changes.deploy.shell.problems import Problems
from kschedx.changes.deploy.shell.scanner import parse_script
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import node
from tests.judges.bash.generate import VARIABLES, Scripts

_CLUSTER = Snapshot(coverage=InputCoverage(complete=True)).with_objects(
    [node("n1"), node("n2"), node("n3")]
)
_KUBECTL = r"""
input=
if [ "$1" = apply ]; then input=$(cat; echo .); fi
printf '%s\0' "$@" "${input%.}" END-OF-CALL >> calls
case "$*" in
  'get nodes -o name') printf 'node/%s\n' n1 n2 n3 ;;
  'get nodes -o jsonpath'*) printf 'n1 n2 n3' ;;
  'get node n1 '*) printf n1 ;;
  'get node missing '* | fail*) false ;;
esac
"""
# Functions start faster than programs. Only xargs needs the program.
_FUNCTIONS = r"""
kubectl() { . ./kubectl || return 1; }
date() {
  local format='+%a %b %e %T %Z %Y' word count
  for word; do format=$word; done
  read -r count < dates
  printf x >> dates
  printf "%(${format#+})T\n" $((4102444800 + ${#count}))
}
"""


def has_judge() -> bool:
    """Return whether bash 4.2 or newer and GNU xargs are installed."""
    test = "bash -c \"printf '%(%s)T' 0\" && xargs --version | grep GNU"
    return subprocess.run(test, shell=True, capture_output=True, check=False).returncode == 0


def calls_of_bash(script: str) -> list[list[str]]:
    """Return the arguments of each call, followed by its input."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "calls").touch()
        (folder / "dates").touch()
        (folder / "script").write_text(_FUNCTIONS + script)
        (folder / "kubectl").write_text(f"#!/bin/sh{_KUBECTL}")
        (folder / "kubectl").chmod(0o700)
        subprocess.run(
            ["bash", "script"],
            cwd=folder,
            env={**VARIABLES, "PATH": f"{folder}:{os.environ['PATH']}", "TZ": "UTC"},
            input=b"",
            capture_output=True,
            check=False,
            timeout=60,
        )
        calls = (folder / "calls").read_text().split("\0END-OF-CALL\0")
    return [call.split("\0") for call in calls[:-1]]


class _Recorder(CommandRunner):
    """Stands in for both the reader of lines and the simulation."""

    def __init__(self) -> None:
        self.lines: list[Line] = []

    def commands(self, line: Line, repetition: int) -> list[Command]:
        self._line = line
        refusals = ["it fails"] if "".join(line.words[1:2]).startswith("fail") else []
        return [
            KnownResult(
                line=line.number,
                verb="",
                no_effect_reason="any",
                request=Request(refusals=refusals),
            )
        ]

    def default_arguments(self, line: Line) -> tuple[str, ...]:
        return ()

    def run(self, command: KnownResult) -> bool:
        if not self.has_stopped:
            self.lines.append(self._line)
        return not command.request.refusals

    def refuse(self, line: int, error: KschedxError) -> None:
        raise error

    def server(self) -> SimpleNamespace:
        return SimpleNamespace(snapshot=_CLUSTER)


def expanded(script: str) -> list[Line]:
    """Return the lines that kschedx would simulate. Raises KschedxError."""
    problems = Problems()
    statements = parse_script(script, problems)
    problems.raise_any()
    recorder = _Recorder()
    Interpreter(VARIABLES, recorder, recorder).run(statements)
    return recorder.lines


def differences(count: int, seed: str) -> Iterator[str]:
    """Yield a text for each generated script that is refused, or expands otherwise than in bash."""
    for number in range(count):
        script = Scripts(Random(f"{seed}/{number}")).script()
        try:
            ours = [[*line.words[1:], line.stdin or ""] for line in expanded(script)]
        except KschedxError as error:
            ours = [error.message]
        for one, other in zip([*ours, None], [*calls_of_bash(script), None], strict=False):
            if one != other:
                yield f"script {number}:\n{script}\nkschedx: {one}\nbash:    {other}"
                break
