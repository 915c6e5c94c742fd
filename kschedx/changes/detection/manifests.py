"""Assesses the deployment of a set of manifests, as `kschedx check` does.

A repository can change hundreds of workloads, so this is faster than the simulation of a script.
All objects are written at once, in one order of events. Each rollout is then proved harmless, or
else simulated on its own. This module only gathers the facts into one `ChangeResult`, in which the
detectors find the risks as for any other change.
"""

from collections.abc import Sequence

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.writes import put_node_action
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.hooks import hook_issues
from kschedx.changes.detection.new_pods.phases import assess_new_pods
from kschedx.changes.detection.new_pods.rollouts import (
    preempting_rollouts,
    refused_rollout_risks,
    unusual_start_risks,
)
from kschedx.changes.detection.new_pods.taken_room import taken_room_risks
from kschedx.changes.detection.new_pods.waves import wave_risks
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.refusals.origins import possible_refusals, refusals_in
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.write_doubts import doubts_about_writes, undefined_config_maps
from kschedx.changes.scenarios.drain.maintenance import SettleNewPods
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.api.node import Node
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.apiserver.write import Refused
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.effect_reader import why_workload_failed
from kschedx.replay.simulate.scenario import PlainChange
lazy from kschedx.changes.detection.new_pods.stages import stage_issues


def assess_manifests(analysis: NewPodAnalysis) -> ChangeResult:
    """Return the result for a whole deployment: workloads, other objects, deletions and hooks."""
    applied = analysis.applied
    plan = applied.plan
    result = assess_workloads(analysis)
    deployers = plan.manifests.deployers.items()
    deleted_first = (ObjectName(*key) for key, deployer in deployers if deployer.is_deleted_first)
    options = replace(
        result.options,
        writes=plan.writes,
        pruned_by=plan.pruned_by,
        deleted_by_old_owner=frozenset(deleted_first),
    )
    doubts = (*possible_refusals(plan), *doubts_about_writes(plan), *undefined_config_maps(applied))
    return replace(
        result,
        options=options,
        has_unread_input=bool(plan.unchecked.unrendered or plan.unchecked.skipped),
        knows_earlier_state=plan.knows_earlier_state,
        refusals=tuple(refusals_in(plan)),
        write_doubts=doubts,
        may_roll_out=[applied.targets_by_name[name].item for name in plan.seem_unchanged],
        issues_of_parts=(
            *wave_risks(plan),
            *result.issues_of_parts,
            *hook_issues(analysis),
            *_node_issues(analysis),
        ),
    )


def result_of_writes(applied: SimulatedApply) -> ChangeResult:
    """Return a result that has only what a deployment writes and deletes."""
    plan = applied.plan
    return ChangeResult(
        AssessmentOptions(before=plan.before, writes=plan.writes),
        find_issues,
        [applied],
        effects=(),
        targets=applied.targets,
        knows_earlier_state=plan.knows_earlier_state,
    )


def assess_workloads(analysis: NewPodAnalysis) -> ChangeResult:
    """Return the result for the written workloads only: for their new pods and their rollouts."""
    applied = analysis.applied
    result = assess_new_pods(analysis)
    issues = [issue for rollout in analysis.rollouts for issue in rollout.issues()]
    issues += preempting_rollouts(analysis.rollouts, applied.world)
    issues += taken_room_risks(analysis)
    issues += refused_rollout_risks(applied, result)
    issues += unusual_start_risks(applied)
    # Some custom resources, such as Argo Workflows, start their pods in stages.
    if any(change.stages for change in applied.plan.resource_changes):
        issues += stage_issues(analysis)
    autoscaled = [
        target for target in applied.targets if target.scaling and not target.refused_fields
    ]
    without_new_pods = (target.owner for target in applied.plan.targets_without_new_pods)
    return replace(
        result,
        options=replace(analysis.options, before=applied.before, autoscaled=autoscaled),
        effects=applied.effects,
        targets=applied.targets,
        unfinished_workloads=[
            owner for owner in without_new_pods if why_workload_failed(applied.world, owner)
        ],
        rolled_out=lambda: applied.with_rollouts.world,
        issues_of_parts=issues,
    )


def _node_issues(analysis: NewPodAnalysis) -> Sequence[Issue]:
    """Return the risks and doubts of manifests that change a Node, as with a taint or a cordon.

    These changes are simulated on their own, in the cluster as it is before the deployment.
    """
    applied = analysis.applied
    actions = []
    for write in applied.plan.sync.writes.values():
        is_accepted_update = write.before.typed_object and not isinstance(write, Refused)
        if is_accepted_update and isinstance(write.after.typed_object, Node) and write.changes_spec:
            actions.append(put_node_action(write.after.typed_object, write.before.typed_object))
    if not actions:
        return ()
    scenario = PlainChange(
        applied.control_plane, applied.before, Change((*actions, SettleNewPods()))
    )
    return simulate_orders(scenario, AssessmentOptions(), find_issues).issues
