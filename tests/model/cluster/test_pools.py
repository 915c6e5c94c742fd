"""Pools with and without a provider's labels, and the pools that a pod is meant for."""

import pytest

from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.nodes.target_pools import TargetPools
from tests.builders import cluster, node, pod

EKS = "eks.amazonaws.com/nodegroup"
ZONE = "topology.kubernetes.io/zone"


def taint(key, value=""):
    return [{"key": key, "value": value, "effect": "NoSchedule"}]


def nodes(prefix, count, **more):
    return [node(f"{prefix}{number}", **more) for number in range(count)]


def sizes(*objects):
    return {pool.name: len(pool.nodes) for pool in pools_of(cluster(*objects)).items}


def test_label_of_a_provider_names_the_pool_in_all_its_zones():
    labels = {EKS: "general", "node.kubernetes.io/instance-type": "m6i.large"}
    spread = [node(zone, labels={**labels, ZONE: zone}) for zone in "ab"]

    (pool,) = pools_of(cluster(*spread)).items

    assert (pool.name, pool.zones, pool.machine_type) == ("general", ("a", "b"), "m6i.large")
    assert (pool.autoscaler, pool.maximum) == ("", None)


def test_nodes_without_such_a_label_are_named_by_what_sets_them_apart():
    found = sizes(
        *nodes("w", 4, labels={"node-role.kubernetes.io/worker": ""}),
        *nodes("d", 3, taints=taint("dedicated", "data")),
        *nodes("m", 2, labels={"node-role.kubernetes.io/control-plane": ""}),
        node("big", allocatable={"cpu": "64"}),
    )

    assert found == {"worker": 4, "dedicated=data": 3, "control-plane": 2, "64cpu": 1}


def test_state_of_a_node_and_noise_in_its_memory_do_not_split_a_pool():
    found = sizes(
        node("a", allocatable={"memory": "8190Mi"}),
        node("b", unschedulable=True, taints=taint("node.kubernetes.io/unschedulable")),
        node("c", taints=taint("node.kubernetes.io/unreachable")),
    )

    assert list(found.values()) == [3]


COMPANY = (
    *nodes("g", 6, labels={EKS: "general"}),
    *nodes("s", 2, labels={EKS: "spare"}),
    *nodes("d", 3, labels={EKS: "data"}, taints=taint("dedicated", "data")),
    *nodes("c", 2, labels={EKS: "ci"}, taints=taint("dedicated", "runners")),
)


@pytest.mark.parametrize(
    ("spec", "pools"),
    [
        ({}, ["general", "spare"]),
        ({"nodeSelector": {EKS: "data"}}, ["data"]),
        ({"tolerations": [{"key": "dedicated", "value": "data"}]}, ["data"]),
        ({"tolerations": [{"key": "dedicated", "value": "runner"}]}, ["ci"]),
    ],
    ids=["open to it", "selects", "tolerates", "nearly tolerates"],
)
def test_home_is_the_pools_that_the_author_meant(spec, pools):
    waiting = pod(spec=spec)

    assert [pool.name for pool in TargetPools(waiting, cluster(*COMPANY, waiting)).pools] == pools


def test_pool_of_its_siblings_is_a_pods_home():
    owner = {"kind": "StatefulSet", "name": "db", "uid": "db", "controller": True}
    metadata = {"ownerReferences": [{"apiVersion": "apps/v1", **owner}]}
    waiting, sibling = pod("db-1", metadata=metadata), pod("db-0", node="s0", metadata=metadata)

    home = TargetPools(waiting, cluster(*COMPANY, waiting, sibling))

    assert [pool.name for pool in home.pools] == ["spare"]
    assert {name[0] for name in home.nodes_of_closed_pools} == {"c", "d"}


def test_small_cluster_keeps_the_names_of_its_nodes():
    waiting = pod()

    assert TargetPools(waiting, cluster(*COMPANY[:6], waiting)).describe_nodes(["g0", "g1"]) == ""
    assert (
        TargetPools(waiting, cluster(*COMPANY, waiting)).describe_nodes(["g0", "g1"])
        == "pool general"
    )
