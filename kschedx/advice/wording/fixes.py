"""Puts a fix into words for people: a line of action, and the rows below it.

The action is one sentence, such as "Lower the cpu request of Deployment web". The rows below it
have labels such as Result, Harm and Note. A fix consists of edits, and a step is the instruction
for making one edit.
"""

from collections.abc import Iterator
from typing import Any

from kschedx.advice.commands.step_rows import (
    recreation_clauses,
)
from kschedx.advice.edits.added_nodes import AddNode, is_new_node
from kschedx.advice.edits.drains import RestartElsewhere
from kschedx.advice.edits.edit import (
    Edits,
    FixScope,
    PodEdit,
)
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import move_rows
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.harm import prices_of
from kschedx.advice.prices import RestartPrice, estimate_restart
from kschedx.advice.wording.outcome_rows import RolloutAfterFix, drain_rows, outcome_rows
from kschedx.base.words import capitalized, join_all, join_best_node_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import top_workload_name
from kschedx.model.cluster.workloads.operators import OperatorResource, operator_of_pod
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.evictions import restart_group_clause
from kschedx.rows.row import Label, Row, not_simulated_row, result_row
lazy from kschedx.advice.edits.put_parts_back import PutPartsBack


def scope_for(
    pod: Pod, cluster: ClusterView, namespace: str | None = None, **options: Any
) -> FixScope:
    """Return the context for describing the fixes of a pod.

    Names omit `namespace`, which is the pod's by default. `options` are more fields of `FixScope`.
    """
    if namespace is None:
        namespace = pod.namespace
    source = _source_of_spec(pod, cluster.snapshot, namespace)
    return FixScope(cluster, namespace, pod, source, **options)


def describe_fix(fix: Fix, scope: FixScope) -> Fix:
    """Return a delivered fix with its action and its rows; a harmful one as a warning."""
    if fix.reason_to_avoid:
        return fix.with_description(_warning(fix, scope))
    step = fix.manual_step
    fix = _describe_manual_step(fix, step, scope) if step else _describe_edits(fix, scope)
    return _with_group_harm(fix, scope)


def _source_of_spec(pod: Pod, snapshot: Snapshot, namespace: str) -> OperatorResource | str:
    """Return what defines the pod's spec, such as "Deployment web".

    Return "" for an operator's pod that exists already.
    """
    if operated := operator_of_pod(pod, snapshot):
        exists = bool(pod.metadata.uid) or pod.key in snapshot.all(Pod)
        return "" if exists else operated
    return top_workload_name(pod, snapshot, namespace)


def _describe_edits(fix: Fix, scope: FixScope) -> Fix:
    # If the pod is yet to be made from a new template, the edits cause no restart of their own.
    restart = RestartPrice() if scope.is_new_pod else estimate_restart(fix.edits, scope)
    action, action_notes = _describe_action(fix, scope)
    effect_rows = tuple(_effect_rows(fix, scope, restart))
    # The rows on the outcome of a drain already include the moved pods.
    effect_texts = {row.text for row in effect_rows}
    rows = (
        *effect_rows,
        *(row for row in move_rows(fix.edits, scope) if row.text not in effect_texts),
        *(Row(Label.HARM, text) for text in prices_of(fix.edits, scope.pod, scope.cluster)),
        *action_notes,
        *(fix.source_step.notes if fix.source_step else ()),
        *_edit_rows(fix, scope),
        *_update_policy_rows(fix, scope),
        *fix.delivery.rows,
    )
    return fix.with_description(action, rows)


def _edit_rows(fix: Fix, scope: FixScope) -> list[Row]:
    """Return the rows of the edits, each once. Several edits may need the same people's consent."""
    rows: dict[tuple[Label, str], Row] = {}
    for edit in fix.edits:
        for row in edit.rows(scope):
            if rows.setdefault((row.label, row.text), row).is_detail:
                rows[row.label, row.text] = row
    return list(rows.values())


