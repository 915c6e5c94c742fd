"""The rules that decide whether a fix does harm.

A harmful fix is shown as one to avoid, and is never proposed. The function `harm` judges the edits
alone. The other functions also use the results of replaying a preemption, a pod group, a rollout or
a drain. Each returns the reason not to make the edits, or an empty string.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, TypeGuard

from kschedx.api.node import Taint
from kschedx.api.pod import Pod, PodSpec
from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.api.workloads.workload import Rollable
from kschedx.base.deferred import ByClass, entry_for
from kschedx.base.record import replace
from kschedx.base.words import agree, format_count, join_names
from kschedx.cluster.budgets import BudgetIndex
from kschedx.cluster.claims import affinity_of, bound_volumes, reaches
from kschedx.cluster.device_claims import device_claim_name
from kschedx.cluster.node_kinds import INCIDENTAL_LABELS, is_autopilot
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.operated.places import Place
from kschedx.cluster.operated.pod_requests import memory_refusal
from kschedx.cluster.operators import operator_of_pod
from kschedx.cluster.ownership import is_one_per_node, pods_of, template_owner
from kschedx.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.node_kinds import GPU_MODEL_LABELS, MACHINE_LABELS, POOL_LABELS
from kschedx.ecosystem.taints import CONTROL_PLANE, GPU, LEAVING, is_startup_taint, purpose_of
from kschedx.fixes.edits.claims import MovePodsWithoutClaims, RecreateClaim, is_own_claim, is_unused
from kschedx.fixes.edits.deletions import DeletePods, EndDeletion
from kschedx.fixes.edits.edit import Edit, PodEdit
from kschedx.fixes.edits.nodes import LabelNode, RemoveTaint
from kschedx.fixes.edits.optional import (
    DELETE_DEVICE_CLAIM,
    REQUEST_FEWER_DEVICES,
    TOLERATE_DEVICE_TAINT,
)
from kschedx.fixes.edits.placement import (
    AddToleration,
    DropNodeAffinity,
    DropNodeSelector,
    DropPodAffinity,
    WidenNodeAffinity,
)
from kschedx.fixes.edits.priority import RaisePriority
from kschedx.fixes.edits.resources import LowerAmount, LowerOverhead, LowerPodRequest, LowerRequest
from kschedx.fixes.edits.workloads import ReduceReplicas, ScaleDown
from kschedx.fixes.new_nodes import can_set_label, needs_devices
from kschedx.fixes.prices import group_clause
from kschedx.simulate.effect import BARE_POD
from kschedx.simulate.outcome import Evictions, Outcome

if TYPE_CHECKING:
    from kschedx.cluster.readiness import WorkloadReadiness
    from kschedx.engine.attempt import Candidate
    from kschedx.engine.batch import Batch
    from kschedx.fixes.edits.devices import (
        DeleteDeviceClaim,
        RequestFewerDevices,
        TolerateDeviceTaint,
    )

_PLATFORM_LABELS: Final = (
    "kubernetes.io/arch",
    "kubernetes.io/os",
    "beta.kubernetes.io/arch",
    "beta.kubernetes.io/os",
)
"""Labels that decide whether an image runs on a node."""
_REPORTED_LABEL_DOMAINS: Final = (
    "kubernetes.io",
    "k8s.io",
    "karpenter.sh",
    "amazonaws.com",
    "azure.com",
    "google.com",
)
"""Domains of the labels with which kubelets and cloud providers describe a node."""
_ADMIN_LABEL_DOMAINS: Final = ("node-role.kubernetes.io", "node-restriction.kubernetes.io")
"""Domains of the labels that only an administrator may set."""


def harm(
    edits: Sequence[Edit],
    pod: Pod,
    cluster: ClusterView,
    forced: Sequence[Edit] = (),
) -> str:
    """Return the harm that the edits themselves do to the pod or to others; empty if none.

    The `forced` ones are unavoidable, and only count if an operator refuses them.
    """
    judged = ((edit, entry_for(type(edit), _RULES)) for edit in edits if edit not in forced)
    reasons = (reason for edit, rule in judged if rule for reason in rule(edit, pod, cluster))
    cuts = {edit.resource: edit.after for edit in edits if isinstance(edit, LowerRequest)}
    return _join((refusal_of_memory(cuts, pod, cluster) if cuts else "", *reasons))


def refusal_of_memory(cuts: Mapping[str, int], pod: Pod, cluster: ClusterView) -> str:
    """Return why the pod's operator would refuse these lower requests; empty if it would not."""
    top = operator_of_pod(pod, cluster.snapshot)
    item = top and cluster.snapshot.custom_resource(top.group, top.kind, pod.namespace, top.name)
    return memory_refusal(Place(item), cuts) if item else ""


