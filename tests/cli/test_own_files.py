"""kschedx replaces only the files that it wrote, and says how old a snapshot is."""

import gzip
import json
from pathlib import Path

import pytest

from kschedx.cli.agents.mcp_tools import Tools
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from tests.changes.detection.manifests import saved
from tests.questions import ask
from tests.recorded.written_changes import CHANGES

SNAPSHOT = ("snapshot", "-f", "example:shop")
BASELINE = ("check", "new.json", "--no-cluster", "--write-baseline")
FOREIGN = {
    "web.yaml": b"apiVersion: apps/v1\nkind: Deployment\n",
    "dump.json": b'{"apiVersion":"v1","kind":"List","metadata":{},"items":[]}',
    "dump.json.gz": gzip.compress(b'{"apiVersion":"v1","items":[]}', mtime=0),
    "broken.gz": b"\x1f\x8b\x08",
    "notes.md": b"kind: CheckBaseline and kschedx.io/unread are words of kschedx",
}


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    saved(tmp_path, *CHANGES["deploy beyond a quota"].manifests, name="new.json")


@pytest.mark.parametrize("command", [SNAPSHOT, BASELINE], ids=["snapshot", "baseline"])
@pytest.mark.parametrize("name", FOREIGN)
def test_another_file_is_kept_also_behind_a_link(command, name):
    Path(name).write_bytes(FOREIGN[name])
    Path("link").symlink_to(name)

    for path in (name, "link"):
        code, _, err = ask(*command, path)
        assert (code, f"{path}: exists" in err) == (3, True)
    assert Path(name).read_bytes() == FOREIGN[name]


@pytest.mark.parametrize("command", [SNAPSHOT, BASELINE], ids=["snapshot", "baseline"])
def test_an_empty_file_and_an_earlier_one_are_replaced(command):
    for name in ("own.json.gz", "own.json"):
        Path(name).touch()
        assert [ask(*command, name).code for _ in range(2)] == [0, 0]

    reformatted = json.dumps(json.loads(Path("own.json").read_text()), indent=4)
    Path("own.json").write_text(reformatted, encoding="utf-16")
    assert ask(*command, "own.json").code == 0


def test_a_snapshot_and_a_baseline_do_not_replace_each_other():
    ask(*SNAPSHOT, "cluster.json")
    ask(*BASELINE, "accepted.json")

    assert ask(*SNAPSHOT, "accepted.json").code == ask(*BASELINE, "cluster.json").code == 3


@pytest.mark.parametrize(
    "question",
    [
        "why",
        "simulate-drain node-1 -o html",
        "check new.json",
        "check new.json -o markdown",
        "check new.json -o github",
    ],
)
def test_an_answer_says_when_its_snapshot_was_saved(question):
    ask(*SNAPSHOT, "shop.json")

    answer = ask(*question.split(), "-f", "shop.json")

    assert "Read from shop.json, saved on 2026-12-20 at 10:00 UTC." in answer.out


@pytest.mark.parametrize(
    ("taken_at", "ending"),
    [
        ("2026-12-20T10:00:00+00:00", ", saved on 2026-12-20 at 10:00 UTC."),
        ("2026-12-20 10:00:00Z", ", saved on 2026-12-20 at 10:00 UTC."),
        ("2026-12-21T00:30:00+02:00", ", saved on 2026-12-20 at 22:30 UTC."),
        ("yesterday", "."),
    ],
)
def test_the_time_of_a_snapshot_is_shown_in_utc(taken_at, ending):
    ask(*SNAPSHOT, "shop.json")
    file = Path("shop.json")
    saved_list = json.loads(file.read_text())
    saved_list["metadata"]["annotations"]["kschedx.io/taken-at"] = taken_at
    file.write_text(json.dumps(saved_list))

    assert f"Read from shop.json{ending}" in ask("why", "-f", "shop.json").out


def test_a_bundled_example_has_no_date():
    assert "saved on" not in ask("why", "-f", "example:shop").out


@pytest.mark.parametrize(
    "call",
    [
        lambda tools: tools.pending(),
        lambda tools: tools.drain(["node-1"]),
        lambda tools: tools.try_("kubectl cordon node-1"),
        lambda tools: tools.check(Path("new.json").read_text()),
    ],
)
def test_an_agent_is_told_when_its_snapshot_was_saved(call):
    ask(*SNAPSHOT, "shop.json")
    reader = Rereader(Sources(filenames=["shop.json"]), Display(quiet=True), AutoscalerOptions())

    answer = json.loads(call(Tools(reader, None)))

    assert answer["cluster"] == "shop.json, saved on 2026-12-20 at 10:00 UTC"
