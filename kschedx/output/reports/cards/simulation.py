"""What the cards of all simulated changes have in common."""

from typing import Final

from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Verdict
from kschedx.output.reports.cards.card import Tone

_TONES: Final = {
    Verdict.OK: Tone.RIGHT,
    Verdict.CAUTION: Tone.WAITS,
    Verdict.NOT_CHECKED: Tone.WAITS,
}


def tone_of(assessment: Assessment) -> Tone:
    """Return how good or bad a verdict is."""
    return _TONES.get(assessment.verdict, Tone.WRONG)
