"""A step of a rollout or a node's loss costs what it touches, however many other pods there are."""

import json
import sys
from collections import Counter

import pytest

from benchmarks.clusters import platform
from benchmarks.clusters.objects import ZONE, spread_over_zones
from kschedx.base.overlay import MAX_SIZE_TO_COPY, Grouping, updated_mapping
from kschedx.changes.scenarios.failure import Failure
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import parse_release
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.autoscalers.karpenter.daemons import DaemonPodIndex
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.simulate.controllers import daemonset
from kschedx.replay.simulate.failure import FailNodes
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.pod_index import PodIndex
from kschedx.replay.simulate.pod_table import PodTable
from kschedx.replay.simulate.sync_queue import SyncQueue
from tests.builders import control_plane
from tests.loading import snapshot_from_objects
from tests.questions import ask_about
from tests.replay.simulate.clusters import (
    TIMING,
    cluster,
    daemon_set,
    deployment,
    node,
    pod,
    rolled,
    spec,
    stateful_set,
)

FEW = 6
MANY = 60
RELEASE = parse_release("1.35")


def count_calls(function, *arguments):
    """Return how often each function is entered, by its qualified name."""
    calls, before = Counter(), sys.getprofile()

    def profile(frame, event, _):
        if event == "call":
            calls[frame.f_code.co_qualname] += 1

    sys.setprofile(profile)
    try:
        function(*arguments)
    finally:
        sys.setprofile(before)
    return calls


def calls_for_loss_of_zone(folder, objects):
    def ask():
        answer = ask_about(folder, objects, "simulate-failure", "-l", f"{ZONE}=z0", "--no-fixes")
        assert answer.code in (0, 1), answer.err

    return count_calls(ask)


def nodes_in_zones(count):
    return [node(f"n{number}", labels={ZONE: f"z{number % 3}"}) for number in range(count)]


def spread_app_and_empty_nodes(count):
    """Only n0 is in the zone that fails, and the spread rule allows its pods no other zone."""
    nodes = [item for item in nodes_in_zones(count) if item["metadata"]["labels"][ZONE] != "z0"]
    web = deployment("web", "1", "n0", "n1", "n2", **spread_over_zones("web"))
    return [*nodes_in_zones(1), *nodes, *web]


def test_pending_pods_without_ephemeral_volumes_are_not_checked_for_claims(tmp_path):
    quota = list(platform.namespace("default"))
    web = deployment("web", "1", "n0", "n1", "n2")
    waiting = [pod(f"large-{number}", "5") for number in range(MANY)]

    calls = calls_for_loss_of_zone(tmp_path, [*nodes_in_zones(3), *quota, *web, *waiting])

    assert calls["allowed_ephemeral_claims"] == calls["World.create_pod"] > 0


def test_spread_rule_is_checked_once_for_all_nodes_of_a_zone(tmp_path):
    few, many = (
        calls_for_loss_of_zone(tmp_path, spread_app_and_empty_nodes(count)) for count in (FEW, MANY)
    )

    assert many["PodTopologySpread.filter"] == few["PodTopologySpread.filter"] > 0


def test_karpenter_tries_one_node_of_a_zone_that_a_spread_rule_forbids(tmp_path):
    pool = platform.node_pool("general", nodes=MANY)
    few, many = (
        calls_for_loss_of_zone(tmp_path, [pool, *spread_app_and_empty_nodes(count)])
        for count in (FEW, MANY)
    )

    assert many["ExistingNode._requirements_with"] == few["ExistingNode._requirements_with"] > 0


def large_zone_and_waiting_pod(count):
    lost = [node(f"lost-{number}", labels={ZONE: "z0"}) for number in range(count)]
    return [*nodes_in_zones(3), *lost, *deployment("web", "1", "n0"), pod("large", "50")]


@pytest.mark.parametrize("function", ["TaintToleration.filter", "_node_event_may_help"])
def test_pending_pod_is_not_checked_against_each_failed_node(tmp_path, function):
    # In both clusters, so many nodes fail that they are tainted in groups.
    few, many = (
        calls_for_loss_of_zone(tmp_path, large_zone_and_waiting_pod(count))
        for count in (MANY, 2 * MANY)
    )

    assert many["FilterResultCache.update"] > 0
    assert many[function] == few[function]


def test_failed_nodes_are_ruled_out_together_for_a_pod_that_waits(tmp_path):
    few, many = (
        calls_for_loss_of_zone(tmp_path, large_zone_and_waiting_pod(count))
        for count in (MANY, 2 * MANY)
    )

    function = "FilterResultCache._run_filters"
    assert many[function] == few[function] > 0


