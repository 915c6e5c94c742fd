"""Where kschedx stops looking, the answer is not OK."""

import json

import pytest

from kschedx.base.errors import KschedxError
from kschedx.changes.detection import budget_drains
from kschedx.changes.scenarios.rollout import new_pods
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.replay.simulate.kubelet import MAX_FREED_SLOTS
from tests.changes.detection.failing_clusters import ClusterFile
from tests.findings import sets
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set

CROWDED = (
    node("n1"),
    node("n2"),
    *stateful_set("db", "3", "n1", "n2"),
    *deployment("web", "1", "n1"),
    pod("full", "1", on="n2"),
)
"""One more pod of web would fit only while a pod of db is gone."""


@pytest.mark.parametrize("others", [0, 5])
def test_a_pod_that_arrives_is_tried_in_a_change_with_many_rollouts(tmp_path, others):
    names = [f"app{number}" for number in range(others)]
    apps = [item for name in names for item in deployment(name, "0", "n1")]
    restarted = " ".join(["sts/db", *(f"deploy/{name}" for name in names)])

    code, screen = ClusterFile(tmp_path, *CROWDED, *apps).screen(
        f"try --no-fixes kubectl rollout restart {restarted}"
    )

    assert code == 1
    assert "only if a pod that does not exist yet arrives" in screen


def test_arriving_pods_that_are_not_simulated_are_a_doubt(tmp_path, monkeypatch):
    monkeypatch.setattr(new_pods, "MAX_SIMULATED_CASES", 0)

    _, screen = ClusterFile(tmp_path, *CROWDED).screen("try kubectl rollout restart sts/db")

    assert screen.startswith("Not checked: a pod that is created during the rollout of")


@pytest.mark.parametrize("spacious", ["n00", f"n{MAX_FREED_SLOTS}"], ids=["last", "first"])
def test_a_pod_that_arrives_is_tried_at_each_stop_of_a_long_rollout(tmp_path, spacious):
    # One more pod of web fits only on one node, and only while the pod of db is gone from there.
    names = [f"n{number:02}" for number in range(MAX_FREED_SLOTS + 1)]
    nodes = [node(name, "2" if name == spacious else "1") for name in names]
    others = node("web", "2"), *deployment("web", "2", "web")
    cluster = ClusterFile(tmp_path, *nodes, *others, *stateful_set("db", "1", *names))

    _, screen = cluster.screen("try --no-fixes kubectl rollout restart sts/db")

    assert "only if a pod that does not exist yet arrives" in screen


@pytest.mark.parametrize("count", [3, 8])
def test_check_finds_rollouts_that_only_fit_one_at_a_time(count):
    names = [f"s{number}" for number in range(count)]
    running = (sets.existing_set(name, "400m", "a") for name in names)
    cluster = sets.cluster(sets.node("a", f"{400 * count + 500}m"), *running)
    larger = (sets.workload("StatefulSet", name, 1, "600m") for name in names)

    assert sets.report(cluster, sets.manifests(*larger)).assessment.verdict == "stuck"


def drain_findings(*cluster):
    new_budget = sets.manifests(sets.budget("db", "db", maxUnavailable=1))
    findings = sets.report(sets.cluster(*cluster), new_budget).findings
    return [(finding.rule, finding.message) for finding in findings]


NODES = [f"n{number:02}" for number in range(12)]
LAST_NODE_BLOCKS = (
    *(sets.node(name, "4") for name in NODES),
    *(sets.running(f"bare-{name}", "2", name) for name in NODES[:-1]),
    sets.node("spare", "2"),
    sets.existing_set("db", "1", *NODES, *NODES),
    sets.existing_set("cache", "2", NODES[-1]),
)
"""Each node has two pods of db. Only on the last one, another pod takes the spare node."""


def test_a_budget_is_tried_on_each_node_whose_pods_are_short_of_room():
    ((rule, message),) = drain_findings(*LAST_NODE_BLOCKS)

    assert rule == "blocks-drain"
    assert "would block the drain of n11:" in message


def test_nodes_that_are_not_drained_for_a_budget_are_a_doubt(monkeypatch):
    monkeypatch.setattr(budget_drains, "_WORK_PER_BUDGET", 0)

    ((rule, message),) = drain_findings(*LAST_NODE_BLOCKS)

    assert rule == "not-checked"
    assert "may block the drain of n01" in message


def test_nodes_whose_pods_have_ample_room_need_no_drain(monkeypatch):
    monkeypatch.setattr(budget_drains, "_WORK_PER_BUDGET", 0)

    assert not drain_findings(*map(sets.node, NODES), sets.existing_set("db", "1", *NODES, *NODES))


def test_pods_deep_inside_a_custom_resource_are_seen():
    spec = {"containers": []}
    for _ in range(20):
        spec = {"part": spec}

    assert makes_pods("example.com", "Pipeline", spec)


def test_objects_in_deeply_nested_lists_are_not_skipped_silently():
    item = json.loads(sets.workload("Deployment", "web", 1, "1").removeprefix("---"))
    for _ in range(6):
        item = {"apiVersion": "v1", "kind": "List", "items": [item]}

    with pytest.raises(KschedxError, match="nested more than 5 levels"):
        sets.manifests(json.dumps(item))
