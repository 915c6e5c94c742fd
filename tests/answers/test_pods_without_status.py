"""`why` calls a pod Pending only if the input says so, and counts the crashes it leaves out."""

import pytest

from tests.questions import ask_about
from tests.replay.simulate.clusters import node
from tests.screens import flat

SPEC = {"nodeName": "a", "containers": [{"name": "c", "image": "c:1"}]}
OWNER = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "name": "db",
    "uid": "1",
    "controller": True,
}
SET = {
    "apiVersion": "apps/v1",
    "kind": "StatefulSet",
    "metadata": {"name": "db"},
    "spec": {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "db"}},
        "template": {
            "metadata": {"labels": {"app": "db"}},
            "spec": {"containers": SPEC["containers"]},
        },
    },
}


def pod(name, **metadata):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, **metadata}, "spec": SPEC}


EXPORT = [
    node("a"),
    SET,
    pod("till"),
    *(pod(f"db-{n}", labels={"app": "db"}, ownerReferences=[OWNER]) for n in "01"),
]


@pytest.mark.parametrize("target", [(), ("till",), ("db-0",), ("sts/db",)])
def test_pod_without_a_status_is_neither_pending_nor_down(target, tmp_path):
    screen = flat(ask_about(tmp_path, EXPORT, "why", *target).out)

    assert "state is not known" in screen
    assert not any(words in screen for words in ("Pending", "wait", "no Ready pod"))


def test_overview_counts_pods_without_a_status_apart(tmp_path):
    waiting = pod("new", uid="2") | {"status": {"phase": "Pending"}}

    screen = flat(ask_about(tmp_path, [*EXPORT, waiting], "why").out)

    assert screen.startswith("1 pod is Pending and 3 pods have no status")
    assert "no Ready pod" not in screen


@pytest.mark.parametrize(("count", "rest"), [(3, None), (4, "1 more pod crashes: default/p3")])
def test_crashing_pods_that_have_no_row_are_counted(count, rest, tmp_path):
    state = {"waiting": {"reason": "CrashLoopBackOff"}}
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": "c", "restartCount": 9, "state": state}],
    }
    pods = [pod(f"p{n}", uid=str(n)) | {"status": status} for n in range(count)]

    screen = flat(ask_about(tmp_path, pods, "why").out)

    assert f"{count} pods crash" in screen
    assert rest in screen if rest else "more pod" not in screen
