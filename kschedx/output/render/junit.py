"""Renders the report of `kschedx check` as JUnit XML, which CI servers show as test results.

Each checked Kubernetes object is a test case. A finding is one violation of a rule by one object.

Upstream: the schema of Jenkins' xUnit plugin, junit-10.xsd.
"""

from collections.abc import Sequence
from typing import Final
from xml.etree import ElementTree

from kschedx.base.lazy_regex import lazy_compile
from kschedx.findings.findings import Finding
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.reports.check import CheckReport

_INVALID_IN_XML: Final = lazy_compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Matches a character that XML 1.0 does not allow, not even if it is escaped."""


def render_junit(report: CheckReport) -> str:
    """Render one test case per object. Each finding that fails the check is a failure."""
    # An object without findings gets a test case too, which passes.
    by_object: dict[ObjectName, list[Finding]] = {item.object: [] for item in report.checked}
    places: dict[ObjectName, Source | None] = {item.object: item.place for item in report.checked}
    for finding in report.findings:
        by_object.setdefault(finding.object, []).append(finding)
        places.setdefault(finding.object, finding.place)
    cases = [
        _test_case(report, name, places[name], findings) for name, findings in by_object.items()
    ]
    failures = str(len(report.failing_findings))
    counts = {"tests": str(len(cases)), "failures": failures, "errors": "0"}
    suites = ElementTree.Element("testsuites", {"name": "kschedx check", **counts})
    suite = ElementTree.SubElement(suites, "testsuite", {"name": "kschedx", **counts})
    suite.extend(cases)
    ElementTree.indent(suites)
    text = ElementTree.tostring(suites, encoding="unicode")
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n'


def _test_case(
    report: CheckReport, name: ObjectName, place: Source | None, findings: Sequence[Finding]
) -> ElementTree.Element:
    """Build the test case of one object. Findings that do not fail the check become its output."""
    class_name = place.file if place is not None else "kschedx"
    case = ElementTree.Element("testcase", {"name": _xml_safe(str(name)), "classname": class_name})
    output_lines = []
    for finding in findings:
        if report.fails(finding):
            attributes = {"type": finding.rule, "message": _xml_safe(finding.message)}
            failure = ElementTree.SubElement(case, "failure", attributes)
            failure.text = _xml_safe(_describe_finding(finding))
        else:
            output_lines.append(
                f"{finding.severity.value} {finding.rule}: {_describe_finding(finding)}"
            )
    if output_lines:
        ElementTree.SubElement(case, "system-out").text = _xml_safe("\n".join(output_lines))
    return case


def _describe_finding(finding: Finding) -> str:
    place = [f"at {finding.points_at}"] if finding.points_at is not None else []
    return "\n".join([*finding.lines, *finding.details, *place])


def _xml_safe(text: str) -> str:
    return _INVALID_IN_XML.sub("\N{REPLACEMENT CHARACTER}", text)
