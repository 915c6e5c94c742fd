"""Turns the fixes that a search found into advice for people: an action, rows and diffs."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.commands.lasting import Lasting, make_lasting, template_source, with_deletion
from kschedx.advice.commands.new_pools import NewPool, joins_pool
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
from kschedx.advice.prices import RestartPrice, restart_of
from kschedx.advice.wording.outcome_rows import RolloutAfterFix, drain_rows, outcome_rows
from kschedx.advice.wording.step_rows import diffs_by_owner, place_rows, recreations
from kschedx.base.record import replace
from kschedx.base.words import best_names, capitalized, inflect, join_all
from kschedx.diagnosis.rows.evictions import group_clause
from kschedx.diagnosis.rows.row import Label, Row, not_simulated, result_row
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.names import top_workload_name
from kschedx.model.cluster.operators import Operated, find_object, operator_of_pod
from kschedx.model.cluster.ownership import template_owner
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot


def wording_for(
    pod: Pod, cluster: ClusterView, namespace: str | None = None, **options: Any
) -> Wording:
    """Return the context for the fixes of a pod. Names omit `namespace`, or else the pod's."""
    namespace = pod.namespace if namespace is None else namespace
    return Wording(cluster, namespace, pod, _source(pod, cluster.snapshot, namespace), **options)


def word_candidate(candidate: Candidate, wording: Wording) -> Fix:
    """Return a candidate with its action, its rows and its diffs; a harmful one as a warning."""
    fix = Fix.of(candidate)
    if fix.harm:
        return fix.with_description(_warning(fix, wording))
    step = fix.manual_step
    return _with_group_harm(
        _of_manual(fix, step, wording) if step else _of_edits(fix, wording), wording
    )


def _source(pod: Pod, snapshot: Snapshot, namespace: str) -> Operated | str:
    """Return what defines the pod's spec, such as "Deployment web".

    Return "" for an operator's pod that exists already.
    """
    if operated := operator_of_pod(pod, snapshot):
        return "" if pod.metadata.uid or pod.key in snapshot.all(Pod) else operated
    return top_workload_name(pod, snapshot, namespace)


def _of_edits(fix: Fix, wording: Wording) -> Fix:
    fix, selectors = _with_pool_selector(fix, wording)
    restart = RestartPrice() if wording.new else restart_of(fix.edits, wording)
    prices = prices_of(fix.edits, wording.pod, wording.cluster)
    places = _places(fix, wording)
    diffs = diffs_by_owner(places, wording)
    fix = replace(
        fix,
        steps=tuple(place.step for place in places),
        diffs=tuple(chain(*diffs.values())),
        added_nodes=tuple(e.added_nodes(wording) for e in fix.edits if isinstance(e, AddNode)),
    )
    action, provisos = _action(fix, wording)
    effects = tuple(_effect_rows(fix, wording, restart))
    said = {row.text for row in effects}  # the outcome of a drain includes the moves
    rows = (
        *effects,
        *_selector_rows(selectors, restart, wording),
        *(row for row in move_rows(fix.edits, wording) if row.text not in said),
        *(Row(Label.HARM, text) for text in prices),
        *provisos,
        *(fix.advice.notes if fix.advice else ()),
        *(row for edit in fix.edits for row in edit.rows(wording)),
        *_update_policy_rows(fix, wording),
        *place_rows(places, wording),
        *_git_rows(fix, diffs),
    )
    joined = with_joint_commands(fix.steps, wording.pod, wording.cluster.snapshot)
    complete, node_rows = with_node_commands(list(joined), fix.edits, wording)
    return replace(fix, steps=_with_new_run(complete, wording)).with_description(
        action, (*rows, *node_rows)
    )


def _with_pool_selector(fix: Fix, wording: Wording) -> tuple[Fix, Edits]:
    """Add the steps that a new pool needs if the pod selects the old one by name.

    Also return their edits. The simulation had none, as its new nodes keep the old pool's name.
    """
    nodes = [edit.node for edit in fix.edits if isinstance(edit, AddNodeGroup)]
    nodes += [e for e in fix.edits if isinstance(e, AddNode) and not joins_pool(e, wording)]
    pools = filter(None, (NewPool.of(each, wording) for each in nodes))
    edits = tuple({edit.key: edit for pool in pools for edit in pool.selector_edits()}.values())
    if not edits:
        return fix, ()
    fix = _without_others_of_pool(fix, edits, wording)
    earlier = [edit for edit in fix.edits if isinstance(edit, PodEdit)]
    more = steps_for_edits((*earlier, *edits), wording.pod, wording.cluster)[len(earlier) :]
    kept = [step for step in fix.steps if step.edit or step.code != RecreatePods.code]
    needed = (isinstance(step.edit, AddNode | AddNodeGroup | PodEdit) for step in kept)
    end = max((place for place, is_needed in enumerate(needed, 1) if is_needed), default=0)
    return replace(fix, steps=(*kept[:end], *more, *kept[end:])), edits


