"""Finds the harm that a fix would do and that no simulation shows.

A fix consists of edits, which are single changes to a pod or the cluster. Some edits are forbidden,
such as deleting a pod that nothing recreates: the answer names them after "Do not", and never
proposes them. Others have a price, such as halving a request: they are proposed with a Harm row.
The tables at the end of the file give the check for each class of edit. Evictions and downtime are
not judged here, because the simulation shows them.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple, TypeGuard

from kschedx.advice.edits.claims import MovePodsWithoutClaims, RecreateClaim
from kschedx.advice.edits.deletions import DeleteBarePod, DeletePods, EndDeletion
from kschedx.advice.edits.edit import Edit, PodEdit
from kschedx.advice.edits.host_network import DropHostPort, LeaveHostNetwork
from kschedx.advice.edits.nodes import LabelNode, RemoveTaint, can_set_label
from kschedx.advice.edits.optional import (
    DELETE_DEVICE_CLAIM,
    REQUEST_FEWER_DEVICES,
    TOLERATE_DEVICE_TAINT,
)
from kschedx.advice.edits.placement import (
    AddToleration,
    DropNodeAffinity,
    DropNodeSelector,
    DropPodAffinity,
    WidenNodeAffinity,
    accepts_node_without_taint,
    needs_devices,
)
from kschedx.advice.edits.resources import (
    LowerAmount,
    LowerOverhead,
    LowerPodRequest,
    LowerRequest,
)
from kschedx.advice.edits.workloads import ReduceReplicas, ScaleDown
from kschedx.base.deferred import ByClass, entry_for_class
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.nodes.node_kinds import INCIDENTAL_LABELS
from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import memory_refusal
from kschedx.model.cluster.scheduling.device_claims import device_claim_name
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.storage.claims import bound_volumes, is_claim_named_after
from kschedx.model.cluster.storage.unused_claims import is_volume_unused
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import pods_of, template_owner
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS, MACHINE_LABELS, POOL_LABELS
from kschedx.model.ecosystem.taints import CONTROL_PLANE, GPU, LEAVING, is_startup_taint, purpose_of
from kschedx.rows.evictions import restart_group_clause
lazy from kschedx.advice.edits.devices import (
    DeleteDeviceClaim,
    RequestFewerDevices,
    TolerateDeviceTaint,
)
lazy from kschedx.advice.edits.queues import LowerMinMember
lazy from kschedx.replay.engine.batch import Batch

_Checks = ByClass[Callable[[Any, Pod, ClusterView], Iterator[str]]]
"""A check for each class of edit. It takes the edit, pod and cluster, and yields reasons."""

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


def forbidden_reason(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> str:
    """Return the reason why the edits are forbidden; empty if they are not."""
    new_requests = {edit.resource: edit.after for edit in edits if isinstance(edit, LowerRequest)}
    refusal = operator_memory_refusal(new_requests, pod, cluster) if new_requests else ""
    return _join_reasons((refusal, *_run_checks(_FORBIDDING_CHECKS, edits, pod, cluster)))


def prices_of(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> Iterable[str]:
    """Return what the edits cost this pod or others, as the texts of Harm rows."""
    return dict.fromkeys(_run_checks(_PRICE_CHECKS, edits, pod, cluster))


def may_stop_serving(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the edited pods may not run or be reached, which no simulation shows."""
    leaves_ports = any(isinstance(edit, DropHostPort | LeaveHostNetwork) for edit in edits)
    return leaves_ports or any(_run_checks(_PLATFORM_CHECKS, edits, pod, cluster))


def _run_checks(
    checks: _Checks, edits: Sequence[Edit], pod: Pod, cluster: ClusterView
) -> Iterator[str]:
    for edit in edits:
        if check := entry_for_class(type(edit), checks):
            yield from check(edit, pod, cluster)


def operator_memory_refusal(cuts: Mapping[str, int], pod: Pod, cluster: ClusterView) -> str:
    """Return why the pod's operator would refuse lower requests; empty if it would not.

    `cuts` maps the name of each resource to its new request.
    """
    operated = operator_of_pod(pod, cluster.snapshot)
    if not operated:
        return ""
    custom_resource = cluster.snapshot.custom_resource(
        operated.group, operated.kind, pod.namespace, operated.name
    )
    return memory_refusal(ResourcePart(custom_resource), cuts) if custom_resource else ""


class Losers(NamedTuple):
    """The pod groups and pods that lose if an edit lets one pod group (a gang) start."""

    waiting: list[str]
    """The other groups that no longer start."""
    evicted: list[str]
    """The pods that are evicted only with the edit."""


