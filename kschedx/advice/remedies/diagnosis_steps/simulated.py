"""Simulates the steps of a diagnosis that are edits of the cluster, so that none is shown untested.

A diagnosis may call for a step such as "Mark StorageClass gp3 as the default". If the search for
fixes finds that its edits work, the search's fix takes the place of the step. The remedy here
simulates the steps that are left over, and the card shows them with whatever result they have.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edits, are_supported
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trial import Trial
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.leads.actors import Actor
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.names import object_name
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.rows.row import assumption_row, result_row


def simulated_step(fix: Fix, pod: Pod, outcomes: OutcomeSimulator) -> Fix:
    """Return a manual step as the fix that makes its edits, with the outcome for `pod`'s workload.

    Return `fix` itself if it has no edits, or if they cannot be simulated.
    """
    step = fix.manual_step
    snapshot = outcomes.cluster.snapshot
    if (
        not (step and step.edits and are_supported(step.edits, snapshot))
        or snapshot.coverage.has_excerpts
    ):
        return fix
    outcome = outcomes.outcome_of(step.edits, pod)
    if outcome and outcome.stop and _corrects_unread_field(step.edits, pod):
        steps = [edit.step(pod, outcomes.cluster) for edit in step.edits]
        outcome = outcomes.of_steps(steps, step.edits, pod) or outcome
    return fix if outcome is None else _as_edits(fix).with_outcome(outcome)


def _corrects_unread_field(edits: Edits, pod: Pod) -> bool:
    """Return whether a wrong value is in a field that `Pod` lacks, so that no edit can reach it."""
    return any(isinstance(edit, CorrectValue) and edit.apply_to_pod(pod) == pod for edit in edits)


def _as_edits(fix: Fix) -> Fix:
    """Return a manual step as its edits, which keep the step's words and its kind."""
    step = fix.manual_step
    assert step is not None
    return replace(
        fix,
        edits=step.edits,
        delivery=Delivery(),
        trial=Trial(),
        source_step=step,
        remedy_kind_override=step.remedy,
    )


def _simulated_for_actor(fix: Fix, actor: Actor, outcomes: OutcomeSimulator) -> Fix:
    """Return a step that lets an agent's DaemonSet onto a node, with its simulated result.

    What the agent then does for the waiting pod, such as offering a GPU, is outside the simulation.
    """
    daemon_set = actor.program.workload if actor.program else None
    if daemon_set is None:
        return fix
    pod = pod_from_template(daemon_set.template, daemon_set, daemon_set.name, {}, "")
    outcome = simulated_step(fix, pod, outcomes).outcome
    if outcome is None or outcome.not_checked:
        return fix
    name = object_name(daemon_set)
    if actor.node not in outcome.nodes or not outcome.reaches_goal:
        row = result_row(f"this alone is not enough for {name} to run on {actor.node}")
        return _as_edits(fix).marked_uncertain().with_rows(row)
    return (
        _as_edits(fix)
        .marked_uncertain()
        .with_rows(
            result_row(f"{name} gets a pod on {join_few_names(outcome.nodes)}"),
            assumption_row(f"then {actor.need.result_clause}"),
        )
    )


def _simulate_remaining_steps(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the simulated form of each step with edits that no remedy has replaced."""
    investigation = search.problem.investigation
    outcomes = search.outcome_simulator
    if investigation is None or outcomes is None or search.is_tested_with_change:
        return
    has_node = investigation.evidence.placement is not None
    actor_by_edits = proposals_for(investigation).actor_by_edits
    for fix in list(search.fixes):
        step = fix.manual_step
        # A rollback has a remedy of its own.
        if not (step and step.edits) or isinstance(step.edits[0], UndoRollout):
            continue
        if actor := actor_by_edits.get(step.edits):
            simulated = _simulated_for_actor(fix, actor, outcomes)
        else:
            simulated = simulated_step(fix, search.pod, outcomes)
        # A simulation knows only some of the reasons for which a pod on a node does not start.
        is_conclusive = not has_node or (simulated.outcome and simulated.outcome.stop is None)
        if simulated is not fix and is_conclusive:
            yield simulated


REMEDY: Final[Remedy] = Remedy(revise=_simulate_remaining_steps)