def _without_others_of_pool(fix: Fix, selectors: Sequence[PodEdit], wording: Wording) -> Fix:
    """Take back the promise to other pods that select the old pool, as no step changes them."""
    if fix.outcome is None:
        return fix
    waiting = (wording.cluster.waiting.get(key) for key in fix.outcome.others_placed)
    left = [
        view.key
        for view in waiting
        if view and any(edit.apply_to_pod(view.pod) != view.pod for edit in selectors)
    ]
    if not left:
        return fix
    placed = tuple(key for key in fix.outcome.others_placed if key not in left)
    need = inflect(len(left), "needs", "need")
    note = Row(Label.NOTE, f"{wording.pods(left)} {need} the same change to use the new nodes")
    return replace(fix, outcome=replace(fix.outcome, others_placed=placed)).with_rows(note)


def _with_new_run(made: Sequence[Step], wording: Wording) -> tuple[Step, ...]:
    """Add a run of the CronJob whose waiting Jobs the steps delete. Its next may be days away."""
    snapshot = wording.cluster.snapshot
    patches = (step for step in made if step.command and isinstance(step.edit, PodEdit))
    changed = (find_object(step.target, snapshot) for step in patches if step.target)
    cron = next((item for item in changed if isinstance(item, CronJob)), None)
    if cron is None or wording.new or not (deleted := jobs_to_delete(cron, snapshot)):
        return tuple(made)
    *first, last = made
    if cron.spec.concurrency_policy == "Forbid":  # the policy does not count a run by hand
        last = replace(
            last, wait="for 10s, and stop here if the CronJob starts a missed run itself"
        )
    source = f"--from=cronjob/{cron.name}"
    command = kubectl("create", "job", deleted[-1], "-n", cron.namespace, source)
    return *first, last, Step("start-job", f"start a run of CronJob {cron.name}", command=command)


def _selector_rows(selectors: Edits, restart: RestartPrice, wording: Wording) -> Iterator[Row]:
    """Yield why a selector changes, and what that costs. The simulation has left it out."""
    if not selectors:
        return
    why = "the pod selects its pool by name, so that must change too"
    if (
        not (wording.new or restart.starts_rollout)
        and restart_of(selectors, wording).starts_rollout
    ):
        yield Row(Label.HARM, f"{why}. That starts a rollout, which was not simulated")
    else:
        yield Row(Label.NOTE, why)


def _git_rows(fix: Fix, diffs: Mapping[tuple[Row, ...], Sequence[Diff]]) -> Iterator[Row]:
    """Yield each owner with its diffs. One that only repeats a command is left to --details."""
    by_hand = any(step.target and not step.command for step in fix.steps) or not fix.commands
    edits = (*fix.edits, *(step.edit for step in fix.steps if step.edit))
    is_needed = by_hand or any(edit.needs_diff for edit in edits)
    for owner, changes in diffs.items():
        yield from owner
        yield from (replace(diff.row, is_detail=not (owner or is_needed)) for diff in changes)


def _update_policy_rows(fix: Fix, wording: Wording) -> Iterator[Row]:
    """Yield a row if the patch of a template also changes how its pods are updated."""
    changes_template = any(isinstance(edit, PodEdit) for edit in fix.edits)
    item = template_owner(wording.pod, wording.cluster.snapshot) if changes_template else None
    if item is not None and item.allowing_recreation() != item:
        note = "also changes InPlaceOnly to InPlaceIfPossible, so that pods can be recreated"
        yield Row(Label.NOTE, note)


def _with_group_harm(fix: Fix, wording: Wording) -> Fix:
    """Add a row if the fix deletes the pod, and that stops others of its group."""
    key = wording.pod.key
    deletes = any(
        step.command and key in step.deleted_pods and not step.may_be_gone for step in fix.steps
    )
    clause = group_clause([key], wording.cluster.snapshot, wording.namespace) if deletes else ""
    return fix.with_rows(Row(Label.HARM, f"deleting the pod {clause}")) if clause else fix


def _places(fix: Fix, wording: Wording) -> list[Lasting]:
    """Return the fix's steps, each with the place where it lasts."""
    places = list[Lasting]()
    in_resource = list[Edit]()
    for step in fix.steps:
        places.append(make_lasting(step, wording, in_resource))
        if step.edit is not None and places[-1].step.owner:
            in_resource.append(step.edit)
        elif step.deleted_pods and places[-1].step.deployed_by and not places[-1].step.command:
            places.append(
                Lasting(RecreatePods(step.deleted_pods).step(wording.pod, wording.cluster))
            )
    if all(place.step.command for place in places if place.step.owner):
        return with_deletion(places, in_resource, wording) if in_resource else places
    # Without the whole change of the resource, a deleted pod would come back as it is.
    return [
        replace(place, step=replace(place.step, command=""))
        if place.step.owner or place.step.code == RecreatePods.code
        else place
        for place in places
    ]


