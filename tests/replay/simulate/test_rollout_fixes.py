"""What lets a stuck rollout complete: each fix is replayed."""

import pytest

from kschedx.advice.edits.moves import HoldPods
from kschedx.advice.edits.placement import HonorTaints
from kschedx.advice.edits.workloads import ScaleDown
from kschedx.advice.fix import Fix
from kschedx.advice.harm import harm
from kschedx.answers.upgrade import simulate_upgrade
from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import with_requests
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.upgrade import render_upgrade
from kschedx.output.reports.upgrade import RolloutReport
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    daemon_set,
    deployment,
    node,
    options,
    pod,
    spread_over_nodes,
    stateful_set,
    workload,
)

TWO = (node("n1"), node("n2"))
SET = stateful_set("web", "3", "n1", "n2")
HUNGRY = pod("hungry", "3")


def _report(snapshot: Snapshot) -> RolloutReport:
    steps = [with_restart_annotation(workload(snapshot, "web"))]
    return simulate_upgrade(snapshot, steps, choice(), options())


def _fix(report: RolloutReport, code: str) -> Fix:
    return next(fix for fix in report.fixes if fix.edits[0].code == code)


def _text(fix: Fix, label: str) -> str:
    return " ".join(row.text for row in fix.rows if row.label == label and not row.is_detail)


def test_completing_rollout_gets_no_fix() -> None:
    report = _report(cluster(*TWO, SET))

    assert (report.policies, report.fixes, report.failed_edits) == ((), (), ())


def test_higher_priority_fix_evicts_the_competing_pod() -> None:
    owned = pod("hungry", "3", owner=("Job", "hungry"))
    fix = _fix(_report(cluster(*TWO, SET, owned)), "raise-priority")

    assert (fix.complete, fix.evicts) == (True, ("default/hungry",))
    assert "Job hungry" in _text(fix, "Harm")
    assert "any pod of lower priority" in _text(fix, "Harm")
    assert "come back" in _text(fix, "Unsure")
    assert fix.commands[0] == "kubectl create priorityclass priority-1 --value=1"
    assert fix.commands[1].startswith("kubectl patch statefulset/web -n default --type=merge -p")


def test_eviction_of_a_pod_that_nothing_recreates_is_named_as_harm() -> None:
    report = _report(cluster(*TWO, SET, HUNGRY))
    fix = _fix(report, "raise-priority")

    assert (fix.evicts, report.avoid) == (("default/hungry",), ())
    assert "hungry, which has no controller and would not come back" in _text(fix, "Harm")


def test_priority_fix_fails_if_a_pending_pod_has_the_maximum_priority() -> None:
    vip = pod("vip", "3", priority=1_000_000_000, preemptionPolicy="Never")
    report = _report(cluster(*TWO, SET, vip))
    failed = {each.codes: each.reason for each in report.failed_edits}

    assert failed["raise-priority",] == (
        "a waiting pod has priority 1000000000, the highest that a class can have"
    )


def test_hold_fix_covers_several_competing_pods() -> None:
    report = _report(cluster(*TWO, SET, HUNGRY, pod("peer", "3"), pod("giant", "9")))

    assert _fix(report, "hold-pods").edits == (HoldPods(("default/hungry", "default/peer")),)


