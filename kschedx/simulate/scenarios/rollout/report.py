"""What a simulated rollout shows, as plain values."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

from kschedx.api.published import Hidden, published
from kschedx.api.record import Record, field
from kschedx.api.words import counted, listed
from kschedx.cluster.clock import Seconds


class RolloutOutcome(StrEnum):
    """How a rollout ends, the worst outcome first."""

    DEADLOCK = "deadlock"
    """It stops in every order of events."""
    AT_RISK = "at-risk"
    """It stops in some orders of events, and not in others."""
    NOT_CHECKED = "not-checked"
    """Something that decides it is missing from the snapshot, or not modelled."""
    HELD = "held"
    """It goes as far as the workload's strategy allows: a partition or a pause."""
    COMPLETES = "completes"

    @property
    def finding(self) -> bool:
        return self in (RolloutOutcome.DEADLOCK, RolloutOutcome.AT_RISK)

    @property
    def stops(self) -> bool:
        """It does not get as far as the workload's strategy allows, or that is unknown."""
        return self not in (RolloutOutcome.HELD, RolloutOutcome.COMPLETES)


class TimelineEntry(Record):
    """Something that happened during a rollout."""

    at_seconds: Seconds
    event: str
    """deleted, stopped, created, arrived, bound, ready, not-ready, unschedulable, preempts,
    refused, volume-in-use, quota, backoff, reserved, not-woken."""
    pod: str
    node: str
    message: str
    detail: str = ""
    until: Hidden[Seconds | None] = None
    """When a deleted pod has stopped; None: never, or it is not deleted."""


class Thief(Record):
    """A pod that took the room that the rollout had freed."""

    pod: str
    owner: str
    """Its controller, if any."""
    node: str
    priority: int
    takes: str
    """What it needs, such as "3 cpu"."""
    waiting_seconds: Seconds | None = None
    """How long it had been waiting; null if the snapshot does not show it."""


class Wait(Record):
    """Who waits for what, and which pods hold it."""

    who: tuple[str, ...]
    waits_for: str
    held_by: tuple[str, ...] = ()

    @published
    def message(self) -> str:
        """Such as "db-2 waits for room held by report-x"."""
        held = f" held by {listed(self.held_by)}" if self.held_by else ""
        verb = "waits" if len(self.who) == 1 else "wait"
        return f"{listed(self.who)} {verb} for {self.waits_for}{held}"


class Undo(Record):
    """What restoring the old template does once the rollout has stopped."""

    helps: bool
    message: str


class RolloutRun(Record):
    """How the rollout goes in one order of events."""

    outcome: RolloutOutcome
    wanted: int
    updated: int
    """New pods that are available at the end."""
    old: int
    seconds: Seconds
    """Until the last event of the workload's pods; if it does not complete, of all pods."""
    stuck: tuple[str, ...] = ()
    """Pods that are not Ready at the end."""
    reason: str = ""
    """Why it stops or is held."""
    thieves: tuple[Thief, ...] = ()
    waits: tuple[Wait, ...] = ()
    evicted: tuple[str, ...] = ()
    """Pods that are preempted after the change."""
    displaced: tuple[str, ...] = ()
    """Pods of other workloads that ran before and are Pending at the end."""
    timeline: tuple[TimelineEntry, ...] = ()
    remaining: Mapping[str, str] = field(default_factory=dict)
    """Pods of the old revision that are left at the end -> the node of each."""
    undo: Undo | None = None
    notes: tuple[str, ...] = ()
    """What the workload reports meanwhile."""
    not_checked: tuple[str, ...] = ()

    @published
    def step(self) -> int:
        """The step that cannot finish, counted from 1."""
        return min(self.updated + 1, self.wanted)


class PolicyOutcome(Record):
    """How the rollout ends if the scheduler's queue works differently."""

    policy: str
    """today, hold or reserve."""
    outcome: RolloutOutcome | None
    """Null if the policy does not apply to this workload."""
    reason: str = ""


class FailedEdits(Record):
    """Edits that were replayed and do not help."""

    codes: tuple[str, ...]
    message: str
    reason: str


class Search(Record):
    """How many orders of events were simulated."""

    runs: int
    complete: bool
    """Whether these are all orders."""
    bound: int
    """At most so many are simulated."""

    @property
    def orders(self) -> str:
        return "1 order of events" if self.runs == 1 else f"{self.runs} orders of events"

    @published
    def message(self) -> str:
        """How thorough the search was."""
        if not self.complete:
            return f"{self.orders}; more are possible"
        if self.runs == 1:
            return "the only possible order of events"
        return f"all {self.runs} possible orders of events"


class NewPod(Record):
    """One more pod of an existing workload, created at the moment in which another pod stops."""

    pod: str
    """An invented name, as "namespace/name"."""
    like: str
    """The workload, such as "Deployment prod/web"."""
    at_end_of: str
    """The pod of the rollout that stops at that moment."""
    priority: int
    needs: str

    def condition(self, namespace: str) -> str:
        """The condition under which the rollout stops, for a reader in this namespace."""
        kind, _, key = self.like.partition(" ")
        like, ended = (k.removeprefix(f"{namespace}/") for k in (key, self.at_end_of))
        return f"if {kind} {like} gets one more pod when {ended} stops"


class ArrivalSearch(Record):
    """Which new pods were simulated, one at a time, to find one that stops the rollout."""

    workloads: int
    """Workloads that have no room for one more pod before the rollout."""
    runs: int
    complete: bool
    """Whether these are all new pods that could stop it."""
    bound: int
    """At most so many are simulated."""

    @published
    def message(self) -> str:
        """Which new pods are taken into account."""
        if not self.workloads:
            return "no other workload would create a pod that needs the freed room"
        pods = f"new pods of {counted(self.workloads, 'workload')} would need the freed room"
        if self.complete and not self.runs:
            return f"{pods}, but none could stop the rollout"
        more = "" if self.complete else ", and more are possible"
        return f"{pods}: {counted(self.runs, 'case')} simulated{more}"
