"""OpenKruise's CloneSet: upstream's figures, updates in place, claims and lifecycle hooks.

Five cases of upstream need a feature gate that is off by default, and that no snapshot shows. For
them, the tests expect the answer to state that assumption:

* CloneSetPartitionRollback: steps 1 and 2 of the rollback to partition 4 in
  TestCalculateDiffsWithExpectation, and the rollback to partition 7 in TestCalculateUpdateCount.
* PreparingUpdateAsUpdate: the two cases of TestCalculateDiffsWithExpectation that scale up beside a
  pod in PreparingUpdate.
"""

import re

import pytest

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.change import with_image, with_replicas, with_requests
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.kruise import REPLACES_EARLY_LABEL
from kschedx.replay.simulate.controllers.cloneset import CountedPod, count_updates, plan_sync
from tests.lines import story_lines, warning_lines
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    drained,
    node,
    options,
    places,
    pod,
    rolled,
    workload,
)
from tests.replay.simulate.custom_workloads import (
    advanced_set,
    clone_set,
    hooked,
    steps_of,
    with_claims,
)
from tests.replay.simulate.operators import after_redaction, deleted, upgrade

NODES = [node("n1"), node("n2")]
EARLY = {"early": True}


def sized(
    replicas, partition=None, unavailable=None, surge=None, *, pace=None, paused=False, early=False
):
    workload_spec = {"replicas": replicas, "scaleStrategy": {"maxUnavailable": pace}}
    limits = {"partition": partition, "maxUnavailable": unavailable, "maxSurge": surge}
    (item,) = clone_set("1", workload_spec=workload_spec, paused=paused, **limits)
    item["metadata"]["labels"] = {REPLACES_EARLY_LABEL: str(early).lower()}
    return workload(cluster(item), "web")


def counted(pods):
    """O and N are available old and new pods, o and n unavailable ones.

    x marks a pod for deletion, and d says that it is in the state PreparingDelete.
    """
    found = re.findall("([oOnN])([xd]?)", pods)
    return [CountedPod(c in "nN", c.isupper(), mark == "x", mark == "d") for c, mark in found]


