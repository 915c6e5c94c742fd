"""Shows what a change does to the Ready pods of each workload, as a table and in short clauses.

An `Effect` comes from a simulation. It says, for example, that a drain takes a Deployment from 3
Ready pods down to 1, and that it ends with 2. Its numbers are ranges, because several orders of
events are simulated. The "subject" is the workload that the change is meant to change, and a
"bystander" is any other that loses pods. A workload "is short" if it ends with fewer Ready pods,
and "dips" if it has fewer at any time. `ends_with_fewer_pods` is true if it is short in some order
of events, and `always_ends_with_fewer_pods` if it is in all of them.
"""

from collections import Counter
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, format_range, inflect, join_all, join_few_names
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import BARE_POD, Effect, Range, harmed_effects
from kschedx.replay.simulate.events import Disruption

HEADINGS: Final = ("READY PODS", "NOW", "LOWEST", "AT THE END")
_MAX_LINES: Final = 8
"""The most workloads that the table shows without --details."""
_DISRUPTIONS: Final = frozendict() | {
    Disruption.EVICTED: "evicted",
    Disruption.PREEMPTED: "preempted",
    Disruption.DELETED: "deleted",
    Disruption.TAINTED: "evicted by a taint",
    Disruption.NODE_LOST: "lost with a node",
}
_HARMS: Final[Mapping[tuple[str, str], Callable[[Effect], object]]] = frozendict() | {
    ("stays down", "stay down"): lambda effect: (
        effect.ends_with_fewer_pods and not effect.after.max
    ),
    ("stays short", "stay short"): lambda effect: effect.always_ends_with_fewer_pods,
    ("may stay short", "may stay short"): lambda effect: effect.ends_with_fewer_pods,
    ("is down for {down}", "are down for up to {down}"): lambda effect: (
        effect.has_outage and not effect.lowest.max
    ),
    ("may be down for {down}", "may be down for up to {down}"): lambda effect: effect.has_outage,
    ("falls below its budget", "fall below their budgets"): lambda effect: effect.broken_budgets,
    ("is preempted", "are preempted"): lambda effect: (
        effect.disruptions == (Disruption.PREEMPTED,) and effect.evicted.min
    ),
    ("may be preempted", "may be preempted"): lambda effect: (
        Disruption.PREEMPTED in effect.disruptions
    ),
    ("has another risk", "have another risk"): lambda _: True,
}
"""The words for each kind of harm, as (singular, plural), with the test for that harm.

A workload counts under the first kind that applies.
"""
_EXPENDABLE_WORDING: Final = "may lose expendable pods", "may lose expendable pods"
_DIP_WORDING: Final = "has fewer Ready pods for {dip}", "have fewer Ready pods for up to {dip}"
"""The words, as (singular, plural), for workloads whose only harm is a temporary dip."""


class EffectLine(Record):
    """One workload in the table."""

    cells: tuple[str, str, str, str]
    """The texts below `HEADINGS`."""
    note: str
    """What has stopped the workload's pods, such as "evicted", or what its risks are."""
    is_serious: bool
    is_detail: bool


class EffectTable(Record):
    """The Ready pods of the workloads that a change touches, the worst first."""

    lines: tuple[EffectLine, ...] = ()
    hidden_line_summaries: tuple[str, ...] = ()
    """For each kind of harm, a sentence on the workloads that only --details lists."""

    @property
    def is_detail(self) -> bool:
        return all(line.is_detail for line in self.lines)


def has_table(effects: Sequence[Effect]) -> bool:
    """Return whether the answer shows the table without --details: if a bystander is harmed.

    It also does if expendable pods give up their room. For the subject alone, a sentence is enough.
    """
    return any(
        (effect.is_serious and effect.is_bystander) or _gives_up_room(effect) for effect in effects
    )


def _gives_up_room(effect: Effect) -> bool:
    """Return whether a workload's expendable pods suffer what would be a risk for other pods."""
    suffers = effect.ends_with_fewer_pods or effect.has_outage or bool(effect.broken_budgets)
    return effect.gives_way and (suffers or Disruption.PREEMPTED in effect.disruptions)


