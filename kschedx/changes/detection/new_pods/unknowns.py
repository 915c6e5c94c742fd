"""Collects the doubts about an apply of manifests: what kschedx cannot decide, and why.

For example, a pod names a PriorityClass while no PriorityClasses were read, or a custom resource
makes pods in a way that is not simulated. Such an object is reported as "not checked", and never as
fine. A `RiskOrigin` holds the object and the words of a doubt. Its `about` is a short tag that
tells the doubts about one object apart.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from kschedx.base.nested_values import text_at, value_at
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_names
from kschedx.changes.deploy.accounting import FieldTreatments, deletion_doubts, without_api_group
from kschedx.changes.deploy.kind_roles import KindRole, may_intercept_pod_requests
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.node_pool_edits import only_widens_node_pool
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.deploy.write_manifests import describe_full_quotas, describe_unusual_node_ports
from kschedx.changes.detection import suspects
from kschedx.changes.detection.new_pods.additions import workloads_under_new_policies
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import NewPods
from kschedx.changes.detection.refusals.adoption import adoption_doubts
from kschedx.changes.verdicts.origin import ABOUT_MISSING_INPUT, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.startup.required_objects import required_by_ready_pods
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.status.missing_facts import MissingFact, missing_fact
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.merging.differences import differences
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Stored, Write, schema_in

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.volcano_jobs import VolcanoJobOutcome


ABOUT_CUSTOM_RESOURCE: Final = "custom resource"
"""The value of `RiskOrigin.about` for a custom resource whose pods are not checked."""
_CODE_BY_ABOUT: Final = {
    ABOUT_MISSING_INPUT: DoubtCode.NOT_READ,
    ABOUT_CUSTOM_RESOURCE: DoubtCode.CUSTOM_RESOURCE,
    "mutating policy": DoubtCode.POLICY,
    "unknown fields": DoubtCode.FIELD,
}
"""The public code of a doubt, by its `RiskOrigin.about`. Any other doubt is "not-simulated"."""
_ROOT_CA_CONFIG_MAP: Final = "kube-root-ca.crt"
"""The ConfigMap that Kubernetes creates in every namespace."""
_CLASS_FIELDS: Final = {"PriorityClass": "priorityClassName", "RuntimeClass": "runtimeClassName"}


def doubts_about_pods(analysis: NewPodAnalysis) -> Iterator[Doubt]:
    """Yield a doubt for each reason why a workload's new pods are not checked, or only partly."""
    applied = analysis.applied
    plan = analysis.applied.plan
    for name, fact in _missing_facts(analysis):
        yield _as_doubt(not_checked_origin(name, fact.clause, ABOUT_MISSING_INPUT), fact.kind)
    for name in plan.names_lacking_namespace:
        why = f"the cluster has no namespace {name.namespace}, and its deploy tool creates none"
        yield _as_doubt(not_checked_origin(name, why, "namespace"))
    for change in plan.resource_changes:  # the custom resources of operators
        if change.why_unchecked and change.shown_name not in analysis.decided_by_kueue:
            origin = not_checked_origin(
                change.shown_name, change.why_unchecked, ABOUT_CUSTOM_RESOURCE
            )
            yield _as_doubt(replace(origin, headline=change.unchecked_headline))
    for name, why in plan.unknown_field_clauses:
        yield _as_doubt(_partly_checked(name, why, "unknown fields"))
    for name, why in workloads_under_new_policies(applied):
        yield _as_doubt(_partly_checked(name, why, "mutating policy"))
    yield from _undecided_new_pods(analysis.new_pods)
    yield from _unmodelled_workloads(analysis.new_pods.applied)
    yield from _undecided_volcano_jobs(analysis.volcano_jobs)
    if analysis.kueue:
        yield from map(_as_doubt, analysis.kueue.not_checked())


def _partly_checked(name: ObjectName, message: str, about: str) -> RiskOrigin:
    return replace(
        not_checked_origin(name, message, about), headline=f"{name} is only partly checked"
    )


def _as_doubt(origin: RiskOrigin, *details: Hashable) -> Doubt:
    code = _CODE_BY_ABOUT.get(origin.about, DoubtCode.NOT_SIMULATED)
    return Doubt.of(origin, code, details=details)


