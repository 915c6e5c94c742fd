"""Writes the Result, Harm and Unsure rows that tell the user what a simulated fix achieves.

An example is "Result: the rollout completes, with all 3 pods scheduled". The `Outcome` is the
result of the simulation, in the worst order of events, and `outcome.best_case` is that in the best
order. `scope.outcome_without_fix` is the outcome without the fix, so that harm which happens anyway
is not blamed on the fix.

`outcome.stop` is what keeps the workload from getting further, or None. `outcome.not_checked` says
why the result is unknown, and is empty if it is known.
"""

import enum
from collections.abc import Iterator

from kschedx.advice.edits.edit import FixScope
from kschedx.base.words import format_count, inflect, join_names, noun_and_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.replay.simulate.effect import Stop, StopCode, effects_worse_than
from kschedx.replay.simulate.outcome import DrainEndState, Outcome
from kschedx.rows.dips import all_dips, dip_rows
from kschedx.rows.effects import dip_clause
from kschedx.rows.evictions import all_victims, describe_workloads, eviction_rows
from kschedx.rows.losses import (
    doubt_rows,
    harm_row,
    loss_rows,
    lost_claim_rows,
    lost_data_rows,
)
from kschedx.rows.outcomes import (
    both_or_all,
    describe_added_nodes,
    describe_scheduled_pods,
    describe_stop,
    what_stops_the_rest,
    why_uncertain,
)
from kschedx.rows.row import Label, Row, not_simulated_row, result_row


class RolloutAfterFix(enum.Enum):
    """The rollout that follows a fix. The value is its name in a Result row."""

    RUNNING = "the rollout"
    NEW = "the resulting rollout"
    BACK = "the rollback"


def outcome_rows(
    outcome: Outcome,
    scope: FixScope,
    rollout: RolloutAfterFix = RolloutAfterFix.RUNNING,
    where: str = "",
) -> Iterator[Row]:
    """Yield what a fix achieves, what it adds to the harm, and what is not certain.

    `where` names the nodes that a single pod gets, such as "n1 or n2". It is left out if empty.
    """
    if outcome.not_checked:
        yield not_simulated_row("may not help all pods")
        yield Row(Label.UNSURE, outcome.not_checked)
    else:
        yield from _result_rows(outcome, scope, rollout, where)
    yield from _harm_rows(outcome, scope)
    if outcome.assumptions and outcome.replaces_pods:
        yield Row(Label.UNSURE, f"assumes that {join_names(outcome.assumptions)}")


def recreation_rows(outcome: Outcome, scope: FixScope, *, is_pod: bool) -> Iterator[Row]:
    """Yield the rows for deleting an object, so that the API server accepts its new manifest.

    `is_pod` says that the object is a bare pod, and not a workload.
    """
    # `reaches_goal` has a meaning only for a workload with a controller.
    if is_pod or (outcome.reaches_goal and not outcome.not_checked):
        pods = "pod becomes" if is_pod else "pods become"
        yield result_row(f"the manifest is accepted, and the {pods} Ready")
        yield from eviction_rows(outcome, scope)
    else:
        yield from outcome_rows(outcome, scope)


def _result_rows(
    outcome: Outcome, scope: FixScope, rollout: RolloutAfterFix, where: str
) -> Iterator[Row]:
    """Yield the Result rows. If success depends on the order of events, they give the best case."""
    shown = outcome.best_case if outcome.may_fail else outcome
    scale_up = describe_added_nodes(shown)  # Words such as "Karpenter adds 2 nodes", or empty.
    text = _describe_achievement(shown, scope, rollout, "" if scale_up else where)
    if scope.outcome_without_fix and scope.outcome_without_fix.victims and not outcome.may_preempt:
        text += ", without an eviction"
    if scale_up:
        text = f"{scale_up}, and {text}"
    if outcome.may_fail:
        yield result_row(f"at best, {text}")
        yield Row(Label.UNSURE, why_uncertain(outcome, scope))
    elif obstacle := what_stops_the_rest(outcome, scope):
        link = ", but" if outcome.has_only_start_left else ":"
        yield result_row(f"{text}{link} {obstacle}")
    else:
        yield result_row(text)
    # A nominated pod gets its node with or without the fix.
    nominated = {pod.key for pods in scope.cluster.nominated_pods.values() for pod in pods}
    others = [key for key in shown.others_placed if key not in nominated]
    if shown.reaches_goal and others:
        pods = inflect(
            len(others), scope.describe_pods(others), f"{len(others)} pods of other workloads"
        )
        yield Row(Label.RESULT, f"also schedules {pods}", is_from_simulation=True)


