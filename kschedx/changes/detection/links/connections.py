"""The connections that the objects of a cluster show, and whether NetworkPolicies allow them.

kschedx sees no traffic. It knows that pods connect to the Services in their addresses, that they
need DNS to do so, and that an ingress controller connects to the Service of a route.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property, partial
from typing import Final, NamedTuple

from kschedx.base.caching import cached_by_identity, cached_for_recent
from kschedx.changes.detection.links import plugin_policies
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.pod_addresses import (
    ALL_NAMESPACES,
    UsedAddress,
)
from kschedx.changes.detection.links.pod_ports import declared_port
from kschedx.changes.detection.links.policy_rules import (
    Direction,
    Labels,
    Pods,
    Policies,
    Port,
    Rule,
    all_of,
    allows_port,
    any_of,
    may_contain_pods,
)
from kschedx.changes.detection.links.service_ports import target_of
from kschedx.model.api.core import Namespace, Service, ServicePort
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.network_policies import NetworkPolicy, NetworkPolicyPeer
from kschedx.model.api.pod import Pod
from kschedx.model.api.routes import GRPCRoute, HTTPRoute, Ingress
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import replicas_of

DNS_PORT: Final = 53
_DNS_PORTS: Final = (Port(DNS_PORT, "UDP"), Port(5353, "UDP"), Port(8053, "UDP"))
"""The ports of the pods that serve DNS: the usual one, that of OpenShift, and that of Gardener."""
_DNS_NAMESPACES: Final = ("kube-system", "openshift-dns")
_PROXY_WORDS: Final = re.compile(
    r"ingress|gateway|proxy|nginx|traefik|envoy|contour|kong|caddy|apisix|emissary|ambassador"
    r"|skipper|pomerium|cloudflare|tailscale|ngrok|router"
)
"""Matches a label or an image of pods that may serve routes."""
_MAX_CACHED_SELECTORS: Final = 16
"""The policies of a cluster name the namespaces of its ingress controllers in only a few ways."""


class Connection(NamedTuple):
    """Requests from one workload, or from the controller of one route, to some pods."""

    client_name: ObjectName
    """The workload, or the route."""
    used: UsedAddress | None
    """The address that shows the connection; None for a route."""
    service: ObjectName | None
    """The Service; None for the lookups in DNS."""
    port_name: str
    """What identifies the port before and after a change."""
    server_name: ObjectName | None
    """The workload behind the Service; None if it is not known."""
    server: Pods
    ports: tuple[Port, ...]
    """The ports of `server` that it may go to. It works if one of them is allowed."""

    @property
    def client(self) -> Pods | None:
        """The pods that connect; None for a route, whose controller may be anywhere."""
        return self.used and Pods.of(self.used.client)

    def pods_for(self, direction: Direction) -> Pods | None:
        """Return the pods whose policies decide a direction; None if they are not known."""
        if direction == "egress":
            return self.client
        # A chart that is not rendered brings its pods, and may bring a policy for them too.
        return self.server if self.server_name else None


def connections_of_addresses(
    addresses: Iterable[UsedAddress], cluster: LinkedCluster
) -> Iterator[Connection]:
    """Yield the connections that addresses show: to DNS, and to the pods of their Services."""
    for used in addresses:
        address, service, client = used.address, used.service, used.client
        is_unread = address.form == "full" and not cluster.has_all(
            Service, used.service_name.namespace
        )
        if address.may_be_replaced or not (service or is_unread):
            continue
        dns = Pods(_DNS_NAMESPACES[0], Labels({}, are_complete=False))
        yield Connection(client.name, used, None, "", None, dns, _DNS_PORTS)
        if service is None:
            unknown = Pods(used.service_name.namespace, Labels({}, are_complete=False))
            ports = Port(None), Port(None, "UDP")
            yield Connection(client.name, used, used.service_name, "", None, unknown, ports)
            continue
        for connection in _to_service(
            client.name, used, service, _ports_of(used, service), cluster
        ):
            # Many apps know their own address, and never call it. Replicas do call each other.
            calls_replicas = address.is_of_one_pod and replicas_of(client.item) > 1
            if connection.server_name != client.name or calls_replicas:
                yield connection


def _ports_of(used: UsedAddress, service: Service) -> Sequence[ServicePort]:
    """Return the ports of a Service that an address may lead to."""
    number = used.address.port
    ports = service.spec.ports
    if not service.is_headless:
        named = [port for port in ports if port.port == number]
        return named if named or (number and not used.address.is_port_implied) else ports
    # The name of a headless Service leads straight to its pods, so no port is translated.
    direct = [
        ServicePort(port.name, number, port.protocol) for port in ports if port.port == number
    ]
    if number and not direct:
        direct = [ServicePort("", number, protocol) for protocol in ("TCP", "UDP")]
    return direct if number and not used.address.is_port_implied else [*direct, *ports]


def _to_service(
    client: ObjectName,
    used: UsedAddress | None,
    service: Service,
    ports: Sequence[ServicePort],
    cluster: LinkedCluster,
) -> Iterator[Connection]:
    """Yield a connection for each workload behind a Service, through one of these ports."""
    selector = service.spec.selector
    if not (ports and service.has_endpoints):
        return
    sources = cluster.selected_by(service.namespace, selector)
    servers: list[tuple[ObjectName | None, Pods]] = [
        (source.name, Pods.of(source)) for source in sources if not source.is_switched_off
    ]
    if not sources and not cluster.has_all(Pod, service.namespace):
        servers = [(None, Pods(service.namespace, Labels(selector, are_complete=False)))]
    port_name = _port_name(service, ports)
    for name, server in servers:
        if translated := tuple(filter(None, (_translated(port, server) for port in ports))):
            yield Connection(
                client, used, ObjectName.of(service), port_name, name, server, translated
            )


def _port_name(service: Service, ports: Sequence[ServicePort]) -> str:
    """Return what tells these ports from the Service's others, even if their numbers change."""
    numbers = {port.port for port in ports}
    if numbers == {port.port for port in service.spec.ports}:
        return ""
    return ports[0].name or str(ports[0].port)


