"""The pods and hooks that the API server would not create."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import PodsNotCreated
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import counted_pods, wanted_pods
from kschedx.changes.detection.pod_counts import part_of, pods_would_not
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.diagnosis.rows.refusals import class_rows, refusal_reason, refusal_rows
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import ARGO_CD


def refused_pods(analysis: NewPodAnalysis) -> Iterator[Obstacle]:
    """Yield the workloads whose pods are refused. Only the first refusal of each has facts."""
    applied = analysis.applied
    over_quota = _pods_over_quota(analysis.new_pods.applied)
    by_change = (each for each in over_quota if each.object not in analysis.without_room_anyway)
    refused = (*_invalid_pods(applied), *by_change)
    workloads = {t.shown: t for t in applied.targets if t.workload}
    for origin in sorted(refused, key=lambda each: (str(each.object), each.about)):
        target = workloads.pop(origin.object, None)
        facts = PodsNotCreated(applied, target) if target else None
        yield RiskTopic.POD_REFUSED, replace(origin, facts=facts)
    for origin in _existing_hooks(applied.plan):
        yield RiskTopic.POD_REFUSED, origin


def _invalid_pods(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    """Report pods that the API server rejects no matter which other pods exist."""
    for target in applied.targets:
        for refusal in applied.scenario.refused.get(target.shown, ()):
            pods = "" if target.is_bare_pod else "the pods of "
            is_old = target.change == SAME  # a finding of --base must not hide that of a change
            refuses = "still refuses" if is_old else "would refuse"
            yield RiskOrigin(
                target.shown,
                f"the API server {refuses} {pods}{target.shown}",
                refusal_reason(refusal),
                (*refusal_rows(refusal), *class_rows(refusal, applied.after)),
                suspects=suspects.of_refusal(refusal),
                about=f"still {refusal.about}" if is_old else refusal.about,
                cause=(refusal.message,),
                refusal=refusal,
            )


def _pods_over_quota(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    world = applied.world
    for target in applied.new_or_scaled:
        if isinstance(target.item, Pod) and not applied.pods(target):
            pod = world.cluster.view(world.admission.admit_pod(target.item))
            refusal = world.admission.quota_refusal(pod)
            yield RiskOrigin(
                target.shown,
                f"the API server would refuse {target.shown}",
                refusal_reason(refusal) if refusal else "",
                tuple(refusal_rows(refusal)) if refusal else (),
                suspects=suspects.of_quota(target.item.spec, refusal.resource) if refusal else (),
                about="quota",
            )
        for owner, why in sorted(world.blocked.reasons.items()):
            if target.owner in (owner, world.store.owner_of(owner)):
                missing = wanted_pods(applied, target) - len(applied.pods(target))
                wanted, noun = counted_pods(applied, target, applied.pods(target))
                effect = f"{part_of(missing, wanted, noun)} cannot be created"
                count = suspects.replicas(wanted) if missing < wanted else ()
                fields = suspects.of_refusal(why)
                if isinstance(why, QuotaRefusal) and why.need:
                    fields = (*count, *suspects.of_quota(target.template.spec, why.resource))
                yield RiskOrigin(
                    target.shown,
                    pods_would_not(missing, wanted, target.shown, "be created", noun),
                    refusal_reason(why),
                    tuple(refusal_rows(why, missing)),
                    suspects=fields,
                    about="quota",
                    amount=missing,
                    effect=effect,
                    cause=(why.message,),
                    blames_other_object=isinstance(why, QuotaRefusal),
                )


def _existing_hooks(plan: ApplyPlan) -> Iterator[RiskOrigin]:
    """Report hooks that cannot be created because the Job of an earlier run still exists.

    Helm 3 always tries to create the Job, which fails. Other tools apply it instead, which has
    no effect if the Job has succeeded and is unchanged.
    """
    applies = plan.release.server_side or plan.manifests.hook_rules.deploy_tool is ARGO_CD
    for hook in plan.manifests.hooks:
        earlier = plan.earlier_run(hook)
        if earlier is None:
            continue
        write = plan.sync.write_of(hook.item)
        is_changed = write and any(each.needs_recreation for each in write.refusals)
        if is_changed or not (applies and earlier.run_counts.succeeded):
            name = ObjectName.of(earlier)
            why = "it still exists from an earlier run, and its delete policy keeps it"
            yield RiskOrigin(name, f"as a {hook.event} hook, {name} would not be created", why)
