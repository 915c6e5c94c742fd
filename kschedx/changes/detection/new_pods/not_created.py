"""Finds the pods of the manifests that the API server would not create.

The API server may accept a Deployment and still refuse its pods, for example because of a
ResourceQuota or a missing PriorityClass. Each result is a `RiskOrigin`: the written object, with a
headline, the cause, and the fields that may be at fault (`suspect_fields`).
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.facts import PodsNotCreated
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import count_wanted_pods, pod_total_and_noun
from kschedx.changes.detection.next_runs import next_run_in
from kschedx.changes.detection.pod_counts import format_part_of_total, format_pods_would_not
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.rows.refusals import class_rows, refusal_reason, refusal_rows


def refused_pods(analysis: NewPodAnalysis) -> Iterator[Obstacle]:
    """Yield the workloads whose pods are refused."""
    applied = analysis.applied
    # Leave out the CronJobs that were over their quota before the change too.
    newly_over_quota = (
        origin
        for origin in _pods_over_quota(analysis.new_pods.applied)
        if origin.object not in analysis.without_room_anyway
        and not _runs_after_other_jobs(origin.object, analysis.new_pods.applied)
    )
    refused = (*_invalid_pods(applied), *newly_over_quota)
    unreported = {target.shown_name: target for target in applied.targets if target.workload}
    for origin in sorted(refused, key=lambda origin: (str(origin.object), origin.about)):
        # The search for fixes starts from `facts`, which only a workload's first refusal gets.
        target = unreported.pop(origin.object, None)
        facts = PodsNotCreated(applied, target) if target else None
        yield RiskTopic.POD_REFUSED, replace(origin, facts=facts)


def _runs_after_other_jobs(name: ObjectName, applied: SimulatedApply) -> bool:
    """Return whether `name` is a CronJob whose only pod fits its quota once other new Jobs end.

    The simulation starts the next runs of all CronJobs at once, whatever their schedules. If runs
    do meet, the Job controller tries again until the quota has room.
    """
    cron_jobs = applied.plan.manifests.cron_jobs
    cron_job = next((item for item in cron_jobs if ObjectName.of(item) == name), None)
    if cron_job is None or count_wanted_pods(applied, applied.targets_by_name[name]) != 1:
        return False
    return not next_run_in(applied.world, applied.control_plane, cron_job).fails


def _invalid_pods(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    """Report pods that the API server rejects no matter which other pods exist."""
    for target in applied.targets:
        for refusal in applied.scenario.refusals_by_workload.get(target.shown_name, ()):
            pods = "" if target.is_bare_pod else "the pods of "
            # An old refusal gets another `about`. Otherwise the same finding for the earlier
            # manifests (--base) would hide the refusal of a changed workload.
            is_old = target.difference == SAME
            refuses = "still refuses" if is_old else "would refuse"
            yield RiskOrigin(
                target.shown_name,
                f"the API server {refuses} {pods}{target.shown_name}",
                refusal_reason(refusal),
                (*refusal_rows(refusal), *class_rows(refusal, applied.after)),
                suspect_fields=suspects.fields_for_refusal(refusal),
                about=f"still {refusal.object_or_resource}"
                if is_old
                else refusal.object_or_resource,
                cause=(refusal.message,),
                refusal=refusal,
                grounds=grounds.of_refusal(refusal),
            )


def _pods_over_quota(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    """Report new pods that the API server refused during the simulation, as a full quota does."""
    world = applied.world
    for target in applied.new_or_scaled_targets:
        # A bare pod has no controller that would record the refusal, so look it up again.
        if isinstance(target.item, Pod) and not applied.pods(target):
            pod = world.cluster.view(world.admission.admit_pod(target.item))
            refusal = world.admission.quota_refusal(pod)
            yield RiskOrigin(
                target.shown_name,
                f"the API server would refuse {target.shown_name}",
                refusal_reason(refusal) if refusal else "",
                tuple(refusal_rows(refusal)) if refusal else (),
                suspect_fields=suspects.fields_for_quota(target.item.spec, refusal.resource)
                if refusal
                else (),
                about="quota",
                grounds=grounds.of_refusal(refusal) if refusal else Grounds(),
            )
        for controller, why in sorted(world.blocked.reasons.items()):
            # The blocked controller may be a ReplicaSet that the written Deployment owns.
            if target.owner not in (controller, world.store.owner_of(controller)):
                continue
            missing = count_wanted_pods(applied, target) - len(applied.pods(target))
            wanted, noun = pod_total_and_noun(applied, target, applied.pods(target))
            effect = f"{format_part_of_total(missing, wanted, noun)} cannot be created"
            # If some pods are created, there may just be too many replicas.
            replica_fields = suspects.replica_fields(wanted) if missing < wanted else ()
            fields = suspects.fields_for_refusal(why)
            if (
                isinstance(why, QuotaRefusal) and why.requested_amount
            ):  # 0 if a required request is missing
                fields = (
                    *replica_fields,
                    *suspects.fields_for_quota(target.template.spec, why.resource),
                )
            yield RiskOrigin(
                target.shown_name,
                format_pods_would_not(missing, wanted, target.shown_name, "be created", noun),
                refusal_reason(why),
                tuple(refusal_rows(why, missing)),
                suspect_fields=fields,
                about="quota",
                amount=missing,
                effect=effect,
                cause=(why.message,),
                blames_other_object=isinstance(why, QuotaRefusal),
                grounds=grounds.of_refusal(why),
            )
