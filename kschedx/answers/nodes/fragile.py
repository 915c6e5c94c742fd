"""Summarizes the cases of `--each` by workload, and writes the sentences of that answer.

With `--each`, every node or zone is drained or fails on its own, and each such simulation is a
"case". This module finds the worst that any case does to each workload, which is its "fragility".
It then words the result, such as "the loss of one node can take 2 workloads down for good".
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.answers.nodes.node_cases import SimulatedCase, entry_key
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.changes.verdicts.assessment import (
    Assessment,
    describe_verdict_counts,
    if_doubts_are_harmless,
)
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import RiskCode, Verdict
from kschedx.output.reports.what_if import FragileWorkload
from kschedx.rows.row import Label, Row

_MAX_DOUBTS: Final = 2
"""The most doubts, and the most assumptions, that are shown without --details."""


def worst_by_workload(results: Sequence[SimulatedCase]) -> tuple[FragileWorkload, ...]:
    """Return one entry for each harmed workload, with the cases that are worst for it.

    The worst entries come first. If a node and a zone do the same harm, the node's case counts as
    worse, because one node fails more easily than a whole zone.
    """

    # In both keys, a lower value is worse. The `domain` of a node is "", so it sorts first.
    def harm_key(entry: FragileWorkload) -> tuple[object, ...]:
        remaining_pods = entry.risk.effect.after.min if entry.risk.effect else 0
        return entry.fragility.rank, entry.domain, remaining_pods, entry.returns_with_node

    def display_key(entry: FragileWorkload) -> tuple[object, ...]:
        down_seconds = entry.risk.effect.down_seconds if entry.risk.effect else 0
        return entry.fragility.rank, entry.domain, entry.risk.sort_key, -down_seconds

    worst_entries: dict[object, FragileWorkload] = {}
    worst_cases: dict[object, dict[str, None]] = {}  # each inner dict is an ordered set of names
    entries = sorted((entry for result in results for entry in result.workloads), key=display_key)
    for entry in sorted(entries, key=harm_key):
        worst = worst_entries.setdefault(entry_key(entry), entry)
        if harm_key(entry) == harm_key(worst):
            case_names = worst_cases.setdefault(entry_key(entry), {})
            case_names[entry.cases[0]] = None
    merged = (replace(entry, cases=tuple(worst_cases[key])) for key, entry in worst_entries.items())
    return tuple(sorted(merged, key=display_key))


def summarize_failures(
    workloads: Sequence[FragileWorkload], results: Sequence[SimulatedCase]
) -> str:
    """Return the opening words of the answer, such as "the loss of one node can ..."."""
    domains = " or ".join(dict.fromkeys(result.report.domain or "node" for result in results))
    if harm := _describe_harm(workloads):
        return f"the loss of one {domains} can {harm}"
    return describe_verdict_counts((result.assessment.verdict for result in results), "failure")


def summarize_drains(
    workloads: Sequence[FragileWorkload], results: Sequence[SimulatedCase], flags: Sequence[str]
) -> str:
    """Return the opening words of the answer on drains, such as "2 of 9 nodes cannot be drained".

    `flags` are those that the kubectl command lacks, such as --ignore-daemonsets.
    """
    blocking = [entry for entry in workloads if entry.fragility is Fragility.BLOCKS]
    harm = _describe_harm(workloads, _stays_down_after_drain(workloads))
    blocked_nodes = {name for entry in blocking for name in entry.cases}
    if blocked_nodes:
        # All pods for which kubectl lacks the same flag are one reason.
        reasons = {
            entry.risk.cause if entry.risk.code is RiskCode.REFUSED else entry_key(entry)
            for entry in blocking
        }
        verb = "cannot" if all(entry.risk.is_certain for entry in blocking) else "may not"
        text = (
            f"{len(blocked_nodes)} of {format_count(len(results), 'node')} {verb} be "
            f"drained, for {format_count(len(reasons), 'reason')}"
        )
        if harm:
            text += f". A drain can also {harm}"
    elif harm:
        text = f"the drain of one node can {harm}"
    else:
        text = describe_verdict_counts((result.assessment.verdict for result in results), "drain")
    # Missing flags are easy to add, so they come first only if nothing worse was found.
    if flags and _blocks_or_harms(workloads):
        return f"{text}. The command also needs {join_all(flags)}"
    if flags:
        pronoun = inflect(len(flags), "it", "them")
        return f"the command needs {join_all(flags)}. With {pronoun}, {text}"
    return text


def leading_verdict(
    workloads: Sequence[FragileWorkload], results: Sequence[SimulatedCase]
) -> Verdict | None:
    """Return the verdict that the drains would get if kubectl had its missing flags.

    Return None if no workload blocks a drain or is harmed. The missing flags then lead the answer.
    """
    if _blocks_or_harms(workloads):
        return Assessment.combine([result.assessment for result in results]).verdict
    return None


def _blocks_or_harms(workloads: Sequence[FragileWorkload]) -> bool:
    return bool(_describe_harm(workloads)) or any(
        entry.fragility is Fragility.BLOCKS for entry in workloads
    )


def _stays_down_after_drain(workloads: Sequence[FragileWorkload]) -> str:
    """Return the words for the workloads that stay down. A drained node usually comes back."""
    down = (entry for entry in workloads if entry.fragility is Fragility.STAYS_DOWN)
    if all(entry.returns_with_node for entry in down):
        return "take {} down until the node is uncordoned"
    return "leave {} with no Ready pod"


def _describe_harm(
    workloads: Sequence[FragileWorkload], stays_down: str = "take {} down for good"
) -> str:
    """Return words such as "take 2 workloads down for good"; empty if there is no serious harm.

    `stays_down` has the words for the workloads that end with no Ready pod.
    """
    # An entry without a workload is about the control plane.
    if any(
        entry.fragility is Fragility.STAYS_DOWN and not entry.risk.workload for entry in workloads
    ):
        return "stop the control plane"
    counts = Counter(entry.fragility for entry in workloads)
    harms = (
        (stays_down, counts[Fragility.STAYS_DOWN]),
        ("leave {} short of pods", counts[Fragility.NO_MAJORITY] + counts[Fragility.STAYS_SHORT]),
        ("take {} down for a time", counts[Fragility.GOES_DOWN] + counts[Fragility.SINGLE_REPLICA]),
    )
    phrases: list[str] = []
    for template, count in harms:
        if count:
            # Only the first phrase has the noun: "take 2 workloads down ... and leave 6 short ...".
            amount = count if phrases else format_count(count, "workload")
            phrases.append(template.format(amount))
    return join_all(phrases)


def doubt_rows(results: Sequence[SimulatedCase]) -> Iterator[Row]:
    """Yield the lines of the answer on what the simulations could not settle.

    These are the first doubt of each case, with the names of the cases that share it, then what the
    reported times assume, and last the ways to settle the doubts.
    """
    cases_by_doubt: dict[str, list[str]] = {}
    for result in results:
        if doubts := result.assessment.doubts:
            cases_by_doubt.setdefault(doubts[0].message, []).append(result.report.name)
    for position, (message, cases) in enumerate(cases_by_doubt.items()):
        text = message if len(cases) == len(results) else f"{join_few_names(cases)}: {message}"
        yield Row(Label.UNSURE, text, is_detail=position >= _MAX_DOUBTS)
    assumption_rows = dict.fromkeys(row for result in results for row in result.rows)
    for position, row in enumerate(assumption_rows):
        yield replace(row, is_detail=position >= _MAX_DOUBTS)
    yield from Assessment.combine([result.assessment for result in results]).check_rows()


def closing_sentences(results: Sequence[SimulatedCase], noun: str) -> str:
    """Return the closing sentences: how the cases were tested, and which of them have no risk.

    `noun` is the word for one case: "drain" or "loss".
    """
    method = f"Each {noun} is tested on its own, in the cluster as it is now."
    safe_names = [
        result.report.name for result in results if result.assessment.verdict is Verdict.OK
    ]
    case_noun = "drain" if noun == "drain" else "failure"
    if_harmless = if_doubts_are_harmless(
        sum(result.is_ok_but_for_doubts for result in results), case_noun
    )
    if not safe_names or len(safe_names) == len(results):
        return f"{method} {if_harmless}".rstrip()  # Names help only if just some cases are safe.
    count = f"{len(safe_names)} of {len(results)} {inflect(len(safe_names), 'has', 'have')}"
    return f"{method} {count} no risk: {join_few_names(safe_names)}. {if_harmless}".rstrip()
