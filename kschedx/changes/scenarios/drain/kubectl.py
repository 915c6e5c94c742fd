"""Simulates `kubectl drain`, which skips or refuses some pods and evicts the others.

The model runs inside a simulated cluster (`World`), whose clock jumps from one planned event to the
next. So it cannot block and wait as kubectl does. Instead, the caller lets the cluster run, calls
`KubectlDrain.advance` in between, and calls `give_up` once nothing can change any more.

Upstream: kubectl pkg/cmd/drain/drain.go RunDrain, pkg/drain/filters.go, pkg/drain/drain.go
evictPods, waitForDelete (v0.35.4).
Differences: an API request takes no time, unless the API server tells the client to retry later.
"""

import enum
import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION
from kschedx.model.api.selectors import EVERYTHING, Selector
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.clock import Seconds, grace_period
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.events import CLIENT, Disruption
from kschedx.replay.simulate.eviction import (
    CONFLICT_SECONDS,
    NOT_COUNTED_SECONDS,
    EvictionApi,
    EvictionAttempt,
    EvictionResponse,
)
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

EVICTION_RETRY_SECONDS: Final = 5
"""The time after which kubectl repeats an eviction that a disruption budget has refused."""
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
    skip_wait_seconds: int = 0
    """The value of --skip-wait-for-delete-timeout; 0 waits for every deleted pod."""
    fails_on_new_pod: bool = False
    """Whether the drain fails if a new pod lands on the node, as on EKS. kubectl ignores that."""

    @property
    def flags(self) -> tuple[str, ...]:
        """The options as they are written on the command line, without those at their defaults."""
        flags = {
            "--ignore-daemonsets": self.ignore_daemonsets,
            "--delete-emptydir-data": self.delete_emptydir_data,
            "--force": self.force,
            "--disable-eviction": self.disable_eviction,
            f"--grace-period={self.grace_period_seconds}": self.grace_period_seconds is not None,
            f"--timeout={self.timeout_seconds}s": self.timeout_seconds,
            f"--pod-selector={self.pod_selector}": self.pod_selector != EVERYTHING,
            f"--skip-wait-for-delete-timeout={self.skip_wait_seconds}": self.skip_wait_seconds,
        }
        return tuple(flag for flag, given in flags.items() if given)

    def with_flags_for(self, refusals: Collection[BlockReason]) -> Self:
        """Return the options with which kubectl no longer refuses pods for these reasons."""
        return replace(
            self,
            force=self.force or BlockReason.NO_CONTROLLER in refusals,
            delete_emptydir_data=self.delete_emptydir_data or BlockReason.LOCAL_DATA in refusals,
            ignore_daemonsets=self.ignore_daemonsets or BlockReason.DAEMON_SET in refusals,
        )


class BlockReason(enum.Enum):
    """The reason why a drain cannot remove a pod from its node."""

    NO_CONTROLLER = "no-controller"
    LOCAL_DATA = "local-data"
    DAEMON_SET = "daemonset"
    BUDGET = "budget"
    NOT_COUNTED = "not-counted"
    """The status of the pod's disruption budget is not up to date."""
    SEVERAL_BUDGETS = "several-budgets"
    TERMINATING = "terminating"
    """The pod is deleted, but is not gone."""
    COMES_BACK = "comes-back"
    """A new pod has landed on the cordoned node, which fails a drain with `fails_on_new_pod`."""


NEEDED_OPTION: Final = frozendict() | {
    BlockReason.NO_CONTROLLER: "--force",
    BlockReason.LOCAL_DATA: "--delete-emptydir-data",
    BlockReason.DAEMON_SET: "--ignore-daemonsets",
}
"""The option that kubectl drain needs, by the reason for which it refuses the node without it."""
_TEMPORARY_REASONS: Final = (BlockReason.BUDGET, BlockReason.TERMINATING)
"""The reasons that may go away if kubectl waits longer."""


class UnevictedPod(Record):
    """A pod that a drain could not remove, and the reason."""

    pod: LivePod
    block_reason: BlockReason
    budgets: tuple[str, ...] = ()
    """The disruption budgets that have refused the eviction, as "namespace/name"."""


