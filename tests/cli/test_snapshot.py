"""`kschedx snapshot` and `kschedx verify` from the command line."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import jsonschema
import pytest

from kschedx.cli.arguments.options import parse_duration_option
from kschedx.cli.main import run

SCHEMAS = Path(__file__).parents[2] / "docs" / "schema"
FIXTURES = Path(__file__).parents[1] / "fixtures" / "snapshot"
Captured = pytest.CaptureFixture[str]

WRITTEN = """
Cluster  v1.35.4
Objects  27 Pod, 12 Node, 5 Namespace, 5 StatefulSet, 3 PriorityClass, 2 Job, 1 Deployment, 1
         PodDisruptionBudget, 1 of other kinds
"""


@pytest.fixture(autouse=True)
def nowhere(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Hides the user's cluster."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)


def test_snapshot_prints_a_summary_as_text(
    tmp_path: Path, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)

    assert run(["snapshot", "s.json", "-f", "example:pending", "--complete"]) == 0
    stdout, stderr = capsys.readouterr()
    first, _, rest = stdout.partition("\n")
    size = Path("s.json").stat().st_size / 1000
    assert first == f"s.json: saved 57 objects, {size:.1f} kB"
    assert rest == WRITTEN
    assert stderr == ""


@pytest.mark.parametrize("redact", [(), ("--redact",)])
def test_snapshot_prints_a_summary_as_json(
    tmp_path: Path, capsys: Captured, redact: tuple[str, ...]
) -> None:
    file = str(tmp_path / "s.json.gz")

    assert run(["snapshot", file, "-f", "example:volumes", "-o", "json", *redact]) == 0
    report = json.loads(capsys.readouterr().out)
    jsonschema.validate(report, json.loads((SCHEMAS / "snapshot.json").read_text()))
    assert (report["redacted"], report["replayed"]) == ((True, 4) if redact else (False, 0))
    assert report["sizeBytes"] == Path(file).stat().st_size


def test_saved_snapshot_gives_the_same_answer(tmp_path: Path, capsys: Captured) -> None:
    file = str(tmp_path / "s.json")
    run(["snapshot", file, "-f", "example:spread"])
    capsys.readouterr()

    run(["why", "-o", "json", "-f", "example:spread"])
    before = capsys.readouterr().out
    run(["why", "-o", "json", "-f", file])
    assert capsys.readouterr().out == before


def test_snapshot_can_be_written_to_standard_output() -> None:
    ended = subprocess.run(
        [sys.executable, "-m", "kschedx", "snapshot", "-", "-f", "example:spread"],
        capture_output=True,
        check=False,
    )

    assert (ended.returncode, ended.stderr) == (0, b"")
    assert json.loads(ended.stdout)["kind"] == "List"


def test_snapshot_without_a_kubeconfig_is_an_error(tmp_path: Path, capsys: Captured) -> None:
    assert run(["snapshot", str(tmp_path / "s.json")]) == 3
    assert capsys.readouterr() == (
        "",
        "error[no-cluster]: no kubeconfig, and this is not a pod with a service account\n"
        "hint: -f FILE reads a snapshot, -f example:pending an example; "
        "--kubeconfig PATH names a cluster\n",
    )


VERIFIED = """\
Same message as the cluster's scheduler for 5 of 5 Pending pods (100.0%)
kube-scheduler 1.35.4

Drift: none, 22 pods checked

