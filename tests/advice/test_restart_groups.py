"""Deleting a pod may stop others of its group, which fixes must respect."""

import json
import re

import pytest

from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.harm import prices_of
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.restart_groups import pods_stopped_with
from kschedx.rows.row import Label
from tests.advice.found import texts
from tests.advice.operated import why
from tests.advice.restart_groups import ANNOTATION, crowded, groups
from tests.builders import replay
from tests.diagnosis.custom_kinds import explained, group, said
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, cluster, node, pod
from tests.replay.simulate.custom_workloads import leader_worker_set

AFTER_START = "RecreateGroupAfterStart"


def stopped(objects: list[Raw], name: str) -> dict[str, bool]:
    found = pods_stopped_with([f"default/{name}"], cluster(objects))
    return {key.removeprefix("default/"): certain for key, certain in found.items()}


@pytest.mark.parametrize(
    ("objects", "deleted", "expected"),
    [
        (groups("None"), "web-0", {"web-0-1": True, "web-0-2": True}),
        (groups("None"), "web-0-1", {}),
        (groups(""), "web-0-1", {"web-0": True, "web-0-2": True}),
        (groups(AFTER_START), "web-0-1", {"web-0": True, "web-0-2": True}),
        (groups(AFTER_START, last=""), "web-0-1", {}),
        (
            [item for item in groups(AFTER_START) if item["metadata"]["name"] != "web-0-2"],
            "web-0-1",
            {"web-0": False},
        ),
        (groups("", annotated=True), "web-0-1", {"web-0": True, "web-0-2": True}),
        (groups("None", annotated=True), "web-0-1", {}),
        (groups("None")[1:], "web-0-1", {"web-0": False, "web-0-2": False}),
    ],
    ids=[
        "leader",
        "worker",
        "default policy",
        "started",
        "starting",
        "incomplete",
        "annotated and started",
        "annotated without restarts",
        "policy not read",
    ],
)
def test_group_of_a_leader_follows_its_restart_policy(
    objects: list[Raw], deleted: str, expected: dict[str, bool]
) -> None:
    assert stopped(objects, deleted) == expected


@pytest.mark.parametrize(
    ("moved", "expected"),
    [
        ("leader", "also stops follower"),  # it owns the workers' StatefulSet
        ("follower", "may also stop leader"),  # the restartPolicy is not read
        ("head", "may also stop worker"),  # not if Ray's GCS is fault tolerant
        ("worker", ""),
        ("host-0", "also stops host-1"),  # KubeRay deletes an incomplete replica
        ("driver", "also stops executor"),  # it owns the executors
        ("executor", ""),
        ("trainer", "may also stop loader"),  # backoffLimit and failurePolicy decide
    ],
)
def test_pod_that_stops_others_is_not_moved_and_its_eviction_names_them(
    tmp_path, moved, expected
) -> None:
    screen = why(tmp_path, crowded(moved), "--all-fixes")

    stops = re.findall(r"(?:may )?also stops? \S+(?= of the same group)", screen)
    assert stops == ([expected] if expected else [])
    assert bool(re.search(rf"[Mm]ove \w+ pod of ReplicaSet {moved}", screen)) != bool(expected)


@pytest.mark.parametrize(
    "saved", [(), ("--plain",), ("--redact",)], ids=["as it is", "saved", "redacted"]
)
@pytest.mark.parametrize(
    ("policy", "annotation", "stops"),
    [
        ("RecreateGroupOnPodRestart", None, True),
        ("RecreateGroupOnPodRestart", "true", False),
        ("", "false", False),  # only its presence counts
    ],
)
def test_annotation_spares_a_group_that_is_starting(
    tmp_path, policy, annotation, stops, saved
) -> None:
    objects = group("UpdateInProgress")
    objects[0]["spec"]["leaderWorkerTemplate"]["restartPolicy"] = policy
    if annotation:
        objects[0]["metadata"]["annotations"] = {ANNOTATION: annotation}
    objects[-1]["spec"]["nodeSelector"] = {"a": "b"}
    path, copy = tmp_path / "cluster.json", tmp_path / "copy.json"
    path.write_text(json.dumps({"kind": "List", "items": [*objects, node("n1")]}))
    if saved:
        assert ask("snapshot", str(copy), "-f", str(path), "--complete", *saved).code == 0
    pods = (item for item in json.loads((copy if saved else path).read_text())["items"])
    name = [item["metadata"]["name"] for item in pods if item["kind"] == "Pod"][-1]

    screen = ask("why", name, "-f", str(copy if saved else path), "--complete").out

    assert f"kubectl delete pod -n default {name}" in screen
    assert ("also stops" in " ".join(screen.replace("#", "").split())) is stops


def test_own_leader_is_not_moved() -> None:
    objects = leader_worker_set("3", ("n1", ""))

    answer = explained(objects, node("n1", labels={"a": "b"}), node("n2"), nodeSelector={"a": "b"})

    assert "move-pods" not in [fix.codes[0] for fix in (*answer.fixes.items, *answer.fixes.avoid)]


def test_move_that_restarts_another_group_has_that_price() -> None:
    held = cluster(leader_worker_set("3", ("n1", "n2")), pod("api", "3"), node("n1"), node("n2"))
    move = DeletePods("n1", ("default/web-0",))

    assert list(prices_of([move], held.all(Pod)["default/api"], replay(held).cluster)) == [
        "also stops default/web-0-1 of the same group"
    ]


def test_fix_that_deletes_the_pending_worker_names_its_leader() -> None:
    answer = explained(group("UpdateInProgress"), nodeSelector={"a": "b"})

    assert "also stops web-0 " in texts(answer.fixes.items[0], Label.HARM)


def test_leader_of_a_waiting_worker_is_not_called_the_only_pod() -> None:
    text = said(explained(leader_worker_set("2500m", ("n1", ""))))

    assert "web is down while its only Ready pod restarts" in text
