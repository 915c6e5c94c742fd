"""Small clusters with one app, shop/web, for each kind that can make its pods."""

import copy

from kschedx.model.snapshot import kinds
from tests.model.cluster.mutations.objects import node, owned, pod, running, stored, template

SELECTOR = {"matchLabels": {"app": "web"}}
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
DRIVER = "disk.example.com"
_ROLLED_OUT = {
    "status": {"replicas": 2, "readyReplicas": 2, "availableReplicas": 2, "updatedReplicas": 2}
}
OPERATORS = {
    "Elasticsearch": {"version": "8.15.0", "nodeSets": [{"name": "data", "count": 2}]},
    "KafkaNodePool": {"replicas": 2, "roles": ["broker"]},
    "Kafka": {"kafka": {"replicas": 2}},
    "Cluster": {"instances": 2},
    "postgresql": {"numberOfInstances": 2},
    "Prometheus": {"replicas": 2},
    "Alertmanager": {"replicas": 2},
    "RabbitmqCluster": {"replicas": 2},
}
"""The spec of each operator's kind."""


def item(kind_name, name="web", **fields):
    """An object of one of kschedx's kinds, as an API server lists it."""
    kind = kinds.BY_NAME[kind_name]
    made = stored(kind.kind, name, kind.api_version, **fields)
    if not kind.namespaced:
        del made["metadata"]["namespace"]
    return made


def worker(name):
    made = node(name)
    del made["metadata"]["namespace"]
    made["metadata"]["labels"]["pool"] = "apps"
    made["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
    return made


BASE = [
    worker("n1"),
    worker("n2"),
    item("Namespace", "shop"),
    item("ServiceAccount", "default"),
    item("ServiceAccount", "web"),
    item("PriorityClass", "high", value=100),
    item("RuntimeClass", "sandbox", handler="runsc"),
]


def web_template(**spec):
    """A template whose pods need one object of each kind that a template can name."""
    written = template(
        cpu="1",
        nodeSelector={"pool": "apps"},
        serviceAccountName="web",
        priorityClassName="high",
        runtimeClassName="sandbox",
        **spec,
    )
    written["spec"]["containers"][0]["envFrom"] = [{"secretRef": {"name": "keys"}}]
    return written


def _with_pods(owner, written):
    pods = [pod(written, owner, number, nodeName=f"n{number + 1}") for number in range(2)]
    for each in pods:
        each["metadata"]["ownerReferences"][0]["uid"] = owner["metadata"]["uid"]
    return [owner | _ROLLED_OUT, *pods]


def deployment(written=None):
    made, replica_set, *pods = running(written or web_template(), {}, {"nodeName": "n2"})
    return [made | _ROLLED_OUT, replica_set | _ROLLED_OUT, *pods]


def replicated(kind_name, written=None, **fields):
    """A workload that owns its two pods itself."""
    written = written or web_template()
    spec = {"replicas": 2, "selector": SELECTOR, "template": written, **fields}
    return _with_pods(item(kind_name, spec={k: v for k, v in spec.items() if v}), written)


def with_claims(**policy):
    """A StatefulSet with this retention policy, and its claims and volumes."""
    templates = [{"metadata": {"name": "data"}, "spec": STORAGE | {"storageClassName": "disk"}}]
    owner, *pods = replicated(
        "StatefulSet", volumeClaimTemplates=templates, persistentVolumeClaimRetentionPolicy=policy
    )
    objects = [owner, *pods, storage_class()]
    for each in pods:
        name = f"data-{each['metadata']['name']}"
        each["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        claim, volume = bound_claim(name, each["spec"]["nodeName"])
        if policy.get("whenDeleted") == "Delete":
            claim["metadata"]["ownerReferences"] = each["metadata"]["ownerReferences"]
        objects += claim, volume
    return objects


def storage_class():
    return item(
        "StorageClass", "disk", provisioner=DRIVER, volumeBindingMode="WaitForFirstConsumer"
    )


def bound_claim(name, node_name=None):
    """A claim and its volume, which may be local to a node."""
    spec = STORAGE | {"storageClassName": "disk", "volumeName": name}
    done = {"pv.kubernetes.io/bind-completed": "yes"}
    claim = item("PersistentVolumeClaim", name, annotations=done, spec=spec)
    volume = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "persistentVolumeReclaimPolicy": "Delete",
        "claimRef": {"namespace": "shop", "name": name},
        "csi": {"driver": DRIVER, "volumeHandle": name},
    }
    if node_name:
        host = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node_name]}
        volume["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}}
    bound = {"status": {"phase": "Bound"}}
    return [claim | bound, item("PersistentVolume", name, spec=volume) | bound]


def _argo_rollout():
    made, replica_set, *pods = copy.deepcopy(deployment())
    for each in (replica_set["spec"]["template"], *pods):
        each["metadata"]["labels"]["rollouts-pod-template-hash"] = "abc"
    replica_set["metadata"]["labels"] = {"app": "web", "rollouts-pod-template-hash": "abc"}
    status = {"stableRS": "abc", "currentPodHash": "abc", "replicas": 2, "readyReplicas": 2}
    rollout = item("Rollout", spec=made["spec"] | {"strategy": {"canary": {}}}, status=status)
    return [rollout, owned(replica_set, rollout), *pods]


def _leader_worker_set():
    written = web_template()
    spec = {"replicas": 2, "leaderWorkerTemplate": {"size": 1, "workerTemplate": written}}
    made = item("LeaderWorkerSet", spec=spec, status={"replicas": 2, "readyReplicas": 2})
    leaders, *pods = replicated("StatefulSet", podManagementPolicy="Parallel")
    for number, each in enumerate(pods):
        labels = {"name": "web", "group-index": str(number), "worker-index": "0"}
        each["metadata"]["labels"] |= {
            f"leaderworkerset.sigs.k8s.io/{k}": v for k, v in labels.items()
        }
    return [made, owned(leaders, made), *pods]


def _operated(kind_name):
    resource = item(kind_name, spec=OPERATORS[kind_name])
    workload, *pods = replicated("StatefulSet")
    return [resource, owned(workload, resource), *pods]


def _batch(kind_name):
    written = web_template(restartPolicy="Never")
    job = {"parallelism": 2, "backoffLimit": 0, "template": written}
    if kind_name == "CronJob":
        return [item(kind_name, spec={"schedule": "0 * * * *", "jobTemplate": {"spec": job}})]
    if kind_name == "VolcanoJob":
        job = {"tasks": [{"name": "task", "replicas": 2, "template": written}]}
    made, *pods = _with_pods(item(kind_name, spec=job), written)
    return [made | {"status": {"active": 2} if kind_name == "Job" else {}}, *pods]


APPS = {
    "Deployment": deployment(),
    "ReplicationController": replicated("ReplicationController", selector={"app": "web"}),
    "DaemonSet": replicated("DaemonSet", replicas=None),
    **{
        name: replicated(name)
        for name in ("ReplicaSet", "StatefulSet", "CloneSet", "StatefulSet.apps.kruise.io")
    },
    "Rollout": _argo_rollout(),
    "LeaderWorkerSet": _leader_worker_set(),
    **{name: _batch(name) for name in ("Job", "CronJob", "VolcanoJob")},
    **{name: _operated(name) for name in OPERATORS},
}
"""The objects of the app, by the kind that makes its pods."""
