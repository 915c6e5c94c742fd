"""InitialState: the cluster at second 0, which all simulations of one snapshot share."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import cache
from typing import Any, Final

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record, cached_property, field, replace
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.node import NO_EXECUTE, Node
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.attachments import (
    ATTACHMENT_KINDS,
    Attached,
    find_attachments,
    holds_volumes,
)
from kschedx.model.cluster.budgets import BudgetIndex
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.clock import Calendar, timestamps_of
from kschedx.model.cluster.ownership import Owner, labelled_owner, labelled_owners
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.cluster.readiness import is_dead, why_not_ready
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.webhooks import required_webhooks
from kschedx.model.snapshot.kinds import OPERATED, WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import CannotStart
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.named_pods import may_own_named_pods, named_pods
from kschedx.replay.simulate.pod_table import PodTable
from kschedx.replay.simulate.snapshot_pods import SnapshotPods
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.unready_pods import UnreadyPods
from kschedx.replay.simulate.webhook_endpoints import ServedWebhook, served_webhooks

SIMULATED_UID_PREFIX: Final = "simulated-"


class InitialState(Record, dict=True):
    """The cluster at second 0, which all simulations of one snapshot share."""

    snapshot: Snapshot
    cluster: ClusterView
    calendar: Calendar
    store: ObjectStore
    """The pods and workloads at the start. Each simulation changes its own copy."""
    dead_nodes: frozenset[str]
    """Names of the nodes that are missing or unreachable, or whose container runtime is down.

    Their kubelets do nothing in the simulation.
    """
    last_serial: int
    """The highest number in the uids that an earlier simulation invented for pods, or 0."""
    shared: dict[Hashable, Any] = field(default_factory=dict)
    """A cache of facts about unchanged pods, which the states from `updated_to` share."""

    def has_on_node(self, live: LivePod) -> bool:
        """Return whether this very pod had a node at the start."""
        return self.has(live) and bool(self.store.pods[live.key].node)

    def has(self, live: LivePod) -> bool:
        """Return whether the pod is from the snapshot, and not a later one with the same name."""
        first = self.store.pods.get(live.key)
        return first is live or (first is not None and first.uid == live.uid)

    @cached_property
    def count_active(self) -> Callable[[Owner], int]:
        store = self.store
        return cache(lambda owner: len(store.active_pods_of(owner)))

    @cached_property
    def admitted(self) -> dict[tuple[str, str], tuple[object, Pod]]:
        """A cache of each controller's last new pod after admission, and what it was made from."""
        return {}

    @cached_property
    def hopeless(self) -> dict[str, bool]:
        """A cache of whether no node that an autoscaler could add takes a Pending pod."""
        return {}

    @cached_property
    def start_delays(self) -> dict[Hashable, int]:
        """The cache of `Starts.delay_of`."""
        return {}

    @cached_property
    def starting_or_stopping(self) -> tuple[LivePod, ...]:
        """Pods that a kubelet may be starting or stopping."""
        return tuple(live for live in self.store.pods.unsettled() if live.node and not live.stuck)

    @cached_property
    def unready(self) -> UnreadyPods:
        return UnreadyPods(
            self.starting_or_stopping, self.store, self.cluster, lambda: self.attached
        )

    @cached_property
    def evicted_by_taints(self) -> tuple[LivePod, ...]:
        """The pods that do not tolerate a NoExecute taint of their node, or only for a while."""
        found = []
        for node, names in self.cluster.group_alike_nodes():
            taints = [taint for taint in node.node.spec.taints if taint.effect == NO_EXECUTE]
            pods = (view for name in names for view in self.cluster.nodes[name].pods)
            for view in pods if taints else ():
                lasting = [t for t in view.pod.spec.tolerations if t.toleration_seconds is None]
                if not view.terminating and untolerated_taints(taints, lasting):
                    found.append(view.key)
        return tuple(self.store.pods[key] for key in sorted(found))

    def why_dead(self, name: str) -> str:
        """Return a clause on why one of the `dead_nodes` starts and stops no pod."""
        node = self.cluster.nodes.get(name)
        why = node and why_not_ready(node.node)
        return (CannotStart.NODE_REPORTS if why else CannotStart.NODE_IS_SILENT).of(name, why)

    @cached_property
    def attached(self) -> Mapping[str, Attached]:
        """Where volumes are attached at the start of the simulation.

        Only volumes that are limited to one node at a time are included.
        """
        pods = self.snapshot.all(Pod).values() if self.snapshot.all(PersistentVolume) else ()
        return find_attachments(self.snapshot, pods)

    @cached_property
    def budgets(self) -> BudgetIndex:
        return BudgetIndex(self.snapshot.all(PodDisruptionBudget))

    @cached_property
    def _covered(self) -> LazyDict[str, Mapping[str, Sequence[str]]]:
        """The keys of the pods of each budget, by namespace."""
        budgets = self.budgets
        snapshot = self.snapshot
        return LazyDict(lambda name: budgets.covered(snapshot.in_namespace(Pod, name).values()))

    @cached_property
    def webhooks(self) -> tuple[ServedWebhook, ...]:
        """The webhooks that had a Ready pod when the cluster was read, and still apply."""
        required = required_webhooks(self.snapshot)
        served = served_webhooks(self.snapshot.as_read or self.snapshot) if required else ()
        return tuple(each for each in served if each.webhook in required)

    def covered_keys(self, budget: str) -> Sequence[str]:
        return self._covered[budget.partition("/")[0]].get(budget, ())

    def covered_pods(self, budget: str) -> list[LivePod]:
        return self.store.pods.with_keys(self.covered_keys(budget))

    @classmethod
    def of(cls, cluster: ClusterView) -> InitialState:
        """Build the initial state of a cluster in O(pods + nodes)."""
        snapshot = cluster.snapshot
        pods = snapshot.all(Pod)
        calendar = Calendar.of(snapshot)
        dead = _dead_nodes({*cluster.nodes, *_hosts(pods)}, cluster)
        store = _store_of(PodTable(SnapshotPods(cluster, calendar, dead)), snapshot)
        return cls(snapshot, cluster, calendar, store, dead, _last_serial(pods.values()))

    def updated_to(self, snapshot: Snapshot) -> InitialState:
        """Return the initial state of a similar snapshot, such as one with a fix applied.

        Unchanged pods and nodes are reused, so the decisions that were cached for them stay usable.
        """
        before = self.snapshot
        keys = before.changed_keys(Pod, snapshot)
        cluster = self.cluster.updated_to(snapshot)
        changed = {key: pod for key in keys if (pod := snapshot.get(Pod, key)) is not None}
        nodes = before.changed_keys(Node, snapshot)
        dead = _dead_nodes({*self.dead_nodes, *nodes, *_hosts(changed)}, cluster)
        # The clock does not go back if a fix deletes the newest pod.
        times = () if snapshot.taken_at else timestamps_of(changed.values())
        is_later = any((self.calendar.seconds(time) or 0) > 0 for time in times)
        if (
            dead != self.dead_nodes
            or labelled_owners(before) != labelled_owners(snapshot)
            or before.taken_at != snapshot.taken_at
            or is_later
        ):
            return InitialState.of(cluster)  # the LivePods of unchanged pods may differ too
        table = self.store.pods.copy()
        source = SnapshotPods(cluster, self.calendar, dead)
        for key in keys:
            if key in changed:
                table.put(source.live[key])
            else:
                table.remove(key)
        touched = [*changed.values(), *filter(None, map(before.all(Pod).get, keys))]
        store = self._updated_store(table, snapshot, touched) or _store_of(table, snapshot)
        serial = max(self.last_serial, _last_serial(changed.values()))
        new = replace(self, snapshot=snapshot, cluster=cluster, store=store, last_serial=serial)
        self._share_indexes(new, touched)
        return new

    def _updated_store(
        self, table: PodTable, snapshot: Snapshot, touched: Sequence[Pod]
    ) -> ObjectStore | None:
        """Return the store with the changed workloads; None if any is new, gone or another's."""
        before = self.snapshot
        store = self.store.copy()
        store.pods = table
        namespaces = {pod.namespace for pod in touched}
        for kind in (*WORKLOADS, *(each.type for each in OPERATED)):
            for key in before.changed_keys(kind, snapshot):
                old = before.get(kind, key)
                new = snapshot.get(kind, key)
                if old is None or new is None or _links(old) != _links(new):
                    return None
                if isinstance(new, Workload) and store.workloads.get(Owner.of(new)) is old:
                    store.put_workload(new)
                namespaces.add(new.namespace)
        for namespace in sorted(namespaces):
            was = named_pods(before, before.in_namespace(Pod, namespace).values())
            now = named_pods(snapshot, snapshot.in_namespace(Pod, namespace).values())
            if list(map(_links, was)) != list(map(_links, now)):
                return None
            for named in now:
                store.put_workload(named)
        return store

    def _share_indexes(self, new: InitialState, changed: Sequence[Pod]) -> None:
        """Give `new` the indexes that neither its `changed` pods nor its other objects affect."""

        def has_same(*kinds: type[Object]) -> bool:
            return not any(self.snapshot.changed_keys(kind, new.snapshot) for kind in kinds)

        if has_same(PodDisruptionBudget):
            new.__dict__["budgets"] = self.budgets
            if not any(map(self.budgets.of, changed)):
                new.__dict__["_covered"] = self._covered
        users = (pod for pod in changed if holds_volumes(pod))
        has_claims = any(claim_name(pod, volume) for pod in users for volume in pod.spec.volumes)
        if has_same(*ATTACHMENT_KINDS) and not has_claims:
            new.__dict__["attached"] = self.attached
        if has_same(Event, Lease):
            new.cluster.calendar = self.cluster.calendar


