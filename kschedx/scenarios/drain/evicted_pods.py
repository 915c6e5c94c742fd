"""Why pods are missing at the end of a drain: they stay Pending, are refused, or do not start."""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.api.policy import PodDisruptionBudget
from kschedx.base.record import replace
from kschedx.base.words import agree, few_names
from kschedx.cluster.ownership import Owner
from kschedx.cluster.pod_creation import CreationRefusal
from kschedx.cluster.readiness import WorkloadReadiness
from kschedx.rows.refusals import refusal_reason, refusal_rows
from kschedx.rows.row import Label, Row
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.pending_pod import evidence_with_autoscaler, pending_summary
from kschedx.scenarios.summary import Summary
from kschedx.simulate.live_pod import LivePod


def pod_name(simulated: SimulatedMaintenance, live: LivePod) -> str:
    """Name a pod. A generated name is in no cluster, so its workload stands for it."""
    if not simulated.is_new(live):
        return f"pod {live.key}"
    if live.ordinal is not None or live.key in simulated.world.initial.store.pods:
        return f"the new {live.key}"
    return f"a new pod of {simulated.world.store.workload_of(live)}"


def why_pending(simulated: SimulatedMaintenance, live: LivePod) -> Summary:
    """Return the diagnosis of a pod that is Pending at the end of a drain."""
    evidence = evidence_with_autoscaler(simulated.world, live)
    # With the budgets, the diagnosis would explain this very drain again.
    budgets = evidence.snapshot.all(PodDisruptionBudget)
    cluster = evidence.cluster.without_objects(PodDisruptionBudget, list(budgets))
    name, today = pod_name(simulated, live), simulated.world.initial.cluster
    return pending_summary(replace(evidence, cluster=cluster), name, today)


def pending_rows(
    simulated: SimulatedMaintenance, live: LivePod, *, in_full: bool = False
) -> Iterator[Row]:
    """Yield the reason why a pod is Pending as a row, for a verdict about something else."""
    summary = why_pending(simulated, live)
    yield Row(Label.WHY, f"{summary.symptom}: {summary.cause}", is_replayed=True)
    yield from (row if in_full else row.as_detail() for row in summary.rows)


def refused_rows(refusals: Mapping[Owner, CreationRefusal]) -> Iterator[Row]:
    """Yield a row for each rule that refuses new pods, and both sides if there is only one."""
    alike: dict[tuple[str, str], list[Owner]] = {}
    for owner, refusal in refusals.items():
        alike.setdefault((refusal.code, refusal.about or refusal.name), []).append(owner)
    for owners in alike.values():
        who = f"{few_names(list(map(str, owners)))} {agree(len(owners), 'gets', 'get')}"
        yield Row(Label.WHY, f"{who} no new pod: {refusal_reason(refusals[owners[0]])}")
    if len(refusals) == 1:
        yield from refusal_rows(next(iter(refusals.values())))


def loss_rows(
    simulated: SimulatedMaintenance, losing: Sequence[WorkloadReadiness], *, in_full: bool
) -> Iterator[Row]:
    """Yield why workloads end with fewer pods. Unless `in_full`, a diagnosis gets one row."""
    world = simulated.world
    if pending := next((each.pending[0] for each in losing if each.pending), None):
        yield from pending_rows(simulated, world.store.pods[pending], in_full=in_full)
    yield from refused_rows(simulated.refusals_of(losing))
    owned = (each for each in losing if each.kind != "Pod")
    if unready := [each.workload for each in owned if not (each.pending or each.is_refused)]:
        reasons = world.cannot_start.values() if len(unready) == 1 else ()
        why = next((f": {reason}" for _, reason in reasons), "")
        yield Row(Label.WHY, f"the new pods of {few_names(unready)} do not become Ready{why}")