def doubts_about_writes(plan: ApplyPlan) -> Iterator[Doubt]:
    """Yield a doubt for each written or deleted object whose effect is not simulated."""
    cluster = plan.before
    doubts: list[Doubt] = []
    for deletion in plan.unread_deletions:
        if not (_is_scaled_object(deletion) or _is_binding_without_pods(deletion, plan)):
            doubts += deletion_doubts(deletion, cluster)
    for write in plan.sync.writes.values():
        account = FieldTreatments(write, cluster)
        may_change_pods = account.role is KindRole.MAY_CHANGE_PODS
        if write.validation.problems:
            continue  # it is reported as refused, or as possibly refused
        # An object of such a kind is a doubt, unless it is covered elsewhere or cannot affect pods.
        if may_change_pods and (_is_handled(write) or _is_binding_without_pods(write, plan)):
            continue
        doubts += account.doubts()
    for doubt in doubts:
        origin = RiskOrigin(without_api_group(doubt.objects[0]), doubt.message, about="effect")
        yield replace(doubt, is_about_outcome=False).with_origin(origin)
    yield from adoption_doubts(plan)
    for write in plan.sync.writes.values():
        if not write.validation.problems:
            yield from _doubts_about_accepted_write(write, plan)


def _doubts_about_accepted_write(write: Write, plan: ApplyPlan) -> Iterator[Doubt]:
    """Yield the doubts that a script's command has too: on node ports, quotas and NodePools."""
    cluster = plan.before
    name = without_api_group(write.name)
    if not write.dry_run.is_accepted:
        refusals = list(describe_unusual_node_ports(write))
        if _may_create_config(write, cluster):
            refusals += describe_full_quotas(name, cluster)
        for clause, _ in refusals[:1]:
            origin = RiskOrigin(name, f"the API server may refuse {name}", clause, about="limits")
            yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)
    if isinstance(write.after.typed_object, NodePool) and _may_lose_nodes(write, plan):
        why = "Karpenter may replace its nodes or add fewer, which is not simulated"
        origin = not_checked_origin(name, why, "effect")
        yield Doubt.of(origin, DoubtCode.CUSTOM_RESOURCE, is_about_outcome=False)


def _may_lose_nodes(write: Write, plan: ApplyPlan) -> bool:
    """Return whether a write changes an existing NodePool, other than by allowing more nodes."""
    if plan.base and write.last_applied is not None:
        # The two manifests also show the fields that snapshots lack.
        manifest = plan.manifests.documents[write.name.as_tuple].value
        old, new = ({"spec": value.get("spec")} for value in (write.last_applied, manifest))
        changes = differences(old, new, schema_in(manifest))
        before = write.before.typed_object or plan.base.all_objects.get(NodePool, write.name.name)
        edit = Stored(Version(before), write.after, compute_changes=lambda: changes)
        return bool(changes) and not only_widens_node_pool(edit)
    is_changed = write.before.typed_object is not None and write.changes_spec
    return is_changed and not only_widens_node_pool(write)


def _may_create_config(write: Write, cluster: Snapshot) -> bool:
    """Return whether a write is of a ConfigMap or Secret that a real cluster may still lack."""
    kind, namespace, name = write.name.as_tuple
    if kind not in CONFIG_KINDS or cluster.is_invented:
        return False
    if write.before.document or write.last_applied is not None:
        return False
    # Most namespaces have no full quota, so the pods are searched only if there is one.
    return any(describe_full_quotas(write.name, cluster)) and (
        RequiredObject(kind, name) not in required_by_ready_pods(cluster, namespace)
    )


def _is_binding_without_pods(write: Write, plan: ApplyPlan) -> bool:
    """Return whether the write is of a policy binding whose policy cannot affect pods.

    That is known only if the manifests, or the earlier manifests, have the admission policy.
    """
    if "AdmissionPolicyBinding" not in write.name.kind:
        return False
    policy_kind = write.name.kind.replace("Binding", "")
    policy_names = {
        text_at(binding, "spec.policyName")
        for binding in (write.before.document, write.after.document)
        if binding
    }
    documents = {**(plan.base.documents if plan.base else {}), **plan.manifests.documents}
    policies = [documents.get((policy_kind, "", name)) for name in policy_names]
    return bool(policies) and all(
        policy and not may_intercept_pod_requests(policy.value) for policy in policies
    )


