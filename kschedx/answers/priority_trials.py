"""Tries a pod with other priorities: in a dry run of preemption, and for its whole workload."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.answers.replay import Replay
from kschedx.answers.setup import Setup
from kschedx.api.pod import Pod
from kschedx.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.api.workloads.workload import Workload
from kschedx.base.record import Record, cached_property, replace
from kschedx.cluster.mutations.new_pod import recreated
from kschedx.cluster.names import workload_name
from kschedx.cluster.ownership import pods_of, template_owner
from kschedx.cluster.references import PodReference
from kschedx.cluster.views import ClusterView
from kschedx.engine.attempt import Attempt, Candidate
from kschedx.explain.replay import as_new_pod
from kschedx.fixes.candidates import MAX_USER_PRIORITY, higher_priorities, lost_partners
from kschedx.fixes.edits.priority import RaisePriority
from kschedx.fixes.movable import work_seconds
from kschedx.fixes.outcomes import Outcomes
from kschedx.reports.victims import EvictedPod, HigherPriority
from kschedx.simulate.outcome import Outcome

_MAX_PRIORITIES: Final = 20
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
    def outcomes(self) -> Outcomes | None:
        """What simulates the pod's workload; None unless the pod waits."""
        return self.replay.outcomes if self.pod.key in self.replay.cluster.waiting else None

    def attempt(self, edit: RaisePriority | None) -> Attempt:
        """Replay the pod, with an edit as if it had been created with that priority."""
        view, cluster = as_new_pod(self.pod, self.replay.cluster)
        if edit is None:
            return self.replay.scheduler.attempt(view, cluster)
        new = recreated(self.pod, cluster.snapshot)
        changed, cluster = edit.apply(new.as_replacement(), cluster)
        policy = cluster.snapshot.all(PriorityClass)[edit.class_name].preemption_policy
        changed = replace(changed.with_spec(preemption_policy=policy), metadata=new.metadata)
        # The workload's other pods get that priority too, so they are no victims.
        owner = template_owner(self.pod, cluster.snapshot)
        siblings = pods_of(cluster.snapshot, owner) if isinstance(owner, Workload) else ()
        placed = [each for each in siblings if each.spec.node_name and each.key != self.pod.key]
        cluster = cluster.with_objects([each.with_spec(priority=edit.priority) for each in placed])
        return self.replay.scheduler.attempt(cluster.view(changed), cluster)

    def outcome(self, edit: RaisePriority) -> Outcome | None:
        """Return how far the workload gets with a priority; None if that was not simulated."""
        return self.outcomes.of((edit,), self.pod) if self.outcomes else None

    def above(self, attempt: Attempt, usable: Sequence[str]) -> list[RaisePriority]:
        """Return the priorities to try above that of an attempt: the next ones, and the highest."""
        edits = list(higher_priorities(attempt.pod, self.cluster, usable))
        return [*edits[:_MAX_PRIORITIES], *edits[_MAX_PRIORITIES:][-1:]]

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
            if _chosen(attempt := self.attempt(lowest)) is None:
                continue
            edit = self.lowest_for_all(edits[place:]) or lowest
            attempt = attempt if edit is lowest else self.attempt(edit)
            if (chosen := _chosen(attempt)) is not None:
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
            if _chosen(self.attempt(type(lowest)(value, name))) is not None:
                yield name

    def preempts_as_system_pod(self) -> bool:
        """Return whether the pod would preempt with the highest of the system's priorities."""
        highest = RaisePriority(max(SYSTEM_PRIORITIES.values()), "")
        return _chosen(self.attempt(highest)) is not None

    def lost_partner(self, attempt: Attempt) -> str:
        """Return a workload that the pod's affinity needs and the dry run evicts; else empty."""
        snapshot, partners = self.cluster.snapshot, lost_partners(attempt, self.cluster)
        return next((workload_name(p.pod, snapshot, self.pod.namespace) for p in partners), "")

    def victims(self, attempt: Attempt) -> Iterator[EvictedPod]:
        """Yield each victim of the dry run, with the nodes that its replacement fits.

        Pods with a higher priority come first.
        """
        if (chosen := _chosen(attempt)) is None:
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


def _chosen(attempt: Attempt) -> Candidate | None:
    """Return the node that the dry run of preemption chooses; None if it finds none."""
    preemption = attempt.preemption
    return preemption.candidates[preemption.best[0]] if preemption and preemption.best else None