def preemption_harm(pod: Pod, cluster: ClusterView, candidate: Candidate) -> str:
    """Return the reason not to raise a pod's priority, given the evictions for this one pod.

    Evictions count as harm, except for a pod that is tied to its node. Its outcome then decides.
    """
    victims = [victim.pod for victim in candidate.victims]
    evicts = f"it would evict {join_names([victim.key for victim in victims])}"
    if not any(victim.metadata.controller for victim in victims):
        return f"{evicts}, which nothing recreates"
    return "" if _is_tied(pod, cluster) else evicts


def eviction_harm(edits: Sequence[Edit], outcome: Outcome, cluster: ClusterView) -> str:
    """Return the reason not to change a workload whose pods then evict others; empty if none."""
    if outcome.left_pending and any(isinstance(edit, PodEdit) for edit in edits):
        return _left_without_node(outcome.preempted)
    if not outcome.victims or not any(isinstance(edit, RaisePriority) for edit in edits):
        return ""
    evicts = f"it would evict {_evicted(outcome.preempted)}"
    if outcome.harm.may_break_budget:
        return f"{evicts}, against a disruption budget"
    # Autopilot adds nodes for the victims, which the simulation cannot model.
    is_unknown = any(each.returning is None for each in outcome.preempted)
    is_autoscaled = any(is_autopilot(node.node) for node in cluster.nodes.values())
    return evicts if is_unknown and not is_autoscaled else ""


