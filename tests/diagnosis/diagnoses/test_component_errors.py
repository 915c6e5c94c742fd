"""The limits of the answers about a failing scheduler, kubelet or container runtime."""

from typing import Any

import pytest

from kschedx.model.api.pod import MIRROR_POD_ANNOTATION
from tests.builders import node, pod
from tests.diagnosis.diagnoses.reported import WAITING, event, explained, made, told

BIND = 'Binding rejected: running Bind plugin "DefaultBinder": '
POST = 'Post "https://api.example/api/v1/namespaces/default/pods/p/binding": dial tcp: i/o timeout'
OVERLAY = "error creating overlay mount to /merged: "


def refused(message: str, at: str = "09:00") -> str:
    condition = {"type": "PodScheduled", "status": "False", "message": message}
    return told(pod(metadata=made(at), status={"conditions": [condition]}))


@pytest.mark.parametrize(
    ("message", "cause"),
    [
        (BIND + POST, "could not reach the API server"),
        (BIND + 'failed calling webhook "w": ' + POST, "ended with an error"),
        (BIND + "denied", "ended with an error"),
        ("0/1 nodes are available: 1 Insufficient cpu.", "last found no node"),
    ],
)
def test_scheduler_error_is_not_a_lack_of_nodes(message: str, cause: str) -> None:
    text = refused(message)

    assert cause in text
    assert '"DefaultBinder"' not in text
    assert ("Restart the scheduler" in text) == ("API server" in cause)


def test_only_an_old_pod_is_said_to_have_waited_in_vain() -> None:
    assert "has waited" not in refused(BIND + POST, "09:59")
    assert "has waited for 1h" in refused(BIND + POST)


@pytest.mark.parametrize(
    ("other", "deletes"),
    [
        (made("09:30"), True),
        (made("08:00"), False),
        ({**made("09:30"), "annotations": {MIRROR_POD_ANNOTATION: "x"}}, False),
    ],
)
def test_missed_pod_is_deleted_if_newer_ones_started(other: dict[str, Any], deletes: bool) -> None:
    ready = node("n2", status={"conditions": [{"type": "Ready", "status": "True"}]})
    placed = {
        "type": "PodScheduled",
        "status": "True",
        "lastTransitionTime": "2026-03-01T09:00:00Z",
    }
    status = {"phase": "Pending", "conditions": [placed]}
    missed = pod(node="n2", metadata=made("09:00", "Job"), status=status)

    text = told(ready, missed, pod("other", node="n2", metadata=other, status=WAITING))

    assert "has not picked it up" in text
    assert ("Delete the pod" in text) == deletes


@pytest.mark.parametrize(
    ("message", "cause"),
    [
        (OVERLAY + "invalid argument", "error creating overlay mount"),
        (OVERLAY + "no space left on device", "no space left on device"),
        ("failed to setup network for sandbox", "cannot set up its network"),
    ],
)
def test_sandbox_error_blames_the_right_part(message: str, cause: str) -> None:
    stuck = pod(node="n1", metadata=made("09:00"), status={"phase": "Pending", **WAITING})

    assert cause in explained(stuck, event("FailedCreatePodSandBox", message)).diagnosis.reason