def _describe_achievement(
    outcome: Outcome, scope: FixScope, rollout: RolloutAfterFix, where: str
) -> str:
    """Return how far the rollout gets if there is one, or else how many pods are scheduled."""
    stop = outcome.stop
    has_rollout = outcome.replaces_pods or rollout is RolloutAfterFix.BACK
    if has_rollout and stop is None:
        pods = inflect(outcome.wanted, "its pod", f"{both_or_all(outcome.wanted)} pods")
        scheduled = f", with {pods} scheduled" if outcome.waiting and outcome.wanted else ""
        return f"{rollout.value} completes{scheduled}"
    # `outcome.waiting` is the number of pods that had no node before the fix, or were not created.
    places_all_waiting = outcome.reaches_goal and outcome.waiting
    if has_rollout and stop is not None and not places_all_waiting:
        return _describe_stopped_rollout(outcome, stop, rollout)
    if places_all_waiting and _pods_were_not_created(scope):
        pods = inflect(
            outcome.waiting,
            "the missing pod is",
            f"{both_or_all(outcome.waiting)} missing pods are",
        )
        return f"{pods} created and scheduled"
    falls_short = outcome.placed < outcome.waiting or not (outcome.reaches_goal or outcome.waiting)
    if falls_short and not outcome.best_case.placed:
        return "this alone is not enough"
    if falls_short or outcome.waiting > 1:
        return describe_scheduled_pods(outcome, _name_counted_pods(outcome, scope))
    if not outcome.nodes:
        return "no pod is left Pending"
    return f"the pod is scheduled on {where}" if where else "the pod is scheduled"


def _name_counted_pods(outcome: Outcome, scope: FixScope) -> str:
    """Return a phrase for the pods that `outcome.waiting` counts.

    For a planned change, those are all that it creates, even the ones that would never wait.
    """
    if not scope.is_new_pod:
        return "waiting pods"
    snapshot = scope.cluster.snapshot
    waiting = scope.cluster.waiting.values()
    pending_count = sum(top_workload(view.pod, snapshot) == outcome.workload for view in waiting)
    if outcome.waiting <= pending_count:
        return "waiting pods"
    if outcome.waiting == outcome.wanted:
        return "pods"
    return "new or waiting pods" if pending_count else "new pods"


def _describe_stopped_rollout(outcome: Outcome, stop: Stop, rollout: RolloutAfterFix) -> str:
    if stop.code is StopCode.HELD:  # A setting such as a partition stops it on purpose.
        return f"{rollout.value} is held, as {stop.reason}"
    if stop.code is StopCode.NOT_READY and rollout is RolloutAfterFix.BACK and not outcome.ready:
        return "it does not help: the pods of that revision are not Ready either"
    return f"{rollout.value} stops with {outcome.ready} of {outcome.wanted} new pods Ready"


def _pods_were_not_created(scope: FixScope) -> bool:
    """Return whether the pods that the workload lacks do not exist, instead of being Pending."""
    stop = scope.outcome_without_fix.stop if scope.outcome_without_fix else None
    if stop is not None and stop.code is StopCode.REFUSED:
        return True
    return not scope.is_new_pod and scope.pod.key not in scope.cluster.snapshot.all(Pod)


def _harm_rows(outcome: Outcome, scope: FixScope) -> Iterator[Row]:
    """Yield the fix's costs: fewer Ready pods, evictions, Pending pods and stuck rollouts."""
    baseline = scope.outcome_without_fix
    yield from dip_rows(all_dips(outcome, baseline), scope)
    preemptions = outcome.preemptions
    if outcome.victims and baseline and baseline.preemptions.harm_key == preemptions.harm_key:
        yield Row(Label.NOTE, f"still {all_victims(outcome, scope)}, as without this fix")
    else:
        yield from eviction_rows(outcome, scope)
    # Other pods that stay Pending get a row only if neither the evictions nor the baseline have as
    # many.
    left_pending = preemptions.victims_by_order.left_pending.max
    displaced_anyway = baseline.displaced if baseline else ()
    if len(outcome.displaced) > max(left_pending, len(displaced_anyway)):
        yield Row(
            Label.HARM,
            f"leaves {scope.describe_pods(outcome.displaced)} Pending",
            is_from_simulation=True,
        )
    for stuck, stop in outcome.other_stuck_rollouts:
        name = describe_workloads([stuck.workload], scope)
        verb = "gets" if stuck.is_stop_certain else "may get"
        wanted = format_count(stuck.wanted, "pod")
        reason = describe_stop(stop, "a new pod")
        yield harm_row(
            f"the rollout of {name} {verb} stuck with {stuck.after.min} of {wanted} Ready: {reason}"
        )


