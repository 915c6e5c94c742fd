"""A ResourceQuota is raised, for all workloads that wait for it."""

from tests.advice.cards import Card, applied, in_why_and_try, of_new_workload, why
from tests.advice.objects import quota
from tests.questions import answer_to
from tests.replay.simulate.clusters import deployment, node

NODE = node("n1", "32")
RECREATE = {"workload_spec": {"strategy": {"type": "Recreate"}}}


def without_pods(name, replicas, **more):
    return deployment(name, "1", *[""] * replicas, **more)[:2]


@in_why_and_try
def test_quota_is_raised_to_what_the_replicas_need(command):
    web = without_pods("web", 3, **RECREATE)

    card = of_new_workload(command, [NODE, quota({"requests.cpu": "500m"})], web)

    assert card.fix("raise-quota").action.endswith("to 3000m")


@in_why_and_try
def test_quota_has_room_for_the_surge_of_the_next_rollout(command):
    card = of_new_workload(command, [NODE, quota({"requests.cpu": "500m"})], without_pods("web", 3))

    assert card.fix("raise-quota").action.endswith("to 4000m")


@in_why_and_try
def test_quota_also_covers_another_workload_that_waits_for_it(command):
    others = [NODE, quota({"requests.cpu": "500m"}), *without_pods("api", 2, **RECREATE)]

    fix = of_new_workload(command, others, without_pods("web", 3, **RECREATE)).fix("raise-quota")

    assert fix.action.endswith("to 5000m")
    assert fix.is_complete


def test_quota_that_only_requires_a_limit_is_not_raised():
    card = why([NODE, quota({"limits.cpu": "20"}), *without_pods("web", 3)])

    assert card.shown
    assert "raise-quota" not in card.mentioned


def test_quota_covers_all_workloads_of_a_change():
    web, api = without_pods("web", 3, **RECREATE), without_pods("api", 2, **RECREATE)

    fix = applied([NODE, quota({"requests.cpu": "500m"})], web[0], api[0]).fix("raise-quota")

    assert (fix.action.endswith("to 5000m"), fix.is_complete) == (True, True)


def test_pods_that_then_fit_no_node_get_a_node_and_not_a_priority():
    high = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 1000,
    }
    full = [node("n1", "4"), high, *deployment("other", "1", *["n1"] * 4)]

    card = why([*full, quota({"requests.cpu": "4"}), *without_pods("web", 3)])

    assert card.shown[0].codes == "raise-quota+add-node"
    assert "raise-priority" not in card.mentioned


def test_quota_that_leads_to_evictions_is_raised_with_a_node_and_not_untested():
    web = deployment("web", "1", "n1", "", priority=9)[:3]
    full = [node("n1", "4"), *deployment("batch", "3", "n1")]

    card = why([*full, quota({"requests.cpu": "4"}), *web])

    assert card.shown[0].codes == "add-node+raise-quota"
    assert "evicts the only pod of Deployment batch" in card.detail("raise-quota").text
    assert not [fix for fix in card.fixes if "not simulated" in fix.text]


def test_limit_is_computed_from_a_refusal_that_is_only_recorded():
    (fix,) = Card.of(answer_to("reports/replica-set-quota", "-o", "json").out).shown

    assert '- count/replicasets.apps: "3" + count/replicasets.apps: "4"' in fix.text


def test_limit_is_computed_for_a_missing_claim():
    spec = {"resources": {"requests": {"storage": "5Gi"}}}
    scratch = {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": spec}}}
    web = deployment("web", "1", "", volumes=[scratch])

    card = why([NODE, quota({"requests.storage": "1Gi"}), *web])

    assert "+ requests.storage: 5Gi" in card.shown[0].text


def test_room_for_the_rollout_of_another_deployment_is_not_promised_to_this_one():
    others = [NODE, quota({"requests.cpu": "1"}), *deployment("api", "1", "n1")]

    fix = why([*others, *without_pods("web", 3, **RECREATE)]).fix("raise-quota")

    assert fix.action.endswith("to 5")
    assert "that includes quota for the next rollout of Deployment api" in fix.text
    assert "room for the next rollout" not in fix.text
