"""`try` reads the waits with which a fix moves a pod or scales a workload up."""

import json

import pytest

from tests.advice.cards import output_of
from tests.replay.simulate.clusters import deployment, node

CLUSTER = [node("n1", "3"), *deployment("web", "1", "n1")]


def verdict_of(script):
    report = json.loads(output_of(CLUSTER, "try", "--no-fixes", "-o", "json", "-", script=script))
    return report["assessment"]["verdict"], report["commands"][-1]["outcome"]


@pytest.mark.parametrize(
    "wait",
    [
        "pod -l app=web --for=jsonpath={.spec.nodeName}",
        "pod -l app=web --for=condition=PodScheduled",
        "deploy/web --for=jsonpath={.status.readyReplicas}=REPLICAS",
    ],
)
@pytest.mark.parametrize(
    ("replicas", "expected"), [("2", ("ok", "completes")), ("4", ("stuck", "stuck"))]
)
def test_wait_ends_only_if_all_pods_fit(wait, replicas, expected):
    script = f"kubectl scale deploy/web --replicas=REPLICAS && kubectl wait {wait} --timeout=10m"

    assert verdict_of(script.replace("REPLICAS", replicas)) == expected


def test_wait_for_a_number_of_ready_pods_is_for_exactly_that_number():
    script = """kubectl scale deploy/web --replicas=2 && kubectl rollout status deploy/web
        kubectl wait deploy/web --for=jsonpath={.status.readyReplicas}=1"""

    assert verdict_of(script)[1] == "stuck"