def test_scale_down_fix_chooses_the_smallest_workload() -> None:
    web = stateful_set("web", "3", "n1")
    small, large = deployment("small", "500m", "n1", "n1"), deployment("large", "1", "n2", "n2")
    snapshot = cluster(node("n1"), node("n2", "3"), web, small, large)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    fix = _fix(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    assert fix.message == (
        "scale Deployment default/small down to 1, which deletes default/small-old-0"
    )
    assert fix.commands == ("kubectl scale deployment/small -n default --replicas=1",)


def test_scale_down_fix_counts_a_pod_on_a_missing_node() -> None:
    web, small = stateful_set("web", "3", "n1"), deployment("small", "500m", "n1", "n1", "gone")
    snapshot = cluster(node("n1"), node("n2", "3"), web, small)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    fix = _fix(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    assert fix.commands == ("kubectl scale deployment/small -n default --replicas=1",)


def test_no_fix_scales_a_workload_to_zero() -> None:
    web, small = stateful_set("web", "3", "n1"), deployment("small", "500m", "n1")
    snapshot = cluster(node("n1", "3500m"), node("n2", "3"), web, small)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    report = simulate_upgrade(snapshot, [bigger], choice(), options())
    harm = {fix.message: fix.harm for fix in report.avoid}

    assert "scale-down" not in {fix.edits[0].code for fix in report.fixes}
    assert harm == {
        "scale Deployment default/small down to 0, which deletes all its pods: "
        "default/small-old-0": "default/small would not run any more"
    }


def test_scale_down_fix_removes_the_highest_ordinal_of_a_stateful_set() -> None:
    web, small = stateful_set("web", "3", "n1"), stateful_set("small", "500m", "n2", "n1", "n2")
    snapshot = cluster(node("n1", "3500m"), node("n2", "3"), web, small)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    fix = _fix(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    pods = ("default/small-2", "default/small-1")
    assert fix.edits == (ScaleDown("StatefulSet", "default/small", 1, pods),)


def test_two_workloads_are_scaled_down_if_one_is_not_enough() -> None:
    parts = (
        deployment("a", "500m", "n1", "n2"),
        deployment("b", "500m", "n1", "n2"),
        deployment("c", "1", "n2"),
    )
    snapshot = cluster(node("n1"), node("n2", "3"), stateful_set("web", "3", "n1"), *parts)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "4"})

    fix = _fix(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    assert fix.commands == (
        "kubectl scale deployment/a -n default --replicas=1",
        "kubectl scale deployment/b -n default --replicas=1",
    )


def test_add_node_fix_copies_the_node_of_the_deleted_pod() -> None:
    vip = pod("vip", "3", priority=1_000_000_000, preemptionPolicy="Never")
    fix = _fix(_report(cluster(*TWO, SET, vip)), "add-node")

    assert fix.message == "add one node like n2 (4 cpu, 16Gi)"


def test_strategy_fix_lets_a_deployment_delete_a_pod_first() -> None:
    workload_spec = {
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    }
    report = _report(cluster(*TWO, deployment("web", "3", "n1", "n2", workload_spec=workload_spec)))
    fix = _fix(report, "set-strategy")

    assert fix.message == "set maxSurge 0 and maxUnavailable 1 in Deployment default/web"
    assert [(each.policy, each.outcome) for each in report.policies[1:]] == [
        ("hold", None),
        ("reserve", None),
    ]


def test_fix_deletes_a_pod_that_was_already_stuck() -> None:
    item, stuck = stateful_set("web", "3", "n1")
    stuck["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    fix = _fix(_report(cluster(node("n1"), item, stuck)), "recreate-pods")

    assert fix.commands == ("kubectl delete pod -n default web-0",)


def test_partition_fix_is_reported_as_incomplete() -> None:
    """The room that the second pod frees goes to another one."""
    snapshot = cluster(
        node("n1", "3", labels={"pool": "a"}),
        node("n2", "3"),
        SET,
        pod("hungry", "3", nodeSelector={"pool": "a"}),
    )
    fix = _fix(_report(snapshot), "set-partition")

    assert (fix.complete, fix.outcome.stop.code) == (False, "held")
    assert "partition 1" in _text(fix, "Result")


def test_only_the_quota_is_raised_for_a_workload_whose_pods_it_forbids() -> None:
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "none", "namespace": "default"},
        "spec": {"hard": {"pods": "0"}},
    }
    snapshot = cluster(*TWO, stateful_set("web", "3", "n1")[0], pod("huge", "9"), quota)

    assert [fix.codes for fix in _report(snapshot).fixes] == [("raise-quota",)]


def test_fix_that_displaces_a_pod_in_the_first_second_is_harmful() -> None:
    held = cluster(
        *TWO,
        daemon_set("web", "1", "n2"),
        deployment("dns", "4", "n1"),
        deployment("api", "3", "n2"),
        pod("huge", "9"),
    )

    fix = _fix(_report(held), "raise-priority")

    assert fix.losses() == (1, 1)
    assert "Deployment dns, which ends with no running pod" in _text(fix, "Harm")


@pytest.mark.parametrize(
    ("owner", "action"),
    [
        (None, "Remove pod hungry"),
        (("Job", "load"), "Suspend Job load"),
        (("ReplicaSet", "load"), "Scale ReplicaSet load down by 1 pod"),
    ],
)
def test_competing_pod_is_held_back_by_a_real_operation(owner, action: str) -> None:
    fix = _fix(_report(cluster(*TWO, SET, pod("hungry", "3", owner=owner))), "hold-pods")

    assert (fix.action, fix.complete) == (f"{action} until the rollout is done", True)
    assert "owner" in _text(fix, "Ask")
    suspend = """kubectl patch job/load -n default -p '{"spec":{"suspend":true}}'"""
    if owner is None:
        (command,) = fix.commands
        assert command.index("-o json > saved-") < command.index("kubectl delete pod")
    else:  # the ReplicaSet was not read, so its number of replicas is unknown
        assert fix.commands == ((suspend,) if action.startswith("Suspend") else ())


@pytest.mark.parametrize(
    ("kind", "running", "held"),
    [("DaemonSet", "db-0", False), ("StatefulSet", "db-0", True), ("StatefulSet", "db-2", False)],
)
def test_pod_is_held_only_if_scaling_down_removes_it(kind: str, running: str, held: bool) -> None:
    pods = pod("db-1", "3", owner=(kind, "db")), pod(running, "1", on="n1", owner=(kind, "db"))
    view = ClusterView.of(cluster(*TWO, *pods))

    assert HoldPods.can_hold(view.waiting["default/db-1"].pod, view) is held


def test_system_component_is_not_scaled_down() -> None:
    dns = pod("dns", "1", on="n1", priorityClassName="system-cluster-critical")
    view = ClusterView.of(cluster(*TWO, dns))
    edit = ScaleDown("Deployment", "default/dns", 1, ("default/dns",))

    assert harm([edit], Pod(), view) == "it is a system component of the cluster"


def test_preemption_that_cannot_help_is_no_warning() -> None:
    report = _report(cluster(*TWO, deployment("web", "3", "n1", "n2")))

    assert (report.outcome, report.warnings) == ("deadlock", ())
    assert any(row.label == "Preemption" for row in report.rows)


def test_rollout_without_a_fix_refers_to_the_pod_that_is_pending_already() -> None:
    report = _report(cluster(*TWO, stateful_set("web", "3", "n1", "n2", "")))
    style = Style(arguments=("simulate-upgrade", "sts/web", "-f", "c.json"))

    text = render_upgrade(replace(report, fixes=()), style)

    assert "kschedx why default/web-2 -f c.json\n" in text
    assert "knows no fix" not in text


def _report_with(snapshot: Snapshot, **spec: object) -> RolloutReport:
    item = workload(snapshot, "web")
    template = replace(item.template, spec=replace(item.template.spec, **spec))
    return simulate_upgrade(snapshot, [item.with_template(template)], choice(), options())


def test_a_misspelt_selector_is_corrected_first_and_without_a_patch_command() -> None:
    snapshot = cluster(node("n1", labels={"pool": "general"}), deployment("web", "1", "n1"))

    report = _report_with(snapshot, node_selector={"pool": "genral"})

    first = report.fixes[0]
    assert (first.codes, first.complete, first.commands) == (("correct-node-label",), True, ())
    assert "+   pool: general" in first.diffs[0].lines


def test_a_daemon_sets_request_is_lowered_until_it_fits_the_fullest_node() -> None:
    others = deployment("a", "1800m", "n1"), deployment("b", "2200m", "n2")
    snapshot = cluster(*TWO, daemon_set("web", "1", "n1", "n2"), *others)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "2500m"})

    (fix,) = simulate_upgrade(snapshot, [bigger], choice(), options()).fixes

    assert (fix.codes, fix.complete) == (("lower-request",), True)
    assert "DaemonSet web from 2500m to 1800m" in fix.action


def test_another_strategy_comes_before_a_lower_request_and_a_node() -> None:
    report = _report(cluster(*TWO, deployment("web", "2100m", "n1", "n2")))

    assert [fix.codes for fix in report.fixes] == [
        ("set-strategy",),
        ("lower-request",),
        ("add-node",),
    ]


def test_a_fix_relaxes_only_the_rule_that_blocks_the_rollout(monkeypatch) -> None:
    for module in ("cut", "trials.places"):  # two strategies come first
        monkeypatch.setattr(f"kschedx.advice.{module}.MAX_PER_SIDE", 3)
    nodes = [node(name, labels={"rack": "a"}) for name in ("n1", "n2", "n3")]
    nodes[2]["spec"] = {"taints": [{"key": "dedicated", "effect": "NoSchedule"}]}
    (by_node,) = spread_over_nodes("web")["topologySpreadConstraints"]
    rules = [{**by_node, "topologyKey": "rack"}, by_node]
    web = deployment("web", "1", "n1", "n2", topologySpreadConstraints=rules)

    report = _report(cluster(*nodes, web))

    assert _fix(report, HonorTaints.code).edits == (HonorTaints("kubernetes.io/hostname"),)
