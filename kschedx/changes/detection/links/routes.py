"""The links from a route to a Service, and to a port of that Service.

A route is an Ingress, or an HTTPRoute or GRPCRoute of the Gateway API. The API server accepts one
whose backend does not exist, and its requests then get an error.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.nested_values import Address
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.ingress_classes import class_name_of, class_of
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.service_ports import same_port_in, target_of
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.meta import Object
from kschedx.model.api.routes import GatewayRoute, GRPCRoute, HTTPRoute, Ingress
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where

_USE_ANNOTATION: Final = "use-annotation"
"""The port name with which AWS's load balancer controller takes the backend from an annotation."""


class _Backend(NamedTuple):
    """One place at which a route names a Service and its port."""

    service: ObjectName
    port: int | str
    name_path: Address
    port_path: Address


def _backends(route: Object | None) -> Iterator[_Backend]:
    """Yield the Services to which a route sends requests."""
    if isinstance(route, Ingress):
        for path, backend in route.backends():
            if (named := backend.service) and named.port.name != _USE_ANNOTATION:
                service = ObjectName(Service.kind_name, route.namespace, named.name)
                port_path = *path, "service", "port", "name" if named.port.name else "number"
                port = named.port.name or named.port.number
                yield _Backend(service, port, (*path, "service", "name"), port_path)
    elif isinstance(route, GatewayRoute):
        for path, ref in route.backends():
            if ref.is_service and ref.weight:
                service = ObjectName(Service.kind_name, ref.namespace or route.namespace, ref.name)
                yield _Backend(service, ref.port, (*path, "name"), (*path, "port"))


def _port_for(route: Object, wanted: int | str, service: Service) -> ServicePort | None:
    """Return the port of a Service that a route means; None if the Service lacks it.

    For an Ingress, a targetPort counts too. `explain_target_port` asks whether its controller
    accepts that.
    """
    ports = service.spec.ports
    matching = [port for port in ports if wanted in (port.port, port.name)]
    if isinstance(route, Ingress):
        matching += (port for port in ports if port.target_port == wanted)
    return matching[0] if matching else None


def _is_only_target_port(wanted: int | str, service: Service) -> bool:
    ports = service.spec.ports
    is_port = any(wanted in (port.port, port.name) for port in ports)
    return not is_port and any(port.target_port == wanted for port in ports)


def _end_at(route: Object, path: Address, value: int | str) -> LinkEnd:
    return LinkEnd(ObjectName.of(route), SuspectField(path), value)


def _value_at(route: Object, path: Address, value: object) -> FieldValue:
    segments = tuple(f"[{part}]" if isinstance(part, int) else part for part in path)
    return FieldValue(ObjectName.of(route), segments, value)


class _Key(NamedTuple):
    route: ObjectName
    service: ObjectName
    port: int | str = 0


class _ClassKey(NamedTuple):
    """A link to a targetPort. It is another link if the Ingress moves to another class."""

    link: _Key
    ingress_class: str


