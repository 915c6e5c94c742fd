"""Finds workloads that run after this change, but whose next rollout would get stuck.

If the rollout gets stuck even with no other workloads on the nodes, it can never complete. If it
lacks capacity only because of other workloads, it is reported as at risk.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.rollout_result import AssessedRollout, RolloutResult
from kschedx.changes.detection.suspects import STRATEGY
from kschedx.changes.scenarios.pending_pod import pending_summary, with_autoscaler
from kschedx.changes.scenarios.rollout.change import RESTARTED, differences
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic
from kschedx.diagnosis.explain.autoscaling.simulated import scale_up_in, why_scale_up_is_unknown
from kschedx.diagnosis.explain.evidence import evidence_without_autoscaler
from kschedx.diagnosis.rows.refusals import refusal_reason, refusal_rows
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec, Volume
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.workloads.rollable import Rollable, as_rollable, strategy_of
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of, replacement_of
from kschedx.model.cluster.ownership import ONE_PER_NODE, Owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.quotas import REPLICA_SETS, QuotaRefusal, ephemeral_claim_refusals
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import find_fitting_node
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.world import World

_SURGE: Final = Row(Label.STRATEGY, "a rollout starts a new pod before it stops an old one")


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the workloads that lack room for a rollout, if they or their quotas are written."""
    found = list(_of_written_workloads(change))
    yield from found
    reported = {name for each in found for name in each.objects}
    for target in _under_changed_quotas(change):
        if target.shown not in reported:
            yield from _stopped_by_quota(change, target)


def _of_written_workloads(change: ChangeResult) -> Iterator[Issue]:
    for target in change.targets:
        item = target.rollable
        is_pending = target.shown in change.rollouts_to_come
        start = change.worst.result if is_pending else change.placed
        if (
            item is not None
            and item.needs_spare_capacity
            and not target.why_not_simulated
            and _is_affected(change, target, item)
            and target.shown not in change.lacking_pods
            and not (target.scaling and target.scaling.is_idle)  # it can roll out without pods
            and (is_pending or all(live.node for live in target.pods_in(start.world)))
            and not change.rollouts_to_come.get(target.shown)
        ):
            yield from _next_rollout(change, target, item, start)


def _is_affected(change: ChangeResult, target: Target, item: Rollable) -> bool:
    old = as_rollable(target.before)
    # In a real cluster, a new template must answer for a deadlock, even if the base has it too.
    is_suspected = target.shown in change.options.suspected and change.before.assumed_nodes
    if strategy_of(item) != strategy_of(old) or is_suspected:
        return True
    if old and not change.options.as_it_stands and differences(old, item) in ((), (RESTARTED,)):
        return False
    return target.change != SAME or _gets_other_additions(change, target)


def _next_rollout(
    change: ChangeResult, target: Target, item: Rollable, start: Result
) -> Iterator[Issue]:
    name = target.shown
    spec = target.template.spec
    is_pending = target.shown in change.rollouts_to_come
    if target.dip is not None and isinstance(item, Scalable):  # the next apply lowers them too
        item = item.with_replicas(target.dip)
    steps = [*([item] if is_pending else []), with_restart_annotation(item)]
    has_claims = spec.resource_claims or any(map(_has_claim, spec.volumes))
    # The rollout of a custom kind may need more than one extra pod, as blue-green does.
    is_custom = BY_TYPE[type(item)].custom and change.options.explains
    is_simulated = (
        is_pending
        or has_claims
        or is_custom
        or _tells_revisions_apart(spec)
        or _gets_other_additions(change, target)
    )
    if is_simulated:
        now = RolloutResult.assess_alone(
            Rollout(change.plane, start.snapshot, steps), change.detect
        )
        obstacle = _summary(now) if now.outcome.finding and not now.needs_recovery else None
    else:  # the same answer without a simulation
        obstacle = _why_no_extra_pod(start.world, change.plane.scheduler, target)
    if obstacle is None or _was_stuck(change, target):
        return
    if why := _why_new_node_is_unknown(start.world, target):
        origin = _origin(name, f"the next rollout of {name} is not checked", Summary(why))
        yield Doubt.of(origin, is_about_outcome=False)
        return
    # In any other change, the next rollout is a risk of the simulation itself.
    is_apply = change.placement is not None
    alone = None
    if change.options.explains:  # the trial of a fix needs no cause
        rollout = Rollout(change.plane, _without_other_workloads(start, target.owner), steps)
        alone = RolloutResult.assess_alone(
            rollout, change.detect, undo=is_apply and change.options.undo
        )
    never_rolls = alone and alone.outcome is RolloutOutcome.DEADLOCK
    topic = RiskTopic.NEVER_ROLLS if never_rolls else RiskTopic.MAY_STOP
    headline = f"in today's cluster, the next rollout of {name} would get stuck"
    if never_rolls:
        headline = f"no later rollout of {name} could complete"
    if alone and alone.outcome.finding:
        outlook = "A rollout would get stuck even without the other workloads."
        origin = replace(
            _origin(name, headline, _summary(alone), outlook),
            facts=AssessedRollout(alone) if is_apply else None,
            suspects=alone.suspects(item),
            has_assumptions=True,
        )
    else:
        outlook = "Without the other workloads, a rollout would have room too."
        origin = _origin(name, headline, obstacle, outlook)
        origin = replace(origin, has_assumptions=bool(is_simulated))
    yield Risk.of(RiskCode.NO_ROLLOUT, topic, origin)


