"""Simulations and checks in clusters that add nodes by themselves, and the options for that."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run
from tests.screens import Screen

Raw = dict[str, Any]
READY = {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}
GROUP = {"eks.amazonaws.com/nodegroup": "workers"}
OF_KARPENTER = {
    "karpenter.sh/nodepool": "default",
    "karpenter.sh/initialized": "true",
    "karpenter.sh/registered": "true",
    "karpenter.sh/capacity-type": "on-demand",
    "node.kubernetes.io/instance-type": "large",
}


def owned(kind: str, name: str) -> Raw:
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
    return {"ownerReferences": [owner]}


def cluster(labels: Raw, *more: Raw) -> list[Raw]:
    """Two nodes with one pod of Deployment web each, and no room for a third."""
    room = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    requests = {"cpu": "3"}
    spec = {
        "schedulerName": "default-scheduler",
        "containers": [{"name": "c", "image": "app:1", "resources": {"requests": requests}}],
    }
    template = {"metadata": {"labels": {"app": "web"}}, "spec": spec}
    workload_spec = {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "web"}},
        "template": template,
    }
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    metadata = {"namespace": "shop", "labels": {"app": "web"}}
    objects: list[Raw] = [
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {**metadata, "name": "web", "uid": "web"},
            "spec": {**workload_spec, "strategy": strategy},
        },
        {
            "apiVersion": "apps/v1",
            "kind": "ReplicaSet",
            "metadata": {**metadata, "name": "web-1", "uid": "web-1", **owned("Deployment", "web")},
            "spec": workload_spec,
        },
    ]
    for name in ("n1", "n2"):
        all_labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": "a", **labels}
        objects += [
            {
                "apiVersion": "v1",
                "kind": "Node",
                "metadata": {"name": name, "uid": name, "labels": all_labels},
                "spec": {"providerID": f"kwok://{name}"},
                "status": {"capacity": room, "allocatable": room, "conditions": [READY]},
            },
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {
                    **metadata,
                    "name": f"web-1-{name}",
                    "uid": f"pod-{name}",
                    **owned("ReplicaSet", "web-1"),
                },
                "spec": {**spec, "nodeName": name},
                "status": {"phase": "Running", "conditions": [READY]},
            },
        ]
    return [*objects, *more]


def cluster_autoscaler(most: int) -> list[Raw]:
    health = {"status": "Healthy", "cloudProviderTarget": 2, "minSize": 1, "maxSize": most}
    groups = [{"name": "eks-workers-0c", "health": health, "scaleUp": {"status": "NoActivity"}}]
    status = json.dumps({"autoscalerStatus": "Running", "nodeGroups": groups})
    metadata = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    config_map = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {"status": status},
    }
    return cluster(GROUP, config_map)


def karpenter(cpu_limit: str) -> list[Raw]:
    ready = [
        {"type": name, "status": "True"}
        for name in ("ValidationSucceeded", "NodeClassReady", "Ready")
    ]
    reference = {"group": "karpenter.kwok.sh", "kind": "KWOKNodeClass", "name": "default"}
    pool = {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodePool",
        "metadata": {"name": "default"},
        "spec": {
            "limits": {"cpu": cpu_limit},
            "template": {"spec": {"nodeClassRef": reference}},
        },
        "status": {"conditions": ready},
    }
    return cluster(OF_KARPENTER, pool)


def never_joined(*claims: tuple[int, str]) -> list[Raw]:
    """Machines failed to become nodes on day 2. Each of `claims` is a day and its node, if any."""
    *others, node_pool = karpenter("99")
    condition = {
        "type": "NodeRegistrationHealthy",
        "status": "False",
        "reason": "RegistrationFailed",
        "lastTransitionTime": "2020-01-02T00:00:00Z",
    }
    node_pool["status"]["conditions"].append(condition)
    for day, joined in claims:
        made = {"name": f"default-{day}", "creationTimestamp": f"2020-01-0{day}T00:00:00Z"}
        others.append(
            {
                "apiVersion": "karpenter.sh/v1",
                "kind": "NodeClaim",
                "metadata": made | {"labels": OF_KARPENTER},
                "status": {"providerID": f"kwok://{day}", "nodeName": joined},
            }
        )
    return [*others, node_pool]


def starting() -> list[Raw]:
    """Karpenter may add no node, but one is on its way."""
    room = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    claim = {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodeClaim",
        "metadata": {"name": "default-x", "labels": {**OF_KARPENTER, "kubernetes.io/os": "linux"}},
        "status": {"providerID": "kwok://default-x", "capacity": room, "allocatable": room},
    }
    return [*karpenter("12"), claim]


def ask(
    capsys: pytest.CaptureFixture[str], path: Path, objects: Sequence[Raw], *arguments: str
) -> tuple[int, Raw]:
    """The exit code and the report."""
    path.write_text(json.dumps(objects))
    source = ["-f", str(path), "--complete", "-q", "-o", "json"]
    status = run([*arguments, *source])
    return status, json.loads(capsys.readouterr().out)


ROLLOUTS = {
    "Cluster Autoscaler adds a node": (cluster_autoscaler(3), [], 0, 151, ""),
    "a node that takes 10 minutes": (
        cluster_autoscaler(3),
        ["--node-start-seconds", "600"],
        0,
        691,
        "",
    ),
    "the group is full": (cluster_autoscaler(2), [], 1, 0, "at its maximum of 2 nodes"),
    "no autoscaler": (cluster_autoscaler(3), ["--no-autoscaler"], 1, 0, ""),
    "Karpenter adds a node": (karpenter("99"), [], 0, 151, ""),
    "Karpenter's limit": (karpenter("8"), [], 1, 0, "limits.cpu is 8 with 8 in use"),
    "machines that never join": (never_joined(), [], 1, 0, "never joined the cluster"),
    "one joined before": (never_joined((1, "n1")), [], 1, 0, "never joined the cluster"),
    "one has joined since": (never_joined((3, "n1")), [], 0, 151, ""),
    "the next did not": (never_joined((3, "n1"), (4, ""), (5, "")), [], 1, 0, "never joined"),
    "a machine that is starting": (starting(), [], 0, 151, ""),
}


@pytest.mark.parametrize("case", ROLLOUTS)
def test_rollout_without_free_capacity_waits_for_a_new_node(
    case: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    objects, options, status, seconds, limit = ROLLOUTS[case]

    arguments = ["simulate-upgrade", "deploy/web", "-n", "shop", "--no-fixes", *options]
    found, report = ask(capsys, tmp_path / "cluster.json", objects, *arguments)

    worst = report["worst"]
    assert (found, report["outcome"]) == (status, "deadlock" if status else "completes")
    assert worst["seconds"] == seconds
    assert limit in " ".join(worst["notes"])


NEW: Raw = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "new", "namespace": "shop"},
    "spec": {"containers": [{"name": "c", "image": "a", "resources": {"requests": {"cpu": "3"}}}]},
}
CHECKS = {
    "a node comes": (cluster_autoscaler(3), [], ""),
    "no node comes": (cluster_autoscaler(2), [], "at its maximum of 2 nodes"),
    "no autoscaler": (cluster_autoscaler(3), ["--no-autoscaler"], "insufficient cpu"),
    "Karpenter's limit": (karpenter("8"), [], "8 of its limit of 8 cpu"),
}


@pytest.mark.parametrize("case", CHECKS)
def test_check_considers_nodes_that_the_autoscaler_would_add(
    case: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    objects, options, why = CHECKS[case]
    manifest = tmp_path / "new.json"
    manifest.write_text(json.dumps(NEW))

    _, report = ask(capsys, tmp_path / "cluster.json", objects, "check", str(manifest), *options)

    found = [finding for finding in report["findings"] if finding["rule"] == "unschedulable"]
    assert bool(found) is bool(why)
    assert why in json.dumps(found)


@pytest.mark.parametrize(("most", "at_risk"), [(4, False), (3, True)])
def test_next_rollout_is_at_risk_unless_one_more_node_can_be_added(
    most: int, at_risk: bool, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    """The only pod gets a new node; the next rollout needs another one."""
    template = {"metadata": {"labels": {"app": "new"}}, "spec": NEW["spec"]}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "new", "namespace": "shop"},
        "spec": {"selector": {"matchLabels": {"app": "new"}}, "template": template},
    }
    manifest = tmp_path / "new.json"
    manifest.write_text(json.dumps(deployment))
    objects = cluster_autoscaler(most)

    _, report = ask(capsys, tmp_path / "cluster.json", objects, "check", str(manifest))

    rows = [row for finding in report["findings"] for row in finding["rows"]]
    assert bool(report["findings"]) is at_risk
    limits = [row["text"] for row in rows if row["label"] == "Autoscaler" and not row["isDetail"]]
    assert ["maximum of 3 nodes" in text for text in limits] == ([True] if at_risk else [])


@pytest.mark.parametrize(("options", "pending"), [([], 0), (["--no-autoscaler"], 1)])
def test_drained_pods_move_to_a_new_node(
    options: list[str], pending: int, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    drain = ["simulate-drain", "n1", *options]
    _, report = ask(capsys, tmp_path / "cluster.json", cluster_autoscaler(3), *drain)

    (web,) = report["worst"]["workloads"]
    assert web["before"] - web["after"] == pending


FILES = {
    "not there": (None, "cannot read"),
    "not JSON": ("m5.large", "not a list of instance types"),
    "something else": ('{"Reservations": []}', "not a list of instance types"),
    "half an instance type": ('{"InstanceTypes": [{"InstanceType": "a"}]}', "not a list"),
    "a wrong value": ('{"InstanceTypes": [{"InstanceType": 5, "NetworkInfo": []}]}', "not a list"),
    "not an object": ('{"InstanceTypes": ["m5.large"]}', "not a list of instance types"),
    "an empty list": ("[]", "no instance types"),
}


@pytest.mark.parametrize("case", FILES)
def test_invalid_file_of_instance_types_is_an_input_error(
    case: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    text, message = FILES[case]
    path = tmp_path / "types.json"
    if text is not None:
        path.write_text(text)

    status = run(["why", "-f", "example:upgrade", "-q", "--instance-types", str(path)])

    errors = capsys.readouterr().err
    assert status == 3
    assert message in errors
    assert "Traceback" not in errors


def test_note_says_that_node_pools_were_not_read(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    """As `kubectl get pods,nodes` saves a cluster with Karpenter."""
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(cluster(OF_KARPENTER)))

    assert run(["why", "-f", str(file)]) == 0
    assert "its NodePools were not read" in capsys.readouterr().err
    assert run(["why", "-f", str(file), "--complete"]) == 0
    assert not capsys.readouterr().err


def test_scale_up_is_unknown_if_a_claim_was_not_read(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    waiting = {**NEW, "spec": {**NEW["spec"], "volumes": volumes}}
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([*karpenter("99"), waiting]))

    assert run(["why", "shop/new", "-f", str(file), "-o", "json"]) == 0
    scale_up = json.loads(capsys.readouterr().out)["explanations"][0]["scaleUp"]

    assert scale_up["adds"] is None
    assert "no PersistentVolumeClaim objects" in scale_up["answers"][0]["reason"]


def both(cpu_limit: str, most: int, time: str = "2026-01-01 00:00:00") -> list[Raw]:
    """Karpenter's NodePool and a node group in one cluster."""
    node_pool, status = karpenter(cpu_limit)[-1], cluster_autoscaler(most)[-1]
    report = {**json.loads(status["data"]["status"]), "time": time}
    status["data"]["status"] = json.dumps(report)
    return cluster({**GROUP, **OF_KARPENTER}, node_pool, status)


