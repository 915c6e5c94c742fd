"""`simulate-drain` and `simulate-upgrade --nodes` as text of 80 columns and as JSON."""

from collections.abc import Callable
from functools import lru_cache

import pytest

from kschedx.answers.drain import DrainPlan, simulate_drain
from kschedx.answers.node_upgrades import UpgradeSettings, upgrade_plan
from kschedx.output.render.json import render_json
from kschedx.output.render.text.drain import render_drain
from kschedx.output.render.text.page import Style
from kschedx.output.reports.drain import DrainReport
from tests.replay.simulate.clusters import (
    budget,
    choice,
    cluster,
    deployment,
    node,
    spread_over_nodes,
)

SNAPSHOT = cluster(
    *(node(name) for name in ("n1", "n2", "n3")),
    deployment("web", "1", "n1", "n1", "n2", "n2", "n3", "n3", **spread_over_nodes("web")),
    budget("web", "web", maxUnavailable=1),
)
NODES = ("n1", "n2", "n3")


@lru_cache
def _report(case: str) -> DrainReport:
    if case == "drain":
        return simulate_drain(SNAPSHOT, NODES[:1], choice(), DrainPlan())
    plan = upgrade_plan(SNAPSHOT, NODES, UpgradeSettings(like="gke"), DrainPlan())
    return simulate_drain(SNAPSHOT, NODES, choice(), plan)


@pytest.mark.parametrize("case", ["drain", "upgrade"])
def test_text_equals_the_golden_file(case: str, golden: Callable[[str, str], None]) -> None:
    text = render_drain(_report(case), Style(width=80))

    golden(f"drain/{case}.txt", text)
    lines = [line for line in text.splitlines() if "kubectl " not in line]
    assert max(map(len, lines)) <= 80


def test_json_equals_the_golden_file(golden: Callable[[str, str], None]) -> None:
    golden("drain/drain.json", render_json(_report("drain")))
