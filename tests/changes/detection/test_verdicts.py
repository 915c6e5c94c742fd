"""The verdicts, risks and exit codes of changes that are easy to get wrong."""

import json
from importlib.resources import files

import pytest

from tests.changes.detection.changes import CHANGES, Change
from tests.changes.detection.failing_clusters import ClusterFile, in_zones
from tests.changes.detection.recordings import cluster_of, risks_of
from tests.form import form_faults
from tests.questions import ask
from tests.recorded.corpus import CORPUS
from tests.replay.simulate.clusters import deployment
from tests.screens import Screen, flat


@pytest.mark.parametrize("case", [name for name, each in CHANGES.items() if not each.error])
def test_a_change_has_its_verdict_and_its_risks(case):
    change = CHANGES[case]

    said, report = (
        CORPUS[f"verdicts/{case}"].answer(),
        CORPUS[f"verdicts/{case}"].report(with_fixes=True),
    )

    doubts = report["assessment"]["doubts"]
    assert (report["assessment"]["verdict"], said.code) == (change.verdict, change.code)
    assert risks_of(report) == set(change.risks)
    assert change.doubt in doubts[0]["message"] if change.doubt else doubts == []
    assert change.says in flat(said.out)
    assert form_faults(said.out, has_headline=report["kind"] != "CheckReport") == []


@pytest.mark.parametrize("case", [name for name, each in CHANGES.items() if each.error])
def test_a_refused_script_that_changes_nothing_has_a_report_and_an_error(case):
    said = CHANGES[case].answer()

    assert said.code == 3
    assert CHANGES[case].error in said.err
    assert said.out.startswith("Refused: ")


@pytest.mark.parametrize("fail_on", ["not-checked", "risk"])
def test_a_drain_keeps_its_doubt_before_an_uncordon(fail_on, tmp_path):
    script = "kubectl drain worker-1 && kubectl uncordon worker-1"
    example = (files("kschedx") / "examples" / "upgrade.yaml").read_text()
    (dump := tmp_path / "dump.yaml").write_text(example.replace("complete: 'true'", "complete: ''"))

    said = ask("try", "-f", str(dump), "--fail-on", fail_on, script)

    assert said.code == 1
    assert "no PodDisruptionBudgets were read" in Screen.of(said.out).rows["Unsure"]


def test_pod_that_returns_after_a_failed_drain_is_no_lasting_harm():
    script = (
        "kubectl create pdb mysql-ha -n storage --selector=app=mysql --min-available=1; "
        "kubectl drain mem-c1 --ignore-daemonsets --delete-emptydir-data --timeout=20s; "
        "kubectl uncordon mem-c1"
    )

    screen = flat(ask("try", *cluster_of("1"), script).out)

    assert screen.startswith("Stuck: ")
    assert "StatefulSet storage/kafka drops from 3 to 2 Ready pods for about" in screen
    assert "stays Pending" not in screen
    assert "ends with 2 of 3" not in screen


def _web(replicas):
    template = {
        "metadata": {"labels": {"app": "web"}},
        "spec": {"containers": [{"name": "c", "image": "web:1"}]},
    }
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    metadata = {"name": "web", "namespace": "app"}
    return json.dumps(
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    )


@pytest.mark.parametrize(
    ("command", "text", "is_risky"),
    [
        ("try", "kubectl cordon n3", False),
        ("try", "kubectl delete secret web -n app", True),
        ("simulate-upgrade deploy/app/web", "", False),
        ("simulate-upgrade deploy/app/web --replicas 0", "", True),
        ("simulate-upgrade --all", "", True),
        ("simulate-upgrade --to", _web(2), False),
        ("simulate-upgrade --to", _web(0), True),
        ("simulate-upgrade --nodes kubernetes.io/hostname=n3", "", False),
        ("simulate-upgrade --nodes kubernetes.io/hostname=n2", "", True),
        ("simulate-drain n3 --ignore-daemonsets", "", False),
        ("simulate-drain n2 --ignore-daemonsets", "", True),
        ("simulate-drain --each n2 n3 --ignore-daemonsets", "", True),
        ("simulate-failure n3", "", False),
        ("simulate-failure n2", "", True),
        ("simulate-failure --each node n2 n3", "", True),
        ("check --no-config", _web(2), False),
        ("check --no-config", _web(0), True),
    ],
    ids=lambda value: str(value)[:50],
)
def test_fail_on_error_passes_a_change_that_completes(command, text, is_risky):
    change = Change(command=command, input=text)

    assert change.answer("--fail-on", "error").code == 0
    assert change.answer("--fail-on", "risk").code == is_risky


def test_no_option_works_by_making_the_command_fail(tmp_path):
    volumes = [{"name": "host", "hostPath": {"path": "/"}}]
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}
    items = namespace, *in_zones(a=1), *deployment("web", "1", "a0", volumes=volumes)
    command = "try kubectl label namespace default pod-security.kubernetes.io/enforce=baseline"

    report = ClusterFile(tmp_path, *items).report(command)

    assert risks_of(report) == {"no-restart default/web"}
    assert [fix["action"] for fix in report["fixes"]] == [
        'Remove "hostPath volumes" from the pod template'
    ]
