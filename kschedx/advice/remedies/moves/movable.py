"""Decides which running pods may be moved to make room for a Pending pod, and at what price.

To move a pod is to evict it from a cordoned node, so that its replacement runs elsewhere. The
`MovePrice` says how much that disturbs its workload, from harmless to downtime. `PROTECTIONS` lists
the reasons for which a pod is never moved, and docs/reference/priorities.md has them for users.
"""

from collections.abc import Callable, Collection
from functools import cached_property
from typing import Final

from kschedx.advice.edits.move_price import MovePrice, count_pods
from kschedx.base.record import Record
from kschedx.base.work import Units, charge_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget, ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import REVISION_LABEL, Workload
from kschedx.model.cluster.admission.pod_creation import creation_refusals
from kschedx.model.cluster.admission.quotas import next_quota_refusals
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.nodes.disruption_marks import asks_to_stay
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    controller_chain,
    is_one_per_node,
    pods_of,
    workload_kind,
)
from kschedx.model.cluster.workloads.pod_workload import top_controller_key
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.rows.evictions import restart_group_clause


class MovablePods(Record, dict=True):
    """Says which pods of a cluster may be moved for one waiting pod, and remembers the answers."""

    waiting: PodView
    """The Pending pod that needs the room."""
    cluster: ClusterView

    def price(self, view: PodView) -> MovePrice | None:
        """Return what it costs to move the pod; None if it must stay."""
        if view.key not in self._prices:
            charge_work(Units.MOVE_PRICED)
            is_protected = any(protects(view, self) for protects in PROTECTIONS)
            price = None if is_protected else self._price_of_move(view)
            # A pod of higher priority than the waiting pod is moved only if that does it no harm.
            is_spared = view.priority > self.waiting.priority and price is not MovePrice.HARMLESS
            self._prices[view.key] = None if is_spared else price
        return self._prices[view.key]

    def workload_key(self, key: str) -> object:
        """Return a value that identifies the workload of the pod with this "namespace/name"."""
        return top_controller_key(self.cluster.snapshot.all(Pod)[key], self.cluster.snapshot)

    @cached_property
    def _prices(self) -> dict[str, MovePrice | None]:
        return {}

    @cached_property
    def _budget_index(self) -> BudgetIndex:
        return BudgetIndex(self.cluster.snapshot.all(PodDisruptionBudget))

    def budgets_of(self, view: PodView) -> list[PodDisruptionBudget]:
        budgets = self.cluster.snapshot.all(PodDisruptionBudget)
        return [budgets[key] for key in self._budget_index.covering(view.pod)]

    def owner_of(self, view: PodView) -> Workload | None:
        """Return the pod's direct controller, such as its ReplicaSet; None if none is known."""
        return next(iter(controller_chain(view.pod, self.cluster.snapshot)), None)

    @cached_property
    def _lost_by_owner(self) -> dict[Owner, Collection[str]]:
        return {}

    def lost_if_evicted(self, owner: Workload) -> Collection[str]:
        """Return the keys of the workload's pods that would get no equal replacement."""
        key = Owner.of(owner)
        if key not in self._lost_by_owner:
            self._lost_by_owner[key] = _find_irreplaceable_pods(owner, self.cluster)
        return self._lost_by_owner[key]

    def _price_of_move(self, view: PodView) -> MovePrice:
        """Return the price of moving a pod that none of the `PROTECTIONS` keeps in place."""
        pod = view.pod
        kind = workload_kind(view.pod.metadata.controller)
        if kind.runs_to_completion:
            return MovePrice.LOST_WORK
        if count_pods(pod, self.cluster).placed == 1:
            return MovePrice.DOWNTIME
        has_state = kind.has_ordinals or any(claim_name(pod, volume) for volume in pod.spec.volumes)
        has_other_ready_pod = count_pods(pod, self.cluster).ready > int(pod.ready)
        if has_state or not has_other_ready_pod or operator_of_pod(pod, self.cluster.snapshot):
            return MovePrice.RESTART
        return MovePrice.HARMLESS


def _is_not_recreated(view: PodView, _: MovablePods) -> bool:
    kind = workload_kind(view.pod.metadata.controller)
    return not (kind.recreates_deleted_pods or kind.runs_to_completion)


