"""Small clusters with one database, and a change of its resource."""

from __future__ import annotations

import random
from typing import Final

from tests.conformance.rollouts import merged
from tests.judges.live.control_plane import Raw
from tests.judges.operators.generate import HOST

KINDS: Final = {
    "zalando": ("acid.zalan.do/v1", "postgresql"),
    "cloudnative-pg": ("postgresql.cnpg.io/v1", "Cluster"),
    "rabbitmq": ("rabbitmq.com/v1beta1", "RabbitmqCluster"),
    "eck": ("elasticsearch.k8s.elastic.co/v1", "Elasticsearch"),
}
NAME: Final = "db"
PRIORITY: Final = "important"
_PLOTS: Final = (
    *(("", ""), ("rival", "early"), ("small node", "early"), ("", ""), ("rival", "before")),
    *(("", ""), ("rival", "late"), ("small node", "late"), ("", ""), ("large rival", "early")),
    *(("", ""), ("small node", "rollback")),
    *(("small nodes", "start"), ("small node", "start"), ("taint", "start")),
)
"""What stops the upgrade, and when a fix is pasted: before the change, or early or late after it.
Instead of a fix, the old resource may be applied again. With "start", there is no upgrade: the
new resource is created, and its first or a later pod gets no node.

A rival is a Pending pod that takes the freed room. A large one leaves too little to lower the
request, so a node is added afterwards, to which it can move.
"""
_RIVALS: Final = {"rival": "2500m", "large rival": "3"}
_CHANGES: Final = ("image", "cpu", "priority", "toleration")
_ROLLING: Final = (
    *({}, {}, {"podManagementPolicy": "OrderedReady"}),
    {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}},
    {"updateStrategy": {"type": "OnDelete"}},
)


def case(operator: str, seed: str, number: int) -> Raw:
    """Return a case. Its volumes have a class of their own, which keeps the pods on its nodes."""
    name = f"{operator}-{seed}-{number}"
    draw, (trouble, paste) = random.Random(name), _PLOTS[number % len(_PLOTS)]
    size = draw.choice((2, 3, 3, 4) if trouble else (1, 2, 3, 3, 4, 5))
    small = draw.randrange(size) if trouble == "small node" else None
    change = draw.choice({"": _CHANGES, "rival": _CHANGES[:2]}.get(trouble, ("cpu",)))
    spec, changes = _SPECS[operator](draw, size, name, trouble)
    changes["cpu"] = _resources("2500m" if trouble == "rival" else "3500m")
    version, kind = KINDS[operator]
    manifest = {"apiVersion": version, "kind": kind, "metadata": {"name": NAME, "namespace": name}}
    manifest["spec"] = spec | _resources("2")
    is_local = bool(trouble) or draw.random() < 0.5
    usual = "3" if trouble == "small nodes" else "4"
    nodes = {f"{name}-n{index}": "3" if index == small else usual for index in range(size)}
    machines = _machines(name, nodes, is_local=is_local)
    if trouble == "taint":
        node = draw.choice([machine for machine in machines if machine["kind"] == "Node"])
        node["spec"] = {"taints": [{"key": "databases", "effect": "NoSchedule"}]}
    new = merged(manifest, {"spec": changes[change]})
    if operator == "eck":
        if paste in ("before", "start"):  # one patch changes only one node set
            one = {"nodeSets": [spec["nodeSets"][0] | {"count": size}]}
            manifest, new = (
                resource | {"spec": resource["spec"] | one} for resource in (manifest, new)
            )
        manifest, new = _in_node_sets(manifest), _in_node_sets(new)
    return {
        "id": name,
        "trouble": trouble,
        "primary": draw.randrange(size),
        "lags": draw.sample(range(size), size) if draw.random() < 0.3 else [0] * size,
        "paste": paste,
        "objects": [*machines, new if paste == "start" else manifest],
        "rivals": [_rival(name, _RIVALS[trouble])] if trouble in _RIVALS else [],
        "spares": [_node(name, f"{name}-spare", "4")] if trouble == "large rival" else [],
        "old": manifest,
        "new": new,
    }


def _resources(cpu: str) -> Raw:
    return {"resources": {side: {"cpu": cpu, "memory": "2Gi"} for side in ("requests", "limits")}}


_TOLERATIONS: Final = {"tolerations": [{"key": "databases", "operator": "Exists"}]}


def _zalando(_: random.Random, size: int, name: str, __: str) -> tuple[Raw, Raw]:
    spec = {
        "teamId": "team",
        "numberOfInstances": size,
        "dockerImage": "example.com/spilo:17.1",
        "postgresql": {"version": "17"},
        "volume": {"size": "1Gi", "storageClass": name},
    }
    return spec, {
        "image": {"dockerImage": "example.com/spilo:17.2"},
        "priority": {"podPriorityClassName": PRIORITY},
        "toleration": _TOLERATIONS,
    }


