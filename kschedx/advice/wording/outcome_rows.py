"""The Result and Harm rows of an Outcome. No other code says what a fix achieves."""

import enum
from collections.abc import Iterator, Sequence

from kschedx.advice.edits.edit import Wording
from kschedx.base.words import format_count, inflect, join_names, noun_and_names
from kschedx.diagnosis.rows.effects import dip_clause
from kschedx.diagnosis.rows.evictions import all_victims, describe_workloads, eviction_rows
from kschedx.diagnosis.rows.losses import (
    doubt_rows,
    harm_row,
    loss_rows,
    lost_claim_rows,
    lost_data_rows,
)
from kschedx.diagnosis.rows.outcomes import (
    Dip,
    both_or_all,
    describe_stop,
    growth,
    scheduled_pods,
    what_stops_the_rest,
    why_uncertain,
)
from kschedx.diagnosis.rows.row import Label, Row, not_simulated, result_row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import worse_than
from kschedx.replay.simulate.outcome import DrainEndState, Outcome, StopCode


class RolloutAfterFix(enum.Enum):
    """The rollout that follows a fix. The value is its name in a Result row."""

    RUNNING = "the rollout"
    NEW = "the resulting rollout"
    BACK = "the rollback"


def outcome_rows(
    outcome: Outcome,
    wording: Wording,
    rollout: RolloutAfterFix = RolloutAfterFix.RUNNING,
    where: str = "",
) -> Iterator[Row]:
    """Yield what a fix achieves, what it adds to the harm, and what is not certain.

    `where` names the nodes that a single pod gets, such as "n1 or n2". It is left out if empty.
    """
    if outcome.not_checked:
        yield not_simulated("may not help all pods")
        yield Row(Label.UNSURE, outcome.not_checked)
    else:
        yield from _result_rows(outcome, wording, rollout, where)
    yield from _harm_rows(outcome, wording)
    if outcome.assumptions and outcome.replaces_pods:
        yield Row(Label.UNSURE, f"assumes that {join_names(outcome.assumptions)}")


def recreation_rows(outcome: Outcome, wording: Wording, *, is_pod: bool) -> Iterator[Row]:
    """Yield the rows for deleting an object, so that the API server accepts its new manifest."""
    if is_pod or (outcome.reaches_goal and not outcome.not_checked):  # only controllers have goals
        pods = "pod becomes" if is_pod else "pods become"
        yield result_row(f"the manifest is accepted, and the {pods} Ready")
        yield from eviction_rows(outcome, wording)
    else:
        yield from outcome_rows(outcome, wording)


def _result_rows(
    outcome: Outcome, wording: Wording, rollout: RolloutAfterFix, where: str
) -> Iterator[Row]:
    shown = outcome.best if outcome.may_fail else outcome
    added = growth(shown)
    text = _achievement(shown, wording, rollout, "" if added else where)
    if wording.baseline and wording.baseline.victims and not outcome.harm.most:
        text += ", without an eviction"
    if added:
        text = f"{added}, and {text}"
    if outcome.may_fail:
        yield result_row(f"at best, {text}")
        yield Row(Label.UNSURE, why_uncertain(outcome, wording))
    elif rest := what_stops_the_rest(outcome, wording):
        yield result_row(f"{text}: {rest}")
    else:
        yield result_row(text)
    # A nominated pod gets its node with or without the fix.
    nominated = {pod.key for pods in wording.cluster.nominated.values() for pod in pods}
    others = [key for key in shown.others_placed if key not in nominated]
    if shown.reaches_goal and others:
        pods = inflect(len(others), wording.pods(others), f"{len(others)} pods of other workloads")
        yield Row(Label.RESULT, f"also schedules {pods}", is_replayed=True)


def _achievement(outcome: Outcome, wording: Wording, rollout: RolloutAfterFix, where: str) -> str:
    stop = outcome.stop
    rolls = outcome.replaces_pods or rollout is RolloutAfterFix.BACK
    if rolls and stop is None:
        pods = inflect(outcome.wanted, "its pod", f"{both_or_all(outcome.wanted)} pods")
        scheduled = f", with {pods} scheduled" if outcome.waiting and outcome.wanted else ""
        return f"{rollout.value} completes{scheduled}"
    if rolls and stop is not None and not (outcome.reaches_goal and outcome.waiting):
        if stop.code is StopCode.HELD:
            return f"{rollout.value} is held, as {stop.reason}"
        if (
            stop.code is StopCode.NOT_READY
            and rollout is RolloutAfterFix.BACK
            and not outcome.ready
        ):
            return "it does not help: the pods of that revision are not Ready either"
        return f"{rollout.value} stops with {outcome.ready} of {outcome.wanted} new pods Ready"
    if outcome.reaches_goal and outcome.waiting and _are_missing(wording):
        pods = inflect(
            outcome.waiting,
            "the missing pod is",
            f"{both_or_all(outcome.waiting)} missing pods are",
        )
        return f"{pods} created and scheduled"
    if outcome.placed < outcome.waiting or not (outcome.reaches_goal or outcome.waiting):
        return scheduled_pods(outcome) if outcome.best.placed else "this alone is not enough"
    if outcome.waiting > 1:
        return scheduled_pods(outcome)
    if not outcome.nodes:
        return "no pod is left Pending"
    return f"the pod is scheduled on {where}" if where else "the pod is scheduled"


