"""Renders the report of `kschedx check` as JUnit XML, which CI servers show as test results.

Each checked Kubernetes object is a test case. A finding is one violation of a rule by one object.

Upstream: the schema of Jenkins' xUnit plugin, junit-10.xsd.
"""

from collections.abc import Sequence
from typing import Final
from xml.etree import ElementTree

from kschedx.base.lazy_regex import lazy_compile
from kschedx.findings.findings import Finding
from kschedx.findings.own_settings import SettingChange
from kschedx.findings.rules import NOT_CHECKED
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.reports.assumed_cluster import AssumedCluster
from kschedx.output.reports.check import CheckReport

_INVALID_IN_XML: Final = lazy_compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Matches a character that XML 1.0 does not allow, not even if it is escaped."""


def render_junit(
    report: CheckReport,
    what_if: AssumedCluster | None = None,
    setting_changes: Sequence[SettingChange] = (),
) -> str:
    """Render one test case per object. Each finding that fails the check is a failure.

    The case of an object that was not fully checked is skipped, unless it fails.
    `what_if` has the changes of the cluster that the report assumes; None for the real cluster.
    """
    # An object without findings gets a test case too, which passes.
    by_object: dict[ObjectName, list[Finding]] = {item.object: [] for item in report.checked}
    places: dict[ObjectName, Source | None] = {item.object: item.place for item in report.checked}
    for finding in report.findings:
        by_object.setdefault(finding.object, []).append(finding)
        places.setdefault(finding.object, finding.place)
    for name in report.not_checked:  # a baseline or --disable may hide its finding
        by_object.setdefault(name, [])
    cases = [
        _test_case(report, name, places.get(name), findings) for name, findings in by_object.items()
    ]
    cases += map(_setting_case, setting_changes)
    failures = str(len(report.failing_findings))
    counts = {"tests": str(len(cases)), "failures": failures, "errors": "0"}
    suites = ElementTree.Element("testsuites", {"name": "kschedx check", **counts})
    suite = ElementTree.SubElement(suites, "testsuite", {"name": "kschedx", **counts})
    suite.set("skipped", str(sum(case.find("skipped") is not None for case in cases)))
    if what_if is not None:
        _mark_as_what_if(suite, cases, _xml_safe(what_if.message))
    suite.extend(cases)
    ElementTree.indent(suites)
    text = ElementTree.tostring(suites, encoding="unicode")
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n'


def _mark_as_what_if(
    suite: ElementTree.Element, cases: Sequence[ElementTree.Element], message: str
) -> None:
    """Give the suite the property whatIf. Few CI servers show that, so each case says it too."""
    properties = ElementTree.SubElement(suite, "properties")
    ElementTree.SubElement(properties, "property", {"name": "whatIf", "value": message})
    for case in cases:
        output = case.find("system-out")
        if output is None:
            output = ElementTree.SubElement(case, "system-out")
        output.text = "\n".join(filter(None, (message, output.text)))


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
    # GitLab drops the output of a passed case, so the output alone would not tell anybody.
    if case.find("failure") is None and (reason := _why_not_checked(report, name, findings)):
        ElementTree.SubElement(case, "skipped", {"message": _xml_safe(reason)})
    if output_lines:
        ElementTree.SubElement(case, "system-out").text = _xml_safe("\n".join(output_lines))
    return case


def _setting_case(change: SettingChange) -> ElementTree.Element:
    """Build a test case that names a milder setting. It is skipped if that does not count yet."""
    note = _xml_safe(change.note)
    case = ElementTree.Element("testcase", {"name": note, "classname": _xml_safe(change.file)})
    if not change.counts:
        ElementTree.SubElement(case, "skipped", {"message": note})
    return case


def _why_not_checked(report: CheckReport, name: ObjectName, findings: Sequence[Finding]) -> str:
    """Return a sentence on what is not checked of an object; empty if all of it is checked."""
    for finding in findings:
        if finding.rule == NOT_CHECKED:
            return finding.message
    return f"{name} is not checked" if name in report.not_checked else ""


def _describe_finding(finding: Finding) -> str:
    place = [f"at {finding.reported_position}"] if finding.reported_position is not None else []
    return "\n".join([*finding.lines, *finding.details, *place])


def _xml_safe(text: str) -> str:
    return _INVALID_IN_XML.sub("\N{REPLACEMENT CHARACTER}", text)
