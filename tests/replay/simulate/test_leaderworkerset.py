"""LeaderWorkerSet: groups, their limits, the start of workers, and the restart of a group."""

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.changes.scenarios.rollout.change import rollables, with_requests
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.leaderworkerset import EXCLUSIVE_TOPOLOGY
from kschedx.model.api.workloads.strategy import RolloutLimits
from kschedx.replay.simulate.controllers.leaderworkerset import wanted_groups
from tests.replay.simulate.clusters import (
    budget,
    choice,
    cluster,
    drained,
    node,
    places,
    rolled,
    workload,
)
from tests.replay.simulate.custom_workloads import leader_worker_set, steps_of

GROUPS = ("n1", "n2"), ("n3", "n4")


def nodes(count):
    return [node(f"n{n}", labels={"rack": f"r{(n + 1) // 2}"}) for n in range(1, count + 1)]


# The figures of TestCalculateRollingUpdateReplicas.
@pytest.mark.parametrize(
    ("replicas", "surge", "unavailable", "unfinished", "expected"),
    [
        (1, 1, 0, 1, 2),
        (4, 2, 1, 2, 5),
        (2, 2, 1, 2, 3),
        (1, 1, 0, 0, 1),
        (1, 1, 1, 1, 1),
        (3, 0, 0, 1, 3),
    ],
)
def test_number_of_groups_has_upstreams_figures(replicas, surge, unavailable, unfinished, expected):
    assert wanted_groups(replicas, RolloutLimits(surge, unavailable), unfinished) == expected


def test_groups_are_replaced_one_after_another_from_the_highest():
    rollout = rolled(cluster(nodes(4), leader_worker_set("3", *GROUPS)))

    assert rollout.complete
    assert steps_of(rollout, "deleted", "ready") == [
        *("deleted web-1", "deleted web-1-1", "ready web-1", "ready web-1-1"),
        *("deleted web-0", "deleted web-0-1", "ready web-0", "ready web-0-1"),
    ]


@pytest.mark.parametrize(("gate", "at_once"), [(True, 2), (False, 1)])
def test_several_leaders_go_at_once_only_with_the_gate_of_stateful_sets(gate, at_once):
    held = cluster(nodes(4), leader_worker_set("3", *GROUPS, maxUnavailable=2))
    rollout = rolled(held, gates={"MaxUnavailableStatefulSet": gate})

    assert rollout.complete
    assert (
        sum(event.code == "deleted" and event.at_seconds == 0 for event in rollout.events)
        == at_once
    )


def test_surge_group_is_ready_before_an_old_one_goes_and_is_removed_at_the_end():
    held = cluster(nodes(6), leader_worker_set("3", *GROUPS, maxSurge=1, maxUnavailable=0))
    rollout = rolled(held)

    steps = steps_of(rollout, "deleted", "ready")
    assert steps[:3] == ["ready web-2", "ready web-2-1", "deleted web-1"]
    assert (steps[-2:], rollout.complete) == (["deleted web-2", "deleted web-2-1"], True)


def test_group_that_half_fits_keeps_what_it_got():
    held = cluster(nodes(5), leader_worker_set("3", *GROUPS, maxSurge=1, maxUnavailable=0))
    rollout = rolled(held)

    assert (places(rollout)["web-2"], places(rollout)["web-2-1"]) == ("n5", "")
    assert (len(rollout.old_pods), rollout.succeeds) == (4, False)


def test_partition_keeps_the_lower_groups():
    rollout = rolled(cluster(nodes(4), leader_worker_set("3", *GROUPS, partition=1)))

    assert [live.pod.name for live in rollout.old_pods] == ["web-0", "web-0-1"]
    assert rollout.hold_reason == (
        "its update strategy has partition 1, which keeps groups below 1 at the old revision"
    )


@pytest.mark.parametrize(
    ("policy", "has_worker"), [("LeaderCreated", True), ("LeaderReady", False)]
)
def test_startup_policy_decides_whether_a_pending_leader_has_workers(policy, has_worker):
    held = cluster(
        nodes(2), leader_worker_set("3", GROUPS[0], workload_spec={"startupPolicy": policy})
    )
    rollout = rolled(held, with_requests(workload(held, "web"), "", {"cpu": "5"}))

    assert places(rollout) == {"web-0": "", **({"web-0-1": ""} if has_worker else {})}


def test_exclusive_topology_keeps_workers_in_the_domain_of_their_leader():
    item, *rest = leader_worker_set("3", GROUPS[0], maxSurge=1, maxUnavailable=0)
    item["metadata"]["annotations"] = {EXCLUSIVE_TOPOLOGY: "rack"}
    rollout = rolled(cluster(nodes(3), node("n5", labels={"rack": "r3"}), item, rest))

    assert (bool(places(rollout)["web-1"]), places(rollout)["web-1-1"]) == (True, "")


@pytest.mark.parametrize(("policy", "deleted"), [("", ["web-0-1", "web-0"]), ("None", ["web-0-1"])])
def test_eviction_of_a_worker_restarts_its_group_unless_the_policy_is_none(policy, deleted):
    item, *rest = leader_worker_set("3", *GROUPS)
    item["spec"]["leaderWorkerTemplate"]["restartPolicy"] = policy
    world = drained(cluster(nodes(5), item, rest), "n2").world

    assert [event.pod.pod.name for event in world.events if event.code == "deleted"] == deleted
    assert [live.ready for live in world.store.pods.values()] == [True] * 4


def test_budget_expects_leaders_and_workers():
    limit = budget("web", "", maxUnavailable=1)
    limit["spec"]["selector"] = {}
    world = drained(cluster(nodes(5), leader_worker_set("3", *GROUPS), limit), "n2").world

    (stored,) = world.snapshot.all(PodDisruptionBudget).values()
    assert (stored.status.expected_pods, stored.status.desired_healthy) == (4, 3)


def test_its_stateful_sets_are_no_further_workloads():
    found = rollables(cluster(nodes(4), leader_worker_set("3", *GROUPS)))

    assert [(item.kind, item.name) for item in found] == [("LeaderWorkerSet", "web")]


def test_refused_surge_leader_keeps_the_old_leaders():
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "spec": {"hard": {"pods": "4"}}}
    quota["metadata"] = {"name": "q", "namespace": "default"}
    held = cluster(nodes(6), quota, leader_worker_set("3", *GROUPS, maxSurge=1, maxUnavailable=1))
    rollout = rolled(held, gates={"MaxUnavailableStatefulSet": True})

    assert (steps_of(rollout, "deleted"), len(rollout.old_pods)) == ([], 4)


@pytest.mark.parametrize(("count", "is_certain"), [(6, False), (10, True)])
def test_lower_request_is_certain_only_if_surge_groups_cannot_take_the_nodes(count, is_certain):
    objects = leader_worker_set(
        "5",
        *[("", "")] * 3,
        workload_spec={"startupPolicy": "LeaderReady"},
        maxSurge=2,
        maxUnavailable=1,
    )
    leaders = [item for item in objects if item["metadata"]["name"].count("-") < 2]
    question = WhyQuestion("default/web-0", with_fixes=True)

    report = why(cluster(nodes(count), leaders, version="1.34"), question, choice("1.34"))

    fixes = [fix for fix in report.explanations[0].fixes.items if "lower-request" in fix.codes]
    deletion = "kubectl delete pod -n default web-0 --wait=false --ignore-not-found"
    assert [(fix.steps[-1].command, fix.solves_problem) for fix in fixes] == [
        (deletion, is_certain)
    ]
    assert any(row.label == "Unsure" for row in fixes[0].rows) != is_certain
