"""Validation of a Service against its type, its stored version and the rest of the cluster.

For example, `clusterIP` cannot change, a node port may be taken by another Service, and a quota may
limit load balancers. The previous version is the stored Service, or else the "base": the manifest
that was applied last, which lacks the values that the cluster has allocated. A refusal that depends
on unknown values has `is_certain=False`.

Upstream: pkg/apis/core/validation/validation.go, pkg/registry/core/service (v1.35.4).
Differences: the ranges of addresses and node ports are options of the server, and are not checked.
"""

from collections.abc import Collection, Iterator
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.model.api.core import HEADLESS, Service, ServiceSpec
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.spec_changes import MAYBE_DROPPED, SpecChange

NEW_SERVICE_ADVICE: Final = RefusalAdvice(
    "Add a Service with another name",
    "if you delete this one first, clients cannot reach its pods until it is applied again",
    can_keep_old_value=True,
)
"""The advice for a change that an existing Service does not allow."""


def refused_in_service(proposal: Proposal) -> Iterator[InvalidField]:
    """Yield the refusals of a Service that depend on its type or on its previous version."""
    old = proposal.before.typed_object
    new = proposal.after.typed_object
    has_base = proposal.last_applied is not None
    assert isinstance(new, Service)
    yield from _refused_in_spec(SpecChange(old, new, proposal.known_fields), has_base=has_base)
    manifest_spec = value_at(proposal.manifest, "spec") or {}
    # If the manifest omits the type and no base shows the earlier one, the stored type may stay.
    knows_type = manifest_spec.get("type") or has_base or old is None
    has_source_ranges = manifest_spec.get("loadBalancerSourceRanges")
    if has_source_ranges and new.spec.type != "LoadBalancer" and knows_type:
        why = f"is not allowed with type {new.spec.type or 'ClusterIP'}"
        yield InvalidField("spec.loadBalancerSourceRanges", why)


def _refused_in_spec(update: SpecChange, *, has_base: bool) -> Iterator[InvalidField]:
    new: ServiceSpec = update.new.spec
    # A new Service is treated like a former ExternalName Service: nothing is allocated for it yet.
    old: ServiceSpec = update.old.spec if update.old else ServiceSpec(type="ExternalName")
    is_old_known = (
        update.known_fields is not Knowledge.MANIFEST_ONLY or has_base or update.old is None
    )

    # The address is immutable, unless the type changes from or to ExternalName, which has none.
    keeps_address = "ExternalName" not in (old.type, new.type)
    address = new.cluster_ip
    if not address and keeps_address:  # The server keeps an address that the manifest omits.
        address = old.cluster_ip
    if keeps_address and new.cluster_ip == HEADLESS and not old.cluster_ip and is_old_known:
        # The old version states no address, so the cluster has allocated one.
        yield InvalidField(
            "spec.clusterIP", "cannot be changed from an address to None", NEW_SERVICE_ADVICE
        )
    elif keeps_address and new.cluster_ip:
        yield from update.refuse_changes(NEW_SERVICE_ADVICE, "clusterIP")
    if address == HEADLESS and new.has_node_ports:
        why = f"cannot be {new.type} while clusterIP is None"
        yield InvalidField("spec.type", why, NEW_SERVICE_ADVICE if update.old else None)

    # Only the first IP family is immutable. A second one may be added or removed.
    changes_primary_family = new.ip_families[:1] not in ((), old.ip_families[:1])
    if keeps_address and address != HEADLESS and changes_primary_family:
        yield from update.refuse_changes(NEW_SERVICE_ADVICE, "ipFamilies")

    # These fields are immutable while a Service stays a load balancer, which an unknown one may do.
    if new.type == "LoadBalancer" and (old.type == new.type or not is_old_known):
        yield from update.refuse_changes(NEW_SERVICE_ADVICE, "loadBalancerClass")
        if not is_old_known and new.load_balancer_class is None:
            yield InvalidField("spec.loadBalancerClass", MAYBE_DROPPED, is_certain=False)
        has_same_policy = old.external_traffic_policy == new.external_traffic_policy
        if new.health_check_node_port and has_same_policy:
            yield from update.refuse_changes(NEW_SERVICE_ADVICE, "healthCheckNodePort")

    wrong_type = f"is not allowed with type {new.type or 'ClusterIP'}"
    for name in _fields_not_allowed_with_type(old, new):
        yield InvalidField(f"spec.{name}", wrong_type, is_certain=is_old_known)
    yield from _refused_ports(new, address, is_old_known=is_old_known)


