"""The state in which a simulation starts: a snapshot's pods, workloads and nodes, indexed.

Building these indexes is slow in a large cluster, and one answer takes many simulations. So all
simulations of a snapshot share one `InitialState`, and `updated_to` derives the state of a slightly
edited snapshot from it, as when a fix is tested. A `LivePod` is a pod with its state in the
simulation, and a pod's key is its "namespace/name".
"""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import cache, cached_property
from typing import Any, Final

from kschedx.base.caching import LazyDict
from kschedx.base.overlay import updated_mapping
from kschedx.base.record import Record, field, replace
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.node import NO_EXECUTE, Node
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.webhooks import required_webhooks
from kschedx.model.cluster.clock import Calendar, timestamps_of
from kschedx.model.cluster.nodes.assumed_nodes import shown_node
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.status.readiness import is_dead, why_not_ready
from kschedx.model.cluster.storage.attachments import (
    ATTACHMENT_KINDS,
    VolumeAttachmentState,
    find_attachments,
    holds_volumes,
)
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    owner_of,
    workloads_with_name_label,
)
from kschedx.model.snapshot.kinds import OPERATOR_KINDS, WORKLOADS
from kschedx.model.snapshot.retired import without_retired
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import CannotStart
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.named_pods import derive_operator_workloads, may_own_named_pods
from kschedx.replay.simulate.pod_table import PodTable
from kschedx.replay.simulate.snapshot_pods import SnapshotPods
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.stored_workloads import (
    add_retired_controllers,
    ownership_fields,
    store_with_workloads,
)
from kschedx.replay.simulate.unready_pods import UnreadyPods
from kschedx.replay.simulate.webhook_endpoints import ServedWebhook, served_webhooks

SIMULATED_UID_PREFIX: Final = "simulated-"
"""The prefix of the UIDs that a simulation invents. A serial number follows it."""


