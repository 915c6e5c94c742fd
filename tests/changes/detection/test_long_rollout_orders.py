"""A long rollout gets fewer orders of events only if nothing competes with it for room."""

import pytest

from kschedx.changes.detection import orders
from kschedx.replay.simulate.orders import MAX_RUNS
from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.simulate.clusters import deployment, node, pod

RESTART = "try --no-fixes kubectl rollout restart deployment/web"
NODES = ("n1", "n2", "n3")


def count_orders(folder, *others, command=RESTART):
    web = deployment("web", "1", *NODES * 2)
    report = ClusterFile(folder, *(node(name, "8") for name in NODES), *web, *others).report(
        command
    )
    return report["search"]["runs"]


@pytest.fixture
def every_rollout_is_long(monkeypatch):
    monkeypatch.setattr(orders, "_WORK_IF_AMPLE_ROOM", 0)


def test_a_short_rollout_gets_all_orders(tmp_path):
    assert count_orders(tmp_path) == MAX_RUNS


@pytest.mark.usefixtures("every_rollout_is_long")
def test_a_long_rollout_without_rivals_gets_the_least_and_most_favourable_order(tmp_path):
    assert count_orders(tmp_path) == 2


@pytest.mark.usefixtures("every_rollout_is_long")
def test_a_long_rollout_gets_all_orders_if_another_pod_is_pending(tmp_path):
    assert count_orders(tmp_path, pod("large", "7")) >= MAX_RUNS


@pytest.mark.usefixtures("every_rollout_is_long")
def test_long_rollouts_of_several_workloads_get_all_orders(tmp_path):
    api = deployment("api", "1", *NODES)

    assert count_orders(tmp_path, *api, command=f"{RESTART} deployment/api") >= MAX_RUNS
