"""Adds the corrections of the user's own change to the fixes for a problem that it causes.

If a new manifest misspells a nodeSelector, the best fix is to correct that field, and not to label
a node. Such corrections are searched for beforehand (`advice/remedies/corrections`), and
`CorrectedProblem` offers them together with the usual candidates, which are possible fixes.
`advise` in `advice/pipeline.py` calls the methods of both classes here.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.creation import ProvideKeys
from kschedx.advice.edits.manual import WorkAroundRefusal
from kschedx.advice.fix import Fix, Fixes
from kschedx.advice.pipeline import AdviceProblem, ManualProblem
from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.review import Review
from kschedx.base.record import cached_property, field, replace
from kschedx.diagnosis.rows.row import Label, Row, not_simulated_row


class CorrectedProblem(AdviceProblem):
    """A wrapper of the problem `inner` that also proposes the corrections of the user's change."""

    inner: AdviceProblem
    corrected: CorrectionResult | None = None
    """The corrections that were found; None if there are none."""
    reword: Callable[[Fix], Fix] = lambda fix: fix
    """The function that puts a fix of `inner` into the author's terms, as for manifests."""
    _corrections: list[Candidate] = field(default_factory=list)
    """The candidates that `propose` took from `corrected`. They have been simulated already."""

    @cached_property
    def facts(self) -> ProblemFacts:
        return self.inner.facts

    def _is_correction(self, candidate: Candidate) -> bool:
        # Candidates are copied on their way through `advise`, but keep the same tuple of edits.
        return any(candidate.edits is correction.edits for correction in self._corrections)

    def propose(self, review: Review) -> Iterator[Candidate]:
        """Yield the corrections of mistakes, and then the candidates of `inner`.

        As a last resort, also propose to give up the part of the change that is to blame, although
        that part is no mistake.
        """
        corrected = self.corrected or CorrectionResult()
        # Remember them for `_is_correction`. The record is frozen, so its list is filled in place.
        self._corrections[:] = corrected.mistake_fixes
        yield from corrected.mistake_fixes

        has_whole_fix = bool(corrected.mistake_fixes)
        for candidate in self.inner.propose(review):
            # The author may really want the new ConfigMap or Secret key, and only has to create it.
            provides_keys = candidate.complete and set(candidate.codes) == {ProvideKeys.code}
            yield replace(candidate, keeps_purpose=provides_keys and corrected.may_be_meant)
            has_whole_fix |= _is_whole_fix(candidate, review)

        # `take_back` tries the change without the blamed parts. That simulates it all again, so it
        # is done only if no fix above is enough, or if those parts get another command stuck.
        needs_last_resort = not corrected.mistake_fixes and (
            corrected.blocks_other_command or not has_whole_fix
        )
        if corrected.take_back and needs_last_resort:
            self._corrections[:] = corrected.take_back()
            yield from self._corrections

    def simulate(self, candidate: Candidate) -> Candidate:
        return candidate if self._is_correction(candidate) else self.inner.simulate(candidate)

    def repeat(self, candidate: Candidate) -> Repetition | None:
        return None if self._is_correction(candidate) else self.inner.repeat(candidate)

    def works_in_all_orders(self, candidate: Candidate, place: int) -> bool:
        return self.inner.works_in_all_orders(candidate, place)

    def word(self, candidate: Candidate) -> Fix:
        if self.corrected is None or not self._is_correction(candidate):
            return self.reword(self.inner.word(candidate))
        for tried in self.corrected.tried:
            if tried.candidate.edits is candidate.edits:
                return tried.describe_fix(candidate)
        return _describe_workaround(candidate)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        return self.inner.with_remarks(fixes)


class RefusedFieldProblem(ManualProblem):
    """A field that the API server refuses. The caller already knows the possible fixes."""

    def word(self, candidate: Candidate) -> Fix:
        return _describe_workaround(candidate)


def _describe_workaround(candidate: Candidate) -> Fix:
    """Return the candidate as a fix, with rows on its result and harm if it is a workaround.

    A workaround is a series of commands after which the API server accepts a refused change, such
    as deleting the object first. Any other manual step already has its text.
    """
    step = candidate.manual_step
    outcome = candidate.outcome
    if not isinstance(step, WorkAroundRefusal):
        return Fix.of(candidate)
    from kschedx.advice.wording.outcome_rows import recreation_rows  # rarely needed

    # For a workaround, to fall short means that it gets only one of the refused objects accepted.
    if candidate.may_fall_short and (outcome is None or outcome.reaches_goal):
        rows = [
            not_simulated_row("that object is accepted"),
            Row(Label.NOTE, "another is still refused"),
        ]
    elif outcome and candidate.context:  # it was simulated, so show what happens to the pods
        rows = list(recreation_rows(outcome, candidate.context, is_pod=step.is_for_pod))
    else:
        doubt = Row(Label.UNSURE, "whether the pods then become Ready")
        rows = [not_simulated_row("the manifest is accepted"), doubt]
    rows += (Row(Label.HARM, drawback) for drawback in candidate.drawbacks)
    return Fix.of(candidate).with_description(step.action, rows)


def _is_whole_fix(candidate: Candidate, review: Review) -> bool:
    """Return whether a candidate removes the risk for all workloads, is harmless, and is shown."""
    is_harmless = not (
        candidate.harm or candidate.drawbacks or candidate.still_at_risk or any(candidate.losses())
    )
    return candidate.reaches_goal and is_harmless and review.would_show(candidate)
