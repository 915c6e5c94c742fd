"""A cluster as real ones are stored, for the rows that read from an API server.

Its objects have managedFields, its nodes list their images, and its Deployments keep old
ReplicaSets. That makes it several times as large as a cluster of bare pods.
"""

import json
import uuid
from collections.abc import Iterator, Sequence
from itertools import batched
from random import Random

from benchmarks.clusters.objects import CREATED, HOST, ZONE, Raw, node_name

PENDING_POD = "team-0/ledger-pending"
"""The only Pending pod, for which no node has enough free cpu."""
REPLICAS = 5
REQUESTED_MILLI_CPU = 6000
"""What the pods of a node request on average."""
CONTROLLERS, KUBECTL = "kube-controller-manager", "kubectl-client-side-apply"
REVISION = "deployment.kubernetes.io/revision"
LIST_KEYS = {
    "conditions": "type",
    "containers": "name",
    "env": "name",
    "ownerReferences": "uid",
    "ports": "name",
    "volumeMounts": "mountPath",
    "volumes": "name",
}
"""The lists whose items managedFields names one by one, each with the field that does so."""
TOKEN_SOURCES = [
    {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
    {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
]
TOLERATIONS = [
    {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    for key in ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
]


def cluster(*, nodes: int, pods_per_node: int = 20) -> Iterator[Raw]:
    """Yield nearly full nodes, and Deployments from team-0/app-0 on, with five pods each."""
    r, teams = Random(1), max(2, nodes // 5)
    for number in range(teams):
        name = f"team-{number}"
        metadata = {"name": name, "labels": {"kubernetes.io/metadata.name": name}}
        yield stored(r, "Namespace", metadata, {}, {"phase": "Active"})
    yield from (node(r, number, images=max(50, 4 * nodes)) for number in range(nodes))
    places = [node_name(number) for number in range(nodes)] * pods_per_node
    r.shuffle(places)
    for number, homes in enumerate(batched(places, REPLICAS, strict=False)):
        milli_cpu = REQUESTED_MILLI_CPU // pods_per_node + r.choice((-50, 0, 50))
        yield from application(r, f"team-{number % teams}", f"app-{number}", milli_cpu, homes)
    yield from application(r, "team-0", "ledger", 4000, [""])


def stored(r: Random, kind: str, metadata: Raw, spec: Raw, status: Raw) -> Raw:
    """Return an object with all that the API server adds to its metadata."""
    version = "apps/v1" if kind in ("Deployment", "ReplicaSet") else "v1"
    entry = {
        "operation": "Update",
        "apiVersion": version,
        "time": CREATED,
        "fieldsType": "FieldsV1",
    }
    owned = {k: v for k, v in metadata.items() if k in ("labels", "annotations", "ownerReferences")}
    reporter = "kubelet" if kind in ("Pod", "Node") else CONTROLLERS
    author = {"Node": "kubelet", "Pod": CONTROLLERS, "ReplicaSet": CONTROLLERS}.get(kind, KUBECTL)
    written, reported = fields({"metadata": owned, "spec": spec}), fields({"status": status})
    added = {
        "uid": str(uuid.UUID(int=r.getrandbits(128))),
        "creationTimestamp": CREATED,
        "managedFields": [
            {**entry, "manager": author, "fieldsV1": written},
            {**entry, "manager": reporter, "subresource": "status", "fieldsV1": reported},
        ],
    }
    head = {"apiVersion": version, "kind": kind, "metadata": metadata | added}
    return {**head, "spec": spec, "status": status}


def fields(value: object, name: str = "") -> Raw:
    """Return the fields of a value as managedFields lists them."""
    if isinstance(value, dict):
        return {f"f:{key}": fields(part, key) for key, part in value.items()}
    if isinstance(value, list) and (key := LIST_KEYS.get(name)):
        return {f"k:{compact({key: item[key]})}": {".": {}, **fields(item)} for item in value}
    return {}


def compact(value: Raw) -> str:
    return json.dumps(value, separators=(",", ":"))


def conditions(*types: str, status: str = "True", **more: str) -> list[Raw]:
    return [{"type": t, "status": status, "lastTransitionTime": CREATED, **more} for t in types]


def digest(image: str) -> str:
    return f"sha256:{Random(image).getrandbits(256):064x}"


def owned_by(owner: Raw) -> Raw:
    """Return the metadata that an object gets from its controller."""
    metadata = owner["metadata"]
    reference = {
        **{field: owner[field] for field in ("apiVersion", "kind")},
        **{field: metadata[field] for field in ("name", "uid")},
        "controller": True,
        "blockOwnerDeletion": True,
    }
    return {"namespace": metadata["namespace"], "ownerReferences": [reference]}


def node(r: Random, number: int, *, images: int) -> Raw:
    """Return a node that has 40 of so many images."""
    room = {"cpu": "7910m", "memory": "30Gi", "pods": "58", "ephemeral-storage": "90Gi"}
    labels = {
        HOST: node_name(number),
        ZONE: f"z{number % 3}",
        "kubernetes.io/os": "linux",
        "kubernetes.io/arch": "amd64",
        "node.kubernetes.io/instance-type": "large",
    }
    pulled = [f"registry.example/app-{each}" for each in r.sample(range(images), 40)]
    pressures = conditions("MemoryPressure", "DiskPressure", "PIDPressure", status="False")
    status = {
        "allocatable": room,
        "capacity": room,
        "images": [
            {"names": [f"{name}@{digest(name)}", f"{name}:1.1"], "sizeBytes": 10**8}
            for name in pulled
        ],
        "conditions": pressures + conditions("Ready"),
    }
    return stored(r, "Node", {"name": node_name(number), "labels": labels}, {}, status)


def template(app: str, milli_cpu: int, revision: int, **more_labels: str) -> Raw:
    settings = range(Random(app).randint(2, 16))
    requests = {"cpu": f"{milli_cpu}m", "memory": "256Mi"}
    container = {
        "name": "app",
        "image": f"registry.example/{app}:1.{revision}",
        "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": f"SETTING_{number}", "value": f"{app}-{number}"} for number in settings],
        "resources": {"requests": requests, "limits": {"memory": "1Gi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
        "livenessProbe": {"httpGet": {"path": "/live", "port": "http"}},
    }
    labels = {"app": app, "app.kubernetes.io/version": f"1.{revision}", **more_labels}
    return {"metadata": {"labels": labels}, "spec": {"containers": [container]}}


def application(
    r: Random, namespace: str, app: str, milli_cpu: int, homes: Sequence[str]
) -> Iterator[Raw]:
    """Yield a Deployment with its history, pods and Service. An empty home is a Pending pod."""
    revisions, ready = r.randint(1, 10), sum(map(bool, homes))
    metadata = {"name": app, "namespace": namespace, "labels": {"app": app}}
    spec = {
        "replicas": len(homes),
        "selector": {"matchLabels": {"app": app}},
        "template": template(app, milli_cpu, revisions),
    }
    applied = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    annotations = {
        REVISION: str(revisions),
        "kubectl.kubernetes.io/last-applied-configuration": compact(applied),
    }
    idle = {"observedGeneration": 1, "replicas": 0}
    counts = {**idle, "replicas": len(homes), "readyReplicas": ready, "availableReplicas": ready}
    progress = {"updatedReplicas": len(homes), "conditions": conditions("Available", "Progressing")}
    annotated = {**metadata, "generation": 1, "annotations": annotations}
    deployment = stored(r, "Deployment", annotated, spec, counts | progress)
    yield deployment
    for revision in range(1, revisions + 1):
        status = counts if revision == revisions else idle
        hashed = {"pod-template-hash": f"{r.getrandbits(36):09x}"}
        made = template(app, milli_cpu, revision, **hashed)
        own = {
            "name": f"{app}-{hashed['pod-template-hash']}",
            "generation": 1,
            "labels": made["metadata"]["labels"],
            "annotations": {REVISION: str(revision)},
        }
        selector = {"matchLabels": {"app": app, **hashed}}
        wanted = {"replicas": status["replicas"], "selector": selector, "template": made}
        replica_set = stored(r, "ReplicaSet", own | owned_by(deployment), wanted, status)
        yield replica_set
    yield from (pod(r, replica_set, home) for home in homes)
    ports = [{"name": "http", "port": 80, "targetPort": "http"}]
    routed = {"selector": {"app": app}, "clusterIP": "None", "clusterIPs": ["None"], "ports": ports}
    yield stored(r, "Service", metadata, routed, {})


def pod(r: Random, replica_set: Raw, home: str) -> Raw:
    made, prefix = replica_set["spec"]["template"], f"{replica_set['metadata']['name']}-"
    (container,) = made["spec"]["containers"]
    volume = {"name": f"kube-api-access-{r.getrandbits(20):05x}"}
    mount = {"mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "readOnly": True}
    spec = {
        "containers": [{**container, "volumeMounts": [{**volume, **mount}]}],
        "volumes": [{**volume, "projected": {"defaultMode": 420, "sources": TOKEN_SOURCES}}],
        "serviceAccountName": "default",
        "priority": 0,
        "tolerations": TOLERATIONS,
    }
    metadata = {
        "name": f"{prefix}{r.getrandbits(28):07x}" if home else PENDING_POD.partition("/")[2],
        "generateName": prefix,
        "labels": made["metadata"]["labels"],
        **owned_by(replica_set),
    }
    if home:
        return stored(r, "Pod", metadata, {**spec, "nodeName": home}, running(r, container))
    unschedulable = conditions("PodScheduled", status="False", reason="Unschedulable")
    return stored(r, "Pod", metadata, spec, {"phase": "Pending", "conditions": unschedulable})


def running(r: Random, container: Raw) -> Raw:
    """Return the status of a Ready pod."""
    reported = {
        **{field: container[field] for field in ("name", "image", "resources")},
        "ready": True,
        "started": True,
        "restartCount": 0,
        "imageID": f"{container['image']}@{digest(container['image'])}",
        "containerID": f"containerd://{r.getrandbits(256):064x}",
        "state": {"running": {"startedAt": CREATED}},
    }
    return {
        "phase": "Running",
        "startTime": CREATED,
        "podIP": f"100.64.{r.randrange(256)}.{r.randrange(256)}",
        "qosClass": "Burstable",
        "conditions": conditions(
            "PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"
        ),
        "containerStatuses": [reported],
    }
