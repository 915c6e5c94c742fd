"""The pods that keep running but would not be replaced, and the next runs of CronJobs."""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection import suspects
from kschedx.changes.detection.next_restart import Restart, weight_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.diagnosis.rows.refusals import refusal_reason, refusal_rows
from kschedx.model.cluster.ownership import Owner
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.simulate.effect import Effect

_MAX_EXPLAINED: Final = 3


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the workloads and CronJobs whose next pod fails, and did not before the change."""
    if change.restarts is None:
        return
    yield from _failing_restarts(change, change.restarts.failing)
    yield from _failing_replacements(change)
    yield from _failing_runs(change)
    if change.options.as_it_stands:
        yield from _refused_already(change)


def _failing_restarts(change: ChangeResult, failing: Mapping[Owner, Restart]) -> Iterator[Risk]:
    """Yield a risk for each workload, unless it lacks pods already."""
    stuck = {each.worst.owner for each in change.rollouts if not each.worst.succeeds}
    effects = (change.worst.result.reader.effect(owner) for owner in failing if owner not in stuck)
    whole = [each for each in effects if each.after.min >= each.expected]
    weights = {each.owner: weight_of([failing[each.owner].old]) for each in whole}
    for place, effect in enumerate(sorted(whole, key=lambda e: weights[e.owner], reverse=True)):
        restart = failing[effect.owner]
        is_affordable = restart.refusal or restart.lack or place < _MAX_EXPLAINED
        why = restart.why() if change.options.explains and is_affordable else Summary()
        yield _cannot_replace(effect, why, weights[effect.owner])


def _failing_replacements(change: ChangeResult) -> Iterator[Risk]:
    """Yield the workloads with OnDelete that could not replace all their pods in turn."""
    replacements = change.replacements
    for owner in replacements.failing:
        effect = change.worst.result.reader.effect(owner)
        why = replacements.why(owner) if change.options.explains else Summary()
        weight = weight_of(change.world.store.pods_of_workload(owner))
        yield _cannot_replace(effect, why, weight, replacements.replaced_pods(owner))


def _cannot_replace(
    effect: Effect, why: Summary, weight: tuple[int, ...], replaced_pods: int = 0
) -> Risk:
    clause = f"{effect.workload} keeps running, but could not replace a pod afterwards"
    if replaced_pods:
        pods = f"{replaced_pods} of its {effect.wanted} pods"
        clause = f"{effect.workload} keeps running, but could replace only {pods} afterwards"
    risk = Risk(RiskCode.NO_RESTART, effect.workload, clause, why.reason, rows=why.rows)
    return replace(
        risk, effect=effect, note="cannot restart", weight=weight, shared_cause=why.shared_cause
    )


def _failing_runs(change: ChangeResult) -> Iterator[Risk]:
    """Yield the CronJobs whose next run would not start because of the change."""
    failing = change.next_runs.failing if change.next_runs else {}
    for place, (name, run) in enumerate(failing.items()):
        is_affordable = run.job_refusal or run.refusal or run.lack or place < _MAX_EXPLAINED
        why = run.why() if change.options.explains and is_affordable else Summary()
        clause = f"the next Job of {name} could not start"
        risk = Risk(RiskCode.NO_RESTART, name, clause, why.reason, rows=why.rows, weight=(0, 0))
        yield replace(risk, shared_cause=why.shared_cause)


def _refused_already(change: ChangeResult) -> Iterator[Risk]:
    """Yield unchanged workloads that have all their pods, but would get no other."""
    plane = change.plane
    admission = Admission(change.world.snapshot, plane.server)
    refused = {
        of.object
        for topic, of in (*change.refusals, *change.obstacles)
        if topic is RiskTopic.POD_REFUSED
    }
    for target in change.targets:
        name = target.shown
        is_running = target.change == SAME and target.pods_in(change.world)
        if target.rollable is None or not is_running or name in refused:
            continue
        refusals = plane.refusals.of(target.item, admission, target.owner)
        if refusal := next((each for each in refusals if each.is_certain), None):
            origin = RiskOrigin(
                name,
                f"the API server would refuse the next pod of {name}",
                refusal_reason(refusal),
                tuple(refusal_rows(refusal)),
                "Its pods run, but none would be replaced after a restart or an eviction.",
                suspects=suspects.of_refusal(refusal),
                about=NEXT_ROLLOUT,
            )
            yield Risk.of(RiskCode.NO_RESTART, RiskTopic.MAY_STOP, origin)
