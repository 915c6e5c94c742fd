"""Builds the user's planned change anew with the edits of a fix, for a simulation.

Where an edit goes depends on what it changes. A new node exists before the change. An edit of a
workload that the change writes becomes part of the change, whereas any other workload is rolled out
first. A `Scenario` is a change that is ready to be simulated, and `world.target_workloads` are the
workloads that it writes.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from kschedx.advice.edits.drains import BeforeDrain
from kschedx.advice.edits.edit import Edits, apply_all, apply_to_workload
from kschedx.advice.trials.risk_of_change import LIMIT_KINDS, RiskOfChange
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.changes.detection.runs import as_script_run
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.change import Apply, Change, Cordon, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.scenario import PlainChange, Scenario, Simulated


def edit_change(
    goal: RiskOfChange, proposed: ProposedEdits, edits_of_others: Mapping[Owner, Edits]
) -> tuple[Scenario, Simulated | None]:
    """Return the user's change with the proposed edits, and the preparation for it.

    To edit a workload that the change does not write starts a rollout of its own. The preparation
    simulates such rollouts before the change, and is None if there are none.

    `goal` has the change and the workload at risk. `edits_of_others` has the same fix for each
    other workload that has the same risk.
    """
    edits = proposed.edits
    owner = proposed.owner or goal.owner
    scenario = _with_later_edits(goal, edits)
    edits_before_change = tuple(edit for edit in edits if not goal.must_follow_script(edit))
    _, edited_cluster = apply_all(edits_before_change, goal.typical_pod(owner), goal.cluster)
    snapshot = edited_cluster.snapshot

    to_roll_out = [
        workload for edit in edits for workload in edit.other_workloads_to_roll_out(snapshot)
    ]
    for edited_owner, own_edits in {owner: edits, **edits_of_others}.items():
        amend: Callable[[Any], Any] = partial(apply_to_workload, own_edits)
        workload = goal.workload_after(edited_owner)
        if edited_owner in goal.run.world.target_workloads:
            # The change writes this workload, so the edits become part of the change.
            scenario = scenario.with_amended_workload(edited_owner, amend)
        elif workload is None or amend(workload) == workload:
            continue
        elif cron_job := goal.cron_job(edited_owner):
            # A CronJob has no rollout: its next Job gets the new template.
            snapshot = snapshot.with_objects([cron_job.with_next_run(amend(workload))])
        else:
            to_roll_out.append(amend(workload))
    scenario = replace(scenario, snapshot=snapshot)
    if not to_roll_out:
        return scenario, None

    # Before a drain, its nodes are cordoned first, so that the new pods are not evicted too.
    nodes = tuple(
        name for edit in edits if isinstance(edit, BeforeDrain) for name in edit.nodes_to_cordon
    )
    steps = Cordon(nodes), Apply(tuple(to_roll_out), deletes_old_pods=True), Settle()
    subjects = frozenset(map(Owner.of, to_roll_out))
    change = Change(steps, subjects, conditions=Conditions(goal.run.world.timing))
    preparation = PlainChange(scenario.control_plane, snapshot, change).simulate()
    return replace(scenario, snapshot=preparation.result.snapshot), preparation


def _with_later_edits(goal: RiskOfChange, edits: Edits) -> Scenario:
    """Return the change, followed by the edits of quotas and LimitRanges that it writes.

    If these edits were made first, the user's script would overwrite them.
    """
    script = as_script_run(goal.run)
    later_edits = tuple(filter(goal.must_follow_script, edits))
    if not (script and later_edits):
        return goal.run.scenario
    after_script = goal.run.world.cluster
    _, after_edits = apply_all(later_edits, goal.typical_pod(), after_script)
    edited_objects = [
        after_edits.snapshot.all(kind)[key]
        for kind in LIMIT_KINDS
        for key in after_script.snapshot.changed_keys(kind, after_edits.snapshot)
    ]
    return script.scenario.followed_by_store(edited_objects)
