"""The controllers whose pods a ResourceQuota refuses already, and which get what a change frees.

Such a controller "rests": it tries again after a pause of up to 1000 seconds, and the cluster does
not show when that pause ends. So it may take the quota of an old pod before the replacement does,
or come after everyone else. Each order is one end of a `Race`. A controller that the change
itself makes sync stops resting, and `backoff.py` estimates its retries.
"""

from collections.abc import Iterable
from functools import partial
from typing import Protocol

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.admission.retries import MAX_PAUSE_SECONDS
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner, replica_sets_of
from kschedx.model.cluster.workloads.pod_counts import has_failure_on_record
from kschedx.model.snapshot.events import workloads_lacking_pods
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.admission import SimulatedAdmission
from kschedx.replay.simulate.backoff import BlockedControllers
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.events import RETRY, EventQueue
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices, Race
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.sync_queue import SyncQueue


class _World(Protocol):
    """The parts of a simulation's state that resting controllers use: see `world_state.py`."""

    initial: InitialState
    store: ObjectStore
    admission: SimulatedAdmission
    blocked: BlockedControllers
    dirty: SyncQueue
    event_queue: EventQueue
    choices: Choices
    now: Seconds


def workloads_with_uncreated_pods(snapshot: Snapshot, namespace: str = "") -> list[Workload]:
    """Return the workloads whose controllers have not created all their pods.

    An empty `namespace` stands for all.
    """
    # `workloads_lacking_pods` has no Deployment, and does not count the extra pods of a surge.
    surging = (*snapshot.all(Deployment).values(), *snapshot.all(DaemonSet).values())
    failing = (
        item
        for item in surging
        if namespace in ("", item.namespace) and has_failure_on_record(snapshot, item)
    )
    return [*workloads_lacking_pods(snapshot, namespace), *failing]


class RestingControllers:
    """Lets the resting controllers of one simulation try again when quota becomes free."""

    def __init__(self, world: _World, plane: ControlPlane) -> None:
        self._world = world
        self._plane = plane
        self._refused_by_namespace = world.initial.refused_by_quota
        """The controllers that rest at second 0. A namespace is added on first use."""
        self.woken: set[Owner] = set()
        """The workloads whose resting controllers have tried again. A ReplicaSet is not listed."""
        self._retried: set[Owner] = set()
        """The resting controllers that have tried again."""
        self._awake: set[Owner] = set()
        """The controllers that do not rest, or not any more, as a sync has shown."""
        self._with_late_retry: set[str] = set()
        """The namespaces for which the end of the longest pause is a planned event."""

    def offer_quota_of(self, live: LivePod) -> None:
        """Let the controllers race for the quota of the pod `live`, which has stopped counting."""
        for owner in self._with_enough_quota(live.pod.namespace):
            if owner != live.owner:  # the loss of its pod makes that one sync anyway
                self._race(Race.RESTING_CONTROLLER_RETRIES, owner)

    def offer_written_quota(self, namespace: str) -> list[Owner]:
        """Let the controllers of a namespace react to a changed quota, and return them all."""
        resting = self._resting(namespace)
        with_enough_quota = self._with_enough_quota(namespace)
        race = Race.RAISED_QUOTA_IS_TAKEN if len(resting) == 1 else Race.RESTING_CONTROLLER_RETRIES
        for owner in resting:
            if owner in with_enough_quota:
                self._race(race, owner)
            else:
                self._retry(owner)  # in vain, which shows how the changed quota refuses it
        return resting

    def rest_under(self, quotas: Iterable[ResourceQuota], namespace: str) -> None:
        """Say which quotas a namespace has had so far, if the snapshot has changed ones already."""
        snapshot = self._world.initial.snapshot
        for key in snapshot.in_namespace(ResourceQuota, namespace):
            snapshot = snapshot.without_object(ResourceQuota, key)
        refused = self._find_refused(snapshot.with_objects(quotas), namespace)
        self._refused_by_namespace = {**self._refused_by_namespace, namespace: refused}

    def finish_sync(self, owner: Owner) -> None:
        """End a controller's rest after a sync, unless a quota has refused its retry again."""
        blocked = self._world.blocked
        if owner in self._retried and isinstance(blocked.reasons.get(owner), QuotaRefusal):
            blocked.skip_next_retry(owner)  # its pause is as long and as unknown as before
        else:
            self._retried.discard(owner)
            self._awake.add(owner)

    def is_anyone_refused(self, namespace: str) -> bool:
        """Return whether a controller of the namespace still rests, or its pod was refused."""
        blocked = (owner.namespace for owner in self._world.blocked.reasons)
        return namespace in blocked or bool(self._resting(namespace))

    def _race(self, race: Race, owner: Owner) -> None:
        """Let a controller try again before anyone else, or else after the longest pause."""
        world = self._world
        if world.choices.decide_race(race) == 0:
            self._retry(owner)
        elif owner.namespace not in self._with_late_retry:
            self._with_late_retry.add(owner.namespace)
            retry = partial(self._retry_late, owner.namespace)
            world.event_queue.add(world.now + MAX_PAUSE_SECONDS, RETRY, retry)

    def _retry(self, owner: Owner) -> None:
        self._retried.add(owner)
        self.woken.add(self._world.store.top_owner(owner))
        self._world.dirty.put_first(owner)

    def _retry_late(self, namespace: str, tried: frozenset[Owner] = frozenset()) -> None:
        """Let the controllers of a namespace take what is left, one by one and in any order."""
        world = self._world
        self._with_late_retry.discard(namespace)
        owners = [owner for owner in self._with_enough_quota(namespace) if owner not in tried]
        if len(owners) > 1:
            first = owners[world.choices.decide_race(Race.RESTING_CONTROLLER_RETRIES, len(owners))]
            self._retry(first)
            the_others = partial(self._retry_late, namespace, tried | {first})
            world.event_queue.add(world.now, RETRY, the_others)
        elif owners:
            self._retry(owners[0])

    def _with_enough_quota(self, namespace: str) -> list[Owner]:
        """Return the resting controllers of a namespace whose next pod the quotas allow now."""
        world = self._world
        return [
            owner
            for owner in self._resting(namespace)
            if not self._is_refused(world.store.workloads[owner], world.admission)
        ]

    def _resting(self, namespace: str) -> list[Owner]:
        world = self._world
        refused = self._refused_by_namespace
        if namespace not in refused:
            refused[namespace] = self._find_refused(world.initial.snapshot, namespace)
        return [
            owner
            for owner in refused[namespace]
            if owner not in self._awake and owner in world.store.workloads
        ]

    def _find_refused(self, snapshot: Snapshot, namespace: str) -> list[Owner]:
        """Return the controllers whose missing pod the quotas of `snapshot` refuse at second 0."""
        if not snapshot.in_namespace(ResourceQuota, namespace):
            return []
        initial = self._world.initial
        admission = SimulatedAdmission(initial, self._plane, initial.store, {})
        admission.use_snapshot(snapshot)
        refused = set()
        for item in workloads_with_uncreated_pods(snapshot, namespace):
            owner = Owner.of(item)
            # If a Deployment has ReplicaSets, it is they that try again.
            creates_pods = not replica_sets_of(initial.snapshot, item)
            if creates_pods and self._is_refused(item, admission):
                refused.add(owner)
        return sorted(refused)

    def _is_refused(self, item: Workload, admission: SimulatedAdmission) -> bool:
        pod = self._plane.views.of(admission.next_pod_of(item))
        return admission.quota_refusal(pod) is not None
