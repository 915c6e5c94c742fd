"""An autoscaler of pods is named with its measure, and keeps its maximum under load."""

import json

import pytest

from kschedx.model.api.saved_facts import Measure
from tests.advice.objects import metrics, namespaced
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node
from tests.screens import Screen

GREW_AT = "2026-03-01T08:55:00Z"
CPU_TARGET = {"resource": {"name": "cpu", "target": {"averageUtilization": 70}}}
QUEUE = {"name": "s0-rabbitmq-orders"}
QUEUE_TARGET = {"external": {"metric": QUEUE, "target": {"averageValue": "20"}}}
CAP = "ower the maximum of HorizontalPodAutoscaler web from 9 to 1 replica"


def cpu_at(percent):
    return {"resource": {"name": "cpu", "current": {"averageUtilization": percent}}}


def scaler(*targets, readings=(), minimum=1, **status):
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"scaleTargetRef": reference, "minReplicas": minimum, "maxReplicas": 9}
    spec["metrics"] = list(targets or [CPU_TARGET])
    status = {"lastScaleTime": GREW_AT, "currentMetrics": list(readings), **status}
    return namespaced("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec=spec, status=status)


def grown(*more):
    """Return a cluster in which web has grown from 1 to 2 replicas, and only one fits."""
    item, replica_set, old, new = deployment("web", "3", "n1", "")
    for each in (item, replica_set, old):
        each["metadata"]["creationTimestamp"] = "2026-02-27T08:00:00Z"
    item["metadata"]["generation"] = 2
    new["metadata"]["creationTimestamp"] = GREW_AT
    event = namespaced("Event", "web.1", reason="ScalingReplicaSet", lastTimestamp=GREW_AT)
    event["involvedObject"] = {"kind": "Deployment", "name": "web", "namespace": "default"}
    event["message"] = "Scaled up replica set web-old from 1 to 2"
    return [node("n1"), item, replica_set, old, new, event, *more]


def write(folder, items):
    file = folder / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(file)


def answer(folder, items, target="deploy/web"):
    return Screen.of(ask("why", target, "-f", write(folder, items), "--complete").out)


def caps(screen):
    return [fix for fix in screen.fixes if "the maximum of" in fix.action]


def test_busy_autoscaler_is_named_and_keeps_its_maximum(tmp_path):
    screen = answer(tmp_path, grown(scaler(readings=[cpu_at(95)])))

    assert screen.rows["Changed"].endswith(
        "HorizontalPodAutoscaler web scales it: cpu is at 95% of the request, and the target is 70%"
    )
    assert not caps(screen)


def test_lower_maximum_below_the_target_says_what_it_costs(tmp_path):
    (fix,) = caps(answer(tmp_path, grown(scaler(readings=[cpu_at(40)]))))

    assert fix.action.endswith(CAP)
    assert "cannot grow beyond 1 replica in any later peak" in fix.rows["Harm"]


def test_pod_metrics_stand_in_for_a_missing_status(tmp_path):
    screen = answer(tmp_path, grown(scaler(), metrics("web-old-0", cpu="2700m")))

    assert "cpu is at 90% of the request" in screen.rows["Changed"]
    assert not caps(screen)


def test_values_of_an_inactive_autoscaler_are_not_quoted(tmp_path):
    inactive = [{"type": "ScalingActive", "status": "False"}]

    screen = answer(tmp_path, grown(scaler(readings=[cpu_at(95)], conditions=inactive)))

    assert screen.rows["Changed"].endswith("its target for cpu is 70% of the request")


def test_keda_is_named_with_the_metric_that_decides_also_in_a_snapshot(tmp_path):
    queue = {"external": {"metric": QUEUE, "current": {"averageValue": "85"}}}
    item = scaler(CPU_TARGET, QUEUE_TARGET, readings=[cpu_at(30), queue])
    item["metadata"]["labels"] = {"scaledobject.keda.sh/name": "orders"}
    file, saved = write(tmp_path, grown(item)), tmp_path / "saved.json"
    clause = (
        "ScaledObject orders scales it: s0-rabbitmq-orders is at 85 per pod, and the target is 20"
    )

    ask("snapshot", str(saved), "-f", file, "--complete")

    for source in (file, str(saved)):
        screen = Screen.of(ask("why", "deploy/web", "-f", source, "--complete").out)
        assert screen.rows["Changed"].endswith(clause)
        assert not caps(screen)
    assert "rabbitmq" not in ask("snapshot", "-", "-f", str(saved), "--redact").out


def test_raised_minimum_is_named_instead_of_a_measure(tmp_path):
    screen = answer(tmp_path, grown(scaler(readings=[cpu_at(10)], minimum=2)))

    assert screen.rows["Changed"].endswith(
        "HorizontalPodAutoscaler web keeps it at its minimum of 2"
    )
    assert "the minimum and the maximum" in caps(screen)[0].action


def test_autoscaler_is_not_blamed_for_a_later_scaling_by_hand(tmp_path):
    screen = answer(tmp_path, grown(scaler(lastScaleTime="2026-02-28T08:00:00Z")))

    assert "grew from 1 to 2" in screen.rows["Changed"]
    assert "HorizontalPodAutoscaler" not in screen.rows["Changed"]


@pytest.mark.parametrize("reading", [None, 7, {"resource": []}, cpu_at("much"), cpu_at({})])
def test_unreadable_status_gives_only_the_target(tmp_path, reading):
    screen = answer(tmp_path, grown(scaler(readings=[reading])))

    assert screen.rows["Changed"].endswith("its target for cpu is 70% of the request")


def test_target_of_zero_gives_no_load():
    assert Measure("requests", "value", "0", "5").ratio_to_target is None


@pytest.mark.parametrize("target", ["hpa/web", "horizontalpodautoscaler/default/web"])
def test_question_about_an_autoscaler_is_about_its_workload(tmp_path, target):
    items = grown(scaler())

    assert answer(tmp_path, items, target) == answer(tmp_path, items)
