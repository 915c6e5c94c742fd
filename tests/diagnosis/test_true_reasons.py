"""A reason or a piece of advice agrees with what the other objects of the cluster show."""

import json

import pytest

from tests.diagnosis.cards import parts_of
from tests.questions import ask
from tests.replay.autoscalers.node_pools import NOW, ZONE, item, node_pool
from tests.replay.simulate.clusters import budget, deployment, node, pod, stateful_set
from tests.replay.simulate.drains import pool, with_volumes

GPU = "nvidia.com/gpu"
WANTS_GPU = [{"name": "c", "image": "a", "resources": {"limits": {GPU: "1"}}}]
DEFAULT = {"namespace": "default"}


@pytest.fixture
def card(tmp_path):
    def run(objects, question):
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps(objects))
        return parts_of(ask(*question.split(), "-f", str(file), "--complete").out)

    return run


@pytest.mark.parametrize(("replicas", "needed"), [(8, 9), (14, 15)])
def test_next_rollout_needs_quota_for_one_more_pod(card, replicas, needed):
    strategy = {"strategy": {"rollingUpdate": {"maxSurge": "25%", "maxUnavailable": 0}}}
    quota = item("ResourceQuota", "q", meta=DEFAULT, spec={"hard": {"requests.cpu": "6"}})
    objects = [node("n1", "64"), quota, *deployment("web", "1", "n1", workload_spec=strategy)]

    found = card(objects, f"simulate-upgrade deploy/web --replicas {replicas}")

    assert found.lacks({"1": f"requests.cpu of ResourceQuota q from 6 to {needed}"}) == []


def test_new_node_without_its_driver_is_the_one_that_is_awaited(card):
    labels = {"cloud.google.com/gke-nodepool": "gpu", "cloud.google.com/gke-accelerator": "l4"}
    old, new = node("n1", labels=labels), node("n2", labels=labels)
    old["status"]["allocatable"] = old["status"]["capacity"] = {"cpu": "4", "pods": "9", GPU: "1"}
    new["metadata"]["creationTimestamp"] = NOW
    health = {"status": "Healthy", "cloudProviderTarget": 2, "maxSize": 2}
    group = {"name": "gke-c-gpu-29e01be7-grp", "health": health}
    groups = [{**group, "scaleUp": {"status": "InProgress"}}]
    data = {"status": json.dumps({"nodeGroups": groups, "autoscalerStatus": "Running"})}
    meta = {"namespace": "kube-system"}
    status = item("ConfigMap", "cluster-autoscaler-status", meta=meta, data=data)
    pods = [pod("a", "1", on="n1", containers=WANTS_GPU), pod("b", "1", containers=WANTS_GPU)]
    pods[1]["metadata"]["creationTimestamp"] = NOW

    found = card([old, new, status, *pods], "why b")

    wanted = {"verdict": "has joined", "Autoscaler": "node n2", "outlook": "has started"}
    assert found.lacks(wanted) == []


def test_allowed_zone_without_a_subnet_is_not_sold_out(card):
    karpenter = node_pool(cpu=100)
    karpenter["spec"]["template"]["spec"]["requirements"][-1]["values"] = ["a", "b"]
    status = {"subnets": [{"zone": "a"}]}
    node_class = item("EC2NodeClass", "c", "karpenter.k8s.aws/v1", status=status)
    waiting = pod("p", "1", nodeSelector={ZONE: "b"})

    found = card([*pool("a"), karpenter, node_class, waiting], "why p")

    assert found.lacks({"Autoscaler": "no subnet in b", "fixes": "select a subnet in b"}) == []
    assert "allow" not in found["fixes"]


@pytest.mark.parametrize(("value", "is_hardware"), [("nvidia-t4", True), ("other-x1", False)])
def test_accelerator_label_shows_the_node_with_the_hardware(card, value, is_hardware):
    nodes = [node("n1"), node("n2", labels={"accelerator": value})]

    found = card([*nodes, pod("p", "1", containers=WANTS_GPU)], "why p")

    assert ("the hardware on n2" in found["Found"]) is is_hardware


def test_only_pod_with_its_own_volume_gets_no_second_replica(card):
    database = with_volumes(stateful_set("db", "1", "n1"), ZONE, "a")
    rule = budget("db", "db", minAvailable=1)

    found = card([*pool("aa"), *database, rule], "simulate-drain n1")

    assert found.lacks({"1": "maxUnavailable 1", "1 Harm": "is down"}) == []
    assert "replicas" not in found["fixes"]
    assert not found["do not"]


@pytest.mark.parametrize("has_server", [False, True])
def test_all_webhooks_of_the_dead_service_are_named(card, has_server):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    webhook = {
        "clientConfig": {"service": {"name": "hook", **DEFAULT}},
        "failurePolicy": "Fail",
        "rules": [{**rule, "resources": ["pods"]}],
    }
    api = "admissionregistration.k8s.io/v1"
    configurations = [
        item(f"{kind}WebhookConfiguration", name, api, webhooks=[{**webhook, "name": name}])
        for kind, name in (("Mutating", "changes"), ("Validating", "checks"))
    ]
    service = item("Service", "hook", meta=DEFAULT, spec={"selector": {"app": "hook"}})
    web, replica_set = deployment("web", "1")
    web["spec"]["replicas"] = replica_set["spec"]["replicas"] = 1
    error = (
        'Internal error occurred: failed calling webhook "changes": failed to call webhook: '
        'Post "https://hook.default.svc:443/": dial tcp 10.0.0.1:443: connect: connection refused'
    )
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    replica_set["status"] = {"conditions": [{**failure, "message": error}]}
    server = deployment("hook", "1", "n1") if has_server else []

    found = card(
        [node("n1"), *configurations, service, web, replica_set, *server], "why deploy/web"
    )

    assert f"{'Ignore in' if has_server else 'Delete'} changes and checks" in found["fixes"]


def test_preemption_fails_as_the_nodes_with_victims_are_too_small(card):
    pods = [pod("batch", "2", on="small"), pod("peer", "7", on="large", priority=2_000_000_000)]
    waiting = pod("p", "4", priority=10)

    found = card([node("small", "2"), node("large", "8"), *pods, waiting], "preempt p")

    assert "lower priority have too little cpu for it, even when empty" in found["verdict"]
