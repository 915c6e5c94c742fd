"""How many new nodes a managed service adds first, and where."""

import pytest

from kschedx.answers.nodes.drain import DrainPlan
from kschedx.answers.nodes.node_upgrades import UpgradeSettings, upgrade_plan
from kschedx.cli.main import run
from tests.builders import node, snapshot
from tests.model.ecosystem.clouds import ZONE, Asker, full_node, running_web


@pytest.mark.parametrize(
    ("count", "surge", "expected"), [(3, None, 1), (10, None, 1), (11, None, 2), (10, "33%", 4)]
)
def test_the_surge_of_aks_is_a_percentage(count: int, surge: str | None, expected: int) -> None:
    names = [f"n{number}" for number in range(count)]
    settings = UpgradeSettings("aks", surge)

    how = upgrade_plan(snapshot(*map(node, names)), names, settings, DrainPlan()).replacement

    assert how is not None
    assert (how.surge, how.parallel_drain_count) == (expected, expected)


@pytest.mark.parametrize(("surge", "code"), [("33%", 0), ("2", 0), ("-1", 2), ("many", 2)])
def test_surge_option_accepts_only_valid_forms(surge: str, code: int, asker: Asker) -> None:
    file = asker.write("cluster.json", full_node("n1", {"pool": "a"})[:1])
    upgrade = ["simulate-upgrade", "--nodes", "pool=a", "--like", "aks", "-f", file, "--complete"]

    assert run([*upgrade, f"--surge={surge}"]) == code


def test_eks_adds_a_node_in_each_zone(asker: Asker) -> None:
    """The only pod needs zone b, whose nodes come last in the list."""
    cluster = running_web("b1")
    cluster[0]["metadata"]["labels"] |= {"pool": "a", ZONE: "b"}
    for part in (
        cluster[1]["spec"],
        cluster[2]["spec"]["template"]["spec"],
        cluster[3]["spec"]["template"]["spec"],
    ):
        part["nodeSelector"] = {ZONE: "b"}
    cluster += [full_node(f"a{number}", {"pool": "a", ZONE: "a"})[0] for number in range(3)]

    report = asker.ask(cluster, "simulate-upgrade", "--nodes", "pool=a", "--like", "eks")

    ready = [event["nodes"] for event in report["worst"]["timeline"] if event["event"] == "ready"]
    assert ready == [["new-2"]]
