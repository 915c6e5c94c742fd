"""Waiting pods are held back, so that they do not take the room which a rollout frees."""

import pytest

from kschedx.advice.edits.moves import HoldPods
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.rows.row import Label
from tests.advice.found import texts
from tests.replay.simulate.clusters import cluster, deployment, pod
from tests.replay.simulate.stuck_restarts import (
    FULL_SET,
    HUNGRY,
    TWO_NODES,
    fix_with,
    restart_report,
)


def test_hold_fix_covers_several_competing_pods() -> None:
    report = restart_report(
        cluster(*TWO_NODES, FULL_SET, HUNGRY, pod("peer", "3"), pod("giant", "9"))
    )

    assert fix_with(report, "hold-pods").edits == (HoldPods(("default/hungry", "default/peer")),)


@pytest.mark.parametrize(
    ("owner", "action"),
    [
        (None, "Remove pod hungry"),
        (("Job", "load"), "Suspend Job load"),
        (("ReplicaSet", "load"), "Scale ReplicaSet load down by 1 pod"),
    ],
)
def test_competing_pod_is_held_back_by_a_real_operation(owner, action: str) -> None:
    fix = fix_with(
        restart_report(cluster(*TWO_NODES, FULL_SET, pod("hungry", "3", owner=owner))), "hold-pods"
    )

    assert (fix.action, fix.solves_problem) == (f"{action} until the rollout is done", True)
    assert "owner" in texts(fix, Label.ASK)
    suspend = """kubectl patch job/load -n default -p '{"spec":{"suspend":true}}'"""
    if owner is None:
        (command,) = fix.commands
        assert command.index("-o json >> saved-") < command.index("kubectl delete pod")
    else:  # the ReplicaSet was not read, so its number of replicas is unknown
        assert fix.commands == ((suspend,) if action.startswith("Suspend") else ())


@pytest.mark.parametrize(
    ("kind", "running", "held"),
    [("DaemonSet", "db-0", False), ("StatefulSet", "db-0", True), ("StatefulSet", "db-2", False)],
)
def test_pod_is_held_only_if_scaling_down_removes_it(kind: str, running: str, held: bool) -> None:
    pods = pod("db-1", "3", owner=(kind, "db")), pod(running, "1", on="n1", owner=(kind, "db"))
    view = ClusterView.of(cluster(*TWO_NODES, *pods))

    assert HoldPods.can_hold(view.waiting["default/db-1"].pod, view) is held


def test_pod_that_fits_no_node_is_not_held():
    web = deployment("web", "3", "n1", "n2")

    report = restart_report(cluster(*TWO_NODES, web, pod("giant", "9")))

    assert report.fixes
    assert not any("hold-pods" in fix.codes for fix in report.fixes)
