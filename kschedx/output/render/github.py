"""Renders the report of `kschedx check` as GitHub workflow commands.

GitHub Actions turns a log line such as `::error file=web.yaml,line=12::MESSAGE` into an annotation
on that line of a pull request.

Upstream: actions/toolkit packages/core/src/command.ts (escapeData, escapeProperty).
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.findings.findings import Finding, Severity
from kschedx.findings.own_settings import SettingChange
from kschedx.output.reports.assumed_cluster import AssumedCluster
from kschedx.output.reports.check import CheckReport

_COMMANDS: Final = frozendict() | {
    Severity.ERROR: "error",
    Severity.WARNING: "warning",
    Severity.NOTE: "notice",
}


def render_github(
    report: CheckReport,
    what_if: AssumedCluster | None = None,
    setting_changes: Sequence[SettingChange] = (),
    source: str = "",
) -> str:
    """Render one workflow command for each finding, then a summary as plain log lines.

    `what_if` has the changes of the cluster that the report assumes; None for the real cluster.
    `source` names the input that the cluster was read from, such as "context prod".
    """
    marks = () if what_if is None else (what_if.message,)
    # A reviewer rarely opens the log, so what the change does to its own check is annotated too.
    notices = (f"::notice title=settings::{_escape_data(each.note)}" for each in setting_changes)
    footer = (f"Read from {source}.",) if source else ()
    return "".join(f"{line}\n" for line in (*notices, *_lines(report, marks), *footer))


def _lines(report: CheckReport, marks: Sequence[str]) -> Iterator[str]:
    """Yield the log lines. Each of the `marks` gets an annotation, and ends every other one."""
    for mark in marks:
        yield f"::notice title=what-if::{_escape_data(mark)}"
    for finding in report.findings:
        yield _command(finding, marks, fails=report.fails(finding))
    for text in (report.message, *report.omission_notes, *report.notes):
        yield " ".join(text.split())  # each text becomes a single log line


def _command(finding: Finding, marks: Sequence[str], *, fails: bool) -> str:
    """Return the workflow command for a finding, with its file and line if they are known.

    A finding that `fails` the check is an error, so that a failed job shows what has failed it.
    """
    properties = {"title": f"{finding.rule}: {finding.object}"}
    place = finding.reported_position
    if place is not None:
        properties["file"] = place.file
        if place.line:
            properties["line"] = str(place.line)
            properties["col"] = str(place.column or 1)
    options = ",".join(
        f"{name}={_escape_property(properties[name])}" for name in sorted(properties)
    )
    message = _escape_data("\n".join((*finding.lines, *marks)))
    severity = Severity.ERROR if fails else finding.severity
    return f"::{_COMMANDS[severity]} {options}::{message}"


def _escape_data(text: str) -> str:
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


def _escape_property(text: str) -> str:
    return _escape_data(text).replace(":", "%3A").replace(",", "%2C")
