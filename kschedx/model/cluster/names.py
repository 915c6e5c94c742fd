"""Short names for pods, workloads and topology keys, for use in messages."""

from collections import Counter
from collections.abc import Collection
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import (
    Owner,
)
from kschedx.model.cluster.placement import is_zone_label
from kschedx.model.cluster.pod_workload import top_workload, workload_kind_and_name
from kschedx.model.snapshot.snapshot import Snapshot

_KINDS: Final = {"Job.batch.volcano.sh": "Volcano Job"}
_DOMAINS: Final = {
    "kubernetes.io/hostname": "node",
    "topology.kubernetes.io/zone": "zone",
    "failure-domain.beta.kubernetes.io/zone": "zone",
    "topology.kubernetes.io/region": "region",
    "failure-domain.beta.kubernetes.io/region": "region",
}


def topology_word(topology_key: str) -> str:
    """Return the usual word for a topology key, such as "zone". Any other key stays as it is."""
    return _DOMAINS.get(topology_key, "zone" if is_zone_label(topology_key) else topology_key)


def short_node_names(names: Collection[str]) -> dict[str, str]:
    """Return the host name of each node whose DNS suffix other nodes share, by its full name."""
    parts = {name: name.partition(".") for name in names}
    hosts = Counter(host for host, _, _ in parts.values())
    suffixes = Counter(suffix for _, _, suffix in parts.values() if suffix)
    return {
        name: host
        for name, (host, _, suffix) in parts.items()
        if suffixes[suffix] > 1 and hosts[host] == 1 and not host.isdecimal()
    }


def relative_name(key: str, namespace: str) -> str:
    """Shorten "namespace/name" to "name" if the object is in `namespace`."""
    return key.removeprefix(f"{namespace}/")


def name_owner(owner: Owner, namespace: str) -> str:
    """Return words such as "Deployment prod/web", or "Deployment web" if it is in `namespace`."""
    return f"{owner.kind} {owner.name}" if owner.namespace == namespace else str(owner)


def workload_name(pod: Pod, snapshot: Snapshot, namespace: str = "") -> str:
    """Return the kind and name of the pod's workload, such as "Deployment prod/web".

    A pod without a workload gives "pod prod/report". The namespace is omitted if it equals
    `namespace`.
    """
    kind, name = workload_kind_and_name(pod, snapshot)
    return f"{_KINDS.get(kind, kind)} {relative_name(f'{pod.namespace}/{name}', namespace)}"


def top_workload_name(pod: Pod, snapshot: Snapshot, namespace: str = "") -> str:
    """Return `top_workload` in words, as `workload_name` does."""
    top = top_workload(pod, snapshot)
    name = relative_name(f"{top.namespace}/{top.name}", namespace)
    return f"{_KINDS.get(top.kind, top.kind)} {name}"


def object_name(item: Object, namespace: str = "") -> str:
    """Return the kind and name of an object, such as "Ledger shop/books", without `namespace`."""
    kind = item.identity[1] if isinstance(item, OtherObject) else item.kind_name
    if isinstance(item, Pod | Node):
        kind = kind.lower()
    return f"{kind} {object_key(item, namespace)}"


def object_key(item: Object, namespace: str = "") -> str:
    """Return the name of an object as people know it, such as "shop/books", without `namespace`."""
    name = item.identity[2] if isinstance(item, OtherObject) else item.name
    hidden = (namespace, "", "default" if isinstance(item, OtherObject) else "")
    return name if item.namespace in hidden else f"{item.namespace}/{name}"


def describe_outranking(other: Pod, pod: Pod) -> str:
    """Return a predicate that says so if another pod's class outranks a pod; otherwise empty."""
    if other.priority <= pod.priority or not (name := other.spec.priority_class_name):
        return ""
    has = f"PriorityClass {name} ({other.priority})"
    if own := pod.spec.priority_class_name:
        return f"has {has}, which outranks this workload's {own} ({pod.priority})"
    return f"has {has}, which outranks every workload without a class, such as this one"
