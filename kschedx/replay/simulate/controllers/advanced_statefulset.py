"""Simulates the controller of OpenKruise's Advanced StatefulSet.

It creates and deletes pods like the built-in controller in `statefulset.py`, but has its own
rolling update: it can update a pod in place, and a lifecycle hook can make a pod wait. The order of
the update comes from `next_deletions`, which also serves the operators of databases.

Upstream: openkruise/kruise pkg/controller/statefulset/stateful_set_control.go
rollingUpdateStatefulsetPods (1.9).
Differences: reserveOrdinals and a priorityStrategy are not checked; scaleStrategy delays nothing.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from kschedx.base.record import replace
from kschedx.model.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.model.api.workloads.kruise import PREPARING_DELETE
from kschedx.model.ecosystem.pod_replacement import ADVANCED_STATEFUL_SET
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.kruise import (
    blocking_hook_state,
    hook_wait,
    kruise_assumptions,
    update_in_place_or_request_deletion,
)
from kschedx.replay.simulate.controllers.operator_order import Slot, next_deletions
from kschedx.replay.simulate.controllers.statefulset import StatefulSetController, StatefulSetSync
from kschedx.replay.simulate.live_pod import LivePod


class _AdvancedSync(StatefulSetSync):
    """Syncs one Advanced StatefulSet."""

    item: AdvancedStatefulSet

    def run(self) -> None:
        if self.item.spec.reserve_ordinals:
            self.world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("reserveOrdinals")
        else:
            super().run()

    def deletes_surplus_first(self) -> bool:
        return False

    def unavailable(self, live: LivePod | None) -> bool:
        """Whether the pod is missing, terminating, held by a lifecycle hook, or not available."""
        if live is None or live.terminating or blocking_hook_state(self.world, live):
            return True
        return not self.is_available(live)

    def update(self) -> None:
        """Update the next outdated pods of a rolling update, in place or by deleting them."""
        item = self.item
        world = self.world
        if item.paused:
            return
        max_unavailable = item.max_unavailable_of(item.replicas)
        rules = replace(ADVANCED_STATEFUL_SET, max_unavailable=max_unavailable)

        # A slot is the place of one pod in the order of the update, the highest index first.
        # `replicas` may be huge, so the loop is limited to the number of pods in the cluster.
        slots = []
        for index in reversed(range(min(self.spec.replicas, len(world.store.pods)))):
            live = self.current_pod(index)
            needs_update = (
                live is not None and index >= self.spec.partition and self.is_outdated(live)
            )
            if live is not None and self.unavailable(live):
                # A slot looks only at readiness, so a Ready pod that is unavailable, as during
                # minReadySeconds, is passed to it as not Ready.
                live = replace(live, ready_since=None)
            slots.append(Slot(rules.roles[0], live, needs_update))

        unordered = item.rolling_update.unordered_update
        for live in list(next_deletions(slots, rules)):
            if blocking_hook_state(world, live) == PREPARING_DELETE:
                continue  # its deletion has begun, and waits for the preDelete hook
            if unordered is not None and unordered.priority_strategy is not None:
                world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("its priorityStrategy")
            policy = item.pod_update_policy
            revision = self.revision_of(live)
            # This call also makes the update in place, if that is possible.
            if update_in_place_or_request_deletion(world, live, policy, self.revisions, revision):
                world.delete(live.key, why="its revision is old")


class AdvancedStatefulSetController(StatefulSetController):
    """Creates and updates the numbered pods of OpenKruise's StatefulSet, if possible in place."""

    sync_type: ClassVar[type[StatefulSetSync]] = _AdvancedSync

    def stated_assumptions(self) -> Iterator[str]:
        return kruise_assumptions(self.world, self.item)

    def outside_wait(self) -> OutsideWait | None:
        return hook_wait(self.world, self.owner)

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        if healthy and self.item.paused:
            return "the StatefulSet is paused"
        return super().why_update_is_held(old, healthy=healthy)
