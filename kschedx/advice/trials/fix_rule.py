"""`FixRule`, a named reason for which a fix is not offered.

Users see the rules when they ask why an obvious fix is missing. A rule either drops a candidate, or
only moves it from the card, which is the short answer, to the output of --details. This module has
the rules that the searches apply themselves. Most others are in `advice/rules.py`.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.advice.fix import Fix, Relation
from kschedx.advice.problem import Problem
from kschedx.base.record import Record


class FixRule(Record):
    """One reason for which a candidate is dropped, or is shown only by --details."""

    name: str
    """The rule's name in JSON. Names never change."""
    reason: str
    """A sentence for users, which --details and docs/reference/fix-rules.md print."""
    is_broken: Callable[[Fix, Problem], bool] = lambda *_: False
    """The condition of a rule that judges a fix by itself."""
    is_outdone: Callable[[Fix, Problem, Sequence[Fix]], bool] = lambda *_: False
    """The condition of a rule that also gets the competing fixes, which no rule has dropped yet."""
    needs_simulation: bool = True
    """Whether the condition can be asked only after the candidate has been simulated."""
    keeps_fix_in_details: bool = False
    """Whether the candidate stays a fix for --details, and for a card that has nothing better."""

    def rejects(self, fix: Fix, problem: Problem, others: Sequence[Fix] = ()) -> bool:
        """Return whether the fix breaks the rule; False for a rule without a condition."""
        return self.is_broken(fix, problem) or self.is_outdone(fix, problem, others)


# These rules have no condition, apart from the last. The searches for fixes, and the code that
# selects the fixes for the card, name the rule when they reject a candidate.
DOES_NOT_HELP: Final = FixRule(
    "does-not-help", "No simulation has shown that it solves the problem."
)
DEEP_CUT: Final = FixRule("deep-cut", "It leaves next to nothing of a request that can be met.")
DESTROYS: Final = FixRule("destroys", "It destroys data, or what others rely on.")
LEFT_TO_MOVES: Final = FixRule("left-to-moves", "A deleted pod may come back to the same node.")
ONLY_MOVES: Final = FixRule(
    "only-moves-a-pod", "It makes room only because its rollout moves a pod, which needs no edit."
)
TOO_COSTLY: Final = FixRule("too-costly", "In a large cluster, only --all-fixes simulates it.")
NO_BETTER: Final = FixRule("no-better", "Another fix does the same, or is of the same kind.")
NO_PLACE: Final = FixRule(
    "no-place",
    "The short answer is full, or has two fixes that change the same part.",
    keeps_fix_in_details=True,
)
LESSER_RISK: Final = FixRule(
    "answers-the-verdict",
    "It is for a lesser risk than the one in the verdict.",
    lambda candidate, _: candidate.relation is Relation.FOR_LESSER_RISK,
    keeps_fix_in_details=True,
)
ASSUMED_CLUSTER: Final = FixRule(
    "assumed-cluster",
    "It changes a cluster that is only assumed.",
    lambda candidate, problem: problem.is_cluster_assumed and candidate.needs_consent,
)
