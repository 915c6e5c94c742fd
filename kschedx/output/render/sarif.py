"""Renders the report of `kschedx check` as SARIF 2.1.0, for code scanning tools.

Each finding, which is one violation of a rule by one object, becomes a SARIF result that points at
its line in the manifests.

Upstream: OASIS Static Analysis Results Interchange Format 2.1.0.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import msgspec

from kschedx.findings.findings import Finding
from kschedx.findings.rules import RULES, CheckRule
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.reports.assumed_cluster import AssumedCluster
from kschedx.output.reports.check import CheckReport

SCHEMA: Final = (
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
)
_RULE_INDEXES: Final = frozendict() | {rule.code: index for index, rule in enumerate(RULES)}
"""The position of each rule in the run's list of rules, by its code."""


def render_sarif(report: CheckReport, version: str, what_if: AssumedCluster | None = None) -> str:
    """Render the report as one SARIF run. `version` is the version of kschedx.

    `what_if` has the changes of the cluster that the report assumes; None for the real cluster.
    """
    # Code scanning tools show each result alone, without the notifications of its run.
    marks = () if what_if is None else (what_if.message,)
    results = [_result(finding, marks) for finding in report.findings]
    notifications = [{"level": "note", "message": _message(text)} for text in report.notes]
    run: dict[str, Any] = {
        "tool": {
            "driver": {
                "name": "kschedx",
                "semanticVersion": version,
                "rules": [_rule(rule) for rule in RULES],
            }
        },
        "columnKind": "unicodeCodePoints",
        "results": results,
        "invocations": [
            {
                "executionSuccessful": True,
                "toolExecutionNotifications": notifications,
            }
        ],
    }
    if what_if is not None:
        run["properties"] = {"whatIf": what_if.message}
        notifications.insert(0, {"level": "warning", "message": _message(what_if.message)})
    log = {"$schema": SCHEMA, "version": "2.1.0", "runs": [run]}
    return msgspec.json.format(msgspec.json.encode(log), indent=2).decode() + "\n"


def _message(text: str) -> dict[str, str]:
    """Return a SARIF message. Braces are doubled, because single ones mark a placeholder."""
    return {"text": text.replace("{", "{{").replace("}", "}}")}


def _rule(rule: CheckRule) -> dict[str, Any]:
    return {
        "id": rule.code,
        "name": "".join(part.capitalize() for part in rule.code.split("-")),
        "shortDescription": _message(rule.summary),
        "defaultConfiguration": {"level": rule.severity.value},
        "properties": {"tags": ["kubernetes", "scheduling"], "precision": "very-high"},
    }


def _result(finding: Finding, marks: Sequence[str]) -> dict[str, Any]:
    """Return the SARIF result of a finding. Each of the `marks` is a last line of its message."""
    return {
        "ruleId": finding.rule,
        "ruleIndex": _RULE_INDEXES[finding.rule],
        "level": finding.severity.value,
        "message": _message("\n".join((*finding.lines, *marks))),
        "locations": [_location(finding, finding.reported_position)],
        # With the fingerprint, a code scanning tool can recognize the finding in a later run.
        "partialFingerprints": {"kschedxFinding/v1": finding.fingerprint},
    }


def _location(finding: Finding, place: Source | None) -> dict[str, Any]:
    """Return the SARIF location of a finding: its object, and its file and line if known."""
    name = str(finding.object)
    location: dict[str, Any] = {
        "logicalLocations": [{"fullyQualifiedName": name, "kind": "object"}]
    }
    if place is not None:
        physical: dict[str, Any] = {"artifactLocation": {"uri": _artifact_uri(place.file)}}
        if place.line:  # 0 means unknown, for the column too
            region = {"startLine": place.line}
            if place.column:
                region["startColumn"] = place.column
            physical["region"] = region
        location["physicalLocation"] = physical
    return location


def _artifact_uri(file: str) -> str:
    """Return a file's URI. A relative path stays relative, so it resolves within the repository."""
    path = Path(file)
    return path.as_uri() if path.is_absolute() else quote(path.as_posix())
