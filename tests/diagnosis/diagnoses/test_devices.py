"""Remarks about devices that no small cluster shows."""

import json
from pathlib import Path
from typing import Any

import pytest

from kschedx.model.api.devices import (
    AllocationResult,
    ResourceClaim,
    ResourceClaimConsumerReference,
    ResourceClaimStatus,
)
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import NodeSelector, NodeSelectorRequirement, NodeSelectorTerm
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.replay.engine.causes.devices import SelectorFailed
from tests.builders import node, pod, replay, snapshot
from tests.diagnosis.cards import Parts, parts_of
from tests.questions import ask

WAITING = pod("new", spec={"resourceClaims": [{"name": "gpu", "resourceClaimName": "shared"}]})


def messages(*objects: Object, complete: bool = True) -> dict[str, str]:
    held = snapshot(*objects, complete=complete)
    asked = held.get(Pod, "default/new")
    assert asked is not None
    explanation = replay(held).explain(asked)
    return {remark.code: remark.message for remark in explanation.remarks}


def shared(users: int) -> ResourceClaim:
    pods = [ResourceClaimConsumerReference("", "pods", f"p{n}", f"p{n}") for n in range(users)]
    return ResourceClaim(
        metadata=ObjectMeta(name="shared", namespace="default"),
        status=ResourceClaimStatus(reserved_for=tuple(pods)),
    )


def test_device_claim_is_full_at_256_pods() -> None:
    assert "device-claim-full" not in messages(node("n1"), shared(255), WAITING)
    assert messages(node("n1"), shared(256), WAITING)["device-claim-full"] == (
        "claim default/shared is used by 256 pods, the maximum: binding will fail"
    )


def test_remark_says_how_to_add_unread_kinds() -> None:
    said = messages(node("n1"), shared(0), WAITING, complete=False)

    assert said["kinds-not-read"] == (
        "to add what is missing, "
        "run kubectl get resourceclaims,resourceclaimtemplates,resourceslices,deviceclasses "
        "-A -o json > FILE, and read it with another -f FILE"
    )


def test_invalid_selector_error_is_one_line_without_the_source_excerpt() -> None:
    error = "ERROR: <input>:1:2: Syntax error: missing ')' at '<EOF>'\n | (a\n | .^"
    cause = SelectorFailed("default/gpu", "", 0, "(a", error)

    assert cause.sentence() == (
        "selector 1 of ResourceClaim default/gpu is not valid: "
        "ERROR: <input>:1:2: Syntax error: missing ')' at '<EOF>'"
    )


def test_the_scheduler_frees_devices_that_no_pod_can_reach() -> None:
    there = NodeSelectorRequirement("metadata.name", "In", ("gone",))
    places = NodeSelector((NodeSelectorTerm(match_fields=(there,)),))
    claim = ResourceClaim(
        metadata=ObjectMeta(name="shared", namespace="default"),
        status=ResourceClaimStatus(allocation=AllocationResult(node_selector=places)),
    )
    held = snapshot(node("n1"), claim, WAITING)
    asked = held.get(Pod, "default/new")
    assert asked is not None

    card = parts_of(replay(held).explain(asked))

    assert card.lacks({"verdict": "claim shared", "outlook": ("waits until", "freed")}) == []


@pytest.mark.parametrize(
    ("pods", "missing"),
    [
        pytest.param([("gpu", "False")], True, id="not Ready"),
        pytest.param([("other", "True")], True, id="Ready in another namespace"),
        pytest.param([("other", "True"), ("gpu", "True")], False, id="in both namespaces"),
        pytest.param([("gpu", "False"), ("gpu", "True")], False, id="the second pod is Ready"),
    ],
)
def test_any_ready_pod_of_the_device_plugin_counts(
    pods: list[tuple[str, str]], *, missing: bool
) -> None:
    plugin = DaemonSet(metadata=ObjectMeta(name="nvidia-device-plugin", namespace="gpu"))
    owner = {"kind": "DaemonSet", "name": plugin.name, "controller": True}
    running = [
        pod(
            f"plugin-{number}",
            namespace=namespace,
            node="n1",
            metadata={"ownerReferences": [owner]},
            status={"conditions": [{"type": "Ready", "status": ready}]},
        )
        for number, (namespace, ready) in enumerate(pods)
    ]
    said = messages(node("n1"), plugin, *running, pod("new", requests={"nvidia.com/gpu": "1"}))

    assert ("device-plugin-missing" in said) is missing


def example(tmp_path: Path, request: dict[str, Any]) -> Parts:
    """Return the card for the bundled example, with another request."""
    exactly = {"deviceClassName": "gpu.nvidia.com", **request}
    claim = {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaim",
        "metadata": {"name": "training", "namespace": "ml"},
        "spec": {"devices": {"requests": [{"name": "gpu", "exactly": exactly}]}},
    }
    file = tmp_path / "claim.json"
    file.write_text(json.dumps(claim))
    screen = ask("why", "ml/training", "-f", "example:devices", "--with", str(file)).out
    return parts_of(screen)


def test_claim_that_no_node_could_satisfy_does_not_blame_other_pods(tmp_path: Path) -> None:
    card = example(tmp_path, {"count": 5})

    assert card.lacks({"verdict": ("no node has 5", "gpu.nvidia.com"), "Found": "4 "}) == []
    assert not card["Used by"]
    assert "other pods" not in card.text


def test_preemption_frees_no_devices() -> None:
    out = ask("why", "ml/training", "-f", "example:devices", "-o", "json").out
    rows = json.loads(out)["explanations"][0]["diagnosis"]["rows"]

    (text,) = (row["text"] for row in rows if row["label"] == "Preemption")
    assert text.startswith("cannot help")
    assert "devices" in text
