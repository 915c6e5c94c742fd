"""The steps that a diagnosis calls for. Those that are edits of the cluster are simulated."""

import pytest

from kschedx.model.cluster.scheduling.placement import HOSTNAME
from tests.advice.cards import Card, in_why_and_try, of_new_workload, why
from tests.advice.objects import attached_disk, claim_volume, with_container
from tests.questions import answer_to
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set


def with_gpu(count):
    amounts = {"requests": {"nvidia.com/gpu": count}, "limits": {"nvidia.com/gpu": count}}
    return with_container(deployment("web", "1", ""), resources=amounts)


@in_why_and_try
def test_resource_that_no_node_reports_needs_its_device_plugin(command):
    card = of_new_workload(command, [node("n1")], with_gpu("1"))

    assert "device plugin" in card.fix("manual-step").action


def test_no_plugin_is_installed_if_the_node_reports_the_resource():
    host = node("n1")
    host["status"]["allocatable"]["nvidia.com/gpu"] = "1"

    card = why([host, *with_gpu("2")])

    assert card.shown
    assert not any("device plugin" in fix.action for fix in card.fixes)


@pytest.mark.parametrize(("nodes", "is_simulated"), [(["n1"], True), ([], False)])
def test_last_resort_is_only_for_a_request_that_no_simulated_fix_lowers(nodes, is_simulated):
    """Without a spare node, no request is low enough, since another pod fills the first one."""
    full = [node("full"), *deployment("other", "4", "full")]

    card = why([*full, *map(node, nodes), *deployment("web", "9", "")])

    lowering = [fix.codes for fix in card.shown if "request" in fix.action]
    assert lowering == ["lower-request" if is_simulated else "manual-step"]


def test_taint_in_the_autoscalers_event_is_no_mistake_if_the_pods_own_nodes_are_full():
    *web, pending = deployment("web", "3", "n1", "")
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": "no-scale-up", "namespace": "default"},
        "involvedObject": {"kind": "Pod", **pending["metadata"]},
        "reason": "NotTriggerScaleUp",
        "message": "pod didn't trigger scale-up: 1 node(s) had untolerated taint {team: ml}",
        "source": {"component": "cluster-autoscaler"},
    }

    reserved = node("n2", "1")
    reserved["spec"] = {"taints": [{"key": "team", "value": "ml", "effect": "NoSchedule"}]}

    card = why([node("n1"), reserved, *web, pending, event])

    (toleration,) = (fix for fix in card.fixes if fix.action.startswith("Add a toleration"))
    assert toleration.rule == "reserved-nodes"


def card_of(report):
    return Card.of(answer_to(f"reports/{report}", "-o", "json").out)


@pytest.mark.parametrize(
    ("report", "codes", "words"),
    [
        ("no-default-class-for-tenant", "mark-default-class", "directpv-min-io makes the volume"),
        ("taint-left-by-uninstalled-cilium", "remove-taint", "the pod is scheduled"),
        ("project-selector-on-daemon-set", "clear-namespace-selector+recreate-pods", "infra-1"),
        ("taint-keeps-device-plugin-out", "correct-taint", "assumes that then the node offers"),
        ("device-plugin-crashes-and-taint", "add-toleration", "assumes that the fix above"),
        ("dead-node-holds-replica", "manual-step+taint-out-of-service", "alone is not enough"),
    ],
)
def test_step_that_edits_the_cluster_is_simulated(report, codes, words):
    text = card_of(report).fix(codes).text

    assert "(simulated)" in text
    assert words in text


def test_agent_that_has_to_remove_a_startup_taint_tolerates_it():
    taint = {"key": "node.cloudprovider.kubernetes.io/uninitialized", "effect": "NoSchedule"}
    host = node("n1") | {"spec": {"taints": [taint]}}
    name = "cloud-controller-manager"

    card = why([host, *deployment(name, "1", "")], f"deploy/{name}")

    assert [(fix.codes, fix.is_complete) for fix in card.shown] == [("add-toleration", True)]


def test_missing_class_is_copied_and_the_next_obstacle_is_removed_too():
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "gp3"},
        "provisioner": "disks.example.com",
    }
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "default"},
        "spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "1Gi"}}},
        "status": {"phase": "Pending"},
    }
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    web = deployment("web", "4500m", "", volumes=volumes)

    fix = why([node("n1"), storage_class, claim, *web]).fix("copy-storage-class+lower-request")

    assert fix.is_complete
    assert "assumes that disks.example.com makes the volume where the pod can run" in fix.text


def test_preferred_anti_affinity_says_that_the_only_running_replica_goes_down():
    term = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOSTNAME}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    parallel = {"podManagementPolicy": "Parallel"}
    db = stateful_set("db", "1", "n1", "", workload_spec=parallel, affinity=affinity)

    fix = why([node("n1"), *db], "sts/db").fix("prefer-anti-affinity+recreate-pods")

    assert fix.is_complete
    assert "db is down" in fix.text


def test_fix_for_a_volume_shows_and_corrects_all_of_its_misspelt_nodes():
    claim, volume, _ = attached_disk("data")
    del volume["spec"]["csi"]
    rule = {"key": HOSTNAME, "operator": "In", "values": ["stroage-east", "zzz", "databse-west"]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    volume["spec"] |= {"local": {"path": "/data"}, "nodeAffinity": affinity}
    waiting = pod("p", "1", volumes=[claim_volume("data")])

    card = why([node("storage-east"), node("database-west"), claim, volume, waiting], "p")

    fix = card.fixes[0]
    assert "(simulated)" in fix.text
    for name in ("storage-east", "database-west"):
        assert name in fix.action
    for name in rule["values"]:
        assert name in fix.text
