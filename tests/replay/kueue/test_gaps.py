"""What the replay of Kueue does not model or did not read is reported, never guessed."""

import pytest

from kschedx.replay.kueue.results import KueueGap, QueueObstacle, UncheckedPart
from tests.replay.kueue.objects import (
    Json,
    flavor,
    kueue,
    queue,
    replay,
    running,
    settings,
    waiting,
)

JOB = waiting("a", "q", 1)
CLUSTER_QUEUE, LOCAL_QUEUE = queue("q", 4)
ACTIVE = {"conditions": [{"type": "Active", "status": "True"}]}
MULTI = {"conditions": [{"type": "Active", "status": "False", "reason": "Terminating"}]}
IN_A_RACK = {"name": "main", "topologyRequest": {"required": "example.com/rack"}}
ELASTIC = {"name": "a", "annotations": {"kueue.x-k8s.io/elastic-job": "true"}}

CASES: dict[str, tuple[list[Json], UncheckedPart]] = {
    "topology": ([flavor(topologyName="racks")], UncheckedPart(KueueGap.TOPOLOGY, "small")),
    "a request for topology": (
        [JOB | {"spec": {"queueName": "q", "podSets": [IN_A_RACK]}}],
        UncheckedPart(KueueGap.TOPOLOGY_REQUEST, "main"),
    ),
    "device claims": (
        [waiting("a", "q", 1, resourceClaims=[{"name": "gpu"}])],
        UncheckedPart(KueueGap.DEVICE_CLAIMS, "default/a"),
    ),
    "elastic job": (
        [JOB | {"metadata": ELASTIC}],
        UncheckedPart(KueueGap.ELASTIC_JOB, "default/a"),
    ),
    "order by past usage": (
        queue("q", 4, admissionScope={"admissionMode": "UsageBasedAdmissionFairSharing"}),
        UncheckedPart(KueueGap.ADMISSION_FAIR_SHARING, "q"),
    ),
    "admission check": (
        [
            *queue("q", 4, admissionChecksStrategy={"admissionChecks": [{"name": "dws"}]}),
            kueue("AdmissionCheck", "dws", {}, status=ACTIVE),
        ],
        UncheckedPart(KueueGap.ADMISSION_CHECK, "dws", makes_verdict_uncertain=False),
    ),
    "blockAdmission": (
        [settings("waitForPodsReady: {blockAdmission: true}"), running("x", "q", 1, ready=False)],
        UncheckedPart(KueueGap.BLOCK_ADMISSION, "default/x"),
    ),
    "cohorts in a circle": (
        [
            *queue("q", 4, cohortName="c"),
            kueue("Cohort", "c", {"parentName": "d"}),
            kueue("Cohort", "d", {"parentName": "c"}),
        ],
        UncheckedPart(KueueGap.COHORT_CIRCLE, "c"),
    ),
    "feature gate": (
        [settings("featureGates: {PartialAdmission: false, MultiKueue: false}")],
        UncheckedPart(KueueGap.FEATURE_GATE, "PartialAdmission"),
    ),
    "inactive for another reason": (
        [CLUSTER_QUEUE | {"status": MULTI}],
        UncheckedPart(KueueGap.REPORTED_INACTIVE, "Terminating"),
    ),
    "v1beta1": (
        [CLUSTER_QUEUE | {"apiVersion": "kueue.x-k8s.io/v1beta1"}],
        UncheckedPart(KueueGap.OLD_VERSION, "v1beta1", makes_verdict_uncertain=False),
    ),
    "broken settings": (
        [settings("[")],
        UncheckedPart(KueueGap.SETTINGS, makes_verdict_uncertain=False),
    ),
}


@pytest.mark.parametrize(("changed", "expected"), CASES.values(), ids=CASES.keys())
def test_unmodelled_feature_is_not_checked(changed: list[Json], expected: UncheckedPart) -> None:
    result = replay(settings(), flavor(), CLUSTER_QUEUE, LOCAL_QUEUE, JOB, *changed)
    parts = result.workloads["default/a"].not_checked

    assert [part for part in parts if part.gap is not KueueGap.PODS_READY_TIMEOUT] == [expected]


def test_timeout_is_not_checked_for_pods_that_are_not_ready() -> None:
    starting = running("y", "q", 1, ready=False)
    result = replay(settings(), flavor(), *queue("q", 4), running("x", "q", 1), starting)

    assert [workload.not_checked for workload in result.workloads.values()] == [
        (),
        (UncheckedPart(KueueGap.PODS_READY_TIMEOUT, "30m", makes_verdict_uncertain=False),),
    ]


SELECTIVE = queue("q", 4, namespaceSelector={"matchLabels": {"team": "a"}})
UNREAD: dict[str, tuple[list[Json], QueueObstacle | None, QueueObstacle]] = {
    "LocalQueue": ([], QueueObstacle.NOT_READ, QueueObstacle.NO_LOCAL_QUEUE),
    "ClusterQueue": ([LOCAL_QUEUE], QueueObstacle.NOT_READ, QueueObstacle.NO_CLUSTER_QUEUE),
    "ResourceFlavor": ([LOCAL_QUEUE, CLUSTER_QUEUE], None, QueueObstacle.CLUSTER_QUEUE_INACTIVE),
}


@pytest.mark.parametrize("kind", UNREAD)
def test_object_of_an_unread_kind_is_not_called_missing(kind: str) -> None:
    objects, if_unread, if_complete = UNREAD[kind]
    verdict = replay(JOB, *objects, complete=False).workloads["default/a"]

    assert verdict.obstacle is if_unread
    assert UncheckedPart(KueueGap.UNREAD_KIND, kind) in verdict.not_checked
    assert replay(JOB, *objects).workloads["default/a"].obstacle is if_complete


def test_labels_of_an_unread_namespace_are_not_checked() -> None:
    verdict = replay(flavor(), *SELECTIVE, JOB, complete=False).workloads["default/a"]

    assert verdict.obstacle is None
    assert UncheckedPart(KueueGap.UNREAD_KIND, "Namespace") in verdict.not_checked


def test_holders_that_the_file_lacks_are_not_checked() -> None:
    busy = CLUSTER_QUEUE | {"status": {"reservingWorkloads": 2}}
    result = replay(flavor(), busy, LOCAL_QUEUE, running("x", "q", 1), JOB, complete=False)

    assert UncheckedPart(KueueGap.UNREAD_HOLDERS, "q") in result.workloads["default/a"].not_checked


def test_status_of_a_queue_shows_fair_sharing_if_the_settings_were_not_read() -> None:
    fair = CLUSTER_QUEUE | {"status": {"fairSharing": {"weightedShare": 0}}}

    assert replay(flavor(), fair).settings.fair_sharing is not None
    assert replay(flavor(), CLUSTER_QUEUE).settings.fair_sharing is None
