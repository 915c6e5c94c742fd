"""Parts of the screen that the bundled examples do not show."""

from typing import Any

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.base.record import replace
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.statefulset import StatefulSet, StatefulSetSpec
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from tests.builders import budget, node, pod, snapshot
from tests.builders import setup as setup_of
from tests.screens import Screen
from tests.storage_builders import claim

DELETED = {"deletionTimestamp": "2026-03-10T09:00:00Z", "finalizers": ["example.com/backup"]}
TAINTED = node("n1", taints=[{"key": "new", "effect": "NoSchedule"}])


def low(name: str = "low", **fields: Any) -> Object:
    return pod(name, requests={"cpu": "4"}, priority=-1, **{"node": "n1", **fields})


def owned(name: str, **fields: Any) -> Object:
    reference = {"kind": "StatefulSet", "name": "db", "controller": True}
    return pod(name, metadata={"ownerReferences": [reference]}, **fields)


WANTING = pod("p", requests={"cpu": "1"})
CLAIMING = {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}
CLAIMING_TWO = {
    "volumes": [*CLAIMING["volumes"], {"name": "g", "persistentVolumeClaim": {"claimName": "gone"}}]
}

SCREENS: dict[str, tuple[tuple[Object, ...], str | None, str, dict[str, list[str]], list[str]]] = {
    "waiting for victims": (
        (
            node(),
            low(metadata=DELETED, spec={"terminationGracePeriodSeconds": 60}),
            pod("p", requests={"cpu": "1"}, status={"nominatedNodeName": "n1"}),
        ),
        "p",
        "fits n1 once pod low",
        {"Preemption": ["nominated n1"]},
        [
            """\
Nominated  n1
Waits for  default/low (priority -1), terminating until 2026-03-10T09:00:00Z, grace period 60 s,
           finalizers example.com/backup
Then       the pod fits n1
"""
        ],
    ),
    "a nominated node that is gone": (
        (node(), pod("p", requests={"cpu": "9"}, status={"nominatedNodeName": "n9"})),
        "p",
        "4 cpu",
        {"Needs": ["9 cpu"]},
        ["Nominated  n9, which was not found\n", "Room        n1 is short of cpu by 5\n"],
    ),
    "drift": (
        (TAINTED, pod("p", node="n1")),
        "p",
        "Running on n1: it would no longer fit",
        {"Nodes": ["new:NoSchedule"]},
        ["Drift  the pod no longer fits this node: does not tolerate taint new:NoSchedule\n"],
    ),
    "a kubelet that has not begun": (
        (node(), pod("p", node="n1", status={"phase": "Pending"})),
        "p",
        "Pending on n1: the kubelet",
        {"Found": ["no container status"]},
        [
            """\
Kubelet  the kubelet has not reported any container yet
Drift    none: the pod still fits this node
"""
        ],
    ),
    "a kubelet that refused": (
        (
            node(),
            pod(
                "p",
                node="n1",
                status={"phase": "Failed", "reason": "OutOfcpu", "message": "Pod was rejected"},
            ),
        ),
        "p",
        "rejected by n1",
        {"Reported": ["OutOfcpu"]},
        ["Kubelet  OutOfcpu: Pod was rejected\n"],
    ),
    "a node that is not there": (
        (node(), pod("p", node="n7")),
        "p",
        "Running on n7",
        {},
        ["Node  n7 was not found\n"],
    ),
    "another scheduler's pod": (
        (node(), pod("p", spec={"schedulerName": "mine"})),
        "p",
        "scheduler mine has not tried",
        {"Nodes": ["default scheduler", "n1"]},
        [
            "Rejected  schedulerName is mine, but this scheduler only serves default-scheduler\n",
            """\
Details    no scheduler has tried the pod yet: it has no PodScheduled condition
Not known  whether a scheduler with this name is running

If it were tried: the scheduler would choose n1
""",
        ],
    ),
    "pods that were never created": (
        (
            node(),
            StatefulSet(
                metadata=ObjectMeta(name="db", namespace="default"),
                spec=StatefulSetSpec(replicas=3),
            ),
            owned("db-0", node="n1"),
        ),
        "sts/db",
        (
            "StatefulSet default/db lacks 2 of its 3 pods: "
            "the next pod waits until db-0 is Ready (OrderedReady)."
        ),
        {},
        [],
    ),
    "what comes after a claim": (
        (
            node(),
            node("n2", allocatable={"cpu": "500m"}),
            claim("data", ""),
            pod("p", requests={"cpu": "1"}, spec=CLAIMING),
        ),
        "p",
        "claim data",
        {"Needs": ["without a class"]},
        [
            "Rejected  PersistentVolumeClaim default/data is not bound and has no StorageClass\n",
            """\
Details    StorageClasses found: none; none is the default
Then       once the claim is bound, n1 would fit; 1 of 2 nodes would still reject the pod:
           insufficient cpu
Not known  which nodes the pod can use until its volume is bound
Scheduler  0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims. not found

Other causes, once the claim is bound:
  nodes  blocked by        detail
      1  insufficient cpu  n2: needs 1 cpu, 500m of 500m free
""",
        ],
    ),
    "two claims in the way": (
        (node(), claim("data", ""), pod("p", spec=CLAIMING_TWO)),
        "p",
        "claim gone does not exist",
        {"Then": ["default/data", "not bound"]},
        [
            """\
Then       PersistentVolumeClaim default/data is not bound and has no StorageClass
           once claim default/gone exists and is bound and claim default/data is bound, n1 would fit
Not known  which nodes the pod can use until its volumes are bound
"""
        ],
    ),
    "no Pending pod": (
        (node(), pod("p", node="n1")),
        None,
        "No pod is Pending in any namespace.",
        {},
        [],
    ),
}


