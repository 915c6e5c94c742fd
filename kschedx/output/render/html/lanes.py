"""Draws the timeline of a simulated rollout or drain as a Gantt chart in SVG.

Each node is a horizontal strip, called a lane. Each bar in a lane is a period that a pod spends in
one state, such as "starting" from 30s to 40s. A caller feeds the simulation's events into a
`PeriodCollector`, and passes the resulting periods to `draw_lanes`.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import pairwise
from math import log2
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.model.cluster.clock import Seconds
from kschedx.output.render.html.markup import Markup, concatenate, swatch, tag
from kschedx.output.render.html.page import render_omitted_count

_MAX_LANES: Final = 24
_MAX_ROWS_PER_LANE: Final = 12
"""Maximum number of rows that the timeline uses for the pods of one node."""
_BAR_HEIGHT: Final = 20
"""Height of a bar, in pixels."""
_BAR_GAP: Final = 3
"""Vertical space between two bars, in pixels."""
_AXIS_LABEL_WIDTH: Final = 7.0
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
    """The report's description of what happened, which becomes the bar's tooltip."""
    is_stuck: bool = False
    """Whether the pods never leave this state, although they should."""


class PeriodCollector:
    """Turns pod events, given in the order of time, into periods for the timeline."""

    def __init__(self, begin: Seconds) -> None:
        self.start_time = begin
        """The time at which the timeline starts."""
        self._ended: list[LanePeriod] = []
        self._open_by_pod: dict[str, LanePeriod] = {}
        """The current period of each pod, if its end is not known yet."""

    def begin_period(self, pod: str, period: LanePeriod) -> None:
        """Record that a pod begins a period, which ends or extends its previous one."""
        previous = self._open_by_pod.pop(pod, None)
        if previous is not None and previous.state == period.state:
            text = "; ".join(filter(None, (previous.text, period.text)))
            period = replace(period, start=previous.start, text=text)
        elif previous is not None and previous.start < period.start:  # else it took no time
            self._ended.append(replace(previous, end=period.start))
        if period.end is None:
            self._open_by_pod[pod] = period
        else:
            self._ended.append(period)

    def record_running_until(self, pod: str, node: str, until: Seconds) -> None:
        """Record that a pod has run on `node` from the start of the timeline up to `until`.

        Nothing is recorded if the pod already has a current period.
        """
        if pod not in self._open_by_pod and until > self.start_time:
            self.begin_period(pod, LanePeriod(node, (pod,), "running", self.start_time))

    def periods(self, stuck: Collection[str]) -> list[LanePeriod]:
        """Return all periods. The last period of each pod in `stuck` is marked as stuck."""
        last = (replace(period, is_stuck=pod in stuck) for pod, period in self._open_by_pod.items())
        return [*self._ended, *last]


def draw_lanes(
    periods: Sequence[LanePeriod], format_time: Callable[[Seconds], str], *, legend: bool = True
) -> Markup:
    """Draw a timeline of the pods on each node; nothing if there are no periods.

    The axis is stretched where events are close together.
    """
    if not periods:
        return Markup()
    starts = {period.start for period in periods}
    ends = {period.end for period in periods if period.end is not None}
    moments = sorted(starts | ends)
    scale = _Scale(moments, is_stuck=any(period.is_stuck for period in periods))
    by_lane: dict[str, list[LanePeriod]] = {}
    for period in _merge_periods(periods):
        by_lane.setdefault(period.lane, []).append(period)
    # The lane of the pods without a node, whose name is empty, comes last.
    lane_names = sorted(by_lane, key=lambda lane: (not lane, _natural_sort_key(lane)))
    drawn = [_draw_lane(lane, by_lane[lane], scale) for lane in lane_names[:_MAX_LANES]]
    return tag(
        "figure",
        tag("figcaption", "Pods on their nodes. Time is not to scale.", class_="quiet"),
        _draw_legend() if legend else "",
        tag("div", _draw_axis(moments, scale, format_time), *drawn, class_="lanes"),
        render_omitted_count(len(lane_names) - len(drawn), "node"),
    )


_STATES: Final = frozendict() | {
    "running": "running",
    "stopping": "stopping",
    "starting": "starting",
    "pending": "Pending",
    "other": "another workload",
    "stuck": "stuck",
}
"""The states of a pod, which are also CSS classes, each with its name in the legend."""
_STUCK_LABELS: Final = frozendict() | {
    "pending": "stays Pending",
    "starting": "never becomes Ready",
    "stopping": "stays on the node",
}
"""The words after a pod's name if the pod is stuck in one of these states."""


class _Scale:
    """A mapping from a time to its position, in percent of the timeline's width.

    The distance between two consecutive moments grows only with the logarithm of the time between
    them, so that a step of 1 second stays visible beside a wait of 10 minutes.
    """

    def __init__(self, moments: Sequence[Seconds], *, is_stuck: bool) -> None:
        """Lay out the sorted `moments`. `is_stuck` says whether any pod is stuck at the end."""
        position = 0.0
        self._positions = {moments[0]: position}
        for previous, moment in pairwise(moments):
            position += 1 + log2(1 + float(moment - previous))
            self._positions[moment] = position
        # Leave room after the last moment for the bars that never end. That of a stuck pod needs
        # more, because its label also says what happens to the pod.
        self._width = position + max(3.0, position / (2 if is_stuck else 6))

    def __call__(self, moment: Seconds | None) -> float:
        """Return the position of one of the `moments`. None means the right edge."""
        return 100.0 if moment is None else 100 * self._positions[moment] / self._width


