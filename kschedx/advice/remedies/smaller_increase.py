"""Proposes to keep as much of a raised request as fits without harm to other pods.

For example, a release raises the cpu request from 2 to 4. With 2700m the rollout completes, but
evicts a database. The fix has 2500m, the highest round amount with which it evicts nothing.
"""

from bisect import bisect_left
from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerRequest, lower_request_amounts
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.put_back import cuts_back_to
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.revisions import (
    is_of_revision,
    previous_revision,
    template_of_revision,
)
from kschedx.replay.simulate.experiment import WantedOutcome


def _revise(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a harmless cut of each raised request, in place of the cuts that evict pods."""
    for put_back in _cuts_of_raised_requests(search):
        known_fixes = [fix for fix in search.fixes if _keeps_part_of_increase(fix, put_back)]
        if any(not fix.trial.evicted_pods for fix in known_fixes):
            continue
        deletions = _deletion_of_stuck_pod(search)
        cut = None
        with Allowance(SearchKind.FURTHER_FIXES):
            cut = _mildest_harmless_cut(put_back, deletions, search)
        if cut is None or not search.review.is_worth_simulating(Fix((cut,))):
            continue
        for fix in known_fixes:
            search.withdraw(fix)
        if search.is_tested_with_change or search.outcome_simulator is None:
            yield (cut, *deletions)
        else:
            # The search would skip mere edits, if putting the request back is a fix already.
            fix = search.outcome_simulator.with_least_amounts(Fix((cut,)), search.pod)
            yield fix.with_reason_to_avoid(forbidden_reason(fix.edits, search.pod, search.cluster))


def _cuts_of_raised_requests(search: RemedySearch) -> Iterator[LowerRequest]:
    """Yield the edit that puts back each request which was raised on purpose, and does not fit."""
    problem = search.problem
    shortage = problem.evidence.shortage if problem.evidence else None
    if shortage is None or problem.workload is None or problem.ends_by_waiting:
        return
    earlier = _template_before_increase(problem.workload, search)
    if earlier is None:
        return
    spec = problem.workload.template.spec
    for cut in cuts_back_to(spec, earlier.spec, search.pod, search.cluster.snapshot):
        is_meant = not cut.undoes_typo
        if is_meant and cut.resource in shortage.resources and search.can_make(cut):
            yield cut


def _template_before_increase(workload: Workload, search: RemedySearch) -> PodTemplate | None:
    """Return the template that the workload's pods are updated from; None if there is none."""
    earlier = search.problem.earlier_template
    if not search.is_tested_with_change or earlier not in (None, workload.template):
        return earlier
    # The user changes nothing in the template, and may ask about a rollout that has begun.
    snapshot = search.cluster.snapshot
    previous = previous_revision(workload, snapshot)
    if previous and any(is_of_revision(pod, previous) for pod in pods_of(snapshot, workload)):
        return template_of_revision(previous)
    return None


def _keeps_part_of_increase(fix: Fix, put_back: LowerRequest) -> bool:
    """Return whether a working fix only lowers the same request as `put_back`, and by less."""
    cut = fix.edits[0]
    return (
        fix.solves_problem
        and len(fix.edits) == 1
        and isinstance(cut, LowerRequest)
        and (cut.container, cut.resource) == (put_back.container, put_back.resource)
        and cut.after > put_back.after
    )


def _deletion_of_stuck_pod(search: RemedySearch) -> Edits:
    """Return the deletion of the pod, if it waits already and a new template would not replace it.

    Only a simulated change needs this edit. The fix for a Pending pod gets it by itself.
    """
    workload = search.problem.workload
    evidence = search.problem.evidence
    if not (search.is_tested_with_change and evidence and isinstance(workload, Rollable)):
        return ()
    if workload.has_ordinals and evidence.pod.key in search.cluster.waiting:
        return (RecreatePods((evidence.pod.key,)),)
    return ()


def _mildest_harmless_cut(
    put_back: LowerRequest, deletions: Edits, search: RemedySearch
) -> LowerRequest | None:
    """Return the mildest cut that works and evicts nothing; None if only `put_back` might."""
    cuts = [
        replace(put_back, after=amount, request_before_increase=put_back.after, precedent_clause="")
        for amount in lower_request_amounts(put_back.resource, put_back.before)
        if amount > put_back.after
    ]

    def is_harmless(cut: LowerRequest) -> bool:
        outcome = search.outcome((cut, *deletions), WantedOutcome.WITHOUT_VICTIMS)
        return outcome is not None and outcome.reaches_goal and not outcome.victims

    if not (cuts and is_harmless(cuts[-1])):
        return None
    return cuts[bisect_left(cuts[:-1], x=True, key=is_harmless)]


REMEDY: Final[Remedy] = Remedy(revise=_revise)
