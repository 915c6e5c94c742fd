"""The rule invalid-manifest."""

import json

import pytest

from tests.findings.rules.cases.invalid_manifest import CASES, LOWER_CASE, other, web
from tests.findings.rules.objects import TWO
from tests.findings.sets import found, manifests, report
from tests.questions import ask

PORT = """apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  ports:
    - port: 80
      protocol: tcp
"""


@pytest.fixture
def check(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text, *options):
        (tmp_path / "new.yaml").write_text(text)
        return ask("check", "new.yaml", "--no-cluster", "--allow-empty", *options)

    return run


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


def test_finding_has_the_line_of_the_field(check):
    answer = check(PORT, "-o", "json")

    (finding,) = json.loads(answer.out)["findings"]
    assert (answer.code, finding["severity"], finding["field"]["place"]["line"]) == (1, "error", 7)


def test_rule_can_be_turned_off(check):
    assert check(PORT, "--disable", "invalid-manifest").code == 0


def test_baseline_accepts_only_the_field_that_it_has(check):
    check(PORT, "--write-baseline", "known.json")

    assert check(PORT, "--baseline", "known.json").code == 0
    assert check(PORT.replace("80", "70000"), "--baseline", "known.json").code == 1


def test_what_the_base_has_too_is_not_new():
    assert not report(TWO, manifests(LOWER_CASE), base=manifests(LOWER_CASE)).findings
    assert report(TWO, manifests(LOWER_CASE), base=manifests(web())).findings


def test_unknown_field_is_a_note_if_the_tool_is_not_known(check):
    answer = check(web(readinesProbe={}), "-o", "json")

    findings = json.loads(answer.out)["findings"]
    assert ("unknown-field", "note") in [(each["rule"], each["severity"]) for each in findings]
    assert answer.code == 0


def test_unknown_field_is_refused_by_a_server_side_apply(check):
    assert check(web(readinesProbe={}), "--server-side").code == 1


@pytest.mark.parametrize("output", ["text", "json", "sarif", "html", "markdown"])
def test_refused_value_of_a_secret_is_not_printed(check, output):
    answer = check(other("v1", "Secret", data={"a": "hunter2!"}), "-o", output, "--details")

    assert answer.code == 1
    assert "hunter" not in answer.out + answer.err