def effect_table(
    effects: Sequence[Effect], risks: Mapping[Owner, Sequence[str]] | None = None
) -> EffectTable:
    """Return the table of effects.

    `risks` has the workloads to show without --details, each with its notes. By default, these are
    the seriously harmed bystanders. The table is empty if there are no such workloads, and the
    change touches nothing but a single subject.
    """
    if risks is None:
        risks = {e.owner: () for e in effects if e.is_serious and e.is_bystander}
    subjects = [
        effect for effect in effects if effect.is_change_target and effect.owner not in risks
    ]
    if not risks and len(effects) == len(subjects) <= 1:
        return EffectTable()
    at_risk = [effect for effect in effects if effect.owner in risks]
    # Nothing but the table says what becomes of expendable pods.
    giving_way = [
        effect for effect in effects if _gives_up_room(effect) and effect.owner not in risks
    ]
    shown = [*at_risk, *subjects, *giving_way][:_MAX_LINES] if at_risk or giving_way else []
    hidden = [effect for effect in effects if effect not in shown]

    name_counts = Counter(map(_name, effects))
    lines = []
    for effect in (*shown, *hidden):
        needs_kind = name_counts[_name(effect)] > 1 or effect.workload.kind == BARE_POD
        name = effect_workload_name(effect) if needs_kind else _name(effect)
        line = EffectLine(
            cells=(
                name,
                str(effect.before),
                _format_cell(effect.lowest),
                _format_cell(effect.after),
            ),
            note=_note(effect, risks.get(effect.owner, ())),
            is_serious=effect.owner in risks,
            is_detail=effect not in shown,
        )
        lines.append(line)
    return EffectTable(tuple(lines), tuple(_summarize_hidden(hidden, risks)) if shown else ())


def _name(effect: Effect) -> str:
    return f"{effect.workload.namespace}/{effect.workload.name}"


def _format_cell(counts: Range) -> str:
    return str(counts.min) if counts.min == counts.max else f"{counts.min}-{counts.max}"


def _note(effect: Effect, risk_notes: Sequence[str] = ()) -> str:
    """Return the note beside a workload: its `risk_notes`, or else what has stopped its pods."""
    notes = list(filter(None, risk_notes))
    if not notes:
        stopped = join_all([_DISRUPTIONS[disruption] for disruption in effect.disruptions])
        if effect.gives_way:
            notes += "expendable", stopped if effect.evicted.min else f"may be {stopped}"
            if effect.failure_reason:
                notes.append("fails" if effect.always_ends_with_fewer_pods else "may fail")
        else:
            notes.append(stopped)
        if effect.broken_budgets:
            notes.append("below its budget")
    if effect.not_checked:
        notes.append("not checked")
    return ", ".join(filter(None, notes))


def _summarize_hidden(hidden: Sequence[Effect], at_risk: Container[Owner]) -> Iterator[str]:
    """Yield a sentence for each kind of harm, such as "2 more stay short: shop/a and shop/b."."""
    by_harm: dict[tuple[str, str], list[Effect]] = {}
    for effect in hidden:
        if effect.owner in at_risk:
            first_match = next(wording for wording, applies in _HARMS.items() if applies(effect))
            by_harm.setdefault(first_match, []).append(effect)
        elif _gives_up_room(effect):
            by_harm.setdefault(_EXPENDABLE_WORDING, []).append(effect)
        elif _only_dips(effect):
            by_harm.setdefault(_DIP_WORDING, []).append(effect)
    for wording in (*_HARMS, _EXPENDABLE_WORDING, _DIP_WORDING):
        if wording not in by_harm:
            continue
        affected = by_harm[wording]
        down = format_rounded(max(effect.down_seconds for effect in affected))
        dip = format_rounded(max(effect.dip_seconds for effect in affected))
        harm = inflect(len(affected), *wording).format(down=down, dip=dip)
        yield f"{len(affected)} more {harm}: {_join_few_workloads(affected)}."


def _only_dips(effect: Effect) -> bool:
    """Return whether a workload has fewer Ready pods for a time, and suffers nothing worse."""
    return effect.has_ready_pod_drop and not (effect.is_serious or effect.ends_with_fewer_pods)


