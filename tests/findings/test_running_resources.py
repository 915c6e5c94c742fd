"""`check` of custom resources whose pods exist already, some of them Pending."""

import json

import pytest

from tests.findings.resources import (
    NEW,
    NODES,
    RUNNING,
    cpu,
    elasticsearch,
    kafka,
    pool,
    postgres,
    prometheus,
    rabbitmq,
    ray_cluster,
    running_pods,
    zalando,
)
from tests.model.ecosystem.products import items_of
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import node, pod, stateful_set

pytestmark = pytest.mark.usefixtures("any_definition")

CORDONED = {**node("a", "16"), "spec": {"unschedulable": True}}


@pytest.fixture
def messages(run):
    def messages(cluster, manifests):
        findings = json.loads(run(cluster, manifests, "-o", "json").out)["findings"]
        return [(finding["rule"], finding["message"].partition(": ")[2]) for finding in findings]

    return messages


def with_last_pending(manifest):
    *pods, last = running_pods(manifest)
    return [*pods, last | {"spec": last["spec"] | {"nodeName": ""}, "status": {"phase": "Pending"}}]


@pytest.mark.parametrize("kind", sorted(NEW.keys() - {"Workflow", "CronWorkflow", "TrainJob"}))
def test_a_resource_with_a_pending_pod_is_already_failing(messages, kind):
    manifest = NEW[kind][0]("1")
    pods = with_last_pending(manifest)
    why = f"pod {pods[-1]['metadata']['name']} is Pending, because the only node, a, is cordoned"

    assert messages([CORDONED, *pods, manifest], [manifest]) == [("already-failing", why)]
    assert messages([node("a", "16"), *pods, manifest], [manifest]) == []


@pytest.mark.parametrize(("name", "job"), [("cnpg-initdb", "pg-1-initdb"), ("cnpg-join", "pg-3")])
def test_the_pending_pod_of_an_operators_job_counts(messages, name, job):
    items = items_of(name)

    ((rule, why),) = messages(items, [item for item in items if item["kind"] == "Cluster"])

    assert (rule, why.startswith(f"pod {job}-")) == ("already-failing", True)


@pytest.mark.parametrize(
    ("make", "pods", "rules"),
    [
        (postgres, operators.cloudnative_pg("x", "3", "a", "b", ""), []),
        (elasticsearch, operators.eck("x", "3", "a", "b", ""), []),
        (prometheus, operators.prometheus("x", "3", "a", "b", ""), []),
        (rabbitmq, operators.rabbitmq("x", "3", "a", "b", ""), ["not-checked"]),
    ],
)
def test_fewer_replicas_remove_the_pending_pod_unless_the_operator_refuses(
    messages, make, pods, rules
):
    found = messages([*NODES[:2], *pods, make("3", 3)], [make("3", 2)])

    assert [rule for rule, _ in found] == rules


def test_a_pending_worker_that_is_scaled_away_is_no_finding(messages):
    old = ray_cluster("1")

    assert messages([CORDONED, *with_last_pending(old), old], [ray_cluster("1", replicas=1)]) == []


def test_the_request_of_an_old_pending_pod_is_not_blamed_on_a_webhook(messages):
    old, *pods = stateful_set("x", "3", "a", "b", "")
    new = {**stateful_set("x", "1", "a", "b", "")[0], "status": {}}
    operated = [*operators.zalando("x", "3", "a", "b", ""), zalando("3")]

    for cluster, manifest in (([old, *pods], new), (operated, zalando("1"))):
        found = messages([*NODES[:2], *cluster], [manifest])
        assert found == [("rollout-deadlock", "both nodes have too little free cpu")]


MAIN = {"name": "elasticsearch", "resources": cpu("3")}
NOT_APPLIED = {
    "schedulingGates": {"schedulingGates": [{"name": "example.com/gate"}]},
    "resourceClaims": {"resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}]},
    "nodeName": {"nodeName": "a"},
    "overhead": {"overhead": {"cpu": "9"}},
    "volumes": {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "other"}}]},
    "hostPort": {"containers": [{**MAIN, "ports": [{"containerPort": 80, "hostPort": 80}]}]},
}


@pytest.mark.parametrize("name", NOT_APPLIED)
def test_a_new_field_that_the_running_pods_do_not_get_is_not_checked(messages, name):
    new = elasticsearch("3")
    new["spec"]["nodeSets"][1]["podTemplate"]["spec"] |= NOT_APPLIED[name]

    assert messages([*NODES, *RUNNING["ECK"][1], elasticsearch("3")], [new]) == [
        ("not-checked", f"a change of its field {name} is not modelled")
    ]


@pytest.mark.parametrize(
    "manifests",
    [
        [pool(template={"pod": {"schedulerName": "other"}})],
        [kafka(schedulerName="other"), pool()],
    ],
)
def test_a_pool_with_another_scheduler_is_not_checked(found, manifests):
    assert [rule for rule, _ in found(NODES, manifests)] == ["not-checked"]


@pytest.mark.parametrize("competitors", [[], [pod("waiting", "3")]], ids=["completes", "deadlock"])
@pytest.mark.parametrize("name", RUNNING)
def test_check_says_if_a_rollout_is_known_only_from_the_source(run, name, competitors):
    make, pods = RUNNING[name]

    text = " ".join(run([*NODES, *pods, *competitors], [make("3500m")]).out.split())

    assert ("is known only from the operator's source" in text) == (name == "Strimzi")