# The rows on the result of a fix for a drain or a node upgrade, and on the harm that it adds.


def drain_rows(outcome: Outcome, end_state: DrainEndState, scope: FixScope) -> Iterator[Row]:
    """Yield how a drain ends with a fix, and the harm that the fix adds."""
    baseline = scope.outcome_without_fix or outcome
    without_fix = baseline.drain or end_state
    if without_fix.completes:
        yield result_row("no evicted pod stays Pending")
    else:
        # A drain leaves its nodes cordoned, and an upgrade leaves none.
        yield result_row(f"the {'drain' if without_fix.cordoned else 'upgrade'} completes")
    if others := outcome.others_placed:
        yield Row(
            Label.RESULT, f"also schedules {scope.describe_pods(others)}", is_from_simulation=True
        )

    # An effect is what happens to the Ready pods of one workload.
    worse_effects = effects_worse_than(end_state.effects, without_fix.effects)
    yield from lost_claim_rows(end_state, without_fix)
    yield from loss_rows(worse_effects, scope, suffix=_while_cordoned(end_state))
    yield from _pending_rows(end_state, scope)
    still_short = [
        effect.workload
        for effect in end_state.effects
        if effect.is_harmed and effect.unplaced_count and effect not in worse_effects
    ]
    if still_short:
        names = describe_workloads(still_short, scope)
        yield harm_row(f"evicted pods of {names} still stay Pending")
    # Any drain lowers the number of Ready pods for a moment. That is the price of the fix only for
    # a workload whose budget has prevented it without the fix.
    spared_owners = {
        effect.owner for effect in without_fix.effects if not effect.has_ready_pod_drop
    }
    if dip := dip_clause([effect for effect in worse_effects if effect.owner in spared_owners]):
        yield harm_row(dip)
    yield from lost_data_rows(end_state, scope, without_fix)
    yield from doubt_rows(worse_effects)

    # Preemptions are listed only if they do more harm than without the fix.
    broken_anyway = baseline.preemptions.broken_budgets
    newly_broken_budgets = set(outcome.preemptions.broken_budgets).difference(broken_anyway)
    going_down = {effect.workload for effect in worse_effects if effect.has_outage}
    causes_outage = any(pod.workload in going_down for pod in outcome.preemptions.pods)
    if newly_broken_budgets or causes_outage or set(outcome.victims) - set(baseline.victims):
        yield from eviction_rows(outcome, scope, with_fates=False)
    if outcome.assumptions:
        yield Row(Label.UNSURE, f"assumes that {join_names(outcome.assumptions)}")


def _pending_rows(end_state: DrainEndState, scope: FixScope) -> Iterator[Row]:
    """Yield rows on the workloads that keep their Ready pods, but have a Pending one in the end."""
    short_workloads = {
        effect.workload for effect in end_state.effects if effect.ends_with_fewer_pods
    }
    workloads = [
        outcome.workload
        for outcome in end_state.workloads
        if outcome.pending_replacements and outcome.workload not in short_workloads
    ]
    suffix = _while_cordoned(end_state)
    # A claim is tied if its local volume keeps the replacement of a pod Pending.
    workload_by_claim = {
        claim: workload
        for workload, claim in end_state.local_claims_by_workload
        if workload in workloads
    }
    if workload_by_claim:
        names = describe_workloads(list(dict.fromkeys(workload_by_claim.values())), scope)
        volumes = inflect(len(workload_by_claim), "volume", "volumes")
        claims = noun_and_names("claim", list(workload_by_claim))
        yield harm_row(
            f"the replacement of the old pod of {names} stays Pending{suffix}: "
            f"it needs the local {volumes} of {claims}"
        )
    if others := [workload for workload in workloads if workload not in workload_by_claim.values()]:
        names = describe_workloads(others, scope)
        yield harm_row(f"a new pod of {names} stays Pending{suffix}")


def _while_cordoned(end_state: DrainEndState) -> str:
    """Return words such as " while n1 is cordoned"; empty if no node stays cordoned."""
    if not (cordoned := end_state.cordoned):
        return ""
    return f" while {inflect(len(cordoned), f'{cordoned[0]} is', 'the nodes are')} cordoned"
