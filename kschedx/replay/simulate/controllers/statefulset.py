"""Simulates the StatefulSet controller, which creates, updates and deletes pods by ordinal.

It helps to predict whether a rollout or a drain gets stuck, for example because the replacement of
`db-2` finds no node. A `StatefulSetSync` performs the syncs, and acts on the `World`, the state of
the simulation. A pod's *index* is its ordinal minus `spec.ordinals.start`. As in Kubernetes, a pod
is *condemned* if its ordinal is outside the range that the StatefulSet wants. In `Revisions`,
`update_revision` is the newest revision, and `current_revision` the one from before the update.

Upstream: pkg/controller/statefulset/stateful_set_control.go, stateful_set_utils.go (v1.30.14 to
v1.38.0-rc.0).
Differences: a sync immediately sees the pods that it has created or deleted.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from operator import attrgetter
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.statefulset import RECREATE_GATE, StatefulSet
from kschedx.model.api.workloads.strategy import ROLLING_UPDATE
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.admission.new_claims import first_claim_refusal
from kschedx.model.cluster.admission.quotas import claims_from_templates
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.controller import cap_pods_to_create, resync_when_available
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.revisions import RevisionController, Revisions
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claim_names_of,
    collect_garbage_claims,
    deletes_claims_when_scaled,
    ensure_claims,
    follow_retention_policy,
    gets_claims_while_pending,
    make_pod_own_claims,
    with_claims,
)
from kschedx.replay.simulate.controllers.statefulset_pods import StatefulSetPods
from kschedx.replay.simulate.controllers.templates import pod_from_template, template_hash
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

ORDERED_READY: Final = "OrderedReady"


class DefaultedSetSpec(Record):
    """A StatefulSet's spec with its defaults filled in."""

    start: int
    """The ordinal of the first pod."""
    replicas: int
    ordered: bool
    """Whether podManagementPolicy is OrderedReady, and not Parallel."""
    strategy: str
    """The type of the update strategy, such as RollingUpdate or OnDelete."""
    partition: int
    """The lowest pod index that a rolling update replaces.

    Indexes count from 0, even if the StatefulSet's `ordinals.start` is higher.
    """
    has_rolling_update: bool
    """Whether the stored spec has the field `updateStrategy.rollingUpdate`."""
    min_ready_seconds: int
    max_unavailable: int | None
    """The rolling update's maxUnavailable limit.

    None if the MaxUnavailableStatefulSet feature gate is off. Pods are then updated one at a time.
    """
    limited_from: int
    """The lowest pod index that counts for maxUnavailable.

    It is the partition since Kubernetes 1.38, and 0 in earlier releases.
    """


def _spec_of(item: StatefulSet, server: Release) -> DefaultedSetSpec:
    """Return the StatefulSet's spec with the defaults and feature gates of this release."""
    spec = item.spec
    strategy = spec.update_strategy
    limited_from = min(item.partition, item.replicas) if server.is_at_least(38) else 0
    max_unavailable = item.max_unavailable_of(item.replicas - limited_from)
    return DefaultedSetSpec(
        start=item.first_ordinal,
        replicas=item.replicas,
        ordered=spec.pod_management_policy in ("", ORDERED_READY),
        strategy=strategy.type or ROLLING_UPDATE,
        partition=item.partition,
        # The API server fills in `rollingUpdate` only if the strategy's type is absent too.
        has_rolling_update=not strategy.type or strategy.rolling_update is not None,
        min_ready_seconds=item.min_ready_seconds,
        max_unavailable=max_unavailable if server.enabled("MaxUnavailableStatefulSet") else None,
        limited_from=limited_from,
    )


