"""The links from NetworkPolicies to the connections that the objects show.

A policy may deny much that nobody needs, so only a connection of `connections.py` counts. It can be
cut by a change of the policy, of the labels of a pod or a namespace, or of a port.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from kschedx.changes.detection.links.addresses import changes_addresses
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.connections import (
    Connection,
    Traffic,
    connections_of_addresses,
    connections_of_routes,
    traffic_in,
)
from kschedx.changes.detection.links.denials import Denial
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.mentions import is_mentioned
from kschedx.changes.detection.links.pod_addresses import addresses_of, used_addresses
from kschedx.changes.detection.links.pod_ports import declared_port, declared_ports, moved_port
from kschedx.changes.detection.links.policy_rules import Direction
from kschedx.changes.detection.links.service_ports import target_of
from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.network_policies import NetworkPolicy
from kschedx.model.api.routes import GatewayRoute, Ingress

_POD_SECURITY_PREFIX: Final = "pod-security.kubernetes.io/"
_STATES: Final = frozendict() | {
    True: LinkState.HOLDS,
    False: LinkState.BROKEN,
    None: LinkState.UNKNOWN,
}


class _ConnectionLink(Link):
    """A connection as a link, with what is needed to explain it."""

    connection: Connection
    direction: Direction
    traffic: Traffic


def changes_connections_of_pods(changed: ChangedObject) -> bool:
    """Return whether a changed object can cut the connection that an address shows."""
    is_comparable = changed.old is None or changed.old_links is not None
    return _changes_permissions(changed) or (is_comparable and changes_addresses(changed))


def changes_connections_of_routes(changed: ChangedObject) -> bool:
    """Return whether a changed object can cut the connection that a route shows."""
    if isinstance(changed.new, Ingress | GatewayRoute):
        old = changed.old.backends() if isinstance(changed.old, Ingress | GatewayRoute) else ()
        backends = {backend for _, backend in old}
        return any(backend not in backends for _, backend in changed.new.backends())
    return _changes_permissions(changed)


def _changes_permissions(changed: ChangedObject) -> bool:
    """Return whether a policy changes, or a label or a port that a policy may refer to."""
    old, new = changed.old, changed.new
    if isinstance(changed.item, NetworkPolicy):
        return changed.changes_spec_of(NetworkPolicy)
    if old is None or new is None:
        return False
    if isinstance(new, Namespace):
        return _differ(old.labels, new.labels, changed)
    if isinstance(old, Service) and isinstance(new, Service):
        targets = {(target_of(port), port.protocol or "TCP") for port in old.spec.ports}
        moves = any((target_of(p), p.protocol or "TCP") not in targets for p in new.spec.ports)
        return moves or old.spec.selector != new.spec.selector
    for before, after in zip(changed.old_templates, changed.new_templates, strict=False):
        ports = set(declared_ports(after.spec))
        loses_port = any(port.name and port not in ports for port in declared_ports(before.spec))
        if loses_port or _differ(before.metadata.labels, after.metadata.labels, changed):
            return True
    return False


def _differ(old: Mapping[str, str], new: Mapping[str, str], changed: ChangedObject) -> bool:
    keys = {key for key, _ in old.items() ^ new.items()}
    return any(
        not (key in changed.ignored_labels or key.startswith(_POD_SECURITY_PREFIX)) for key in keys
    )


def find_links_of_pods(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each connection that an address shows, and for DNS."""
    return _links(connections_of_addresses(used_addresses(cluster, namespaces), cluster), cluster)


def find_links_of_routes(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each connection that a route shows."""
    return _links(connections_of_routes(cluster, namespaces), cluster)


def _links(connections: Iterable[Connection], cluster: LinkedCluster) -> Iterator[Link]:
    traffic = traffic_in(cluster)
    for connection in connections:
        is_allowed, direction = traffic.decide(connection)
        key = (
            connection.client_name,
            connection.service,
            connection.port_name,
            connection.server_name,
        )
        source = LinkEnd(connection.client_name)
        target = LinkEnd(connection.service) if connection.service else None
        yield _ConnectionLink(
            key, source, target, _STATES[is_allowed], connection, direction, traffic
        )


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a connection that was not denied before, or that is new."""
    assert isinstance(new, _ConnectionLink)
    earlier = old.connection if isinstance(old, _ConnectionLink) else None
    if earlier is None:
        earlier = _under_other_port_name(new.connection, change.before)
        if earlier is not None and traffic_in(change.before).decide(earlier)[0] is False:
            return None
    if earlier is not None and _misses_port_of_pods(new.connection, earlier, change):
        return None
    denial = Denial(new.connection, new.direction, new.traffic, earlier, change)
    return denial.as_broken_link()


def _misses_port_of_pods(connection: Connection, earlier: Connection, change: LinkedChange) -> bool:
    """Return whether the Service no longer leads to a port of its pods, whatever policies allow.

    `target_ports.py` reports that. To open the policy for the wrong port would mend nothing.
    """
    name = connection.server_name
    pods = name and change.after.pod_source((name, 0))
    old_spec = earlier.server.spec
    port, was = connection.ports[0], earlier.ports[0]
    if not (pods and old_spec and port.number and was.number and connection.service):
        return False
    if any(declared_port(pods.spec, each.number, each.protocol) for each in connection.ports):
        return False
    if port.protocol != was.protocol:
        return declared_port(pods.spec, port.number, was.protocol) is not None
    service = change.after.get(Service, connection.service.namespace, connection.service.name)
    if service is None or service.is_headless:  # its clients choose the port
        return False
    is_still_declared = declared_port(old_spec, was.number, was.protocol) and (
        declared_port(pods.spec, was.number, was.protocol)
        or moved_port(old_spec, pods.spec, was.number, was.protocol)
    )
    return bool(is_still_declared) and not is_mentioned(port.number, pods, change.after)


def _under_other_port_name(connection: Connection, before: LinkedCluster) -> Connection | None:
    """Return the same connection before a change that renames a Service's port, or adds one."""
    client = connection.client_name
    if connection.used is None:
        candidates = connections_of_routes(before, [client.namespace])
    else:
        pods = before.pod_source(connection.used.client.key)
        candidates = connections_of_addresses(addresses_of(pods, before) if pods else (), before)
    ends = client, connection.service, connection.server_name
    numbers = {port.number for port in connection.ports}
    for candidate in candidates:
        has_same_ends = (candidate.client_name, candidate.service, candidate.server_name) == ends
        if has_same_ends and any(port.number in numbers for port in candidate.ports):
            return candidate
    return None
