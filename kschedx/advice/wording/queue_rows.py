"""Writes the Result and Harm rows of a fix for a job that waits for Kueue.

An example is "Result: Kueue admits it, and the pods fit the nodes", in which "it" is the job. The
`Outcome` says how far the job gets in a replay with the fix, and its `QueueEndState` has the part
that concerns Kueue.
"""

from collections.abc import Iterator

from kschedx.base.words import inflect, join_few_names
from kschedx.replay.simulate.outcome import AdmissionStage, Outcome, QueueEndState
from kschedx.rows.row import Label, Row, not_simulated_row, result_row


def queue_rows(outcome: Outcome, end_state: QueueEndState) -> Iterator[Row]:
    """Yield what Kueue and the scheduler do with a workload after a fix, and who is evicted."""
    if outcome.not_checked:
        yield not_simulated_row("this obstacle is gone, and others may remain")
        yield Row(Label.UNSURE, outcome.not_checked)
    else:
        yield result_row(_describe_achievement(outcome, end_state))
    # `rescue` says what may still get a node for a pod that fits none: an autoscaler or preemption.
    if end_state.rescue:
        yield Row(
            Label.HARM if end_state.is_rescue_by_preemption else Label.RESULT,
            end_state.rescue,
            is_from_simulation=True,
        )
    if end_state.evicted:
        yield Row(
            Label.HARM, f"evicts {join_few_names(end_state.evicted)}", is_from_simulation=True
        )


def _describe_achievement(outcome: Outcome, end_state: QueueEndState) -> str:
    """Return whether the job gets quota and, as far as that was checked, whether it gets nodes."""
    obstacle = outcome.stop.reason if outcome.stop else ""
    if end_state.waits_for_turn:
        return f"Kueue can admit it once other jobs end, but for now {obstacle}"
    if end_state.stage is AdmissionStage.WAITS:
        return f"it still waits: {obstacle}"
    if obstacle:
        return f"{_describe_admission(outcome, end_state)}, but {obstacle}"
    if end_state.nodes_checked:
        fit = inflect(end_state.admitted, "the pod fits a node", "the pods fit the nodes")
        return f"{_describe_admission(outcome, end_state)}, and {fit}"
    return _describe_admission(outcome, end_state)


def _describe_admission(outcome: Outcome, end_state: QueueEndState) -> str:
    """Return words such as "Kueue admits it", for a job that gets quota for some or all pods."""
    if end_state.stage is AdmissionStage.ADMISSIBLE:
        return "the queue can admit it"
    verb = "admits" if end_state.stage is AdmissionStage.ADMITTED else "reserves quota for"
    if end_state.admitted < outcome.waiting:
        return f"Kueue {verb} only {end_state.admitted} of its {outcome.waiting} waiting pods"
    return f"Kueue {verb} it"
