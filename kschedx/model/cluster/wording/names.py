"""Short names for nodes, pods, workloads and topology keys, for use in messages.

Most functions take the `namespace` that the user asked about, and omit it: "Deployment web" instead
of "Deployment prod/web".
"""

from collections import Counter
from collections.abc import Collection
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import is_zone_label
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_workload import top_workload, workload_kind_and_name
from kschedx.model.snapshot.snapshot import Snapshot

_KINDS: Final = frozendict() | {"Job.batch.volcano.sh": "Volcano Job"}
"""Readable names for the kinds whose full name includes an API group."""
_TOPOLOGY_WORDS: Final = frozendict() | {
    "kubernetes.io/hostname": "node",
    "topology.kubernetes.io/zone": "zone",
    "failure-domain.beta.kubernetes.io/zone": "zone",
    "topology.kubernetes.io/region": "region",
    "failure-domain.beta.kubernetes.io/region": "region",
}


def topology_word(topology_key: str) -> str:
    """Return the usual word for a topology key, such as "zone". Any other key stays as it is."""
    return _TOPOLOGY_WORDS.get(
        topology_key, "zone" if is_zone_label(topology_key) else topology_key
    )


def short_node_names(names: Collection[str]) -> dict[str, str]:
    """Return short names for nodes, by full name, such as "n1" for "n1.eu.compute.internal".

    A name is shortened only if another node has the same DNS suffix, and the rest is unique and not
    just a number. Other nodes are left out of the result.
    """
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
    """Like `workload_name`, but the pod of a CronJob's Job gives the CronJob."""
    top = top_workload(pod, snapshot)
    name = relative_name(f"{top.namespace}/{top.name}", namespace)
    return f"{_KINDS.get(top.kind, top.kind)} {name}"


def object_name(item: Object, namespace: str = "") -> str:
    """Return the kind and name of an object, such as "Deployment prod/web" or "node n1".

    The object's namespace is omitted if it equals `namespace`.
    """
    kind = item.identity[1] if isinstance(item, OtherObject) else item.kind_name
    if isinstance(item, Pod | Node):
        kind = kind.lower()
    return f"{kind} {object_key(item, namespace)}"


def object_key(item: Object, namespace: str = "") -> str:
    """Return "namespace/name" for an object, or only its name if it is in `namespace` or in none.

    An OtherObject, which holds an object of a custom kind, also omits the namespace "default".
    """
    if isinstance(item, OtherObject):
        _, _, name = item.identity
        omitted_namespaces = [namespace, "", "default"]
    else:
        name = item.name
        omitted_namespaces = [namespace, ""]
    return name if item.namespace in omitted_namespaces else f"{item.namespace}/{name}"


def describe_outranking(other: Pod, pod: Pod) -> str:
    """Say that the PriorityClass of the pod `other` outranks `pod`; "" if it does not.

    The text continues a sentence about `other`: "has PriorityClass high (1000), which outranks...".
    """
    other_class = other.spec.priority_class_name
    if other.priority <= pod.priority or not other_class:
        return ""
    if pod_class := pod.spec.priority_class_name:
        outranked = f"this workload's {pod_class} ({pod.priority})"
    else:
        outranked = "every workload without a class, such as this one"
    return f"has PriorityClass {other_class} ({other.priority}), which outranks {outranked}"
