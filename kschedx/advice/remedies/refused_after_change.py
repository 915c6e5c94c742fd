"""Finds the fixes for a workload whose pods the API server refuses after the user's change.

It runs the search of `refusal_search.py` with the quotas, limits and classes that the change
leaves, and keeps the fixes that suit that change.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.lower_request import is_earlier_request_too_low
from kschedx.advice.remedies.provide_named_object import RemovePriorityClass
from kschedx.advice.remedies.put_back import PutFieldsBack, cuts_back_to
from kschedx.advice.remedies.refusal_search import RefusalSolver
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import replace
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.named_objects import KINDS_BY_REFUSAL_CODE, named_object_exists
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import Snapshot

_CLASS_FIELDS: Final[Mapping[str, type[Object]]] = frozendict() | {
    "priority_class_name": PriorityClass,
    "runtime_class_name": RuntimeClass,
}


def fixes_for_refused_pods(goal: GoalSearch, owner: Owner, review: Review) -> Iterator[Fix]:
    """Yield the fixes for the workload `owner`, whose pods are refused after the user's change."""
    workload = goal.rollout.worst_run.item if goal.rollout else goal.workload_after(owner)
    if workload is None:
        return
    # Admission sees the limits and classes as the change leaves them.
    before = goal.cluster.snapshot
    after = goal.run.world.snapshot
    kinds = LimitRange, Namespace, PriorityClass, ResourceQuota, ServiceAccount
    snapshot = replace(
        before, objects={**before.objects, **{kind: after.all(kind) for kind in kinds}}
    )
    solver = RefusalSolver(workload, snapshot, goal.run.scenario.control_plane, goal)
    # It is no fix to recreate a class or a ServiceAccount that the change deletes.
    deletes_named_object = any(
        before.all(kind).keys() - after.all(kind).keys() for kind in KINDS_BY_REFUSAL_CODE.values()
    )
    way_back = _fix_for_typo(goal, owner, workload)
    if way_back is not None:
        yield way_back
    class_back = _fix_for_missing_class(goal, owner, workload, snapshot)
    if class_back is not None:
        yield class_back
    for fix in solver.solve(review):
        if class_back is not None and RemovePriorityClass.code in fix.codes:
            continue  # the earlier class is better than none
        if way_back is not None and fix.codes == way_back.codes:
            continue  # the earlier amount is better than a guess
        if fix.reason_to_avoid or (
            deletes_named_object and fix.remedy_kind is RemedyKind.CREATE_MISSING
        ):
            continue
        if not fix.is_simulated:
            yield InCluster(
                scope_for(goal.typical_pod(owner), goal.cluster, is_new_pod=True)
            ).price_fix(fix)
        elif (
            fix.solves_problem or not goal.simulate(ProposedEdits(fix.edits, owner=owner)).refusals
        ):
            yield fix


def _fix_for_typo(goal: GoalSearch, owner: Owner, workload: Workload) -> Fix | None:
    """Return the fix that puts back the requests which the change has raised by mistake.

    Return None if there is no such request, or if the pods are refused all the same.
    """
    earlier = goal.problem.template_before_change
    if earlier is None or owner != goal.owner:
        return None
    pod = goal.typical_pod(owner)
    cuts = tuple(
        cut
        for cut in cuts_back_to(workload.template.spec, earlier.spec, pod, goal.cluster.snapshot)
        if cut.undoes_typo and not is_earlier_request_too_low(cut, pod, goal.cluster)
    )
    return _fix_if_it_works(goal, owner, cuts)


def _fix_for_missing_class(
    goal: GoalSearch, owner: Owner, workload: Workload, snapshot: Snapshot
) -> Fix | None:
    """Return the fix that puts back the fields in which the change names a missing class.

    Return None if there is no such field, or if the pods are refused all the same.
    """
    earlier = goal.problem.template_before_change
    if earlier is None or owner != goal.owner:
        return None
    fields = []
    for field, kind in _CLASS_FIELDS.items():
        name = getattr(workload.template.spec, field)
        is_new = name and name != getattr(earlier.spec, field)
        if is_new and named_object_exists(kind, name, "", snapshot) is False:
            fields.append(field)
    edits = (PutFieldsBack(tuple(fields), earlier.spec),) if fields else ()
    return _fix_if_it_works(goal, owner, edits)


def _fix_if_it_works(goal: GoalSearch, owner: Owner, edits: Edits) -> Fix | None:
    proposed = ProposedEdits(edits, owner=owner, has_final_amounts=True)
    if not (edits and goal.simulate(proposed).reaches_goal):
        return None
    fix = goal.simulate_fix(proposed)
    return None if fix.reason_to_avoid else fix
