"""What cannot be decided about the pods of the manifests, each with the reason."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_names
from kschedx.changes.deploy.accounting import WriteAccount, deletion_doubts, short_name
from kschedx.changes.deploy.kind_roles import KindRole, may_admit_pods
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.new_pods.additions import under_new_policies
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import NewPods
from kschedx.changes.verdicts.origin import OF_INPUT, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.cluster.missing_facts import missing_fact
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.ecosystem.custom_resources import makes_pods, text_at
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.write import Write

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.volcano_jobs import JobOutcome


OF_RESOURCE: Final = "custom resource"
_CODES: Final = {
    OF_INPUT: DoubtCode.NOT_READ,
    OF_RESOURCE: DoubtCode.CUSTOM_RESOURCE,
    "mutating policy": DoubtCode.POLICY,
    "unknown fields": DoubtCode.FIELD,
}
_OF_EVERY_NAMESPACE: Final = "kube-root-ca.crt"
_CLASS_FIELDS: Final = {"PriorityClass": "priorityClassName", "RuntimeClass": "runtimeClassName"}


def doubts_about_pods(analysis: NewPodAnalysis) -> Iterator[Doubt]:
    """Yield the workloads whose new pods are not checked, or only partly."""
    applied = analysis.applied
    plan = analysis.applied.plan
    origins = [not_checked(name, why, OF_INPUT) for name, why in _missing_facts(analysis)]
    for name in plan.without_namespace:
        why = f"the cluster has no namespace {name.namespace}, and its deploy tool creates none"
        origins.append(not_checked(name, why, "namespace"))
    for change in plan.resources:
        if change.unchecked and change.shown not in analysis.placed_by_kueue:
            origin = not_checked(change.shown, change.unchecked, OF_RESOURCE)
            origins.append(replace(origin, headline=change.unchecked_headline))
    partly = {
        "unknown fields": plan.unknown_fields,
        "mutating policy": under_new_policies(applied),
    }
    for about, found in partly.items():
        origins += (
            replace(not_checked(name, why, about), headline=f"{name} is only partly checked")
            for name, why in found
        )
    origins += (*_new_pods(analysis.new_pods), *_unmodelled(analysis.new_pods.applied))
    origins += _volcano_jobs(analysis.volcano_jobs)
    origins += analysis.kueue.not_checked() if analysis.kueue else ()
    return map(_as_doubt, origins)


def _as_doubt(origin: RiskOrigin) -> Doubt:
    return Doubt.of(origin, _CODES.get(origin.about, DoubtCode.NOT_SIMULATED))


def doubts_about_writes(plan: ApplyPlan) -> Iterator[Doubt]:
    """Yield the written and deleted objects whose effect is not simulated."""
    cluster = plan.before
    deleted = (e for e in plan.pruned_unread if not (_is_scaler(e) or _binds_no_pods(e, plan)))
    found = [doubt for each in deleted for doubt in deletion_doubts(each, cluster)]
    for write in plan.sync.writes.values():
        account = WriteAccount(write, cluster)
        is_open = account.role is KindRole.MAY_CHANGE_PODS
        if not (
            write.problems or (is_open and (_is_followed(write) or _binds_no_pods(write, plan)))
        ):
            found += account.doubts()
    for doubt in found:
        origin = RiskOrigin(short_name(doubt.objects[0]), doubt.message, about="effect")
        yield replace(doubt, is_about_outcome=False).with_origin(origin)


def _binds_no_pods(write: Write, plan: ApplyPlan) -> bool:
    """Return whether it is the binding of a policy in the manifests that sees no pods."""
    if "AdmissionPolicyBinding" not in write.name.kind:
        return False
    kind = write.name.kind.replace("Binding", "")
    names = {text_at(each, "spec.policyName") for each in (write.before, write.after) if each}
    documents = {**(plan.base.documents if plan.base else {}), **plan.manifests.documents}
    policies = [documents.get((kind, "", name)) for name in names]
    return bool(policies) and all(each and not may_admit_pods(each.value) for each in policies)


def undefined_config_maps(applied: SimulatedApply) -> Iterator[Doubt]:
    """Without a cluster, yield the ConfigMaps that pods newly need and that no manifest has.

    Secrets are left out, since few repositories hold them.
    """
    cluster = applied.before
    written = {*applied.plan.manifests.documents, *applied.plan.rewritten}
    if not cluster.assumed_nodes:
        return
    base = applied.plan.base
    in_base = {ObjectName.of(item): item for item in base.items} if base else {}
    for target in applied.targets:
        before = target.before or in_base.get(target.shown)  # the Job of a CronJob is always new
        old = (before and requirements_of(before, cluster)) or ()
        known = {_OF_EVERY_NAMESPACE, *(each.name for each in old if each.kind == "ConfigMap")}
        for wanted in requirements_of(target.item, cluster) or ():
            key = wanted.kind, target.shown.namespace, wanted.name
            if wanted.kind == "ConfigMap" and wanted.name not in known and key not in written:
                known.add(wanted.name)
                origin = RiskOrigin(
                    target.shown,
                    f"a new pod of {target.shown} needs {wanted.whole}",
                    "these manifests do not define it",
                    suspects=suspects.of_obstacle(StartObstacle("", requirement=wanted)),
                    about=str(wanted.whole),
                )
                yield Doubt.of(origin, DoubtCode.REFERENCE, is_about_outcome=False)


def _is_scaler(write: Write) -> bool:
    """Return whether it is KEDA's, whose limits the targets have."""
    return write.name.kind == "ScaledObject.keda.sh"