# The figures of TestCalculateDiffsWithExpectation. Equal cases have one row.
# Each row has (replicas, partition, maxUnavailable, maxSurge), other settings, pods and the plan.
PLANS = [
    ((0, 0, 1, 0), {}, "", {}),
    ((5, 0, 1, 0), {}, "", {"missing": 5, "create": 5}),
    ((5, 0, 1, 0), {}, "NNNNN", {}),
    ((5, 0, 1, 0), {}, "NxNNNN", {"delete_ready": 1}),
    ((5, 0, 1, 0), {}, "NNNN", {"missing": 1, "create": 1}),
    ((5, 0, 1, 0), {}, "NxNxNNN", {"delete_ready": 1}),
    ((5, 0, 1, 0), {}, "NxNNN", {"missing": 1, "create": 1}),
    ((5, 0, 1, 0), {}, "NxNNNn", {}),
    ((4, 0, 1, 0), {}, "nxnxNNN", {"delete_ready": 2}),
    ((4, 0, 1, 0), {}, "NNN", {"missing": 1, "create": 1}),
    ((4, 0, 1, 0), {}, "NNNN", {}),
    ((5, 3, 1, 0), {}, "OOOOO", {"update": 2, "max_unavailable": 1}),
    ((5, 3, 1, 0), {}, "NOOOO", {"update": 1, "max_unavailable": 1}),
    ((5, 3, 1, 0), {}, "NNOOO", {}),
    ((5, 4, 2, 0), {}, "NOOOO", {}),
    ((5, 0, 0, 1), {}, "NxNNNN", {"missing": 1, "create": 1}),
    ((5, 0, 0, 1), {}, "NxNNNNn", {}),
    ((5, 0, 0, 1), {}, "NxNNNNN", {"delete_ready": 1}),
    ((5, 0, 0, 1), {}, "NNNNN", {}),
    ((5, 3, 1, 1), {}, "OOOOO", {"missing": 1, "update": 2, "max_unavailable": 1, "create": 1}),
    ((5, 3, 1, 1), {}, "OOOOOn", {"update": 1, "max_unavailable": 2}),
    ((5, 3, 1, 1), {}, "OOOOnn", {"surplus": 1, "surplus_old": 1}),
    ((5, 3, 1, 1), {}, "OOOONn", {"surplus": 1, "surplus_old": 1, "delete_ready": 1}),
    ((5, 3, 1, 1), {}, "OOOOOxn", {"delete_ready": 1, "update": 1, "max_unavailable": 2}),
    ((5, 3, 1, 1), {}, "OOOOn", {"missing": 1, "update": 1, "max_unavailable": 1, "create": 1}),
    ((5, 3, 1, 1), {}, "OOONN", {}),
    ((5, "99%", 3, 2), {}, "OOOOO", {"missing": 1, "update": 1, "max_unavailable": 3, "create": 1}),
    ((5, "99%", 3, 2), {}, "OOOOOn", {"surplus": 1, "surplus_old": 1, "delete_ready": 3}),
    ((5, "99%", 3, 2), {}, "OOOOn", {}),
    (
        (5, "99%", "40%", "30%"),
        {},
        "OOOOO",
        {"missing": 1, "update": 1, "max_unavailable": 2, "create": 1},
    ),
    ((5, "99%", "40%", "30%"), {}, "OOOOOn", {"surplus": 1, "surplus_old": 1, "delete_ready": 2}),
    ((5, "99%", "40%", "30%"), {}, "OOOOn", {}),
    (
        (5, "99%", "30%", "30%"),
        {},
        "OOOOO",
        {"missing": 1, "update": 1, "max_unavailable": 1, "create": 1},
    ),
    ((5, "99%", "30%", "30%"), {}, "OOOOOn", {"surplus": 1, "surplus_old": 1, "delete_ready": 1}),
    ((5, "99%", "30%", "30%"), {}, "OOOOn", {}),
    ((5, 3, 1, 0), {}, "NNNNN", {}),
    ((5, 3, 1, 0), {}, "OONNN", {}),
    ((5, 1, 1, 0), {}, "OOONN", {"update": 2, "max_unavailable": 1}),
    ((5, 1, 2, 0), {}, "OONN", {"missing": 1, "update": 1, "max_unavailable": 1, "create": 1}),
    (
        (5, 1, 1, 0),
        {},
        "OOONNN",
        {"surplus": 1, "surplus_old": 2, "delete_ready": 2, "update": 1, "max_unavailable": 2},
    ),
    ((5, 4, 1, 0), {}, "ONNNN", {}),
    ((5, 0, 1, 0), {"pace": 2}, "", {"missing": 5, "create": 2}),
    ((6, 0, 1, 0), {"pace": 2}, "NNn", {"missing": 3, "create": 1}),
    ((6, 0, 1, 0), {"pace": 2}, "Nnn", {"missing": 3}),
    ((3, 0, 1, 0), {}, "NNNx", {"delete_ready": 1}),
    ((3, 0, 1, 0), {}, "NN", {"missing": 1, "create": 1}),
    ((3, 0, 1, 0), {}, "NNn", {}),
    ((3, 0, 1, 0), {}, "NNnd", {}),
    ((3, 0, 1, 0), EARLY, "NNNx", {"delete_ready": 1}),
    ((3, 0, 1, 0), EARLY, "NNnd", {"missing": 1, "create": 1}),
    ((3, 0, 1, 0), EARLY, "NNndn", {}),
    ((3, 0, 1, 0), EARLY, "NNNn", {"surplus": 1, "delete_ready": 1}),
    ((3, 0, 1, 0), EARLY, "NNN", {}),
    ((2, 0, 1, 0), EARLY, "NNNx", {"delete_ready": 2}),
    ((2, 0, 1, 0), EARLY, "NNnd", {}),
    ((3, 0, 1, 0), EARLY, "NNn", {}),
    (
        (5, 0, 0, 3),
        {"paused": True},
        "OOO",
        {"missing": 2, "create": 2, "update": 3, "max_unavailable": -2},
    ),
    (
        (3, 0, 0, 3),
        {"paused": True},
        "OOOOO",
        {"surplus": 2, "surplus_old": 5, "delete_ready": 2, "update": 3, "max_unavailable": 2},
    ),
    (
        (5, 0, 0, 3),
        {"paused": True},
        "OOOOOnnn",
        {"surplus": 3, "surplus_old": 5, "update": 2, "max_unavailable": 3},
    ),
    ((5, 2, 0, 3), {"paused": True}, "OOOOOnnn", {"surplus": 3, "surplus_old": 3}),
]


