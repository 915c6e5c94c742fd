"""What Cluster Autoscaler does for one pod, and which nodes it orders for all waiting pods.

For one pod, each node group is first asked whether its next node would take the pod. If one would,
the autoscaler's loop is replayed for all waiting pods, because others may use up the group's room.
The real autoscaler picks at random among equally good groups, so there can be several "runs".

A `Template` describes a node that a group may get, and `EqualPods` are interchangeable waiting
pods. "Expendable" pods have such a low priority that the autoscaler treats their room as free.

A group's `statuses` are its entries in the autoscaler's status, and are empty if it is not listed.
`headroom` counts the nodes that may still be ordered, and `upcoming_node_count` those on their way.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.nodes.pools import autoscaler_status
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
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
    pods_to_help,
    scale_up_delay_of,
    why_ignored,
    without_expendable_pods,
)
from kschedx.replay.autoscalers.cluster_autoscaler.templates import (
    Template,
    selected_label_keys,
    templates_of,
)
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import (
    OTHER_GROUPS,
    ExpectedNode,
    GroupAnswer,
    Obstacle,
    ScaleUp,
)
from kschedx.replay.engine.scheduler import Scheduler

_EMPTY_ANSWER: Final = ScaleUp(CLUSTER_AUTOSCALER)
_MAX_PODS_TIMES_NODES: Final = 500_000
"""A limit on the work of a replay. Above it, a pod's answer ignores the other waiting pods."""

Templates = Mapping[NodeGroup, Sequence[Template]]


