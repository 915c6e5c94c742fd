"""What the commands of a script report themselves, apart from its rollouts and drains."""

from collections.abc import Iterator
from itertools import dropwhile

from kschedx.api.pod import Pod
from kschedx.api.workloads.workload import Workload
from kschedx.base.record import replace
from kschedx.base.words import agree, format_count, join_all
from kschedx.cluster.ownership import Owner, owner_of
from kschedx.cluster.references import ObjectName
from kschedx.deploy.mistakes import mistakes_in
from kschedx.deploy.simulated import SimulatedScript
from kschedx.deploy.steps import CommandEnd
from kschedx.deploy.undone import undoing
from kschedx.deploy.waits import why_in_vain
from kschedx.risks.risk import Doubt, Risk, RiskCode
from kschedx.rows.row import Label, Row
from kschedx.scenarios.missing_pods import why_missing, why_undecided
from kschedx.scenarios.summary import Summary
from kschedx.simulate.effect import BARE_POD


def script_summary(run: SimulatedScript) -> Summary:
    """Return the refusals, the waits that do not end, the doubts and the notes of the commands."""
    risks, doubts = list(_unfinished(run)), list[Doubt]()
    for position, end in enumerate(run.ends):
        line, request = _line(end, run), end.request
        own = [
            *_refusals(end),
            *_stop(run, position),
            *_interruption(run, position),
            *request.risks,
        ]
        writes = *request.writes, *request.other_writes
        own += (risk for write in writes for risk in mistakes_in(write))
        own += (risk for write in request.changes for risk in undoing(write, run.scenario.snapshot))
        risks += (replace(risk, line=line) for risk in own)
        doubts += (Doubt(text, line=line) for text in request.unknown)
        doubts += (Doubt(f"{w.name}: {d.message}", line=line) for w in writes for d in w.doubts[:1])
        doubts += (Doubt(text, is_about_outcome=False, line=line) for text in request.doubts)
    rows = tuple(Row(Label.NOTE, text) for text in _notes(run))
    return Summary(
        rows=rows, outlook=" ".join(_flow(run)), risks=tuple(risks), doubts=tuple(doubts)
    )


def with_line_of_drain(drain: Summary, run: SimulatedScript) -> Summary:
    """Return the summary of a script's drains, with the line of the one that does not end."""
    line = next((_line(end, run) for end in run.ends if end.is_stuck_drain), 0)
    stops = RiskCode.STUCK, RiskCode.REFUSED
    risks = (replace(risk, line=line) if risk.code in stops else risk for risk in drain.risks)
    return replace(drain, risks=tuple(risks))


def _line(end: CommandEnd, run: SimulatedScript) -> int:
    """Return the line of a command; 0 if the script has no other."""
    commands = run.commands
    return end.command.line if commands[0].line != commands[-1].line else 0


def _refusals(end: CommandEnd) -> Iterator[Risk]:
    for error in end.request.refusals:
        rows = (Row(Label.NOTE, error.hint),) if error.hint else ()
        yield Risk(
            RiskCode.REFUSED, None, f"{end.command.name} would fail", error.message, rows=rows
        )


def _stop(run: SimulatedScript, position: int) -> Iterator[Risk]:
    """Yield the risk of a stuck command, unless the analysis of a rollout or a drain has it."""
    end, world = run.ends[position], run.world
    clause = f"{end.command.name} would get stuck"
    if end.is_stuck_drain and any(earlier.is_stuck_drain for earlier in run.ends[:position]):
        yield Risk(RiskCode.STUCK, None, f"{clause} too")
    if end.awaited is None or world.not_checked:
        return
    owner = world.store.top_owner(owner_of(end.awaited.metadata) or Owner.of(end.awaited))
    if isinstance(end.awaited, Workload):
        owner = Owner.of(end.awaited)
    if owner in run.rollouts and not run.rollouts[owner].succeeds:
        return
    then = run.until(lambda other: other.command == end.command)
    why = why_in_vain(end.awaited, then.result.simulation, run.scenario.control_plane)
    name = ObjectName(*owner) if isinstance(end.awaited, Pod | Workload) else None
    yield Risk(RiskCode.STUCK, name, clause, why.reason, rows=why.rows)


def _interruption(run: SimulatedScript, position: int) -> Iterator[Risk]:
    """Yield a risk if a command that only reads keeps the script from its next change."""
    end, reached = run.ends[position], {id(each.whole) for each in run.ends}
    if not end.request.interruption:
        return
    later = dropwhile(lambda command: command is not end.whole, run.commands)
    changes = (command for command in later if command.may_change)
    if (change := next(changes, None)) is not None and id(change) not in reached:
        code = RiskCode.STUCK if end.request.never_ends else RiskCode.REFUSED
        clause = f"{end.command.name} would stop the script before line {change.line}"
        yield Risk(code, None, clause, end.request.interruption)


def _unfinished(run: SimulatedScript) -> Iterator[Risk]:
    """Yield the Jobs and single pods that do not start. They have no rollout."""
    for owner in run.unfinished:
        if owner not in run.rollouts and not why_undecided(run.world, owner):
            why = why_missing(run.world, owner)
            clause = f"{owner} would not {'start' if owner.kind == BARE_POD else 'get its pods'}"
            yield Risk(RiskCode.STUCK, ObjectName(*owner), clause, why.reason, rows=why.rows)


def _notes(run: SimulatedScript) -> Iterator[str]:
    requests = [end.request for end in run.ends]
    if kinds := sorted({kind for request in requests for kind in request.not_simulated}):
        yield (
            f"not simulated: what the written {join_all(kinds)} "
            "objects do to traffic, rights or apps"
        )
    yield from dict.fromkeys(note for request in requests for note in request.notes)


def _flow(run: SimulatedScript) -> Iterator[str]:
    """Yield what bash does after a command has failed."""
    failed = (end for end in run.ends if end.fails and not end.request.interruption)
    if any(end.whole is not run.ends[-1].whole for end in failed):
        yield "The script goes on after a command has failed."
    if left := len(run.commands) - len({id(end.whole) for end in run.ends}):
        yield f"{format_count(left, 'command')} {agree(left, 'is', 'are')} not reached."
