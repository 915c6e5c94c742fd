"""The deadlock, and the two proposed changes to the scheduler: one test per sentence."""

from typing import Any

import pytest

from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.change import with_replicas, with_requests
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.policies import Hold, Reserve
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import SchedulingPolicy
from tests.replay.simulate.clusters import (
    cluster,
    deployment,
    node,
    places,
    pod,
    rolled,
    stateful_set,
    workload,
)

HOLD, RESERVE = Hold(), Reserve()
TWO = (node("n1"), node("n2"))
FULL = (*TWO, *stateful_set("web", "3", "n1", "n2"))
HUNGRY = pod("hungry", "3")
HOST = "kubernetes.io/hostname"


def _codes(snapshot: Snapshot, policy: SchedulingPolicy | None = None) -> list[tuple[str, str]]:
    rollout = rolled(snapshot, policy=policy) if policy else rolled(snapshot)
    return [(m.code, m.pod.key.removeprefix("default/")) for m in rollout.events]


def _reserved(rollout: SimulatedRollout) -> list[str]:
    return [name for name in rollout.world.cluster.waiting if name.endswith("(reserved)")]


# The deadlock


def test_rollout_on_full_nodes_completes_without_pending_pods() -> None:
    assert rolled(cluster(*FULL)).complete


def test_replacement_stays_pending_once_another_pod_has_taken_its_capacity() -> None:
    rollout = rolled(cluster(*FULL, HUNGRY))

    assert not rollout.complete
    assert places(rollout) == {"hungry": "n2", "web-0": "n1", "web-1": ""}


def test_capacity_is_free_when_the_containers_stop_not_when_the_pod_is_removed() -> None:
    codes = _codes(cluster(*FULL, HUNGRY))
    stopped = codes.index(("stopped", "web-1"))

    assert codes.index(("bound", "hungry")) < codes.index(("gone", "web-1"))
    assert codes[stopped + 1 : stopped + 3] == [("woken", "web-1"), ("bound", "hungry")]


def test_pending_pod_is_bound_before_the_replacement_is_created() -> None:
    codes = _codes(cluster(*FULL, HUNGRY))

    assert codes.index(("bound", "hungry")) < codes.index(("created", "web-1"))


def test_pods_that_the_freed_capacity_cannot_help_are_not_retried() -> None:
    astray = pod("astray", "3", nodeSelector={"disk": "ssd"})

    assert ("woken", "web-1") not in _codes(cluster(*FULL, astray))
    assert rolled(cluster(*FULL, astray)).complete


def test_with_ordered_ready_the_rest_of_the_rollout_waits() -> None:
    run = describe(rolled(cluster(*FULL, HUNGRY)))

    assert [wait.message for wait in run.waits] == [
        "web-1 waits for room held by hungry",
        "web-0 waits for web-1 to be Ready",
        "a rollback waits for web-1 too (OrderedReady)",
    ]


def test_rollback_does_not_resolve_the_deadlock() -> None:
    snapshot = cluster(*FULL, HUNGRY)
    old = workload(snapshot, "web")

    rollout = rolled(snapshot, with_restart(old), old)

    assert places(rollout)["web-1"] == ""


def test_priority_does_not_help_before_the_new_pod_exists() -> None:
    snapshot = cluster(*FULL[:2], stateful_set("web", "3", "n1", "n2", priority=1000), HUNGRY)

    assert ("bound", "hungry") in _codes(snapshot)


def test_a_higher_priority_helps_once_the_new_pod_exists() -> None:
    snapshot = cluster(
        *FULL[:2],
        stateful_set("web", "3", "n1", "n2", priority=1000, priorityClassName="high"),
        HUNGRY,
        {
            "apiVersion": "scheduling.k8s.io/v1",
            "kind": "PriorityClass",
            "metadata": {"name": "high", "uid": "high"},
            "value": 1000,
        },
    )
    run = describe(rolled(snapshot))

    assert run.outcome is ChangeOutcome.COMPLETES
    assert run.evicted == ("default/hungry",)


def test_hold_and_reserve_do_not_apply_to_deployments() -> None:
    workload_spec = {
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    }
    snapshot = cluster(
        node("n1"),
        node("n2"),
        deployment("web", "3", "n1", "n2", workload_spec=workload_spec),
        HUNGRY,
    )

    ends = [places(rolled(snapshot, policy=p))["hungry"] != "" for p in (HOLD, RESERVE)]

    assert ends == [True, True]


# Proposal 1: hold


def test_hold_does_not_move_the_unschedulable_pods_for_an_upgrade() -> None:
    codes = _codes(cluster(*FULL, HUNGRY), HOLD)

    assert ("not-woken", "web-1") in codes
    assert ("woken", "web-1") not in codes
    assert rolled(cluster(*FULL, HUNGRY), policy=HOLD).complete


