"""Simulation of kubectl drain, which skips or refuses some pods and evicts the others.

Upstream: kubectl pkg/cmd/drain/drain.go RunDrain, pkg/drain/filters.go, pkg/drain/drain.go evictPods,
waitForDelete (v0.35.4).
Differences: a call takes no time, unless the API server asks the client to come back later.
"""

from __future__ import annotations

import enum
import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from kschedx.api.pod import MIRROR
from kschedx.api.record import Record
from kschedx.api.selectors import EVERYTHING, Selector
from kschedx.cluster.clock import Seconds
from kschedx.cluster.ownership import Owner
from kschedx.simulate import nodes
from kschedx.simulate.events import CLIENT
from kschedx.simulate.eviction import (
    CONFLICT_SECONDS,
    NOT_COUNTED_SECONDS,
    Answer,
    Eviction,
    EvictionApi,
)
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World

RETRY_SECONDS: Final = 5
_POLL_SECONDS: Final = 1
"""Interval at which kubectl checks whether an evicted pod is gone."""


class DrainOptions(Record):
    """The options of kubectl drain."""

    ignore_daemonsets: bool = False
    delete_emptydir_data: bool = False
    force: bool = False
    disable_eviction: bool = False
    grace_period_seconds: int | None = None
    """The value of --grace-period; None to use each pod's own grace period."""
    timeout_seconds: int = 0
    """The value of --timeout, which applies to each node; 0 waits forever."""
    pod_selector: Selector = EVERYTHING


class Why(enum.Enum):
    """The reason why a drain cannot remove a pod from its node."""

    NO_CONTROLLER = "no-controller"
    LOCAL_DATA = "local-data"
    DAEMON_SET = "daemonset"
    BUDGET = "budget"
    NOT_COUNTED = "not-counted"
    SEVERAL_BUDGETS = "several-budgets"
    TERMINATING = "terminating"


REFUSED_BY_KUBECTL: Final = frozenset({Why.NO_CONTROLLER, Why.LOCAL_DATA, Why.DAEMON_SET})
"""Reasons for which kubectl refuses to drain a node, and so evicts none of its pods."""


class Blocked(Record):
    """A pod that a drain could not remove, and the reason."""

    pod: LivePod
    why: Why
    budgets: tuple[str, ...] = ()


class DrainedNode(Record):
    """The result of draining one node."""

    node: str
    began: Seconds
    ended: Seconds
    evicted: int
    """Number of pods that left the node."""
    blocked: tuple[Blocked, ...] = ()
    for_ever: bool = False
    """Whether kubectl would retry forever, because the drain is stuck and has no timeout."""

    @property
    def drained(self) -> bool:
        return not self.blocked

    @property
    def ending(self) -> str:
        """The outcome: drained, refused (by kubectl), waits (forever) or not-drained (timeout)."""
        if self.drained:
            return "drained"
        if any(each.why in REFUSED_BY_KUBECTL for each in self.blocked):
            return "refused"
        return "waits" if self.for_ever else "not-drained"


def stays(world: World, live: LivePod, options: DrainOptions) -> bool:
    """Whether kubectl skips the pod, which then does not block the drain of its node."""
    if not options.pod_selector.matches(live.pod.labels) or MIRROR in live.pod.metadata.annotations:
        return True
    return options.ignore_daemonsets and _of_daemon_set(world, live)


def _daemon_set_of(live: LivePod) -> Owner | None:
    """Return the pod's owner if it is a DaemonSet, the only kind that kubectl drain skips."""
    return live.owner if live.owner is not None and live.owner.kind == "DaemonSet" else None


def _of_daemon_set(world: World, live: LivePod) -> bool:
    """Whether the pod's DaemonSet exists. With --force, an orphan is evicted like any pod."""
    owner = _daemon_set_of(live)
    exists = owner in world.store.workloads or not world.snapshot.complete
    return owner is not None and not live.terminal and exists


def refusal(world: World, live: LivePod, options: DrainOptions) -> Why | None:
    """Return why kubectl refuses to drain the node because of this pod; None if it does not."""
    if live.terminal or stays(world, live, options):
        return None
    if _daemon_set_of(live) is not None:
        orphan = not _of_daemon_set(world, live)
        return None if orphan and options.force else Why.DAEMON_SET
    has_data = any(volume.empty_dir is not None for volume in live.pod.spec.volumes)
    if has_data and not options.delete_emptydir_data:
        return Why.LOCAL_DATA
    if live.pod.metadata.controller is None and not options.force:
        return Why.NO_CONTROLLER
    return None


@dataclass
class _Leaving:
    """The progress of one pod's eviction during a drain."""

    live: LivePod
    evicted_at: Seconds | None = None
    gone_at: Seconds | None = None
    """The time at which kubectl notices that the pod is gone."""
    refused: Eviction | None = None
    """The last response of the eviction API, if it was a refusal."""
    refused_at: Seconds = 0
    failed: Why | None = None