def test_pods_that_find_no_victim_fail_together(tmp_path):
    def calls_for(count):
        web = deployment("web", "1", "n0")
        low = pod("low", "100m", on="n1", priority=-1)
        waiting = [pod(f"large-{number}", "50") for number in range(count)]
        return calls_for_loss_of_zone(tmp_path, [*nodes_in_zones(3), *web, low, *waiting])

    few, many = map(calls_for, (FEW, MANY))

    assert many["DecisionCache._decide_by_preemption"] > 0
    assert many["_apply_decision"] == few["_apply_decision"]


def test_full_nodes_are_ruled_out_once_for_all_workloads_with_the_same_requests(tmp_path):
    def calls_for(count):
        apps = [item for number in range(count) for item in deployment(f"app-{number}", "5", "n0")]
        pool = platform.node_pool("general", nodes=0)
        return calls_for_loss_of_zone(tmp_path, [pool, *nodes_in_zones(3), *apps])

    few, many = map(calls_for, (FEW, MANY))

    assert many["Filters.traces_for_placing"] > few["Filters.traces_for_placing"]
    assert many["_shortfalls"] == few["_shortfalls"] > 0


def snapshot_with_daemon_sets(count):
    objects = [
        *(node(f"node-{number:04}") for number in range(count)),
        *platform.daemon_sets(count),
    ]
    return snapshot_from_objects([json.dumps(item).encode() for item in objects], RELEASE)


def calls_after_loss_of_daemon_pod(count):
    snapshot = snapshot_with_daemon_sets(count)
    index = DaemonPodIndex()
    lost = index.representative_pods(snapshot)[0]
    after = snapshot.without_object(Pod, lost.key)
    calls = count_calls(index.representative_pods, after)
    assert (lost.name, index.representative_pods(after)[0].name) == ("cni-0", "cni-1")
    return calls


def test_karpenter_finds_the_newest_pod_of_a_daemon_set_without_reading_the_others():
    few, many = map(calls_after_loss_of_daemon_pod, (FEW, MANY))

    assert many["ObjectMeta.controller"] == few["ObjectMeta.controller"] > 0


def calls_for_new_priority_of_daemon_pods(count):
    snapshot = snapshot_with_daemon_sets(count)
    view = control_plane(KubeScheduler(RELEASE)).initial_state(snapshot).cluster
    raised = [item.with_spec(priority=7) for item in snapshot.all(Pod).values()]
    nodes = view.with_objects(raised).nodes.values()
    assert [item.priority for host in nodes for item in host.pods] == [7] * len(raised)
    return count_calls(view.with_objects, raised)


def test_a_view_updates_its_indexes_once_for_many_changed_pods():
    few, many = map(calls_for_new_priority_of_daemon_pods, (FEW, MANY))

    assert many["update_namespace_index"] == few["update_namespace_index"] > 0


def test_index_follows_a_few_steps_without_comparing_the_earlier_changes():
    names = [str(number) for number in range(2 * MAX_SIZE_TO_COPY)]
    before = updated_mapping(dict.fromkeys(names, "a"), dict.fromkeys(names, "b"))
    after = updated_mapping(updated_mapping(before, {"1": "c"}), {"2": "c"})
    grouping = Grouping(tuple)
    grouping.keys_by_group(before)

    assert count_calls(grouping.keys_by_group, after)["compare_all_entries"] == 0
    assert grouping.keys_by_group(after)["c"] == {"1", "2"}


def calls_for_effects_of_second_loss(count):
    names = [f"node-{number:04}" for number in range(count)]
    snapshot = snapshot_with_daemon_sets(count)
    plane = control_plane(KubeScheduler(RELEASE))
    first, second = (
        Failure(plane, snapshot, FailNodes((name,)), TIMING).simulate(Choices())
        for name in names[:2]
    )
    assert len(first.result.effects) == len(platform.DAEMONS)
    return count_calls(lambda: second.result.effects)


def test_effects_of_a_lost_node_do_not_look_at_the_other_pods_of_daemon_sets():
    few, many = map(calls_for_effects_of_second_loss, (FEW, MANY))

    assert many.total() == few.total() > 0


