"""Small workloads in the namespace `app`, with their pods."""


def workload(kind="Deployment", name="x", replicas=4, container=None, **spec):
    pod = {"containers": [{"name": "c", "image": "x:1", **(container or {})}]}
    pod["volumes"] = spec.pop("volumes", [])
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec |= {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    metadata = {"name": name, "namespace": "app"}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}


def running(item):
    """Return a StatefulSet with its Ready pods, a node, and the claims of its first pod."""
    name, spec = item["metadata"]["name"], item["spec"]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name, "controller": True}
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}}
    node["status"] = ready | {"allocatable": {"cpu": "8", "memory": "8Gi", "pods": "50"}}
    pods = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"{name}-{number}", "namespace": "app"}
            | {"labels": {"app": name}, "ownerReferences": [owner]},
            "spec": spec["template"]["spec"] | {"nodeName": "n"},
            "status": ready | {"phase": "Running"},
        }
        for number in range(spec["replicas"])
    ]
    return [node, item, *pods]
