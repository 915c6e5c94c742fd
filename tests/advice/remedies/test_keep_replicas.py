"""Either the manifest or the autoscaler sets the replicas of a workload."""

import copy
import json

import pytest

from tests.advice.cards import applied, manifest_of, tried
from tests.advice.objects import namespaced
from tests.replay.simulate.clusters import deployment, node

CLUSTER = [node("n1"), *deployment("web", "500m", "n1", "n1", "n1", "n1")]
TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
LIMITS = {"scaleTargetRef": TARGET, "minReplicas": 4, "maxReplicas": 6}
AUTOSCALER = namespaced("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec=LIMITS)


def test_manifest_leaves_the_replicas_to_the_autoscaler():
    card = applied([*CLUSTER, AUTOSCALER], deployment("web", "500m", "n1")[0])

    assert "replicas" in card.fix("keep-replicas").action


@pytest.mark.parametrize("states_replicas", [True, False])
def test_replicas_also_leave_the_last_applied_manifest(states_replicas):
    manifest = deployment("web", "500m", "n1")[0]
    cluster = copy.deepcopy(CLUSTER)
    last_applied = json.dumps(manifest_of(manifest))
    cluster[1]["metadata"]["annotations"] = {
        "kubectl.kubernetes.io/last-applied-configuration": last_applied
    }
    if not states_replicas:
        del manifest["spec"]["replicas"]

    fix = applied([*cluster, AUTOSCALER], manifest).fix("keep-replicas")

    assert fix.is_complete
    assert "kubectl apply set-last-applied" in fix.text
    assert ("- replicas: 1" in fix.text) == states_replicas


def test_scale_command_becomes_the_limits_of_the_autoscaler():
    card = tried([*CLUSTER, AUTOSCALER], "kubectl scale deployment/web --replicas=2")

    assert '"maxReplicas":2' in card.fix("set-scaler-limits").text
    assert "keep-replicas" not in card.mentioned


def test_scale_command_without_an_autoscaler_is_meant():
    assert tried(CLUSTER, "kubectl scale deployment/web --replicas=2").fixes == []
