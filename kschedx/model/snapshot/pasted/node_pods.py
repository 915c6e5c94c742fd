"""Gives each described node the room and the pods that its tables show."""

from collections import Counter
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Container, Pod, PodSpec, PodStatus, ResourceRequirements
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.pasted.described import Draft
from kschedx.model.snapshot.pasted.layouts import ALLOCATED

_PLENTY: Final = {"cpu": "1M", "memory": "1Ei", "ephemeral-storage": "1Ei", "pods": "1M"}
_RUNNING: Final = PodStatus(phase="Running")
Unknown = dict[tuple[type[Object], str], frozenset[str]]


def most_allocatable(node: Draft) -> dict[str, str]:
    """Return the most that a node may have, so that nothing is rejected for an unknown amount."""
    shares = node.value.get(ALLOCATED, {}).items()  # kubectl rounds a percentage down
    bounds = {
        resource: format_exact(resource, scheduler_amount(resource, used) * 100 // part)
        for resource, (used, part) in shares
        if part
    }
    return {**_PLENTY, **bounds, **(node.get(unknown.ALLOCATABLE) or {})}


class NodeTables:
    """Makes each node as full as the table of its pods in `kubectl describe node` says."""

    def __init__(self, known: Mapping[str, Pod], unknown_fields: Unknown) -> None:
        """`known` has the pods that were read from elsewhere."""
        waiting = [pod for pod in known.values() if not pod.spec.node_name]
        self._known = known
        self._by_node: dict[str, list[Pod]] = {}
        for pod in known.values():
            self._by_node.setdefault(pod.spec.node_name, []).append(pod)
        self._unknown = unknown_fields
        # No listed pod has a lower priority than a waiting one, so that no replay evicts it.
        self._priority = max((pod.priority for pod in waiting), default=0)
        self._asked = {name for pod in waiting for name in _requests(pod)}

    def pods_on(self, node: Draft) -> Iterator[Pod]:
        """Yield the pods that are new, or that the table adds something to.

        The table lacks other resources, such as GPUs. One more pod holds the rest of their totals.
        """
        name = node.key.name
        totals = node.value.get(ALLOCATED, {})
        listed = {"cpu", "memory"} if unknown.NODE_PODS in node.value else set()
        asked = (self._asked if listed else {*self._asked, "cpu", "memory"}) - listed
        left = Counter(
            {
                resource: scheduler_amount(resource, totals[resource][0])
                for resource in asked & totals.keys()
            }
        )
        if not listed:  # the totals include the pods that are known to run there
            left -= sum(map(_requests, self._by_node.get(name, ())), Counter[str]())
        for namespace, pod_name, cpu, memory in node.value.get(unknown.NODE_PODS, {}).get(
            "rows", ()
        ):
            key = f"{namespace}/{pod_name}"
            requests = (("cpu", cpu), ("memory", memory))
            if (pod := self._known.get(key)) is None:
                yield self._pod(ObjectMeta(pod_name, namespace, unknown.UID + key), name, requests)
                continue
            left -= _requests(pod)
            lacks = self._unknown.get((Pod, key), ())
            if unknown.CONTAINERS in lacks:
                spec = _spec(self._priority, requests)
                yield pod.with_spec(
                    node_name=name, containers=spec.containers, priority=spec.priority
                )
            elif lacks and pod.spec.resources is None:  # sidecars and overhead are not described
                more = Counter(
                    {r: scheduler_amount(r, shown) for r, shown in requests}
                ) - _requests(pod)
                yield pod.with_spec(overhead={r: format_exact(r, rest) for r, rest in more.items()})
        if rests := tuple(
            (resource, format_exact(resource, rest)) for resource, rest in sorted((+left).items())
        ):
            yield self._pod(
                ObjectMeta(f"pods-of-{name}", "unknown", unknown.UID + name), name, rests
            )

    def _pod(self, metadata: ObjectMeta, node: str, requests: tuple[tuple[str, str], ...]) -> Pod:
        spec = replace(_spec(self._priority, requests), node_name=node)
        return Pod(metadata=metadata, spec=spec, status=_RUNNING)


@lru_cache(maxsize=4096)
def _spec(priority: int, requests: tuple[tuple[str, str], ...]) -> PodSpec:
    resources = ResourceRequirements(
        {name: quantity for name, quantity in requests if quantity != "0"}
    )
    return PodSpec(containers=(Container(resources=resources),), priority=priority)


def _requests(pod: Pod) -> Counter[str]:
    """Return what the pod requests, if none of its init containers is a sidecar."""
    total = sum(map(_amounts, pod.spec.containers), Counter[str]())
    for container in pod.spec.init_containers:
        total |= _amounts(container)
    return total


def _amounts(container: Container) -> Counter[str]:
    stated = container.resources.limits | container.resources.requests
    return Counter({name: scheduler_amount(name, quantity) for name, quantity in stated.items()})
