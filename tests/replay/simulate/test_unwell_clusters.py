"""Simulations that start with broken pods, nodes or actors, or with a running rollout."""

import copy
from typing import Any

import pytest

from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.answers.rollouts.requested_change import RequestedChange
from kschedx.answers.rollouts.upgrade_list import simulate_all
from kschedx.answers.rollouts.upgrade_target import simulate_change
from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.model.api.karpenter import READY_CONDITIONS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.upgrade import RolloutReport
from tests.lines import story_lines, warning_lines
from tests.replay.simulate.clusters import (
    TIMING,
    Raw,
    budget,
    choice,
    cluster,
    daemon_set,
    deployment,
    node,
    options,
    pod,
    stateful_set,
)

NOW, JUST_NOW, LONG_AGO = "2026-03-02T08:00:00Z", "2026-03-02T07:59:50Z", "2026-03-01T08:00:00Z"
PARALLEL = {"podManagementPolicy": "Parallel"}
NODES = [node("n1"), node("n2"), node("n3")]
NO_NETWORK = (
    "container runtime network not ready: reason:NetworkPluginNotReady: cni plugin not initialized"
)


def unready(item: Raw, since: str = LONG_AGO, waiting: str = "") -> Raw:
    item["status"] |= {"startTime": since, "conditions": [{"type": "Ready", "status": "False"}]}
    if waiting:
        item["status"]["phase"] = "Running" if waiting == "CrashLoopBackOff" else "Pending"
        item["status"]["containerStatuses"] = [
            {"name": "c", "state": {"waiting": {"reason": waiting}}}
        ]
    return item


def terminating(item: Raw) -> Raw:
    item["metadata"]["deletionTimestamp"] = LONG_AGO
    return unready(item)


def not_ready_node(name: str, status: str, message: str = "") -> Raw:
    item = node(name)
    item["status"]["conditions"] = [{"type": "Ready", "status": status, "message": message}]
    key = "unreachable" if status == "Unknown" else "not-ready"
    taints = [{"key": f"node.kubernetes.io/{key}", "effect": "NoSchedule"}]
    return item | {"spec": {"taints": taints}}


def now(*parts: Raw | list[Raw]) -> Snapshot:
    return replace(cluster(*parts), taken_at=NOW)


def upgrade(snapshot: Snapshot, **change: Any) -> RolloutReport:
    report = simulate_change(
        snapshot, choice(), ("web", None), RequestedChange(**change), options()
    )
    assert isinstance(report, RolloutReport)
    return report


def drain(snapshot: Snapshot, *names: str) -> DrainReport:
    plan = DrainPlan(DrainOptions(ignore_daemonsets=True), timing=TIMING)
    return simulate_drain(snapshot, names, choice(), plan)


def text(report: RolloutReport | DrainReport) -> str:
    return " ".join((report.message, *story_lines(report), *warning_lines(report)))


# Pods that are not Ready

WORKLOADS = {
    "Deployment": lambda: deployment("web", "1", "n1", "n2", "n3"),
    "StatefulSet": lambda: stateful_set("web", "1", "n1", "n2", "n3", workload_spec=PARALLEL),
    "DaemonSet": lambda: daemon_set("web", "1", "n1", "n2", "n3"),
}


@pytest.mark.parametrize(
    "waiting", ["", "CrashLoopBackOff", "ImagePullBackOff", "ContainerCreating"]
)
@pytest.mark.parametrize("kind", WORKLOADS)
def test_restart_is_at_risk_if_a_pod_has_long_been_not_ready(kind: str, waiting: str) -> None:
    web = WORKLOADS[kind]()
    name = unready(web[-1], waiting=waiting)["metadata"]["name"]
    snapshot = now(NODES, web)

    report = upgrade(snapshot)

    assert report.outcome == "at-risk"
    assert name in report.message
    assert report.best is not None
    assert report.best.outcome == "completes"
    assert not any(fix.is_simulated for fix in report.fixes)
    assert simulate_all(snapshot, choice(), options()).outcome == "at-risk"


