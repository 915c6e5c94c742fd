"""The indexes of a controller's pods agree with a recount, whatever has changed."""

from collections import Counter

from hypothesis import given
from hypothesis import strategies as st

from kschedx.base.record import replace
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.deletion_ranks import DeletionRanks
from kschedx.replay.simulate.controllers.statefulset_pods import SortedIndexes
from kschedx.replay.simulate.live_pod import LivePod
from tests.builders import control_plane
from tests.replay.simulate.clusters import cluster, deployment, node, scheduler

OWNER = Owner("ReplicaSet", "default", "web-old")
OTHER_OWNER = Owner("ReplicaSet", "default", "other")
STATES = st.fixed_dictionaries(
    {
        "owner": st.sampled_from([OWNER, OWNER, OWNER, OTHER_OWNER]),
        "host": st.sampled_from(["n1", "n2", ""]),
        "phase": st.sampled_from(["Running", "Running", "Pending", "Failed"]),
        "deleted_at": st.sampled_from([None, None, "2026-01-01T00:00:00Z"]),
        "ready_since": st.sampled_from([None, -100, -90, -1, 0]),
    }
)
CHANGES = st.lists(st.tuples(st.integers(0, 5), st.none() | STATES, st.booleans()), max_size=20)


def stores_after(changes):
    """Make the changes, and yield the store after some of them and at the end."""
    snapshot = cluster(node("n1"), node("n2"), deployment("web", "1", "n1", "n1", "n2"))
    initial = control_plane(scheduler()).initial_state(snapshot)
    store = initial.store.copy()
    model = store.pods_of(OWNER)[0].pod
    for number, state, is_looked_at in changes:
        name = f"web-old-{number}"
        if state is not None:
            pod = replace(
                model.with_spec(node_name=state["host"]),
                metadata=replace(model.metadata, name=name, deletion_timestamp=state["deleted_at"]),
                status=replace(model.status, phase=state["phase"]),
            )
            view = initial.cluster.view(pod)
            store.pods.put(LivePod(view, state["owner"], 0, state["ready_since"]))
        elif f"default/{name}" in store.pods:
            store.pods.remove(f"default/{name}")
        if is_looked_at:
            yield store
    yield store
    yield store.copy()


@given(CHANGES)
def test_tally_equals_a_recount(changes):
    for store in stores_after(changes):
        tally = store.tally_of(OWNER)
        pods = store.pods_of(OWNER)
        active = [live for live in pods if live.active]
        later = [live.ready_since for live in pods if live.ready and live.ready_since > -90]

        assert tally.active == len(active)
        assert tally.ready == sum(live.ready for live in active)
        assert tally.stopping == sum(live.terminating and not live.terminal for live in pods)
        assert tally.active_by_node == Counter(live.node for live in active)
        assert tally.active_by_revision == Counter(live.revision for live in active)
        assert tally.count_ready_since(-90) == sum(live.available(90, now=0) for live in active)
        assert tally.first_ready_time_after(-90) == min(later, default=None)


@given(CHANGES)
def test_deletion_ranks_equal_a_sort_of_all_pods(changes):
    age_buckets = {None: 0, 0: 0, -1: 1, -90: 2, -100: 2, -(10**9): 3}  # the last: the snapshot
    for store in stores_after(changes):
        active = [live for live in store.pods_of(OWNER) if live.active]
        crowd = Counter(live.node for live in active)
        expected = {}
        for live in active:
            is_running = live.pod.status.phase == "Running"
            age = age_buckets[live.ready_since]
            rank = bool(live.node), is_running, live.ready, -crowd[live.node], age
            expected.setdefault(rank, []).append(live.key)

        tiers = store.index_of(DeletionRanks, OWNER).tiers([crowd], now=0)

        keys = [[pod.key for pod in tier] for tier in tiers]
        assert keys == [expected[rank] for rank in sorted(expected)]


@given(st.sets(st.integers(0, 7)), st.integers(0, 8))
def test_sorted_indexes_find_the_gaps(members, start):
    indexes = SortedIndexes()
    for index in [*members, *range(8)]:
        indexes.set_member(index, is_member=index in members)
    missing = set(range(-1, 9)) - members

    assert indexes.first_missing_from(start) == min(missing - set(range(-1, start)))
    assert indexes.last_missing_up_to(7) == max(missing - {8})
    assert list(indexes.descending_to(start)) == sorted(members - set(range(start)), reverse=True)
    assert indexes.count_from(start) == len(members - set(range(start)))
