"""The object store finds the pods of a workload."""

import json
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.experiment import Experiment
from kschedx.replay.simulate.live_pod import LivePod
from tests.builders import control_plane, with_coverage
from tests.replay.simulate.clusters import cluster, deployment, node, pod, scheduler


@pytest.mark.parametrize("missing", ["", "Deployment"])
def test_pods_of_a_deployment_are_found_through_its_replica_sets(missing):
    items = [item for item in deployment("web", "1", "n1", "n1") if item["kind"] != missing]
    store = control_plane(scheduler()).initial_state(cluster(node("n1"), items)).store

    assert len(store.pods_of_workload(Owner("Deployment", "default", "web"))) == 2


def test_a_copy_of_the_store_has_its_own_pods_in_each_namespace():
    snapshot = cluster(node("n1"), deployment("web", "1", "n1", "n1"))
    store = control_plane(scheduler()).initial_state(snapshot).store.copy()
    first, second = store.pods.in_namespace("default")
    store.pods.remove(first.key)

    other = store.copy()
    store.pods.put(first)
    other.pods.remove(second.key)

    assert (store.pods.in_namespace("default"), other.pods.in_namespace("default")) == (
        [second, first],
        [],
    )


@given(st.lists(st.tuples(st.sampled_from("abcd"), st.sampled_from(["n1", "n2", "", None]))))
def test_pod_table_behaves_like_a_dict(changes):
    snapshot = cluster(node("n1"), node("n2"), pod("a", "1", on="n1"), pod("b", "1"))
    state = control_plane(scheduler()).initial_state(snapshot)
    table, expected = state.store.pods.copy(), dict(state.store.pods.items())
    for name, host in changes:
        key = f"default/{name}"
        if host is not None:
            item = Pod(metadata=ObjectMeta(name=name, namespace="default"))
            expected[key] = LivePod(state.cluster.view(item.with_spec(node_name=host)), None, 0)
            table.put(expected[key])
        elif expected.pop(key, None):
            table.remove(key)

    for each in (table, table.copy()):
        assert (list(each.items()), len(each)) == (list(expected.items()), len(expected))
        assert list(each.objects().items()) == [(k, live.pod) for k, live in expected.items()]
        assert each.in_namespace("default") == list(expected.values())
        assert set(each.on_nodes(["n1"])) == {p for p in expected.values() if p.node == "n1"}
        assert set(each.unready_or_terminating()) == {p for p in expected.values() if not p.ready}
    assert state.store.pods.objects() == snapshot.all(Pod)


def test_a_simulation_converts_only_the_pods_that_it_touches():
    others = deployment("other", "1m", *["n2"] * 50)
    snapshot = cluster(node("n1"), node("n2"), others, pod("new", "1"))
    plane, new = control_plane(scheduler()), snapshot.all(Pod)["default/new"]

    with mock.patch("kschedx.replay.simulate.snapshot_pods.LivePod", wraps=LivePod) as convert:
        assert Experiment.of(plane, snapshot, new).outcome().reaches_goal

    assert convert.call_count == 1


def test_a_deployment_that_is_not_simulated_ignores_the_pods_of_its_other_replica_set():
    """Pasted text lacks fields, so that only the pods which exist are simulated."""
    new = deployment("web", "1", "")
    old = json.loads(json.dumps(new[1:]).replace(new[1]["metadata"]["name"], "web-older"))
    snapshot = cluster(node("n1"), new, old)
    waiting = next(iter(snapshot.all(Pod).values()))
    pasted = with_coverage(snapshot, unknown_fields={(Pod, waiting.key): frozenset({"affinity"})})

    assert Experiment.of(control_plane(scheduler()), pasted, waiting).outcome().reaches_goal
