"""The overview counts the pods that a kubelet rejected, and does not dramatize leftovers."""

import msgspec
import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.output.reports.cards.why_rows import other_pod_rows
from kschedx.output.reports.why import WhyReport
from kschedx.rows.row import Label
from tests.builders import node, pod, setup, snapshot
from tests.questions import FIXTURES, ask
from tests.screens import flat

OWNED = {"ownerReferences": [{"kind": "ReplicaSet", "name": "web", "controller": True}]}
WEB = msgspec.convert(
    {"metadata": {"name": "web", "namespace": "default"}, "spec": {"replicas": 1}}, ReplicaSet
)


def replica(name: str, day: int = 1, **status: str) -> Pod:
    created = {"creationTimestamp": f"2026-03-0{day}T10:00:00Z"}
    return pod(name, node="n1", metadata=OWNED | created, status=status)


def failed(name: str, reason: str = "OutOfcpu", day: int = 2) -> Pod:
    return replica(name, day, phase="Failed", reason=reason)


def report(*objects: Object, target: str | None = None) -> WhyReport:
    return why(snapshot(node(), *objects), WhyQuestion(target), setup())


def test_rejected_pods_are_grouped_by_reason() -> None:
    found = report(WEB, failed("a"), failed("b", day=3), failed("c", "NodeAffinity"))

    assert (
        found.message
        == "No pod is Pending in any namespace, but 3 pods were rejected by a kubelet."
    )
    assert [
        (row.pod_count, row.target, row.message.partition(": ")[2]) for row in found.overview
    ] == [
        (2, "default/b", "the node had too little free cpu"),
        (1, "default/c", "the node's labels did not match its selector or affinity"),
    ]
    assert (found.pod_count, found.finding) == (0, False)


def test_leftovers_of_a_healthy_workload_stay_out_of_the_headline_and_the_table() -> None:
    found = report(WEB, failed("a", "UnexpectedAdmissionError"), replica("b", 3))

    assert (found.message, found.overview) == ("No pod is Pending in any namespace.", ())
    (row,) = other_pod_rows(found)
    assert (row.label, row.is_detail) == (Label.FOUND, False)
    assert "1 Failed pod of ReplicaSet default/web, only left over" in row.text
    assert not found.finding


def test_replacement_that_the_kubelet_has_not_yet_seen_does_not_count() -> None:
    found = report(WEB, failed("a"), replica("b", 3, phase="Pending"))

    assert [group.leftover for group in found.rejected] == [False]


@pytest.mark.parametrize(("day", "leftover"), [(1, False), (3, True)])
def test_without_the_workload_only_a_newer_pod_replaces_one(day: int, leftover: bool) -> None:
    assert [g.leftover for g in report(failed("a"), replica("b", day)).rejected] == [leftover]


@pytest.mark.parametrize("reason", ["", "Evicted", "DeadlineExceeded"])
def test_pod_that_failed_after_it_ran_is_not_counted(reason: str) -> None:
    assert report(WEB, failed("a", reason)).rejected == ()


def test_workload_names_the_rejection_of_its_missing_pods() -> None:
    found = report(WEB, failed("a"), target="rs/web")

    assert found.message.endswith("a kubelet rejected them, as the node had too little free cpu.")


def test_overview_prints_the_rejection_and_the_command_for_its_fix() -> None:
    screen = flat(ask("why", "-f", str(FIXTURES / "reports/node-name-of-full-node.yaml")).out)

    assert "rejected by the kubelet" in screen
    assert "too little free memory" in screen
    assert "kschedx why runners/ci-x8k2p-runner-m4t7q-workflow" in screen
