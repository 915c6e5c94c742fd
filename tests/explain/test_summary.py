"""The sentence below the headline and the situation, on small clusters."""

from typing import Any

import pytest

from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.release import Release
from kschedx.explain.situation import Situation
from tests.builders import node, pod, snapshot
from tests.builders import replay as replay_of

GONE = {"deletionTimestamp": "2026-03-10T09:00:00Z"}
DATABASE = {"key": "dedicated", "value": "db", "effect": "NoSchedule"}
NEVER = {"preemptionPolicy": "Never"}
FIELD = {"key": "metadata.name", "operator": "In", "values": ["b"]}
TO_B = {
    "requiredDuringSchedulingIgnoredDuringExecution": {
        "nodeSelectorTerms": [{"matchFields": [FIELD]}]
    }
}

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
NEAR_DB = {
    "podAffinity": {
        REQUIRED: [
            {
                "labelSelector": {"matchLabels": {"app": "db"}},
                "topologyKey": "kubernetes.io/hostname",
            }
        ]
    }
}
OVER_RACKS = [
    {"maxSkew": 1, "topologyKey": "example.com/rack", "whenUnsatisfiable": "DoNotSchedule"}
]


def wanted(cpu: str = "1", **fields: Any) -> Object:
    return pod("wanted", requests={"cpu": cpu}, **fields)


def full(name: str = "a", **fields: Any) -> Object:
    return pod(f"on-{name}", requests={"cpu": "4"}, node=name, **fields)


SUMMARIES: dict[str, tuple[tuple[Object, ...], Situation, str]] = {
    "it fits": ((node("a"), wanted()), Situation.FITS_NOW, ""),
    "room is taken": (
        (node("a"), full(), node("b", taints=[DATABASE]), wanted()),
        Situation.FULL_NOW,
        "no room right now: the pod needs 1 cpu, but a has 0 of 4 free (short by 1; in use: 4 on-a); "
        "the pod does not tolerate taint dedicated=db:NoSchedule on b",
    ),
    "no node is large enough": (
        (node("a"), node("b", allocatable={"cpu": "8"}), wanted("9")),
        Situation.TOO_SMALL,
        "too large even for an empty node: the pod needs 9 cpu, but the largest node, b, has only 8 (short by 1)",
    ),
    "some are too small, others are closed": (
        (
            node("a"),
            node("b"),
            node("c", allocatable={"cpu": "16"}, taints=[DATABASE]),
            wanted("9"),
        ),
        Situation.TOO_SMALL,
        "too large even for an empty node: the pod needs 9 cpu, but the largest of 2 nodes, a, has only 4 (short by "
        "5); the pod does not tolerate taint dedicated=db:NoSchedule on c",
    ),
    "rules exclude all": (
        (node("a", unschedulable=True), wanted(spec={"nodeSelector": {"disk": "ssd"}})),
        Situation.PLACEMENT_EXCLUDES_ALL,
        "placement rules exclude every node: the pod requires disk in (ssd), but no node has label disk; "
        "a is cordoned",
    ),
    "a pod of lower priority can go": (
        (node("a"), full(), wanted(priority=1)),
        Situation.PREEMPTION_WILL_HELP,
        "the scheduler can make room by evicting default/on-a on a; "
        "the pod needs 1 cpu, but a has 0 of 4 free (short by 1; in use: 4 on-a)",
    ),
    "it may not evict": (
        (node("a"), full(), wanted(priority=1, spec=NEVER)),
        Situation.PREEMPTION_BY_HAND,
        "it would fit a without default/on-a, but the scheduler does not evict that pod: "
        "not eligible due to preemptionPolicy=Never; the pod needs 1 cpu, but a has 0 of 4 free (short by 1; in use: 4 on-a)",
    ),
    "the dry run takes away the pod to be near": (
        (
            node("a"),
            pod("near", labels={"app": "db"}, node="a"),
            full(),
            wanted(priority=1, spec={"affinity": NEAR_DB}),
        ),
        Situation.PREEMPTION_BY_HAND,
        "it would fit a without default/on-a, but the scheduler does not evict that pod: its dry run "
        "first removes all pods of lower priority, including default/near, which this pod must run "
        "next to; the pod needs 1 cpu, but a has 0 of 4 free (short by 1; in use: 4 on-a)",
    ),
    "no node has the label to spread over": (
        (node("a"), wanted(spec={"topologySpreadConstraints": OVER_RACKS})),
        Situation.PLACEMENT_EXCLUDES_ALL,
        "no node has label example.com/rack, so the topology spread constraint can never be met",
    ),
    "room is about to be free": (
        (node("a"), full(metadata=GONE), wanted()),
        Situation.WAITING_FOR_TERMINATING,
        "it will fit a once default/on-a has terminated; "
        "the pod needs 1 cpu, but a has 0 of 4 free (short by 1; in use: 4 on-a (terminating))",
    ),
    "it has its node": (
        (node("a"), wanted(node="a")),
        Situation.ALREADY_PLACED,
        "",
    ),
    "it is held": (
        (node("a"), wanted(spec={"schedulingGates": [{"name": "example.com/later"}]})),
        Situation.HELD_BY_GATES,
        "",
    ),
    "its only node is gone": (
        (node("a"), wanted(spec={"affinity": {"nodeAffinity": TO_B}})),
        Situation.PLACEMENT_EXCLUDES_ALL,
        "placement rules exclude every node: it may only run on b, which does not exist",
    ),
    "there are no nodes": ((wanted(),), Situation.NO_NODES, ""),
}


@pytest.mark.parametrize(("objects", "situation", "text"), SUMMARIES.values(), ids=SUMMARIES.keys())
def test_pod_gets_the_expected_situation_and_summary(
    objects: tuple[Object, ...], situation: Situation, text: str
) -> None:
    replay = replay_of(snapshot(*objects), Release(35))
    asked = replay.snapshot.get(Pod, "default/wanted")
    assert asked is not None
    explanation = replay.explain(asked, with_fixes=True).explanation

    assert (explanation.situation, explanation.summary) == (situation, text)
