"""A metrics API that answers as metrics-server does, and a small cluster that is full but idle."""

import json
import re
from urllib.parse import parse_qsl

from benchmarks.clusters.objects import Raw, node, node_name, pod, pod_spec, running

VERSION = "metrics.k8s.io/v1beta1"
PODS = re.compile(rf"/apis/{VERSION}/(?:namespaces/([^/]+)/)?pods(?:\?(.*))?")
NOW = "2026-01-02T00:00:00Z"


def idle_cluster() -> list[Raw]:
    """Pod web-1-1 waits. Nodes 0 to 2 are the closest, and wiki and web also run elsewhere."""
    names = list(map(node_name, range(5)))
    return [
        *(node(number, "2") for number in range(5)),
        *running("Deployment", "wiki", pod_spec(1200), [names[0], names[3]]),
        *running("StatefulSet", "db", pod_spec(1300), [names[1]]),
        pod("bare", pod_spec(1400), names[2]),
        *running("Deployment", "far", pod_spec(700), names[3:]),
        *running("Deployment", "web", pod_spec(1000), [names[4], ""]),
    ]


def sample(of: Raw, cpu: str = "20481337n", memory: str = "51300Ki") -> Raw:
    """An item of a PodMetricsList, which states no kind."""
    metadata = {k: v for k, v in of["metadata"].items() if k in ("name", "namespace", "labels")}
    usage = {"cpu": cpu, "memory": memory}
    return {
        "metadata": metadata | {"creationTimestamp": NOW},
        "timestamp": NOW,
        "window": "15.021s",
        "containers": [{"name": each["name"], "usage": usage} for each in of["spec"]["containers"]],
    }


def samples(items: list[Raw]) -> list[Raw]:
    return [sample(item) for item in items if item["spec"].get("nodeName")]


def listed(items: list[Raw], path: str = f"/apis/{VERSION}/pods") -> bytes:
    """Answer a request. There are no pages, and no fields but those of the metadata."""
    match = PODS.fullmatch(path)
    assert match
    query = dict(parse_qsl(match[2] or ""))
    key, _, values = query.get("labelSelector", "").removesuffix(")").partition(" in (")
    chosen = [
        item
        for item in items
        if match[1] in (None, item["metadata"]["namespace"])
        if not key or item["metadata"].get("labels", {}).get(key) in values.split(",")
        if query.get("fieldSelector") in (None, f"metadata.name={item['metadata']['name']}")
    ]
    body = {"kind": "PodMetricsList", "apiVersion": VERSION, "metadata": {}, "items": chosen}
    return json.dumps(body).encode()
