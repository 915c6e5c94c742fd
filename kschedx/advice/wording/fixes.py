"""Turns a fix that a search has found into advice for people: an action, rows, diffs and commands.

The action is one sentence, such as "Lower the cpu request of Deployment web". The rows below it
have labels such as Result, Harm and Note. A fix consists of edits, and a step is the instruction
for making one edit. `Wording` is the context for the words: the pod, the cluster, and the namespace
that names omit. Its `new` is true if the pod does not exist yet.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.commands.lasting import (
    LastingStep,
    make_lasting,
    make_manual_step_lasting,
    with_pod_deletion,
)
from kschedx.advice.commands.new_pools import NewPool, can_join_existing_pool
from kschedx.advice.commands.node_commands import with_node_commands
from kschedx.advice.commands.one_patch import with_joint_commands
from kschedx.advice.edits.added_nodes import AddNode, is_new_node
from kschedx.advice.edits.autoscaler import AddNodeGroup
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.drains import RestartElsewhere
from kschedx.advice.edits.edit import (
    Edit,
    Edits,
    PodEdit,
    Step,
    Wording,
)
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import move_rows
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.harm import prices_of
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.kubectl.recreation import jobs_to_delete
from kschedx.advice.prices import RestartPrice, estimate_restart
from kschedx.advice.wording.outcome_rows import RolloutAfterFix, drain_rows, outcome_rows
from kschedx.advice.wording.step_rows import (
    diffs_by_owner,
    recreation_clauses,
    step_consequence_rows,
)
from kschedx.base.record import replace
from kschedx.base.words import capitalized, inflect, join_all, join_best_node_names
from kschedx.diagnosis.rows.evictions import restart_group_clause
from kschedx.diagnosis.rows.row import Label, Row, not_simulated_row, result_row
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.names import top_workload_name
from kschedx.model.cluster.operators import OperatorResource, find_object, operator_of_pod
from kschedx.model.cluster.ownership import template_owner
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot


def wording_for(
    pod: Pod, cluster: ClusterView, namespace: str | None = None, **options: Any
) -> Wording:
    """Return the context for describing the fixes of a pod.

    Names omit `namespace`, which is the pod's by default. `options` are more fields of `Wording`.
    """
    if namespace is None:
        namespace = pod.namespace
    source = _source_of_spec(pod, cluster.snapshot, namespace)
    return Wording(cluster, namespace, pod, source, **options)


def describe_candidate(candidate: Candidate, wording: Wording) -> Fix:
    """Return a candidate with its action, its rows and its diffs; a harmful one as a warning."""
    fix = Fix.of(candidate)
    if fix.harm:
        return fix.with_description(_warning(fix, wording))
    step = fix.manual_step
    fix = _describe_manual_step(fix, step, wording) if step else _of_edits(fix, wording)
    return _with_group_harm(fix, wording)


def _source_of_spec(pod: Pod, snapshot: Snapshot, namespace: str) -> OperatorResource | str:
    """Return what defines the pod's spec, such as "Deployment web".

    Return "" for an operator's pod that exists already.
    """
    if operated := operator_of_pod(pod, snapshot):
        exists = bool(pod.metadata.uid) or pod.key in snapshot.all(Pod)
        return "" if exists else operated
    return top_workload_name(pod, snapshot, namespace)


def _of_edits(fix: Fix, wording: Wording) -> Fix:
    """Return a fix that consists of edits with its action, rows, diffs and final commands."""
    fix, selector_edits = _with_pool_selector(fix, wording)
    # If the pod is yet to be made from a new template, the edits cause no restart of their own.
    restart = RestartPrice() if wording.new else estimate_restart(fix.edits, wording)
    drawbacks = prices_of(fix.edits, wording.pod, wording.cluster)
    lasting_steps = _make_steps_lasting(fix, wording)
    diffs = diffs_by_owner(lasting_steps, wording)
    fix = replace(
        fix,
        steps=tuple(lasting.step for lasting in lasting_steps),
        diffs=tuple(chain(*diffs.values())),
        added_nodes=tuple(
            part
            for edit in fix.edits
            if isinstance(edit, AddNode)
            for part in edit.added_nodes_by_zone(wording)
        ),
    )
    action, action_notes = _describe_action(fix, wording)
    effect_rows = tuple(_effect_rows(fix, wording, restart))
    # The rows on the outcome of a drain already include the moved pods.
    effect_texts = {row.text for row in effect_rows}
    rows = (
        *effect_rows,
        *_selector_rows(selector_edits, restart, wording),
        *(row for row in move_rows(fix.edits, wording) if row.text not in effect_texts),
        *(Row(Label.HARM, text) for text in drawbacks),
        *action_notes,
        *(fix.source_step.notes if fix.source_step else ()),
        *_edit_rows(fix, wording),
        *_update_policy_rows(fix, wording),
        *step_consequence_rows(lasting_steps, wording),
        *_git_rows(fix, diffs),
    )
    joined_steps = with_joint_commands(fix.steps, wording.pod, wording.cluster.snapshot)
    steps, node_rows = with_node_commands(list(joined_steps), fix.edits, wording)
    fix = replace(fix, steps=_with_cron_job_run(steps, wording))
    return fix.with_description(action, (*rows, *node_rows))


def _edit_rows(fix: Fix, wording: Wording) -> list[Row]:
    """Return the rows of the edits, each once. Several edits may need the same people's consent."""
    rows: dict[tuple[Label, str], Row] = {}
    for edit in fix.edits:
        for row in edit.rows(wording):
            if rows.setdefault((row.label, row.text), row).is_detail:
                rows[row.label, row.text] = row
    return list(rows.values())


