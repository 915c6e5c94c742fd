"""The lists by workload of `simulate-failure` and `simulate-drain --each`."""

import json

import pytest

from benchmarks.clusters import platform
from tests.changes.detection.failing_clusters import (
    ClusterFile,
    control_plane_in,
    in_zones,
    node_groups,
)
from tests.questions import ask_about
from tests.replay.autoscalers.cloud_clusters import ZONE
from tests.replay.simulate.clusters import budget, daemon_set, deployment, node, pod, stateful_set
from tests.screens import flat


@pytest.fixture
def fragile(tmp_path):
    return ClusterFile(
        tmp_path,
        *in_zones(a=2, b=2),
        *deployment("admin", "100m", "b0"),
        *deployment("blog", "100m", "b1"),
        *deployment("proxy", "100m", "a1", "a1"),
        *deployment("web", "100m", "a0", "b0"),
        *stateful_set("db", "100m", "a0"),
        *stateful_set("queue", "100m", "a0", "b0", "b1"),
    )


def listed(report):
    return [
        (each["risk"]["workload"]["name"], each["fragility"], *each["cases"])
        for each in report["workloads"]
    ]


def test_screen_has_the_worst_workloads_first_and_one_line_for_single_replicas(fragile):
    code, screen = fragile.screen("simulate-failure")

    assert code == 1
    assert screen.startswith(
        flat("""
        Unsafe: the loss of one node or zone can take 1 workload down for good, leave 1 short of
        pods and take 3 down for a time.
        stays down   StatefulSet default/db would end with no Ready pod, after the loss of a0
                     Why  pod default/db-0 is deleted, but the kubelet of a0 does not respond
                     Fix  Have failed nodes powered off and tainted out-of-service automatically
        no majority  StatefulSet default/queue would end with 1 of 3 pods Ready, after the loss of
                     zone b
                     Why  pod default/queue-1 is deleted, but the kubelet of b0 does not respond
                     Fix  Have failed nodes powered off and tainted out-of-service automatically
        goes down    Deployment default/proxy would have no Ready pod for about 1m, after the loss
                     of a1
                     Why  both of its pods run on a1
                     Fix  Spread the pods of Deployment default/proxy over the nodes
        one replica  down for up to 1m: default/admin and default/blog
        Each loss is tested on its own""")
    )


def test_json_has_the_workloads_and_keeps_the_cases(fragile):
    report = fragile.report("simulate-failure --no-fixes")

    assert listed(report) == [
        ("db", "stays-down", "a0"),
        ("queue", "no-majority", "b"),
        ("proxy", "goes-down", "a1"),
        ("admin", "single-replica", "b0"),
        ("blog", "single-replica", "b1"),
    ]
    assert {each["option"] for each in report["workloads"]} == {None}
    assert sorted((case["name"], case["domain"], case["outcome"]) for case in report["cases"]) == [
        ("a", "zone", "fails"),
        ("a0", "", "fails"),
        ("a1", "", "survives"),
        ("b", "zone", "survives"),
        ("b0", "", "survives"),
        ("b1", "", "survives"),
    ]


def test_each_node_fails_no_zone(fragile):
    report = fragile.report("simulate-failure --each node --no-fixes")

    assert listed(report)[-1] == ("queue", "loses-member", "a0", "b0", "b1")


def blocking(name, node):
    return *deployment(name, "100m", node), budget(name, name, minAvailable=1)


def test_every_blocker_of_one_node_is_listed_with_an_option(tmp_path):
    blockers = *blocking("auth", "a0"), *blocking("ledger", "a0"), pod("debug", "100m", on="a0")
    made = ClusterFile(tmp_path, *in_zones(a=2), *blockers)

    report = made.report("simulate-drain --each")

    debug, auth, ledger = (each["option"]["action"] for each in report["workloads"])
    assert listed(report) == [(name, "blocks", "a0") for name in ("debug", "auth", "ledger")]
    assert debug == "Add --force to the drain command"
    assert auth.startswith("Restart Deployments default/auth and default/ledger after you cordon")
    assert ledger.startswith("Restart Deployment default/ledger after you cordon")
    assert report["message"].endswith("1 of 2 nodes cannot be drained, for 3 reasons.")


@pytest.mark.parametrize("blockers", [(), blocking("ledger", "a0")], ids=["free", "blocked"])
def test_missing_flag_is_named_once_and_hides_nothing(tmp_path, blockers):
    pods = *daemon_set("agent", "100m", "a0", "a1", "a2"), *deployment("web", "1", "a1", "a1")
    made = ClusterFile(tmp_path, *in_zones(a=3), *pods, *blockers)
    bare, whole = "simulate-drain --each", "simulate-drain --each --ignore-daemonsets"

    code, screen = made.screen(bare)
    report = made.report(bare)

    assert (code, made.screen(f"{whole} --fail-on error")[0]) == (1, bool(blockers))
    assert screen.count("--ignore-daemonsets") == 1
    assert report["missingFlags"] == ["--ignore-daemonsets"]
    assert report["workloads"] == made.report(whole)["workloads"]
    expected = [("ledger", "blocks", "a0")] if blockers else []
    assert listed(report) == [*expected, ("web", "goes-down", "a1")]