def pods_read_in_rollout(monkeypatch, workload, replicas, workload_spec):
    """Return how many pods are listed or indexed in one rollout."""
    read = Counter()

    def counting(method):
        def counted(table, keys):
            pods = method(table, keys)
            read["listed"] += len(pods)
            return pods

        return counted

    def catch_up(index, method=PodIndex.catch_up):
        read["indexed"] += len(index._unseen_keys)
        method(index)

    names = [f"n{number}" for number in range(replicas // 4)]
    web = workload("web", "100m", *names * 4, workload_spec=workload_spec)
    with monkeypatch.context() as patch:
        patch.setattr(PodTable, "with_keys", counting(PodTable.with_keys))
        patch.setattr(PodTable, "_existing", counting(PodTable._existing))
        patch.setattr(PodIndex, "catch_up", catch_up)
        rollout = rolled(cluster(*map(node, names), web))
    assert rollout.complete
    return read.total()


@pytest.mark.parametrize(
    ("workload", "workload_spec"),
    [
        (deployment, {}),
        (deployment, {"minReadySeconds": 5}),
        (deployment, {"strategy": {"type": "Recreate"}}),
        (stateful_set, {}),
        (stateful_set, {"minReadySeconds": 5, "podManagementPolicy": "Parallel"}),
    ],
)
def test_a_sync_reads_no_more_pods_with_twice_the_replicas(monkeypatch, workload, workload_spec):
    few = pods_read_in_rollout(monkeypatch, workload, 20, workload_spec)
    many = pods_read_in_rollout(monkeypatch, workload, 40, workload_spec)

    # Each replica takes the same number of syncs.
    assert 0 < many // 40 <= few // 20


def pods_checked_by_wait(folder, workload, replicas, workload_spec):
    names = [f"n{number}" for number in range(replicas // 4)]
    web = workload("web", "100m", *names * 4, workload_spec=workload_spec)
    name = f"{web[0]['kind'].lower()}/web"
    script = f"kubectl rollout restart {name} && kubectl rollout status {name}"

    def ask():
        answer = ask_about(folder, [*map(node, names), *web], "try", "--no-fixes", script)
        assert answer.code == 0, answer.out + answer.err

    return count_calls(ask)["SimulatedRollout._is_available"]


@pytest.mark.parametrize(
    ("workload", "workload_spec"),
    [
        (deployment, {}),
        (deployment, {"strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}),
        (stateful_set, {"minReadySeconds": 5}),
    ],
)
def test_a_wait_for_a_rollout_does_not_check_all_pods_after_each_event(
    tmp_path, workload, workload_spec
):
    few, many = (
        pods_checked_by_wait(tmp_path, workload, count, workload_spec) for count in (20, 40)
    )

    assert 0 < many <= 2 * few


def items_sorted_by_daemon_set(monkeypatch, node_count, workload_spec):
    """Return how many nodes and pods the controller sorts in one rollout."""
    sizes = []

    def counting_sorted(items, **options):
        result = sorted(items, **options)
        sizes.append(len(result))
        return result

    names = [f"n{number}" for number in range(node_count)]
    web = daemon_set("web", "100m", *names, workload_spec=workload_spec)
    monkeypatch.setattr(daemonset, "sorted", counting_sorted, raising=False)
    assert rolled(cluster(*map(node, names), web)).complete
    return sum(sizes)


@pytest.mark.parametrize("limits", [{"maxUnavailable": 1}, {"maxUnavailable": 0, "maxSurge": 1}])
def test_a_daemon_set_sorts_no_more_in_a_sync_with_twice_the_nodes(monkeypatch, limits):
    workload_spec = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": limits}}
    few = items_sorted_by_daemon_set(monkeypatch, 20, workload_spec)
    many = items_sorted_by_daemon_set(monkeypatch, 40, workload_spec)

    assert 0 < many // 40 <= few // 20


def events_read_when_job_loses_pods(folder, count):
    template = {"metadata": {"labels": {"app": "batch"}}, "spec": spec("10m")}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "batch", "namespace": "default", "uid": "batch"},
        "spec": {"parallelism": count, "backoffLimit": 2 * count, "template": template},
        "status": {"active": count},
    }
    owner = "Job", "batch"
    pods = [pod(f"batch-{number}", "10m", on="n0", owner=owner) for number in range(count)]
    calls = calls_for_loss_of_zone(folder, [*nodes_in_zones(2), job, *pods])
    assert calls["JobController._count_failure"] >= count
    return calls["SimulationEvent.disruption"]


def test_a_job_reads_no_more_events_for_a_lost_pod_with_twice_the_pods(tmp_path):
    few, many = (events_read_when_job_loses_pods(tmp_path, count) for count in (20, 40))

    assert 0 < many <= 2 * few


def test_workloads_sync_in_sorted_order_and_once_even_if_they_were_removed_and_queued_again():
    first, second, third = (Owner("Deployment", "default", name) for name in "abc")
    queue = SyncQueue(Choices())
    for owner in (third, second, first, third):
        queue[owner] = None
    del queue[first], queue[second]
    queue[second] = None

    assert [queue.pop_first() for _ in range(len(queue))] == [second, third]
    assert not queue
