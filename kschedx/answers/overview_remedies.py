"""What gives room to all pods of an overview's row, whichever workloads they belong to."""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.edits.edit import Edits, Wording
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import ManualProblem, advise
from kschedx.advice.problems.shared_pods import SharedProblem
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.answers.replay import AllReplays
from kschedx.base.record import replace
from kschedx.diagnosis.explain.forecasts.outlook import outlook_of
from kschedx.diagnosis.explain.investigation import investigate
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.evictions import eviction_rows
from kschedx.diagnosis.rows.outcomes import scheduled_pods
from kschedx.diagnosis.rows.row import Label
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.node_kinds import is_one_computer
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.overview import Forecast, OverviewRow
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.outcome import Outcome

_MAX_ROWS: Final = 10
"""Only the first rows get a remedy, as each takes a simulation."""


def pods_of_row(row: OverviewRow, snapshot: Snapshot) -> list[Pod]:
    """Return the Pending pods of a row, with its target first."""
    keys = (pod.key for explanation in row.explanations for pod in explanation.pods)
    return [snapshot.all(Pod)[key] for key in sorted(keys, key=lambda key: key != row.target)]


def with_placed_count(row: OverviewRow, replays: AllReplays) -> OverviewRow:
    """Correct a row whose pods fit one by one, if they do not fit together."""
    if row.pod_count == 1 or not any(e.situation is Situation.FITS_NOW for e in row.explanations):
        return row
    outcome = _simulate((), pods_of_row(row, replays.snapshot), replays)
    if outcome is None or outcome.not_checked or outcome.placed == outcome.waiting:
        return row
    reason = f"each pod fits alone, but {scheduled_pods(outcome)}"
    return replace(row, placed_count=outcome.placed, reason=reason)


def with_remedies(rows: Sequence[OverviewRow], replays: AllReplays) -> tuple[OverviewRow, ...]:
    """Give the first rows what makes room for their pods: waiting, moves or more nodes."""
    return *(_with_remedy(row, replays) for row in rows[:_MAX_ROWS]), *rows[_MAX_ROWS:]


def _with_remedy(row: OverviewRow, replays: AllReplays) -> OverviewRow:
    if not row.explanations or row.fix_for_all is not None:
        return row
    first = row.explanations[0]
    pods = pods_of_row(row, replays.snapshot)
    if not first.was_replayed and replays.snapshot.unknown:
        manual = Proposals(investigate(replays.of(pods[0]).evidence(pods[0]))).manual_steps
        fixes = advise(ManualProblem([step for step in manual if not step.saves_input]))
        return replace(row, fix_for_all=next(iter(fixes.items), None))
    lack = first.lacking_room
    scale_up = first.scale_up
    if lack is None and row.placed_count is None:
        return row
    if lack is not None and lack.has_cordon:
        return row  # the obvious fix is to uncordon
    if lack is not None and (lack.preempts or lack.gets_new_node):
        return replace(row, forecast=_forecast(row, pods, replays))
    if scale_up is not None and (
        scale_up.autoscaler == KARPENTER or scale_up.obstacle not in (None, Obstacle.LIMIT)
    ):
        return row  # a node that is added by hand is no remedy then
    return replace(row, fix_for_all=_fix_for_all(row, pods, replays))


def _forecast(row: OverviewRow, pods: Sequence[Pod], replays: AllReplays) -> Forecast:
    """Return what waiting does for the pods. Without a simulation, the first stands for all."""
    first = row.explanations[0]
    is_stuck = any(lead.outlook for lead in first.diagnosis.leads if lead.in_headline)
    own = None if is_stuck else first.waiting_outcome
    # Only the workload's own simulation follows its rollout beyond the pods that wait now.
    stops_later = own and own.placed == len(pods) and not (own.best.reaches_goal or row.owners[1:])
    outcome = _simulate((), pods, replays) if own and not stops_later else None
    if outcome is None or (outlook := outlook_of(outcome)) is None:
        if not first.diagnosis.rows:  # the short screen needs those of no other pod
            pod = replays.snapshot.all(Pod)[first.pod.key]
            first = replays.of(pod).explain(pod).explanation
        labels = Label.PREEMPTION, Label.THEN
        rows = (each for each in first.diagnosis.rows if each.label in labels)
        return Forecast(first.diagnosis.outlook, tuple(rows))
    wording = Wording(replays.any_cluster, "", pods[0])
    return Forecast((outlook.text,), tuple(eviction_rows(outcome, wording, Label.PREEMPTION)))


def _fix_for_all(row: OverviewRow, pods: Sequence[Pod], replays: AllReplays) -> Fix | None:
    replay = replays.of(pods[0])
    pods = [pod for pod in pods if replays.of(pod) is replay]
    cluster = replay.cluster
    scheduler = replay.scheduler
    can_search = Ability.FILTER_NODE in scheduler.abilities and not replay.is_batch
    if not can_search or is_one_computer(cluster):
        return None
    problem = SharedProblem(pods, cluster, scheduler, replay.outcomes, not row.placed_count)
    return next(iter(advise(problem).items), None)


def _simulate(edits: Edits, pods: Sequence[Pod], replays: AllReplays) -> Outcome | None:
    outcomes = replays.of(pods[0]).outcomes
    return outcomes.of_group(edits, pods) if outcomes else None
