"""The result types of a simulated rollout.

They answer "will this rollout finish, and if not, what does it wait for?". The main type is
`RolloutRun`, the result for one order of events.
"""

from collections.abc import Mapping

from kschedx.base.record import Record, field, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.names import name_owner, relative_name
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.facts import StrategyStep
from kschedx.replay.simulate.outcome import Outcome


class TimelineEntry(Record):
    """One event in the timeline of a rollout."""

    at_seconds: Seconds
    event: str
    """The type of the event.

    The normal steps in a pod's life are `created`, `bound`, `ready`, `deleted` and `stopped`.
    `arrived` is the creation of a hypothetical extra pod. After `updated-in-place` a pod has the
    new revision, but the same name and node.

    A pod's problems are `unschedulable`, `not-ready`, `cannot-start` (its node or a provisioner is
    broken), `refused` (by the kubelet), `volume-in-use` (on another node),
    `quota` (forbids the pod), `not-created` (the API server refuses it for
    another reason) and `backoff` (the controller delays its retry).

    The other types are `preempts`, `node-added`, `not-woken` (pending pods are not retried) and
    `reserved` (the pod's capacity is kept for its replacement).
    """
    pod: str
    node: str
    message: str
    detail: str = ""
    until: Seconds | None = None
    """For a `deleted` event, the time at which the pod stops.

    It is None if the pod never stops, and for all other types of event.
    """


class KeyEvent(Record):
    """One line of the short timeline, which shows how a rollout gets stuck."""

    at_seconds: Seconds
    message: str


class Competitor(Record):
    """A pod of another workload that took capacity which the rollout had freed."""

    pod: str
    owner: str
    """The pod's controller; empty if it has none."""
    node: str
    priority: int
    takes: str
    """The pod's resource requests, such as "3 cpu"."""
    waiting_seconds: Seconds | None = None
    """Time that the pod had been pending; None if the snapshot does not show it."""


class Wait(Record):
    """One reason why a rollout is stuck, such as "db-2 waits for room held by report-x"."""

    who: tuple[str, ...]
    waits_for: str
    held_by: tuple[str, ...] = ()
    competitors: tuple[str, ...] = ()
    """The keys of the pods in `held_by`, if they have taken the room that the rollout freed."""

    @property
    def message(self) -> str:
        """The dependency as a sentence, such as "db-2 waits for room held by report-x"."""
        holders = f" held by {join_names(self.held_by)}" if self.held_by else ""
        verb = inflect(len(self.who), "waits", "wait")
        return f"{join_names(self.who)} {verb} for {self.waits_for}{holders}"


class Undo(Record):
    """The result of restoring the old template after the rollout got stuck."""

    helps: bool
    message: str
    needs_deletion: bool = False
    """Whether the controller waits for the stuck pod after a rollback, until it is deleted."""
    target_revision: str = ""
    """The revision to which a rollback returns, such as "revision 2".

    It is empty unless the rollout is already under way in the cluster.
    """
    abort_sentence: str = ""
    """A sentence on the result of the controller's own abort; empty if it does not abort."""


