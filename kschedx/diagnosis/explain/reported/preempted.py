"""What the scheduler reports on the pods of a workload that it has preempted, and for whom."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.event import Event
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_roughly, grace_period, seconds_between
from kschedx.model.cluster.events import Reported, events_of
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.snapshot.events import PREEMPTED
from kschedx.model.snapshot.unknown_fields import OWNERS

_MAX_GAP_SECONDS: Final = 60
"""How long a controller may take to replace a pod, besides the pod's grace period."""


class Preemptions(Record):
    """The events on the preempted pods of one workload. The cluster keeps them for an hour."""

    evidence: Evidence
    events: tuple[Reported, ...]

    @classmethod
    def of(cls, evidence: Evidence) -> Preemptions | None:
        """Return those of the evidence's workload; None if there are none."""
        events = (
            event
            for pod in _heirs(evidence)
            for event in events_of(evidence.snapshot, pod, PREEMPTED, with_earlier=True)
        )
        return cls(evidence, found) if (found := tuple(events)) else None

    @property
    def _names(self) -> set[str]:
        """The uids of the preemptors, or their keys in older releases."""
        phrases = filter(None, (event.phrase(Meaning.PREEMPTED) for event in self.events))
        return {phrase.names[0] for phrase in phrases if phrase.names}

    @property
    def preemptors(self) -> list[Pod]:
        """The pods for which they were preempted, as far as those still exist."""
        names = self._names
        pods = self.evidence.snapshot.all(Pod).values()
        return [pod for pod in pods if pod.metadata.uid in names or pod.key in names]

    @property
    def preemptor_workloads(self) -> str:
        """The preemptors' workloads; empty if they are gone."""
        keys = sorted(name for name in self._names if "/" in name)
        workloads = dict.fromkeys(map(self.evidence.workload_of, self.preemptors))
        return join_few_names(list(workloads) or keys)

    @property
    def time(self) -> str:
        return max(event.seen_at for event in self.events)

    @property
    def with_classes(self) -> str:
        """Words such as ", with PriorityClass high"; empty if the preemptors have none."""
        classes = sorted({pod.spec.priority_class_name for pod in self.preemptors} - {""})
        return f", with PriorityClass {join_few_names(classes)}" if classes else ""

    @property
    def victims(self) -> str:
        return inflect(len(self.events), "its predecessor", f"{len(self.events)} of its pods")

    @property
    def row(self) -> Row:
        by = (
            f" by {self.preemptor_workloads}{self.with_classes}" if self.preemptor_workloads else ""
        )
        age = self.evidence.seconds_since(self.time)
        when = f" {format_roughly(age)} ago" if age else ""
        is_owned = self.evidence.subject or self.evidence.pod.metadata.controller
        noun = "workload" if is_owned else "name"
        pods = f"{format_count(len(self.events), 'pod')} of this {noun}"
        text = f"{pods} {inflect(len(self.events), 'was', 'were')} preempted{when}{by}"
        return Row(Label.REPORTED, text, source=self.events[0].source)

    @property
    def are_of_predecessor(self) -> bool:
        """Whether the evidence's pod waits in place of one of the preempted ones."""
        pod = self.evidence.pod
        gaps = (seconds_between(e.seen_at, pod.metadata.creation_timestamp) for e in self.events)
        latest = grace_period(pod) + _MAX_GAP_SECONDS
        is_waiting = not (self.evidence.subject or pod.spec.node_name)
        return is_waiting and any(-_MAX_GAP_SECONDS <= gap <= latest for gap in gaps)


def _heirs(evidence: Evidence) -> Iterable[Pod]:
    """Return the pods that the events on their workload's preempted pods are kept with."""
    if evidence.subject is not None:
        return () if any(pod.pending for pod in evidence.subject.pods) else evidence.subject.pods
    pod, snapshot = evidence.pod, evidence.snapshot
    if pod.metadata.controller is None:
        return [pod] if OWNERS in snapshot.unknown_fields_of(pod) else ()
    events = snapshot.in_namespace(Event, pod.namespace).values()
    if not any(event.reason == PREEMPTED for event in events):
        return ()
    workload = top_workload(pod, snapshot)
    pods = snapshot.in_namespace(Pod, pod.namespace)
    return (each for each in pods.values() if top_workload(each, snapshot) == workload)
