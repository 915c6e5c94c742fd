"""Resource arithmetic as Karpenter does it, with exact amounts in thousandths.

It is used to decide whether pods fit a node, and whether a node fits a NodePool's limits. Every
resource is counted in thousandths of its unit: one cpu, one byte and one pod are each 1000. "Room"
means free resources.

Upstream: sigs.k8s.io/karpenter pkg/utils/resources/resources.go (v1.15.0).
"""

from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.base.caching import cached_by_identity
from kschedx.model.api import quantity
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.scheduling.accounting import Accounting, pod_requests

NODES: Final = "nodes"
"""The name of the pseudo-resource by which a NodePool limits its number of nodes."""
_ACCOUNTING: Final = Accounting()

ResourceAmounts = Mapping[str, int]
"""Resource amounts in thousandths, by resource name."""


def total(*amounts: ResourceAmounts) -> dict[str, int]:
    """Add up several maps of resource amounts, resource by resource."""
    result: dict[str, int] = {}
    for summand in amounts:
        for name, value in summand.items():
            result[name] = result.get(name, 0) + value
    return result


def subtract(room: ResourceAmounts, taken: ResourceAmounts) -> dict[str, int]:
    """Subtract `taken` from each resource in `room`."""
    return {name: value - taken.get(name, 0) for name, value in room.items()}


def largest(amounts: Iterable[ResourceAmounts]) -> dict[str, int]:
    """Merge several maps of resource amounts, keeping the largest amount of each resource."""
    result: dict[str, int] = {}
    for candidate in amounts:
        for name, value in candidate.items():
            if name not in result or value > result[name]:
                result[name] = value
    return result


def smallest(first: ResourceAmounts, second: ResourceAmounts) -> dict[str, int]:
    """Return the smaller amount for each resource that appears in both mappings."""
    return {name: min(value, second[name]) for name, value in first.items() if name in second}


def fits(need: ResourceAmounts, room: ResourceAmounts) -> bool:
    """Return whether `need` fits into the free resources in `room`.

    The result is false if any amount in `room` is negative.
    """
    for name, value in need.items():  # asked millions of times: loops are faster than all()
        if value > room.get(name, 0):
            return False
    return not room or min(room.values()) >= 0


def _requests_of(pod: Pod) -> ResourceAmounts:
    return {**pod_requests(pod, _ACCOUNTING, use_status=True), PODS: 1000}


requests_of: Final = cached_by_identity(_requests_of, 65536)
"""Returns a pod's resource requests, including one unit of the `pods` resource."""


def format_amount(resource: str, value: int) -> str:
    """Format an amount, given in thousandths, for display to users."""
    return quantity.show_amount(resource, quantity.from_thousandths(resource, value))


def to_quantity(resource: str, value: int) -> str:
    """Format an amount as a Kubernetes quantity for a manifest.

    `value` is in thousandths. The result is never rounded down.
    """
    return quantity.format_exact(resource, quantity.from_thousandths(resource, value))
