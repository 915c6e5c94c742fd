"""Detects workloads that run after this change, but whose next rollout would get stuck.

For example, a Deployment with `maxUnavailable: 0` needs room for one more pod before an old pod may
stop, and a new anti-affinity or a lower quota takes that room away. If the rollout gets stuck even
with no other workloads on the nodes, it can never complete. If it lacks room only because of other
workloads, it is reported as at risk. A `Target` is a workload that the change writes.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection.facts import QuotaStopsRollout
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import (
    AssessedRollout,
    assess_alone,
    rollout_cause,
    rollout_rows,
    suspected_fields,
)
from kschedx.changes.detection.suspects import STRATEGY
from kschedx.changes.scenarios.pending_pod import pending_summary, with_autoscaler
from kschedx.changes.scenarios.rollout.change import at_most_restarts
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import ChangeOutcome, Doubt, Issue, Risk, RiskCode, RiskTopic
from kschedx.diagnosis.autoscaling.simulated import (
    simulated_scale_up,
    why_scale_up_is_unknown,
)
from kschedx.diagnosis.evidence import evidence_without_autoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec, Volume
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.workloads.rollable import Rollable, as_rollable, strategy_of
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.admission.quotas import (
    REPLICA_SETS,
    QuotaRefusal,
    ephemeral_claim_refusals,
)
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of, replacement_of
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.expendable import has_expendable_pods
from kschedx.model.cluster.workloads.ownership import ONE_PER_NODE, Owner
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.cluster.workloads.rollbacks import (
    may_be_rolled_back,
    returns_to_running_revision,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import find_fitting_node
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.world import World
from kschedx.rows.refusals import refusal_reason, refusal_rows
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.detection.unseen_places import later_room_doubt

_SURGE_ROW: Final = Row(Label.STRATEGY, "a rollout starts a new pod before it stops an old one")


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the issues with next rollouts, of written workloads and of those under a new quota."""
    issues = list(_check_written_workloads(change))
    yield from issues
    reported = {name for issue in issues for name in issue.objects}
    for target in _workloads_under_changed_quotas(change):
        if target.shown_name not in reported:
            yield from _check_against_quotas(change, target)


def _check_written_workloads(change: ChangeResult) -> Iterator[Issue]:
    """Test the next rollout of each written workload that needs room for an extra pod."""
    for target in change.targets:
        item = target.rollable
        # The rollout of an applied manifest is not part of the simulation, and is still to come.
        has_rollout_to_come = target.shown_name in change.rollouts_to_come
        start = change.worst_run.result if has_rollout_to_come else change.placement_result
        if item is None or not item.needs_spare_capacity or target.why_not_simulated:
            continue
        if (
            not _is_affected(change, target, item)
            or target.shown_name in change.workloads_lacking_pods
        ):
            continue
        if target.scaling and target.scaling.is_idle:  # it can roll out while it has no pods
            continue
        if not has_rollout_to_come and not all(live.node for live in target.pods_in(start.world)):
            continue
        # This is None for a workload without a rollout to come, which is tested too.
        is_proved_to_complete = change.rollouts_to_come.get(target.shown_name)
        if not is_proved_to_complete:
            yield from _check_next_rollout(change, target, item, start)


def _is_affected(change: ChangeResult, target: Target, item: Rollable) -> bool:
    """Return whether the change may be to blame if the workload's next rollout gets stuck."""
    old = as_rollable(target.stored)
    # `also_tested_workloads` counts only without a real cluster. In a real one, a new template must
    # answer for a deadlock, even if the manifests before the change (`check --base`) have it too.
    is_suspected = (
        target.shown_name in change.options.also_tested_workloads and change.before.is_invented
    )
    if strategy_of(item) != strategy_of(old) or is_suspected:
        return True
    if old and not change.options.reports_existing_problems and at_most_restarts(old, item):
        return False  # the change at most restarts the workload
    return target.difference != SAME or _gets_other_additions(change, target)