def undefined_config_maps(applied: SimulatedApply) -> Iterator[Doubt]:
    """Yield a doubt for each ConfigMap that pods newly need and that no manifest defines.

    This is only for `check --no-cluster`, where nothing else shows whether the ConfigMap exists.
    Secrets are left out, since few repositories hold them.
    """
    cluster = applied.before
    written = {*applied.plan.manifests.documents, *applied.plan.written_configs}
    if not cluster.is_invented:
        return
    base = applied.plan.base
    in_base = {ObjectName.of(item): item for item in base.items} if base else {}
    for target in applied.targets:
        # The Job of a CronJob is always new, so look for the CronJob in the earlier manifests.
        before = target.before or in_base.get(target.shown_name)
        old_requirements = (before and requirements_of(before, cluster)) or ()
        # What the workload has needed before is assumed to exist.
        known = {old.name for old in old_requirements if old.kind == "ConfigMap"}
        known.add(_ROOT_CA_CONFIG_MAP)
        for required in requirements_of(target.item, cluster) or ():
            key = required.kind, target.shown_name.namespace, required.name
            if required.kind == "ConfigMap" and required.name not in known and key not in written:
                known.add(required.name)  # report it once, even if several keys are needed
                origin = RiskOrigin(
                    target.shown_name,
                    f"a new pod of {target.shown_name} needs {required.without_key}",
                    "these manifests do not define it",
                    suspect_fields=suspects.fields_for_obstacle(
                        StartObstacle("", missing_object=required)
                    ),
                    about=str(required.without_key),
                )
                yield Doubt.of(origin, DoubtCode.REFERENCE, is_about_outcome=False)


def _is_scaled_object(write: Write) -> bool:
    """Return whether the write is of KEDA's ScaledObject, whose replica limits are simulated."""
    return write.name.kind == "ScaledObject.keda.sh"


def _is_handled(write: Write) -> bool:
    """Return whether a written custom resource is simulated, or gets a doubt of its own."""
    if write.after.typed_object is not None:  # kschedx has a type for this kind
        return bool(BY_TYPE[type(write.after.typed_object)].is_custom)
    kind, _, group = write.name.kind.partition(".")
    spec = value_at(write.after.document, "spec")
    return _is_scaled_object(write) or makes_pods(group, kind, spec)


def _undecided_new_pods(new_pods: NewPods) -> Iterator[Doubt]:
    """Report workloads whose new pods may or may not get a node, or start on it."""
    for pending in new_pods.pending:
        name = pending.target.shown_name
        if reason := pending.unknown_reason:
            yield _as_doubt(not_checked_origin(name, reason, "placing"))
        elif reason := pending.held_reason:
            headline = f"{name} is not checked"
            fields = pending.first_pod.suspect_fields
            yield _as_doubt(RiskOrigin(name, headline, reason, suspect_fields=fields, about="held"))
    for target, why in new_pods.doubted_starts:
        yield _as_doubt(not_checked_origin(target.shown_name, why, "starting"))
    for workload in new_pods.partly_simulated:
        if (
            workload.wanted_pod_count <= workload.pod_capacity
        ):  # with more, it is certain that they do not fit
            message = (
                f"only {workload.simulated} of its {workload.wanted_pod_count} pods were simulated"
            )
            name = workload.target.shown_name
            fields = suspects.replica_fields(workload.wanted_pod_count)
            headline = f"{name} is only partly checked"
            yield _as_doubt(
                RiskOrigin(name, headline, message, suspect_fields=fields, about="placing"),
                workload.wanted_pod_count,
            )
    for blocked in new_pods.blocked_volumes:
        if blocked.volume.driver:  # only set if that driver may allow a second node
            yield _as_doubt(blocked.risk_origin(), blocked.volume.driver)


