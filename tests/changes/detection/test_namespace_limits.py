"""LimitRanges stop the claims that controllers create, and quotas count new objects together."""

import json

import pytest

from tests.findings.sets import document, node
from tests.questions import ask
from tests.screens import flat

DISK = document(
    "storage.k8s.io/v1",
    "StorageClass",
    {"name": "disk"},
    provisioner="disk.example.com",
    volumeBindingMode="WaitForFirstConsumer",
)


def in_default(name):
    return {"name": name, "namespace": "default"}


LIMITS = document(
    "v1",
    "LimitRange",
    in_default("sizes"),
    spec={
        "limits": [
            {"type": "PersistentVolumeClaim", "min": {"storage": "2Gi"}, "max": {"storage": "10Gi"}}
        ]
    },
)


def with_claim(kind, size):
    """Return a StatefulSet with a claim template, or a Deployment with an ephemeral volume."""
    claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disk"}
    claim["resources"] = {"requests": {"storage": size}}
    mount = {"name": "data", "mountPath": "/data"}
    pod = {"containers": [{"name": "app", "image": "app:1", "volumeMounts": [mount]}]}
    labels = {"app": "db"}
    spec = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    if kind == "StatefulSet":
        spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    else:
        pod["volumes"] = [{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}]
    return document("apps/v1", kind, in_default("db"), spec=spec)


@pytest.fixture(params=["try", "check"])
def apply(request, tmp_path):
    def answer(cluster, manifests, *options):
        (tmp_path / "cluster.yaml").write_text(node("a") + cluster)
        new = tmp_path / "new.yaml"
        new.write_text(manifests)
        source = "-f", str(tmp_path / "cluster.yaml"), "--complete", *options
        if request.param == "check":
            return ask("check", *source, "--allow-empty", str(new))
        return ask("try", *source, "kubectl", "apply", "-f", str(new))

    return answer


@pytest.mark.parametrize("kind", ["StatefulSet", "Deployment"])
@pytest.mark.parametrize(
    ("size", "bound"), [("1Gi", "requires at least 2Gi"), ("11Gi", "allows at most 10Gi")]
)
def test_a_limit_range_refuses_the_claim_of_a_new_pod(apply, kind, size, bound):
    said = apply(DISK + LIMITS, with_claim(kind, size))

    assert said.code == 1
    assert f"requests {size}, but LimitRange sizes {bound}" in flat(said.out)
    assert "Change LimitRange sizes, or the size in the claim's template" in flat(said.out)


@pytest.mark.parametrize("kind", ["StatefulSet", "Deployment"])
@pytest.mark.parametrize("size", ["2Gi", "10Gi"])
def test_a_claim_at_the_bound_of_a_limit_range_passes(apply, kind, size):
    assert apply(DISK + LIMITS, with_claim(kind, size), "--fail-on=risk").code == 0


@pytest.mark.parametrize(("count", "verdict"), [(2, "ok"), (3, "not-checked")])
@pytest.mark.parametrize(("kind", "plural"), [("ConfigMap", "configmaps"), ("Secret", "secrets")])
def test_new_configs_count_together_against_a_quota(apply, kind, plural, count, verdict):
    hard = {plural: "3"}
    status = {"hard": hard, "used": {plural: "1"}}
    quota = document("v1", "ResourceQuota", in_default("all"), spec={"hard": hard}, status=status)
    configs = "".join(document("v1", kind, in_default(f"config-{n}")) for n in range(count))

    report = json.loads(apply(quota, configs, "-ojson").out)

    assert report["assessment"]["verdict"] == verdict
    assert len(report["assessment"]["doubts"]) == count - 2