def _is_tied(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod is a DaemonSet's, or an operator's with its data on a single node."""
    volumes = bound_volumes(pod, cluster.snapshot) if operator_of_pod(pod, cluster.snapshot) else ()
    return is_one_per_node(pod) or any(
        terms and sum(reaches(terms, node.labels) for node in cluster.nodes.values()) == 1
        for terms in (affinity_of(volume) for _, volume in volumes)
    )


def _evicted(evictions: Sequence[Evictions]) -> str:
    """Return words such as "pod shop/low and 2 pods of Deployment shop/web"."""
    return join_names([_pods_of(each) for each in evictions])


def _pods_of(lost: Evictions) -> str:
    if lost.workload.kind == BARE_POD:
        return f"pod {lost.pods[0]}"
    return f"{agree(len(lost.pods), 'a pod', f'{len(lost.pods)} pods')} of {lost.workload}"


def _left_without_node(evictions: Sequence[Evictions]) -> str:
    return f"it would evict {_evicted(evictions)}, and leave evicted pods without a node"


def reservation_harm(nominated: Iterable[PodView], before: int, after: int) -> str:
    """Return the reason not to raise a pod's priority from `before` to `after`; empty if none.

    Raising it does harm if the pod would take capacity that is reserved for the `nominated` pods.
    """
    names = [pod.key for pod in nominated if before <= pod.priority < after]
    return f"it would take the room reserved for {join_names(names)}" if names else ""


def group_harm(edit: Edit, group: str, before: Batch, after: Batch) -> str:
    """Return the reason not to make an edit for a pod group; empty if it does no harm.

    `before` and `after` are the scheduling sessions without and with the edit. The edit does harm
    if it lowers `minMember` by more than half, keeps another group from starting, or causes further
    evictions.
    """
    from kschedx.fixes.edits.queues import LowerMinMember

    if isinstance(edit, LowerMinMember) and edit.after * 2 < edit.before:
        return "it would start with less than half of its pods"
    displaced = [
        f"PodGroup {key}"
        for key, other in before.groups.items()
        if key != group
        and any(m.pod in before.binds for m in other.members)
        and not any(m.pod in after.binds for m in other.members)
        and key in after.groups
    ]
    if displaced:
        return f"{join_names(displaced)} would wait instead"
    anyway = {eviction.pod for eviction in before.evictions}
    evicted = [eviction.pod for eviction in after.evictions if eviction.pod not in anyway]
    return f"it would evict {join_names(evicted)}" if evicted else ""


def rollout_harm(edits: Sequence[Edit], outcome: Outcome, without: Outcome, item: Rollable) -> str:
    """Return the reason not to make a fix for a rollout because of its evictions; empty if none.

    No fix may get a pod without a controller evicted. A higher priority does harm if it evicts
    running pods that then fit no node, or the workload's own while its strategy needs them.
    """
    lost = [each for each in outcome.preempted if not set(each.pods) <= set(without.victims)]
    if bare := [key for each in lost if each.workload.kind == BARE_POD for key in each.pods]:
        them = agree(len(bare), "it", "them")
        return f"it evicts {join_names(bare)}, and nothing recreates {them}"
    running = [each for each in lost if each.nodes and RaisePriority in map(type, edits)]
    others = [each for each in running if each.workload != outcome.workload]
    if any(each.returning is not None and each.returning < len(each.pods) for each in others):
        return _left_without_node(others)
    evicts_own = item.needs_spare_capacity and others != running
    return "its new pods would evict the old ones that still serve" if evicts_own else ""


def drain_harm(
    before: Iterable[WorkloadReadiness],
    after: Iterable[WorkloadReadiness],
    *,
    protected: Collection[str],
    adds_force: bool,
    subject: str = "",
) -> str:
    """Return the reason not to make a fix for a drain; empty if it does no harm.

    `before` and `after` count each workload's Ready pods in the drain without and with the fix.
    `protected` names the workloads that have a disruption budget. The fix does harm if such a
    workload has no Ready pod for a while, or if any workload ends with fewer Ready pods. It also
    does harm if it adds --force and so deletes a pod that has no controller. The workload
    `subject` is called "it".
    """
    reasons, down = [], []
    ready_anyway = {each.workload: each.after for each in before}
    for each in after:
        name = each.workload
        shown = "it" if name == subject else name
        if each.kind == "Pod":
            if adds_force and each.after < each.before:
                reasons.append(f"nothing recreates {name}")
            continue
        if each.lowest == 0 < each.before and name in protected:
            down.append(shown)
        if each.recreated and each.after < min(each.before, ready_anyway.get(name, each.before)):
            reasons.append(f"{shown} would end with {each.after} of {each.before} Ready pods")
    if down:
        others = f" and {format_count(len(down) - 1, 'other workload')}" if down[1:] else ""
        reasons.insert(0, f"{down[0]}{others} would have no Ready pod for a while")
    return _join(reasons)


def _join(reasons: Iterable[str]) -> str:
    return join_names(list(dict.fromkeys(filter(None, reasons))))


# Rules for single edits


def _taint_harm(edit: AddToleration | RemoveTaint, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    key, purpose = edit.taint.key, purpose_of(edit.taint.key, edit.taint.value)
    if key in LEAVING:
        yield LEAVING[key]
    elif is_startup_taint(key):
        yield "the node is not ready for pods yet"
    elif key in CONTROL_PLANE:
        if not _meant_for_control_plane(pod, cluster):
            yield "the node is reserved for the control plane"
        elif isinstance(edit, RemoveTaint) and _workers(cluster):
            yield "every pod could then use a node that is reserved"
    elif isinstance(edit, RemoveTaint) and _reserves(edit.taint, cluster.nodes[edit.node]):
        yield "every pod could then use a node that is reserved"
    elif purpose is not None and purpose.reserved_for and _has_other_nodes(key, pod, cluster):
        yield f"the node is reserved for {purpose.reserved_for}"
    elif (
        purpose is GPU
        and not needs_devices(cluster.view(pod))
        and _has_other_nodes(key, pod, cluster)
    ):
        yield "the node is reserved for pods that request a GPU"


def _has_other_nodes(key: str, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod's selector and node affinity accept a node without this taint."""
    wanted = RequiredNodeAffinity.of(pod)
    return any(
        wanted.matches(node) and all(taint.key != key for taint in node.node.spec.taints)
        for node in cluster.nodes.values()
    )


def _reserves(taint: Taint, node: NodeView) -> bool:
    """Return whether the taint reserves the node for certain pods."""
    domain, _, name = taint.key.rpartition("/")
    labelled = taint.key in node.labels
    known = purpose_of(taint.key, taint.value) is not None
    return known or labelled or name == "dedicated" or domain.endswith(_REPORTED_LABEL_DOMAINS)


def _meant_for_control_plane(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod selects control plane nodes, or the cluster has no other nodes."""
    nodes, others = cluster.nodes.values(), _workers(cluster)
    if not others or any(key in pod.spec.node_selector for key in CONTROL_PLANE):
        return True
    wanted = RequiredNodeAffinity.of(pod)
    selected = next(filter(wanted.matches, nodes), None)
    if selected is None:
        return False
    # A pod that only asks for a platform or a zone does not mean the control plane.
    incidental = {k: v for k, v in selected.labels.items() if k.endswith(INCIDENTAL_LABELS)}
    return not any(
        wanted.matches(node) or wanted.matches(_with_labels(node, incidental)) for node in others
    )


def _workers(cluster: ClusterView) -> list[NodeView]:
    nodes = cluster.nodes.values()
    return [n for n in nodes if all(t.key not in CONTROL_PLANE for t in n.node.spec.taints)]


def _with_labels(node: NodeView, labels: dict[str, str]) -> NodeView:
    metadata = replace(node.node.metadata, labels={**node.labels, **labels})
    return NodeView(replace(node.node, metadata=metadata))


def _device_taint_harm(edit: TolerateDeviceTaint, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    """Yield the reason not to add a toleration for a device's taint.

    Nothing is yielded if the pod's spec already tolerates that taint. Such a toleration has no
    effect on devices, but it shows that the pod's owner accepts the taint.
    """
    if untolerated_taints([edit.taint], pod.spec.tolerations):
        yield "the taint says that something is wrong with the device"


def _device_claim_harm(edit: DeleteDeviceClaim, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    for view in cluster.waiting.values():
        names = (device_claim_name(view.pod, each) for each in view.pod.spec.resource_claims)
        if edit.claim in (f"{view.namespace}/{name}" for name in names):
            yield f"{view.key} waits to use it"


def _fewer_devices_harm(edit: RequestFewerDevices, *_: object) -> Iterator[str]:
    if edit.after * 2 < edit.before:
        yield "it would get less than half of the devices that it asks for"


def _overhead_harm(edit: LowerOverhead, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    yield "its sandboxes need that much, and would take it from other pods"


def _pod_affinity_harm(edit: DropPodAffinity, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    waiting = () if edit.anti else cluster.waiting_partners(cluster.view(pod))
    if waiting:
        waits = agree(len(waiting), "waits", "wait")
        yield f"{join_names(waiting)} should run beside it, and only {waits} for a node"


def _platform_label_harm(
    edit: DropNodeSelector | DropNodeAffinity | WidenNodeAffinity, pod: Pod, cluster: ClusterView
) -> Iterator[str]:
    keys = edit.keys if isinstance(edit, DropNodeAffinity) else (edit.key,)
    if any(key in _PLATFORM_LABELS for key in keys) and not _has_run_with(edit, pod, cluster):
        yield "its image may not run there"


def _has_run_with(edit: PodEdit, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether a Ready pod of the workload has the same images, and the edited rules."""

    def traits(spec: PodSpec) -> object:
        images = [each.image for each in (*spec.init_containers, *spec.containers)]
        return images, spec.node_selector, spec.required_nodes

    item, wanted = template_owner(pod, cluster.snapshot), traits(edit.apply_to_pod(pod).spec)
    siblings = pods_of(cluster.snapshot.as_read or cluster.snapshot, item) if item else ()
    has_images = all(each.image for each in pod.spec.containers)
    return has_images and any(each.ready and traits(each.spec) == wanted for each in siblings)


def _label_harm(edit: LabelNode, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    now, domain = cluster.nodes[edit.node].labels.get(edit.key), edit.key.partition("/")[0]
    if now is not None:
        yield f"the label would be false: {edit.node} has {edit.key}={now}"
    elif (
        not can_set_label(edit.key, edit.value, cluster)
        or (domain.endswith(_REPORTED_LABEL_DOMAINS) and domain not in _ADMIN_LABEL_DOMAINS)
        or _needs_other_machine(edit.key, cluster.nodes[edit.node])
    ):
        yield "the label would be false: kubelets and cloud providers set it"


def _needs_other_machine(key: str, node: NodeView) -> bool:
    """Return whether adding this label would misdescribe the node's hardware or node pool.

    An example is a GPU model label on a node without GPUs.
    """
    if key in GPU_MODEL_LABELS:  # a node with GPUs may only lack the agent that sets the label
        return not any(name.endswith("/gpu") for name in node.allocatable)
    return key in MACHINE_LABELS or key in POOL_LABELS


def _deletion_harm(edit: DeletePods, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    if not edit.any_is_recreated(cluster):
        yield f"nothing recreates {join_names(edit.pods)}"
        return
    pods = [view.pod for key in edit.pods if (view := cluster.find(key)) is not None]
    budgets = cluster.snapshot.all(PodDisruptionBudget)
    for key in sorted(BudgetIndex(budgets).covered(pods)):
        if not budgets[key].status.disruptions_allowed:
            yield f"PodDisruptionBudget {key} does not allow it now"
    if clause := group_clause(edit.pods, cluster.snapshot):
        yield f"that {clause}"


def _forced_deletion_harm(edit: EndDeletion, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    if any(edit.finalizers):
        yield "the cleanup that its finalizer waits for is skipped"
    if not all(edit.finalizers):
        yield "its containers may still run on the node"


def _scale_down_harm(edit: ScaleDown, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    first = cluster.snapshot.all(Pod)[edit.pods[0]]
    if not edit.replicas:
        yield f"{edit.workload} would not run any more"
    elif first.namespace == "kube-system" or first.spec.priority_class_name.startswith("system-"):
        yield "it is a system component of the cluster"


def _fewer_replicas_harm(edit: ReduceReplicas, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    operated = operator_of_pod(pod, cluster.snapshot)
    if operated is not None and not operated.known.scales_down:
        yield f"the operator of {operated} refuses to scale down, and then applies no other change"
    owner = template_owner(pod, cluster.snapshot)
    if owner is None or owner.claim_retention is None:
        return
    if operated is not None or owner.claim_retention.when_scaled == "Delete":
        used = [
            key
            for replica in pods_of(cluster.snapshot, owner)
            for key, _ in (
                () if replica.spec.node_name else bound_volumes(replica, cluster.snapshot)
            )
            if is_own_claim(key, replica)
            and not is_unused(cluster.snapshot.all(PersistentVolumeClaim)[key], replica, cluster)
        ]
        if used:
            yield f"the data of {join_names(used)} may be deleted with the replicas"


def _empty_volume_harm(
    edit: MovePodsWithoutClaims, pod: Pod, cluster: ClusterView
) -> Iterator[str]:
    yield f"{join_names(edit.pods)} would start with an empty volume"
    if edit.lost:
        yield f"the data of {join_names(edit.claims)} would be lost"


def _new_claim_harm(edit: RecreateClaim, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    if edit.lost and not edit.unused:
        yield f"the data of {edit.claim} would be lost"
    elif not edit.unused:
        yield f"the new volume of {edit.claim} would be empty"


def is_deep_cut(edit: Edit) -> TypeGuard[LowerAmount]:
    """Return whether the edit cuts a resource request by more than half.

    Correcting a wrong unit does not count, nor does copying from another replica or revision.
    """
    if isinstance(edit, LowerRequest) and edit.takes_nothing_away:
        return False
    return isinstance(edit, LowerRequest | LowerPodRequest) and edit.after * 2 < edit.before


def _lower_request_harm(edit: Edit, *_: object) -> Iterator[str]:
    if is_deep_cut(edit):
        yield "it would get less than half of what it asks for"


_RULES: Final[ByClass[Callable[[Any, Pod, ClusterView], Iterator[str]]]] = {
    AddToleration: _taint_harm,
    RemoveTaint: _taint_harm,
    DropNodeSelector: _platform_label_harm,
    WidenNodeAffinity: _platform_label_harm,
    DropNodeAffinity: _platform_label_harm,
    LabelNode: _label_harm,
    DeletePods: _deletion_harm,
    EndDeletion: _forced_deletion_harm,
    ScaleDown: _scale_down_harm,
    ReduceReplicas: _fewer_replicas_harm,
    MovePodsWithoutClaims: _empty_volume_harm,
    RecreateClaim: _new_claim_harm,
    LowerRequest: _lower_request_harm,
    LowerPodRequest: _lower_request_harm,
    DropPodAffinity: _pod_affinity_harm,
    LowerOverhead: _overhead_harm,
    TOLERATE_DEVICE_TAINT: _device_taint_harm,
    DELETE_DEVICE_CLAIM: _device_claim_harm,
    REQUEST_FEWER_DEVICES: _fewer_devices_harm,
}
