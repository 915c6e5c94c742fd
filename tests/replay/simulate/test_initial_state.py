"""An initial state that is derived from another equals the one that is built from its snapshot."""

from hypothesis import given, settings
from hypothesis import strategies as st

from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.simulate.initial_state import InitialState
from tests.laws import share_of
from tests.replay.simulate.clusters import budget, cluster, deployment, node, pod, stateful_set
from tests.replay.simulate.custom_workloads import leader_worker_set
from tests.replay.simulate.operator_cases import CASES, NODES


def objects_of(*parts):
    return [item for items in cluster(*parts).objects.values() for item in items.values()]


def changed(raw, part, **fields):
    return {**raw, part: {**raw[part], **fields}}


BASE = cluster(
    [node(name) for name in NODES],
    deployment("api", "1", "n1", "n2"),
    stateful_set("db", "1", "n1", ""),
    leader_worker_set("1", ("n1", "n2")),
    CASES[0].objects,
    budget("db", "db", minAvailable=1),
    pod("alone", "1", on="n2", owner=("Job", "alone")),
    pod("lost", "1", on="missing"),
    pod("waits", "1"),
)
STORED = [(kind, key) for kind, items in BASE.objects.items() for key in items]
NEW = [
    *objects_of(node("missing"), node("extra"), node("n2", "8"), pod("new", "2", on="extra")),
    *objects_of(changed(node("n1"), "status", conditions=[{"type": "Ready", "status": "False"}])),
    *objects_of(pod("waits", "1", on="n1"), pod("alone", "1", on="n1", owner=("Job", "other"))),
    *objects_of(changed(pod("alone", "1", on="n2"), "status", phase="Succeeded")),
    *objects_of(changed(pod("late", "1"), "metadata", creationTimestamp="2027-01-01T00:00:00Z")),
    *objects_of(changed(pod("made", "1", on="n1"), "metadata", uid="simulated-7")),
    *objects_of(stateful_set("db", "2", "n2", "n1")),
]


def state_of(snapshot):
    return InitialState.of(ClusterView.of(snapshot))


def contents(state):
    view, store = state.cluster, state.store
    in_namespace = view.pods_in_namespace("default")
    return {
        "nodes": {n: (v.node, [p.pod for p in v.pods], v.requested) for n, v in view.nodes.items()},
        "waiting": [each.pod for each in view.waiting.values()],
        "in namespace": {name: [p.pod for p in pods] for name, pods in in_namespace.items()},
        "pods": {
            key: (
                live.pod,
                live.owner,
                live.created_at,
                live.ready_since,
                live.cannot_start_or_stop,
            )
            for key, live in store.pods.items()
        },
        "owners": {
            o: (set(store.pods.keys_of(o)), state.count_active_pods(o)) for o in store.pods.owners()
        },
        "workloads": store.workloads,
        "time": state.calendar,
        "serial": state.last_uid_serial,
        "budgets": {
            key: state.pod_keys_of_budget(key) for key in state.snapshot.all(PodDisruptionBudget)
        },
    }


@settings(max_examples=share_of(300), deadline=None)
@given(st.sets(st.sampled_from(STORED), max_size=3), st.lists(st.sampled_from(NEW), max_size=3))
def test_derived_state_equals_a_new_one(removed, added):
    first, snapshot = state_of(BASE), BASE
    before = contents(first)
    for kind, key in removed:
        snapshot = snapshot.without_object(kind, key)
    snapshot = snapshot.with_objects(added)

    derived = first.updated_to(snapshot)

    assert contents(derived) == contents(state_of(snapshot))
    assert contents(first) == before
    for key, view in derived.cluster.pod_views().items():
        assert derived.store.pods[key].view is view


def test_derived_state_shares_what_did_not_change():
    first = state_of(BASE)

    derived = first.updated_to(BASE.without_object(Pod, "default/alone"))

    assert derived.cluster.nodes["n1"] is first.cluster.nodes["n1"]
    assert derived.cluster.nodes["n2"] is not first.cluster.nodes["n2"]
    assert derived.store.pods["default/waits"] is first.store.pods["default/waits"]