def _translated(port: ServicePort, server: Pods) -> Port | None:
    """Return the port of the pods to which a Service sends; None if they lack its name."""
    protocol = port.protocol or "TCP"
    target = target_of(port)
    if isinstance(target, int) or server.spec is None:
        return Port(target if isinstance(target, int) else None, protocol, port.port)
    declared = declared_port(server.spec, target, protocol)
    return declared and Port(declared.number, protocol, port.port)


def connections_of_routes(
    cluster: LinkedCluster, namespaces: Collection[str]
) -> Iterator[Connection]:
    """Yield the connections that routes show, if an end is in these namespaces."""
    for route, namespace, name, wanted in _backends(cluster):
        is_wanted = any(each in namespaces for each in (ALL_NAMESPACES, route.namespace, namespace))
        if is_wanted and (service := cluster.get(Service, namespace, name)):
            ports = [port for port in service.spec.ports if wanted in (port.port, port.name)]
            yield from _to_service(route, None, service, ports, cluster)


def _backends(cluster: LinkedCluster) -> Iterator[tuple[ObjectName, str, str, int | str]]:
    """Yield each route with the namespace, the name and the port of a Service that it leads to."""
    for ingress in cluster.all(Ingress):
        for _, backend in ingress.backends():
            if service := backend.service:
                port = service.port.name or service.port.number
                yield ObjectName.of(ingress), ingress.namespace, service.name, port
    for route in (*cluster.all(HTTPRoute), *cluster.all(GRPCRoute)):
        for _, reference in route.backends():
            if reference.is_service and reference.weight:
                namespace = reference.namespace or route.namespace
                yield ObjectName.of(route), namespace, reference.name, reference.port


