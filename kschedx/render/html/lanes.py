"""A timeline: nodes as lanes, pods as bars. Any simulation that knows its spells can be drawn."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from math import log2
from typing import Final

from kschedx.api.record import Record, replace
from kschedx.api.words import counted, listed
from kschedx.cluster.clock import Seconds
from kschedx.render.html.markup import Markup, joined, tag

_MOST_LANES: Final = 24
_MOST_BARS: Final = 12
"""In one lane."""
_BAR: Final = 20
_GAP: Final = 3
_LABEL: Final = 7.0
"""Percent of the width that a label of the axis needs."""


class Spell(Record):
    """Pods in one state, in one lane."""

    lane: str
    """A node; empty for none."""
    pods: tuple[str, ...]
    state: str
    """running, stopping, starting, pending, other, stuck (a state that never ends)."""
    start: Seconds
    end: Seconds | None = None
    """None: until the pod's next state, or for good."""
    text: str = ""
    """What happened, in the report's words."""


class Pods:
    """Collects what each pod does, one event after the other."""

    def __init__(self, begin: Seconds) -> None:
        self.begin = begin
        self._ended: list[Spell] = []
        self._now: dict[str, Spell] = {}

    def enter(self, pod: str, spell: Spell) -> None:
        """The pod's next state."""
        last = self._now.pop(pod, None)
        if last is not None and last.state == spell.state:
            text = "; ".join(filter(None, (last.text, spell.text)))
            spell = replace(spell, start=last.start, text=text)
        elif last is not None and last.start < spell.start:
            self._ended.append(replace(last, end=spell.start))
        if spell.end is None:
            self._now[pod] = spell
        else:
            self._ended.append(spell)

    def was_running(self, pod: str, node: str, until: Seconds) -> None:
        """An old pod, of which nothing was known before."""
        if pod not in self._now and until > self.begin:
            self.enter(pod, Spell(node, (pod,), "running", self.begin))

    def spells(self, stuck: Collection[str]) -> list[Spell]:
        """All states; the last ones of the pods in `stuck` never end."""
        last = (
            replace(spell, state="stuck") if pod in stuck else spell
            for pod, spell in self._now.items()
        )
        return [*self._ended, *last]


def lanes(
    spells: Sequence[Spell], clock: Callable[[Seconds], str], *, legend: bool = True
) -> Markup:
    """A drawing. Time is stretched where much happens."""
    if not spells:
        return Markup()
    moments = sorted({m for spell in spells for m in (spell.start, spell.end) if m is not None})
    scale = _Scale(moments)
    by_lane: dict[str, list[Spell]] = {}
    for spell in _together(spells):
        by_lane.setdefault(spell.lane, []).append(spell)
    shown = sorted(by_lane, key=lambda lane: (not lane, _natural(lane)))
    drawn = [_lane(lane, by_lane[lane], scale) for lane in shown[:_MOST_LANES]]
    left = len(shown) - len(drawn)
    return tag(
        "figure",
        tag("figcaption", "Pods on their nodes over time", class_="unseen"),
        _legend() if legend else "",
        tag("div", _axis(moments, scale, clock), *drawn, class_="lanes"),
        tag("p", f"and {counted(left, 'more node')}", class_="quiet") if left else "",
    )


_STATES: Final = {
    "running": "running",
    "stopping": "stopping",
    "starting": "starting",
    "pending": "Pending",
    "other": "another workload",
    "stuck": "never ends",
}
"""By their names in the legend."""


class _Scale:
    """Where a moment is, in percent of the width."""

    def __init__(self, moments: Sequence[Seconds]) -> None:
        at, self._places = 0.0, dict[Seconds, float]()
        for before, moment in zip([moments[0], *moments], moments, strict=False):
            at += 1 + log2(1 + float(moment - before)) if moment > before else 0
            self._places[moment] = at
        self._whole = at + max(3.0, at / 6)

    def __call__(self, moment: Seconds | None) -> float:
        return 100.0 if moment is None else 100 * self._places[moment] / self._whole


def _together(spells: Iterable[Spell]) -> list[Spell]:
    """Pods that do the same at the same time share a bar."""
    alike: dict[tuple[object, ...], list[Spell]] = {}
    for spell in spells:
        key = spell.lane, spell.state, spell.start, spell.end
        alike.setdefault(key, []).append(spell)
    return [
        Spell(
            first.lane,
            tuple(dict.fromkeys(pod for spell in same for pod in spell.pods)),
            first.state,
            first.start,
            first.end,
            "; ".join(dict.fromkeys(spell.text for spell in same[:_MOST_BARS] if spell.text)),
        )
        for same in alike.values()
        for first in same[:1]
    ]


def _lane(name: str, spells: Sequence[Spell], scale: _Scale) -> Markup:
    """Bars that overlap are below each other; the spells of one pod stay in one row."""
    rows: list[list[Spell]] = []
    for spell in sorted(spells, key=lambda spell: (spell.start, spell.pods)):
        row = next((row for row in rows if _follows(row[-1], spell)), None)
        if row is None:
            row = next((row for row in rows if _is_free(row[-1], spell)), None)
        if row is None:
            rows.append([spell])
        else:
            row.append(spell)
    bars = [
        _bar(spell, number, scale) for number, row in enumerate(rows[:_MOST_BARS]) for spell in row
    ]
    height = min(len(rows), _MOST_BARS) * (_BAR + _GAP)
    more = sum(len(row) for row in rows[_MOST_BARS:])
    return joined(
        (
            tag("p", name or "no node", tag("small", f" and {more} more") if more else ""),
            tag("svg", *bars, width="100%", height=height, aria_hidden="true"),
        )
    )


def _follows(last: Spell, spell: Spell) -> bool:
    return last.pods == spell.pods and _is_free(last, spell)


def _is_free(last: Spell, spell: Spell) -> bool:
    return last.end is not None and last.end <= spell.start


def _bar(spell: Spell, row: int, scale: _Scale) -> Markup:
    start, end = scale(spell.start), scale(spell.end)
    names = listed([pod.rpartition("/")[2] for pod in spell.pods])
    label = f"{names}: {_STATES[spell.state]}" if spell.state == "stuck" else names
    return tag(
        "svg",
        tag("title", spell.text or names),
        tag("rect", width="100%", height=_BAR, class_=spell.state),
        tag("text", label, x=5, y=14),
        x=f"{start:.4g}%",
        y=row * (_BAR + _GAP),
        width=f"{max(end - start, 0.3):.4g}%",
        height=_BAR,
    )


def _axis(moments: Sequence[Seconds], scale: _Scale, clock: Callable[[Seconds], str]) -> Markup:
    ticks, last = [], -_LABEL
    for moment in moments:
        at = scale(moment)
        if at - last >= _LABEL:
            ticks.append(tag("text", clock(moment), x=f"{at:.4g}%", y=11))
            last = at
    return tag("svg", *ticks, width="100%", height=16, class_="axis", aria_hidden="true")


def _legend() -> Markup:
    items = (tag("li", _swatch(state), name) for state, name in _STATES.items())
    return tag("ul", *items, class_="legend")


def _swatch(state: str) -> Markup:
    box = tag("rect", x=1, y=1, width=12, height=12, class_=state)
    return tag("svg", box, width=14, height=14, aria_hidden="true")


def _natural(name: str) -> tuple[str, int, str]:
    """worker-2 before worker-10."""
    digits = name[len(name.rstrip("0123456789")) :]
    return name.removesuffix(digits), int(digits or 0), name
