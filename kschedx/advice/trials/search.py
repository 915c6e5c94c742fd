"""The loop that searches for fixes share: it tests sets of edits in turn, within a work limit.

A `Solver` knows one kind of problem, such as a Pending pod. It yields proposals, each a set of
edits like "lower the cpu request", and tests them. `search` skips the proposals that cannot improve
on the fixes so far, and stops when the work is used up. The card is the short answer, which has
places for only a few fixes.

A proposal can lose to the earlier fixes at two points: before its replay (`_is_pointless`), judged
by its edits alone, and after it (`_is_redundant`), judged by the fix that it has become.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import Any, Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.corrections import CorrectNodeLabel
from kschedx.advice.edits.edit import Edit, Edits, Step, remedy_kind_of
from kschedx.advice.edits.host_network import ChangeHostPort, DropHostPort
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind, Side
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP, NO_BETTER, NO_PLACE, FixRule
from kschedx.advice.trials.places import would_be_shown
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, replace
from kschedx.base.work import Allowance, SearchKind, Units, charge_work, stop_if_out_of_work
from kschedx.model.cluster.workloads.ownership import Owner
lazy from kschedx.replay.simulate.scenario import Scenario

_PATIENCE_FOR_CLUSTER_FIX: Final = 3
"""A search goes on this many times as long while none of its fixes changes the cluster."""


class ProposedEdits(Record):
    """A set of edits that the search for fixes tries out in a simulation."""

    edits: Edits
    depth: int = 0
    """How often the search has added edits to the first set. `search` sets it."""
    is_alternative: bool = False
    """Whether a complete fix is known, so that a partial one is useless. `search` sets it."""
    has_final_amounts: bool = False
    """Whether the amounts are as small as they should be, so that the search leaves them."""
    source_fix: Fix | None = None
    """The candidate that these edits come from, if a remedy has already found them harmless."""

    # The rest matters only if the edits are tested with the user's change.
    owner: Owner | None = None
    """The workload that the edits change, if it is not the one at risk."""
    scenario: Scenario | None = None
    """The user's change with the edits, if the remedy has built it, as for the flags of a drain."""
    steps: tuple[Step, ...] = ()
    """The user's instructions for the edits in `scenario`."""
    is_for_one_workload: bool = False
    """Whether to leave out the other workloads that have the same cause."""


class Solver[T: ProposedEdits]:
    """The base class of the solvers, such as that for a Pending pod. It serves one search."""

    def proposals(self) -> Iterable[T]:
        """Yield the sets of edits to try, in order.

        The search evaluates each set completely before it asks for the next one.
        """
        raise NotImplementedError

    def replay(self, proposed: T) -> Fix | T | None:
        """Test the proposed edits, and return a fix if they work.

        Otherwise, return an extended proposal to test next, or None to give up. If the fix must not
        be made, its `reason_to_avoid` has the reason, from the rules in `kschedx.advice.harm`.
        """
        raise NotImplementedError

    def remedy_kind_of(self, edits: Edits) -> RemedyKind:
        """Return the kind of fix that these edits would be."""
        return remedy_kind_of(edits)

    def can_come_first(self, fix: Fix) -> bool:
        """Return whether a fix is good enough to come first, so that later ones get less work."""
        return fix.solves_problem


class SearchLimits(Record):
    """Limits on the fixes that a search keeps."""

    only_shown: bool = False
    """Whether to skip the proposals that could get no place on a card."""
    with_details: bool = True
    """False to also skip the proposals that only --details would show."""
    is_solved: bool = False
    """Whether another search has found a complete fix for the card."""
    max_fixes: float = math.inf
    max_per_kind: int | None = None
    """Maximum number of fixes that consist of the same kinds of edits.

    Setting it has two more effects. Fixes that are no better than an earlier one are dropped, and
    only one harmful fix of each kind is kept.
    """


def search[T: ProposedEdits](
    solver: Solver[T], limits: SearchLimits, review: Review, known: Sequence[Fix] = ()
) -> list[Fix]:
    """Test the solver's proposals in order, and return the fixes that work, the harmful ones last.

    `review` has the rules that a fix must pass, and records why the others have lost. `known` are
    the fixes of an earlier search. They count toward the limits, and are not returned.
    """
    fixes = list(known)
    vetoed_fixes: list[Fix] = []
    card_fixes: list[Fix] = []
    # The block ends early, with the fixes so far, if it uses up its allowance of work.
    with Allowance(SearchKind.FIXES) as allowance:
        for proposed in solver.proposals():
            untested = Fix(
                proposed.edits, remedy_kind_override=solver.remedy_kind_of(proposed.edits)
            )
            has_complete_fix = limits.is_solved or any(fix.solves_problem for fix in card_fixes)
            # A search that extends an earlier one is meant to find more, so it saves no work.
            is_solved = has_complete_fix and not known
            with_details = limits.with_details or not is_solved
            if not review.is_worth_simulating(untested, fixes, with_details=with_details):
                continue

            # The result is either a fix, or the rule by which the proposal loses.
            result: Fix | FixRule = NO_PLACE
            if not limits.only_shown or would_be_shown(untested.remedy_kind, card_fixes):
                result = _test_proposal(
                    solver, replace(proposed, is_alternative=is_solved), limits, fixes, review
                )
            if isinstance(result, FixRule):
                review.reject(untested, result)
            else:
                kept = vetoed_fixes if result.reason_to_avoid else fixes
                if _is_redundant(result, kept, limits):
                    review.reject(result, NO_BETTER)
                else:
                    kept.append(result)
                    card_fixes = list(filter(review.would_show, fixes))

            if sum(not fix.is_partial for fix in fixes) >= limits.max_fixes:
                break
            if not known and any(map(solver.can_come_first, fixes)):
                sides = {fix.remedy_kind.side for fix in fixes if fix.solves_problem}
                allowance.limit_further_fixes(
                    1 if Side.CLUSTER in sides else _PATIENCE_FOR_CLUSTER_FIX
                )
    review.limit_hit |= allowance.ran_out
    return [*fixes[len(known) :], *vetoed_fixes]


