"""A healthy app, the mistakes that one can make in its manifest, and the cluster after each."""

import copy
import json
from typing import NamedTuple

from kschedx.base.nested_values import value_at, with_field

NOW = "2026-06-01T12:00:00Z"
EARLIER = "2026-05-01T12:00:00Z"
POD = ("spec", "template", "spec")
CONTAINER = ("containers", "[web]")
ZONES = ("nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")
KEY_REF = (*CONTAINER, "env", "[TOKEN]", "valueFrom", "secretKeyRef")
ONLY_LINUX = {"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]}
SPEC = {
    "serviceAccountName": "storefront",
    "priorityClassName": "important",
    "nodeSelector": {"pool": "applications"},
    "tolerations": [{"key": "dedicated", "value": "storefront", "effect": "NoSchedule"}],
    "affinity": with_field({}, ZONES, [{"matchExpressions": [ONLY_LINUX]}]),
    "securityContext": {"runAsNonRoot": True, "runAsUser": 1000},
    "volumes": [
        {"name": "settings", "configMap": {"name": "settings"}},
        {"name": "uploads", "persistentVolumeClaim": {"claimName": "uploads"}},
    ],
    "containers": [
        {
            "name": "web",
            "image": "web:1",
            "ports": [
                {"name": "http", "containerPort": 80},
                {"name": "admin", "containerPort": 81},
            ],
            "readinessProbe": {"httpGet": {"port": "http"}},
            "volumeMounts": [{"name": "settings", "mountPath": "/settings"}],
            "resources": {"requests": {"cpu": "100m"}},
            "env": [
                {"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "auth", "key": "token"}}}
            ],
        }
    ],
}


class Mistake(NamedTuple):
    path: tuple[str, ...]
    """The field in the pod's spec."""
    fails_at: str = "scheduler"
    error: str = ""
    """What the API server or the kubelet reports, with {} for the wrong value."""
    value: object = None
    """The wrong value, if it is no name."""


MISTAKES = {
    "label": Mistake(("nodeSelector", "pool")),
    "toleration": Mistake(("tolerations", "[0]", "value")),
    "affinity": Mistake(("affinity", *ZONES, "[0]", "matchExpressions", "[0]", "key")),
    "claim": Mistake(("volumes", "[uploads]", "persistentVolumeClaim", "claimName")),
    "class": Mistake(
        ("priorityClassName",), "admission", "is forbidden: no PriorityClass with name {} was found"
    ),
    "account": Mistake(
        ("serviceAccountName",),
        "admission",
        'is forbidden: error looking up service account shop/{0}: serviceaccount "{0}" not found',
    ),
    "secret": Mistake((*KEY_REF, "name"), "kubelet", 'secret "{}" not found'),
    "key": Mistake((*KEY_REF, "key"), "kubelet", "couldn't find key {} in Secret shop/auth"),
    "config-map": Mistake(
        ("volumes", "[settings]", "configMap", "name"), "kubelet", 'configmap "{}" not found'
    ),
    "port": Mistake((*CONTAINER, "readinessProbe", "httpGet", "port"), "probe"),
    "user": Mistake(
        ("securityContext", "runAsUser"),
        "kubelet",
        "container's runAsUser breaks non-root policy",
        value=0,
    ),
}


def wrong_value(mistake, draw):
    """Return a slip of the hand, or a name that has nothing to do with the right one."""
    if mistake.value is not None:
        return mistake.value
    right = value_at(SPEC, mistake.path)
    at = draw.randrange(1, len(right) - 1)
    slips = right[:at] + right[at + 1 :], right[:at] + right[at] + right[at:], right + "z"
    return draw.choice([*slips, draw.choice(["legacy", "primary", "other-one"])])


def healthy_change(draw):
    """Return the Deployment with a new image, and some other harmless changes."""
    item = with_field(deployment(), (*POD, *CONTAINER, "image"), "web:2")
    harmless = [
        ((*POD, *CONTAINER, "resources", "requests", "cpu"), "200m"),
        ((*POD, *CONTAINER, "args"), ["--verbose"]),
        ((*POD, "terminationGracePeriodSeconds"), 10),
        (("spec", "replicas"), 3),
        (("spec", "template", "metadata", "labels", "team"), "shop"),
    ]
    for path, value in draw.sample(harmless, draw.randrange(4)):
        item = with_field(item, path, value)
    return item


def _object(version, kind, name, namespace="shop", **fields):
    metadata = {"name": name, "uid": f"{kind}-{name}", "creationTimestamp": EARLIER}
    metadata |= {"namespace": namespace} if namespace else {}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def _owned(item, owner, **metadata):
    keys = {key: owner[key] for key in ("apiVersion", "kind")}
    reference = keys | {key: owner["metadata"][key] for key in ("name", "uid")}
    metadata["ownerReferences"] = [reference | {"controller": True}]
    return item | {"metadata": item["metadata"] | metadata}


def deployment():
    template = {"metadata": {"labels": {"app": "web"}}, "spec": copy.deepcopy(SPEC)}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    metadata = {"name": "web", "namespace": "shop"}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def _node(name):
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    node = _object("v1", "Node", name, "", spec={"taints": SPEC["tolerations"]})
    node["metadata"]["labels"] = {"pool": "applications", "kubernetes.io/os": "linux"}
    ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": NOW}
    return node | {"status": {"allocatable": room, "conditions": [ready]}}


def _revision(item, number, replicas, at):
    labels = item["spec"]["template"]["metadata"]["labels"] | {"pod-template-hash": f"v{number}"}
    template = {"metadata": {"labels": labels}, "spec": value_at(item, POD)}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    replica_set = _object("apps/v1", "ReplicaSet", f"web-v{number}", spec=spec)
    marks = {"deployment.kubernetes.io/revision": str(number)}
    owner = _object("apps/v1", "Deployment", "web")
    return _owned(replica_set, owner, labels=labels, annotations=marks, creationTimestamp=at)


def _pod(revision, suffix, node, status):
    metadata, spec = revision["metadata"], value_at(revision, POD) | {"priority": 100}
    pod = _object("v1", "Pod", f"{metadata['name']}-{suffix}", spec=spec | {"nodeName": node})
    copied = {key: metadata[key] for key in ("labels", "creationTimestamp")}
    return _owned(pod, revision, **copied) | {"status": status}


def cluster(applied=None):
    """Return the objects, with the manifest that was applied last."""
    item, old = applied or deployment(), _revision(deployment(), 1, 2, EARLIER)
    stored = _object("apps/v1", "Deployment", "web", spec=item["spec"])
    last = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(item)}
    stored["metadata"]["annotations"] = last
    ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    shared = {"accessModes": ["ReadWriteMany"]}
    claim = _object("v1", "PersistentVolumeClaim", "uploads", spec=shared | {"volumeName": "disk"})
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    return [
        *map(_node, ("n1", "n2")),
        _object("scheduling.k8s.io/v1", "PriorityClass", "important", "", value=100),
        *(_object("v1", "ServiceAccount", name) for name in ("default", "storefront")),
        _object("v1", "Secret", "auth", data={"token": "c2VjcmV0"}),
        _object("v1", "ConfigMap", "settings", data={"a": "b"}),
        _object("v1", "PersistentVolume", "disk", "", spec=shared),
        claim | {"status": {"phase": "Bound"}},
        stored,
        old,
        *(_pod(old, node, node, ready) for node in ("n1", "n2")),
    ]


def cluster_after(item, mistake, value):
    """Return the objects some minutes after the change, whose rollout has stopped."""
    at, error = "2026-06-01T11:50:00Z", mistake.error.format(value)
    new = _revision(item, 2, 1, at)
    if mistake.fails_at == "admission":
        message = f'pods "web-v2-" {error}'
        failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
        return [*cluster(item), new | {"status": {"conditions": [failure | {"message": message}]}}]
    waiting = {"waiting": {"reason": "CreateContainerConfigError", "message": error}}
    phase, state = (
        ("Running", {"running": {}}) if mistake.fails_at == "probe" else ("Pending", waiting)
    )
    status = {"phase": phase, "conditions": [{"type": "Ready", "status": "False"}]}
    if mistake.fails_at == "scheduler":
        return [*cluster(item), new, _pod(new, "a", "", {"phase": "Pending"})]
    status["containerStatuses"] = [{"name": "web", "ready": False, "state": state}]
    return [*cluster(item), new, _pod(new, "a", "n1", status)]
