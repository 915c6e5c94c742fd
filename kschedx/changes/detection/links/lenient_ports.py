"""Finds the Ingresses that a change leaves with a targetPort in place of their Service's port.

ingress-nginx accepts that, so it is no broken link. Other controllers need the port, so the answer
says that it assumes this.
"""

from collections.abc import Collection, Iterator

from kschedx.changes.deploy.link_ends import typed_link_end
from kschedx.changes.verdicts.assumption import Assumption
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.routes import Ingress
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.write import Refused, Write


def assumptions_on_ingresses(writes: Collection[Write], before: Snapshot) -> Iterator[Assumption]:
    """Yield an assumption for each Ingress that newly relies on a targetPort."""
    old: dict[ObjectName, Object | None] = {}
    new: dict[ObjectName, Object | None] = {}
    for write in writes:
        name = write.name
        if name.kind == Service.kind_name and not isinstance(write, Refused):
            new[name] = write.after.typed_object
        elif name.kind == Ingress.kind_name and not isinstance(write, Refused):
            old.setdefault(name, typed_link_end(name, write.before.document))
            new[name] = typed_link_end(name, write.after.document)
    stored: dict[ObjectName, Object | None] = {
        ObjectName.of(item): item
        for namespace in sorted({name.namespace for name in new})
        for kind in (Service, Ingress)
        for item in before.in_namespace(kind, namespace).values()
    }
    relied_before = set(_target_ports_in_use(old | stored))
    for use in dict.fromkeys(_target_ports_in_use(stored | new)):
        if use not in relied_before:
            ingress, service, port = use
            reliance = (
                f"the controller of {ingress} accepts {port}, which is only a targetPort of "
                f"{service}, as ingress-nginx does"
            )
            yield Assumption(ingress, reliance=reliance)


def _target_ports_in_use(
    objects: dict[ObjectName, Object | None],
) -> Iterator[tuple[ObjectName, ObjectName, int | str]]:
    """Yield each Ingress with a Service, and a value that is only a targetPort of that Service."""
    ingresses = (item for item in objects.values() if isinstance(item, Ingress))
    for ingress in sorted(ingresses, key=key_of):
        for named in filter(None, (backend.service for _, backend in ingress.backends())):
            name = ObjectName(Service.kind_name, ingress.namespace, named.name)
            service = objects.get(name)
            wanted = named.port.name or named.port.number
            if wanted and isinstance(service, Service) and service.spec.type != "ExternalName":
                ports = service.spec.ports
                is_port = any(wanted in (port.port, port.name) for port in ports)
                if not is_port and any(port.target_port == wanted for port in ports):
                    yield ObjectName.of(ingress), name, wanted
