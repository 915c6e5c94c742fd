"""SchedulingPolicy: the hooks with which a proposal changes the simulated scheduler."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final

from kschedx.base.record import Record

if TYPE_CHECKING:
    from kschedx.cluster.pod_view import PodView
    from kschedx.simulate.live_pod import LivePod
    from kschedx.simulate.world import World


class SchedulingPolicy(Record):
    """Hooks that control how the simulated scheduler reacts to pod changes.

    They are called when a pod leaves a node or is assigned to one. This base class behaves like the
    real scheduler.
    """

    name: ClassVar[str] = "today"

    def rank(self, world: World, pod: PodView) -> int:
        """Return the pod's queue rank. Lower ranks are scheduled first, regardless of priority."""
        return 0

    def on_removed(self, world: World, live: LivePod) -> None:
        """React to a pod that has left its node. By default, retry the pending pods."""
        world.wake(live)

    def on_assumed(self, world: World, live: LivePod) -> None:
        """React to a pod that has been assigned to a node. By default, do nothing."""


DEFAULT_POLICY: Final = SchedulingPolicy()
