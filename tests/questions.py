"""The command line of every case folder, incident and report, and a way to run one."""

import contextlib
import io
import tomllib
from collections.abc import Iterator, Sequence
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, NamedTuple
from unittest import mock

from kschedx.cli.main import run
from kschedx.snapshot.files.load import read_files
from kschedx.snapshot.files.sources import OnRead
from kschedx.snapshot.snapshot import Snapshot
from tests.cases.clusters import cluster_file
from tests.cases.expected import EXPECTED

FIXTURES = Path(__file__).parent / "fixtures"
REPORTS = FIXTURES / "reports"
KUEUE = FIXTURES / "kueue"


class Answer(NamedTuple):
    code: int
    out: str
    err: str


def ask(*arguments: str) -> Answer:
    """Run a command line in this process, with a pipe that takes UTF-8 as its output."""
    out, err = io.TextIOWrapper(io.BytesIO(), encoding="utf-8"), io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(err):
        code = run(arguments)
    out.seek(0)
    return Answer(code, out.read(), err.getvalue())


def _questions() -> Iterator[tuple[str, tuple[str, ...]]]:
    for name, expected in EXPECTED.items():
        gates = [f"--feature-gate={gate}={str(on).lower()}" for gate, on in expected.gates.items()]
        question = ("why", expected.pod, *gates, "--complete")
        yield f"cases/{name}", (*question, "-f", str(cluster_file(name)))
    for path in sorted(FIXTURES.glob("incidents/*.toml")):
        case = tomllib.loads(path.read_text())
        question = ("why", *filter(None, [case.get("pod")]), *case.get("args", []), "--complete")
        cluster = path.parent / case.get("file", f"{path.stem}.json")
        yield f"incidents/{path.stem}", (*question, "-f", str(cluster))
    for path in sorted(FIXTURES.glob("autoscaler/*/cluster.yaml")):
        yield f"autoscaler/{path.parent.name}", ("why", "shop/api-1", "--complete", "-f", str(path))
    for path in sorted(KUEUE.glob("*/case.toml")):
        words = tomllib.loads(path.read_text())["args"]
        yield f"kueue/{path.parent.name}", (*words, "-f", str(path.with_name("cluster.yaml")))
    for path in sorted(REPORTS.glob("*.toml")):
        words = tomllib.loads(path.read_text())["args"]
        question = [str(REPORTS / word) if word.endswith(".yaml") else word for word in words]
        yield f"reports/{path.stem}", (*question, "-f", str(path.with_suffix(".yaml")))


QUESTIONS = dict(_questions())


@cache
def answer_to(name: str, *options: str) -> Answer:
    """Return the answer to one of QUESTIONS. All tests that patch nothing share it."""
    with shared_reading():
        return ask(*QUESTIONS[name], *options)


@contextlib.contextmanager
def shared_reading() -> Iterator[None]:
    """Let commands share what they read from a fixture. A snapshot never changes."""
    with mock.patch("kschedx.snapshot.files.load.read_files", _read_files):
        yield


def _read_files(sources: Sequence[str], *, on_read: OnRead, **options: Any) -> Snapshot:
    if all(Path(source).is_relative_to(FIXTURES) for source in sources):
        return _read_fixtures(tuple(sources), **options)
    return read_files(sources, on_read=on_read, **options)


_read_fixtures = lru_cache(maxsize=8)(read_files)