class RolloutRun(Record):
    """The result of a rollout in one order of events."""

    outcome: ChangeOutcome
    end_state: Outcome
    """How far the workload gets, and what that costs other workloads."""
    old: int
    seconds: Seconds
    """Time until the last event that involves one of the workload's pods.

    If the rollout does not complete, this is the time until the last event of any pod.
    """
    stuck: tuple[str, ...] = ()
    """The workload's pods that are not Ready at the end."""
    reason: str = ""
    """The reason why the rollout is stuck, or what holds it, such as a partition."""
    thieves: tuple[Competitor, ...] = ()
    """The pods of other workloads that took the room which the rollout had freed.

    For a stuck rollout, they are listed only if it gets further in a simulation without such pods.
    """
    has_more_competitors: bool = False
    """Whether other waiting pods would take that room if the `thieves` did not."""
    waits: tuple[Wait, ...] = ()
    evicted: tuple[str, ...] = ()
    """Pods that are preempted during the rollout."""
    timeline: tuple[TimelineEntry, ...] = ()
    remaining: Mapping[str, str] = field(default_factory=dict)
    """The node of each old pod that the rollout has not replaced; empty if nodes are unread."""
    room_holders: tuple[tuple[str, str], ...] = ()
    """At most one (pod, node): another workload's pod that holds what the Pending pod lacks."""
    undo: Undo | None = None
    notes: tuple[str, ...] = ()
    """Further remarks, such as a missed progress deadline or why the autoscaler adds no node."""
    not_checked: tuple[str, ...] = ()
    unchanged: int = 0
    """Number of pods to which the change does not apply.

    They count as updated, but do not count as steps of the rollout.
    """
    strategy_step: StrategyStep | None = None
    """The step that an Argo Rollout has reached, and its peak need; None for other kinds."""
    unmodelled_plugins: tuple[str, ...] = ()
    """The scheduler's plugins that the pods depend on, and that the simulation has left out."""
    is_refused: bool = False
    """Whether the API server refuses the template itself, so that nothing rolls out."""
    is_partly_simulated: bool = False
    """Whether the workload wants more pods than are simulated, and all simulated ones have nodes.

    The step at which the rollout would stop is then not known.
    """
    refusals: tuple[CreationRefusal, ...] = ()
    """The reasons why the API server refuses the next pod or ReplicaSet of a stuck rollout."""
    is_simulated: bool = True
    """False for the placeholder of a run that nobody has simulated."""

    def as_placeholder(self, reason: str) -> RolloutRun:
        """Return a run of this workload that claims nothing: it has no events, and only zeros."""
        nothing = Outcome(replace(self.end_state.own_effect, wanted=0), 0, 0, 0)
        unknown = ChangeOutcome.NOT_CHECKED
        return RolloutRun(unknown, nothing, old=0, seconds=0, reason=reason, is_simulated=False)

    @property
    def wanted(self) -> int:
        return self.end_state.wanted

    @property
    def updated(self) -> int:
        """Number of pods of the new revision that are available at the end."""
        return self.end_state.ready

    @property
    def displaced(self) -> tuple[str, ...]:
        """Pods of other workloads that ran before and are Pending at the end."""
        return self.end_state.displaced

    @property
    def steps(self) -> int:
        """The number of pods that the rollout has to update."""
        return self.wanted - self.unchanged

    @property
    def named_step(self) -> str:
        """The canary step that was reached, such as "step 2 of 4 (setWeight 50)"; else empty."""
        return self.strategy_step.name if self.strategy_step is not None else ""

    @property
    def deadlock_suffix(self) -> str:
        """The words after "would deadlock": `where_it_stops`, and whether no pod is then Ready."""
        return (
            f"{self.where_it_stops}, with no Ready pod"
            if self.deadlocks_without_pods
            else self.where_it_stops
        )

    @property
    def deadlocks_without_pods(self) -> bool:
        """Whether a workload that had Ready pods, and wants some, is left with none."""
        effect = self.end_state.own_effect
        return bool(effect.before and self.wanted and not effect.after.min)

    @property
    def where_it_stops(self) -> str:
        """The end of "would deadlock", such as " at its first pod"; empty for a single pod."""
        if self.is_partly_simulated:
            return ""
        if self.named_step:
            return f" at {self.named_step}"
        if self.step > 1:
            return f" after {self.step - 1} of {self.steps} pods"
        return " at its first pod" if self.steps > 1 else ""

    @property
    def how_it_ends(self) -> str:
        """The reason why the rollout does not complete, after its step if it is not on purpose."""
        return self.step_and_reason if self.outcome.may_not_finish else self.reason

    @property
    def step_and_reason(self) -> str:
        """The step at which the rollout stops and the reason, such as "step 1 of 3: ..."."""
        step = self.named_step or f"step {self.step} of {self.steps}"
        return f"{step}: {self.reason}"

    @property
    def step(self) -> int:
        """The step at which the rollout stops, counted from 1. Each step updates one pod."""
        finished_steps = max(self.updated - self.unchanged, 0)
        return min(finished_steps + 1, self.steps)


