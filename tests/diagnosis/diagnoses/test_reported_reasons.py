"""The limits of the answers that rest on events, on older pods, or on a workload's template."""

from collections.abc import Sequence
from typing import Any

import msgspec
import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.cluster.wording.printed_commands import log_command
from kschedx.model.snapshot.coverage import InputCoverage
from tests.builders import node, pod, replay, snapshot
from tests.diagnosis.diagnoses.reported import FULL, SELECTOR, declined, event, made, told

GROUP = "scheduling.x-k8s.io/pod-group"


def untried(at: str, kind: str = "ReplicaSet") -> tuple[Object, ...]:
    return pod(metadata=made(at, kind)), pod("new", node="n1", metadata=made("09:59", "Job"))


def batch(name: str, at: str, gang: str = "", queue: str = "", scheduler: str = "yunikorn") -> Pod:
    condition = {"type": "PodScheduled", "status": "False", "message": "not now"}
    return pod(
        name,
        labels={key: value for key, value in {GROUP: gang, "queue": queue}.items() if value},
        metadata=made(at),
        spec={"schedulerName": scheduler},
        status={"conditions": [condition]},
    )


def workload(kind: type[Object], name: str, replicas: int, spec: Any, **metadata: Any) -> Object:
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": name}], **spec}}
    workload_spec = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": template,
    }
    raw = {"metadata": {"name": name, "namespace": "default", **metadata}, "spec": workload_spec}
    return msgspec.convert(raw, kind)


def on_lost_node(cpu: str = "1", **template: str) -> tuple[Object, ...]:
    owned = made("09:00", "ReplicaSet")
    lost = pod(node="gone", requests={"cpu": cpu}, metadata=owned, status={"phase": "Pending"})
    return lost, workload(ReplicaSet, "web", 1, template)


def rollout(replicas: int) -> tuple[Object, ...]:
    """Return a Deployment on one node, whose old pod repels its new one."""
    labels = {"app": "web"}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": labels}}
    rule = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    spec, owned = {"affinity": {"podAntiAffinity": rule}}, made("09:00", "Deployment")
    return (
        workload(Deployment, "web", replicas, spec),
        workload(ReplicaSet, "old", 1, spec, **owned),
        workload(ReplicaSet, "web", replicas, spec, **owned),
        pod("q", node="n1", labels=labels, spec=spec, metadata=made("09:00", "ReplicaSet", "old")),
        pod(labels=labels, spec=spec, metadata=made("09:30", "ReplicaSet")),
    )


KARPENTER = (
    'Failed to schedule pod, incompatible with nodepool "a", daemonset overhead={"cpu":"1"}, '
    "did not tolerate gpu=true:NoSchedule"
)
MINE = batch("p", "09:30", "small")
CASES: dict[str, tuple[Sequence[Object], str, str]] = {
    "group not ready": (
        declined(f"{SELECTOR}, 1 not ready for scale-up"),
        "pool that is not ready",
        "suits",
    ),
    "group at its maximum": (
        declined(f"{SELECTOR}, 1 max node group size reached"),
        "at its maximum size",
        "suits it",
    ),
    "no group suits": (
        declined(f"{SELECTOR}, 1 node(s) had volume node affinity conflict"),
        "Give Cluster Autoscaler a node group that suits the pod's volume and node selector.",
        "waits until",
    ),
    "unknown reason": (declined("1 under repair"), 'Reported: "1 under repair"', "suits"),
    "Karpenter": (
        (*FULL, event("FailedScheduling", KARPENTER, "karpenter")),
        "did not tolerate gpu=true:NoSchedule",
        "overhead",
    ),
    "overlooked": (untried("08:00"), "Delete the pod, so that", "events"),
    "overlooked in a Job": (untried("08:00", "Job"), "backoffLimit", "create it again"),
    "overlooked and bare": (untried("08:00", ""), "create it again", "recreates it"),
    "not yet overlooked": (untried("09:50"), "has handled newer pods", "events"),
    "no newer pod": (untried("08:00")[:1], "has recorded no attempt for 2h", "Delete the pod"),
    "older gang": ((MINE, batch("q", "09:00", "large")), "older gang large", "older gang small"),
    "newer gang": ((MINE, batch("q", "09:40", "large")), "gang small", "older"),
    "own gang": ((MINE, batch("q", "09:00", "small")), "gang small", "older"),
    "other queue": ((MINE, batch("q", "09:00", "large", "b")), "gang small", "older"),
    "other scheduler": ((MINE, batch("q", "09:00", "large", scheduler="x")), "small", "older"),
    "no gang or queue": ((batch("p", "09:30"), batch("q", "09:00")), "not now", "older"),
    "telling event": ((MINE, event("Info", "over quota", "yunikorn")), "over quota", "events"),
    "outdated event": (
        (
            MINE,
            event("Info", "not now", "yunikorn"),
            event("Info", "long ago", "yunikorn", "09:29"),
        ),
        "not now",
        "long ago",
    ),
    "nodeName in the template": (
        on_lost_node(nodeName="gone"),
        "Remove nodeName",
        "kube-controller-manager",
    ),
    "nodeName and no room": (on_lost_node("9", nodeName="gone"), "is not enough", "is scheduled"),
    "deleted node": (on_lost_node(), "its node does not exist", "its template sets"),
    "too many replicas": (rollout(2), "2 replicas do not fit on 1 node", "Let the rollout stop"),
    "as many replicas as nodes": (rollout(1), "Let the rollout stop", "more replicas"),
}


@pytest.mark.parametrize(("objects", "said", "unsaid"), CASES.values(), ids=CASES.keys())
def test_answer_says_only_what_applies(objects: Sequence[Object], said: str, unsaid: str) -> None:
    text = told(*objects)

    assert said in text
    assert unsaid not in text


def test_reader_is_sent_to_events_that_were_not_read() -> None:
    assert "Read the pod's events." in told(
        *untried("09:50"), coverage=InputCoverage(complete=True).with_unreadable(["Event"])
    )


def test_funnel_counts_the_scarcest_resource() -> None:
    big = pod("big", node="n1", requests={"cpu": "3", "memory": "8Gi"})
    held = snapshot(node("n1"), big, pod(requests={"cpu": "2", "memory": "6Gi"}))

    evidence = replay(held).evidence(held.all(Pod)["default/p"])

    assert ["memory" in group.cause.short_label() for group in evidence.funnel.groups] == [True]


def test_log_command_covers_the_extender_beside_the_scheduler() -> None:
    containers = {"containers": [{"name": "scheduler"}, {"name": "extender"}]}

    command = log_command(pod("yunikorn-scheduler-1", node="n1", spec=containers))

    assert command == "kubectl logs yunikorn-scheduler-1 -n default --all-containers"
