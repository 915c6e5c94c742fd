"""Counts the DRA devices of each node, and how many of them are allocated, for `capacity`."""

from kschedx.model.api.devices import ResourceClaim, ResourceSlice
from kschedx.model.snapshot.snapshot import Snapshot


def count_devices(snapshot: Snapshot) -> dict[str, dict[str, tuple[int, int]]] | None:
    """Return the numbers of allocated devices and of all devices, by node and by driver.

    Return None if the cluster has devices, but their claims were not read.
    """
    slices = snapshot.all(ResourceSlice).values()
    if slices and not snapshot.was_read(ResourceClaim):
        return None
    allocated = set()
    for claim in snapshot.all(ResourceClaim).values():
        if claim.status.allocation is not None:
            for result in claim.status.allocation.devices.results:
                if not result.admin_access:  # such access leaves the device free for others
                    allocated.add((result.driver, result.pool, result.device))
    # While a driver replaces the slices of a pool, only the newest generation counts.
    newest: dict[tuple[str, str], int] = {}
    for item in slices:
        pool = item.spec.driver, item.spec.pool.name
        newest[pool] = max(newest.get(pool, 0), item.spec.pool.generation)
    counts: dict[str, dict[str, tuple[int, int]]] = {}
    for item in slices:
        spec = item.spec
        pool = spec.driver, spec.pool.name
        if spec.node_name and spec.pool.generation == newest[pool]:
            by_driver = counts.setdefault(spec.node_name, {})
            taken, total = by_driver.get(spec.driver, (0, 0))
            taken += sum((*pool, device.name) in allocated for device in spec.devices)
            by_driver[spec.driver] = taken, total + len(spec.devices)
    return counts
