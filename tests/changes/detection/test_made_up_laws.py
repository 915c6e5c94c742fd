"""What the simulation has made up, for a new pod or for unread objects, decides no verdict."""

import json

import pytest

from tests.changes.detection.manifests import manifest, messages, saved
from tests.changes.detection.recordings import CLUSTERS, certain_alarms, report_of
from tests.questions import ask

pytestmark = [pytest.mark.law, pytest.mark.parametrize("name", CLUSTERS)]


def objects_of(name, folder):
    file = folder / "whole.json"
    assert ask("snapshot", str(file), "-f", CLUSTERS[name], "--complete").code == 0
    objects = json.loads(file.read_text())["items"]
    for metadata in (item["metadata"] for item in objects if item["kind"] == "Pod"):
        for owner in metadata.get("ownerReferences", ()):
            labels = metadata.setdefault("labels", {})
            if owner["kind"] == "ReplicaSet" and "rollouts-pod-template-hash" not in labels:
                # Every real pod has it, and some handwritten ones do not.
                labels.setdefault("pod-template-hash", owner["name"].rpartition("-")[2])
    return objects


def restarts(folder, objects, *options):
    """Return the report on the restart of each workload, by its name."""
    file = saved(folder, *objects, name="cluster.json")
    report = report_of("simulate-upgrade", "--all", "-f", file, *options)
    return {str(each["workload"]): each for each in report["rollouts"]} if report else {}


def service_of(pod):
    """Return a Service for all labels of one pod, apart from the hash of its revision."""
    metadata = pod["metadata"]
    selector = {k: v for k, v in metadata["labels"].items() if not k.endswith("-hash")}
    namespace = {"namespace": metadata.get("namespace", "default")}
    return manifest(
        "v1", "Service", metadata["name"], metadata=namespace, spec={"selector": selector}
    )


@pytest.mark.parametrize("unread", ["", "PersistentVolumeClaim"])
def test_a_restart_loses_no_service(name, unread, tmp_path):
    objects = [item for item in objects_of(name, tmp_path) if item["kind"] != unread]
    pods = [item for item in objects if item["kind"] == "Pod"]
    for number, pod in enumerate(pods):  # as an operator names its members
        pod["metadata"].setdefault("labels", {})["member"] = str(number)

    reports = restarts(tmp_path, [*objects, *map(service_of, pods)])

    assert [lost for each in reports.values() if (lost := messages(each, "no-endpoints"))] == []


def test_no_restart_gets_a_certain_alarm_because_a_kind_is_missing(name, tmp_path):
    objects, alarms = objects_of(name, tmp_path), []
    whole = restarts(tmp_path, objects, "--complete")
    harmless = {key for key, each in whole.items() if each["assessment"]["verdict"] == "ok"}
    if not harmless:
        pytest.skip("the cluster has no harmless restart")

    for kind in sorted({item["kind"] for item in objects} - {"Node", "Pod"}):
        reports = restarts(tmp_path, [item for item in objects if item["kind"] != kind])
        for key in harmless & reports.keys():
            alarms += (f"without {kind}: {each}" for each in certain_alarms(reports[key]))

    assert alarms == []