def _with_pool_selector(fix: Fix, wording: Wording) -> tuple[Fix, Edits]:
    """Add the steps that let the pod use a new node pool, if it selects the old pool by name.

    Return the fix, and the edits that these steps make. They are not among `fix.edits`, since the
    new nodes in the simulation keep the old pool's name.
    """
    nodes = [edit.node for edit in fix.edits if isinstance(edit, AddNodeGroup)]
    for edit in fix.edits:
        if isinstance(edit, AddNode) and not can_join_existing_pool(edit, wording):
            nodes.append(edit)
    pools = filter(None, (NewPool.of(node, wording) for node in nodes))
    by_label = {change.key: change for pool in pools for change in pool.selector_edits()}
    selector_edits = tuple(by_label.values())
    if not selector_edits:
        return fix, ()
    fix = _without_pods_of_old_pool(fix, selector_edits, wording)

    # The new patches must build on those of the fix's own edits of the pod.
    pod_edits = [edit for edit in fix.edits if isinstance(edit, PodEdit)]
    all_pod_steps = steps_for_edits((*pod_edits, *selector_edits), wording.pod, wording.cluster)
    new_steps = all_pod_steps[len(pod_edits) :]
    # The new steps end with the deletion of the waiting pods, if needed, so an old one is dropped.
    old_steps = [step for step in fix.steps if step.edit or step.code != RecreatePods.code]
    # The new steps follow the last step that adds nodes or edits the pod.
    position = 0
    for index, step in enumerate(old_steps):
        if isinstance(step.edit, AddNode | AddNodeGroup | PodEdit):
            position = index + 1
    steps = (*old_steps[:position], *new_steps, *old_steps[position:])
    return replace(fix, steps=steps), selector_edits


def _without_pods_of_old_pool(fix: Fix, selector_edits: Sequence[PodEdit], wording: Wording) -> Fix:
    """Return the fix without its claim to schedule other pods that select the old pool by name.

    The simulation has placed them on the new nodes, but no step changes their selectors.
    """
    if fix.outcome is None:
        return fix
    excluded_keys = []
    for key in fix.outcome.others_placed:
        view = wording.cluster.waiting.get(key)
        if view and any(edit.apply_to_pod(view.pod) != view.pod for edit in selector_edits):
            excluded_keys.append(view.key)
    if not excluded_keys:
        return fix
    placed = tuple(key for key in fix.outcome.others_placed if key not in excluded_keys)
    verb = inflect(len(excluded_keys), "needs", "need")
    pods = wording.pods(excluded_keys)
    note = Row(Label.NOTE, f"{pods} {verb} the same change to use the new nodes")
    return replace(fix, outcome=replace(fix.outcome, others_placed=placed)).with_rows(note)


