"""Builders of Karpenter's objects."""

NOW = "2026-01-01T12:00:00Z"
ZONE = "topology.kubernetes.io/zone"
CAPACITY = "karpenter.sh/capacity-type"
TYPE = "node.kubernetes.io/instance-type"


def item(kind, name, api="v1", meta=None, **body):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **(meta or {})}, **body}


def node_pool(name="web", cpu=4, taints=(), meta=None):
    allowed = {TYPE: "m5.xlarge", CAPACITY: "spot", ZONE: "a"}
    spec = {
        "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "c"},
        "requirements": [{"key": k, "operator": "In", "values": [v]} for k, v in allowed.items()],
        "taints": [{"key": key, "effect": "NoSchedule"} for key in taints],
    }
    ready = ("ValidationSucceeded", "NodeClassReady", "Ready")
    status = {"conditions": [{"type": each, "status": "True"} for each in ready]}
    body = {"spec": {"limits": {"cpu": cpu}, "template": {"spec": spec}}, "status": status}
    return item("NodePool", name, "karpenter.sh/v1", meta, **body)
