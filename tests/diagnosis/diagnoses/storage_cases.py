"""Builders of claims and volumes, and a small cluster for each storage diagnosis."""

DRIVER = "disk.example.com"
HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
STATIC = "kubernetes.io/no-provisioner"
DEFAULT = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
MIGRATED = {
    "annotations": {"storage.alpha.kubernetes.io/migrated-plugins": "kubernetes.io/aws-ebs"}
}
DELETED = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
STATEFUL = {
    "ownerReferences": [{"kind": "StatefulSet", "name": "db", "uid": "s", "controller": True}]
}


def item(kind, name, metadata=None, **fields):
    storage = kind.startswith(("CSI", "Storage"))
    namespaced = (
        {"namespace": "default"} if kind in ("Pod", "PersistentVolumeClaim", "Event") else {}
    )
    metadata = {"name": name, "uid": name, **namespaced, **(metadata or {})}
    return {
        "apiVersion": "storage.k8s.io/v1" if storage else "v1",
        "kind": kind,
        "metadata": metadata,
        **fields,
    }


def node(name="n1", labels=None, *, cpu="4", down=False, **spec):
    taints = [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}] if down else []
    status = {
        "allocatable": {"cpu": cpu, "memory": "8Gi", "pods": "110"},
        "conditions": [{"type": "Ready", "status": "Unknown" if down else "True"}],
    }
    metadata = {"labels": {HOST: name, **(labels or {})}}
    return item("Node", name, metadata, spec={"taints": taints, **spec}, status=status)


def pod(name="db-0", claim="data", metadata=None, *, message="", phase="Pending", **spec):
    spec = {
        "containers": [{"name": "main", "resources": {"requests": {"cpu": "1"}}}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}],
        **spec,
    }
    scheduled = {"type": "PodScheduled", "status": "False", "reason": "SchedulerError"}
    status = {"phase": phase, "conditions": [{**scheduled, "message": message}] if message else []}
    return item("Pod", name, metadata, spec=spec, status=status)


def claim(of="fast", name="data", metadata=None, *, phase="Pending", mode="ReadWriteOnce", **spec):
    spec = {
        "accessModes": [mode],
        "resources": {"requests": {"storage": "5Gi"}},
        "storageClassName": of,
        **spec,
    }
    return item("PersistentVolumeClaim", name, metadata, spec=spec, status={"phase": phase})


def bound(name="data", **fields):
    metadata = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    return claim("fast", name, metadata, **{"phase": "Bound", "volumeName": "pv", **fields})


def volume(key="", value="", *, of="fast", phase="Bound", size="5Gi", **spec):
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": size},
        "storageClassName": of,
        **spec,
    }
    if key:
        term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    return item("PersistentVolume", "pv", spec=spec, status={"phase": phase})


def storage_class(provisioner=DRIVER, name="fast", metadata=None, *, late=True, **fields):
    mode = "WaitForFirstConsumer" if late else "Immediate"
    return item(
        "StorageClass", name, metadata, provisioner=provisioner, volumeBindingMode=mode, **fields
    )


def csi_node(*drivers, name="n1"):
    return item("CSINode", name, spec={"drivers": [{"name": driver} for driver in drivers]})


def event(reason, message="", count=1, minute=0):
    about = {"kind": "PersistentVolumeClaim", "namespace": "default", "name": "data", "uid": "data"}
    at = f"2026-01-01T00:{minute:02}:00Z"
    return item(
        "Event",
        reason.lower(),
        involvedObject=about,
        reason=reason,
        message=message,
        count=count,
        lastTimestamp=at,
    )


def selected(name):
    return {"annotations": {"volume.kubernetes.io/selected-node": name}}


ONE = [node(), pod()]
IMMEDIATE = [*ONE, claim(), storage_class(late=False), csi_node(DRIVER)]
EPHEMERAL = pod(volumes=[{"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": {}}}}])
TIMEOUT = 'running PreBind plugin "VolumeBinding": binding volumes: context deadline exceeded'
DENIED = event("ProvisioningFailed", "rpc error: UnauthorizedOperation: not authorized", minute=1)
ATTACHED = [bound(), volume(csi={"driver": DRIVER, "volumeHandle": "h"}), pod(nodeName="n1")]
IN_ZONE_B = [{"matchLabelExpressions": [{"key": ZONE, "values": ["b"]}]}]


