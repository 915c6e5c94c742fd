"""The context of the fixes that are made in the cluster as it is, as for `kschedx why`."""

from typing import Final

from kschedx.advice.deliver import deliver
from kschedx.advice.edits.edit import FixScope
from kschedx.advice.fix import Fix, FixContext, Relation
from kschedx.advice.prices import with_price
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.wording.fixes import describe_fix
from kschedx.base.record import replace
from kschedx.rows.dips import all_dips
from kschedx.rows.row import assumption_row

_ASSUMES_ROOM: Final = replace(
    assumption_row("the nodes have room for its pods"), is_said_once=True
)


class InCluster(FixContext):
    """The fixes edit one pod's workload, or the cluster around it."""

    scope: FixScope
    """The pod and its cluster."""
    outcomes: OutcomeSimulator | None = None
    """The simulator of that cluster; None if the fixes get no further simulation."""

    def deliver(self, fix: Fix) -> Fix:
        return deliver(with_price(fix, self.scope), self.scope)

    def assess(self, fix: Fix) -> Fix:
        # A follow-up works only after the fix before it, and pasted output has no controllers.
        stands_alone = fix.is_simulated and fix.relation is not Relation.FOLLOW_UP
        if (
            self.outcomes is None
            or not stands_alone
            or self.scope.cluster.snapshot.coverage.has_excerpts
        ):
            return fix
        tested = self.outcomes.assessed(fix, self.scope.pod)
        outcome = tested.outcome
        if outcome is None or outcome is fix.outcome:
            return tested
        dips = tuple(all_dips(outcome, self.scope.outcome_without_fix))
        return with_price(tested.with_price(dips=dips), self.scope)

    def repeat(self, fix: Fix) -> Repetition | None:
        return self.outcomes.repeat(fix.edits, self.scope.pod) if self.outcomes else None

    def describe(self, fix: Fix) -> Fix:
        if fix.outcome and self.scope.cluster.snapshot.lacks_rest_of_cluster:
            fix = fix.with_rows(_ASSUMES_ROOM)
        if self.scope.cluster.snapshot.has_unread_nodes:  # no answer names an assumed node
            outcome = fix.outcome and replace(fix.outcome, nodes=())
            fix = fix.with_trial(outcome=outcome, best_nodes=(), lower_scoring_nodes=None)
        return describe_fix(fix, self.scope)

    def price_fix(self, fix: Fix) -> Fix:
        """Return the fix in this context, and with the price by which it is compared with others.

        A harmful fix is never offered, and so needs no price.
        """
        return replace(fix if fix.reason_to_avoid else with_price(fix, self.scope), context=self)
