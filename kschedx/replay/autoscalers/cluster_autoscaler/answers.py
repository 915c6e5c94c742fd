"""What Cluster Autoscaler does for one pod, and which nodes it orders for all waiting pods."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.record import cached_property, replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.needs import RETRY_SECONDS
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pools import autoscaler_status
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER
from kschedx.model.snapshot.group_members import group_creator
from kschedx.replay.autoscalers.autoscaler import AddedNode, Autoscaler
from kschedx.replay.autoscalers.cluster_autoscaler.empty_groups import why_unusable
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup, node_groups
from kschedx.replay.autoscalers.cluster_autoscaler.next_node import NextNodes
from kschedx.replay.autoscalers.cluster_autoscaler.orchestrator import AutoscalerRun, Orchestrator
from kschedx.replay.autoscalers.cluster_autoscaler.packing import Packing
from kschedx.replay.autoscalers.cluster_autoscaler.pods import (
    EqualPods,
    delay_of,
    pods_to_help,
    why_ignored,
    without_expendable_pods,
)
from kschedx.replay.autoscalers.cluster_autoscaler.templates import (
    Template,
    selected_keys,
    templates_of,
)
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import OTHERS, ExpectedNode, GroupAnswer, Obstacle, ScaleUp
from kschedx.replay.engine.scheduler import Scheduler

_NO_ANSWER: Final = ScaleUp(CLUSTER_AUTOSCALER)
_MAX_PODS_TIMES_NODES: Final = 500_000
"""With more work than that, a pod's answer leaves out the other waiting pods."""

Templates = Mapping[NodeGroup, Sequence[Template]]