def _action(fix: Fix, wording: Wording) -> tuple[str, tuple[Row, ...]]:
    """Return the line of action, and a row for the provisos that do not belong to all of it."""
    edits = fix.edits[len(fix.advice.edits) if fix.advice else 0 :]
    clauses = [*([fix.advice.action] if fix.advice else []), *_clauses(edits, wording)]
    provisos = list(dict.fromkeys(filter(None, (edit.open_proviso(wording) for edit in edits))))
    notes = (Row(Label.NOTE, f"only {', and '.join(provisos)}"),) if provisos else ()
    if len(clauses) == len(provisos) == 1:
        clauses = [f"{clauses[0]}, {provisos[0]}"]
        notes = ()
    afterwards = list(dict.fromkeys(recreations(fix.steps, wording)))
    if afterwards and clauses[1:]:  # the line is long enough
        afterwards, notes = [], (*notes, Row(Label.NOTE, f"you must also {join_all(afterwards)}"))
    *first, last = dict.fromkeys((*clauses, *afterwards))
    return capitalized(f"{', '.join(first)}, and {last}" if first else last), notes


def _clauses(edits: Edits, wording: Wording) -> Iterator[str]:
    """Yield a clause for each edit, or one for several edits of a kind."""
    for edit in edits:
        first, *others = (other for other in edits if type(other) is type(edit))
        if not (others and (together := first.describe_with(others, wording))):
            yield edit.describe(wording)
        elif edit is first:
            yield together


def _of_manual(fix: Fix, step: ManualStep, wording: Wording) -> Fix:
    """Describe a manual step. For a change of the template, add its dip and where it lasts."""
    if not step.in_template:
        return fix.with_description(step.action, (*step.untested_rows, *step.diff_rows))
    restart = restart_of(fix.edits, wording)
    place = template_source(step, wording)
    steps = (place.step,) if place.step.owner else fix.steps
    fix = replace(fix, steps=steps)
    rows = *step.untested_rows, *_restart_rows(fix, restart), *place.rows
    if place.step.command and place.step.owner:  # it patches an operator's resource instead
        return replace(fix, diffs=()).with_description(step.action, rows)
    return fix.with_description(step.action, (*rows, *step.diff_rows))


def _warning(fix: Fix, wording: Wording) -> str:
    return next(filter(None, (edit.warning(wording, fix.harm) for edit in fix.edits)), "")


# Effects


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
        yield from outcome_rows(fix.outcome, wording, rollout, _where(fix))
        spares = wording.baseline and wording.baseline.victims and not fix.outcome.harm.most
        if spares and AddNode.code in fix.codes and not wording.new:
            yield Row(Label.UNSURE, "until the new nodes are Ready, the evictions may still happen")


def _where(fix: Fix) -> str:
    """Name the nodes that the pod then fits; empty if the instruction has said that."""
    nodes = fix.nodes or (fix.outcome.nodes[:1] if fix.outcome else ())
    if not nodes or all(isinstance(edit, AddNode) for edit in fix.edits):
        return ""
    return best_names(["the new node" if is_new_node(n) else n for n in nodes], fix.other_nodes)


def _unsimulated_rows(fix: Fix, wording: Wording) -> Iterator[Row]:
    """Yield what is known of a fix without an outcome, from the replay of one pod."""
    if fix.is_for_second_cause:
        yield not_simulated("removes the pod's second obstacle")
    elif fix.replayed and fix.nodes:
        yield result_row("one pod fits a node")
        yield Row(Label.UNSURE, "whether all pods then start was not simulated")
    elif not any(row.label is Label.RESULT and row.is_replayed for row in fix.notes):
        yield not_simulated(fix.advice.result if fix.advice else "")
    if fix.evicts:
        yield Row(
            Label.HARM, f"evicts {wording.pods(fix.evicts)} to schedule one pod", is_replayed=True
        )
    if fix.is_estimate:
        yield Row(Label.UNSURE, "that number is estimated from the requests of the waiting pods")
    if fix.advice and fix.advice.why_untested:
        yield Row(Label.UNSURE, fix.advice.why_untested)


def _restart_rows(fix: Fix, restart: RestartPrice) -> Iterator[Row]:
    yield from (dip.row for dip in fix.dips)
    is_said = any(isinstance(edit, RestartElsewhere) for edit in fix.edits)
    if restart.starts_rollout and not (fix.dips or is_said):
        yield Row(Label.HARM, "starts a rollout, which replaces its running pods")
