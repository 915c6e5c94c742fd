"""Words the Result and Harm rows of a fix from the simulation of a planned change with that fix.

The Result rows say which risk is gone, and the Harm rows which risks the fix adds.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.availability import SetScalerLimits
from kschedx.advice.edits.edit import FixScope, PodEdit
from kschedx.advice.fix import Fix
from kschedx.advice.prices import estimate_restart
from kschedx.advice.problem import is_in_rollout
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.goal import GoalSearch, SimulatedEdits
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.detection.detectors.availability import workload_risks
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskKey, certainty_verb
from kschedx.changes.verdicts.same_risk import grouped_risks, shared_clause
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pod_owner_kind
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.dips import deepened, dip_rows
from kschedx.rows.effects import effect_workload_name
from kschedx.rows.losses import loss_rows
from kschedx.rows.outcomes import both_or_all
from kschedx.rows.row import Label, Row, result_row

_MAX_HARM_ROWS: Final = 2
"""The most rows on added risks that a fix shows without --details."""
_LOSSES_OF_PODS: Final = (RiskCode.LOSS, RiskCode.OUTAGE, RiskCode.PREEMPTION)
_RESULT_TEMPLATES: Final = frozendict() | {
    RiskCode.STUCK: "{name} gets its pods",
    RiskCode.LOSS: "{name} ends with {after}",
    RiskCode.OUTAGE: "{name} keeps {lowest}",
    RiskCode.REMOVED: "{name} keeps its pods",
    RiskCode.NO_RESTART: "{name} could replace its pods",
    RiskCode.PREEMPTION: "no pod of {name} is preempted",
    RiskCode.UNDONE: "nothing takes the replicas of {name} back",
    RiskCode.NO_ROLLOUT: "its next rollout completes",
}
"""For each kind of risk, the sentence that says that a fix has removed it."""
_REMAINING_RISKS: Final = frozendict() | {
    RiskCode.LOSS: "end with fewer Ready pods",
    RiskCode.OUTAGE: "lack Ready pods for a time",
    RiskCode.PREEMPTION: "lose pods to preemption",
}
"""What continues "api and web would still" if a fix leaves them a risk."""


def result_rows(tried: SimulatedEdits) -> Iterator[Row]:
    """Yield the rows that say that the risk is gone, and what becomes of the other workloads."""
    goal = tried.goal
    if next_pod := tried.failing_next_pod:  # the fix removes only the first of its obstacles
        yield result_row(f"this alone is not enough: {next_pod.explain_failure().reason}")
        return
    text = _describe_result(tried)
    others = {risk.workload for risk in goal.known_risks if _is_like_goal(risk, goal)}
    remaining = [
        risk
        for risk in _risks_with_fix(tried)
        if risk.workload in others
        and (_is_like_goal(risk, goal) or _is_remainder_of_loss(risk, goal))
    ]
    not_helped = {risk.workload for risk in remaining if not _is_relief(risk, goal)}
    helped = len(others - not_helped)
    if helped and not not_helped and goal.risk.code is RiskCode.NO_RESTART:
        text = f"{both_or_all(helped + 1)} workloads could get new pods"
    elif helped:
        count = format_count(helped, "more workload")
        if not_helped:
            count = f"{helped} of the {len(others)} other workloads"
        text += f", and {count} {inflect(helped, 'is', 'are')} helped"
    yield result_row(text)
    if placed := tried.outcome.others_placed:
        yield Row(Label.RESULT, f"also schedules {join_few_names(placed)}", is_from_simulation=True)
    yield from _remaining_risk_rows(remaining, goal)


def _is_like_goal(risk: Risk, goal: GoalSearch) -> bool:
    """Return whether another workload has the goal's risk, or an equally bad loss of pods."""
    if not risk.workload or risk.workload == goal.risk.workload:
        return False
    are_losses = risk.code in _LOSSES_OF_PODS and goal.risk.code in _LOSSES_OF_PODS
    return risk.code is goal.risk.code or (are_losses and risk.verdict is goal.risk.verdict)


