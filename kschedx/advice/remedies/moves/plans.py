"""The fix that moves running pods, so that a Pending pod and its siblings get nodes."""

from collections.abc import Callable, Container, Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, apply_all
from kschedx.advice.fix import MoveOutcome
from kschedx.advice.remedies.moves.search import MovePlan, MoveSearch
from kschedx.advice.remedies.new_nodes.models import node_like
from kschedx.advice.trials.culprit import blamed_pods
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.forecasts.deletions import suspects
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.node_kinds import is_one_computer
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pools import pools_of
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.optional import NO_DEVICES
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.experiment import after_waiting
from kschedx.replay.simulate.placing import find_fitting_node

MAX_WAITING: Final = 20
"""Five moves hardly make room for more pods than this."""
_MAX_NEW_NODES: Final = 3


class MoveSolver(Record):
    """A Pending pod, the others of its controller, and which pods may move for them."""

    attempt: Attempt
    siblings: Sequence[Pod]
    cluster: ClusterView
    scheduler: Scheduler
    may_move: Callable[[PodView], bool]

    def plans(
        self, known: Sequence[Candidate], outcomes: Outcomes | None, review: Review
    ) -> list[Candidate]:
        """Return the best plan, if there is any. One that moves only the culprit is the best."""
        adds_nodes = any(AddNode.code in each.codes for each in known)
        plan = None
        if blamed := {pod.key for pod in blamed_pods(review.problem)}:
            only = replace(self, may_move=lambda pod: pod.key in blamed and self.may_move(pod))
            plan, review.moves = only._best(outcomes, adds_nodes=adds_nodes)
        if plan is None:
            plan, review.moves = self._best(outcomes, adds_nodes=adds_nodes)
        return [plan] if plan else []

    def _best(
        self, outcomes: Outcomes | None, *, adds_nodes: bool
    ) -> tuple[Candidate | None, MoveOutcome | None]:
        """Return the best plan and how the search has ended."""
        nodes = list(self._blocked_nodes())
        ending = None
        if not nodes or Ability.FILTER_NODE not in self.scheduler.abilities:
            return None, None
        pods = [self.attempt.pod, *map(self.cluster.view, self.siblings)]
        is_pinned = not adds_nodes and (len(nodes) == 1 or bool(pods[0].affinity.required))
        for placed, first in self._questions(pods, nodes[0] if is_pinned else ""):
            plan = self._search(placed, first, outcomes)
            ending = ending or plan.outcome
            if plan.moves:
                fix = Candidate((*first, *plan.moves), nodes=plan.nodes[:1])
                fix = outcomes.tested(fix, pods[0].pod) if outcomes else fix
                stop = fix.outcome.stop if fix.outcome else None
                if first and stop and stop.pod == pods[0].key:
                    break  # other pods take the room, despite the new nodes
                return fix, MoveOutcome.FOUND
        return None, ending

    def _blocked_nodes(self) -> Iterator[str]:
        """Yield the nodes that reject the pod only because of other pods."""
        if self.attempt.prefilter is not None:
            return
        for group in self.attempt.grouped.alike:
            causes = group.example.causes
            by_pods = (
                cause.outcome is FilterResult.UNSCHEDULABLE
                or isinstance(cause, NO_DEVICES.if_loaded)
                for cause in causes
            )
            if causes and all(by_pods):
                yield from group.causes

    def _questions(self, pods: list[PodView], pinned: str) -> Iterator[tuple[list[PodView], Edits]]:
        """Yield the pods to place, and the edits that come before the moves.

        For a pod that is `pinned` to a node, moves for it alone will do, also to a new node.
        """
        if len(pods) <= MAX_WAITING:
            yield pods, ()
        if not pinned:
            return
        if self.siblings:
            yield pods[:1], ()
        cluster = self.cluster
        is_fixed = is_one_computer(cluster) or pools_of(cluster).by_node[pinned].autoscaler
        if not is_fixed and (new := node_like(cluster.nodes[pinned])):
            yield from ((pods[:1], (new.for_more(more),)) for more in range(_MAX_NEW_NODES))

    def _search(self, pods: Sequence[PodView], first: Edits, outcomes: Outcomes | None) -> MovePlan:
        _, cluster = apply_all(first, self.attempt.pod.pod, self.cluster)
        # A new node joins before the moves, so the pods that wait already take its room first.
        waiting = sorted(cluster.waiting.values(), key=lambda pod: -pod.priority) if first else ()
        for other in islice((pod for pod in waiting if pod not in pods), MAX_WAITING):
            if node := find_fitting_node(other, cluster, self.scheduler):
                cluster = self.scheduler.bind(other, cluster, node)
        if first and outcomes:
            cluster = _with_later_pods(cluster, self.cluster.nodes, outcomes.control_plane)
        sets = suspects(self.attempt, self.cluster)
        return MoveSearch(pods, cluster, self.scheduler, self.may_move, sets).best()


def _with_later_pods(
    cluster: ClusterView, old_nodes: Container[str], control_plane: ControlPlane
) -> ClusterView:
    """Add the pods that controllers go on to create for new nodes, such as a StatefulSet's next."""
    if (world := after_waiting(control_plane, cluster.snapshot)) is None:
        return cluster
    new_nodes = (node for name, node in world.cluster.nodes.items() if name not in old_nodes)
    views = (view for node in new_nodes if node.name in cluster.nodes for view in node.pods)
    known = cluster.snapshot.all(Pod)
    return cluster.with_objects([view.pod for view in views if view.key not in known])
