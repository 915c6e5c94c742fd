"""The candidate nodes in the report of `kschedx preempt`.

A candidate is a node on which the pod would fit after pods of lower priority, the victims, were
evicted. In a large cluster, the real scheduler compares only some of the candidates, starting at a
random node. So this module also works out which nodes it may end up choosing.
"""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.diagnosis.forecasts.if_pods_leave import Victim, victims_of
from kschedx.model.cluster.wording.references import PodReference
from kschedx.output.markers import Hidden, NodeNames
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
        """Build the report's entry from the result of the scheduler's dry run on one node."""
        victims = candidate.victims
        highest_priority = max((victim.priority for victim in victims), default=0)
        start_times = [
            victim.pod.status.start_time
            for victim in victims
            if victim.priority == highest_priority
        ]
        return cls(
            node=candidate.node,
            chosen=chosen,
            victims=victims_of(candidate),
            spared=tuple(PodReference.of(pod.pod) for pod in candidate.spared),
            equals=tuple(PodReference.of(pod.pod) for pod in candidate.alternative_victims),
            violations=candidate.budget_violation_count,
            highest_priority=highest_priority,
            priority_sum=sum(victim.priority + _PRIORITY_OFFSET for victim in victims),
            started=min((start for start in start_times if start), default=""),
            rank=candidate.rank,
        )


class Shortlist(Record):
    """The limit on how many candidate nodes the real scheduler compares for preemption.

    The scheduler stops searching once it has found that many.
    """

    size: int
    """Number of candidates after which the scheduler stops searching."""
    potential: int
    """Number of nodes on which the scheduler could try preemption."""
    may_nominate: NodeNames
    """The nodes that may be nominated, depending on where the scheduler starts its search."""


def possible_nominations(
    potential: Sequence[str], ranked: Sequence[RankedCandidate], size: int
) -> tuple[str, ...]:
    """Return the nodes that the scheduler may nominate, depending on where its search starts.

    `potential` has the nodes on which the scheduler can try preemption, in its order. It starts at
    a random one of them and collects `size` candidates. If all of those violate a disruption
    budget, it continues until it finds one that does not. It then nominates the best one collected.
    """
    by_node = {candidate.node: candidate for candidate in ranked}
    in_search_order = [by_node[name] for name in potential if name in by_node]
    possible_nodes: set[str] = set()
    for start in range(len(in_search_order)):
        collected: list[RankedCandidate] = []
        # The search wraps around at the end of the list.
        for candidate in (*in_search_order[start:], *in_search_order[:start]):
            collected.append(candidate)
            if len(collected) >= size and any(not other.violations for other in collected):
                break
        best_rank = max(other.rank for other in collected)
        possible_nodes.update(other.node for other in collected if other.rank == best_rank)
    return tuple(sorted(possible_nodes))
