"""The limits of the rules that keep a remedy or a claim within what the cluster shows."""

import json
from pathlib import Path

import pytest
import yaml

from kschedx.model.ecosystem.event_phrases import Meaning, only_phrases, phrases_in
from kschedx.model.ecosystem.start_failures import MOUNT_ADVICE
from tests.form import without_reports
from tests.questions import ask
from tests.screens import flat

REPORTS = Path(__file__).parents[2] / "fixtures" / "reports"
PODS = {
    "volumes-on-tainted-control-plane": "default/clips-lq2v88cl5t-7mj7l",
    "volume-names-wrong-node": "ci-tools/builder-lpzv8d9lmk-v7lrj",
    "affinity-to-node-at-pod-limit": "conn-test-2/redirect-backend-wgvqfwgpbs-8r7st",
    "default-requests-fill-nodes": "default/wishlist-lqwlvgq8rw-2q7ws",
    "service-lb-host-ports-taken": "kube-system/svclb-istio-ingressgateway-f3bdbe57-w4t9b",
    "minikube-provisioner-fails": "e2e-run/nodeapp-qmwnbwmq8h-8gnfh",
    "openshift-default-selector": "dev/portal-7-dzjbt",
    "cni-not-initialized-after-reinstall": "kube-system/coredns-8spcbqpjln-6k2dg",
    "node-cordoned-for-scale-down": "runs/run-4f1c9a",
    "only-usable-pool-at-maximum": "search/indexer-sqv9p9r7jt-h6t2q",
    "pull-always-while-offline": "docker/stack-api-vwh8dbqd8g-nqskq",
}


def change(kind, name, path, value):
    """Return a function that sets a field in the objects whose names begin with `name`."""

    def apply(items):
        found = [i for i in items if i["kind"] == kind and i["metadata"]["name"].startswith(name)]
        assert found
        for item in found:
            *parents, last = path.split(".")
            for key in parents:
                item = item[key]
            item[last] = value

    return apply


