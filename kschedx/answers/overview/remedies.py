"""Finds what would make room for all pods in a row of the overview.

The overview, which `kschedx why` prints without a target, has one row for each cause that keeps
pods from running. A row may hold the pods of several workloads, so a fix for one of them is not
enough. The "remedy" of a row is either a forecast of what happens if the user just waits, as for a
preemption or a scale-up, or one fix for all its pods, such as more nodes.

A row's `placed_count` is None unless its pods fit one by one but not together. It then says how
many of them get a node.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.edits.edit import Edits, FixScope
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.advice.searches.shared_pods import SharedPodsSearch
from kschedx.answers.pending.explanation_parts import PodFixes
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_parts import WhyParts
from kschedx.base.record import replace
from kschedx.diagnosis.forecasts.outlook import simulated_outlook
from kschedx.diagnosis.investigation import investigate
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.node_kinds import is_one_computer
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import ExplanationSummary
from kschedx.output.reports.overview import Forecast, OverviewRow
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.evictions import eviction_rows
from kschedx.rows.outcomes import describe_scheduled_pods
from kschedx.rows.row import Label

_MAX_ROWS: Final = 10
"""Only this many rows get a remedy, because each remedy takes a simulation."""


def pods_of_row(row: OverviewRow, snapshot: Snapshot) -> list[Pod]:
    """Return the Pending pods of a row. The pod that the row names as its `target` comes first."""
    keys = (pod.key for explanation in row.explanations for pod in explanation.pods)
    return [snapshot.all(Pod)[key] for key in sorted(keys, key=lambda key: key != row.target)]


def with_placed_count(row: OverviewRow, replays: AllReplays) -> OverviewRow:
    """If the row's pods fit one by one but not together, say how many of them get a node."""
    situations = (explanation.situation for explanation in row.explanations)
    if row.pod_count == 1 or Situation.FITS_NOW not in situations:
        return row
    outcome = _simulate((), pods_of_row(row, replays.snapshot), replays)
    if outcome is None or outcome.not_checked or outcome.placed == outcome.waiting:
        return row
    reason = f"each pod fits alone, but {describe_scheduled_pods(outcome)}"
    return replace(row, placed_count=outcome.placed, reason=reason)


def with_fix_for_remaining_pods(parts: WhyParts, row: OverviewRow, replays: AllReplays) -> WhyParts:
    """Give the answer on one workload a fix, if its pods fit one by one but not together.

    The search for a single pod finds nothing to fix then. `row` is the overview's row for the pods.
    """
    featured = parts.featured_explanation
    if featured is None or featured.situation is not Situation.FITS_NOW:
        return parts
    fix = _with_remedy(row, replays).fix_for_all
    if fix is None:
        return parts
    return parts.with_fixes({featured.pod.key: PodFixes(Fixes((fix,)), featured.scale_up)})


def with_remedies(rows: Sequence[OverviewRow], replays: AllReplays) -> tuple[OverviewRow, ...]:
    """Give the first rows what makes room for their pods: waiting, moves or more nodes."""
    return *(_with_remedy(row, replays) for row in rows[:_MAX_ROWS]), *rows[_MAX_ROWS:]


def _with_remedy(row: OverviewRow, replays: AllReplays) -> OverviewRow:
    """Return the row with a forecast or with a fix for all its pods, if either applies."""
    if not row.explanations or row.fix_for_all is not None:
        return row
    explanation = row.explanations[0]
    pods = pods_of_row(row, replays.snapshot)
    if not explanation.was_replayed and replays.snapshot.coverage.has_excerpts:
        # Partial input, such as pasted text, allows no simulation. Only manual advice is possible.
        investigation = investigate(replays.for_pod(pods[0]).evidence(pods[0]))
        manual_steps = Proposals(investigation).manual_steps
        fixes = advise(KnownFixes([step for step in manual_steps if not step.asks_for_more_input]))
        return replace(row, fix_for_all=next(iter(fixes.items), None))
    if all(each.recovers for each in row.explanations) and len(row.owners) == 1:
        return replace(row, forecast=Forecast(explanation.diagnosis.outlook, ()))
    shortage = explanation.room_shortage
    scale_up = explanation.scale_up
    if shortage is None and row.placed_count is None:
        return row  # The pods do not lack room.
    if shortage is not None and shortage.has_cordon:
        return row  # The obvious fix is to uncordon.
    if shortage is not None and (shortage.preempts or shortage.gets_new_node):
        return replace(row, forecast=_forecast(row, pods, replays))
    # Adding nodes by hand is no remedy if Karpenter manages them, or if something other than a
    # size limit holds the autoscaler back.
    if scale_up is not None and (
        scale_up.autoscaler == KARPENTER or scale_up.obstacle not in (None, Obstacle.LIMIT)
    ):
        return row
    return replace(row, fix_for_all=_fix_for_all(row, pods, replays))


def _forecast(row: OverviewRow, pods: Sequence[Pod], replays: AllReplays) -> Forecast:
    """Return what happens to the row's pods if the user just waits.

    If the pods are not simulated together, the forecast for the first pod stands for all.
    """
    explanation = row.explanations[0]
    # A lead with an outlook, such as a broken autoscaler, overrides what a simulation predicts.
    is_stuck = any(lead.outlook for lead in explanation.diagnosis.leads if lead.is_in_headline)
    workload_outcome = None if is_stuck else explanation.waiting_outcome
    # The pods that wait now may all get nodes, and the rollout still stop later. Only the
    # simulation of the workload itself shows that, so it is preferred.
    stops_later = (
        workload_outcome
        and workload_outcome.placed == len(pods)
        and not workload_outcome.best_case.reaches_goal
        and len(row.owners) <= 1
    )
    outcome = _simulate((), pods, replays) if workload_outcome and not stops_later else None
    if outcome is None or (outlook := simulated_outlook(outcome)) is None:
        if isinstance(explanation, ExplanationSummary):  # It has no rows.
            pod = replays.snapshot.all(Pod)[explanation.pod.key]
            explanation = replays.for_pod(pod).explain(pod)
        labels = Label.PREEMPTION, Label.THEN
        lines = tuple(line for line in explanation.diagnosis.rows if line.label in labels)
        return Forecast(explanation.diagnosis.outlook, lines)
    no_namespace = ""  # so that every name keeps its namespace
    scope = FixScope(replays.any_cluster, no_namespace, pods[0])
    return Forecast((outlook.text,), tuple(eviction_rows(outcome, scope, Label.PREEMPTION)))


def _fix_for_all(row: OverviewRow, pods: Sequence[Pod], replays: AllReplays) -> Fix | None:
    """Search for new nodes or moves of pods that make room for the row; None if none is found."""
    replay = replays.for_pod(pods[0])
    # One search covers only the pods of one scheduler.
    pods = [pod for pod in pods if replays.for_pod(pod) is replay]
    cluster = replay.cluster
    scheduler = replay.scheduler
    can_search = Ability.FILTER_NODE in scheduler.abilities and not replay.is_batch
    # A cluster on one computer, such as kind or minikube, gains nothing from more nodes.
    if not can_search or is_one_computer(cluster):
        return None
    may_move_pods = not row.placed_count
    search = SharedPodsSearch(pods, cluster, scheduler, replay.outcome_simulator, may_move_pods)
    return next(iter(advise(search).items), None)


def _simulate(edits: Edits, pods: Sequence[Pod], replays: AllReplays) -> Outcome | None:
    """Simulate the pods together after the edits; None if their scheduler cannot be simulated."""
    simulator = replays.for_pod(pods[0]).outcome_simulator
    return simulator.outcome_of_group(edits, pods) if simulator else None
