"""Renders a CheckReport as JUnit XML, which CI servers show as test results.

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

_NOT_XML: Final = lazy_compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def render_junit(report: CheckReport) -> str:
    """Render one test case per object. Each finding that fails the check is a failure."""
    by_object: dict[ObjectName, list[Finding]] = {c.object: [] for c in report.checked}
    places: dict[ObjectName, Source | None] = {c.object: c.place for c in report.checked}
    for finding in report.findings:
        by_object.setdefault(finding.object, []).append(finding)
        places.setdefault(finding.object, finding.place)
    cases = [_case(report, name, places[name], findings) for name, findings in by_object.items()]
    failures = str(len(report.failing))
    numbers = {"tests": str(len(cases)), "failures": failures, "errors": "0"}
    suites = ElementTree.Element("testsuites", {"name": "kschedx check", **numbers})
    suite = ElementTree.SubElement(suites, "testsuite", {"name": "kschedx", **numbers})
    suite.extend(cases)
    ElementTree.indent(suites)
    text = ElementTree.tostring(suites, encoding="unicode")
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n'


def _case(
    report: CheckReport, name: ObjectName, place: Source | None, findings: Sequence[Finding]
) -> ElementTree.Element:
    where = place.file if place is not None else "kschedx"
    case = ElementTree.Element("testcase", {"name": _clean(str(name)), "classname": where})
    others = []
    for finding in findings:
        if report.fails(finding):
            attributes = {"type": finding.rule, "message": _clean(finding.message)}
            failure = ElementTree.SubElement(case, "failure", attributes)
            failure.text = _clean(_body(finding))
        else:
            others.append(f"{finding.severity.value} {finding.rule}: {_body(finding)}")
    if others:
        ElementTree.SubElement(case, "system-out").text = _clean("\n".join(others))
    return case


def _body(finding: Finding) -> str:
    place = [f"at {finding.points_at}"] if finding.points_at is not None else []
    return "\n".join([*finding.lines, *finding.details, *place])


def _clean(text: str) -> str:
    return _NOT_XML.sub("\N{REPLACEMENT CHARACTER}", text)