def _test_proposal[T: ProposedEdits](
    solver: Solver[T], proposed: T, limits: SearchLimits, fixes: Sequence[Fix], review: Review
) -> Fix | FixRule:
    """Test a proposal and its extensions. Return the fix that works, or the rule against it."""
    while not _is_pointless(proposed.edits, fixes, limits):
        stop_if_out_of_work()
        charge_work(Units.FIX_TRIED)
        result = solver.replay(proposed)
        review.replays += 1
        if result is None or isinstance(result, Fix):
            return result or DOES_NOT_HELP
        proposed = replace(result, depth=proposed.depth + 1, is_alternative=proposed.is_alternative)
    return NO_BETTER


def _is_pointless(edits: Edits, fixes: Sequence[Fix], limits: SearchLimits) -> bool:
    """Return whether the edits need no replay, because they cannot improve on the fixes."""
    return limits.max_per_kind is not None and (
        _count_same_kind(edits, fixes) >= limits.max_per_kind
        or any(_cannot_beat_fix(edits, fix) for fix in fixes)
    )


def _is_redundant(fix: Fix, kept: Sequence[Fix], limits: SearchLimits) -> bool:
    """Return whether a replayed fix adds nothing to the fixes that are kept already."""
    if limits.max_per_kind is None:
        return any(set(other.edits) == set(fix.edits) for other in kept)
    same_kind = _count_same_kind(fix.edits, kept)
    if fix.reason_to_avoid:
        return same_kind > 0
    return same_kind >= limits.max_per_kind or any(_makes_unnecessary(other, fix) for other in kept)


def _count_same_kind(edits: Edits, fixes: Sequence[Fix]) -> int:
    """Return how many of the fixes have the same kinds of edits as `edits`, in the same order."""
    return [fix.codes for fix in fixes].count(tuple(edit.code for edit in edits))


def _cannot_beat_fix(edits: Edits, fix: Fix) -> bool:
    """Return whether the edits cannot be better than a fix that was already found."""
    # They include all edits of the fix.
    if all(any(_includes(edit, fix_edit) for edit in edits) for fix_edit in fix.edits):
        return True
    # They are just as many, and lower a request that the fix lowers too.
    if len(edits) == len(fix.edits) and any(
        _lower_same_request(edit, fix_edit) for edit in edits for fix_edit in fix.edits
    ):
        return True
    # Changing one host port and removing another is no new idea.
    if {ChangeHostPort, DropHostPort} <= set(map(type, edits)) and ChangeHostPort.code in fix.codes:
        return True
    # After a fix that adds nodes, only a plain copy of a node of another size is worth a try.
    sizes = {(edit.cpu_milli, edit.memory_bytes) for edit in fix.edits if isinstance(edit, AddNode)}
    if not sizes:
        return False
    # A plain copy has a `difference_count` of 0.
    nodes = (edit for edit in edits if isinstance(edit, AddNode))
    return any(
        node.difference_count or (node.cpu_milli, node.memory_bytes) in sizes for node in nodes
    )


def _lower_same_request(edit: Edit, other: Edit) -> bool:
    return (
        isinstance(edit, LowerRequest)
        and isinstance(other, LowerRequest)
        and (edit.container, edit.resource) == (other.container, other.resource)
    )


def _includes(edit: Any, other: Any) -> bool:
    """Return whether `edit` makes the same change as `other`, or lowers its request further."""
    if isinstance(edit, CorrectNodeLabel) and isinstance(other, CorrectNodeLabel):
        # The same correction may be proposed both as a guess and for a typo.
        return (
            edit.key == other.key
            and edit.new_key == other.new_key
            and edit.new_value == other.new_value
        )
    return bool(edit == other or (_lower_same_request(edit, other) and edit.after <= other.after))


def _makes_unnecessary(earlier: Fix, fix: Fix) -> bool:
    """Return whether an `earlier` fix makes `fix` unnecessary.

    This requires that all `best_nodes` of the trial of `fix` are also among those of `earlier`. The
    two fixes must also be alike: they loosen the same placement rules, or they evict the same pods
    with the same kinds of edits, or they begin with the same edit and `fix` needs more others.
    """
    # Edits of different kinds have the same `rule` if they loosen the same placement rule. An edit
    # with an empty `rule` stands for itself.
    earlier_rules = frozenset(edit.rule or edit for edit in earlier.edits)
    rules = frozenset(edit.rule or edit for edit in fix.edits)
    same_victims = (
        bool(fix.trial.evicted_pods)
        and earlier.trial.evicted_pods == fix.trial.evicted_pods
        and earlier.codes == fix.codes
    )
    is_longer = len(fix.edits) > len(earlier.edits) > 1 and fix.edits[0] == earlier.edits[0]
    is_alike = earlier_rules == rules or same_victims or is_longer
    return is_alike and set(fix.trial.best_nodes) <= set(earlier.trial.best_nodes)