class DrainedNode(Record):
    """The result of draining one node."""

    node: str
    began_at: Seconds
    ended_at: Seconds
    evicted: int
    """Number of pods that left the node."""
    blocked_pods: tuple[UnevictedPod, ...] = ()
    waits_forever: bool = False
    """Whether kubectl would retry forever, because the drain is stuck and has no timeout."""
    out_of_time: bool = False
    """Whether the timeout expired while pods were still stopping or starting."""
    abandoned_pods: tuple[LivePod, ...] = ()
    """Deleted pods that kubectl did not wait for, because of --skip-wait-for-delete-timeout."""

    @property
    def is_drained(self) -> bool:
        return not self.blocked_pods

    @property
    def outcome_code(self) -> str:
        """The outcome of the node's drain, as a code.

        It is "drained", "refused" (kubectl does not start the drain), "waits" (kubectl waits
        forever) or "not-drained" (kubectl times out).
        """
        if self.is_drained:
            return "drained"
        if any(pod.block_reason in NEEDED_OPTION for pod in self.blocked_pods):
            return "refused"
        return "waits" if self.waits_forever else "not-drained"


def is_skipped(world: World, live: LivePod, options: DrainOptions) -> bool:
    """Whether kubectl skips the pod, which then does not block the drain of its node."""
    if (
        not options.pod_selector.matches(live.pod.labels)
        or MIRROR_POD_ANNOTATION in live.pod.metadata.annotations
    ):
        return True
    if options.skip_wait_seconds and _is_overdue(world, live, options):
        return True
    return options.ignore_daemonsets and _has_daemon_set(world, live)


def _deletion_time(world: World, live: LivePod) -> Seconds | None:
    """Return the pod's deletionTimestamp, which is the end of its grace period, or None."""
    initial = world.initial
    stated = initial.calendar.seconds_from_start(live.pod.metadata.deletion_timestamp)
    if stated is None or (initial.has_pod(live) and initial.store.pods[live.key].terminating):
        return stated
    # For a pod that the simulation has deleted, the field has only the time of the deletion.
    if not live.terminal:
        return stated + grace_period(live.pod)
    # Once the containers have stopped, the kubelet deletes the pod again without a grace period.
    return stated + min(world.timing.seconds_to_stop(live.pod), grace_period(live.pod))


def _is_overdue(world: World, live: LivePod, options: DrainOptions) -> bool:
    """Whether the pod was deleted so long ago that kubectl does not wait.

    Upstream: shouldSkipPod.
    """
    due = _deletion_time(world, live)
    return due is not None and world.now >= due + options.skip_wait_seconds + 1


def _is_daemon(live: LivePod) -> bool:
    """Whether a DaemonSet owns the pod. That is the only kind whose pods kubectl drain skips."""
    return live.owner is not None and live.owner.kind == "DaemonSet"


def _has_daemon_set(world: World, live: LivePod) -> bool:
    """Whether the pod is unfinished and belongs to a DaemonSet that still exists.

    If the DaemonSet is gone, kubectl drain --force evicts the pod like any other.
    """
    # An incomplete snapshot may simply lack the DaemonSet.
    has_all = world.snapshot.coverage.has_all(DaemonSet.kind_name)
    exists = live.owner in world.store.workloads or not has_all
    return _is_daemon(live) and not live.terminal and exists


def kubectl_refusal(world: World, live: LivePod, options: DrainOptions) -> BlockReason | None:
    """Return why kubectl refuses to drain the node because of this pod; None if it does not."""
    if live.terminal or is_skipped(world, live, options):
        return None
    if _is_daemon(live):
        is_orphan = not _has_daemon_set(world, live)
        return None if is_orphan and options.force else BlockReason.DAEMON_SET
    has_data = any(volume.empty_dir is not None for volume in live.pod.spec.volumes)
    if has_data and not options.delete_emptydir_data:
        return BlockReason.LOCAL_DATA
    if live.pod.metadata.controller is None and not options.force:
        return BlockReason.NO_CONTROLLER
    return None


@dataclass
class _PodEviction:
    """The progress of one pod's eviction, from the first request until the pod is gone."""

    live: LivePod
    evicted_at: Seconds | None = None
    gone_at: Seconds | None = None
    """The time at which kubectl notices that the pod is gone."""
    refused: EvictionAttempt | None = None
    """The last response of the eviction API, if it was a refusal."""
    refused_at: Seconds = 0
    failed: BlockReason | None = None
    """The reason why kubectl has given up on the pod; None while it has not."""
    skipped_at: Seconds | None = None
    """The time at which kubectl stops waiting for the pod, if it is not gone by then."""

    @property
    def reason(self) -> BlockReason:
        """The reason why the pod is still there."""
        if self.evicted_at is not None:
            return BlockReason.TERMINATING
        if self.refused and self.refused.answer is EvictionResponse.NOT_COUNTED:
            return BlockReason.NOT_COUNTED
        return BlockReason.BUDGET