def _with_cron_job_run(steps: Sequence[Step], wording: Wording) -> tuple[Step, ...]:
    """Append a step that starts a run of the CronJob, if the steps delete its waiting Jobs.

    The next scheduled run may be days away.
    """
    snapshot = wording.cluster.snapshot
    patches = (step for step in steps if step.command and isinstance(step.edit, PodEdit))
    patched_objects = (find_object(step.target, snapshot) for step in patches if step.target)
    cron_job = next((item for item in patched_objects if isinstance(item, CronJob)), None)
    if cron_job is None or wording.new or not (deleted_jobs := jobs_to_delete(cron_job, snapshot)):
        return tuple(steps)
    *earlier_steps, last_step = steps
    # The policy does not count a Job that was created by hand, so two runs could overlap.
    if cron_job.spec.concurrency_policy == "Forbid":
        last_step = replace(
            last_step, wait="for 10s, and stop here if the CronJob starts a missed run itself"
        )
    source = f"--from=cronjob/{cron_job.name}"
    command = kubectl("create", "job", deleted_jobs[-1], "-n", cron_job.namespace, source)
    new_run = Step("start-job", f"start a run of CronJob {cron_job.name}", command=command)
    return *earlier_steps, last_step, new_run


def _selector_rows(selector_edits: Edits, restart: RestartPrice, wording: Wording) -> Iterator[Row]:
    """Yield why the pod's selector must change for a new pool, and if that starts a rollout."""
    if not selector_edits:
        return
    reason = "the pod selects its pool by name, so that must change too"
    has_rollout_anyway = wording.new or restart.starts_rollout
    if not has_rollout_anyway and estimate_restart(selector_edits, wording).starts_rollout:
        yield Row(Label.HARM, f"{reason}. That starts a rollout, which was not simulated")
    else:
        yield Row(Label.NOTE, reason)


def _git_rows(fix: Fix, diffs: Mapping[tuple[Row, ...], Sequence[Diff]]) -> Iterator[Row]:
    """Yield the "In git" rows that say where to make a change, each followed by its diffs.

    `diffs` is keyed by those rows. A diff that only repeats a command is left to --details.
    """
    needs_manual_edit = (
        any(step.target and not step.command for step in fix.steps) or not fix.commands
    )
    edits = (*fix.edits, *(step.edit for step in fix.steps if step.edit))
    needs_diff = needs_manual_edit or any(edit.needs_diff for edit in edits)
    for owner_rows, owner_diffs in diffs.items():
        yield from owner_rows
        for diff in owner_diffs:
            yield replace(diff.row, is_detail=not (owner_rows or needs_diff))


def _update_policy_rows(fix: Fix, wording: Wording) -> Iterator[Row]:
    """Yield a row if the patch of a template also changes how its pods are updated."""
    changes_template = any(isinstance(edit, PodEdit) for edit in fix.edits)
    workload = template_owner(wording.pod, wording.cluster.snapshot) if changes_template else None
    # OpenKruise's policy InPlaceOnly forbids most changes of the template.
    if workload is not None and workload.allowing_recreation() != workload:
        note = "also changes InPlaceOnly to InPlaceIfPossible, so that pods can be recreated"
        yield Row(Label.NOTE, note)


def _with_group_harm(fix: Fix, wording: Wording) -> Fix:
    """Add a Harm row if the fix deletes the pod, and that stops others, as in a LeaderWorkerSet."""
    key = wording.pod.key
    deletes = any(
        step.command and key in step.deleted_pods and not step.may_be_gone for step in fix.steps
    )
    clause = (
        restart_group_clause([key], wording.cluster.snapshot, wording.namespace) if deletes else ""
    )
    return fix.with_rows(Row(Label.HARM, f"deleting the pod {clause}")) if clause else fix