@pytest.mark.parametrize("kind", WORKLOADS)
def test_pod_that_has_just_started_beside_ready_ones_is_only_named(kind: str) -> None:
    web = WORKLOADS[kind]()
    name = unready(web[-1], JUST_NOW)["metadata"]["name"]

    report = upgrade(now(NODES, web))

    assert report.outcome == "completes"
    assert name in text(report)


def test_restart_is_at_risk_if_the_only_pod_has_just_started() -> None:
    web = stateful_set("web", "1", "n1")
    unready(web[-1], JUST_NOW)

    assert upgrade(now(NODES, web)).outcome == "at-risk"


@pytest.mark.parametrize(
    ("waiting", "outcome"), [("ImagePullBackOff", "completes"), ("CrashLoopBackOff", "at-risk")]
)
def test_new_image_is_trusted_only_to_end_a_failed_pull(waiting: str, outcome: str) -> None:
    web = deployment("web", "1", "n1")
    unready(web[-1], waiting=waiting)

    report = upgrade(now(NODES, web), images=[("", "app:2")])

    assert report.outcome == outcome
    assert "web-old-0" in text(report)


def test_drain_is_at_risk_if_a_budget_needs_an_evicted_pod_to_recover() -> None:
    web = stateful_set("web", "1", "n1", "n1", "n2", workload_spec=PARALLEL)
    unready(web[1])
    rule = budget("web", "web", maxUnavailable=1, unhealthyPodEvictionPolicy="AlwaysAllow")

    assert drain(now(NODES, web, rule), "n1").outcome == "at-risk"


def test_drain_is_stuck_if_a_budget_needs_a_pod_that_stays_on_another_node() -> None:
    web = stateful_set("web", "1", "n1", "n1", "n2", workload_spec=PARALLEL)
    unready(web[-1])

    assert drain(now(NODES, web, budget("web", "web", maxUnavailable=1)), "n1").outcome == "stuck"


# Nodes that are not Ready


def test_deployment_does_not_wait_for_a_replaced_pod_on_a_dead_node() -> None:
    web = deployment("web", "1", "n1", "n2", "n3")
    terminating(web[-1])

    report = upgrade(now(NODES[:2], not_ready_node("n3", "Unknown"), web))

    assert (report.outcome, warning_lines(report)) == ("completes", [])


@pytest.mark.parametrize(
    "web",
    [
        deployment("web", "1", "n1", "n2", "n3", workload_spec={"strategy": {"type": "Recreate"}}),
        stateful_set("web", "1", "n1", "n2", "n3"),
    ],
    ids=["Recreate", "StatefulSet"],
)
def test_other_rollouts_wait_for_a_pod_on_a_dead_node(web: list[Raw]) -> None:
    terminating(web[-1])

    assert upgrade(now(NODES[:2], not_ready_node("n3", "Unknown"), web)).outcome == "stuck"


@pytest.mark.parametrize(
    ("status", "message", "host_network", "outcome"),
    [
        ("False", NO_NETWORK, True, "completes"),
        ("False", NO_NETWORK, False, "stuck"),
        ("False", "container runtime is down", True, "stuck"),
        ("Unknown", "", True, "stuck"),
    ],
)
def test_kubelet_of_a_node_that_is_not_ready_does_what_it_can(
    status: str, message: str, host_network: bool, outcome: str
) -> None:
    web = daemon_set("web", "1", "n1")
    added = {"hostNetwork": host_network, "tolerations": [{"operator": "Exists"}]}
    web[0]["spec"]["template"]["spec"] |= added

    assert upgrade(now(not_ready_node("n1", status, message), web)).outcome == outcome


def test_node_without_network_can_be_drained_and_its_pods_recover() -> None:
    web = deployment("web", "1", "n3")
    unready(web[-1])

    report = drain(now(NODES[:2], not_ready_node("n3", "False", NO_NETWORK), web), "n3")

    assert report.outcome == "completes"
    assert [
        (each.own_effect.before, each.own_effect.after.min) for each in report.worst.workloads
    ] == [(0, 1)]


