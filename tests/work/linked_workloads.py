"""One namespace in which each running Deployment has a Service, an Ingress and a NetworkPolicy."""

NETWORKING = "networking.k8s.io/v1"
READY = {"conditions": [{"type": "Ready", "status": "True"}]}


def item(version, kind, name, metadata=None, **fields):
    metadata = {"name": name, "namespace": "shop", "uid": f"{kind}-{name}", **(metadata or {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def deployment(name, ports=1, **pod_spec):
    """Return a Deployment with a variable for the address of each port of the Service w0."""
    env = [{"name": f"URL_{i}", "value": f"http://w0.shop.svc:{80 + i}"} for i in range(ports)]
    container = {"name": "main", "image": "app:1", "env": env}
    template = {
        "metadata": {"labels": {"app": name}},
        "spec": {"containers": [container], **pod_spec},
    }
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template}
    return item("apps/v1", "Deployment", name, spec=spec)


def service(name, ports=1, first_port=80):
    entries = [{"name": f"p{i}", "port": first_port + i, "targetPort": 8080} for i in range(ports)]
    return item("v1", "Service", name, spec={"selector": {"app": name}, "ports": entries})


def _running(workload):
    name = workload["metadata"]["name"]
    labels = {"app": name, "pod-template-hash": "abc"}
    template = {"metadata": {"labels": labels}, "spec": workload["spec"]["template"]["spec"]}
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}

    def owned_by(kind, owner):
        reference = {"apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": f"{kind}-{owner}"}
        return {"labels": labels, "ownerReferences": [reference | {"controller": True}]}

    yield workload
    yield item("apps/v1", "ReplicaSet", f"{name}-abc", owned_by("Deployment", name), spec=spec)
    yield item(
        "v1",
        "Pod",
        f"{name}-abc-0",
        owned_by("ReplicaSet", f"{name}-abc"),
        spec=template["spec"] | {"nodeName": "a"},
        status=READY | {"phase": "Running"},
    )


def _links(name):
    backend = {"service": {"name": name, "port": {"number": 80}}}
    peers = [{"podSelector": {"matchLabels": {"app": name}}}]
    policy = {"podSelector": {"matchLabels": {"app": name}}, "ingress": [{"from": peers}]}
    yield service(name)
    yield item(NETWORKING, "Ingress", name, spec={"defaultBackend": backend})
    yield item(NETWORKING, "NetworkPolicy", name, spec=policy)


def cluster(size, **pod_spec):
    """Return `size` workloads on one node, and the ConfigMap "unused"."""
    status = READY | {"allocatable": {"cpu": "8", "memory": "32Gi", "pods": "500"}}
    items = [
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": status},
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        item("v1", "ConfigMap", "unused"),
    ]
    for number in range(size):
        items += _running(deployment(f"w{number}", **pod_spec))
        items += _links(f"w{number}")
    return items
