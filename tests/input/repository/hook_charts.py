"""Small charts with hooks, as lists of objects."""

import json

from tests.input.repository.trees import CLUSTER, as_yaml, write
from tests.judges.live.machines import FINISH

KINDS = ("ServiceAccount", "ConfigMap", "Secret", "PersistentVolumeClaim")
RBAC = "rbac.authorization.k8s.io"
_BODIES = {
    "PersistentVolumeClaim": {
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    },
    "ConfigMap": {"data": {"a": "b"}},
    "Secret": {"stringData": {"a": "b"}},
    "Role": {"apiVersion": f"{RBAC}/v1", "rules": []},
    "RoleBinding": {
        "apiVersion": f"{RBAC}/v1",
        "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": "x"},
    },
}
_SURROUNDINGS = (
    {"kind": "ServiceAccount", "metadata": {"name": "default", "namespace": "prod", "uid": "1"}},
    {"kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt", "namespace": "prod"}},
    {"kind": "Secret", "metadata": {"name": "other", "namespace": "prod"}},
    {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {
            "name": "disk",
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
        "provisioner": "disk.example",
    },
)
_FINISHES = {FINISH: "true"}
ON_CLUSTER = ("-f", "../cluster.yaml", "-n", "prod")


def needed(kind, name="x"):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **_BODIES.get(kind, {})}


def _pod_spec(needs):
    """Return the spec of a pod that needs the object x of the kind `needs`."""
    container = {"name": "main", "image": "app:1"}
    spec = {"containers": [container]}
    if needs == "ServiceAccount":
        spec["serviceAccountName"] = "x"
    elif needs == "PersistentVolumeClaim":
        spec["volumes"] = [{"name": "x", "persistentVolumeClaim": {"claimName": "x"}}]
    elif needs:
        container["envFrom"] = [{f"{needs[0].lower()}{needs[1:]}Ref": {"name": "x"}}]
    return spec


def web(needs=""):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": _pod_spec(needs)}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web"},
        "spec": spec,
    }


def job(needs="", name="x"):
    pod_spec = {**_pod_spec(needs), "restartPolicy": "Never"}
    spec = {"template": {"metadata": {"annotations": _FINISHES}, "spec": pod_spec}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}


def pod(needs="", name="x"):
    metadata = {"name": name, "annotations": _FINISHES}
    spec = {**_pod_spec(needs), "restartPolicy": "Never"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def hook(item, events, policy="", weight=0):
    """Return `item` as a hook: of Argo CD if `events` is capitalized. Without any, it is none."""
    if not events:
        return item
    key, order = "helm.sh/hook", "helm.sh/hook-weight"
    if events[0].isupper():
        key, order = "argocd.argoproj.io/hook", "argocd.argoproj.io/sync-wave"
    annotations = item["metadata"].get("annotations", {}) | {key: events, order: str(weight)}
    if policy:
        annotations[f"{key}-delete-policy"] = policy
    return item | {"metadata": item["metadata"] | {"annotations": annotations}}


def admission_jobs():
    """Return hooks like those with which ingress-nginx makes the certificate of its webhook."""
    events = "pre-install,pre-upgrade,post-install,post-upgrade"
    policy = "before-hook-creation,hook-succeeded"
    return [
        *(hook(needed(kind), events, policy) for kind in ("ServiceAccount", "Role", "RoleBinding")),
        hook(job("ServiceAccount", "x-create"), "pre-install,pre-upgrade", policy),
        hook(job("ServiceAccount", "x-patch"), "post-install,post-upgrade", policy),
    ]


def write_chart(objects, folder="app", stored=()):
    """Write a chart, and a cluster that shows which accounts, ConfigMaps and Secrets exist."""
    others = ({"apiVersion": "v1"} | item for item in (*_SURROUNDINGS, *stored))
    write(
        {
            f"{folder}/Chart.yaml": "apiVersion: v2\nname: app\nversion: 1.0.0\n",
            f"{folder}/templates/all.yaml": as_yaml(*objects),
            "../cluster.yaml": CLUSTER + "".join(f"---\n{json.dumps(item)}\n" for item in others),
        }
    )
