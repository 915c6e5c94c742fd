"""The rule blocks-drain."""

import pytest

from tests.findings.rules.cases.blocks_drain import CASES
from tests.findings.sets import (
    budget,
    cluster,
    existing_set,
    found,
    manifests,
    node,
    report,
    workload,
)


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


@pytest.mark.parametrize(
    ("nodes", "replicas", "new", "known"), [("a", 1, 0, 1), ("ab", 1, 1, 0), ("a", 2, 0, 0)]
)
def test_budget_of_the_cluster_is_new_only_if_the_change_makes_it_block(
    nodes, replicas, new, known
):
    running = existing_set("x", "1", *nodes)
    snapshot = cluster(node("a"), node("b"), running, budget("x", "x", minAvailable=1))
    base = manifests(workload("StatefulSet", "x", len(nodes), "1"))

    got = report(snapshot, manifests(workload("StatefulSet", "x", replicas, "2")), base=base)

    rules = ["blocks-drain"] * new + ["risk"] * (replicas == 1)  # the only pod restarts
    assert (sorted(each.rule for each in got.findings), got.in_base) == (rules, known)
