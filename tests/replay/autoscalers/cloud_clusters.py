"""Small clusters on AWS, Azure, GKE and OpenShift, with the status of Cluster Autoscaler."""

import json

NOW, EARLIER = "2026-03-01T12:00:00Z", "2026-03-01T11:00:00Z"
ZONE, REGION = "topology.kubernetes.io/zone", "topology.kubernetes.io/region"
EKS = {"eks.amazonaws.com/nodegroup": "web", "alpha.eksctl.io/cluster-name": "prod"}


def node(name, labels=(), provider_id="", taints=()):
    amounts = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", **dict(labels)}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "uid": name, "labels": labels, "creationTimestamp": EARLIER},
        "spec": {"providerID": provider_id, "taints": list(taints)},
        "status": {
            "capacity": amounts,
            "allocatable": amounts,
            "conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": NOW}],
        },
    }


def aws(labels=EKS, **more):
    return node("n1", labels, "aws:///eu-west-1a/i-0abc", **more)


def azure(name="n1", pool="web", labels=(), group="mc_shop_prod_westus2"):
    place = f"azure:///subscriptions/s-1/resourceGroups/{group}/providers/x/{name}"
    own = {"kubernetes.azure.com/agentpool": pool, REGION: "westus2"}
    return node(name, own | dict(labels), place)


def annotated(name, annotations):
    item = node(name)
    item["metadata"]["annotations"] = annotations
    return item


def openshift(name):
    return annotated(name, {"machine.openshift.io/machine": f"openshift-machine-api/{name}"})


def gke(sizes, maxima=()):
    nodes, groups = [], []
    for place, (letter, size) in enumerate(zip("bcd", sizes, strict=True)):
        zone, prefix = f"us-east1-{letter}", f"gke-prod-web-{letter * 8}"
        labels = {"cloud.google.com/gke-nodepool": "web", ZONE: zone}
        nodes += [node(f"{prefix}-n{n}", labels, f"gce://shop/{zone}/n{n}") for n in range(size)]
        url = f"https://www.googleapis.com/compute/v1/projects/shop/zones/{zone}/instanceGroups"
        groups += [(f"{url}/{prefix}-grp", size, 0, maxima[place])] if maxima else []
    return nodes, groups


def pod(name, cpu="3", **spec):
    container = {"name": "app", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}
    is_bound = "nodeName" in spec
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "controller": True}
    owner |= dict.fromkeys(("name", "uid"), "busy" if is_bound else "web")
    condition = {"type": "Ready", "status": "True"}
    if not is_bound:
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    metadata = {"name": name, "namespace": "app", "uid": name, "creationTimestamp": NOW}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {**metadata, "ownerReferences": [owner]},
        "spec": {"containers": [container], "priority": 0, **spec},
        "status": {"phase": "Running" if is_bound else "Pending", "conditions": [condition]},
    }


def status(groups):
    entries = [
        {
            "name": name,
            "health": {
                "status": "Healthy",
                "cloudProviderTarget": n,
                "minSize": low,
                "maxSize": high,
            },
        }
        for name, n, low, high in groups
    ]
    text = json.dumps({"time": NOW, "autoscalerStatus": "Running", "nodeGroups": entries})
    metadata = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"status": text}}
