"""Either the manifest or the autoscaler sets the replicas of a workload."""

from tests.advice.cards import applied, tried
from tests.advice.objects import namespaced
from tests.replay.simulate.clusters import deployment, node

CLUSTER = [node("n1"), *deployment("web", "500m", "n1", "n1", "n1", "n1")]
TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
LIMITS = {"scaleTargetRef": TARGET, "minReplicas": 4, "maxReplicas": 6}
AUTOSCALER = namespaced("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec=LIMITS)


def test_manifest_leaves_the_replicas_to_the_autoscaler():
    card = applied([*CLUSTER, AUTOSCALER], deployment("web", "500m", "n1")[0])

    assert "replicas" in card.fix("keep-replicas").action


def test_scale_command_becomes_the_limits_of_the_autoscaler():
    card = tried([*CLUSTER, AUTOSCALER], "kubectl scale deployment/web --replicas=2")

    assert '"maxReplicas":2' in card.fix("set-scaler-limits").text
    assert "keep-replicas" not in card.mentioned


def test_scale_command_without_an_autoscaler_is_meant():
    assert tried(CLUSTER, "kubectl scale deployment/web --replicas=2").fixes == []
