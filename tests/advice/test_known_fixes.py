"""A fix for a change that needs no search is still tested with that change."""

import pytest

from tests.advice.cards import applied, asked, manifest_of, tried
from tests.replay.simulate.clusters import budget, deployment, node, spec

IN_DEFAULT = {"name": "data", "namespace": "default"}
CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "disk"},
    "provisioner": "disks.example.com",
}
ON_N1 = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["n1"]}
VOLUME = {
    "apiVersion": "v1",
    "kind": "PersistentVolume",
    "metadata": {"name": "disk-1"},
    "spec": {
        "capacity": {"storage": "1Gi"},
        "claimRef": IN_DEFAULT,
        "persistentVolumeReclaimPolicy": "Delete",
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [ON_N1]}]}},
    },
    "status": {"phase": "Bound"},
}


def claim(size):
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": IN_DEFAULT | {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "disk",
            "volumeName": "disk-1",
            "resources": {"requests": {"storage": size}},
        },
        "status": {"phase": "Bound", "capacity": {"storage": size}},
    }


STORAGE = [node("n1"), node("n2"), CLASS, VOLUME, claim("1Gi")]
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": IN_DEFAULT,
    "spec": {"hard": {"requests.storage": "1Gi"}},
    "status": {"hard": {"requests.storage": "1Gi"}, "used": {"requests.storage": "1Gi"}},
}


def texts_of(card, words):
    return [fix.text for fix in card.shown if words in fix.action]


def with_larger_claim(*others):
    web = deployment("web", "1", "n1")
    return applied([*STORAGE, *web, *others], web[0], claim("2Gi"), command="check")


def test_claim_grows_once_its_class_allows_that():
    (text,) = texts_of(with_larger_claim(), "Allow expansion")

    assert "accepts the manifest (simulated)" in text
    assert "assumes that disks.example.com expands the volume" in text


def test_expansion_is_not_promised_if_a_quota_refuses_it_too():
    card = with_larger_claim(QUOTA)

    assert card.shown
    assert not any("(simulated)" in text for text in texts_of(card, "Allow expansion"))


def test_budget_that_leaves_out_the_pods_of_jobs_blocks_no_drain():
    pod_spec = spec("1", restartPolicy="Never")
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod_spec}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": IN_DEFAULT}
    manifests = job | {"spec": {"template": template}}, budget("web", "web", maxUnavailable=1)
    cluster = [node("n1"), node("n2"), *deployment("web", "1", "n1", "n2")]

    card = asked(cluster, "check", "change.json", manifests=map(manifest_of, manifests))

    assert "(simulated)" in texts_of(card, "Leave the pods of Jobs out")[0]


@pytest.mark.parametrize(("script", "is_kept"), [("", True), ("kubectl delete pv disk-1", False)])
def test_retained_volume_is_offered_only_if_the_change_keeps_it(script, is_kept):
    texts = texts_of(tried(STORAGE, f"kubectl delete pvc data\n{script}"), "to Retain")

    assert ["(simulated)" in text for text in texts] == ([True] if is_kept else [])


def test_pod_that_its_volume_ties_to_a_drained_node_starts_after_the_uncordon():
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    web = deployment("web", "1", "n1", volumes=volumes)

    card = tried([*STORAGE, *web], "kubectl drain n1")

    (fix,) = (fix for fix in card.shown if "until you uncordon" in fix.action)
    assert "starts there again, with its data (simulated)" in fix.text
    assert not fix.is_complete
