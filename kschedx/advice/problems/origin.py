"""`fixes_for_origin`: from the facts of a risk or a doubt to its fixes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.manual import APPLY
from kschedx.advice.fix import Fix, Fixes
from kschedx.advice.pipeline import AdviceProblem, ManualProblem, advise
from kschedx.advice.problems.check_input import AssumedClusterProblem
from kschedx.advice.problems.corrected import CorrectedProblem, RefusedFieldProblem
from kschedx.advice.problems.origin_search import OriginSearch
from kschedx.advice.remedies.corrections.refused_fields import way_out, with_old_value
from kschedx.base.record import replace
from kschedx.changes.detection.facts import BudgetNeverAllows, MistypedValue, RefusedChange
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.references import ObjectName

if TYPE_CHECKING:
    from kschedx.advice.remedies.corrections.corrected import Corrected
    from kschedx.changes.deploy.manifests.simulated import SimulatedApply

_ONE_EVICTION: Final = (("maxUnavailable", 1), ("minAvailable", None))


def fixes_for_origin(
    origin: RiskOrigin,
    search: OriginSearch | None = None,
    corrected: Corrected | None = None,
    *,
    is_cluster_assumed: bool = False,
    lacks_node: bool = False,
) -> Fixes:
    """Return the fixes for its author. Without `search`, only those that need no simulation."""
    return advise(
        problem_for_author(
            origin, search, corrected, is_cluster_assumed=is_cluster_assumed, lacks_node=lacks_node
        )
    )


def problem_for_author(
    origin: RiskOrigin,
    search: OriginSearch | None = None,
    corrected: Corrected | None = None,
    *,
    is_cluster_assumed: bool = False,
    lacks_node: bool = False,
) -> AdviceProblem:
    """Return the problem of an origin, whose fixes are worded as edits of the manifests."""
    problem = _problem_of(origin, search)

    def for_author(fix: Fix) -> Fix:
        if not isinstance(problem, ManualProblem):
            fix = _after_apply(fix.for_manifests())
        return _from_now(fix, origin.object, search.applied) if search and search.applied else fix

    if is_cluster_assumed:
        return AssumedClusterProblem(problem, corrected, for_author, lacks_node=lacks_node)
    return CorrectedProblem(problem, corrected, for_author)


def _problem_of(origin: RiskOrigin, search: OriginSearch | None) -> AdviceProblem:
    from kschedx.advice.remedies.manifest_steps import STEPS, steps_for

    if isinstance(facts := origin.facts, RefusedChange):
        way = _way_out(facts, origin.object, search)
        return RefusedFieldProblem(with_old_value(facts.refused, way))
    if facts is None or search is None or type(facts) in STEPS:
        return ManualProblem(steps_for(origin))
    from kschedx.advice.problems.findings import PROBLEMS  # slow, and rarely needed

    return PROBLEMS[type(facts)](facts, search) or ManualProblem(())


def _after_apply(fix: Fix) -> Fix:
    """Let the deletion of a pod wait for the apply. Until then, it would come back as it is."""
    first = fix.steps[0] if fix.steps else None
    deletes = first is not None and first.code == RecreatePods.code and first.command
    return replace(fix, steps=(APPLY, *fix.steps)) if deletes else fix


def corrected_values(
    origin: RiskOrigin, search: OriginSearch | None
) -> tuple[tuple[str, str | int | None], ...]:
    """Return the values that a manual fix gives the field at fault, or the keys beside it."""
    facts = origin.facts
    if isinstance(facts, MistypedValue):
        return ((facts.key, facts.meant),)
    if isinstance(facts, BudgetNeverAllows):
        is_written = origin.object == ObjectName.of(facts.budget)
        return _ONE_EVICTION if is_written and facts.pods > 1 else ()
    if isinstance(facts, RefusedChange) and facts.refused.remedy:
        fix = _way_out(facts, origin.object, search)
        return facts.refused.remedy.values if fix and not (fix.replayed or fix.commands) else ()
    return ()


def _way_out(
    facts: RefusedChange, name: ObjectName, search: OriginSearch | None
) -> Candidate | None:
    return way_out(facts.refused, search.workarounds.get(name) if search else None)


def _from_now(fix: Fix, name: ObjectName, applied: SimulatedApply) -> Fix:
    """Count the Ready pods of today. Fixes are simulated once the change has got stuck."""
    target = applied.by_name.get(name)
    end = fix.outcome
    if end is None or target is None or not isinstance(target.before, Workload):
        return fix
    now = sum(pod.ready for pod in pods_of(applied.before, target.before))
    if end.ready_before > now:
        end = replace(end, ready_before=now, lowest_ready=min(end.lowest_ready, now))
    return replace(fix, outcome=end)
