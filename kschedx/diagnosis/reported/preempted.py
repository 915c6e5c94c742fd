"""Reads the Preempted events of a workload: which of its pods were evicted, and for whom.

A pod is often Pending because its predecessor was preempted, and the preemptor now has its room.
The answer then says "1 pod of this workload was preempted 5m ago by Deployment api". `evidence` is
what kschedx knows about the pod or the workload that the user asks about.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.event import Event
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_roughly, grace_period, seconds_between
from kschedx.model.cluster.status.events import ReportedMessage, events_of
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.snapshot.events import PREEMPTED
from kschedx.model.snapshot.unknown_fields import OWNERS
from kschedx.rows.row import Label, Row

_MAX_DELAY_SECONDS: Final = 60
"""How long a controller may take to replace a pod, besides the pod's grace period."""


class Preemptions(Record):
    """The events on the preempted pods of one workload. The cluster keeps them for an hour."""

    evidence: Evidence
    events: tuple[ReportedMessage, ...]

    @classmethod
    def of(cls, evidence: Evidence) -> Preemptions | None:
        """Return the preemptions of the workload that the user asks about; None without any."""
        events: list[ReportedMessage] = []
        for pod in _pods_that_hold_events(evidence):
            events += events_of(evidence.snapshot, pod, PREEMPTED, with_earlier=True)
        return cls(evidence, tuple(events)) if events else None

    @property
    def _preemptor_ids(self) -> set[str]:
        """The preemptors as the events name them: by uid, or "namespace/name" in older releases."""
        phrases = filter(None, (event.find_phrase(Meaning.PREEMPTED) for event in self.events))
        return {phrase.object_names[0] for phrase in phrases if phrase.object_names}

    @property
    def preemptors(self) -> list[Pod]:
        """The pods that have preempted the workload's pods, as far as they still exist."""
        names = self._preemptor_ids
        pods = self.evidence.snapshot.all(Pod).values()
        return [pod for pod in pods if pod.metadata.uid in names or pod.key in names]

    @property
    def preemptor_workloads(self) -> str:
        """The preemptors' workloads in words.

        If the preemptors are gone, these are their names from the events, or "" if those have only
        uids.
        """
        keys = sorted(name for name in self._preemptor_ids if "/" in name)
        workloads = dict.fromkeys(map(self.evidence.workload_of, self.preemptors))
        return join_few_names(list(workloads) or keys)

    @property
    def time(self) -> str:
        """The time of the latest preemption."""
        return max(event.seen_at for event in self.events)

    @property
    def priority_class_phrase(self) -> str:
        """Words such as ", with PriorityClass high"; empty if the preemptors have none."""
        classes = sorted({pod.spec.priority_class_name for pod in self.preemptors} - {""})
        return f", with PriorityClass {join_few_names(classes)}" if classes else ""

    @property
    def victims(self) -> str:
        """Words for the preempted pods: "its predecessor", or "3 of its pods"."""
        return inflect(len(self.events), "its predecessor", f"{len(self.events)} of its pods")

    @property
    def row(self) -> Row:
        """The line of the answer that reports the preemptions."""
        count = len(self.events)
        is_owned = self.evidence.subject or self.evidence.pod.metadata.controller
        noun = "workload" if is_owned else "name"
        verb = inflect(count, "was", "were")
        text = f"{format_count(count, 'pod')} of this {noun} {verb} preempted"
        if age := self.evidence.seconds_since(self.time):
            text += f" {format_roughly(age)} ago"
        if preemptors := self.preemptor_workloads:
            text += f" by {preemptors}{self.priority_class_phrase}"
        return Row(Label.REPORTED, text, source=self.events[0].source)

    @property
    def has_preempted_predecessor(self) -> bool:
        """Whether the waiting pod replaces a preempted one, going by its creation time."""
        pod = self.evidence.pod
        if self.evidence.subject or pod.spec.node_name:
            return False
        created = pod.metadata.creation_timestamp
        delays = (seconds_between(event.seen_at, created) for event in self.events)
        longest_delay = grace_period(pod) + _MAX_DELAY_SECONDS
        return any(-_MAX_DELAY_SECONDS <= delay <= longest_delay for delay in delays)


def _pods_that_hold_events(evidence: Evidence) -> Iterable[Pod]:
    """Return the pods under which the workload's Preempted events may be found.

    A preempted pod is deleted, so the snapshot files its event under another pod of its controller.
    """
    if evidence.subject is not None:  # the question is about a whole workload
        if any(pod.pending for pod in evidence.subject.pods):
            return ()  # the explanation of the Pending pod reports the preemptions
        return evidence.subject.pods
    pod = evidence.pod
    snapshot = evidence.snapshot
    if pod.metadata.controller is None:
        # Pasted text may not show the controller.
        return [pod] if OWNERS in snapshot.unknown_fields_of(pod) else ()
    events = snapshot.in_namespace(Event, pod.namespace).values()
    if not any(event.reason == PREEMPTED for event in events):
        return ()  # saves looking up the workload of every pod
    workload = top_workload(pod, snapshot)
    pods = snapshot.in_namespace(Pod, pod.namespace)
    return (other for other in pods.values() if top_workload(other, snapshot) == workload)