def _describe_longest_dip(effects: Sequence[Effect]) -> str:
    longest = max(effect.dip_seconds for effect in effects)
    return f"fewer Ready pods for up to {format_rounded(longest)}"


def effect_workload_name(effect: Effect) -> str:
    """Return words such as "Deployment shop/web", or "pod shop/debug"."""
    is_bare = effect.workload.kind == BARE_POD
    return f"pod {_name(effect)}" if is_bare else str(effect.workload)


def effect_sentence(effect: Effect) -> str:
    """Return a line of the table as a sentence, for formats that have no tables."""
    lowest = format_range(effect.lowest.min, effect.lowest.max)
    after = format_range(effect.after.min, effect.after.max)
    sentence = (
        f"{effect_workload_name(effect)} has {format_count(effect.before, 'Ready pod')} now, "
        f"{lowest} at its lowest, and {after} at the end"
    )
    note = _note(effect)
    return f"{sentence} ({note})" if note else sentence


def loss_clause(effects: Sequence[Effect]) -> str:
    """Return a clause on the bystanders that end with fewer Ready pods; empty if none does."""
    harmed = harmed_effects(effects)
    if not harmed:
        return ""
    only_preempted = all(effect.disruptions == (Disruption.PREEMPTED,) for effect in harmed)
    if len(harmed) == 1:
        effect = harmed[0]
        if (
            only_preempted
            and effect.workload.kind == BARE_POD
            and effect.always_ends_with_fewer_pods
        ):
            return (
                f"it preempts {effect_workload_name(effect)}, "
                "which has no controller to bring it back"
            )
        because = ", because of preemption" if only_preempted else ""
        return f"{describe_end_state(effect)}{because}"

    sure_count = sum(effect.always_ends_with_fewer_pods for effect in harmed)
    workloads = format_range(sure_count, len(harmed), format_count(len(harmed), "workload"))
    verb = "end" if sure_count else "may end"
    if down := [effect for effect in harmed if effect.ends_with_no_ready_pod]:
        surely_down = [effect for effect in down if not effect.after.max]
        names = (
            _join_few_workloads(surely_down)
            if surely_down
            else f"perhaps {_join_few_workloads(down)}"
        )
        return f"{workloads} {verb} with fewer pods, and {names} with none"
    if only_preempted and sure_count:
        return f"it preempts pods of {workloads}, which do not come back"
    return f"{workloads} {verb} with fewer pods"


def _join_few_workloads(effects: Sequence[Effect]) -> str:
    return join_few_names([_name(effect) for effect in effects])


def describe_end_state(effect: Effect) -> str:
    """Return a clause such as "Deployment shop/web ends with 2 of 3 pods Ready"."""
    name = effect_workload_name(effect)
    after = effect.after
    if effect.workload.kind == BARE_POD:
        fate = "has no controller and does not" if effect.always_ends_with_fewer_pods else "may not"
        return f"{name} {fate} come back"
    if effect.failure_reason:
        verb = "fails" if effect.always_ends_with_fewer_pods else "may fail"
        return f"{name} {verb} for good: {effect.failure_reason}"
    if not effect.always_ends_with_fewer_pods:
        after = Range.of(after.min)  # "may end with" names only the worst case
    count = f"{format_range(after.min, after.max)} of {effect.before} pods Ready"
    verb = "ends" if effect.always_ends_with_fewer_pods else "may end"
    return f"{name} {verb} with {count if after.max else 'no Ready pod'}"


def dip_clause(effects: Sequence[Effect]) -> str:
    """Return a clause on the bystanders whose only harm is a temporary dip; empty without any.

    Any drain causes such dips.
    """
    dipping = [effect for effect in effects if effect.is_bystander and _only_dips(effect)]
    if not dipping:
        return ""
    if len(dipping) > 1:
        return f"{len(dipping)} workloads have {_describe_longest_dip(dipping)}"
    effect = dipping[0]
    verb = "drops" if effect.lowest.min == effect.lowest.max else "may drop"
    return (
        f"{effect_workload_name(effect)} {verb} "
        f"from {effect.before} to {format_count(effect.lowest.min, 'Ready pod')} "
        f"for about {format_rounded(effect.dip_seconds)}"
    )
