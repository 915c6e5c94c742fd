"""What the scheduler reports on the pods of a workload that it has preempted, and for whom."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import agree, few_names, format_count
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.event import Event
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.events import Reported, events_of
from kschedx.model.cluster.names import top_workload
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.snapshot.events import PREEMPTED
from kschedx.model.snapshot.unknown_fields import OWNERS

_MAX_GAP_SECONDS: Final = 60
"""How long a controller may take to replace a pod, besides the pod's grace period."""
_DEFAULT_GRACE_SECONDS: Final = 30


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
    def _winners(self) -> list[Pod]:
        names, pods = self._names, self.evidence.snapshot.all(Pod).values()
        return [pod for pod in pods if pod.metadata.uid in names or pod.key in names]

    @property
    def _by(self) -> str:
        """The preemptors' workloads; empty if they are gone."""
        keys = sorted(name for name in self._names if "/" in name)
        return few_names(list(dict.fromkeys(map(self.evidence.workload_of, self._winners))) or keys)

    @property
    def row(self) -> Row:
        classes = sorted({pod.spec.priority_class_name for pod in self._winners} - {""})
        by = f" by {self._by}" if self._by else ""
        by += f", with PriorityClass {few_names(classes)}" if classes else ""
        age = self.evidence.seconds_since(max(event.seen_at for event in self.events))
        when = f" {format_roughly(age)} ago" if age else ""
        is_owned = self.evidence.subject or self.evidence.pod.metadata.controller
        noun = "workload" if is_owned else "name"
        pods = f"{format_count(len(self.events), 'pod')} of this {noun}"
        text = f"{pods} {agree(len(self.events), 'was', 'were')} preempted{when}{by}"
        return Row(Label.REPORTED, text, source=self.events[0].source)

    @property
    def clause(self) -> str:
        """Words such as "after X preempted 2 of its pods"; empty unless this pod replaces one."""
        pod, seconds = self.evidence.pod, self.evidence.cluster.calendar.seconds
        created = None if self.evidence.subject else seconds(pod.metadata.creation_timestamp)
        grace = pod.spec.termination_grace_period_seconds or _DEFAULT_GRACE_SECONDS
        times = (seconds(event.seen_at) for event in self.events)
        gaps = (created - time for time in times if created is not None and time is not None)
        follows = any(-_MAX_GAP_SECONDS <= gap <= grace + _MAX_GAP_SECONDS for gap in gaps)
        if pod.spec.node_name or not follows:
            return ""
        whom = agree(len(self.events), "its predecessor", f"{len(self.events)} of its pods")
        return f"after {self._by or 'another pod'} preempted {whom}"


def _heirs(evidence: Evidence) -> Iterable[Pod]:
    """Return the pods that the events on their workload's preempted pods are kept with."""
    if evidence.subject is not None:
        return () if any(pod.pending for pod in evidence.subject.pods) else evidence.subject.pods
    pod, snapshot = evidence.pod, evidence.snapshot
    if pod.metadata.controller is None:
        return [pod] if OWNERS in snapshot.unknown_of(pod) else ()
    events = snapshot.in_namespace(Event, pod.namespace).values()
    if not any(event.reason == PREEMPTED for event in events):
        return ()
    workload, pods = top_workload(pod, snapshot), snapshot.in_namespace(Pod, pod.namespace)
    return (each for each in pods.values() if top_workload(each, snapshot) == workload)
