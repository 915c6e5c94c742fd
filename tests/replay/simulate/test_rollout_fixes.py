"""What lets a stuck rollout complete: each fix is replayed."""

import json

from kschedx.advice.edits.placement import HonorTaints
from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.base.record import replace
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.upgrade import render_upgrade
from kschedx.output.reports.upgrade import RolloutReport
from tests.lines import warning_lines
from tests.questions import ask
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    deployment,
    node,
    options,
    pod,
    spread_over_nodes,
    stateful_set,
    workload,
)
from tests.replay.simulate.custom_workloads import clone_set, hooked
from tests.replay.simulate.stuck_restarts import (
    FULL_SET,
    TWO_NODES,
    fix_with,
    restart_report,
)


def test_fix_without_a_run_does_not_get_the_stuck_one() -> None:
    command = "kubectl set image deploy/web -n prod c=web:"
    rollout = json.loads(ask("try", "-f", "example:upgrade", "-o", "json", command).out)["rollout"]

    (run,) = rollout["withFixes"]
    assert rollout["worst"]["outcome"] == "deadlock"
    assert (run["outcome"], run["stuck"], run["timeline"]) == ("not-checked", [], [])
    assert (run["ready"], run["workloadOutcome"]) == (None, None)


def test_end_of_a_wait_has_the_run_that_goes_on() -> None:
    objects = hooked(clone_set("1", *"abc"), "preDelete", "PreparingDelete")
    report = restart_report(cluster(*map(node, "abc"), objects))

    assert (report.outcome, [run.outcome for run in report.with_fixes]) == ("held", ["completes"])


def test_completing_rollout_gets_no_fix() -> None:
    report = restart_report(cluster(*TWO_NODES, FULL_SET))

    assert (report.policies, report.fixes, report.failed_edits) == ((), (), ())


def test_add_node_fix_copies_the_node_of_the_deleted_pod() -> None:
    vip = pod("vip", "3", priority=1_000_000_000, preemptionPolicy="Never")
    fix = fix_with(restart_report(cluster(*TWO_NODES, FULL_SET, vip)), "add-node")

    assert fix.message == "add one node like n2 (4 cpu, 16Gi)"


def test_only_the_quota_is_raised_for_a_workload_whose_pods_it_forbids() -> None:
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "none", "namespace": "default"},
        "spec": {"hard": {"pods": "0"}},
    }
    snapshot = cluster(*TWO_NODES, stateful_set("web", "3", "n1")[0], pod("huge", "9"), quota)

    assert [fix.codes for fix in restart_report(snapshot).fixes] == [("raise-quota",)]


def test_preemption_that_cannot_help_is_no_warning() -> None:
    report = restart_report(cluster(*TWO_NODES, deployment("web", "3", "n1", "n2")))

    assert (report.outcome, warning_lines(report)) == ("stuck", [])
    assert any(row.label == "Preemption" for row in report.rows)


def test_rollout_without_a_fix_refers_to_the_pod_that_is_pending_already() -> None:
    report = restart_report(cluster(*TWO_NODES, stateful_set("web", "3", "n1", "n2", "")))
    style = Style(source_options=("-f", "c.json"))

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
    assert (first.codes, first.solves_problem, first.commands) == (
        ("correct-node-label",),
        True,
        (),
    )
    assert "+   pool: general" in first.delivery.diffs[0].lines


def test_another_strategy_comes_before_a_lower_request_and_a_node() -> None:
    report = restart_report(cluster(*TWO_NODES, deployment("web", "2100m", "n1", "n2")))

    assert [fix.codes for fix in report.fixes if not fix.is_detail] == [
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

    report = restart_report(cluster(*nodes, web))

    assert fix_with(report, HonorTaints.code).edits == (HonorTaints("kubernetes.io/hostname"),)
