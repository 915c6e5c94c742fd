"""An "OK" shows its duration, and the room that is left if it adds pods or requests."""

import pytest

from tests.replay.simulate.clusters import budget, daemon_set, deployment, pod, stateful_set
from tests.replay.simulate.drains import answer, pool


def test_room_counts_the_pods_that_would_still_fit():
    got = answer(
        [pool("aa"), deployment("web", "1", "n1")], "simulate-upgrade deploy/web --replicas 2"
    )

    assert got.screen.rows["Room"] == "for 6 more such pods"


def test_room_respects_an_anti_affinity():
    term = {
        "labelSelector": {"matchLabels": {"app": "db"}},
        "topologyKey": "kubernetes.io/hostname",
    }
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    db = stateful_set("db", "100m", "n1", "n2", affinity=apart)

    got = answer([pool("aaa"), db], "simulate-upgrade sts/db --requests cpu=200m")

    assert got.has("Room", "for 1 more such pod")


@pytest.mark.parametrize(("cpu", "room"), [("1", "at least 2 cpu"), ("3", "no free cpu")])
def test_room_of_a_daemon_set_is_that_of_its_fullest_node(cpu, room):
    parts = [pool("aa"), daemon_set("agent", "500m", "n1", "n2"), deployment("web", cpu, "n1")]

    assert answer(parts, "simulate-upgrade ds/agent --requests cpu=1").has("Room", room)


def test_room_leaves_out_a_cordoned_node():
    nodes = pool("aa")
    nodes[0]["spec"] = {"unschedulable": True}

    got = answer([nodes, deployment("web", "1", "n2")], "simulate-upgrade deploy/web --replicas 2")

    assert got.has("Room", "for 2 more such pods")


@pytest.mark.parametrize("command", ["simulate-drain n1", "simulate-upgrade deploy/web"])
def test_change_that_adds_nothing_has_no_room(command):
    got = answer([pool("aa"), deployment("web", "1", "n1", "n2")], command)

    assert (got.screen.verdict[:3], got.screen.rows) == ("OK:", {})


@pytest.mark.parametrize(("grace", "time"), [(30, "1m20s"), (600, "20m")])
def test_verdict_has_the_duration(grace, time):
    db = stateful_set("db", "1", "n1", "n2", terminationGracePeriodSeconds=grace)

    assert f"in about {time}," in answer([pool("aa"), db], "simulate-upgrade sts/db").screen.verdict


def test_timeout_is_not_blamed_for_a_budget_that_never_allows_an_eviction():
    parts = [pool("aa"), deployment("web", "1", "n1", "n2"), budget("web", "web", maxUnavailable=0)]

    verdict = answer(parts, "simulate-upgrade --nodes pool=a --like eks").screen.verdict

    assert "never allows an eviction" in verdict
    assert "timeout" not in verdict


@pytest.mark.parametrize(
    ("waiting", "advice"), [((), "must also delete"), ("2", "would not help.")]
)
def test_deletion_after_a_rollback_is_advised_only_if_the_old_pod_then_fits(waiting, advice):
    parts = [pool("a"), stateful_set("db", "3", "n1"), *(pod("report", cpu) for cpu in waiting)]

    assert advice in answer(parts, "simulate-upgrade sts/db --requests cpu=5 --no-fixes").text
