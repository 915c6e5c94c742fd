"""Proposes changes of Kueue's own objects that may get a waiting Workload admitted.

Repairs remove a fault, such as a stopped queue or a missing flavor. Policies let the Workload pass
or preempt others. Each proposal is a `QueueingChange`, which has both the command for the user and
the changed objects, so that the search in `kueue.py` can test it. `AdmissionEvidence` is what is
known about the Workload and its queues.
"""

from collections.abc import Callable, Iterator
from typing import Any, ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, Edits, Step
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedies.queues.kueue_steps import ADMINISTRATOR
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.model.api import kueue as api
from kschedx.model.api.convert import convert
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import (
    Operation,
    apply_patch,
    as_document,
    merge_patched,
    with_facts_of,
)
from kschedx.model.api.kueue import ClusterQueue
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.kueue.results import QueueObstacle
from kschedx.rows.row import Label, Row

_REMEDY_KINDS: Final = frozendict() | {
    "repair-active": RemedyKind.REPAIR_COMPONENT,
    "repair-stop-policy": RemedyKind.REPAIR_COMPONENT,
    "repair-flavors": RemedyKind.CORRECT_VALUE,
    "repair-namespaces": RemedyKind.CORRECT_VALUE,
    "cover-resource": RemedyKind.RAISE_LIMIT,
    "raise-borrowing-limit": RemedyKind.RAISE_LIMIT,
    "raise-lending-limit": RemedyKind.RAISE_LIMIT,
    "raise-nominal-quota": RemedyKind.RAISE_LIMIT,
    "add-toleration": RemedyKind.ADD_TOLERATION,
    "drop-node-selector": RemedyKind.RELAX_RULE,
    "use-queue": RemedyKind.RELAX_RULE,
    "set-preemption-policy": RemedyKind.PRIORITY,
    "set-queueing-strategy": RemedyKind.PRIORITY,
    "run-fewer-pods": RemedyKind.FEWER_REPLICAS,
}
"""The kind of each change, by the code of its step."""


class QueueingChange(Edit):
    """A change of a job or of one of Kueue's objects, with the objects that result from it."""

    code: ClassVar[str] = "change-queueing"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED

    instructions: Step
    """The instructions with which the user makes the change."""
    objects: tuple[Object, ...]
    """Kueue's objects after the change."""
    item: Object | None
    """The object to change, if the snapshot has it."""
    notes: tuple[Row, ...] = ()
    diffs: tuple[Diff, ...] = ()
    amount_edits: Edits = ()
    """The numbers in the change, which the search makes as mild as it can."""
    with_amounts: Callable[[Any], QueueingChange] | None = None
    """The function that makes the same change with other `amount_edits`."""
    preemption_fields: tuple[str, ...] = ()
    """The fields of the queue's `spec.preemption` that the change sets."""

    @property
    def remedy(self) -> RemedyKind:
        return _REMEDY_KINDS[self.instructions.code]

    @property
    def message(self) -> str:
        return self.instructions.message

    @property
    def approver(self) -> str:
        changes_only_the_job = all(isinstance(item, api.KueueWorkload) for item in self.objects)
        return "" if changes_only_the_job else ADMINISTRATOR


def patch_change(code: str, message: str, item: Object, patch: Any, *notes: Row) -> QueueingChange:
    """Return the change that patches one of Kueue's objects, with its kubectl command.

    `patch` is either a dict to merge into the object's spec, or a list with a JSON patch. `code`
    and `message` are those of the step.
    """
    is_merge_patch = isinstance(patch, dict)
    kind = BY_TYPE[type(item)]
    if is_merge_patch:
        patch = {"spec": patch}
        document = merge_patched(as_document(item), patch)
        patched_item = with_facts_of(item, convert(document, type(item)))
    else:
        patched_item = apply_patch(item, patch)
    namespace_flags = ("-n", item.namespace) if kind.namespaced else ()
    type_flag = "--type=merge" if is_merge_patch else "--type=json"
    command = kubectl(
        "patch", kind.resource, item.name, *namespace_flags, type_flag, "-p", compact_json(patch)
    )
    target = replace(ObjectIdentity.of(item), kind=kind.kind)
    step = Step(code, message, target, () if is_merge_patch else tuple(patch), command)
    return QueueingChange(step, (patched_item,), item, notes)