def _links(item: Object) -> object:
    """Return what decides an object's place among the owners of pods."""
    members = item.members if isinstance(item, Workload) else ()
    return item.name, item.metadata.owner_references, item.metadata.labels, members


def _store_of(table: PodTable, snapshot: Snapshot) -> ObjectStore:
    """Return a store with these pods and the snapshot's workloads."""
    store = ObjectStore(table)
    labelled = labelled_owners(snapshot)
    for kind in WORKLOADS:
        for item in snapshot.all(kind).values():
            if not labelled or labelled_owner(item, snapshot) is None:
                store.put_workload(item)
    owners = (
        owner for owner in table.owners() if owner in labelled or may_own_named_pods(owner.kind)
    )
    pods = [snapshot.all(Pod)[key] for owner in owners for key in table.keys_of(owner)]
    for named in named_pods(snapshot, pods):
        store.put_workload(named)
    return store


def _last_serial(pods: Iterable[Pod]) -> int:
    uids = [uid for pod in pods if (uid := pod.metadata.uid).startswith(SIMULATED_UID_PREFIX)]
    return max(
        (parse_integer(uid.removeprefix(SIMULATED_UID_PREFIX)) or 0 for uid in uids), default=0
    )


def _hosts(pods: Mapping[str, Pod]) -> set[str]:
    return {pod.spec.node_name for pod in pods.values()} - {""}


def _dead_nodes(names: set[str], cluster: ClusterView) -> frozenset[str]:
    nodes = cluster.nodes
    return frozenset(name for name in names if name not in nodes or is_dead(nodes[name].node))
