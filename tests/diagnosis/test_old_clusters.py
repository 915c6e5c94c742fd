"""Answers for clusters that are older than every replayed version of Kubernetes."""

import json

import pytest

from tests.questions import ask
from tests.replay.simulate.clusters import budget, daemon_set, deployment, node, pod
from tests.screens import flat

HOST = "kubernetes.io/hostname"
WEB = {"matchLabels": {"app": "web"}}
SPREAD = [
    {"maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": WEB}
]


@pytest.fixture
def screen(tmp_path):
    def answer(version, items, command):
        for item in items:
            if item["kind"] == "Node":
                item["status"]["nodeInfo"] = {"kubeletVersion": version}
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return flat(ask(*command.split(), "-f", str(file), "--complete").out)

    return answer


def refused(item, message):
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    item["status"]["conditions"] = [condition | {"message": message}]
    return item


@pytest.mark.parametrize(("version", "is_offered"), [("v1.25.9", False), ("v1.26.0", True)])
@pytest.mark.parametrize(
    "command", ["why deploy/web", "simulate-upgrade deploy/web", "simulate-drain b"]
)
def test_fix_sets_no_field_that_the_cluster_lacks(screen, command, version, is_offered):
    tainted = node("c") | {"spec": {"taints": [{"key": "other", "effect": "NoSchedule"}]}}
    homes = ("a", "b", "") if command.startswith("why") else ("a", "b")
    web = deployment("web", "1", *homes, topologySpreadConstraints=SPREAD)
    items = [node("a"), node("b"), tainted, *web, budget("web", "web", maxUnavailable=1)]

    said = screen(version, items, command)

    assert ("nodeTaintsPolicy" in said) is is_offered


def test_message_without_a_number_of_nodes_is_not_said_to_count_none(screen):
    waiting = refused(pod("waits", "1"), "No nodes are available that match all of the predicates")

    said = screen("v1.8.13", [node("a"), waiting], "why waits")

    assert "fits now" in said
    assert "0 nodes" not in said


def test_old_words_for_the_other_nodes_of_a_daemon_pod_are_no_difference(screen):
    agent = daemon_set("agent", "2", "a", "b")
    waiting = agent[-1]
    field = {"key": "metadata.name", "operator": "In", "values": [waiting["spec"].pop("nodeName")]}
    terms = {"nodeSelectorTerms": [{"matchFields": [field]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    waiting["spec"]["affinity"], waiting["status"] = affinity, {"phase": "Pending"}
    reasons = "1 Insufficient cpu, 1 node(s) didn't match node selector"
    refused(waiting, f"0/2 nodes are available: {reasons}.")

    said = screen("v1.16.13", [node("a"), node("b", "1"), *agent], "why ds/agent")

    assert "cpu" in said
    assert "differs from this replay" not in said


def test_waiting_does_not_end_a_pod_on_a_dead_node_that_has_no_taint(screen):
    dead, old = node("a"), pod("old", "3", on="a")
    dead["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    old["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"

    said = screen("v1.11.2", [dead, old, pod("waits", "3")], "why waits")

    assert "cannot end while its node a is down" in said
    assert "1. Bring node a back" in said
    assert "It will fix itself" not in said
