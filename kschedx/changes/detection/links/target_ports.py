"""The links from a Service's numeric `targetPort` to the port of a container.

A container can listen on a port that it does not declare, so a number that matches no declared port
proves nothing. It counts only if it did match before the change.
"""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.pod_ports import (
    DeclaredPort,
    declared_port,
    declared_ports,
    moved_port,
)
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where


class _Key(NamedTuple):
    """One port of a Service, and pods that the Service selects."""

    service: ObjectName
    port_name: str
    """The name of the port, which only a Service with a single port may leave empty."""
    pods: tuple[ObjectName, int]


def changes_service(changed: ChangedObject) -> bool:
    """Return whether a Service is created, deleted or gets another spec."""
    return changed.changes_spec_of(Service)


def changes_container_ports(changed: ChangedObject) -> bool:
    """Return whether a workload that exists already gets other container ports."""
    old = [declared_ports(template.spec) for template in changed.old_templates]
    new = [declared_ports(template.spec) for template in changed.new_templates]
    return bool(old and new) and old != new


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each numeric targetPort and each workload that its Service selects."""
    for namespace in namespaces:
        for service in cluster.objects(Service, namespace):
            if not service.spec.selector or service.spec.type == "ExternalName":
                continue
            for pods in cluster.selected_by(namespace, service.spec.selector):
                for port in service.spec.ports:
                    if isinstance(_target_of(port), int) and not pods.is_switched_off:
                        yield _link(service, port, pods)


def _target_of(port: ServicePort) -> int | str:
    return port.target_port or port.port


def _link(service: Service, port: ServicePort, pods: PodSource) -> Link:
    name = ObjectName.of(service)
    key = "targetPort" if port.target_port else "port"
    field = SuspectField(("spec", "ports", Where(("port",), str(port.port)), key))
    declared = declared_port(pods.spec, _target_of(port), port.protocol)
    return Link(
        _Key(name, port.name, pods.key),
        LinkEnd(name, field, _target_of(port)),
        declared.as_end(pods.name) if declared else LinkEnd(pods.name),
        LinkState.HOLDS if declared else LinkState.BROKEN,
    )


def _port_in(cluster: LinkedCluster, key: _Key) -> ServicePort:
    service = cluster.get(Service, key.service.namespace, key.service.name)
    assert service is not None
    return next(port for port in service.spec.ports if port.name == key.port_name)


def _repairs(service: ObjectName, port: ServicePort, declared: DeclaredPort) -> tuple[Repair, ...]:
    path = "spec", "ports", f"[{port.port}]", "targetPort"
    by_number = Repair((FieldValue(service, path, declared.number),))
    if not declared.name:
        return (by_number,)
    return Repair((FieldValue(service, path, declared.name),), "the name of that port"), by_number


def explain_moved_port(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a declared port that moves while the target stays."""
    key = new.key
    assert isinstance(key, _Key)
    before = change.before.pod_source(key.pods)
    after = change.after.pod_source(key.pods)
    if not (old and before and after) or old.source.value != new.source.value:
        return None
    port = _port_in(change.after, key)
    number = int(_target_of(port))
    moved = moved_port(before.spec, after.spec, number, port.protocol)
    if moved is None:
        return None
    return BrokenLink(
        _repairs(key.service, port, moved),
        source=new.source,
        target=moved.as_end(after.name),
        stayed_behind=new.source,
        clause=f"{key.service} may stop reaching its pods",
        cause=f"the change moves their port from {number} to {moved.number}, "
        f"but the Service still sends to {number}",
        is_certain=False,
    )


def explain_moved_target(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a target that moves to a port which nothing in the pod mentions."""
    key = new.key
    assert isinstance(key, _Key)
    after = change.after.pod_source(key.pods)
    if not (old and after) or old.source.value == new.source.value:
        return None
    port = _port_in(change.after, key)
    declared = declared_port(after.spec, old.source.value, port.protocol)
    if declared is None:
        return None
    return BrokenLink(
        _repairs(key.service, port, declared),
        source=new.source,
        target=declared.as_end(after.name),
        stayed_behind=new.source,
        clause=f"{key.service} may stop reaching the pods of {after.name}",
        cause=f"the change moves its targetPort from {old.source.value} to {new.source.value}, "
        f"but the pods still have port {declared.number}",
        is_certain=False,
    )


def explain_old_pods(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a target that moves together with the declared port, away from the old pods."""
    key = new.key
    assert isinstance(key, _Key)
    before = change.before.pod_source(key.pods)
    after = change.after.pod_source(key.pods)
    if not (old and before and after and isinstance(old.source.value, int)):
        return None
    port = _port_in(change.after, key)
    moved = moved_port(before.spec, after.spec, old.source.value, port.protocol)
    if moved is None or moved.number != new.source.value:
        return None
    return BrokenLink(
        _repairs(key.service, port, moved),
        source=new.source,
        target=moved.as_end(after.name),
        stayed_behind=new.source,
        clause=f"{key.service} may not reach the old pods of {after.name} during the rollout",
        cause=f"it sends to port {moved.number} at once, "
        f"but they have port {old.source.value} until they are replaced",
        is_certain=False,
    )
