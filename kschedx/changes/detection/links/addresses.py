"""The links from an address in a variable or an argument to a Service and its port.

A name that ends in .svc is surely that of a Service. A shorter one, such as cache:6379, may as well
be an image or a host outside the cluster, and so counts only if it has led to a Service before.
Nothing here prints a value: the words have only the Service and the port.
"""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import noun_and_names
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.pod_addresses import UsedAddress, addresses_of, used_addresses
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import Repair
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import ConfigMap, Service, ServicePort
from kschedx.model.api.meta import Object
from kschedx.model.api.pod_links import ServiceAddress
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.config_addresses import known_addresses
from kschedx.model.snapshot.admission.pod_links import pod_links_of


class _Key(NamedTuple):
    """A workload and what it names. A container or a variable may get another name."""

    client: ObjectName
    service: ObjectName
    port: int = 0


def changes_addresses(changed: ChangedObject) -> bool:
    """Return whether a workload names a Service or a port that it is not known to have named."""
    new = changed.new_links
    if new is None or not new.addresses:
        return False
    old = changed.old_links
    old_targets = {address.target for address in (old.addresses if old else ())}
    added = (address for address in new.addresses if address.target not in old_targets)
    return any(_may_name_service(address, changed) for address in added)


def _may_name_service(address: ServiceAddress, changed: ChangedObject) -> bool:
    """Return False for the many texts, such as example.com, that only have the form of one."""
    is_one_label = not (address.namespace or address.is_of_one_pod)
    if address.form == "full" or (address.form == "url" and is_one_label):
        return True
    key = f"{address.namespace or changed.name.namespace}/{address.service}"
    return changed.cluster.get(Service, key) is not None


def removes_service_or_port(changed: ChangedObject) -> bool:
    """Return whether a Service is deleted, or stops answering on a port."""
    old, new = changed.old, changed.new
    if not isinstance(old, Service):
        return False
    if not isinstance(new, Service):
        return True
    if not _has_cluster_ip(new):
        return False
    return not (_has_cluster_ip(old) and _port_numbers(old) <= _port_numbers(new))


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether an address changes, or a Service in a way that can break one."""
    is_new_service = changed.old is None and isinstance(changed.new, Service)
    if isinstance(changed.item, ConfigMap):  # it is among the changes only if its addresses differ
        return True
    return is_new_service or removes_service_or_port(changed) or changes_addresses(changed)


def _has_cluster_ip(service: Service) -> bool:
    """Return whether only the Service's ports answer. Any other Service is just a name in DNS."""
    return service.spec.type != "ExternalName" and not service.is_headless


def _port_numbers(service: Service) -> set[int]:
    return {port.port for port in service.spec.ports}


