"""What nodes would refuse once the pod itself is accepted; never part of the verdict."""

from typing import Any

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.devices import (
    DeviceClaim,
    DeviceRequest,
    ExactDeviceRequest,
    ResourceClaim,
    ResourceClaimSpec,
)
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.node_results import RuleResult
from tests.builders import node, pod, snapshot
from tests.builders import replay as replay_of
from tests.builders import setup as setup_of
from tests.storage_builders import ZONE, claim, storage_class, volume

NODES = (node("n1"), node("n2"), node("n3", allocatable={"cpu": "1"}))
UNBOUND = claim("a", "", namespace="default")
GOING = claim("a", bound="v", metadata={"deletionTimestamp": "2026-03-10T09:00:00Z"})
IN_ZONE_1 = (
    claim("b", bound="v"),
    volume("v", places=[[(ZONE, "In", ["z1"])]], phase="Bound"),
    storage_class("waits"),
)
ZONED = (node("n1", labels={ZONE: "z1"}), node("n2", labels={ZONE: "z2"}))
GPU = DeviceRequest("gpu", ExactDeviceRequest("no-such-class"))
GPU_CLAIM = ResourceClaim(
    metadata=ObjectMeta(name="gpu", namespace="default"),
    spec=ResourceClaimSpec(DeviceClaim((GPU,))),
)
WITH_GPU = {"resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}]}
NAMES_APART = {
    "affinity": {
        "nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {
                "nodeSelectorTerms": [
                    {
                        "matchFields": [
                            {"key": "metadata.name", "operator": "In", "values": [name]}
                            for name in ("n1", "n2")
                        ]
                    }
                ]
            }
        }
    }
}


def using(*claims: str, cpu: str = "1", **fields: Any) -> Object:
    spec = {
        **fields.pop("spec", {}),
        "volumes": [{"name": c, "persistentVolumeClaim": {"claimName": c}} for c in claims],
    }
    return pod("p", requests={"cpu": cpu}, spec=spec, **fields)


SUPPOSED: dict[str, tuple[tuple[Object, ...], str]] = {
    "all nodes would fit": (
        (*NODES, UNBOUND, using("a")),
        "once the claim is bound, n1, n2 and n3 would fit",
    ),
    "some would not": (
        (*NODES, UNBOUND, using("a", cpu="2")),
        "once the claim is bound, n1 and n2 would fit; 1 of 3 nodes would still reject the pod: "
        "insufficient cpu",
    ),
    "none would": (
        (*NODES, UNBOUND, using("a", cpu="9")),
        "once the claim is bound, all 3 nodes would still reject the pod: insufficient cpu",
    ),
    "for several causes": (
        (node("n1", unschedulable=True), node("n2"), UNBOUND, using("a", cpu="9")),
        "once the claim is bound, both nodes would still reject the pod: insufficient cpu on 2, "
        "cordoned on 1",
    ),
    "a claim that does not exist": (
        (node("n1"), using("a", cpu="9")),
        (
            "once the claim exists and is bound, the only node would still reject the pod: "
            "insufficient cpu"
        ),
    ),
    "a claim on its way out": (
        (node("n1"), GOING, volume("v"), using("a")),
        "once the claim is recreated, n1 would fit",
    ),
    "another claim in the way": (
        (node("n1"), UNBOUND, using("a", "gone")),
        "once claim default/gone exists and is bound and claim default/a is bound, n1 would fit",
    ),
    "another claim's volume still holds": (
        (*ZONED, *IN_ZONE_1, UNBOUND, using("a", "b")),
        "once the claim is bound, n1 would fit; 1 of 2 nodes would still reject the pod: "
        "volume of claim default/b is only accessible from topology.kubernetes.io/zone in (z1)",
    ),
    "names of nodes that exclude each other": (
        (node("n1"), node("n2"), using(cpu="9", spec=NAMES_APART)),
        "once NodeAffinity is ignored, both nodes would still reject the pod: insufficient cpu",
    ),
    "a device class is missing as well": (
        (node("n1"), UNBOUND, GPU_CLAIM, using("a", spec=WITH_GPU)),
        "once claim default/a is bound and claim default/gpu names a DeviceClass that exists, "
        "n1 would fit if it has the devices",
    ),
}
UNREADABLE = {
    "topologySpreadConstraints": [
        {
            "maxSkew": 1,
            "topologyKey": "zone",
            "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": {"matchLabels": {"a": "-"}},
        }
    ]
}


