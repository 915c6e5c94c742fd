"""Collects the doubts about written manifests: which of their effects kschedx cannot decide.

For example, a manifest has a kind that may change pods, or a quota may be too full for a new
Secret. A command of a script has the same doubts in its request.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import text_at, value_at
from kschedx.base.record import replace
from kschedx.changes.deploy.accounting import FieldTreatments, deletion_doubts, without_api_group
from kschedx.changes.deploy.kind_roles import KindRole, may_intercept_pod_requests
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.node_pool_edits import only_widens_node_pool
from kschedx.changes.deploy.write_manifests import (
    count_against_quotas,
    describe_unusual_node_ports,
    quotas_on_number,
)
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.unchecked_pods import not_checked_origin
from kschedx.changes.detection.refusals.adoption import adoption_doubts
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.cluster.startup.required_objects import required_by_ready_pods
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.merging.differences import differences
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Stored, Write, schema_in

_ROOT_CA_CONFIG_MAP: Final = "kube-root-ca.crt"
"""The ConfigMap that Kubernetes creates in every namespace."""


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
    new_configs = Counter[tuple[str, str]]()
    for write in plan.sync.writes.values():
        if not write.validation.problems:
            yield from _doubts_about_accepted_write(write, plan, new_configs)


def _doubts_about_accepted_write(
    write: Write, plan: ApplyPlan, new_configs: Counter[tuple[str, str]]
) -> Iterator[Doubt]:
    """Yield the doubts that a script's command has too: on node ports, quotas and NodePools."""
    name = without_api_group(write.name)
    refusals = [] if write.dry_run.is_accepted else list(describe_unusual_node_ports(write))
    if _may_create_config(write, plan.before):
        refusals += count_against_quotas(write, plan.before, new_configs)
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
    # Most namespaces have no quota on their number, so the pods are searched only if there is one.
    return any(quotas_on_number(write.name, cluster)) and (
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
        before = target.stored or in_base.get(target.shown_name)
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
