"""What was not read or is not simulated, and could hide a risk."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.base.words import kind_spellings
from kschedx.changes.deploy.accounting import short_name
from kschedx.changes.deploy.kind_roles import admitted_resources
from kschedx.changes.detection.failed_starts import doubt_code, start_origin
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.report import DrainOutcome
from kschedx.changes.scenarios.missing_input import SAVE_ALL_PODS
from kschedx.changes.scenarios.missing_pods import why_undecided
from kschedx.changes.scenarios.summary import ENDLESS, undecided_summary, unread_budgets
from kschedx.changes.verdicts.origin import OF_INPUT, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.diagnosis.rows.effects import effect_workload_name
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.missing_facts import unseen_pods
from kschedx.model.cluster.ownership import Owner, pods_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.replay.simulate.effect_reader import active_pods_of

if TYPE_CHECKING:
    from kschedx.changes.deploy.command_results import CommandResult


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the doubts of the parts, the commands, the written objects and the whole simulation."""
    of_parts = [doubt for each in change.rollouts if (doubt := each.doubt)]
    if change.drain and change.drain.outcome is DrainOutcome.NOT_CHECKED:
        why = change.drain.summarizer(change.effects).not_checked()
        of_parts = [why.as_doubt, *change.drain.worst.doubts, *of_parts]
    yield from of_parts
    yield from _of_commands(change)
    yield from _of_starts(change.doubted_starts, is_about_outcome=True)
    if change.unknowns is not None:
        yield from change.unknowns
    elif not of_parts:
        yield from _of_simulation(change)
    yield from _of_effects(change)
    yield from _of_missing_pods(change)
    yield from change.restarts.doubts() if change.restarts else ()
    yield from change.next_runs.doubts() if change.next_runs else ()
    yield from _of_starts(change.start_obstacles, is_about_outcome=False)
    yield from _of_starts(change.replacements.doubted_starts, is_about_outcome=False)
    for write in (each for each in change.writes if each.dry_run.doubt):
        name = short_name(write.name)
        headline = f"the API server may refuse {name}"
        origin = RiskOrigin(name, headline, write.dry_run.doubt, about="dry run")
        yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)


def _of_commands(change: ChangeResult) -> Iterator[Doubt]:
    for command in change.commands:
        yield from (replace(doubt, line=command.line) for doubt in command.end.request.doubts)
        for write in (each for each in command.end.writes if each.doubts):
            message = f"{write.name}: {write.doubts[0].message}"
            code = DoubtCode.MAY_BE_REFUSED
            yield Doubt(message, line=command.line, code=code, objects=(write.name,))
    yield from _after_new_webhooks(change.commands) if change.commands else ()


def _after_new_webhooks(commands: Sequence[CommandResult]) -> Iterator[Doubt]:
    """Yield the first write that each changed webhook sees. Its server may not run yet."""
    watched: dict[ObjectName, set[str]] = {}
    for command in commands:
        end = command.end
        for write in (*end.request.other_writes, *end.request.writes):
            words = set(kind_spellings(write.name.kind.partition(".")[0]))
            for hook in [name for name, resources in watched.items() if resources & words]:
                del watched[hook]
                message = f"{hook} may refuse {short_name(write.name)}"
                yield Doubt(message, line=command.line, code=DoubtCode.POLICY, objects=(hook,))
            is_webhook = write.name.kind.endswith("WebhookConfiguration") and write.after
            if is_webhook and write.old is None:
                watched[write.name] = admitted_resources(write.after or {}) or set()


def _of_starts(
    obstacles: Iterable[tuple[ObjectName, StartObstacle]], *, is_about_outcome: bool
) -> Iterator[Doubt]:
    for name, obstacle in obstacles:
        if not obstacle.is_certain:
            origin = start_origin(name, obstacle)
            yield Doubt.of(origin, doubt_code(obstacle), is_about_outcome=is_about_outcome)


def _of_simulation(change: ChangeResult) -> Iterator[Doubt]:
    world = change.world
    is_changed = not change.summaries and world.snapshot is not world.initial.snapshot
    if not world.settled or world.not_checked:
        yield (undecided_summary(world) if world.settled else ENDLESS).as_doubt
    elif is_changed and (unseen := unseen_pods(world.snapshot)):
        yield Doubt(unseen, rows=(SAVE_ALL_PODS,), code=DoubtCode.NOT_READ)


def _of_missing_pods(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the touched workloads of which the simulation has fewer pods than their status."""
    first = change.world.initial.store
    cluster = change.before
    written = (
        Owner.of(write.old) for write in change.writes if write.old and not write.is_unchanged
    )
    for owner in dict.fromkeys((*written, *(each.owner for each in change.effects))):
        item = first.workloads.get(owner)
        if not isinstance(item, Rollable) or not (stated := item.ready_in_status):
            continue
        seen = len(active_pods_of(owner, first))
        named = len(pods_of(cluster, item))
        if seen < stated and (seen < named or not (seen and cluster.complete)):
            lacks = (
                "the ReplicaSets of"
                if seen < named
                else f"{stated - seen} of the {stated} Ready pods of"
            )
            name = ObjectName(*owner)
            origin = RiskOrigin(name, f"the input lacks {lacks} {name}", about=OF_INPUT)
            yield Doubt.of(origin, DoubtCode.NOT_READ)


def _of_effects(change: ChangeResult) -> Iterator[Doubt]:
    world = change.world
    is_failure = bool(change.world.failed_nodes)
    for effect in () if world.not_checked else change.effects:
        why = effect.not_checked if effect.is_short else ""
        if effect.is_subject and effect.owner not in change.summaries:
            why = why or why_undecided(world, effect.owner)
        if why and effect.owner not in world.starts.doubts:
            message = f"{effect_workload_name(effect)} may not get its pods: {why}"
            yield Doubt(message, is_failure or effect.is_subject)
    is_forbidden = PodDisruptionBudget.kind_name in world.snapshot.unread
    if not world.snapshot.read(PodDisruptionBudget) and any(
        e.dips and not e.goes_down and (e.is_bystander or is_forbidden) for e in change.effects
    ):
        is_about_outcome = is_failure and bool(harmed_effects(change.effects))
        yield replace(unread_budgets(world), is_about_outcome=is_about_outcome)
