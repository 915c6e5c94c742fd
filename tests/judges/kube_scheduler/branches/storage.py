"""Claims, volumes and classes in every state that the volume plugins tell apart."""

from typing import Final

from tests.judges.kube_scheduler.branches.terms import (
    HOSTNAME,
    OLD_REGION,
    OLD_ZONE,
    REGION,
    ZONE,
    ZONES,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object

EBS: Final = "ebs.csi.aws.com"
PD: Final = "pd.csi.storage.gke.io"
IN_TREE: Final = {
    "kubernetes.io/aws-ebs": EBS,
    "kubernetes.io/gce-pd": PD,
    "kubernetes.io/azure-disk": "disk.csi.azure.com",
    "kubernetes.io/cinder": "cinder.csi.openstack.org",
    "kubernetes.io/portworx-volume": "pxd.portworx.com",
}
CLASSES: Final = {
    "gp3": (EBS, "WaitForFirstConsumer"),
    "standard": (PD, "WaitForFirstConsumer"),
    "local": ("kubernetes.io/no-provisioner", "WaitForFirstConsumer"),
    "gp2": ("kubernetes.io/aws-ebs", "WaitForFirstConsumer"),
    "now": (EBS, "Immediate"),
}
LATER: Final = [name for name, (_, mode) in CLASSES.items() if mode != "Immediate"]
SIZES: Final = ("1Gi", "5G", "10Gi", "100Gi", "1536Gi")
MODES: Final = ("ReadWriteOnce", "ReadWriteOnce", "ReadOnlyMany", "ReadWriteMany")
BOUND: Final = "pv.kubernetes.io/bind-completed"
OLD_CLASS: Final = "volume.beta.kubernetes.io/storage-class"
"""The annotation that named the class before 1.6, and still counts."""
MIGRATED: Final = "storage.alpha.kubernetes.io/migrated-plugins"


def backing(draw: Draw, nodes: list[str]) -> list[Object]:
    """What storage needs around it: classes, drivers, capacities, CSINodes."""
    made: list[Object] = []
    for name, (provisioner, mode) in CLASSES.items():
        if draw.chance(0.05):
            continue  # deleted since
        storage_class: Object = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": name},
            "provisioner": provisioner,
            "reclaimPolicy": "Delete",
            "volumeBindingMode": mode,
        }
        if draw.chance(0.3):
            storage_class["allowedTopologies"] = _topologies(draw)
        made.append(storage_class)
    for driver in (EBS, PD):
        if draw.chance(0.2):
            continue
        spec: Object = {
            "attachRequired": True,
            "storageCapacity": draw.chance(0.5),
            "volumeLifecycleModes": ["Persistent"],
        }
        if draw.chance(0.3):
            spec["preventPodSchedulingIfMissing"] = draw.chance(0.8)
        made.append(_storage("CSIDriver", driver, spec))
    made += _capacities(draw)
    made += [_csi_node(draw, node) for node in nodes if draw.chance(0.92)]
    return made


def _storage(kind: str, name: str, spec: Object) -> Object:
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": kind,
        "metadata": {"name": name},
        "spec": spec,
    }


def _topologies(draw: Draw) -> list[Object]:
    return [
        {
            "matchLabelExpressions": [
                {"key": draw.pick((ZONE, ZONE, OLD_ZONE)), "values": draw.sample(ZONES, 2)}
            ]
        }
        for _ in range(draw.whole(1, 2))
    ]


def _capacities(draw: Draw) -> list[Object]:
    made = []
    for name in ("gp3", "standard"):
        for i, zone in enumerate(ZONES):
            if draw.chance(0.25):
                continue
            capacity: Object = {
                "apiVersion": "storage.k8s.io/v1",
                "kind": "CSIStorageCapacity",
                "metadata": {"name": f"csisc-{name}-{i}", "namespace": "kube-system"},
                "storageClassName": name,
            }
            if draw.chance(0.95):
                capacity["nodeTopology"] = {"matchLabels": {ZONE: zone}}
            if draw.chance(0.9):
                capacity["capacity"] = draw.pick(("0", "8Gi", "50Gi", "2Ti"))
            if draw.chance(0.2):
                capacity["maximumVolumeSize"] = draw.pick(("5Gi", "1Ti"))
            made.append(capacity)
    return made


def _csi_node(draw: Draw, node: str) -> Object:
    drivers = []
    for driver in draw.some((EBS, PD, "disk.csi.azure.com"), 0.8):
        one: Object = {"name": driver, "nodeID": node, "topologyKeys": [ZONE]}
        if draw.chance(0.7):
            one["allocatable"] = {"count": draw.pick((0, 1, 2, 25))}
        elif draw.chance(0.2):
            one["allocatable"] = {}
        drivers.append(one)
    made = _storage("CSINode", node, {"drivers": drivers})
    if draw.chance(0.85):
        plugins = ",".join(draw.some(list(IN_TREE), 0.85))
        made["metadata"]["annotations"] = {MIGRATED: plugins}
    return made


