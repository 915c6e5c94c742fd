"""What the API server refuses of a Service because of its type, or of what it has now.

Upstream: pkg/apis/core/validation/validation.go, pkg/registry/core/service (v1.35.4).
Differences: the ranges of addresses and node ports are options of the server, and are not checked.
"""

from collections.abc import Collection, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.core import HEADLESS, Service, ServiceSpec
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.spec_changes import MAYBE_DROPPED, SpecChange

NEW_SERVICE: Final = RefusalAdvice(
    "Add a Service with another name",
    "if you delete this one first, clients cannot reach its pods until it is applied again",
    or_keep=True,
)


def refused_in_service(proposal: Proposal) -> Iterator[InvalidField]:
    """Yield what the API server refuses of a Service, given the stored one or else the base."""
    old = proposal.old
    new = proposal.new
    has_base = proposal.last is not None
    assert isinstance(new, Service)
    yield from _service(SpecChange(old, new, proposal.is_stored), has_base=has_base)
    stated = value_at(proposal.manifest, "spec") or {}
    knows_type = stated.get("type") or has_base or old is None
    if stated.get("loadBalancerSourceRanges") and new.spec.type != "LoadBalancer" and knows_type:
        why = f"is not allowed with type {new.spec.type or 'ClusterIP'}"
        yield InvalidField("spec.loadBalancerSourceRanges", why)


def _service(update: SpecChange, *, has_base: bool) -> Iterator[InvalidField]:
    new: ServiceSpec = update.new.spec
    old: ServiceSpec = update.old.spec if update.old else ServiceSpec(type="ExternalName")
    is_known = update.is_stored or has_base or update.old is None
    has_address = "ExternalName" not in (old.type, new.type)
    address = new.cluster_ip or (old.cluster_ip if has_address else "")  # an omitted one is kept
    if has_address and new.cluster_ip == HEADLESS and not old.cluster_ip and is_known:
        yield InvalidField(
            "spec.clusterIP", "cannot be changed from an address to None", NEW_SERVICE
        )
    elif has_address and new.cluster_ip:
        yield from update.changes(NEW_SERVICE, "clusterIP")
    if address == HEADLESS and new.has_node_ports:
        why = f"cannot be {new.type} while clusterIP is None"
        yield InvalidField("spec.type", why, NEW_SERVICE if update.old else None)
    families = new.ip_families[:1]
    if has_address and address != HEADLESS and families not in ((), old.ip_families[:1]):
        yield from update.changes(NEW_SERVICE, "ipFamilies")
    if new.type == "LoadBalancer" and (old.type == new.type or not is_known):
        yield from update.changes(NEW_SERVICE, "loadBalancerClass")
        if not is_known and new.load_balancer_class is None:
            yield InvalidField("spec.loadBalancerClass", MAYBE_DROPPED, is_certain=False)
        if (
            new.health_check_node_port
            and old.external_traffic_policy == new.external_traffic_policy
        ):
            yield from update.changes(NEW_SERVICE, "healthCheckNodePort")
    yield from _ports_and_type(old, new, address, is_known=is_known)


def _ports_and_type(
    old: ServiceSpec, new: ServiceSpec, address: str, *, is_known: bool
) -> Iterator[InvalidField]:
    # A change of the type drops the values that the new type does not allow, if they stay the same.
    misplaced = {
        "loadBalancerClass": new.type != "LoadBalancer"
        and new.load_balancer_class not in (None, old.load_balancer_class),
        "externalTrafficPolicy": not (new.has_node_ports or new.external_ips)
        and new.external_traffic_policy not in ("", old.external_traffic_policy),
        "ports.nodePort": new.type in ("", "ClusterIP") and not new.node_ports <= old.node_ports,
    }
    for name in filter(misplaced.get, misplaced):
        why = f"is not allowed with type {new.type or 'ClusterIP'}"
        yield InvalidField(f"spec.{name}", why, is_certain=is_known)
    numbered = [port for port in new.ports if port.node_port and new.has_node_ports]
    if not new.ports and address != HEADLESS and new.type != "ExternalName" and is_known:
        yield InvalidField("spec.ports", "must have a port, unless clusterIP is None")
    elif len({(port.port, port.protocol or "TCP") for port in new.ports}) < len(new.ports):
        yield InvalidField("spec.ports", "has the same port and protocol twice")
    elif len({(port.node_port, port.protocol or "TCP") for port in numbered}) < len(numbered):
        yield InvalidField("spec.ports.nodePort", "is the same for two ports of one protocol")
    elif len({port.name for port in new.ports if port.name}) < len(new.ports) > 1:
        yield InvalidField("spec.ports", "must have a different name for each port")


