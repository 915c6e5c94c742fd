"""A claim that waits for a provisioner leads to the log of the pod that is named like it."""

import pytest

from tests.advice.objects import claim_volume, namespaced
from tests.questions import ask_about
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat

PROVISIONER = "cluster.local/shares-nfs-client-provisioner"


def waiting_claim():
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "nfs", "uid": "nfs"},
        "provisioner": PROVISIONER,
    }
    spec = {
        "storageClassName": "nfs",
        "accessModes": ["ReadWriteMany"],
        "resources": {"requests": {"storage": "1Gi"}},
    }
    claim = namespaced("PersistentVolumeClaim", "files", spec=spec, status={"phase": "Pending"})
    reminder = namespaced(
        "Event",
        "files.1",
        involvedObject={"kind": "PersistentVolumeClaim", "namespace": "default", "name": "files"},
        reason="ExternalProvisioning",
        type="Normal",
        count=100,
    )
    return [storage_class, claim, reminder]


@pytest.mark.parametrize(
    ("neighbour", "is_named"),
    [("shares-nfs-client-provisioner", True), ("shares-portal", False), ("billing", False)],
)
def test_fix_reads_the_log_only_of_a_pod_that_is_named_like_the_provisioner(
    tmp_path, neighbour, is_named
):
    web = deployment("web", "100m", "", volumes=[claim_volume("files")])
    objects = [node("n1"), *waiting_claim(), *web, *deployment(neighbour, "100m", "n1")]

    text = flat(ask_about(tmp_path, objects, "why", "deploy/web").out)

    assert f"the provisioner {PROVISIONER} has not created the volume" in text
    assert (f"kubectl logs {neighbour}-old-0 -n default" in text) == is_named
    assert ("kubectl get pods --all-namespaces" in text) != is_named