def _is_relief(risk: Risk, goal: GoalSearch) -> bool:
    """Return whether a risk is only the temporary remainder of a permanent loss of pods."""
    return risk.code is not goal.risk.code and _is_remainder_of_loss(risk, goal)


def _remaining_risk_rows(risks: Sequence[Risk], goal: GoalSearch) -> Iterator[Row]:
    """Yield a row for each kind of risk that other workloads keep. A workload is named once."""
    named: set[ObjectName] = set()
    for code in dict.fromkeys((*_LOSSES_OF_PODS, goal.risk.code)):
        group = [risk for risk in risks if risk.code is code and risk.workload not in named]
        workloads = dict.fromkeys(risk.workload for risk in group if risk.workload)
        if not workloads:
            continue
        named.update(workloads)
        # One order of events cannot show that a risk is certain, so it must have been so before.
        certain_keys = {risk.key for risk in goal.known_risks if risk.is_certain}
        is_certain = all(risk.is_certain and risk.key in certain_keys for risk in group)
        namespace = goal.risk.workload.namespace if goal.risk.workload else ""
        names = join_few_names([relative_name(each.key, namespace) for each in workloads])
        what = _REMAINING_RISKS.get(code, "have that risk")
        yield Row(Label.NOTE, f"{names} {certainty_verb(is_certain=is_certain)} still {what}")


def _own_effect(tried: SimulatedEdits) -> Effect:
    """Return what happens to the workload at risk, in all orders of events that were simulated."""
    owner = tried.goal.owner
    in_all_orders = (each for each in tried.effects_in_all_orders or () if each.owner == owner)
    return next(in_all_orders, None) or tried.run.result.effect_reader.effect_on(owner)


def _describe_result(tried: SimulatedEdits) -> str:
    """Return what the fix does for the workload at risk, such as "web keeps 2 Ready pods"."""
    goal = tried.goal
    effect = _own_effect(tried)
    # New limits only stop the autoscaler from undoing the user's scaling. They save no pod.
    changes_scaler = isinstance(tried.proposed.edits[0], SetScalerLimits)
    template = _RESULT_TEMPLATES[RiskCode.UNDONE if changes_scaler else goal.risk.code]
    if goal.cron_job(goal.owner):
        return f"the next Job of {goal.risk.workload} starts"
    return template.format(
        name=effect_workload_name(effect),
        after=format_count(effect.after.min, "Ready pod"),
        lowest=format_count(effect.lowest.min, "Ready pod"),
    )


def with_harm_by_workload(fix: Fix, tried: SimulatedEdits) -> Fix:
    """Return the fix with rows on the risks that it adds, and one line for each workload's pods.

    The fix's own rollout may take a workload's pods, and the change too. The worse one is named.
    """
    added = _added_risks(tried)
    dips = []
    covered = set(fix.trial.price.dips_covered_by_risks)
    for dip in fix.trial.price.dips:
        own = (
            risk for risk in added if risk.effect and risk.effect.workload.key == dip.workload.key
        )
        risk = next((risk for risk in own if risk.code in _LOSSES_OF_PODS), None)
        if risk is None or risk.effect is None:
            dips.append(dip)
        elif risk.code is RiskCode.PREEMPTION and dip.lowest.min <= risk.effect.lowest.min:
            dips.append(dip)
            added.remove(risk)
        elif risk.code is RiskCode.PREEMPTION and _drops_beyond_evictions(risk.effect):
            ready = risk.effect.lowest
            # The row names the lowest number, and says "may" unless every order goes that low.
            at_best = ready.min if ready.min == ready.max else dip.before
            dips.append(replace(dip, lowest=Range(ready.min, at_best)))
            added.remove(risk)
        else:
            dips.append(deepened(dip, risk.effect))
            covered.add(dip.workload)
    fix = fix.with_price(dips=tuple(dips), dips_covered_by_risks=frozenset(covered))
    return fix.with_rows(*_risk_rows(added, tried))


