"""The links from a Service's numeric `targetPort` to the port of a container.

A container can listen on a port that it does not declare, so a number that matches no declared port
proves nothing. It counts only if the target did match before the change.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from kschedx.base.record import Record
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.mentions import is_mentioned, unread_settings_doubt
from kschedx.changes.detection.links.pod_ports import (
    DeclaredPort,
    declared_port,
    declared_ports,
    moved_port,
)
from kschedx.changes.detection.links.service_ports import same_port_in, target_of
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.changes.verdicts.risk import Doubt, Verdict
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where


class _Key(NamedTuple):
    """A number to which a Service sends, and pods that the Service selects."""

    service: ObjectName
    number: int
    protocol: str
    pods: tuple[ObjectName, int]


def moves_target(changed: ChangedObject) -> bool:
    """Return whether a Service that exists already gets another selector or a new targetPort."""
    old = changed.old
    new = changed.new
    if not (isinstance(old, Service) and isinstance(new, Service)):
        return False
    new_targets = set(map(target_of, new.spec.ports)) - set(map(target_of, old.spec.ports))
    return bool(new_targets) or old.spec.selector != new.spec.selector


def changes_protocol(changed: ChangedObject) -> bool:
    """Return whether a port of a Service gets another protocol."""
    old = changed.old
    new = changed.new
    if not (isinstance(old, Service) and isinstance(new, Service)):
        return False
    return any(_with_lost_protocol(port, old, new) for port in new.spec.ports)


def _with_lost_protocol(port: ServicePort, old: Service, new: Service) -> ServicePort | None:
    """Return the old port with the same number, if the new Service lacks its protocol."""
    kept = {each.protocol or "TCP" for each in new.spec.ports if each.port == port.port}
    earlier = [each for each in old.spec.ports if each.port == port.port]
    return earlier[0] if len(earlier) == 1 and (earlier[0].protocol or "TCP") not in kept else None


def loses_container_port(changed: ChangedObject) -> bool:
    """Return whether a workload no longer declares a port, or is deleted with one."""
    old = (port for template in changed.old_templates for port in declared_ports(template.spec))
    new = (port for template in changed.new_templates for port in declared_ports(template.spec))
    return bool({port.number for port in old} - {port.number for port in new})


def moves_either_end(changed: ChangedObject) -> bool:
    """Return whether a Service or a workload moves its end of a link."""
    return moves_target(changed) or loses_container_port(changed)


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each numeric targetPort and each workload that its Service selects."""
    for namespace in namespaces:
        for service in cluster.objects(Service, namespace):
            if not service.has_endpoints:
                continue
            for pods in selected_pods(service, cluster):
                for port in service.spec.ports:
                    if isinstance(number := target_of(port), int):
                        yield _link(service, port, number, pods)


def selected_pods(service: Service, cluster: LinkedCluster) -> list[PodSource]:
    """Return the pods that a Service selects, unless their workload is switched off."""
    selected = cluster.selected_by(service.namespace, service.spec.selector)
    return [pods for pods in selected if not pods.is_switched_off]


def _link(service: Service, port: ServicePort, number: int, pods: PodSource) -> Link:
    name = ObjectName.of(service)
    in_port = "spec", "ports", Where(("port",), str(port.port))
    field = SuspectField((*in_port, "targetPort"))
    declared = declared_port(pods.spec, number, port.protocol)
    return Link(
        _Key(name, number, port.protocol or "TCP", pods.key),
        LinkEnd(name, field, number, default_from=SuspectField((*in_port, "port"))),
        LinkEnd.of_port(pods.name, declared) if declared else LinkEnd(pods.name),
        LinkState.HOLDS if declared else LinkState.BROKEN,
    )


class _Ends(Record):
    """Both ends of a link before and after a change."""

    key: _Key
    service: Service
    ports: Sequence[ServicePort]
    """The ports of the Service that send to the link's number."""
    old_port: DeclaredPort
    """The container's port to which they led before the change."""
    old_pods: PodSource
    pods: PodSource

    @property
    def is_headless(self) -> bool:
        """Whether clients connect to the pods themselves, mostly with a port of their own."""
        return self.service.is_headless

    @property
    def moved_port(self) -> DeclaredPort | None:
        """The port that takes the place of `old_port`; None if that has not moved."""
        old = self.old_port
        return moved_port(self.old_pods.spec, self.pods.spec, old.number, old.protocol)


