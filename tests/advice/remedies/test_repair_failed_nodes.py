"""Failed nodes are marked as out of service, so that the pods which they hold come back."""

import pytest

from tests.advice.cards import asked, output_of
from tests.advice.on_call import named, recorded_card
from tests.replay.simulate.clusters import deployment, node, stateful_set


def after_failure(workload):
    return asked([node("n1"), node("n2"), *workload], "simulate-failure", "n1")


def test_pod_of_a_stateful_set_comes_back_if_its_node_is_out_of_service():
    assert after_failure(stateful_set("db", "1", "n1")).fix("repair-failed-nodes").is_complete


def test_pod_of_a_deployment_is_replaced_without_a_repair():
    card = after_failure(deployment("web", "1", "n1"))

    assert card.shown
    assert "repair-failed-nodes" not in card.mentioned


@pytest.mark.parametrize(
    ("volumes", "danger"),
    [
        ([], "a pod run beside its replacement"),
        ([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}], "two pods write one"),
    ],
)
def test_out_of_service_warns_of_two_writers_only_if_a_pod_has_a_claim(volumes, danger):
    dead = node("n1")
    dead["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    dead["spec"] = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]}
    items = [dead, node("n2"), *stateful_set("db", "1", "n1", volumes=volumes)]

    out = output_of(items, "why", "sts/db")

    assert f"a forced deletion lets {danger}" in " ".join(out.split())


def tie_to_host(items):
    affinity = named(items, "PersistentVolume", "pvc-356")["spec"]["nodeAffinity"]
    (term,) = affinity["required"]["nodeSelectorTerms"]
    term["matchExpressions"][0] |= {"key": "kubernetes.io/hostname", "values": ["node-1"]}


def make_local(items):
    spec = named(items, "PersistentVolume", "pvc-356")["spec"]
    del spec["csi"]
    spec["local"] = {}


@pytest.mark.parametrize("edit", [None, tie_to_host, make_local])
def test_only_a_local_volume_loses_its_data_with_the_drained_node(edit):
    zone = "topology.kubernetes.io/zone=zone-1"

    wait, move = recorded_card("disk-of-a-zone", "simulate-drain", "-l", zone, edit=edit).shown

    assert ("the data is lost" in wait.text) == bool(edit)
    assert move.action.startswith("First copy the data" if edit else "Add a node like node-1")