def _check_next_rollout(
    change: ChangeResult, target: Target, item: Rollable, start: Result
) -> Iterator[Issue]:
    """Yield a risk or a doubt if a restart of the workload would get stuck after the change.

    `item` is the written workload, and `start` is the simulation after which it is restarted.
    """
    name = target.shown_name
    if target.replicas_during_dip is not None and isinstance(item, Scalable):
        # Like this apply, the next one lowers the replicas that an autoscaler has set.
        item = item.with_replicas(target.replicas_during_dip)
    # The versions to roll out in turn: the written one if that is still to come, then a restart.
    versions: list[Rollable] = [item] if name in change.rollouts_to_come else []
    versions.append(with_restart(item))

    obstacle, is_simulated = _find_obstacle(change, target, item, start, versions)
    if obstacle is None:
        # A return to the running revision needs no more room later than that revision did.
        is_doubted = change.before.lacks_rest_of_cluster and (
            strategy_of(item) != strategy_of(target.stored)
            or not returns_to_running_revision(item, change.before)
        )
        if is_doubted and target.pods_in(start.world):
            clause = f"the next rollout of {name} needs room for an extra pod"
            yield later_room_doubt(name, clause, change.before)
        return
    # The change is not to blame if a rollout would get stuck without it too. Some commands ask for
    # such older problems as well, but a rollback must not fail because of one.
    reports_existing = change.options.reports_existing_problems
    was_stuck = (may_be_rolled_back(item) or not reports_existing) and _was_stuck(change, target)
    if was_stuck and not reports_existing:
        return
    if why := _why_new_node_is_unknown(start.world, target):
        origin = _build_origin(name, f"the next rollout of {name} is not checked", Summary(why))
        yield Doubt.of(origin, is_about_outcome=False)
        return

    # Nothing else shows the rollback of a workload that the runs do not follow.
    is_outside_runs = any(pods.name == name for pods in change.pods_outside_runs)
    # Repeat the rollout without other workloads, to see whether they are the cause.
    isolated = None
    if change.options.max_explained_losses:  # off while a fix is tested, which needs no cause
        rollout = Rollout(
            change.control_plane, _without_other_workloads(start, target.owner), versions
        )
        isolated = assess_alone(
            rollout, change.detect, undo=is_outside_runs and change.options.simulates_rollback
        )
    if isolated and isolated.worst_rollout.outcome is ChangeOutcome.STUCK and not was_stuck:
        topic = RiskTopic.NEVER_ROLLS
        headline = f"no later rollout of {name} could complete"
    else:
        topic = RiskTopic.MAY_STOP
        headline = f"in today's cluster, the next rollout of {name} would get stuck"
    if isolated and isolated.worst_rollout.outcome.is_problem:
        outlook = "A rollout would get stuck even without the other workloads."
        origin = replace(
            _build_origin(name, headline, _summarize_rollout(isolated), outlook),
            facts=AssessedRollout(isolated),
            suspect_fields=suspected_fields(isolated.worst_rollout, item),
            states_assumptions=True,
        )
    else:
        outlook = "Without the other workloads, a rollout would have room too."
        origin = _build_origin(name, headline, obstacle, outlook)
        origin = replace(origin, states_assumptions=is_simulated)
    yield Risk.of(RiskCode.NO_ROLLOUT, topic, origin)


def _find_obstacle(
    change: ChangeResult, target: Target, item: Rollable, start: Result, versions: list[Rollable]
) -> tuple[Summary | None, bool]:
    """Return what stops the rollouts of `versions`, or None, and whether they were simulated."""
    if not _needs_simulation(change, target, item):
        # A test of one extra pod gives the same answer faster. But it looks only for free room.
        obstacle = _why_no_extra_pod(start.world, change.control_plane.scheduler, target)
        if obstacle is None or not has_expendable_pods(start.snapshot):
            return obstacle, False
    next_rollout = assess_alone(
        Rollout(change.control_plane, start.snapshot, versions), change.detect
    )
    # An outcome `is_problem` if a deadlock is certain or possible. One that `needs_recovery`
    # comes only from pods that are not Ready today.
    analysis = next_rollout.worst_rollout
    gets_stuck = analysis.outcome.is_problem and not analysis.needs_recovery
    return _summarize_rollout(next_rollout) if gets_stuck else None, True


def _needs_simulation(change: ChangeResult, target: Target, item: Rollable) -> bool:
    """Return whether placing a copy of a running pod cannot tell if the next rollout completes."""
    spec = target.template.spec
    has_claims = spec.resource_claims or any(map(_has_claim, spec.volumes))
    # The rollout of a custom kind may need more than one extra pod, as blue-green does.
    # `max_explained_losses` is 0 while a fix is tested, which makes do with the quick test.
    is_custom = BY_TYPE[type(item)].is_custom and change.options.max_explained_losses
    return bool(
        target.shown_name in change.rollouts_to_come
        or has_claims
        or is_custom
        or _tells_revisions_apart(spec)
        or _gets_other_additions(change, target)
    )


def _was_stuck(change: ChangeResult, target: Target) -> bool:
    """Return whether a rollout would get stuck without the change too."""
    if (old := as_rollable(target.stored)) is None:
        return False
    restart = Rollout(change.control_plane, change.world.initial.snapshot, [with_restart(old)])
    return not restart.simulate().succeeds