class StatefulSetSync:
    """Syncs one StatefulSet, examining only the pods that have changed or are next.

    An instance is valid until the StatefulSet or its revisions change.
    """

    def __init__(self, world: World, item: StatefulSet, revisions: Revisions) -> None:
        self.world = world
        self.item = item
        self.owner = Owner.of(item)
        self.spec = _spec_of(item, world.server)
        self.revisions = revisions
        self.deletes_claims = deletes_claims_when_scaled(item)
        self.refused = False
        """Whether the creation of a pod has failed in this sync."""
        self.may_create = 0
        """How many more pods this sync may create. A huge StatefulSet is simulated only in part."""
        self.pods = StatefulSetPods(world.store.pods, item, self.unavailable, self.is_outdated)
        self._first_revisions = revisions
        self._snapshot = world.snapshot
        """The snapshot whose claims `pods.checked` is based on."""

    def is_current(self, item: StatefulSet, revisions: Revisions) -> bool:
        """Return whether this instance is still valid for the StatefulSet and its revisions."""
        return self.item is item and self._first_revisions == revisions

    def begin(self) -> None:
        """Prepare the next `run`, by taking note of what has changed since the last one."""
        self.pods.catch_up()
        self._follow_claims()
        self.refused = False
        existing = len(self.pods.replicas)
        missing = self.spec.replicas - existing
        self.may_create = cap_pods_to_create(self.world, self.owner, existing, missing)

    def _follow_claims(self) -> None:
        """Have the replicas checked again whose claims may have changed."""
        if not self.item.claim_templates or self._snapshot is self.world.snapshot:
            return
        for key in self._snapshot.changed_keys(PersistentVolumeClaim, self.world.snapshot):
            _, _, ordinal = key.rpartition("-")  # a claim is called TEMPLATE-STATEFULSET-ORDINAL
            if ordinal.isdecimal():
                self.pods.checked.set_member(int(ordinal) - self.spec.start, is_member=False)
        self._snapshot = self.world.snapshot

    def _replicas_in_order(self) -> list[LivePod]:
        return [self.pods.replicas[index] for index in sorted(self.pods.replicas)]

    def _condemned_in_order(self) -> list[LivePod]:
        """Return the pods that a scale-down deletes, the highest ordinal first."""
        by_key = sorted(self.pods.condemned.values(), key=attrgetter("key"))
        return sorted(by_key, key=attrgetter("ordinal"), reverse=True)

    # The state of one pod. None stands for a pod that does not exist.

    def running_and_ready(self, live: LivePod | None) -> bool:
        return live is not None and live.ready and not live.terminal

    def is_available(self, live: LivePod | None) -> bool:
        return (
            live is not None
            and self.running_and_ready(live)
            and live.available(self.spec.min_ready_seconds, self.world.now)
        )

    def unavailable(self, live: LivePod | None) -> bool:
        """Whether a rolling update has to wait for this pod.

        Upstream: isUnavailable; isHealthy up to and including 1.33.
        """
        if live is None or live.terminating:
            return True
        if self.world.server.minor <= 33:
            return not self.running_and_ready(live)
        return not self.is_available(live)

    def revision_named(self, label: str) -> str:
        # A pod in a hand-written file may lack the label. It then counts as the current revision.
        return label or self.revisions.current_revision

    def revision_of(self, live: LivePod) -> str:
        return self.revision_named(live.revision)

    def is_outdated(self, live: LivePod) -> bool:
        return self.revision_of(live) != self.revisions.update_revision

    def _count_with_revision(self, pods_by_label: Mapping[str, int], revision: str) -> int:
        counts = pods_by_label.items()
        return sum(count for label, count in counts if self.revision_named(label) == revision)

    # The steps of a sync

    def run(self) -> None:
        """Create the missing pods, delete the condemned ones, and then continue any update."""
        if self.item.metadata.deletion_timestamp is not None:
            return
        if self.deletes_claims:
            collect_garbage_claims(self.world, self.item)
        if reason := self._why_strategy_is_not_simulated():
            self.world.not_checked[str(self.owner)] = reason
        if self.item.recreates and self._delete_old_pods():
            return  # the strategy Recreate creates no pod until all old ones are gone
        if self._scale() and self.spec.strategy == ROLLING_UPDATE:
            self.update()
        self._complete_update()
        resync_when_available(self.world, self.owner, self.spec.min_ready_seconds)

    def _why_strategy_is_not_simulated(self) -> str:
        """Return why the update strategy cannot be simulated, or "" if it can."""
        strategy = self.spec.strategy
        if strategy not in (ROLLING_UPDATE, *self.item.other_strategies):
            return Unknown.NOT_MODELLED.of(f"update strategy {strategy}")
        if self.item.recreates and not self.world.server.enabled(RECREATE_GATE):
            return f"update strategy Recreate needs the feature gate {RECREATE_GATE}"
        return ""

    def _delete_old_pods(self) -> bool:
        """Delete all outdated pods at once, and return whether one of them still exists.

        Upstream: recreateDeleteAndWait.
        """
        pods = (*self._replicas_in_order(), *self._condemned_in_order())
        old = list(filter(self.is_outdated, pods))
        for live in old:
            if not live.terminating:
                self.world.delete(live.key, why="its revision is old")
        return bool(old)

    def deletes_surplus_first(self) -> bool:
        """Whether surplus pods are deleted even if the missing ones cannot be created."""
        return self.world.server.is_at_least(38) and not self.spec.ordered

    def _scale(self) -> bool:
        """Create missing pods and delete surplus ones, and return whether the sync goes on."""
        if self.deletes_surplus_first():
            return self._process_condemned() and self._process_replicas()
        return self._process_replicas() and self._process_condemned()

    def _process_replicas(self) -> bool:
        """Create or check the pod of each ordinal, and return whether the sync may continue.

        With podManagementPolicy Parallel, ordinals are processed in batches of 1, 2, 4 and so on,
        until the API server refuses a pod.
        Upstream: processReplica, runForAll.
        """
        batch_end = 0
        for index in self._unchecked_indexes():
            if index >= batch_end:
                if self.refused:
                    return False
                batch_end = 2 ** (index + 1).bit_length() - 1  # 1, 3, 7 and so on
            if index not in self.pods.replicas and self.may_create <= 0:
                return True  # the remaining pods are only counted, not simulated
            if not self._process_replica(index) and self.spec.ordered:
                return False
        return not self.refused

    def _unchecked_indexes(self) -> Iterator[int]:
        """Yield the wanted indexes in order, but for those where a sync has nothing to do."""
        index = -1
        while (index := self.pods.checked.first_missing_from(index + 1)) < self.spec.replicas:
            yield index

    def _process_replica(self, index: int) -> bool:
        """Create or check one pod, and return whether an OrderedReady sync may go to the next."""
        live = self.pods.replicas.get(index)
        if live is None:
            return self._create_pod(index)
        if live.terminal:
            self.world.delete(live.key, why="it has ended")
            return False
        goes_on = not self.spec.ordered or (not live.terminating and self.is_available(live))
        if self.item.claim_templates and (goes_on or gets_claims_while_pending(live)):
            follow_retention_policy(self.world, self.item, live)
        self.pods.checked.set_member(index, is_member=goes_on)
        return goes_on

    def _create_pod(self, index: int) -> bool:
        """Create the pod at this index with its claims, and return whether the sync may go on."""
        ordinal = self.spec.start + index
        name = f"{self.item.name}-{ordinal}"
        revision = self._revision_for(index)
        template = self.revisions.templates.get(revision)
        if template is None:
            self.world.not_checked[f"{self.owner}"] = Unknown.NOT_READ.of("revision", revision)
            template = self.item.spec.template
        labels = {
            "statefulset.kubernetes.io/pod-name": name,
            "apps.kubernetes.io/pod-index": str(ordinal),
            REVISION_LABEL: revision,
        }
        refusal = first_claim_refusal(claims_from_templates(self.item, name), self.world.snapshot)
        if refusal is None:
            ensure_claims(self.world, self.item, name)
        pod = pod_from_template(template, self.item, name, labels, self.world.timestamp())
        pod = with_claims(pod, claim_names_of(self.item, name))
        created = self.world.create_pod(self.world.admission.admit_pod(pod), self.owner, refusal)
        if created:
            self.may_create -= 1
        else:
            self.refused = True
        # With OrderedReady, the next pod has to wait until this one is Ready.
        return created and not self.spec.ordered

    def _revision_for(self, index: int) -> str:
        """Return the revision for a new pod at this index. Upstream: newVersionedStatefulSetPod."""
        current = self.revisions.current_revision
        first_updated_index = self.spec.partition
        if not self.spec.has_rolling_update:
            # Without a partition, the number of pods with the current revision takes its place.
            first_updated_index = self._count_with_revision(self.pods.staying_by_revision, current)
        if self.spec.strategy == ROLLING_UPDATE and index < first_updated_index:
            return current
        return self.revisions.update_revision

    def _process_condemned(self) -> bool:
        """Delete surplus pods, highest ordinal first, and return whether the sync goes on.

        Upstream: processCondemned.
        """
        condemned = self._condemned_in_order()
        if self.deletes_claims:
            for live in condemned:
                make_pod_own_claims(self.world, self.item, live)
        for live in condemned:
            if live.terminating:
                if self.spec.ordered:
                    return False
                continue
            # With OrderedReady, an unavailable pod is deleted only if no lower one is unhealthy.
            may_have_to_wait = self.spec.ordered and not self.is_available(live)
            if may_have_to_wait and live is not self._first_unhealthy():
                return False
            self.world.delete(live.key, why="scaled down")
            if self.spec.ordered:
                return False
        return True

    def _first_unhealthy(self) -> LivePod | None:
        """Return the lowest unavailable pod, looking at condemned pods last; else None."""
        ascending = sorted(self._condemned_in_order(), key=attrgetter("ordinal"))
        return next(filter(self.unavailable, (*self._replicas_in_order(), *ascending)), None)

    def update(self) -> None:
        """Delete the next outdated pods of a rolling update.

        Upstream: updateStatefulSetAfterInvariantEstablished.
        """
        limit = self.spec.max_unavailable
        if limit is None:  # the feature gate for maxUnavailable is off
            highest = self.pods.updated.last_missing_up_to(self.spec.replicas - 1)
            self._update_one_by_one(range(highest, self.spec.partition - 1, -1))
        elif self.world.server.minor >= 37 and not self.spec.ordered:
            self._update_unavailable_first(limit)
        else:
            outdated = self.pods.outdated.descending_to(self.spec.partition)
            self._delete_outdated(outdated, limit - self._count_unavailable())

    def _count_unavailable(self) -> int:
        """Return how many pods count against maxUnavailable, including the missing ones."""
        first_index = self.spec.limited_from
        return self.spec.replicas - first_index - self.pods.available.count_from(first_index)

    def _update_one_by_one(self, targets: Sequence[int]) -> None:
        """Delete the first outdated pod among these indexes, if all before it are available."""
        for index in targets:
            live = self.current_pod(index)
            if live is not None and self.is_outdated(live) and not live.terminating:
                self.world.delete(live.key, why="its revision is old")
                return
            if self.unavailable(live):
                return

    def current_pod(self, index: int) -> LivePod | None:
        """Return the current pod at this index, including changes made by this sync."""
        return self.world.store.pods.get(self.pods.key_at(index))

    def _delete_outdated(self, indexes: Iterable[int], budget: int) -> None:
        """Delete the outdated pods at the first `budget` of these indexes."""
        for index in islice(indexes, max(budget, 0)):
            self.world.delete(self.pods.replicas[index].key, why="its revision is old")

    def _update_unavailable_first(self, limit: int) -> None:
        """Delete outdated pods for a rolling update, beginning with the unavailable ones.

        Unavailable pods are always deleted. Available pods are deleted only as far as `limit`
        (maxUnavailable) allows. In Kubernetes 1.37 and later, this order applies to a StatefulSet
        with podManagementPolicy Parallel.
        """
        pods = self.pods
        for index in pods.broken.descending_to(self.spec.partition):
            key = pods.replicas[index].key
            self.world.delete(key, why="its revision is old and it is not available")
        outdated = pods.outdated.descending_to(self.spec.partition)
        healthy = (index for index in outdated if index not in pods.broken)
        self._delete_outdated(healthy, limit - self._count_unavailable())

    def _complete_update(self) -> None:
        """Record the new revision as the current one, once all pods are updated and Ready.

        Upstream: completeRollingUpdate; completeUpdate from 1.37 on.
        """
        # Before Kubernetes 1.37, only a rolling update is ever recorded as complete.
        can_complete = self.spec.strategy == ROLLING_UPDATE or self.world.server.minor >= 37
        tally = self.world.store.tally_of(self.owner)
        if not can_complete or tally.stopping:
            return
        newest = self.revisions.update_revision
        updated = self._count_with_revision(tally.active_by_revision, newest)
        if tally.active == tally.ready == updated == self.spec.replicas:
            self.revisions = self.revisions.with_update_completed()


