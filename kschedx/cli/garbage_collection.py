"""All changes that kschedx makes to the settings of Python's garbage collector.

A snapshot has millions of objects, and none of them becomes garbage. Scanning them would waste
time.
"""

import gc
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from kschedx.model.snapshot.snapshot import Snapshot

_MIN_THRESHOLD: Final = 100_000
"""Minimum number of allocations between two garbage collections.

A higher value makes simulations use more memory and run slower.
"""


def pause_until_read() -> None:
    """Turn the collector off until a snapshot has been read."""
    gc.disable()


def resume_after_reading(snapshot: "Snapshot") -> None:
    """Turn the garbage collector back on after a snapshot has been read.

    The collector will skip all objects that already exist, including the snapshot.
    """
    # A frozen cycle keeps the objects until the process ends: freeing them one by one takes long.
    kept: list[object] = [snapshot]
    kept.append(kept)
    gc.freeze()
    objects = sum(map(len, snapshot.objects.values()))
    gc.set_threshold(max(_MIN_THRESHOLD, 10 * objects))  # the views of a cluster are no garbage
    gc.enable()


def free_old_snapshots() -> None:
    """Free the snapshots that were read earlier and are no longer in use."""
    gc.unfreeze()
    gc.collect()