def _merge_periods(periods: Iterable[LanePeriod]) -> list[LanePeriod]:
    """Merge periods with the same node, state, start and end, so that their pods share a bar."""
    groups: dict[tuple[object, ...], list[LanePeriod]] = {}
    for period in periods:
        key = period.lane, period.state, period.is_stuck, period.start, period.end
        groups.setdefault(key, []).append(period)
    merged = []
    for group in groups.values():
        pods = dict.fromkeys(pod for period in group for pod in period.pods)
        texts = dict.fromkeys(period.text for period in group[:_MAX_ROWS_PER_LANE] if period.text)
        merged.append(replace(group[0], pods=tuple(pods), text="; ".join(texts)))
    return merged


def _draw_lane(name: str, periods: Sequence[LanePeriod], scale: _Scale) -> Markup:
    """Draw the part of the timeline that shows one node's pods as bars."""
    rows = _pack_into_rows(periods)
    row_height = _BAR_HEIGHT + _BAR_GAP
    drawn = [
        _draw_row(row, index * row_height, scale)
        for index, row in enumerate(rows[:_MAX_ROWS_PER_LANE])
    ]
    omitted = sum(len(row) for row in rows[_MAX_ROWS_PER_LANE:])
    return concatenate(
        (
            tag("p", name or "no node", tag("small", f" and {omitted} more") if omitted else ""),
            tag("svg", *drawn, width="100%", height=len(drawn) * row_height, aria_hidden="true"),
        )
    )


def _pack_into_rows(periods: Sequence[LanePeriod]) -> list[list[LanePeriod]]:
    """Distribute the periods over rows, so that no two bars of a row overlap in time.

    Successive bars of the same pods stay in one row if that row is free.
    """
    rows: list[list[LanePeriod]] = []
    for period in sorted(periods, key=lambda period: (period.start, period.pods)):
        free_rows = [row for row in rows if row[-1].end is not None and row[-1].end <= period.start]
        if free_rows:
            rows_of_same_pods = (row for row in free_rows if row[-1].pods == period.pods)
            chosen_row = next(rows_of_same_pods, free_rows[0])
            chosen_row.append(period)
        else:
            rows.append([period])
    return rows


def _draw_row(periods: Sequence[LanePeriod], y: int, scale: _Scale) -> Markup:
    """Draw a row of bars. Adjacent bars of the same pods share a label, which gives it room."""
    labelled = [periods[0]]
    for previous, period in pairwise(periods):
        continues_previous = previous.pods == period.pods and previous.end == period.start
        if period.is_stuck or not continues_previous:
            labelled.append(period)
    # A label may extend to the start of the next one, and the last label to the right edge.
    ends = [*(period.start for period in labelled[1:]), None]
    bars = (_draw_bar(period, y, scale) for period in periods)
    labels = (
        _draw_label(period, end, y, scale) for period, end in zip(labelled, ends, strict=True)
    )
    return concatenate((*bars, *labels))


def _draw_bar(period: LanePeriod, y: int, scale: _Scale) -> Markup:
    colour = "stuck" if period.is_stuck else period.state
    return tag(
        "svg",
        tag("title", period.text or _pod_names(period)),
        tag("rect", width="100%", height=_BAR_HEIGHT, class_=colour),
        **_box_attributes(period.start, period.end, y, scale),
    )


def _draw_label(period: LanePeriod, end: Seconds | None, y: int, scale: _Scale) -> Markup:
    """Draw the label of a bar as HTML, so that page.css can fit it into the room up to `end`."""
    ending = f": {_STUCK_LABELS.get(period.state, 'stuck')}" if period.is_stuck else ""
    text = tag("div", tag("span", _pod_names(period)), ending, class_="label")
    return tag("foreignObject", text, **_box_attributes(period.start, end, y, scale))


def _box_attributes(
    start: Seconds, end: Seconds | None, y: int, scale: _Scale
) -> dict[str, str | int]:
    """Return the attributes that place an element in a row, between two times."""
    width = max(scale(end) - scale(start), 0.3)  # a period of no length must still be visible
    return {"x": f"{scale(start):.4g}%", "y": y, "width": f"{width:.4g}%", "height": _BAR_HEIGHT}


def _pod_names(period: LanePeriod) -> str:
    """Return the names of the period's pods, without their namespace."""
    return join_names([pod.rpartition("/")[2] for pod in period.pods])


def _draw_axis(
    moments: Sequence[Seconds], scale: _Scale, format_time: Callable[[Seconds], str]
) -> Markup:
    """Draw the time axis. A moment gets no label if that would overlap the previous label."""
    labels = []
    last_label_position = -_AXIS_LABEL_WIDTH
    for moment in moments:
        position = scale(moment)
        if position - last_label_position >= _AXIS_LABEL_WIDTH:
            labels.append(tag("text", format_time(moment), x=f"{position:.4g}%", y=11))
            last_label_position = position
    return tag("svg", *labels, width="100%", height=16, class_="axis", aria_hidden="true")


def _draw_legend() -> Markup:
    items = (tag("li", swatch(state), name) for state, name in _STATES.items())
    return tag("ul", *items, class_="legend")


def _natural_sort_key(name: str) -> tuple[str, int, str]:
    """Return a sort key that puts worker-2 before worker-10."""
    digits = name[len(name.rstrip("0123456789")) :]
    return name.removesuffix(digits), len(digits), name