def evicting(item: Raw) -> Raw:
    item["spec"]["taints"].append(item["spec"]["taints"][0] | {"effect": "NoExecute"})
    return item


def tolerating(item: Raw, seconds: int | None) -> Raw:
    rule = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds}
    item["spec"]["tolerations"] = [rule]
    return unready(item)


@pytest.mark.parametrize(("seconds", "outcome"), [(300, "at-risk"), (None, "stuck")])
def test_budget_may_be_met_once_a_dead_node_loses_its_pod(
    seconds: int | None, outcome: str
) -> None:
    web = deployment("web", "1", "n1", "n2", "n3")
    tolerating(web[-1], seconds)
    nodes = [*NODES[:2], evicting(not_ready_node("n3", "Unknown"))]

    assert drain(now(nodes, web, budget("web", "web", maxUnavailable=1)), "n1").outcome == outcome


@pytest.mark.parametrize(
    ("status", "message", "outcome"),
    [("False", NO_NETWORK, "not-checked"), ("Unknown", "", "stuck")],
)
def test_stateful_set_goes_on_after_a_taint_evicts_its_pod_only_if_the_kubelet_lives(
    status: str, message: str, outcome: str
) -> None:
    web = stateful_set("web", "1", "n1", "n3", "n2")
    tolerating(web[-2], 300)
    nodes = [*NODES[:2], evicting(not_ready_node("n3", status, message))]

    assert upgrade(now(nodes, web)).outcome == outcome


def test_rollout_is_not_checked_if_a_pod_of_a_dead_node_may_take_its_room() -> None:
    other = deployment("other", "3", "n3")
    tolerating(other[-1], 300)
    nodes = [*NODES[:2], evicting(not_ready_node("n3", "Unknown"))]

    report = upgrade(now(nodes, deployment("web", "3", "n1"), other))

    assert report.outcome == "not-checked"
    assert "n3" in report.message


def test_drain_is_not_checked_if_ready_pods_come_back_only_with_a_recovery() -> None:
    web = stateful_set("web", "1", "n1", "n1")
    unready(web[-2])

    report = drain(now(NODES, web), "n1")

    assert (report.outcome, report.worst.outcome) == ("not-checked", "completes")
    assert "StatefulSet default/web" in report.message


# Assumptions


@pytest.mark.parametrize("kind", WORKLOADS)
def test_unrelated_pods_are_not_named(kind: str) -> None:
    others = terminating(pod("term", "100m", on="n1")), unready(pod("crash", "100m", on="n1"))
    snapshot = now(NODES, WORKLOADS[kind](), *others)

    reports = upgrade(snapshot), drain(snapshot, "n2"), simulate_all(snapshot, choice(), options())

    for report in reports:
        said = " ".join((*story_lines(report), *warning_lines(report), *report.assumptions))
        assert "default/term" not in said
        assert "default/crash" not in said


@pytest.mark.parametrize(("cpu", "named"), [("1", False), ("3", True), ("5", False)])
def test_pod_that_never_stops_is_named_only_if_it_holds_needed_room(cpu: str, named: bool) -> None:
    others = terminating(pod("term", "1500m", on="n1")), unready(pod("crash", "100m", on="n1"))
    snapshot = now(node("n1"), deployment("web", "100m", "n1"), *others)

    report = upgrade(snapshot, requests=[("", {"cpu": cpu})])

    assert ("default/term" in text(report)) is named
    assert "default/crash" not in " ".join((text(report), *report.assumptions))


# A rollout that is under way


