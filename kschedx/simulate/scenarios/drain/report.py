"""What a simulated drain or node upgrade shows, as plain values."""

from __future__ import annotations

from enum import StrEnum

from kschedx.api.published import Hidden, published
from kschedx.api.record import Record
from kschedx.api.words import listed
from kschedx.cluster.clock import Seconds
from kschedx.cluster.readiness import WorkloadReadiness


class DrainOutcome(StrEnum):
    """How it ends, the worst outcome first."""

    STUCK = "stuck"
    """A node does not get empty."""
    AT_RISK = "at-risk"
    """A node does not get empty in some orders of events, and does in others."""
    NOT_CHECKED = "not-checked"
    """Something that decides it is missing from the snapshot, or not modelled."""
    BY_FORCE = "by-force"
    """It completes, but only because nodes are removed while pods run on them."""
    COMPLETES = "completes"

    @property
    def finding(self) -> bool:
        return self in (DrainOutcome.STUCK, DrainOutcome.AT_RISK)


class BlockedPod(Record):
    """A pod that does not leave its node."""

    pod: str
    """ "namespace/name"."""
    node: str
    why: str
    """no-controller, local-data, daemonset (kubectl refuses); budget, not-counted, several-budgets
    (the API server refuses); terminating (it is deleted, but not gone)."""
    budgets: tuple[str, ...]
    """The PodDisruptionBudgets that cover it, "namespace/name"."""
    message: str
    """Why it stays, such as "PodDisruptionBudget prod/web allows no eviction"."""


class DrainedNodeRun(Record):
    """How the drain of one node went."""

    node: str
    drained: bool
    began_seconds: Seconds
    seconds: Seconds
    """How long it took; if it did not end, until nothing happened any more."""
    left: int
    """Pods that left the node."""


class BudgetUse(Record):
    """A PodDisruptionBudget that covers pods on the nodes."""

    budget: str
    """ "namespace/name"."""
    rule: str
    """Such as "maxUnavailable 1"."""
    pods: int
    """How many pods there should be."""
    healthy: int
    """Ready pods before the first eviction."""
    needed: int
    """Pods that must stay Ready."""
    refused: int
    """How many pods had to wait or to stay because of it."""

    @published
    def allowed(self) -> int:
        """How many Ready pods could be evicted at first."""
        return max(self.healthy - self.needed, 0)


class DrainEvent(Record):
    """Something that happened, to one pod or to several in the same moment."""

    at_seconds: Seconds
    event: str
    """added, cordoned, uncordoned, removed; drained, refused (by kubectl), waits (for ever),
    not-drained (in time); for pods evicted, refused, preempts,
    pending, ready, not-ready, rejected, volume-in-use (pods)."""
    pods: tuple[str, ...]
    nodes: tuple[str, ...]
    message: str
    detail: str = ""
    places: Hidden[tuple[str, ...]] = ()
    """The node of each pod; empty for a pod without one."""
    until: Hidden[tuple[Seconds | None, ...]] = ()
    """When each pod has stopped, if it is deleted; None: never."""


class DrainRun(Record):
    """How it goes in one order of events."""

    outcome: DrainOutcome
    seconds: Seconds
    """Until the last node was drained or, in an upgrade, replaced; or until nothing happened any more."""
    stopped_at: str
    """The first node that did not get empty; empty if it completes."""
    nodes: tuple[DrainedNodeRun, ...]
    blocked: tuple[BlockedPod, ...] = ()
    held_by: tuple[str, ...] = ()
    """What holds the blocked pods, one sentence each."""
    workloads: tuple[WorkloadReadiness, ...] = ()
    """Those with pods that left, were evicted elsewhere or could not leave."""
    budgets: tuple[BudgetUse, ...] = ()
    came_back: tuple[str, ...] = ()
    """New pods on the drained nodes: they tolerate every taint."""
    preempted: tuple[str, ...] = ()
    """Pods on other nodes that were evicted to make room."""
    timeline: tuple[DrainEvent, ...] = ()
    not_checked: tuple[str, ...] = ()

    @property
    def losing(self) -> tuple[WorkloadReadiness, ...]:
        """Workloads with fewer Ready pods at the end than before."""
        return tuple(w for w in self.workloads if w.after < w.before and w.recreated)

    @property
    def unknown(self) -> tuple[WorkloadReadiness, ...]:
        """Workloads of which it is not known where their new pods run."""
        return tuple(w for w in self.workloads if w.after < w.before and not w.recreated)

    @published
    def reason(self) -> str:
        """Why it stops; empty if it completes."""
        if not self.blocked:
            return ""
        first = next((b for b in self.blocked if b.node == self.stopped_at), self.blocked[0])
        alike = [b.pod for b in self.blocked if (b.node, b.message) == (first.node, first.message)]
        verb = "stays" if len(alike) == 1 else "stay"
        return f"{listed(alike)} {verb}: {first.message}"
