"""`simulate-drain` and `simulate-upgrade --nodes` as text of 80 columns and as JSON."""

from collections.abc import Callable

import pytest

from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.answers.nodes.node_upgrades import UpgradeSettings, upgrade_plan
from kschedx.output.render.json import render_json
from kschedx.output.render.text.drain import render_drain
from kschedx.output.render.text.page import Style
from kschedx.output.reports.drain import DrainReport
from tests.form import form_faults
from tests.output.render.small_clusters import SPREAD_OVER_THREE_NODES, THREE_NODES
from tests.replay.simulate.clusters import choice, cluster

SNAPSHOT = cluster(*SPREAD_OVER_THREE_NODES)


def _report(case: str) -> DrainReport:
    if case == "drain":
        return simulate_drain(SNAPSHOT, THREE_NODES[:1], choice(), DrainPlan())
    plan = upgrade_plan(SNAPSHOT, THREE_NODES, UpgradeSettings(like="gke"), DrainPlan())
    return simulate_drain(SNAPSHOT, THREE_NODES, choice(), plan)


@pytest.mark.parametrize("case", ["drain", "upgrade"])
def test_drain_has_its_facts_and_follows_the_form(
    case: str, golden: Callable[[str, str], None]
) -> None:
    report = _report(case)
    text = render_drain(report, Style(width=80))

    golden(f"drain/{case}.json", render_json(report))
    assert form_faults(text) == []
    lines = [line for line in text.splitlines() if "kubectl " not in line]
    assert max(map(len, lines)) <= 80
