"""Words why the replacement of an evicted pod is missing at the end of a simulated drain.

The new pod either stays Pending, or the API server refuses to create it, for example because of a
quota. The results are rows: labelled lines that the answer shows below its verdict.
"""

from collections.abc import Iterator, Mapping

from kschedx.base.words import inflect, join_few_names
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.missing_pods import why_pod_stays_pending
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.rows.refusals import refusal_reason, refusal_rows
from kschedx.rows.row import Label, Row


def pending_rows(simulated: SimulatedMaintenance, live: LivePod) -> Iterator[Row]:
    """Yield a row on why a pod is Pending, followed by the facts behind it for --details.

    This is for an answer whose verdict is about something else, and so does not give that reason.
    """
    summary = why_pod_stays_pending(simulated.world, live)
    yield Row(Label.WHY, f"{summary.symptom}: {summary.cause}", is_from_simulation=True)
    yield from (row.as_detail() for row in summary.rows)


def refused_rows(refusals: Mapping[Owner, CreationRefusal]) -> Iterator[Row]:
    """Yield a row for each rule that refuses new pods, with the workloads that it affects.

    If only one workload is refused, add the rows on what its pod needs and what the rule allows.
    """
    owners_by_rule: dict[tuple[str, str], list[Owner]] = {}
    for owner, refusal in refusals.items():
        rule = (refusal.code, refusal.object_or_resource or refusal.object_name)
        owners_by_rule.setdefault(rule, []).append(owner)
    for owners in owners_by_rule.values():
        names = join_few_names(list(map(str, owners)))
        verb = inflect(len(owners), "gets", "get")
        yield Row(Label.WHY, f"{names} {verb} no new pod: {refusal_reason(refusals[owners[0]])}")
    if len(refusals) == 1:
        (only_refusal,) = refusals.values()
        yield from refusal_rows(only_refusal)
