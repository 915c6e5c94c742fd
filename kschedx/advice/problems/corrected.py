"""The problems of a change that its author can correct, or work around."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.creation import ProvideKeys
from kschedx.advice.edits.manual import WorkAroundRefusal
from kschedx.advice.fix import Fix, Fixes
from kschedx.advice.pipeline import AdviceProblem, ManualProblem
from kschedx.advice.remedies.corrections.corrected import Corrected
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.review import Review
from kschedx.base.record import cached_property, field, replace
from kschedx.diagnosis.rows.row import Label, Row, not_simulated


class CorrectedProblem(AdviceProblem):
    """Another problem, with the corrections of the change as further candidates."""

    inner: AdviceProblem
    corrected: Corrected | None = None
    reword: Callable[[Fix], Fix] = lambda fix: fix
    """The function that puts a fix of `inner` into the author's terms, as for manifests."""
    _corrections: list[Candidate] = field(default_factory=list)

    @cached_property
    def facts(self) -> ProblemFacts:
        return self.inner.facts

    def _is_correction(self, candidate: Candidate) -> bool:
        return any(candidate.edits is each.edits for each in self._corrections)

    def propose(self, review: Review) -> Iterator[Candidate]:
        corrected = self.corrected or Corrected()
        self._corrections[:] = corrected.first
        yield from corrected.first

        has_whole_fix = bool(corrected.first)
        for candidate in self.inner.propose(review):
            provides = candidate.complete and set(candidate.codes) == {ProvideKeys.code}
            yield replace(candidate, keeps_purpose=provides and corrected.may_be_meant)
            has_whole_fix |= _is_whole(candidate, review)

        # Giving up a part of the change takes another assessment, so it is only a last resort.
        if (
            corrected.take_back
            and not corrected.first
            and (corrected.holds_up_other or not has_whole_fix)
        ):
            self._corrections[:] = corrected.take_back()
            yield from self._corrections

    def simulate(self, candidate: Candidate) -> Candidate:
        return candidate if self._is_correction(candidate) else self.inner.simulate(candidate)

    def repeat(self, candidate: Candidate) -> Repetition | None:
        return None if self._is_correction(candidate) else self.inner.repeat(candidate)

    def holds(self, candidate: Candidate, place: int) -> bool:
        return self.inner.holds(candidate, place)

    def word(self, candidate: Candidate) -> Fix:
        if self.corrected is None or not self._is_correction(candidate):
            return self.reword(self.inner.word(candidate))
        for tried in self.corrected.tried:
            if tried.candidate.edits is candidate.edits:
                return tried.worded(candidate)
        return _worded_way_out(candidate)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        return self.inner.with_remarks(fixes)


class RefusedFieldProblem(ManualProblem):
    """A refused field, whose ways out are known."""

    def word(self, candidate: Candidate) -> Fix:
        return _worded_way_out(candidate)


def _worded_way_out(candidate: Candidate) -> Fix:
    """Return a workaround with its result and its harm. Any other step has its own words."""
    step = candidate.manual_step
    outcome = candidate.outcome
    if not isinstance(step, WorkAroundRefusal):
        return Fix.of(candidate)
    from kschedx.advice.wording.outcome_rows import recreation_rows  # rarely needed

    if candidate.may_fall_short and (outcome is None or outcome.reaches_goal):
        rows = [
            not_simulated("that object is accepted"),
            Row(Label.NOTE, "another is still refused"),
        ]
    elif outcome and candidate.context:
        rows = list(recreation_rows(outcome, candidate.context, is_pod=step.is_for_pod))
    else:
        doubt = Row(Label.UNSURE, "whether the pods then become Ready")
        rows = [not_simulated("the manifest is accepted"), doubt]
    rows += (Row(Label.HARM, each) for each in candidate.drawbacks)
    return Fix.of(candidate).with_description(step.action, rows)


def _is_whole(candidate: Candidate, review: Review) -> bool:
    """Return whether a candidate removes the risk for all workloads, at no price."""
    is_harmless = not (
        candidate.harm or candidate.drawbacks or candidate.still_at_risk or any(candidate.losses())
    )
    return candidate.reaches_goal and is_harmless and review.would_show(candidate)
