"""The diagnoses on capacity and on terminating pods, their limits, and the outlook."""

from collections.abc import Mapping
from typing import Any

import msgspec
import pytest

from kschedx.base.record import replace
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.output.reports.explanation import Explanation
from kschedx.rows.row import Label
from tests.builders import budget, node, pod, replay, snapshot
from tests.diagnosis.cards import Values, parts_of
from tests.lines import row_text

NOW = "2026-03-10T09:00:00Z"
GPU = "nvidia.com/gpu"
DATABASE = {"key": "dedicated", "value": "db", "effect": "NoSchedule"}
VPA = {"vpaUpdates": "Pod resources updated by auto: container 0: cpu request"}
UNREADY = {"conditions": [{"type": "Ready", "status": "False"}]}


def explained(*objects: Object) -> Explanation:
    held = replace(snapshot(*objects), taken_at=NOW)
    return replay(held).explain(held.all(Pod)["default/p"], with_fixes=True)


def wanted(cpu: str = "1", more: Mapping[str, str] | None = None, **fields: Any) -> Pod:
    return pod("p", requests={"cpu": cpu, **(more or {})}, **fields)


def full(name: str = "a", cpu: str = "4", **fields: Any) -> Pod:
    return pod(f"on-{name}", requests={"cpu": cpu}, node=name, **fields)


def owned_by(kind: str, name: str, **metadata: Any) -> dict[str, Any]:
    return {"ownerReferences": [{"kind": kind, "name": name, "controller": True}], **metadata}


def ends_at(time: str) -> dict[str, str]:
    return {"deletionTimestamp": f"2026-03-10T{time}Z"}


def from_template(cpu: str, written: str, annotations: Mapping[str, str]) -> tuple[Object, ...]:
    """A pod that requests `cpu`, and its ReplicaSet, whose template says `written`."""
    made = wanted(cpu, metadata=owned_by("ReplicaSet", "web", annotations=annotations))
    container = {"name": made.spec.containers[0].name, "resources": {"requests": {"cpu": written}}}
    raw = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"template": {"spec": {"containers": [container]}}},
    }
    return made, msgspec.convert(raw, ReplicaSet)