def _workloads_under_changed_quotas(change: ChangeResult) -> Iterator[Target]:
    """Yield the running workloads of the namespaces where a quota or a LimitRange is written."""
    before = change.before
    world = change.placement_result.world
    if not (change.looks_ahead and world.snapshot.all(ResourceQuota)):
        return
    namespaces: set[str] = set()
    # A LimitRange sets default requests and limits, which count against the quotas.
    for kind in (LimitRange, ResourceQuota):
        for key in before.changed_keys(kind, world.snapshot):
            written = world.snapshot.get(kind, key)
            if written and written != before.get(kind, key):
                namespaces.add(written.namespace)
    pods = (live for namespace in namespaces for live in world.store.pods.in_namespace(namespace))
    owners = {world.store.workload_of(live) for live in pods if live.ready}
    for owner in sorted(filter(None, owners)):
        item = world.store.workloads.get(owner)
        if not item:
            continue
        target = Target.of(item, before.find(type(item), key_of(item)))
        is_handled_elsewhere = (
            target.shown_name in change.workloads_lacking_pods
            or target.shown_name in change.rollouts_to_come
        )
        if not (is_handled_elsewhere or target.why_not_simulated):
            yield target


def _check_against_quotas(change: ChangeResult, target: Target) -> Iterator[Risk]:
    """Yield a risk if a quota stops the next rollout, which would complete without the change."""
    item = target.rollable
    old = as_rollable(target.stored)
    start = change.placement_result
    if item is None or old is None or not _may_exceed_quota(start.world, target, item):
        return
    # The annotation needs a value of its own, as the change may have restarted the workload too.
    restarted = with_restart(item, "next")
    rollout = Rollout(change.control_plane, start.snapshot, [restarted])
    run = rollout.simulate()
    refusal = run.world.refusal_of(target.owner) or _refused_claim(run.world, target)
    if run.succeeds or not isinstance(refusal, QuotaRefusal):
        return
    without_change = Rollout(change.control_plane, change.before, [with_restart(old)])
    if not without_change.simulate().succeeds:
        return
    is_for_surge = item.needs_spare_capacity and refusal.resource != REPLICA_SETS
    quota = ObjectName(ResourceQuota.kind_name, item.namespace, refusal.object_name)
    origin = RiskOrigin(
        target.shown_name,
        f"the next rollout of {target.shown_name} would get stuck",
        refusal_reason(refusal),
        (*refusal_rows(refusal), *([_SURGE_ROW] if is_for_surge else [])),
        "Its pods keep running.",
        facts=QuotaStopsRollout(rollout),
        suspect_fields=(SuspectField(("spec", "hard", refusal.resource), object=quota),),
        about=NEXT_ROLLOUT,
        refusal=refusal,
    )
    yield Risk.of(RiskCode.NO_ROLLOUT, RiskTopic.MAY_STOP, origin)


def _refused_claim(world: World, target: Target) -> QuotaRefusal | None:
    """Return a quota's refusal of the claim for a pod's ephemeral volume; None if there is none."""
    pending_pods = (live.pod for live in target.pods_in(world) if not live.node)
    refusals = (
        refusal for pod in pending_pods for refusal in ephemeral_claim_refusals(pod, world.snapshot)
    )
    return next(refusals, None)


def _may_exceed_quota(world: World, target: Target, item: Rollable) -> bool:
    """Return whether a quota may stop a rollout. False saves the simulation of the rollout."""
    quotas = world.snapshot.in_namespace(ResourceQuota, item.namespace).values()
    # A rollout may create a ReplicaSet, and claims for ephemeral volumes. Quotas count those too.
    if any(REPLICA_SETS in quota.spec.hard for quota in quotas):
        return True
    new_pod = world.cluster.view(world.admission.next_pod_of(item))
    if any(volume.ephemeral for volume in new_pod.pod.spec.volumes):
        return True
    pods = [live.view for live in target.pods_in(world)]
    is_resized = any(
        (pod.requests, pod.limits) != (new_pod.requests, new_pod.limits) for pod in pods
    )
    if is_resized or BY_TYPE[type(item)].is_custom:  # room for the first new pod may not be enough
        return world.admission.quota_refusal(new_pod, beside=len(pods)) is not None
    return item.needs_spare_capacity and world.admission.quota_refusal(new_pod) is not None


