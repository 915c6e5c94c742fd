"""Recorded messages in plain words."""

import pytest

from kschedx.diagnosis.reported.recorded import recorded_message
from tests.builders import pod
from tests.replay.schedulers.kube.texts import TEXTS

WAITING = {"type": "PodScheduled", "status": "False"}


def reasons(message: str) -> list[tuple[int, str]]:
    recorded = recorded_message(pod(status={"conditions": [{**WAITING, "message": message}]}))
    assert recorded is not None
    return [(reason.nodes, reason.message) for reason in recorded.reasons]


PLAIN = (
    "CSI driver is not installed on the node",
    "Pod has a restartable init container",
    "PersistentVolume had no name",
    "PersistentVolumeClaim had no",
    "VolumeBindingMode not set",
    "bound to non-existent persistentvolume",
    "not checked",
    "not found",
    "parsing pod",
    "scheduling gates",
    "schedulerName",
    "was not created for pod",
    "was not created for Pod",
    "cannot fit resource",
    "claim prod/c, ",
    "claim prod/c: ",
    "class gpus: selector",
    "has a mapped device",
    "none of the supported fields are set",
    "pod level",
)
"""Texts that say all that there is to say."""


@pytest.mark.parametrize("text", sorted({text for _, _, text in TEXTS}))
def test_every_scheduler_text_has_a_plain_wording(text: str) -> None:
    known = reasons(f"0/2 nodes are available: 2 {text}.") != [(2, text)]

    assert known or any(part in text for part in PLAIN)


def test_messages_of_old_releases_are_understood() -> None:
    message = (
        "0/3 nodes are available: 1 Insufficient memory, 2 node(s) had taint "
        "{node-role.kubernetes.io/master: }, that the pod didn't tolerate."
    )

    assert reasons(message) == [
        (2, "taint node-role.kubernetes.io/master, which the pod does not tolerate"),
        (1, "not enough free memory"),
    ]


def test_an_unknown_text_is_shown_as_it_is() -> None:
    assert reasons("0/1 nodes are available: 1 the moon is full.") == [(1, "the moon is full")]
    assert reasons("binding volumes: timed out") == [(0, "binding volumes: timed out")]


def test_prefilter_message_applies_to_all_nodes() -> None:
    message = 'persistentvolumeclaim "data" not found'

    assert reasons(f"0/4 nodes are available: {message}. not found") == [
        (4, "PersistentVolumeClaim data does not exist")
    ]


def test_pod_without_a_condition_has_no_recorded_message() -> None:
    assert recorded_message(pod()) is None
