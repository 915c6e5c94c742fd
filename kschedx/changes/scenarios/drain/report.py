"""The result types that appear in the report of a simulated drain or node upgrade.

They answer "will this drain finish, and which workloads lose pods?". A `DrainRun` is the result for
one order of events.
"""

from typing import Self

from kschedx.base.record import Record
from kschedx.base.words import inflect, join_names
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.clock import Seconds
from kschedx.replay.simulate.effect import BARE_POD, StopCode
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import DrainEndState, Outcome


class BlockedPod(Record):
    """A pod that does not leave its node."""

    pod: str
    """The pod, as "namespace/name"."""
    node: str
    why: str
    """A code for the reason why the pod stays on its node.

    `no-controller`, `local-data` and `daemonset` mean that kubectl refuses to evict the pod.
    `budget`, `not-counted` (the budget's status is not up to date) and `several-budgets` mean that
    the API server refuses. `terminating` means that the pod is deleted, but not gone.
    `comes-back` means that it is a new pod on a node that a managed service expects to be empty.
    """
    budgets: tuple[str, ...]
    """The PodDisruptionBudgets that cover the pod, as "namespace/name"."""
    message: str
    """The reason in words, such as "PodDisruptionBudget prod/web allows no eviction"."""


class DrainedNodeRun(Record):
    """The result of draining one node."""

    node: str
    drained: bool
    began_seconds: Seconds
    seconds: Seconds
    """Duration of the drain, in seconds.

    For a drain that did not finish, this is the time until the cluster stopped changing.
    """
    left: int
    """Number of pods that left the node."""


class BudgetUse(Record):
    """A PodDisruptionBudget that covers pods on the drained nodes."""

    budget: str
    """The PodDisruptionBudget, as "namespace/name"."""
    rule: str
    """The budget's rule in words, such as "maxUnavailable 1"."""
    pods: int
    """Number of pods that the PodDisruptionBudget expects to exist (`expectedPods`)."""
    healthy: int
    """Number of Ready pods before the first eviction."""
    needed: int
    """Number of pods that must stay Ready."""
    refused: int
    """Number of pods whose eviction the budget delayed or prevented."""

    @property
    def allowed(self) -> int:
        """Number of Ready pods that could be evicted at the start."""
        return max(self.healthy - self.needed, 0)


class DrainEvent(Record):
    """One entry in the timeline of a drain.

    It concerns either a node or pods. Similar events of several pods at the same moment share one
    entry.
    """

    at_seconds: Seconds
    event: str
    """A code for the kind of event.

    For nodes, it is `added`, `cordoned`, `uncordoned`, `removed`, `drained`, `refused` (kubectl
    does not start the drain), `waits` (kubectl waits forever) or `not-drained` (kubectl times out).

    For pods, it is `evicted`, `refused` (the eviction is denied), `preempts`, `pending`, `ready`,
    `not-ready`, `rejected` (by the kubelet), `not-created` (the API server refuses it) or
    `volume-in-use` (on another node). `operator` is an operator's reaction, such as a switchover.
    """
    pods: tuple[str, ...]
    nodes: tuple[str, ...]
    message: str
    detail: str = ""
    places: tuple[str, ...] = ()
    """The node of each pod in this event. An item is empty if that pod has no node."""
    until: tuple[Seconds | None, ...] = ()
    """The time at which each deleted pod stopped; None for a pod that never stops."""


class DrainRun(Record):
    """The result of a drain or node upgrade in one order of events."""

    outcome: ChangeOutcome
    end_state: DrainEndState
    preemption: Outcome
    """All preemptions that the drain causes, whichever workload preempts, as one `Outcome`."""
    stopped_at: str
    """The first node that could not be drained; empty if the run completes."""
    nodes: tuple[DrainedNodeRun, ...]
    blocked: tuple[BlockedPod, ...] = ()
    held_by: tuple[str, ...] = ()
    """Sentences that explain why disruption budgets do not let the blocked pods be evicted."""
    budgets: tuple[BudgetUse, ...] = ()
    came_back: tuple[str, ...] = ()
    """New pods that were scheduled onto the drained nodes because they tolerate the cordon."""
    preempted: tuple[str, ...] = ()
    """Pods on other nodes that were preempted to make room for replacements of evicted pods."""
    timeline: tuple[DrainEvent, ...] = ()
    not_checked: tuple[str, ...] = ()

    @property
    def seconds(self) -> Seconds:
        """Time until the last node was drained or, in an upgrade, replaced.

        For a run that did not finish, this is the time until the cluster stopped changing.
        """
        return self.end_state.seconds or 0

    @property
    def workloads(self) -> tuple[Outcome, ...]:
        """The workloads that the drain affects.

        A workload is affected if one of its pods left a drained node, could not leave it, or was
        preempted.
        """
        return self.end_state.workloads

    @property
    def lost_claims(self) -> tuple[str, ...]:
        """Claims whose data is on the own disks of nodes that the upgrade replaces."""
        return self.end_state.lost_claims

    @property
    def short_workloads(self) -> list[Outcome]:
        """The workloads that end with fewer Ready pods."""
        return [
            outcome
            for outcome in self.workloads
            if outcome.own_effect.after.min < outcome.own_effect.before
        ]

    @property
    def workloads_losing_pods(self) -> list[Outcome]:
        """The `short_workloads` whose controller is simulated."""
        return [outcome for outcome in self.short_workloads if not outcome.not_checked]

    @property
    def reason(self) -> str:
        """The reason why the drain stops; empty if it completes."""
        if not self.blocked:
            return ""
        on_stuck_node = (blocked for blocked in self.blocked if blocked.node == self.stopped_at)
        first = next(on_stuck_node, self.blocked[0])
        pods_with_same_reason = [
            blocked.pod
            for blocked in self.blocked
            if blocked.node == first.node and blocked.message == first.message
        ]
        verb = inflect(len(pods_with_same_reason), "stays", "stay")
        return f"{join_names(pods_with_same_reason)} {verb}: {first.message}"


def why_short(outcome: Outcome) -> str:
    """Return why a drained workload has Pending pods or fewer Ready ones; empty if it has not."""
    stop = outcome.stop  # what keeps the workload from getting all its pods, if anything does
    if outcome.not_checked:
        return outcome.not_checked
    if stop is not None and outcome.pending_replacements:
        return stop.reason
    if stop is not None and stop.code is StopCode.REFUSED:
        return f"its new pods are refused: {stop.reason}"
    if outcome.own_effect.after.min >= outcome.own_effect.before:
        return ""
    return "nothing recreates it" if outcome.workload.kind == BARE_POD else "its pods are not Ready"


class DrainSummary(Summary):
    """The sentences that explain a drain or a node upgrade to the user."""

    stuck_workload: str = ""
    """The workload at which the drain gets stuck; empty if the opening sentence omits it."""
    is_conditional: bool = False
    """Whether `cause` is a condition, which begins with "if"."""
    is_certain: bool = True
    """False if it is possible, but not certain, that an upgrade removes a node by force."""
    pending: LivePod | None = None
    """The Pending pod that the summary explains; None if the summary is not about one."""

    @classmethod
    def of(cls, summary: Summary) -> Self:
        """Return a general `Summary` as that of a drain, with defaults for the added fields."""
        return cls(
            summary.cause, summary.rows, summary.outlook, summary.symptom, unknown=summary.unknown
        )

    @property
    def cause_suffix(self) -> str:
        """`cause` with a leading colon or space, to be appended to words such as "gets stuck"."""
        return f" {self.cause}" if self.is_conditional else f": {self.cause}"