def _cloudnative_pg(draw: random.Random, size: int, name: str, trouble: str) -> tuple[Raw, Raw]:
    is_supervised = size > 1 and not trouble and draw.random() < 0.3
    spec = {
        "instances": size,
        "imageName": "example.com/postgresql:17.1",
        "primaryUpdateStrategy": "supervised" if is_supervised else "unsupervised",
        "primaryUpdateMethod": draw.choice(("restart", "switchover")),
        "storage": {"size": "1Gi", "storageClass": name},
    }
    return spec, {
        "image": {"imageName": "example.com/postgresql:17.2"},
        "priority": {"priorityClassName": PRIORITY},
        "toleration": {"affinity": _TOLERATIONS},
    }


def _rabbitmq(draw: random.Random, size: int, name: str, trouble: str) -> tuple[Raw, Raw]:
    spec = {
        "replicas": size,
        "image": "example.com/rabbitmq:4.1.1",
        "persistence": {"storage": "1Gi", "storageClassName": name},
        "override": {"statefulSet": {"spec": draw.choice(_ROLLING[:3] if trouble else _ROLLING)}},
    }
    template = {"spec": {"containers": [], "priorityClassName": PRIORITY}}
    return spec, {
        "image": {"image": "example.com/rabbitmq:4.1.2"},
        "priority": {"override": {"statefulSet": {"spec": {"template": template}}}},
        "toleration": _TOLERATIONS,
    }


def _eck(draw: random.Random, size: int, name: str, _: str) -> tuple[Raw, Raw]:
    masters = draw.choice((size, min(size, 3), 1))
    claim = {"storageClassName": name, "accessModes": ["ReadWriteOnce"]}
    claim["resources"] = {"requests": {"storage": "1Gi"}}
    claims = {"volumeClaimTemplates": [{"metadata": {"name": "elasticsearch-data"}, "spec": claim}]}
    sets = [
        {"name": "main", "count": masters},
        {"name": "data", "count": size - masters, "config": {"node.roles": ["data"]}},
    ]
    spec = {
        "version": "9.1.0",
        "http": {"tls": {"selfSignedCertificate": {"disabled": True}}},
        "nodeSets": [node_set | claims for node_set in sets if node_set["count"]],
    }
    return spec, {
        "image": {"version": "9.2.0"},
        "priority": {"priorityClassName": PRIORITY},
        "toleration": _TOLERATIONS,
    }


def _in_node_sets(manifest: Raw) -> Raw:
    """Move the settings of the pods from the spec of an Elasticsearch into each node set."""
    spec = dict(manifest["spec"])
    pod = {key: spec.pop(key) for key in ("priorityClassName", "tolerations") if key in spec}
    pod["containers"] = [{"name": "elasticsearch", "resources": spec.pop("resources")}]
    spec["nodeSets"] = [node_set | {"podTemplate": {"spec": pod}} for node_set in spec["nodeSets"]]
    return manifest | {"spec": spec}


_SPECS: Final = {
    "zalando": _zalando,
    "cloudnative-pg": _cloudnative_pg,
    "rabbitmq": _rabbitmq,
    "eck": _eck,
}


def _item(kind: str, case: str, name: str, **fields: object) -> Raw:
    labels = {"case": case} | ({HOST: name} if kind == "Node" else {})
    return {
        "apiVersion": "v1",
        "kind": kind,
        "metadata": {"name": name, "labels": labels},
        **fields,
    }


def _node(case: str, name: str, cpu: str) -> Raw:
    room, ready = {"cpu": cpu, "memory": "16Gi", "pods": "110"}, {"type": "Ready", "status": "True"}
    status = {"capacity": room, "allocatable": room, "conditions": [ready]}
    return _item("Node", case, name, status=status)


def _machines(name: str, nodes: dict[str, str], *, is_local: bool) -> list[Raw]:
    """Return the namespace, the storage class, and each node with a volume."""
    storage = _item("StorageClass", name, name, volumeBindingMode="WaitForFirstConsumer")
    storage |= {"apiVersion": "storage.k8s.io/v1", "provisioner": "kubernetes.io/no-provisioner"}
    items = [_item("Namespace", name, name), storage]
    for node, cpu in nodes.items():
        key, value = (HOST, node) if is_local else ("case", name)
        term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}
        volume = {
            "local" if is_local else "hostPath": {"path": "/data"},
            "storageClassName": name,
            "capacity": {"storage": "1Gi"},
            "accessModes": ["ReadWriteOnce"],
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        }
        items += _node(name, node, cpu), _item("PersistentVolume", name, node, spec=volume)
    return items


def _rival(name: str, cpu: str) -> Raw:
    """Return a Deployment whose pod fits only on a node without a pod of the database."""
    labels = {"app": "batch"}
    container = {"name": "main", "image": "example.com/batch:1", **_resources(cpu)}
    pod = {"nodeSelector": {"case": name}, "containers": [container]}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "batch", "namespace": name},
        "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        },
    }
