"""All changes that kschedx makes to the settings of Python's garbage collector.

A snapshot, the decoded objects of a cluster, can consist of millions of Python objects, and none of
them becomes garbage while a command runs. Scanning them would waste time. So the collector is off
while a snapshot is read, and skips the snapshot afterwards.
"""

import gc
from typing import Final

lazy from kschedx.model.snapshot.on_demand import read_so_far
lazy from kschedx.model.snapshot.snapshot import Snapshot

_MIN_THRESHOLD: Final = 100_000
"""Minimum number of allocations between two garbage collections.

A higher value makes simulations use more memory and run slower.
"""


def pause_until_read() -> None:
    """Turn the collector off until a snapshot has been read."""
    gc.disable()


def resume_after_reading(snapshot: Snapshot) -> None:
    """Turn the garbage collector back on after a snapshot has been read.

    The collector will skip all objects that already exist, including the snapshot.
    """
    # Freeing the snapshot's objects one by one at the end of a command would take long. A list that
    # contains itself is never freed by reference counting, and once frozen, not by the collector.
    keep_alive: list[object] = [snapshot]
    keep_alive.append(keep_alive)
    gc.freeze()
    # Indexing the cluster allocates more objects for each pod and node, which are not garbage
    # either. So collect less often in a larger cluster.
    object_count = sum(len(read_so_far(items)) for items in snapshot.objects.values())
    gc.set_threshold(max(_MIN_THRESHOLD, 10 * object_count))
    gc.enable()


def keep_for_forks() -> None:
    """Turn the collector on in a process that runs for long, and let it skip what exists now."""
    gc.freeze()
    gc.enable()


def free_old_snapshots() -> None:
    """Free the snapshots that were read earlier and are no longer in use."""
    gc.unfreeze()
    gc.collect()
