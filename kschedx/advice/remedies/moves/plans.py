"""Builds the fix that moves running pods, so that a Pending pod and its siblings get nodes.

A move is the eviction of a pod from a cordoned node, so that its replacement runs elsewhere. The
siblings are the other Pending pods of the same controller. This module decides which searches for
moves to run, such as with or without a new node for the moved pods, and simulates the result.
"""

from collections.abc import Callable, Container, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, apply_all
from kschedx.advice.edits.whole_resizes import with_whole_resizes
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import MoveOutcome
from kschedx.advice.remedies.moves.search import MovePlan, MoveSearch
from kschedx.advice.remedies.new_nodes.models import node_like
from kschedx.advice.trial import Trial
from kschedx.advice.trials.culprit import blamed_pods
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, replace
from kschedx.diagnosis.forecasts.deletions import indirect_blockers
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.node_kinds import is_one_computer
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.optional import NO_DEVICES
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.experiment import simulate_waiting
from kschedx.replay.simulate.placing import find_fitting_node

MAX_PODS_TO_PLACE: Final = 20
"""The most waiting pods that one search places. Its five moves hardly make room for more."""
_MAX_NEW_NODES: Final = 3
"""The most nodes that a fix adds, so that the moved pods have somewhere to go."""


class MoveSolver(Record):
    """Finds the moves that make room for one Pending pod and its siblings."""

    attempt: Attempt
    """The scheduler's failed attempt to place the Pending pod."""
    siblings: Sequence[Pod]
    cluster: ClusterView
    scheduler: Scheduler
    may_move: Callable[[PodView], bool]
    """Returns False for a running pod that the caller wants to stay where it is."""

    def find_fixes(
        self, known: Sequence[Fix], outcomes: OutcomeSimulator | None, review: Review
    ) -> list[Fix]:
        """Return a list with the best fix, or an empty list. Set `review.move_outcome` as well.

        A fix that moves only the pods which are to blame for the problem is preferred. `known` are
        the fixes of other kinds so far. Without `outcomes`, the fix is not simulated.
        """
        has_node_fix = any(AddNode.code in fix.codes for fix in known)
        plan = None
        if blamed := {pod.key for pod in blamed_pods(review.problem)}:
            solver = replace(self, may_move=lambda pod: pod.key in blamed and self.may_move(pod))
            plan, review.move_outcome = solver._find_best_fix(outcomes, has_node_fix=has_node_fix)
        if plan is None:
            plan, review.move_outcome = self._find_best_fix(outcomes, has_node_fix=has_node_fix)
        return [plan] if plan else []

    def _find_best_fix(
        self, outcomes: OutcomeSimulator | None, *, has_node_fix: bool
    ) -> tuple[Fix | None, MoveOutcome | None]:
        """Return the best fix or None, and how the search has ended or None if none has run.

        `has_node_fix` says whether another fix already solves the problem by adding nodes.
        """
        nodes = list(self._nodes_blocked_by_pods())
        if not nodes or Ability.FILTER_NODE not in self.scheduler.abilities:
            return None, None
        pods = [self.attempt.pod, *map(self.cluster.view, self.siblings)]
        # The pod is "pinned" if it depends on certain nodes, and no fix with new nodes helps it:
        # only one node could take it, or it has a required pod affinity.
        is_pinned = not has_node_fix and (len(nodes) == 1 or bool(pods[0].affinity.required))
        pinned_node = nodes[0] if is_pinned else ""

        first_outcome = None
        for pods_to_place, new_nodes in self._searches_to_run(pods, pinned_node):
            plan = self._search(pods_to_place, new_nodes, outcomes)
            if plan is None:
                break
            first_outcome = first_outcome or plan.outcome
            if not plan.moves:
                continue
            fix = Fix((*new_nodes, *plan.moves), trial=Trial(best_nodes=plan.nodes[:1]))
            if outcomes:
                fix = outcomes.simulate_fix(fix, pods[0].pod)
            stop = fix.outcome.stop if fix.outcome else None
            if new_nodes and stop and stop.pod == pods[0].key:
                break  # In the simulation, other pods take the room despite the new nodes.
            return fix, MoveOutcome.FOUND
        return None, first_outcome

    def _nodes_blocked_by_pods(self) -> Iterator[str]:
        """Yield the names of the nodes that reject the pod only because of other pods."""
        if self.attempt.prefilter_rejection is not None:
            return  # The scheduler has rejected the pod before it looked at any node.
        for group in self.attempt.grouped_traces.alike:
            causes = group.first_trace.causes
            # UNSCHEDULABLE means that evictions might help. Other pods may hold the devices too.
            eviction_may_help = (
                cause.outcome is FilterResult.UNSCHEDULABLE
                or isinstance(cause, NO_DEVICES.if_loaded)
                for cause in causes
            )
            if causes and all(eviction_may_help):
                yield from group.causes_by_node.keys()

    def _searches_to_run(
        self, pods: list[PodView], pinned_node: str
    ) -> Iterator[tuple[list[PodView], Edits]]:
        """Yield for each search the pods to place, and the edits that add nodes before the moves.

        The first search is for all `pods`. More follow if the first pod depends on `pinned_node`:
        for that pod alone, and then with copies of that node which can take the moved pods.
        `pinned_node` is empty if the pod depends on no particular node.
        """
        if len(pods) <= MAX_PODS_TO_PLACE:
            yield pods, ()
        if not pinned_node:
            return
        if self.siblings:
            yield pods[:1], ()
        cluster = self.cluster
        if is_one_computer(cluster) or pools_of(cluster).by_node[pinned_node].autoscaler:
            return  # The user cannot add a node by hand.
        if new_node := node_like(cluster.nodes[pinned_node]):
            for extra_nodes in range(_MAX_NEW_NODES):
                new_nodes = (new_node.for_more_pods(extra_nodes),)
                yield pods[:1], with_whole_resizes(new_nodes, cluster, pods[0].pod)

    def _search(
        self, pods: Sequence[PodView], new_nodes: Edits, outcomes: OutcomeSimulator | None
    ) -> MovePlan | None:
        """Add the new nodes, if any, and search for the moves that make room for `pods`.

        Return None if the pod fits a new node itself, so that any move would be needless.
        """
        _, cluster = apply_all(new_nodes, self.attempt.pod.pod, self.cluster)
        if new_nodes:
            # A new node joins before the moves, so the pods that already wait take its room first.
            waiting = sorted(cluster.waiting.values(), key=lambda pod: -pod.priority)
            for other in islice((pod for pod in waiting if pod not in pods), MAX_PODS_TO_PLACE):
                if node := find_fitting_node(other, cluster, self.scheduler):
                    cluster = self.scheduler.bind(other, cluster, node)
            if outcomes:
                cluster = _with_later_pods(cluster, self.cluster.nodes, outcomes.control_plane)
            if find_fitting_node(pods[0], cluster, self.scheduler):
                return None
        pods_in_the_way = indirect_blockers(self.attempt, self.cluster)
        return MoveSearch(pods, cluster, self.scheduler, self.may_move, pods_in_the_way).best_plan()


def _with_later_pods(
    cluster: ClusterView, old_nodes: Container[str], control_plane: ControlPlane
) -> ClusterView:
    """Return the cluster with the pods that controllers go on to create on its new nodes.

    For example, a StatefulSet creates its next pod once the pod before it runs.
    """
    world = simulate_waiting(control_plane, cluster.snapshot)
    if world is None:
        return cluster
    existing_pods = cluster.snapshot.all(Pod)
    later_pods: list[Pod] = []
    for name, node in world.cluster.nodes.items():
        if name not in old_nodes and node.name in cluster.nodes:
            later_pods.extend(view.pod for view in node.pods if view.key not in existing_pods)
    return cluster.with_objects(later_pods)