def test_hold_requeues_unschedulable_pods_for_any_other_deletion() -> None:
    snapshot = cluster(*FULL, HUNGRY)
    smaller = with_replicas(workload(snapshot, "web"), 1)

    rollout = rolled(snapshot, smaller, policy=HOLD)

    assert places(rollout) == {"hungry": "n2", "web-0": "n1"}


def test_under_hold_a_pod_of_an_upgrade_sorts_before_any_other() -> None:
    vip = pod("vip", "3", priority=5000, preemptionPolicy="Never")
    arriving = _arriving("late", "3", priority=5000)
    snapshot = cluster(*FULL, vip)

    rollout = rolled(snapshot, policy=HOLD, extra_pods_by_trigger={"default/web-1": arriving})

    assert places(rollout)["late"] == "n2"


def test_under_hold_a_pod_that_arrives_in_between_still_takes_the_capacity() -> None:
    arrivals = {"default/web-1": _arriving("late", "3")}

    rollout = rolled(cluster(*FULL), policy=HOLD, extra_pods_by_trigger=arrivals)

    assert places(rollout) == {"late": "n2", "web-0": "n1", "web-1": ""}


def test_under_hold_a_pod_in_the_active_queue_still_takes_the_capacity() -> None:
    # Two pods of another set end first. The end of "a" wakes the waiting pod, which finds too
    # little and backs off for two seconds; the end of "b" wakes it again. It becomes active
    # between the end of web-1 and its successor.
    ends = {"a": 10, "b": 11, "web": 11}
    parts = [
        stateful_set(name, "500m", "n2", terminationGracePeriodSeconds=ends[name]) for name in "ab"
    ]
    web = stateful_set("web", "3", "n1", "n2", terminationGracePeriodSeconds=ends["web"])
    snapshot = cluster(*TWO, *parts, web, pod("hungry", "3500m"))
    smaller = tuple(with_replicas(workload(snapshot, name), 0) for name in "ab")

    rollout = rolled(
        snapshot,
        policy=HOLD,
        gates={"SchedulerPopFromBackoffQ": False},
        timing=Timing(removal_seconds=2),
        other_workloads=smaller,
    )
    codes = [(m.code, m.pod.key.removeprefix("default/")) for m in rollout.events]

    assert ("not-woken", "web-1") in codes
    assert places(rollout) == {"hungry": "n2", "web-0": "n1", "web-1": ""}


@pytest.mark.parametrize(
    ("policy", "end"),
    [
        (HOLD, {"db-0": "n1", "web-0": ""}),
        (RESERVE, {"db-0": "n2", "web-0": "n1"}),
    ],
)
def test_under_hold_two_sets_upgraded_together_may_swap_places(
    policy: SchedulingPolicy, end: dict[str, str]
) -> None:
    # Both are gone at once. The small one finds more of the large node free, and splits its room.
    snapshot = cluster(
        node("n1", "4"),
        node("n2", "3"),
        stateful_set("db", "3", "n2"),
        stateful_set("web", "4", "n1"),
    )
    also = (with_restart(workload(snapshot, "db")),)

    assert places(rolled(snapshot, policy=policy, other_workloads=also)) == end


# Proposal 2: reserve


def test_reserve_keeps_the_capacity_and_the_rollout_completes() -> None:
    rollout = rolled(cluster(*FULL, HUNGRY), policy=RESERVE)

    assert rollout.complete
    assert places(rollout) == {"hungry": "", "web-0": "n1", "web-1": "n2"}


def test_reservation_keeps_the_requests_of_the_old_pod() -> None:
    codes = _codes(cluster(*FULL, HUNGRY), RESERVE)

    assert ("woken", "web-1") in codes
    assert ("bound", "hungry") not in codes


def test_reservation_keeps_the_host_ports_of_the_old_pod() -> None:
    port: dict[str, Any] = {"containers": [_with_port("1")]}
    parts = (node("n1"), stateful_set("web", "1", "n1", **port), pod("thief", "1", **port))

    assert places(rolled(cluster(*parts)))["thief"] == "n1"
    assert places(rolled(cluster(*parts), policy=RESERVE)) == {"thief": "", "web-0": "n1"}


def test_reservation_keeps_the_affinity_of_the_old_pod() -> None:
    apart: dict[str, Any] = {
        "affinity": {
            "podAntiAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution": [
                    {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": HOST}
                ]
            }
        }
    }
    # The competitor keeps away from the set; it is woken for the room it lacks on the other node.
    parts = (
        node("n1"),
        node("n2"),
        stateful_set("web", "1", "n1"),
        pod("full", "4", on="n2"),
        pod("thief", "1", **apart),
    )

    assert places(rolled(cluster(*parts)))["thief"] == "n1"
    assert places(rolled(cluster(*parts), policy=RESERVE))["thief"] == ""


