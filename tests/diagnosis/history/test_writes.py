"""A write is no change: only the pods, or an unbroken series of events, show one."""

import gzip
import json
from datetime import datetime, timedelta

import pytest

from tests.case_files import FIXTURES
from tests.diagnosis.history.stories import FOLDER, STORIES, changes_in, objects, why
from tests.questions import ask, ask_about

OPTIONS = "--no-fixes", "-o", "json"
ROLLED_BACK = "Deployment api changed the cpu request of container c from 1 to 2"


@pytest.mark.parametrize("is_saved", [False, True], ids=["dump", "snapshot"])
@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("old_taint", "Deployment web grew from 2 to 3 replicas"),
        ("old_scale_up", "Deployment web grew from 2 to 3 replicas"),
        ("quota_raised", "Deployment web grew from 2 to 4 replicas"),
        ("combined_events", "Deployment api grew from 10 to 12 replicas"),
        ("early_steps", "Deployment api grew from 5 to 6 replicas"),
        ("rollback", ROLLED_BACK),
        ("rollback_time", ROLLED_BACK),
    ],
)
def test_only_the_real_change_is_named(name, message, is_saved, tmp_path):
    source = "-f", str(FOLDER / "writes" / f"{name}.json.gz"), "--complete"
    if is_saved:
        ask("snapshot", str(tmp_path / "saved.json"), *source)
        source = "-f", str(tmp_path / "saved.json")

    (change,) = changes_in(json.loads(ask("why", "deploy/web", *source, *OPTIONS).out))

    assert change["message"] == message
    assert (change["time"] is None) == (message == ROLLED_BACK)


def write(item, manager, fields, time):
    """Record a write, as the API server does. It renews the time of all that the manager owns."""
    entries = item["metadata"].setdefault("managedFields", [])
    own = (e for e in entries if e["manager"] == manager and "subresource" not in e)
    if (entry := next(own, None)) is None:
        entries.append(entry := {"manager": manager, "operation": "Update", "fieldsV1": {}})
    entry["time"], owned = time, entry["fieldsV1"]
    for name in fields:
        owned = owned.setdefault(f"f:{name}", {})


def is_current_replica_set(item):
    return item["kind"] == "ReplicaSet" and item["spec"]["replicas"] > 0


def annotate(items, ago):
    for item in items:
        if item["kind"] != "ReplicaSet" or is_current_replica_set(item):
            # The controller copies a Deployment's annotations.
            by = "kube-controller-manager" if item["kind"] == "ReplicaSet" else "kubectl-annotate"
            item["metadata"].setdefault("annotations", {})["note"] = "a"
            write(item, by, ("metadata", "annotations", "note"), ago(30))
        if item["kind"] == "Deployment":
            item["metadata"]["generation"] += 1
            item["status"]["observedGeneration"] += 1


def label(items, ago):
    for item in items:
        item["metadata"].setdefault("labels", {})["note"] = "a"
        write(item, "kubectl-label", ("metadata", "labels", "note"), ago(30))


def taint_and_untaint(items, ago):
    for node in (item for item in items if item["kind"] == "Node" and item["spec"].get("taints")):
        for entry in node["metadata"]["managedFields"]:
            entry["fieldsV1"].get("f:spec", {}).pop("f:taints", None)
        write(node, "cluster-autoscaler", ("spec", "taints"), ago(30))


def scale_up_and_back(items, ago):
    for item in list(filter(is_current_replica_set, items)):
        metadata, count = item["metadata"], item["spec"]["replicas"]
        place = {"namespace": metadata["namespace"]}
        write(item, "kube-controller-manager", ("spec", "replicas"), ago(30))
        for way, old, new, age in (("up", count, count + 1, 60), ("down", count + 1, count, 30)):
            event = {"apiVersion": "v1", "kind": "Event", "type": "Normal"}
            event["metadata"] = {"name": f"{metadata['name']}.{way}", **place}
            event["involvedObject"] = metadata["ownerReferences"][0] | place
            event["message"] = f"Scaled {way} replica set {metadata['name']} from {old} to {new}"
            items.append(event | {"reason": "ScalingReplicaSet", "lastTimestamp": ago(age)})


@pytest.mark.parametrize("harmless", [annotate, label, taint_and_untaint, scale_up_and_back])
@pytest.mark.parametrize("name", STORIES)
def test_harmless_writes_change_no_culprit(name, harmless, tmp_path):
    """A write can overwrite the only record of a time. The row then has none."""
    items = objects(name)
    nodes = (item for item in items if item["kind"] == "Node")
    now = max(c.get("lastHeartbeatTime", "") for n in nodes for c in n["status"]["conditions"])

    def ago(seconds):
        return f"{datetime.fromisoformat(now) - timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"

    def times_by_message():
        report = json.loads(ask_about(tmp_path, items, *why(name, *OPTIONS)).out)
        return {each["message"]: each["time"] for each in changes_in(report)}

    before = times_by_message()
    harmless(items, ago)
    after = times_by_message()

    assert after.keys() == before.keys()
    assert all(time in (None, before[message]) for message, time in after.items())


@pytest.mark.parametrize(
    ("neighbour_grew", "culprit"), [("2026-12-30T04", "own"), ("2027-01-04T01", "nb")]
)
def test_a_scale_up_comes_before_a_neighbours_only_if_that_is_days_old(
    neighbour_grew, culprit, tmp_path
):
    """The workload itself was scaled up at 2027-01-04T04."""
    file = FIXTURES / "advice" / "own-scale-up-after-a-neighbours.json.gz"
    text = gzip.decompress(file.read_bytes()).decode().replace("2026-12-30T04", neighbour_grew)

    answer = ask_about(tmp_path, json.loads(text)["items"], "why", "deploy/own", "-nbl", *OPTIONS)

    assert [change["object"]["name"] for change in changes_in(json.loads(answer.out))] == [culprit]
