"""The base class of the answers to "why does Kueue not admit my job?".

A subclass recognizes one situation in the `AdmissionEvidence` about a job, and words the answer.
The headline joins its `state` and its `reason`, as in "is not admitted: ClusterQueue team has too
few free GPUs in flavor a100". diagnoses.py lists all subclasses.
"""

from typing import ClassVar

from kschedx.diagnosis.diagnoses.diagnosis import BaseDiagnosis
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence


class AdmissionDiagnosis(BaseDiagnosis[AdmissionEvidence]):
    """One reason why a workload waits for Kueue."""

    is_permanent: ClassVar[bool] = False
    """Whether the problem stays until somebody changes the workload or its queue."""
    awaits_kueue: ClassVar[bool] = False
    """Whether the next step is up to Kueue's controller."""
    state: ClassVar[str] = "is not admitted"
    """The words that follow the job's name in the headline, before the reason."""
    reason_continues_state: ClassVar[bool] = False
    """Whether `state` ends in a conjunction, so that the reason follows it without a colon."""

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        """Return what happens if nobody acts; None if that is not known."""
        return STAYS if self.is_permanent else None
