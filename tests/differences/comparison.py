"""What a user would notice of an answer, and the list of the answers in which that differs."""

import json
from collections.abc import Iterator, Mapping

from tests.cases.findings import Findings
from tests.questions import Answer

ASPECTS = ("verdicts", "causes", "first fixes", "first sentences")
"""The most important first. A question is listed in full under the first one that differs."""


def noticed(answer: Answer) -> dict[str, str]:
    """Return one line for each of ASPECTS."""
    if not answer.out:
        lines = f"exit code {answer.code}", "", "", answer.err.partition("\n")[0]
        return dict(zip(ASPECTS, lines, strict=True))
    report = json.loads(answer.out)
    found = Findings.of(report)
    verdict = f"exit code {answer.code}", found.verdict, found.outcome
    lines = (
        ", ".join(filter(None, verdict)),
        ", ".join((*found.codes, *found.lead, *found.risks, *found.doubts)),
        "; ".join(fix["action"] for fix in found.first_fixes),
        report["message"],
    )
    return dict(zip(ASPECTS, lines, strict=True))


def differences(old: Mapping[str, Answer], new: Mapping[str, Answer]) -> Iterator[str]:
    """Yield the counts, and then the old and the new lines of each answer that differs."""
    changes = {name: _changes(noticed(old[name]), noticed(new[name])) for name in new}
    counts = (f"{aspect}: {sum(aspect in each for each in changes.values())}" for aspect in ASPECTS)
    yield f"{sum(map(bool, changes.values()))} of {len(new)} answers differ. {', '.join(counts)}"
    for aspect in ASPECTS:
        names = [name for name, each in changes.items() if next(iter(each), None) == aspect]
        if names:
            yield f"\n== {aspect}"
        for name in names:
            yield f"\n{name}"
            for before, after in changes[name].values():
                yield f"- {before or '(none)'}\n+ {after or '(none)'}"


def _changes(old: Mapping[str, str], new: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    return {aspect: (old[aspect], new[aspect]) for aspect in ASPECTS if old[aspect] != new[aspect]}
