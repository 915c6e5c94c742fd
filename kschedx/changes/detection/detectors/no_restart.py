"""Detects pods that keep running after a change, but whose replacement would not start.

For example, a change deletes a Secret that a Deployment mounts. Nothing happens until a pod is
evicted or restarted, and then the new pod cannot start. The next run of a CronJob is tested in the
same way. `ChangeResult` does these tests, and this module turns their failures into risks.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection import suspects
from kschedx.changes.detection.next_pod import NextPod
from kschedx.changes.detection.next_restart import Restart, importance_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.refusals import refusal_reason, refusal_rows
lazy from kschedx.changes.detection.audit.next_pods import obstacle_of_next_pod

_MAX_EXPLAINED: Final = 3
"""The number of failures whose cause is looked for even if that takes a replay of the scheduler."""


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each workload or CronJob whose next pod would not run after the change."""
    if change.restarts is None:
        return
    yield from _failing_restarts(change, change.restarts.newly_failing)
    yield from _failing_replacements(change)
    yield from _failing_cron_job_runs(change)
    if change.options.reports_existing_problems:
        yield from _refused_next_pods(change)


def _failing_restarts(change: ChangeResult, failing: Mapping[Owner, Restart]) -> Iterator[Risk]:
    """Yield a risk for each workload in `failing`, the most important first.

    Leave out a workload that is stuck or lacks pods already, which is a worse risk.
    """
    for owner, restart in failing.items():
        if restart.counts_without_change:
            name = ObjectName(*owner)
            yield _risk_without_change(name, f"{name} could not replace a pod", restart)
    stuck = {
        rollout.worst_run.owner for rollout in change.rollouts if not rollout.worst_run.succeeds
    }
    effects = (
        change.worst_run.result.effect_reader.effect_on(owner)
        for owner, restart in failing.items()
        if not (owner in stuck or restart.counts_without_change)
    )
    with_all_pods = [
        effect for effect in effects if effect.after.min >= effect.expected_ready_count
    ]
    weights = {
        effect.owner: importance_of([failing[effect.owner].old_pod]) for effect in with_all_pods
    }
    ranked = sorted(with_all_pods, key=lambda effect: weights[effect.owner], reverse=True)
    for rank, effect in enumerate(ranked):
        restart = failing[effect.owner]
        # A refusal, or an obstacle to the start such as a missing Secret, is known already.
        is_affordable = restart.refusal or restart.lack or rank < _MAX_EXPLAINED
        why = (
            restart.explain_failure()
            if change.options.max_explained_losses and is_affordable
            else Summary()
        )
        yield _no_restart_risk(effect, why, weights[effect.owner])


def _risk_without_change(name: ObjectName, headline: str, pod: NextPod) -> Risk:
    """Return the risk of a next pod for which no change is to blame, so its workload is named."""
    topic, origin = obstacle_of_next_pod(name, headline, pod)
    return replace(Risk.of(RiskCode.NO_RESTART, topic, origin), workload=name)


def _failing_replacements(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each workload with OnDelete that could not replace all its pods in turn."""
    replacements = change.on_delete_replacements
    for owner in replacements.newly_failing:
        effect = change.worst_run.result.effect_reader.effect_on(owner)
        why = (
            replacements.explain_failure(owner)
            if change.options.max_explained_losses
            else Summary()
        )
        weight = importance_of(change.world.store.pods_of_workload(owner))
        yield _no_restart_risk(effect, why, weight, replacements.count_replaced_pods(owner))


def _no_restart_risk(
    effect: Effect, why: Summary, weight: tuple[int, ...], replaced_pods: int = 0
) -> Risk:
    """Return the risk for one workload, which can replace only `replaced_pods` of its pods.

    `weight` sorts the risks, with the greater weight first.
    """
    if replaced_pods:
        clause = (
            f"{effect.workload} keeps running, but could replace only "
            f"{replaced_pods} of its {effect.wanted} pods afterwards"
        )
    else:
        clause = f"{effect.workload} keeps running, but could not replace a pod afterwards"
    risk = Risk(RiskCode.NO_RESTART, effect.workload, clause, why.reason, rows=why.rows)
    return replace(
        risk,
        effect=effect,
        effect_note="cannot restart",
        sort_weight=weight,
        shared_cause=why.shared_cause,
    )


def _failing_cron_job_runs(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each CronJob whose next run would not start."""
    failing = change.next_cron_job_runs.newly_failing if change.next_cron_job_runs else {}
    for position, (name, run) in enumerate(failing.items()):
        clause = f"the next Job of {name} could not start"
        if run.counts_without_change:
            yield _risk_without_change(name, clause, run)
            continue
        is_affordable = run.job_refusal or run.refusal or run.lack or position < _MAX_EXPLAINED
        why = (
            run.explain_failure()
            if change.options.max_explained_losses and is_affordable
            else Summary()
        )
        risk = Risk(
            RiskCode.NO_RESTART, name, clause, why.reason, rows=why.rows, sort_weight=(0, 0)
        )
        yield replace(risk, shared_cause=why.shared_cause)


def risk_of_refused_next_hook(refused: RiskOrigin) -> Risk:
    """Return the risk of a hook that runs before the change, and whose pods are refused later."""
    headline = (
        f"{refused.object} still runs as a hook in this deploy, "
        "but the API server would refuse its pods in the next one"
    )
    origin = replace(refused, headline=headline, about=NEXT_ROLLOUT, cause=())
    return Risk.of(RiskCode.NO_RESTART, RiskTopic.MAY_STOP, origin)


def risk_of_deleted_hook(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk of a workload whose later pods need a hook that the deploy deletes."""
    return Risk.of(RiskCode.NO_RESTART, topic, replace(origin, about=NEXT_ROLLOUT))


def _refused_next_pods(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each unchanged, running workload whose next pod would be refused.

    The change is not to blame. `check` reports this as a problem of the manifest as it stands.
    """
    plane = change.control_plane
    admission = Admission(change.world.snapshot, plane.server)
    already_reported = {pods.name for pods in change.new_pods if pods.is_refused}
    already_reported.update(
        issue.origin.object
        for issue in change.issues_of_parts
        if issue.origin and issue.topic is RiskTopic.POD_REFUSED
    )
    for target in change.targets:
        name = target.shown_name
        is_running = target.difference == SAME and target.pods_in(change.world)
        if target.rollable is None or not is_running or name in already_reported:
            continue
        refusals = plane.refusals.for_workload(target.item, admission, target.owner)
        if refusal := next((candidate for candidate in refusals if candidate.is_certain), None):
            origin = RiskOrigin(
                name,
                f"the API server would refuse the next pod of {name}",
                refusal_reason(refusal),
                tuple(refusal_rows(refusal)),
                "Its pods run, but none would be replaced after a restart or an eviction.",
                suspect_fields=suspects.fields_for_refusal(refusal),
                about=NEXT_ROLLOUT,
            )
            yield Risk.of(RiskCode.NO_RESTART, RiskTopic.MAY_STOP, origin)