def _fields_not_allowed_with_type(old: ServiceSpec, new: ServiceSpec) -> Iterator[str]:
    """Yield the names of the fields that have a new value which the Service's type forbids.

    An unchanged value is no problem, because the server drops it when the type changes.
    """
    has_new_class = new.load_balancer_class not in (None, old.load_balancer_class)
    if has_new_class and new.type != "LoadBalancer":
        yield "loadBalancerClass"
    has_new_policy = new.external_traffic_policy not in ("", old.external_traffic_policy)
    if has_new_policy and not (new.has_node_ports or new.external_ips):
        yield "externalTrafficPolicy"
    if new.type in ("", "ClusterIP") and not new.node_ports <= old.node_ports:
        yield "ports.nodePort"


def _refused_ports(
    spec: ServiceSpec, address: str, *, is_old_known: bool
) -> Iterator[InvalidField]:
    """Yield the first problem in a Service's list of ports. `address` is its cluster IP."""
    ports = spec.ports
    with_node_port = [port for port in ports if port.node_port and spec.has_node_ports]
    distinct_ports = {(port.port, port.protocol or "TCP") for port in ports}
    distinct_node_ports = {(port.node_port, port.protocol or "TCP") for port in with_node_port}
    distinct_names = {port.name for port in ports if port.name}
    if not ports and address != HEADLESS and spec.type != "ExternalName" and is_old_known:
        yield InvalidField("spec.ports", "must have a port, unless clusterIP is None")
    elif len(distinct_ports) < len(ports):
        yield InvalidField("spec.ports", "has the same port and protocol twice")
    elif len(distinct_node_ports) < len(with_node_port):
        yield InvalidField("spec.ports.nodePort", "is the same for two ports of one protocol")
    elif len(ports) > 1 and len(distinct_names) < len(ports):  # A single port needs no name.
        yield InvalidField("spec.ports", "must have a different name for each port")


def taken_node_ports(
    service: Service, cluster: Snapshot, leaving: Collection[ObjectName]
) -> Iterator[InvalidField]:
    """Yield a refusal for each other Service that has a node port which `service` newly asks for.

    `leaving` are the objects that the deploy tool may delete first, which would free their ports.
    """
    if not service.spec.has_node_ports:
        return
    stored = cluster.all(Service)
    current_ports = stored.get(key_of(service), Service()).spec.node_ports
    wanted_ports = service.spec.node_ports - current_ports
    if not wanted_ports:
        return
    for key, other in stored.items():
        if key != key_of(service) and (taken := other.spec.node_ports & wanted_ports):
            yield InvalidField(
                "spec.ports.nodePort",
                f"{min(taken)} is taken by Service {key}",
                RefusalAdvice("Choose another port, or none"),
                is_certain=ObjectName.of(other) not in leaving,
            )
    # An old snapshot file has neither the type nor the ports of a Service.
    ports_are_unknown = any(not (other.spec.type or other.spec.ports) for other in stored.values())
    if key_of(service) not in stored and ports_are_unknown:
        why = "may be taken, which only a newer snapshot shows"
        yield InvalidField("spec.ports.nodePort", why, is_certain=False)


