"""The base class and the shared wording of the diagnoses for Pending pods that have a node.

Such a pod is scheduled, but the kubelet has not started it, as with ImagePullBackOff. A
`StartProgress` sums up how far the kubelet has come. Its `symptom` is the message that explains the
delay: the error of a container, or else an event about the pod's volumes or sandbox.
"""

from collections.abc import Iterable, Iterator, Set
from typing import ClassVar, Self

from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook
from kschedx.model.cluster.clock import format_duration, format_roughly
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.events import ReportedMessage, events_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.start_failures import PERMANENT_ERRORS, PULL_ADVICE
from kschedx.rows.row import Label, Row


class PlacedDiagnosis(Diagnosis):
    """A reason why a pod that has a node is still Pending."""

    fixed_state = "is Pending on {node}"
    permanent_errors: ClassVar[Set[Meaning | str]] = PERMANENT_ERRORS
    """The errors that will not fix themselves, as the kubelet's reasons or as meanings."""

    node: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        placement = evidence.placement
        # `placement.volumes` are attached to other nodes, which `VolumeElsewhere` explains.
        if placement is None or placement.progress is None or placement.volumes:
            return None
        return cls.of(placement.progress, evidence)

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        """Return the diagnosis for a Pending pod that has a node, or None if it does not apply."""
        raise NotImplementedError

    def origin(self, evidence: Evidence) -> Origin | None:
        progress = progress_of(evidence)
        return progress.symptom.source if progress.symptom else Origin.of(evidence.pod, "status")

    def rows(self, evidence: Evidence) -> Iterable[Row]:
        return (reported_row(evidence),)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        symptom = progress_of(evidence).symptom
        if symptom is None or symptom.is_stale(evidence.cluster.calendar):
            return None
        is_permanent = (
            symptom.reason in self.permanent_errors or symptom.meaning in self.permanent_errors
        )
        return STAYS if is_permanent else None

    def need_on_node(self, kind: NeedKind, name: str) -> Need:
        """Return a `Need` for something that the pod's node must have, such as a CSI driver."""
        return Need(kind, name, (self.node,))


def progress_of(evidence: Evidence) -> StartProgress:
    """Return the pod's startup progress. Call it only for a Pending pod that has a node."""
    assert evidence.start_progress is not None
    return evidence.start_progress


def main_error_phrase(reported: ReportedMessage | None) -> str:
    """Return the most specific known error phrase in an event or status; empty if there is none."""
    return reported.known_phrases[0].text if reported is not None and reported.known_phrases else ""


def failure_clause(failure: str, evidence: Evidence) -> str:
    """Return `failure`, followed by the key words of the kubelet's message, for the headline.

    An example is `its image cannot be pulled ("not found")`. If the error has not recurred for a
    long time, it may be over. The clause then gives only the error's reason and its age.
    """
    symptom = symptom_of(evidence)
    calendar = evidence.cluster.calendar
    reports = (symptom, *events_of(evidence.snapshot, evidence.pod, symptom.reason))
    is_old = all(report.is_stale(calendar) for report in reports)
    # FailedAttachVolume may be sent only once, so its age does not show that the error is over.
    if is_old and symptom.reason != "FailedAttachVolume":
        age = format_roughly(symptom.age_seconds(calendar) or 0)
        return f"its last error was {symptom.reason}, {age} ago"
    gist = symptom.short_excerpt
    if not gist and symptom.reason in PULL_ADVICE:
        gist = symptom.reason  # a reason such as InvalidImageName names the fault by itself
    return f'{failure} ("{gist}")' if gist else failure


def reported_row(evidence: Evidence) -> Row:
    """Return the row that quotes the pod's error."""
    return Row.of(Label.REPORTED, symptom_of(evidence).summary(evidence.cluster.calendar))


def time_on_node_rows(progress: StartProgress) -> Iterator[Row]:
    """Yield a row on how long ago the pod got its node, if that is known."""
    if minutes := (progress.seconds_on_node or 0) // 60:
        duration = format_duration(minutes * 60)
        if not progress.is_time_exact:
            duration = f"at least {duration}"
        yield Row(Label.FOUND, f"the pod got its node {duration} ago")
    elif progress.is_time_exact and progress.seconds_on_node is not None:
        yield Row(Label.FOUND, "the pod got its node less than a minute ago")


def symptom_of(evidence: Evidence) -> ReportedMessage:
    """Return the error of a container, or else the event about the volumes or the sandbox.

    Call this only for a pod that has such an error or event.
    """
    symptom = progress_of(evidence).symptom
    assert symptom is not None
    return symptom