def _unmodelled_workloads(applied: SimulatedApply) -> Iterator[Doubt]:
    """Report workloads that kschedx cannot simulate reliably."""
    for target in applied.targets:
        if reason := target.why_not_simulated:
            yield _as_doubt(not_checked_origin(target.shown_name, reason, "controller"))
        # The cluster has recorded a refusal of the workload's pods, which may or may not last.
        if target.difference != CHANGED and (
            refusal := applied.scenario.possible_refusals.get(target.shown_name)
        ):
            yield _as_doubt(
                not_checked_origin(target.shown_name, refusal.not_checked_reason, "refusal"),
                refusal.code,
                refusal.object_or_resource,
            )
        pod = applied.world.admission.next_pod_of(target.item)
        scheduler = applied.control_plane.scheduler_for(pod)
        if plugins := scheduler.not_modelled(applied.world.cluster.view(pod)):
            verb = inflect(len(plugins), "affects", "affect")
            message = f"{join_names(plugins)} {verb} placement but cannot be replayed"
            yield _as_doubt(
                not_checked_origin(target.shown_name, message, "not-modelled"), *plugins
            )
        for kind, name in _unread_classes(applied, target):
            message = f"no {kind} objects were read, so {name} is unknown"
            origin = not_checked_origin(target.shown_name, message, f"{kind} {name}")
            yield _as_doubt(replace(origin, suspect_fields=(suspects.in_pod(_CLASS_FIELDS[kind]),)))
    if not applied.world.settled:
        for target in applied.new_or_scaled_targets:
            message = "the simulation of its pods never settles"
            yield _as_doubt(not_checked_origin(target.shown_name, message, "endless"))


def _undecided_volcano_jobs(jobs: Sequence[VolcanoJobOutcome]) -> Iterator[Doubt]:
    for job in jobs:
        if job.group is None:
            yield _as_doubt(not_checked_origin(job.name, job.unknown_reason, "placing"))
        # A job whose state has `is_problem` set would not start anyway, and is reported for that.
        elif job.group.may_refuse and not job.group.state.is_problem:
            plugins = join_names(job.group.may_refuse)
            message = f"{plugins} may keep it waiting and cannot be replayed"
            yield _as_doubt(
                not_checked_origin(job.name, message, "not-modelled"), *job.group.may_refuse
            )


def not_checked_origin(name: ObjectName, message: str, about: str) -> RiskOrigin:
    """Return the report that the object `name` is not checked, for the reason in `message`.

    Objects with the same message are reported together.
    """
    return RiskOrigin(name, f"{name} is not checked", message, about=about, cause=(message,))


def _missing_facts(analysis: NewPodAnalysis) -> Iterator[tuple[ObjectName, MissingFact]]:
    """Yield the workloads whose pods run in the simulation, but need a fact that was not read."""
    applied = analysis.applied
    stuck = {pending.target.shown_name for pending in analysis.new_pods.pending}
    stuck.update(
        rollout.target.shown_name
        for rollout in analysis.rollouts
        if rollout.analysis.outcome.is_problem
    )
    admission = Admission(applied.with_non_workloads, applied.control_plane.server)
    for target in (*applied.new_or_scaled_targets, *applied.changed_targets):
        if target.shown_name in stuck or not applied.pods(target):
            continue
        if any(_unread_classes(applied, target)):
            continue  # `_unmodelled_workloads` reports those
        pod = next_pod_of(target.item, admission)
        if fact := missing_fact(pod, target.item, applied.with_non_workloads):
            yield target.shown_name, fact


def _unread_classes(applied: SimulatedApply, target: Target) -> Iterator[tuple[str, str]]:
    """Yield the kind and name of each class that the pods name, and whose kind was not read."""
    snapshot = applied.with_non_workloads
    if snapshot.lacks_rest_of_cluster:
        return  # a class that no running pod has is the doubt `placement`
    spec = target.template.spec
    priority_class = spec.priority_class_name
    is_absent = (
        priority_class
        and priority_class not in SYSTEM_PRIORITIES
        and not snapshot.get(PriorityClass, priority_class)
    )
    if is_absent and not snapshot.was_read(PriorityClass):
        yield "PriorityClass", priority_class
    runtime_class = spec.runtime_class_name
    if (
        runtime_class
        and not snapshot.get(RuntimeClass, runtime_class)
        and not snapshot.was_read(RuntimeClass)
    ):
        yield "RuntimeClass", runtime_class
