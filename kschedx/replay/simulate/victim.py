"""One preempted pod in a simulation, and what becomes of its replacement.

Chance may decide which pods are preempted, and where their replacements go. So the victims of one
order of events are compared with those of the others, and keep only what holds in all of them.
"""

import enum
from collections import Counter
from collections.abc import Iterator, Sequence

from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.references import ObjectName


class Aftermath(enum.StrEnum):
    """What becomes of a preempted pod."""

    MOVES = "moves"
    """Its replacement gets a node."""
    GETS_NEW_NODE = "gets-new-node"
    """Its replacement waits for a node that an autoscaler adds."""
    STAYS_PENDING = "stays-pending"
    """Its replacement gets no node."""
    MAY_STAY_PENDING = "may-stay-pending"
    """The order of events decides whether its replacement gets a node."""
    GONE = "gone"
    """It has no controller, so nothing replaces it."""
    FAILS_JOB = "fails-job"
    """Its loss fails its Job for good."""
    REPLACED = "replaced"
    """It is an old pod of the preempting workload, whose rollout replaces it anyway."""
    NOT_CHECKED = "not-checked"
    """It is not known whether its replacement gets a node."""


class PreemptedPod(Record):
    """A pod that the scheduler preempts."""

    key: str
    """The pod's "namespace/name"."""
    workload: ObjectName
    priority: int
    node: str
    aftermath: Aftermath
    new_node: str = ""
    """The node of its replacement; empty if it gets none, or if chance decides which."""


def victims_across(runs: Sequence[Sequence[PreemptedPod]]) -> Iterator[PreemptedPod]:
    """Yield the victims of the first of several orders of events, with what holds in all orders."""
    for victim in runs[0]:
        by_run = [[pod for pod in run if pod.workload == victim.workload] for run in runs]
        own, *others = filter(None, by_run)
        aftermaths = {pod.aftermath for pods in (own, *others) for pod in pods}
        counts = Counter(pod.aftermath for pod in own)
        varies = any(Counter(pod.aftermath for pod in pods) != counts for pods in others)
        new_nodes = Counter(pod.new_node for pod in own)
        if varies and len(aftermaths) > 1 and aftermaths & _LACKS_NODE:
            yield replace(victim, aftermath=Aftermath.MAY_STAY_PENDING, new_node="")
        elif any(Counter(pod.new_node for pod in pods) != new_nodes for pods in by_run):
            yield replace(victim, new_node="")
        else:
            yield victim


_LACKS_NODE = frozenset((Aftermath.STAYS_PENDING, Aftermath.MAY_STAY_PENDING))
