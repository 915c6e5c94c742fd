"""A pod that would not start on any node comes before the pods that lack a node."""

import json

import pytest

from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node


@pytest.mark.parametrize(
    ("nodes", "expected"),
    [(["a", ""], "image-not-pulled"), (["a", "a", ""], "nodes-full")],
    ids=["no pod is Ready", "a pod of the revision is Ready"],
)
def test_image_that_no_pod_can_pull_comes_before_room_for_more_pods(nodes, expected, tmp_path):
    items = deployment("web", "1", *nodes)
    waiting = {"reason": "ErrImagePull", "message": "not found"}
    status = {"name": "c", "state": {"waiting": waiting}}
    items[2]["status"] = {"phase": "Pending", "containerStatuses": [status]}
    full = node("a", str(nodes.count("a")))
    (file := tmp_path / "cluster.json").write_text(json.dumps([full, *items]))

    report = json.loads(ask("why", "deploy/web", "-f", str(file), "--complete", "-o", "json").out)

    assert report["explanations"][0]["diagnosis"]["code"] == expected
