"""The usual remedies, their order, and the cases in which they are not offered."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
import pytest

from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.rows.row import Label
from tests.advice.found import fixes_for, progress, texts
from tests.builders import budget, cluster, node, pod

WEB = {"app": "web"}
SPOT = {"key": "cloud.google.com/gke-spot", "value": "true", "effect": "NoSchedule"}


def owned_by(kind: str, name: str) -> dict[str, Any]:
    return {"ownerReferences": [{"kind": kind, "name": name, "uid": name, "controller": True}]}


def codes(*objects: Object) -> list[str]:
    return ["+".join(fix.codes) for fix in fixes_for(*objects).items]


def test_lower_request_comes_before_a_node_that_no_command_adds() -> None:
    full = node("a"), pod("other", requests={"cpu": "2"}, node="a")

    assert codes(*full, pod("wanted", requests={"cpu": "2500m"})) == [
        "lower-request",
        "add-node",
        "raise-priority",
    ]
    assert codes(node("a"), pod("wanted", requests={"cpu": "5"})) == ["lower-request", "add-node"]


def test_toleration_comes_after_a_node_if_the_pod_may_use_another() -> None:
    wanted, spot = pod("wanted", requests={"cpu": "4"}), node("spot", taints=[SPOT])
    full = node("a"), pod("other", requests={"cpu": "4"}, node="a")

    assert codes(*full, spot, wanted)[:2] == ["add-node", "add-toleration"]
    assert codes(spot, wanted) == ["add-toleration"]


def test_request_of_a_vertical_pod_autoscaler_is_capped() -> None:
    raised = {"annotations": {"vpaUpdates": "Pod resources updated by auto: container 0: memory"}}
    host = node("a", allocatable={"memory": "7000Mi"})
    found = fixes_for(host, pod("wanted", requests={"memory": "30Gi"}, metadata=raised))

    assert found.items[0].message == (
        "set maxAllowed memory to 6656Mi for container main in VerticalPodAutoscaler auto"
    )


@pytest.mark.parametrize(
    ("places", "expected"),
    [(("a", "a", ""), 2), (("a", "", ""), 1), (("a", "", "a"), None), (("", "", ""), None)],
)
def test_stateful_set_is_scaled_only_if_no_running_pod_is_deleted(
    places: Sequence[str], expected: int | None
) -> None:
    raw = {
        "metadata": {"name": "db", "namespace": "default", "uid": "db"},
        "spec": {"replicas": 3, "selector": {"matchLabels": WEB}},
    }
    pods = [
        pod(f"db-{number}", node=place, labels=WEB, metadata=owned_by("StatefulSet", "db"))
        for number, place in enumerate(places)
    ]
    view = cluster(node("a"), msgspec.convert(raw, StatefulSet), *pods)
    edit = ReduceReplicas.of(pods[places.index("")], view)

    assert (edit and edit.after) == expected


@pytest.mark.parametrize(
    ("victim", "others", "expected"),
    [
        (
            owned_by("ReplicaSet", "web"),
            [node("b")],
            "evicts the only pod of ReplicaSet web, and it comes back from then on",
        ),
        (owned_by("ReplicaSet", "web"), [], "ReplicaSet web, which ends with no running pod"),
        ({}, [node("b")], "pod web, which has no controller"),
        (
            owned_by("ReplicaSet", "web"),
            [node("b"), budget(labels=WEB)],
            "breaks PodDisruptionBudget pdb",
        ),
    ],
)
def test_daemon_set_gets_a_priority_that_says_what_becomes_of_its_victim(
    victim: Mapping[str, Any], others: Sequence[Object], expected: str
) -> None:
    on_a = {"nodeSelector": {"kubernetes.io/hostname": "a"}}
    agent = pod("wanted", requests={"cpu": "1"}, metadata=owned_by("DaemonSet", "logs"), spec=on_a)
    web = pod("web", labels=WEB, requests={"cpu": "4"}, node="a", metadata=victim)
    found = fixes_for(node("a"), *others, web, agent)

    (fix,) = (fix for fix in found.items if fix.codes == ("raise-priority",))
    assert expected in texts(fix, Label.HARM)


def test_new_node_says_how_many_all_waiting_pods_need() -> None:
    web = owned_by("ReplicaSet", "web")
    waiting = (pod(name, requests={"cpu": "2"}, metadata=web) for name in ("wanted", "b", "c"))
    found = fixes_for(node("a"), pod("other", requests={"cpu": "4"}, node="a"), *waiting)

    assert progress(found.items[0]) == (2, 3, 3)
