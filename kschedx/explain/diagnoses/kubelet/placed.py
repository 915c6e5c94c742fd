"""The base class and the shared sentences of the diagnoses for Pending pods that have a node."""

from collections.abc import Iterable
from typing import Any, Final, Self

from kschedx.cluster.clock import format_duration
from kschedx.cluster.events import Reported
from kschedx.ecosystem.start_failures import Failure
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.evidence import Evidence
from kschedx.explain.forecasts.outlook import HAS_A_NODE
from kschedx.explain.needs import Need, NeedKind
from kschedx.explain.reported.placement import StartProgress
from kschedx.fixes.commands import describe_command
from kschedx.fixes.edits.edit import Approach
from kschedx.fixes.edits.manual import ManualStep

RETRIES: Final = "The kubelet keeps trying, but waiting alone will probably not help."


class PlacedDiagnosis(Diagnosis):
    """A reason why a pod that has a node is still Pending."""

    waiting = RETRIES
    fixed_state = "is Pending on {node}"

    node: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        placement = evidence.placement
        if placement is None or placement.progress is None or placement.volumes:
            return None
        return cls.of(placement.progress, evidence)

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        """Return the diagnosis for a Pending pod that has a node, or None if it does not apply."""
        raise NotImplementedError

    def on_waiting(self, evidence: Evidence) -> str:
        """Return a sentence on whether waiting helps."""
        return self.waiting

    def outlook(self, evidence: Evidence) -> Iterable[str]:
        return self.fixed_outlook or (self.on_waiting(evidence), HAS_A_NODE)

    def need(self, kind: NeedKind, name: str) -> Need:
        """Return something that the pod needs on its node."""
        return Need(kind, name, (self.node,))


def progress_of(evidence: Evidence) -> StartProgress:
    """Return the pod's startup progress. Call it only for a Pending pod that has a node."""
    assert evidence.progress is not None
    return evidence.progress


def phrase_of(reported: Reported | None) -> str:
    """Return the most specific known error phrase in an event or status; empty if there is none."""
    return reported.phrases[0].text if reported is not None and reported.phrases else ""


def report_sentence(reported: Reported) -> str:
    """Return a sentence such as "The kubelet reports FailedMount", with a quote from the message."""
    who = "Kubernetes" if reported.reason == "FailedAttachVolume" else "The kubelet"
    verb = "has reported" if reported.times > 1 else "reports"
    times = f" {reported.times} times" if reported.times > 1 else ""
    return f"{who} {verb} {reported.reason}{times}{reported.with_words}."


def since_placed(progress: StartProgress) -> str:
    """Return how long ago the pod got its node, such as " 40m ago", or "" if that is unknown."""
    minutes = (progress.seconds or 0) // 60
    if not minutes:
        return " less than a minute ago" if progress.exact and progress.seconds is not None else ""
    return f" {'' if progress.exact else 'at least '}{format_duration(minutes * 60)} ago"


def step_for(evidence: Evidence, action: str, *notes: str, **fields: Any) -> ManualStep:
    """Return the advice `action`, with the `kubectl describe` command that shows the pod's events."""
    return ManualStep(action, notes, confirm=describe_command(evidence.pod), **fields)


def remedy_step(failure: Failure, evidence: Evidence) -> ManualStep:
    """Return the remedy of a known error as advice."""
    approach = Approach.CORRECT if failure.in_pod else Approach.REPAIR
    return step_for(evidence, failure.remedy, changes=failure.changes, approach=approach)


def symptom_of(evidence: Evidence) -> Reported:
    """Return the error of a container, or else the event on the volumes or the sandbox."""
    symptom = progress_of(evidence).symptom
    assert symptom is not None
    return symptom
