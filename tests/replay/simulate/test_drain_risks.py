"""Drains with the obstacles of real reports: flags, risks, lost data and many budgets."""

import json
from typing import Any

import pytest

from kschedx.model.api.node import Node
from tests.conformance.drains import maintenance_of, records, simulate
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, budget, deployment, node, pod, stateful_set
from tests.replay.simulate.drains import HOST, ZONE, Parts, answer, pool, with_volumes
from tests.replay.simulate.operators import owned

UPGRADE = "simulate-upgrade --nodes pool=a"


def slow() -> Parts:
    return [pool("aa"), stateful_set("db", "1", "n1", "n2", terminationGracePeriodSeconds=3600)]


@pytest.mark.parametrize(
    ("flags", "outcome"),
    [
        ("", "completes"),
        ("--timeout=10m", "at-risk"),
        ("--timeout=500ms", "stuck"),
        ("--timeout=10m --stop-seconds=20", "completes"),
        ("--timeout=10m --stop-seconds=900", "stuck"),
        ("--timeout=10m --grace-period=60", "completes"),
        ("--timeout=10m --grace-period=60 --stop-seconds=900", "completes"),
        ("--timeout=10m --skip-wait-for-delete-timeout=1", "at-risk"),
        ("--dry-run --timeout=10m", "at-risk"),
        ("--dry-run=server --chunk-size=0 --force=true --ignore-daemonsets=false", "completes"),
    ],
)
def test_grace_period_beyond_the_timeout_is_a_risk_until_flags_settle_it(
    flags: str, outcome: str
) -> None:
    assert answer(slow(), f"simulate-drain n1 {flags}").outcome == outcome


def test_risk_of_a_long_grace_period_has_its_length() -> None:
    got = answer(slow(), "simulate-drain n1 --timeout=10m")

    assert got.screen.lacks(["if pod default/db-0", "10m"], {"Found": ["default/db-0", "1h"]}) == []


def test_certain_obstacle_is_told_before_a_risk() -> None:
    strict = [deployment("web", "1", "n2"), budget("web", "web", minAvailable=1)]
    got = answer([*slow(), *strict], f"{UPGRADE} --like aks")

    assert got.outcome == "stuck"
    assert "PodDisruptionBudget default/web" in got.screen.verdict
    assert "n2" in got.report["outlook"]
    assert got.has("Unsure", "default/db-0", "30m")