def _is_followed(write: Write) -> bool:
    """Return whether a custom resource is simulated or rendered, or has a doubt of its own."""
    if write.new is not None:
        return bool(BY_TYPE[type(write.new)].custom)
    kind, _, group = write.name.kind.partition(".")
    return _is_scaler(write) or makes_pods(group, kind, value_at(write.after, "spec"))


def _new_pods(new_pods: NewPods) -> Iterator[RiskOrigin]:
    for pending in new_pods.pending:
        name = pending.target.shown
        if reason := pending.unknown_reason:
            yield not_checked(name, reason, "placing")
        elif reason := pending.held_reason:
            headline = f"{name} is not checked"
            fields = pending.first.suspects
            yield RiskOrigin(name, headline, reason, suspects=fields, about="held")
    for target, why in new_pods.doubted:
        yield not_checked(target.shown, why, "starting")
    for workload in new_pods.partly_simulated:
        if workload.wanted <= workload.capacity:
            message = f"only {workload.simulated} of its {workload.wanted} pods were simulated"
            name = workload.target.shown
            fields = suspects.replicas(workload.wanted)
            headline = f"{name} is only partly checked"
            yield RiskOrigin(name, headline, message, suspects=fields, about="placing")
    for blocked in new_pods.blocked_volumes:
        if blocked.volume.driver:
            yield blocked.origin()


def _unmodelled(applied: SimulatedApply) -> Iterator[RiskOrigin]:
    """Report workloads that kschedx cannot simulate reliably."""
    for target in applied.targets:
        if reason := target.why_not_simulated:
            yield not_checked(target.shown, reason, "controller")
        if target.change != CHANGED and (refusal := applied.scenario.doubts.get(target.shown)):
            yield not_checked(target.shown, refusal.doubt, "refusal")
        pod = applied.world.admission.next_pod_of(target.item)
        scheduler = applied.control_plane.scheduler_for(pod)
        if plugins := scheduler.not_modelled(applied.world.cluster.view(pod)):
            verb = inflect(len(plugins), "affects", "affect")
            message = f"{join_names(plugins)} {verb} placement but cannot be replayed"
            yield not_checked(target.shown, message, "not-modelled")
        for kind, name in _unread_classes(applied, target):
            message = f"no {kind} objects were read, so {name} is unknown"
            origin = not_checked(target.shown, message, f"{kind} {name}")
            yield replace(origin, suspects=(suspects.in_pod(_CLASS_FIELDS[kind]),))
    if not applied.world.settled:
        for target in applied.new_or_scaled:
            message = "the simulation of its pods never settles"
            yield not_checked(target.shown, message, "endless")


def _volcano_jobs(jobs: Sequence[JobOutcome]) -> Iterator[RiskOrigin]:
    for job in jobs:
        if job.group is None:
            yield not_checked(job.name, job.unknown_reason, "placing")
        elif job.group.may_refuse and not job.group.state.finding:
            plugins = join_names(job.group.may_refuse)
            message = f"{plugins} may keep it waiting and cannot be replayed"
            yield not_checked(job.name, message, "not-modelled")


def not_checked(name: ObjectName, message: str, about: str) -> RiskOrigin:
    """Return an origin that a report groups with others that have the same message."""
    return RiskOrigin(name, f"{name} is not checked", message, about=about, cause=(message,))


def _missing_facts(analysis: NewPodAnalysis) -> Iterator[tuple[ObjectName, str]]:
    """Yield the workloads whose new pods only seem to run, each with what the input lacks."""
    applied = analysis.applied
    stuck = {pending.target.shown for pending in analysis.new_pods.pending}
    stuck.update(each.target.shown for each in analysis.rollouts if each.result.outcome.finding)
    admission = Admission(applied.with_non_workloads, applied.control_plane.server)
    for target in (*applied.new_or_scaled, *applied.changed):
        if (
            target.shown not in stuck
            and applied.pods(target)
            and not any(_unread_classes(applied, target))
        ):
            pod = next_pod_of(target.item, admission)
            if fact := missing_fact(pod, target.item, applied.with_non_workloads):
                yield target.shown, fact.clause


def _unread_classes(applied: SimulatedApply, target: Target) -> Iterator[tuple[str, str]]:
    snapshot = applied.with_non_workloads
    spec = target.template.spec
    name = spec.priority_class_name
    unknown = name and name not in SYSTEM_PRIORITIES and not snapshot.get(PriorityClass, name)
    if unknown and not snapshot.read(PriorityClass):
        yield "PriorityClass", name
    runtime = spec.runtime_class_name
    if runtime and not snapshot.get(RuntimeClass, runtime) and not snapshot.read(RuntimeClass):
        yield "RuntimeClass", runtime