def groups_that_lose(group: str, before: Batch, after: Batch) -> Losers:
    """Return who loses by an edit for the pod group with the key `group`.

    `before` and `after` are what the batch scheduler decides without and with the edit.
    """
    waiting = []
    for key, other in before.groups.items():
        if key == group or key not in after.groups:
            continue
        started_before = any(member.pod in before.binds for member in other.members)
        if started_before and not any(member.pod in after.binds for member in other.members):
            waiting.append(f"PodGroup {key}")
    evicted_anyway = {eviction.pod for eviction in before.evictions}
    evicted = [eviction.pod for eviction in after.evictions if eviction.pod not in evicted_anyway]
    return Losers(waiting, evicted)


def group_prices(edit: Edit, losers: Losers) -> Iterator[str]:
    """Yield what an edit for a pod group costs, as the texts of Harm rows."""
    if isinstance(edit, LowerMinMember) and edit.after * 2 < edit.before:
        yield "it starts with less than half of its pods"
    if losers.waiting:
        yield (
            f"{join_names(losers.waiting)} {inflect(len(losers.waiting), 'waits', 'wait')} instead"
        )
    if losers.evicted:
        yield f"evicts {join_few_names(losers.evicted)}"


def _join_reasons(reasons: Iterable[str]) -> str:
    """Join the distinct reasons that are not empty into one clause."""
    return join_names(list(dict.fromkeys(filter(None, reasons))))


# The checks of single edits. A function named `_..._veto` yields the reasons that forbid the edit,
# and one named `_..._price` yields what an allowed edit costs.


