"""Small clusters in which advice could go to the wrong node, or to the wrong component."""

import json

import pytest

from kschedx.input.files.settings_file import read_value
from tests.diagnosis.diagnoses import storage_cases as storage
from tests.questions import FIXTURES, ask
from tests.replay.kueue import objects as kueue
from tests.replay.simulate.clusters import daemon_set, node, pod
from tests.screens import flat

GPU = "nvidia.com/gpu"
PLUGIN = "DaemonSet default/nvidia-device-plugin has no pod on"


@pytest.fixture
def why(tmp_path):
    def answer(*items):
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return flat(ask("why", "default/waits", "-f", str(file), "--complete").out)

    return answer


def plugin():
    (item,) = daemon_set("nvidia-device-plugin", "10m")
    item["spec"]["template"]["spec"]["nodeSelector"] = {"example.com/has-gpu": "true"}
    return item


def needs_gpu(**more):
    item = pod("waits", "1", tolerations=[{"key": GPU, "operator": "Exists"}], **more)
    item["spec"]["containers"][0]["resources"] = {"limits": {GPU: "1"}, "requests": {GPU: "1"}}
    return item


def test_device_plugin_is_missed_on_the_node_with_the_resource_as_a_taint(why):
    tainted = node("b") | {"spec": {"taints": [{"key": GPU, "effect": "NoSchedule"}]}}

    screen = why(node("a"), tainted, plugin(), needs_gpu())

    assert f"{PLUGIN} b" in screen
    assert "1. Label b with example.com/has-gpu=true" in screen


@pytest.mark.parametrize("selector", [{}, {"karpenter.k8s.aws/instance-category": "g"}])
def test_device_plugin_is_not_missed_on_nodes_without_a_sign_of_the_hardware(why, selector):
    screen = why(node("a"), node("b"), plugin(), needs_gpu(nodeSelector=selector))

    assert "no node has" in screen
    assert PLUGIN not in screen
    assert "with example.com/has-gpu=true" not in screen


def test_admitted_pod_that_keeps_its_gate_does_not_wait_in_a_queue(why):
    labels = {"kueue.x-k8s.io/queue-name": "q", "kueue.x-k8s.io/managed": "true"}
    gated = pod("waits", "1", labels=labels, schedulingGates=[{"name": "kueue.x-k8s.io/admission"}])
    workload = kueue.running("pod-waits", "q", 1, ready=False)
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "waits", "uid": gated["metadata"]["uid"]}
    workload["metadata"]["ownerReferences"] = [owner | {"controller": True}]

    screen = why(node("a"), kueue.flavor(), *kueue.queue("q", 4), workload, gated)

    assert "has quota, but it still has Kueue's gate" in screen
    assert "waits in queue" not in screen


def test_volume_comes_before_a_provisioner_where_volumes_are_made_by_hand(why):
    modes = {"accessModes": ["ReadWriteOnce"]}
    small = {"capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}, **modes}
    volume = {"kind": "PersistentVolume", "metadata": {"name": "small"}, "spec": small}
    wanted = {"resources": {"requests": {"storage": "5Gi"}}, **modes}
    claim = {"kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": wanted}
    mounts = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    objects = ({"apiVersion": "v1"} | each for each in (volume, claim))

    screen = why(node("a"), *objects, pod("waits", "1", volumes=mounts))

    assert "1. Create a PersistentVolume" in screen


def test_cordon_is_shown_with_the_volume_that_rules_out_other_nodes(why):
    zone = "topology.kubernetes.io/zone"
    cordoned = storage.node("a", {zone: "one"}, unschedulable=True)
    small = storage.node("b", {zone: "two"}, cpu="500m")

    screen = why(
        cordoned, small, storage.pod("waits"), storage.bound(), storage.volume(zone, "one")
    )

    assert "a, is cordoned" in screen
    assert "to run in zone one, for claim data" in screen


def test_free_row_does_not_speak_for_a_node_that_lost_its_devices(why):
    nodes, pods = [node(name) for name in "abc"], [pod(name, "3", on=name) for name in "ab"]
    pods.append(pod("waits", "3"))
    for item in nodes[:2]:
        item["status"]["allocatable"][GPU] = "1"
    for item in pods:
        item["spec"]["containers"][0]["resources"]["requests"][GPU] = "1"

    assert "no GPUs, at most 1 cpu on any of 2 nodes with GPUs" in why(*nodes, *pods)


def test_on_delete_does_not_replace_a_pod_that_becomes_ready(tmp_path):
    cluster = read_value(str(FIXTURES / "reports/pending-pod-of-old-revision.yaml"))
    (workload,) = (item for item in cluster["items"] if item["kind"] == "StatefulSet")
    workload["spec"]["updateStrategy"] = {"type": "OnDelete"}
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(cluster))

    screen = flat(ask("why", "default/cache-0", "-f", str(file), "--complete").out)

    assert "with OnDelete, a pod gets the new template only when it is deleted" in screen