def _are_missing(wording: Wording) -> bool:
    """Return whether the pods that the workload lacks have not been created."""
    stop = wording.baseline.stop if wording.baseline else None
    if stop is not None and stop.code is StopCode.REFUSED:
        return True
    return not wording.new and wording.pod.key not in wording.cluster.snapshot.all(Pod)


def _harm_rows(outcome: Outcome, wording: Wording) -> Iterator[Row]:
    if dip := Dip.of(outcome, wording, wording.baseline):
        yield dip.row
    if (
        outcome.victims
        and wording.baseline
        and wording.baseline.harm.figures == outcome.harm.figures
    ):
        yield Row(Label.NOTE, f"still {all_victims(outcome, wording)}, as without this fix")
    else:
        yield from eviction_rows(outcome, wording)
    anyway = wording.baseline.displaced if wording.baseline else ()
    if len(outcome.displaced) > max(outcome.harm.most_pending, len(anyway)):
        yield Row(Label.HARM, f"leaves {wording.pods(outcome.displaced)} Pending", is_replayed=True)
    for stuck in outcome.stuck_neighbours:
        name = describe_workloads([stuck.workload], wording)
        verb = "gets" if stuck.is_certain else "may get"
        ready = f"{stuck.ready} of {format_count(stuck.wanted, 'pod')} Ready"
        why = describe_stop(stuck.stop, "a new pod")
        yield harm_row(f"the rollout of {name} {verb} stuck with {ready}: {why}")


# The rows on the result of a fix for a drain or a node upgrade, and on the harm that it adds.


def drain_rows(outcome: Outcome, end_state: DrainEndState, wording: Wording) -> Iterator[Row]:
    """Yield how a drain ends with a fix, and the harm that the fix adds."""
    baseline = wording.baseline or outcome
    anyway = baseline.drain or end_state
    if anyway.completes:
        yield result_row("no evicted pod stays Pending")
    else:
        yield result_row(f"the {'drain' if anyway.cordoned else 'upgrade'} completes")
    if others := outcome.others_placed:
        yield Row(Label.RESULT, f"also schedules {wording.pods(others)}", is_replayed=True)
    added = worse_than(end_state.effects, anyway.effects)
    yield from lost_claim_rows(end_state, anyway)
    yield from loss_rows(added, wording, suffix=_while_cordoned(end_state))
    short = {each.workload for each in end_state.effects if each.is_short}
    waiting = [e.workload for e in end_state.workloads if e.pending and e.workload not in short]
    yield from _pending_rows(waiting, end_state, wording)
    if same := [e for e in end_state.effects if e.is_harmed and e.unplaced and e not in added]:
        names = describe_workloads([each.workload for each in same], wording)
        yield harm_row(f"evicted pods of {names} still stay Pending")
    # Any drain lowers Ready pods for a moment. It is a fix's price only for one that a budget kept.
    kept = {each.owner for each in anyway.effects if not each.dips}
    if dip := dip_clause([each for each in added if each.owner in kept]):
        yield harm_row(dip)
    yield from lost_data_rows(end_state, wording, anyway)
    yield from doubt_rows(added)
    breaks_more = set(outcome.broken_budgets) - set(baseline.broken_budgets)
    suffer_more = {each.workload for each in added if each.goes_down}
    preempts_them = any(each.workload in suffer_more for each in outcome.preempted)
    if breaks_more or preempts_them or set(outcome.victims) - set(baseline.victims):
        yield from eviction_rows(outcome, wording, with_fates=False)
    if outcome.assumptions:
        yield Row(Label.UNSURE, f"assumes that {join_names(outcome.assumptions)}")


def _pending_rows(
    waiting: Sequence[ObjectName], end_state: DrainEndState, wording: Wording
) -> Iterator[Row]:
    """Yield the workloads that keep their Ready pods, but have a Pending one in the end."""
    stays = f"stays Pending{_while_cordoned(end_state)}"
    tied = {claim: owner for owner, claim in end_state.tied_claims if owner in waiting}
    if tied:
        names = describe_workloads(list(dict.fromkeys(tied.values())), wording)
        volumes = f"{inflect(len(tied), 'volume', 'volumes')} of {noun_and_names('claim', [*tied])}"
        yield harm_row(
            f"the replacement of the old pod of {names} {stays}: it needs the local {volumes}"
        )
    if others := [each for each in waiting if each not in tied.values()]:
        yield harm_row(f"a new pod of {describe_workloads(others, wording)} {stays}")


def _while_cordoned(end_state: DrainEndState) -> str:
    if not (cordoned := end_state.cordoned):
        return ""
    return f" while {inflect(len(cordoned), f'{cordoned[0]} is', 'the nodes are')} cordoned"