class InitialState(Record, dict=True):
    """The cluster at second 0, which all simulations of one snapshot share."""

    snapshot: Snapshot
    cluster: ClusterView
    calendar: Calendar
    """Converts between timestamps and seconds since the start of the simulation."""
    store: ObjectStore
    """The pods and workloads at the start. Each simulation changes its own copy."""
    dead_nodes: frozenset[str]
    """Names of the nodes that are missing or unreachable, or whose container runtime is down.

    Their kubelets do nothing in the simulation.
    """
    last_uid_serial: int
    """The highest number in the uids that an earlier simulation invented for pods, or 0."""
    shared: dict[Hashable, Any] = field(default_factory=dict)
    """A cache of facts about unchanged pods, which the states from `updated_to` share."""

    def has_pod_on_node(self, live: LivePod) -> bool:
        """Return whether the pod is from the snapshot (see `has_pod`), and had a node there."""
        return self.has_pod(live) and bool(self.store.pods[live.key].node)

    def has_pod(self, live: LivePod) -> bool:
        """Return whether the pod is from the snapshot, and not a later one with the same name."""
        original = self.store.pods.get(live.key)
        return original is live or (original is not None and original.uid == live.uid)

    @cached_property
    def count_active_pods(self) -> Callable[[Owner], int]:
        """A cached function that counts an owner's pods that are neither finished nor deleted."""
        store = self.store
        return cache(lambda owner: len(store.active_pods_of(owner)))

    @cached_property
    def workloads_by_kind(self) -> Mapping[type[Object], Mapping[str, Object]]:
        """The store's workloads as a snapshot holds them, and the retired ReplicaSets.

        This leaves out an operator's workload, which is no API object but derived from its pods.
        """
        stored = set(map(id, self.store.workloads.values()))
        by_kind: dict[type[Object], Mapping[str, Object]] = {}
        for kind in WORKLOADS:
            items = self.snapshot.all(kind)
            in_use = without_retired(self.snapshot, kind)
            left_out = [key for key, item in in_use.items() if id(item) not in stored]
            by_kind[kind] = updated_mapping(items, {}, left_out) if left_out else items
        return by_kind

    @cached_property
    def admitted_replicas(self) -> dict[tuple[str, str], tuple[object, Pod]]:
        """The cache of `SimulatedAdmission.admit_replica`, by namespace and controller name."""
        return {}

    @cached_property
    def is_beyond_autoscaler(self) -> dict[str, bool]:
        """A cache by pod key: True if no node that an autoscaler could add would take the pod."""
        return {}

    @cached_property
    def workload_pods(self) -> dict[Owner, Any]:
        """The cache of `WorkloadPods.at_start`."""
        return {}

    @cached_property
    def refused_by_quota(self) -> dict[str, list[Owner]]:
        """The cache of `RestingControllers`, by namespace."""
        return {}

    @cached_property
    def start_delays(self) -> dict[Hashable, int]:
        """The cache of `Starts.probe_delay_of`."""
        return {}

    @cached_property
    def starting_or_stopping(self) -> tuple[LivePod, ...]:
        """Pods that a kubelet may be starting or stopping."""
        return tuple(
            live
            for live in self.store.pods.unready_or_terminating()
            if live.node and not live.cannot_start_or_stop
        )

    @cached_property
    def unready_pods(self) -> UnreadyPods:
        """The pods that have a node but are not Ready, sorted by whether they may recover."""
        return UnreadyPods(
            self.starting_or_stopping, self.store, self.cluster, lambda: self.attached
        )

    @cached_property
    def evicted_by_taints(self) -> tuple[LivePod, ...]:
        """The pods that do not tolerate a NoExecute taint of their node, or only for a while."""
        keys = []
        for node, alike_names in self.cluster.group_alike_nodes():
            taints = [taint for taint in node.node.spec.taints if taint.effect == NO_EXECUTE]
            if not taints:
                continue
            views = (view for name in alike_names for view in self.cluster.nodes[name].pods)
            for view in views:
                permanent_tolerations = [
                    toleration
                    for toleration in view.pod.spec.tolerations
                    if toleration.toleration_seconds is None
                ]
                if not view.terminating and untolerated_taints(taints, permanent_tolerations):
                    keys.append(view.key)
        return tuple(self.store.pods[key] for key in sorted(keys))

    def why_node_is_dead(self, name: str) -> str:
        """Return a clause on why one of the `dead_nodes` starts and stops no pod."""
        node = self.cluster.nodes.get(name)
        reported_reason = node and why_not_ready(node.node)
        cause = CannotStart.NODE_REPORTS if reported_reason else CannotStart.NODE_IS_SILENT
        return cause.of(shown_node(name, self.snapshot), reported_reason)

    @cached_property
    def attached(self) -> Mapping[str, VolumeAttachmentState]:
        """Where volumes are attached at the start of the simulation.

        Only volumes that are limited to one node at a time are included.
        """
        pods = self.snapshot.all(Pod).values() if self.snapshot.all(PersistentVolume) else ()
        return find_attachments(self.snapshot, pods)

    @cached_property
    def budgets(self) -> BudgetIndex:
        return BudgetIndex(self.snapshot.all(PodDisruptionBudget))

    @cached_property
    def _covered_by_namespace(self) -> LazyDict[str, Mapping[str, Sequence[str]]]:
        """The keys of the pods that each disruption budget covers, by namespace and budget key."""
        budgets = self.budgets
        snapshot = self.snapshot
        return LazyDict(
            lambda name: budgets.pods_by_budget(snapshot.in_namespace(Pod, name).values())
        )

    @cached_property
    def webhooks(self) -> tuple[ServedWebhook, ...]:
        """The webhooks that had a Ready pod when the cluster was read, and still apply."""
        required = required_webhooks(self.snapshot)
        # `before_changes` is the cluster before any fix or simulation, if this snapshot has been
        # edited.
        served = served_webhooks(self.snapshot.before_changes or self.snapshot) if required else ()
        return tuple(candidate for candidate in served if candidate.webhook in required)

    def pod_keys_of_budget(self, budget: str) -> Sequence[str]:
        """Return the keys of the pods that the disruption budget "namespace/name" covers."""
        return self._covered_by_namespace[budget.partition("/")[0]].get(budget, ())

    def pods_of_budget(self, budget: str) -> list[LivePod]:
        return self.store.pods.with_keys(self.pod_keys_of_budget(budget))

    @classmethod
    def of(cls, cluster: ClusterView) -> InitialState:
        """Build the initial state of a cluster in O(pods + nodes)."""
        snapshot = cluster.snapshot
        pods = snapshot.all(Pod)
        calendar = Calendar.of(snapshot)
        dead_nodes = _dead_nodes({*cluster.nodes, *_node_names_of(pods)}, cluster)
        store = _build_store(PodTable(SnapshotPods(cluster, calendar, dead_nodes)), snapshot)
        return cls(snapshot, cluster, calendar, store, dead_nodes, _last_serial(pods.values()))

    def updated_to(self, snapshot: Snapshot) -> InitialState:
        """Return the initial state of a similar snapshot, such as one with a fix applied.

        Unchanged pods and nodes are reused, so the decisions that were cached for them stay usable.
        """
        before = self.snapshot
        changed_keys = before.changed_keys(Pod, snapshot)  # also those of deleted pods
        cluster = self.cluster.updated_to(snapshot)
        new_pods = {key: pod for key in changed_keys if (pod := snapshot.get(Pod, key)) is not None}
        changed_nodes = before.changed_keys(Node, snapshot)
        dead_nodes = _dead_nodes(
            {*self.dead_nodes, *changed_nodes, *_node_names_of(new_pods)}, cluster
        )
        # Without `taken_at` (the time at which the cluster was read), second 0 is the newest
        # timestamp of any pod. A newer pod moves it forward, but the clock does not go back if a
        # fix deletes the newest pod.
        timestamps = () if snapshot.taken_at else timestamps_of(new_pods.values())
        starts_later = any(
            (self.calendar.seconds_from_start(timestamp) or 0) > 0 for timestamp in timestamps
        )
        if (
            dead_nodes != self.dead_nodes
            or workloads_with_name_label(before) != workloads_with_name_label(snapshot)
            or before.taken_at != snapshot.taken_at
            or starts_later
        ):
            # These affect the LivePods of unchanged pods too, so nothing can be reused.
            return InitialState.of(cluster)

        table = self.store.pods.copy()
        source = SnapshotPods(cluster, self.calendar, dead_nodes)
        for key in changed_keys:
            if key in new_pods:
                table.put(source.live[key])
            else:
                table.remove(key)
        old_pods = filter(None, map(before.all(Pod).get, changed_keys))
        changed_pods = [*new_pods.values(), *old_pods]
        store = self._updated_store(table, snapshot, changed_pods) or _build_store(table, snapshot)
        serial = max(self.last_uid_serial, _last_serial(new_pods.values()))
        state = replace(
            self, snapshot=snapshot, cluster=cluster, store=store, last_uid_serial=serial
        )
        self._share_indexes(state, changed_pods)
        return state

    def _updated_store(
        self, table: PodTable, snapshot: Snapshot, changed_pods: Sequence[Pod]
    ) -> ObjectStore | None:
        """Return a copy of the store with the pods in `table` and the workloads of `snapshot`.

        Return None if the store must be built anew, because a workload was added or removed, or
        who owns what may have changed.
        """
        before = self.snapshot
        store = self.store.copy()
        store.pods = table
        namespaces = {pod.namespace for pod in changed_pods}
        for kind in (*WORKLOADS, *(operated.type for operated in OPERATOR_KINDS)):
            for key in before.changed_keys(kind, snapshot):
                old = before.get(kind, key)
                new = snapshot.get(kind, key)
                if old is None or new is None or ownership_fields(old) != ownership_fields(new):
                    return None
                if isinstance(new, Workload) and store.workloads.get(Owner.of(new)) is old:
                    store.put_workload(new)
                elif isinstance(old, Workload) and old.holds_one_revision:
                    return None  # a retired ReplicaSet may be in use again
                namespaces.add(new.namespace)
        add_retired_controllers(store, snapshot, (owner_of(pod.metadata) for pod in changed_pods))
        # An operator's workload is derived from its pods, so derive it anew in these namespaces.
        for namespace in sorted(namespaces):
            old_derived = derive_operator_workloads(
                before, before.in_namespace(Pod, namespace).values()
            )
            new_derived = derive_operator_workloads(
                snapshot, snapshot.in_namespace(Pod, namespace).values()
            )
            if list(map(ownership_fields, old_derived)) != list(map(ownership_fields, new_derived)):
                return None
            for workload in new_derived:
                store.put_workload(workload)
        return store

    def _share_indexes(self, new: InitialState, changed_pods: Sequence[Pod]) -> None:
        """Give `new` those cached indexes of this state that the changes do not affect."""

        def are_unchanged(*kinds: type[Object]) -> bool:
            return not any(self.snapshot.changed_keys(kind, new.snapshot) for kind in kinds)

        # Writing to `__dict__` fills a cached property.
        if are_unchanged(PodDisruptionBudget):
            new.__dict__["budgets"] = self.budgets
            if not any(map(self.budgets.covering, changed_pods)):
                new.__dict__["_covered_by_namespace"] = self._covered_by_namespace
        holders = (pod for pod in changed_pods if holds_volumes(pod))
        has_claims = any(claim_name(pod, volume) for pod in holders for volume in pod.spec.volumes)
        if are_unchanged(*ATTACHMENT_KINDS) and not has_claims:
            new.__dict__["attached"] = self.attached
        if are_unchanged(Event, Lease):
            new.cluster.calendar = self.cluster.calendar


