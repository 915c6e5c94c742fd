"""A fix suits its cluster: it removes the named cause, takes known values, and covers the card."""

import copy
import json
import re
from pathlib import Path

import pytest
import yaml

from tests.advice.cards import TODAY, YESTERDAY, Card, asked, of_release, output_of, why
from tests.advice.objects import with_priority_classes
from tests.replay.simulate.clusters import deployment, node, pod, spec

ARCH = "kubernetes.io/arch"


def stored(api_version, kind, name, **fields):
    metadata = {"name": name, "namespace": "default", "uid": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def mounting(*claims):
    return [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]


def bound_claim(name, size="20Gi"):
    common = {"accessModes": ["ReadWriteMany"], "storageClassName": "shared"}
    claim_spec = {**common, "resources": {"requests": {"storage": size}}, "volumeName": name}
    claim = stored("v1", "PersistentVolumeClaim", name, spec=claim_spec, status={"phase": "Bound"})
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    reference = {"namespace": "default", "name": name, "uid": name}
    volume_spec = {**common, "capacity": {"storage": size}, "claimRef": reference}
    volume = stored("v1", "PersistentVolume", name, spec=volume_spec, status={"phase": "Bound"})
    del volume["metadata"]["namespace"]
    return [claim, volume]


def job_card(owner, *others, claims=("repos", "uploads", "metrics")):
    """Return the card for a Job of `owner`, given as (API version, kind), that lacks a claim."""
    volumes = mounting(*claims)
    job = stored("batch/v1", "Job", "run", spec={"template": {"spec": spec("1", volumes=volumes)}})
    if owner:
        api_version, kind = owner
        reference = {"apiVersion": api_version, "kind": kind, "name": "nightly", "uid": "nightly"}
        job["metadata"]["ownerReferences"] = [{**reference, "controller": True}]
    waiting = pod("run-a", "1", owner=("Job", "run"), volumes=volumes)
    return why([node("n1"), job, waiting, *others], "run-a")


SIBLINGS = (*bound_claim("repos"), *bound_claim("uploads"))
BACKUP = ("keeper.example.com/v1", "Backup")


def test_job_of_an_operator_is_deleted_before_its_lost_claim_is_made_up():
    deletion, creation = job_card(BACKUP, *SIBLINGS).shown

    assert deletion.action == "Delete Job run, if claim metrics was deleted on purpose"
    assert "kubectl delete job/run -n default" in deletion.text
    assert creation.action.startswith("Create the claim metrics")


def test_claim_comes_first_if_the_job_has_no_other():
    assert job_card(BACKUP, claims=["metrics"]).shown[0].action.startswith("Create the claim")


def test_job_without_an_owner_is_not_deleted():
    assert not any("Delete Job" in fix.action for fix in job_card(None, *SIBLINGS).fixes)


@pytest.mark.parametrize("binding", ["Immediate", "WaitForFirstConsumer"])
@pytest.mark.parametrize(("size", "expected"), [("20Gi", "20Gi"), ("5Gi", "SIZE")])
def test_new_claim_takes_the_values_on_which_its_siblings_agree(binding, size, expected):
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "shared"},
        "provisioner": "files.example.com",
        "volumeBindingMode": binding,
    }

    card = job_card(None, storage_class, *bound_claim("repos"), *bound_claim("uploads", size))

    text = card.shown[0].text
    assert "ReadWriteMany" in text
    assert expected in text
    assert "the values come from claims repos and uploads" in text


def sandbox_card(node_labels, pod_labels=None):
    waiting = pod("sandbox", "1", labels=pod_labels, nodeSelector={ARCH: "amd64"})
    return why([node("n1", labels={ARCH: "arm64", **node_labels}), waiting], "sandbox")


def test_selector_for_an_architecture_comes_first_on_a_single_machine():
    selector, machine = sandbox_card({}, {"app.kubernetes.io/managed-by": "bench"}).shown

    assert selector.codes == "drop-node-selector"
    assert "its image may not run there" in selector.text
    assert "make the change in bench too" in selector.text
    assert machine.action == "Add a node with amd64 processors"


def test_node_pool_for_an_architecture_comes_first_in_a_cloud():
    card = sandbox_card({"eks.amazonaws.com/nodegroup": "general"})

    assert "with amd64 processors" in card.shown[0].action
    assert "make the change in" not in card.fix("drop-node-selector").text


def quota_of(cpu):
    limits = {"hard": {"requests.cpu": cpu}}
    status = {**limits, "used": {"requests.cpu": "1"}}
    return stored("v1", "ResourceQuota", "compute", spec=limits, status=status)


@pytest.mark.parametrize("quotas", [[], [quota_of("4")]], ids=["no-node", "quota"])
def test_tenfold_request_is_put_back_before_nodes_are_bought(quotas):
    old = deployment("web", "500m", "n1", "n1")

    card = of_release("check", [node("n1"), *quotas], old, deployment("web", "5", ""))

    assert "to 500m" in card.shown[0].action


