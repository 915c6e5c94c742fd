"""The nodes on which preemption would make room, and those that the scheduler may choose."""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.published import Hidden, NodeNames
from kschedx.base.record import Record
from kschedx.diagnosis.explain.forecasts.if_pods_leave import Victim, victims_of
from kschedx.model.cluster.references import PodReference
from kschedx.replay.engine.attempt import PreemptionCandidate

_PRIORITY_OFFSET: Final = 2**31
"""The offset that the scheduler adds to each victim's priority before summing the priorities.

With it, every additional victim raises the sum, even one with a negative priority.
"""


class RankedCandidate(Record):
    """A node where the pod would fit after evictions."""

    node: str
    chosen: bool
    """Whether this node is the best candidate, or ties with the best."""
    victims: tuple[Victim, ...]
    """The pods that would be evicted, the most important first."""
    spared: tuple[PodReference, ...]
    """The pods of lower priority on this node that would not have to be evicted."""
    equals: tuple[PodReference, ...]
    """Pods that are as important as one of the victims, but were not chosen for eviction.

    The real scheduler may evict one of them instead of that victim.
    """
    violations: int
    """Number of evictions that violate a disruption budget."""
    highest_priority: int
    """The highest priority among the victims."""
    priority_sum: int
    """The sum of the victims' priorities. As in the scheduler, 2**31 is added to each."""
    started: str
    """The earliest start time among the victims with the highest priority; empty if unknown."""
    rank: Hidden[tuple[float, ...]]
    """The scheduler's values for this node, in the order of its criteria. Higher is better."""

    @classmethod
    def of(cls, candidate: PreemptionCandidate, *, chosen: bool) -> Self:
        victims = candidate.victims
        highest = max((victim.priority for victim in victims), default=0)
        starts = [v.pod.status.start_time for v in victims if v.priority == highest]
        return cls(
            node=candidate.node,
            chosen=chosen,
            victims=victims_of(candidate),
            spared=tuple(PodReference.of(pod.pod) for pod in candidate.spared),
            equals=tuple(PodReference.of(pod.pod) for pod in candidate.equivalent_pods),
            violations=candidate.violations,
            highest_priority=highest,
            priority_sum=sum(victim.priority + _PRIORITY_OFFSET for victim in victims),
            started=min((start for start in starts if start), default=""),
            rank=candidate.rank,
        )


class Shortlist(Record):
    """The limit on how many candidate nodes the real scheduler compares for preemption.

    It stops searching once it has found that many.
    """

    size: int
    """Number of candidates after which the scheduler stops searching."""
    potential: int
    """Number of nodes on which the scheduler could try preemption."""
    may_nominate: NodeNames
    """The nodes that may be nominated, depending on where the scheduler starts its search."""


def may_nominate(
    potential: Sequence[str], ranked: Sequence[RankedCandidate], size: int
) -> tuple[str, ...]:
    """Return the nodes that the scheduler may nominate, depending on where its search starts.

    The scheduler starts at a random node in `potential` and collects `size` candidates. If all of
    them violate a disruption budget, it continues until it finds one that does not. It then
    nominates the best candidate collected.
    """
    by_node = {candidate.node: candidate for candidate in ranked}
    ring = [by_node[name] for name in potential if name in by_node]
    best: set[str] = set()
    for start in range(len(ring)):
        run: list[RankedCandidate] = []
        for candidate in (*ring[start:], *ring[:start]):
            run.append(candidate)
            if len(run) >= size and any(not one.violations for one in run):
                break
        top = max(candidate.rank for candidate in run)
        best.update(candidate.node for candidate in run if candidate.rank == top)
    return tuple(sorted(best))