def _make_steps_lasting(fix: Fix, wording: Wording) -> list[LastingStep]:
    """Return the fix's steps, each with advice on where to make it so that no tool reverts it.

    That may be a Helm release, or the custom resource of an operator. A step has an `owner` if it
    is made in such a custom resource.
    """
    lasting_steps: list[LastingStep] = []
    custom_resource_edits: list[Edit] = []
    for step in fix.steps:
        lasting = make_lasting(step, wording, custom_resource_edits)
        lasting_steps.append(lasting)
        if step.edit is not None and lasting.step.owner:
            custom_resource_edits.append(step.edit)
        elif step.deleted_pods and lasting.step.deployed_by and not lasting.step.command:
            # The step has lost its command, which also deleted pods. That becomes its own step.
            deletion = RecreatePods(step.deleted_pods).step(wording.pod, wording.cluster)
            lasting_steps.append(LastingStep(deletion))
    custom_resource_steps = (lasting.step for lasting in lasting_steps if lasting.step.owner)
    if all(step.command for step in custom_resource_steps):
        if custom_resource_edits:
            return with_pod_deletion(lasting_steps, custom_resource_edits, wording)
        return lasting_steps
    # Part of the custom resource's change has no command. With only the rest of it, a deleted pod
    # would come back with the same problem, so neither that rest nor the deletion gets a command.
    return [
        replace(lasting, step=replace(lasting.step, command=""))
        if lasting.step.owner or lasting.step.code == RecreatePods.code
        else lasting
        for lasting in lasting_steps
    ]


def _describe_action(fix: Fix, wording: Wording) -> tuple[str, tuple[Row, ...]]:
    """Return the sentence that tells the user what to do, and notes on what does not fit in it."""
    edits = fix.edits
    clauses = []
    if fix.source_step:
        # The fix's first edits carry out a manual step, whose own words describe them.
        edits = edits[len(fix.source_step.edits) :]
        clauses.append(fix.source_step.action)
    clauses.extend(_edit_clauses(edits, wording))

    # A proviso is a condition that only the user can judge, such as "if the app can do with that".
    provisos = list(dict.fromkeys(filter(None, (edit.open_proviso(wording) for edit in edits))))
    notes = []
    if len(clauses) == len(provisos) == 1:
        clauses = [f"{clauses[0]}, {provisos[0]}"]
    elif provisos:
        notes.append(Row(Label.NOTE, f"only {', and '.join(provisos)}"))

    follow_ups = list(dict.fromkeys(recreation_clauses(fix.steps, wording)))
    if follow_ups and len(clauses) > 1:  # The sentence is long enough already.
        notes.append(Row(Label.NOTE, f"you must also {join_all(follow_ups)}"))
    else:
        clauses.extend(follow_ups)
    *first_clauses, last_clause = dict.fromkeys(clauses)
    sentence = f"{', '.join(first_clauses)}, and {last_clause}" if first_clauses else last_clause
    return capitalized(sentence), tuple(notes)


def _edit_clauses(edits: Edits, wording: Wording) -> Iterator[str]:
    """Yield a clause for each edit, or a joint one for all edits of a class that has one."""
    for edit in edits:
        first, *others = (other for other in edits if type(other) is type(edit))
        joint_clause = first.describe_together(others, wording) if others else ""
        if not joint_clause:
            yield edit.describe(wording)
        elif edit is first:
            yield joint_clause


