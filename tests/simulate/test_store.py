"""The object store finds the pods of a workload."""

import pytest

from kschedx.cluster.ownership import Owner
from tests.builders import control_plane
from tests.simulate.clusters import cluster, deployment, node, scheduler


@pytest.mark.parametrize("missing", ["", "Deployment"])
def test_pods_of_a_deployment_are_found_through_its_replica_sets(missing):
    items = [item for item in deployment("web", "1", "n1", "n1") if item["kind"] != missing]
    store = control_plane(scheduler()).initial_state(cluster(node("n1"), items)).store

    assert len(store.pods_of_workload(Owner("Deployment", "default", "web"))) == 2


def test_a_copy_of_the_store_has_its_own_pods_in_each_namespace():
    snapshot = cluster(node("n1"), deployment("web", "1", "n1", "n1"))
    store = control_plane(scheduler()).initial_state(snapshot).store.copy()
    first, second = store.pods_in("default")
    store.remove_pod(first)

    other = store.copy()
    store.add_pod(first)
    other.remove_pod(second)

    assert (store.pods_in("default"), other.pods_in("default")) == ([second, first], [])
