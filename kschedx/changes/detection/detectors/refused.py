"""Detects the steps of a change that kubectl, Helm or the API server refuses.

For example, the API server refuses a new selector for a Deployment, and `kubectl drain` refuses a
node that has a pod without a controller. The simulation has recorded these refusals already, and
this module turns them into risks.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.request import RefusedPodError, RefusedWriteError
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import RefusedChange
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import (
    DRAIN,
    ChangeOutcome,
    Risk,
    RiskCode,
    RiskTopic,
    certainty_verb,
)
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.snapshot.snapshot import Source
from kschedx.replay.apiserver.write import Deleted, Refused, Write
from kschedx.rows.row import Label, Row
lazy from kschedx.input.files.field_positions import ManifestText


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each refused drain, pod template, command and manifest."""
    yield from _refused_drain(change)
    yield from _refused_rollouts(change)
    yield from _refused_commands(change)
    yield from (risk_of_refusal(topic, origin) for topic, origin in change.refusals)


def _refused_drain(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk if `kubectl drain` refuses a node for lack of an option, such as --force."""
    drain = change.drain
    if not drain or not (first_blocked := drain.first_blocked):
        return
    blocked_pod, _ = first_blocked
    if blocked_pod.block_reason in NEEDED_OPTION:
        is_certain = drain.outcome is ChangeOutcome.STUCK
        clause = f"{drain.change_text} {certainty_verb(is_certain=is_certain)} fail"
        nodes = drain.worst_run.maintenance.nodes
        subject = RiskSubject.of(Aspect.DRAIN, *nodes, blocked_pod.block_reason, is_certain)
        cause = change.summaries[DRAIN].cause
        risk = Risk(RiskCode.REFUSED, None, clause, cause, is_certain, subject=subject)
        yield replace(
            risk,
            outcome_override=ChangeOutcome.STUCK,
            script_line=change.line_of_stuck_drain,
            change_part=DRAIN,
        )


def _refused_rollouts(change: ChangeResult) -> Iterator[Risk]:
    for rollout in change.rollouts:
        if rollout.is_refused:
            owner = rollout.worst_run.owner
            clause = f"{rollout.change_text} would be refused"
            risk = Risk(RiskCode.REFUSED, rollout.name, clause, change.summaries[owner].reason)
            yield replace(risk, outcome_override=ChangeOutcome.STUCK, change_part=owner)


def _refused_commands(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each error of a script's commands, and for each that ends the script."""
    for command in change.commands:
        end = command.end
        line = command.line
        refused_pods = {
            error.write.name for error in end.request.refusals if isinstance(error, RefusedPodError)
        }
        accepted_writes = [write for write in end.writes if write.name not in refused_pods]
        for error in end.request.refusals:
            hint_rows = (Row(Label.NOTE, error.hint),) if error.hint else ()
            rows = (*_location_rows(error, end.request.refused_writes), *hint_rows)
            # A later part of the command, such as Helm's rollback, may undo the accepted writes.
            if command.is_last_write:
                rows = (*rows, *_still_changed_rows(accepted_writes))
            clause = f"{end.command.name} would fail"
            subject = RiskSubject.of(Aspect.COMMAND, end.command.name, error.subject)
            risk = Risk(
                RiskCode.REFUSED,
                None,
                clause,
                error.message,
                rows=rows,
                script_line=line,
                subject=subject,
            )
            writes = (
                [error.write]
                if isinstance(error, RefusedWriteError)
                else end.request.refused_writes
            )
            refused_fields = tuple((write.name, write.first_refusal.field) for write in writes)
            yield replace(risk, refused_fields=refused_fields)
        # A read-only command can end a script too, such as `kubectl diff` under `set -e`.
        # One that `never_ends` is left to the detector `stuck`.
        if (clause := command.interruption_clause) and not end.request.never_ends:
            why = end.request.interruption_reason
            is_certain = not end.request.is_interruption_uncertain
            subject = RiskSubject.of(Aspect.INTERRUPTION, end.command.name, line, is_certain)
            yield Risk(
                RiskCode.REFUSED, None, clause, why, is_certain, script_line=line, subject=subject
            )


def risk_of_refusal(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk that a manifest is refused, or loses a field."""
    # If the deploy tool drops an unknown field, the write succeeds but loses that setting.
    code = RiskCode.SIDE_EFFECT if topic is RiskTopic.DROPPED_FIELD else RiskCode.REFUSED
    risk = Risk.of(code, topic, origin)
    refused_fields = ((origin.object, origin.about),)
    # Whether an unknown field is refused depends on how the manifest is applied.
    is_certain = topic is not RiskTopic.UNKNOWN_FIELD
    if isinstance(origin.facts, RefusedChange) and origin.facts.refused_field.has_exception:
        is_certain = False
    return replace(risk, is_certain=is_certain, refused_fields=refused_fields)


def _still_changed_rows(writes: Sequence[Write]) -> Iterator[Row]:
    """Yield a row that names the objects which a command changes in spite of a refusal.

    A refusal of one object does not keep the command from writing its other objects.
    """
    names_by_verb: dict[str, list[str]] = {
        verb: [] for verb in ("deletes", "rolls out", "creates", "changes", "writes")
    }
    for write in writes:
        # Helm's merge may take defaults out of the typed object, which the server fills in again.
        keeps_fields = write.before.typed_object and write.is_fully_compared and not write.changes
        if isinstance(write, Refused) or (keeps_fields and not write.starts_rollout):
            continue
        if write.before.unknown and not isinstance(write, Deleted):
            names_by_verb["writes"].append(str(write.name))
        elif not write.may_be_unchanged:
            names_by_verb[_verb_for(write)].append(str(write.name))
        elif write.before.typed_object is None and not write.is_fully_compared:
            names_by_verb["writes"].append(str(write.name))
    clauses = [f"{verb} {join_few_names(names)}" for verb, names in names_by_verb.items() if names]
    if clauses:
        yield Row(Label.NOTE, f"the command still {', and '.join(clauses)}")


def _verb_for(write: Write) -> str:
    new = write.after.typed_object
    if isinstance(write, Deleted):
        return "deletes"
    if write.starts_rollout and isinstance(new, Rollable) and new.replaces_pods and not new.paused:
        return "rolls out"
    return "changes" if write.before.is_stored else "creates"


def _location_rows(error: KschedxError, refused: Sequence[Refused]) -> Iterator[Row]:
    """Yield the file and the line of each refused field that the error is about."""
    if not isinstance(error, RefusedWriteError):
        return
    for write in refused:
        named = write.requested_object
        refusal = write.first_refusal
        # A file may have the same object twice.
        is_of_error = (write.name, refusal) == (error.write.name, error.write.first_refusal)
        if not (named and named.file and is_of_error):
            continue
        text = ManifestText(named.file.name, named.file.text.encode())
        kind = write.name.kind.partition(".")[0]
        positions = (
            text.find(kind, named.namespace, named.name, named.file.line, suspect.path)
            for suspect in suspects.fields_for_invalid(refusal)
        )
        position = next(filter(None, positions), None)
        # If the manifest does not have the field, point at the start of the object.
        source = position.place if position else Source(named.file.name, named.file.line)
        yield Row(Label.WHERE, str(source))
