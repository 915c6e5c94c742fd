"""The limits of the answers about runtimes, Fargate, stale schedulers, devices and admission."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.ecosystem.event_phrases import only_phrases
from tests.builders import node, pod
from tests.device_builders import device_claim, device_class, gpus, wants
from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.reported import WAITING, event, explained, made, told
from tests.questions import REPORTS, ask
from tests.storage_builders import claim, storage_class, uses

KILLED = "OCI runtime create failed: read init-p: connection reset by peer"
BLAMED = "container init was OOM-killed (memory limit too low?)"
UNBOUND = "volumes not supported: d not supported because: PVC data not bound"
TAINT = {"key": "team", "value": "ml", "effect": "NoSchedule"}

TOO_LARGE = "Your pod's cpu/memory requirements exceed the max Fargate configuration"


def limited(*limits: str | None, status: dict[str, Any] = WAITING, **spec: Any) -> Pod:
    containers = [
        {"name": name, "resources": {"limits": {"memory": limit} if limit else {}}}
        for name, limit in zip("cd", limits, strict=False)
    ]
    spec, status = {"containers": containers, **spec}, {"phase": "Pending", **status}
    return pod(node="n1", metadata=made("09:00"), spec=spec, status=status)


@pytest.mark.parametrize(
    ("stuck", "message", "advice"),
    [
        (limited("5Mi"), KILLED, "container c in pod p, for example to 64Mi."),
        (limited("128m"), KILLED, "128m to 128Mi in pod p, if"),
        (limited("256"), KILLED, "256 to 256Mi in pod p, if"),
        (limited("64Mi"), BLAMED, "container c in pod p."),
        (limited(None, resources={"limits": {"memory": "4Mi"}}), KILLED, "of pod p, for example"),
        (limited("16Mi"), KILLED, ""),
        (limited("0"), KILLED, ""),
        (limited("5Mi", None), KILLED, ""),
        (limited("5Mi", "1Gi"), KILLED, ""),
        (limited("5Mi"), "failed to setup network for sandbox: connection refused", ""),
        (limited("5Mi"), "no space left on device", ""),
    ],
)
@pytest.mark.parametrize("kept", [str, only_phrases])
def test_memory_limit_of_a_sandbox(stuck: Pod, message: str, advice: str, kept: Any) -> None:
    text = told(stuck, event("FailedCreatePodSandBox", kept(message)))

    assert ("memory limit is only" in text) == bool(advice)
    assert advice in text


@pytest.mark.parametrize(
    ("reason", "blamed"), [("CreateContainerError", True), ("CreateContainerConfigError", False)]
)
def test_memory_limit_of_one_container(reason: str, blamed: bool) -> None:
    status = {"containerStatuses": [{"name": "c", "state": {"waiting": {"reason": reason}}}]}

    assert ("limit is only 128m" in told(limited("128m", None, status=status))) == blamed


def on_fargate(**spec: Any) -> Pod:
    return pod(metadata=made("09:00"), spec={"schedulerName": "fargate-scheduler", **spec})


def stored(driver: str) -> tuple[Object, ...]:
    provisioned = replace(storage_class("s"), provisioner=driver)
    data = claim("data")
    data = replace(data, spec=replace(data.spec, storage_class_name="s"))
    return on_fargate(volumes=uses("data")), provisioned, data


GPU = [{"name": "c", "resources": {"requests": {"nvidia.com/gpu": "1"}}}]


@pytest.mark.parametrize(
    ("objects", "message", "cause", "to_stay"),
    [
        (stored("ebs.csi.aws.com"), UNBOUND, "the EBS volume", "EFS"),
        (stored("ebs.csi.aws.com"), "", "the EBS volume", "EFS"),
        (stored("efs.csi.aws.com"), UNBOUND, "claim was not bound", "EFS"),
        (stored("fsx.csi.aws.com"), UNBOUND, "only EFS", "EFS"),
        ((on_fargate(),), "volumes not supported: logs", "one of its volumes", "emptyDir"),
        ((on_fargate(hostNetwork=True),), "fields not supported", "no hostNetwork", "hostNetwork"),
        ((on_fargate(containers=GPU),), "", "no GPUs", ""),
        (
            (on_fargate(),),
            "invalid SecurityContext fields: Privileged",
            "no privileged",
            "securityContext",
        ),
        (
            (on_fargate(),),
            "Misconfigured Fargate Profile: blocked",
            "Fargate profile",
            "execution role",
        ),
        ((on_fargate(),), "something new", "has refused it", "message"),
        ((on_fargate(),), TOO_LARGE, "largest size", "16 cpu"),
    ],
)
def test_fargate_refuses(objects: Any, message: str, cause: str, to_stay: str) -> None:
    events = [event("FailedScheduling", message, "fargate-scheduler")] if message else []
    found = explained(*objects, *events)

    on_fargate = [fix.action for fix in found.fixes.items if "EC2" not in fix.action]
    assert cause in found.diagnosis.reason
    assert "EC2" in parts_of(found)["fixes"]
    assert [to_stay in action for action in on_fargate] == [True] * bool(to_stay)
    assert "log of" not in parts_of(found).text


def test_request_above_the_largest_size_of_fargate_gets_its_exact_edit() -> None:
    resources = {"requests": {"cpu": "17", "memory": "1Gi"}, "limits": {"cpu": "17"}}
    large = on_fargate(containers=[{"name": "c", "resources": resources}])
    (diff,) = (
        explained(large, event("FailedScheduling", TOO_LARGE, "fargate-scheduler"))
        .fixes.items[0]
        .delivery.diffs
    )

    assert [line[0] + line.partition(":")[2] for line in diff.lines if "cpu" in line] == [
        '- "17"',
        '+ "16"',
    ] * 2


def test_fargate_is_not_blamed_without_a_refusal_or_a_restriction() -> None:
    assert explained(*stored("efs.csi.aws.com")).diagnosis.code != "fargate-refuses"
    assert explained(pod(spec={"hostNetwork": True})).diagnosis.code == "fits-now"


def test_no_profile_is_advised_for_a_pod_that_fargate_cannot_run() -> None:
    key = "eks.amazonaws.com/compute-type"
    only = node(labels={key: "fargate"}, taints=[{**TAINT, "key": key, "value": "fargate"}])

    assert "Create a Fargate profile" in told(only, pod())
    assert "Create a Fargate profile" not in told(only, pod(spec={"hostNetwork": True}))


def ready_since(at: str, name: str = "n1", **labels: str) -> Node:
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": f"2026-03-01T{at}:00Z"}
    ready_node = node(name, labels=labels, status={"conditions": [ready]})
    return replace(
        ready_node, metadata=replace(ready_node.metadata, creation_timestamp="2026-03-01T08:00:00Z")
    )


def refused(taint: str = "node.kubernetes.io/unreachable", count: int = 1) -> tuple[Object, ...]:
    message = f"0/{count} nodes are available: {count} node(s) had untolerated taint {{{taint}: }}."
    condition = {"type": "PodScheduled", "status": "False", "message": message}
    waiting = pod(metadata=made("09:00"), status={"conditions": [condition]})
    return waiting, replace(event("FailedScheduling", message, at="09:50"), count=9)


@pytest.mark.parametrize(
    ("objects", "stale"),
    [
        ((ready_since("09:00"), *refused()), True),
        ((ready_since("09:00"), ready_since("09:00", "n2"), *refused()), True),
        ((ready_since("09:48"), *refused()), False),
        ((ready_since("09:55"), *refused()), False),
        ((ready_since("09:00"), refused()[0]), False),
        ((ready_since("09:00"), *refused(count=2)), False),
        ((ready_since("09:00"), *refused("team")), False),
    ],
)
def test_view_is_stale_only_if_the_nodes_changed_long_before(objects: Any, stale: bool) -> None:
    assert (explained(*objects).diagnosis.code == "scheduler-outdated") == stale


def test_taint_without_a_date_gets_no_promise() -> None:
    card = parts_of(explained(ready_since("09:00"), *refused("team")))

    assert card["outlook"] == ""
    assert "waited for 1h" in card["Found"]


def test_managed_scheduler_is_left_to_the_provider() -> None:
    text = told(ready_since("09:00", **{"cloud.google.com/gke-nodepool": "a"}), *refused())

    assert "Ask your provider" in text
    assert "Restart the" not in text


def claiming(*selectors: str) -> tuple[Object, ...]:
    with_claim = pod(spec={"resourceClaims": [{"name": "g", "resourceClaimName": "g"}]})
    wanted = replace(device_claim("g"), spec=wants("gpu", 1, *selectors))
    return with_claim, wanted, device_class(), node("n2", taints=[TAINT]), gpus("n2")


def test_toleration_leads_and_a_new_node_names_the_devices() -> None:
    fixes = explained(*claiming()).fixes.items

    assert [fix.codes for fix in fixes] == [("add-toleration",), ("remove-taint",), ("add-node",)]
    assert "devices like those of n2" in fixes[2].action


def test_no_new_node_has_the_serial_number_of_a_device() -> None:
    found = explained(*claiming("true || device.attributes['a.example'].uuid == 'GPU-1'"))

    assert [fix.codes for fix in found.fixes.items] == [("add-toleration",), ("remove-taint",)]


def test_new_pool_names_the_extended_resource() -> None:
    special = node("n2", taints=[TAINT], allocatable={"a.example/fpga": "2"})

    assert "at least 1 a.example/fpga" in told(special, pod(requests={"a.example/fpga": "1"}))


def daemon(generation: int, updated: int, other: dict[str, str]) -> tuple[Object, ...]:
    """A DaemonSet without a selector, its Pending pod of generation 1, and one of generation 2."""
    labels = {"app": "web"}
    raw = {
        "metadata": {"name": "web", "namespace": "default", "generation": generation},
        "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c"}]}},
        },
        "status": {"desiredNumberScheduled": 2, "updatedNumberScheduled": updated},
    }

    def member(name: str, number: str, host: str, selector: dict[str, str], at: str = "") -> Pod:
        term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [host]}]}
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
        return pod(
            name,
            node=at,
            labels={**labels, "pod-template-generation": number},
            metadata=made("09:00", "DaemonSet"),
            spec={"nodeSelector": selector, "affinity": {"nodeAffinity": required}},
        )

    pods = member("p", "1", "n1", {"tenant": "blue"}), member("q", "2", "n2", other, at="n2")
    return msgspec.convert(raw, DaemonSet), node("n2", labels={"tenant": "blue"}), *pods


@pytest.mark.parametrize(
    ("objects", "code"),
    [
        (daemon(0, 2, {"tenant": "blue"}), "added-node-rule"),
        (daemon(2, 1, {"tenant": "blue"}), "added-node-rule"),
        (daemon(2, 1, {}), "outdated-node-rule"),
        (daemon(3, 0, {"tenant": "blue"}), "outdated-node-rule"),
    ],
)
def test_rule_of_all_current_pods_comes_from_admission(objects: Any, code: str) -> None:
    found = explained(*objects).diagnosis

    assert found.code == code
    assert "which its node n1 fails" in found.reason


@pytest.mark.parametrize(
    ("deadline", "advice"),
    [("09:49", "1. Wait until"), ("07:00", "1. Find out why pod sweep-worker")],
)
def test_volcano_pod_waits_for_a_grace_period(deadline: str, advice: str, tmp_path: Path) -> None:
    cluster = tmp_path / "cluster.yaml"
    cluster.write_text(
        (REPORTS / "volcano-waits-for-terminating-pods.yaml")
        .read_text()
        .replace("T09:49", f"T{deadline}")
    )

    assert advice in ask("why", "research/train-worker-0", "--complete", "-f", str(cluster)).out


def test_helm_chart_has_no_field_for_its_job() -> None:
    question = ("why", "kube-system/helm-install-rke2-canal-lf9dq", "--complete")
    text = " ".join(
        ask(*question, "-f", str(REPORTS / "taint-keeps-network-installer-out.yaml")).out.split()
    )

    assert "HelmChart rke2-canal has no field for that" in text
    assert "does not know" not in text
