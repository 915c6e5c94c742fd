"""What kschedx answers about an incident, reduced to what the judge compares."""

import json

from tests.judges.helm.verdicts import kschedx
from tests.judges.live.control_plane import Raw


def ask(*arguments: str) -> Raw:
    return json.loads(kschedx(*arguments, "-o", "json")[1])


def numbered_fixes(report: Raw) -> list[Raw]:
    lists = [report.get("fixes")]
    if report["kind"] == "WhyReport":
        lists = [*(each["fixes"] for each in report["explanations"]), report["creationFixes"]]
    return [fix for fixes in filter(None, lists) for fix in fixes["items"]]


def actions(fix: Raw) -> list[list[str]]:
    """What the user is to do. Two fixes with the same actions have the same real end."""
    return [[step["code"], step["command"] or step["message"]] for step in fix["steps"]]


def first_promise(report: Raw) -> Raw:
    """Fix 1. Waiting is a fix without steps, also if the answer has no fix at all."""
    fix = next(iter(numbered_fixes(report)), None)
    if fix and fix["approach"] != "wait":
        return fix
    outcome, sentences = None, []
    if report["kind"] == "PreemptReport" and not report["isClassAssumed"]:
        outcome, sentences = (
            report["outcome"],
            [report["message"], *report["story"], *report["outlook"]],
        )
    for explanation in report.get("explanations", ())[:1]:
        outcome, sentences = explanation["waitingOutcome"], explanation["diagnosis"]["outlook"]
    if fix:
        outcome, sentences = fix["outcome"] or outcome, [*sentences, *fix["sentences"]]
    return {"steps": [], "outcome": outcome, "sentences": sentences}