def claim(draw: Draw, namespace: str, name: str, nodes: list[str]) -> list[Object]:
    """A claim, and the volumes that it is bound to or may take."""
    made: Object = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {
            "name": name,
            "namespace": namespace,
            "uid": f"claim-{namespace}-{name}",
            "annotations": {},
            "finalizers": ["kubernetes.io/pvc-protection"],
        },
        "spec": {
            "accessModes": [draw.pick((*MODES, "ReadWriteOncePod"))],
            "resources": {"requests": {"storage": draw.pick(SIZES)}},
            "storageClassName": draw.pick(LATER),
            "volumeMode": "Block" if draw.chance(0.2) else "Filesystem",
        },
        "status": {"phase": "Pending"},
    }
    made["metadata"]["annotations"]["pv.kubernetes.io/bound-by-controller"] = "yes"
    state = draw.branch(0.5, 0.9)
    volumes = []
    if state == 0:
        volumes = _bound(draw, made, nodes)
    elif state == 1:
        volumes = _waiting(draw, made, nodes)
    else:
        _broken(draw, made, nodes)
    if draw.chance(0.04):
        made["metadata"]["deletionTimestamp"] = "2026-03-01T09:00:00Z"
    return [made, *volumes]


def _bound(draw: Draw, made: Object, nodes: list[str]) -> list[Object]:
    its = volume(draw, f"pvc-{made['metadata']['uid']}", made["spec"], nodes)
    its["spec"]["claimRef"] = _reference(made)
    its["status"]["phase"] = "Bound"
    made["spec"]["volumeName"] = its["metadata"]["name"]
    made["status"] = {"phase": "Bound", "capacity": its["spec"]["capacity"]}
    made["metadata"]["annotations"][BOUND] = "yes"
    if draw.chance(0.05):
        del made["metadata"]["annotations"][BOUND]
    return [] if draw.chance(0.04) else [its]


def _waiting(draw: Draw, made: Object, nodes: list[str]) -> list[Object]:
    spec, annotations = made["spec"], made["metadata"]["annotations"]
    if draw.chance(0.15):
        annotations["volume.kubernetes.io/selected-node"] = draw.pick([*nodes, "gone"])
    if draw.chance(0.2):
        spec["selector"] = {"matchLabels": {"speed": draw.pick(("fast", "slow"))}}
    if draw.chance(0.2):
        spec["volumeAttributesClassName"] = "gold"
    count = draw.pick((0, 0, 1, 2, 4))
    return [_free(draw, f"{made['metadata']['uid']}-free-{i}", made, nodes) for i in range(count)]


def _free(draw: Draw, name: str, made: Object, nodes: list[str]) -> Object:
    """A volume that the claim may take, or nearly."""
    one = volume(draw, name, made["spec"], nodes)
    one["metadata"]["labels"]["speed"] = draw.pick(("fast", "slow"))
    if draw.chance(0.3):
        one["spec"]["claimRef"] = _reference(made)
        if draw.chance(0.4):
            del one["spec"]["claimRef"]["uid"]  # reserved by hand
        elif draw.chance(0.5):
            one["spec"]["claimRef"]["uid"] = "an earlier one"
    if draw.chance(0.1):
        one["status"]["phase"] = draw.pick(("Released", "Pending", "Failed"))
    if draw.chance(0.05):
        one["metadata"]["deletionTimestamp"] = "2026-03-01T09:00:00Z"
    if draw.chance(0.1):
        name = draw.pick((one["spec"].pop("storageClassName"), "local"))
        one["metadata"]["annotations"] = {OLD_CLASS: name}
    return one


def _broken(draw: Draw, made: Object, nodes: list[str]) -> None:
    spec = made["spec"]
    kind = draw.whole(0, 5)
    if kind == 0:
        spec["volumeName"], made["status"]["phase"] = "gone", "Lost"
        made["metadata"]["annotations"][BOUND] = "yes"
    elif kind == 1:
        spec["storageClassName"] = "now"
    elif kind == 2:
        spec["storageClassName"] = draw.pick(("", "no-such-class"))
    elif kind == 3:
        del spec["storageClassName"]
    elif kind == 4:
        del spec["storageClassName"]
        made["metadata"]["annotations"][OLD_CLASS] = "local"
    else:
        spec["volumeName"] = "reserved"
        made["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] = draw.pick(nodes)


def _reference(made: Object) -> Object:
    its = {key: made["metadata"][key] for key in ("name", "namespace", "uid")}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **its}


