"""Fills a `ChangeResult` for manifests, in a faster way than the simulation of a script.

All objects are written at once, in one order of events. Each rollout is then proved harmless, or
else assessed as a change of its own.
"""

from collections.abc import Sequence

from kschedx.base.record import replace
from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.deploy.writes import put_node
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.new_pods.already_failing import already_failing
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.hooks import hook_issues
from kschedx.changes.detection.new_pods.phases import result_of_pods
from kschedx.changes.detection.new_pods.preemption import preempting_rollouts
from kschedx.changes.detection.new_pods.rollouts import of_refused_rollouts, of_unusual_starts
from kschedx.changes.detection.new_pods.shared_volumes import shared_volumes
from kschedx.changes.detection.new_pods.taken_room import taken_room
from kschedx.changes.detection.new_pods.unknowns import doubts_about_writes, undefined_config_maps
from kschedx.changes.detection.new_pods.waves import wave_obstacles
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.refusals.origins import possible_refusals, refusals_in
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.scenarios.drain.maintenance import SettleNewPods
from kschedx.changes.scenarios.missing_pods import failure_of
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.api.node import Node
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.scenario import PlainChange


def assess_manifests(analysis: NewPodAnalysis) -> ChangeResult:
    """Return the result for all that a plan writes and deletes, with its hooks."""
    applied = analysis.applied
    plan = analysis.applied.plan
    result = with_workloads(analysis)
    options = replace(result.options, writes=plan.writes, pruned_by=plan.pruned_by)
    unknowns = *(result.unknowns or ()), *possible_refusals(plan), *doubts_about_writes(plan)
    return replace(
        result,
        options=options,
        refusals=(*result.refusals, *refusals_in(plan)),
        obstacles=(*result.obstacles, *shared_volumes(applied), *wave_obstacles(plan)),
        already_failing=tuple(already_failing(analysis)) if options.as_it_stands else (),
        unknowns=(*unknowns, *undefined_config_maps(applied)),
        may_roll_out=[applied.by_name[name].item for name in plan.seem_unchanged],
        of_parts=(*result.of_parts, *hook_issues(analysis), *_of_nodes(analysis)),
    )


def with_workloads(analysis: NewPodAnalysis) -> ChangeResult:
    """Return the result for the written workloads: their new pods, rollouts and stages."""
    applied = analysis.applied
    result = result_of_pods(analysis)
    of_parts = [each for rollout in analysis.rollouts for each in rollout.issues()]
    of_parts += (*preempting_rollouts(analysis), *taken_room(analysis))
    of_parts += (*of_refused_rollouts(applied, result.obstacles), *of_unusual_starts(applied))
    if any(change.stages for change in applied.plan.resources):
        from kschedx.changes.detection.new_pods.stages import stage_issues

        of_parts += stage_issues(analysis)
    changed = (target.shown for target in applied.targets if target.change == CHANGED)
    autoscaled = [target for target in applied.targets if target.scaling and not target.refused]
    return replace(
        result,
        options=replace(analysis.options, before=applied.before, autoscaled=autoscaled),
        effects=applied.effects,
        targets=applied.targets,
        unfinished=[
            t.owner for t in applied.plan.without_new_pods if failure_of(applied.world, t.owner)
        ],
        rollouts_to_come={name: name in applied.proved_rollouts for name in changed},
        rolled_out=lambda: applied.rolled_out.world,
        of_parts=of_parts,
    )


def _of_nodes(analysis: NewPodAnalysis) -> Sequence[Issue]:
    """Return the issues of new taints and cordons, which no other part of a plan waits for."""
    applied = analysis.applied
    writes = (each for each in applied.plan.sync.writes.values() if each.old and not each.refusals)
    steps = [put_node(w.new, w.old) for w in writes if isinstance(w.new, Node) and w.changes_spec]
    if not steps:
        return ()
    scenario = PlainChange(applied.control_plane, applied.before, Change((*steps, SettleNewPods())))
    return simulate_orders(scenario, AssessmentOptions(), find_issues).issues
