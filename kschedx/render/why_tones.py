"""Chooses the colours in which `kschedx why` shows its answer about pods.

This is separate from the module `tones`, so that `why` need not import the reports of all commands.
"""

from typing import Final

from kschedx.explain.rejections.node_report import RuleResult
from kschedx.explain.situation import Situation
from kschedx.reports.why import WhyReport

_SITUATIONS: Final = {
    Situation.FITS_NOW: "right",
    Situation.ALREADY_PLACED: "headline",
    Situation.FINISHED: "headline",
    Situation.WAITING_FOR_TERMINATING: "waits",
    Situation.NOT_CHECKED: "waits",
    Situation.HELD_BY_GATES: "waits",
    Situation.BEING_DELETED: "waits",
}
RULES: Final = {
    RuleResult.PASSES: "right",
    RuleResult.REJECTS: "wrong",
    RuleResult.NOT_CHECKED: "waits",
    RuleResult.NOT_NEEDED: "quiet",
}


def of_situation(situation: Situation) -> str:
    """Return the tone (colour category) in which a pod's scheduling status is shown."""
    return _SITUATIONS.get(situation, "wrong")


def of_report(report: WhyReport) -> str:
    """Return the tone (colour category) in which the report's headline is shown."""
    if report.admission is not None:
        return "wrong" if report.admission.finding else "headline"
    if not report.asked and not report.explanations[0].stuck:
        return of_situation(report.explanations[0].situation)
    return "wrong" if report.finding else "right"
