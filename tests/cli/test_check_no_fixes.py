"""`check --no-fixes` gives the same findings and exit code, without the search for fixes."""

import json
from pathlib import Path

import pytest

from kschedx.base.work import work_done
from tests.questions import ask
from tests.work.linked_workloads import cluster, deployment, service

FILES = {
    "cluster.json": cluster(2),
    "broken.json": cluster(2, priorityClassName="gone"),
    "old.json": [deployment("w0"), deployment("w1"), service("w0")],
    "new.json": [deployment("w0"), deployment("w1"), service("w0", first_port=81)],
    "stuck.json": [deployment("w0", nodeSelector={"disk": "ssd"})],
}


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, items in FILES.items():
        Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def checked(*arguments):
    """Return the exit code with what each finding is about, all fixes, and the units of work."""
    start = work_done()
    answer = ask("check", *arguments, "-o", "json")
    findings = json.loads(answer.out)["findings"]
    found = [(each["rule"], each["severity"], each["object"], each["message"]) for each in findings]
    fixes = [fix for each in findings for fix in each["fixes"]]
    return (answer.code, found), fixes, work_done() - start


@pytest.mark.parametrize(
    "question",
    [
        "--all -f broken.json --complete",
        "new.json --base old.json --no-cluster",
        "stuck.json -f cluster.json --complete",
    ],
)
def test_findings_stay_and_no_fix_is_searched(question):
    found, fixes, work = checked(*question.split())

    found_without, fixes_without, work_without = checked(*question.split(), "--no-fixes")

    assert (found_without, fixes_without) == (found, [])
    assert fixes
    assert work_without < work


def test_diff_needs_fixes():
    answer = ask("check", "new.json", "--no-cluster", "--diff", "--no-fixes")

    assert answer.code == 2
    assert "--diff cannot be used with --no-fixes" in answer.err