def _describe_manual_step(fix: Fix, step: ManualStep, wording: Wording) -> Fix:
    """Return a fix that is one manual step, which cannot be simulated, with its action and rows.

    If the step changes the pod template, the rows say what the restart costs, and where to make it.
    """
    if not step.in_template:
        return fix.with_description(step.action, (*step.untested_rows, *step.diff_rows))
    restart = estimate_restart(fix.edits, wording)
    lasting = make_manual_step_lasting(step, wording)
    steps = (lasting.step,) if lasting.step.owner else fix.steps
    fix = replace(fix, steps=steps)
    rows = *step.untested_rows, *_restart_rows(fix, restart), *lasting.rows
    if lasting.step.command and lasting.step.owner:
        # The command patches an operator's custom resource, so a diff of the template is no help.
        return replace(fix, diffs=()).with_description(step.action, rows)
    return fix.with_description(step.action, (*rows, *step.diff_rows))


def _warning(fix: Fix, wording: Wording) -> str:
    """Return the sentence "Do not ..." for a harmful fix; empty if none of its edits has one."""
    return next(filter(None, (edit.warning(wording, fix.harm) for edit in fix.edits)), "")


# The rows on what a fix achieves, and on what it costs.


def _effect_rows(fix: Fix, wording: Wording, restart: RestartPrice) -> Iterator[Row]:
    if fix.outcome is None:
        yield from _unsimulated_rows(fix, wording)
        yield from _restart_rows(fix, restart)
    elif fix.outcome.drain is not None:
        yield from drain_rows(fix.outcome, fix.outcome.drain, wording)
        yield from _restart_rows(fix, restart)
    elif type(fix.edits[0]) is UndoRollout:
        yield from outcome_rows(fix.outcome, wording, RolloutAfterFix.BACK)
    else:
        rollout = RolloutAfterFix.NEW if restart.starts_rollout else RolloutAfterFix.RUNNING
        yield from outcome_rows(fix.outcome, wording, rollout, _name_new_place(fix))
        # The baseline is the outcome without the fix. `harm.most` counts evictions at worst.
        avoids_evictions = (
            wording.baseline and wording.baseline.victims and not fix.outcome.harm.most
        )
        if avoids_evictions and AddNode.code in fix.codes and not wording.new:
            yield Row(Label.UNSURE, "until the new nodes are Ready, the evictions may still happen")


def _name_new_place(fix: Fix) -> str:
    """Name the nodes that the pod gets with the fix; empty if the fix only adds those nodes."""
    nodes = fix.nodes or (fix.outcome.nodes[:1] if fix.outcome else ())
    if not nodes or all(isinstance(edit, AddNode) for edit in fix.edits):
        return ""
    names = ["the new node" if is_new_node(name) else name for name in nodes]
    return join_best_node_names(names, fix.other_nodes)


def _unsimulated_rows(fix: Fix, wording: Wording) -> Iterator[Row]:
    """Yield what is known of a fix that was not simulated, and at most replayed for one pod."""
    if fix.is_for_second_cause:
        yield not_simulated_row("removes the pod's second obstacle")
    elif fix.replayed and fix.nodes:
        yield result_row("one pod fits a node")
        yield Row(Label.UNSURE, "whether all pods then start was not simulated")
    elif not any(row.label is Label.RESULT and row.is_replayed for row in fix.notes):
        yield not_simulated_row(fix.source_step.result if fix.source_step else "")
    if fix.evicts:
        yield Row(
            Label.HARM, f"evicts {wording.pods(fix.evicts)} to schedule one pod", is_replayed=True
        )
    if fix.is_estimate:
        yield Row(Label.UNSURE, "that number is estimated from the requests of the waiting pods")
    if fix.source_step and fix.source_step.why_untested:
        yield Row(Label.UNSURE, fix.source_step.why_untested)


def _restart_rows(fix: Fix, restart: RestartPrice) -> Iterator[Row]:
    """Yield the fix's temporary drops in Ready pods, or else that it starts a rollout."""
    yield from (dip.row for dip in fix.dips)
    is_restart_itself = any(isinstance(edit, RestartElsewhere) for edit in fix.edits)
    if restart.starts_rollout and not (fix.dips or is_restart_itself):
        yield Row(Label.HARM, "starts a rollout, which replaces its running pods")