class NodeGroupAnswers(Autoscaler):
    """Predictions of what Cluster Autoscaler does for the pods of one cluster."""

    def __init__(self, cluster: ClusterView, scheduler: Scheduler) -> None:
        self._cluster = cluster
        self._scheduler = scheduler
        status = autoscaler_status(cluster.snapshot)
        self._status = status
        """The content of the autoscaler's status ConfigMap; None if it was not read."""
        # The autoscaler does nothing while too many nodes of the cluster are not ready.
        self._is_cluster_unhealthy = (
            status is not None and status.cluster_wide.health.status == "Unhealthy"
        )
        self._groups = node_groups(cluster)
        self._templates = cache(self._templates_by)

    @cached_property
    def _autoscaler_view(self) -> ClusterView:
        """The cluster as the autoscaler sees it, without the expendable pods."""
        return without_expendable_pods(self._cluster)

    def _templates_by(self, keys: frozenset[str]) -> Templates:
        """Return the templates of each group, for pods that select nodes by the label `keys`."""
        return {
            group: templates_of(group, self._groups, keys, self._autoscaler_view)
            for group in self._groups
        }

    def _orchestrator(self, pod_sets: Sequence[EqualPods]) -> Orchestrator:
        """Prepare the autoscaler's loop, with the groups that have a status and a template."""
        keys = frozenset(
            key for equal in pod_sets for key in selected_label_keys(equal.pods[0].pod)
        )
        usable = {
            group: templates
            for group, templates in self._templates(keys).items()
            if templates and group.statuses
        }
        return Orchestrator(pod_sets, usable, self._autoscaler_view, self._scheduler)

    def _pods_to_help(self, pods: Iterable[PodView]) -> list[EqualPods]:
        return pods_to_help(pods, self._autoscaler_view, self._scheduler)

    # All pods

    def scale_up_plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        """Return the new nodes for each outcome of the autoscaler's random choices.

        The outcome that helps the fewest pods comes first.
        """
        if self._is_cluster_unhealthy:
            return [()]  # one outcome, without any new node
        pod_sets = self._pods_to_help(map(self._cluster.view, pods))
        runs, are_all = self._orchestrator(pod_sets).possible_scale_ups()
        runs = sorted(runs, key=lambda run: len(run.packing.placed))
        # Room is scarce if some choices help fewer pods than others, or if a group gets full.
        is_room_scarce = len(runs[0].packing.placed) < len(runs[-1].packing.placed) or any(
            run.fills(group) for run in runs for group in run.new_node_counts
        )
        if is_room_scarce:
            first_by_node_counts: dict[frozenset[tuple[NodeGroup, int]], AutoscalerRun] = {}
            for run in runs:
                first_by_node_counts.setdefault(frozenset(run.new_node_counts.items()), run)
            runs = list(first_by_node_counts.values())
        else:  # With room to spare, only the zones or the sizes of the nodes differ.
            runs = runs[:1]
        # Equal pods whose rules look only at their own node can swap places without any effect.
        are_interchangeable = len(pod_sets) == 1 and pod_sets[0].has_node_local_rules
        pods_compete = len(self._cluster.waiting) > 1 and not are_interchangeable
        is_contested = len(runs) > 1 or (is_room_scarce and pods_compete)
        # Which group grows first decides who is served only if the pods differ.
        may_fare_worse = not are_all and is_room_scarce and len(pod_sets) > 1
        return [
            [
                replace(node, is_contested=is_contested, untried_plan_may_fail=may_fare_worse)
                for node in self._added_nodes(run, pod_sets)
            ]
            for run in runs
        ]

    def _added_nodes(
        self, run: AutoscalerRun, pod_sets: Sequence[EqualPods]
    ) -> Iterator[AddedNode]:
        """Yield the nodes that one run adds, each with the pods that it has put there."""
        pods_by_node: dict[str, list[Pod]] = {name: [] for name in run.packing.added_nodes}
        for equal in pod_sets:
            for view in equal.pods:
                node_name = run.packing.placed.get(view.key, "")
                if node_name in pods_by_node:
                    pods_by_node[node_name].append(view.pod)
        for name, template in run.packing.added_nodes.items():
            pods = pods_by_node[name]
            yield AddedNode(
                run.packing.node(name).node,
                template.copied_node.node,
                tuple(pod.key for pod in pods),
                delay_seconds=min(map(self._delay_left, pods), default=0),
                unknown_group=next(filter(None, map(self._unknown_group_for, pods)), ""),
            )

    @cached_property
    def _unknown_groups(self) -> list[NodeGroup]:
        """The groups that may grow, but have no existing node that shows what a new one is like."""
        templates = self._templates(frozenset())
        return [group for group in self._groups if group.headroom and not templates[group]]

    def _unknown_group_for(self, pod: Pod) -> str:
        """Return the name of an unknown group that is not ruled out for the pod; else empty."""
        groups = self._unknown_groups
        snapshot = self._cluster.snapshot
        return next((group.name for group in groups if not why_unusable(group, pod, snapshot)), "")

    def _delay_left(self, pod: Pod) -> int:
        """Return the seconds that are left of the scale-up delay in the pod's annotation."""
        if not (delay := scale_up_delay_of(pod)):
            return 0
        age = age_of(pod.metadata.creation_timestamp, self._cluster.calendar) or 0
        return max(delay - age, 0)

    def may_add_for(self, pod: Pod) -> bool:
        return any(
            group.headroom or group.upcoming_node_count for group in self._suitable_groups(pod)
        )

    def _suitable_groups(self, pod: Pod) -> Iterator[NodeGroup]:
        """Yield the groups with a template that passes the filters which look only at one node."""
        rules = self._scheduler.rules_if_tried(self._cluster.view(pod), self._cluster)
        for group, templates in self._templates(frozenset(selected_label_keys(pod))).items():
            nodes = (template.example_node for template in templates if group.statuses)
            if any(rules is None or not rules.rejected_by_node_alone(node) for node in nodes):
                yield group

    # One pod

    def predict_scale_up(self, pod: Pod) -> ScaleUp:
        if self._is_cluster_unhealthy:
            return replace(_EMPTY_ANSWER, pod_ignored_reason=Reason(Why.CLUSTER_UNHEALTHY))
        if reason := why_ignored(pod):
            return replace(_EMPTY_ANSWER, pod_ignored_reason=reason)
        # The field `autoscaler_status` is set only while the autoscaler is initializing.
        if self._status is not None and self._status.autoscaler_status:
            return self._initializing(self._status.time)
        answers = {
            group: self._next_nodes.answer(group, templates, pod)
            for group, templates in self._templates(frozenset(selected_label_keys(pod))).items()
        }
        suitable = tuple(
            status for group in self._suitable_groups(pod) for status in group.statuses
        )
        base = replace(
            _EMPTY_ANSWER, knows_groups=self._status is not None, suitable_groups=suitable
        )
        # These groups would add a node for the pod if it were the only waiting one.
        willing = [group for group, answer in answers.items() if not answer.reason]
        if not willing:
            return self._without_node(base, answers)
        equal = self._equal_pods_by_key.get(pod.key) if self._status else None
        # The replay of all waiting pods does not cover a changed version of the pod.
        if equal is not None and self._cluster.waiting[pod.key].pod == pod:
            return self._answer_with_competition(base, equal, answers)
        return self._with_node(base, willing, pod)

    def _initializing(self, since: str) -> ScaleUp:
        """Return the undecided answer for an autoscaler that has not read its node groups yet."""
        age = age_of(since, self._cluster.calendar) or 0
        is_late = age > RETRY_SECONDS
        why = Why.STILL_INITIALIZING.of(age=age) if is_late else Reason(Why.INITIALIZING)
        unknown = GroupAnswer(OTHER_GROUPS, why, is_decided=False)
        return replace(_EMPTY_ANSWER, knows_groups=False, group_answers=(unknown,))

    @cached_property
    def _next_nodes(self) -> NextNodes:
        packing = Packing(self._autoscaler_view, self._scheduler)
        return NextNodes(packing, self._scheduler, reports=self._status is not None)

    @cached_property
    def _equal_pods_by_key(self) -> dict[str, EqualPods]:
        """The set of equal pods of each waiting pod; empty if replaying them all is too slow."""
        waiting = self._cluster.waiting
        nodes = self._cluster.nodes
        if len(waiting) * (len(nodes) + len(waiting)) > _MAX_PODS_TIMES_NODES:
            return {}
        pod_sets = self._pods_to_help(waiting.values())
        return {pod.key: equal for equal in pod_sets for pod in equal.pods}

    @cached_property
    def _nodes_with_expendable_pods(self) -> frozenset[str]:
        """The nodes that have more room without their expendable pods."""
        return frozenset(changed_keys(self._cluster.nodes, self._autoscaler_view.nodes))

    @cached_property
    def _final_runs(self) -> list[AutoscalerRun]:
        """The possible final states for all waiting pods, once the scheduler has placed them."""
        pod_sets = list(dict.fromkeys(self._equal_pods_by_key.values()))
        return self._orchestrator(pod_sets).possible_final_states(self._nodes_with_expendable_pods)

    def _answer_with_competition(
        self, base: ScaleUp, equal: EqualPods, answers: Mapping[NodeGroup, GroupAnswer]
    ) -> ScaleUp:
        """Return the answer for pods that a new node would take, given the other waiting pods.

        `answers` has the result of each group for one of these pods alone.
        """
        pod = equal.pods[0]
        willing = [group for group, answer in answers.items() if not answer.reason]
        # For each run: the groups whose new nodes the pods get, and those that were grown for them.
        siblings = self._sets_with_same_controller(pod)
        received = [_groups_received(run, equal, siblings, willing) for run in self._final_runs]
        triggered = [run.groups_grown_for(equal) for run in self._final_runs]

        if all(got or grown for got, grown in zip(received, triggered, strict=True)):
            groups = set[NodeGroup]().union(*(received if any(received) else triggered))
            in_order = [group for group in self._groups if group in groups]
            scale_up = self._with_node(base, in_order, pod.pod)
            if any(received):
                return scale_up
            return replace(scale_up, new_node_problem=Reason(Why.TAKEN_BY_OTHERS))

        # The result is open if only some runs help, or if waiting pods may go to an unknown group.
        unknown_groups = (
            self._unknown_group_for(other.pods[0].pod) for other in self._equal_pods_by_key.values()
        )
        if any(received) or any(triggered) or any(unknown_groups):
            why = Reason(Why.WINNER_UNKNOWN)
            undecided = {group: GroupAnswer(group.name, why, is_decided=False) for group in willing}
            return self._without_node(base, {**answers, **undecided})
        if node := self._free_node(equal):
            return replace(base, pod_ignored_reason=Why.ROOM_OF_EXPENDABLE.of(node=node))
        if any(pod.key in run.packing.placed for run in self._final_runs):  # it needs no new node
            return self._with_node(base, willing, pod.pod)
        lost = {group: self._lost_to_other_pods(group) for group in willing}
        return self._without_node(base, {**answers, **lost})

    def _sets_with_same_controller(self, pod: PodView) -> list[EqualPods]:
        """Return the sets of waiting pods that have the controller of `pod`; empty without one."""
        owner = pod.namespace, pod.pod.metadata.controller or pod.key
        return [
            equal
            for equal in dict.fromkeys(self._equal_pods_by_key.values())
            if (equal.pods[0].namespace, equal.pods[0].pod.metadata.controller) == owner
        ]

    def _free_node(self, equal: EqualPods) -> str:
        """Return a node that the pods would fit without its expendable pods; empty if none."""
        names = self._nodes_with_expendable_pods
        cluster = self._autoscaler_view
        rules = self._scheduler.rules_if_tried(equal.pods[0], cluster) if names else None
        fitting = (name for name in names if rules and rules.fits(cluster.nodes[name]))
        return min(fitting, default="")

    def _lost_to_other_pods(self, group: NodeGroup) -> GroupAnswer:
        """Return the answer of a group whose new nodes only take other waiting pods."""
        if not all(run.fills(group) for run in self._final_runs):
            return GroupAnswer(group.name, Reason(Why.REJECTS_AFTER_OTHERS))
        why = Reason(Why.FILLED_BY_OTHERS, group.limit_values)
        # The closeness is the same as for a suitable group that is at its maximum already.
        return GroupAnswer(group.name, why, closeness_score=2, obstacle=Obstacle.LIMIT)

    def _with_node(self, base: ScaleUp, groups: Sequence[NodeGroup], pod: Pod) -> ScaleUp:
        """Return `base` with a node from one of `groups`, preferring those that grow already."""
        growing = [group for group in groups if group.upcoming_node_count]
        pools = tuple(dict.fromkeys(group.pool for group in growing or groups))
        upcoming = sum(group.upcoming_node_count for group in growing)
        delay = 0 if upcoming else scale_up_delay_of(pod)
        node = ExpectedNode(pools, starting_count=upcoming, delay_seconds=delay)
        if upcoming == 1 and (registered_names := growing[0].starting):
            node = replace(node, source_name=registered_names[0], has_registered=True)
        return replace(base, expected_node=node)

    def _without_node(self, base: ScaleUp, answers: Mapping[NodeGroup, GroupAnswer]) -> ScaleUp:
        """Return `base` with each group's reason for adding no node."""
        # A closeness of 0 means that the group's nodes would not take the pod anyway.
        unsuitable = (
            group
            for group, answer in answers.items()
            if answer.is_decided and not answer.closeness_score
        )
        return replace(
            base,
            group_answers=(*self._other_groups(), *answers.values()),
            unsuitable_group_obstacles=frozenset(
                filter(None, (group.obstacle for group in unsuitable))
            ),
            will_retry=any(
                group.in_backoff and answer.closeness_score for group, answer in answers.items()
            ),
        )

    def _other_groups(self) -> Iterator[GroupAnswer]:
        """Yield an "unknown" answer if the snapshot may not show all node groups."""
        examples = (next(iter(names)) for names in self._cluster.group_nodes(_creator_of).values())
        if creator := group_creator([self._cluster.nodes[name].node for name in examples]):
            yield GroupAnswer(
                OTHER_GROUPS, Why.GROUPS_ON_DEMAND.of(product=creator), is_decided=False
            )
        elif self._status is None:
            yield GroupAnswer(OTHER_GROUPS, Reason(Why.STATUS_NOT_READ), is_decided=False)


def _groups_received(
    run: AutoscalerRun, equal: EqualPods, siblings: list[EqualPods], willing: list[NodeGroup]
) -> set[NodeGroup]:
    """Return the groups whose new nodes take the pods `equal` in one run.

    Which of a controller's pods get the last nodes is chance, so they share one answer. If `equal`
    gets no node, the result has those of the `willing` groups that take its `siblings`.
    """
    if groups := run.groups_hosting(equal):
        return groups
    of_siblings = {group for sibling in siblings for group in run.groups_hosting(sibling)}
    return of_siblings.intersection(willing)


def _creator_of(view: NodeView) -> tuple[str]:
    """Return the key by which to group a node: the cloud feature that created its group, or ""."""
    return (group_creator((view.node,)),)
