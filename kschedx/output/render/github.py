"""Renders a CheckReport as GitHub workflow commands, which annotate a pull request.

Upstream: actions/toolkit packages/core/src/command.ts (escapeData, escapeProperty).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.findings.findings import Finding, Severity
from kschedx.output.reports.check import CheckReport

_COMMANDS: Final = {
    Severity.ERROR: "error",
    Severity.WARNING: "warning",
    Severity.NOTE: "notice",
}


def render_github(report: CheckReport) -> str:
    """Render one workflow command for each finding, then a summary as plain log lines."""
    return "".join(f"{line}\n" for line in _lines(report))


def _lines(report: CheckReport) -> Iterator[str]:
    for finding in report.findings:
        yield _command(finding)
    for text in (report.message, *report.left_out, *report.notes):
        yield " ".join(text.split())


def _command(finding: Finding) -> str:
    properties = {"title": f"{finding.rule}: {finding.object}"}
    place = finding.points_at
    if place is not None:
        properties["file"] = place.file
        if place.line:
            properties["line"] = str(place.line)
            properties["col"] = str(place.column or 1)
    options = ",".join(f"{name}={_property(properties[name])}" for name in sorted(properties))
    return f"::{_COMMANDS[finding.severity]} {options}::{_data(chr(10).join(finding.lines))}"


def _data(text: str) -> str:
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


def _property(text: str) -> str:
    return _data(text).replace(":", "%3A").replace(",", "%2C")