Read from example:pending.
"""


def test_verify_prints_the_agreement_as_text(capsys: Captured) -> None:
    assert run(["verify", "-f", "example:pending"]) == 0
    assert capsys.readouterr() == (VERIFIED, "")


def disagreeing(folder: Path) -> str:
    """A cluster with a wrong message for one pod, and with a pod that has drifted."""
    file = folder / "cluster.json"
    room = {"cpu": "4", "memory": "8Gi", "pods": "10"}
    taint = {"key": "k", "effect": "NoSchedule"}
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    pods: dict[str, dict[str, Any]] = {
        "p": {
            "spec": {"containers": [{"name": "main"}]},
            "status": {
                "phase": "Pending",
                "conditions": [condition | {"message": "0/2 nodes are available: 2 x."}],
            },
        },
        "q": {"spec": {"nodeName": "n1", "containers": [{"name": "main"}]}},
    }
    node = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": "n1", "uid": "n"},
        "spec": {"taints": [taint]},
        "status": {"allocatable": room, "capacity": room},
    }
    items = [node] + [
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "uid": name}, **rest}
        for name, rest in pods.items()
    ]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(file)


def test_verify_exits_with_1_on_a_difference(tmp_path: Path, capsys: Captured) -> None:
    assert run(["verify", "-f", disagreeing(tmp_path), "--complete"]) == 1
    stdout, _ = capsys.readouterr()
    lines = [line.split() for line in stdout.splitlines()]
    assert "Same message as the cluster's scheduler for 0 of 1 Pending pod (0.0%)" in stdout
    assert ["default/p", *["recorded", "for", "2", "nodes,", "replayed", "for", "1"]] in lines
    assert "Drift: 1 of 1 pod no longer fits its node" in stdout


def test_verify_reports_differences_and_drift_as_json(tmp_path: Path, capsys: Captured) -> None:
    run(["verify", "-f", disagreeing(tmp_path), "--complete", "-o", "json"])
    report = json.loads(capsys.readouterr().out)

    jsonschema.validate(report, json.loads((SCHEMAS / "verify.json").read_text()))
    assert report["finding"] is True
    assert report["pending"] == {"differs": 1}
    assert [drift["causes"][0]["code"] for drift in report["drifted"]] == ["untolerated-taint"]


DURATIONS = {
    "30s": 30.0,
    "2m": 120.0,
    "1h30m": 5400.0,
    "45": 45.0,
    "0": None,
    "1.5s": 1.5,
    "500ms": 0.5,
    "1.5m": 90.0,
    "0s": None,
}


@pytest.mark.parametrize(("text", "seconds"), DURATIONS.items())
def test_durations_are_parsed_to_seconds(text: str, seconds: float | None) -> None:
    assert parse_duration_option(text) == seconds


@pytest.mark.parametrize("text", ["", "soon", "-1s", "1d"])
def test_invalid_duration_is_a_usage_error(capsys: Captured, text: str) -> None:
    kubeconfig = ("--kubeconfig", "/dev/null")
    assert run(["why", *kubeconfig, f"--request-timeout={text}"]) == 2
    assert "is not a duration" in capsys.readouterr().err


@pytest.mark.parametrize("redact", [(), ("--redact",)])
def test_no_secret_gets_into_the_file(
    tmp_path: Path, capsys: Captured, redact: tuple[str, ...]
) -> None:
    secret = "hunter2"
    about: dict[str, Any] = {"namespace": "prod", "annotations": {"vault/token": secret}}
    container = {
        "name": "main",
        "image": "registry.test/app:1",
        "args": [secret],
        "env": [{"name": "PASSWORD", "value": secret}],
        "lifecycle": {"preStop": {"exec": {"command": [secret]}}},
    }
    spec = {"containers": [container], "initContainers": [container | {"name": "init"}]}
    template = {"metadata": {"annotations": about["annotations"]}, "spec": spec}
    items = [
        {"apiVersion": "v1", "kind": "Secret", "metadata": about, "data": {"a": secret}},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": about, "data": {"a": secret}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": about, "spec": spec},
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": about,
            "spec": {"template": template, "selector": {"matchLabels": {"a": "b"}}},
        },
    ]
    for number, each in enumerate(items):
        each["metadata"] = about | {"name": f"x{number}", "uid": f"u{number}"}
    source, file = tmp_path / "all.json", tmp_path / "s.json"
    source.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    assert run(["snapshot", str(file), "-f", str(source), *redact]) == 0
    written = file.read_text()
    assert json.loads(written)["items"][0]["kind"] == "Pod"
    assert [word for word in (secret, "PASSWORD", "ConfigMap", "Secret") if word in written] == []


@pytest.mark.parametrize("redact", [(), ("--redact",)])
def test_annotations_in_a_controller_revision_are_not_saved(
    tmp_path: Path, capsys: Captured, redact: tuple[str, ...]
) -> None:
    """A ControllerRevision contains the template of a StatefulSet as raw data."""
    file = tmp_path / "s.json"

    assert run(["snapshot", str(file), "-f", str(FIXTURES / "old-template.yaml"), *redact]) == 0
    written = file.read_text()
    assert '"kind":"ControllerRevision"' in written
    secrets = ("vault", "payments", "alice", "PASSWORD", "hunter2", "token", "abc")
    assert [text for text in secrets if text in written] == []


def test_a_name_with_a_slash_is_redacted(tmp_path: Path, capsys: Captured) -> None:
    """An API server checks the names of objects, but not every name that a pod refers to."""
    source, file = tmp_path / "all.json", tmp_path / "s.json"
    room = {"cpu": "1", "pods": "9"}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "a/"}}
    spec = {"containers": [{"name": "x/y"}], "volumes": [volume]}
    items = [
        {"kind": "Node", "metadata": {"name": "rack/1"}, "status": {"allocatable": room}},
        {"kind": "Pod", "metadata": {"name": "a/b/c"}, "spec": spec},
    ]
    source.write_text(json.dumps({"items": [{"apiVersion": "v1", **item} for item in items]}))

    assert run(["snapshot", str(file), "-f", str(source), "--redact"]) == 0
    names = [item["metadata"]["name"] for item in json.loads(file.read_text())["items"]]
    assert names == ["pod-1", "node-1"]


@pytest.mark.parametrize("kind", ["Pod", "Node"])
def test_a_snapshot_without_pods_or_nodes_is_an_error(
    tmp_path: Path, capsys: Captured, kind: str
) -> None:
    annotations = {"kschedx.io/complete": "true", "kschedx.io/unread": f"CSINode,{kind}"}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}
    content = {"apiVersion": "v1", "kind": "List", "metadata": {"annotations": annotations}}
    file = tmp_path / "s.json"
    file.write_text(json.dumps(content | {"items": [namespace]}))

    assert run(["simulate-drain", "--each", "-f", str(file)]) == 3
    assert capsys.readouterr().err.startswith(
        f"error[essential-unread]: no {kind.lower()}s were read"
    )
    assert run(["snapshot", str(tmp_path / "again.json"), "-f", str(file)]) == 0


def test_hint_for_an_unknown_name_says_that_the_snapshot_is_redacted(
    tmp_path: Path, capsys: Captured
) -> None:
    file = str(tmp_path / "s.json")
    run(["snapshot", file, "-f", "example:pending", "--redact"])

    assert run(["why", "api-7", "-f", file]) == 3
    assert "hint: the names are redacted" in capsys.readouterr().err


def test_pods_that_tie_as_victims_do_not_stop_a_redaction(capsys: Captured) -> None:
    """ "default-p1/p2" sorts before "default/p0", but its pseudonym after it."""
    file = Path(__file__).parents[1] / "fixtures" / "hostile" / "redact-changes-preemption.yaml"

    assert run(["snapshot", "--redact", "-f", str(file), "-"]) == 0
    assert "default-p1" not in capsys.readouterr().out
