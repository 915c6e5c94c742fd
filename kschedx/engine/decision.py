"""Decision: what a simulation needs to know of an attempt."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from itertools import chain

from kschedx.api.record import Record, field
from kschedx.engine.attempt import Attempt, Preemption
from kschedx.engine.causes.cause import Outcome


class Decision(Record):
    """The outcome of one attempt."""

    winners: tuple[str, ...] = ()
    rejected_by: frozenset[str] = frozenset()
    """Upstream: Diagnosis.UnschedulablePlugins."""
    causes: Mapping[str, int] = field(default_factory=dict)
    """Cause in plain words -> how many nodes it rules out, most first."""
    node_count: int = 0
    preemption: Preemption | None = None
    doubt: str = ""
    """Why the scheduler's decision is not known; empty where it is."""


def decision_of(attempt: Attempt) -> Decision:
    """What a simulation needs of an attempt."""
    return Decision(
        attempt.winners,
        rejecting_plugins(attempt),
        texts_by_cause(attempt),
        attempt.node_count,
        attempt.preemption,
        _doubt(attempt),
    )


def rejecting_plugins(attempt: Attempt) -> frozenset[str]:
    """Upstream: Diagnosis.UnschedulablePlugins."""
    if attempt.prefilter is not None:
        own = {attempt.prefilter.plugin} - {""}
        return frozenset({*own, *attempt.narrowed_by})
    first = (trace.first for trace in attempt.traces.values())
    return frozenset({*(v.plugin for v in first if v is not None), *attempt.narrowed_by})


def texts_by_cause(attempt: Attempt) -> dict[str, int]:
    """How many nodes each cause rules out, in plain words."""
    if attempt.prefilter is not None:
        sentences = (cause.sentence() for cause in attempt.prefilter.causes)
        return dict.fromkeys(sentences, attempt.node_count)
    rejections = filter(None, (trace.first for trace in attempt.traces.values()))
    subjects = ({cause.subject() for cause in first.causes} for first in rejections)
    return most_first(Counter(chain.from_iterable(subjects)))


def most_first(counts: Mapping[str, int]) -> dict[str, int]:
    """Counts above 0, largest first, equals by name."""
    counted = [(subject, count) for subject, count in counts.items() if count > 0]
    return dict(sorted(counted, key=lambda item: (-item[1], item[0])))


def _doubt(attempt: Attempt) -> str:
    """The first rule that could not be decided; of several texts the first by name."""
    if attempt.error:
        return attempt.error
    if attempt.preemption is not None:
        return attempt.preemption.doubt
    if attempt.winners or attempt.outcome is not Outcome.NOT_CHECKED:
        return ""
    doubts = (
        (place, cause.sentence())
        for trace in attempt.traces.values()
        for place, verdict in enumerate(trace.verdicts)
        for cause in verdict.causes
        if cause.outcome is Outcome.NOT_CHECKED
    )
    return min(doubts, default=(0, "no rule could be decided"))[1]