CASES = {
    "misspelled claim": ([*ONE, claim(name="dataa")], "claim-missing", {"Found": "dataa"}),
    "claim in another namespace": (
        [*ONE, claim(metadata={"namespace": "prod"})],
        "claim-missing",
        {"Found": "namespace prod"},
    ),
    "claim of a StatefulSet": (
        [node(), pod(claim="data-db-0", metadata=STATEFUL), claim(name="data-db-1")],
        "claim-missing",
        {"1 Run": "kubectl delete pod -n default db-0"},
    ),
    "claim of an ephemeral volume": (
        [node(), EPHEMERAL],
        "claim-missing",
        {"1 Check": "ResourceQuota"},
    ),
    "missing claim and a full node": (
        [node(cpu="500m"), pod()],
        "claim-missing",
        {"verdict": ("claim data", "too much cpu"), "Then": "500m cpu"},
    ),
    "terminating claim of a StatefulSet": (
        [
            node(),
            pod(claim="data-db-0", metadata=STATEFUL),
            claim(name="data-db-0", metadata=DELETED),
        ],
        "claim-terminating",
        {"Then": ("StatefulSet db", "empty volume")},
    ),
    "claim of somebody else": (
        [node(), EPHEMERAL, claim(name="db-0-tmp")],
        "foreign-claim",
        {"Found": "no owner"},
    ),
    "lost claim": (
        [*ONE, bound(phase="Lost")],
        "volume-lost",
        {"Needs": "PersistentVolume pv", "Found": "no such volume"},
    ),
    "deleted volume": ([*ONE, bound()], "volume-lost", {"1": "Create PersistentVolume pv again"}),
    "default that came later": (
        [*ONE, claim(None), storage_class(metadata=DEFAULT)],
        "no-default-class",
        {"Found": "default StorageClass fast"},
    ),
    "empty class never gets the default": (
        [*ONE, claim(""), storage_class(metadata=DEFAULT)],
        "no-matching-volume",
        {"Needs": "without a class", "Found": "no such volume"},
    ),
    "volume has a class that the claim lacks": (
        [*ONE, claim(None), volume(of="manual", phase="Available")],
        "no-default-class",
        {"1": "storageClassName manual"},
    ),
    "class without an object": (
        [*ONE, claim("manual"), volume(of="manual", phase="Available", size="1Gi")],
        "no-matching-volume",
        {"Needs": "5Gi", "Found": "has 1Gi"},
    ),
    "released volume": (
        [
            *ONE,
            claim(),
            storage_class(STATIC),
            volume(
                phase="Released", claimRef={"namespace": "default", "name": "data", "uid": "old"}
            ),
        ],
        "no-matching-volume",
        {"Found": "Released", "1": ("claimRef", "pv")},
    ),
    "all volumes taken": (
        [
            *ONE,
            claim(),
            storage_class(STATIC),
            volume(claimRef={"namespace": "default", "name": "other"}),
        ],
        "no-matching-volume",
        {"Found": ("pv", "claim other")},
    ),
    "free volume on a cordoned node": (
        [
            *ONE,
            node("n2", unschedulable=True),
            claim(),
            storage_class(STATIC),
            volume(HOST, "n2", phase="Available"),
        ],
        "no-matching-volume",
        {"Nodes": "n2 is cordoned"},
    ),
    "free volume on no node": (
        [*ONE, claim(), storage_class(STATIC), volume(HOST, "gone", phase="Available")],
        "no-matching-volume",
        {"Found": ("pv", "node affinity")},
    ),
    "named volume is missing": (
        [*ONE, claim(volumeName="pv"), storage_class()],
        "no-matching-volume",
        {"Found": ("pv", "does not exist")},
    ),
    "absent driver, Immediate": (
        [*ONE, claim(), storage_class(late=False), csi_node()],
        "provisioner-absent",
        {"verdict": DRIVER, "Found": "no CSI driver"},
    ),
    "absent driver before any attempt": (
        [*ONE, claim(), storage_class("kubernetes.io/gce-pd"), csi_node()],
        "provisioner-absent",
        {"1": ("Install", "pd.csi.storage.gke.io", ", if ")},
    ),
    "driver without pods": (
        [*ONE, claim(), storage_class(), csi_node(), item("CSIDriver", DRIVER)],
        "provisioner-absent",
        {"1": "pods of the driver"},
    ),
    "EKS Auto Mode": (
        [
            *ONE,
            claim(),
            storage_class("kubernetes.io/aws-ebs"),
            csi_node("ebs.csi.eks.amazonaws.com"),
        ],
        "provisioner-absent",
        {"1": ("StorageClass", "ebs.csi.eks.amazonaws.com")},
    ),
    "new claim": (IMMEDIATE, "volume-not-created", {"outlook": "less than a minute"}),
    "nobody answers": (
        [*IMMEDIATE, event("ExternalProvisioning", count=40)],
        "volume-not-created",
        {"Found": "10m"},
    ),
    "provisioner at work outranks CSINodes": (
        [*ONE, claim(), storage_class(late=False), csi_node(), event("Provisioning")],
        "volume-not-created",
        {"Reported": "has started"},
    ),
    "timeout without CSI": (
        [
            node(),
            pod(message=TIMEOUT),
            claim(metadata=selected("n1")),
            storage_class("rancher.io/local-path"),
            csi_node(),
        ],
        "volume-not-created",
        {"Nodes": "fits n1", "1": "rancher.io/local-path"},
    ),
    "denied": ([*IMMEDIATE, DENIED], "provisioning-failed", {"1": "credentials and permissions"}),
    "failure for a pod that fits": (
        [*ONE, claim(), storage_class(), DENIED],
        "provisioning-failed",
        {"Nodes": "fits n1"},
    ),
    "unknown failure": (
        [*IMMEDIATE, event("ProvisioningFailed", "desc = pool tank is degraded")],
        "provisioning-failed",
        {"Reported": '"pool tank is degraded"'},
    ),
    "success after a failure": (
        [*IMMEDIATE, DENIED, event("ProvisioningSucceeded", minute=2)],
        "volume-not-created",
        {"outlook": "waits until"},
    ),
    "class was created since": (
        [*IMMEDIATE, event("ProvisioningFailed", 'storageclass.storage.k8s.io "fast" not found')],
        "volume-not-created",
        {"outlook": "waits until"},
    ),
    "chosen node is cordoned": (
        [*ONE, node("n2", unschedulable=True), claim(metadata=selected("n2")), storage_class()],
        "claim-tied-to-node",
        {"Nodes": "n2 is cordoned"},
    ),
    "unlisted key names a node": (
        [node(labels={"example.com/box": "n1"}), pod(), bound(), volume("example.com/box", "n9")],
        "volume-node-gone",
        {"verdict": ("n9", "no longer exists")},
    ),
    "node exists without the driver's label": (
        [*ONE, bound(), volume("openebs.io/nodename", "n1")],
        "volume-unreachable",
        {"1": ("storage driver", "n1")},
    ),
    "zone exists without the driver's label": (
        [node(labels={ZONE: "a"}), pod(), bound(), volume("topology.gke.io/zone", "a")],
        "volume-unreachable",
        {"Found": "n1 in the right place"},
    ),
    "migrated volume without its driver": (
        [
            node(labels={ZONE: "a"}),
            item("CSINode", "n1", MIGRATED, spec={"drivers": []}),
            pod(),
            bound(),
            volume(ZONE, "a", awsElasticBlockStore={"volumeID": "vol-1"}),
        ],
        "volume-unreachable",
        {"1": ("storage driver", "n1")},
    ),
    "local volume on a dead node": (
        [*ONE, node("n2", down=True), bound(), volume(HOST, "n2")],
        "volume-on-node",
        {"1": "Repair n2"},
    ),
    "local volume on a small node": (
        [*ONE, node("n2", cpu="500m"), bound(), volume(HOST, "n2")],
        "volume-on-node",
        {"2": "n2 by 500m cpu"},
    ),
    "class for another zone": (
        [node(labels={ZONE: "a"}), pod(), claim(), storage_class(allowedTopologies=IN_ZONE_B)],
        "class-topology",
        {"Found": "in (b)", "Nodes": f"{ZONE}=a"},
    ),
    "replicas share an exclusive claim": (
        [
            node(),
            pod(metadata=STATEFUL),
            pod("db-1", metadata=STATEFUL, nodeName="n1"),
            bound(mode="ReadWriteOncePod"),
            volume(),
        ],
        "volume-in-use",
        {"1": "one replica"},
    ),
    "holder on a dead node": (
        [
            node(),
            node("n2", down=True),
            *ATTACHED,
            pod("a", metadata=DELETED, nodeName="n2", phase="Running"),
        ],
        "volume-elsewhere",
        {"1 Run": "out-of-service"},
    ),
    "holder is terminating": (
        [node(), node("n2"), *ATTACHED, pod("a", metadata=DELETED, nodeName="n2", phase="Running")],
        "volume-elsewhere",
        {"outlook": "detached"},
    ),
}
