"""Whether a StatefulSet, whose app may need a quorum, keeps more than half of its pods.

An app such as etcd or ZooKeeper stops working without a majority of its members, even though some
pods are still Ready. No object says whether an app needs a quorum, so any StatefulSet of three or
more pods is taken to be at risk.
"""

from typing import Final

from kschedx.model.api.workloads.workload import Workload

_MIN_PODS_OF_QUORUM: Final = 3


def lacks_majority(item: Workload | None, ready: int, before: int) -> bool:
    """Return whether a StatefulSet that may need a quorum keeps some pods, but too few for one.

    `before` is the number of its pods before a disruption, and `ready` is how many remain Ready.
    The result is False for other kinds of workloads, and if no pod at all is Ready.
    """
    may_need_quorum = item is not None and item.has_ordinals and before >= _MIN_PODS_OF_QUORUM
    return may_need_quorum and 0 < 2 * ready <= before
