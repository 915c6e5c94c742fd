"""Chooses the colour of the verdict on a simulated change, such as a rollout or a drain.

The change's "assessment" lists its risks and doubts, and sums them up in a verdict such as "OK" or
"Stuck". A `Tone` stands for the colour in which that verdict is shown.
"""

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
    """Return how good or bad the assessment's verdict is. Verdicts not in `_TONES` are bad."""
    return _TONES.get(assessment.verdict, Tone.WRONG)
