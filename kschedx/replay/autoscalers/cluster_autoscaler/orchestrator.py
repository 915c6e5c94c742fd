"""Cluster Autoscaler's loop, which grows one node group at a time until no more pods are helped.

It answers "which nodes does the autoscaler add for all pending pods together?". If several groups
would waste equally little, the real autoscaler picks one at random. So the loop is replayed with
different choices, and each replay gives one `AutoscalerRun`.

A `Packing` is a working copy of the cluster, to which nodes and pods are added on trial. A
`Template` describes a node that a group may get, and `EqualPods` are interchangeable pending pods.

Upstream: core/static_autoscaler.go RunOnce; core/podlistprocessor/filter_out_schedulable.go;
core/scaleup/orchestrator ScaleUp; expander least-waste, then random (1.37).
Differences: a pod keeps its place on a coming node from one loop to the next. A group only grows
for the pods that every one of its templates takes. Limits for the whole cluster are not known.
"""

from collections import Counter, deque
from collections.abc import Callable, Mapping, Sequence
from functools import cache, cached_property
from typing import Final

from kschedx.base.record import Record
from kschedx.base.work import extra_work_limit
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.autoscalers.cluster_autoscaler.binpacking import (
    ScaleUpOption,
    estimate_scale_up,
)
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.pods import EqualPods
from kschedx.replay.autoscalers.cluster_autoscaler.templates import Template
from kschedx.replay.engine.scheduler import Scheduler

Choose = Callable[[int], int]
"""A function that takes a number of options, and returns the index of the one to pick."""

_MAX_RUNS: Final = 12
"""The most combinations of the expander's random choices that are replayed."""
_MAX_NODES_PER_SCALE_UP: Final = 1000
"""The default of --max-nodes-per-scaleup."""


class AutoscalerRun(Record, eq=False):
    """The result of replaying the autoscaler with one sequence of random choices."""

    packing: Packing
    grown_group_by_pod: Mapping[str, NodeGroup]
    """The group that was grown for a pod, by the pod's key."""

    @property
    def new_node_counts(self) -> Counter[NodeGroup]:
        """The number of new nodes of each group, including those of a scale-up in progress."""
        return Counter(template.group for template in self.packing.added_nodes.values())

    def fills(self, group: NodeGroup) -> bool:
        """Return whether the run leaves the group no room for another node."""
        return _room_left(group, self.new_node_counts) <= 0

    def groups_hosting(self, replicas: EqualPods) -> set[NodeGroup]:
        """Return the groups whose new nodes take some of these pods."""
        names = (self.packing.placed.get(pod.key, "") for pod in replicas.pods)
        return {
            self.packing.added_nodes[name].group
            for name in names
            if name in self.packing.added_nodes
        }

    def groups_grown_for(self, replicas: EqualPods) -> set[NodeGroup]:
        """Return the groups that were grown for these pods, even if other pods got the nodes."""
        return {
            self.grown_group_by_pod[pod.key]
            for pod in replicas.pods
            if pod.key in self.grown_group_by_pod
        }


def _room_left(group: NodeGroup, new_nodes: Counter[NodeGroup]) -> int:
    """Return how many more nodes a group may get, given `AutoscalerRun.new_node_counts`."""
    sharing_maximum = filter(group.shares_maximum_with, {group, *new_nodes})
    # `headroom` already allows for the upcoming nodes of a scale-up in progress.
    ordered_in_run = sum(new_nodes[other] - other.upcoming_node_count for other in sharing_maximum)
    return group.headroom - ordered_in_run


