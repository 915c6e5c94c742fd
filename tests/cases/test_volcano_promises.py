"""An answer about a gang promises no eviction or termination that the cluster does not show."""

import json

import pytest

from tests.form import form_faults
from tests.questions import ask
from tests.replay.schedulers.volcano.objects import gang, node, queue
from tests.screens import flat

CONFIGURATION = """
actions: "enqueue, allocate, preempt, backfill"
tiers:
- plugins: [{name: priority}, {name: gang, enablePreemptable: false}, {name: conformance}]
- plugins: [{name: predicates}, {name: proportion}, {name: nodeorder}]
"""
SETTINGS = {
    "apiVersion": "v1",
    "kind": "ConfigMap",
    "metadata": {"name": "volcano-scheduler-configmap", "namespace": "volcano-system"},
    "data": {"volcano-scheduler.conf": CONFIGURATION},
}
HIGH = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}}
TERM = {"labelSelector": {"matchLabels": {"job": "old"}}, "topologyKey": "kubernetes.io/hostname"}
APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [TERM]}}
START, SOON, NOW = (f"2026-01-01T00:{minute}:00Z" for minute in ("00", "19", "20"))
REFUSED = {"type": "PodScheduled", "status": "False", "message": "0/1 nodes are unavailable"}


def created(objects, at):
    for item in objects:
        item["metadata"]["creationTimestamp"] = at
    return objects


def urgent(*cpu, at=START, **spec):
    group, *pods = created(gang("urgent", *cpu, priority=100, **spec), at)
    group["spec"]["priorityClassName"] = "high"
    for pod in pods:
        pod["status"]["conditions"] = [REFUSED]
    return [group, *pods]


@pytest.fixture
def why(tmp_path):
    def answer(*objects):
        host = node("n1")
        host["status"]["conditions"] = [
            {"type": "Ready", "status": "True", "lastHeartbeatTime": NOW}
        ]
        items = [SETTINGS, {**HIGH, "value": 100}, queue("q"), host, *objects]
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        question = ("why", "pg/urgent", "-n", "ml", "--complete", "-f", str(path))
        screen = ask(*question).out
        assert form_faults(screen) == []
        return json.loads(ask(*question, "-o", "json").out), flat(screen)

    return answer


@pytest.mark.parametrize("cpu", [("1",), ("1", "1")])
def test_a_pod_that_is_pipelined_in_vain_has_no_place(why, cpu):
    second = node("n2"), *gang("old2", "1", on="n2")
    second[-1]["metadata"]["labels"]["job"] = "old"
    report, screen = why(*gang("old", "1", on="n1"), *second, *urgent(*cpu, affinity=APART))

    assert (report["group"]["state"], report["group"]["placedCount"]) == ("waits", 0)
    assert "anti-affinity" in report["message"]
    assert "terminat" not in screen


def test_a_terminating_pod_is_waited_for(why):
    old = gang("old", "4", on="n1")
    old[-1]["metadata"]["deletionTimestamp"] = NOW
    report, screen = why(*old, *urgent("4"))

    assert report["group"]["state"] == "makes-room"
    assert "still terminating" in screen
    assert "It waits until" in screen


@pytest.mark.parametrize(
    ("victim", "start", "overdue"),
    [(START, START, True), (START, SOON, False), (SOON, START, False)],
)
def test_an_overdue_eviction_is_not_promised(why, victim, start, overdue):
    report, screen = why(*created(gang("old", "4", on="n1"), victim), *urgent("4", at=start))

    assert report["group"]["evicted"] == ["ml/old-worker-0"]
    assert ("It waits until" in screen) is not overdue
    assert ("has waited for 20m" in screen) is overdue


@pytest.mark.parametrize(("start", "overdue"), [(START, True), (SOON, False)])
def test_an_overdue_start_gives_way_to_the_recorded_message(why, start, overdue):
    report, screen = why(*urgent("1", at=start))

    assert report["group"]["state"] == "starts"
    assert (REFUSED["message"] in screen) is overdue
    assert ("may start" in screen) is overdue