def _ends_of(link: Link, change: LinkedChange) -> _Ends | None:
    """Return the ends of a link; None unless its Service led to a declared port before."""
    key = link.key
    assert isinstance(key, _Key)
    old = change.before.get(Service, key.service.namespace, key.service.name)
    new = change.after.get(Service, key.service.namespace, key.service.name)
    pods = change.after.pod_source(key.pods)
    if not (old and new and pods and old.has_endpoints):
        return None
    old_pods = _predecessor(
        pods, selected_pods(old, change.before), selected_pods(new, change.after)
    )
    ports = [
        port
        for port in new.spec.ports
        if (target_of(port), port.protocol or "TCP") == (key.number, key.protocol)
    ]
    earlier = same_port_in(old, ports[0], new)
    old_port = (
        earlier and old_pods and declared_port(old_pods.spec, target_of(earlier), key.protocol)
    )
    return _Ends(key, new, ports, old_port, old_pods, pods) if old_port and old_pods else None


def _predecessor(
    pods: PodSource, before: Sequence[PodSource], after: Sequence[PodSource]
) -> PodSource | None:
    """Return the pods that a Service selected in the place of `pods`; None if there were none."""
    if len(before) == len(after) == 1:
        return before[0]  # this may be another workload, as after a renaming
    return next((old for old in before if old.key == pods.key), None)


def target_values(
    service: Service, ports: Sequence[ServicePort], target: int | str
) -> tuple[FieldValue, ...]:
    """Return the values that give these ports of a Service another targetPort."""
    values = []
    for port in ports:
        # A number can be listed twice, for TCP and for UDP. Such ports have names.
        is_number_shared = sum(other.port == port.port for other in service.spec.ports) > 1
        path = "spec", "ports", f"[{port.name if is_number_shared else port.port}]", "targetPort"
        values.append(FieldValue(ObjectName.of(service), path, target))
    return tuple(values)


def _by_name(ends: _Ends, port: DeclaredPort) -> tuple[Repair, ...]:
    """Return the repair that names the port, if the old pods know it by that name too."""
    if not port.name or port.name != ends.old_port.name:
        return ()
    return (Repair(target_values(ends.service, ends.ports, port.name), "the name of that port"),)


def _by_number(ends: _Ends, port: DeclaredPort) -> Repair:
    return Repair(target_values(ends.service, ends.ports, port.number))


def _describe_pods(ends: _Ends, change: LinkedChange) -> str:
    """Return the words for the pods of a link, which name their workload if there are others."""
    has_one_workload = len(selected_pods(ends.service, change.after)) == 1
    is_same = has_one_workload and ends.pods.name == ends.old_pods.name
    return "its pods" if is_same else f"the pods of {ends.pods.name}"


def explain_moved_port(
    old: Link | None, new: Link, change: LinkedChange
) -> BrokenLink | Doubt | None:
    """Explain a declared port that moves, while nothing but the target keeps the old number."""
    ends = _ends_of(new, change)
    if ends is None or ends.old_port.number != ends.key.number or not (moved := ends.moved_port):
        return None
    number = ends.key.number
    clause = f"{ends.key.service} may stop reaching {_describe_pods(ends, change)}"
    is_still_used = is_mentioned(number, ends.pods, change.after)
    if is_still_used is None:
        return unread_settings_doubt(ends.pods.name, clause, ends.pods.name)
    if is_still_used:
        return None
    verb = "publishes" if ends.is_headless else "sends to"
    return BrokenLink(
        (*_by_name(ends, moved), _by_number(ends, moved)),
        source=new.source,
        target=LinkEnd.of_port(ends.pods.name, moved),
        stayed_behind=new.source,
        clause=clause,
        cause=f"the change moves their port from {number} to {moved.number}, "
        f"but the Service still {verb} {number}",
        is_certain=False,
        verdict=Verdict.CAUTION if ends.is_headless else None,
    )


