"""What is built from the last snapshot's indexes equals what is built from nothing."""

import random

import pytest

from kschedx.base.overlay import Findings, updated_mapping
from kschedx.base.record import replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.cluster.views import view_builder
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.simulate import stored_workloads
from kschedx.replay.simulate.initial_state import InitialState
from tests.questions import read_once


def test_findings_look_only_at_what_differs():
    seen = []
    findings = Findings(lambda number: seen.append(number) or (number if number % 2 else None))
    first = {str(number): number for number in range(1000, 1400)}
    found = findings.in_values_of(first)
    seen.clear()

    second = updated_mapping(first, {"1001": 2, "1002": 3}, ["1003"])

    assert findings.in_values_of(second) == {key: n for key, n in second.items() if n % 2}
    assert (sorted(seen), len(found)) == ([2, 3], 200)


def changed(snapshot, rng):
    """Return a snapshot with a moved pod, a scaled ReplicaSet, or an object less or elsewhere."""
    kind = rng.choice((Pod, Node, Deployment, ReplicaSet))
    items = dict(snapshot.all(kind))
    key = rng.choice(list(items))
    match rng.randrange(4):
        case 0:
            del items[key]
        case 1:
            items[key] = items.pop(key)
        case _ if kind is Pod:
            items[key] = items[key].with_spec(node_name=rng.choice(["", *snapshot.all(Node)]))
        case 2 if kind is ReplicaSet:
            metadata = replace(items[key].metadata, owner_references=())
            items[key] = replace(items[key], metadata=metadata)
        case _ if kind is not Node:
            items[key] = items[key].with_replicas(rng.randrange(9))
    return replace(snapshot, objects={**snapshot.objects, kind: items})


def contents(snapshot):
    cluster = ClusterView.of(snapshot)
    store = InitialState.of(cluster).store
    nodes = [(it.node, [pod.pod for pod in it.pods], it.requested) for it in cluster.nodes.values()]
    children = [store.replica_sets_of(owner) for owner in store.workloads]
    return nodes, list(cluster.waiting), list(store.workloads.items()), children


@pytest.mark.parametrize("seed", range(10))
def test_views_and_stores_do_not_depend_on_earlier_ones(seed):
    rng = random.Random(seed)
    snapshot = read_once(["example:pools"])
    contents(snapshot)

    for _ in range(6):
        snapshot = changed(snapshot, rng)
        from_last = contents(snapshot)
        view_builder._last_builds.clear()
        stored_workloads._last_stores.clear()

        assert from_last == contents(snapshot)