def _update_policy_rows(fix: Fix, scope: FixScope) -> Iterator[Row]:
    """Yield a row if the patch of a template also changes how its pods are updated."""
    changes_template = any(isinstance(edit, PodEdit) for edit in fix.edits)
    workload = template_owner(scope.pod, scope.cluster.snapshot) if changes_template else None
    # OpenKruise's policy InPlaceOnly forbids most changes of the template.
    if workload is not None and workload.allowing_recreation() != workload:
        note = "also changes InPlaceOnly to InPlaceIfPossible, so that pods can be recreated"
        yield Row(Label.NOTE, note)


def _with_group_harm(fix: Fix, scope: FixScope) -> Fix:
    """Add a Harm row if the fix deletes the pod, and that stops others, as in a LeaderWorkerSet."""
    key = scope.pod.key
    deletes = any(
        step.command and key in step.deleted_pods and not step.may_be_gone for step in fix.steps
    )
    clause = restart_group_clause([key], scope.cluster.snapshot, scope.namespace) if deletes else ""
    return fix.with_rows(Row(Label.HARM, f"deleting the pod {clause}")) if clause else fix


def _describe_action(fix: Fix, scope: FixScope) -> tuple[str, tuple[Row, ...]]:
    """Return the sentence that tells the user what to do, and notes on what does not fit in it."""
    edits = fix.edits
    clauses = []
    if fix.source_step:
        # The fix's first edits carry out a manual step, whose own words describe them.
        edits = edits[len(fix.source_step.edits) :]
        clauses.append(fix.source_step.action)
    clauses.extend(_edit_clauses(edits, scope))

    # A proviso is a condition that only the user can judge, such as "if the app can do with that".
    provisos = list(dict.fromkeys(filter(None, (edit.open_proviso(scope) for edit in edits))))
    notes = []
    if len(clauses) == len(provisos) == 1:
        clauses = [f"{clauses[0]}, {provisos[0]}"]
    elif provisos:
        in_note = dict.fromkeys(filter(None, (edit.proviso_in_note(scope) for edit in edits)))
        notes.append(Row(Label.NOTE, f"only {', and '.join(in_note)}"))

    follow_ups = list(dict.fromkeys(recreation_clauses(fix.steps, scope)))
    if follow_ups and len(clauses) > 1:  # The sentence is long enough already.
        notes.append(Row(Label.NOTE, f"you must also {join_all(follow_ups)}"))
    else:
        clauses.extend(follow_ups)
    *first_clauses, last_clause = dict.fromkeys(clauses)
    sentence = f"{', '.join(first_clauses)}, and {last_clause}" if first_clauses else last_clause
    return capitalized(sentence), tuple(notes)


def _edit_clauses(edits: Edits, scope: FixScope) -> Iterator[str]:
    """Yield a clause for each edit, or a joint one for all edits of a class that has one."""
    for edit in edits:
        first, *others = (other for other in edits if type(other) is type(edit))
        joint_clause = first.describe_together(others, scope) if others else ""
        if not joint_clause:
            yield edit.describe(scope)
        elif edit is first:
            yield joint_clause


def _describe_manual_step(fix: Fix, step: ManualStep, scope: FixScope) -> Fix:
    """Return a fix that is one manual step, which cannot be simulated, with its action and rows.

    If the step changes the pod template, the rows say what the restart costs.
    """
    restart = estimate_restart(fix.edits, scope) if step.changes_template else RestartPrice()
    rows = *step.untested_rows, *_restart_rows(fix, scope, restart), *fix.delivery.rows
    return fix.with_description(step.action, rows)


def _warning(fix: Fix, scope: FixScope) -> str:
    """Return the sentence "Do not ..." for a harmful fix; empty if none of its edits has one."""
    return next(filter(None, (edit.warning(scope, fix.reason_to_avoid) for edit in fix.edits)), "")


# The rows on what a fix achieves, and on what it costs.


