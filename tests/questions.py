"""The command line of every case folder, incident and report, and a way to run one."""

import contextlib
import io
import json
import os
from collections.abc import Iterator, Sequence
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, NamedTuple
from unittest import mock

from kschedx.answers.manifests.check import check_cluster
from kschedx.answers.manifests.check_result import CheckResult
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.parallel import map_sequentially
from kschedx.base.record import replace
from kschedx.base.work import work_done
from kschedx.cli import processes
from kschedx.cli.main import run
from kschedx.input.files import load
from kschedx.input.files.load import read_files
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.why import WhyReport
from tests.case_files import FIXTURES, INCIDENT_CASES, KUEUE_CASES, REPORT_CASES
from tests.cases.clusters import cluster_file
from tests.cases.expected import EXPECTED
from tests.patching import replaced

REPORTS = FIXTURES / "reports"
KUEUE = FIXTURES / "kueue"


class Answer(NamedTuple):
    code: int
    out: str
    err: str


def ask(*arguments: str) -> Answer:
    """Run a command line in this process, with a pipe that takes UTF-8 as its output."""
    written, err = io.BytesIO(), io.StringIO()
    out = io.TextIOWrapper(written, encoding="utf-8", newline="\n")
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        code = run(arguments)
    out.flush()
    return Answer(code, written.getvalue().decode(), err.getvalue())


def ask_about(folder: Path, objects: Sequence[Any], *arguments: str) -> Answer:
    """Run a command line on a complete cluster of these objects, which is saved in `folder`."""
    file = folder / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return ask(*arguments, "-f", str(file), "--complete")


def _questions() -> Iterator[tuple[str, tuple[str, ...]]]:
    for name, expected in EXPECTED.items():
        gates = [f"--feature-gate={gate}={str(on).lower()}" for gate, on in expected.gates.items()]
        question = ("why", expected.pod, *gates, "--complete")
        yield f"cases/{name}", (*question, "-f", str(cluster_file(name)))
    for name, case in INCIDENT_CASES.items():
        question = ("why", *filter(None, [case.pod]), *case.args, "--complete")
        cluster = FIXTURES / "incidents" / (case.file or f"{name}.json")
        yield f"incidents/{name}", (*question, "-f", str(cluster))
    for path in sorted(FIXTURES.glob("autoscaler/*/cluster.yaml")):
        yield f"autoscaler/{path.parent.name}", ("why", "shop/api-1", "--complete", "-f", str(path))
    for name, case in KUEUE_CASES.items():
        yield f"kueue/{name}", (*case.args, "-f", str(KUEUE / name / "cluster.yaml"))
    for name, case in REPORT_CASES.items():
        question = [str(REPORTS / word) if word.endswith(".yaml") else word for word in case.args]
        yield f"reports/{name}", (*question, "-f", str(REPORTS / f"{name}.yaml"))


QUESTIONS = dict(_questions())


@cache
def answer_to(name: str, *options: str) -> Answer:
    """Return the answer to one of QUESTIONS. All tests that patch nothing share it."""
    with shared_work(name):
        return ask(*QUESTIONS[name], *options)


@contextlib.contextmanager
def shared_work(name: str) -> Iterator[None]:
    """Let commands about one of QUESTIONS share its snapshot, and the reports of `why` on it.

    They may differ only in the search for fixes, and in how text or JSON is written. The reports
    have the fixes that the short screen leaves out, and tests/test_terminal_law.py compares them.
    """

    def why_once(snapshot: Snapshot, question: WhyQuestion, *others: Any) -> WhyReport:
        reports, key = _reports_about(name), (question.with_fixes, question.all_fixes)
        if key not in reports:
            reports[key] = why(snapshot, replace(question, for_short_screen=False), *others)
        return reports[key]

    with shared_reading(), mock.patch("kschedx.cli.commands.why.build_report", why_once):
        yield


@lru_cache(maxsize=8)
def _reports_about(name: str) -> dict[tuple[bool, bool], WhyReport]:
    return {}


@contextlib.contextmanager
def shared_reading() -> Iterator[None]:
    """Let commands share what they read from fixtures and examples. A snapshot never changes."""
    with replaced(load, "read_files", read_once):
        yield


@contextlib.contextmanager
def check_without_fixes() -> Iterator[None]:
    """Let `check` of manifests act as with --no-fixes, in command lines that others build."""

    def only_findings(*arguments: Any, **options: Any) -> CheckResult:
        return check_cluster(*arguments, **options | {"with_fixes": False})

    with mock.patch("kschedx.cli.commands.check_run.check_cluster", only_findings):
        yield


def read_once(sources: Sequence[str], *, complete: bool = False, **options: Any) -> Snapshot:
    """Return what `read_files` returns, without reading a fixture or an example again."""
    is_fixed = all(source.startswith((str(FIXTURES), "example:")) for source in sources)
    if is_fixed and "added_to" not in options:
        keeps_unread = options.get("keeps_unread", False)
        return _read_fixtures(tuple(sources), complete=complete, keeps_unread=keeps_unread)
    return read_files(sources, complete=complete, **options)


_read_fixtures = lru_cache(maxsize=8)(read_files)


class Terminal(io.StringIO):
    encoding = "utf-8"

    def isatty(self):
        return True


def in_terminal(*arguments: str) -> tuple[Answer, int]:
    """Answer a question anew, in a terminal and in one process. Also return the units of work."""
    out, err, before = Terminal(), io.StringIO(), work_done()
    with (
        mock.patch.dict(os.environ, COLUMNS="100", TERM="xterm", NO_COLOR=""),
        replaced(processes, "map_in_processes", map_sequentially),
        contextlib.redirect_stdout(out),
        contextlib.redirect_stderr(err),
    ):
        code = run(arguments)
    return Answer(code, out.getvalue(), err.getvalue()), work_done() - before


@cache
def answer_in_terminal(name: str) -> tuple[Answer, int]:
    """Return what `in_terminal` returns for one of QUESTIONS."""
    with shared_reading():
        return in_terminal(*QUESTIONS[name])