def _taint_veto(edit: AddToleration | RemoveTaint, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    key = edit.taint.key
    if key in LEAVING:  # the taints of nodes that are about to be removed, each with its reason
        yield LEAVING[key]
    elif is_startup_taint(key):
        yield "the node is not ready for pods yet"
    elif isinstance(edit, RemoveTaint):
        is_reserved = _is_reserving_taint(edit.taint, cluster.nodes[edit.node])
        if key in CONTROL_PLANE:
            # In a cluster without workers, all pods have to run on the control plane.
            is_reserved = bool(_worker_nodes(cluster))
        if is_reserved:
            yield "every pod could then use a node that is reserved"


def _toleration_price(edit: AddToleration, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    key = edit.taint.key
    purpose = purpose_of(edit.taint.key, edit.taint.value)
    if key in CONTROL_PLANE:
        if not _meant_for_control_plane(pod, cluster):
            yield "it runs on a node that is reserved for the control plane"
    elif purpose is not None and accepts_node_without_taint(key, pod, cluster):
        # The taint is a well-known one, and the pod is not meant only for the nodes that have it.
        if purpose.reserved_for:
            yield f"it runs on a node that is reserved for {purpose.reserved_for}"
        elif purpose is GPU and not needs_devices(cluster.view(pod)):
            yield "it runs on a node that is reserved for pods that request a GPU"


def _is_reserving_taint(taint: Taint, node: NodeView) -> bool:
    """Return whether the taint reserves the node for certain pods."""
    domain, _, name = taint.key.rpartition("/")
    # A dedicated node usually has a label with the taint's key, by which its pods select it.
    has_matching_label = taint.key in node.labels
    has_known_purpose = purpose_of(taint.key, taint.value) is not None
    return (
        has_known_purpose
        or has_matching_label
        or name == "dedicated"
        or domain.endswith(_REPORTED_LABEL_DOMAINS)
    )


def _meant_for_control_plane(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the pod selects control plane nodes, or the cluster has no other nodes."""
    nodes = cluster.nodes.values()
    workers = _worker_nodes(cluster)
    if not workers or any(key in pod.spec.node_selector for key in CONTROL_PLANE):
        return True
    affinity = RequiredNodeAffinity.of(pod)
    selected = next(filter(affinity.matches, nodes), None)
    if selected is None:
        return False
    # A pod that only asks for a platform or a zone does not mean the control plane. So it must
    # not match a worker even if that worker had the selected node's platform and zone.
    incidental = {
        key: value for key, value in selected.labels.items() if key.endswith(INCIDENTAL_LABELS)
    }
    return not any(
        affinity.matches(node) or affinity.matches(_with_labels(node, incidental))
        for node in workers
    )


def _worker_nodes(cluster: ClusterView) -> list[NodeView]:
    """Return the nodes that have no taint of the control plane."""
    return [view for view in cluster.nodes.values() if not _has_control_plane_taint(view)]


def _has_control_plane_taint(view: NodeView) -> bool:
    return any(taint.key in CONTROL_PLANE for taint in view.node.spec.taints)


def _with_labels(node: NodeView, labels: dict[str, str]) -> NodeView:
    metadata = replace(node.node.metadata, labels={**node.labels, **labels})
    return NodeView(replace(node.node, metadata=metadata))


def _device_taint_veto(edit: TolerateDeviceTaint, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    """Yield the reason not to add a toleration for a device's taint.

    Nothing is yielded if the pod's spec already tolerates that taint. Such a toleration has no
    effect on devices, but it shows that the pod's owner accepts the taint.
    """
    if untolerated_taints([edit.taint], pod.spec.tolerations):
        yield "the taint says that something is wrong with the device"


def _device_claim_veto(edit: DeleteDeviceClaim, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    for view in cluster.waiting.values():
        names = (device_claim_name(view.pod, claim) for claim in view.pod.spec.resource_claims)
        if edit.claim in (f"{view.namespace}/{name}" for name in names):
            yield f"{view.key} waits to use it"


def _fewer_devices_price(edit: RequestFewerDevices, *_: object) -> Iterator[str]:
    if edit.after * 2 < edit.before:
        yield "the pod gets less than half of the devices that it asks for"


def _overhead_veto(edit: LowerOverhead, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    yield "its sandboxes need that much, and would take it from other pods"


def _pod_affinity_veto(edit: DropPodAffinity, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    """Forbid dropping a pod affinity if the pods that would satisfy it are only Pending."""
    if edit.is_anti_affinity:
        return  # an anti-affinity needs no other pod
    partners = cluster.pending_affinity_targets(cluster.view(pod))
    if partners:
        waits = inflect(len(partners), "waits", "wait")
        yield f"{join_names(partners)} should run beside it, and only {waits} for a node"


def _platform_label_price(
    edit: DropNodeSelector | DropNodeAffinity | WidenNodeAffinity, pod: Pod, cluster: ClusterView
) -> Iterator[str]:
    keys = edit.keys if isinstance(edit, DropNodeAffinity) else (edit.key,)
    if any(key in _PLATFORM_LABELS for key in keys) and not _has_ready_replica_like_edited_pod(
        edit, pod, cluster
    ):
        yield "its image may not run there"


def _has_ready_replica_like_edited_pod(edit: PodEdit, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether a Ready replica has the pod's images and its node rules after the edit.

    Such a replica shows that the images run on the nodes that those rules select.
    """

    def images_and_node_rules(spec: PodSpec) -> object:
        images = [container.image for container in (*spec.init_containers, *spec.containers)]
        return images, spec.node_selector, spec.required_node_affinity

    workload = template_owner(pod, cluster.snapshot)
    after_edit = images_and_node_rules(edit.apply_to_pod(pod).spec)
    # `before_changes` is the cluster before any simulation. Only its pods have really been Ready.
    replicas = (
        pods_of(cluster.snapshot.before_changes or cluster.snapshot, workload) if workload else ()
    )
    has_images = all(container.image for container in pod.spec.containers)
    return has_images and any(
        replica.ready and images_and_node_rules(replica.spec) == after_edit for replica in replicas
    )


def _label_veto(edit: LabelNode, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    current_value = cluster.nodes[edit.node].labels.get(edit.key)
    domain = edit.key.partition("/")[0]
    if current_value is not None:
        yield f"the label would be false: {edit.node} has {edit.key}={current_value}"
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


def _deletion_veto(edit: DeletePods, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    if not (edit.any_is_recreated(cluster) or isinstance(edit, DeleteBarePod)):
        yield f"nothing recreates {join_names(edit.pods)}"


def _deletion_price(edit: DeletePods, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    pods = [view.pod for key in edit.pods if (view := cluster.find_pod(key)) is not None]
    budgets = cluster.snapshot.all(PodDisruptionBudget)
    for key in sorted(BudgetIndex(budgets).pods_by_budget(pods)):
        if not budgets[key].status.disruptions_allowed:
            yield f"breaks PodDisruptionBudget {key}"
    if clause := restart_group_clause(edit.pods, cluster.snapshot):
        yield clause


def _forced_deletion_veto(edit: EndDeletion, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    # `finalizers` has one tuple for each pod. A pod without any only waits for its kubelet.
    if any(edit.finalizers):
        yield "the cleanup that its finalizer waits for is skipped"
    if not all(edit.finalizers):
        yield "its containers may still run on the node"


def _scale_down_veto(edit: ScaleDown, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    victim = cluster.snapshot.all(Pod)[edit.pods[0]]
    if not edit.replicas:
        yield f"{edit.workload} would not run any more"
    elif victim.namespace == "kube-system" or victim.spec.priority_class_name.startswith("system-"):
        yield "it is a system component of the cluster"


def _fewer_replicas_veto(edit: ReduceReplicas, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    operated = operator_of_pod(pod, cluster.snapshot)
    if operated is not None and not operated.owner_kind.can_scale_down:
        yield f"the operator of {operated} refuses to scale down, and then applies no other change"
    owner = template_owner(pod, cluster.snapshot)
    if owner is None or owner.claim_retention is None:
        return
    # An operator may delete the claims of removed replicas, whatever the retention policy says.
    if operated is not None or owner.claim_retention.when_scaled == "Delete":
        claims = _used_claims_of_pending_pods(pods_of(cluster.snapshot, owner), cluster)
        if claims:
            yield f"the data of {join_names(claims)} may be deleted with the replicas"


def _used_claims_of_pending_pods(replicas: Iterable[Pod], cluster: ClusterView) -> list[str]:
    """Return the keys of the claims that may hold data, and belong to replicas without a node."""
    keys = []
    for replica in replicas:
        if replica.spec.node_name:
            continue
        for key, _ in bound_volumes(replica, cluster.snapshot):
            if not is_claim_named_after(key, replica):
                continue
            claim = cluster.snapshot.all(PersistentVolumeClaim)[key]
            if not is_volume_unused(claim, replica, cluster):
                keys.append(key)
    return keys


def _empty_volume_veto(
    edit: MovePodsWithoutClaims, pod: Pod, cluster: ClusterView
) -> Iterator[str]:
    yield f"{join_names(edit.pods)} would start with an empty volume"
    if edit.deleted_volumes:
        yield f"the data of {join_names(edit.claims)} would be lost"


def _new_claim_veto(edit: RecreateClaim, pod: Pod, cluster: ClusterView) -> Iterator[str]:
    if edit.deletes_volume and not edit.is_volume_empty:
        yield f"the data of {edit.claim} would be lost"
    elif not edit.is_volume_empty:
        yield f"the new volume of {edit.claim} would be empty"


def is_deep_cut(edit: Edit) -> TypeGuard[LowerAmount]:
    """Return whether the edit cuts a resource request by more than half.

    Correcting a wrong unit does not count, nor does copying from another replica or revision, nor
    giving up what is not used, nor keeping a part of an increase.
    """
    if isinstance(edit, LowerRequest) and (
        edit.takes_nothing_away or edit.is_backed_by_usage or edit.keeps_part_of_increase
    ):
        return False
    return isinstance(edit, LowerRequest | LowerPodRequest) and edit.after * 2 < edit.before


def _lower_request_price(edit: Edit, *_: object) -> Iterator[str]:
    if is_deep_cut(edit):
        yield "the pod gets less than half of its request, so it may run slowly or fail"


_FORBIDDING_CHECKS: Final[_Checks] = frozendict() | {
    AddToleration: _taint_veto,
    RemoveTaint: _taint_veto,
    LabelNode: _label_veto,
    DeletePods: _deletion_veto,
    EndDeletion: _forced_deletion_veto,
    ScaleDown: _scale_down_veto,
    ReduceReplicas: _fewer_replicas_veto,
    MovePodsWithoutClaims: _empty_volume_veto,
    RecreateClaim: _new_claim_veto,
    DropPodAffinity: _pod_affinity_veto,
    LowerOverhead: _overhead_veto,
    TOLERATE_DEVICE_TAINT: _device_taint_veto,
    DELETE_DEVICE_CLAIM: _device_claim_veto,
}
"""The checks whose reasons forbid an edit.

The classes of the edits of devices are given by name, so that they are imported only when needed.
"""
_PLATFORM_CHECKS: Final[_Checks] = frozendict() | {
    DropNodeSelector: _platform_label_price,
    WidenNodeAffinity: _platform_label_price,
    DropNodeAffinity: _platform_label_price,
}
"""The checks of edits that may send a pod to another CPU architecture or operating system."""
_PRICE_CHECKS: Final[_Checks] = frozendict() | {
    **_PLATFORM_CHECKS,
    AddToleration: _toleration_price,
    DeletePods: _deletion_price,
    LowerRequest: _lower_request_price,
    LowerPodRequest: _lower_request_price,
    REQUEST_FEWER_DEVICES: _fewer_devices_price,
}
"""The checks whose reasons are printed as the price of an allowed edit."""
