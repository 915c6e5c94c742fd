"""Builds what the cards of all simulated changes share, such as those of rollouts and drains.

The change's "assessment" lists its risks and doubts, and sums them up in a verdict such as "OK" or
"Stuck". A `Tone` stands for the colour in which that verdict is shown.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Verdict
from kschedx.output.reports.cards.card import Line, Paragraphs, Section, Tone, section

_TONES: Final = frozendict() | {
    Verdict.OK: Tone.RIGHT,
    Verdict.CAUTION: Tone.WAITS,
    Verdict.NOT_CHECKED: Tone.WAITS,
}


def tone_of(assessment: Assessment) -> Tone:
    """Return how good or bad the assessment's verdict is. Verdicts not in `_TONES` are bad."""
    return _TONES.get(assessment.verdict, Tone.WRONG)


def method_section(
    assumptions: Iterable[str], search: str = "", of_parts: Iterable[tuple[str, Iterable[str]]] = ()
) -> Section:
    """Return the details on what a simulation assumes, and on the orders of events that it tried.

    `of_parts` has the JSON Pointer and the assumptions of each report inside this one, such as the
    rollout of a script. What several of them assume is listed once.
    """
    proofs: dict[str, str] = {}
    for part, texts in (("", assumptions), *of_parts):
        for text in texts:
            proofs.setdefault(text, f"{part}/assumptions")
    lines = [Line(text, "assumed", proof, "Assumed") for text, proof in proofs.items()]
    if search:
        lines.append(Line(search, "simulated", "/search", "Simulated"))
    return section(Paragraphs(lines), name="How this was found")
