"""Whatever repairs a failure can fail too: the node controller, etcd and the autoscalers."""

import pytest

from kschedx.changes.scenarios.failure import Failure
from kschedx.replay.simulate.failure import FailNodes
from tests.builders import control_plane
from tests.changes.detection.failing_clusters import (
    ClusterFile,
    control_plane_in,
    in_zones,
    karpenter_in_zone_a,
    node_groups,
)
from tests.replay.autoscalers.cloud_clusters import ZONE
from tests.replay.simulate.clusters import (
    budget,
    cluster,
    deployment,
    scheduler,
    spread_over_nodes,
    stateful_set,
)

LOSE_ZONE = f"simulate-failure -l {ZONE}=a --no-fixes"
DELETE_ZONE = f"try --no-fixes kubectl delete node -l {ZONE}=a"


def replacement_times(nodes, failed, version="1.35", **spec):
    """Fail the first nodes, which have one pod each, and return when new pods are created."""
    names = tuple(each["metadata"]["name"] for each in nodes[:failed])
    snapshot = cluster(nodes, deployment("web", "10m", *names, **spec), version=version)
    run = Failure(control_plane(scheduler(version)), snapshot, FailNodes(names)).simulate()
    return [
        event.at_seconds for event in run.result.events_caused_by_change if event.code == "created"
    ]


@pytest.mark.parametrize(
    ("sizes", "failed", "times"),
    [
        pytest.param({"a": 4}, 1, [50], id="one node"),
        pytest.param({"a": 6}, 3, [50, 60, 70], id="half of a zone"),
        pytest.param({"a": 3}, 2, [50, 60], id="most of a zone, but fewer than three"),
        pytest.param({"a": 4, "b": 9}, 3, [], id="most of a zone"),
        pytest.param({"a": 20}, 11, [], id="exactly 55 percent"),
        pytest.param({"a": 50}, 29, [], id="most of the largest small zone"),
        pytest.param({"a": 51}, 29, [*range(50, 2900, 100)], id="most of a large zone"),
        pytest.param({"a": 3, "b": 1}, 3, [50, 60, 70], id="a whole zone"),
        pytest.param({"a": 2, "b": 2, "c": 1}, 4, [50, 50, 60, 60], id="a rate for each zone"),
        pytest.param({"a": 1, "b": 1}, 2, [], id="all nodes"),
    ],
)
def test_node_controller_evicts_at_the_rate_of_the_zone(sizes, failed, times):
    assert replacement_times(in_zones(**sizes), failed) == times


def test_toleration_begins_after_the_grace_period_of_the_release():
    usual = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}

    assert replacement_times(in_zones(a=2), 1, "1.31", tolerations=[usual]) == [340]
    assert replacement_times(in_zones(a=2), 1, "1.32", tolerations=[usual]) == [350]


def test_groups_of_taints_are_at_most_a_minute_off():
    times = replacement_times(in_zones(a=30, b=1), 30)

    assert len(set(times)) == 3
    assert max(abs(a - b) for a, b in zip(times, range(50, 350, 10), strict=True)) <= 60


@pytest.mark.parametrize(
    ("nodes", "cause"),
    [
        ("a0 a1 a2", "The node controller stops evicting, as 3 of the 4 nodes in zone a are down"),
        ("a0 a1 a2 a3 b0", "The node controller evicts no pod while all nodes are down"),
    ],
)
def test_workload_stays_down_if_the_node_controller_stops(tmp_path, nodes, cause):
    made = ClusterFile(tmp_path, *in_zones(a=4, b=1), *deployment("web", "1", "a0", "a1"))

    code, screen = made.screen(f"simulate-failure {nodes}")

    assert code == 1
    assert f"end with no Ready pod. {cause}." in screen


def test_deleted_nodes_need_no_node_controller(tmp_path):
    made = ClusterFile(tmp_path, *in_zones(a=4), *deployment("web", "1", "a0", "a1"))

    assert risks(made.report("try --no-fixes kubectl delete node a0 a1 a2")) == ["outage"]


def risks(report):
    assert report["assessment"]["doubts"] == []
    return [each["code"] for each in report["assessment"]["risks"]]


@pytest.mark.parametrize(("a", "b", "halts"), [(4, 4, True), (3, 3, False), (4, 5, False)])
def test_cluster_autoscaler_halts_above_3_nodes_and_45_percent(tmp_path, a, b, halts):
    names = [each["metadata"]["name"] for each in in_zones(a=a, b=b)]
    web = *deployment("web", "3", *names), budget("web", "web", maxUnavailable=1)

    code, screen = ClusterFile(tmp_path, *node_groups(a=a, b=b), *web).screen(LOSE_ZONE)

    assert (code, "it halts, as 4 of 8 nodes are not Ready" in screen) == (halts, halts)


