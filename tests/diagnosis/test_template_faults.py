"""A pod that would not start on any node comes before the pods that lack a node."""

import json
from copy import deepcopy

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


def revision(number, image, reason):
    """Return a ReplicaSet of the Deployment web, and its pod, which waits for this reason."""
    _, replica_set, pod = deepcopy(deployment("web", "1", "a"))
    name = f"web-{number}"
    annotations = {"deployment.kubernetes.io/revision": str(number)}
    replica_set["metadata"] |= {"name": name, "uid": name, "annotations": annotations}
    pod["metadata"] |= {"name": f"{name}-a", "uid": f"{name}-a"}
    pod["metadata"]["ownerReferences"][0] |= {"name": name, "uid": name}
    for spec in (replica_set["spec"]["template"]["spec"], pod["spec"]):
        spec["containers"][0]["image"] = image
    status = {"name": "c", "state": {"waiting": {"reason": reason}}}
    pod["status"] = {"phase": "Pending", "containerStatuses": [status]}
    return replica_set, pod


@pytest.mark.parametrize("reason", ["ImagePullBackOff", "CreateContainerError"])
def test_current_revision_comes_before_an_image_that_was_replaced(reason, tmp_path):
    web, *_ = deployment("web", "1", "a")
    web["spec"]["template"]["spec"]["containers"][0]["image"] = "new:1"
    items = [web, *revision(1, "old:1", "ImagePullBackOff"), *revision(2, "new:1", reason)]
    (file := tmp_path / "cluster.json").write_text(json.dumps(items))

    report = json.loads(ask("why", "deploy/web", "-f", str(file), "-o", "json").out)

    assert report["explanations"][0]["pods"][0]["name"] == "web-2-a"