def _was_stuck(change: ChangeResult, target: Target) -> bool:
    """Return whether a rollout would get stuck without the change, and so does not count."""
    if change.options.as_it_stands or (old := as_rollable(target.before)) is None:
        return False
    plane = change.plane
    first = change.world.initial.snapshot
    return not Rollout(plane, first, [with_restart_annotation(old)]).simulate().succeeds


def _under_changed_quotas(change: ChangeResult) -> Iterator[Target]:
    """Yield the workloads that keep their pods where a quota or a LimitRange changes."""
    before = change.before
    world = change.placed.world
    if not (change.looks_ahead and world.snapshot.all(ResourceQuota)):
        return
    namespaces = {
        item.namespace
        for kind in (LimitRange, ResourceQuota)
        for key in before.changed_keys(kind, world.snapshot)
        if (item := world.snapshot.get(kind, key)) and item != before.get(kind, key)
    }
    pods = (live for each in namespaces for live in world.store.pods.in_namespace(each))
    owners = {world.store.workload_of(live) for live in pods if live.ready}
    for item in filter(None, map(world.store.workloads.get, sorted(filter(None, owners)))):
        target = Target.of(item, before.get(type(item), key_of(item)))
        is_covered = target.shown in change.lacking_pods or target.shown in change.rollouts_to_come
        if not (is_covered or target.why_not_simulated):
            yield target


def _stopped_by_quota(change: ChangeResult, target: Target) -> Iterator[Risk]:
    """Yield a risk if a quota stops the next rollout, which would complete without the change."""
    item = target.rollable
    old = as_rollable(target.before)
    start = change.placed
    if item is None or old is None or not _may_exceed_quota(start.world, target, item):
        return
    restarted = with_restart_annotation(item, "next")  # the change may have restarted it too
    rollout = Rollout(change.plane, start.snapshot, [restarted])
    run = rollout.simulate()
    refusal = run.world.refusal_of(target.owner) or _refused_claim(run.world, target)
    if run.succeeds or not isinstance(refusal, QuotaRefusal):
        return
    if not Rollout(change.plane, change.before, [with_restart_annotation(old)]).simulate().succeeds:
        return
    is_for_surge = item.needs_spare_capacity and refusal.resource != REPLICA_SETS
    quota = ObjectName(ResourceQuota.kind_name, item.namespace, refusal.name)
    origin = RiskOrigin(
        target.shown,
        f"the next rollout of {target.shown} would get stuck",
        refusal_reason(refusal),
        (*refusal_rows(refusal), *([_SURGE] if is_for_surge else [])),
        "Its pods keep running.",
        suspects=(SuspectField(("spec", "hard", refusal.resource), object=quota),),
        about=NEXT_ROLLOUT,
        refusal=refusal,
    )
    if change.placement is not None and change.options.explains:
        origin = replace(
            origin, facts=AssessedRollout(RolloutResult.assess_alone(rollout, change.detect))
        )
    yield Risk.of(RiskCode.NO_ROLLOUT, RiskTopic.MAY_STOP, origin)


def _refused_claim(world: World, target: Target) -> QuotaRefusal | None:
    """Return the quota that keeps a pod of the workload from its ephemeral volume, if one does."""
    waiting = (live.pod for live in target.pods_in(world) if not live.node)
    found = (
        refusal for pod in waiting for refusal in ephemeral_claim_refusals(pod, world.snapshot)
    )
    return next(found, None)