def find_services(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each Service that a workload names, or may name."""
    for used in used_addresses(cluster, namespaces):
        state = LinkState.HOLDS if used.service else LinkState.BROKEN
        key = _Key(used.client.name, used.service_name)
        yield Link(key, used.end, LinkEnd(used.service_name), state)


def find_stated_ports(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each port that a URL or a name with .svc states."""
    addresses = used_addresses(cluster, namespaces)
    return _port_links(used for used in addresses if _states_port(used.address))


def find_likely_ports(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each other port: that of a short name, or the default of a scheme."""
    addresses = list(used_addresses(cluster, namespaces))
    stated = {_port_key(used) for used in addresses if _states_port(used.address)}
    return _port_links(used for used in addresses if _port_key(used) not in stated)


def _states_port(address: ServiceAddress) -> bool:
    return address.form != "short" and not (address.is_port_implied or address.may_be_replaced)


def _port_key(used: UsedAddress) -> _Key:
    return _Key(used.client.name, used.service_name, used.address.port)


def _port_links(addresses: Iterator[UsedAddress]) -> Iterator[Link]:
    for used in addresses:
        service = used.service
        # The oldest snapshot files have no ports of Services.
        if (
            service is None
            or not used.address.port
            or not (service.spec.type or service.spec.ports)
        ):
            continue
        answers = not _has_cluster_ip(service) or used.address.port in _port_numbers(service)
        target = LinkEnd(used.service_name, SuspectField(("spec", "ports", "port")))
        yield Link(
            _port_key(used), used.end, target, LinkState.HOLDS if answers else LinkState.BROKEN
        )


def _addresses_in(cluster: LinkedCluster, client: ObjectName) -> list[UsedAddress]:
    pods = cluster.pod_source((client, 0))
    return list(addresses_of(pods, cluster)) if pods else []


def _address_of(link: Link, change: LinkedChange) -> UsedAddress:
    """Return the clearest of the addresses that a link stands for, after the change."""
    key = link.key
    assert isinstance(key, _Key)
    addresses = (
        used
        for used in _addresses_in(change.after, key.client)
        if used.service_name == key.service and key.port in (0, used.address.port)
    )
    return min(
        addresses,
        key=lambda used: (
            used.address.may_be_replaced,
            used.address.form != "full",
            not _states_port(used.address),
        ),
    )


def _replaced_by(used: UsedAddress, change: LinkedChange) -> UsedAddress | None:
    """Return the working address whose place `used` takes; None if there is no such address."""
    kept = set(map(_port_key, _addresses_in(change.after, used.client.name)))
    for old in _addresses_in(change.before, used.client.name):
        # A snapshot file does not have the names of variables.
        is_same_variable = old.address.variable in ("", used.address.variable)
        is_same_place = is_same_variable and old.address.field == used.address.field
        if is_same_place and old.service and _port_key(old) not in kept:
            port = old.address.port
            if not (port and _has_cluster_ip(old.service)) or port in _port_numbers(old.service):
                return old
    return None


def explain_service(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | Doubt | None:
    """Explain a Service that the change deletes, or a new address of one that does not exist."""
    used = _address_of(new, change)
    name = used.service_name
    if change.may_make_services_in(name.namespace):
        return None
    if old is not None or _names_deleted_service(used, change):
        clause = f"{used.client.name} would {'no longer' if old else 'not'} reach {name}"
        cause = f"{used.own_place} names that Service, and the change deletes it"
        successor = _successor_of(name, change)
    elif used.address.form == "full":
        replaced = _replaced_by(used, change)
        successor = _meant_service(used, replaced, change) if replaced else None
        is_absent = change.after.has_all(Service, name.namespace)
        if not (successor or is_absent):
            # Other manifests may have the Service.
            cause = f"{used.own_place} now names that Service, which is not in the manifests"
            return _doubt(used, cause) if replaced else None
        clause = f"{used.client.name} would not reach {name}"
        lack = "does not exist" if is_absent else "is not in the manifests"
        cause = f"{used.own_place} names that Service, which {lack}"
    else:
        return None
    action = f"make {used.place} of {used.client.name} name {successor or 'a Service that exists'}"
    return _unless_unknown(_broken(new, used, clause, cause, action), used, old, change)


def _names_deleted_service(used: UsedAddress, change: LinkedChange) -> bool:
    """Return whether a new address, as of a renamed workload, would have led to a Service."""
    name, address = used.service_name, used.address
    service = change.before.get(Service, name.namespace, name.name)
    if service is None or (address.is_of_one_pod and not service.is_headless):
        return False
    # With another number, a short name such as redis:7 is rather an image.
    return address.form != "short" or address.port in (0, *_port_numbers(service))


def _successor_of(deleted: ObjectName, change: LinkedChange) -> ObjectName | None:
    """Return the one Service that the change creates for the pods of a deleted one, if any."""
    old = change.before.get(Service, deleted.namespace, deleted.name)
    successors = [
        name
        for name, changed in change.changed.items()
        if changed.old is None
        and isinstance(changed.new, Service)
        and (name.name == deleted.name or name.namespace == deleted.namespace)
        and old is not None
        and (name.name == deleted.name or changed.new.spec.selector == old.spec.selector)
    ]
    return successors[0] if len(successors) == 1 else None


def _meant_service(used: UsedAddress, old: UsedAddress, change: LinkedChange) -> ObjectName | None:
    """Return the Service that an address has named before, if the new name is a slip of it."""
    was, now = old.service_name, used.service_name
    is_slip = likely_intended_name(f"{now.name}.{now.namespace}", [f"{was.name}.{was.namespace}"])
    return was if is_slip and change.after.get(Service, was.namespace, was.name) else None


def explain_stated_port(
    old: Link | None, new: Link, change: LinkedChange
) -> BrokenLink | Doubt | None:
    """Explain a port that a Service with a cluster IP loses, or that a new address gets wrong."""
    used = _address_of(new, change)
    service = used.service
    assert service is not None
    number = used.address.port
    right = _right_port(service, number, change)
    if old is not None and right is not None:
        fact = f"the change moves the Service's port to {right.port}"
    elif right is not None and right.target_port == number:
        fact = f"that is the port of the pods, and the Service has port {right.port}"
    else:
        numbers = list(map(str, sorted(_port_numbers(service))))
        fact = f"the Service has only {noun_and_names('port', numbers)}"
    verb = "implies" if used.address.is_port_implied else "names"
    clause = f"{used.client.name} would {'no longer' if old else 'not'} reach {used.service_name}"
    cause = f"{used.own_place} {verb} port {number}, but {fact}"
    wanted = f"port {right.port}" if right else "a port"
    action = f"make {used.place} of {used.client.name} name {wanted} of {used.service_name}"
    return _unless_unknown(_broken(new, used, clause, cause, action), used, old, change)


def explain_likely_port(
    old: Link | None, new: Link, change: LinkedChange
) -> BrokenLink | Doubt | None:
    """Explain a port that is not clearly stated, if the address has worked before."""
    if old is None:
        used = _address_of(new, change)
        replaced = _replaced_by(used, change)
        # An address that drops its port may get it from another variable.
        if used.address.is_port_implied or not (replaced and replaced.address.port):
            return None
        if replaced.service_name != used.service_name:
            return None
    return explain_stated_port(old, new, change)


def _right_port(service: Service, number: int, change: LinkedChange) -> ServicePort | None:
    """Return the port of a Service that an address with this number means; None if unclear."""
    ports = service.spec.ports
    before = change.before.get(Service, service.namespace, service.name)
    was = (
        next((port for port in before.spec.ports if port.port == number), None) if before else None
    )
    if before is not None and was is not None:
        added = [port for port in ports if port.port not in _port_numbers(before)]
        same_name = (port for port in added if port.name == was.name)
        return next(same_name, added[0] if len(added) == 1 else None)
    with_target = (port for port in ports if port.target_port == number)
    return next(with_target, ports[0] if len(ports) == 1 else None)


def _broken(link: Link, used: UsedAddress, clause: str, cause: str, action: str) -> BrokenLink:
    # The repair has no value, because that of the variable would be printed with it.
    return BrokenLink(
        (Repair(action=action),),
        source=used.end,
        target=link.target,
        stayed_behind=used.end,
        clause=clause,
        cause=cause,
    )


def _unless_unknown(
    broken: BrokenLink, used: UsedAddress, old: Link | None, change: LinkedChange
) -> BrokenLink | Doubt:
    """Return the broken link, or a doubt if a snapshot cannot show that the change breaks it."""
    client = used.client.name
    before = change.before.pod_source((client, 0))
    if used.address.may_be_replaced:
        unknown = "whether the change replaces that address"
    elif old is None and before and not _knows_addresses(before.item, used, change):
        unknown = "whether that was so before"
    else:
        return broken
    return _doubt(used, f"{broken.cause}; the input does not show {unknown}")


def _knows_addresses(earlier: Object, used: UsedAddress, change: LinkedChange) -> bool:
    """Return whether the place of an address was read as it was before the change."""
    links = pod_links_of(earlier, change.before.running)
    name = used.address.config_map
    if links is None or all(source.config_map != name for source in links.variable_sources):
        return links is not None
    return known_addresses(earlier.namespace, name, change.start) is not None


def _doubt(used: UsedAddress, cause: str) -> Doubt:
    client = used.client.name
    origin = RiskOrigin(
        client,
        f"{client} may not reach {used.service_name}",
        cause,
        suspect_fields=tuple(filter(None, [used.end.field])),
        about=f"address {used.service_name}",
    )
    return Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False, details=used.address.port)
