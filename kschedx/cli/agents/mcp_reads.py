"""Gives an agent an error in place of an answer that may rest on a read that has failed.

An agent acts on any answer, so the tools are as strict as the commands are with `--exit-code`.
"""

from kschedx.answers.question.failed_reads import (
    require_reads_for_all_clear,
    require_reads_for_report,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.brief import BriefReport
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.simulation import SimulationReport
from kschedx.output.reports.upgrade import RolloutList


def require_reads_for_tool(snapshot: Snapshot, report: BriefReport) -> None:
    """Raise KschedxError if a failed list may hide a problem that the report lacks."""
    if isinstance(report, CheckReport):  # `check` has done so before it dropped any finding
        return
    if isinstance(report, SimulationReport | RolloutList):
        require_reads_for_report(snapshot, report)
    elif isinstance(report, PreemptReport) or not report.finding:
        require_reads_for_all_clear(snapshot)
