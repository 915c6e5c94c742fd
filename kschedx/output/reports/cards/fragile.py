"""The entries of `--each`: the worst workloads in full, and a line for each group of others."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Final

from kschedx.base.words import format_count, join_all, join_few_names
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import certainty_verb
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import format_rounded
from kschedx.output.reports.cards.card import CardEntry
from kschedx.output.reports.what_if import FragileWorkload, NodeCase, NodeCaseList

_MAX_NAMES: Final = 6
_MAX_NAMES_IF_DOWN: Final = 12
_WORDS: Final = {
    Fragility.BLOCKS: ("blocks", "{names}"),
    Fragility.STAYS_DOWN: ("stays down", "{names}"),
    Fragility.NO_MAJORITY: ("no majority", "{names}"),
    Fragility.GOES_DOWN: ("goes down", "{names}, {down}"),
    Fragility.STAYS_SHORT: ("stays short", "{names}"),
    Fragility.ENDS: ("ends", "not started again: {names}"),
    Fragility.SINGLE_REPLICA: ("one replica", "down {down}: {names}"),
    Fragility.LOSES_MEMBER: ("loses a pod", "until the node is back or removed: {names}"),
    Fragility.DIPS: ("recovers", "fewer Ready pods {dip}: {names}"),
    Fragility.OTHER: ("also", "{names}"),
}
"""The key of each kind of entry, and the line that its workloads share."""
_TIMED: Final = (Fragility.GOES_DOWN, Fragility.SINGLE_REPLICA, Fragility.DIPS)


def fragile_entries(report: NodeCaseList, *, details: bool) -> Iterator[CardEntry]:
    """Yield the entries by workload. With `details`, each has one, and those by node follow."""
    full = report.workloads if details else report.shown_in_full
    for _, (first, *alike) in groupby(full, id if details else _facts):
        yield (entry := workload_entry(first, report.noun))
        if alike:
            names = join_all([str(each.risk.workload) for each in alike])
            yield CardEntry(entry.key, f"{names}, for the same reason")
    for fragility, group in groupby(report.workloads[len(full) :], attrgetter("fragility")):
        for _, timed_alike in groupby(sorted(group, key=_has_no_time), _has_no_time):
            yield _shared(fragility, list(timed_alike))
    if details:
        yield from _by_case(report)


def _facts(entry: FragileWorkload) -> object:
    """Return what the entries have in common that one of them can stand for."""
    risk = entry.risk
    if not (risk.cause and risk.workload):
        return id(entry)
    fix = entry.option and entry.option.action
    left = risk.effect and (risk.effect.after, risk.effect.before)
    return (
        entry.fragility,
        entry.domain,
        entry.cases,
        risk.cause,
        risk.note,
        risk.is_certain,
        left,
        fix,
    )


def _has_no_time(entry: FragileWorkload) -> bool:
    """Return whether the line would give a time, but the simulation does not show the end."""
    effect = entry.risk.effect
    is_timed = entry.fragility in _TIMED
    return bool(is_timed and effect and effect.is_short and not effect.down_seconds)


def workload_entry(entry: FragileWorkload, noun: str) -> CardEntry:
    """Return what harms one workload, for how long, why, and its first fix."""
    risk = entry.risk
    event = " ".join(
        filter(None, (f"the {noun} of", entry.domain, join_few_names(entry.cases, "or")))
    )
    title = f"{risk.clause}, after {event}"
    if entry.fragility is Fragility.BLOCKS:
        title = f"{risk.workload} {certainty_verb(is_certain=risk.is_certain)} block {event}"
    cause = risk.cause or (risk.clause if entry.fragility is Fragility.BLOCKS else "")
    rows = [Row(Label.WHY, cause, is_replayed=True)] if cause else []
    if (fix := entry.option) is not None:
        rows.append(Row(Label.FIX, fix.action + ("" if fix.replayed else " (not simulated)")))
    return CardEntry(_WORDS[entry.fragility][0], title, rows=tuple(rows))


def _shared(fragility: Fragility, entries: Sequence[FragileWorkload]) -> CardEntry:
    key, text = _WORDS[fragility]
    risks = [each.risk for each in entries]
    if fragility is Fragility.OTHER:
        return CardEntry(key, join_few_names([risk.clause for risk in risks]))
    names = [risk.workload.key if risk.workload else risk.clause for risk in risks]
    limit = _MAX_NAMES_IF_DOWN if fragility.rank <= Fragility.GOES_DOWN.rank else _MAX_NAMES
    if fragility.rank > Fragility.SINGLE_REPLICA.rank:
        limit = 2
    if names[limit + 1 :]:
        names[limit:] = [f"{len(names) - limit} more"]
    effects = [risk.effect for risk in risks if risk.effect]
    down = f"for up to {format_rounded(max((each.down_seconds for each in effects), default=0))}"
    dip = f"for up to {format_rounded(max((each.dip_seconds for each in effects), default=0))}"
    if _has_no_time(entries[0]):
        down = dip = "for an unknown time"
    return CardEntry(key, text.format(names=join_all(names), down=down, dip=dip))


def _by_case(report: NodeCaseList) -> Iterator[CardEntry]:
    """Yield one entry for the nodes that end alike, and one for each value of a label."""
    groups: dict[object, list[NodeCase]] = {}
    for case in report.cases:
        groups.setdefault(
            case.name if case.domain else (case.assessment.verdict, case.cause), []
        ).append(case)
    for first, *others in groups.values():
        names = join_all([case.name for case in (first, *others)])
        if first.domain:
            names = f"{first.domain} {names} ({format_count(len(first.nodes), 'node')})"
        yield CardEntry(first.assessment.verdict, ": ".join(filter(None, (names, first.cause))))
