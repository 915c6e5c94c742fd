"""Pods that wait for something which is itself broken, and the limits of blaming it."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.wording.printed_commands import with_source_options
from kschedx.output.reports.explanation import Explanation
from tests.builders import node, pod, snapshot
from tests.command_lines import command_line
from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.placed_pods import (
    OLD,
    event,
    explained,
    held,
    placed,
    with_ready,
)

APP = {"app": "shop"}
CRASH = "CrashLoopBackOff"
NO_SECRET = event("FailedMount", 'MountVolume.SetUp failed: secret "tls" not found')
NO_NETWORK = 'failed to setup network for sandbox: plugin type="calico" failed (add): EOF'
MOUNTS = {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}
DRIVER = "ebs.csi.aws.com"


def owned(
    kind: str, name: str, waiting: str = "", phase: str = "Running", on: str = "n1", **more: Any
) -> Pod:
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
    state = {"waiting": {"reason": waiting}} if waiting else {}
    status = {
        "phase": phase,
        "conditions": [{"type": "Ready", "status": str(not waiting)}],
        "containerStatuses": [{"name": "main", "state": state}],
    }
    return pod(name, node=on, metadata={"ownerReferences": [owner]}, status=status, **more)


def made(kind: type[Object], name: str, meta: dict[str, Any] | None = None, **more: Any) -> Object:
    scope = {} if kind in (PersistentVolume, StorageClass) else {"namespace": "default"}
    return msgspec.convert({"metadata": {"name": name, **scope, **(meta or {})}, **more}, kind)


def told(*objects: Object) -> tuple[Explanation, list[str]]:
    """Return the explanation, and each fix with its commands."""
    found = explained(held(*objects))
    assert found.fixes is not None
    return found, [" ".join((f.text, *f.commands, *f.confirm_commands)) for f in found.fixes.items]


def blames(found: Explanation, other: Pod) -> bool:
    broken = (lead.subject for lead in found.diagnosis.leads if lead.code == "actor-broken")
    return any(subject.endswith(f" {other.key}") for subject in broken)


@pytest.mark.parametrize(
    ("other", "place"),
    [
        (owned("Job", "certgen", "ImagePullBackOff", "Pending", labels=APP), 0),
        (owned("Job", "p-setup", phase="Failed"), 0),
        (owned("StatefulSet", "operator", CRASH, labels=APP), 0),
        (owned("Job", "pre-install", CRASH, labels=APP), None),
        (owned("Job", "migrate", CRASH, labels=APP), None),
        (owned("StatefulSet", "game-controller", CRASH, labels=APP), None),
        (owned("Job", "certgen", CRASH), None),
        (owned("Job", "certgen", CRASH, labels=APP, namespace="other"), None),
        (owned("Job", "certgen", phase="Succeeded", labels=APP), None),
        (owned("Job", "setup", "CreateContainerConfigError", "Pending", labels=APP), None),
        (owned("StatefulSet", "web", CRASH, labels=APP), None),
    ],
)
def test_a_missing_secret_names_its_broken_creator(other: Pod, place: int | None) -> None:
    found, fixes = told(placed(labels=APP), NO_SECRET, other)

    assert blames(found, other) == (place is not None)
    assert next((i for i, fix in enumerate(fixes) if f"/{other.name}" in fix), None) == place


@pytest.mark.parametrize(
    ("name", "spec", "certainty"),
    [("setup", {}, "probable"), ("setup", MOUNTS, "probable"), ("init", {}, ""), ("etl", {}, "")],
)
def test_a_missing_claim_names_its_broken_creator(name: str, spec: Any, certainty: str) -> None:
    job = owned("Job", name, CRASH, labels=APP, spec=spec)

    found, fixes = told(pod(labels=APP, spec=MOUNTS), job)

    assert "".join(lead.certainty for lead in found.diagnosis.leads) == certainty
    is_named = f"Job default/{name}" in fixes[0]
    assert is_named == bool(parts_of(found)["1 Unsure"]) == (certainty == "probable")


@pytest.mark.parametrize(
    ("message", "agent", "blamed"),
    [
        (NO_NETWORK, owned("DaemonSet", "calico-node", CRASH), True),
        ("something new", owned("DaemonSet", "cilium", CRASH), True),
        ("no IP addresses available in range set", owned("DaemonSet", "aws-node", CRASH), True),
        (NO_NETWORK.replace("calico", "multus"), owned("DaemonSet", "multus", CRASH), True),
        (NO_NETWORK, owned("DaemonSet", "calico-node"), False),
        (NO_NETWORK, owned("DaemonSet", "log-shipper", CRASH), False),
        ("no space left on device", owned("DaemonSet", "calico-node", CRASH), False),
    ],
)
def test_a_sandbox_failure_names_the_crashing_plugin(
    message: str, agent: Pod, blamed: bool
) -> None:
    found, fixes = told(placed(), node("n2"), event("FailedCreatePodSandBox", message), agent)

    assert blames(found, agent) == blamed
    assert fixes[0].endswith(f"kubectl logs {agent.name} -n default -c main --previous") == blamed


def test_a_plugin_that_crashes_elsewhere_is_only_said_to_be_missing() -> None:
    agent = owned("DaemonSet", "calico-node", CRASH, on="n2")

    found, _ = told(placed(), node("n2"), event("FailedCreatePodSandBox", NO_NETWORK), agent)

    assert found.diagnosis.leads[0].message == "DaemonSet default/calico-node has no pod on n1"


@pytest.mark.parametrize(
    ("reason", "message", "on", "step"),
    [
        ("FailedMount", "timed out", "n1", "Repair DaemonSet default/ebs-csi-node"),
        ("FailedMount", "timed out", "n2", "DaemonSet default/ebs-csi-node run on n1"),
        ("FailedMount", "wrong fs type, bad option, bad superblock", "n1", ""),
        ("FailedAttachVolume", "timed out", "n1", ""),
    ],
)
def test_a_mount_failure_names_the_driver(reason: str, message: str, on: str, step: str) -> None:
    driver = owned("DaemonSet", "ebs-csi-node", CRASH, on=on)

    found, fixes = told(*bound_claim(), node("n2"), event(reason, message), driver)

    assert blames(found, driver) == bool(step)
    assert step in fixes[0]
    assert bool(parts_of(found)["1 Unsure"]) == bool(step)


def bound_claim() -> list[Object]:
    return [
        placed(spec=MOUNTS),
        made(PersistentVolumeClaim, "data", spec={"volumeName": "pv"}, status={"phase": "Bound"}),
        made(PersistentVolume, "pv", spec={"csi": {"driver": DRIVER, "volumeHandle": "h"}}),
    ]


@pytest.mark.parametrize("attaches", [True, False])
def test_attaching_and_provisioning_name_the_stopped_controller(attaches: bool) -> None:
    about = {"kind": "PersistentVolumeClaim", "namespace": "default", "name": "data"}
    unprovisioned = [
        pod(spec=MOUNTS),
        made(StorageClass, "gp3", provisioner=DRIVER, volumeBindingMode="Immediate"),
        made(PersistentVolumeClaim, "data", spec={"storageClassName": "gp3"}),
        made(Event, "e", involvedObject=about, reason="ProvisioningFailed", message="timed out"),
    ]
    objects = [*bound_claim(), event("FailedAttachVolume")] if attaches else unprovisioned

    found, fixes = told(*objects, made(Deployment, "ebs-csi-controller", spec={"replicas": 0}))

    assert [lead.code for lead in found.diagnosis.leads[0].chain] == [
        "actor-broken",
        "wants-no-pods",
    ]
    assert "kubectl scale deployment/ebs-csi-controller" in fixes[0]
    assert parts_of(found)["1 Unsure"]


@pytest.mark.parametrize(("on", "holds"), [("n1", True), ("", False)])
def test_a_finished_pod_holds_a_claim_if_it_had_a_node(on: str, holds: bool) -> None:
    claim = made(PersistentVolumeClaim, "data", {"deletionTimestamp": OLD})
    done = owned("Job", "done", phase="Failed", on=on, spec=MOUNTS)

    found, fixes = told(pod(spec=MOUNTS), claim, done)

    assert ("finished pod done" in parts_of(found)["Used by"]) == holds
    assert fixes[0].endswith("kubectl delete pod -n default done") == holds


@pytest.mark.parametrize(
    ("kind", "ready", "offered"),
    [("DaemonSet", "Unknown", True), ("DaemonSet", "False", False), ("Job", "Unknown", False)],
)
def test_deleting_a_dead_node_is_offered_for_a_daemon(kind: str, ready: str, offered: bool) -> None:
    found = explained(snapshot(with_ready(ready), owned(kind, "p", phase="Pending")))

    assert found.fixes is not None
    assert any("kubectl delete node n1" in fix.commands for fix in found.fixes.items) == offered


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("kschedx why a/b", "kschedx why a/b -f 'my file' --context=prod"),
        ("kschedx why -- -a/b", "kschedx why -f 'my file' --context=prod -- -a/b"),
        ("kubectl logs b", "kubectl logs b"),
    ],
)
def test_a_suggested_question_reads_the_same_cluster(command: str, expected: str) -> None:
    options = ("-f", "my file", "--context=prod")

    assert with_source_options(command_line(command), options) == expected
