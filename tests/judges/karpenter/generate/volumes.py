"""Volumes that bind a pod to a zone, claims that cannot be used, limits of attached volumes."""

from typing import Final

from tests.judges.karpenter.generate.cluster import Drawn, cluster
from tests.judges.karpenter.generate.instance_types import catalogue
from tests.judges.karpenter.generate.node_pools import node_pools
from tests.judges.karpenter.generate.pods import pending
from tests.judges.karpenter.generate.words import ZONES, requirement, several
from tests.judges.kube_scheduler.generate.draw import HOSTNAME, ZONE, Draw, Object, name_of

EBS: Final = "ebs.csi.aws.com"
EBS_ZONE: Final = "topology.ebs.csi.aws.com/zone"


def volumes(draw: Draw) -> Drawn:
    """Draw pods with volumes, and nodes that can attach only so many."""
    types, pools = catalogue(draw, 3, 6), node_pools(draw, 1, 2)
    for each in types:
        if draw.chance(0.5):
            each["volumeAttachmentLimits"] = {EBS: draw.pick([1, 2, 27])}
    classes = storage_classes(several(draw, ZONES)[:2])
    pods, claims = pending(draw), []
    for each in pods:
        each["spec"]["volumes"] = []
        for i in range(draw.pick([0, 1, 1, 2])):
            name = f"{name_of(each)}-{i}"
            each["spec"]["volumes"].append(
                {"name": f"v{i}", "persistentVolumeClaim": {"claimName": name}}
            )
            if not draw.chance(0.04):
                claims += claim(draw, name)
        if draw.chance(0.2):
            each["spec"]["nodeSelector"] = {ZONE: draw.pick(ZONES)}
    drawn = cluster(draw, types, pools, [*pods, *claims, *classes], most_nodes=3)
    for node in drawn.of_kind("Node"):
        if draw.chance(0.7):
            drawn.objects.append(csi_node(name_of(node), draw.pick([1, 2, 25])))
    return drawn


def storage_classes(zones: list[str]) -> list[Object]:
    """Make one of each sort; the zonal one sells in these zones only."""
    late = "WaitForFirstConsumer"
    topologies = [{"matchLabelExpressions": [{"key": EBS_ZONE, "values": zones}]}]
    made: dict[str, Object] = {
        "gp3": {"provisioner": EBS, "volumeBindingMode": late},
        "immediate": {"provisioner": EBS, "volumeBindingMode": "Immediate"},
        "local": {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": late},
        "zonal": {"provisioner": EBS, "volumeBindingMode": late, "allowedTopologies": topologies},
    }
    return [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": name},
            **fields,
        }
        for name, fields in made.items()
    ]


def claim(draw: Draw, name: str) -> list[Object]:
    """Draw a claim in one of the states that it can be in, with its volume."""
    storage_class = draw.pick(["gp3", "gp3", "zonal", "immediate", "local"])
    drawn: Object = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "default", "uid": f"uid-{name}"},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": storage_class,
            "resources": {"requests": {"storage": "10Gi"}},
        },
        "status": {"phase": "Pending"},
    }
    if storage_class == "immediate" and draw.chance(0.3):
        return [drawn]
    if draw.chance(0.06):
        drawn["spec"]["storageClassName"] = draw.pick(["", "gone"])
    if not draw.chance(0.55) and storage_class not in ("immediate", "local"):
        return [drawn]
    drawn["spec"]["volumeName"] = f"pv-{name}"
    drawn["status"]["phase"] = draw.pick(["Bound"] * 9 + ["Lost"])
    if not draw.chance(0.05):
        drawn["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    made = volume(draw, name, storage_class)
    return [drawn] if draw.chance(0.04) else [drawn, made]


def volume(draw: Draw, name: str, storage_class: str) -> Object:
    """Draw the volume of a claim: a disk in some zones, or one of node n0."""
    key = draw.pick([ZONE, EBS_ZONE])
    zones = several(draw, [*ZONES, "use1-z"])[: draw.pick([1, 1, 1, 2])]
    where = requirement(key, "In", *zones)
    source: Object = {"csi": {"driver": EBS, "volumeHandle": f"vol-{name}"}}
    if storage_class == "local":
        where = requirement(HOSTNAME, "In", "n0")
        source = {"local": {"path": "/mnt"}}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": f"pv-{name}"},
        "spec": {
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": storage_class,
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [where]}]}},
            **source,
        },
        "status": {"phase": "Bound"},
    }


def csi_node(name: str, count: int) -> Object:
    """Make what the volume driver says of a node."""
    driver = {
        "name": EBS,
        "nodeID": "x",
        "topologyKeys": [ZONE],
        "allocatable": {"count": count},
    }
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSINode",
        "metadata": {"name": name},
        "spec": {"drivers": [driver]},
    }