def _drops_beyond_evictions(effect: Effect) -> bool:
    """Return whether more pods are missing at once than are preempted, as a rollout stops some."""
    return effect.before - effect.lowest.min > effect.evicted.max


def added_harm_rows(
    tried: SimulatedEdits,
    reported: Sequence[RiskCode] = (),
    repetition: Repetition | None = None,
    outcome: Outcome | None = None,
) -> Iterator[Row]:
    """Yield rows on the risks that the change has only with the fix.

    Risks are left out if other rows show them: those with a code in `reported`, and a stuck next
    rollout that `repetition` has found. `outcome` is what those rows show, if not that of `tried`.
    """
    effects = (outcome or tried.outcome).effects
    named = {
        tried.owner,
        *(effect.owner for effect in effects if effect.has_ready_pod_drop or effect.disruptions),
    }

    def is_reported(risk: Risk) -> bool:
        # The commands, or another order of events, may harm a workload that the outcome lacks.
        is_unnamed = risk.effect is not None and risk.effect.owner not in named
        return risk.code in reported and not (is_unnamed and tried.effects_in_all_orders)

    added = [risk for risk in _added_risks(tried) if not is_reported(risk)]
    if repetition and repetition.next_rollout_stop:
        next_rollout_risk = RiskCode.NO_ROLLOUT, tried.outcome.workload
        added = [risk for risk in added if (risk.code, risk.workload) != next_rollout_risk]
    return _risk_rows(added, tried)


def _risks_with_fix(tried: SimulatedEdits) -> Sequence[Risk]:
    """Return the risks of the edited change, with the losses of pods of all simulated orders."""
    if not tried.effects_in_all_orders:
        return tried.risks
    in_all_orders = workload_risks(tried.run.world, tried.effects_in_all_orders)
    losses = (risk for risk in in_all_orders if risk.code in _LOSSES_OF_PODS)
    return [*losses, *(risk for risk in tried.risks if risk.code not in _LOSSES_OF_PODS)]


def _added_risks(tried: SimulatedEdits) -> list[Risk]:
    """Return the risks that the fix adds or makes worse, with one loss of pods per workload."""
    known = *tried.goal.without_edits.risks, *tried.goal.known_risks
    known_by_key = {risk.key: risk for risk in known}
    added = []
    harmed = set()
    for risk in _risks_with_fix(tried):
        is_loss = risk.code in _LOSSES_OF_PODS
        # One order of events cannot show that a risk is certain.
        can_compare = is_loss and bool(tried.effects_in_all_orders)
        old = known_by_key.get(risk.key)
        is_new = old is None or (can_compare and _is_worse(risk, old))
        if is_new and _cannot_start_today(risk, tried):
            continue
        if is_new and not (is_loss and risk.workload in harmed):
            added.append(risk)
            if is_loss:
                harmed.add(risk.workload)
    return added


def _cannot_start_today(risk: Risk, tried: SimulatedEdits) -> bool:
    """Return whether the risk is about a next pod that fails without the change and the fix too.

    A fix such as a new node gives that pod room, and the change then seems to take it away.
    """
    if risk.code is not RiskCode.NO_RESTART or risk.workload is None:
        return False
    result = tried.goal.without_edits.result
    if risk.effect is not None:
        restarts = result.restarts
        return restarts is not None and restarts.fails_without_change(risk.effect.owner)
    runs = result.next_cron_job_runs
    is_cron_job = pod_owner_kind(risk.workload.kind).runs_on_schedule
    return is_cron_job and runs is not None and runs.fails_without_change(risk.workload)


def _is_worse(risk: Risk, old: Risk) -> bool:
    """Return whether a loss of pods is certain now, or deeper than it was."""
    is_deeper = risk.effect and old.effect and risk.effect.lowest.min < old.effect.lowest.min
    return bool(is_deeper) or (risk.is_certain and not old.is_certain)