def event(
    reason: str, message: str, time: str = "08:59:00", by: str = "cluster-autoscaler"
) -> Event:
    raw = {
        "metadata": {"name": f"p.{reason}", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": "p"},
        "reason": reason,
        "message": message,
        "source": {"component": by},
        "lastTimestamp": f"2026-03-10T{time}Z",
    }
    return msgspec.convert(raw, Event)


PLUGIN = pod(
    "nvidia-device-plugin-x", node="a", metadata=owned_by("DaemonSet", "nvidia"), status=UNREADY
)
FULL = (node("a"), full(), wanted())

CASES: dict[str, tuple[tuple[Object, ...], str, Values]] = {
    "room is taken": (
        (*FULL, node("b", taints=[DATABASE])),
        "nodes-full",
        {
            "Needs": "1 cpu",
            "Free": "no cpu on a",
            "Used by": ("pod on-a", "4 cpu"),
            "Nodes": ("b has room", "dedicated=db"),
        },
    ),
    "the free room is split": (
        (node("a"), node("b"), full("a", "2"), full("b", "2"), wanted("3")),
        "nodes-full",
        {"Needs": "3 cpu", "Free": "at most 2 cpu"},
    ),
    "each node lacks something else": (
        (
            node("a"),
            node("b"),
            full(),
            pod("on-b", requests={"memory": "8Gi"}, node="b"),
            wanted("1", {"memory": "1Gi"}),
        ),
        "nodes-full",
        {
            "Needs": ("1 cpu", "1Gi memory"),
            "Free": ("no memory on the closest node, b", "in total"),
        },
    ),
    "one node is too small and one is full": (
        (node("a"), node("b", allocatable={"cpu": "8"}), full("b", "8"), wanted("5")),
        "nodes-full",
        {"verdict": ("both nodes", "free cpu"), "Needs": "5 cpu"},
    ),
    "no node is large enough": (
        (node("a"), node("b", allocatable={"cpu": "8"}), wanted("9")),
        "pod-too-large",
        {"verdict": "8 cpu", "Needs": "9 cpu", "Found": "8 cpu"},
    ),
    "the large node is closed": (
        (
            node("a"),
            node("b"),
            node("c", allocatable={"cpu": "16"}, taints=[DATABASE]),
            wanted("9"),
        ),
        "pod-too-large",
        {
            "verdict": ("that it may use", "4 cpu"),
            "Needs": "9 cpu",
            "Nodes": ("c has room", "dedicated=db"),
        },
    ),
    "each node is too small in something else": (
        (
            node("a", allocatable={"cpu": "8"}),
            node("b", allocatable={"memory": "32Gi"}),
            wanted("6", {"memory": "16Gi"}),
        ),
        "pod-too-large",
        {"Needs": ("6 cpu", "16Gi memory"), "Free": ("4 cpu on b", "8Gi memory on a")},
    ),
    "millicores were meant": (
        (node("a"), wanted("500")),
        "pod-too-large",
        {"Needs": "500 cpu", "1": "500m"},
    ),
    "mebibytes were meant": (
        (node("a"), wanted("1", {"memory": "512Gi"})),
        "pod-too-large",
        {"Needs": "512Gi memory", "1": "512Mi"},
    ),
    "a webhook raised the request": (
        (node("a"), *from_template("6", "1", {})),
        "request-raised",
        {"verdict": "webhook", "Needs": "from 1 to 6 cpu", "Found": "4 cpu"},
    ),
    "Autopilot raised the request": (
        (node("a"), *from_template("6", "1", {"autopilot.gke.io/resource-adjustment": "{}"})),
        "request-raised",
        {"verdict": "GKE Autopilot", "Needs": "from 1 to 6 cpu"},
    ),
    "a small raise is not the cause": (
        (node("a"), full(cpu="3850m"), *from_template("200m", "100m", VPA)),
        "nodes-full",
        {"Needs": ("VerticalPodAutoscaler auto", "main", "from 100m to 200m")},
    ),
    "the template is too large already": (
        (node("a"), *from_template("8", "6", VPA)),
        "pod-too-large",
        {"Needs": "8 cpu", "Found": "4 cpu"},
    ),
    "the device plugin is not Ready": (
        (node("a", labels={f"{GPU}.present": "true"}), PLUGIN, wanted("1", {GPU: "1"})),
        "resource-missing",
        {"verdict": "DaemonSet default/nvidia is not Ready"},
    ),
    "the resource has another name": (
        (node("a", allocatable={f"{GPU}.shared": "4"}), wanted("1", {GPU: "1"})),
        "resource-missing",
        {"Needs": "1 GPU", "Found": f"{GPU}.shared"},
    ),
    "the unhealthy device would not be enough": (
        (
            node("a", allocatable={GPU: "1"}, status={"capacity": {GPU: "2"}}),
            wanted("1", {GPU: "4"}),
        ),
        "pod-too-large",
        {"Needs": "4 GPUs", "Found": "1 GPU"},
    ),
    "it may not evict": (
        (node("a"), full(), wanted(priority=1, spec={"preemptionPolicy": "Never"})),
        "preemption-refused",
        {"Needs": "1 cpu", "Free": "no cpu on a", "Preemption": ("on-a", "preemptionPolicy Never")},
    ),
    "a pod of lower priority can go": (
        (node("a"), full(), wanted(priority=1)),
        "nodes-full",
        {"Preemption": ("evicts pod on-a", "no controller"), "outlook": "will fix itself"},
    ),
    "nodes tie for preemption": (
        (node("a"), node("b"), full(), full("b"), wanted(priority=1)),
        "nodes-full",
        {"Preemption": ("evicts pod on-a", "timing may pick pod on-b instead")},
    ),
    "the victim has a budget": (
        (
            node("a"),
            full(labels={"app": "db"}),
            budget("db", labels={"app": "db"}, allowed=0),
            wanted(priority=1),
        ),
        "nodes-full",
        {"Preemption": "PodDisruptionBudget db"},
    ),
    "room is about to be free": (
        (node("a"), full(metadata=ends_at("09:00:20")), wanted()),
        "waits-for-termination",
        {"Why": "20s", "outlook": "will fix itself"},
    ),
    "a pod is a little late": (
        (node("a"), full(metadata=ends_at("08:58:00")), wanted()),
        "waits-for-termination",
        {"verdict": ("fits a", "on-a")},
    ),
    "its victim has been terminating for hours": (
        (
            node("a"),
            full(metadata=ends_at("06:00:00")),
            wanted(priority=1, status={"nominatedNodeName": "a"}),
        ),
        "termination-stuck",
        {"verdict": "on-a", "Why": "3h ago"},
    ),
    "the autoscaler is adding a node": (
        (*FULL, event("TriggeredScaleUp", "pod triggered scale-up")),
        "nodes-full",
        {"verdict": "Cluster Autoscaler is adding"},
    ),
    "the announced node has not come": (
        (*FULL, event("TriggeredScaleUp", "pod triggered scale-up", "08:20:00")),
        "autoscaler-held-back",
        {"verdict": "Cluster Autoscaler", "Autoscaler": "40m ago"},
    ),
    "a backoff follows an exceeded quota": (
        (
            *FULL,
            event("FailedScaleUp", "Node scale up failed: GCE quota exceeded.", "08:50:00"),
            event("NotTriggerScaleUp", "1 in backoff after failed scale-up"),
        ),
        "autoscaler-held-back",
        {"verdict": "quota", "Reported": "GCE quota exceeded"},
    ),
    "the group is at its maximum": (
        (*FULL, event("NotTriggerScaleUp", "1 max node group size reached")),
        "autoscaler-held-back",
        {"verdict": ("Cluster Autoscaler", "maximum size")},
    ),
    "Karpenter serves what the other autoscaler declines": (
        (
            *FULL,
            event("Nominated", "Pod should schedule on: nodeclaim/x", "08:58:00", "karpenter"),
            event("NotTriggerScaleUp", "1 max node group size reached"),
        ),
        "nodes-full",
        {"verdict": "Karpenter is adding", "outlook": "Karpenter"},
    ),
}


@pytest.mark.parametrize(("objects", "code", "values"), CASES.values(), ids=CASES.keys())
def test_pod_gets_the_diagnosis_and_its_values(
    objects: tuple[Object, ...], code: str, values: Values
) -> None:
    found = explained(*objects)

    assert found.diagnosis.code == code
    assert parts_of(found).lacks(values) == []


def test_free_room_of_all_nodes_together_is_shown() -> None:
    rows = explained(*CASES["the free room is split"][0]).diagnosis.rows

    free = [(row.text, row.is_detail) for row in rows if row.label is Label.FREE]
    assert [is_detail for text, is_detail in free if text.endswith("4 cpu in total")] == [False]


def test_preemption_that_breaks_no_budget_names_none() -> None:
    found = explained(*CASES["a pod of lower priority can go"][0])

    assert "PodDisruptionBudget" not in parts_of(found).text


@pytest.mark.parametrize(
    ("policy", "needs"),
    [
        ({}, ("3 cpu", "init container setup")),
        ({"restartPolicy": "Always"}, ("4 cpu", "3 for sidecar setup", "1 for the app")),
    ],
)
def test_needs_names_the_init_container_or_sidecar_that_decides(policy, needs) -> None:
    setup = {"name": "setup", "resources": {"requests": {"cpu": "3"}}, **policy}

    found = explained(node("a"), full(cpu="2"), wanted(spec={"initContainers": [setup]}))

    assert parts_of(found).lacks({"Needs": needs, "Free": "2 cpu"}) == []


@pytest.mark.parametrize(
    ("cpu", "needs", "free"), [("6", "6 cpu", "4.21 cpu"), ("4500m", "4500m cpu", "4210m cpu")]
)
def test_large_request_of_whole_cores_stays_in_cores(cpu: str, needs: str, free: str) -> None:
    found = explained(node("a", allocatable={"cpu": "8"}), full(cpu="3790m"), wanted(cpu))

    assert parts_of(found).lacks({"Needs": needs, "Free": free}) == []


RACKS = [{"maxSkew": 1, "topologyKey": "example.com/rack", "whenUnsatisfiable": "DoNotSchedule"}]
SITUATIONS: list[tuple[tuple[Object, ...], Situation]] = [
    (CASES["room is taken"][0], Situation.FULL_NOW),
    (CASES["no node is large enough"][0], Situation.TOO_SMALL),
    (CASES["the large node is closed"][0], Situation.TOO_SMALL),
    (CASES["a pod of lower priority can go"][0], Situation.PREEMPTION_WILL_HELP),
    (CASES["it may not evict"][0], Situation.PREEMPTION_BY_HAND),
    (CASES["room is about to be free"][0], Situation.WAITING_FOR_TERMINATING),
    ((node("a"), wanted()), Situation.FITS_NOW),
    ((node("a"), wanted(node="a")), Situation.ALREADY_PLACED),
    ((node("a"), wanted(spec={"schedulingGates": [{"name": "later"}]})), Situation.HELD_BY_GATES),
    ((node("a", unschedulable=True), wanted()), Situation.PLACEMENT_EXCLUDES_ALL),
    (
        (node("a"), wanted(spec={"topologySpreadConstraints": RACKS})),
        Situation.PLACEMENT_EXCLUDES_ALL,
    ),
    ((wanted(),), Situation.NO_NODES),
]


@pytest.mark.parametrize(("objects", "situation"), SITUATIONS)
def test_pod_gets_the_situation(objects: tuple[Object, ...], situation: Situation) -> None:
    assert explained(*objects).situation is situation


def test_event_of_the_scheduler_is_not_taken_for_karpenters() -> None:
    failed = event("FailedScheduling", "0/1 nodes are available", by="default-scheduler")

    assert explained(*FULL, failed).scale_up is None


def test_plausible_request_is_not_called_a_mistake() -> None:
    fixes = explained(node("a"), wanted("64")).fixes

    assert [edit for fix in fixes.items for edit in fix.edits if edit.corrects_misspelling] == []


def test_corrected_unit_is_the_first_fix() -> None:
    fixes = explained(node("a"), wanted("500")).fixes

    assert fixes is not None
    assert fixes.items[0].message.endswith("from 500 to 500m")


def test_saved_pod_keeps_the_name_of_its_vpa_and_the_requests_that_it_has_set() -> None:
    made, owner = from_template("6", "1", VPA)
    saved = apply_allow_list(made)

    assert saved.metadata.annotations == {
        "vpaUpdates": "Pod resources updated by auto: container 0: cpu request"
    }
    assert "VerticalPodAutoscaler auto raises" in explained(node("a"), saved, owner).message


@pytest.mark.parametrize(("cpu", "mentioned"), [("4", False), ("16", True)])
def test_cordon_is_in_the_headline_only_if_that_node_is_large_enough(
    cpu: str, mentioned: bool
) -> None:
    cordoned = node("b", allocatable={"cpu": cpu}, unschedulable=True)

    assert ("cordoned" in explained(node("a"), cordoned, wanted("9")).message) is mentioned


def test_node_without_free_gpus_and_cpu_is_counted_under_gpus() -> None:
    busy = pod("busy", requests={"cpu": "4", GPU: "1"}, node="a")
    found = explained(node("a", allocatable={GPU: "1"}), node("b"), busy, wanted("1", {GPU: "1"}))

    assert found.funnel[-1].message == "has too few free GPUs"


def holder(name: str, on: str, created: str, owner: str = "") -> Pod:
    metadata = owned_by("Job", owner or name, creationTimestamp=f"2026-03-{created}:00:00Z")
    return pod(name, requests={GPU: "1"}, node=on, metadata=metadata)


def gpu_node(name: str) -> Object:
    return node(name, allocatable={"cpu": "4", "pods": "110", GPU: "1"})


def test_holders_of_a_used_up_resource_are_named() -> None:
    holders = holder("new", "a", "10T08"), holder("old", "b", "05T09")

    found = explained(gpu_node("a"), gpu_node("b"), *holders, wanted(more={GPU: "1"}))

    names = "Job new", "Job old"
    assert parts_of(found).lacks({"Used by": names, "2": ("Stop", *names)}) == []


def test_workload_that_holds_all_of_a_resource_itself_is_not_told_to_stop() -> None:
    waiting = wanted(more={GPU: "1"}, metadata=owned_by("Job", "train"))

    found = explained(gpu_node("a"), holder("first", "a", "10T08", "train"), waiting)

    assert "Job train" in parts_of(found)["Used by"]
    assert "Stop" not in parts_of(found)["fixes"]


@pytest.mark.parametrize(("count", "is_told"), [(3, False), (4, True)])
def test_many_pods_that_wait_for_the_same_resource_are_counted(count: int, is_told: bool) -> None:
    recorded = {"type": "PodScheduled", "status": "False", "message": "1 Insufficient cpu."}
    status = {"phase": "Pending", "conditions": [recorded]}
    others = [pod(f"other-{n}", requests={"cpu": "2"}, status=status) for n in range(count)]

    needs = parts_of(explained(*FULL, *others))["Needs"]

    assert ("4 other pods" in needs and "8 cpu" in needs) == is_told
    assert ("other pods wait" in needs) == is_told


@pytest.mark.parametrize(
    ("resource", "spec"), [("cpu", {"nodeSelector": {"pool": "other"}}), ("cpu.io/shared", {})]
)
def test_pods_that_wait_for_other_nodes_or_resources_are_not_counted(resource, spec) -> None:
    recorded = {"type": "PodScheduled", "status": "False", "message": f"1 Insufficient {resource}."}
    status = {"phase": "Pending", "conditions": [recorded]}
    others = [
        pod(f"other-{n}", requests={resource: "2"}, status=status, spec=spec) for n in range(4)
    ]

    assert "other pods wait" not in row_text(explained(*FULL, *others).diagnosis)