def _may_exceed_quota(world: World, target: Target, item: Rollable) -> bool:
    """Return False if no simulation is needed to tell that the quotas allow a rollout."""
    quotas = world.snapshot.in_namespace(ResourceQuota, item.namespace).values()
    if any(REPLICA_SETS in quota.spec.hard for quota in quotas):
        return True
    new = world.cluster.view(world.admission.next_pod_of(item))
    if any(volume.ephemeral for volume in new.pod.spec.volumes):
        return True
    pods = [live.view for live in target.pods_in(world)]
    is_resized = any((pod.requests, pod.limits) != (new.requests, new.limits) for pod in pods)
    if is_resized or BY_TYPE[type(item)].custom:  # room for the first new pod may not be enough
        return world.admission.quota_refusal(new, beside=len(pods)) is not None
    return item.needs_spare_capacity and world.admission.quota_refusal(new) is not None


def _origin(name: ObjectName, headline: str, why: Summary, outlook: str = "") -> RiskOrigin:
    has_strategy = any(row.label is Label.STRATEGY for row in why.rows)
    rows = why.rows if has_strategy else (*why.rows, _SURGE)
    outlook = f"Its pods can run. {outlook}".strip()
    return RiskOrigin(
        name, headline, why.cause, rows, outlook, suspects=STRATEGY, about=NEXT_ROLLOUT
    )


def _summary(rollout: RolloutResult) -> Summary:
    step = Row(Label.WHY, rollout.worst.reason, is_detail=True)
    return Summary(rollout.cause, (*rollout.rows, step))


def _gets_other_additions(change: ChangeResult, target: Target) -> bool:
    """Return whether the other manifests, such as a Namespace, change what a new pod gets."""
    server = change.plane.server
    clusters = (change.before, change.world.snapshot)
    before, after = (next_pod_of(target.item, Admission(each, server)) for each in clusters)
    return bool(additions_of(after)) and before.spec != after.spec


def _tells_revisions_apart(spec: PodSpec) -> bool:
    """Return whether a rule may count only the pods of one revision. A copy has the old one."""
    sides = (spec.affinity.pod_affinity, spec.affinity.pod_anti_affinity) if spec.affinity else ()
    terms = [term for side in sides if side for term in side.required]
    keys = [term.match_label_keys or term.mismatch_label_keys for term in terms]
    return any(keys) or any(each.match_label_keys for each in spec.topology_spread_constraints)


def _has_claim(volume: Volume) -> bool:
    return volume.persistent_volume_claim is not None or volume.ephemeral is not None


def _extra_pod(world: World, target: Target) -> Iterator[PodView]:
    """Yield one additional pod like the workload's existing pods, or nothing if it has none."""
    for live in target.pods_in(world)[:1]:
        pod = replacement_of(live.pod, world.snapshot)
        metadata = replace(pod.metadata, name=f"{pod.name}-next", uid="next")
        yield world.cluster.view(replace(pod, metadata=metadata))


def _why_new_node_is_unknown(world: World, target: Target) -> str:
    """Return why kschedx cannot tell if an autoscaler would add a node for one more pod.

    Return "" if there is no such doubt.
    """
    created = (
        view for view in _extra_pod(world, target) if world.admission.quota_refusal(view) is None
    )
    return next((why_scale_up_is_unknown(world, view) for view in created), "")


def _why_no_extra_pod(world: World, scheduler: Scheduler, target: Target) -> Summary | None:
    """Return why one more pod of the workload would not run, or None if it would run.

    Either the pod cannot be created, or it gets no node.
    """
    for view in _extra_pod(world, target):
        refusal = world.admission.quota_refusal(view)
        if refusal is not None:
            return Summary(refusal_reason(refusal), tuple(refusal_rows(refusal)))
        if scheduler.serves(view):
            node = find_fitting_node(view, world.cluster, scheduler)
            new_node = None if node else scale_up_in(world, view.pod)
            if node or (new_node is not None and new_node.adds):
                return None
            evidence = replace(
                evidence_without_autoscaler(scheduler, view.pod, world.cluster), planned=True
            )
            return pending_summary(with_autoscaler(evidence, world), "one more pod")
    return None


def _without_other_workloads(start: Result, owner: Owner) -> Snapshot:
    """Return the cluster with only the pods of this workload and those that run on every node."""
    world = start.world
    after = start.snapshot
    owners = set(world.store.with_replica_sets(owner))
    workloads: dict[type[Object], dict[str, Object]] = {
        kind: {
            key: item
            for key, item in after.all(kind).items()
            if kind.one_per_node or Owner.of(item) in owners
        }
        for kind in WORKLOADS
    }
    pods: dict[str, Object] = {
        key_of(pod): pod
        for key, pod in after.all(Pod).items()
        if (by := world.store.pods[key].owner) is not None
        and (by in owners or by.kind in ONE_PER_NODE)
    }
    return replace(after, objects={**after.objects, **workloads, Pod: pods})