def explain_moved_target(
    old: Link | None, new: Link, change: LinkedChange
) -> BrokenLink | Doubt | None:
    """Explain a target that moves to a port which nothing in the pod mentions."""
    ends = _ends_of(new, change)
    if ends is None or ends.is_headless or ends.old_port.number == ends.key.number:
        return None
    number = ends.key.number
    was = ends.old_port
    meant = ends.moved_port or declared_port(ends.pods.spec, was.number, was.protocol)
    is_operated = ends.pods.item.metadata.controller is not None
    # An operator whose resource changes too may give its pods the new port.
    if meant is None or (is_operated and change.may_make_services_in(ends.service.namespace)):
        return None
    clause = f"{ends.key.service} may stop reaching {_describe_pods(ends, change)}"
    is_used = is_mentioned(number, ends.pods, change.after)
    if is_used is None:
        return unread_settings_doubt(ends.key.service, clause, ends.pods.name)
    if is_used:
        return None
    return BrokenLink(
        (*_by_name(ends, meant), _by_number(ends, meant)),
        source=new.source,
        target=LinkEnd.of_port(ends.pods.name, meant),
        stayed_behind=new.source,
        clause=clause,
        cause=f"the change makes it send to port {number}, "
        f"but {ends.pods.name} declares port {meant.number}, and not {number}",
        is_certain=False,
    )


def explain_protocol(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a port that leaves the protocol with which the pods still declare its target."""
    key = new.key
    assert isinstance(key, _Key)
    earlier = change.before.get(Service, key.service.namespace, key.service.name)
    service = change.after.get(Service, key.service.namespace, key.service.name)
    pods = change.after.pod_source(key.pods)
    if not (earlier and service and pods) or service.is_headless:
        return None
    for port in service.spec.ports:
        was = target_of(port) == key.number and _with_lost_protocol(port, earlier, service)
        if was and (declared := declared_port(pods.spec, key.number, was.protocol)):
            field = SuspectField(("spec", "ports", Where(("port",), str(port.port)), "protocol"))
            source = LinkEnd(key.service, field, key.protocol, new.source.default_from)
            path = "spec", "ports", f"[{port.port}]", "protocol"
            return BrokenLink(
                (Repair((FieldValue(key.service, path, declared.protocol),)),),
                source=source,
                target=LinkEnd.of_port(pods.name, declared),
                stayed_behind=source,
                clause=f"{key.service} may stop reaching the pods of {pods.name}",
                cause=f"the change makes its port {port.port} {key.protocol}, "
                f"but they declare port {key.number} for {declared.protocol}",
                is_certain=False,
            )
    return None


def explain_old_pods(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a target that moves together with the declared port, away from the old pods."""
    ends = _ends_of(new, change)
    moved = ends.moved_port if ends else None
    if ends is None or ends.is_headless or moved is None or moved.number != ends.key.number:
        return None
    workload = ends.pods.item
    if not isinstance(workload, Workload) or workload.recreates or workload.runs_to_completion:
        return None
    is_serving = any(pod.ready for pod in ends.old_pods.pods)
    # Old pods that mention the new number listen on it already, so the change only corrects a note.
    if not is_serving or is_mentioned(moved.number, ends.old_pods, change.before):
        return None
    service = ends.key.service
    was = ends.old_port.number
    if _names_port_meanwhile(ends, change):
        return None
    if change.is_written_later(service, than=ends.pods.name):
        which = "new"
        cause = f"they have port {moved.number}, but it sends to {was} until a later command"
    else:
        which = "old"
        cause = f"it sends to port {moved.number} at once, but they have port {was}"
    in_two_steps = (
        f"first give port {was} a name in {ends.pods.name} and roll that out, "
        f"then set targetPort to that name in {service}, and move the port last"
    )
    return BrokenLink(
        _by_name(ends, moved) or (Repair(action=in_two_steps),),
        source=new.source,
        target=LinkEnd.of_port(ends.pods.name, moved),
        stayed_behind=new.source,
        clause=f"{service} may not reach the {which} pods of {ends.pods.name} during the rollout",
        cause=cause,
        is_certain=False,
    )


def _names_port_meanwhile(ends: _Ends, change: LinkedChange) -> bool:
    """Return whether an earlier step of a script makes the Service send to the port's name."""
    writes = (write for write in change.result.writes if write.name == ends.key.service)
    versions = (write.after.typed_object for write in writes)
    return any(
        target_of(port) == ends.old_port.name
        for service in versions
        if isinstance(service, Service)
        for port in service.spec.ports
    )
