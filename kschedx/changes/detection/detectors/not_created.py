"""Detects the pods that the API server would not create.

The API server may accept a Deployment and still refuse its pods, for example because of a
ResourceQuota or a missing PriorityClass. If the runs follow the workload's rollout, it gets stuck
there, and the detector `stuck` reports that.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.detectors.policies import risk_of_refused_pods
from kschedx.changes.detection.detectors.refused import risk_of_refusal
from kschedx.changes.detection.detectors.stuck import (
    as_seen_in_runs,
    risk_of_stopped_pods,
    unless_helped,
)
from kschedx.changes.detection.facts import PodsNotCreated
from kschedx.changes.detection.new_pods.facts import NewPods
from kschedx.changes.detection.pod_counts import (
    format_part_of_total,
    format_pods_would_not,
    pod_total_and_noun,
)
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskTopic
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.rows.refusals import class_rows, refusal_reason, refusal_rows
from kschedx.rows.row import Label, Row

_RACE_ROW: Final = Row(
    Label.UNSURE, "depends on timing: a workload that waits for the quota may take it first"
)


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each reason why the pods of a written workload are refused."""
    refused = (pods for pods in change.new_pods if pods.is_refused)
    for pods in sorted(refused, key=lambda pods: str(pods.name)):
        for origin in describe_refusals(pods, change):
            # With an invalid template, the API server refuses the workload itself ("Refused").
            # Otherwise it stores the workload, and refuses only its pods ("Stuck").
            if pods.has_invalid_template:
                yield risk_of_refusal(RiskTopic.POD_REFUSED, origin)
            else:
                risk = risk_of_stopped_pods(RiskTopic.POD_REFUSED, origin)
                if not pods.refusals and pods.has_lost_race_for_quota:
                    risk = replace(risk, is_certain=False)
                yield unless_helped(as_seen_in_runs(risk, change), change)
    for write in change.writes:
        # The simulation creates a Workload's pods itself, but not those of a kind such as CronJob.
        if write.dry_run.pod_refusal and not isinstance(write.after.typed_object, Workload):
            yield risk_of_refused_pods(write)


def describe_refusals(pods: NewPods, change: ChangeResult) -> list[RiskOrigin]:
    """Describe each refusal of a workload whose pods are refused."""
    origins = [_invalid_pod(pods, refusal, change) for refusal in pods.refusals]
    if pods.is_read_pod_by_pod:
        if isinstance(pods.target.item, Pod) and pods.is_uncreated_bare_pod:
            origins.append(_bare_pod_over_quota(pods.target.item, pods))
        origins += (_pods_over_quota(pods, refusal) for refusal in pods.controller_refusals)
    first, *others = sorted(origins, key=lambda origin: origin.about)
    # The search for fixes starts from `facts`, which only the first refusal gets.
    facts = PodsNotCreated(change.worst_run, pods.target) if pods.target.workload else None
    return [replace(first, facts=facts), *others]


def _invalid_pod(pods: NewPods, refusal: CreationRefusal, change: ChangeResult) -> RiskOrigin:
    """Describe a refusal that holds no matter which other pods exist."""
    prefix = "" if pods.target.is_bare_pod else "the pods of "
    # An old refusal gets another `about`. Otherwise the same finding for the earlier manifests
    # (--base) would hide the refusal of a changed workload.
    is_old = pods.target.difference == SAME
    refuses = "still refuses" if is_old else "would refuse"
    return RiskOrigin(
        pods.name,
        f"the API server {refuses} {prefix}{pods.name}",
        refusal_reason(refusal),
        (*refusal_rows(refusal), *class_rows(refusal, change.worst_run.result.snapshot)),
        suspect_fields=suspects.fields_for_refusal(refusal),
        about=f"still {refusal.object_or_resource}" if is_old else refusal.object_or_resource,
        cause=(refusal.message,),
        refusal=refusal,
        grounds=grounds.of_refusal(refusal),
    )


def _bare_pod_over_quota(pod: Pod, pods: NewPods) -> RiskOrigin:
    # A bare pod has no controller that would record the refusal, so look it up again.
    world = pods.world
    refusal = world.admission.quota_refusal(world.cluster.view(world.admission.admit_pod(pod)))
    return RiskOrigin(
        pods.name,
        f"the API server would refuse {pods.name}",
        refusal_reason(refusal) if refusal else "",
        tuple(refusal_rows(refusal)) if refusal else (),
        suspect_fields=suspects.fields_for_quota(pod.spec, refusal.resource) if refusal else (),
        about="quota",
        grounds=grounds.of_refusal(refusal) if refusal else Grounds(),
    )


def _pods_over_quota(pods: NewPods, refusal: CreationRefusal) -> RiskOrigin:
    """Describe a refusal that a controller has met during the simulation, as of a full quota."""
    missing = pods.wanted_count - sum(not live.terminal for live in pods.live)
    wanted, noun = pod_total_and_noun(pods, pods.live)
    fields = suspects.fields_for_refusal(refusal)
    # The amount is 0 if a required request is missing.
    if isinstance(refusal, QuotaRefusal) and refusal.requested_amount:
        fields = suspects.fields_for_quota(pods.target.template.spec, refusal.resource)
        if missing < wanted:  # some pods are created, so there may just be too many
            fields = (*suspects.replica_fields(wanted), *fields)
    headline = format_pods_would_not(missing, wanted, pods.name, "be created", noun)
    rows = tuple(refusal_rows(refusal, missing))
    if pods.has_lost_race_for_quota:
        headline = f"{pods.name} may not get {format_part_of_total(missing, wanted, noun)}"
        rows = (*rows, _RACE_ROW)
    return RiskOrigin(
        pods.name,
        headline,
        refusal_reason(refusal),
        rows,
        suspect_fields=fields,
        about="quota",
        amount=missing,
        effect=f"{format_part_of_total(missing, wanted, noun)} cannot be created",
        cause=(refusal.message,),
        blames_other_object=isinstance(refusal, QuotaRefusal),
        grounds=grounds.of_refusal(refusal),
    )
