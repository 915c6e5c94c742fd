"""Adds the corrections of the user's own change to the fixes for a problem that it causes.

If a new manifest misspells a nodeSelector, the best fix is to correct that field, and not to label
a node. Such corrections are searched for beforehand (`advice/remedies/corrections`), and
`SearchWithCorrections` offers them together with the usual fixes.
"""

from collections.abc import Iterator

from kschedx.advice.edits.creation import ProvideKeys
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.searches.wrappers import WrappedSearch
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace


class SearchWithCorrections(WrappedSearch):
    """A wrapper of the search `inner` that also proposes the corrections of the user's change."""

    corrected: CorrectionResult | None = None
    """The corrections that were found; None if there are none."""

    def propose(self, review: Review) -> Iterator[Fix]:
        """Yield the corrections of mistakes, and then the candidates of `inner`.

        As a last resort, also propose to give up the part of the change that is to blame, although
        that part is no mistake.
        """
        corrected = self.corrected or CorrectionResult()
        yield from corrected.mistake_fixes

        has_whole_fix = bool(corrected.mistake_fixes)
        for candidate in self.inner.propose(review):
            # The author may really want the new ConfigMap or Secret key, and only has to create it.
            provides_keys = candidate.solves_problem and set(candidate.codes) == {ProvideKeys.code}
            yield replace(candidate, keeps_change_intent=provides_keys and corrected.may_be_meant)
            has_whole_fix |= _is_whole_fix(candidate, review)

        # `test_leaving_out` tries the change without the blamed parts. That simulates it all again,
        # so it is done only if no fix above is enough, or if those parts get another command stuck.
        needs_last_resort = not corrected.mistake_fixes and (
            corrected.blocks_other_command or not has_whole_fix
        )
        if corrected.test_leaving_out and needs_last_resort:
            yield from corrected.test_leaving_out()


def _is_whole_fix(candidate: Fix, review: Review) -> bool:
    """Return whether a candidate removes the risk for all workloads, is harmless, and is shown."""
    is_harmless = not (
        candidate.reason_to_avoid
        or candidate.trial.price.drawbacks
        or candidate.trial.still_at_risk
        or any(candidate.count_losses())
    )
    return candidate.counts_as_solution and is_harmless and review.would_show(candidate)
