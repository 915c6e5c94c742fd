"""What a user would notice of an answer, and the list of the answers in which that differs."""

import difflib
import json
from collections import Counter
from collections.abc import Iterator, Mapping

from tests.cases.findings import Findings, Json
from tests.differences.questions import SCREENS
from tests.questions import Answer

ASPECTS = ("verdicts", "causes", "first fixes", "fixes on the card", "first sentences")
"""The most important first. A question is listed in full under the first one that differs."""


def noticed(answer: Answer) -> dict[str, list[str]]:
    """Return the lines of each of ASPECTS."""
    if not answer.out:
        errors = [line for line in answer.err.splitlines() if line.startswith("error")]
        lines = [f"exit code {answer.code}"], [], [], [], errors
        return dict(zip(ASPECTS, lines, strict=True))
    report = json.loads(answer.out)
    found = Findings.of(report)
    verdict = f"exit code {answer.code}", found.verdict, found.outcome
    fixes = [fix for fixes in found.fix_lists for fix in fixes if not fix.get("isDetail")]
    lines = (
        [", ".join(filter(None, verdict)), *_verdicts_in_list(report)],
        [", ".join((*found.codes, *found.lead, *found.risks, *found.doubts)), *_culprits(found)],
        [f"fix 1: {fix['action']}" for fix in found.first_fixes],
        [f"on the card: {fix['action']}" for fix in (*fixes, *_fixes_in_list(report))],
        [report["message"]],
    )
    return dict(zip(ASPECTS, lines, strict=True))


def _verdicts_in_list(report: Json) -> Iterator[str]:
    """Yield the verdict of each rollout, node or zone of a list."""
    for entry in (*report.get("rollouts", ()), *report.get("cases", ())):
        name = entry.get("name") or "{kind} {namespace}/{name}".format(**entry["workload"])
        found = Findings.of(entry)
        yield f"{name}: {', '.join((found.verdict or found.outcome, *found.risks))}"


def _fixes_in_list(report: Json) -> Iterator[Json]:
    """Yield the one fix that each entry of the overview, or of a list of workloads, may have."""
    for entries, field in (("overview", "fix"), ("workloads", "option")):
        if isinstance(report.get(entries), list):
            yield from (entry[field] for entry in report[entries] if entry.get(field))


def _culprits(found: Findings) -> Iterator[str]:
    for subject in found.subjects:
        yield from (f"changed: {change['message']}" for change in subject.get("changes", ()))


def differences(old: Mapping[str, Answer], new: Mapping[str, Answer]) -> Iterator[str]:
    """Yield the counts, and then the lines that go and come in each answer that differs."""
    screens = [name for name in new if name.startswith(SCREENS)]
    reports = [name for name in new if not name.startswith(SCREENS)]
    changes = {name: _changes(noticed(old[name]), noticed(new[name])) for name in reports}
    edits = {name: edit for name in screens if (edit := _edit_of_screen(old[name], new[name]))}
    counts = (f"{aspect}: {sum(aspect in each for each in changes.values())}" for aspect in ASPECTS)
    different = sum(map(bool, changes.values())) + len(edits)
    yield f"{different} of {len(new)} answers differ. {', '.join(counts)}, screens: {len(edits)}"
    for aspect in ASPECTS:
        names = [name for name, each in changes.items() if next(iter(each), None) == aspect]
        if names:
            yield f"\n== {aspect}"
        for name in names:
            yield f"\n{name}"
            yield from changes[name].values()
    yield from _listed_screens(edits)


def _listed_screens(edits: Mapping[str, str]) -> Iterator[str]:
    """Yield each edit once, below the names of all screens that have it."""
    names_by_edit: dict[str, list[str]] = {}
    for name, edit in edits.items():
        names_by_edit.setdefault(edit, []).append(name)
    if edits:
        yield "\n== screens"
    for edit, names in names_by_edit.items():
        yield "\n" + "\n".join(names)
        yield edit


def _edit_of_screen(old: Answer, new: Answer) -> str:
    """Return the lines that go and come on a screen; empty if it stays the same."""
    before, after = (
        [*answer.out.splitlines(), f"exit code {answer.code}"] for answer in (old, new)
    )
    lines = difflib.ndiff(before, after)
    return "\n".join(line for line in lines if line.startswith(("- ", "+ ")))


def _changes(old: Mapping[str, list[str]], new: Mapping[str, list[str]]) -> dict[str, str]:
    changes = {}
    for aspect in ASPECTS:
        before, after = Counter(filter(None, old[aspect])), Counter(filter(None, new[aspect]))
        gone = [f"- {line}" for line in before - after]
        come = [f"+ {line}" for line in after - before]
        if gone or come:
            changes[aspect] = "\n".join(gone + come)
    return changes
