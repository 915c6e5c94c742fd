"""The table of effects, and the clauses that sum it up."""

from collections import Counter
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, format_range, inflect, join_all, join_few_names
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.simulate.effect import BARE_POD, Effect, Range, harmed_effects
from kschedx.replay.simulate.events import Disruption

HEADINGS: Final = ("READY PODS", "NOW", "LOWEST", "AT THE END")
_MAX_LINES: Final = 8
_DISRUPTIONS: Final = {
    Disruption.EVICTED: "evicted",
    Disruption.PREEMPTED: "preempted",
    Disruption.DELETED: "deleted",
    Disruption.TAINTED: "evicted by a taint",
    Disruption.NODE_LOST: "lost with a node",
}
_HARMS: Final[Mapping[tuple[str, str], Callable[[Effect], object]]] = {
    ("stays down", "stay down"): lambda each: each.is_short and not each.after.max,
    ("stays short", "stay short"): lambda each: each.is_surely_short,
    ("may stay short", "may stay short"): lambda each: each.is_short,
    ("is down for {down}", "are down for up to {down}"): lambda e: e.goes_down and not e.lowest.max,
    ("may be down for {down}", "may be down for up to {down}"): lambda each: each.goes_down,
    ("falls below its budget", "fall below their budgets"): lambda each: each.broken_budgets,
    ("is preempted", "are preempted"): lambda e: (
        e.disruptions == (Disruption.PREEMPTED,) and e.evicted.min
    ),
    ("may be preempted", "may be preempted"): lambda e: Disruption.PREEMPTED in e.disruptions,
    ("has another risk", "have another risk"): lambda _: True,
}
"""The kinds of harm, in the singular and the plural. A workload has the first that applies."""
_DIPS: Final = "has fewer Ready pods for {dip}", "have fewer Ready pods for up to {dip}"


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
    rest: tuple[str, ...] = ()
    """For each kind of harm, a sentence on the workloads that only --details lists."""

    @property
    def is_detail(self) -> bool:
        return all(line.is_detail for line in self.lines)


def has_table(effects: Sequence[Effect]) -> bool:
    """Return whether the short answer has a table. For the subject alone, a sentence does."""
    return any(each.is_serious and each.is_bystander for each in effects)


def table_of(
    effects: Sequence[Effect], risks: Mapping[Owner, Sequence[str]] | None = None
) -> EffectTable:
    """Return the table. `risks` has the workloads to list, with notes; by default, the harmed ones.

    It is empty if nothing is to be listed, and the change touches only its subject.
    """
    if risks is None:
        risks = {each.owner: () for each in effects if each.is_serious and each.is_bystander}
    subjects = [each for each in effects if each.is_subject and each.owner not in risks]
    if not risks and len(effects) == len(subjects) <= 1:
        return EffectTable()
    listed = [each for each in effects if each.owner in risks]
    shown = [*listed, *subjects][:_MAX_LINES] if listed else []
    rest = [each for each in effects if each not in shown]
    names = Counter(map(_name, effects))
    lines = []
    for each in (*shown, *rest):
        needs_kind = names[_name(each)] > 1 or each.workload.kind == BARE_POD
        name = effect_workload_name(each) if needs_kind else _name(each)
        cells = name, str(each.before), _cell(each.lowest), _cell(each.after)
        note = _note(each, risks.get(each.owner, ()))
        lines.append(EffectLine(cells, note, each.owner in risks, each not in shown))
    return EffectTable(tuple(lines), tuple(_counted(rest, risks)) if shown else ())


def _name(effect: Effect) -> str:
    return f"{effect.workload.namespace}/{effect.workload.name}"


def _cell(counts: Range) -> str:
    return str(counts.min) if counts.min == counts.max else f"{counts.min}-{counts.max}"


def _note(effect: Effect, of_risks: Sequence[str] = ()) -> str:
    notes = list(filter(None, of_risks))
    if not notes:
        notes.append(join_all([_DISRUPTIONS[each] for each in effect.disruptions]))
        if effect.broken_budgets:
            notes.append("below its budget")
    if effect.not_checked:
        notes.append("not checked")
    return ", ".join(filter(None, notes))