class StatefulSetController(RevisionController[StatefulSet]):
    """Creates the numbered pods of a StatefulSet, and updates them from the highest ordinal."""

    model_basis = Basis.COMPARED
    awaited_state: ClassVar[str] = "Ready"
    sync_type: ClassVar[type[StatefulSetSync]] = StatefulSetSync
    """The class that performs the syncs. The controller for OpenKruise has its own."""
    _sync: StatefulSetSync | None = None

    def sync(self) -> None:
        item = self.item
        revisions = self.record_revision(f"{item.name}-{template_hash(item.template)}")
        if self._sync is None or not self._sync.is_current(item, revisions):
            self._sync = self.sync_type(self.world, item, revisions)
        self._sync.begin()
        self._sync.run()
        self.revisions = self._sync.revisions

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        if not healthy or not self.item.replaces_pods:
            return super().why_update_is_held(old, healthy=healthy)
        spec = _spec_of(self.item, self.world.server)
        first_updated = spec.start + spec.partition
        if old and all((live.ordinal or 0) < first_updated for live in old):
            return (
                f"its update strategy has partition {spec.partition}, "
                f"which keeps ordinals below {first_updated} at the old revision"
            )
        return ""

    def describe_replacement(self) -> str:
        return "Recreate stops all old pods before it creates any" if self.item.recreates else ""

    def pods_to_delete(self, active: Sequence[LivePod], count: int) -> Sequence[LivePod]:
        return sorted(active, key=lambda live: -(live.ordinal or 0))[:count]


def stateful_set_revisions(world: World, owner: Owner | None) -> Revisions | None:
    """Return the revisions of the StatefulSet `owner`.

    Returns None if `owner` is not a StatefulSet, or if its controller has not synced yet.
    """
    controller = world.controllers.get(owner) if owner is not None else None
    return controller.revisions if isinstance(controller, StatefulSetController) else None