def unusable_address(
    service: Service, cluster: Snapshot, leaving: Collection[ObjectName]
) -> Iterator[InvalidField]:
    """Yield a refusal if a new Service asks for an address that is taken or may be out of range."""
    stored = cluster.all(Service)
    address = _address_of(service)
    if address is None or key_of(service) in stored:
        return
    advice = RefusalAdvice("Leave clusterIP out, so that the cluster chooses one")
    taken = {
        other_address: other for other in stored.values() if (other_address := _address_of(other))
    }
    if other := taken.get(address):
        why = f"is taken by Service {key_of(other)}"
        yield InvalidField(
            "spec.clusterIP", why, advice, is_certain=ObjectName.of(other) not in leaving
        )
    elif not cluster.is_invented and not any(_is_near(address, each) for each in taken):
        why = (
            "may be taken or outside the cluster's range, since no known Service has a similar one"
        )
        yield InvalidField("spec.clusterIP", why, advice, is_certain=False)


def _address_of(service: Service) -> IPv4Address | IPv6Address | None:
    try:
        return ip_address(service.spec.cluster_ip)
    except ValueError:
        return None


def _is_near(address: IPv4Address | IPv6Address, other: IPv4Address | IPv6Address) -> bool:
    """Return whether two addresses differ only in their last byte, and so share any usual range."""
    return address.packed[:-1] == other.packed[:-1]


def over_service_quota(
    new: Service, document: Value, cluster: Snapshot, leaving: Collection[ObjectName]
) -> Iterator[InvalidField]:
    """Yield a refusal for each quota on load balancers or node ports that a Service would exceed.

    `document` is `new` as plain values. The Services in `leaving` may be deleted first, so they do
    not count.

    Upstream: pkg/quota/v1/evaluator/core/services.go Usage (v1.35.4).
    """
    others = [
        other
        for other in cluster.in_namespace(Service, new.namespace).values()
        if other.name != new.name and ObjectName.of(other) not in leaving
    ]
    old = cluster.get(Service, key_of(new))
    allocates = value_at(document, "spec.allocateLoadBalancerNodePorts") is not False
    for quota in cluster.in_namespace(ResourceQuota, new.namespace).values():
        for resource, need in _quota_usage(new, allocates=allocates).items():
            if resource not in quota.spec.hard:
                continue
            old_need = _quota_usage(old, allocates=allocates)[resource] if old else 0
            if need <= old_need:  # A quota refuses only a write that uses more than before.
                continue
            limit = quota.spec.hard[resource]
            used_by_others = sum(_quota_usage(other)[resource] for other in others)
            if need + used_by_others > to_whole_units(limit):
                why = f"ResourceQuota {quota.name} allows only {limit} {resource}"
                yield InvalidField("", why, fault=ValidationFault.VALUE)


def _quota_usage(service: Service, *, allocates: bool = False) -> dict[str, int]:
    """Return how many load balancers and node ports a Service uses, by the quota's resource name.

    A stored load balancer lists its node ports. For one that is being written, `allocates` says
    whether the server gives each of its ports a node port.
    """
    spec = service.spec
    is_load_balancer = spec.type == "LoadBalancer"
    has_node_port_for_each = spec.type == "NodePort" or (is_load_balancer and allocates)
    node_ports = len(spec.ports if has_node_port_for_each else spec.node_ports)
    return {"services.loadbalancers": int(is_load_balancer), "services.nodeports": node_ports}


def needs_dual_stack(proposal: Proposal, cluster: Snapshot) -> Iterator[InvalidField]:
    """Yield a possible refusal if a Service newly requires both IPv4 and IPv6.

    Nothing is yielded if a stored Service has two IP families, which proves that the cluster does.
    """
    field = "spec.ipFamilyPolicy"
    old_policy = value_at(proposal.before.document, field)
    new_policy = value_at(proposal.after.document, field)
    if new_policy != "RequireDualStack" or old_policy == new_policy:
        return
    is_headless = value_at(proposal.after.document, "spec.clusterIP") == HEADLESS
    if is_headless or cluster.is_invented:
        return
    if not any(len(service.spec.ip_families) > 1 for service in cluster.all(Service).values()):
        yield InvalidField(field, "needs a cluster with IPv4 and IPv6", is_certain=False)
