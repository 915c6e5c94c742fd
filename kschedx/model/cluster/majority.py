"""Whether a StatefulSet, whose app may need a quorum, has more than half of its pods."""

from typing import Final

from kschedx.model.api.workloads.workload import Workload

_MIN_PODS_OF_QUORUM: Final = 3


def lacks_majority(item: Workload | None, ready: int, before: int) -> bool:
    """Return whether a StatefulSet that may need a quorum keeps some pods, but too few for one."""
    has_members = item is not None and item.has_ordinals and before >= _MIN_PODS_OF_QUORUM
    return has_members and 0 < 2 * ready <= before
