"""The limits of the diagnoses about the scheduler, gates and kube-scheduler's gangs."""

from typing import Any

import msgspec
import pytest

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import KubePodGroup, KubeWorkload
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.output.reports.explanation import Explanation
from tests.builders import node, pod, replay, snapshot
from tests.diagnosis.cards import parts_of
from tests.lines import row_text

NOW = "2026-03-01T10:00:00Z"
OLD = {"creationTimestamp": "2026-03-01T09:00:00Z"}
KUEUE = {"schedulingGates": [{"name": "kueue.x-k8s.io/admission"}]}
IN_GROUP = {"schedulingGroup": {"podGroupName": "train"}}
IN_WORKLOAD = {"workloadRef": {"name": "train", "podGroup": "workers"}}


def explained(*objects: Object, **changes: Any) -> Explanation:
    held = replace(snapshot(node("n1"), *objects), **{"taken_at": NOW, **changes})
    return replay(held).explain(held.all(Pod)["default/p"])


def owned(kind: str) -> dict[str, Any]:
    return {"ownerReferences": [{"kind": kind, "name": "owner", "controller": True}]}


def refused(message: str, reason: str = "Unschedulable") -> dict[str, Any]:
    condition = {"type": "PodScheduled", "status": "False", "reason": reason, "message": message}
    return {"conditions": [condition]}


def named(kind: type[Object], **spec: Any) -> Object:
    return msgspec.convert(
        {"metadata": {"name": "train", "namespace": "default"}, "spec": spec}, kind
    )


def group(**policy: Any) -> Object:
    return named(KubePodGroup, schedulingPolicy=policy)


CODES = {
    "old and untried": ([pod(metadata=OLD)], "scheduler-silent"),
    "young": ([pod(metadata={"creationTimestamp": "2026-03-01T09:59:30Z"})], "fits-now"),
    "without a time": ([pod()], "fits-now"),
    "old and nominated": ([pod(metadata=OLD, status={"nominatedNodeName": "n1"})], "fits-now"),
    "old and refused": (
        [pod(metadata=OLD, status=refused("0/1 nodes are available: 1 Insufficient cpu."))],
        "scheduler-disagrees",
    ),
    "group missing": ([pod(spec=IN_GROUP)], "gang-incomplete"),
    "basic group": ([pod(spec=IN_GROUP), group(basic={})], "fits-now"),
    "complete gang": ([pod(spec=IN_GROUP), group(gang={"minCount": 1})], "gang-not-checked"),
    "ended member": (
        [
            pod(spec=IN_GROUP),
            pod("q", spec=IN_GROUP, status={"phase": "Failed"}),
            group(gang={"minCount": 2}),
        ],
        "gang-incomplete",
    ),
    "gang of a Workload": (
        [
            pod(spec=IN_WORKLOAD),
            pod("q", spec=IN_WORKLOAD),
            named(
                KubeWorkload, podGroups=[{"name": "workers", "policy": {"gang": {"minCount": 2}}}]
            ),
        ],
        "gang-not-checked",
    ),
    "group without a name": ([pod(spec={"schedulingGroup": {}})], "gang-not-checked"),
}


@pytest.mark.parametrize(("objects", "code"), CODES.values(), ids=CODES.keys())
def test_pod_that_fits_gets_the_expected_diagnosis(objects: list[Object], code: str) -> None:
    assert explained(*objects).diagnosis.code == code


def test_group_that_was_not_read_is_not_called_missing() -> None:
    found = explained(
        pod(spec=IN_GROUP), coverage=InputCoverage(complete=True).with_unreadable(["KubePodGroup"])
    )

    assert found.diagnosis.code == "gang-not-checked"
    assert "PodGroup train was not read" in parts_of(found)["Unsure"]


def test_what_if_changes_never_blame_the_scheduler() -> None:
    found = explained(pod(metadata=OLD), has_what_if_changes=True)

    assert (found.diagnosis.code, found.winners, found.diagnosis.leads) == ("fits-now", ("n1",), ())
    assert "would fit" in found.diagnosis.state


@pytest.mark.parametrize(("owner", "down"), [("ReplicaSet", False), ("Node", True)])
def test_newer_scheduled_pod_shows_that_the_scheduler_runs(owner: str, *, down: bool) -> None:
    newer = pod("q", node="n1", metadata={"creationTimestamp": NOW, **owned(owner)})

    assert (
        "has handled newer pods" in row_text(explained(pod(metadata=OLD), newer).diagnosis)
    ) is not down


def test_silent_scheduler_is_told_with_the_state_of_its_pod() -> None:
    crashing = {"containerStatuses": [{"state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}
    scheduler = pod("kube-scheduler-cp", namespace="kube-system", node="n1", status=crashing)

    (lead,) = explained(pod(metadata=OLD), scheduler).diagnosis.leads

    assert (lead.code, lead.subject) == ("actor-broken", "pod kube-system/kube-scheduler-cp")


def test_refused_binding_is_told_as_an_error() -> None:
    found = explained(pod(status=refused("Binding rejected: denied", "SchedulerError")))

    assert found.diagnosis.reason == "the scheduler's last attempt ended with an error"


@pytest.mark.parametrize(
    ("fields", "ending"),
    [
        ({}, "admit it, but names no queue."),
        ({"labels": {"kueue.x-k8s.io/queue-name": "team"}}, "admit it."),
        ({"metadata": owned("Job")}, "admit it."),
    ],
)
def test_kueue_needs_a_queue_only_for_pods_that_it_queues(fields: Any, ending: str) -> None:
    assert explained(pod(spec=KUEUE, **fields)).message.endswith(f"waits for Kueue to {ending}")


def test_gated_pod_is_told_what_would_stop_it_next() -> None:
    card = parts_of(explained(pod(spec=KUEUE, requests={"cpu": "64"})))

    assert card.lacks({"Then": ("without the gate", "4 cpu")}) == []


@pytest.mark.parametrize(
    ("name", "similar"),
    [
        ("defualt-scheduler", "default-scheduler"),
        ("default", "default-scheduler"),
        ("kube-scheduler", "default-scheduler"),
        ("batch-scheduler", ""),
        ("kai-scheduler", ""),
    ],
)
def test_only_a_close_scheduler_name_counts_as_a_mistake(name: str, similar: str) -> None:
    assert explained(pod(spec={"schedulerName": name})).diagnosis.facts["similar"] == similar