class Routes(NamedTuple):
    """The links of some kinds of routes. Its methods are the parts of two rows of the table."""

    kinds: tuple[type[Object], ...]

    def may_lose_port(self, changed: ChangedObject) -> bool:
        """Return whether a route gets a new backend, or a Service loses a number or a name."""
        old = changed.old
        new = changed.new
        if isinstance(old, Service) and isinstance(new, Service):
            # A number that stays only as a targetPort counts too, for `explain_target_port`.
            lost = {port.port for port in old.spec.ports} - {port.port for port in new.spec.ports}
            return old.spec.type == "ExternalName" or bool(
                lost or self._known_as(old) - self._known_as(new)
            )
        # In an assumed cluster, a new Service may replace one of a chart that was not rendered.
        if isinstance(new, Service) and changed.cluster.is_invented:
            return True
        return self.has_new_backend(changed)

    def may_rely_on_target_port(self, changed: ChangedObject) -> bool:
        """Return whether a port may be lost, or an Ingress gets another class."""
        old, new = changed.old, changed.new
        if isinstance(old, Ingress) and isinstance(new, Ingress):
            return class_name_of(old) != class_name_of(new) or self.has_new_backend(changed)
        if isinstance(old, Service) and isinstance(new, Service):
            names = (port.name for port in old.spec.ports if port.name)
            if any(_is_only_target_port(name, new) for name in names):
                return True
        return self.may_lose_port(changed)

    def may_lose_service(self, changed: ChangedObject) -> bool:
        """Return whether a route gets a new backend, or a Service is deleted."""
        is_deleted_service = isinstance(changed.old, Service) and changed.new is None
        return is_deleted_service or self.has_new_backend(changed)

    def _known_as(self, service: Service) -> set[int | str]:
        """Return the values by which such a route can name a port of a Service."""
        ports = service.spec.ports
        values: set[int | str] = {port.port for port in ports}
        if Ingress in self.kinds:
            values.update(port.name for port in ports if port.name)
            values.update(port.target_port for port in ports if port.target_port)
        return values

    def has_new_backend(self, changed: ChangedObject) -> bool:
        if not isinstance(changed.new, self.kinds):
            return False
        old = {(backend.service, backend.port) for backend in _backends(changed.old)}
        return any((backend.service, backend.port) not in old for backend in _backends(changed.new))

    def senders(
        self, cluster: LinkedCluster, namespaces: Collection[str]
    ) -> Iterator[tuple[ObjectName, ObjectName]]:
        """Yield the Services of these namespaces that a route names, each with that route."""
        for route, backend, _ in self._backends_in(cluster, namespaces):
            yield backend.service, ObjectName.of(route)

    def _backends_in(
        self, cluster: LinkedCluster, namespaces: Collection[str]
    ) -> Iterator[tuple[Object, _Backend, Service | None]]:
        """Yield the backends with an end in these namespaces, each with its route and Service."""
        wanted = set(namespaces)
        for kind in self.kinds:
            for route in cluster.all(kind):
                # Of equal links the last is kept, and the first is the one to point at.
                for backend in reversed(list(_backends(route))):
                    name = backend.service
                    if route.namespace in wanted or name.namespace in wanted:
                        yield route, backend, cluster.get(Service, name.namespace, name.name)

    def find_port_links(
        self, cluster: LinkedCluster, namespaces: Collection[str]
    ) -> Iterator[Link]:
        """Yield a link for each port of a Service that a route names."""
        for route, backend, service in self._backends_in(cluster, namespaces):
            if not (service and backend.port and _has_known_ports(service)):
                state = LinkState.UNKNOWN
            elif _port_for(route, backend.port, service):
                state = LinkState.HOLDS
            else:
                state = LinkState.BROKEN
            yield Link(
                _Key(ObjectName.of(route), backend.service, backend.port),
                _end_at(route, backend.port_path, backend.port),
                LinkEnd(backend.service, SuspectField(("spec", "ports"))),
                state,
            )

    def find_target_port_links(
        self, cluster: LinkedCluster, namespaces: Collection[str]
    ) -> Iterator[Link]:
        """Yield a link for each port that an Ingress finds. It is broken if it is a targetPort."""
        for route, backend, service in self._backends_in(cluster, namespaces):
            if not (isinstance(route, Ingress) and service and _has_known_ports(service)):
                continue
            if backend.port and _port_for(route, backend.port, service):
                key = _Key(ObjectName.of(route), backend.service, backend.port)
                is_broken = _is_only_target_port(backend.port, service)
                yield Link(
                    _ClassKey(key, class_name_of(route)),
                    _end_at(route, backend.port_path, backend.port),
                    LinkEnd(backend.service, SuspectField(("spec", "ports"))),
                    LinkState.BROKEN if is_broken else LinkState.HOLDS,
                )

    def explain_target_port(
        self, old: Link | None, new: Link, change: LinkedChange
    ) -> BrokenLink | Doubt | None:
        """Explain an Ingress that names a targetPort, unless its controller accepts that."""
        assert isinstance(new.key, _ClassKey)
        key = new.key.link
        route = self._route_in(change.after, key.route)
        service = change.after.get(Service, key.service.namespace, key.service.name)
        assert isinstance(route, Ingress)
        assert service is not None
        if _is_left_alone(service, change):
            return None
        class_name, controller = class_of(route, change)
        if controller and controller.accepts_target_port:
            return None
        meant = _port_for(route, key.port, service)
        assert meant is not None
        fact = f"it asks for {key.port}, which is only the targetPort of port {meant.port}"
        if controller is None:
            whose = f"the controller of class {class_name}" if class_name else "its controller"
            origin = RiskOrigin(
                key.route if key.route in change.written or not change.written else key.service,
                f"{key.route} may not reach {key.service}",
                f"{fact}, and it is not known whether {whose} accepts that",
                about=f"targetPort {key.port} of {key.service} in {key.route}",
            )
            return Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
        backends = [each for each in _backends(route) if (each.service, each.port) == key[1:]]
        return BrokenLink(
            (_port_repair(route, backends, meant),),
            source=new.source,
            target=_end_of_port(key.service, meant),
            stayed_behind=new.source,
            clause=f"{key.route} would {'stop reaching' if old else 'not reach'} {key.service}",
            cause=f"{fact}, and {controller.name} does not accept that",
        )

    def find_service_links(
        self, cluster: LinkedCluster, namespaces: Collection[str]
    ) -> Iterator[Link]:
        """Yield a link for each Service that a route names.

        In `check --no-cluster`, a link is broken if the manifests lack the Service.
        """
        for route, backend, service in self._backends_in(cluster, namespaces):
            name = backend.service
            if service:
                state = LinkState.HOLDS
            elif cluster.has_all(Service, name.namespace) or cluster.running.is_invented:
                state = LinkState.BROKEN
            else:
                state = LinkState.UNKNOWN
            source = _end_at(route, backend.name_path, name.name)
            yield Link(_Key(ObjectName.of(route), name), source, LinkEnd(name), state)

    def _route_in(self, cluster: LinkedCluster, name: ObjectName) -> Object | None:
        kind = next(kind for kind in self.kinds if kind.kind_name == name.kind)
        return cluster.get(kind, name.namespace, name.name)

    def explain_port(self, old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
        """Explain a route that names a port which its Service lacks."""
        key = new.key
        assert isinstance(key, _Key)
        name = key.service
        route = self._route_in(change.after, key.route)
        service = change.after.get(Service, name.namespace, name.name)
        assert route is not None
        assert service is not None
        if _is_left_alone(service, change):
            return None

        earlier = change.before.get(Service, name.namespace, name.name)
        if old and earlier and _has_failed_on_target_port(route, key.port, earlier, change):
            return None
        was = earlier and _port_for(route, key.port, earlier)
        ports = service.spec.ports
        shown = without_api_group(key.route)
        if old and earlier and was:
            meant = same_port_in(service, was, earlier)
            clause = f"{shown} would stop reaching {name}"
            lost = _describe_lost_port(key.port, was, meant)
            cause = f"the change {lost}, but the {shown.kind} still asks for {key.port}"
        else:
            meant = ports[0] if len(ports) == 1 else self._port_before(key, service, change)
            listed = join_few_names(list(dict.fromkeys(map(_describe_port, ports))))
            noun = inflect(len(ports), "port", "ports")
            clause = f"{shown} would not reach {name}"
            cause = f"it asks for port {key.port}, but the Service has only {noun} {listed}"
        backends = [
            each for each in _backends(route) if (each.service, each.port) == (name, key.port)
        ]
        repairs = [_port_repair(route, backends, meant)] if meant else []
        if was and meant and meant.name and meant.name == was.name:
            repairs += _repair_by_name(route, backends, meant)
        return BrokenLink(
            tuple(repairs),
            source=new.source,
            target=_end_of_port(name, meant) if meant else new.target,
            stayed_behind=new.source,
            clause=clause,
            cause=cause,
        )

    def _port_before(self, key: _Key, service: Service, change: LinkedChange) -> ServicePort | None:
        """Return the only port of the Service that the route named before the change, or None."""
        route = self._route_in(change.before, key.route)
        named = (backend.port for backend in _backends(route) if backend.service == key.service)
        ports = {_port_for(route, port, service) for port in named if route}
        return ports.pop() if len(ports) == 1 else None

    def explain_service(
        self, old: Link | None, new: Link, change: LinkedChange
    ) -> BrokenLink | None:
        """Explain a route that names a Service which is gone, or which never existed."""
        key = new.key
        assert isinstance(key, _Key)
        name = key.service
        route = self._route_in(change.after, key.route)
        assert route is not None
        if change.may_make_services_in(name.namespace):
            return None
        deleted = change.before.get(Service, name.namespace, name.name)
        replaced = self._replaced_services(key, route, change)
        if not (deleted or replaced or change.after.has_all(Service, name.namespace)):
            return None
        services = change.after.objects(Service, name.namespace)
        shown = without_api_group(key.route)
        clause = f"{shown} would send to {name}, which does not exist"
        elsewhere = next((other for other in replaced if other.name == name.name), None)
        if deleted:
            # A controller makes its own Service again.
            if deleted.metadata.controller or _is_switched_off(deleted, change.before):
                return None
            clause = f"{shown} would stop reaching {name}"
            cause = f"the change deletes the Service, but the {shown.kind} still names it"
            field = "name"
            meant = _successor_of(deleted, services, change)
        elif elsewhere:
            cause = f"the Service of that name is in namespace {elsewhere.namespace}"
            field = "namespace"
            meant = elsewhere.namespace
        else:
            field = "name"
            meant = likely_intended_name(name.name, [service.name for service in services])
            # Without a cluster, other manifests may have the Service, unless it looks like a slip.
            is_slip = any(other.name == meant for other in replaced)
            if not (is_slip or change.after.has_all(Service, name.namespace)):
                return None
            cause = (
                f"the most similar Service is {meant}"
                if meant
                else _describe_namesakes(name, change)
            )
        paths = (backend.name_path for backend in _backends(route) if backend.service == name)
        values = tuple(_value_at(route, (*path[:-1], field), meant) for path in paths)
        repairs: tuple[Repair, ...] = ()
        if meant:
            repairs = (Repair(values),)
        elif not (deleted or replaced):  # otherwise the fix is to take that part of the change back
            creation = f"create Service {name.name} in namespace {name.namespace}"
            repairs = (Repair(action=f"{creation}, or name another one in {shown}"),)
        return BrokenLink(
            repairs,
            source=new.source,
            target=new.target,
            stayed_behind=new.source,
            clause=clause,
            cause=cause,
        )

    def _replaced_services(
        self, key: _Key, route: Object, change: LinkedChange
    ) -> list[ObjectName]:
        """Return the Services that stay, and that a route no longer names after the change."""
        old = {backend.service for backend in _backends(self._route_in(change.before, key.route))}
        dropped = sorted(old - {backend.service for backend in _backends(route)})
        return [name for name in dropped if change.after.get(Service, name.namespace, name.name)]


INGRESSES: Final = Routes((Ingress,))
GATEWAY_ROUTES: Final = Routes((HTTPRoute, GRPCRoute))


def _describe_namesakes(name: ObjectName, change: LinkedChange) -> str:
    """Return a clause on the other namespaces that have a Service of this name; "" without any."""
    namespaces = [each.namespace for each in change.after.all(Service) if each.name == name.name]
    if not namespaces:
        return ""
    noun = inflect(len(namespaces), "namespace", "namespaces")
    return f"a Service of that name is in {noun} {join_few_names(sorted(namespaces))}"


def _has_known_ports(service: Service) -> bool:
    """Return whether a Service's list of ports says which ports a route can use.

    An ExternalName takes any port. An older snapshot lacks the list, and a port is 0 if a variable
    stands in its place.
    """
    ports = service.spec.ports
    return service.spec.type != "ExternalName" and bool(ports) and all(port.port for port in ports)


def _is_left_alone(service: Service, change: LinkedChange) -> bool:
    """Return whether the ports of a Service do not count, as its app is off or they may change."""
    name = ObjectName.of(service)
    may_be_updated = name not in change.written and change.may_make_services_in(name.namespace)
    return may_be_updated or _is_switched_off(service, change.after)


def _has_failed_on_target_port(
    route: Object, wanted: int | str, service: Service, change: LinkedChange
) -> bool:
    """Return whether an Ingress names a targetPort, which its controller is known to refuse."""
    if not (isinstance(route, Ingress) and _is_only_target_port(wanted, service)):
        return False
    controller = class_of(route, change).controller
    return controller is not None and not controller.accepts_target_port


def _is_switched_off(service: Service, cluster: LinkedCluster) -> bool:
    """Return whether a Service selects workloads, and all of them are scaled to zero."""
    selector = service.spec.selector
    selected = cluster.selected_by(service.namespace, selector) if selector else ()
    return bool(selected) and all(pods.is_switched_off for pods in selected)


def _successor_of(deleted: Service, services: Sequence[Service], change: LinkedChange) -> str:
    """Return the name of the only new Service with the selector of a deleted one; else ""."""
    names = [
        service.name
        for service in services
        if service.spec.selector == deleted.spec.selector
        and change.before.get(Service, service.namespace, service.name) is None
    ]
    return names[0] if len(names) == 1 else ""


def _describe_port(port: ServicePort) -> str:
    return f"{port.port} ({port.name})" if port.name else str(port.port)


def _end_of_port(service: ObjectName, port: ServicePort) -> LinkEnd:
    path = "spec", "ports", Where(("port",), str(port.port)), "port"
    return LinkEnd(service, SuspectField(path), port.port)


def _describe_lost_port(named: int | str, was: ServicePort, now: ServicePort | None) -> str:
    """Return what a change does to the port `was` of a Service, which a route knows as `named`."""
    if now is None:
        return f"removes the Service's port {named}"
    if named == was.name and not now.name:
        return f"takes the name from the Service's port {now.port}"
    if named == was.name:
        return f"renames the Service's port to {now.name}"
    if named == was.port:
        return f"moves the Service's port to {now.port}"
    return f"moves the Service's targetPort to {target_of(now)}"


def _repair_by_name(
    route: Object, backends: Sequence[_Backend], port: ServicePort
) -> Iterator[Repair]:
    """Yield the repair that gives an Ingress a port's name, which the old Service has too."""
    if not isinstance(route, Ingress) or any(isinstance(each.port, str) for each in backends):
        return
    values = []
    for backend in backends:
        values.append(_value_at(route, (*backend.port_path[:-1], "name"), port.name))
        values.append(_value_at(route, backend.port_path, None))
    action = (
        f"use {port.name}, the name of that port, instead of its number in {ObjectName.of(route)}"
    )
    yield Repair(tuple(values), action=action)


def _port_repair(route: Object, backends: Sequence[_Backend], port: ServicePort) -> Repair:
    """Return the repair that makes these backends name a port, in the form that they have."""
    values = []
    for backend in backends:
        if not isinstance(backend.port, str):
            values.append(_value_at(route, backend.port_path, port.port))
        elif port.name:
            values.append(_value_at(route, backend.port_path, port.name))
        else:
            values.append(_value_at(route, (*backend.port_path[:-1], "number"), port.port))
            values.append(_value_at(route, backend.port_path, None))
    return Repair(tuple(values))
