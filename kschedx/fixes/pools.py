"""The changes of NodePools and node groups with which an autoscaler adds a node for a pod."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from kschedx.api.karpenter import NodePool
from kschedx.api.pod import Pod
from kschedx.api.quantity import exact, from_thousandths, milli
from kschedx.api.record import Record, replace
from kschedx.api.selectors import IN
from kschedx.api.work import SearchKind
from kschedx.autoscalers.factory import AutoscalerFactory
from kschedx.autoscalers.scale_up import ScaleUp
from kschedx.autoscalers.shortfalls import LimitsInUse, Shortfall, ValueNotAllowed
from kschedx.cluster.pools import pools_of
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.node_groups import KARPENTER
from kschedx.engine.scheduler import Scheduler
from kschedx.fixes.edits.autoscaler import (
    AllowCapacityType,
    NodePoolEdit,
    RaiseNodePoolLimit,
)
from kschedx.fixes.fix import Fix, Fixes, steps
from kschedx.fixes.harm import harm
from kschedx.fixes.node_groups import NodeGroupSearch
from kschedx.fixes.outcomes import Outcomes
from kschedx.fixes.search import FixProblem, SearchLimits, Trial, search


class PoolFixSearch(Record):
    """The inputs of the search for changes of the pools that add no node for a pod."""

    pod: Pod
    cluster: ClusterView
    scheduler: Scheduler
    autoscaler: AutoscalerFactory
    outcomes: Outcomes | None

    def run(self, scale_up: ScaleUp) -> dict[str, Fixes]:
        """Return the fixes of each pool that has a shortfall, by the name in its answer."""
        found = self._of_node_groups(scale_up)
        for answer in (each for each in scale_up.answers if each.shortfalls):
            node_pool = self.cluster.snapshot.all(NodePool)[answer.name]
            edits = (edit for each in answer.shortfalls for edit in _edits(node_pool, each))
            found[answer.name] = search(_NodePoolProblem(edits, self), SearchLimits(max_fixes=1))
        return found

    def _of_node_groups(self, scale_up: ScaleUp) -> dict[str, Fixes]:
        if self.outcomes is None or pools_of(self.cluster).status is None or scale_up.reason:
            return {}
        edits = NodeGroupSearch(self.pod, self.outcomes).run(scale_up.suitable_groups)
        if not edits:
            return {}
        names = (a.name for a in scale_up.answers if a.name.startswith(f"{edits[0].group} in "))
        fix = Fix(edits, steps=steps(edits, self.pod, self.cluster))
        return {next(names, edits[0].group): Fixes((fix,))}


@dataclass
class _NodePoolProblem(FixProblem[Trial]):
    """The search for an edit of one NodePool. Testing an edit takes a whole provisioning pass."""

    edits: Iterable[NodePoolEdit]
    given: PoolFixSearch
    kind = SearchKind.NODE_POOL_CHANGES

    def trials(self) -> Iterator[Trial]:
        return (Trial((edit,)) for edit in self.edits)

    def replay(self, trial: Trial) -> Fix | None:
        pod, cluster = self.given.pod, self.given.cluster
        added = self.given.autoscaler(trial.edits[0].apply_to_cluster(cluster)).plans([pod])[0]
        if not any(pod.key in node.pods for node in added):
            return None
        reason = harm(trial.edits, pod, cluster)
        effects = (f"{KARPENTER} would then add a node.",)
        return Fix(trial.edits, f"{KARPENTER} adds a node", harm=reason, effects=effects)

    def describe(self, fix: Fix) -> Fix:
        return replace(fix, steps=steps(fix.edits, self.given.pod, self.given.cluster))


def _edits(node_pool: NodePool, shortfall: Shortfall) -> Iterator[NodePoolEdit]:
    """Yield edits that may make the NodePool accept the pod, the smallest edit first."""
    if isinstance(shortfall, LimitsInUse):
        limits = node_pool.spec.limits
        higher = (
            tuple(
                (name, exact(name, from_thousandths(name, milli(limits[name]) + size[name] - rest)))
                for name, rest in shortfall.left.items()
                if size.get(name, 0) > rest
            )
            for size in shortfall.sizes
        )
        for raised in filter(None, dict.fromkeys(higher)):
            yield RaiseNodePoolLimit(node_pool.name, raised)
    elif isinstance(shortfall, ValueNotAllowed):
        for place, each in enumerate(node_pool.spec.template.spec.requirements):
            if (each.key, each.operator) == (shortfall.label, IN):
                yield AllowCapacityType(node_pool.name, shortfall.value, place)