@pytest.mark.parametrize(("numbers", "settings", "pods", "expected"), PLANS)
def test_plan_has_upstreams_figures(numbers, settings, pods, expected):
    plan = plan_sync(sized(*numbers, **settings), counted(pods))

    # Upstream fills in a limit only where it is used.
    used = {
        "missing": plan.missing,
        "create": plan.create,
        "missing_old": plan.missing and plan.missing_old,
        "surplus": plan.surplus,
        "surplus_old": plan.surplus and plan.surplus_old,
        "delete_ready": (plan.surplus or "x" in pods) and plan.delete_ready,
        "update": plan.update,
        "max_unavailable": plan.update and plan.max_unavailable,
    }
    assert {name: number for name, number in used.items() if number} == expected


# The figures of TestCalculateUpdateCount.
UPDATES = [
    ((3,), "OOO", 1),
    ((3,), "OoO", 0),
    ((3,), "oOO", 1),
    ((10,), "oOOOOOOOoN", 1),
    ((3, 2, 3), "oON", 0),
    ((8, 2, "50%"), "oOoOOOOn", 3),
    ((5, 0, 2), "ooooo", 2),
    ((5, 0, 2), "ooonn", 0),
    ((5, 0, 2), "oooNn", 1),
    ((5, 0, 2, 1), "ooooon", 2),
    ((5, 0, 2, 1), "ooooNn", 2),
    ((5, 0, 2, 1), "ooonNn", 1),
    ((5, 0, 2, 1), "ooonnn", 0),
    ((4, 0, 0, 2), "OONNN", 1),
    ((4, 0, 0, 2), "OOOONN", 2),
]


@pytest.mark.parametrize(("numbers", "pods", "expected"), UPDATES)
def test_number_of_updates_has_upstreams_figures(numbers, pods, expected):
    assert count_updates(plan_sync(sized(*numbers), counted(pods)), counted(pods)) == expected


@pytest.mark.parametrize(
    ("numbers", "expected"),
    [
        ((3,), (0, 1, 0)),
        ((3, None, None, 1), (1, 0, 0)),
        ((10, "25%", "25%", "25%"), (3, 2, 3)),
        ((10, "99%", "25%"), (0, 3, 9)),
        ((10, "100%"), (0, 2, 10)),
        ((1, "50%"), (0, 1, 1)),
    ],
)
def test_percentages_are_rounded_as_upstream_does(numbers, expected):
    item = sized(*numbers)

    assert (
        item.rollout_limits.max_surge,
        item.rollout_limits.max_unavailable,
        item.partition,
    ) == expected


def test_surge_pod_is_ready_before_an_old_pod_goes():
    rollout = rolled(cluster(NODES, clone_set("1", "n1", "n2", maxSurge=1, maxUnavailable=0)))

    assert rollout.complete
    assert [step.split()[0] for step in steps_of(rollout)] == [
        *("created", "ready", "deleted"),
        *("created", "ready", "deleted"),
    ]


