"""A change of one object is followed to the workloads that it scales or takes along."""

import pytest

from tests.advice.cards import output_of
from tests.advice.objects import cron_job, namespaced
from tests.replay.simulate.clusters import node, stateful_set

NODE = node("n1", "2")


def verdict_on(items, script):
    return " ".join(output_of([NODE, *items], "try", "--no-fixes", script).split())


def autoscaled_set(api_version):
    workload, *others = stateful_set("db", "100m", "n1", "n1", "n1")
    for item in others:
        for reference in item["metadata"].get("ownerReferences", ()):
            reference["apiVersion"] = api_version
    target = {"apiVersion": api_version, "kind": "StatefulSet", "name": "db"}
    spec = {"minReplicas": 3, "maxReplicas": 5, "scaleTargetRef": target}
    scaler = namespaced("HorizontalPodAutoscaler", "db", "autoscaling/v2", spec=spec)
    return [workload | {"apiVersion": api_version}, *others, scaler]


@pytest.mark.parametrize("api_version", ["apps/v1", "apps.kruise.io/v1beta1"])
@pytest.mark.parametrize(
    ("limits", "words"),
    [
        ('"minReplicas":1', "OK: no pod stops or starts"),
        ('"minReplicas":1,"maxReplicas":1', "would go from 3 to 1 pod"),
        ('"minReplicas":30,"maxReplicas":30', "would deadlock after 20 of 30 pods"),
        ('"maxReplicas":30', "would get only 20 of 30 pods"),
    ],
)
def test_autoscaler_scales_either_kind_of_stateful_set(api_version, limits, words):
    script = f"""kubectl patch hpa db -p '{{"spec":{{{limits}}}}}'"""

    assert words in verdict_on(autoscaled_set(api_version), script)


@pytest.mark.parametrize(
    ("name", "start"),
    [
        ("ops", "Caution: Namespace ops would be deleted, with 1 CronJob"),
        ("empty", "Caution: Namespace empty would be deleted, with everything in it"),
    ],
)
def test_deleted_namespace_takes_its_cron_job_along(name, start):
    backup = cron_job("backup", "100m")
    backup["metadata"]["namespace"] = "ops"
    namespaces = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": each}}
        for each in ("ops", "empty")
    ]

    assert verdict_on([*namespaces, backup], f"kubectl delete namespace {name}").startswith(start)