class PolicyOutcome(Record):
    """The rollout's outcome under the real scheduler, or under one proposed change to it."""

    policy: str
    """The name of the scheduling policy.

    `today` is the real scheduler. The other two are proposed changes for StatefulSet rollouts.
    `hold` schedules the rollout's pods before all others. `reserve` keeps an old pod's capacity for
    its replacement.
    """
    outcome: ChangeOutcome | None
    """The rollout's outcome; None if the policy does not apply to this workload."""
    reason: str = ""


class FailedEdits(Record):
    """A candidate fix that was simulated and does not help."""

    codes: tuple[str, ...]
    message: str
    reason: str


class Search(Record):
    """A summary of how many possible orders of events were simulated."""

    runs: int
    complete: bool
    """Whether all possible orders of events were simulated."""
    bound: int
    """Maximum number of orders of events that are simulated."""

    @property
    def orders(self) -> str:
        """The number of runs in words, such as "3 orders of events"."""
        return f"{format_count(self.runs, 'order')} of events"

    @property
    def message(self) -> str:
        """A phrase that says what was simulated, such as "all 3 possible orders of events"."""
        if not self.complete:
            return f"{self.orders}; more are possible"
        if self.runs == 1:
            return "the only possible order of events"
        return f"all {self.runs} possible orders of events"

    @property
    def caveats(self) -> tuple[str, ...]:
        """A sentence for the report's last line, unless all orders of events were simulated."""
        return () if self.complete else ("Not every order of events was tried.",)


class NewPod(Record):
    """A hypothetical extra pod that competes with the rollout.

    It belongs to an existing workload, and is created at the moment when a pod of the rollout
    stops.
    """

    pod: str
    """An invented name for the extra pod, as "namespace/name"."""
    like: str
    """The workload that gets the extra pod, such as "Deployment prod/web"."""
    at_end_of: str
    """The pod of the rollout that stops at the moment when the extra pod is created."""
    priority: int
    needs: str
    owner: Owner
    """The workload that `like` names."""

    def condition(self, namespace: str) -> str:
        """Return a clause such as "if Deployment web gets one more pod when db-0 stops".

        Objects in `namespace` are named without their namespace.
        """
        ended = relative_name(self.at_end_of, namespace)
        return f"if {name_owner(self.owner, namespace)} gets one more pod when {ended} stops"


class ArrivalSearch(Record):
    """A summary of the search for a pod that would block the rollout if created during it.

    It tells how many cases the search covered.
    """

    workloads: int
    """Number of workloads whose next pod would fit no node, before the rollout starts."""
    runs: int
    complete: bool
    """Whether all new pods that could block the rollout were simulated."""
    bound: int
    """Maximum number of new pods that are simulated."""
    leaves_doubt: bool = False
    """Whether the search has left out cases in which a new pod may take the needed room."""
    has_quota_rivals: bool = False
    """Whether other workloads wait for quota that the rollout frees. Their pods are simulated."""

    @property
    def message(self) -> str:
        """A sentence that says which new pods were taken into account."""
        if not self.workloads:
            text = "no other workload would create a pod that needs the freed room"
            return f"{text}, except those that wait for quota" if self.has_quota_rivals else text
        text = f"new pods of {format_count(self.workloads, 'workload')} would need the freed room"
        if self.complete and not self.runs:
            return f"{text}, but none could stop the rollout"
        text += f": {format_count(self.runs, 'case')} simulated"
        return text if self.complete else f"{text}, and more are possible"
