"""OpenKruise's StatefulSet: pods are created as by the built-in one, and replaced by a row's rules.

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
    assumptions_of,
    blocked_state,
    hook_wait,
    needs_recreation,
)
from kschedx.replay.simulate.controllers.ordered import Slot, next_deletions
from kschedx.replay.simulate.controllers.statefulset import StatefulSetController, StatefulSetSync
from kschedx.replay.simulate.live_pod import LivePod


class _Sync(StatefulSetSync):
    item: AdvancedStatefulSet

    def run(self) -> None:
        if self.item.spec.reserve_ordinals:
            self.world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("reserveOrdinals")
        else:
            super().run()

    def deletes_surplus_first(self) -> bool:
        return False

    def unavailable(self, live: LivePod | None) -> bool:
        if live is None or live.terminating or blocked_state(self.world, live):
            return True
        return not self.available(live)

    def update(self) -> None:
        item = self.item
        world = self.world
        if item.paused:
            return
        row = replace(ADVANCED_STATEFUL_SET, max_unavailable=item.max_unavailable_of(item.replicas))
        slots = []
        for index in reversed(range(min(self.spec.replicas, len(world.store.pods)))):
            live = self.current_pod(index)
            outdated = live is not None and index >= self.spec.partition and self.outdated(live)
            if live is not None and self.unavailable(live):
                live = replace(live, ready_since=None)  # it is down until minReadySeconds are over
            slots.append(Slot(row.roles[0], live, outdated))
        unordered = item.rolling_update.unordered_update
        for live in list(next_deletions(slots, row)):
            if blocked_state(world, live) == PREPARING_DELETE:
                continue
            if unordered is not None and unordered.priority_strategy is not None:
                world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("its priorityStrategy")
            policy = item.pod_update_policy
            revision = self.revision(live)
            if needs_recreation(world, live, policy, self.revisions, revision):
                world.delete(live.key, why="its revision is old")


class AdvancedStatefulSetController(StatefulSetController):
    """Creates and updates the numbered pods of OpenKruise's StatefulSet, if possible in place."""

    sync_type: ClassVar[type[StatefulSetSync]] = _Sync

    def stated_assumptions(self) -> Iterator[str]:
        return assumptions_of(self.world, self.item)

    def outside_wait(self) -> OutsideWait | None:
        return hook_wait(self.world, self.owner)

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        if healthy and self.item.paused:
            return "the StatefulSet is paused"
        return super().held_by(old, healthy=healthy)
