"""A claim that the controller does not reach stays owned by its set, whatever the policy is."""

import json
import re
from pathlib import Path

import pytest

from tests.changes.detection.manifests import (
    deployment,
    manifest,
    messages,
    running,
    saved,
    template,
)
from tests.changes.detection.recordings import report_of, risks_of, tried

OWNER = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "db"}
OWNED = {"ownerReferences": [OWNER | {"controller": True}]}
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
DELETE = "kubectl delete sts db -n prod"
RETAIN = (
    "kubectl patch sts db -n prod -p "
    """'{"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}'"""
)


def stateful_set(replicas, policy="Delete", **fields):
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": "new"}},
        "template": template(),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": STORAGE}],
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": policy},
    }
    return manifest("apps/v1", "StatefulSet", "db", spec=spec | fields)


def cluster_with_two_claims(folder, replicas, policy="Delete", unready="", **fields):
    items = [stateful_set(replicas, policy, **fields)]
    for ordinal in range(2):
        spec = STORAGE | {"volumeName": f"v{ordinal}"}
        name = f"data-db-{ordinal}"
        bound = OWNED | {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
        items.append(manifest("v1", "PersistentVolumeClaim", name, metadata=bound, spec=spec))
        items.append(manifest("v1", "PersistentVolume", f"v{ordinal}"))
    for ordinal in range(replicas):
        spec = template(nodeName="n1")["spec"]
        ready = {"type": "Ready", "status": str(unready != f"db-{ordinal}")}
        status = {"phase": "Running", "conditions": [ready]}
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


@pytest.mark.parametrize("has_claims", [True, False])
@pytest.mark.parametrize(
    ("unready", "management", "lost"),
    [
        ("db-0", "OrderedReady", {"data-db-0", "data-db-1"}),
        ("db-1", "OrderedReady", {"data-db-1"}),
        ("", "OrderedReady", set()),
        ("db-0", "Parallel", set()),
    ],
)
def test_retain_ends_at_the_first_pod_that_is_not_ready(
    unready, management, lost, has_claims, tmp_path
):
    """Kubernetes 1.34.3 deletes these claims."""
    cluster = cluster_with_two_claims(tmp_path, 2, unready=unready, podManagementPolicy=management)
    if not has_claims:
        items = json.loads(Path(cluster[1]).read_text())["items"]
        rest = (item for item in items if item["kind"] != "PersistentVolumeClaim")
        cluster = "-f", saved(tmp_path, *rest)

    report = tried(cluster, f"{RETAIN}\nsleep 5\n{DELETE}")
    fix = tried(cluster, DELETE)["fixes"][0]
    command = fix["steps"][0]["command"]

    assert set(re.findall(r"data-db-\d", messages(report, "data-loss"))) == lost
    assert set(re.findall(r"data-db-\d", command)) == lost
    assert "whenDeleted to Retain" in fix["action"]
    if has_claims:
        assert not messages(tried(cluster, f"{command or RETAIN}\n{DELETE}"), "data-loss")


def test_retain_reaches_the_claims_once_the_pod_is_ready_again(tmp_path):
    cluster = cluster_with_two_claims(tmp_path, 2, unready="db-0")
    repair = "kubectl delete pod db-0 -n prod\nsleep 300"

    assert not messages(tried(cluster, f"{RETAIN}\n{repair}\n{DELETE}"), "data-loss")


def test_pruning_deletes_the_claims_that_retain_has_not_reached(tmp_path):
    base = saved(tmp_path, stateful_set(2, "Retain"), name="old.json")
    cluster = cluster_with_two_claims(tmp_path, 2, "Retain", unready="db-1")
    options = "--base", base, "--prune", "--no-config"

    report = report_of("check", saved(tmp_path, deployment()), *options, *cluster)

    assert re.findall(r"data-db-\d", messages(report, "data-loss")) == ["data-db-1"]
