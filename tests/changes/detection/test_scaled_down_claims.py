"""A claim whose pod is gone stays owned by its StatefulSet, whatever the policy becomes."""

import pytest

from tests.changes.detection.manifests import deployment, manifest, running, saved, template
from tests.changes.detection.recordings import report_of, risks_of, tried

OWNER = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "db"}
OWNED = {"ownerReferences": [OWNER | {"controller": True}]}
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
DELETE = "kubectl delete sts db -n prod"
RETAIN = (
    "kubectl patch sts db -n prod -p "
    """'{"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}'"""
)


def stateful_set(replicas, policy="Delete"):
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": "new"}},
        "template": template(),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": STORAGE}],
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": policy},
    }
    return manifest("apps/v1", "StatefulSet", "db", spec=spec)


def cluster_with_two_claims(folder, replicas, policy="Delete"):
    items = [stateful_set(replicas, policy)]
    for ordinal in range(2):
        spec = STORAGE | {"volumeName": f"v{ordinal}"}
        name = f"data-db-{ordinal}"
        items.append(manifest("v1", "PersistentVolumeClaim", name, metadata=OWNED, spec=spec))
    for ordinal in range(replicas):
        spec = template(nodeName="n1")["spec"]
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        metadata = OWNED | {"labels": {"app": "new"}}
        pod = manifest("v1", "Pod", f"db-{ordinal}", metadata=metadata, spec=spec, status=status)
        items.append(pod)
    return running(folder, *items)


@pytest.mark.parametrize(
    ("replicas", "sets_policy", "patched_claims"), [(2, True, 0), (1, True, 1), (0, False, 2)]
)
def test_fix_keeps_every_claim(replicas, sets_policy, patched_claims, tmp_path):
    cluster = cluster_with_two_claims(tmp_path, replicas)

    fix = tried(cluster, DELETE)["fixes"][0]
    command = fix["steps"][0]["command"]

    assert ("whenDeleted to Retain" in fix["action"]) == sets_policy
    assert command.count("ownerReferences") == patched_claims
    script = "\n".join([command or RETAIN, DELETE])
    assert not any("data-loss" in risk for risk in risks_of(tried(cluster, script)))


@pytest.mark.parametrize("policy", ["Delete", "Retain"])
def test_pruning_deletes_the_claims_that_the_set_still_owns(policy, tmp_path):
    base = saved(tmp_path, stateful_set(0, policy), name="old.json")
    cluster = cluster_with_two_claims(tmp_path, 0, policy)

    report = report_of(
        "check",
        saved(tmp_path, deployment()),
        "--base",
        base,
        "--prune",
        "--no-config",
        *cluster,
    )

    assert "claim-deleted" in [each["rule"] for each in report["findings"]]
