"""A quota requires limits that an injected container lacks, and no edit of the template sets.

On Kubernetes 1.34 with such a webhook, the LimitRange of the first case let all pods be created.
"""

import json
import shlex

import pytest

from tests.advice.cards import in_why_and_try, of_new_workload
from tests.advice.objects import quota
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node

PROXY = {
    "name": "proxy",
    "resources": {"requests": {"cpu": "500m"}, "limits": {"memory": "256Mi"}},
}
REFUSED = "pods 'web-x' is forbidden: failed quota: team: must specify {}"
BOTH = REFUSED.format("limits.cpu for: main,proxy; limits.memory for: main")
SAVED = "failed quota: team:; quota; forbidden"
RULE = {"operations": ["CREATE"], "resources": ["pods"]}
CLUSTER = [
    node("n1", "8"),
    {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "team", "namespace": "default"},
        "spec": {"hard": {"limits.cpu": "20", "limits.memory": "16Gi"}},
    },
    {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": "mesh"},
        "webhooks": [{"name": "inject.mesh.example", "rules": [RULE]}],
    },
]


def failure(message: str) -> dict:
    condition = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    return {"conditions": [condition | {"message": message}]}


def refused(message: str) -> list[dict]:
    items = deployment("web", "100m", "n1", "n1", "n1")[:2]
    items[0]["spec"]["template"]["spec"]["containers"][0]["name"] = "main"
    return [item | {"status": failure(message)} for item in items]


def elsewhere(*sidecars: dict) -> list[dict]:
    items = json.loads(json.dumps(deployment("other", "100m", "n1")))
    items[-1]["spec"]["containers"] += sidecars
    return [item | {"metadata": item["metadata"] | {"namespace": "shop"}} for item in items]


def why(tmp_path, *items: dict, output: str = "json") -> str:
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*CLUSTER, *items]}))
    return ask("why", "deploy/web", "-f", str(path), "--complete", "-o", output).out


@pytest.mark.parametrize(
    ("message", "others", "cpu"),
    [(BOTH, elsewhere(PROXY), "500m"), (SAVED, elsewhere(PROXY), "500m"), (BOTH, [], "CPU_LIMIT")],
    ids=["named", "seen-elsewhere", "amount-unknown"],
)
def test_default_limit_covers_the_request_of_the_sidecar(tmp_path, message, others, cpu):
    (fix,) = json.loads(why(tmp_path, *refused(message), *others))["creationFixes"]["items"]

    _, _, manifest, *create = shlex.split(fix["steps"][0]["command"])
    assert create == ["|", "kubectl", "create", "-f", "-"]
    assert json.loads(manifest)["spec"]["limits"] == [
        {"type": "Container", "default": {"cpu": cpu, "memory": "128Mi"}}
    ]
    assert ("proxy" in fix["action"], fix["replayed"]) == (True, False)


@pytest.mark.parametrize(
    ("message", "others"),
    [(REFUSED.format("limits.cpu for: main"), elsewhere(PROXY)), (SAVED, elsewhere())],
)
def test_template_is_changed_if_nothing_shows_a_sidecar(tmp_path, message, others):
    fixes = json.loads(why(tmp_path, *refused(message), *others))["creationFixes"]["items"]

    assert [step["code"] for step in fixes[0]["steps"]] == ["set-resources"] * 2


def test_rollout_is_reported_by_its_newest_replica_set_and_without_its_surge(tmp_path):
    item, old = json.loads(json.dumps(refused(BOTH)))
    new = json.loads(json.dumps(old)) | {"status": failure(REFUSED.format("limits.cpu for: proxy"))}
    new["metadata"] |= {"name": "web-new", "uid": "web-new"}
    new["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": "2"}
    new["spec"]["replicas"] = 1
    for each in (item, new):
        container = each["spec"]["template"]["spec"]["containers"][0]
        container["resources"]["limits"] = {"cpu": "1", "memory": "1Gi"}

    screen = " ".join(why(tmp_path, item, old, new, output="text").split())

    assert ("3 pods" in screen, "for: proxy" in screen, "for: main" in screen) == (
        True,
        True,
        False,
    )


@in_why_and_try
@pytest.mark.parametrize("neighbours", [["api"], []])
def test_limit_range_is_for_a_namespace_in_which_others_lack_the_amounts_too(command, neighbours):
    running = [each for name in neighbours for each in deployment(name, "1", "n1")]
    others = [node("n1", "8"), quota({"limits.cpu": "20"}), *running]

    card = of_new_workload(command, others, deployment("web", "1", ""), is_refused=True)

    assert ("create-limit-range" in card.offered) is bool(neighbours)
    assert "set-resources" in card.offered


@in_why_and_try
@pytest.mark.parametrize(("replicas", "is_offered"), [(1, True), (0, False), (500, False)])
def test_limit_range_is_for_neighbours_that_are_refused_too(command, replicas, is_offered):
    """The defaults of 500 pods would exceed the quota."""
    api = deployment("api", "100m", "")[:2]
    refused_api = [item | {"spec": item["spec"] | {"replicas": replicas}} for item in api]
    others = [node("n1", "8"), quota({"limits.cpu": "20"}), *refused_api]

    card = of_new_workload(command, others, deployment("web", "1", ""), is_refused=True)

    assert ("create-limit-range" in card.offered) is is_offered
