"""Turns the cases of `--each` into a list by workload, and words its verdict."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.answers.node_cases import SimulatedCase, identity_of
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.changes.verdicts.assessment import Assessment, counted_verdicts, if_doubts_are_harmless
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import RiskCode, Verdict
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.output.reports.what_if import FragileWorkload

_MAX_DOUBTS: Final = 2


def by_workload(results: Sequence[SimulatedCase]) -> tuple[FragileWorkload, ...]:
    """Return the worst that any case does to each workload. A node fails sooner than a zone."""

    def harm(each: FragileWorkload) -> tuple[object, ...]:
        left = each.risk.effect.after.min if each.risk.effect else 0
        return each.fragility.rank, each.domain, left

    def rank(each: FragileWorkload) -> tuple[object, ...]:
        seconds = each.risk.effect.down_seconds if each.risk.effect else 0
        return each.fragility.rank, each.domain, each.risk.order, -seconds

    worst: dict[object, FragileWorkload] = {}
    cases: dict[object, dict[str, None]] = {}
    found = sorted((each for result in results for each in result.workloads), key=rank)
    for each in sorted(found, key=harm):
        first = worst.setdefault(identity_of(each), each)
        if harm(each) == harm(first):
            cases.setdefault(identity_of(each), {})[each.cases[0]] = None
    entries = (replace(each, cases=tuple(cases[key])) for key, each in worst.items())
    return tuple(sorted(entries, key=rank))


def about_failures(workloads: Sequence[FragileWorkload], results: Sequence[SimulatedCase]) -> str:
    """Return the clause of the verdict on the failures."""
    domains = " or ".join(dict.fromkeys(each.report.domain or "node" for each in results))
    if harm := _harm(workloads):
        return f"the loss of one {domains} can {harm}"
    return counted_verdicts((each.assessment.verdict for each in results), "failure")


def about_drains(
    workloads: Sequence[FragileWorkload], results: Sequence[SimulatedCase], flags: Sequence[str]
) -> str:
    """Return the clauses of the verdict on the drains."""
    blocking = [each for each in workloads if each.fragility is Fragility.BLOCKS]
    harm = _harm(workloads)
    if blocked := len({name for each in blocking for name in each.cases}):
        # All pods for which kubectl lacks the same flag are one reason.
        reasons = {
            each.risk.cause if each.risk.code is RiskCode.REFUSED else identity_of(each)
            for each in blocking
        }
        verb = "cannot" if all(each.risk.is_certain for each in blocking) else "may not"
        text = (
            f"{blocked} of {format_count(len(results), 'node')} {verb} be "
            f"drained, for {format_count(len(reasons), 'reason')}"
        )
        text += f". A drain can also {harm}" if harm else ""
    elif harm:
        text = f"the drain of one node can {harm}"
    else:
        text = counted_verdicts((each.assessment.verdict for each in results), "drain")
    if flags and _blocks_or_harms(workloads):
        return f"{text}. The command also needs {join_all(flags)}"
    if flags:
        them = inflect(len(flags), "it", "them")
        return f"the command needs {join_all(flags)}. With {them}, {text}"
    return text


def leading_verdict(
    workloads: Sequence[FragileWorkload], results: Sequence[SimulatedCase]
) -> Verdict | None:
    """Return the verdict once kubectl has its flags, if there is more to say than that."""
    if _blocks_or_harms(workloads):
        return Assessment.across([each.assessment for each in results]).verdict
    return None


def _blocks_or_harms(workloads: Sequence[FragileWorkload]) -> bool:
    return bool(_harm(workloads)) or any(each.fragility is Fragility.BLOCKS for each in workloads)


def _harm(workloads: Sequence[FragileWorkload]) -> str:
    """Return words such as "take 2 workloads down for good, and 6 for a time"."""
    if any(each.fragility is Fragility.STAYS_DOWN and not each.risk.workload for each in workloads):
        return "stop the control plane"
    counts = Counter(each.fragility for each in workloads)
    harms = (
        ("take {} down for good", counts[Fragility.STAYS_DOWN]),
        ("leave {} short of pods", counts[Fragility.NO_MAJORITY] + counts[Fragility.STAYS_SHORT]),
        ("take {} down for a time", counts[Fragility.GOES_DOWN] + counts[Fragility.SINGLE_REPLICA]),
    )
    found = enumerate((words, count) for words, count in harms if count)
    return join_all(
        [
            words.format(count if place else format_count(count, "workload"))
            for place, (words, count) in found
        ]
    )


def doubt_rows(results: Sequence[SimulatedCase]) -> Iterator[Row]:
    """Yield each doubt once, with the cases that have it, and the ways to settle them."""
    names: dict[str, list[str]] = {}
    for each in results:
        for doubt in each.assessment.doubts[:1]:
            names.setdefault(doubt.message, []).append(each.report.name)
    for place, (message, cases) in enumerate(names.items()):
        text = message if len(cases) == len(results) else f"{join_few_names(cases)}: {message}"
        yield Row(Label.UNSURE, text, is_detail=place >= _MAX_DOUBTS)
    for place, row in enumerate(dict.fromkeys(row for each in results for row in each.rows)):
        yield replace(row, is_detail=place >= _MAX_DOUBTS)
    yield from Assessment.across([each.assessment for each in results]).check_rows()


def outlook_on(results: Sequence[SimulatedCase], noun: str) -> str:
    """Return the sentences on the method, and on the cases without a risk."""
    method = f"Each {noun} is tested on its own, in the cluster as it is now."
    safe = [each.report.name for each in results if each.assessment.verdict is Verdict.OK]
    cases = "drain" if noun == "drain" else "failure"
    harmless = if_doubts_are_harmless(sum(each.ends_well for each in results), cases)
    if not safe or len(safe) == len(results):
        return f"{method} {harmless}".rstrip()
    count = f"{len(safe)} of {len(results)} {inflect(len(safe), 'has', 'have')}"
    return f"{method} {count} no risk: {join_few_names(safe)}. {harmless}".rstrip()
