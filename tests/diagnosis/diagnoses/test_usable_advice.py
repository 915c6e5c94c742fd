"""The limits of the rules that choose the deciding cause and a first fix that can be used."""

import json
from typing import Any

import pytest

from kschedx.advice.edits.resources import mildest_fitting_cut
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.events import ReportedMessage
from tests.builders import node, pod, replay, setup, snapshot
from tests.diagnosis.diagnoses.answers import ROLE, advice, answer
from tests.diagnosis.diagnoses.placed_pods import (
    NO_IP,
    NOW,
    OLD,
    READY,
    event,
    initializing,
    placed,
)
from tests.lines import fix_sentences, row_text
from tests.questions import ask

FULL = node("worker", allocatable={"pods": "1"}), pod("other", node="worker")


@pytest.mark.parametrize(
    ("key", "value", "words", "labels"),
    [
        ("kubernetes.io/os", "windows", "Add a Windows node pool.", False),
        ("node.kubernetes.io/instance-type", "m5.large", "pool with instance type m5.large", False),
        ("agentpool", "batch", "Add a node pool named batch.", False),
        ("nvidia.com/gpu.product", "A100", "pool with GPU model A100", False),
        ("team", "a", "but with the label team=a", True),
    ],
)
def test_machine_labels_need_another_pool(key: str, value: str, words: str, labels: bool) -> None:
    told = " ".join(advice(answer(node(), pod(spec={"nodeSelector": {key: value}}))))
    assert words in told
    assert ("Label n1" in told) is labels


@pytest.mark.parametrize(
    ("name", "labels", "kind", "code"),
    [
        ("n0", {ROLE: ""}, RemedyKind.BORROW_NODES, "no-pod-slot"),
        ("k8s-master-0", {}, RemedyKind.BORROW_NODES, "no-pod-slot"),
        ("postmaster", {}, RemedyKind.UNCORDON, "cordoned-nodes"),
        ("es-master-0", {"agentpool": "es"}, RemedyKind.UNCORDON, "cordoned-nodes"),
    ],
)
def test_only_a_control_plane_cordon_reserves_its_node(
    name: str, labels: dict[str, str], kind: RemedyKind, code: str
) -> None:
    found = answer(node(name, labels=labels, unschedulable=True), *FULL, pod())
    assert [fix.remedy_kind for fix in found.fixes.items if fix.codes == ("uncordon",)] == [kind]
    assert found.diagnosis.code == code


@pytest.mark.parametrize(("others", "selector"), [((), {}), (FULL, {ROLE: ""})])
def test_a_needed_control_plane_is_uncordoned(others: tuple[Object, ...], selector: Any) -> None:
    master = node("n0", labels={ROLE: ""}, unschedulable=True)
    found = answer(master, *others, pod(spec={"nodeSelector": selector}))
    assert found.fixes is not None
    assert (found.diagnosis.code, found.fixes.items[0].codes) == ("cordoned-nodes", ("uncordon",))


@pytest.mark.parametrize(("cpu", "code"), [("4", "pod-too-large"), ("16", "cordoned-nodes")])
def test_a_request_above_every_node_decides(cpu: str, code: str) -> None:
    cordoned = node("n2", allocatable={"cpu": cpu}, unschedulable=True)
    found = answer(node(), cordoned, pod(requests={"cpu": "8"}))
    assert found.diagnosis.code == code
    assert ("cordoned" in found.message) is (code == "cordoned-nodes")


@pytest.mark.parametrize(("labels", "adds"), [({ROLE: ""}, False), ({}, True)])
def test_a_single_computer_is_only_repaired(labels: dict[str, str], adds: bool) -> None:
    taint = {"key": "node.kubernetes.io/disk-pressure", "effect": "NoSchedule"}
    told = advice(answer(node(labels=labels, taints=[taint]), pod()))
    assert any(text.startswith("Add a") for text in told) is adds


@pytest.mark.parametrize(
    ("before", "free", "after"),
    [(1000, 582, 550), (4000, 1582, 1500), (100, 7, 5), (4000, 2000, 2000)],
)
def test_a_lowered_request_is_round(before: int, free: int, after: int) -> None:
    requesting, cluster = pod(requests={"cpu": f"{before}m"}), replay(snapshot()).cluster
    edit = mildest_fitting_cut(
        requesting,
        requesting.spec.containers[0],
        "cpu",
        lambda p: cluster.view(p).requests.get("cpu", 0) - free,
    )
    assert edit is not None
    assert edit.after == after