VOLUME_ANYWHERE = change("PersistentVolume", "encoder", "spec.nodeAffinity", None)
NO_COMPETITOR = change("PersistentVolumeClaim", "encoder", "spec.storageClassName", "other")
UNKNOWN_DRIVER = change("StorageClass", "", "provisioner", "example.com/disks")
READY = [{"type": "Ready", "status": "True"}]
USE = "to use volume encoder-store"
FULL_IMAGE = "docker.io/docker/stack-api-server:v0.4.12"
CASES = {
    "volume out of reach": (
        "volumes-on-tainted-control-plane",
        [NO_COMPETITOR],
        "1. Create a PersistentVolume",
        USE,
    ),
    "volume of another claim": (
        "volumes-on-tainted-control-plane",
        [VOLUME_ANYWHERE],
        "1. Create a PersistentVolume",
        USE,
    ),
    "usable volume": (
        "volumes-on-tainted-control-plane",
        [VOLUME_ANYWHERE, NO_COMPETITOR],
        USE,
        "is Released",
    ),
    "misnamed node": (
        "volume-names-wrong-node",
        [],
        "1. Recreate PersistentVolume builder-volume",
        "no longer",
    ),
    "older claim": (
        "volume-names-wrong-node",
        [change("PersistentVolumeClaim", "", "metadata.creationTimestamp", "2026-11-02T08:00:00Z")],
        "1. Bring worker-a01 back",
        "name is wrong",
    ),
    "provisioned volume": (
        "volume-names-wrong-node",
        [
            change(
                "PersistentVolume",
                "",
                "metadata.annotations",
                {"pv.kubernetes.io/provisioned-by": "x"},
            )
        ],
        "no longer exists",
        "name is wrong",
    ),
    "unrelated pod": (
        "affinity-to-node-at-pod-limit",
        [],
        "3. Or move a pod of Deployment kube-system/hubble-relay",
        "region",
    ),
    "only related pods": (
        "affinity-to-node-at-pod-limit",
        [change("Pod", "hubble-relay", "spec.priority", 1000)],
        "3. Or move Deployment probe",
        "move a pod",
    ),
    "defaults fill the node": (
        "default-requests-fill-nodes",
        [],
        "make up 1600m of the 1910m",
        "1. Add a node",
    ),
    "requests fill the node": (
        "default-requests-fill-nodes",
        [
            change("Pod", "", "metadata.annotations", {}),
            change(
                "LimitRange",
                "",
                "spec.limits",
                [{"type": "Container", "defaultRequest": {"cpu": "5m"}}],
            ),
        ],
        "1. Add a node",
        "LimitRange",
    ),
    "generated pod": (
        "service-lb-host-ports-taken",
        [],
        "ports 80 and 443 of Service istio-system/",
        "kubectl patch daemonset",
    ),
    "a free port for each": (
        "service-lb-host-ports-taken",
        [],
        "{port: FREE_PORT_FOR_443}",
        "servicelb",
    ),
    "another load balancer runs": (
        "service-lb-host-ports-taken",
        [change("Pod", "istiod", "metadata.labels", {"app": "metallb"})],
        "1. Start every k3s server with --disable=servicelb, if MetalLB",
        "kubectl patch",
    ),
    "holder is no Service": (
        "service-lb-host-ports-taken",
        [change("Pod", "svclb-traefik", "metadata.labels", {})],
        "1. Change ports 80 and 443 of Service",
        "--disable",
    ),
    "only the holder is generated": (
        "service-lb-host-ports-taken",
        [
            change(
                "Pod",
                "svclb-istio",
                "metadata.labels",
                {"app": "svclb-istio-ingressgateway-f3bdbe57"},
            )
        ],
        "Service traefik holds",
        "of Service istio-system/",
    ),
    "known provisioner": (
        "minikube-provisioner-fails",
        [],
        "1. Repair pod kube-system/storage-provisioner",
        "Unsure",
    ),
    "unknown provisioner": (
        "minikube-provisioner-fails",
        [UNKNOWN_DRIVER],
        "1. Check that the provisioner",
        "storage-prov",
    ),
    "healthy stranger": (
        "minikube-provisioner-fails",
        [UNKNOWN_DRIVER, change("Pod", "storage-prov", "status.conditions", READY)],
        "1. Check that the provisioner",
        "storage-provisioner",
    ),
    "injected selector": (
        "openshift-default-selector",
        [],
        "label oo-node1",
        "from the nodeSelector",
    ),
    "written selector": (
        "openshift-default-selector",
        [
            change(
                "ReplicationController",
                "portal",
                "spec.template.spec.nodeSelector",
                {"node-role.kubernetes.io/compute": "true"},
            )
        ],
        "kubectl label nodes oo-node1",
        "admission",
    ),
    "plugin broken everywhere": (
        "cni-not-initialized-after-reinstall",
        [],
        "coredns has 2 Pending pods",
        "add a node",
    ),
    "node is on its way": (
        "node-cordoned-for-scale-down",
        [],
        "1. Wait for the new node",
        "1. Remove",
    ),
    "no node is announced": (
        "node-cordoned-for-scale-down",
        [change("Event", "run-", "reason", "Other")],
        "about to be removed",
        "Wait for the new node",
    ),
    "group at its maximum": (
        "only-usable-pool-at-maximum",
        [],
        "1. Raise the maximum size of node group",
        "cluster-wide limit",
    ),
    "cluster at its limit": (
        "only-usable-pool-at-maximum",
        [change("Event", "indexer", "message", "1 max cluster cpu limit reached")],
        "1. Raise the cluster-wide limit of Cluster Autoscaler",
        "maximum size",
    ),
    "image on the node": (
        "pull-always-while-offline",
        [],
        "imagePullPolicy of api to IfNotPresent",
        "is Never",
    ),
    "image under its full name": (
        "pull-always-while-offline",
        [change("Node", "", "status.images", [{"names": [FULL_IMAGE]}])],
        "a copy of that image on the node",
        "is Never",
    ),
    "image not on the node": (
        "pull-always-while-offline",
        [change("Node", "", "status.images", [])],
        "no such host",
        "IfNotPresent",
    ),
}


@pytest.mark.parametrize(("report", "changes", "says", "never"), CASES.values(), ids=CASES)
def test_remedy_fits_the_evidence(tmp_path, report, changes, says, never):
    text = (REPORTS / f"{report}.yaml").read_text()
    cluster = yaml.load(text, yaml.CSafeLoader)  # noqa: TID251 - the reports have no unclear scalars
    for apply in changes:
        apply(cluster["items"])
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(cluster))

    screen = ask("why", PODS[report], "-f", str(path), "--complete").out

    assert says in flat(screen)
    assert never.lower() not in flat(without_reports(screen)).replace("--region", "").lower()


@pytest.mark.parametrize(
    ("message", "meaning"),
    [
        ("/dev/sdb is apparently in use by the system; will not make", Meaning.DEVICE_BUSY),
        ("nsenter: failed to execute iscsiadm: No such file or directory", Meaning.NO_ISCSI),
        ("stat /var/lib/kubelet/x: stale NFS file handle", Meaning.STALE_MOUNT),
        (
            "mount.nfs: requested NFS version or transport protocol is not supported",
            Meaning.BAD_MOUNT_OPTION,
        ),
        ("failed, reason given by server: No such file or directory", Meaning.SHARE_MISSING),
        ("iscsiadm: cannot make connection to 10.0.0.1: No route to host", Meaning.UNREACHABLE),
    ],
)
def test_mount_error_has_a_remedy_also_in_a_snapshot(message, meaning):
    assert phrases_in(message)[0].meaning is meaning
    assert phrases_in(only_phrases(message))[0].meaning is meaning
    assert meaning in MOUNT_ADVICE