def _risk_rows(added: list[Risk], tried: SimulatedEdits) -> Iterator[Row]:
    milder_losses = [risk for risk in added if _is_remainder_of_loss(risk, tried.goal)]
    for risk in milder_losses:
        if risk.workload == tried.goal.risk.workload:
            yield Row(Label.NOTE, f"it is still {risk.effect_note}")

    clauses = [f"the rollout of {owner} would get stuck" for owner in tried.newly_stuck_workloads]
    harms = [risk for risk in added if risk not in milder_losses]
    clauses += dict.fromkeys(map(shared_clause, grouped_risks(harms)))
    hidden_count = len(clauses) - _MAX_HARM_ROWS
    if hidden_count > 0:
        clauses[_MAX_HARM_ROWS - 1] += f", and it adds {format_count(hidden_count, 'more risk')}"
    for index, clause in enumerate(clauses):
        yield Row(Label.HARM, clause, is_detail=index >= _MAX_HARM_ROWS, is_from_simulation=True)


def early_rollout_rows(fix: Fix, tried: SimulatedEdits, scope: FixScope) -> Iterator[Row]:
    """Yield rows on the rollout that a fix starts if it patches a template before the change.

    The printed patch does not wait for that change. The drop in Ready pods is that of the fix's
    commands, or else the one that the workload's strategy allows.
    """
    patched = [step.edit for step in fix.steps if step.command and isinstance(step.edit, PodEdit)]
    stored = tried.goal.workload_before(tried.owner)
    changed = tried.goal.workload_after(tried.owner)
    if not patched or stored is None or changed is None:
        return
    cluster = tried.goal.cluster
    has_own_rollout = stored.templates != changed.templates
    if not has_own_rollout and is_in_rollout(stored, cluster.snapshot):
        return  # the patch only redirects a rollout that is under way
    restart = estimate_restart(fix.edits, replace(scope, cluster=cluster))
    if not restart.starts_rollout:
        return
    dip = restart.dip
    if (effects := fix.trial.effects_before_change) is not None:
        own = (
            effect
            for effect in effects
            if effect.owner == tried.owner and effect.has_ready_pod_drop
        )
        dip = next((replace(effect, is_change_target=True) for effect in own), None)
    yield Row(Label.HARM, "the patch starts a rollout at once, before your change")
    has_own_row = not (tried.goal.rollout or tried.goal.drain) and any(
        risk.code in _LOSSES_OF_PODS and risk.effect and risk.effect.owner == tried.owner
        for risk in _added_risks(tried)
    )
    if dip and not (fix.trial.price.dips or has_own_row):
        yield from dip_rows([dip], scope)
    if dip and not dip.lowest.min and has_own_rollout:
        yield Row(Label.NOTE, "to be down only once, make this edit a part of your change")
    if tried.effects_in_all_orders:
        return  # the rows on added risks have the other workloads
    # The rows on the change itself have the workloads that it harms too.
    named = {effect.owner for effect in tried.outcome.effects if effect.has_ready_pod_drop}
    others = [
        effect for effect in effects or () if effect.is_bystander and effect.owner not in named
    ]
    yield from loss_rows(others, scope, prefix="in that rollout, ")


def _is_remainder_of_loss(risk: Risk, goal: GoalSearch) -> bool:
    """Return whether a risk is a temporary outage that remains of a permanent loss of pods.

    The workload loses pods without the fix. If the outage is no deeper, the fix adds no harm.
    """
    if risk.code is not RiskCode.OUTAGE or risk.effect is None:
        return False
    loss_key = RiskKey(RiskCode.LOSS, risk.workload)
    losses = (known.effect for known in goal.known_risks if known.key == loss_key)
    return any(loss and loss.lowest.min <= risk.effect.lowest.min for loss in losses)