def _build_store(table: PodTable, snapshot: Snapshot) -> ObjectStore:
    """Return a store with the pods in `table`, and the workloads that own them in `snapshot`."""
    store = store_with_workloads(table, snapshot)
    labelled = workloads_with_name_label(snapshot)
    # The pods that an operator manages get a workload that is derived from them.
    owners = (
        owner for owner in table.owners() if owner in labelled or may_own_named_pods(owner.kind)
    )
    pods = [snapshot.all(Pod)[key] for owner in owners for key in table.keys_of(owner)]
    for derived in derive_operator_workloads(snapshot, pods):
        store.put_workload(derived)
    return store


def _last_serial(pods: Iterable[Pod]) -> int:
    """Return the highest serial number in the simulated UIDs of these pods; 0 if there is none."""
    uids = [uid for pod in pods if (uid := pod.metadata.uid).startswith(SIMULATED_UID_PREFIX)]
    return max(
        (parse_integer(uid.removeprefix(SIMULATED_UID_PREFIX)) or 0 for uid in uids), default=0
    )


def _node_names_of(pods: Mapping[str, Pod]) -> set[str]:
    return {pod.spec.node_name for pod in pods.values()} - {""}


def _dead_nodes(names: set[str], cluster: ClusterView) -> frozenset[str]:
    """Return those of the named nodes that do not exist, or whose kubelet does not work."""
    nodes = cluster.nodes
    return frozenset(name for name in names if name not in nodes or is_dead(nodes[name].node))