class NodeGroupAnswers(Autoscaler):
    """Predictions of what Cluster Autoscaler does for the pods of one cluster."""

    def __init__(self, cluster: ClusterView, scheduler: Scheduler) -> None:
        self._cluster = cluster
        self._scheduler = scheduler
        self._status = status = autoscaler_status(cluster.snapshot)
        self._stopped = status is not None and status.cluster_wide.health.status == "Unhealthy"
        self._groups = node_groups(cluster)
        self._templates = cache(self._templates_by)

    @cached_property
    def _seen(self) -> ClusterView:
        return without_expendable_pods(self._cluster)

    def _templates_by(self, keys: frozenset[str]) -> Templates:
        """Return the templates of each group, for pods that select these labels."""
        return {g: templates_of(g, self._groups, keys, self._seen) for g in self._groups}

    def _orchestrator(self, pods: Sequence[EqualPods]) -> Orchestrator:
        keys = frozenset(key for equal in pods for key in selected_keys(equal.pods[0].pod))
        known = {g: each for g, each in self._templates(keys).items() if each and g.statuses}
        return Orchestrator(pods, known, self._seen, self._scheduler)

    def _to_help(self, pods: Iterable[PodView]) -> list[EqualPods]:
        return pods_to_help(pods, self._seen, self._scheduler)

    # All pods

    def plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        """Return the nodes that each random choice leads to, those for the fewest pods first."""
        if self._stopped:
            return [()]
        kinds = self._to_help(map(self._cluster.view, pods))
        runs = sorted(self._orchestrator(kinds).orders(), key=lambda run: len(run.packing.placed))
        is_tight = len(runs[0].packing.placed) < len(runs[-1].packing.placed) or any(
            run.fills(group) for run in runs for group in run.counts
        )
        # With room to spare, only the zones or the sizes of the nodes differ.
        distinct = {frozenset(run.counts.items()): run for run in runs[::-1] if is_tight}
        runs = [run for run in runs if run in distinct.values()] or runs[:1]
        interact = len(self._cluster.waiting) > 1 and not (len(kinds) == 1 and kinds[0].is_local)
        is_contested = bool(runs[1:]) or (is_tight and interact)
        return [list(self._nodes_of(run, kinds, is_contested=is_contested)) for run in runs]

    def _nodes_of(
        self, run: AutoscalerRun, kinds: Sequence[EqualPods], *, is_contested: bool
    ) -> Iterator[AddedNode]:
        on_node: dict[str, list[Pod]] = {name: [] for name in run.packing.added}
        for pod in (pod for equal in kinds for pod in equal.pods):
            on_node.get(run.packing.placed.get(pod.key, ""), []).append(pod.pod)
        for name, template in run.packing.added.items():
            pods = on_node[name]
            yield AddedNode(
                run.packing.node(name).node,
                template.like.node,
                tuple(pod.key for pod in pods),
                delay_seconds=min(map(self._delay_left, pods), default=0),
                is_contested=is_contested,
                doubt=next(filter(None, map(self._unknown_group_for, pods)), ""),
            )

    @cached_property
    def _unknown_groups(self) -> list[NodeGroup]:
        """The groups that may grow, and have no node to copy."""
        templates = self._templates(frozenset())
        return [group for group in self._groups if group.headroom and not templates[group]]

    def _unknown_group_for(self, pod: Pod) -> str:
        groups = self._unknown_groups
        snapshot = self._cluster.snapshot
        return next((group.name for group in groups if not why_unusable(group, pod, snapshot)), "")

    def _delay_left(self, pod: Pod) -> int:
        if not (delay := delay_of(pod)):
            return 0
        return max(
            delay - (age_of(pod.metadata.creation_timestamp, self._cluster.calendar) or 0), 0
        )

    def may_add_for(self, pod: Pod) -> bool:
        return any(group.headroom or group.upcoming for group in self._suitable_groups(pod))

    def _suitable_groups(self, pod: Pod) -> Iterator[NodeGroup]:
        """Yield the groups with a template that the pod does not reject whatever other pods do."""
        rules = self._scheduler.rules_if_tried(self._cluster.view(pod), self._cluster)
        for group, templates in self._templates(frozenset(selected_keys(pod))).items():
            nodes = (template.example for template in templates if group.statuses)
            if any(rules is None or not rules.rejected_by_node_alone(node) for node in nodes):
                yield group

    # One pod

    def answer(self, pod: Pod) -> ScaleUp:
        if reason := Reason(Why.CLUSTER_UNHEALTHY) if self._stopped else why_ignored(pod):
            return replace(_NO_ANSWER, reason=reason)
        if self._status is not None and self._status.autoscaler_status:
            return self._initializing(self._status.time)
        answers = {
            group: self._next_nodes.answer(group, templates, pod)
            for group, templates in self._templates(frozenset(selected_keys(pod))).items()
        }
        suitable = tuple(part for group in self._suitable_groups(pod) for part in group.statuses)
        found = replace(_NO_ANSWER, reported=self._status is not None, suitable_groups=suitable)
        willing = [group for group, answer in answers.items() if not answer.reason]
        equal = self._equal_to.get(pod.key) if willing and self._status else None
        if equal is not None and self._cluster.waiting[pod.key].pod == pod:
            return self._among_others(found, equal, answers)
        if willing:
            return self._with_node(found, willing, pod)
        return self._declined(found, answers)

    def _initializing(self, since: str) -> ScaleUp:
        age = age_of(since, self._cluster.calendar) or 0
        is_late = age > RETRY_SECONDS
        why = Why.STILL_INITIALIZING.of(age=age) if is_late else Reason(Why.INITIALIZING)
        unknown = GroupAnswer(OTHERS, why, decided=False)
        return replace(_NO_ANSWER, reported=False, answers=(unknown,))

    @cached_property
    def _next_nodes(self) -> NextNodes:
        packing = Packing(self._seen, self._scheduler)
        return NextNodes(packing, self._scheduler, reports=self._status is not None)

    @cached_property
    def _equal_to(self) -> dict[str, EqualPods]:
        """The waiting pods that are equal to each, by its key."""
        waiting = self._cluster.waiting
        nodes = self._cluster.nodes
        is_too_slow = len(waiting) * (len(nodes) + len(waiting)) > _MAX_PODS_TIMES_NODES
        kinds = () if is_too_slow else self._to_help(waiting.values())
        return {pod.key: equal for equal in kinds for pod in equal.pods}

    @cached_property
    def _freed(self) -> frozenset[str]:
        """The nodes that have more room without their expendable pods."""
        return frozenset(changed_keys(self._cluster.nodes, self._seen.nodes))

    @cached_property
    def _ends(self) -> list[AutoscalerRun]:
        return self._orchestrator(list(dict.fromkeys(self._equal_to.values()))).ends(self._freed)

    def _among_others(
        self, found: ScaleUp, equal: EqualPods, answers: Mapping[NodeGroup, GroupAnswer]
    ) -> ScaleUp:
        """Return the answer for equal pods that a new node would take, if they got it."""
        pod = equal.pods[0]
        willing = [group for group, each in answers.items() if not each.reason]
        # Which of a controller's pods get the last nodes is chance, so they share one answer.
        owner = pod.namespace, pod.pod.metadata.controller or pod.key
        family = [
            each
            for each in dict.fromkeys(self._equal_to.values())
            if (each.pods[0].namespace, each.pods[0].pod.metadata.controller) == owner
        ]
        gained = [
            run.groups_of(equal) or {g for e in family for g in run.groups_of(e) if g in willing}
            for run in self._ends
        ]
        caused = [run.groups_grown_for(equal) for run in self._ends]
        if all(got or asked for got, asked in zip(gained, caused, strict=True)):
            groups = set[NodeGroup]().union(*(gained if any(gained) else caused))
            found = self._with_node(found, [g for g in self._groups if g in groups], pod.pod)
            return found if any(gained) else replace(found, trouble=Reason(Why.TAKEN_BY_OTHERS))
        may_leave = (self._unknown_group_for(each.pods[0].pod) for each in self._equal_to.values())
        if any(gained) or any(caused) or any(may_leave):
            why = Reason(Why.WINNER_UNKNOWN)
            lost = {g: GroupAnswer(g.name, why, decided=False) for g in willing}
            return self._declined(found, {**answers, **lost})
        if node := self._free_node(equal):
            return replace(found, reason=Why.ROOM_OF_EXPENDABLE.of(node=node))
        if any(pod.key in run.packing.placed for run in self._ends):  # it needs no new node
            return self._with_node(found, willing, pod.pod)
        return self._declined(found, {**answers, **{g: self._taken(g) for g in willing}})

    def _free_node(self, equal: EqualPods) -> str:
        """Return a node that the pods fit only without its expendable pods; empty if none."""
        rules = self._scheduler.rules_if_tried(equal.pods[0], self._seen) if self._freed else None
        fitting = (name for name in self._freed if rules and rules.fits(self._seen.nodes[name]))
        return min(fitting, default="")

    def _taken(self, group: NodeGroup) -> GroupAnswer:
        """Return the answer of a group whose new nodes only take other waiting pods."""
        if not all(run.fills(group) for run in self._ends):
            return GroupAnswer(group.name, Reason(Why.REJECTS_AFTER_OTHERS))
        why = Reason(Why.FILLED_BY_OTHERS, group.limit)
        return GroupAnswer(group.name, why, closeness=2, obstacle=Obstacle.LIMIT)

    def _with_node(self, found: ScaleUp, groups: Sequence[NodeGroup], pod: Pod) -> ScaleUp:
        starting = [group for group in groups if group.upcoming]
        pools = tuple(dict.fromkeys(group.pool for group in starting or groups))
        count = sum(group.upcoming for group in starting)
        node = ExpectedNode(pools, starting=count, delay_seconds=0 if count else delay_of(pod))
        if count == 1 and starting[0].starting:
            node = replace(node, source=starting[0].starting[0], has_registered=True)
        return replace(found, node=node)

    def _declined(self, found: ScaleUp, answers: Mapping[NodeGroup, GroupAnswer]) -> ScaleUp:
        unsuitable = (g for g, answer in answers.items() if not answer.closeness and answer.decided)
        return replace(
            found,
            answers=(*self._other_groups(), *answers.values()),
            other_obstacles=frozenset(filter(None, (group.obstacle for group in unsuitable))),
            retries=any(group.in_backoff and each.closeness for group, each in answers.items()),
        )

    def _other_groups(self) -> Iterator[GroupAnswer]:
        """Yield an "unknown" answer if the snapshot may not show all node groups."""
        examples = (next(iter(names)) for names in self._cluster.grouped(_creator_of).values())
        if creator := group_creator([self._cluster.nodes[name].node for name in examples]):
            yield GroupAnswer(OTHERS, Why.GROUPS_ON_DEMAND.of(product=creator), decided=False)
        elif self._status is None:
            yield GroupAnswer(OTHERS, Reason(Why.STATUS_NOT_READ), decided=False)


def _creator_of(view: NodeView) -> tuple[str]:
    return (group_creator((view.node,)),)
