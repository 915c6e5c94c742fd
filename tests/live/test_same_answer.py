"""Live and from the snapshot taken at that moment: the same answer, byte for byte."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import pytest

from kschedx.input.live import lister
from tests.judges.live.control_plane import ControlPlane
from tests.judges.live.generated import Loaded, cases
from tests.live.namespaces import Asked

pytestmark = pytest.mark.usefixtures("stopped_clock")

FAMILIES: Final = ("mix", "interpod", "topology", "volumes", "preemption")


@pytest.fixture
def default_cluster(control_plane: ControlPlane, monkeypatch: pytest.MonkeyPatch) -> None:
    """Select the control plane without --kubeconfig, which printed commands would repeat."""
    monkeypatch.setenv("KUBECONFIG", str(control_plane.kubeconfig))


@pytest.mark.usefixtures("default_cluster")
@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("suffix", ["json", "json.gz"])
def test_live_cluster_and_its_snapshot_give_the_same_json(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path, family: str, suffix: str
) -> None:
    file = str(tmp_path / f"snapshot.{suffix}")
    with Loaded(control_plane.api, next(cases(family, f"same-{suffix}", 100))) as loaded:
        loaded.try_pod()
        before = ask("why", "-o", "json")
        written = ask("snapshot", file, "-o", "json")
        after = ask("why", "-o", "json")
        for question in (("why",), ("verify",), ("why", loaded.pod, "--nodes")):
            assert ask(*question, "-o", "json", "-f", file) == ask(*question, "-o", "json")
    assert before == after  # nothing moved in between
    assert written[0] == 0


@pytest.mark.usefixtures("default_cluster")
def test_list_that_is_read_in_parts_gives_the_same_json(
    control_plane: ControlPlane, ask: Asked, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Loaded(control_plane.api, next(cases("interpod", "in-parts", 100))) as loaded:
        loaded.try_pod()
        whole = ask("why", loaded.pod, "--nodes", "-o", "json")
        monkeypatch.setattr(lister, "PART_BYTES", 1000)
        assert ask("why", loaded.pod, "--nodes", "-o", "json") == whole


def test_snapshot_is_a_list_of_objects_that_the_api_server_accepts(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path
) -> None:
    """Every object of the file is one that the API server takes."""
    file = tmp_path / "snapshot.json"
    with Loaded(control_plane.api, next(cases("mix", "kubectl", 100))) as loaded:
        loaded.try_pod()
        ask("snapshot", str(file), "--kubeconfig", str(control_plane.kubeconfig))
    text = file.read_text()

    assert text.startswith('{"apiVersion":"v1","kind":"List","metadata":{"annotations":{')
    version = control_plane.api.call("GET", "/version")[1]["gitVersion"]
    assert f'"kschedx.io/kubernetes-version":"{version}"' in text
    assert '"kschedx.io/complete":"true"' in text


def test_event_gives_the_same_diagnosis_live_and_from_the_snapshot(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path
) -> None:
    api, pods = control_plane.api, "/api/v1/namespaces/events/pods"
    live, file = ("--kubeconfig", str(control_plane.kubeconfig)), tmp_path / "snapshot.json"
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    api.create("/api/v1/nodes", {"metadata": {"name": "events-1"}, "status": ready})
    api.create("/api/v1/namespaces", {"metadata": {"name": "events"}})
    spec = {"nodeName": "events-1", "containers": [{"name": "main", "image": "a"}]}
    pod = api.create(pods, {"metadata": {"name": "web"}, "spec": spec})
    waiting = {"name": "main", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    pod["status"]["containerStatuses"] = [waiting]
    about = {"kind": "Pod", "namespace": "events", "name": "web", "uid": pod["metadata"]["uid"]}
    message = 'Get "https://registry.example/blob?sig=hunter2": 403 Forbidden'
    event = {"involvedObject": about, "reason": "Failed", "message": message}
    try:
        assert api.call("PUT", f"{pods}/web/status", pod)[0] == 200
        api.create("/api/v1/namespaces/events/events", {"metadata": {"name": "web.1"}, **event})
        ask("snapshot", str(file), *live)
        answers = [
            ask("why", "events/web", "-o", "json", *source)[1]
            for source in (live, ("-f", str(file)))
        ]
    finally:
        api.call("DELETE", f"{pods}?gracePeriodSeconds=0")
        api.call("DELETE", "/api/v1/nodes/events-1")

    from_cluster, from_file = (answer["explanations"][0]["diagnosis"] for answer in answers)
    # A snapshot keeps only the known phrase of an event, so the quotations differ.
    quotation = "Get 'https://registry.example/blob?[hidden]': 403 Forbidden"
    live_text, saved_text = (
        next(row["text"] for row in each["rows"] if row["label"] == "Reported")
        for each in (from_cluster, from_file)
    )
    assert quotation in live_text
    assert '"forbidden"' in saved_text
    same = ("code", "state", "facts", "outlook", "leads")
    assert [from_cluster[key] for key in same] == [from_file[key] for key in same]
    assert from_cluster["reason"] == 'its image cannot be pulled ("403 Forbidden")'
    assert "hunter2" not in f"{answers}{file.read_text()}"
