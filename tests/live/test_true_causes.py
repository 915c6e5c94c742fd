"""Causes that lie beside the scheduler get their answer live, and the same one from a snapshot."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from tests.judges.live.control_plane import Api, ControlPlane, Raw
from tests.live.namespaces import Asked
from tests.screens import Screen, flat

CORE: Final = "/api/v1/namespaces/default"
APPS: Final = "/apis/apps/v1/namespaces/default"
STORAGE: Final = "/apis/storage.k8s.io/v1"
ROOM: Final = {"cpu": "4", "memory": "8Gi", "pods": "110"}
NODE: Final = {"metadata": {"name": "worker"}, "status": {"capacity": ROOM, "allocatable": ROOM}}
Create = Callable[[str, Raw], Raw]


def spec(cpu: str = "1", **more: Any) -> Raw:
    container = {"name": "main", "image": "a", "resources": {"requests": {"cpu": cpu}}}
    return {"containers": [container], **more}


@pytest.fixture
def create(control_plane: ControlPlane) -> Iterator[Create]:
    """`create(path, object)` in a cluster with one node. The end of the test deletes both."""
    paths = []

    def created(path: str, item: Raw) -> Raw:
        paths.append(f"{path}/{item['metadata']['name']}")
        return control_plane.api.create(path, item)

    created("/api/v1/nodes", NODE)
    yield created
    for path in reversed(paths):
        control_plane.api.call("DELETE", f"{path}?gracePeriodSeconds=0")


def wait_for(api: Api, path: str, text: str) -> None:
    """Wait until the scheduler has written this text into an object."""
    until = time.monotonic() + 30
    while text not in json.dumps(api.call("GET", path)[1]):
        assert time.monotonic() < until, f"{path} has no {text}"
        time.sleep(0.1)


def same_answer(plane: ControlPlane, ask: Asked, folder: Path, pod: str) -> tuple[Raw, Screen]:
    """Return the live explanation and screen, after comparing them with those from a snapshot."""
    saved = ("-f", str(folder / "snapshot.json"))
    answers = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KUBECONFIG", str(plane.kubeconfig))  # printed commands would repeat an option
        assert ask("snapshot", saved[1])[0] == 0
        for source in ((), saved):
            (explanation,) = ask("why", pod, "-o", "json", *source)[1]["explanations"]
            explanation["diagnosis"]["facts"].pop("ageSeconds", None)  # the clock has moved on
            screen = Screen.of(ask("why", pod, *source)[1].replace(f" {' '.join(saved)}", ""))
            answers.append((explanation, screen))
    assert answers[0] == answers[1]
    return explanation, screen


def test_absent_provisioner_is_named(
    control_plane: ControlPlane, create: Create, ask: Asked, tmp_path: Path
) -> None:
    create(f"{STORAGE}/csinodes", {"metadata": {"name": "worker"}, "spec": {"drivers": []}})
    late = {"provisioner": "ebs.csi.aws.com", "volumeBindingMode": "WaitForFirstConsumer"}
    create(f"{STORAGE}/storageclasses", {"metadata": {"name": "gp3"}, **late})
    wanted = {
        "storageClassName": "gp3",
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    }
    create(f"{CORE}/persistentvolumeclaims", {"metadata": {"name": "data"}, "spec": wanted})
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    create(f"{CORE}/pods", {"metadata": {"name": "db"}, "spec": spec(volumes=volumes)})
    wait_for(control_plane.api, f"{CORE}/persistentvolumeclaims/data", "selected-node")

    explanation, screen = same_answer(control_plane, ask, tmp_path, "default/db")

    assert explanation["diagnosis"]["code"] == "provisioner-absent"
    assert screen.lacks(["claim data", "ebs.csi.aws.com"], {"Needs": ["gp3"]}) == []
    assert "Install the driver ebs.csi.aws.com" in screen.fixes[0].action


def test_fix_names_the_helm_release(
    control_plane: ControlPlane, create: Create, ask: Asked, tmp_path: Path
) -> None:
    marks = {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "default"}
    labels = {"app": "cart"}
    template = {"metadata": {"labels": labels}, "spec": spec("5")}
    workload_spec = {"selector": {"matchLabels": labels}, "template": template}
    item = {"metadata": {"name": "cart", "annotations": marks}, "spec": workload_spec}
    uid = create(f"{APPS}/statefulsets", item)["metadata"]["uid"]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart", "uid": uid}
    metadata = {
        "name": "cart-0",
        "labels": labels,
        "ownerReferences": [owner | {"controller": True}],
    }
    create(f"{CORE}/pods", {"metadata": metadata, "spec": spec("5")})
    wait_for(control_plane.api, f"{CORE}/pods/cart-0", "Unschedulable")

    explanation, screen = same_answer(control_plane, ask, tmp_path, "default/cart-0")

    live = "--kubeconfig", str(control_plane.kubeconfig)
    steps = [step for fix in explanation["fixes"]["items"] for step in fix["steps"]]
    assert {step["code"]: step["deployedBy"] for step in steps}[
        "lower-request"
    ] == "Helm release shop"
    assert "values of Helm release shop" in screen.fixes[0].rows["In git"]
    assert "Your scheduler's message agrees" in flat(
        ask("why", "default/cart-0", "--details", *live)[1]
    )


def backdate(plane: ControlPlane, pod: str, age: timedelta) -> None:
    """Make a pod older in the control plane's own etcd. No API request can set that time."""

    def call(action: str, **fields: bytes) -> Any:
        body = {name: base64.b64encode(value).decode() for name, value in fields.items()}
        request = Request(f"{plane.etcd}/v3/kv/{action}", json.dumps(body).encode())
        with build_opener(ProxyHandler({})).open(request, timeout=30) as answer:
            return json.load(answer)

    key = f"/registry/pods/default/{pod}".encode()
    stored = json.loads(base64.b64decode(call("range", key=key)["kvs"][0]["value"]))
    earlier = datetime.fromisoformat(stored["metadata"]["creationTimestamp"]) - age
    created = f"{earlier:%Y-%m-%dT%H:%M:%SZ}"
    stored["metadata"]["creationTimestamp"] = created
    call("put", key=key, value=json.dumps(stored).encode())
    wait_for(plane.api, f"{CORE}/pods?resourceVersion=0", created)


def test_stopped_scheduler_is_suspected_after_some_minutes(
    binaries: Path, ask: Asked, tmp_path: Path
) -> None:
    as_json = ["--storage-media-type=application/json"]
    with ControlPlane(binaries, tmp_path, scheduler=False, server_options=as_json) as plane:
        plane.api.create("/api/v1/nodes", NODE)
        plane.api.create(f"{CORE}/pods", {"metadata": {"name": "web"}, "spec": spec()})
        young = ask("why", "default/web", "-o", "json", "--kubeconfig", str(plane.kubeconfig))[1]
        backdate(plane, "web", timedelta(minutes=10, seconds=2))

        explanation, screen = same_answer(plane, ask, tmp_path, "default/web")

    assert young["explanations"][0]["diagnosis"]["code"] == "fits-now"
    assert explanation["diagnosis"]["code"] == "scheduler-silent"
    assert screen.lacks(["default/web", "no attempt for 10m"], {}) == []
