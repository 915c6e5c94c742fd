"""A workload's pods: how many there are and why others were never created."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import NotCreated
from kschedx.model.cluster.workloads.ownership import Owner, pods_by_owner, pods_of
from kschedx.model.cluster.workloads.pod_counts import workload_state
from kschedx.model.cluster.workloads.workload_progress import why_not_replaced
from tests.builders import RELEASE, pod, snapshot
from tests.findings import sets

TEMPLATE = {
    "spec": {
        "containers": [{"name": "main", "resources": {"requests": {"cpu": "2", "memory": "1Gi"}}}]
    }
}


def make(kind: type[Any], name: str, spec: dict[str, Any] | None = None, **fields: Any) -> Any:
    metadata = {"name": name, "namespace": "default", **fields.pop("metadata", {})}
    raw = {"metadata": metadata, "spec": {"template": TEMPLATE, **(spec or {})}, **fields}
    return msgspec.convert(raw, kind)


def owned(name: str, kind: str, owner: str, **fields: Any) -> Pod:
    reference = {"kind": kind, "name": owner, "controller": True}
    return pod(name, metadata={"ownerReferences": [reference]}, **fields)


def replica_set(replicas: int, **fields: Any) -> ReplicaSet:
    reference = {"kind": "Deployment", "name": "web", "controller": True}
    made: ReplicaSet = make(
        ReplicaSet,
        "web-1",
        {"replicas": replicas},
        metadata={"ownerReferences": [reference]},
        **fields,
    )
    return made


def quota(name: str, hard: dict[str, str], used: dict[str, str], **spec: Any) -> ResourceQuota:
    raw = {
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"hard": hard, **spec},
        "status": {"hard": hard, "used": used},
    }
    return msgspec.convert(raw, ResourceQuota)


def obstacles(workload: Workload, *others: Object, complete: bool = True) -> tuple[NotCreated, ...]:
    held = snapshot(workload, *others, complete=complete)
    return workload_state(held, workload, RELEASE).not_created


DEPLOYMENT: Deployment = make(Deployment, "web", {"replicas": 2})
PODS_OF: dict[str, tuple[Workload, tuple[Object, ...], list[str]]] = {
    "through the ReplicaSet": (
        DEPLOYMENT,
        (replica_set(2), owned("a", "ReplicaSet", "web-1"), owned("b", "ReplicaSet", "other-1")),
        ["a"],
    ),
    "by the name that a ReplicaSet would have": (
        DEPLOYMENT,
        (
            owned("a", "ReplicaSet", "web-9", labels={"pod-template-hash": "9"}),
            owned("b", "ReplicaSet", "web-2-9", labels={"pod-template-hash": "9"}),
        ),
        ["a"],
    ),
    "directly": (
        make(StatefulSet, "db"),
        (owned("db-0", "StatefulSet", "db"), owned("x", "ReplicaSet", "db"), pod("loose")),
        ["db-0"],
    ),
}


@pytest.mark.parametrize(("workload", "others", "names"), PODS_OF.values(), ids=PODS_OF.keys())
def test_pods_of_a_workload_are_found(
    workload: Workload, others: tuple[Object, ...], names: list[str]
) -> None:
    held = snapshot(workload, *others)

    assert [found.name for found in pods_of(held, workload)] == names


WANTED: dict[str, tuple[Workload, int]] = {
    "replicas": (make(StatefulSet, "db", {"replicas": 3}), 3),
    "one where nothing is said": (make(StatefulSet, "db"), 1),
    "what the DaemonSet's controller counts": (
        make(DaemonSet, "agent", status={"desiredNumberScheduled": 4}),
        4,
    ),
    "what is left of a Job": (
        make(Job, "load", {"parallelism": 5, "completions": 6}, status={"succeeded": 4}),
        2,
    ),
    "a Job that is suspended": (make(Job, "load", {"suspend": True}), 0),
    "a Job that has ended": (
        make(Job, "load", status={"conditions": [{"type": "Complete", "status": "True"}]}),
        0,
    ),
}


@pytest.mark.parametrize(("workload", "wanted"), WANTED.values(), ids=WANTED.keys())
def test_workload_wants_the_expected_number_of_pods(workload: Workload, wanted: int) -> None:
    assert workload_state(snapshot(workload), workload, RELEASE).wanted == wanted


def test_a_rollout_wants_old_and_new_pods() -> None:
    state = workload_state(snapshot(DEPLOYMENT, replica_set(3)), DEPLOYMENT, RELEASE)

    assert (state.wanted, state.existing, state.missing) == (3, 0, 3)


DB: StatefulSet = make(StatefulSet, "db", {"replicas": 3})
READY = {"conditions": [{"type": "Ready", "status": "True"}]}
FORBIDDEN = 'pods "web-1-" is forbidden: exceeded quota: team'
OBSTACLES: dict[str, tuple[Workload, tuple[Object, ...], list[tuple[str, str]]]] = {
    "nothing is missing": (make(StatefulSet, "db"), (owned("db-0", "StatefulSet", "db"),), []),
    "nothing that the snapshot shows": (DB, (), []),
    "the next waits for one that is not ready": (
        DB,
        (
            owned("db-0", "StatefulSet", "db", node="n1", status=READY),
            owned("db-1", "StatefulSet", "db"),
        ),
        [("ordered-ready", "the next pod waits until db-1 is Ready (OrderedReady)")],
    ),
    "a priority class that does not exist": (
        make(
            StatefulSet,
            "db",
            {"template": {"spec": {"priorityClassName": "gold"}}},
        ),
        (),
        [
            (
                "priority-class-missing",
                "PriorityClass gold does not exist",
            )
        ],
    ),
    "a priority class that exists": (
        make(StatefulSet, "db", {"template": {"spec": {"priorityClassName": "gold"}}}),
        (msgspec.convert({"metadata": {"name": "gold"}}, PriorityClass),),
        [],
    ),
    "a quota that is used up": (
        DB,
        (
            quota("team", {"requests.cpu": "10", "pods": "50"}, {"requests.cpu": "9", "pods": "4"}),
            pod("other", requests={"cpu": "9"}, node="n1"),
        ),
        [
            (
                "quota-exceeded",
                "ResourceQuota team: 9 of 10 requests.cpu used, the next pod needs 2",
            )
        ],
    ),
    "a quota of pods": (
        DB,
        (quota("team", {"count/pods": "4"}, {"count/pods": "4"}),),
        [("quota-exceeded", "ResourceQuota team: 4 of 4 count/pods used, the next pod needs 1")],
    ),
    "a quota for other pods only": (
        DB,
        (quota("team", {"pods": "4"}, {"pods": "4"}, scopes=["BestEffort"]),),
        [],
    ),
    "a quota on limits": (
        make(
            StatefulSet,
            "db",
            {"template": {"spec": {"containers": [{"resources": {"limits": {"cpu": "2"}}}]}}},
        ),
        (
            quota("team", {"limits.cpu": "10"}, {"limits.cpu": "9"}),
            pod("other", spec={"containers": [{"resources": {"limits": {"cpu": "9"}}}]}, node="n1"),
        ),
        [
            (
                "quota-exceeded",
                "ResourceQuota team: 9 of 10 limits.cpu used, the next pod needs 2",
            )
        ],
    ),
    "a LimitRange": (
        DB,
        (
            msgspec.convert(
                {
                    "metadata": {"name": "small", "namespace": "default"},
                    "spec": {"limits": [{"type": "Container", "min": {"cpu": "4"}}]},
                },
                LimitRange,
            ),
        ),
        [
            (
                "limit-range-violated",
                "LimitRange small: container main requests 2 cpu, the minimum is 4",
            )
        ],
    ),
    "a refusal that the ReplicaSet recorded": (
        DEPLOYMENT,
        (
            replica_set(
                2,
                status={
                    "conditions": [
                        {
                            "type": "ReplicaFailure",
                            "status": "True",
                            "reason": "FailedCreate",
                            "message": FORBIDDEN,
                        }
                    ]
                },
            ),
        ),
        [("creation-refused", f"FailedCreate: {FORBIDDEN}")],
    ),
    "a new ReplicaSet that is refused": (
        make(
            Deployment,
            "web",
            {"replicas": 0},
            status={
                "conditions": [
                    {
                        "type": "Progressing",
                        "status": "False",
                        "reason": "ReplicaSetCreateError",
                        "message": FORBIDDEN,
                    }
                ]
            },
        ),
        (),
        [("replica-set-refused", f"ReplicaSetCreateError: {FORBIDDEN}")],
    ),
    "a Job that is suspended": (
        make(Job, "load", {"suspend": True}),
        (),
        [("suspended", "the Job is suspended")],
    ),
}


@pytest.mark.parametrize(("workload", "others", "found"), OBSTACLES.values(), ids=OBSTACLES.keys())
def test_obstacles_explain_why_pods_were_not_created(
    workload: Workload, others: tuple[Object, ...], found: list[tuple[str, str]]
) -> None:
    assert [(o.code, o.message) for o in obstacles(workload, *others)] == found


def test_unread_priority_class_is_not_taken_for_missing() -> None:
    workload = make(StatefulSet, "db", {"template": {"spec": {"priorityClassName": "gold"}}})

    assert obstacles(workload, complete=False) == ()


def test_pods_grouped_in_one_pass_equal_the_pods_of_each_workload() -> None:
    """As for each workload alone, also if the ReplicaSet was not read."""
    web, api = make(Deployment, "web"), make(Deployment, "api")
    labels = {"pod-template-hash": "5d9f"}
    held = snapshot(
        web,
        api,
        replica_set(1),
        owned("a", "ReplicaSet", "web-1"),
        owned("b", "ReplicaSet", "api-5d9f", labels=labels),
        pod("c"),
    )
    found = pods_by_owner(held)

    for item in (web, api):
        assert [p.name for p in found[Owner.of(item)]] == [p.name for p in pods_of(held, item)]
    assert [p.name for p in found[None]] == ["c"]


def test_missing_pod_is_blamed_on_its_terminating_predecessor() -> None:
    metadata = {"name": "db-0", "namespace": "prod", "deletionTimestamp": "2026-01-01T00:00:00Z"}
    snapshot = sets.cluster(
        sets.document("v1", "Node", {"name": "n1"}),
        sets.document("v1", "Pod", metadata, spec={"nodeName": "n1", "containers": []}),
        sets.workload("StatefulSet", "db", 1, "1"),
    )
    (item,), pods = snapshot.all(StatefulSet).values(), list(snapshot.all(Pod).values())

    assert why_not_replaced(item, pods, snapshot) == "db-0 has not stopped yet"
