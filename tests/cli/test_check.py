"""`kschedx check` from end to end: output formats, exit codes and files."""

from __future__ import annotations

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import jsonschema
import pytest
import xmlschema

from kschedx.cli.main import run
from kschedx.findings.rules import RULES
from kschedx.output.render.github import render_github
from kschedx.output.render.markdown import render_markdown
from tests.findings.sets import (
    budget,
    cluster,
    existing_set,
    manifests,
    node,
    report,
    running,
    workload,
)
from tests.output.render.schemas import checked
from tests.screens import Screen, flat

SCHEMAS = Path(__file__).parents[1] / "fixtures" / "schemas"
CLUSTER = "".join(
    (
        "---\napiVersion: v1\nkind: List\nmetadata: {annotations: "
        '{kschedx.io/complete: "true", kschedx.io/kubernetes-version: v1.35.4}}\nitems: []\n',
        node("a"),
        node("b"),
        existing_set("db", "3", "a", "b"),
        running("waits", "3", ""),
    )
)
BROKEN = "".join(
    (
        workload("StatefulSet", "db", 2, "3", image="app:2"),
        workload("Deployment", "x", 2, "5"),
        workload("Deployment", "y", 1, "1"),
        budget("y", "y", minAvailable=1),
        workload("Deployment", "z", 1, "1", schedulerName="other"),
    )
)
FINE = workload("Deployment", "y", 1, "1")


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "cluster.yaml").write_text(CLUSTER)
    (tmp_path / "broken.yaml").write_text(BROKEN)
    (tmp_path / "fine.yaml").write_text(FINE)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def ask(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    code = run(["check", *arguments, "-f", "cluster.yaml"])
    output = capsys.readouterr()
    return code, output.out, output.err


def test_sarif_validates(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code, out, _ = ask(capsys, "broken.yaml", "-o", "sarif")
    log = json.loads(out)
    schema = json.loads((SCHEMAS / "sarif-2.1.0.json").read_text())
    jsonschema.Draft4Validator(schema).validate(log)
    (sarif_run,) = log["runs"]

    assert code == 1
    assert [rule["id"] for rule in sarif_run["tool"]["driver"]["rules"]] == [r.code for r in RULES]
    assert [(r["ruleId"], r["level"]) for r in sarif_run["results"]] == [
        ("rollout-deadlock", "error"),
        ("unschedulable", "error"),
        ("blocks-drain", "warning"),
        ("not-checked", "note"),
    ]
    assert sarif_run["results"][1]["locations"][0]["physicalLocation"] == {
        "artifactLocation": {"uri": "broken.yaml"},
        "region": {"startLine": 4, "startColumn": 286},
    }


@pytest.mark.parametrize(("file", "failures"), [("broken.yaml", "2"), ("fine.yaml", "0")])
def test_junit_validates(
    file: str, failures: str, here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _, out, _ = ask(capsys, file, "-o", "junit")
    xmlschema.XMLSchema(str(SCHEMAS / "junit-10.xsd")).validate(out)

    assert ElementTree.fromstring(out).get("failures") == failures


def test_sarif_doubles_the_braces_of_a_message(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (here / "ssd.yaml").write_text(workload("Deployment", "x", 1, "1", nodeSelector={"a": "b"}))

    _, out, _ = ask(capsys, "ssd.yaml", "-o", "sarif")
    (result,) = json.loads(out)["runs"][0]["results"]

    assert "nodeSelector: {{a: b}}" in result["message"]["text"]


@pytest.mark.parametrize(
    ("options", "outcome", "skipped"),
    [
        ((), "skipped", "1"),
        (("--disable", "not-checked"), "skipped", "1"),
        (("--fail-on", "not-checked"), "failure", "0"),
    ],
)
def test_junit_does_not_pass_an_object_that_is_not_checked(
    options: tuple[str, ...],
    outcome: str,
    skipped: str,
    here: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    _, out, _ = ask(capsys, "broken.yaml", "-o", "junit", *options)
    xmlschema.XMLSchema(str(SCHEMAS / "junit-10.xsd")).validate(out)
    (suite,) = ElementTree.fromstring(out)
    (case,) = suite.findall("testcase[@name='Deployment prod/z']")

    assert [child.tag for child in case if child.tag != "system-out"] == [outcome]
    assert "is not checked" in case[0].attrib["message"]
    assert suite.get("skipped") == skipped


def test_github_annotates_a_note_that_fails_the_check_as_an_error(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (here / "other.yaml").write_text(workload("Deployment", "z", 1, "1", schedulerName="other"))

    code, out, _ = ask(capsys, "other.yaml", "-o", "github", "--fail-on", "not-checked")

    assert code == 1
    assert [line.split()[0] for line in out.splitlines() if line.startswith("::")] == ["::error"]


def test_json_matches_its_schema(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    _, out, _ = ask(capsys, "broken.yaml", "-o", "json")

    assert checked(out)["failed"] is True


def test_github_commands_are_one_line_each_with_their_place(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _, out, _ = ask(capsys, "broken.yaml", "-o", "github")
    commands = [line for line in out.splitlines() if line.startswith("::")]

    assert [line.split("::")[1] for line in commands[:2]] == [
        "error col=1,file=broken.yaml,line=2,title=rollout-deadlock%3A StatefulSet prod/db",
        "error col=286,file=broken.yaml,line=4,title=unschedulable%3A Deployment prod/x",
    ]
    assert "pod waits" in commands[0].partition("%0A")[0]
    assert re.search("%0A.*Needs.* 5 cpu.*Found.* 4 cpu", commands[1])
    assert [line.split()[0] for line in commands] == ["::error", "::error", "::warning", "::notice"]


def test_nothing_in_a_manifest_can_write_a_command_or_markup() -> None:
    evil = workload("Deployment", "x", 1, "9").replace('"x"', '"x|<b>@all\\r\\n::error::y,%0A`"')
    findings = report(cluster(node("a")), manifests(evil))
    github, markdown = render_github(findings), render_markdown(findings)

    assert [line[:8] for line in github.splitlines() if line.startswith("::")] == ["::error "]
    # A fenced block is plain text. A fence as long as its own ends it, and so does less indent.
    block = re.compile(r"(?m)^( *)(`{3,})\w*\n((?:\1.*\n)*?)\1 {0,3}\2`* *$")
    assert any("x|<b>@all" in text for *_, text in block.findall(markdown))
    outside = block.sub("", markdown)
    assert [each for each in ("<b>", "@all", "```") if each in outside] == []
    assert markdown.count("<summary><code>error[") == 1


def test_markdown_has_a_card_per_finding(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    _, out, _ = ask(capsys, "broken.yaml", "-o", "markdown")

    assert out.startswith("### kschedx check failed\n")
    assert re.findall(r"<summary><code>(\w+)", out) == ["error", "error", "warning", "note"]


def test_text_output_lists_the_findings(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (here / "y.yaml").write_text(FINE + budget("y", "y", minAvailable=1))

    code, out, errors = ask(capsys, "y.yaml")

    assert (code, errors) == (0, "")
    assert out.startswith("warning[blocks-drain]: PodDisruptionBudget prod/y ")
    assert '  --> y.yaml:4:117\n   |\n 4 | ... "minAvailable": 1 ...\n' in out
    (fix,) = Screen.of(out).fixes
    assert "maxUnavailable" in fix.action
    assert "downtime" in fix.rows["Harm"]
    assert out.splitlines()[-2].startswith("Caution: 1 warning in 1 workload")


def test_exit_code_follows_the_findings_and_fail_on(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (here / "y.yaml").write_text(FINE + budget("y", "y", minAvailable=1))
    (here / "t.yaml").write_text("a: {{ .Values.x }}\n")

    assert ask(capsys, "fine.yaml")[0] == 0
    assert ask(capsys, "broken.yaml")[0] == 1
    assert ask(capsys, "broken.yaml", "--fail-on", "never")[0] == 0
    assert ask(capsys, "y.yaml", "--fail-on", "warning")[0] == 1
    assert ask(capsys, "y.yaml", "--severity", "blocks-drain=error")[0] == 1
    assert ask(capsys, "broken.yaml", "--base", "broken.yaml")[0] == 0
    assert ask(capsys)[0] == 2
    assert ask(capsys, "fine.yaml", "--disable", "nope")[0] == 2
    assert ask(capsys, "none.yaml")[0] == 3
    assert ask(capsys, "t.yaml")[0] == 3


def test_a_baseline_is_written_and_read(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code, _, err = ask(capsys, "broken.yaml", "--write-baseline", "accepted.json")
    note = "note: saved 4 findings as accepted; later checks need --baseline accepted.json\n"
    assert (code, err) == (0, note)

    code, out, _ = ask(capsys, "broken.yaml", "--baseline", "accepted.json")

    assert code == 0
    assert "4 findings accepted by the baseline" in flat(out)


def test_settings_of_the_folder_are_read(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (here / ".kschedx.yaml").write_text("check: {disable: [rollout-deadlock, unschedulable]}\n")
    (here / "wrong.yaml").write_text("check: {disabled: []}\n")

    assert ask(capsys, "broken.yaml")[0] == 0
    code, _, err = ask(capsys, "broken.yaml", "--config", "wrong.yaml")
    assert code == 3
    assert err == (
        "error[wrong-settings]: wrong.yaml: check.disabled is not known\n"
        "hint: did you mean disable?\n"
    )


def test_one_cause_is_one_problem_that_names_all_workloads(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Formats that belong to a file or an object still have one entry for each."""
    template = {
        "metadata": {"name": "data"},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "fast",
            "resources": {"requests": {"storage": "1Gi"}},
        },
    }
    (here / "many").mkdir()
    for number in range(12):
        workload_spec = {"volumeClaimTemplates": [template]}
        text = workload(
            "StatefulSet", f"db-{number:02}", 1 + number % 2, "1", workload_spec=workload_spec
        )
        (here / "many" / f"{number:02}.yaml").write_text(text)

    code, text, _ = ask(capsys, "many")
    assert code == 1
    assert text.splitlines()[-2].startswith("Stuck: 12 errors in 12 workloads")
    assert text.count("needs StorageClass fast") == text.count("claim-unusable") == 1
    assert re.search(
        r"--> many/01.yaml:2:\d{3}  StatefulSet prod/db-01  2 of 2 pods get no node\n", text
    )

    (problem,) = json.loads(ask(capsys, "many", "-o", "json")[1])["problems"]
    assert re.match("12 objects .*StorageClass fast", problem["message"])
    assert [item["object"]["name"] for item in problem["objects"]] == [
        f"db-{number:02}" for number in range(12)
    ]
    assert [item["amount"] for item in problem["objects"]] == [1, 2] * 6

    markdown = ask(capsys, "many", "-o", "markdown")[1]
    assert markdown.count("<code>error[") == 1
    assert markdown.count("| StatefulSet prod/db-") == 12

    sarif = json.loads(ask(capsys, "many", "-o", "sarif")[1])["runs"][0]["results"]
    files = {
        result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"] for result in sarif
    }
    assert len(sarif) == len(files) == 12
    assert ask(capsys, "many", "-o", "github")[1].count("::error ") == 12
    assert ElementTree.fromstring(ask(capsys, "many", "-o", "junit")[1]).get("failures") == "12"


def test_a_claim_template_that_does_not_exist_is_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    manifest = tmp_path / "pod.yaml"
    manifest.write_text(
        "{apiVersion: v1, kind: Pod, metadata: {name: new, namespace: ml}, spec: {containers: "
        "[{name: a, image: a}], resourceClaims: [{name: g, resourceClaimTemplateName: one-gpus}]}}"
    )

    assert run(["check", str(manifest), "-f", "example:devices"]) == 1
    out = capsys.readouterr().out
    assert "one-gpus does not exist" in out
    assert Screen.of(out).rows["Found"].split()[0] == "one-gpu"


def test_recommended_fix_cuts_a_request_deeply_only_if_more_such_nodes_would_not_do() -> None:
    def recommended(cpu: str) -> list[str]:
        full = cluster(node("a"), running("other", "3", "a"))
        (finding,) = report(full, manifests(workload("Deployment", "x", 1, cpu))).findings
        return [finding.fixes[0].codes[0], finding.fix.codes[0]]

    assert recommended("3") == ["lower-request", "add-node"]
    assert recommended("2") == ["lower-request", "lower-request"]
