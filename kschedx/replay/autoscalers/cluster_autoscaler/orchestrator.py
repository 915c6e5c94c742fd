"""Cluster Autoscaler's loop, which grows one node group at a time until no more pods are helped.

Upstream: core/static_autoscaler.go RunOnce; core/podlistprocessor/filter_out_schedulable.go;
core/scaleup/orchestrator ScaleUp; expander least-waste, then random (1.37).
Differences: a pod keeps its place on a coming node from one loop to the next. A group only grows
for the pods that every one of its templates takes. Limits for the whole cluster are not known.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final, TypeVar

from kschedx.base.record import Record, cached_property
from kschedx.base.work import extra_work_limit
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.autoscalers.cluster_autoscaler.binpacking import Option, estimate
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.pods import EqualPods
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template
from kschedx.replay.engine.scheduler import Scheduler

T = TypeVar("T")
Choose = Callable[[int], int]
"""A function that picks one of so many options."""

_MAX_RUNS: Final = 12
"""The most combinations of the expander's random choices that are replayed."""
_MAX_NODES_PER_SCALE_UP: Final = 1000
"""The default of --max-nodes-per-scaleup."""


class AutoscalerRun(Record, eq=False):
    """The result of the loops with one set of random choices."""

    packing: Packing
    triggered: Mapping[str, NodeGroup]
    """The group that was grown for a pod, by the pod's key."""

    @property
    def counts(self) -> Counter[NodeGroup]:
        """The number of new nodes of each group, with those that were ordered before."""
        return Counter(template.group for template in self.packing.added.values())

    def fills(self, group: NodeGroup) -> bool:
        return _room_left(group, self.counts) <= 0

    def groups_of(self, equal: EqualPods) -> set[NodeGroup]:
        """Return the groups whose new nodes take some of these pods."""
        names = (self.packing.placed.get(pod.key, "") for pod in equal.pods)
        return {self.packing.added[name].group for name in names if name in self.packing.added}

    def groups_grown_for(self, equal: EqualPods) -> set[NodeGroup]:
        return {self.triggered[pod.key] for pod in equal.pods if pod.key in self.triggered}


def _room_left(group: NodeGroup, counts: Counter[NodeGroup]) -> int:
    """Return how many more nodes a group may get. `counts` includes those ordered before."""
    sharing = filter(group.shares_room_with, {group, *counts})
    return group.headroom - sum(counts[each] - each.upcoming for each in sharing)


class Orchestrator:
    """Replays the scale-up for the waiting pods of one cluster."""

    def __init__(
        self,
        pods: Sequence[EqualPods],
        templates: Mapping[NodeGroup, Sequence[Template]],
        cluster: ClusterView,
        scheduler: Scheduler,
    ) -> None:
        """`cluster` lacks the expendable pods. `templates` has the groups that are known."""
        self._pods = pods
        self._templates = templates
        self._cluster = cluster
        self._start = Packing(cluster, scheduler)
        self._suited = cache(self._pods_that_suit)

    def orders(self) -> list[AutoscalerRun]:
        """Return what the autoscaler may order before any new node joins."""
        return list(_for_each_choice(lambda choose: self._order(self._first_packing(), choose)))

    def ends(self, freed: frozenset[str]) -> list[AutoscalerRun]:
        """Return how it may end if the scheduler fills the new nodes, and the loop goes on.

        `freed` are the nodes that only have room without their expendable pods.
        """
        real = {equal: [n for n in self._roomy[equal] if n not in freed] for equal in self._pods}

        def end(choose: Choose) -> AutoscalerRun:
            run = self._order(self._first_packing(), choose)
            triggered: dict[str, NodeGroup] = {}
            while True:
                triggered |= run.triggered
                packing = self._scheduled(run, real)
                run = self._order(packing.fork(), choose)
                if not run.triggered:
                    return AutoscalerRun(packing, triggered)

        return list(_for_each_choice(end))

    def _scheduled(self, run: AutoscalerRun, nodes: dict[EqualPods, list[str]]) -> Packing:
        """Return the run's nodes as the scheduler fills them, in the order of its queue."""
        packing = self._start.fork()
        for template in run.packing.added.values():
            packing.add(template)
        packing.schedule(self._pods, nodes)
        return packing

    def _first_packing(self) -> Packing:
        packing = self._start.fork()
        for group, templates in self._templates.items():
            for _ in range(min(group.upcoming, _MAX_NODES_PER_SCALE_UP)):
                packing.add(templates[0])
        return packing

    def _order(self, packing: Packing, choose: Choose) -> AutoscalerRun:
        triggered: dict[str, NodeGroup] = {}
        while True:
            packing.schedule(self._pods, self._roomy)
            counts = AutoscalerRun(packing, {}).counts
            found = (self._option(packing, group, counts) for group in self._templates)
            options = [(option.waste, option) for option in found if option is not None]
            if not options:
                return AutoscalerRun(packing, triggered)
            least = min(waste for waste, _ in options)
            best = [option for waste, option in options if waste == least]
            option = best[choose(len(best))]
            triggered |= {pod.key: option.template.group for pod in option.pods}
            packing = option.packing

    def _option(
        self, packing: Packing, group: NodeGroup, counts: Counter[NodeGroup]
    ) -> Option | None:
        limit = min(_room_left(group, counts), _MAX_NODES_PER_SCALE_UP)
        if limit <= 0 or not group.headroom:
            return None
        first, *others = self._templates[group]
        pods = [equal for equal in self._suited(group) if packing.waiting(equal)]
        for template in others if any(not equal.is_local for equal in pods) else ():
            larger = packing.fork()
            name = larger.add(template)
            pods = [equal for equal in pods if equal.is_local or _fits(equal, name, larger)]
        return estimate(packing, first, pods, limit) if pods else None

    def _pods_that_suit(self, group: NodeGroup) -> list[EqualPods]:
        """Return the pods that no template of the group rejects by itself."""
        nodes = [template.example for template in self._templates[group]]
        return [
            equal
            for equal in self._pods
            if (rules := self._start.first_rules(equal)) is not None
            and not any(map(rules.rejected_by_node_alone, nodes))
        ]

    @cached_property
    def _roomy(self) -> dict[EqualPods, list[str]]:
        """The present nodes that have the cpu and memory for a pod."""
        roomy = {}
        for equal in self._pods:
            requests = equal.pods[0].requests
            views = self._cluster.nodes_with_free(
                {name: requests.get(name, 0) for name in (CPU, MEMORY)}
            )
            rules = self._start.first_rules(equal) if views else None
            roomy[equal] = [n.name for n in views if rules and not rules.rejected_by_node_alone(n)]
        return roomy


def _fits(equal: EqualPods, node: str, packing: Packing) -> bool:
    rules = packing.rules(packing.waiting(equal)[0], equal)
    return rules is not None and rules.fits(packing.node(node))


def _for_each_choice(run: Callable[[Choose], T]) -> Iterator[T]:
    """Yield the results of `run` with different choices, those that differ early first."""
    is_enough = extra_work_limit(1 / 4)
    queue = deque[tuple[int, ...]]([()])
    for _ in range(_MAX_RUNS):
        fixed, made = queue.popleft(), list[int]()

        def choose(options: int, fixed: tuple[int, ...] = fixed, made: list[int] = made) -> int:
            if len(made) >= len(fixed):
                queue.extend((*made, other) for other in range(1, options))
            made.append(fixed[len(made)] if len(made) < len(fixed) else 0)
            return made[-1]

        yield run(choose)
        if not queue or is_enough():
            return