def explained(*objects: Object, minor: int = 35) -> Explanation:
    replay = replay_of(snapshot(*objects), Release(minor))
    asked = replay.snapshot.get(Pod, "default/p")
    assert asked is not None
    return replay.explain(asked)


@pytest.mark.parametrize(("objects", "sentence"), SUPPOSED.values(), ids=SUPPOSED.keys())
def test_pod_rejected_before_nodes_also_gets_the_later_blockers(
    objects: tuple[Object, ...], sentence: str
) -> None:
    explanation = explained(*objects)

    assert explanation.situation is Situation.REJECTED_BEFORE_NODES
    assert explanation.also_blocked is not None
    assert explanation.also_blocked.message == sentence


def test_later_blocker_can_be_a_scheduler_error() -> None:
    explanation = explained(node("n1"), UNBOUND, using("a", spec=UNREADABLE)).also_blocked

    assert explanation is not None
    assert explanation.message.startswith(
        "once the claim is bound, the scheduler would fail with an internal error: running"
    )


def test_later_blockers_do_not_change_the_scheduler_message() -> None:
    message = "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims. not found"
    recorded = {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}
    explanation = explained(*NODES, UNBOUND, using("a", cpu="9", status=recorded))

    assert explanation.scheduler_message == message
    assert explanation.agreement is not None
    assert explanation.agreement.status is AgreementStatus.AGREES
    assert explanation.situation is Situation.REJECTED_BEFORE_NODES
    assert (explanation.feasible, explanation.winners, explanation.blockers) == ((), (), ())
    assert explanation.diagnosis.code == "no-matching-volume"
    assert "too much cpu" in explanation.message


def test_later_blockers_are_reported_only_for_a_pod_rejected_before_nodes() -> None:
    assert explained(*NODES, using(cpu="9")).also_blocked is None
    assert explained(*NODES, using()).also_blocked is None


def test_gated_pod_gets_later_blockers_in_its_hypothetical_explanation() -> None:
    gated = using("a", cpu="2", spec={"schedulingGates": [{"name": "example.com/quota"}]})
    explanation = explained(*NODES, UNBOUND, gated)

    assert explanation.also_blocked is None
    assert explanation.otherwise is not None
    assert explanation.otherwise.also_blocked is not None
    assert explanation.otherwise.also_blocked.feasible == ("n1", "n2")


def test_single_node_report_evaluates_the_other_rules_too() -> None:
    held = snapshot(*ZONED, *IN_ZONE_1, UNBOUND, using("a", "b", cpu="9"))
    report = why(held, WhyQuestion("p", node="n2"), setup_of(Release(35))).node

    assert report is not None
    assert not report.fits
    assert report.supposes == ("claim default/a is bound",)
    assert [
        (rule.plugin, [cause.code for cause in rule.causes])
        for rule in report.rules
        if rule.result is RuleResult.REJECTS
    ] == [
        ("NodeResourcesFit", ["insufficient-resource"]),
        ("VolumeBinding", ["claim-not-bound", "volume-out-of-reach"]),
    ]


def test_single_node_report_shows_a_scheduler_error() -> None:
    held = snapshot(node("n1"), using(spec=UNREADABLE))
    report = why(held, WhyQuestion("p", node="n1"), setup_of(Release(35))).node

    assert report is not None
    assert report.error.startswith('running PreFilter plugin "PodTopologySpread"')
    assert (report.fits, report.rules) == (False, ())


@pytest.mark.parametrize(
    "spec", [{"schedulerName": "mine"}, {"schedulingGates": [{"name": "example.com/quota"}]}]
)
def test_single_node_report_assumes_that_the_pod_is_tried(spec: dict[str, Any]) -> None:
    held = snapshot(node("n1"), using(spec=spec))
    report = why(held, WhyQuestion("p", node="n1"), setup_of(Release(35))).node

    assert report is not None
    assert report.fits
    assert report.supposes == ("the scheduler tries the pod",)
