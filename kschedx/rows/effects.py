"""The table of effects, and the clauses that sum it up."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import agree, few_names, format_count, format_range, join_all
from kschedx.simulate.effect import BARE_POD, Effect, Range, harmed_in
from kschedx.simulate.events import Disruption

HEADINGS: Final = ("READY PODS", "NOW", "LOWEST", "AT THE END")
_MAX_LINES: Final = 8
_DISRUPTIONS: Final = {
    Disruption.EVICTED: "evicted",
    Disruption.PREEMPTED: "preempted",
    Disruption.DELETED: "deleted",
    Disruption.TAINTED: "evicted by a taint",
    Disruption.NODE_LOST: "lost with a node",
}


class EffectLine(Record):
    """One workload in the table."""

    cells: tuple[str, str, str, str]
    """The texts below `HEADINGS`."""
    note: str
    """What has stopped its pods."""
    is_serious: bool
    is_detail: bool


class EffectTable(Record):
    """The Ready pods of the workloads that a change touches, the worst first."""

    lines: tuple[EffectLine, ...] = ()
    rest: str = ""
    """The sentences on the workloads that only --details lists."""

    @property
    def is_detail(self) -> bool:
        return all(line.is_detail for line in self.lines)


def has_table(effects: Sequence[Effect]) -> bool:
    """Return whether the short answer has a table. For the subject alone, a sentence does."""
    return any(each.is_serious and each.is_bystander for each in effects)


def table_of(effects: Sequence[Effect]) -> EffectTable:
    """Return the table. It is empty if the change touches no workload but its only subject."""
    subjects = [each for each in effects if each.is_subject]
    others = [each for each in effects if not each.is_subject]
    if not others and len(subjects) <= 1:
        return EffectTable()
    shown: list[Effect] = []
    if has_table(effects):
        serious = [each for each in others if each.is_serious and each.is_bystander]
        shown = serious[: _MAX_LINES - min(len(subjects), _MAX_LINES // 2)]
        shown += subjects[: _MAX_LINES - len(shown)]
    rest = [each for each in effects if each not in shown]
    names = [_name(each) for each in effects]
    lines = (
        _line(each, is_detail=each not in shown, with_kind=names.count(_name(each)) > 1)
        for each in (*shown, *rest)
    )
    return EffectTable(tuple(lines), " ".join(_counted(rest)) if shown else "")


def _name(effect: Effect) -> str:
    return f"{effect.workload.namespace}/{effect.workload.name}"


def _line(effect: Effect, *, is_detail: bool, with_kind: bool) -> EffectLine:
    name = _name(effect)
    if with_kind or effect.workload.kind == BARE_POD:
        name = workload_name(effect)
    cells = name, str(effect.before), _cell(effect.lowest), _cell(effect.after)
    return EffectLine(cells, _note(effect), effect.is_serious, is_detail)


def _cell(counts: Range) -> str:
    return str(counts.min) if counts.min == counts.max else f"{counts.min}-{counts.max}"


def _note(effect: Effect) -> str:
    notes = [join_all([_DISRUPTIONS[each] for each in effect.disruptions])]
    if effect.broken_budgets:
        notes.append("below its budget")
    if effect.not_checked:
        notes.append("not checked")
    return ", ".join(filter(None, notes))


def _counted(rest: Sequence[Effect]) -> Iterator[str]:
    short = [each for each in rest if each.is_serious and each.is_short]
    serious = [each for each in rest if each.is_serious and not each.is_short]
    mild = [each for each in rest if each.dips and not each.is_serious]
    if short:
        verb = "may end" if _may(short) else agree(len(short), "ends", "end")
        yield f"{_more(short)} {verb} with fewer pods."
    if serious:
        fate = agree(len(serious), "is down or below its", "are down or below their")
        yield f"{_more(serious)} {fate} {agree(len(serious), 'budget', 'budgets')} for a moment."
    if mild:
        fate = agree(len(mild), "loses pods for a moment, within its budget", _DIP)
        yield f"{_more(mild)} {fate}."


_DIP: Final = "lose pods for a moment, within their budgets"


def _more(effects: Sequence[Effect]) -> str:
    return format_count(len(effects), "more workload")


def _may(short: Sequence[Effect]) -> bool:
    return not all(each.is_surely_short for each in short)


def workload_name(effect: Effect) -> str:
    """Return words such as "Deployment shop/web", or "pod shop/debug"."""
    is_bare = effect.workload.kind == BARE_POD
    return f"pod {_name(effect)}" if is_bare else str(effect.workload)


def effect_sentence(effect: Effect) -> str:
    """Return a line of the table as a sentence, for formats that have no tables."""
    lowest, after = (format_range(each.min, each.max) for each in (effect.lowest, effect.after))
    now = f"{workload_name(effect)} has {format_count(effect.before, 'Ready pod')} now"
    note = f" ({note})" if (note := _note(effect)) else ""
    return f"{now}, {lowest} at its lowest, and {after} at the end{note}"


def loss_clause(effects: Sequence[Effect], *, others: bool = False) -> str:
    """Return who ends with fewer Ready pods; empty if nobody does.

    With `others`, the change has a subject, which these workloads are not.
    """
    harmed = harmed_in(effects)
    is_preempted = all(each.disruptions == (Disruption.PREEMPTED,) for each in harmed)
    if is_preempted and [(e.workload.kind, e.is_surely_short) for e in harmed] == [
        (BARE_POD, True)
    ]:
        return f"it preempts {workload_name(harmed[0])}, which has no controller to bring it back"
    if len(harmed) <= 1:
        because = ", because of preemption" if is_preempted else ""
        return "".join(f"{ends_with(each)}{because}" for each in harmed)
    sure = sum(each.is_surely_short for each in harmed)
    noun = format_count(len(harmed), "other workload" if others else "workload")
    count = format_range(sure, len(harmed), noun)
    if down := [each for each in harmed if each.ends_down]:
        certain = [each for each in down if not each.after.max]
        names = _few(certain) if certain else f"perhaps {_few(down)}"
        return f"{count} {'end' if sure else 'may end'} with fewer pods, and {names} with none"
    if is_preempted and sure:
        return f"it preempts pods of {count}, which do not come back"
    return f"{count} {'end' if sure else 'may end'} with fewer pods"


def _few(effects: Sequence[Effect]) -> str:
    return few_names([_name(each) for each in effects])


def ends_with(effect: Effect) -> str:
    """Return a clause such as "Deployment shop/web ends with 2 of 3 pods Ready"."""
    name, after = workload_name(effect), effect.after
    if effect.workload.kind == BARE_POD:
        fate = "has no controller and does not" if effect.is_surely_short else "may not"
        return f"{name} {fate} come back"
    if not effect.is_surely_short:
        after = Range.of(after.min)
    count = f"{format_range(after.min, after.max)} of {effect.before} pods Ready"
    verb = "ends" if effect.is_surely_short else "may end"
    return f"{name} {verb} with {count if after.max else 'no Ready pod'}"


def outage_clause(effects: Sequence[Effect], *, is_sure: bool) -> str:
    """Return who loses all Ready pods for good, for a verdict that is about something else."""
    down = [each for each in harmed_in(effects) if each.ends_down]
    certain = [each for each in down if is_sure and not each.after.max]
    if not (named := certain or down):
        return ""
    names = agree(len(named), workload_name(named[0]), f"{len(named)} workloads")
    return f"{names} {'would' if certain else 'may'} be down"


def unknown_loss_clause(effects: Sequence[Effect]) -> str:
    """Return whose pods may not come back, as their controllers are not simulated."""
    unknown = [each for each in effects if each.is_bystander and each.not_checked and each.is_short]
    if unknown[1:]:
        return f"{len(unknown)} workloads may end with fewer Ready pods"
    return "".join(map(ends_with, unknown))


def downtime_clause(effects: Sequence[Effect]) -> str:
    """Return which bystanders have no Ready pod for a moment, and then come back."""
    down = [each for each in effects if each.is_bystander and each.goes_down and not each.ends_down]
    certain = [each for each in down if not each.lowest.max]
    if not (named := certain or down):
        return ""
    verb = agree(len(named), "is", "are") if certain else "may be"
    names = agree(len(named), workload_name(named[0]), f"{len(named)} workloads")
    return f"{names} {verb} down for a moment"


def dip_clause(effects: Sequence[Effect]) -> str:
    """Return who has fewer Ready pods for a moment and no other harm, which any drain causes."""
    mild = [each for each in effects if each.is_bystander and each.dips and not each.is_serious]
    if len(mild) != 1:
        return f"{len(mild)} workloads {_DIP}" if mild else ""
    lowest = format_count(mild[0].lowest.min, "Ready pod")
    return f"{workload_name(mild[0])} drops from {mild[0].before} to {lowest} for a moment"