class Traffic(Policies):
    """Decides connections in one state of a cluster."""

    def decide(self, connection: Connection) -> tuple[bool | None, Direction]:
        """Return whether a connection is allowed, and if not, in which direction it is denied."""
        specs = connection.server.spec, connection.client and connection.client.spec
        # What a policy does to a pod on the node's network is left to the network plugin.
        if any(spec and spec.host_network for spec in specs):
            return None, "ingress"
        results = []
        denying: Direction = "ingress"
        for port in connection.ports:
            egress = self._allows(connection, "egress", port)
            ingress = self._allows(connection, "ingress", port)
            results.append(all_of((egress, ingress)))
            if port is connection.ports[0] and egress is False:
                denying = "egress"
        return any_of(results), denying

    def _allows(self, connection: Connection, direction: Direction, port: Port) -> bool | None:
        pods = connection.pods_for(direction)
        if pods is None:
            return None
        is_allowed = self.allow(pods, direction, partial(self.covers, connection, direction, port))
        return None if is_allowed is False and self._has_unknown_policy(pods) else is_allowed

    def _has_unknown_policy(self, pods: Pods) -> bool:
        """Return whether a policy that is not read or not evaluated could allow more."""
        cluster = self.cluster
        if not cluster.running.is_invented and not cluster.has_all(NetworkPolicy, pods.namespace):
            return True
        others = [
            *(each for kind in plugin_policies.CLUSTER_KINDS for each in cluster.all(kind)),
            *(
                each
                for kind in plugin_policies.NAMESPACED_KINDS
                for each in cluster.objects(kind, pods.namespace)
            ),
        ]
        return any(plugin_policies.may_select(policy, pods) for policy in others)

    def covers(
        self, connection: Connection, direction: Direction, port: Port, rule: Rule
    ) -> bool | None:
        """Return whether a rule allows a connection to one port."""
        has_port = allows_port(rule, port, connection.server)
        if has_port is False and direction == "egress" and port.of_service:
            has_block = any(
                peer.ip_block and may_contain_pods(peer.ip_block) for peer in rule.peers
            )
            untranslated = Port(port.of_service, port.protocol)
            if has_block and allows_port(rule, untranslated, connection.server):
                return None
        return has_port is not False and all_of(
            (has_port, self.has_peer(connection, direction, rule))
        )

    def has_peer(self, connection: Connection, direction: Direction, rule: Rule) -> bool | None:
        """Return whether a rule is for the other end of a connection. No peers mean all."""
        if not rule.peers:
            return True
        own = connection.pods_for(direction)
        assert own is not None
        if connection.service is None:
            return any_of(self._is_dns(peer, own.namespace, rule) for peer in rule.peers)
        other = connection.server if direction == "egress" else connection.client
        if other is None:
            return any_of(self._is_controller(peer, connection) for peer in rule.peers)
        return any_of(self.is_peer(peer, own.namespace, other) for peer in rule.peers)

    def _is_dns(self, peer: NetworkPolicyPeer, namespace: str, rule: Rule) -> bool | None:
        """Return None if a peer may be the cluster's DNS, whose place and labels vary."""
        cluster = self.cluster
        if not cluster.has_all(Service, _DNS_NAMESPACES[0]):
            if rule.ports and peer.ip_block is None and peer.namespace_selector is not None:
                return None  # the rule is made for DNS, and its author knows where that runs
            places: Iterable[str] = _DNS_NAMESPACES
        else:
            places = self._dns_namespaces
        unknown = Labels({}, are_complete=False)
        results = (self.is_peer(peer, namespace, Pods(place, unknown)) for place in places)
        return False if any_of(results) is False else None

    @cached_property
    def _dns_namespaces(self) -> Collection[str]:
        """The namespaces that have a Service for DNS, and kube-system."""
        return {_DNS_NAMESPACES[0]} | {
            service.namespace
            for service in self.cluster.all(Service)
            if any(port.port == DNS_PORT for port in service.spec.ports)
        }

    def _is_controller(self, peer: NetworkPolicyPeer, connection: Connection) -> bool | None:
        """Return None if a peer may be the controller of a route, and False if it cannot."""
        if peer.ip_block is not None:
            return None  # a load balancer may send straight to the pods
        selector = peer.pod_selector or LabelSelector()
        own_namespace = connection.server.namespace
        if peer.namespace_selector is None:
            selected = self.sources_matching(own_namespace, selector)
            if not self.cluster.has_all(Pod, own_namespace):
                # The manifests lack a controller that a chart or a Gateway makes.
                is_named = _PROXY_WORDS.search(f"{own_namespace} {selector}")
                if is_named or not selected or connection.client_name.kind != Ingress.kind_name:
                    return None
            others = (each for each in selected if each.name != connection.server_name)
            return None if any(map(_may_be_proxy, others)) else False
        if not self._all_namespaces:
            return None
        names = self._namespaces_matching(peer.namespace_selector)
        return None if any(self.sources_matching(name, selector) for name in names) else False

    @cached_property
    def _all_namespaces(self) -> Collection[str]:
        """The names of all namespaces; empty unless the pods of each were read."""
        snapshot = self.cluster.snapshot
        names = () if snapshot.coverage.covered_namespaces else snapshot.all(Namespace)
        return names if all(self.cluster.has_all(Pod, name) for name in names) else ()

    @cached_property
    def _namespaces_matching(self) -> Callable[[LabelSelector], Sequence[str]]:
        """A function that returns the namespaces which a selector may match."""

        def find(selector: LabelSelector) -> Sequence[str]:
            names = self._all_namespaces
            return [n for n in names if self.namespace_labels(n).match(selector) is not False]

        return cached_for_recent(find, _MAX_CACHED_SELECTORS)


traffic_in: Final = cached_by_identity(Traffic, size=2)
"""Returns the `Traffic` of the cluster before or after a change, and keeps its indexes."""


def _may_be_proxy(source: PodSource) -> bool:
    images = (container.image for container in source.spec.containers)
    return bool(_PROXY_WORDS.search(" ".join((*source.labels, *source.labels.values(), *images))))
