"""Works out the final steps of a fix, through whichever tool or operator owns the edited fields.

The steps do not change afterwards, so those that are assessed and ranked are the printed ones.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from kschedx.advice.commands.at_source import (
    StepAtSource,
    direct_manual_step_to_source,
    direct_to_source,
    with_pod_deletion,
)
from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.commands.new_pools import NewPool, nodes_of_new_pools
from kschedx.advice.commands.node_commands import with_node_commands
from kschedx.advice.commands.one_patch import with_joint_commands
from kschedx.advice.commands.step_rows import (
    diffs_by_owner,
    step_consequence_rows,
)
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import AddNodeGroup
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import (
    Edit,
    Edits,
    FixScope,
    PodEdit,
    Step,
)
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.kubectl.recreation import jobs_to_delete
from kschedx.advice.prices import estimate_restart
from kschedx.base.record import replace
from kschedx.base.words import inflect
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.rows.row import Label, Row


def deliver(fix: Fix, scope: FixScope) -> Fix:
    """Return the fix with its `Delivery`. It must have the plain steps that `with_price` gives."""
    if step := fix.manual_step:
        return _deliver_manual_step(fix, step, scope)
    fix, selector_edits = _with_pool_selector(fix, scope)
    steps_at_source = _direct_steps_to_source(fix, scope)
    diffs = diffs_by_owner(steps_at_source, scope)
    fix = fix.with_steps(at_source.step for at_source in steps_at_source)
    joined_steps = with_joint_commands(fix.steps, scope.pod, scope.cluster.snapshot)
    steps, node_rows = with_node_commands(list(joined_steps), fix.edits, scope)
    node_edits = (edit for edit in fix.edits if isinstance(edit, AddNode))
    return fix.with_delivery(
        steps=_with_cron_job_run(steps, scope),
        diffs=tuple(chain(*diffs.values())),
        added_nodes=tuple(part for edit in node_edits for part in edit.added_nodes_by_zone(scope)),
        rows=(
            *_selector_rows(selector_edits, fix.edits, scope),
            *step_consequence_rows(steps_at_source, scope),
            *_git_rows(fix, diffs),
            *node_rows,
        ),
    )


def _deliver_manual_step(fix: Fix, step: ManualStep, scope: FixScope) -> Fix:
    """Return the fix with the place where the step has to change a pod template, if it does."""
    if not step.changes_template:
        return fix.with_delivery(rows=step.diff_rows)
    at_source = direct_manual_step_to_source(step, scope)
    if at_source.step.owner:
        fix = fix.with_steps([at_source.step])
    if at_source.step.command and at_source.step.owner:
        # The command patches an operator's custom resource, so a diff of the template is no help.
        return fix.with_delivery(diffs=(), rows=at_source.rows)
    return fix.with_delivery(rows=(*at_source.rows, *step.diff_rows))


def _direct_steps_to_source(fix: Fix, scope: FixScope) -> list[StepAtSource]:
    """Return the fix's steps, each with advice on where to make it so that no tool reverts it.

    That may be a Helm release, or the custom resource of an operator. A step has an `owner` if it
    is made in such a custom resource.
    """
    steps_at_source: list[StepAtSource] = []
    custom_resource_edits: list[Edit] = []
    for step in fix.steps:
        at_source = direct_to_source(step, scope, custom_resource_edits)
        steps_at_source.append(at_source)
        if step.edit is not None and at_source.step.owner:
            custom_resource_edits.append(step.edit)
        elif step.deleted_pods and at_source.step.deployed_by and not at_source.step.command:
            # The step has lost its command, which also deleted pods. That becomes its own step.
            deletion = RecreatePods(step.deleted_pods).step(scope.pod, scope.cluster)
            steps_at_source.append(StepAtSource(deletion))
    custom_resource_steps = (
        at_source.step for at_source in steps_at_source if at_source.step.owner
    )
    if all(step.command for step in custom_resource_steps):
        if custom_resource_edits:
            return with_pod_deletion(steps_at_source, custom_resource_edits, scope)
        return steps_at_source
    # Part of the custom resource's change has no command. With only the rest of it, a deleted pod
    # would come back with the same problem, so neither that rest nor the deletion gets a command.
    return [
        replace(at_source, step=replace(at_source.step, command=NO_COMMAND))
        if at_source.step.owner or at_source.step.code == RecreatePods.code
        else at_source
        for at_source in steps_at_source
    ]


def _with_pool_selector(fix: Fix, scope: FixScope) -> tuple[Fix, Edits]:
    """Add the steps that let the pod use a new node pool, if it selects the old pool by name.

    Return the fix, and the edits that these steps make. They are not among `fix.edits`, since the
    new nodes in the simulation keep the old pool's name.
    """
    numbered = enumerate(nodes_of_new_pools(fix.edits, scope), 1)
    pools = filter(None, (NewPool.of(node, scope, number) for number, node in numbered))
    selector_edits = tuple(change for pool in pools for change in pool.selector_edits())
    if not selector_edits:
        return fix, ()
    fix = _without_pods_of_old_pool(fix, selector_edits, scope)

    # The new patches must build on those of the fix's own edits of the pod.
    pod_edits = [edit for edit in fix.edits if isinstance(edit, PodEdit)]
    all_pod_steps = steps_for_edits((*pod_edits, *selector_edits), scope.pod, scope.cluster)
    new_steps = all_pod_steps[len(pod_edits) :]
    # The new steps end with the deletion of the waiting pods, if needed, so an old one is dropped.
    old_steps = [step for step in fix.steps if step.edit or step.code != RecreatePods.code]
    # The new steps follow the last step that adds nodes or edits the pod.
    position = 0
    for index, step in enumerate(old_steps):
        if isinstance(step.edit, AddNode | AddNodeGroup | PodEdit):
            position = index + 1
    steps = (*old_steps[:position], *new_steps, *old_steps[position:])
    return fix.with_steps(steps), selector_edits


def _without_pods_of_old_pool(fix: Fix, selector_edits: Sequence[PodEdit], scope: FixScope) -> Fix:
    """Return the fix without its claim to schedule other pods that select the old pool by name.

    The simulation has placed them on the new nodes, but no step changes their selectors.
    """
    if fix.outcome is None:
        return fix
    excluded_keys = []
    for key in fix.outcome.others_placed:
        view = scope.cluster.waiting.get(key)
        if view and any(edit.apply_to_pod(view.pod) != view.pod for edit in selector_edits):
            excluded_keys.append(view.key)
    if not excluded_keys:
        return fix
    placed = tuple(key for key in fix.outcome.others_placed if key not in excluded_keys)
    verb = inflect(len(excluded_keys), "needs", "need")
    pods = scope.describe_pods(excluded_keys)
    note = Row(Label.NOTE, f"{pods} {verb} the same change to use the new nodes")
    return fix.with_trial(outcome=replace(fix.outcome, others_placed=placed)).with_rows(note)


def _with_cron_job_run(steps: Sequence[Step], scope: FixScope) -> tuple[Step, ...]:
    """Append a step that starts a run of the CronJob, if the steps delete its waiting Jobs.

    The next scheduled run may be days away.
    """
    snapshot = scope.cluster.snapshot
    patches = (step for step in steps if step.command and isinstance(step.edit, PodEdit))
    patched_objects = (find_object(step.target, snapshot) for step in patches if step.target)
    cron_job = next((item for item in patched_objects if isinstance(item, CronJob)), None)
    if (
        cron_job is None
        or scope.is_new_pod
        or not (deleted_jobs := jobs_to_delete(cron_job, snapshot))
    ):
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


def _selector_rows(selector_edits: Edits, edits: Edits, scope: FixScope) -> Iterator[Row]:
    """Yield why the pod's selector must change for a new pool, and if that starts a rollout."""
    if not selector_edits:
        return
    reason = "the pod selects its pool by name, so that must change too"
    has_rollout_anyway = scope.is_new_pod or estimate_restart(edits, scope).starts_rollout
    if not has_rollout_anyway and estimate_restart(selector_edits, scope).starts_rollout:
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
