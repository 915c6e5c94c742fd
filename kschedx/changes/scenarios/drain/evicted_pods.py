"""Why pods are missing at the end of a drain: they stay Pending, are refused, or do not start."""

from collections.abc import Iterator, Mapping

from kschedx.base.words import inflect, join_few_names
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.missing_pods import why_no_place
from kschedx.diagnosis.rows.refusals import refusal_reason, refusal_rows
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.replay.simulate.live_pod import LivePod


def pending_rows(simulated: SimulatedMaintenance, live: LivePod) -> Iterator[Row]:
    """Yield the reason why a pod is Pending as a row, for a verdict about something else."""
    summary = why_no_place(simulated.world, live)
    yield Row(Label.WHY, f"{summary.symptom}: {summary.cause}", is_replayed=True)
    yield from (row.as_detail() for row in summary.rows)


def refused_rows(refusals: Mapping[Owner, CreationRefusal]) -> Iterator[Row]:
    """Yield a row for each rule that refuses new pods, and both sides if there is only one."""
    alike: dict[tuple[str, str], list[Owner]] = {}
    for owner, refusal in refusals.items():
        alike.setdefault((refusal.code, refusal.about or refusal.name), []).append(owner)
    for owners in alike.values():
        who = f"{join_few_names(list(map(str, owners)))} {inflect(len(owners), 'gets', 'get')}"
        yield Row(Label.WHY, f"{who} no new pod: {refusal_reason(refusals[owners[0]])}")
    if len(refusals) == 1:
        yield from refusal_rows(next(iter(refusals.values())))
