"""The steps from a problem, such as a Pending pod or a blocked drain, to its list of fixes.

Each command calls `advise` with its `FixSearch`, which holds the `Problem`, proposes fixes and
simulates them. `advise` drops those that break a rule, orders the rest, and picks up to three for
the card, which is the answer that is shown by default. The others are "details", which only
--details shows.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from kschedx.advice.cut import order_and_fill_card
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.fixes import LONGER_SEARCH, Fixes
from kschedx.advice.lasting_fix import with_repetitions
from kschedx.advice.order import sort_candidates
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, replace
from kschedx.model.api.node import Node
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.advice.rights import with_assumed_room, with_who_may_run
lazy from kschedx.advice.trials.missing_objects import with_missing_objects


class FixSearch(Record, dict=True):
    """The search for the fixes of one problem. A subclass says how to propose and test them."""

    @property
    def shown_count(self) -> int:
        """The number of fixes that the answer shows, and that are therefore assessed."""
        return MAX_SHOWN

    @property
    def shows_details(self) -> bool:
        """Whether the answer also has the fixes that get no place on the card."""
        return False

    @cached_property
    def problem(self) -> Problem:
        """What is wrong, for the remedies, the rules and the order of fixes."""
        return Problem()

    def propose(self, review: Review) -> Iterable[Fix]:
        """Yield candidates in any order, each with its context.

        Before each simulation, a search asks `review` whether a rule would drop the candidate
        anyway.
        """
        raise NotImplementedError

    def propose_more(self, review: Review, known: Sequence[Fix]) -> Iterable[Fix]:
        """Yield the candidates that the longer search of --all-fixes adds to the `known` ones.

        They never get a place on the card.
        """
        return ()

    def with_remarks(self, fixes: Fixes) -> Fixes:
        """Return `fixes` with further remarks, such as where to look if there is no fix."""
        return fixes


def advise(search: FixSearch) -> Fixes:
    """Return the fixes of a problem: those for the card in their order, and then the details."""
    review = Review(FIX_RULES, search.problem)
    proposed = list(search.propose(review))
    promising = [
        fix for fix in proposed if not fix.reason_to_avoid and review.is_worth_simulating(fix)
    ]
    if any(obstacle.missing_object for obstacle in search.problem.obstacles[1:]):
        promising = [with_missing_objects(fix, search.problem) for fix in promising]
    accepted = review.apply_rules(fix.context.deliver(fix) for fix in promising)
    ordered = order_and_fill_card(accepted, review, search.shown_count)
    if search.shows_details:
        # A search simulates one order of events, and so may have missed some victims.
        ordered = [
            fix.with_final_trial() if fix.rule and _may_evict(fix) else fix for fix in ordered
        ]

    # The longer search runs after the card is filled, so that --all-fixes does not change the card.
    proposed_later = list(search.propose_more(review, promising))
    accepted_later = review.apply_rules(
        fix.context.deliver(fix) for fix in proposed_later if not fix.reason_to_avoid
    )
    for candidate in sort_candidates(accepted_later, review.problem):
        ordered.append(replace(candidate, rule=LONGER_SEARCH))
    ordered = with_repetitions(ordered, review.problem)

    # One warning is enough for each combination of kinds of edits.
    harmful = {
        candidate.codes: candidate
        for candidate in (*proposed, *proposed_later)
        if candidate.reason_to_avoid
    }
    fixes = Fixes(
        items=tuple(map(_described, ordered)),
        avoid=tuple(map(_described, harmful.values())),
        rejected=review.rejected_beside(ordered),
        too_late_to_undo=tuple(dict.fromkeys(review.undone_in_vain)),
        replays=review.replays,
        limit_hit=review.limit_hit,
        moves=review.move_outcome,
    )
    fixes = search.with_remarks(fixes)
    cluster = search.problem.cluster
    if cluster is None or not _has_limited_rights(cluster.snapshot):
        return fixes
    if cluster.snapshot.lacks_rest_of_cluster and search.problem.change is not None:
        fixes = with_assumed_room(fixes, cluster.snapshot)
    return with_who_may_run(fixes, cluster.snapshot)


def _has_limited_rights(snapshot: Snapshot) -> bool:
    return snapshot.lacks_rest_of_cluster or snapshot.coverage.is_unreadable(Node.kind_name)


def _may_evict(fix: Fix) -> bool:
    return not fix.trial.is_final and fix.outcome is not None and fix.outcome.may_preempt


def _described(fix: Fix) -> Fix:
    """Return the fix with its text, and without the simulations that its context holds."""
    return replace(fix.context.describe(fix), context=FixContext())


class KnownFixes(FixSearch):
    """Stands in for a search if the caller already knows the few fixes."""

    candidates: Sequence[Fix | ManualStep]
    known: Problem = Problem()

    @cached_property
    def problem(self) -> Problem:
        return self.known

    def propose(self, review: Review) -> Iterator[Fix]:
        for item in self.candidates:
            yield Fix.of_manual_step(item) if isinstance(item, ManualStep) else item


def single_manual_fix(action: str, result: str, kind: RemedyKind = RemedyKind.CORRECT_VALUE) -> Fix:
    """Return the fix for a problem whose only remedy is one step that cannot be simulated.

    `action` says what to do, and `result` what that should achieve.
    """
    return advise(KnownFixes([ManualStep(action, expected_result=result, remedy=kind)])).items[0]
