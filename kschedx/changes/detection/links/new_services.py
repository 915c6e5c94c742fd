"""The link from a new Service to the pods that it selects, if each `targetPort` is a name.

Unlike a number, a name must be declared, so a Service whose names all miss gets no endpoints. If
only some miss, that is usually a port for a feature that is switched off, and no risk.
"""

from collections.abc import Collection, Iterator

from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.pod_ports import declared_port, declared_ports
from kschedx.changes.detection.links.target_ports import selected_pods, target_values
from kschedx.changes.detection.service_doubts import port_field
from kschedx.changes.verdicts.repairs import Repair
from kschedx.model.api.core import Service
from kschedx.model.cluster.wording.references import ObjectName


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether the change creates a Service that reaches its pods only by names."""
    return changed.old is None and isinstance(changed.new, Service) and _has_only_names(changed.new)


def _has_only_names(service: Service) -> bool:
    # The clients of a headless Service choose their own port.
    if not service.has_endpoints or service.is_headless:
        return False
    targets = [port.target_port for port in service.spec.ports]
    return bool(targets) and all(target and isinstance(target, str) for target in targets)


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each such Service that selects pods."""
    for namespace in namespaces:
        for service in filter(_has_only_names, cluster.objects(Service, namespace)):
            if selected := selected_pods(service, cluster):
                name = ObjectName.of(service)
                port = service.spec.ports[0]
                holds = any(_has_a_port_of(service, pods) for pods in selected)
                state = LinkState.HOLDS if holds else LinkState.BROKEN
                yield Link(name, LinkEnd(name, port_field(port), port.target_port), None, state)


def _has_a_port_of(service: Service, pods: PodSource) -> bool:
    # A running pod also shows the ports of the sidecars that a webhook adds.
    specs = [pods.spec, *(pod.spec for pod in pods.pods[:1])]
    ports = service.spec.ports
    return any(declared_port(spec, p.target_port, p.protocol) for spec in specs for p in ports)


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a new Service whose pods declare ports, but none with a name that it asks for."""
    name = new.source.object
    service = change.after.get(Service, name.namespace, name.name)
    if service is None or change.before.get(Service, name.namespace, name.name):
        return None
    if change.result.before.is_invented:  # other manifests may have its pods, which is a doubt
        return None
    pods = selected_pods(service, change.after)[0]
    port = service.spec.ports[0]
    declared = [
        each for each in declared_ports(pods.spec) if each.protocol == (port.protocol or "TCP")
    ]
    # An operator, or a webhook, may give its pods ports that are not seen here.
    if not declared or pods.item.metadata.controller is not None:
        return None
    meant = [each for each in declared if each.number == port.port or len(declared) == 1]
    targets = (each.name or each.number for each in meant)
    return BrokenLink(
        tuple(Repair(target_values(service, [port], target)) for target in targets),
        source=new.source,
        target=LinkEnd.of_port(pods.name, meant[0]) if meant else LinkEnd(pods.name),
        stayed_behind=new.source,
        clause=f"the new {name} may get no endpoints",
        cause=f"it sends to the port named {port.target_port}, which {pods.name} does not declare",
        is_certain=False,
    )
