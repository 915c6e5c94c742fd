"""Applies the rules to the fixes for one problem, and records the losers.

A rule says, for example, that no fix may take back a change which protects the cluster. It either
drops a candidate, or moves it from the short answer to the output of --details. The record lets the
answer say why an obvious fix is missing.
"""

from collections.abc import Iterable, Sequence

from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import MoveOutcome, RejectedFix
from kschedx.advice.problem import Problem
from kschedx.advice.trials.fix_rule import FixRule
from kschedx.base.record import replace


class Review:
    """The rules for one problem's fixes, and the record of the search for them."""

    def __init__(self, rules: Sequence[FixRule] = (), problem: Problem | None = None) -> None:
        self.rules = rules
        self.problem = problem or Problem()
        self.rejected: dict[tuple[str, ...], RejectedFix] = {}
        """The first candidate that was rejected, by (name of the rule, *codes of its edits)."""
        self._last_rejected: Edits | None = None
        self.undone_in_vain: list[str] = []
        """The names of those to blame whose change was taken back in a simulation, in vain."""
        self.replays = 0
        """How many sets of edits the searches have tested."""
        self.limit_hit = False
        """Whether the work limit has cut a search short."""
        self.move_outcome: MoveOutcome | None = None
        """How the search for pods to move has ended; None if there was none."""

    def reject(self, candidate: Fix, rule: FixRule) -> None:
        """Record that the candidate has lost by this rule, unless a similar one already has."""
        key = rule.name, *dict.fromkeys(candidate.codes)
        # A search may reject edits for an exact reason, and its loop then again for a general one.
        was_just_rejected = candidate.edits == self._last_rejected
        self._last_rejected = candidate.edits
        if key not in self.rejected and not was_just_rejected:
            self.rejected[key] = RejectedFix(candidate.message, rule.name, rule.reason)

    def rejected_beside(self, offered: Iterable[Fix]) -> tuple[RejectedFix, ...]:
        """Return the rejected fixes, except those with the kinds of edits of an offered one."""
        offered_codes = {tuple(dict.fromkeys(fix.codes)) for fix in offered if not fix.manual_step}
        return tuple(
            rejected
            for (_, *codes), rejected in self.rejected.items()
            if tuple(codes) not in offered_codes
        )

    def is_worth_simulating(
        self, candidate: Fix, known: Sequence[Fix] = (), *, with_details: bool = True
    ) -> bool:
        """Return False, and record why, if a rule rejects the candidate whatever its outcome.

        `known` are the candidates that have worked so far. With `with_details`, a candidate that
        only --details would show is still worth simulating.
        """
        for rule in self.rules:
            if rule.needs_simulation or (rule.keeps_fix_in_details and with_details):
                continue
            if rule.rejects(candidate, self.problem, known):
                self.reject(candidate, rule)
                return False
        return True

    def allows(self, edits: Edits) -> bool:
        """Return False, and record why, if a rule drops these edits before any simulation."""
        return self.is_worth_simulating(Fix(edits))

    def would_show(self, candidate: Fix) -> bool:
        """Return False if a rule moves the candidate to --details, as far as is known yet."""
        rules = (rule for rule in self.rules if rule.keeps_fix_in_details)
        return not any(rule.rejects(candidate, self.problem) for rule in rules)

    def apply_rules(self, simulated: Iterable[Fix]) -> list[Fix]:
        """Return the simulated candidates that no rule drops.

        A candidate that only --details shows gets the name of the first such rule in its `rule`.
        """
        kept = list(simulated)
        for rule in self.rules:
            if not (rule.needs_simulation or rule.keeps_fix_in_details):
                continue  # `is_worth_simulating` applies this rule.
            others, kept = kept, []
            for candidate in others:
                if not rule.rejects(candidate, self.problem, others):
                    kept.append(candidate)
                elif rule.keeps_fix_in_details:
                    kept.append(replace(candidate, rule=candidate.rule or rule.name))
                else:
                    self.reject(candidate, rule)
        return kept