@pytest.mark.parametrize(
    ("key", "left"), [("", ["n1", "n2", "n3", "n4"]), ("zone", ["n1", "n1", "n3", "n4"])]
)
def test_scale_in_takes_each_pod_from_the_fullest_node_or_zone(key, left):
    zones = {"n1": "a", "n2": "b", "n3": "b", "n4": "b"}
    nodes = [node(name, labels={"zone": zone}) for name, zone in zones.items()]
    item, *pods = clone_set("1", "n1", "n1", "n1", "n2", "n2", "n3", "n4")
    rule = {"maxSkew": 9, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway"}
    item["spec"]["template"]["spec"]["topologySpreadConstraints"] = [rule] if key else []
    snapshot = cluster(*nodes, item, pods)

    rollout = rolled(snapshot, with_replicas(workload(snapshot, "web"), 4))

    assert sorted(places(rollout).values()) == left


def test_pending_pod_that_a_scale_in_deletes_is_not_the_first_thing_to_solve():
    item, *pods = clone_set("1", "n1", "n2", "")
    for each in pods[:2]:
        each["status"]["conditions"] = [{"type": "Ready", "status": "False"}]

    report = upgrade(cluster(NODES, item, pods), "cloneset/web", replicas=2)

    assert report.outcome.is_problem
    assert not report.already_pending_pod


def test_pod_without_a_node_is_replaced_first():
    held = cluster(NODES, clone_set("3", "n1", "", "n2"))
    rollout = rolled(held, with_requests(workload(held, "web"), "", {"cpu": "1"}))

    assert (steps_of(rollout)[0], rollout.complete) == ("deleted web-x1k7q", True)


@pytest.mark.parametrize(
    ("strategy", "old", "reason"),
    [
        ({"partition": 2}, 2, "its update strategy has partition 2"),
        ({"partition": "10%"}, 1, "its update strategy has partition 10%"),
        ({"paused": True, "maxSurge": 1}, 3, "the CloneSet is paused"),
    ],
)
def test_partition_and_pause_hold_old_pods(strategy, old, reason):
    rollout = rolled(cluster(NODES, clone_set("1", "n1", "n1", "n2", **strategy)))

    assert (len(rollout.pods), len(rollout.old_pods), rollout.hold_reason) == (3, old, reason)


def test_update_in_place_keeps_names_and_nodes_while_a_pod_waits_for_room():
    held = cluster(NODES, clone_set("3", "n1", "n2", type="InPlaceIfPossible"), pod("report", "3"))
    rollout = rolled(held, with_image(workload(held, "web"), "", "app:2"))

    assert rollout.complete
    assert places(rollout) == {"report": "", "web-x0k7q": "n1", "web-x1k7q": "n2"}
    assert {live.pod.spec.containers[0].image for live in rollout.pods} == {"app:2"}


def test_update_in_place_with_a_surge_needs_room():
    strategy = {"type": "InPlaceIfPossible", "maxSurge": 1, "maxUnavailable": 0}
    rollout = rolled(cluster(NODES, clone_set("3", "n1", "n2", **strategy)))

    assert (rollout.updated_available_count, [live.node for live in rollout.unavailable_pods]) == (
        0,
        [""],
    )


def test_new_requests_recreate_the_pods_although_updates_in_place_are_allowed():
    held = cluster(NODES, clone_set("3", "n1", "n2", type="InPlaceIfPossible"))
    rollout = rolled(held, with_requests(workload(held, "web"), "", {"cpu": "2"}))

    assert rollout.complete
    assert not {"web-x0k7q", "web-x1k7q"} & places(rollout).keys()


THREE = ("1", "n1", "n1", "n2")
IN_PLACE = "InPlaceIfPossible"


@pytest.mark.parametrize(
    ("objects", "hook", "state", "updated"),
    [
        (clone_set(*THREE), "preDelete", "PreparingDelete", 0),
        (clone_set(*THREE, maxUnavailable=2), "preDelete", "PreparingDelete", 2),
        (clone_set(*THREE, type=IN_PLACE), "inPlaceUpdate", "PreparingUpdate", 0),
        (advanced_set(*THREE), "preDelete", "PreparingDelete", 0),
        (advanced_set(*THREE, podUpdatePolicy=IN_PLACE), "inPlaceUpdate", "PreparingUpdate", 0),
    ],
)
def test_pod_that_waits_for_a_hook_holds_the_rollout(objects, hook, state, updated):
    report = upgrade(cluster(NODES, hooked(objects, hook, state, 2)), "web")

    assert (report.outcome, report.worst.updated) == ("held", updated)
    assert report.cause == f"{objects[3]['metadata']['name']} waits for its {hook} hook"
    assert story_lines(report)[0].endswith(f"once the {hook} hook has passed.")
    assert f"the controller that handles the {hook} hook" in report.fixes[0].sentences[0]


@pytest.mark.parametrize(
    ("hook", "state", "waiting"),
    [
        ("preDelete", "", ""),
        ("preNormal", "PreparingDelete", ""),
        ("preNormal", "PreparingNormal", ", although web-x0k7q is waiting for preNormal"),
    ],
)
def test_hooks_that_hold_no_pod_now_are_assumed_to_pass(hook, state, waiting):
    objects = hooked(clone_set(*THREE, maxUnavailable=2), hook, state)
    report = upgrade(cluster(NODES, objects), "web")

    assert report.outcome == "completes"
    assert any(
        row.label == "Unsure" and row.text.endswith(f"hooks pass at once{waiting}")
        for row in report.rows
    )


def test_waiting_hook_does_not_hide_a_deadlock():
    held = cluster(NODES, hooked(clone_set(*THREE), "preDelete", "PreparingDelete"))
    report = upgrade(held, "web", requests=[("", {"cpu": "5"})])

    assert (report.outcome, deleted(report.worst)) == ("stuck", ["web-x0k7q"])
    assert any("although web-x0k7q is waiting for preDelete" in w for w in warning_lines(report))


@pytest.mark.parametrize(("early", "updated"), [("true", 3), ("false", 2)])
def test_label_replaces_a_pod_that_still_waits_also_after_redaction(early, updated, tmp_path):
    objects = hooked(clone_set(*THREE, maxUnavailable=2), "preDelete", "PreparingDelete")
    objects[0]["metadata"]["labels"] = {REPLACES_EARLY_LABEL: early}
    report = after_redaction([*NODES, *objects], tmp_path, "simulate-upgrade", "--all")

    assert report["outcome"] == "held"
    assert upgrade(cluster(NODES, objects), "web").worst.updated == updated


def under_way(objects, new):
    """Give the first `new` pods the revision that is being rolled out."""
    objects[0]["status"]["updateRevision"] = "web-new"
    for each in objects[1 : new + 1]:
        each["metadata"]["labels"]["controller-revision-hash"] = "web-new"
    return objects


@pytest.mark.parametrize(("replicas", "partition", "new"), [(5, 4, 4), (5, 4, 2), (8, 7, 5)])
def test_partition_above_the_old_pods_states_the_gate_for_rollbacks(replicas, partition, new):
    objects = clone_set("100m", *["n1"] * replicas, partition=partition, maxUnavailable=2)
    held = cluster(NODES, under_way(objects, new))
    report = simulate_upgrade(held, [workload(held, "web")], choice(), options())

    assert (report.outcome, deleted(report.worst)) == ("held", [])
    assert any("(CloneSetPartitionRollback is off)" in each for each in warning_lines(report))


@pytest.mark.parametrize("partition", ["90%", 2])
def test_pod_in_preparing_update_states_the_gate_that_would_count_it_as_new(partition):
    objects = clone_set(*THREE, workload_spec={"replicas": 4}, type=IN_PLACE, partition=partition)
    report = upgrade(cluster(NODES, hooked(objects, "inPlaceUpdate", "PreparingUpdate")), "web")

    assert any("(PreparingUpdateAsUpdate is off)" in each for each in warning_lines(report))


def claims(world):
    return sorted(claim.name for claim in world.snapshot.all(PersistentVolumeClaim).values())


def test_recreated_pod_loses_its_claim():
    rollout = rolled(cluster(NODES, with_claims(clone_set("1", "n1"))))

    (live,) = rollout.pods
    assert rollout.complete
    assert claims(rollout.world) == [f"data-{live.pod.name}"] != ["data-web-x0k7q"]
    assert "empty volumes" in rollout.controller.warning


@pytest.mark.parametrize(("disabled", "reused"), [(False, True), (True, False)])
def test_evicted_pod_returns_with_its_name_and_claim_unless_reuse_is_off(disabled, reused):
    workload_spec = {"scaleStrategy": {"disablePVCReuse": disabled}}
    world = drained(
        cluster(NODES, with_claims(clone_set("1", "n1", workload_spec=workload_spec))), "n1"
    ).world

    (live,) = world.store.pods.values()
    assert (live.node, live.ready, live.pod.name == "web-x0k7q") == ("n2", True, reused)
    assert live.pod.spec.volumes[0].persistent_volume_claim.claim_name == f"data-{live.pod.name}"


def test_v1beta1_is_read_as_v1alpha1():
    rolling = {"podUpdatePolicy": "InPlaceOnly", "maxUnavailable": 2, "partition": 1}
    item, *pods = clone_set("1", "n1", "n1", "n2", type="RollingUpdate", rollingUpdate=rolling)
    read = workload(cluster({**item, "apiVersion": "apps.kruise.io/v1beta1"}, pods), "web")

    assert (read.strategy_summary, read.partition) == ("InPlaceOnly, surge 0, unavailable 2", 1)
    assert read.spec.scale_strategy.disable_pvc_reuse
