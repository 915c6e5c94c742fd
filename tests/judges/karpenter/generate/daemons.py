"""What DaemonSets take of every new node, their host ports, and pods that barely fit or not."""

import copy

from tests.judges.karpenter.generate.cluster import Drawn, cluster
from tests.judges.karpenter.generate.instance_types import catalogue
from tests.judges.karpenter.generate.node_pools import node_pools, template_of
from tests.judges.karpenter.generate.pods import alike, pending, pod
from tests.judges.karpenter.generate.words import ARCH, AWS, CAPACITY, taint
from tests.judges.kube_scheduler.generate.draw import Draw, Object, name_of, names_of


def daemons(draw: Draw) -> Drawn:
    """Draw pods as large as an instance type, and DaemonSets that want their part of it."""
    types, pools = catalogue(draw, 3, 7), node_pools(draw)
    for each in pools:
        if draw.chance(0.25):
            template_of(each)["taints"] = [taint(draw, ["NoSchedule"])]
    sets = [daemon_set(draw, f"ds{i}") for i in range(draw.whole(1, 3))]
    pods = pending(draw)
    for group in alike(pods):
        spec = {
            "containers": [large_container(draw, draw.pick(types))],
            "tolerations": [{"operator": "Exists"}],
        }
        for each in group:
            each["spec"] |= spec
    drawn = cluster(draw, types, pools, [*pods, *sets], most_nodes=3)
    nodes = names_of(drawn.of_kind("Node"))
    for each in sets:
        # On the other nodes its pod is still to come.
        drawn.objects.extend(daemon(draw, each, node) for node in nodes if draw.chance(0.6))
    return drawn


def large_container(draw: Draw, bought: Object) -> Object:
    """Draw a container that leaves little of a node's CPUs, or nothing."""
    cpu = int(bought["allocatable"]["cpu"].removesuffix("m"))
    cpu -= draw.pick([0, 50, 100, 300, 600, 1100])
    requests = {"cpu": f"{cpu}m", "memory": draw.pick(["512Mi", "2Gi"])}
    drawn: Object = {"name": "main", "image": "app:1", "resources": {"requests": requests}}
    if draw.chance(0.25):
        drawn["ports"] = [host_port(80, draw.pick([9100, 8080]))]
    return drawn


def host_port(port: int, of_host: int) -> Object:
    """Make a port that a container takes of its node."""
    return {"containerPort": port, "hostPort": of_host, "protocol": "TCP"}


def daemon_set(draw: Draw, name: str) -> Object:
    """Draw a DaemonSet."""
    requests = {
        "cpu": draw.pick(["50m", "100m", "500m", "1"]),
        "memory": draw.pick(["64Mi", "256Mi", "1Gi"]),
    }
    container: Object = {
        "name": "agent",
        "image": "agent:1",
        "resources": {"requests": requests},
    }
    spec: Object = {
        "containers": [container],
        "tolerations": [{"operator": "Exists"}] if draw.chance(0.6) else [],
    }
    if draw.chance(0.3):
        container["ports"] = [host_port(9100, draw.pick([9100, 8080]))]
    if draw.chance(0.15):
        container["resources"] = {"limits": {"cpu": "200m", "memory": "128Mi"}}
    if draw.chance(0.4):
        spec["nodeSelector"] = draw.pick(
            [
                {ARCH: "amd64"},
                {ARCH: "arm64"},
                {f"{AWS}/instance-family": "m5"},
                {CAPACITY: "spot"},
                {"team": "a"},
            ]
        )
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": name, "namespace": "kube-system", "uid": f"uid-{name}"},
        "spec": {
            "selector": {"matchLabels": {"ds": name}},
            "template": {"metadata": {"labels": {"ds": name}}, "spec": spec},
        },
    }


def daemon(draw: Draw, owner: Object, node: str) -> Object:
    """Draw the pod of a DaemonSet on a node."""
    drawn = pod(draw, f"{name_of(owner)}-{node}", node, "kube-system")
    drawn["metadata"]["ownerReferences"] = [
        {
            "apiVersion": "apps/v1",
            "kind": "DaemonSet",
            "name": name_of(owner),
            "uid": owner["metadata"]["uid"],
            "controller": True,
        }
    ]
    container = copy.deepcopy(owner["spec"]["template"]["spec"]["containers"][0])
    resources = container["resources"]
    resources.setdefault("requests", dict(resources.get("limits", {})))
    drawn["spec"]["containers"] = [container]
    return drawn
