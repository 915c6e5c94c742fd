"""Rebuilds how full a node is, from the pasted output of `kubectl describe node`.

To check a message such as "Insufficient cpu", kschedx needs the pods on each node. The output has
only a table with their names and their CPU and memory requests, and the totals per resource. This
module makes stand-in pods with those requests. A `Draft` is an object as far as the text shows it.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Final

from kschedx.base.record import replace
from kschedx.input.pasted.described import Draft
from kschedx.input.pasted.layouts import ALLOCATED
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Container, Pod, PodSpec, PodStatus, ResourceRequirements
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.snapshot import unknown_fields as unknown

_UNLIMITED: Final = frozendict() | {
    "cpu": "1M",
    "memory": "1Ei",
    "ephemeral-storage": "1Ei",
    "pods": "1M",
}
"""Amounts that exceed any request, for a node whose allocatable resources are unknown."""
_RUNNING: Final = PodStatus(phase="Running")
UnknownFieldsByObject = dict[tuple[type[Object], str], frozenset[str]]
"""The paths of the fields that the text does not show, by each object's type and key."""


def allocatable_upper_bounds(node: Draft) -> dict[str, str]:
    """Return upper bounds for the allocatable resources of a node whose description lacks some.

    With upper bounds, no pod is rejected because of an amount that is unknown.
    """
    # "cpu 950m (47%)" allows at most 950m / 0.47, because kubectl rounds the percentage down.
    bounds = {
        resource: format_exact(resource, scheduler_amount(resource, requested) * 100 // percentage)
        for resource, (requested, percentage) in node.value.get(ALLOCATED, {}).items()
        if percentage
    }
    return {**_UNLIMITED, **bounds, **(node.get(unknown.ALLOCATABLE) or {})}


class NodeTables:
    """Makes each node as full as the table of its pods in `kubectl describe node` says."""

    def __init__(
        self, known_pods: Mapping[str, Pod], unknown_fields: UnknownFieldsByObject
    ) -> None:
        """`known_pods` has the pods that were read from other text or from files, by key."""
        waiting = [pod for pod in known_pods.values() if not pod.spec.node_name]
        self._known_pods = known_pods
        self._known_pods_by_node: dict[str, list[Pod]] = {}
        for pod in known_pods.values():
            self._known_pods_by_node.setdefault(pod.spec.node_name, []).append(pod)
        self._unknown_fields = unknown_fields
        # The table has no priorities. With the highest one of the waiting pods, no stand-in pod can
        # be preempted.
        self._priority = max((pod.priority for pod in waiting), default=0)
        self._wanted_resources = {name for pod in waiting for name in _pod_requests(pod)}

    def pods_on(self, node: Draft) -> Iterator[Pod]:
        """Yield stand-ins for the node's pods, and the known pods that its table adds requests to.

        The table has only CPU and memory. If a waiting pod wants another resource, such as GPUs,
        one more stand-in holds the rest of the node's total for it.
        """
        node_name = node.key.name
        remainder = self._totals_outside_table(node)
        rows = node.value.get(unknown.NODE_PODS, {}).get("rows", ())
        for namespace, pod_name, cpu, memory in rows:
            key = f"{namespace}/{pod_name}"
            requests = (("cpu", cpu), ("memory", memory))
            if (pod := self._known_pods.get(key)) is None:
                metadata = ObjectMeta(pod_name, namespace, unknown.UNKNOWN_UID_PREFIX + key)
                yield self._stand_in_pod(metadata, node_name, requests)
                continue
            remainder -= _pod_requests(pod)
            unknown_paths = self._unknown_fields.get((Pod, key), ())
            if unknown.CONTAINERS in unknown_paths:  # only the table shows the pod's requests
                spec = _stand_in_spec(self._priority, requests)
                yield pod.with_spec(
                    node_name=node_name, containers=spec.containers, priority=spec.priority
                )
            elif unknown_paths and pod.spec.resources is None:
                # The pod comes from a description, and has no pod-level resources. That shows
                # neither its overhead nor which init containers are sidecars, but the table counts
                # both. Add the difference as overhead.
                in_table = Counter({name: scheduler_amount(name, text) for name, text in requests})
                difference = in_table - _pod_requests(pod)
                overhead = {name: format_exact(name, amount) for name, amount in difference.items()}
                yield pod.with_spec(overhead=overhead)
        remaining_requests = tuple(
            (name, format_exact(name, amount))
            for name, amount in sorted(remainder.items())
            if amount > 0
        )
        if remaining_requests:
            metadata = ObjectMeta(
                f"pods-of-{node_name}", "unknown", unknown.UNKNOWN_UID_PREFIX + node_name
            )
            yield self._stand_in_pod(metadata, node_name, remaining_requests)

    def _totals_outside_table(self, node: Draft) -> Counter[str]:
        """Return the node's "Allocated resources" that matter and that its table of pods lacks."""
        has_table = unknown.NODE_PODS in node.value
        if has_table:
            resources = self._wanted_resources - {"cpu", "memory"}
        else:
            resources = self._wanted_resources | {"cpu", "memory"}
        allocated = node.value.get(ALLOCATED, {})
        totals = Counter[str]()
        for resource in resources & allocated.keys():
            requested, _percentage = allocated[resource]
            totals[resource] = scheduler_amount(resource, requested)
        if not has_table:
            # The totals include the known pods on the node, which must not count twice.
            known_pods = self._known_pods_by_node.get(node.key.name, ())
            totals -= sum(map(_pod_requests, known_pods), Counter[str]())
        return totals

    def _stand_in_pod(
        self, metadata: ObjectMeta, node: str, requests: tuple[tuple[str, str], ...]
    ) -> Pod:
        spec = replace(_stand_in_spec(self._priority, requests), node_name=node)
        return Pod(metadata=metadata, spec=spec, status=_RUNNING)


@lru_cache(maxsize=4096)
def _stand_in_spec(priority: int, requests: tuple[tuple[str, str], ...]) -> PodSpec:
    """Return the spec of a stand-in pod: one container with these (resource, quantity) requests."""
    resources = ResourceRequirements(
        {name: quantity for name, quantity in requests if quantity != "0"}
    )
    return PodSpec(containers=(Container(resources=resources),), priority=priority)


def _pod_requests(pod: Pod) -> Counter[str]:
    """Return what the pod requests, if none of its init containers is a sidecar."""
    total = sum(map(_container_requests, pod.spec.containers), Counter[str]())
    for container in pod.spec.init_containers:
        # `|` takes the maximum, because init containers run one at a time.
        total |= _container_requests(container)
    return total


def _container_requests(container: Container) -> Counter[str]:
    # A limit is the default for a missing request.
    stated = container.resources.limits | container.resources.requests
    return Counter({name: scheduler_amount(name, quantity) for name, quantity in stated.items()})