class Orchestrator:
    """Replays the scale-up for the waiting pods of one cluster."""

    def __init__(
        self,
        pods: Sequence[EqualPods],
        templates: Mapping[NodeGroup, Sequence[Template]],
        cluster: ClusterView,
        scheduler: Scheduler,
    ) -> None:
        """Prepare the replay for the pending `pods`.

        `cluster` must lack the expendable pods, whose priority is so low that the autoscaler
        ignores them. `templates` has only the groups that are in the autoscaler's status and have a
        template.
        """
        self._pods = pods
        self._templates = templates
        self._cluster = cluster
        self._start = Packing(cluster, scheduler)
        self._suitable_pods = cache(self._find_suitable_pods)

    def possible_scale_ups(self) -> tuple[list[AutoscalerRun], bool]:
        """Return the results of scaling up before any new node joins, and whether those are all."""

        def replay(choose: Choose) -> AutoscalerRun:
            return self._scale_up(self._with_upcoming_nodes(), choose)

        return _for_each_choice(replay)

    def possible_final_states(self, freed: frozenset[str]) -> list[AutoscalerRun]:
        """Return the possible final results, after the scheduler has filled the new nodes.

        The scheduler may give a new node to other pods than those for which it was ordered. The
        autoscaler then scales up again for the pods that are left, and so on.

        `freed` names the nodes from which expendable pods were left out. The autoscaler counts on
        that room, but the scheduler does not see it as free.
        """
        nodes_for_scheduler = {}
        for replicas in self._pods:
            names = self._nodes_with_room[replicas]
            nodes_for_scheduler[replicas] = [name for name in names if name not in freed]

        def replay(choose: Choose) -> AutoscalerRun:
            run = self._scale_up(self._with_upcoming_nodes(), choose)
            triggered: dict[str, NodeGroup] = {}
            while True:
                triggered |= run.grown_group_by_pod
                packing = self._fill_new_nodes(run, nodes_for_scheduler)
                run = self._scale_up(packing.fork(), choose)
                if not run.grown_group_by_pod:
                    return AutoscalerRun(packing, triggered)

        runs, _ = _for_each_choice(replay)
        return runs

    def _fill_new_nodes(
        self, run: AutoscalerRun, existing_nodes: dict[EqualPods, list[str]]
    ) -> Packing:
        """Place the pods afresh, in the scheduler's order, on the run's nodes and existing ones."""
        packing = self._start.fork()
        for template in run.packing.added_nodes.values():
            packing.add_node(template)
        packing.schedule(self._pods, existing_nodes)
        return packing

    def _with_upcoming_nodes(self) -> Packing:
        """Return the cluster with the nodes that scale-ups in progress have ordered."""
        packing = self._start.fork()
        for group, templates in self._templates.items():
            for _ in range(min(group.upcoming_node_count, _MAX_NODES_PER_SCALE_UP)):
                packing.add_node(templates[0])
        return packing

    def _scale_up(self, packing: Packing, choose: Choose) -> AutoscalerRun:
        """Grow the least wasteful group again and again, until no group helps a pending pod."""
        triggered: dict[str, NodeGroup] = {}
        while True:
            # Pods that fit an existing or already ordered node trigger no scale-up.
            packing.schedule(self._pods, self._nodes_with_room)
            new_nodes = AutoscalerRun(packing, {}).new_node_counts
            estimates = (self._estimate(packing, group, new_nodes) for group in self._templates)
            options = [(option.waste, option) for option in estimates if option is not None]
            if not options:
                return AutoscalerRun(packing, triggered)
            least_waste = min(waste for waste, _ in options)
            best_options = [option for waste, option in options if waste == least_waste]
            chosen = best_options[choose(len(best_options))]
            triggered |= {pod.key: chosen.template.group for pod in chosen.pods}
            packing = chosen.packing

    def _estimate(
        self, packing: Packing, group: NodeGroup, new_nodes: Counter[NodeGroup]
    ) -> ScaleUpOption | None:
        """Return the scale-up of one group; None if the group may not grow or helps no pod."""
        limit = min(_room_left(group, new_nodes), _MAX_NODES_PER_SCALE_UP)
        if limit <= 0 or not group.headroom:  # it has none if it is full, unhealthy or in backoff
            return None
        first_template, *other_templates = self._templates[group]
        pods = [
            replicas for replicas in self._suitable_pods(group) if packing.unplaced_pods(replicas)
        ]
        # Rules that depend on other nodes, such as topology spread, have not been checked yet. The
        # estimate checks them on the first template, and this loop on the others.
        if any(not replicas.has_node_local_rules for replicas in pods):
            for template in other_templates:
                larger = packing.fork()
                name = larger.add_node(template)
                pods = [
                    replicas
                    for replicas in pods
                    if replicas.has_node_local_rules or _fits(replicas, name, larger)
                ]
        return estimate_scale_up(packing, first_template, pods, limit) if pods else None

    def _find_suitable_pods(self, group: NodeGroup) -> list[EqualPods]:
        """Return the pods that pass the single-node filters on every template of the group."""
        nodes = [template.example_node for template in self._templates[group]]
        suitable = []
        for replicas in self._pods:
            rules = self._start.initial_rules(replicas)  # None if the pods can get no node at all
            if rules is not None and not any(map(rules.rejected_by_node_alone, nodes)):
                suitable.append(replicas)
        return suitable

    @cached_property
    def _nodes_with_room(self) -> dict[EqualPods, list[str]]:
        """For each set of pods, the existing nodes that have room and pass single-node filters."""
        nodes_by_pods = {}
        for replicas in self._pods:
            requests = replicas.pods[0].requests
            nodes = self._cluster.nodes_with_free(
                {name: requests.get(name, 0) for name in (CPU, MEMORY)}
            )
            rules = self._start.initial_rules(replicas) if nodes else None
            nodes_by_pods[replicas] = [
                node.name for node in nodes if rules and not rules.rejected_by_node_alone(node)
            ]
        return nodes_by_pods


def _fits(replicas: EqualPods, node: str, packing: Packing) -> bool:
    """Return whether the next unplaced pod of `replicas` fits the node."""
    rules = packing.rules(packing.unplaced_pods(replicas)[0], replicas)
    return rules is not None and rules.fits(packing.node(node))


def _for_each_choice[T](replay: Callable[[Choose], T]) -> tuple[list[T], bool]:
    """Return the results of `replay` for different sequences of choices, and whether those are all.

    The first replay always picks option 0. Each option that a replay passes over is queued as the
    start of another sequence. The search ends after `_MAX_RUNS` replays, or at the work limit.
    """
    results = []
    is_out_of_work = extra_work_limit(1 / 4)
    prefixes = deque[tuple[int, ...]]([()])
    for _ in range(_MAX_RUNS):
        prefix = prefixes.popleft()
        choices: list[int] = []

        # The default arguments bind the values of this iteration.
        def choose(
            option_count: int, prefix: tuple[int, ...] = prefix, choices: list[int] = choices
        ) -> int:
            if len(choices) < len(prefix):
                choices.append(prefix[len(choices)])
            else:
                prefixes.extend((*choices, other) for other in range(1, option_count))
                choices.append(0)
            return choices[-1]

        results.append(replay(choose))
        if not prefixes or is_out_of_work():
            break
    return results, not prefixes
