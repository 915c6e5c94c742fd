"""The Result and Harm rows of an Outcome in Kueue."""

from collections.abc import Iterator

from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.rows.row import Label, Row, not_simulated, result_row
from kschedx.replay.simulate.outcome import AdmissionStage, Outcome, QueueEndState


def queue_rows(outcome: Outcome, end_state: QueueEndState) -> Iterator[Row]:
    """Yield what Kueue and the scheduler do with a workload after a fix, and who is evicted."""
    if outcome.not_checked:
        yield not_simulated("this obstacle is gone, and others may remain")
        yield Row(Label.UNSURE, outcome.not_checked)
    else:
        yield result_row(_achievement(outcome, end_state))
    if end_state.rescue:
        yield Row(
            Label.HARM if end_state.preempts else Label.RESULT, end_state.rescue, is_replayed=True
        )
    if end_state.evicted:
        yield Row(Label.HARM, f"evicts {join_few_names(end_state.evicted)}", is_replayed=True)


def _achievement(outcome: Outcome, end_state: QueueEndState) -> str:
    obstacle = outcome.stop.reason if outcome.stop else ""
    if end_state.stage is AdmissionStage.WAITS:
        return f"it still waits: {obstacle}"
    if obstacle:
        return f"{_admission(outcome, end_state)}, but {obstacle}"
    if end_state.nodes_checked:
        fit = inflect(end_state.admitted, "the pod fits a node", "the pods fit the nodes")
        return f"{_admission(outcome, end_state)}, and {fit}"
    return _admission(outcome, end_state)


def _admission(outcome: Outcome, end_state: QueueEndState) -> str:
    if end_state.stage is AdmissionStage.ADMISSIBLE:
        return "the queue can admit it"
    verb = "admits" if end_state.stage is AdmissionStage.ADMITTED else "reserves quota for"
    if end_state.admitted < outcome.waiting:
        return f"Kueue {verb} only {end_state.admitted} of its {outcome.waiting} waiting pods"
    return f"Kueue {verb} it"
