"""Builds the list of workloads in the answer of `--each`.

That option simulates the drain or failure of every node or zone in turn. Each of those is a "case".
A workload's "fragility" is the worst that any one case does to it, such as "stays down". The worst
workloads get an entry with the cause and a fix. The others share one line for each fragility, such
as "one replica  down for up to 30s: shop/web and shop/api".
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Final

from kschedx.base.words import format_count, join_all, join_few_names
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import certainty_verb
from kschedx.model.cluster.clock import format_rounded
from kschedx.output.reports.cards.card import CardEntry
from kschedx.output.reports.what_if import FragileWorkload, NodeCase, NodeCaseList
from kschedx.rows.row import Label, Row

_MAX_NAMES: Final = 6
"""The number of workloads that a shared line names."""
_MAX_NAMES_IF_DOWN: Final = 12
"""The number of workloads that a shared line names if they go down, or worse."""
_KEYS_AND_TEMPLATES: Final = frozendict() | {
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
"""For each fragility, the text of the list's first column and the template of a shared line."""
_FRAGILITIES_WITH_DURATION: Final = (Fragility.GOES_DOWN, Fragility.SINGLE_REPLICA, Fragility.DIPS)
"""The fragilities whose template includes a duration."""


def fragile_entries(report: NodeCaseList, *, details: bool) -> Iterator[CardEntry]:
    """Yield the entries on the workloads, the worst first.

    With `details`, every workload gets an entry of its own, and entries on the cases follow.
    """
    in_full = report.workloads if details else report.shown_in_full
    # Neighbours with the same facts are explained only once. Grouping by `id` keeps them apart.
    for _, group in groupby(in_full, id if details else _similarity_key):
        first, *similar = group
        entry = workload_entry(first, report.noun)
        yield entry
        if similar:
            names = join_all([str(workload.risk.workload) for workload in similar])
            yield CardEntry(entry.key, f"{names}, for the same reason")
    remaining = report.workloads[len(in_full) :]
    for fragility, group in groupby(remaining, attrgetter("fragility")):
        # Workloads whose outage has no known duration get a second line.
        for _, sharing_line in groupby(
            sorted(group, key=_has_unknown_duration), _has_unknown_duration
        ):
            yield _shared_entry(fragility, list(sharing_line))
    if details:
        yield from _case_entries(report)


def _similarity_key(workload: FragileWorkload) -> object:
    """Return a key that is equal for workloads whose entries would say the same.

    The key is unique if the risk has no known cause, or is not that of a workload.
    """
    risk = workload.risk
    if not (risk.cause and risk.workload):
        return id(workload)
    fix_action = workload.option and workload.option.action
    ready_pods = risk.effect and (risk.effect.after, risk.effect.before)
    return (
        workload.fragility,
        workload.domain,
        workload.cases,
        risk.cause,
        risk.effect_note,
        risk.is_certain,
        ready_pods,
        fix_action,
    )


def _has_unknown_duration(workload: FragileWorkload) -> bool:
    """Return whether the workload's line needs a duration that the simulation cannot give.

    That happens if the workload is still short of pods when the simulation ends, and has had no
    outage that ended.
    """
    effect = workload.risk.effect
    is_timed = workload.fragility in _FRAGILITIES_WITH_DURATION
    return bool(is_timed and effect and effect.ends_with_fewer_pods and not effect.down_seconds)


def workload_entry(entry: FragileWorkload, noun: str) -> CardEntry:
    """Return the full entry of one workload: what harms it, why, and its first fix.

    `noun` says what happens to the nodes, and is "loss" or "drain".
    """
    risk = entry.risk
    cases = join_few_names(entry.cases, "or")
    event = " ".join(filter(None, (f"the {noun} of", entry.domain, cases)))
    if entry.fragility is Fragility.BLOCKS:
        title = f"{risk.workload} {certainty_verb(is_certain=risk.is_certain)} block {event}"
        cause = risk.cause or risk.clause
    else:
        title = f"{risk.clause}, after {event}"
        cause = risk.cause
    rows = [Row(Label.WHY, cause, is_from_simulation=True)] if cause else []
    if (fix := entry.option) is not None:  # `option` is the first fix for the workload
        rows.append(Row(Label.FIX, fix.action + ("" if fix.is_simulated else " (not simulated)")))
    key, _ = _KEYS_AND_TEMPLATES[entry.fragility]
    return CardEntry(key, title, rows=tuple(rows))


def _shared_entry(fragility: Fragility, workloads: Sequence[FragileWorkload]) -> CardEntry:
    """Return one line for several workloads that have the same fragility."""
    key, template = _KEYS_AND_TEMPLATES[fragility]
    risks = [workload.risk for workload in workloads]
    if fragility is Fragility.OTHER:
        return CardEntry(key, join_few_names([risk.clause for risk in risks]))
    # A risk to the control plane has no workload.
    names = [risk.workload.key if risk.workload else risk.clause for risk in risks]
    # The worse the fragility, the lower its rank, and the more names are listed.
    if fragility.rank <= Fragility.GOES_DOWN.rank:
        limit = _MAX_NAMES_IF_DOWN
    elif fragility.rank <= Fragility.SINGLE_REPLICA.rank:
        limit = _MAX_NAMES
    else:
        limit = 2
    omitted_count = len(names) - limit
    if omitted_count > 1:  # a single name is better than "1 more"
        names = [*names[:limit], f"{omitted_count} more"]
    if _has_unknown_duration(workloads[0]):
        down = dip = "for an unknown time"
    else:
        effects = [risk.effect for risk in risks if risk.effect]
        down_seconds = max((effect.down_seconds for effect in effects), default=0)
        dip_seconds = max((effect.dip_seconds for effect in effects), default=0)
        down = f"for up to {format_rounded(down_seconds)}"
        dip = f"for up to {format_rounded(dip_seconds)}"
    return CardEntry(key, template.format(names=join_all(names), down=down, dip=dip))


def _case_entries(report: NodeCaseList) -> Iterator[CardEntry]:
    """Yield the entries on the cases.

    Nodes with the same verdict and cause share an entry. Each value of a label, such as a zone,
    gets its own.
    """
    groups: dict[object, list[NodeCase]] = {}
    for case in report.cases:
        key = case.name if case.domain else (case.assessment.verdict, case.cause)
        groups.setdefault(key, []).append(case)
    for cases in groups.values():
        first = cases[0]
        names = join_all([case.name for case in cases])
        if first.domain:
            names = f"{first.domain} {names} ({format_count(len(first.nodes), 'node')})"
        yield CardEntry(first.assessment.verdict, ": ".join(filter(None, (names, first.cause))))
