"""The agreement meter on small clusters whose scheduler said this or that."""

from __future__ import annotations

import json
from typing import Any

import pytest

from kschedx.answers.pending.verify import verify
from kschedx.answers.question.setup import set_up
from kschedx.base.record import replace
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.api.release import parse_release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.coverage import Omission
from kschedx.output.reports.verify import VerifyReport
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.builders import node, pod, snapshot, with_coverage
from tests.builders import setup as setup_of
from tests.judges.kube_scheduler.generate.cases import cases
from tests.judges.kube_scheduler.generate.families import FAMILIES
from tests.loading import snapshot_from_objects

RELEASE = parse_release("1.35")
FULL = (
    "0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: "
    "0/1 nodes are available: 1 Preemption is not helpful for scheduling."
)


def said(message: str) -> dict[str, Any]:
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    return {"conditions": [condition | {"message": message}]}


def verified(*objects: Object, **options: Any) -> VerifyReport:
    return verify(snapshot(*objects), setup_of(RELEASE), **options)


BIG = {"cpu": "9"}
PENDING: dict[str, tuple[Pod, AgreementStatus]] = {
    "agrees": (pod(requests=BIG, status=said(FULL)), AgreementStatus.AGREES),
    "differs": (
        pod(requests=BIG, status=said("0/2 nodes are available: 2 x.")),
        AgreementStatus.DIFFERS,
    ),
    "fits now": (pod(status=said(FULL)), AgreementStatus.DIFFERS),
    "nothing recorded": (pod(requests=BIG), AgreementStatus.NONE_RECORDED),
    "words of another": (pod(requests=BIG, status=said("busy")), AgreementStatus.NOT_COMPARABLE),
}


@pytest.mark.parametrize(("waiting", "status"), PENDING.values(), ids=PENDING.keys())
def test_pending_pods_are_counted_by_agreement_status(
    waiting: Pod, status: AgreementStatus
) -> None:
    report = verified(node(), waiting)

    assert report.pending == {status: 1}
    assert report.finding is (status is AgreementStatus.DIFFERS)
    compared = status in (AgreementStatus.AGREES, AgreementStatus.DIFFERS)
    other = (
        "No Pending pod could" if status is AgreementStatus.NOT_COMPARABLE else "No Pending pod has"
    )
    assert report.message.startswith("Same message" if compared else other)


def test_first_difference_from_the_recorded_message_is_reported() -> None:
    report = verified(node(), pod(requests=BIG, status=said("0/2 nodes are available: 2 x.")))

    (one,) = report.disagreements
    assert (one.pod.key, one.difference) == ("default/p", "recorded for 2 nodes, replayed for 1")
    assert one.replayed == FULL


PLACED: dict[str, tuple[list[Object], tuple[int, list[str], list[str]]]] = {
    "two of one kind on two nodes": (
        [node(), node("n2"), pod(node="n1"), pod("q", node="n2")],
        (2, [], []),
    ),
    "would pass again": ([node(), pod(node="n1")], (1, [], [])),
    "fills its node": ([node(), pod(node="n1", requests={"cpu": "4"})], (1, [], [])),
    "its node was tainted since": (
        [node(taints=[{"key": "k", "value": "v", "effect": "NoSchedule"}]), pod(node="n1")],
        (1, ["default/p"], []),
    ),
    "its node is too full": (
        [node(allocatable={"cpu": "1"}), pod(node="n1", requests={"cpu": "2"})],
        (1, ["default/p"], []),
    ),
    "room is reserved for a nominated pod": (
        [
            node(allocatable={"cpu": "2"}),
            pod(node="n1", requests={"cpu": "2"}),
            pod(
                "nominated",
                priority=9,
                requests={"cpu": "2"},
                status={"nominatedNodeName": "n1"},
            ),
        ],
        (1, [], []),
    ),
    "its node is gone": ([node("n2"), pod(node="n1")], (0, [], ["node n1 was not found"])),
    "another scheduler's": (
        [node(), pod(node="n1", spec={"schedulerName": "volcano"})],
        (0, [], ["scheduler volcano placed it"]),
    ),
    "run from a file": (
        [
            node(taints=[{"key": "k", "effect": "NoSchedule"}]),
            pod(node="n1", metadata={"annotations": {MIRROR_POD_ANNOTATION: "x"}}),
        ],
        (0, [], []),
    ),
    "over": ([node(), pod(node="n1", status={"phase": "Succeeded"})], (0, [], [])),
    "leaving": (
        [node(), pod(node="n1", metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"})],
        (0, [], []),
    ),
}


@pytest.mark.parametrize(("objects", "expected"), PLACED.values(), ids=PLACED.keys())
def test_placed_pods_are_counted_and_checked_for_drift(
    objects: list[Object], expected: tuple[int, list[str], list[str]]
) -> None:
    report = verified(*objects)

    assert (
        report.placed,
        [drift.pod.key for drift in report.drifted],
        [unchecked.message for unchecked in report.not_checked],
    ) == expected
    assert not report.finding


def test_namespace_option_limits_the_verified_pods() -> None:
    report = verified(node(), pod(node="n1"), pod(node="n1", namespace="b"), namespace="b")

    assert report.placed == 1


def test_progress_is_reported() -> None:
    steps: list[tuple[str, int, int]] = []

    verified(node(), pod(node="n1"), pod("q"), on_progress=lambda *step: steps.append(step))

    assert steps == [("Pending pods", 1, 1), ("placed pods", 1, 1)]


def test_scheduler_version_comes_from_the_snapshot() -> None:
    stated = replace(snapshot(node()), version="v1.34.2")

    report = verify(stated, set_up(stated=stated.version))

    assert (report.scheduler, report.version_assumed) == ("kube-scheduler 1.34.2", False)


def kept_off(cluster: ClusterView, scheduler: KubeScheduler, key: str, name: str) -> bool:
    """Whether a pod's own node would refuse it, by a cluster in which it never was."""
    placed = cluster.find_pod(key)
    assert placed is not None
    without = cluster.without_pods([key])
    rules = scheduler.prepare_rules(placed, without)
    if rules.prefilter_rejection is not None or not rules.evaluates(name):
        return True
    trace = rules.trace(without.nodes[name])
    return bool(trace.verdicts) and not trace.fits_without_nominated


@pytest.mark.law
@pytest.mark.parametrize("family", ["mix", "interpod", "topology", "volumes", "ports", "nominated"])
def test_taking_a_pod_off_its_node_equals_a_cluster_without_it(family: str) -> None:
    for case in cases(family, FAMILIES[family], "verify", 12):
        texts = [json.dumps(item).encode() for item in case["objects"]]
        loaded = snapshot_from_objects(texts, RELEASE)
        report = verify(loaded, setup_of(RELEASE))
        cluster = ClusterView.of(loaded, Accounting.of(RELEASE))
        scheduler = KubeScheduler(RELEASE)
        unchecked = {one.pod.key for one in report.not_checked}
        expected = {
            placed.key
            for placed in loaded.all(Pod).values()
            if placed.spec.node_name in loaded.all(Node)
            and not placed.terminal
            and not placed.terminating
            and placed.key not in unchecked
            and kept_off(cluster, scheduler, placed.key, placed.spec.node_name)
        }

        assert {drift.pod.key for drift in report.drifted} == expected, case["id"]


def test_difference_is_not_counted_if_the_pods_of_other_namespaces_are_missing() -> None:
    some = with_coverage(snapshot(node(), pod(status=said(FULL))), omissions={Omission.SOME_PODS})

    assert verify(some, setup_of(RELEASE)).pending == {AgreementStatus.NOT_COMPARABLE: 1}