def volume(draw: Draw, name: str, wanted: Object, nodes: list[str]) -> Object:
    """A volume that mostly suits what a claim wants."""
    spec: Object = {
        "accessModes": wanted["accessModes"] if draw.chance(0.9) else ["ReadOnlyMany"],
        "capacity": {"storage": draw.pick(SIZES)},
        "persistentVolumeReclaimPolicy": "Delete",
        "storageClassName": wanted.get("storageClassName", ""),
        "volumeMode": wanted["volumeMode"] if draw.chance(0.85) else "Block",
    }
    if draw.chance(0.8):
        spec["capacity"] = dict(wanted["resources"]["requests"])
    if "volumeAttributesClassName" in wanted and draw.chance(0.6):
        spec["volumeAttributesClassName"] = wanted["volumeAttributesClassName"]
    zone = draw.pick(ZONES)
    labels = {}
    if draw.chance(0.3):
        zones = draw.pick((zone, "__".join(sorted(draw.sample(ZONES, 2))), f"{zone}__"))
        labels = draw.pick(({ZONE: zones, REGION: zone[:-1]}, {OLD_ZONE: zones}, {OLD_REGION: "x"}))
    spec |= _source(draw, name, zone)
    if draw.chance(0.6):
        topology = draw.pick(
            ((ZONE, [zone]), (ZONE, list(ZONES[:2])), (HOSTNAME, [draw.pick(nodes)]))
        )
        terms = [_in(*topology)]
        if draw.chance(0.15):
            terms.append(_in(HOSTNAME, [draw.pick(nodes)]))
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": terms}}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name, "uid": name, "labels": labels},
        "spec": spec,
        "status": {"phase": "Available"},
    }


def _in(key: str, values: list[str]) -> Object:
    return {"matchExpressions": [{"key": key, "operator": "In", "values": values}]}


def _source(draw: Draw, name: str, zone: str) -> Object:
    return draw.pick(
        (
            {"csi": {"driver": EBS, "volumeHandle": f"vol-{name}"}},
            {"csi": {"driver": EBS, "volumeHandle": f"vol-{name}"}},
            {"csi": {"driver": PD, "volumeHandle": f"pd-{name}"}},
            {"awsElasticBlockStore": {"volumeID": f"aws://{zone}/vol-{name}", "fsType": "ext4"}},
            {"gcePersistentDisk": {"pdName": f"pd-{name}"}},
            {"azureDisk": {"diskName": name, "diskURI": f"/disks/{name}", "kind": "Managed"}},
            {"cinder": {"volumeID": name}},
            {"portworxVolume": {"volumeID": name}},
            {"local": {"path": "/mnt/disks/1"}},
            {"nfs": {"server": "10.0.0.3", "path": "/export"}},
        )
    )


def mount(each: Object, claims: list[str]) -> None:
    """Let a pod use claims."""
    its = each["spec"]["volumes"]
    its += [
        {"name": f"data-{i}", "persistentVolumeClaim": {"claimName": name}}
        for i, name in enumerate(claims)
    ]


def ephemeral(draw: Draw, each: Object, nodes: list[str]) -> list[Object]:
    """A generic ephemeral volume, whose claim may be missing or another pod's."""
    template = {
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}},
            "storageClassName": "gp3",
        }
    }
    volume_source = {"ephemeral": {"volumeClaimTemplate": template}}
    each["spec"]["volumes"].append({"name": "scratch", **volume_source})
    if draw.chance(0.1):
        return []
    meta = each["metadata"]
    objects = claim(draw, meta["namespace"], f"{meta['name']}-scratch", nodes)
    objects[0]["metadata"]["ownerReferences"] = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "name": meta["name"],
            "uid": meta["uid"] if draw.chance(0.9) else "an earlier one",
            "controller": True,
        }
    ]
    return objects


def disk(draw: Draw) -> Object:
    """A disk named in the pod itself, of the kinds that two pods may not share."""
    only_read = draw.chance(0.4)
    which = draw.pick(("1", "2"))
    return draw.pick(
        (
            {"gcePersistentDisk": {"pdName": which, "readOnly": only_read}},
            {"awsElasticBlockStore": {"volumeID": f"aws://{ZONES[0]}/vol-{which}"}},
            {"azureDisk": {"diskName": which, "diskURI": f"/disks/{which}", "kind": "Managed"}},
            {"cinder": {"volumeID": which}},
            {
                "iscsi": {
                    "targetPortal": "10.0.0.3:3260",
                    "iqn": f"iqn.2026-01.example.com:{which}",
                    "lun": 0,
                    "readOnly": only_read,
                }
            },
            {
                "rbd": {
                    "monitors": draw.sample(("mon-1", "mon-2", "mon-3"), 2),
                    "image": which,
                    "pool": draw.pick(("rbd", "fast")),
                    "readOnly": only_read,
                }
            },
        )
    )


def attachment(draw: Draw, name: str, volume_name: str, node: str) -> Object:
    """A VolumeAttachment, which counts although no pod uses the volume."""
    spec = {
        "attacher": draw.pick((EBS, EBS, PD)),
        "nodeName": node,
        "source": {"persistentVolumeName": volume_name},
    }
    return _storage("VolumeAttachment", name, spec) | {"status": {"attached": True}}