def under_way(cpu: str, on: str) -> list[Raw]:
    """A Deployment with two old pods, and the first pod of a second revision."""
    item, old, *pods = deployment("web", "1", "n1", "n2")
    new_item, new, first = copy.deepcopy(deployment("web", cpu, on))
    item["spec"] = {**item["spec"], "template": new_item["spec"]["template"]}
    new["metadata"] |= {"name": "web-new", "uid": "web-new"}
    first["metadata"] |= {"name": "web-new-0", "uid": "web-new-0"}
    first["metadata"]["ownerReferences"][0] |= {"name": "web-new", "uid": "web-new"}
    for number, each in ((1, old), (2, new), (2, item)):
        each["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(number)}
    return [item, old, new, *pods, first]


@pytest.mark.parametrize("crashes", [False, True])
def test_stuck_rollout_is_judged_with_the_rollback_that_is_possible_now(crashes: bool) -> None:
    web = under_way("2", "n3") if crashes else under_way("9", "")
    if crashes:
        unready(web[-1], waiting="CrashLoopBackOff")

    report = upgrade(now(NODES, web))

    assert (report.outcome, report.change) == ("stuck", ())
    assert report.worst.undo is not None
    assert report.worst.undo.helps
    commands = [command for fix in report.fixes[:3] for command in fix.commands]
    assert "kubectl rollout undo deployment/web -n default --to-revision=1" in commands
    assert len(report.with_fixes) == len(report.fixes)


def test_change_of_a_stuck_rollout_can_be_rolled_back_to_the_running_revision() -> None:
    report = upgrade(now(NODES, under_way("9", "")), images=[("", "app:3")])

    assert report.worst.undo is not None
    assert (report.worst.undo.helps, report.worst.undo.target_revision) == (True, "revision 1")


def test_healthy_rollout_is_continued_and_not_restarted() -> None:
    report = upgrade(now(NODES, under_way("2", "n3")))

    assert (report.outcome, report.change) == ("completes", ())
    assert sum(entry.event == "created" for entry in report.worst.timeline) == 1


# Broken actors


def actor(name: str, *, crashes: bool) -> list[Raw]:
    items = deployment(name, "10m", "n1")
    if crashes:
        unready(items[-1], waiting="CrashLoopBackOff")
    return items


@pytest.mark.parametrize(("crashes", "outcome"), [(False, "completes"), (True, "stuck")])
def test_broken_provisioner_creates_no_volume(crashes: bool, outcome: str) -> None:
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "local"},
        "provisioner": "rancher.io/local-path",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    claim = {
        "storageClassName": "local",
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    }
    templates = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    web = stateful_set("web", "1", workload_spec=templates)
    snapshot = now(NODES, storage_class, web, actor("local-path-provisioner", crashes=crashes))

    report = upgrade(snapshot, replicas=1)

    assert report.outcome == outcome
    assert ("local-path-provisioner" in text(report)) is crashes


@pytest.mark.parametrize("crashes", [False, True])
def test_broken_autoscaler_adds_no_node(crashes: bool) -> None:
    pool = {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodePool",
        "metadata": {"name": "default"},
        "status": {
            "conditions": [{"type": condition, "status": "True"} for condition in READY_CONDITIONS]
        },
        "spec": {
            "template": {
                "spec": {
                    "nodeClassRef": {
                        "group": "karpenter.k8s.aws",
                        "kind": "EC2NodeClass",
                        "name": "default",
                    }
                }
            }
        },
    }
    web = deployment("web", "3", "n2")
    snapshot = now(node("n1", "1"), node("n2"), pool, web, actor("karpenter", crashes=crashes))

    report, drained = upgrade(snapshot), drain(snapshot, "n2")

    assert report.outcome == ("stuck" if crashes else "completes")
    assert bool(drained.worst.workloads_losing_pods) is crashes
    assert ("crashing" in text(report), "crashing" in text(drained)) == (crashes, crashes)


def test_quota_counts_the_replica_sets_that_a_dump_lacks() -> None:
    three = {"count/replicasets.apps": "3"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "objects"}}
    quota |= {"spec": {"hard": three}, "status": {"hard": three, "used": three}}

    report = upgrade(now(NODES, deployment("web", "1", "n1"), quota))

    assert report.outcome == "stuck"
    assert [fix.codes for fix in report.fixes[:1]] == [("raise-quota",)]
