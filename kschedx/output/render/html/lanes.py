"""Draws the timeline of a simulation: each node is a strip, or lane, with its pods as bars."""

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import pairwise
from math import log2
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, join_names
from kschedx.changes.scenarios.drain.report import DrainEvent
from kschedx.changes.scenarios.rollout.report import TimelineEntry
from kschedx.model.cluster.clock import Seconds
from kschedx.output.render.html.markup import Markup, concatenate, swatch, tag
from kschedx.output.render.html.page import render_remainder, table

_MAX_EVENTS: Final = 400
_MAX_LANES: Final = 24
_MAX_BARS: Final = 12
"""Maximum number of rows that the timeline uses for the pods of one node."""
_BAR: Final = 20
_GAP: Final = 3
_LABEL: Final = 7.0
"""Width of an axis label, in percent of the timeline's width."""


class LanePeriod(Record):
    """A span of time that one or more pods spend on a node in one state, such as "running"."""

    lane: str
    """The node's name, or "" for pods without a node."""
    pods: tuple[str, ...]
    state: str
    """The pods' state, as a key of `_STATES`."""
    start: Seconds
    end: Seconds | None = None
    """None if the period lasts until the pod changes state, or forever if it never does."""
    text: str = ""
    """The report's description of what happened."""
    is_stuck: bool = False
    """Whether the pods never leave this state, although they should."""


class PeriodCollector:
    """A collector that turns pod events into periods of time for the timeline."""

    def __init__(self, begin: Seconds) -> None:
        self.begin = begin
        self._ended: list[LanePeriod] = []
        self._now: dict[str, LanePeriod] = {}

    def enter(self, pod: str, spell: LanePeriod) -> None:
        """Record that a pod begins the period `spell`, which ends its previous state."""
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
        """Record that a pod without a state has run on `node` since the timeline began."""
        if pod not in self._now and until > self.begin:
            self.enter(pod, LanePeriod(node, (pod,), "running", self.begin))

    def periods(self, stuck: Collection[str]) -> list[LanePeriod]:
        """Return all periods. The last period of each pod in `stuck` is marked as stuck."""
        last = (replace(spell, is_stuck=pod in stuck) for pod, spell in self._now.items())
        return [*self._ended, *last]


def lanes(
    spells: Sequence[LanePeriod], clock: Callable[[Seconds], str], *, legend: bool = True
) -> Markup:
    """Draw a timeline of the pods on each node.

    `spells` are the periods that the pods spend in each state. `clock` formats a time for the axis.
    The axis is stretched where events are close together.
    """
    if not spells:
        return Markup()
    moments = sorted({m for spell in spells for m in (spell.start, spell.end) if m is not None})
    scale = _Scale(moments, is_stuck=any(spell.is_stuck for spell in spells))
    by_lane: dict[str, list[LanePeriod]] = {}
    for spell in _merge_periods(spells):
        by_lane.setdefault(spell.lane, []).append(spell)
    shown = sorted(by_lane, key=lambda lane: (not lane, _natural_sort_key(lane)))
    drawn = [_lane(lane, by_lane[lane], scale) for lane in shown[:_MAX_LANES]]
    left = len(shown) - len(drawn)
    return tag(
        "figure",
        tag("figcaption", "Pods on their nodes. Time is not to scale.", class_="quiet"),
        _legend() if legend else "",
        tag("div", _axis(moments, scale, clock), *drawn, class_="lanes"),
        render_remainder(left, "node"),
    )


_STATES: Final = {
    "running": "running",
    "stopping": "stopping",
    "starting": "starting",
    "pending": "Pending",
    "other": "another workload",
    "stuck": "stuck",
}
_STUCK_IN: Final = {
    "pending": "stays Pending",
    "starting": "never becomes Ready",
    "stopping": "stays on the node",
}
"""What it means to be stuck in a state."""


class _Scale:
    """A mapping from a time to its position, in percent of the timeline's width."""

    def __init__(self, moments: Sequence[Seconds], *, is_stuck: bool) -> None:
        at = 0.0
        self._places = dict[Seconds, float]()
        for before, moment in zip([moments[0], *moments], moments, strict=False):
            at += 1 + log2(1 + float(moment - before)) if moment > before else 0
            self._places[moment] = at
        # The last bar of a stuck pod needs room for its name and its fate.
        self._whole = at + max(3.0, at / (2 if is_stuck else 6))

    def __call__(self, moment: Seconds | None) -> float:
        return 100.0 if moment is None else 100 * self._places[moment] / self._whole


