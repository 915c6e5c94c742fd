"""The first sentence says why a problem stays, and the first fix follows from that."""

import json

import pytest

from tests.diagnosis.cards import parts_of
from tests.diagnosis.diagnoses.storage_cases import (
    DEFAULT,
    HOST,
    STATEFUL,
    ZONE,
    bound,
    claim,
    item,
    node,
    pod,
    storage_class,
    volume,
)
from tests.questions import ask

POOL = "eks.amazonaws.com/nodegroup"
NOW = "2026-01-01T12:00:00Z"


@pytest.fixture
def card(tmp_path):
    def run(*objects, question=("why", "default/db-0")):
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        return parts_of(ask(*question, "-f", str(path), "--complete").out)

    return run


def event(name, reason, message, component="cluster-autoscaler", **fields):
    about = {"kind": "Pod", "namespace": "default", "name": name}
    body = {"reason": reason, "message": message, "lastTimestamp": NOW, **fields}
    source = {"component": component}
    return item("Event", f"{name}.{reason}", involvedObject=about, source=source, **body)


def replicas_kept_apart():
    """Return two pools, and two replicas that need a node each in the pool that has one."""
    term = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOST}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    spec = {"affinity": apart, "nodeSelector": {POOL: "data"}, "volumes": []}
    metadata = {"labels": {"app": "db"}, **STATEFUL}
    return (
        node("n1", {POOL: "data"}),
        node("n2", {POOL: "web"}),
        pod("db-1", metadata=metadata, nodeName="n1", phase="Running", **spec),
        pod(metadata=metadata, **spec),
        event(
            "db-0",
            "NotTriggerScaleUp",
            "pod didn't trigger scale-up: 1 max node group size reached",
        ),
    )


def test_maximum_is_that_of_the_pool_which_has_grown_for_another_replica(card):
    grown = event("db-1", "TriggeredScaleUp", "pod triggered scale-up: [{data 0->1 (max: 1)}]")

    found = card(*replicas_kept_apart(), grown)

    assert "pool data is at its maximum size" in found["verdict"]
    assert found["1"] == "Raise the maximum size of pool data by 1 node"


def test_maximum_that_may_be_that_of_another_pool_is_not_blamed(card):
    found = card(*replicas_kept_apart())

    assert "maximum" not in found["verdict"]
    assert "Raise the maximum" not in found["fixes"]


def node_with_startup_taint(joined):
    """Return a node of Karpenter, and a pod that it keeps announcing for that node."""
    taints = [{"key": "mirror-not-ready", "effect": "NoSchedule"}]
    tainted = node("n1", {"karpenter.sh/nodepool": "ci"}, taints=taints)
    tainted["metadata"]["creationTimestamp"] = joined
    message = "Pod should schedule on: nodeclaim/ci-x7k2p, node/n1"
    nominated = event("db-0", "Nominated", message, "karpenter", count=9)
    nominated["metadata"]["creationTimestamp"] = joined
    return tainted, pod(volumes=[]), nominated


def test_startup_taint_without_an_agent_is_removed_from_the_node_and_its_pool(card):
    found = card(*node_with_startup_taint("2026-01-01T08:00:00Z"))

    assert found["verdict"].endswith("startup taint mirror-not-ready, whose agent was not found.")
    wanted = {
        "Autoscaler": "expects the pod on n1",
        "1 Run": "kubectl taint nodes n1 mirror-not-ready-",
        "1 Note": "startupTaints of NodePool ci",
    }
    assert found.lacks(wanted) == []


def test_startup_taint_of_a_new_node_stays(card):
    found = card(*node_with_startup_taint("2026-01-01T11:58:00Z"))

    assert "still waiting for an agent" in found["verdict"]
    assert "Remove the taint" not in found["fixes"]


def test_startup_taint_stays_if_an_agent_tolerates_it_by_name(card):
    owner = {"ownerReferences": [{"kind": "DaemonSet", "name": "warmer", "controller": True}]}
    tolerations = [{"key": "mirror-not-ready", "operator": "Exists"}]
    agent = pod("warmer-x", metadata=owner, nodeName="n1", volumes=[], tolerations=tolerations)

    found = card(*node_with_startup_taint("2026-01-01T08:00:00Z"), agent)

    assert "warmer" in found.text
    assert "Remove the taint" not in found["fixes"]


def test_empty_class_beside_a_default_is_named_and_corrected(card):
    found = card(node(), pod(), claim(""), storage_class(metadata=DEFAULT))

    assert 'storageClassName "", which turns off the default StorageClass fast' in found["verdict"]
    assert found["1"] == "Recreate claim data with StorageClass fast"


@pytest.mark.parametrize(
    "objects",
    [
        [claim(""), storage_class()],
        [claim("", mode="ReadWriteMany"), storage_class(metadata=DEFAULT)],
        [claim(""), storage_class(metadata=DEFAULT), volume(of="", size="1Gi", phase="Available")],
    ],
    ids=["no default", "shared volume", "volumes are made by hand"],
)
def test_empty_class_that_may_be_meant_is_no_mistake(card, objects):
    found = card(node(), pod(), *objects)

    assert "no PersistentVolume is available" in found["verdict"]


@pytest.mark.parametrize("name", ["fsat", None, ""])
def test_claim_with_a_selector_gets_a_volume_and_no_class(card, name):
    selective = claim(name, selector={"matchLabels": {"disk": "ssd"}})

    found = card(node(), pod(), selective, storage_class())

    assert found["1"].startswith("Create a PersistentVolume")
    assert found["2"] == ""


def test_pool_without_a_node_in_the_zone_of_the_volume_is_named(card):
    nodes = node("a1", {ZONE: "a", POOL: "web"}), node("b1", {ZONE: "b", POOL: "data"})

    found = card(*nodes, pod(nodeSelector={POOL: "data"}), bound(), volume(ZONE, "a"))

    assert found["verdict"].endswith("its volume is in zone a, where pool data has no node.")


def test_data_of_a_lost_node_may_have_moved(card):
    volumes = [{"name": "data", "hostPath": {"path": "/data"}}]

    found = card(node(), pod(nodeSelector={HOST: "storage-7"}, volumes=volumes))

    assert "whether another node has the data" in found["1 Unsure"]