def waiting(**status: Any) -> Pod:
    container = initializing(state={"running": {}}, **status)
    return replace(container, metadata=replace(container.metadata, labels={"release": "shop"}))


HUGE = {"cpu": "64"}
CRASHES = {"containerStatuses": [{"state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}
DB = pod("db", labels={"release": "shop"}, requests=HUGE)


@pytest.mark.parametrize(
    ("objects", "awaited"),
    [
        ((waiting(), pod("a", requests=HUGE), DB), "pod db"),
        ((waiting(), pod("a", node="n1", status=CRASHES)), ""),
        ((waiting(), pod("a", namespace="other"), pod("b", node="n1")), ""),
        ((waiting(restartCount=3), pod("a", requests=HUGE)), ""),
        ((waiting(restartCount=3), DB), "pod db"),
    ],
)
def test_an_init_container_waits_for_stuck_pods_of_its_release(
    objects: tuple[Object, ...], awaited: str
) -> None:
    found = answer(READY, *objects).diagnosis

    assert found.facts["waits_for"] == awaited
    assert [lead.subject for lead in found.leads] == (["pod default/db"] if awaited else [])


def test_the_root_cause_is_listed_before_its_followers() -> None:
    root = placed("ErrImagePull", name="z", labels={"release": "shop"})
    report = why(replace(snapshot(READY, waiting(), root), taken_at=NOW), WhyQuestion(), setup())
    assert [each.pod.name for each in report.explanations] == ["z", "p"]


@pytest.mark.parametrize(
    ("events", "actions"),
    [
        ((), ["Read", "Delete"]),
        ((event("Scheduled"),), ["Delete", "Read"]),
        ((event("SandboxChanged"),), ["Delete", "Read"]),
        ((event("Pulling"),), ["Read"]),
    ],
)
def test_a_stuck_pod_is_deleted(events: tuple[Object, ...], actions: list[str]) -> None:
    assert [text.split()[0] for text in advice(answer(READY, placed(), *events))] == actions


@pytest.mark.parametrize(("joined", "restarted"), [("2026-01-01T00:00:00Z", True), (OLD, False)])
def test_the_first_start_of_a_node_is_no_restart(joined: str, restarted: bool) -> None:
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": "2026-03-10T09:02:00Z"}
    host = node(status={"conditions": [ready]})
    host = replace(host, metadata=replace(host.metadata, creation_timestamp=joined))
    assert ("Ready again" in row_text(answer(host, placed()).diagnosis)) is restarted


@pytest.mark.parametrize(("pods", "first"), [(3, "Release any addresses"), (60, "Add addresses")])
def test_reservations_are_suspected_only_with_few_pods(pods: int, first: str) -> None:
    others = (pod(f"o{number}", node="n1") for number in range(pods))
    assert advice(answer(READY, placed(), NO_IP, *others))[0].startswith(first)


@pytest.mark.parametrize(
    ("message", "quote"),
    [
        ("full / range: net.IPNet{IP:net.IP{0xa}, Mask:net.IPMask{0xff}}", "full"),
        ("bad &v1.Pod{Name:x} given", "bad ... given"),
        ('got {"code": 7}', "got {'code': 7}"),
    ],
)
def test_go_structs_are_not_quoted(message: str, quote: str) -> None:
    assert ReportedMessage.of("Failed", message).quote == quote


def test_a_planned_pod_is_not_recreated(tmp_path) -> None:
    requesting = pod(requests={"cpu": "5"})
    container = {"name": "c", "image": "app", "resources": {"requests": {"cpu": "8"}}}
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}}
    path = tmp_path / "pod.json"
    path.write_text(json.dumps(manifest | {"spec": {"containers": [container]}}))

    report = json.loads(ask("check", str(path), "-f", "example:idle", "-o", "json").out)

    fix = report["findings"][0]["fixes"][0]
    assert [step["code"] for step in fix["steps"]] == ["lower-request"]
    assert "recreate" not in " ".join(fix_sentences(fix)).lower()
    assert "recreate the pod" in advice(answer(node(), requesting))[0]
