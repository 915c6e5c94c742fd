"""Proposes to scale down other workloads, so that the pod of a stuck rollout finds room.

For example, the surge pod of `web` would fit if `batch` had one replica less. The other workloads
are not to blame, so such a fix is shown by default only if every other fix does harm too.
`stops_other_workload` is the test by which `advice/rules.py` holds it back.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import Final

from kschedx.advice.edits.deletions import DeleteBarePod
from kschedx.advice.edits.moves import HoldPods
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.workloads import ScaleDown
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.culprit import changes_taken_back
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.diagnosis.forecasts.higher_priority import MAX_USER_PRIORITY
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.workloads.ownership import Owner, template_owner
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.world import World

_MAX_PODS_SCALED_DOWN: Final = 3
"""The most pods that one fix removes."""


_MAX_SCALE_DOWN_REPLAYS: Final = 5
"""Maximum number of scale-down fixes to simulate.

Those that remove fewer and smaller pods are tried first.
"""


def _is_worth_trying(search: RemedySearch) -> bool:
    """Return whether a scale-down of other workloads could end up in the answer."""
    if not search.is_rollout_stuck or Ability.FILTER_NODE not in search.scheduler.abilities:
        return False
    # --details lists the fix even if better ones exist. A large cluster, in which answers name
    # pools, is the exception: there, some unrelated workload could always be shrunk.
    if search.wants_details and not TargetPools(search.pod, search.cluster).prefers_pool_names:
        return True
    allowed_fixes = (
        fix for fix in search.fixes if not (fix.reason_to_avoid or any(fix.count_losses()))
    )
    return not any(fix.counts_as_solution for fix in allowed_fixes)


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the smallest scale-downs of other workloads that let the waiting pod fit a node."""
    evidence = search.problem.evidence
    if evidence is None or search.outcome_simulator is None or not _is_worth_trying(search):
        return
    filters = search.scheduler.rules_if_tried(evidence.attempt.pod, evidence.cluster)
    if filters is None:
        return
    # A simulated world also has the pods of missing nodes, which a scale-down deletes too.
    world = World(search.outcome_simulator.control_plane, search.cluster.snapshot, Timing())
    pods = world.store.pods

    def frees_enough(edits: Sequence[ScaleDown]) -> bool:
        deleted = {key for edit in edits for key in edit.pods}
        for node_name in {pods[key].node for key in deleted}:
            node = evidence.cluster.nodes.get(node_name)
            if node is None:
                continue
            removed = tuple(view for view in node.pods if view.key in deleted)
            if removed and filters.fits(node, removed=removed):
                return True
        return False

    scale_downs = list(_possible_scale_downs(world, search.problem.workload))
    edit_sets: list[tuple[ScaleDown, ...]] = [(edit,) for edit in scale_downs]
    edit_sets += _combinations_on_one_node(scale_downs, world)
    sufficient = sorted(filter(frees_enough, edit_sets), key=lambda edits: _size(edits, world))
    for edits in sufficient[:_MAX_SCALE_DOWN_REPLAYS]:
        if not search.has_fix(ScaleDown.code):
            yield edits


def _size(edits: Sequence[ScaleDown], world: World) -> tuple[int, int, int, list[str]]:
    """Return a sort key: the number of deleted pods, their cpu, their memory, and their keys."""
    deleted = [key for edit in edits for key in edit.pods]
    requests = [world.store.pods[key].view.requests for key in deleted]
    cpu = sum(request.get(CPU, 0) for request in requests)
    memory = sum(request.get(MEMORY, 0) for request in requests)
    return len(deleted), cpu, memory, deleted


def _combinations_on_one_node(
    scale_downs: Sequence[ScaleDown], world: World
) -> Iterator[tuple[ScaleDown, ...]]:
    """Yield sets of scale-downs that each remove one pod, all from the same node."""
    edits_by_node: dict[str, list[ScaleDown]] = {}
    for edit in scale_downs:
        if len(edit.pods) == 1:
            node_name = world.store.pods[edit.pods[0]].node
            edits_by_node.setdefault(node_name, []).append(edit)
    for count in range(2, _MAX_PODS_SCALED_DOWN + 1):
        for edits in edits_by_node.values():
            # Only a node's largest pods are combined, which keeps the number of sets small.
            by_size = sorted(edits, key=lambda edit: _size([edit], world))
            yield from combinations(by_size[-2 * _MAX_PODS_SCALED_DOWN :], count)


def _possible_scale_downs(world: World, waiting: Workload | None) -> Iterator[ScaleDown]:
    """Yield possible scale-downs of the workloads other than `waiting`, by one pod or a few.

    The controller of the scaled workload decides which pods are removed.
    """
    store = world.store
    own_controllers = store.with_replica_sets(Owner.of(waiting)) if waiting else ()
    # An operator's pods are mostly a database's, which loses data or its quorum with them.
    run_by_operators: set[Owner] = set()
    for owner, workload in store.workloads.items():
        if workload.direct_pod_owners:
            run_by_operators.update(store.with_replica_sets(owner))

    for owner, workload in sorted(store.workloads.items()):
        if owner in own_controllers or owner in run_by_operators:
            continue
        active = [live for live in store.pods_of(owner) if live.active]
        if not active or len(active) != workload.replicas:
            continue  # its controller is still adding or removing pods
        most_deleted = min(_MAX_PODS_SCALED_DOWN, len(active))
        order = controller_of(world, owner).pods_to_delete(active, most_deleted)
        for count in range(1, len(order) + 1):
            deleted = tuple(live.key for live in order[:count])
            # The user scales the Deployment, and not its ReplicaSet.
            target = template_owner(order[0].pod, world.initial.snapshot)
            assert target is not None
            key = f"{target.namespace}/{target.name}"
            yield ScaleDown(target.kind, key, target.replicas - count, deleted)


def stops_other_workload(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix takes too much from another workload to be shown by default.

    It does if that workload has a system priority, is scaled to zero, or is scaled down although it
    did not take the room by being new or having grown.
    """
    first_edit = candidate.edits[0]
    if problem.cluster and isinstance(first_edit, LowerOtherRequest):
        # The measured use shows that the workload can spare the room, so it need not be to blame.
        return first_edit.neighbour_pod(problem.cluster.snapshot).priority > MAX_USER_PRIORITY
    new_replicas = [edit.replicas for edit in candidate.edits if isinstance(edit, ScaleDown)]
    stops_pods = any(isinstance(edit, DeleteBarePod | HoldPods) for edit in candidate.edits)
    if not (new_replicas or stops_pods):
        return False
    undone_changes = changes_taken_back(candidate, problem)
    if any(
        pod.priority > MAX_USER_PRIORITY for change in undone_changes for pod in change.changed_pods
    ):
        return True
    # A change has `earlier_replicas` only if the workload is new or has grown.
    grown_workloads = sum(change.earlier_replicas is not None for change in undone_changes)
    return 0 in new_replicas or len(new_replicas) > grown_workloads


REMEDY: Final[Remedy] = Remedy(propose=_propose)
