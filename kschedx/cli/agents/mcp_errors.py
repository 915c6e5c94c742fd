"""The errors that an agent gets in place of an answer, such as after a read that has failed.

An agent acts on any answer, so the tools are as strict as the commands are with `--exit-code`.
"""

from kschedx.answers.question.failed_reads import (
    require_reads_for_all_clear,
    require_reads_for_report,
)
from kschedx.base.errors import KschedxError
from kschedx.base.words import printable
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.render.brief import BriefReport
from kschedx.output.reports.capacity import CapacityReport
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.simulation import SimulationReport
from kschedx.output.reports.upgrade import RolloutList


def describe_error(error: KschedxError) -> str:
    """Return the error for an agent, with the code, the message and the hint."""
    text = "\n".join(map(_message_with_hint, (error, *error.parts)))
    return f"error[{error.code}]: {text}"


def _message_with_hint(error: KschedxError) -> str:
    hint = f" (hint: {error.hint})" if error.hint is not None else ""
    return printable(f"{error.message}{hint}")


def require_reads_for_tool(snapshot: Snapshot, report: BriefReport) -> None:
    """Raise KschedxError if a failed list may hide a problem that the report lacks."""
    if isinstance(report, CheckReport):  # `check` has done so before it dropped any finding
        return
    if isinstance(report, CapacityReport):  # it names what is not checked, and gives no all-clear
        return
    if isinstance(report, SimulationReport | RolloutList):
        require_reads_for_report(snapshot, report)
    elif isinstance(report, PreemptReport) or not report.finding:
        require_reads_for_all_clear(snapshot)