def _merge_periods(spells: Iterable[LanePeriod]) -> list[LanePeriod]:
    """Merge periods with the same node, state, start and end, so that their pods share a bar."""
    alike: dict[tuple[object, ...], list[LanePeriod]] = {}
    for spell in spells:
        key = spell.lane, spell.state, spell.is_stuck, spell.start, spell.end
        alike.setdefault(key, []).append(spell)
    return [
        replace(
            same[0],
            pods=tuple(dict.fromkeys(pod for spell in same for pod in spell.pods)),
            text="; ".join(dict.fromkeys(spell.text for spell in same[:_MAX_BARS] if spell.text)),
        )
        for same in alike.values()
    ]


def _lane(name: str, spells: Sequence[LanePeriod], scale: _Scale) -> Markup:
    """Draw the part of the timeline that shows one node's pods as bars.

    Bars that overlap in time get separate rows. Successive bars of one pod stay in the same row.
    """
    rows: list[list[LanePeriod]] = []
    for spell in sorted(spells, key=lambda spell: (spell.start, spell.pods)):
        free = [row for row in rows if row[-1].end is not None and row[-1].end <= spell.start]
        if free:
            next((row for row in free if row[-1].pods == spell.pods), free[0]).append(spell)
        else:
            rows.append([spell])
    drawn = [
        _row(row, number * (_BAR + _GAP), scale) for number, row in enumerate(rows[:_MAX_BARS])
    ]
    height = min(len(rows), _MAX_BARS) * (_BAR + _GAP)
    more = sum(len(row) for row in rows[_MAX_BARS:])
    return concatenate(
        (
            tag("p", name or "no node", tag("small", f" and {more} more") if more else ""),
            tag("svg", *drawn, width="100%", height=height, aria_hidden="true"),
        )
    )


def _row(spells: Sequence[LanePeriod], y: int, scale: _Scale) -> Markup:
    """Draw a row of bars. Adjacent bars of the same pods share a label, which gives it room."""
    labelled = [spells[0]]
    for before, spell in pairwise(spells):
        if spell.is_stuck or (before.pods, before.end) != (spell.pods, spell.start):
            labelled.append(spell)
    ends = [*(spell.start for spell in labelled[1:]), None]
    bars = (_bar(spell, y, scale) for spell in spells)
    labels = (_label(spell, end, y, scale) for spell, end in zip(labelled, ends, strict=True))
    return concatenate((*bars, *labels))


def _bar(spell: LanePeriod, y: int, scale: _Scale) -> Markup:
    colour = "stuck" if spell.is_stuck else spell.state
    return tag(
        "svg",
        tag("title", spell.text or _names(spell)),
        tag("rect", width="100%", height=_BAR, class_=colour),
        **_box(spell.start, spell.end, y, scale),
    )


def _label(spell: LanePeriod, end: Seconds | None, y: int, scale: _Scale) -> Markup:
    """Draw the label of a bar as HTML, so that page.css can fit it into the room up to `end`."""
    ending = f": {_STUCK_IN.get(spell.state, 'stuck')}" if spell.is_stuck else ""
    text = tag("div", tag("span", _names(spell)), ending, class_="label")
    return tag("foreignObject", text, **_box(spell.start, end, y, scale))


def _box(start: Seconds, end: Seconds | None, y: int, scale: _Scale) -> dict[str, str | int]:
    """Return the attributes that place an element in a row, between two times."""
    width = max(scale(end) - scale(start), 0.3)
    return {"x": f"{scale(start):.4g}%", "y": y, "width": f"{width:.4g}%", "height": _BAR}


def _names(spell: LanePeriod) -> str:
    return join_names([pod.rpartition("/")[2] for pod in spell.pods])


def _axis(moments: Sequence[Seconds], scale: _Scale, clock: Callable[[Seconds], str]) -> Markup:
    ticks = []
    last = -_LABEL
    for moment in moments:
        at = scale(moment)
        if at - last >= _LABEL:
            ticks.append(tag("text", clock(moment), x=f"{at:.4g}%", y=11))
            last = at
    return tag("svg", *ticks, width="100%", height=16, class_="axis", aria_hidden="true")


def _legend() -> Markup:
    items = (tag("li", swatch(state), name) for state, name in _STATES.items())
    return tag("ul", *items, class_="legend")


def _natural_sort_key(name: str) -> tuple[str, int, str]:
    """Return a sort key that puts worker-2 before worker-10."""
    digits = name[len(name.rstrip("0123456789")) :]
    return name.removesuffix(digits), len(digits), name


def event_table(
    events: Sequence[DrainEvent | TimelineEntry], format_time: Callable[[Seconds], str]
) -> Markup:
    """Render the events as a collapsed table."""
    rows = [(f"t+{format_time(e.at_seconds)}", e.message, e.detail) for e in events[:_MAX_EVENTS]]
    if not rows:
        return Markup()
    left = len(events) - len(rows)
    more = tag("p", f"... {left} more events, all in -o json", class_="quiet") if left else ""
    shown = table("Events", ["time", "event", "detail"], rows)
    return tag("details", tag("summary", format_count(len(events), "event")), shown, more)
