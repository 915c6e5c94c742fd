"""What kubectl drain, disruption budgets and the scheduler do to each other, rule by rule.

Each test looks into the simulation of a recorded drain; that all of them end alike is checked
elsewhere.
"""

from __future__ import annotations

from functools import cache

import pytest

from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.model.cluster.clock import Timing
from tests.conformance.drains import maintenance_of, records

RECORDS = {record["id"]: record for record in records("drains-1.35.jsonl.gz")}


@cache
def played(name: str) -> SimulatedMaintenance:
    return maintenance_of(RECORDS[name], "1.35").simulate()


def codes(name: str, code: str) -> int:
    """How many events there are of a kind."""
    return sum(event.code == code for event in played(name).world.events)


def stays(name: str) -> set[str]:
    """Why pods stay."""
    return {
        blocked.block_reason.value
        for node in played(name).node_drains
        for blocked in node.blocked_pods
    }


def readiness(name: str, workload: str) -> tuple[int, int, int]:
    """Ready pods before, at worst and at the end."""
    run = describe_drain(played(name))
    found = next(each for each in run.workloads if str(each.workload) == workload)
    return found.own_effect.before, found.own_effect.lowest.min, found.own_effect.after.min


def test_1_all_nodes_are_cordoned_first_and_each_has_its_own_timeout() -> None:
    maintenance = played("drain-all-by-selector")

    assert [event.action for event in maintenance.node_events[:3]] == ["cordoned"] * 3
    assert [node.is_drained for node in maintenance.node_drains] == [True, False, False]
    assert all(node.ended_at - node.began_at >= 32 for node in maintenance.node_drains[1:])


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("bare-pod-refused", "no-controller"),
        ("empty-dir-refused", "local-data"),
        ("daemonset-refused", "daemonset"),
    ],
)
def test_2_one_pod_that_kubectl_refuses_keeps_all_others_on_the_node(name: str, why: str) -> None:
    assert stays(name) == {why}
    assert codes(name, "deleted") == 0
    assert played(name).world.cluster.nodes["n1"].node.spec.unschedulable


def test_2_finished_static_and_daemonset_pods_do_not_block_a_drain() -> None:
    assert played("finished-pod").succeeds
    assert played("static-and-daemonset-pods-stay").succeeds
    left = played("static-and-daemonset-pods-stay").world.cluster.nodes["n1"].pods
    assert {pod.pod.labels["app"] for pod in left} == {"agent", "kube-proxy"}


def test_3_a_refused_eviction_is_tried_again_and_an_error_is_not() -> None:
    budget = maintenance_of(RECORDS["budget-one-after-the-other"], "1.35")
    slow = replace(budget, timing=Timing(stop_seconds=1, start_seconds=7)).simulate()
    refused = {event.pod.key for event in slow.world.events if event.code == "eviction-refused"}
    evicted = [event.at_seconds for event in slow.world.events if event.code == "deleted"]
    assert len(refused) == 2
    assert [round(at) for at in evicted] == [0, 10, 21]  # at once, then every 5 s

    (node,) = played("two-budgets-one-pod").node_drains
    assert (len(node.blocked_pods), node.evicted) == (2, 1)
    assert node.ended_at - node.began_at < 5


def test_4_a_drain_waits_until_pods_are_gone_not_until_their_replacements_run() -> None:
    maintenance = played("no-room-no-budget")

    assert maintenance.succeeds
    assert codes("no-room-no-budget", "unschedulable") > 0


def test_5_a_finalizer_blocks_a_drain_and_disable_eviction_ignores_budgets() -> None:
    assert stays("finalizer") == {"terminating"}
    assert played("disable-eviction").succeeds
    assert codes("disable-eviction", "eviction-refused") == 0


@pytest.mark.parametrize(
    ("name", "leave"),
    [
        ("min-available-equals-replicas", False),
        ("max-unavailable-0", False),
        ("single-replica-min-1", False),
        ("single-replica-min-50-percent", False),
        ("single-replica-max-1", True),
        ("max-10-percent-of-three", True),
    ],
)
def test_6_percentages_are_rounded_up(name: str, leave: bool) -> None:
    assert played(name).succeeds is leave


def test_7_two_budgets_and_budgets_that_cannot_be_counted_allow_nothing() -> None:
    assert stays("two-budgets-one-pod") == {"several-budgets"}
    assert played("budget-of-the-whole-namespace").succeeds
    with_daemon_set = "budget-of-the-whole-namespace-with-a-daemonset"
    assert stays(with_daemon_set) == {"not-counted"}
    assert played(with_daemon_set).node_drains[0].ended_at > 100  # despite --timeout=32s


def test_8_pods_without_a_controller_are_evicted_down_to_min_available() -> None:
    (node,) = played("bare-pods-count-budget").node_drains

    assert (node.evicted, len(node.blocked_pods)) == (1, 1)


def test_9_unready_pods_count_against_the_budget_and_are_guarded_by_it() -> None:
    assert stays("unready-default-policy") == {"budget"}
    assert played("unready-always-allow").succeeds


@pytest.mark.parametrize(
    "name", ["pending-replica-uses-up-the-budget", "stuck-rollout-uses-up-the-budget"]
)
def test_10_pods_that_are_missing_before_the_drain_use_up_the_budget(name: str) -> None:
    assert stays(name) == {"budget"}
    assert codes(name, "deleted") == 0


def test_11_the_api_server_itself_tries_again_after_a_conflict() -> None:
    """The successor is Ready by then, and the second pod leaves without having been refused."""
    assert played("bare-replicaset").succeeds
    assert codes("bare-replicaset", "eviction-refused") == 0


def test_12_a_cordoned_node_counts_as_an_empty_domain_for_topology_spread() -> None:
    assert stays("spread-counts-cordoned-nodes") == {"budget"}
    assert played("spread-honours-taints").succeeds


def test_13_without_spare_capacity_one_pod_can_wait_for_its_node_but_not_two() -> None:
    assert played("anti-affinity-as-many-as-nodes").succeeds
    assert played("no-room-budget").stuck_node_name == "n1"
    assert played("anti-affinity-as-many-as-nodes-surge").succeeds
    assert codes("anti-affinity-as-many-as-nodes-surge", "unschedulable") == 0


def test_14_local_volumes_are_lost_if_nodes_get_new_names() -> None:
    assert readiness("local-volumes-in-place", "StatefulSet default/db")[2] == 3
    lost = "local-volumes-new-names-no-budget"
    assert played(lost).succeeds
    assert readiness(lost, "StatefulSet default/db") == (2, 0, 0)
    assert sum(not live.node for live in played(lost).world.store.pods.values()) == 1


def test_15_high_priority_pods_preempt_others_despite_their_budget() -> None:
    assert played("priority-preempts").succeeds
    assert codes("priority-preempts", "preempts") == 1
    assert readiness("priority-preempts", "Deployment default/batch") == (1, 0, 0)


def test_16_a_pod_that_tolerates_every_taint_comes_back() -> None:
    run = describe_drain(played("tolerates-everything"))

    assert run.outcome.value == "completes"
    assert [pod.rpartition("-")[0].rpartition("-")[0] for pod in run.came_back] == ["default/odd"]


def test_17_a_just_evicted_pod_is_scheduled_before_a_long_pending_pod() -> None:
    pods = played("waiting-pod-takes-the-room").world.store.pods

    assert not pods["default/hungry"].node
    assert all(pods[f"default/db-{number}"].node for number in (0, 1))
