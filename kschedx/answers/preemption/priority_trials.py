"""Tries a pod with other priorities, to find the lowest with which preemption helps it.

Each priority is tested in two ways. An "attempt" is one scheduling cycle for the pod, with a dry
run of preemption. An "outcome" is a simulation of all waiting pods of its workload. A priority is
passed around as a `RaisePriority`, the edit that would give it to the pod.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.answers.pending.replay import Replay
from kschedx.answers.question.setup import Setup
from kschedx.base.record import Record
from kschedx.diagnosis.forecasts.deletions import preempted_affinity_partners
from kschedx.diagnosis.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    PriorityReplay,
    chosen_preemption,
)
from kschedx.diagnosis.replay import as_new_pod
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import workload_name
from kschedx.model.cluster.wording.references import PodReference
from kschedx.output.reports.victims import EvictedPod, HigherPriority
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.evictions import work_seconds

_MAX_OTHER_CLASSES: Final = 3
"""The most PriorityClasses above the lowest working one that are tried as alternatives."""


class PriorityTrials(Record, dict=True):
    """The trials for one pod. If the pod has a node, it is treated as if it had none yet."""

    pod: Pod
    replay: Replay
    setup: Setup

    @cached_property
    def cluster(self) -> ClusterView:
        """The cluster in which the pod has no node."""
        _, cluster = as_new_pod(self.pod, self.replay.cluster)
        return cluster

    @property
    def priorities(self) -> PriorityReplay:
        return PriorityReplay(self.pod, self.cluster, self.replay.scheduler)

    @property
    def outcomes(self) -> OutcomeSimulator | None:
        """The simulator for the pod's workload; None if the pod does not wait, or there is none."""
        return (
            self.replay.outcome_simulator if self.pod.key in self.replay.cluster.waiting else None
        )

    def priorities_above(self, attempt: Attempt, usable: Sequence[str]) -> list[RaisePriority]:
        """Return the priorities to try above that of `attempt`, the lowest first.

        `usable` names the nodes that the pod could run on if they had room.
        """
        priorities = self.priorities.priorities_to_try(attempt, usable)
        return [priority_edit(priority, self.pod) for priority in priorities]

    def attempt(self, edit: RaisePriority | None) -> Attempt:
        """Run one scheduling cycle for the pod, with the edit's priority, or with None its own."""
        if edit is not None:
            return self.priorities.attempt(edit)
        return self.replay.scheduler.attempt(*as_new_pod(self.pod, self.replay.cluster))

    def outcome(self, edit: RaisePriority) -> Outcome | None:
        """Return how far the workload gets with a priority; None if that was not simulated."""
        return self.outcomes.with_all_victims((edit,), self.pod) if self.outcomes else None

    def lowest_for_whole_workload(self, edits: Sequence[RaisePriority]) -> RaisePriority | None:
        """Return the first of the ascending `edits` that lets the whole workload run, or None."""

        def is_enough(edit: RaisePriority) -> bool:
            outcome = self.outcome(edit)
            return outcome is not None and outcome.reaches_goal

        # If the highest does not suffice, those in between need no simulation.
        if edits and (is_enough(edits[0]) or is_enough(edits[-1])):
            return next(filter(is_enough, edits))
        return None

    def lowest_that_preempts(
        self, edits: Sequence[RaisePriority]
    ) -> tuple[RaisePriority, HigherPriority] | None:
        """Return the lowest of the ascending `edits` that helps, with a description of its effect.

        A priority that helps all waiting pods of the workload is preferred to one that helps only
        this pod. Return None if the pod preempts with none of them.
        """
        for position, lowest in enumerate(edits):
            attempt = self.attempt(lowest)
            if chosen_preemption(attempt) is None:  # Preemption chooses no node.
                continue
            edit = self.lowest_for_whole_workload(edits[position:]) or lowest
            if edit is not lowest:
                attempt = self.attempt(edit)
            if (chosen := chosen_preemption(attempt)) is not None:
                violated_budgets = {
                    key for keys in chosen.violated_budgets_by_victim.values() for key in keys
                }
                return edit, HigherPriority(
                    edit.priority_class,
                    edit.priority,
                    chosen.node,
                    tuple(self.victims(attempt)),
                    tuple(sorted(violated_budgets)),
                    tuple(self._higher_classes(edit)),
                    self.outcome(edit),
                )
        return None

    def _higher_classes(self, lowest: RaisePriority) -> Iterator[str]:
        """Yield the next few PriorityClasses with which the pod preempts too."""
        classes = self.replay.snapshot.all(PriorityClass).values()
        higher = sorted(
            (priority_class.value, priority_class.name)
            for priority_class in classes
            if lowest.priority < priority_class.value <= MAX_USER_PRIORITY
        )
        for value, name in higher[:_MAX_OTHER_CLASSES]:
            if chosen_preemption(self.attempt(type(lowest)(value, name))) is not None:
                yield name

    def preempts_as_system_pod(self) -> bool:
        """Return whether the pod would preempt with the highest of the system's priorities."""
        highest = RaisePriority(max(SYSTEM_PRIORITIES.values()), priority_class="")
        return chosen_preemption(self.attempt(highest)) is not None

    def lost_partner(self, attempt: Attempt) -> str:
        """Return a workload that the pod's affinity needs but that the dry run evicts, or ""."""
        snapshot = self.cluster.snapshot
        partners = preempted_affinity_partners(attempt, self.cluster)
        return next(
            (workload_name(partner.pod, snapshot, self.pod.namespace) for partner in partners), ""
        )

    def victims(self, attempt: Attempt) -> Iterator[EvictedPod]:
        """Yield each victim of the dry run, with the nodes that its replacement fits.

        Pods with a higher priority come first.
        """
        if (chosen := chosen_preemption(attempt)) is None:
            return
        cluster = self.cluster.without_pods(victim.key for victim in chosen.victims)
        cluster = self.replay.scheduler.bind(attempt.pod, cluster, chosen.node)
        for victim in chosen.victims:
            reference = PodReference.of(victim.pod)
            if victim.pod.metadata.controller is None:
                yield EvictedPod(reference, recreated=False)
                continue
            # The replacements are bound one after the other, because they compete for room.
            replacement, cluster = cluster.with_replacement(victim.pod)
            scheduler = self.setup.scheduler_for(replacement.pod)
            placement = scheduler.attempt(replacement, cluster, every_rule=False)
            if placement.best_nodes:
                cluster = scheduler.bind(replacement, cluster, placement.best_nodes[0])
            yield EvictedPod(
                reference,
                recreated=True,
                nodes=placement.best_nodes,
                scheduler_message=placement.message,
                lost_work_seconds=work_seconds(victim.pod, self.cluster),
            )