def _effect_rows(fix: Fix, scope: FixScope, restart: RestartPrice) -> Iterator[Row]:
    if fix.outcome is None:
        yield from _unsimulated_rows(fix, scope)
        if not _goes_back_to_running_pods(fix):
            yield from _restart_rows(fix, scope, restart)
    elif fix.outcome.drain is not None:
        yield from drain_rows(fix.outcome, fix.outcome.drain, scope)
        yield from _restart_rows(fix, scope, restart)
    elif type(fix.edits[0]) is UndoRollout:
        yield from outcome_rows(fix.outcome, scope, RolloutAfterFix.BACK)
    else:
        rollout = RolloutAfterFix.NEW if restart.starts_rollout else RolloutAfterFix.RUNNING
        yield from outcome_rows(fix.outcome, scope, rollout, _name_new_place(fix))
        # The baseline is the outcome without the fix.
        avoids_evictions = (
            scope.outcome_without_fix
            and scope.outcome_without_fix.victims
            and not fix.outcome.may_preempt
        )
        if avoids_evictions and AddNode.code in fix.codes and not scope.is_new_pod:
            yield Row(Label.UNSURE, "until the new nodes are Ready, the evictions may still happen")


def _name_new_place(fix: Fix) -> str:
    """Name the nodes that the pod gets with the fix; empty if the fix only adds those nodes."""
    nodes = fix.trial.best_nodes or (fix.outcome.nodes[:1] if fix.outcome else ())
    if not nodes or all(isinstance(edit, AddNode) for edit in fix.edits):
        return ""
    names = ["the new node" if is_new_node(name) else name for name in nodes]
    return join_best_node_names(names, fix.trial.lower_scoring_nodes)


def _unsimulated_rows(fix: Fix, scope: FixScope) -> Iterator[Row]:
    """Yield what is known of a fix that was not simulated, and at most replayed for one pod."""
    if fix.relation is Relation.FOLLOW_UP:
        yield not_simulated_row("removes the pod's second obstacle")
    elif fix.is_simulated and fix.trial.best_nodes:
        yield result_row("one pod fits a node")
        yield Row(Label.UNSURE, "whether all pods then start was not simulated")
    elif not any(_states_result(row, fix) for row in fix.notes):
        yield not_simulated_row(fix.source_step.expected_result if fix.source_step else "")
    if fix.trial.evicted_pods:
        yield Row(
            Label.HARM,
            f"evicts {scope.describe_pods(fix.trial.evicted_pods)} to schedule one pod",
            is_from_simulation=True,
        )
    if fix.trial.is_estimate:
        yield Row(Label.UNSURE, "that number is estimated from the requests of the waiting pods")
    if fix.source_step and fix.source_step.why_untested:
        yield Row(Label.UNSURE, fix.source_step.why_untested)


def _goes_back_to_running_pods(fix: Fix) -> bool:
    """Return whether the fix restores the earlier template, whose pods are then kept."""
    edit = fix.edits[0]
    if type(edit) is UndoRollout:
        return True
    if not (isinstance(edit, PodEdit) and edit.restores_template):
        return False
    return isinstance(edit, PutPartsBack) and edit.is_whole_change


def _states_result(row: Row, fix: Fix) -> bool:
    """Return whether the row says what a simulation has shown, or what an untested fix is for."""
    return row.label is Label.RESULT and (row.is_from_simulation or not fix.is_simulated)


def _restart_rows(fix: Fix, scope: FixScope, restart: RestartPrice) -> Iterator[Row]:
    """Yield the fix's temporary drops in Ready pods, or else that it starts a rollout."""
    yield from fix.trial.price.dip_rows(scope)
    is_restart_itself = any(isinstance(edit, RestartElsewhere) for edit in fix.edits)
    if restart.starts_rollout and not (fix.trial.price.dips or is_restart_itself):
        yield Row(Label.HARM, "starts a rollout, which replaces its running pods")
