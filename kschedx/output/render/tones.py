"""Tones, which classify how good or bad a result is and so determine its colour.

Text and HTML output use the same tones. They are "wrong" (bad), "waits" (waiting), "right" (good),
"headline" (neutral) and "quiet" (less important).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from kschedx.changes.verdicts.risk import Verdict
from kschedx.findings.findings import Severity

if TYPE_CHECKING:
    from kschedx.output.reports.check import CheckReport


BY_SEVERITY: Final = {Severity.ERROR: "wrong", Severity.WARNING: "waits", Severity.NOTE: "quiet"}
"""The tone in which each severity of a finding of `kschedx check` is shown."""


def check_headline_tone(report: CheckReport) -> str:
    """Return the tone of the headline of `kschedx check`.

    A check that passes, but with a verdict other than OK, is neutral.
    """
    if report.failed:
        return "wrong"
    return "right" if report.assessment.verdict is Verdict.OK else "headline"
