"""`--add-nodes` asks a question about a cluster with more nodes."""

import json
from collections import Counter

import pytest

from kschedx.input.files.load import read_files
from kschedx.model.api.node import Node
from tests.questions import ask, ask_about
from tests.replay.autoscalers.cloud_clusters import ZONE, gke, node, pod


def agent(cpu):
    """A DaemonSet that selects only the first new node, so that the old ones need no pod of it."""
    container = {"name": "agent", "image": "agent:1", "resources": {"requests": {"cpu": cpu}}}
    new = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["added-web-1"]}
    required = {"nodeSelectorTerms": [{"matchExpressions": [new]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
    labels = {"app": "agent"}
    template = {
        "metadata": {"labels": labels},
        "spec": {"containers": [container], "affinity": affinity},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": "app", "uid": "agent"},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }


def full_pool(sizes=(1, 1, 1)):
    nodes, _ = gke(sizes)
    names = [item["metadata"]["name"] for item in nodes]
    return [*nodes, *(pod(f"busy-{name}", nodeName=name) for name in names)]


def saved_with(tmp_path, objects, *values):
    file = tmp_path / "saved.json"
    options = (f"--add-nodes={value}" for value in values)
    assert ask_about(tmp_path, objects, "snapshot", str(file), *options).code == 0
    return file


def test_answer_says_which_nodes_it_assumes(tmp_path):
    objects = [*full_pool(), pod("web-0")]

    answer = ask_about(tmp_path, objects, "why", "app/web-0", "--add-nodes", "web=2")

    assert "it fits 2 of 5 nodes" in answer.out
    assert "Read from cluster.json, with 2 assumed nodes" in answer.out
    assert (
        "note: assuming 2 new nodes in pool web (4 cpu, 16Gi): 1 in zone us-east1-b, "
        "1 in zone us-east1-c\n"
    ) in answer.err


@pytest.mark.parametrize(
    ("values", "zones"),
    [
        (["web=2"], "cd"),
        (["web=5"], "bccdd"),
        (["web:us-east1-b=2"], "bb"),
        (["gke-prod-web-dddddddd-n0=2"], "dd"),
        (["gke-prod-web-dddddddd-n0:us-east1-b=1"], "b"),
        (["web=1", "web=1"], "cd"),
        (["web=1,web:us-east1-b=1"], "bc"),
    ],
)
def test_new_nodes_go_to_the_named_zone_or_level_the_pool(values, zones, tmp_path):
    nodes = read_files([str(saved_with(tmp_path, full_pool((2, 1, 1)), *values))]).all(Node)

    added = [item for name, item in nodes.items() if name.startswith("added-web-")]
    assert Counter(item.labels[ZONE][-1] for item in added) == Counter(zones)


@pytest.mark.parametrize(("cpu", "fits"), [("1", True), ("1100m", False)])
def test_daemon_sets_take_their_room_first(cpu, fits, tmp_path):
    objects = [*full_pool(), agent(cpu), pod("web-0")]

    answer = ask_about(tmp_path, objects, "why", "app/web-0", "--add-nodes=web=1", "--no-fixes")

    assert ("would choose added-web-1" in " ".join(answer.out.split())) is fits


def test_daemon_pods_of_new_nodes_are_running(tmp_path):
    file = saved_with(tmp_path, [*full_pool(), agent("1")], "web=1")

    items = json.loads(file.read_text())["items"]
    status = {item["metadata"]["name"]: item.get("status") for item in items}
    assert status["agent-added-web-1"]["phase"] == "Running"
    assert status["agent"]["desiredNumberScheduled"] == status["agent"]["numberReady"] == 1


def test_pool_may_have_an_equals_sign_in_its_name():
    answer = ask("why", "-f", "example:pending", "--add-nodes", "dedicated=gpu=1", "--no-fixes")

    assert "assuming 1 new node in pool dedicated=gpu" in answer.err


@pytest.mark.parametrize(
    ("value", "code", "message"),
    [
        ("wbe=1", 3, "no pool or node is named 'wbe'; the cluster has 2 pools: db and web"),
        ("web:b=1", 3, "no zone is named 'b'; the nodes are in us-east1-b, us-east1-c and"),
        ("web=5001", 2, "at most 5000 nodes can be added"),
        *(
            (value, 2, "does not name a pool and a number of nodes above 0")
            for value in ("web", "", "=1", "web=0", "web=-1", "web=1.5", "web:=1", "web=²")
        ),
    ],
)
def test_bad_value_gets_one_sentence(value, code, message, tmp_path):
    objects = [*full_pool(), node("db-1", {"cloud.google.com/gke-nodepool": "db"})]

    answer = ask_about(tmp_path, objects, "why", f"--add-nodes={value}")

    assert (answer.code, answer.out) == (code, "")
    assert message in answer.err


def test_zone_that_is_down_gets_no_node(tmp_path):
    objects = full_pool((2, 3, 3))
    for item in objects[:2]:
        item["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]

    named = ask_about(tmp_path, objects, "why", "--add-nodes=web:us-east1-b=1")
    unnamed = ask_about(tmp_path, objects, "why", "--add-nodes=web=1", "--no-fixes")

    assert "cannot add nodes in zone us-east1-b, which is down" in named.err
    assert "in zone us-east1-c" in unnamed.err


def test_check_without_a_cluster_has_no_pool_to_grow(tmp_path):
    manifest = tmp_path / "agent.json"
    manifest.write_text(json.dumps(agent("1")))

    answer = ask("check", str(manifest), "--no-cluster", "--add-nodes=web=1")

    assert answer.code == 2
    assert "--add-nodes cannot be used with --no-cluster" in answer.err


def test_taint_of_one_node_is_not_copied(tmp_path):
    objects = full_pool()
    objects[0]["spec"] = {"taints": [{"key": "repair", "effect": "NoSchedule"}]}

    nodes = read_files([str(saved_with(tmp_path, objects, "web=3"))]).all(Node)

    added = [item for name, item in nodes.items() if name.startswith("added-web-")]
    assert sorted(item.labels[ZONE][-1] for item in added) == list("bcd")
    assert not any(item.spec.taints for item in added)


def test_fix_says_that_its_nodes_come_on_top_of_the_assumed_ones(tmp_path):
    objects = [*full_pool(), pod("web-0")]
    objects.append(pod("busy-too", nodeName="added-web-1"))

    answer = ask_about(tmp_path, objects, "why", "app/web-0", "--add-nodes=web=1", "--details")

    assert "that is besides the 1 assumed node, which the pool's size must include" in " ".join(
        answer.out.split()
    )


@pytest.mark.parametrize(
    ("command", "hint"),
    [
        ("aws eks update-nodegroup-config --nodegroup-name web", "--add-nodes POOL=N"),
        ("gcloud container clusters resize prod", "--add-nodes POOL=N"),
        ("kubectl drain n1 --add-nodes web=1", "before the word kubectl"),
    ],
)
def test_other_ways_to_add_nodes_get_a_hint(command, hint, tmp_path):
    file = saved_with(tmp_path, full_pool())

    assert hint in ask("try", "-f", str(file), command).err


def test_the_note_does_not_round_the_memory_of_a_node_up(tmp_path):
    objects = full_pool()
    for item in objects:
        if item["kind"] == "Node":
            allocatable = item["status"]["allocatable"] | {"memory": "14848Mi"}
            item["status"] = item["status"] | {"allocatable": allocatable}

    answer = ask_about(tmp_path, objects, "capacity", "--add-nodes", "web=1")

    assert "assuming 1 new node in pool web (4 cpu, 14.5Gi)" in answer.err
