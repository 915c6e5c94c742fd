"""Builds small clusters in which a gang of Volcano waits for the room of another."""

from typing import Any, Final

from tests.replay.schedulers.volcano.objects import Object, gang, node, queue

ALL_ACTIONS: Final = "enqueue, allocate, preempt, reclaim, backfill"
GANG_OFF: Final = "{name: gang, enablePreemptable: false, enableReclaimable: false}"
REPLICA_SET: Final = {"apiVersion": "apps/v1", "kind": "ReplicaSet"}


def settings(
    actions: str = ALL_ACTIONS,
    first: str = "{name: priority}, {name: gang}, {name: conformance}",
    second: str = "{name: overcommit}, {name: predicates}, {name: proportion}",
) -> Object:
    text = f'actions: "{actions}"\ntiers: [{{plugins: [{first}]}}, {{plugins: [{second}]}}]'
    metadata = {"name": "volcano-scheduler-configmap", "namespace": "volcano-system"}
    data = {"volcano-scheduler.conf": text}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def priority_class(name: str, value: int, **fields: Any) -> Object:
    kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return {**kind, "metadata": {"name": name}, "value": value, **fields}


def with_spec(objects: list[Object], **spec: Any) -> list[Object]:
    """Return a gang whose PodGroup has these further fields."""
    objects[0]["spec"] |= spec
    return objects


def annotated(objects: list[Object], **annotations: str) -> list[Object]:
    for pod in objects[1:]:
        pod["metadata"]["annotations"] = pod["metadata"]["annotations"] | annotations
    return objects


def owned(objects: list[Object], owner: Object = REPLICA_SET) -> list[Object]:
    for pod in objects[1:]:
        reference = {**owner, "name": "old", "uid": "owner", "controller": True}
        pod["metadata"]["ownerReferences"] = [reference]
    return objects


def old(least: int = 1, **fields: Any) -> list[Object]:
    """Return a gang of four pods that fills the node."""
    return gang("old", "1", "1", "1", "1", on="n1", least=least, **fields)


def new(*cpu: str, **fields: Any) -> list[Object]:
    """Return the gang that waits. It has a high priority."""
    return with_spec(gang("new", *(cpu or ("1",)), **fields), priorityClassName="high")


def cluster(*objects: Object) -> list[Object]:
    """Return the objects, with a node, two queues and settings unless they have their own."""
    defaults = node("n1"), queue("q"), queue("other"), priority_class("high", 100), settings()
    return list({(o["kind"], o["metadata"]["name"]): o for o in (*defaults, *objects)}.values())


BREAKS_GANGS: Final = settings(first=f"{{name: priority}}, {GANG_OFF}")
