"""Ranking of preemption candidates by the criteria that all kube-scheduler releases share.

A *candidate* is a node on which a pending pod would fit after some lower-priority pods, the
*victims*, are evicted. If there are several candidates, the ranking decides which pods are evicted.
kschedx also reports which criterion made the difference, such as "fewest victims".

Upstream: pkg/scheduler/framework/preemption/preemption.go (v1.35.4), and
pkg/scheduler/core/generic_scheduler.go (v1.11.10), pickOneNodeForPreemption.
Differences: if several nodes tie for first place, all are returned. Upstream picks one of them.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.engine.causes.cause import NotModelled
from kschedx.replay.engine.traces import NodeTrace

_PRIORITY_OFFSET: Final = 2**31
"""An offset added to the priority of each pod that preemption would evict.

Nodes are ranked by the sum of these priorities. Without the offset, a negative priority would lower
the sum.
"""

Criterion = tuple[str, Callable[[PreemptionCandidate], float]]
"""A criterion for choosing the node on which to preempt pods, as (name, function).

The function rates a candidate node. A higher rating is better.
"""

COMMON_CRITERIA: Final[tuple[Criterion, ...]] = (
    ("fewest disruption budgets violated", lambda c: -c.budget_violation_count),
    (
        "lowest priority of its most important victim",
        lambda c: -c.victims[0].priority if c.victims else 0,
    ),
    (
        "smallest sum of its victims' priorities",
        lambda c: -sum(victim.priority + _PRIORITY_OFFSET for victim in c.victims),
    ),
    ("fewest victims", lambda c: -len(c.victims)),
)
"""The criteria for choosing the node on which to preempt pods, in order of precedence.

Every kube-scheduler release uses these.
"""


def with_rank(candidate: PreemptionCandidate, criteria: Sequence[Criterion]) -> PreemptionCandidate:
    """Return a copy of the preemption candidate with its `rank` filled in."""
    return replace(candidate, rank=tuple(rate(candidate) for _, rate in criteria))


def best_candidates(
    candidates: Mapping[str, PreemptionCandidate], criteria: Sequence[Criterion]
) -> tuple[tuple[str, ...], str]:
    """Return the best nodes for preemption, and the name of the deciding criterion.

    The candidates must have been ranked by `with_rank` with the same `criteria`. The node names are
    sorted. There are several if the nodes tie on all `criteria`. The criterion is "" if none ruled
    out a node.
    """
    remaining = list(candidates.values())
    decided_by = ""
    for index, (name, _) in enumerate(criteria):
        if len(remaining) <= 1:
            break
        highest = max(candidate.rank[index] for candidate in remaining)
        kept = [candidate for candidate in remaining if candidate.rank[index] == highest]
        if len(kept) < len(remaining):
            decided_by = name
        remaining = kept
    return tuple(sorted(candidate.node for candidate in remaining)), decided_by


def unchecked_rules(trace: NodeTrace) -> tuple[str, ...]:
    """Return sorted descriptions of the filter rules that could not be checked on a node.

    `trace` holds the node's filter results. It must contain no rejections, because they would be
    listed too.
    """
    rules = {
        cause.what if isinstance(cause, NotModelled) else f"{verdict.plugin} ({cause.sentence()})"
        for verdict in trace.verdicts
        for cause in verdict.causes
    }
    return tuple(sorted(rules))


def displaced_nominees(pod: PodView, node: str, cluster: ClusterView) -> tuple[PodView, ...]:
    """Return the pods that are nominated to `node` and have a lower priority than `pod`.

    They lose their nomination if `pod` is nominated to that node.
    """
    nominated = cluster.nominated_pods.get(node, ())
    return tuple(other for other in nominated if other.priority < pod.priority)
