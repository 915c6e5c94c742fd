"""Nodes as `kubectl get node -o yaml` prints them."""

from typing import Final

from tests.judges.kube_scheduler.branches.terms import (
    HOSTNAME,
    NODE_LABELS,
    OLD_REGION,
    OLD_ZONE,
    RACK,
    REGION,
    ZONE,
    ZONES,
    labels,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object

DIGEST: Final = "sha256:" + "0123456789abcdef" * 4
IMAGES: Final = (
    (7_000_000, ("registry.example:5000/shop/web:latest",)),
    (
        187_654_321,
        ("registry.example:5000/shop/web:v2", f"registry.example:5000/shop/web@{DIGEST}"),
    ),
    (1_400_000_000, (f"registry.example/shop/db@{DIGEST}",)),
    (9_876_543_210, ("postgres:17", "docker.io/library/postgres:17")),
    (61_000_000, ("docker.io/library/nginx:latest", "nginx:latest")),
)
"""Sizes and names: an image has the same size on each node that holds it."""
TAINTS: Final = (
    ("dedicated", "gpu"),
    ("dedicated", "db"),
    ("example.com/level", "5"),
    ("node.kubernetes.io/not-ready", ""),
    ("node.kubernetes.io/unschedulable", ""),
    ("node.kubernetes.io/disk-pressure", ""),
    ("node-role.kubernetes.io/control-plane", ""),
    ("node.cloudprovider.kubernetes.io/uninitialized", "true"),
)
EFFECTS: Final = ("NoSchedule", "NoSchedule", "PreferNoSchedule", "NoExecute")
FEATURES: Final = (
    "RestartAllContainersOnContainerExits",
    "UserNamespacesHostNetworkSupport",
    "InPlacePodLevelResourcesVerticalScaling",
    "VolumeBindMountOptions",
    "PodCertificateMLDSA",
    "SecurityProfileOCI",
    "GuaranteedQoSPodCPUResize",
)


def node(draw: Draw, name: str, *, small: bool, closed: float) -> Object:
    """One node; a small one has little room, and with the probability `closed` it has taints."""
    made: Object = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": name,
            "uid": f"node-{name}",
            "resourceVersion": "1840127",
            "creationTimestamp": "2026-01-05T09:12:44Z",
            "annotations": {
                "csi.volume.kubernetes.io/nodeid": f'{{"ebs.csi.aws.com":"{name}"}}',
                "volumes.kubernetes.io/controller-managed-attach-detach": "true",
            },
            "labels": _labels(draw, name),
        },
        "spec": _spec(draw, name, closed),
        "status": _status(draw, name, small=small),
    }
    if draw.chance(0.03):
        made["metadata"] |= {
            "deletionTimestamp": "2026-03-01T08:00:00Z",
            "finalizers": ["example.com/drain"],
        }
    return made


def _labels(draw: Draw, name: str) -> dict[str, str]:
    if draw.chance(0.02):
        return {}
    made = {"kubernetes.io/os": "linux"} | labels(draw, NODE_LABELS)
    if draw.chance(0.96):
        made[HOSTNAME] = name if draw.chance(0.93) else f"ip-{name}.internal"
    if draw.chance(0.9):
        zone = draw.pick(ZONES)
        made |= {ZONE: zone, REGION: zone[:-1]}
        if draw.chance(0.2):
            made |= {OLD_ZONE: zone, OLD_REGION: zone[:-1]}
        if draw.chance(0.05):  # a node that was labelled long ago
            del made[ZONE], made[REGION]
    if draw.chance(0.6):
        made[RACK] = draw.pick(("r1", "r2", ""))
    return made


def _spec(draw: Draw, name: str, closed: float) -> Object:
    spec: Object = {
        "podCIDR": "10.244.1.0/24",
        "podCIDRs": ["10.244.1.0/24"],
        "providerID": f"aws:///{name}",
    }
    taints: list[Object] = []
    if draw.chance(closed / 8):
        spec["unschedulable"] = True
        if draw.chance(0.8):
            taints.append(
                {
                    "key": "node.kubernetes.io/unschedulable",
                    "effect": "NoSchedule",
                    "timeAdded": "2026-03-01T07:00:00Z",
                }
            )
    for key, value in draw.sample(TAINTS, draw.whole(1, 2) if draw.chance(closed) else 0):
        taint = {"key": key, "effect": draw.pick(EFFECTS)} | ({"value": value} if value else {})
        if (key, taint["effect"]) not in [(each["key"], each["effect"]) for each in taints]:
            taints.append(taint)
    if taints:
        spec["taints"] = taints
    return spec


def _status(draw: Draw, name: str, *, small: bool) -> Object:
    room = {
        "cpu": draw.pick(("2", "1930m", "0.5", "4") if small else ("8", "15890m", "64")),
        "memory": draw.pick(
            ("2Gi", "3843628Ki", "4e9", "1G") if small else ("32Gi", "129e9", "63577136Ki")
        ),
        "ephemeral-storage": draw.pick(("182422679240", "47Gi", "500Gi")),
        "hugepages-1Gi": "0",
        "hugepages-2Mi": draw.pick(("0", "0", "64Mi", "1Gi")),
        "pods": draw.pick(("2", "4", "29", "110", "110", "110", "110", "250")),
    }
    if draw.chance(0.4):
        room["nvidia.com/gpu"] = draw.pick(("0", "1", "4"))
    if draw.chance(0.3):
        room["example.com/licence"] = draw.pick(("1", "1k", "3"))
    if draw.chance(0.1):
        room["attachable-volumes-aws-ebs"] = "25"
    ready = draw.chance(0.95)
    status: Object = {
        "capacity": room | {"cpu": "64", "memory": "256Gi"},
        "allocatable": room,
        "addresses": [
            {"type": "InternalIP", "address": "10.0.0.7"},
            {"type": "Hostname", "address": name},
        ],
        "conditions": [
            {
                "type": "Ready",
                "status": "True" if ready else "Unknown",
                "reason": "KubeletReady" if ready else "NodeStatusUnknown",
                "lastHeartbeatTime": "2026-03-01T09:00:00Z",
                "lastTransitionTime": "2026-01-05T09:13:02Z",
            }
        ],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "images": [
            {"names": list(names), "sizeBytes": size} for size, names in draw.some(IMAGES, 0.4)
        ],
        "nodeInfo": {
            "architecture": "amd64",
            "containerRuntimeVersion": "containerd://2.1.4",
            "kubeletVersion": "v1.35.4",
            "operatingSystem": "linux",
        },
    }
    if draw.chance(0.03):  # the API server copies the capacity
        del status["allocatable"]
    if draw.chance(0.7):
        status["declaredFeatures"] = sorted(draw.some(FEATURES, 0.6))
    return status
