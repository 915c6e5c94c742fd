"""A StatefulSet that waits for a pod of its old revision is named, whatever ails that pod."""

import pytest
import yaml

from tests.case_files import FIXTURES
from tests.questions import ask_about
from tests.screens import Screen

CLUSTER = FIXTURES / "reports" / "old-revision-crashes.yaml"
NO_IMAGE = {"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff"}}}


def screen(folder, *, status=(), spec=(), of_set=(), revision="relay-a"):
    node, item, old, new, pod = yaml.safe_load_all(CLUSTER.read_text())
    pod["status"].update(status)
    pod["spec"].update(spec)
    old["data"]["spec"]["template"]["spec"]["nodeSelector"] = pod["spec"].get("nodeSelector", {})
    pod["metadata"]["labels"]["controller-revision-hash"] = revision
    item["spec"].update(of_set)
    answer = ask_about(folder, [node, item, old, new, pod], "why", "sts/shop/relay")
    return Screen.of(answer.out)


@pytest.mark.parametrize(
    "change",
    [
        {},
        {"status": {"containerStatuses": [{"name": "main", "state": {"running": {}}}]}},
        {"status": {"phase": "Pending", "containerStatuses": [NO_IMAGE]}},
        {
            "status": {"phase": "Pending", "containerStatuses": [], "conditions": []},
            "spec": {"nodeName": "", "nodeSelector": {"disk": "ssd"}},
        },
    ],
    ids=["crashing", "not Ready", "without its image", "without a node"],
)
def test_fix_is_to_delete_the_pod(tmp_path, change):
    found = screen(tmp_path, **change)

    assert "old revision" in found.verdict or "outdated template" in found.verdict
    assert found.fixes[0].commands == ["kubectl delete pod -n shop relay-0"]


@pytest.mark.parametrize(
    "change",
    [
        {"revision": "relay-b"},
        {
            "of_set": {
                "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}
            }
        },
    ],
    ids=["it has the new revision", "a partition keeps the old one"],
)
def test_pod_is_not_deleted_if_it_would_come_back_the_same(tmp_path, change):
    commands = [command for fix in screen(tmp_path, **change).fixes for command in fix.commands]

    assert [command for command in commands if "delete" in command] == []
