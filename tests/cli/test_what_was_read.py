"""Real and partial snapshots: what was not read is "not checked", never an answer."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run

FIXTURES = Path(__file__).parent.parent / "fixtures"
Ask = Callable[..., dict[str, Any]]


@pytest.fixture
def ask(capsys: pytest.CaptureFixture[str]) -> Ask:
    """The JSON report of a command about a file; `code`: the exit code."""

    def ask(file: str | Path, *arguments: str, code: int = 0) -> dict[str, Any]:
        assert run((*arguments, "-f", str(FIXTURES / file), "-o", "json")) == code
        report: dict[str, Any] = json.loads(capsys.readouterr().out)
        return report

    return ask


def outcomes(report: dict[str, Any]) -> dict[str, str]:
    return {each["workload"]["name"]: each["outcome"] for each in report["rollouts"]}


# Real clusters, without options


def test_real_openshift_dump_is_explained_and_verified(ask: Ask) -> None:
    file = "real/openshift-4.18.json.gz"
    report = ask(file, "verify")

    assert report["pending"] == {"agrees": 2}
    assert (report["placed"], report["drifted"]) == (199, [])
    pods = [explained["pods"][0]["name"] for explained in ask(file, "why")["explanations"]]
    assert pods == ["oauth-openshift-66d787f86d-9frbd", "metrics-server-5ffb7997c-krp7q"]
    waiting = f"openshift-authentication/{pods[0]}"
    # The old pod on the third master is being deleted.
    assert ask(file, "why", waiting, "--no-fixes")["explanations"][0]["situation"] == (
        "waiting-for-terminating"
    )
    assert ask(file, "preempt", waiting)["evicted"] == []
    assert ask(file, "score", waiting)["winners"] == []
    rollouts = outcomes(ask(file, "simulate-upgrade", "--all", "-n", "openshift-authentication"))
    assert rollouts == {"oauth-openshift": "completes"}


def test_real_troubleshoot_bundle_is_explained_and_verified(ask: Ask) -> None:
    file = "real/troubleshoot-1.31.tar.gz"

    assert ask(file, "why")["podCount"] == 0
    assert (ask(file, "verify")["placed"], ask(file, "verify")["drifted"]) == (5, [])
    assert set(outcomes(ask(file, "simulate-upgrade", "--all")).values()) == {"completes"}


def test_real_harvester_bundle_is_explained_and_verified(ask: Ask) -> None:
    file = "real/harvester-1.21.zip"
    report = ask(file, "verify")

    assert ask(file, "why")["podCount"] == 0
    assert report["placed"] == 54
    assert [drift["causes"][0]["code"] for drift in report["drifted"]] == [
        "claim-being-deleted"
    ] * 2
    assert "the pods of 6 namespaces" in report["notes"][0]
    rollouts = outcomes(ask(file, "simulate-upgrade", "--all", code=1))
    # No rollout passes, because the pods of those namespaces may take the room.
    assert {name for name, outcome in rollouts.items() if outcome != "not-checked"} == {
        "rancher-monitoring-grafana",  # its claim goes with its pod, and nobody makes another
        "harvester-webhook",  # one node, and the new pod must not run beside the old one
    }


# Partial snapshots


@pytest.mark.parametrize("name", ["no-pvc", "partial-pvc"])
def test_rollout_is_not_checked_if_claims_were_not_read(ask: Ask, name: str) -> None:
    file, lacks = f"reading/{name}.json", "no PersistentVolumeClaim objects of namespace mon"

    rollouts = ask(file, "simulate-upgrade", "--all")["rollouts"]
    assert [(each["outcome"], lacks in each["reason"]) for each in rollouts] == [
        ("not-checked", True)
    ]
    assert ask(file, "simulate-upgrade", "sts/mon/db")["worst"]["undo"] is None
    checked = ask(file, "verify")
    assert (checked["drifted"], lacks in checked["notChecked"][0]["message"]) == ([], True)
    placement = ask(file, "why", "mon/db-0")["explanations"][0]["placement"]
    assert (placement["drift"], lacks in placement["driftUnknown"]) == ([], True)
    assert ask(file, "score", "mon/db-0")["winners"] == []
    assert ask(file, "preempt", "mon/db-0")["evicted"] == []


@pytest.mark.parametrize(
    ("name", "placed"), [("small", 8), ("two", 6), ("argocd-ha-installed", 11)]
)
def test_small_real_clusters_have_no_pending_pods_and_no_drift(
    ask: Ask, name: str, placed: int
) -> None:
    file = f"reading/{name}.json"

    assert ask(file, "why")["podCount"] == 0
    assert (ask(file, "verify")["placed"], ask(file, "verify")["drifted"]) == (placed, [])


def test_argo_cd_on_three_nodes_cannot_roll(ask: Ask) -> None:
    report = ask("reading/argocd-ha-installed.json", "simulate-upgrade", "--all", code=1)

    assert outcomes(report) == {"argocd-redis-ha-haproxy": "deadlock"}


MESSAGE = (
    "0/3 nodes are available: 1 node(s) had untolerated taint {gpu: yes}, 2 Insufficient cpu. "
    "preemption: 0/3 nodes are available: 1 Preemption is not helpful for scheduling, "
    "2 No preemption victims found for incoming pod."
)


def without_nodes(folder: Path, *, in_event: bool) -> Path:
    condition = {"type": "PodScheduled", "status": "False", "message": MESSAGE}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"namespace": "shop", "name": "web", "uid": "1"},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
        "status": {"phase": "Pending", "conditions": [] if in_event else [condition]},
    }
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"namespace": "shop", "name": "web.1"},
        "involvedObject": {"kind": "Pod", "namespace": "shop", "name": "web"},
        "reason": "FailedScheduling",
        "message": MESSAGE,
    }
    path = folder / "pods.json"
    path.write_text(json.dumps([pod, event] if in_event else [pod]))
    return path


@pytest.mark.parametrize("in_event", [False, True], ids=["condition", "event"])
def test_without_nodes_the_recorded_message_is_explained(
    ask: Ask, tmp_path: Path, in_event: bool
) -> None:
    file = without_nodes(tmp_path, in_event=in_event)

    explained = ask(file, "why", "shop/web")["explanations"][0]
    assert explained["situation"] == "not-checked"
    assert '"Insufficient cpu" for 2 of 3 nodes' in explained["message"]
    rows = [(row["label"], row["text"]) for row in explained["diagnosis"]["rows"]]
    assert [label for label, text in rows if "gpu=yes" in text] == ["Nodes"]
    assert [label for label, text in rows if "no nodes" in text] == ["Unsure"]
    recorded = explained["recorded"]
    assert (recorded["text"], recorded["nodeCount"]) == (MESSAGE, 3)
    assert [(reason["nodes"], reason["message"]) for reason in recorded["reasons"]] == [
        (2, "not enough free cpu"),
        (1, "taint gpu=yes, which the pod does not tolerate"),
    ]
    assert recorded["preemption"] == (
        "1 node: evicting pods does not help; 2 nodes: no pods of lower priority"
    )
    assert ask(file, "verify")["pending"] == {"not-comparable": 1}


@pytest.mark.parametrize(
    "arguments",
    [("simulate-drain", "n1"), ("preempt", "shop/web"), ("score", "shop/web")],
    ids=lambda arguments: arguments[0],
)
def test_file_without_nodes_is_not_taken_for_a_cluster_without_nodes(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, arguments: tuple[str, ...]
) -> None:
    file = without_nodes(tmp_path, in_event=False)

    assert run((*arguments, "-f", str(file))) == 3
    stdout, stderr = capsys.readouterr()
    assert stdout == ""
    assert stderr.startswith(f"error[no-nodes]: no nodes in {file}\n")
