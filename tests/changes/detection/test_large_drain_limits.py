"""A drain of many nodes is not OK just because it was simulated in too few orders of events."""

import pytest

from kschedx.base import work
from kschedx.changes.detection import orders
from kschedx.replay.simulate import sampling
from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.simulate.clusters import budget, deployment, node, pod

DRAIN = "simulate-drain --no-fixes -l pool=old"
TIGHT = "3"
"""With two free nodes of this many CPUs, api fits only if web and worker leave one empty."""
AMPLE = "16"


def cluster(folder, room, *, empty_drained=10, empty_others=0, second_api="full1"):
    old = {"pool": "old"}
    return ClusterFile(
        folder,
        node("n1", "8", labels=old),
        *(node(f"old{number}", "10m", labels=old) for number in range(empty_drained)),
        *(node(f"other{number}", "10m") for number in range(empty_others)),
        node("free1", room),
        node("free2", room),
        node("full1"),
        node("full2"),
        pod("filler1", "1" if second_api == "full1" else "4", on="full1"),
        pod("filler2", "1", on="full2"),
        *deployment("api", "3", "n1", second_api),
        *deployment("web", "1", "n1", "full2"),
        *deployment("worker", "1", "n1", "full2", "full2"),
        *(budget(name, name, maxUnavailable=1) for name in ("api", "web", "worker")),
    )


@pytest.fixture
def no_work_for_orders(monkeypatch):
    monkeypatch.setattr(work, "MAX_EXTRA_WORK", 0)
    monkeypatch.setattr(sampling, "MAX_EXTRA_WORK", 0)


@pytest.mark.parametrize(("drained", "others"), [(0, 0), (10, 0), (10, 45)])
def test_empty_nodes_do_not_hide_an_order_that_leaves_a_pod_pending(tmp_path, drained, others):
    padded = cluster(tmp_path, TIGHT, empty_drained=drained, empty_others=others)

    code, screen = padded.screen(DRAIN)

    assert code == 1
    assert screen.startswith("Unsafe: Deployment default/api may end with 1 of 2 pods Ready.")


@pytest.mark.usefixtures("no_work_for_orders")
def test_untried_orders_are_a_doubt_if_pods_compete_for_room(tmp_path):
    _, screen = cluster(tmp_path, TIGHT, empty_others=45).screen(DRAIN)

    assert screen.startswith("Not checked: pods compete for room, and there are too many")


@pytest.mark.usefixtures("no_work_for_orders")
@pytest.mark.parametrize("others", [0, 45])
def test_untried_orders_are_no_doubt_with_ample_room(tmp_path, others):
    code, screen = cluster(tmp_path, AMPLE, empty_others=others).screen(DRAIN)

    assert (code, screen[:3]) == (0, "OK:")


@pytest.mark.usefixtures("no_work_for_orders")
def test_untried_orders_are_no_doubt_once_a_pod_stays_pending(tmp_path):
    _, screen = cluster(tmp_path, TIGHT).screen(DRAIN)

    assert screen.startswith("Unsafe:")
    assert "too many possible orders" not in screen


@pytest.mark.parametrize(("room", "gets_more"), [(AMPLE, False), (TIGHT, True)])
def test_a_long_drain_gets_more_orders_only_if_pods_compete(tmp_path, monkeypatch, room, gets_more):
    monkeypatch.setattr(orders, "_WORK_IF_AMPLE_ROOM", 0)

    report = cluster(tmp_path, room).report(DRAIN)

    assert (report["search"]["runs"] > 1) == gets_more


UPGRADE = "simulate-upgrade --no-fixes --nodes pool=old"
DOUBT = "Not checked: pods compete"


def upgraded_cluster(folder, room, others=55):
    """The drain of n1 ends only if the first new pod of api gets a node. Later, n1 has room."""
    return cluster(folder, room, empty_drained=0, empty_others=others, second_api="n1")


@pytest.mark.parametrize("others", [0, 55])
def test_a_shortage_in_the_middle_of_an_upgrade_gets_more_orders(tmp_path, others):
    code, screen = upgraded_cluster(tmp_path, TIGHT, others).screen(UPGRADE)

    assert code == 1
    assert screen.startswith("Stuck: the upgrade of n1 may get stuck")


@pytest.mark.usefixtures("no_work_for_orders")
@pytest.mark.parametrize(("room", "verdict"), [(TIGHT, DOUBT), (AMPLE, "OK:")])
def test_untried_orders_are_a_doubt_if_room_is_short_in_the_middle(tmp_path, room, verdict):
    _, screen = upgraded_cluster(tmp_path, room).screen(UPGRADE)

    assert screen.startswith(verdict)


def test_a_later_command_does_not_hide_a_shortage(tmp_path):
    script = "try --no-fixes 'kubectl drain n1; kubectl uncordon n1'"

    code, _ = upgraded_cluster(tmp_path, TIGHT).screen(script)

    assert code == 1


def cluster_with_rules(folder, repelled):
    """Both pods of n1 fit "both", and only web also fits "other". Room is ample everywhere."""
    terms = [
        {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}
        for app in ("api", repelled)
    ]
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    api = {"api": "yes"}
    return ClusterFile(
        folder,
        node("n1", "8", labels={"pool": "old", **api}),
        node("both", AMPLE, labels=api),
        node("other", AMPLE),
        node("home", "1", labels=api),
        node("full", "1"),
        *(node(f"empty{number}", "10m") for number in range(55)),
        *deployment("api", "1", "n1", "home", affinity=rule, nodeSelector=api),
        *deployment("web", "1", "n1", "full"),
        *(budget(name, name, maxUnavailable=1) for name in ("api", "web")),
    )


@pytest.mark.usefixtures("no_work_for_orders")
@pytest.mark.parametrize(("repelled", "is_ok"), [("web", False), ("nobody", True)])
def test_a_rule_is_a_doubt_only_if_it_lets_a_rival_keep_a_pod_out(tmp_path, repelled, is_ok):
    _, screen = cluster_with_rules(tmp_path, repelled).screen(DRAIN)

    assert screen.startswith("OK:" if is_ok else DOUBT)
