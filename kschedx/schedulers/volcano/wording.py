"""Volcano's exact messages for each cause, as they appear in events and conditions.

Upstream: pkg/scheduler/api/unschedule_info.go, job_info.go, plugins/proportion, plugins/overcommit
(v1.15).
Differences: none.
"""

from __future__ import annotations

from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.queues import ClusterOvercommitted, QueueFull
from kschedx.engine.causes.room import TooManyPods
from kschedx.engine.verdict import NodeTrace, Verdict
from kschedx.schedulers.kube.wording import texts_of
from kschedx.schedulers.volcano.kubernetes import KUBERNETES


def reasons(trace: NodeTrace) -> list[str]:
    """Return Volcano's messages for the rejections of a task on one node."""
    return [text for verdict in trace.verdicts for text in _texts(verdict)]


def _texts(verdict: Verdict) -> list[str]:
    if any(isinstance(cause, TooManyPods) for cause in verdict.causes):
        return ["node(s) pod number exceeded"]
    return texts_of(verdict, KUBERNETES)


def pre_predicate_message(verdict: Verdict) -> str:
    """Return Volcano's message for a task that is rejected before any node is checked."""
    texts = ", ".join(texts_of(verdict, KUBERNETES))
    return f"plugin {verdict.plugin} pre-predicates failed {texts}"


def not_enqueued_message(cause: Cause) -> str:
    """Return the event message for a job that is not admitted, or "" if there is no event."""
    if isinstance(cause, ClusterOvercommitted):
        names = ", ".join(f"overused {own.resource}" for own in cause.shortages)
        return f"resource in cluster is overused: {names}"
    if isinstance(cause, QueueFull):
        names = ", ".join(f"insufficient {own.resource}" for own in cause.shortages)
        return f"queue resource quota insufficient: {names}"
    return ""
