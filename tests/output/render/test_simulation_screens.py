"""The short answers for the rollouts and drains that were recorded on a real control plane."""

import re
from collections.abc import Callable, Mapping
from typing import Any

import pytest

from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.answers.rollouts.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.answers.rollouts.upgrade_list import simulate_all
from kschedx.output.render.json import report_to_dict
from kschedx.output.render.text.drain import render_drain
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.upgrade import render_upgrade
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.upgrade import RolloutReport
from tests.conformance.drains import maintenance_of
from tests.conformance.rollouts import records_in, rollout_of
from tests.form import form_faults, too_wide
from tests.harms import contradictions
from tests.lines import story_lines
from tests.replay.simulate.clusters import choice, cluster, deployment, node, pod, stateful_set
from tests.screens import Screen, flat

LONG = "a-workload-with-a-name-that-is-nearly-as-long-as-allowed"


def rollout_report(record: Mapping[str, Any]) -> RolloutReport:
    rollout = rollout_of(record, "1.35", {})
    options = UpgradeOptions(
        never_ready=rollout.never_ready, other_workloads=rollout.other_workloads, policies=False
    )
    return simulate_upgrade(rollout.snapshot, rollout.versions, choice(), options)


def drain_report(record: Mapping[str, Any]) -> DrainReport:
    plan = maintenance_of(record, "1.35")
    return simulate_drain(
        plan.snapshot, plan.nodes, choice(), DrainPlan(plan.options, plan.replacement)
    )


def _assert_form(render: Callable[[Style], str]) -> None:
    """The screen keeps the form, and a narrow one has the same words within its width."""
    screen = render(Style())
    assert form_faults(screen) == []
    for width in (60, 80):
        narrow = render(Style(width=width))
        assert too_wide(narrow, width) == []
        assert narrow.split() == screen.split()


def _names_victims(screen: str) -> bool:
    card = Screen.of(screen)
    return "preempt" in " ".join((card.verdict, *card.table.values())) or "Preemption" in card.rows


@pytest.mark.law
@pytest.mark.parametrize(
    "record",
    records_in("rollouts-1.35.jsonl.gz", "rollouts-more-1.35.jsonl.gz"),
    ids=lambda record: record["id"],
)
def test_answer_for_a_recorded_rollout_keeps_the_form(record: Mapping[str, Any]) -> None:
    report = rollout_report(record)

    _assert_form(lambda style: render_upgrade(report, style))
    assert story_lines(report) or report.outcome == "completes"
    assert contradictions(report_to_dict(report), render_upgrade(report, Style())) == []
    assert _names_victims(render_upgrade(report, Style())) == bool(report.worst.evicted)


@pytest.mark.law
@pytest.mark.parametrize(
    "record",
    records_in("drains-1.35.jsonl.gz", "drains-more-1.34.jsonl.gz"),
    ids=lambda record: record["id"],
)
def test_answer_for_a_recorded_drain_keeps_the_form(record: Mapping[str, Any]) -> None:
    report = drain_report(record)

    _assert_form(lambda style: render_drain(report, style))
    assert story_lines(report)
    assert contradictions(report_to_dict(report), render_drain(report, Style())) == []
    assert _names_victims(render_drain(report, Style())) == bool(report.worst.preempted)


def test_drain_has_no_table_if_each_workload_lacks_just_one_pod_for_a_while() -> None:
    workloads = [deployment(name, "1m", "n1", "n2") for name in ("cart", "web")]
    report = simulate_drain(
        cluster(node("n1"), node("n2"), *workloads), ["n1"], choice(), DrainPlan()
    )

    screen = render_drain(report, Style())
    assert "2 workloads have fewer Ready pods for up to 10s" in flat(screen)
    assert (Screen.of(screen).table, "Harm" in screen) == ({}, False)
    assert flat(render_drain(report, Style(details=True))).count(" 2 1 2 ") == 2


def test_drain_of_many_workloads_counts_the_damage_that_it_does_not_list() -> None:
    workloads = [deployment(f"{LONG}-{number}", "1m", "n1") for number in range(100)]
    report = simulate_drain(
        cluster(node("n1"), node("n2"), *workloads), ["n1"], choice(), DrainPlan()
    )

    _assert_form(lambda style: render_drain(report, style))
    screen = render_drain(report, Style())
    assert Screen.of(screen).lacks(["no Ready pod", "99 more workloads"], {}) == []
    assert (len(Screen.of(screen).table), "92 more are down" in screen) == (8, True)
    assert flat(render_drain(report, Style(details=True))).count(" 1 0 1 ") == 100


def test_list_of_many_rollouts_has_one_row_for_each_cause() -> None:
    workloads = [deployment(f"{LONG}-{number}", "0", "n1") for number in range(30)]
    snapshot = cluster(node("n1"), stateful_set("db", "3", "n1"), pod("waits", "3"), *workloads)
    report = simulate_all(snapshot, choice(), UpgradeOptions())

    _assert_form(lambda style: render_upgrade(report, style))
    screen = flat(render_upgrade(report, Style()))
    assert re.match(r"Stuck: of 31 rollouts, 1 gets stuck and 30 have no risk", screen)
    assert "stuck StatefulSet default/db: pod waits" in screen
    assert re.search(rf"ok Deployment default/{LONG}-0, \S+ \S+ and 28 more", screen)
