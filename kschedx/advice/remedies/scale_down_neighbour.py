"""Scale down other workloads, so that the pod of a stuck rollout finds room.

These are not to blame, so it is on a card only if every other fix does harm too.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, product
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import DeleteBarePod
from kschedx.advice.edits.moves import HoldPods
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.workloads import ScaleDown
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.culprit import taken_back
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.diagnosis.explain.forecasts.higher_priority import MAX_USER_PRIORITY
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.ownership import Owner, template_owner
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.world import World

_MAX_PODS_SCALED_DOWN: Final = 3


_MAX_SCALE_DOWN_REPLAYS: Final = 5
"""Maximum number of scale-down fixes to simulate.

Those that remove fewer and smaller pods are tried first.
"""


def _is_worth_trying(incident: Incident) -> bool:
    if not incident.is_rollout_stuck or Ability.FILTER_NODE not in incident.scheduler.abilities:
        return False
    # The details have it too, except in a large cluster, which always has a stranger to shrink.
    if (
        incident.wants_details
        and not TargetPools(incident.pod, incident.cluster).prefers_pool_names
    ):
        return True
    harmless = (fix for fix in incident.fixes if not (fix.harm or any(fix.losses())))
    return not any(fix.reaches_goal for fix in harmless)


def _propose(incident: Incident) -> Iterator[Proposal]:
    """Yield the smallest scale-downs of other workloads that let the waiting pod fit a node."""
    evidence = incident.evidence
    if evidence is None or incident.outcomes is None or not _is_worth_trying(incident):
        return
    rules = incident.scheduler.rules_if_tried(evidence.attempt.pod, evidence.cluster)
    if rules is None:
        return
    world = World(incident.outcomes.control_plane, incident.cluster.snapshot, Timing())
    # The cluster's own views lack the pods of missing nodes, which a scale-down deletes too.
    pods = world.store.pods

    def size(edits: Sequence[ScaleDown]) -> tuple[object, ...]:
        deleted = [key for edit in edits for key in edit.pods]
        amounts = (
            sum(pods[key].view.requests.get(name, 0) for key in deleted) for name in (CPU, MEMORY)
        )
        return len(deleted), *amounts, deleted

    def frees_enough(edits: Sequence[ScaleDown]) -> bool:
        deleted = {key for edit in edits for key in edit.pods}
        nodes = {pods[key].node for key in deleted}
        return any(
            rules.fits(node, removed=there)
            for name in nodes
            if (node := evidence.cluster.nodes.get(name)) is not None
            and (there := tuple(view for view in node.pods if view.key in deleted))
        )

    smaller = list(_possible_scale_downs(world, incident.workload))
    sets: list[tuple[ScaleDown, ...]] = [(edit,) for edit in smaller]
    by_node: dict[str, list[ScaleDown]] = {}
    for edit in smaller:
        if len(edit.pods) == 1:
            by_node.setdefault(pods[edit.pods[0]].node, []).append(edit)
    for count, beside in product(range(2, _MAX_PODS_SCALED_DOWN + 1), by_node.values()):
        by_size = sorted(beside, key=lambda edit: size([edit]))
        sets += combinations(by_size[-2 * _MAX_PODS_SCALED_DOWN :], count)
    for edits in sorted(filter(frees_enough, sets), key=size)[:_MAX_SCALE_DOWN_REPLAYS]:
        if not incident.has_fix(ScaleDown.code):
            yield edits


def _possible_scale_downs(world: World, waiting: Workload | None) -> Iterator[ScaleDown]:
    """Yield possible scale-downs of other workloads, each by one pod or a few.

    The controller of the scaled workload decides which pods are removed.
    """
    store = world.store
    own = store.with_replica_sets(Owner.of(waiting)) if waiting else ()
    # An operator's pods are mostly a database's, which loses data or its quorum with them.
    operated = {
        member
        for owner, item in store.workloads.items()
        if item.members
        for member in store.with_replica_sets(owner)
    }
    for owner, item in sorted(store.workloads.items()):
        if owner in own or owner in operated:
            continue
        active = [live for live in world.store.pods_of(owner) if live.active]
        if not active or len(active) != item.replicas:
            continue
        fewer = min(_MAX_PODS_SCALED_DOWN, len(active))
        order = controller_of(world, owner).pods_to_delete(active, fewer)
        for count in range(1, len(order) + 1):
            pods = tuple(live.key for live in order[:count])
            top = template_owner(order[0].pod, world.initial.snapshot)
            assert top is not None
            place = top.kind, f"{top.namespace}/{top.name}"
            yield ScaleDown(*place, top.replicas - count, pods)


def stops_other(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it shrinks a critical workload or one without a gain, or to no pod."""
    if problem.cluster and isinstance(idle := candidate.edits[0], LowerOtherRequest):
        # Its use shows the room, so it need not be a culprit.
        return idle.pod_in(problem.cluster.snapshot).priority > MAX_USER_PRIORITY
    counts = [edit.replicas for edit in candidate.edits if isinstance(edit, ScaleDown)]
    if not (counts or any(isinstance(e, DeleteBarePod | HoldPods) for e in candidate.edits)):
        return False
    culprits = taken_back(candidate, problem)
    if any(pod.priority > MAX_USER_PRIORITY for each in culprits for pod in each.pods):
        return True
    return 0 in counts or len(counts) > sum(each.replicas is not None for each in culprits)


REMEDY: Final = Remedy(propose=_propose)
