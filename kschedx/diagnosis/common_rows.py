"""The rows that the answer about any pod without a node has, whatever its diagnosis is."""

from collections.abc import Iterator

from kschedx.diagnosis.autoscaling.rows import autoscaler_rows
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import recovery_rows
from kschedx.diagnosis.forecasts.preemption_rows import (
    preemption_rows,
)
from kschedx.diagnosis.rejections.node_rows import node_rows
from kschedx.diagnosis.resources.requests import request_origins
from kschedx.diagnosis.resources.rows import needs_rows
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.rows.naming import Naming
from kschedx.rows.outcomes import what_stops_the_rest
from kschedx.rows.row import Label, Row


def common_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the rows that any pod without a node gets, whatever its diagnosis is.

    They are about raised requests, the pod's nodes, the autoscaler and preemption.
    """
    if evidence.was_replayed and evidence.placement is None:
        yield from needs_rows(_raised_resources(evidence), evidence)
        yield from node_rows(evidence)
        yield from autoscaler_rows(evidence)
        yield from preemption_rows(evidence)
        yield from _rows_after_waiting(evidence)
        yield from recovery_rows(evidence)


def _rows_after_waiting(evidence: Evidence) -> Iterator[Row]:
    """Yield what stops the workload next, if all its waiting pods get a node by themselves."""
    outcome = evidence.waiting_outcome
    if outcome is None or outcome.not_checked:
        return
    # These are the numbers of the pods that wait now, and of those that get a node.
    if not outcome.waiting or outcome.placed != outcome.waiting:
        return
    naming = Naming(evidence.cluster, evidence.pod.namespace)
    if next_obstacle := what_stops_the_rest(outcome.best_case, naming):
        yield Row(Label.THEN, next_obstacle, is_from_simulation=True)


def _raised_resources(evidence: Evidence) -> list[str]:
    """Return the lacking resources of which the pod requests more than its template says."""
    causes = (group.cause for group in evidence.remaining_groups)
    lacking = sorted(
        {cause.resource for cause in causes if isinstance(cause, InsufficientResource)}
    )
    return [name for name in lacking if request_origins(evidence.pod, name, evidence.snapshot)]