@pytest.mark.parametrize("name", SCREENS)
def test_answer_has_the_expected_verdict_rows_and_details(name: str) -> None:
    objects, target, verdict, rows, details = SCREENS[name]
    report = why(snapshot(*objects), WhyQuestion(target), setup_of(Release()))
    short, whole = render_why(report, Style()), render_why(report, Style(details=True))

    assert Screen.of(short).lacks([verdict], rows) == []
    assert [lines for lines in details if f"\n{lines}" not in whole] == []


def test_a_pod_that_has_ended_does_not_drift() -> None:
    ended = pod("p", node="n1", status={"phase": "Succeeded"})
    report = why(snapshot(node(), ended), WhyQuestion("p"), setup_of(Release()))

    assert "Drift" not in render_why(report, Style(details=True))


def _recorded(name: str, message: str) -> Object:
    condition = {"type": "PodScheduled", "status": "False", "message": message}
    return pod(name, requests={"cpu": "9"}, status={"conditions": [condition]})


STALE = "0/1 nodes are available: 1 node(s) were unschedulable."
TODAY = (
    "0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: 0/1 "
    "nodes are available: 1 Preemption is not helpful for scheduling."
)


@pytest.mark.parametrize(
    ("messages", "differing", "said"),
    [
        ((STALE,), "1 pod", "1 different"),
        ((STALE, STALE), "2 pods", "2 different"),
        ((TODAY, STALE), "1 pod", "1 matching, 1 different"),
    ],
)
def test_overview_says_how_many_recorded_messages_agree(
    messages: tuple[str, ...], differing: str, said: str
) -> None:
    pods = [_recorded(f"p{index}", message) for index, message in enumerate(messages)]
    report = why(snapshot(node(), *pods), WhyQuestion(None), setup_of(Release()))

    assert f"for {differing}," in Screen.of(render_why(report, Style())).rows["Unsure"]
    assert render_why(report, Style(details=True)).endswith(f" Recorded messages: {said}.\n")


PREEMPTION: dict[str, tuple[tuple[Object, ...], str]] = {
    "nobody of lower priority": (
        (node(), pod("equal", requests={"cpu": "4"}, node="n1"), WANTING),
        "cannot help: 1 node has no pods of lower priority",
    ),
    "nothing to gain": (
        (TAINTED, WANTING),
        "cannot help: evicting pods does not help on 1 node",
    ),
    "not enough even then": (
        (
            node(),
            pod("high", requests={"cpu": "3500m"}, node="n1", priority=5),
            pod("low", requests={"cpu": "500m"}, node="n1", priority=-1),
            WANTING,
        ),
        "cannot help: insufficient cpu on 1 node even without all pods of lower priority",
    ),
    "never": (
        (node(), low(), pod("p", requests={"cpu": "1"}, spec={"preemptionPolicy": "Never"})),
        "not eligible due to preemptionPolicy=Never",
    ),
    "a budget": (
        (node(), low(labels={"app": "low"}), budget("careful", labels={"app": "low"}), WANTING),
        "would evict default/low (priority -1) on n1; violates disruption budget default/careful",
    ),
    "equally good nodes": (
        (node(), node("n2"), low(), low("low2", node="n2"), WANTING),
        "would evict default/low (priority -1) on n1; n2 is equally good; violates no disruption "
        "budget",
    ),
}


@pytest.mark.parametrize(("objects", "said"), PREEMPTION.values(), ids=PREEMPTION.keys())
def test_preemption_section_has_the_expected_sentence(
    objects: tuple[Object, ...], said: str
) -> None:
    report = why(snapshot(*objects), WhyQuestion("p"), setup_of(Release()))

    assert f"Preemption  {said}\n" in render_why(report, Style(width=400, details=True))


def test_unread_budgets_are_mentioned() -> None:
    report = why(
        snapshot(node(), low(), WANTING, complete=False),
        WhyQuestion("p"),
        setup_of(Release()),
    )

    assert "disruption budgets" in Screen.of(render_why(report, Style())).rows["Unsure"]
    assert "disruption budgets were not read" in render_why(report, Style(width=400, details=True))


def test_assumed_version_is_marked() -> None:
    report = why(
        snapshot(node(), WANTING),
        WhyQuestion("p"),
        replace(setup_of(), version_assumed=True),
    )
    footer = render_why(report, Style(details=True)).split("\n\n")[-1]

    assert "kube-scheduler 1.35 (assumed)" in footer


@pytest.mark.parametrize(
    ("question", "lines"),
    [
        (
            WhyQuestion("p", node="n1"),
            """\

n1: the pod does not fit

  resource  needs  free   of  short by
  cpu           1     4    4         -
  pods          1   110  110         -
""",
        ),
        (
            WhyQuestion("p", with_nodes=True),
            """\

Node by node, once the claim is bound:
  node  result
  n1    fits
  n2    needs 1 cpu, 500m of 500m free
""",
        ),
    ],
)
def test_node_list_is_shown_for_a_pod_rejected_by_a_claim(
    question: WhyQuestion, lines: str
) -> None:
    held = snapshot(
        node(),
        node("n2", allocatable={"cpu": "500m"}),
        claim("data", ""),
        pod("p", requests={"cpu": "1"}, spec=CLAIMING),
    )
    text = render_why(why(held, question, setup_of(Release())), Style())

    assert lines in text