def _has_missing_controller(view: PodView, movable: MovablePods) -> bool:
    """Return whether the pod's controller is absent, although the objects of its kind were read."""
    controller = view.pod.metadata.controller
    if controller is None or controller.kind not in WORKLOADS_BY_NAME:
        return False
    kind = WORKLOADS_BY_NAME[controller.kind]
    snapshot = movable.cluster.snapshot
    key = f"{view.namespace}/{controller.name}"
    # A dump without any object of the kind has left that kind out, even with --complete.
    was_read = snapshot.was_read(kind, view.namespace) and bool(snapshot.all(kind))
    return was_read and snapshot.get(kind, key) is None


def _is_terminating(view: PodView, _: MovablePods) -> bool:
    return view.terminating


def _is_tied_to_its_node(view: PodView, movable: MovablePods) -> bool:
    """Return whether the replacement would get the same node, as a DaemonSet's or by nodeName."""
    owner = movable.owner_of(view)
    return is_one_per_node(view.pod) or (owner is not None and bool(owner.template.spec.node_name))


def _uses_host_path(view: PodView, _: MovablePods) -> bool:
    return any(volume.host_path is not None for volume in view.pod.spec.volumes)


def _asks_to_stay(view: PodView, movable: MovablePods) -> bool:
    """Return whether an annotation such as `do-not-disrupt` or `safe-to-evict` protects the pod."""
    return asks_to_stay(view.pod, movable.cluster.calendar)


def _has_system_priority(view: PodView, _: MovablePods) -> bool:
    return view.pod.spec.priority_class_name.startswith("system-")


def _has_several_budgets(view: PodView, movable: MovablePods) -> bool:
    # The API server refuses to evict such a pod.
    return len(movable.budgets_of(view)) > 1


def _has_used_up_its_budget(view: PodView, movable: MovablePods) -> bool:
    return any(not budget.status.disruptions_allowed for budget in movable.budgets_of(view))


def _is_of_the_waiting_workload(view: PodView, movable: MovablePods) -> bool:
    return top_controller_key(view.pod, movable.cluster.snapshot) == top_controller_key(
        movable.waiting.pod, movable.cluster.snapshot
    )


def _stops_other_pods(view: PodView, movable: MovablePods) -> bool:
    """Return whether the pod's deletion may stop others of its group, as in a LeaderWorkerSet."""
    return bool(restart_group_clause([view.key], movable.cluster.snapshot))


def _would_fail_its_job(view: PodView, movable: MovablePods) -> bool:
    """Return whether one more failed pod would exceed the backoffLimit of the pod's Job."""
    for owner in owners_of(view.pod, movable.cluster.snapshot):
        if isinstance(owner, Workload) and owner.runs_to_completion:
            return owner.is_out_of_retries
    return False


def _would_not_come_back(view: PodView, movable: MovablePods) -> bool:
    owner = movable.owner_of(view)
    return owner is not None and view.key in movable.lost_if_evicted(owner)


PROTECTIONS: Final[tuple[Callable[[PodView, MovablePods], bool], ...]] = (
    _is_not_recreated,
    _has_missing_controller,
    _is_terminating,
    _is_tied_to_its_node,
    _uses_host_path,
    _asks_to_stay,
    _has_system_priority,
    _has_several_budgets,
    _has_used_up_its_budget,
    _is_of_the_waiting_workload,
    _stops_other_pods,
    _would_fail_its_job,
    _would_not_come_back,
)
"""A pod is never moved if any of these functions returns True. The slowest one comes last."""


def _find_irreplaceable_pods(owner: Workload, cluster: ClusterView) -> Collection[str]:
    """Return the keys of the workload's pods that would not come back unchanged after an eviction.

    That is all pods if the API server would refuse a replacement, or if a StatefulSet that creates
    its pods in order waits for one to become Ready. Otherwise it is the pods of an older revision.
    """
    snapshot = cluster.snapshot
    pods = pods_of(snapshot, owner)
    waits_in_order = owner.creates_pods_in_order and not all(pod.reports_ready for pod in pods)
    admission = Admission(snapshot, Release())
    # The evicted pod's share of a quota becomes free, so only an exceeded quota refuses a new pod.
    refusals = next_quota_refusals(owner, pods, admission) if snapshot.all(ResourceQuota) else ()
    is_over_quota = any(refusal.is_overdrawn for refusal in refusals)
    is_refused = any(creation_refusals(next_pod_of(owner, admission), admission, owner))
    if waits_in_order or is_over_quota or is_refused:
        return {pod.key for pod in pods}
    newest = owner.newest_revision
    if not newest:
        return set()
    return {pod.key for pod in pods if pod.labels.get(REVISION_LABEL, newest) != newest}
