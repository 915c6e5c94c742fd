"""Finds out whether preemption gets a pod a node, at its priority or else at a higher one.

The "dry run" is one round of the scheduler's preemption for the pod alone. The "outcome" comes from
a simulation of all waiting pods of its workload.
"""

from kschedx.advice.edits.priority import RaisePriority
from kschedx.answers.preemption.dry_run import dry_run_of
from kschedx.answers.preemption.priority_trials import PriorityTrials
from kschedx.base.record import Record
from kschedx.diagnosis.replay import nomination_of
from kschedx.diagnosis.reported.placement import Nomination
from kschedx.output.reports.preempt_dry_run import PreemptionDryRun
from kschedx.output.reports.victims import HigherPriority
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.outcome import Outcome


class AtPriority(Record):
    """What preemption does at the pod's own priority, or at the one that the user has given."""

    dry_run: PreemptionDryRun
    outcome: Outcome | None
    """None if the workload was not simulated."""
    nomination: Nomination | None
    """The node for which the pod has preempted others already; None if there is none."""

    @property
    def helps_only_some(self) -> bool:
        """Whether this pod gets a node, while other waiting pods of its workload may not."""
        outcome = self.outcome if self.dry_run.gets_node else None
        return outcome is not None and not outcome.not_checked and outcome.placed < outcome.waiting

    @property
    def nomination_under_way(self) -> Nomination | None:
        """The pod's nomination, if it waits for the pods that it has preempted to stop."""
        return self.nomination if self.nomination and self.nomination.victims else None

    @property
    def may_need_priority(self) -> bool:
        """Whether the pod gets no node, and it makes sense to try a higher priority."""
        dry_run = self.dry_run
        is_unknown = dry_run.not_checked or dry_run.undecided_by or dry_run.error
        has_node = dry_run.winners or dry_run.nominated or self.nomination_under_way
        return dry_run.enabled and not (has_node or dry_run.held or is_unknown)


class PreemptionResult(Record):
    """What preemption does for a pod, and what a higher priority would change."""

    at_priority: AtPriority
    priority_to_offer: RaisePriority | None = None
    """The priority to offer as a fix; None if there is none."""
    higher_priority: HigherPriority | None = None
    """The lowest priority with which the pod would preempt; None unless it needs a higher one."""
    no_priority_helps: bool = False
    """Whether the pod would not preempt even with the highest priority that users may give it."""
    needs_system_class: bool = False
    """Whether the pod would preempt only with a priority that is reserved for the system."""
    partner: str = ""
    """The workload that the pod's affinity needs, if preemption fails by evicting that too."""

    @property
    def outcome_of_evictions(self) -> Outcome | None:
        """The simulation in which the evictions happen, at `higher_priority` if that is set.

        It is None if nothing was simulated, or if the pod has no way to a node: no higher priority,
        no node in the dry run, and no preemption under way.
        """
        if self.higher_priority is not None:
            return self.higher_priority.outcome
        own = self.at_priority
        return own.outcome if own.dry_run.gets_node or own.nomination_under_way else None

    @property
    def obstacle_is_diagnosis(self) -> bool:
        """Whether evictions fail for the same reason for which the pod is Pending."""
        too_small = self.at_priority.dry_run.too_small_resources
        return self.no_priority_helps and not (self.needs_system_class or self.partner or too_small)


def try_preemption(
    attempt: Attempt, assumed: RaisePriority | None, trials: PriorityTrials
) -> PreemptionResult:
    """Return what follows from the attempt, and try higher priorities if they may help.

    `assumed` gives the pod the priority of the attempt. It is None if that is the pod's own.
    """
    own = _at_priority(attempt, assumed, trials)
    usable = own.dry_run.usable_nodes
    if not own.may_need_priority:
        if assumed is None and own.helps_only_some:
            offer = trials.lowest_for_whole_workload(trials.priorities_above(attempt, usable))
            return PreemptionResult(own, offer)
        return PreemptionResult(own, assumed if own.dry_run.nominated else None)
    higher = trials.priorities_above(attempt, usable)
    if (lowest := trials.lowest_that_preempts(higher)) is not None:
        offer, higher_priority = lowest
        return PreemptionResult(own, offer, higher_priority)
    highest_attempt = trials.attempt(higher[-1]) if higher else attempt
    return PreemptionResult(
        own,
        no_priority_helps=True,
        needs_system_class=trials.preempts_as_system_pod(),
        partner=trials.lost_partner(highest_attempt),
    )


def _at_priority(
    attempt: Attempt, assumed: RaisePriority | None, trials: PriorityTrials
) -> AtPriority:
    pod = trials.pod
    replay = trials.replay
    dry_run = dry_run_of(attempt, trials)
    # The node that the real scheduler has nominated says nothing about another priority.
    nomination = None if assumed else nomination_of(attempt.pod, replay.cluster, replay.scheduler)
    edits = (assumed,) if assumed and assumed.class_name != pod.spec.priority_class_name else ()
    outcome = trials.outcomes.outcome_without_work_limit(edits, pod) if trials.outcomes else None
    return AtPriority(dry_run, outcome, nomination)
