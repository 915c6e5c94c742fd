"""Deleting a pod may stop others of its group, which fixes must respect."""

import pytest

from kschedx.api.pod import Pod
from kschedx.cluster.restart_groups import stopped_with
from kschedx.fixes.edits.deletions import MovePods
from kschedx.fixes.harm import harm
from tests.builders import replay
from tests.explain.test_foreign_rules_of_custom_kinds import explained, group, said
from tests.simulate.clusters import Raw, cluster, node, pod
from tests.simulate.custom_workloads import leader_worker_set

AFTER_START = "RecreateGroupAfterStart"


def groups(policy: str, last: str = "n1") -> list[Raw]:
    objects = leader_worker_set("1", ("n1", "n1", last), ("n1", "n1", "n1"))
    objects[0]["spec"]["leaderWorkerTemplate"]["restartPolicy"] = policy
    return objects


def stopped(objects: list[Raw], name: str) -> dict[str, bool]:
    found = stopped_with([f"default/{name}"], cluster(objects))
    return {key.removeprefix("default/"): certain for key, certain in found.items()}


@pytest.mark.parametrize(
    ("objects", "deleted", "expected"),
    [
        (groups("None"), "web-0", {"web-0-1": True, "web-0-2": True}),
        (groups("None"), "web-0-1", {}),
        (groups(""), "web-0-1", {"web-0": True, "web-0-2": True}),
        (groups(AFTER_START), "web-0-1", {"web-0": True, "web-0-2": True}),
        (groups(AFTER_START, last=""), "web-0-1", {}),
        (groups("None")[1:], "web-0-1", {"web-0": False, "web-0-2": False}),
    ],
    ids=["leader", "worker", "default policy", "started", "starting", "policy not read"],
)
def test_group_of_a_leader_follows_its_restart_policy(
    objects: list[Raw], deleted: str, expected: dict[str, bool]
) -> None:
    assert stopped(objects, deleted) == expected


def test_head_of_ray_may_stop_its_workers_but_no_worker_stops_the_head() -> None:
    pods = [
        pod(role, "1", on="n1", labels={"ray.io/cluster": "ray", "ray.io/node-type": role})
        for role in ("head", "worker")
    ]

    assert (stopped(pods, "head"), stopped(pods, "worker")) == ({"worker": False}, {})


def test_own_leader_is_not_moved() -> None:
    objects = leader_worker_set("3", ("n1", ""))

    answer = explained(objects, node("n1", labels={"a": "b"}), node("n2"), nodeSelector={"a": "b"})

    assert "move-pods" not in [fix.codes[0] for fix in (*answer.fixes.items, *answer.fixes.avoid)]


def test_move_that_restarts_another_group_does_harm() -> None:
    held = cluster(leader_worker_set("3", ("n1", "n2")), pod("api", "3"), node("n1"), node("n2"))
    move = MovePods("n1", ("default/web-0",), ("n2",))

    assert harm([move], held.all(Pod)["default/api"], replay(held).cluster) == (
        "that also stops default/web-0-1 of the same group"
    )


def test_fix_that_deletes_the_pending_worker_names_its_leader() -> None:
    text = said(explained(group("UpdateInProgress"), nodeSelector={"a": "b"}))

    assert "Deleting the pod also stops web-0 of the same group." in text


def test_leader_of_a_waiting_worker_is_not_called_the_only_pod() -> None:
    text = said(explained(leader_worker_set("2500m", ("n1", ""))))

    assert "web is down while its only Ready pod restarts" in text
