"""The ports of a Service before and after a change, and whether they lead to the old pods.

A Service changes at once, and its pods only one by one. So if a rollout stops, the old pods may be
Ready and still get no request.
"""

from collections.abc import Mapping, Sequence

from kschedx.base.caching import cached_for_last
from kschedx.changes.detection.links.pod_ports import declared_port
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.webhooks import selects
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def target_of(port: ServicePort) -> int | str:
    """Return the targetPort, which defaults to the port itself."""
    return port.target_port or port.port


def same_port_in(other: Service, port: ServicePort, service: Service) -> ServicePort | None:
    """Return what a port of `service` is in its `other` version; None if that lacks the port."""
    protocol = port.protocol or "TCP"
    ports = [each for each in other.spec.ports if (each.protocol or "TCP") == protocol]
    same = [each for each in ports if each.name == port.name]
    same += (each for each in ports if each.port == port.port)
    if same:
        return same[0]
    # Name and number both differ, so only a port that has no counterpart itself can be meant.
    names = {each.name for each in service.spec.ports}
    numbers = {each.port for each in service.spec.ports}
    unmatched = [each for each in ports if each.name not in names and each.port not in numbers]
    if len(unmatched) == 1 and len(other.spec.ports) == len(service.spec.ports):
        return unmatched[0]
    return next((each for each in unmatched if target_of(each) == target_of(port)), None)


_BySelector = dict[tuple[str, ...], dict[tuple[str | None, ...], list[Service]]]
"""Services by the keys of their selector, and then by its values."""


@cached_for_last
def _index(services: Mapping[str, Service]) -> dict[str, _BySelector]:
    """Index Services by namespace and selector, so that hundreds of workloads stay linear."""
    by_namespace: dict[str, _BySelector] = {}
    for service in services.values():
        if service.has_endpoints:
            keys, values = zip(*sorted(service.spec.selector.items()), strict=True)
            by_values = by_namespace.setdefault(service.namespace, {}).setdefault(keys, {})
            by_values.setdefault(values, []).append(service)
    return by_namespace


def services_selecting(
    labels: Mapping[str, str], namespace: str, cluster: Snapshot
) -> list[Service]:
    """Return the Services of a namespace that select pods with these labels, sorted by name."""
    services: list[Service] = []
    for keys, by_values in _index(cluster.all(Service)).get(namespace, {}).items():
        services += by_values.get(tuple(map(labels.get, keys)), ())
    return sorted(services, key=key_of)


def describe_lost_traffic(
    old_pods: Sequence[Pod], before: Snapshot, after: Mapping[str, Service]
) -> str:
    """Return a clause on a Service that moves away from a workload's pods; empty if none does.

    `after` has all Services after the change, by key.
    """
    pod = next((pod for pod in old_pods if pod.ready), None)
    if pod is None:
        return ""
    for old in services_selecting(pod.labels, pod.namespace, before):
        new = after.get(key_of(old))
        clause = f"{ObjectName.of(old)} no longer reaches the old pods"
        if new is None or not (new.has_endpoints and selects(new, pod)):
            return clause
        if lost_port := _lost_port(old, new, pod):
            return f"{clause} on port {lost_port}"
    return ""


def _lost_port(old: Service, new: Service, pod: Pod) -> int:
    """Return a port of the pod from which the Service moves to one that the pod lacks; else 0."""
    for port in old.spec.ports:
        successor = same_port_in(new, port, old)
        number = _number_in(pod, port)
        if successor is None or not number or _number_in(pod, successor) == number:
            continue
        if declared_port(pod.spec, target_of(successor), port.protocol) is None:
            return number
    return 0


def _number_in(pod: Pod, port: ServicePort) -> int:
    """Return the pod's port to which a Service's port leads; 0 if the pod lacks that name."""
    target = target_of(port)
    if isinstance(target, int):
        return target
    declared = declared_port(pod.spec, target, port.protocol)
    return declared.number if declared else 0