def flavors_with_paths(queue: api.ClusterQueue) -> Iterator[tuple[str, Any]]:
    """Yield (path for a JSON patch, flavor with its quotas) for each flavor of the queue."""
    for group_index, group in enumerate(queue.spec.resource_groups):
        for flavor_index, flavor in enumerate(group.flavors):
            yield f"/spec/resourceGroups/{group_index}/flavors/{flavor_index}", flavor


def name_test_operation(path: str, name: str) -> Operation:
    """Return the operation that makes a JSON patch fail unless the item at `path` has this name.

    A path holds list indexes, and the list may have changed since the cluster was read.
    """
    return {"op": "test", "path": f"{path}/name", "value": name}


def add_operation(path: str, value: object) -> Operation:
    """Return the operation of a JSON patch that sets a field, or appends to a list at `/-`."""
    return {"op": "add", "path": path, "value": value}


def propose_repairs(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield a change for each fault that blocks the Workload, however much quota is free."""
    queue = evidence.cluster_queue
    name = evidence.queue_name
    attempt = evidence.current_attempt
    for item in (evidence.local_queue, queue):
        if item.spec.stop_policy != api.NOT_STOPPED:
            message = f"start {item.kind_name} {item.name} again, unless it is stopped on purpose"
            yield patch_change("repair-stop-policy", message, item, {"stopPolicy": api.NOT_STOPPED})
    if evidence.verdict.obstacle is QueueObstacle.DEACTIVATED:
        message = "activate its Workload again"
        yield patch_change("repair-active", message, evidence.workload, {"active": True})
    if attempt is not None and attempt.obstacle is QueueObstacle.NAMESPACE:
        # A ClusterQueue without a namespaceSelector accepts no namespace at all.
        if queue.spec.namespace_selector is None:
            message = f"let {name} accept all namespaces, with namespaceSelector {{}}"
            yield patch_change("repair-namespaces", message, queue, {"namespaceSelector": {}})
        yield from _label_namespace(evidence)
    yield from _remove_missing_flavors(evidence)
    groups = queue.spec.resource_groups
    # A request is uncovered if the ClusterQueue does not list its resource at all.
    if evidence.uncovered_requests and groups and groups[0].flavors:
        yield _cover_resources(evidence, len(groups[0].flavors))


def _remove_missing_flavors(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield the change that removes flavors which do not exist, and so make the queue inactive."""
    queue = evidence.cluster_queue
    faults = (fault for fault in evidence.inactivity_reasons if fault.reason == "FlavorNotFound")
    missing_names = next((fault.names for fault in faults), ())
    if not missing_names:
        return
    for group in queue.spec.resource_groups:
        if all(flavor.name in missing_names for flavor in group.flavors):
            return  # Every resource group must keep a flavor.
    patch: list[Operation] = []
    # The last flavor goes first, so that the indexes in the other paths stay valid.
    for path, flavor in reversed(list(flavors_with_paths(queue))):
        if flavor.name in missing_names:
            patch += [name_test_operation(path, flavor.name), {"op": "remove", "path": path}]
    message = f"remove flavor {join_few_names(missing_names)} from {evidence.queue_name}"
    yield patch_change("repair-flavors", message, queue, patch)


def _label_namespace(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield the change that gives the namespace the labels which the ClusterQueue selects."""
    selector = evidence.cluster_queue.spec.namespace_selector
    name = evidence.namespace
    if selector is None or (namespace := evidence.snapshot.get(Namespace, name)) is None:
        return
    labels = {
        rule.key: rule.values[0]
        for rule in selector.match_expressions
        if rule.operator == "In" and rule.values
    }
    labels |= selector.match_labels
    # The API server keeps that label equal to the namespace's name, so nobody can change it.
    if labels and "kubernetes.io/metadata.name" not in labels:
        pairs = [f"{key}={value}" for key, value in labels.items()]
        command = kubectl("label", "namespace", name, *pairs, "--overwrite")
        message = f"label namespace {name} with {join_few_names(pairs)}"
        step = Step("repair-namespaces", message, ObjectIdentity.of(namespace), command=command)
        metadata = replace(namespace.metadata, labels=namespace.metadata.labels | labels)
        yield QueueingChange(step, (replace(namespace, metadata=metadata),), namespace)


def _cover_resources(evidence: AdmissionEvidence, flavor_count: int) -> QueueingChange:
    """Return the change that gives the queue a quota for requested resources that it does not list.

    They join its first resource group, which has `flavor_count` flavors. The quota is all that the
    nodes have. With just enough for this Workload, the queue could run only one like it at a time.
    """
    path = "/spec/resourceGroups/0"
    quotas = []
    patch = []
    for resource, needed in evidence.uncovered_requests.items():
        on_all_nodes = sum(
            scheduler_amount(resource, node.status.allocatable.get(resource, 0))
            for node in evidence.snapshot.all(Node).values()
        )
        quota = format_exact(resource, max(needed, on_all_nodes))
        quotas.append(f"{quota} {resource}")
        patch.append(add_operation(f"{path}/coveredResources/-", resource))
        value = {"name": resource, "nominalQuota": quota}
        for index in range(flavor_count):
            patch.append(add_operation(f"{path}/flavors/{index}/resources/-", value))
    suffix = " in each flavor" if flavor_count > 1 else ""
    message = f"give {evidence.queue_name} a quota of {join_few_names(quotas)}{suffix}"
    return patch_change("cover-resource", message, evidence.cluster_queue, patch)


def propose_policies(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield changes of the queue's order and of its preemption policy, the mildest first."""
    queue = evidence.cluster_queue
    name = evidence.queue_name
    is_strict = queue.spec.queueing_strategy == "StrictFIFO"
    if is_strict and evidence.verdict.obstacle is QueueObstacle.BEHIND_HEAD:
        message = f"set the queueingStrategy of {name} to BestEffortFIFO"
        harm = Row(Label.HARM, "large workloads may wait longer")
        spec = {"queueingStrategy": "BestEffortFIFO"}
        yield patch_change("set-queueing-strategy", message, queue, spec, harm)

    for policy in _preemption_policies(queue):
        # Preemption helps only a Workload that lacks quota, and would fit if all quota were free.
        if policy and evidence.shortfalls and not evidence.never_fitting_pod_set:
            settings = [f"{field} to {value}" for field, value in policy.items()]
            message = f"set {join_few_names(settings)} in {name}"
            preemption: dict[str, Any] = dict(policy)
            if "borrowWithinCohort" in policy:  # Unlike the other two, this field is an object.
                preemption["borrowWithinCohort"] = {"policy": policy["borrowWithinCohort"]}
            spec_patch = {"preemption": preemption}
            change = patch_change("set-preemption-policy", message, queue, spec_patch)
            yield replace(change, preemption_fields=tuple(policy))


def _preemption_policies(queue: ClusterQueue) -> list[dict[str, str]]:
    """Return the sets of fields to try in `spec.preemption`, the mildest first.

    A set is empty if the queue already allows that kind of preemption.
    """
    lower = "LowerPriority"
    current = queue.spec.preemption
    within = {"withinClusterQueue": lower} if current.within_cluster_queue == api.NEVER else {}
    if not queue.spec.cohort_name:
        return [within]
    reclaim = {"reclaimWithinCohort": lower} if current.reclaim_within_cohort == api.NEVER else {}
    # Kueue refuses borrowWithinCohort while reclaimWithinCohort is Never.
    borrow = reclaim | {"borrowWithinCohort": lower}
    return [within, reclaim, {"reclaimWithinCohort": "Any"}, borrow, within | borrow]