class _NodeDrain:
    """The drain of one node, which evicts its pods and waits until they are gone."""

    def __init__(self, world: World, api: EvictionApi, node: str, options: DrainOptions) -> None:
        self._world = world
        self._api = api
        self._options = options
        self.node = node
        self.began = world.now
        self._deadline = self.began + options.timeout_seconds if options.timeout_seconds else None
        pods = sorted(world.store.pods.on_nodes([node]), key=lambda live: live.key)
        refusals = [(live, kubectl_refusal(world, live, options)) for live in pods]
        self.blocked = [UnevictedPod(live, why) for live, why in refusals if why is not None]
        to_evict = [live for live in pods if not is_skipped(world, live, options)]
        # If kubectl refuses one pod, it evicts none of the node's pods.
        self._leaving = {} if self.blocked else {live.key: _PodEviction(live) for live in to_evict}
        self.for_ever = False
        self._gave_up = False
        self._abandoned: list[LivePod] = []
        if options.skip_wait_seconds:
            selected = (live for live in pods if options.pod_selector.matches(live.pod.labels))
            self._abandoned = [live for live in selected if _is_overdue(world, live, options)]
        for leaving in list(self._leaving.values()):
            self._evict(leaving)
        if self._deadline is not None and self._leaving:
            self._wake_at(self._deadline)

    def _wake_at(self, time: Seconds) -> None:
        """Plan an event that does nothing, so that the simulated clock stops at this time."""
        self._world.event_queue.add(time, CLIENT, lambda: None)

    def _evict(self, leaving: _PodEviction) -> None:
        """Request the pod's eviction, and plan a retry if the refusal is temporary."""
        world = self._world
        now = self._world.now
        if leaving.failed is not None:
            return
        if self._deadline is not None and now > self._deadline:
            leaving.failed = leaving.reason
            return
        live = world.store.pods.get(leaving.live.key)
        if live is None or live.uid != leaving.live.uid:  # another uid is a new pod of that name
            leaving.gone_at = now
            return
        leaving.live = live
        grace = self._options.grace_period_seconds
        if self._options.disable_eviction:
            world.delete(
                live.key, why="deleted by kubectl", by=Disruption.DELETED, grace_seconds=grace
            )
            leaving.evicted_at = now
            return
        eviction = self._api.evict(live, grace)
        retry = partial(self._evict, leaving)
        match eviction.answer:
            case EvictionResponse.EVICTED:
                leaving.evicted_at = now
                leaving.refused = None
            case EvictionResponse.SEVERAL_BUDGETS:
                leaving.refused = eviction
                leaving.failed = BlockReason.SEVERAL_BUDGETS  # kubectl does not retry this error
            case EvictionResponse.CONFLICT:
                world.event_queue.add(now + CONFLICT_SECONDS, CLIENT, retry)
            case _:  # the pod's budget allows no eviction now
                if leaving.refused is None:
                    world.record_event("eviction-refused", live, budgets=eviction.budgets)
                leaving.refused = eviction
                leaving.refused_at = now
                # For a budget with a stale status, the client library first retries on its own.
                is_stale = eviction.answer is EvictionResponse.NOT_COUNTED
                delay = NOT_COUNTED_SECONDS if is_stale else 0
                world.event_queue.add(now + delay + EVICTION_RETRY_SECONDS, CLIENT, retry)

    def _poll(self, leaving: _PodEviction) -> None:
        """Check whether an evicted pod is gone, and record when kubectl notices that.

        kubectl polls at intervals, so it notices only at its first poll after the pod's removal.
        """
        world = self._world
        if leaving.evicted_at is None or leaving.gone_at is not None or leaving.failed is not None:
            return
        live = world.store.pods.get(leaving.live.key)
        if live is None or live.uid != leaving.live.uid:
            polls = math.ceil((world.now - leaving.evicted_at) / _POLL_SECONDS)
            leaving.gone_at = leaving.evicted_at + polls * _POLL_SECONDS
            self._wake_at(leaving.gone_at)
        elif self._options.skip_wait_seconds and _is_overdue(world, live, self._options):
            leaving.gone_at = world.now
            self._abandoned.append(live)
        elif self._deadline is not None and world.now >= self._deadline:
            leaving.failed = BlockReason.TERMINATING
        elif self._options.skip_wait_seconds and (due := _deletion_time(world, live)) is not None:
            # Look again at the first moment at which the pod is overdue.
            overdue_at = due + self._options.skip_wait_seconds + 1
            if overdue_at != leaving.skipped_at:
                leaving.skipped_at = overdue_at
                self._wake_at(overdue_at)

    def _is_finished(self, leaving: _PodEviction) -> bool:
        gone = leaving.gone_at is not None and leaving.gone_at <= self._world.now
        return gone or leaving.failed is not None

    def _is_pod_stuck(self, leaving: _PodEviction) -> bool:
        """Whether the pod's eviction stays stuck unless something else changes in the cluster."""
        if leaving.evicted_at is not None:
            return leaving.gone_at is None and leaving.skipped_at is None
        # If nothing has changed since the last refusal, every retry gets the same answer.
        return leaving.refused is not None and leaving.refused_at > self._world.last_change

    def advance(self) -> bool:
        """Check on the evicted pods, and return whether the drain has ended."""
        for leaving in self._leaving.values():
            self._poll(leaving)
        return all(map(self._is_finished, self._leaving.values()))

    @property
    def is_stuck(self) -> bool:
        """Whether every unfinished eviction is stuck unless something else changes."""
        return all(
            self._is_finished(leaving) or self._is_pod_stuck(leaving)
            for leaving in self._leaving.values()
        )

    def give_up(self) -> None:
        """Mark all unfinished evictions as failed.

        If the drain has a timeout, the simulation's clock advances to the moment at which it
        expires.
        """
        self.for_ever = self._deadline is None
        self._gave_up = True
        if self._deadline is not None:
            self._world.now = max(self._world.now, self._deadline)
        for leaving in self._leaving.values():
            if not self._is_finished(leaving):
                leaving.failed = leaving.reason

    def result(self) -> DrainedNode:
        """Return how the drain of the node has ended."""
        failed: list[UnevictedPod] = []
        for leaving in self._leaving.values():
            if leaving.failed is not None:
                budgets = leaving.refused.budgets if leaving.refused else ()
                failed.append(UnevictedPod(leaving.live, leaving.failed, budgets))
        blocked = (*self.blocked, *failed) or self._returned_pods()
        ended = self._world.now
        if self.for_ever:  # an endless drain counts as ended when the cluster stopped changing
            ended = max(self.began, min(ended, self._world.last_change))
        # After `give_up`, the drain was stuck for good, so more time would not have helped.
        out_of_time = not self._gave_up and any(
            pod.block_reason in _TEMPORARY_REASONS for pod in failed
        )
        return DrainedNode(
            self.node,
            self.began,
            ended,
            evicted=len(self._leaving) - len(failed),
            blocked_pods=blocked,
            waits_forever=self.for_ever,
            out_of_time=out_of_time,
            abandoned_pods=tuple(self._abandoned),
        )

    def _returned_pods(self) -> tuple[UnevictedPod, ...]:
        """Return the pods that have landed on the node meanwhile, if they make the drain fail."""
        world = self._world
        options = self._options
        if not options.fails_on_new_pod:
            return ()
        return tuple(
            UnevictedPod(live, BlockReason.COMES_BACK)
            for live in world.store.pods.on_nodes([self.node])
            if live.active and not is_skipped(world, live, options)
        )


class KubectlDrain:
    """One call of kubectl drain, which cordons all its nodes and then drains them one by one."""

    def __init__(
        self, world: World, api: EvictionApi, names: Sequence[str], options: DrainOptions
    ) -> None:
        self._world = world
        self._api = api
        self._options = options
        self._remaining_nodes = list(names)
        self.results: list[DrainedNode] = []
        for name in names:
            nodes.cordon(world, name)
        self._current = self._start_next_node()

    def _start_next_node(self) -> _NodeDrain | None:
        if not self._remaining_nodes:
            return None
        return _NodeDrain(self._world, self._api, self._remaining_nodes.pop(0), self._options)

    def advance(self) -> bool:
        """Move on to the next node if the current one is done, and return whether all are done."""
        while self._current is not None and self._current.advance():
            self.results.append(self._current.result())
            # kubectl goes on to the next node after an error, but never gets past an endless wait.
            self._current = None if self._current.for_ever else self._start_next_node()
        return self._current is None

    @property
    def is_stuck(self) -> bool:
        """Whether kubectl makes no more progress, unless something else changes in the cluster."""
        return self._current is None or self._current.is_stuck

    def give_up(self) -> None:
        """End the drain of the current node as failed."""
        if self._current is not None:
            self._current.give_up()