def _counted(rest: Sequence[Effect], at_risk: Container[Owner]) -> Iterator[str]:
    by_harm: dict[tuple[str, str], list[Effect]] = {}
    for each in rest:
        if each.owner in at_risk:
            by_harm.setdefault(next(w for w, test in _HARMS.items() if test(each)), []).append(each)
        elif _only_dips(each):
            by_harm.setdefault(_DIPS, []).append(each)
    for words in filter(by_harm.__contains__, (*_HARMS, _DIPS)):
        found = by_harm[words]
        down, dip = (max(getattr(e, f"{name}_seconds") for e in found) for name in ("down", "dip"))
        harm = inflect(len(found), *words).format(
            down=format_rounded(down), dip=format_rounded(dip)
        )
        yield f"{len(found)} more {harm}: {_few(found)}."


def _only_dips(effect: Effect) -> bool:
    return effect.dips and not (effect.is_serious or effect.is_short)


def _fewer_pods(effects: Sequence[Effect]) -> str:
    longest = max(each.dip_seconds for each in effects)
    return f"fewer Ready pods for up to {format_rounded(longest)}"


def effect_workload_name(effect: Effect) -> str:
    """Return words such as "Deployment shop/web", or "pod shop/debug"."""
    is_bare = effect.workload.kind == BARE_POD
    return f"pod {_name(effect)}" if is_bare else str(effect.workload)


def effect_sentence(effect: Effect) -> str:
    """Return a line of the table as a sentence, for formats that have no tables."""
    lowest, after = (format_range(each.min, each.max) for each in (effect.lowest, effect.after))
    now = f"{effect_workload_name(effect)} has {format_count(effect.before, 'Ready pod')} now"
    note = f" ({note})" if (note := _note(effect)) else ""
    return f"{now}, {lowest} at its lowest, and {after} at the end{note}"


def loss_clause(effects: Sequence[Effect]) -> str:
    """Return who ends with fewer Ready pods; empty if nobody does."""
    harmed = harmed_effects(effects)
    is_preempted = all(each.disruptions == (Disruption.PREEMPTED,) for each in harmed)
    if is_preempted and [(e.workload.kind, e.is_surely_short) for e in harmed] == [
        (BARE_POD, True)
    ]:
        return (
            f"it preempts {effect_workload_name(harmed[0])}, "
            "which has no controller to bring it back"
        )
    if len(harmed) <= 1:
        because = ", because of preemption" if is_preempted else ""
        return "".join(f"{ends_with(each)}{because}" for each in harmed)
    sure = sum(each.is_surely_short for each in harmed)
    count = format_range(sure, len(harmed), format_count(len(harmed), "workload"))
    if down := [each for each in harmed if each.ends_down]:
        certain = [each for each in down if not each.after.max]
        names = _few(certain) if certain else f"perhaps {_few(down)}"
        return f"{count} {'end' if sure else 'may end'} with fewer pods, and {names} with none"
    if is_preempted and sure:
        return f"it preempts pods of {count}, which do not come back"
    return f"{count} {'end' if sure else 'may end'} with fewer pods"


def _few(effects: Sequence[Effect]) -> str:
    return join_few_names([_name(each) for each in effects])


def ends_with(effect: Effect) -> str:
    """Return a clause such as "Deployment shop/web ends with 2 of 3 pods Ready"."""
    name = effect_workload_name(effect)
    after = effect.after
    if effect.workload.kind == BARE_POD:
        fate = "has no controller and does not" if effect.is_surely_short else "may not"
        return f"{name} {fate} come back"
    if not effect.is_surely_short:
        after = Range.of(after.min)
    count = f"{format_range(after.min, after.max)} of {effect.before} pods Ready"
    verb = "ends" if effect.is_surely_short else "may end"
    return f"{name} {verb} with {count if after.max else 'no Ready pod'}"


def dip_clause(effects: Sequence[Effect]) -> str:
    """Return who has fewer Ready pods for a time and no other harm, which any drain causes."""
    mild = [each for each in effects if each.is_bystander and _only_dips(each)]
    if len(mild) != 1:
        return f"{len(mild)} workloads have {_fewer_pods(mild)}" if mild else ""
    (only,) = mild
    verb = "drops" if only.lowest.min == only.lowest.max else "may drop"
    pods = f"from {only.before} to {format_count(only.lowest.min, 'Ready pod')}"
    return (
        f"{effect_workload_name(only)} {verb} {pods} for about {format_rounded(only.dip_seconds)}"
    )
