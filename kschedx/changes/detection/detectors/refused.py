"""The steps that kubectl, Helm or the API server refuses."""

from collections.abc import Iterator, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.request import RefusedWriteError
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION
from kschedx.changes.scenarios.drain.report import DrainOutcome
from kschedx.changes.verdicts.risk import (
    DRAIN,
    ChangeOutcome,
    Risk,
    RiskCode,
    RiskTopic,
    certainty_verb,
)
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.snapshot.snapshot import Source
from kschedx.replay.apiserver.write import Write


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the refused drain, templates, commands and manifests."""
    drain = change.drain
    if drain and (blocked := drain.first_blocked) and blocked[0].why in NEEDED_OPTION:
        is_certain = drain.outcome is DrainOutcome.STUCK
        clause = f"{drain.subject} {certainty_verb(is_certain=is_certain)} fail"
        risk = Risk(RiskCode.REFUSED, None, clause, change.summaries[DRAIN].cause, is_certain)
        yield replace(
            risk, outcome=ChangeOutcome.STUCK, line=change.line_of_stuck_drain, part=DRAIN
        )
    for each in (each for each in change.rollouts if each.run.is_refused):
        owner = each.worst.owner
        clause = f"{each.subject} would be refused"
        risk = Risk(RiskCode.REFUSED, each.name, clause, change.summaries[owner].reason)
        yield replace(risk, outcome=ChangeOutcome.STUCK, part=owner)
    for command in change.commands:
        end = command.end
        line = command.line
        for error in end.request.refusals:
            rows = (Row(Label.NOTE, error.hint),) if error.hint else ()
            rows = (*_places(error, end.request.refused), *rows)
            if command.is_last_write:
                rows = (*rows, *_still_changed(end.writes))
            clause = f"{end.command.name} would fail"
            risk = Risk(RiskCode.REFUSED, None, clause, error.message, rows=rows, line=line)
            writes = [error.write] if isinstance(error, RefusedWriteError) else end.request.refused
            yield replace(risk, refused=tuple((w.name, w.refusals[0].field) for w in writes))
        if (clause := command.interruption) and not end.request.never_ends:
            why = end.request.interruption
            is_certain = not end.request.may_interrupt
            yield Risk(RiskCode.REFUSED, None, clause, why, is_certain, line=line)
    for topic, origin in change.refusals:
        code = RiskCode.SIDE_EFFECT if topic is RiskTopic.DROPPED_FIELD else RiskCode.REFUSED
        risk = Risk.of(code, topic, origin)
        refused = ((origin.object, origin.about),)
        yield replace(risk, is_certain=topic is not RiskTopic.UNKNOWN_FIELD, refused=refused)


def _still_changed(writes: Sequence[Write]) -> Iterator[Row]:
    """Yield a row on the other objects of a command, which goes on after a refusal."""
    names: dict[str, list[str]] = {
        verb: [] for verb in ("deletes", "rolls out", "creates", "changes", "writes")
    }
    for write in writes:
        if not (write.refusals or write.may_be_unchanged):
            names[_verb_for(write)].append(str(write.name))
        elif write.old is None and not (write.refusals or write.is_compared):
            names["writes"].append(str(write.name))  # the input does not say whether it exists
    if clauses := [f"{verb} {join_few_names(each)}" for verb, each in names.items() if each]:
        yield Row(Label.NOTE, f"the command still {', and '.join(clauses)}")


def _verb_for(write: Write) -> str:
    new = write.new
    if write.is_deletion:
        return "deletes"
    if write.starts_rollout and isinstance(new, Rollable) and new.replaces_pods and not new.paused:
        return "rolls out"
    return "creates" if write.old is None and write.before is None else "changes"


def _places(error: KschedxError, refused: Sequence[Write]) -> Iterator[Row]:
    """Yield the file and the line of the field that an error is about."""
    from kschedx.model.snapshot.files.field_positions import ManifestText

    for write in refused:
        named = write.named
        refusal = write.refusals[0]
        if named and named.file and f"{write.name}: {refusal.message}" in error.message:
            text = ManifestText(named.file.name, named.file.text.encode())
            place = write.name.kind.partition(".")[0], named.namespace, named.name, named.file.line
            found = (text.find(*place, each.path) for each in suspects.of_invalid(refusal))
            field = next(filter(None, found), None)
            source = field.place if field else Source(named.file.name, named.file.line)
            yield Row(Label.WHERE, str(source))
