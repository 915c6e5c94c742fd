"""The devices that are already allocated in the cluster, and the claims that hold them.

Upstream: plugins/dynamicresources/allocateddevices.go, dra_manager.go (v1.37.2),
GatherAllocatedState.
Differences: none.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from kschedx.api.devices import ResourceClaim
from kschedx.api.quantity import nano
from kschedx.api.record import Record
from kschedx.schedulers.kube.devices.published import DeviceId


class Allocated(Record, eq=False):
    """The devices that are allocated to claims in the cluster.

    Allocations with admin access are left out.
    """

    whole: Mapping[DeviceId, ResourceClaim]
    """The claim that holds each exclusively allocated device."""
    shares: Mapping[DeviceId, tuple[ResourceClaim, ...]]
    """The claims that hold a share of each shared device."""
    consumed: Mapping[DeviceId, Mapping[str, int]]
    """The capacity that is already in use, by shared device and by capacity name.

    Amounts are integers in units of 10^-9.
    """

    def holders(self, device: DeviceId) -> tuple[ResourceClaim, ...]:
        whole = self.whole.get(device)
        return self.shares.get(device, ()) if whole is None else (whole,)


def collect_allocated(claims: Iterable[ResourceClaim], *, shares: bool) -> Allocated:
    """Collect the devices allocated to these claims."""
    whole: dict[DeviceId, ResourceClaim] = {}
    holders: dict[DeviceId, tuple[ResourceClaim, ...]] = {}
    consumed: dict[DeviceId, dict[str, int]] = {}
    for claim in claims:
        allocation = claim.status.allocation
        for result in allocation.devices.results if allocation is not None else ():
            if result.admin_access:
                continue
            device = result.driver, result.pool, result.device
            if not shares or result.share_id is None:
                whole[device] = claim
                continue
            holders[device] = (*holders.get(device, ()), claim)
            if result.consumed_capacity:
                total = consumed.setdefault(device, defaultdict(int))
                for name, quantity in result.consumed_capacity.items():
                    total[name] += nano(quantity)
    return Allocated(whole, holders, consumed)