def with_autoscaler_on(node, folder):
    pods = *deployment("web", "3", "a0"), *deployment("full", "3950m", "b0")
    own = deployment("cluster-autoscaler", "100m" if node == "a0" else "10m", node)
    return ClusterFile(folder, *node_groups(a=1, b=1), *pods, *own)


@pytest.mark.parametrize("command", [LOSE_ZONE, DELETE_ZONE])
def test_autoscaler_needs_its_own_pod(tmp_path, command):
    _, lost = with_autoscaler_on("a0", tmp_path).screen(command)
    spared = with_autoscaler_on("b0", tmp_path).report(command)

    assert "default/web 1 0 0 stays down" in lost
    assert "it has no Ready pod itself by then" in lost
    assert risks(spared) == ["outage"]


def test_autoscaler_that_a_script_scales_to_zero_adds_no_node(tmp_path):
    made, grow = with_autoscaler_on("b0", tmp_path), "kubectl scale deploy/web --replicas=2"
    stop = "kubectl scale deploy/cluster-autoscaler --replicas=0"

    code, screen = made.screen(f"try '{stop} && {grow}'")

    assert risks(made.report(f"try {grow}")) == []
    assert code == 1
    assert "it has no Ready pod itself by then" in screen


@pytest.mark.parametrize("command", [LOSE_ZONE, DELETE_ZONE])
@pytest.mark.parametrize(
    ("zones", "cause"),
    [
        ("a", "No control-plane node is left"),
        ("ab", "Only 1 of the 2 control-plane nodes would be left"),
        ("aab", "Only 1 of the 3 control-plane nodes would be left"),
    ],
)
def test_nothing_is_replaced_without_a_majority_of_etcd(tmp_path, command, zones, cause):
    nodes = *control_plane_in(zones), *in_zones(a=1, b=1)

    code, screen = ClusterFile(tmp_path, *nodes, *deployment("web", "1", "a0")).screen(command)

    assert code == 1
    assert screen.startswith(f"Unsafe: the control plane would stop, and replace no pod. {cause}")
    assert "default/web 1 0 0 stays down" in screen


@pytest.mark.parametrize("command", [LOSE_ZONE, DELETE_ZONE])
@pytest.mark.parametrize("zones", ["abc", ""])
def test_control_plane_works_with_a_majority_or_without_visible_nodes(tmp_path, command, zones):
    items = *control_plane_in(zones), *in_zones(a=1, b=1), *deployment("web", "1", "a0")

    assert risks(ClusterFile(tmp_path, *items).report(command)) == ["outage"]


@pytest.mark.parametrize(
    "nodes", [karpenter_in_zone_a(), node_groups(a=1)], ids=["karpenter", "ca"]
)
def test_only_node_of_a_zone_is_replaced_unless_the_zone_fails(tmp_path, nodes):
    web = deployment("web", "1", "a0", nodeSelector={ZONE: "a"})
    made = ClusterFile(tmp_path, *nodes, *in_zones(b=1), *web)

    cases = made.report("simulate-failure --no-fixes")["cases"]

    outcomes = {case["name"]: case["outcome"] for case in cases}
    assert outcomes == {"a": "fails", "a0": "survives", "b": "survives", "b0": "survives"}
    assert made.report(LOSE_ZONE)["outcome"] == "fails"


@pytest.mark.parametrize(("policy", "outcome"), [("Ignore", "fails"), ("Honor", "survives")])
def test_node_group_of_a_lost_zone_cannot_help_a_spread_rule(tmp_path, policy, outcome):
    spread = spread_over_nodes("web")
    spread["topologySpreadConstraints"][0] |= {"topologyKey": ZONE, "nodeTaintsPolicy": policy}
    web = *deployment("web", "3", "a0", "b0", "c0", **spread), budget("web", "web", minAvailable=3)

    report = ClusterFile(tmp_path, *node_groups(a=1, b=1, c=1), *web).report(LOSE_ZONE)

    assert (report["outcome"], report["assessment"]["doubts"]) == (outcome, [])


@pytest.mark.parametrize("command", ["simulate-failure a0", "simulate-drain a0"])
def test_cluster_autoscaler_remembers_the_template_of_a_closed_node(tmp_path, command):
    web = deployment("web", "1", "a0", nodeSelector={ZONE: "a"})

    report = ClusterFile(tmp_path, *node_groups(a=1, b=1), *web).report(f"{command} --no-fixes")

    assert risks(report) == ["outage"]


def test_stuck_pod_is_said_to_stay_only_while_its_machine_exists(tmp_path):
    items = *karpenter_in_zone_a(), *in_zones(b=1), *stateful_set("db", "1", "a0")

    _, screen = ClusterFile(tmp_path, *items).screen("simulate-failure a0")

    assert "stays while the machine exists" in screen
    assert "1. Have failed nodes powered off and tainted out-of-service" in screen