class _NodeDrain:
    """The drain of one node, which evicts its pods and waits until they are gone."""

    def __init__(self, world: World, api: EvictionApi, node: str, options: DrainOptions) -> None:
        self._world = world
        self._api = api
        self._options = options
        self.node = node
        self.began = world.now
        self._deadline = self.began + options.timeout_seconds if options.timeout_seconds else None
        pods = sorted(
            (live for live in world.store.pods.values() if live.node == node),
            key=lambda live: live.key,
        )
        refused = [(live, refusal(world, live, options)) for live in pods]
        self.blocked = [Blocked(live, why) for live, why in refused if why is not None]
        leave = [live for live in pods if not stays(world, live, options)]
        self._leaving = {} if self.blocked else {live.key: _Leaving(live) for live in leave}
        self.for_ever = False
        for each in list(self._leaving.values()):
            self._evict(each)
        if self._deadline is not None and self._leaving:
            world.event_queue.add(self._deadline, CLIENT, lambda: None)

    def _evict(self, each: _Leaving) -> None:
        """Request the pod's eviction, and plan a retry if it is refused for now."""
        world, now = self._world, self._world.now
        if each.failed is not None:
            return
        if self._deadline is not None and now > self._deadline:
            why = each.refused.answer if each.refused is not None else None
            each.failed = Why.NOT_COUNTED if why is Answer.NOT_COUNTED else Why.BUDGET
            return
        live = world.store.pods.get(each.live.key)
        if live is None or live.uid != each.live.uid:
            each.gone_at = now
            return
        each.live = live
        grace = self._options.grace_period_seconds
        if self._options.disable_eviction:
            world.delete(live.key, why="deleted by kubectl", grace_seconds=grace)
            each.evicted_at = now
            return
        eviction = self._api.evict(live, grace)
        match eviction.answer:
            case Answer.EVICTED:
                each.evicted_at, each.refused = now, None
            case Answer.SEVERAL_BUDGETS:
                each.refused, each.failed = eviction, Why.SEVERAL_BUDGETS
            case Answer.CONFLICT:
                world.event_queue.add(now + CONFLICT_SECONDS, CLIENT, lambda: self._evict(each))
            case _:
                if each.refused is None:
                    world.record("eviction-refused", live, budgets=eviction.budgets)
                each.refused, each.refused_at = eviction, now
                late = NOT_COUNTED_SECONDS if eviction.answer is Answer.NOT_COUNTED else 0
                world.event_queue.add(now + late + RETRY_SECONDS, CLIENT, lambda: self._evict(each))

    def _look(self, each: _Leaving) -> None:
        """Check whether an evicted pod is gone, which kubectl notices at its next poll."""
        world = self._world
        if each.evicted_at is None or each.gone_at is not None or each.failed is not None:
            return
        live = world.store.pods.get(each.live.key)
        if live is None or live.uid != each.live.uid:
            polls = math.ceil((world.now - each.evicted_at) / _POLL_SECONDS)
            each.gone_at = each.evicted_at + polls * _POLL_SECONDS
            world.event_queue.add(each.gone_at, CLIENT, lambda: None)
        elif self._deadline is not None and world.now >= self._deadline:
            each.failed = Why.TERMINATING

    def _over(self, each: _Leaving) -> bool:
        gone = each.gone_at is not None and each.gone_at <= self._world.now
        return gone or each.failed is not None

    def _hopeless(self, each: _Leaving) -> bool:
        """Whether the pod's eviction stays stuck unless something else changes in the cluster."""
        if each.evicted_at is not None:
            return each.gone_at is None
        return each.refused is not None and each.refused_at > self._world.last_change

    def advance(self) -> bool:
        """Check on the evicted pods, and return whether the drain has ended."""
        for each in self._leaving.values():
            self._look(each)
        return all(map(self._over, self._leaving.values()))

    @property
    def hopeless(self) -> bool:
        """Whether every unfinished eviction is stuck unless something else changes."""
        return all(self._over(each) or self._hopeless(each) for each in self._leaving.values())

    def give_up(self) -> None:
        """Mark all unfinished evictions as failed, and advance the clock to the timeout, if any."""
        self.for_ever = self._deadline is None
        if self._deadline is not None:
            self._world.now = max(self._world.now, self._deadline)
        for each in self._leaving.values():
            if not self._over(each):
                each.failed = _why(each)

    def result(self) -> DrainedNode:
        failed = [
            Blocked(each.live, each.failed, each.refused.budgets if each.refused else ())
            for each in self._leaving.values()
            if each.failed is not None
        ]
        ended = self._world.now
        if self.for_ever:  # from then on the answers were the same
            ended = max(self.began, min(ended, self._world.last_change))
        return DrainedNode(
            self.node,
            self.began,
            ended,
            len(self._leaving) - len(failed),
            (*self.blocked, *failed),
            self.for_ever,
        )


def _why(each: _Leaving) -> Why:
    if each.evicted_at is not None:
        return Why.TERMINATING
    not_counted = each.refused is not None and each.refused.answer is Answer.NOT_COUNTED
    return Why.NOT_COUNTED if not_counted else Why.BUDGET


class Kubectl:
    """One call of kubectl drain, which cordons all its nodes and then drains them one by one."""

    def __init__(
        self, world: World, api: EvictionApi, names: Sequence[str], options: DrainOptions
    ) -> None:
        self._world = world
        self._api = api
        self._options = options
        self._left = list(names)
        self.results: list[DrainedNode] = []
        for name in names:
            nodes.cordon(world, name)
        self._current = self._next()

    def _next(self) -> _NodeDrain | None:
        if not self._left:
            return None
        return _NodeDrain(self._world, self._api, self._left.pop(0), self._options)

    def advance(self) -> bool:
        """Move on to the next node if the current one is done, and return whether all are done."""
        while self._current is not None and self._current.advance():
            self.results.append(self._current.result())
            self._current = None if self._current.for_ever else self._next()
        return self._current is None

    @property
    def hopeless(self) -> bool:
        return self._current is None or self._current.hopeless

    def give_up(self) -> None:
        if self._current is not None:
            self._current.give_up()
