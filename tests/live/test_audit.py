"""On a real control plane, `check --all` names each waiting fault, and each then comes true."""

from __future__ import annotations

import json
import subprocess
from contextlib import suppress

import pytest

from tests.findings import waiting_faults as faults
from tests.judges.live.control_plane import ControlPlane
from tests.live.namespaces import Asked, wait_until

CAPACITY = {"cpu": "8", "memory": "32Gi", "pods": "110"}


class Cluster:
    """Runs kubectl against the control plane."""

    def __init__(self, kubectl: str) -> None:
        self.kubectl = kubectl

    def run(self, command: str, text: str = "") -> str:
        words = [self.kubectl, *command.split()]
        done = subprocess.run(words, input=text, capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    def create(self, *items) -> None:
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
        output = self.run("create --validate=false -f -", text)
        assert output.count(" created") == len(items), output

    def items(self, kinds: str):
        return json.loads(self.run(f"get {kinds} -A -o json"))["items"]

    def all_pods_run(self) -> bool:
        workloads = self.items("deployments,statefulsets")
        return all(w["status"].get("readyReplicas", 0) == w["spec"]["replicas"] for w in workloads)

    def warnings(self) -> set[tuple[str, str]]:
        events = (event for event in self.items("events") if event.get("type") == "Warning")
        return {(event["metadata"]["namespace"], event["reason"]) for event in events}


def plant_faults(cluster: Cluster) -> None:
    """Start all workloads, and then take away what their next pods need."""
    nodes = []
    for name in faults.NODES:
        ready = [{"type": "Ready", "status": "True"}]
        status = {"allocatable": CAPACITY, "capacity": CAPACITY, "conditions": ready}
        node = faults.item("v1", "Node", "", name, status=status)
        labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "pool": "gone"}
        node["metadata"]["labels"] = labels
        nodes.append(node)
    cluster.create(
        *nodes,
        *(faults.item("v1", "Namespace", "", name) for name in faults.namespaces()),
        faults.item("scheduling.k8s.io/v1", "PriorityClass", "", "gone", value=0),
        faults.item("v1", "ServiceAccount", "account", "gone"),
    )
    cluster.run("taint nodes --all node.kubernetes.io/not-ready-")
    cluster.create(*faults.sound_objects(), *faults.faulty_objects())
    wait_until(cluster.all_pods_run, "the workloads do not start")
    cluster.create(*faults.later_limits())
    cluster.run("delete priorityclass gone")
    cluster.run("delete serviceaccount gone -n account")
    cluster.run("label nodes --all pool-")
    wait_until(lambda: all(each["status"] for each in cluster.items("quota")), "no quota counts")
    cluster.run("delete events --all -A --wait=false --field-selector type=Warning")


TRIGGERS = {
    "class": ("delete pods --all --wait=false", "FailedCreate"),
    "lower-quota": ("delete pods --all --wait=false", "FailedCreate"),
    "limits": ("delete pods --all --wait=false", "FailedCreate"),
    "label": ("delete pods --all --wait=false", "FailedScheduling"),
    "large-run": ("create job run --from=cronjob/job", "FailedScheduling"),
    "surge-quota": ("rollout restart deployment/web", "FailedCreate"),
    "apart": ("rollout restart deployment/web", "FailedScheduling"),
    "max-quota": ("scale deployment/web --replicas=10", "FailedCreate"),
    "max-nodes": ("scale deployment/web --replicas=12", "FailedScheduling"),
}
"""For each namespace, the command that triggers its fault, and the Warning that follows."""


@pytest.mark.usefixtures("shell")
def test_each_named_fault_comes_true(plane: ControlPlane, kubectl: str, ask: Asked) -> None:
    cluster = Cluster(kubectl)
    plant_faults(cluster)

    code, report, _ = ask("check", "--all", "-o", "json")
    names = ("{kind} {namespace}/{name}".format(**each["object"]) for each in report["findings"])
    rules = (each["rule"] for each in report["findings"])
    assert set(zip(rules, names, strict=True)) == faults.EXPECTED
    assert code == 1

    _, report, _ = ask("check", "--all", "-n", "sound", "-o", "json")
    assert report["assessment"]["verdict"] == "ok"

    # Two faults have no trigger here: no controller serves the Ingress, and this API server runs
    # without the admission plugin ServiceAccount.
    assert cluster.warnings().isdisjoint((name, sign) for name, (_, sign) in TRIGGERS.items())
    for namespace, (command, _) in TRIGGERS.items():
        cluster.run(f"{command} -n {namespace}")
    expected = {(namespace, sign) for namespace, (_, sign) in TRIGGERS.items()}
    with suppress(AssertionError):  # the next line names the faults that have not come true
        wait_until(lambda: expected <= cluster.warnings(), "")
    assert expected - cluster.warnings() == set()
    pod = next(each for each in cluster.items("pods") if each["metadata"]["namespace"] == "budget")
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": pod["metadata"]}
    path = f"/api/v1/namespaces/budget/pods/{pod['metadata']['name']}/eviction"
    assert "disruption budget" in json.dumps(plane.api.call("POST", path, eviction)[1])
