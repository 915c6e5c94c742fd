"""Refusals of built-in kinds that depend on the release, or on other objects."""

import pytest

from tests.changes.detection.manifests import deployment, manifest, messages, running, saved
from tests.changes.detection.recordings import tried

EXTERNAL = {"metric": {"name": "queue"}, "target": {"type": "Value", "value": "1"}}
SCALER = {
    "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "new"},
    "metrics": [{"type": "External", "external": EXTERNAL}],
    "minReplicas": 0,
    "maxReplicas": 2,
}
FROM_HOST = {"podSelector": {}, "ingress": [{"from": [{"ipBlock": {"cidr": "10.20.0.5/24"}}]}]}
LARGE_INIT = {"name": "init", "image": "app:1", "resources": {"limits": {"cpu": "2"}}}
BY_RELEASE = {
    "a newer field": (deployment(volumes=[{"name": "a", "emptyDir": {"mode": 448}}]), 36, 37),
    "no replica": (manifest("autoscaling/v2", "HorizontalPodAutoscaler", spec=SCALER), 36, 37),
    "bits of a host": (manifest("networking.k8s.io/v1", "NetworkPolicy", spec=FROM_HOST), 36, 35),
    "a limit of an init container": (
        deployment(resources={"limits": {"cpu": "1"}}, initContainers=[LARGE_INIT]),
        38,
        37,
    ),
}
"""An object, a minor release that refuses it, and the next to it that does not."""


def refusal(folder, cluster, *items, options=()):
    report = tried(cluster, f"kubectl apply -f {saved(folder, *items)}", "--no-fixes", *options)
    return messages(report, "refused"), messages(report, "may-be-refused")


@pytest.mark.parametrize("name", BY_RELEASE)
def test_only_some_releases_refuse_it(name, tmp_path):
    item, *minors = BY_RELEASE[name]
    cluster = running(tmp_path)

    found = [refusal(tmp_path, cluster, item, options=("--k8s-version", f"1.{n}")) for n in minors]

    assert [bool(refused) for refused, _ in found] == [True, False]


def service(name, address):
    return manifest("v1", "Service", name, spec={"clusterIP": address, "ports": [{"port": 80}]})


@pytest.mark.parametrize(
    ("address", "expected"),
    [("10.0.0.7", [False, False]), ("10.0.0.1", [True, False]), ("172.20.0.7", [False, True])],
)
def test_an_address_must_be_free_and_in_range(address, expected, tmp_path):
    cluster = running(tmp_path, service("old", "10.0.0.1"))

    assert list(map(bool, refusal(tmp_path, cluster, service("new", address)))) == expected


@pytest.mark.parametrize(("names", "is_refused"), [("a", False), ("ab", False), ("abc", True)])
def test_a_quota_counts_any_kind(names, is_refused, tmp_path):
    roles = [manifest("rbac.authorization.k8s.io/v1", "Role", name) for name in names]
    resource = "count/roles.rbac.authorization.k8s.io"
    counts = {"spec": {"hard": {resource: "2"}}, "status": {"used": {resource: "1"}}}
    cluster = running(tmp_path, manifest("v1", "ResourceQuota", **counts), roles[0])

    assert bool(refusal(tmp_path, cluster, *roles)[0]) is is_refused


@pytest.mark.parametrize(("is_read", "code"), [(True, "refused"), (False, "may-be-refused")])
def test_a_patch_cannot_change_the_role_of_a_binding(is_read, code, tmp_path):
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "view"}
    binding = manifest("rbac.authorization.k8s.io/v1", "RoleBinding", roleRef=role)
    cluster = running(tmp_path, *[binding] * is_read)
    script = """kubectl patch rolebinding new -n prod -p '{"roleRef":{"name":"edit"}}'"""

    assert "roleRef" in messages(tried(cluster, script), code)
    assert (
        tried(cluster, "kubectl label rolebinding new -n prod a=b")["assessment"]["verdict"] == "ok"
    )
