"""Policies, and changes of a running Deployment, each with whether a policy may refuse it."""

from typing import NamedTuple

from tests.changes.detection.manifests import deployment
from tests.changes.detection.recordings import merged
from tests.questions import ask

VERSION = "admissionregistration.k8s.io/v1"
POD = "object.spec.template.spec"
REGISTRY = f"{POD}.containers.all(c, c.image.startsWith('registry.example/'))"
RUNNING = deployment({"image": "registry.example/app:1"})
FOREIGN = deployment({"image": "other.example/app:1"})


def rule(resource="deployments", group="apps", operations=("CREATE", "UPDATE"), **fields):
    names = {"apiGroups": [group], "apiVersions": ["*"], "resources": [resource]}
    return {**names, "operations": list(operations), **fields}


def cluster_object(kind, **fields):
    return {"apiVersion": VERSION, "kind": kind, "metadata": {"name": "rules"}, **fields}


def policy(expression=REGISTRY, on=None, *, actions=("Deny",), bound=None, spec=(), **constraints):
    """Return a policy and its binding."""
    constraints = {"resourceRules": [on or rule()], **constraints}
    spec = {
        "matchConstraints": constraints,
        "validations": [{"expression": expression}],
        **dict(spec),
    }
    binding = {"policyName": "rules", "validationActions": list(actions)}
    if bound:
        binding["matchResources"] = bound
    return [
        cluster_object("ValidatingAdmissionPolicy", spec=spec),
        cluster_object("ValidatingAdmissionPolicyBinding", spec=binding),
    ]


def changed(**container):
    return deployment({"image": "registry.example/app:1", **container})


def labelled(item, **labels):
    return merged(item, ["metadata"], {"labels": labels})


def in_namespace(name):
    return {"matchLabels": {"kubernetes.io/metadata.name": name}}


class Case(NamedTuple):
    policy: list
    new: dict
    is_refused: bool
    """Whether the real API server refuses the Deployment or its pods."""


PODS = rule("pods", "")
POD_REGISTRY = REGISTRY.replace(POD, "object.spec")
UNPRIVILEGED = f"{POD}.containers.all(c, !c.?securityContext.?privileged.orValue(false))"
HAS_REQUESTS = f"{POD}.containers.all(c, has(c.resources) && has(c.resources.requests))"
NO_OWNER = "!has(object.metadata.labels) || !('owner' in object.metadata.labels)"
VARIABLES = {
    "variables": [
        {"name": "all", "expression": f"{POD}.containers + {POD}.?initContainers.orValue([])"}
    ]
}
BY_VARIABLE = policy("variables.all.all(c, c.image.startsWith('registry.'))", spec=VARIABLES)
STRICT = {"matchLabels": {"strict": "true"}}
MORE_CPU = changed(resources={"requests": {"cpu": "20m"}})
WITH_ENV = changed(env=[{"name": "MODE", "value": "fast"}])
_SIDECAR = {"name": "side", "image": "registry.example/side:1"}
_CONTAINERS = RUNNING["spec"]["template"]["spec"]["containers"]
_SPEC = ["spec", "template", "spec"]
WITH_SIDECAR = merged(RUNNING, _SPEC, {"containers": [*_CONTAINERS, _SIDECAR]})
WITH_INIT = merged(RUNNING, _SPEC, {"initContainers": [{"name": "init", "image": "busybox:1"}]})
MORE_REPLICAS = merged(RUNNING, ["spec"], {"replicas": 3})

CASES = {
    "another registry": Case(policy(), FOREIGN, True),
    "a new tag": Case(policy(), changed(image="registry.example/app:2"), False),
    "the tag latest": Case(
        policy(f"{POD}.containers.all(c, !c.image.endsWith(':latest'))"),
        changed(image="registry.example/app:latest"),
        True,
    ),
    "a field that is not read": Case(policy(), MORE_CPU, False),
    "a variable of a container": Case(policy(), WITH_ENV, False),
    "no change": Case(policy(), RUNNING, False),
    "a binding that warns": Case(policy(actions=["Warn", "Audit"]), FOREIGN, False),
    "no binding": Case(policy()[:1], FOREIGN, False),
    "a policy for pods": Case(policy(POD_REGISTRY, PODS), FOREIGN, True),
    "a policy for pods, and more CPU": Case(policy(POD_REGISTRY, PODS), MORE_CPU, False),
    "a policy for ReplicaSets": Case(policy(on=rule("replicasets")), FOREIGN, True),
    "all resources of the group": Case(policy(on=rule("*")), FOREIGN, True),
    "another group": Case(policy(on=rule("*", "example.com")), FOREIGN, False),
    "a subresource": Case(policy(on=rule("deployments/scale")), FOREIGN, False),
    "only creations": Case(policy(on=rule(operations=["CREATE"])), FOREIGN, False),
    "the scope of the cluster": Case(policy(on=rule(scope="Cluster")), FOREIGN, False),
    "its name": Case(policy(on=rule(resourceNames=["new"])), FOREIGN, True),
    "another name": Case(policy(on=rule(resourceNames=["other"])), FOREIGN, False),
    "excluded": Case(policy(excludeResourceRules=[rule(resourceNames=["new"])]), FOREIGN, False),
    "bound to its namespace": Case(
        policy(bound={"namespaceSelector": in_namespace("prod")}), FOREIGN, True
    ),
    "bound to another namespace": Case(
        policy(bound={"namespaceSelector": in_namespace("test")}), FOREIGN, False
    ),
    "bound to another resource": Case(
        policy(on=rule("*"), bound={"resourceRules": [rule("daemonsets")]}), FOREIGN, False
    ),
    "other labels": Case(policy(objectSelector=STRICT), FOREIGN, False),
    "labels that it newly selects": Case(
        policy("object.spec.replicas > 1", objectSelector=STRICT),
        labelled(RUNNING, strict="true"),
        True,
    ),
    "privileged": Case(policy(UNPRIVILEGED), changed(securityContext={"privileged": True}), True),
    "not privileged": Case(policy(UNPRIVILEGED), MORE_CPU, False),
    "a container that lacks a field": Case(policy(HAS_REQUESTS), WITH_SIDECAR, True),
    "a field that stays present": Case(policy(HAS_REQUESTS), MORE_CPU, False),
    "too many containers": Case(policy(f"size({POD}.containers) == 1"), WITH_SIDECAR, True),
    "as many containers": Case(policy(f"size({POD}.containers) == 1"), WITH_ENV, False),
    "a label that is read": Case(policy(NO_OWNER), labelled(RUNNING, owner="a"), True),
    "a variable of the policy": Case(BY_VARIABLE, WITH_INIT, True),
    "a variable of the policy, and more CPU": Case(BY_VARIABLE, MORE_CPU, False),
    "too many replicas": Case(policy("object.spec.replicas < 3"), MORE_REPLICAS, True),
    "more replicas of the same pod": Case(policy(POD_REGISTRY, PODS), MORE_REPLICAS, False),
    "a freeze": Case(policy("false"), MORE_CPU, True),
}
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "prod"}}
NEW_TAG = changed(image="registry.example/app:2")


def webhook(on=PODS, **fields):
    hook = {"name": "check.example.com", "rules": [on], **fields}
    return cluster_object("ValidatingWebhookConfiguration", webhooks=[hook])


def snapshot_of(cluster, folder, *options):
    file = folder / "snapshot.json"
    code, *_ = ask("snapshot", str(file), *cluster, *options)
    assert code == 0
    return "-f", str(file)
