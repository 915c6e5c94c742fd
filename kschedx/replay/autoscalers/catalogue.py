"""The catalogue of known instance types that Karpenter can choose from.

To predict whether Karpenter adds a node for a pod, kschedx must know which machines are for sale.
Karpenter asks the cloud for that, which kschedx cannot do. So the types come from the user's file,
from a built-in table of EC2 types, or from the nodes that the cluster already has.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.karpenter import Amounts, EC2NodeClass, InstanceType, NodePool, Offering
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import CPU, to_whole_units
from kschedx.model.api.selectors import EXISTS, IN, NodeSelectorRequirement
from kschedx.model.ecosystem.karpenter import (
    AWS,
    CAPACITY_TYPE,
    CORE_LABELS,
    INITIALIZED,
    INSTANCE_TYPE,
    INSTANCE_TYPE_LABELS,
    NODE_POOL,
    PROVIDERS,
    ZONE,
    Ec2Types,
    Provider,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.machines import ParsedInstanceType, parse_instance_type
from kschedx.replay.autoscalers.reasons import Why

_LABELS_SET_ELSEWHERE: Final = frozenset({CAPACITY_TYPE, ZONE, INSTANCE_TYPE, NODE_POOL})
"""The labels that come from a type's name, its offerings or its NodePool, and are not copied."""


_Ec2Pools = dict[tuple[Ec2Types, tuple[str, ...]], list[str]]
"""The names of NodePools on EC2, grouped by their provider's settings and their zones."""


class Catalogue(Record):
    """The instance types available to Karpenter, and the source of that information."""

    instance_types: tuple[ParsedInstanceType, ...]
    source: Why
    """The note that says where the instance types came from."""
    incomplete_pools: frozenset[str] = frozenset()
    """Names of the NodePools whose list of instance types is incomplete.

    If no listed type suits a pod, Karpenter may still know one that does.
    """


def catalogue(
    snapshot: Snapshot,
    ec2: Callable[[], Iterable[InstanceType]],
    given: Sequence[InstanceType] = (),
) -> Catalogue:
    """Build the catalogue of instance types that Karpenter can choose from.

    `given` is the user's own list, which is used if it is not empty. Otherwise, NodePools on AWS
    use the table of EC2 instance types that the function `ec2` returns. Other NodePools use the
    types of existing nodes. The capacity that an existing node reports overrides the capacity in
    the table.
    """
    node_pools = snapshot.all(NodePool).values()
    ec2_pools: _Ec2Pools = {}
    for pool in node_pools:
        provider = PROVIDERS.get(pool.provider, Provider()).ec2
        # `ec2` is None for other clouds. The names in a redacted snapshot may not match the table.
        if provider is not None and not snapshot.redacted:
            ec2_pools.setdefault((provider, _zones(pool, snapshot)), []).append(pool.name)
    if given:
        domains = {provider.domain for provider, _ in ec2_pools}
        return Catalogue(
            tuple(
                parse_instance_type(_with_label_domains(instance_type, domains))
                for instance_type in given
            ),
            Why.TYPES_FROM_FILE,
        )
    types_in_use = _types_in_use(snapshot)
    other_pools = {pool.name for pool in node_pools}.difference(*ec2_pools.values())
    types = _types_from_ec2_table(ec2, ec2_pools, types_in_use) if ec2_pools else []
    if other_pools:
        pool_names = tuple(sorted(other_pools))
        types += (
            parse_instance_type(replace(instance_type, node_pools=pool_names))
            for instance_type in types_in_use.values()
        )
    source = Why.TYPES_FROM_EC2 if ec2_pools else Why.TYPES_FROM_NODES
    return Catalogue(tuple(types), source, frozenset(other_pools))


def _types_from_ec2_table(
    ec2: Callable[[], Iterable[InstanceType]],
    ec2_pools: _Ec2Pools,
    types_in_use: Mapping[str, InstanceType],
) -> list[ParsedInstanceType]:
    """Return each EC2 instance type once for every set of NodePools that can get it."""
    types = []
    for instance_type in ec2():
        for (provider, zones), pool_names in ec2_pools.items():
            parsed = _offered_types(ec2, provider, zones).get(instance_type.name)
            if parsed is None:
                continue
            if instance_type.name in types_in_use:
                corrected = _with_reported_capacity(instance_type, types_in_use[instance_type.name])
                parsed = _parse_offered(corrected, provider, zones)
            types.append(replace(parsed, node_pools=tuple(pool_names)))
    return types


@lru_cache(maxsize=16)  # `watch` and `mcp` read the same cluster again and again
def _offered_types(
    ec2: Callable[[], Iterable[InstanceType]], provider: Ec2Types, zones: tuple[str, ...]
) -> Mapping[str, ParsedInstanceType]:
    """Return the EC2 instance types that a provider offers in these zones, by name."""
    return {
        instance_type.name: _parse_offered(instance_type, provider, zones)
        for instance_type in ec2()
        if _is_offered(instance_type, provider)
    }


