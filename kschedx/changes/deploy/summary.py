"""What the commands of a script report themselves, apart from its rollouts and drains."""

from collections.abc import Iterator, Sequence
from itertools import dropwhile

from kschedx.base.record import replace
from kschedx.base.words import agree, format_count, spellings
from kschedx.changes.deploy.accounting import short_name
from kschedx.changes.deploy.kind_roles import admitted_resources
from kschedx.changes.deploy.mistakes import mistakes_in
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.steps import CommandEnd
from kschedx.changes.deploy.undone import undoing
from kschedx.changes.deploy.waits import why_in_vain
from kschedx.changes.risks.risk import Doubt, DoubtCode, Risk, RiskCode, would
from kschedx.changes.scenarios.missing_pods import failure_of, why_missing, why_undecided
from kschedx.changes.scenarios.summary import Summary
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, format_rounded
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.controllers.job import seconds_left
from kschedx.replay.simulate.effect import BARE_POD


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
        own += (risk for write in request.changes for risk in _later_deadline(write, run))
        own += (risk for write in request.changes for risk in undoing(write, run.scenario.snapshot))
        risks += (replace(risk, line=line) for risk in own)
        doubts += (
            replace(doubt, line=line) for doubt in (*request.doubts, *_possible_refusals(writes))
        )
    doubts += _after_new_webhooks(run)
    rows = tuple(Row(Label.NOTE, text) for text in _notes(run))
    return Summary(
        rows=rows, outlook=" ".join(_flow(run)), risks=tuple(risks), doubts=tuple(doubts)
    )


def _later_deadline(write: Write, run: SimulatedScript) -> Iterator[Risk]:
    """Yield a running Job whose new deadline comes after the end of the simulation."""
    left = seconds_left(write.old, write.new, run.scenario.snapshot)
    if left is not None and left > CONTROLLER_SECONDS:
        clause = f"{write.name} would fail unless it completes within {format_rounded(left)}"
        yield Risk(RiskCode.DEADLINE, write.name, clause, is_certain=False)


def _possible_refusals(writes: Sequence[Write]) -> Iterator[Doubt]:
    for write in (each for each in writes if each.doubts):
        message = f"{write.name}: {write.doubts[0].message}"
        yield Doubt(message, code=DoubtCode.MAY_BE_REFUSED, objects=(write.name,))


def _after_new_webhooks(run: SimulatedScript) -> Iterator[Doubt]:
    """Yield the first write that each changed webhook sees. Its server may not run yet."""
    watched: dict[ObjectName, set[str]] = {}
    for end in run.ends:
        for write in (*end.request.other_writes, *end.request.writes):
            words = set(spellings(write.name.kind.partition(".")[0]))
            for hook in [name for name, resources in watched.items() if resources & words]:
                del watched[hook]
                message = f"{hook} may refuse {short_name(write.name)}"
                yield Doubt(message, line=_line(end, run), code=DoubtCode.POLICY, objects=(hook,))
            is_webhook = write.name.kind.endswith("WebhookConfiguration") and write.after
            if is_webhook and write.old is None:
                watched[write.name] = admitted_resources(write.after or {}) or set()


def with_line_of_drain(drain: Summary, run: SimulatedScript) -> Summary:
    """Return the summary of a script's drains, with the line of the one that does not end."""
    line = next((_line(end, run) for end in run.ends if end.is_stuck_drain), 0)
    stops = RiskCode.STUCK, RiskCode.REFUSED
    risks = (replace(risk, line=line) if risk.code in stops else risk for risk in drain.risks)
    return replace(drain, risks=tuple(risks))


def _line(end: CommandEnd, run: SimulatedScript) -> int:
    """Return the line of a command; 0 if the script has no other."""
    return end.command.line if run.has_lines else 0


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
        is_certain = not end.request.may_interrupt
        verb = would(is_certain=is_certain)
        clause = f"{end.command.name} {verb} stop the script before line {change.line}"
        yield Risk(code, None, clause, end.request.interruption, is_certain)


def _unfinished(run: SimulatedScript) -> Iterator[Risk]:
    """Yield the Jobs and single pods that do not start, or fail. They have no rollout."""
    for owner in run.unfinished:
        if owner not in run.rollouts and not why_undecided(run.world, owner):
            why = why_missing(run.world, owner)
            what = "not start" if owner.kind == BARE_POD else "not get its pods"
            clause = f"{owner} would {'fail' if failure_of(run.world, owner) else what}"
            yield Risk(RiskCode.STUCK, ObjectName(*owner), clause, why.reason, rows=why.rows)


def _notes(run: SimulatedScript) -> Iterator[str]:
    requests = [end.request for end in run.ends]
    yield from dict.fromkeys(note for request in requests for note in request.notes)


def _flow(run: SimulatedScript) -> Iterator[str]:
    """Yield what bash does after a command has failed."""
    failed = (end for end in run.ends if end.fails and not end.request.interruption)
    if any(end.whole is not run.ends[-1].whole for end in failed):
        yield "The script goes on after a command has failed."
    if left := len(run.commands) - len({id(end.whole) for end in run.ends}):
        yield f"{format_count(left, 'command')} {agree(left, 'is', 'are')} not reached."
