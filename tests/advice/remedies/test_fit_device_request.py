"""Fixes for pods that get no devices: what they say, their commands, and which do harm."""

import pytest

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from tests.builders import node, pod, replay, snapshot
from tests.device_builders import (
    claim_template,
    device_claim,
    device_class,
    gpus,
    wants,
)

NODE = node("n1")
NAMED = {"resourceClaims": [{"name": "gpu", "resourceClaimName": "mine"}]}
FROM_TEMPLATE = {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "one-gpu"}]}
MADE = {"resourceClaimStatuses": [{"name": "gpu", "resourceClaimName": "mine"}]}
OWNER = [{"apiVersion": "v1", "kind": "ReplicaSet", "name": "ml", "uid": "ml", "controller": True}]
WAITING = pod("new", spec=NAMED)
MODEL = "device.attributes['gpu.example.com'].model == 'A'"


def fixes(*objects: Object, minor: int = 35) -> tuple[list[str], list[str], list[str]]:
    """Their messages, their commands, and what does harm."""
    held = snapshot(*objects)
    asked = held.get(Pod, "default/new")
    assert asked is not None
    found = replay(held, Release(minor)).explain(asked, with_fixes=True).fixes
    assert found is not None
    replayed = [fix for fix in found.items if fix.is_simulated]
    edits = [edit for fix in replayed for edit in fix.edits if edit.code != "add-node"]
    commands = [step.command for fix in found.items for step in fix.steps if step.command]
    return [edit.message for edit in edits], commands, [fix.reason_to_avoid for fix in found.avoid]


def test_a_claim_of_a_template_is_made_again() -> None:
    """The template first, then the pod: its claim was made from the old one."""
    waiting = pod("new", spec=FROM_TEMPLATE, status=MADE, metadata={"ownerReferences": OWNER})
    made = device_claim("mine", wants("gpus"), owner=waiting)
    messages, commands, _ = fixes(
        NODE, gpus("n1"), device_class(), claim_template("one-gpu", wants("gpus")), made, waiting
    )

    assert messages == ["use DeviceClass gpu instead of gpus"]
    assert commands == [
        "kubectl get resourceclaimtemplate one-gpu -n default -o json "
        ">> saved-resourceclaimtemplate-one-gpu.json && "
        "kubectl get resourceclaimtemplate one-gpu -n default -o json | kubectl patch --local -f - "
        '--type=json -p \'[{"op":"replace","path":"/spec/spec/devices/requests/0/exactly/'
        'deviceClassName","value":"gpu"}]\' -o json | '
        "kubectl replace --force --cascade=orphan -f - && kubectl delete pod -n default new"
    ]


def test_a_selector_of_a_class_is_changed_in_place() -> None:
    failing = device_class("gpu", MODEL)
    messages, commands, _ = fixes(
        NODE, node("n2"), gpus("n1"), gpus("n2", model="A"), failing, device_claim("mine"), WAITING
    )

    assert messages == [
        (
            "put has(device.attributes['gpu.example.com'].model) && "
            "before the selector of DeviceClass gpu"
        )
    ]
    assert commands[0].startswith("kubectl patch deviceclass gpu --type=json -p ")


def test_a_claim_that_nobody_uses_can_go() -> None:
    idle = device_claim("idle", devices=[("n1", "gpu-0")])
    cluster = (NODE, gpus("n1"), device_class(), idle, device_claim("mine"), WAITING)
    messages, commands, _ = fixes(*cluster)

    assert messages == ["delete claim default/idle, which no pod uses"]
    assert commands == ["kubectl delete resourceclaim idle -n default"]

    also = pod("also", spec={"resourceClaims": [{"name": "g", "resourceClaimName": "idle"}]})
    messages, _, harm = fixes(*cluster, also)
    assert (messages, harm) == ([], ["default/also waits to use it"])


@pytest.mark.parametrize(
    ("tolerations", "messages", "harm"),
    [
        pytest.param(
            [{"key": "broken", "operator": "Exists"}],
            ["add a toleration for broken:NoSchedule to request gpu"],
            [],
            id="the pod shows that it is meant",
        ),
        pytest.param(
            [], [], ["the taint says that something is wrong with the device"], id="it is not"
        ),
    ],
)
def test_taints_of_devices(tolerations: list[object], messages: list[str], harm: list[str]) -> None:
    waiting = pod("new", spec={**NAMED, "tolerations": tolerations})
    held = (NODE, gpus("n1", taint="broken"), device_class(), device_claim("mine"), waiting)

    found, _, harmful = fixes(*held, minor=36)

    assert (found, harmful) == (messages, harm)