def taken_node_ports(
    service: Service, cluster: Snapshot, leaving: Collection[ObjectName]
) -> Iterator[InvalidField]:
    """Yield a refusal for each other Service that has one of these node ports."""
    stored = cluster.all(Service)
    held = stored.get(key_of(service), Service()).spec.node_ports
    wanted = service.spec.node_ports - held if service.spec.has_node_ports else ()
    for key, other in stored.items() if wanted else ():
        if key != key_of(service) and (taken := other.spec.node_ports.intersection(wanted)):
            field = InvalidField("spec.ports.nodePort", f"{min(taken)} is taken by Service {key}")
            stays = ObjectName.of(other) not in leaving
            yield replace(
                field, remedy=RefusalAdvice("Choose another port, or none"), is_certain=stays
            )
    lacks_ports = (not (each.spec.type or each.spec.ports) for each in stored.values())
    if wanted and key_of(service) not in stored and any(lacks_ports):
        why = "may be taken, which only a newer snapshot shows"
        yield InvalidField("spec.ports.nodePort", why, is_certain=False)


def over_service_quota(
    new: Service, document: Value, cluster: Snapshot, leaving: Collection[ObjectName]
) -> Iterator[InvalidField]:
    """Yield the quotas on load balancers and node ports that a Service would exceed.

    Upstream: pkg/quota/v1/evaluator/core/services.go Usage (v1.35.4).
    """
    stored = cluster.in_namespace(Service, new.namespace).values()
    others = [e for e in stored if e.name != new.name and ObjectName.of(e) not in leaving]
    old = cluster.get(Service, key_of(new))
    allocates = value_at(document, "spec.allocateLoadBalancerNodePorts") is not False
    for quota in cluster.in_namespace(ResourceQuota, new.namespace).values():
        for name, need in _quota_usage(new, allocates=allocates).items():
            if name in quota.spec.hard and need > (
                _quota_usage(old, allocates=allocates)[name] if old else 0
            ):
                limit = quota.spec.hard[name]
                if need + sum(_quota_usage(each)[name] for each in others) > to_whole_units(limit):
                    why = f"ResourceQuota {quota.name} allows only {limit} {name}"
                    yield InvalidField("", why, fault=ValidationFault.VALUE)


def _quota_usage(service: Service, *, allocates: bool = False) -> dict[str, int]:
    """A stored load balancer shows its node ports. A new one gets them if it `allocates`."""
    spec = service.spec
    is_balanced = service.spec.type == "LoadBalancer"
    has_all = spec.type == "NodePort" or (is_balanced and allocates)
    ports = len(spec.ports if has_all else spec.node_ports)
    return {"services.loadbalancers": int(is_balanced), "services.nodeports": ports}


def needs_dual_stack(proposal: Proposal, cluster: Snapshot) -> Iterator[InvalidField]:
    """Yield a possible refusal, unless a Service shows that the cluster has both IP families."""
    field = "spec.ipFamilyPolicy"
    stored = cluster.all(Service).values()
    was, now = (value_at(each, field) for each in (proposal.before, proposal.after))
    is_headless = value_at(proposal.after, "spec.clusterIP") == "None"
    is_new = now == "RequireDualStack" != was and not (is_headless or cluster.assumed_nodes)
    if is_new and not any(each.spec.ip_families[1:] for each in stored):
        yield InvalidField(field, "needs a cluster with IPv4 and IPv6", is_certain=False)
