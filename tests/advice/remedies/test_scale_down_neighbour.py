"""Other workloads are scaled down, so that the pod of a stuck rollout finds room."""

from kschedx.advice.edits.workloads import ScaleDown
from kschedx.advice.harm import forbidden_reason
from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.change import with_requests
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from tests.advice.cards import of_release
from tests.advice.objects import with_container
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    deployment,
    node,
    options,
    pod,
    stateful_set,
    workload,
)
from tests.replay.simulate.stuck_restarts import TWO_NODES, fix_with


def test_scale_down_fix_chooses_the_smallest_workload() -> None:
    web = stateful_set("web", "3", "n1")
    small, large = deployment("small", "500m", "n1", "n1"), deployment("large", "1", "n2", "n2")
    snapshot = cluster(node("n1"), node("n2", "3"), web, small, large)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    fix = fix_with(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    assert fix.message == (
        "scale Deployment default/small down to 1, which deletes default/small-old-0"
    )
    assert fix.commands == ("kubectl scale deployment/small -n default --replicas=1",)


def test_scale_down_fix_counts_a_pod_on_a_missing_node() -> None:
    web, small = stateful_set("web", "3", "n1"), deployment("small", "500m", "n1", "n1", "gone")
    snapshot = cluster(node("n1"), node("n2", "3"), web, small)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    fix = fix_with(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    assert fix.commands == ("kubectl scale deployment/small -n default --replicas=1",)


def test_no_fix_scales_a_workload_to_zero() -> None:
    web, small = stateful_set("web", "3", "n1"), deployment("small", "500m", "n1")
    snapshot = cluster(node("n1", "3500m"), node("n2", "3"), web, small)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    report = simulate_upgrade(snapshot, [bigger], choice(), options())
    harm = {fix.message: fix.reason_to_avoid for fix in report.avoid}

    assert "scale-down" not in {fix.edits[0].code for fix in report.fixes}
    assert harm == {
        "scale Deployment default/small down to 0, which deletes all its pods: "
        "default/small-old-0": "default/small would not run any more"
    }


def test_scale_down_fix_removes_the_highest_ordinal_of_a_stateful_set() -> None:
    web, small = stateful_set("web", "3", "n1"), stateful_set("small", "500m", "n2", "n1", "n2")
    snapshot = cluster(node("n1", "3500m"), node("n2", "3"), web, small)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    fix = fix_with(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    pods = ("default/small-2", "default/small-1")
    assert fix.edits == (ScaleDown("StatefulSet", "default/small", 1, pods),)


def test_two_workloads_are_scaled_down_if_one_is_not_enough() -> None:
    parts = (
        deployment("a", "500m", "n1", "n2"),
        deployment("b", "500m", "n1", "n2"),
        deployment("c", "1", "n2"),
    )
    snapshot = cluster(node("n1"), node("n2", "3"), stateful_set("web", "3", "n1"), *parts)
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "4"})

    fix = fix_with(simulate_upgrade(snapshot, [bigger], choice(), options()), "scale-down")

    assert fix.commands == (
        "kubectl scale deployment/a -n default --replicas=1",
        "kubectl scale deployment/b -n default --replicas=1",
    )


def test_system_component_is_not_scaled_down() -> None:
    dns = pod("dns", "1", on="n1", priorityClassName="system-cluster-critical")
    view = ClusterView.of(cluster(*TWO_NODES, dns))
    edit = ScaleDown("Deployment", "default/dns", 1, ("default/dns",))

    assert forbidden_reason([edit], Pod(), view) == "it is a system component of the cluster"


def test_neighbour_that_is_not_to_blame_is_only_a_detail_for_a_stuck_rollout():
    others = [node("n1"), *deployment("small", "500m", "n1", "n1", "n1")]
    new = with_container(deployment("web", "1500m", ""), image="app:2")

    card = of_release("why", others, deployment("web", "1500m", "n1"), new)

    assert card.detail("scale-down").rule == "stops-another-workload"