def test_request_that_has_only_doubled_is_no_typo():
    old = deployment("web", "1", "n1")

    card = of_release("check", [node("n1", "8"), quota_of("2")], old, deployment("web", "2", ""))

    assert card.shown[0].codes == "raise-quota"


def overview_card(*items):
    return Card.of(output_of(items, "why", "-o", "json"))


def selecting(name, cpu, pool="genral"):
    return deployment(name, cpu, "", nodeSelector={"pool": pool})


def test_fix_of_a_template_covers_all_workloads_that_wait_for_the_same_reason():
    general = node("n1", labels={"pool": "general"})

    first = overview_card(general, *selecting("api", "1"), *selecting("web", "1")).shown[0]

    assert first.action.endswith("and likewise in Deployment web")
    assert "deployment/api" in first.text
    assert "deployment/web" in first.text


def test_fix_says_that_it_leaves_out_the_workloads_that_would_not_fit_too():
    general = node("n1", labels={"pool": "general"})

    first = overview_card(general, *selecting("api", "3"), *selecting("web", "3")).shown[0]

    assert "likewise" not in first.action
    assert "this does not change Deployment web" in first.text


def test_preempt_does_not_begin_with_a_class_that_outbids_the_workload_which_preempted_it():
    prod = deployment("prod", "2", "n2", "n1", priority=1000)
    batch = deployment("batch", "2", "", priority=10)
    items = with_priority_classes(node("n1", "3"), node("n2", "3"), *prod, *batch)
    for item in items:
        item["metadata"]["creationTimestamp"] = YESTERDAY
    for item in (prod[-1], batch[-1]):
        item["metadata"]["creationTimestamp"] = TODAY
    victim = {"kind": "Pod", "namespace": "default", "name": "batch-old-x7k2p", "uid": "gone"}
    message = f"Preempted by default/{prod[-1]['metadata']['name']} on node n1"
    event = stored("v1", "Event", "preempted", involvedObject=victim, reason="Preempted")
    event |= {"message": message, "type": "Normal", "lastTimestamp": TODAY}

    card = asked([*items, event], "preempt", "deploy/batch")

    assert card.shown[0].codes == "add-node"
    assert "raise-priority" in card.offered


@pytest.mark.parametrize(("command", "is_first"), [("preempt", True), ("why", False)])
def test_blamed_policy_of_kueue_is_on_the_card_beside_a_higher_quota(command, is_first):
    cluster = Path(__file__).parents[1] / "fixtures/kueue/06-preemption-not-allowed/cluster.yaml"
    documents = filter(None, yaml.safe_load_all(cluster.read_text()))
    items = [item for document in documents for item in document.get("items", [document])]
    for item in items:
        if item["kind"] == "Node":  # with room on the nodes, a higher quota works too
            room = item["status"]["allocatable"]
            room |= {"cpu": "640", "memory": "9000Gi", "nvidia.com/gpu": "64"}

    actions = re.findall(r"^  \d\. (.*)", output_of(items, command, "job/urgent"), re.MULTILINE)

    assert any("nominalQuota" in action for action in actions)
    assert any("withinClusterQueue" in action for action in actions)
    assert ("withinClusterQueue" in actions[0]) is is_first


def test_job_is_suspended_although_fixes_that_a_rule_holds_back_were_found_first():
    cluster = Path(__file__).parents[1] / "fixtures/advice/job-takes-place-of-member.json"
    items = json.loads(cluster.read_text())["items"]

    card = asked(items, "simulate-upgrade", "sts/zk", "-n", "data")

    assert [fix.codes for fix in card.shown] == ["hold-pods", "add-node"]


@pytest.mark.parametrize("command", ["why", "preempt"])
def test_smallest_quota_that_lets_a_job_preempt_is_offered_beside_one_that_evicts_nobody(command):
    cluster = Path(__file__).parents[1] / "fixtures/kueue/06-preemption-not-allowed/cluster.yaml"
    documents = filter(None, yaml.safe_load_all(cluster.read_text()))
    items = [item for document in documents for item in document.get("items", [document])]
    for item in items:
        if item["kind"] == "Node":
            item["status"]["allocatable"] |= {"cpu": "640", "nvidia.com/gpu": "64"}
    # The queue has borrowed most of its 16 GPUs, and may only preempt within its own quota.
    queue = next(item for item in items if item["kind"] == "ClusterQueue")
    queue["spec"] |= {"cohortName": "all", "preemption": {"withinClusterQueue": "LowerPriority"}}
    lender = copy.deepcopy(queue) | {"metadata": {"name": "lender"}}
    for owner, gpus in ((queue, "4"), (lender, "12")):
        owner["spec"]["resourceGroups"][0]["flavors"][0]["resources"][1]["nominalQuota"] = gpus

    screen = " ".join(output_of([*items, lender], command, "job/urgent").split())

    assert sorted(map(int, re.findall(r"nominalQuota .*? from 4 to (\d+)", screen))) == [8, 12]
