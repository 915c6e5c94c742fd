"""The rule not-rendered."""

from pathlib import Path

import pytest

from kschedx.input.files.manifests import read_manifests
from tests.findings.rules.cases.not_rendered import CASES
from tests.findings.rules.objects import TWO
from tests.findings.sets import report, workload
from tests.questions import ask


@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("in_base", [False, True])
def test_findings(
    name: str, in_base: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file, content, expected = CASES[name]
    monkeypatch.chdir(tmp_path)
    Path("app").mkdir()
    Path("app", file).write_text(content)
    folder = read_manifests(["app"], None)

    findings = report(TWO, folder, base=folder if in_base else None).findings

    assert [(f.rule, str(f.object), f.message) for f in findings] == expected


@pytest.mark.parametrize("name", CASES)
def test_base_that_is_not_rendered_is_not_taken_for_an_empty_one(name, tmp_path, monkeypatch):
    file, content, _ = CASES[name]
    monkeypatch.chdir(tmp_path)
    Path("app").mkdir()
    Path("app", file).write_text(content)
    Path("new.yaml").write_text(workload("Deployment", "web", 1, "1"))

    checked = ask("check", "new.yaml", "--base", "app", "--no-cluster")
    simulated = ask(
        "simulate-upgrade", "--to", "new.yaml", "--base", "app", "-f", "example:upgrade"
    )

    assert (checked.code, simulated.code) == (1, 3)
    assert checked.out.startswith("error[not-rendered]: the change is not compared with")
    assert simulated.err.startswith("error[template-not-rendered]: --base:")
