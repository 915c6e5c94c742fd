"""What kschedx answers about an incident, reduced to what the judge compares."""

import contextlib
import json
import random
import re
from pathlib import Path
from typing import NamedTuple

from tests.judges.helm.verdicts import kschedx
from tests.judges.live.control_plane import Raw
from tests.screens import Screen, ShownFix

_CONTEXT = re.compile(r" --(kube-)?context=\S+")


class Answer(NamedTuple):
    report: Raw
    text: str
    """The short screen."""
    place: int = 0
    """Which of the fixes on that screen is made, counted from 0."""
    details: str = ""
    """The screen of --details, which has the commands of a shortened fix."""

    @property
    def options(self) -> list[ShownFix]:
        """A change that passes `check` is applied as it is."""
        return Screen.of(self.text).fixes if self.report.get("failed", True) else []

    @property
    def shown(self) -> ShownFix | None:
        return self.options[self.place] if self.options else None

    @property
    def followed(self) -> ShownFix | None:
        """The fix with all its commands."""
        is_shortened = self.shown and self.shown.is_shortened
        return Screen.of(self.details).fixes[self.place] if is_shortened else self.shown

    @property
    def promise(self) -> Raw:
        """The fix, with the words of the screen. Waiting is a fix without steps, as is no fix."""
        report, fix = self.report, next(iter(numbered_fixes(self.report)[self.place :]), None)
        if fix and fix["remedyKind"] != "wait":
            rows = self.shown.rows
            said = [rows[label] for label in rows.keys() - {"Run", "Check"}]
            return fix | {"shown": [self.shown.action, *said]}
        outcome = None
        if report["kind"] == "PreemptReport" and not report["isClassAssumed"]:
            outcome = report["outcome"]
        for explanation in report.get("explanations", ())[:1]:
            outcome = explanation["waitingOutcome"]
        card = re.split(r"(?m)^  2\. |^ *Do not ", self.text)[0]
        return {"steps": [], "outcome": (fix and fix["outcome"]) or outcome, "shown": [card]}


def write_files(files: dict[str, str], folder: Path) -> None:
    for name, text in files.items():
        (folder / name).write_text(text)


def ask_for_json(question: list[str], folder: Path) -> Raw:
    with contextlib.chdir(folder):
        return json.loads(kschedx(*question, "-o", "json")[1])


def ask(question: list[str], folder: Path) -> Answer:
    """The files that the question names are in `folder`."""
    with contextlib.chdir(folder):
        text = kschedx(*question)[1]
    return Answer(ask_for_json(question, folder), text)


def with_random_option(answer: Answer, seed: str, question: list[str], folder: Path) -> Answer:
    """Chooses among the fixes on the screen that promise an outcome; without one, fix 1."""
    shown = numbered_fixes(answer.report)[: len(answer.options)]
    places = [place for place, fix in enumerate(shown) if fix["outcome"]]
    with contextlib.chdir(folder):
        details = kschedx(*question, "--details")[1]
    return answer._replace(place=random.Random(seed).choice(places or [0]), details=details)


def numbered_fixes(report: Raw) -> list[Raw]:
    if report["kind"] == "CheckReport":
        return [fix for each in report["findings"] for fix in each["fixes"] if report["failed"]]
    lists = [report.get("fixes")]
    if report["kind"] == "WhyReport":
        lists = [*(each["fixes"] for each in report["explanations"]), report["creationFixes"]]
    return [fix for fixes in filter(None, lists) for fix in fixes["items"]]


def actions(fix: Raw) -> list[list[str]]:
    """What the user is to do. Two fixes with the same actions have the same real end."""
    return [[s["code"], _CONTEXT.sub("", s["command"]) or s["message"]] for s in fix["steps"]]