TWO = {
    "Karpenter adds a node": (both("99", 2), 0, ""),
    "Cluster Autoscaler adds a node": (both("1", 3), 0, ""),
    "neither": (both("1", 2), 1, "limits.cpu is 1"),
    "Cluster Autoscaler was removed": (both("1", 3, "2025-06-01 00:00:00"), 1, "limits.cpu is 1"),
}


@pytest.mark.parametrize("case", TWO)
def test_karpenter_and_cluster_autoscaler_are_both_considered(
    case: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    objects, status, why = TWO[case]

    arguments = ["simulate-upgrade", "deploy/web", "-n", "shop", "--no-fixes"]
    found, report = ask(capsys, tmp_path / "cluster.json", objects, *arguments)

    assert found == status
    assert why in json.dumps(report)


SELECTORS = {
    "kubernetes.io/hostname": "using label kubernetes.io/hostname is not allowed",
    "karpenter.sh/nodepool": (
        "requires karpenter.sh/nodepool in (x), but the NodePool has (default)"
    ),
}


@pytest.mark.parametrize("label", SELECTORS)
def test_reasons_of_karpenter_are_short(
    label: str, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    waiting = {**NEW, "spec": {**NEW["spec"], "nodeSelector": {label: "x"}}}
    objects = [*karpenter("99"), waiting]

    _, report = ask(capsys, tmp_path / "cluster.json", objects, "why", "shop/new")

    rows = report["explanations"][0]["diagnosis"]["rows"]
    (message,) = (row["text"] for row in rows if row["label"] == "Autoscaler")
    assert SELECTORS[label] in message
    assert len(message) < 200


def test_zones_are_not_guessed_from_the_nodes(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    """The files have a NodePool of AWS without its EC2NodeClass, which names the zones."""
    *others, node_pool = karpenter("99")
    reference = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    node_pool["spec"]["template"]["spec"]["nodeClassRef"] = reference
    selector = {"topology.kubernetes.io/zone": "b"}
    waiting = {**NEW, "spec": {**NEW["spec"], "nodeSelector": selector}}
    objects = [*others, node_pool, waiting]

    _, report = ask(capsys, tmp_path / "cluster.json", objects, "why", "shop/new")

    assert report["explanations"][0]["scaleUp"]["adds"] is None
    rows = report["explanations"][0]["diagnosis"]["rows"]
    assert [row["isDetail"] for row in rows if "EC2NodeClass default" in row["text"]] == [False]


def test_why_says_that_waiting_helps_even_without_a_fix(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([*karpenter("99"), NEW]))

    assert run(["why", "shop/new", "-f", str(file), "--complete"]) == 0

    screen = Screen.of(capsys.readouterr().out)
    assert "Karpenter" in screen.verdict
    assert screen.outlook.startswith("It will fix itself")
    assert [fix.action.split()[0] for fix in screen.fixes] == ["Wait"]
