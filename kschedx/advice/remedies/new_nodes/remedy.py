"""Add nodes like those of the pod's pool, or larger ones.

For a pod that waits now, the number follows from the pods that wait. A change creates its pods one
after the other, so there the number is found by simulating it again with more nodes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits
from kschedx.advice.remedies.new_nodes.manual import machine_steps
from kschedx.advice.remedies.new_nodes.models import nodes_for_pod
from kschedx.advice.remedies.remedy import LACKS_PODS, Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import blamed_pods
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.advice.trials.places import would_be_shown
from kschedx.advice.trials.search import Trial
from kschedx.base.record import replace
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import ClaimInUse, HostPortTaken

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal


def _for_pod(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    if attempt.prefilter is None:
        yield from nodes_for_pod(attempt, TargetPools(attempt.pod.pod, cluster))


def _for_one_computer(incident: Incident) -> Iterator[Proposal]:
    if evidence := incident.evidence:
        yield from map(Candidate.of_manual_step, machine_steps(evidence))


def before_change(goal: Goal) -> Iterator[Trial]:
    """Yield the nodes with which all workloads get their pods, or else the one at risk."""
    from kschedx.advice.remedies.new_nodes.room_for_change import room_for  # it is slow to import

    room = room_for(goal)
    if room is None:
        return
    # A new node would only get a further pod of a DaemonSet.
    gains_room = not workload_kind(goal.owner.kind).one_per_node
    if gains_room and would_be_shown(RemedyKind.GROW_POOL, goal.working):
        edits = room.find()
        if not edits and (own_room := room_for(goal, for_others_too=False)):
            edits = own_room.find()
        if goal.run.world.lost_zones:  # a new node must not be in the zone that fails
            edits = tuple(replace(e, in_zone=True) if isinstance(e, AddNode) else e for e in edits)
        yield Trial(edits, is_exact=True)
    if not goal.working and goal.rollout is not None:  # not even new nodes help
        yield Trial(room.find_moves(at_any_price=True), is_exact=True)


def buys_machine_for_surge(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it adds a node for a rollout that its own host port or volume blocks."""
    evidence = problem.evidence
    if not (evidence and problem.waits_for_old_pods and AddNode.code in candidate.codes):
        return False
    blocks = (isinstance(group.cause, HostPortTaken | ClaimInUse) for group in evidence.left)
    has_way = any(e.complete and e.remedy_kind is RemedyKind.STRATEGY for e in problem.others)
    return has_way and any(blocks) and not blamed_pods(problem)


REMEDY: Final = Remedy(
    propose=_for_one_computer,
    for_unschedulable_pod=_for_pod,
    against_risk=dict.fromkeys(LACKS_PODS, before_change),
)