def dead_node() -> Parts:
    nodes = pool("aa")
    nodes[0]["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    return [nodes, deployment("web", "1", "n1", "n2")]


def test_skip_wait_ends_the_drain_of_a_dead_node_after_grace_period_and_timeout() -> None:
    stuck = answer(dead_node(), "simulate-drain n1")
    skipped = answer(dead_node(), "simulate-drain n1 --skip-wait-for-delete-timeout=60")

    assert stuck.commands == ["kubectl drain n1 --skip-wait-for-delete-timeout=60"]
    assert (skipped.outcome, skipped.report["worst"]["seconds"]) == ("completes", 91)
    assert "Deployment default/web may still run" in skipped.screen.verdict


@pytest.mark.parametrize(("seconds", "outcome"), [(0, "stuck"), (60, "completes"), (7200, "stuck")])
def test_pod_that_is_overdue_for_long_enough_needs_no_force(seconds: int, outcome: str) -> None:
    held, other = pod("held", "1", on="n1"), pod("other", "1", on="n2")
    held["metadata"] |= {"deletionTimestamp": "2026-03-01T08:00:00Z", "finalizers": ["a.b/c"]}
    other["metadata"]["creationTimestamp"] = "2026-03-01T09:00:00Z"
    command = f"simulate-drain n1 --skip-wait-for-delete-timeout={seconds}"

    assert answer([pool("aa"), held, other], command).outcome == outcome


@pytest.mark.parametrize(
    ("command", "outcome"),
    [
        ("simulate-drain n1", "completes"),
        (f"{UPGRADE} --like gke", "completes"),
        (f"{UPGRADE} --like eks", "at-risk"),
    ],
)
def test_pod_that_comes_back_stops_only_a_service_that_waits_for_an_empty_node(
    command: str, outcome: str
) -> None:
    term = {
        "weight": 100,
        "preference": {"matchExpressions": [{"key": HOST, "operator": "In", "values": ["n1"]}]},
    }
    likes = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
    agent = deployment("agent", "1", "n1", tolerations=[{"operator": "Exists"}], affinity=likes)
    got = answer([pool("aa"), agent], command)

    assert got.outcome == outcome
    assert "tolerates the cordon" in got.text
    assert (got.fixes == [["respect-cordon"]]) == (outcome == "at-risk")


def test_pod_that_tolerates_the_cordon_and_lands_elsewhere_gets_a_warning_on_eks() -> None:
    nodes = pool("a", cpu="1")
    spare = node("spare", "64")
    agent = deployment("agent", "500m", "n1", tolerations=[{"operator": "Exists"}])
    got = answer([nodes, spare, agent], f"{UPGRADE} --like eks")

    assert got.outcome == "completes"
    assert got.has("Unsure", "Deployment default/agent", "cordon")


def test_timeout_that_no_stop_time_can_meet_is_not_told_as_a_condition() -> None:
    web = deployment("web", "1", "n1", "n1", "n2")
    parts: Parts = [pool("aa"), web, budget("web", "web", maxUnavailable=1)]
    got = answer(parts, "simulate-drain n1 --timeout=5s")

    assert got.outcome == "stuck"
    assert got.report["cause"] == "the timeout is too short"


def sync_failed(**rule: Any) -> Raw:
    condition = {"type": "DisruptionAllowed", "status": "False", "reason": "SyncFailed"}
    status = {"currentHealthy": 2, "desiredHealthy": 1, "expectedPods": 2}
    return {**budget("web", "web", **rule), "status": {**status, "conditions": [condition]}}


@pytest.mark.parametrize(
    ("api_version", "kind"),
    [("batch/v1", "Job"), ("argoproj.io/v1alpha1", "Workflow"), ("db.example.com/v1", "Ledger")],
)
@pytest.mark.parametrize("rule", [{"maxUnavailable": 1}, {"minAvailable": "50%"}], ids=str)
def test_budget_in_sync_failed_names_the_pod_without_a_replica_count(
    api_version: str, kind: str, rule: Raw
) -> None:
    extra = owned(pod("x", "1", on="n2", labels={"app": "web", "run": "1"}), api_version, kind, "x")
    parts: Parts = [pool("aa"), deployment("web", "1", "n1", "n2"), extra, sync_failed(**rule)]
    got = answer(parts, "simulate-drain n1")

    assert got.outcome == "stuck"
    assert got.has("Why", f"{kind} default/x", "SyncFailed")
    assert got.fixes[0] == ["narrow-budget"]


def test_budget_in_sync_failed_without_a_visible_cause_is_believed() -> None:
    parts: Parts = [pool("aa"), deployment("web", "1", "n1", "n2"), sync_failed(maxUnavailable=1)]

    got = answer(parts, "simulate-drain n1")

    assert got.has("Why", "SyncFailed")
    assert got.fixes == [["restart-elsewhere"]]


@pytest.mark.parametrize("command", [f"{UPGRADE} --like aks", "simulate-drain n1 n2"])
@pytest.mark.parametrize("count", [2, 14])
def test_all_blocking_budgets_are_named_and_fixed_together(command: str, count: int) -> None:
    parts: Parts = [pool("aaaa")]
    for n in range(count):
        parts += [
            deployment(f"w{n}", "100m", f"n{n % 2 + 1}"),
            budget(f"w{n}", f"w{n}", minAvailable="80%" if n % 3 else 1),
        ]
    got = answer(parts, command, is_long=count > 2)

    assert got.report["blockingBudgets"] == sorted(f"default/w{n}" for n in range(count))
    assert next(codes.count("scale-up") for codes in got.fixes if "scale-up" in codes) == count
    assert got.screen.fixes[0].commands


def test_commands_are_shown_even_if_they_fill_the_screen() -> None:
    parts: Parts = [pool("aaaa")]
    for n in range(16):
        parts += [deployment(f"w{n}", "100m", "n1"), budget(f"w{n}", f"w{n}", minAvailable=1)]

    got = answer(parts, UPGRADE, is_long=True)

    commands = [step["command"] for step in got.report["fixes"][0]["steps"]]
    assert got.blocks == [("Run", " && ".join(commands))]
    assert got.text.count("kubectl scale") == 16


@pytest.mark.parametrize(("place", "is_later"), [("n1", False), ("n3", True)])
def test_harm_on_the_nodes_beyond_the_blocker_is_marked(place: str, is_later: bool) -> None:
    strict = [deployment("web", "1", "n2"), budget("web", "web", minAvailable=1)]

    got = answer([pool("aaa"), *strict, deployment("single", "1", place)], UPGRADE)

    assert (got.screen.table.get("default/single") == "1 0 1 down for about 10s") != is_later
    assert got.has("Harm", "if you only unblock the drain", "default/single") == is_later


def test_preempted_pod_that_the_drain_itself_has_moved_is_named() -> None:
    low, high = deployment("low", "3", "n1"), deployment("high", "3", "n2", priority=10)

    got = answer([pool("aaa"), low, high], "simulate-drain n1 n2 --no-fixes")

    assert len(got.report["worst"]["preempted"]) == 1
    assert got.screen.table["default/low"] == "1 0 0 preempted, stays down"
    assert got.report["effects"][0]["disruptions"] == ["evicted", "preempted"]


def test_drain_that_evicts_nothing_does_not_count_evictions() -> None:
    options = "--ignore-daemonsets", "--force", "--pod-selector=a=b", "-o", "json"

    report = json.loads(ask("simulate-drain", "worker-1", "-f", "example:pending", *options).out)

    assert any(each["after"] < each["before"] for each in report["worst"]["workloads"])
    assert "no pod to evict" in report["outlook"]


def test_budget_that_only_blocks_on_a_later_node_for_lack_of_room_is_named() -> None:
    parts: Parts = [
        pool("aa"),
        deployment("web", "100m", "n1"),
        budget("web", "web", minAvailable=1),
        deployment("api", "1", "n2", "n2", nodeSelector={HOST: "n2"}),
        budget("api", "api", maxUnavailable=1),
    ]

    assert answer(parts, UPGRADE).has("Then", "PodDisruptionBudget default/api")


@pytest.mark.parametrize(
    ("how", "lost"), [("", False), ("--like aks", True), ("--like gke", True), ("--surge 1", True)]
)
def test_local_volumes_are_lost_unless_the_same_node_comes_back(how: str, lost: bool) -> None:
    db = with_volumes(stateful_set("db", "1", "n1", "n2"), HOST, "n1", "n2")
    got = answer([pool("aa"), db], f"{UPGRADE} {how}")

    claims = ["default/data-db-0", "default/data-db-1"]
    assert got.report["worst"]["lostClaims"] == (claims if lost else [])
    assert all(each in got.screen.verdict for each in (*claims, "is lost")) == lost


def zonal() -> Parts:
    db = with_volumes(stateful_set("db", "1", "n1", "n1", "n2"), ZONE, "a", "a", "b")
    return [pool("ab"), db, budget("db", "db", maxUnavailable=1)]


@pytest.mark.parametrize(
    ("how", "outcome"),
    [("--like aks", "at-risk"), ("--like aks --surge 2", "completes"), ("--like gke", "completes")],
)
def test_surge_node_in_another_zone_is_a_risk_on_aks(how: str, outcome: str) -> None:
    got = answer(zonal(), f"{UPGRADE} {how}")

    assert (got.outcome, got.report["worst"]["lostClaims"]) == (outcome, [])
    assert got.has("Unsure", "zone of the surge node") == (outcome == "at-risk")


def recorded(name: str) -> Any:
    return next(each for each in records("drains-1.35.jsonl.gz") if each["id"].endswith(name))


def test_conformance_runner_takes_the_zones_of_the_fresh_nodes() -> None:
    record = recorded("anti-affinity-as-many-as-nodes-surge")
    record["action"]["fresh"][0]["metadata"]["labels"][ZONE] = "elsewhere"

    nodes = maintenance_of(record, "1.35").simulate().world.snapshot.all(Node)

    assert [name for name in nodes if nodes[name].labels.get(ZONE) == "elsewhere"] == ["new-1"]


def test_conformance_runner_honours_skip_wait() -> None:
    record = recorded("finalizer")
    before = simulate(record, "1.35")["completes"]
    record["action"]["flags"] += ["--skip-wait-for-delete-timeout", "5"]

    assert (before, simulate(record, "1.35")["completes"]) == (False, True)


def test_pod_that_names_a_node_which_an_upgrade_removes() -> None:
    agent = deployment("agent", "1", "n1")
    agent[0]["spec"]["template"]["spec"]["nodeName"] = "n1"

    got = answer([pool("aa"), agent], "simulate-upgrade --nodes pool=a --like eks")

    assert got.outcome == "at-risk"
