"""A rollout is not OK just because the pod that frees no room came last among equal pods."""

import json

import pytest

from kschedx.replay.simulate.controllers import deletion_order
from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.simulate.clusters import deployment, node, pod

SHRINK = "try --no-fixes kubectl set resources deploy/web --requests=cpu=1"
ONE_BY_ONE = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
CLOSED = {
    "cordon": {"unschedulable": True},
    "taint": {"taints": [{"key": "retired", "effect": "NoSchedule"}]},
}


def full_cluster(folder, replicas, spec_of_last_node, *others, label_of_last_node=""):
    """Each pod of web fills a node, and all have the same age."""
    nodes = [node(f"n{number:02}", "3") for number in range(replicas)]
    nodes[-1]["spec"] = spec_of_last_node
    if label_of_last_node:
        nodes[-1]["metadata"]["labels"]["rack"] = label_of_last_node
    names = [each["metadata"]["name"] for each in nodes]
    web = deployment("web", "3", *names, workload_spec=ONE_BY_ONE)
    for name, each in zip(names, web[2:], strict=True):
        each["metadata"] |= {"name": f"web-{name}", "uid": name}
    return ClusterFile(folder, *nodes, *web, *others)


@pytest.mark.parametrize("replicas", [10, deletion_order.MAX_EQUAL_PODS + 8])
@pytest.mark.parametrize("closed_by", CLOSED)
def test_the_pod_on_a_closed_node_may_be_deleted_first(tmp_path, replicas, closed_by):
    code, screen = full_cluster(tmp_path, replicas, CLOSED[closed_by]).screen(SHRINK)

    assert code == 1
    assert screen.startswith("Stuck: the rollout of Deployment default/web may deadlock")


@pytest.mark.parametrize(("repelled", "verdict"), [("web", "Stuck:"), ("nobody", "OK:")])
def test_the_pod_whose_node_repels_its_replacement_may_be_deleted_first(
    tmp_path, repelled, verdict
):
    selector = {"matchLabels": {"app": repelled}}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    neighbour = pod("neighbour", "0", on="n09", affinity=rule)

    _, screen = full_cluster(tmp_path, 10, {}, neighbour).screen(SHRINK)

    assert screen.startswith(verdict)


@pytest.mark.parametrize(
    ("spec", "others"),
    [({}, ()), (CLOSED["cordon"], (node("spare"),))],
    ids=["open node", "room elsewhere"],
)
def test_the_order_is_harmless_if_each_replacement_has_room(tmp_path, spec, others):
    code, screen = full_cluster(tmp_path, 40, spec, *others).screen(SHRINK)

    assert (code, screen[:3]) == (0, "OK:")


@pytest.mark.parametrize(
    ("more_shapes", "cpu", "is_doubted"),
    [(0, "2", False), (1, "2", True), (1, "64", False)],
    ids=["all compared", "too many", "no rival"],
)
def test_pending_pods_that_were_not_compared_are_a_doubt_if_one_competes(
    tmp_path, more_shapes, cpu, is_doubted
):
    shapes = deletion_order.MAX_POD_SHAPES - 1 + more_shapes
    too_large = [pod(f"large{number}", str(100 + number)) for number in range(shapes)]
    cluster = full_cluster(tmp_path, 4, {}, node("spare", "1"), *too_large, pod("rival", cpu))

    report = cluster.report(SHRINK)

    assert ("pods compete for room" in str(report["assessment"])) == is_doubted


@pytest.mark.parametrize(
    ("rivals", "verdict"), [("45", "Not checked: pods compete"), ("89", "OK:")]
)
def test_untried_orders_are_a_doubt_if_a_pending_pod_makes_a_new_one_wait(
    tmp_path, rivals, verdict
):
    """One of many orders lets pods of 4 and 5 CPUs take all freed room. Larger ones never fit."""
    selector = {"matchLabels": {"app": "web"}}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    cluster = ClusterFile(
        tmp_path,
        *(node(f"n{number}", cpu) for number, cpu in enumerate("7763")),
        *deployment("web", "3", "n0", "n1", "n2", "n3", "n0", "n1", "n2", workload_spec=ONE_BY_ONE),
        pod("neighbour", "0", on="n0", affinity=rule),
        *(pod(f"rival{cpu}", cpu) for cpu in rivals),
    )

    _, screen = cluster.screen(SHRINK)

    assert screen.startswith(verdict)


@pytest.mark.parametrize(("spare_cpu", "verdict"), [("4", "Stuck:"), ("9", "OK:")])
def test_a_series_of_deletions_may_leave_no_room(tmp_path, spare_cpu, verdict):
    """New pods need the pool of the cache. If two pods outside it go first, it has no room."""
    new = {"pool": "new"}
    cluster = ClusterFile(
        tmp_path,
        node("n0", "3", labels=new),
        node("n1", spare_cpu, labels=new),
        *(node(name, cpu) for name, cpu in (("n2", "7"), ("n3", "4"), ("n4", "4"))),
        *deployment("web", "3", "n0", "n1", "n2", "n3", "n4", "n2", workload_spec=ONE_BY_ONE),
        pod("cache", "0", on="n0"),
    )
    container = {"name": "c", "resources": {"requests": {"cpu": "1"}}}
    term = {"topologyKey": "pool", "labelSelector": {"matchLabels": {"app": "cache"}}}
    rule = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    patch = {"spec": {"template": {"spec": {"affinity": rule, "containers": [container]}}}}

    _, screen = cluster.screen(f"try --no-fixes kubectl patch deploy/web -p '{json.dumps(patch)}'")

    assert screen.startswith(verdict)


@pytest.mark.parametrize(
    ("replicas", "cpu", "label", "is_doubted"),
    [(4, "2", "b", False), (40, "2", "b", True), (40, "2", "", False), (40, "64", "b", False)],
    ids=["all compared", "too many", "equal nodes", "no rival"],
)
def test_equal_pods_that_were_not_compared_are_a_doubt_if_a_pending_pod_competes(
    tmp_path, replicas, cpu, label, is_doubted
):
    # The second rival still waits after the first deletion, which compares all pods.
    rivals = pod("rival1", cpu), pod("rival2", cpu)
    cluster = full_cluster(tmp_path, replicas, {}, *rivals, label_of_last_node=label)

    report = cluster.report(SHRINK)

    assert ("pods compete for room" in str(report["assessment"])) == is_doubted
