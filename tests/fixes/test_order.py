"""In every recorded case, a new node is the first fix only if nothing else is wrong."""

import json

import pytest

from tests.questions import QUESTIONS, answer_to

FULL = {
    "devices-in-use",
    "drain-held-up",
    "leaving-nodes",
    "no-pod-slot",
    "nodes-full",
    "nomination-outdated",
    "preemption-refused",
    "resource-used-up",
    "room-reserved",
}
"""The diagnoses which say that the nodes that stay in the cluster have no room left."""
TIED_TO_A_ZONE = {"volume-in-zone", "volume-unreachable"}
"""The diagnoses of a pod whose data is in a zone without room. No change of the pod moves it."""
KEPT_APART = {"kept-apart", "more-replicas-than-domains"}
"""The diagnoses of a pod whose anti-affinity leaves it no node. A new one keeps the rule."""
ONE_FOR_EACH_NODE = {"pod-to-be-apart-from", "host-port-taken"}
"""The causes for which a rollout needs a node for each replica."""
HARDWARE = ("kubernetes.io/arch=", "kubernetes.io/os=", "accelerator=", "pool=")
"""The labels of machines that a pod cannot do without."""


@pytest.mark.sampled
@pytest.mark.parametrize("name", [name for name in QUESTIONS if QUESTIONS[name][0] == "why"])
def test_new_node_is_first_only_if_no_suitable_node_has_room(name: str) -> None:
    report = json.loads(answer_to(name, "-o", "json").out or "{}")

    diagnoses = [
        each["diagnosis"]
        for each in report.get("explanations", ())
        for fix in (each.get("fixes") or {}).get("items", ())[:1]
        if any(step["code"] == "add-node" for step in fix["steps"])
    ]

    assert [
        each["code"]
        for each in diagnoses
        if each["code"] not in FULL | TIED_TO_A_ZONE | KEPT_APART
        and not (each["code"] == "spread-blocked" and each["reason"].endswith("too full"))
        and not (each["code"] == "rollout-stuck" and each["facts"]["cause"] in ONE_FOR_EACH_NODE)
        and not (each["code"] == "no-matching-node" and any(k in each["reason"] for k in HARDWARE))
    ] == []


def test_new_node_comes_before_a_weaker_anti_affinity() -> None:
    report = json.loads(answer_to("reports/six-members-for-four-nodes", "-o", "json").out)

    first, second = report["explanations"][0]["fixes"]["items"]
    assert second["message"].startswith("Make the anti-affinity preferred")
    assert [step["code"] for step in first["steps"]] == ["add-node"]