def _parse_offered(
    instance_type: InstanceType, provider: Ec2Types, zones: Sequence[str]
) -> ParsedInstanceType:
    """Parse an EC2 instance type as a provider offers it, with each offering in every zone."""
    offerings = (
        replace(offering, zone=zone)
        for offering in instance_type.offerings
        for zone in zones or ("",)  # "" stands for any zone
    )
    instance_type = replace(
        _with_provider_settings(instance_type, provider), offerings=tuple(offerings)
    )
    return parse_instance_type(instance_type)


def node_class_of(node_pool: NodePool, snapshot: Snapshot) -> EC2NodeClass | None:
    """Return the NodePool's EC2NodeClass; None if it was not read or the provider is not AWS."""
    name = node_pool.spec.template.spec.node_class_ref.name
    return snapshot.get(EC2NodeClass, name) if node_pool.provider == AWS else None


def _zones(node_pool: NodePool, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the zones of the NodePool's subnets.

    If these are unknown, return the zones of the cluster's nodes.
    """
    node_class = node_class_of(node_pool, snapshot)
    zones = (
        {subnet.zone for subnet in node_class.status.subnets} if node_class is not None else set()
    )
    if not zones:
        zones = {node.labels.get(ZONE, "") for node in snapshot.all(Node).values()}
    return tuple(sorted(filter(None, zones)))


def _is_offered(instance_type: InstanceType, provider: Ec2Types) -> bool:
    size = instance_type.name.partition(".")[2]  # "large" in "m5.large"
    return (
        size not in provider.left_out_sizes
        and to_whole_units(instance_type.capacity[CPU]) >= provider.min_cpu
    )


def _with_provider_settings(item: InstanceType, provider: Ec2Types) -> InstanceType:
    """Adapt an instance type to the settings of a Karpenter provider.

    In label keys, the provider's own prefix replaces "karpenter.k8s.aws". The type's allocatable
    pods are capped at the provider's maximum.
    """
    if provider.max_pods is not None and item.allocatable is not None:
        pods = min(
            to_whole_units(item.allocatable.get("pods", provider.max_pods)), provider.max_pods
        )
        item = replace(item, allocatable={**item.allocatable, "pods": pods})
    return _with_label_domains(item, {provider.domain})


def _with_label_domains(item: InstanceType, domains: Collection[str]) -> InstanceType:
    """Return a copy of the instance type with other prefixes in its label keys.

    A label such as "karpenter.k8s.aws/instance-cpu" becomes "<domain>/instance-cpu", once for each
    domain in `domains`.
    """
    if set(domains) <= {AWS}:
        return item
    requirements = (
        replace(requirement, key=requirement.key.replace(AWS, domain))
        for requirement in item.requirements
        for domain in sorted(domains)
    )
    return replace(item, requirements=tuple(dict.fromkeys(requirements)))


def _with_reported_capacity(item: InstanceType, reported: InstanceType) -> InstanceType:
    return replace(item, capacity=reported.capacity, allocatable=reported.allocatable)


def _types_in_use(snapshot: Snapshot) -> dict[str, InstanceType]:
    """Return the instance types of the nodes that Karpenter created, keyed by type name.

    Each type is assumed to be available in all zones in which these nodes run. The same goes for
    their capacity types, such as "spot".
    """
    nodes = [
        node
        for node in snapshot.all(Node).values()
        if node.labels.get(NODE_POOL) and node.labels.get(INITIALIZED)
    ]
    zones_and_capacity_types = sorted(
        {(node.labels.get(ZONE, ""), node.labels.get(CAPACITY_TYPE, "")) for node in nodes}
    )
    offerings = tuple(
        Offering(zone=zone, capacity_type=capacity_type)
        for zone, capacity_type in zones_and_capacity_types
    )
    types: dict[str, InstanceType] = {}
    for node in nodes:
        name = node.labels.get(INSTANCE_TYPE, "")
        if name and name not in types:
            types[name] = InstanceType(
                name=name,
                requirements=tuple(_instance_type_labels(node)),
                capacity=_without_attach_limits(node.status.capacity),
                allocatable=_without_attach_limits(node.status.allocatable),
                offerings=offerings,
            )
    return types


def _instance_type_labels(node: Node) -> Iterable[NodeSelectorRequirement]:
    """Yield the labels that describe a node's instance type, as requirements.

    If the node lacks a label that every instance type has, any value is allowed. Optional labels
    that the node lacks, such as those for GPUs, are left out.
    """
    for label in sorted(INSTANCE_TYPE_LABELS - _LABELS_SET_ELSEWHERE):
        if label in node.labels:
            yield NodeSelectorRequirement(label, IN, (node.labels[label],))
        elif label in CORE_LABELS:
            yield NodeSelectorRequirement(label, EXISTS)


def _without_attach_limits(amounts: Amounts) -> Amounts:
    return {name: value for name, value in amounts.items() if not name.startswith("attachable-")}