def _build_origin(name: ObjectName, headline: str, why: Summary, outlook: str = "") -> RiskOrigin:
    """Return the description of an issue with a next rollout, which blames the strategy fields."""
    has_strategy = any(row.label is Label.STRATEGY for row in why.rows)
    rows = why.rows if has_strategy else (*why.rows, _SURGE_ROW)
    outlook = f"Its pods can run. {outlook}".strip()
    return RiskOrigin(
        name, headline, why.cause, rows, outlook, suspect_fields=STRATEGY, about=NEXT_ROLLOUT
    )


def _summarize_rollout(result: ChangeResult) -> Summary:
    """Return why a simulated rollout gets stuck."""
    detail = Row(Label.WHY, result.worst_rollout.shown_run_report.reason, is_detail=True)
    return Summary(rollout_cause(result), (*rollout_rows(result), detail))


def _gets_other_additions(change: ChangeResult, target: Target) -> bool:
    """Return whether the change alters what admission adds to a new pod of the workload.

    Another manifest can do that, such as a Namespace with a label that turns on a sidecar.
    """
    server = change.control_plane.server
    pod_before = next_pod_of(target.item, Admission(change.before, server))
    pod_after = next_pod_of(target.item, Admission(change.world.snapshot, server))
    return bool(additions_of(pod_after)) and pod_before.spec != pod_after.spec


def _tells_revisions_apart(spec: PodSpec) -> bool:
    """Return whether an affinity or a spread constraint may count only the pods of one revision.

    `matchLabelKeys: [pod-template-hash]` does so. A copy of a running pod has the old hash, and so
    would not be placed like a new pod.
    """
    affinity = spec.affinity
    rule_sets = (affinity.pod_affinity, affinity.pod_anti_affinity) if affinity else ()
    terms = [term for rules in rule_sets if rules for term in rules.required]
    if any(term.match_label_keys or term.mismatch_label_keys for term in terms):
        return True
    return any(constraint.match_label_keys for constraint in spec.topology_spread_constraints)


def _has_claim(volume: Volume) -> bool:
    return volume.persistent_volume_claim is not None or volume.ephemeral is not None


def _extra_pod(world: World, target: Target) -> PodView | None:
    """Return one additional pod like the workload's existing pods, or None if it has no pods."""
    pods = target.pods_in(world)
    if not pods:
        return None
    pod = replacement_of(pods[0].pod, world.snapshot)
    metadata = replace(pod.metadata, name=f"{pod.name}-next", uid="next")
    return world.cluster.view(replace(pod, metadata=metadata))


def _why_new_node_is_unknown(world: World, target: Target) -> str:
    """Return why kschedx cannot tell if an autoscaler would add a node for one more pod.

    Return "" if there is no such doubt.
    """
    extra_pod = _extra_pod(world, target)
    # No node helps a pod that a quota refuses.
    if extra_pod is None or world.admission.quota_refusal(extra_pod) is not None:
        return ""
    return why_scale_up_is_unknown(world, extra_pod)


def _why_no_extra_pod(world: World, scheduler: Scheduler, target: Target) -> Summary | None:
    """Return why one more pod of the workload would be refused by a quota, or get no node.

    Return None if the pod would run, if the workload has no pod to copy, or if its pods are for
    another scheduler.
    """
    extra_pod = _extra_pod(world, target)
    if extra_pod is None:
        return None
    refusal = world.admission.quota_refusal(extra_pod)
    if refusal is not None:
        return Summary(refusal_reason(refusal), tuple(refusal_rows(refusal)))
    if world.snapshot.has_unread_nodes:
        return None  # that is the doubt `room`
    if not scheduler.serves(extra_pod) or find_fitting_node(extra_pod, world.cluster, scheduler):
        return None
    scale_up = simulated_scale_up(world, extra_pod.pod)
    if scale_up is not None and scale_up.adds:
        return None
    evidence = replace(
        evidence_without_autoscaler(scheduler, extra_pod.pod, world.cluster),
        is_from_unapplied_manifest=True,
    )
    return pending_summary(with_autoscaler(evidence, world), "one more pod")


def _without_other_workloads(start: Result, owner: Owner) -> Snapshot:
    """Return the cluster with only the pods of this workload and those that run on every node."""
    world = start.world
    after = start.snapshot
    owners = set(world.store.with_replica_sets(owner))
    workloads: dict[type[Object], dict[str, Object]] = {}
    for kind in WORKLOADS:
        workloads[kind] = {
            key: item
            for key, item in after.all(kind).items()
            if kind.one_per_node or Owner.of(item) in owners
        }
    pods: dict[str, Object] = {}
    for key, pod in after.all(Pod).items():
        controller = world.store.pods[key].owner
        if controller is not None and (controller in owners or controller.kind in ONE_PER_NODE):
            pods[key_of(pod)] = pod
    return replace(after, objects={**after.objects, **workloads, Pod: pods})
