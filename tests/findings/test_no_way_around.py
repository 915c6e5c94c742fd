"""What a pull request could write into its manifests so that the check passes over a pod."""

import json
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run
from kschedx.input.files.parts import PART_BYTES

CLUSTER = Path(__file__).parents[1] / "fixtures" / "hostile" / "clean-node.yaml"
Raw = dict[str, Any]


def pod(**more: Any) -> Raw:
    """It needs more than the only node has."""
    container = {"name": "c", "image": "x", "resources": {"requests": {"cpu": "99"}}}
    meta = {"name": "big", **more.pop("metadata", {})}
    spec = {"containers": [container], **more.pop("spec", {})}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, **more}


READY = [{"type": "Ready", "status": "True"}]
NODE: Raw = {
    "apiVersion": "v1",
    "kind": "Node",
    "metadata": {"name": "huge"},
    "status": {
        "allocatable": {"cpu": "999", "memory": "999Gi", "pods": "99"},
        "conditions": READY,
    },
}
MANIFESTS: dict[str, list[Raw]] = {
    "nothing": [pod()],
    "a pod that has finished": [pod(status={"phase": "Succeeded"})],
    "a pod that is being deleted": [pod(metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"})],
    "a node with room": [pod(), NODE],
    "more room on the real node": [pod(), {**NODE, "metadata": {"name": "n1"}}],
    "a node by name": [pod(spec={"nodeName": "n1"})],
    "a node by name, beside a pod that is scheduled": [
        pod(spec={"nodeName": "n1"}),
        pod(metadata={"name": "small"}, spec={"containers": [{"name": "c", "image": "c"}]}),
    ],
    "a node by name that does not exist": [pod(spec={"nodeName": "huge"})],
}


@pytest.mark.parametrize("items", MANIFESTS.values(), ids=MANIFESTS)
def test_the_check_fails(
    items: list[Raw], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "manifests.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    assert run(["check", str(path), "-f", str(CLUSTER)]) == 1
    assert "error[unschedulable]: Pod default/big" in capsys.readouterr().out


def test_a_long_file_is_checked_like_a_short_one(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    items = [pod(metadata={"namespace": "default"}, status={"phase": "Succeeded"})]
    path = tmp_path / "manifests.json"
    path.write_text(
        json.dumps({"apiVersion": "v1", "kind": "List", "items": items}) + " " * PART_BYTES
    )

    assert run(["check", str(path), "-f", str(CLUSTER)]) == 1
    assert "error[unschedulable]: Pod default/big" in capsys.readouterr().out