def test_reservation_counts_only_against_pods_of_at_most_the_old_priority() -> None:
    vip = pod("vip", "3", priority=10, preemptionPolicy="Never")

    rollout = rolled(cluster(*FULL, vip), policy=RESERVE)

    assert places(rollout) == {"vip": "n2", "web-0": "n1", "web-1": ""}


def test_reservation_does_not_block_the_replacement() -> None:
    assert rolled(cluster(*FULL), policy=RESERVE).complete


def test_replacement_may_choose_a_better_node_than_the_reserved_one() -> None:
    snapshot = cluster(node("n1"), node("n2", "64"), stateful_set("web", "3", "n1"))

    rollout = rolled(snapshot, policy=RESERVE)

    assert places(rollout) == {"web-0": "n2"}
    assert _reserved(rollout) == []


def test_reservation_ends_when_the_replacement_is_assumed() -> None:
    rollout = rolled(cluster(*FULL, HUNGRY), policy=RESERVE)

    assert _reserved(rollout) == []
    assert rollout.world.cluster.nominated_pods == {}


def test_reservation_stays_if_the_set_is_scaled_down_meanwhile() -> None:
    snapshot = cluster(*FULL, HUNGRY)
    # Updated and smaller at once: web-1 is of the old revision when it goes, and never comes back.
    smaller = with_replicas(with_restart(workload(snapshot, "web")), 1)

    rollout = rolled(snapshot, smaller, policy=RESERVE)

    assert _reserved(rollout) == ["default/web-1 (reserved)"]
    assert places(rollout) == {"hungry": "", "web-0": "n1"}


def test_reservation_has_the_old_request_so_a_bigger_replacement_may_not_fit() -> None:
    snapshot = cluster(
        *FULL, pod("small", "500m"), pod("fill1", "1", on="n1"), pod("fill2", "500m", on="n2")
    )
    bigger = with_requests(workload(snapshot, "web"), "c", {"cpu": "3500m"})

    rollout = rolled(snapshot, bigger, policy=RESERVE)

    assert places(rollout)["web-1"] == ""


# How the scheduler knows


def test_deletion_reserves_nothing_if_the_pod_has_the_update_revision() -> None:
    snapshot = cluster(*FULL, HUNGRY)
    smaller = with_replicas(workload(snapshot, "web"), 1)

    assert _reserved(rolled(snapshot, smaller, policy=RESERVE)) == []


# What an operator can do


@pytest.mark.parametrize("partition", [0, 1])
def test_with_a_partition_at_most_the_pods_above_it_are_at_risk(partition: int) -> None:
    workload_spec = {
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": partition}}
    }
    snapshot = cluster(
        node("n1"), node("n2"), stateful_set("web", "3", "n1", "n2", workload_spec=workload_spec)
    )

    run = describe(rolled(snapshot))

    assert (run.outcome, run.updated) == (
        (ChangeOutcome.COMPLETES, 2) if partition == 0 else (ChangeOutcome.HELD, 1)
    )


def test_cordon_also_keeps_the_replacement_off_the_node() -> None:
    cordoned = node("n2")
    cordoned["spec"] = {
        "unschedulable": True,
        "taints": [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}],
    }
    snapshot = cluster(node("n1"), cordoned, stateful_set("web", "3", "n1", "n2"), HUNGRY)

    assert places(rolled(snapshot)) == {"hungry": "", "web-0": "n1", "web-1": ""}


def test_rollout_completes_if_the_replacement_tolerates_the_cordon() -> None:
    cordoned = node("n2")
    taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    cordoned["spec"] = {"unschedulable": True, "taints": [taint]}
    tolerant: dict[str, Any] = {"tolerations": [{"key": taint["key"], "operator": "Exists"}]}
    snapshot = cluster(
        node("n1"), cordoned, stateful_set("web", "3", "n2", **tolerant), pod("f", "4", on="n1")
    )

    assert rolled(snapshot).complete


def test_gated_pods_do_not_take_the_freed_capacity() -> None:
    gated = pod("gated", "3", schedulingGates=[{"name": "example.com/wait"}])

    assert rolled(cluster(*FULL, gated)).complete


def test_a_priority_without_preemption_does_not_help() -> None:
    never: dict[str, Any] = {"priority": 1000, "preemptionPolicy": "Never"}
    snapshot = cluster(*FULL[:2], stateful_set("web", "3", "n1", "n2", **never), HUNGRY)

    assert not rolled(snapshot).complete


def _with_port(cpu: str) -> dict[str, object]:
    return {
        "name": "c",
        "image": "app:1",
        "resources": {"requests": {"cpu": cpu}},
        "ports": [{"containerPort": 80, "hostPort": 8080}],
    }


def _arriving(name: str, cpu: str, **more: Any) -> Pod:
    found = cluster(pod(name, cpu, **more)).all(Pod)
    arriving = next(iter(found.values()))
    return replace(arriving, metadata=replace(arriving.metadata, uid=""))