def test_zonal_disk_is_named_as_the_cause(tmp_path):
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    in_a = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}
    volume = {"nodeAffinity": {"required": {"nodeSelectorTerms": [in_a]}}}
    bound = {"pv.kubernetes.io/bind-completed": "yes"}
    cluster = ClusterFile(
        tmp_path,
        *in_zones(a=1, b=2),
        *stateful_set("db", "100m", "a0", volumes=[claim]),
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v"}, "spec": volume},
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": "data", "namespace": "default", "annotations": bound},
            "spec": {"volumeName": "v"},
        },
    )

    _, screen = cluster.screen("simulate-failure")

    assert "Why claim default/data has a disk in zone a that no working node can reach" in screen


@pytest.mark.parametrize(("failed", "verdict"), [(3, "ok"), (4, "unsafe")])
def test_cluster_autoscaler_does_not_grow_an_unhealthy_group(tmp_path, failed, verdict):
    names = [f"a{number}" for number in range(6)]
    pool = {"eks.amazonaws.com/nodegroup": "poola"}
    web = deployment("web", "3", *names, nodeSelector=pool)
    cluster = ClusterFile(tmp_path, *node_groups(a=6, b=9), *web, budget("none", "none"))
    objects = json.loads(cluster.file.read_text())
    for item in (each for each in objects["items"] if each["kind"] == "Node"):
        item["metadata"]["labels"][ZONE] = "a"  # or else the node controller stops evicting
    cluster.file.write_text(json.dumps(objects))

    report = cluster.report(f"simulate-failure --no-fixes {' '.join(names[:failed])}")

    assert report["assessment"]["verdict"] == verdict


@pytest.mark.parametrize(
    ("failed", "verdict"), [("e0", "ok"), ("e0 e1", "unsafe"), ("cp0", "ok"), ("cp0 cp1", "unsafe")]
)
def test_nodes_that_run_only_etcd_count_for_its_majority(tmp_path, failed, verdict):
    members = [node(f"e{n}", labels={"node-role.kubernetes.io/etcd": "true"}) for n in range(3)]
    cluster = ClusterFile(tmp_path, *in_zones(a=2), *control_plane_in("ab"), *members)

    assert cluster.report(f"simulate-failure {failed}")["assessment"]["verdict"] == verdict


@pytest.mark.parametrize("name", ["node-0048", "node-0057"])
def test_option_of_a_blocker_is_the_first_of_the_full_search(tmp_path, name):
    objects = list(platform.cluster(nodes=60))
    question = "simulate-drain", name, "--ignore-daemonsets", "-o", "json"
    listed = json.loads(ask_about(tmp_path, objects, *question, "--each").out)
    alone = json.loads(ask_about(tmp_path, objects, *question).out)

    blockers = [each for each in listed["workloads"] if each["fragility"] == "blocks"]
    assert len(blockers) > 1
    assert {each["option"]["message"] for each in blockers} == {alone["fixes"][0]["message"]}


def test_strategy_is_named_if_it_stops_the_only_replica_first(tmp_path):
    web, *others = deployment("web", "1", "a0")
    web["spec"]["strategy"] = {"type": "Recreate"}
    cluster = ClusterFile(tmp_path, *in_zones(a=2), web, *others)

    _, screen = cluster.screen("try kubectl rollout restart deploy/web")

    assert "only one replica, which its strategy Recreate stops first" in screen


def test_a_drain_that_never_settles_in_one_order_of_events_gets_an_answer(tmp_path):
    """The waiting pod preempts a pod that never goes, again and again."""
    held, waits = pod("held", "500m", on="b"), pod("waits", "3600m")
    held["metadata"] |= {"deletionTimestamp": "2026-03-03T00:00:00Z", "finalizers": ["a.test/b"]}
    waits["spec"]["priority"] = 5
    on_a = (pod(f"p{number}", "300m", on="a") for number in range(8))
    on_b = held, pod("x", "500m", on="b"), pod("y", "300m", on="b")
    cluster = ClusterFile(tmp_path, node("a"), node("b"), *on_b, *on_a, waits)

    code, screen = cluster.screen("simulate-drain --each --ignore-daemonsets")

    assert (code, screen.partition(":")[0]) == (1, "Refused")
