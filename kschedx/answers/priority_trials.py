"""Tries a pod with other priorities: in a dry run of preemption, and for its whole workload."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.answers.replay import Replay
from kschedx.answers.setup import Setup
from kschedx.base.record import Record, cached_property
from kschedx.diagnosis.explain.forecasts.deletions import lost_partners
from kschedx.diagnosis.explain.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    PriorityReplay,
    chosen_in,
)
from kschedx.diagnosis.explain.replay import as_new_pod
from kschedx.diagnosis.rows.evictions import work_seconds
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.cluster.names import workload_name
from kschedx.model.cluster.references import PodReference
from kschedx.model.cluster.views import ClusterView
from kschedx.output.reports.victims import EvictedPod, HigherPriority
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.outcome import Outcome

_MAX_OTHER_CLASSES: Final = 3


class PriorityTrials(Record, dict=True):
    """One pod, which counts as new even if it has a node, and its cluster."""

    pod: Pod
    replay: Replay
    setup: Setup

    @cached_property
    def cluster(self) -> ClusterView:
        """The cluster in which the pod has no node."""
        return as_new_pod(self.pod, self.replay.cluster)[1]

    @property
    def priorities(self) -> PriorityReplay:
        return PriorityReplay(self.pod, self.cluster, self.replay.scheduler)

    @property
    def outcomes(self) -> Outcomes | None:
        """What simulates the pod's workload; None unless the pod waits."""
        return self.replay.outcomes if self.pod.key in self.replay.cluster.waiting else None

    def above(self, attempt: Attempt, usable: Sequence[str]) -> list[RaisePriority]:
        """Return the edits to try for a higher priority than that of an attempt."""
        priorities = self.priorities.above(attempt, usable)
        return [priority_edit(each, attempt.pod.pod) for each in priorities]

    def attempt(self, edit: RaisePriority | None) -> Attempt:
        """Replay the pod, with an edit as if it had been created with that priority."""
        if edit is not None:
            return self.priorities.attempt(edit)
        return self.replay.scheduler.attempt(*as_new_pod(self.pod, self.replay.cluster))

    def outcome(self, edit: RaisePriority) -> Outcome | None:
        """Return how far the workload gets with a priority; None if that was not simulated."""
        return self.outcomes.of((edit,), self.pod) if self.outcomes else None

    def lowest_for_all(self, edits: Sequence[RaisePriority]) -> RaisePriority | None:
        """Return the first priority with which the workload reaches its goal; None if none does."""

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
        """Return the first priority that helps all waiting pods, or else at least this one."""
        for place, lowest in enumerate(edits):
            if chosen_in(attempt := self.attempt(lowest)) is None:
                continue
            edit = self.lowest_for_all(edits[place:]) or lowest
            attempt = attempt if edit is lowest else self.attempt(edit)
            if (chosen := chosen_in(attempt)) is not None:
                return edit, HigherPriority(
                    edit.priority_class,
                    edit.priority,
                    chosen.node,
                    tuple(self.victims(attempt)),
                    tuple(sorted({key for keys in chosen.violated.values() for key in keys})),
                    tuple(self._higher_classes(edit)),
                    self.outcome(edit),
                )
        return None

    def _higher_classes(self, lowest: RaisePriority) -> Iterator[str]:
        """Yield the next few PriorityClasses with which the pod preempts too."""
        classes = self.replay.snapshot.all(PriorityClass).values()
        values = sorted((item.value, item.name) for item in classes)
        higher = [each for each in values if lowest.priority < each[0] <= MAX_USER_PRIORITY]
        for value, name in higher[:_MAX_OTHER_CLASSES]:
            if chosen_in(self.attempt(type(lowest)(value, name))) is not None:
                yield name

    def preempts_as_system_pod(self) -> bool:
        """Return whether the pod would preempt with the highest of the system's priorities."""
        highest = RaisePriority(max(SYSTEM_PRIORITIES.values()), "")
        return chosen_in(self.attempt(highest)) is not None

    def lost_partner(self, attempt: Attempt) -> str:
        """Return a workload that the pod's affinity needs and the dry run evicts; else empty."""
        snapshot = self.cluster.snapshot
        partners = lost_partners(attempt, self.cluster)
        return next((workload_name(p.pod, snapshot, self.pod.namespace) for p in partners), "")

    def victims(self, attempt: Attempt) -> Iterator[EvictedPod]:
        """Yield each victim of the dry run, with the nodes that its replacement fits.

        Pods with a higher priority come first.
        """
        if (chosen := chosen_in(attempt)) is None:
            return
        cluster = self.cluster.without_pods(victim.key for victim in chosen.victims)
        cluster = self.replay.scheduler.bind(attempt.pod, cluster, chosen.node)
        for victim in chosen.victims:
            reference = PodReference.of(victim.pod)
            if victim.pod.metadata.controller is None:
                yield EvictedPod(reference, recreated=False)
                continue
            replacement, cluster = cluster.with_replacement(victim.pod)
            scheduler = self.setup.scheduler_for(replacement.pod)
            placed = scheduler.attempt(replacement, cluster, every_rule=False)
            if placed.winners:
                cluster = scheduler.bind(replacement, cluster, placed.winners[0])
            yield EvictedPod(
                reference,
                recreated=True,
                nodes=placed.winners,
                scheduler_message=placed.message,
                lost_work_seconds=work_seconds(victim.pod, self.cluster),
            )
