"""The published form of the verdict on a change, with its risks and doubts."""

from typing import Self

from kschedx.base.record import Record
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import Assumption
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.change_list import ChangeAction, ObjectChange
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Risk, RiskCode, Verdict
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.published.forms import published_form_of
from kschedx.replay.apiserver.evidence import Evidence, WriteEvidence


@published_form_of(Assessment)
class AssessmentJson(Record):
    """Whether a change is safe."""

    risks: tuple[Risk, ...]
    """What the change would or may harm, the worst first. A workload can have several risks."""
    doubts: tuple[Doubt, ...]
    """What is not known, and could hide a risk."""
    assumptions: tuple[Assumption, ...]
    """What no simulation can show, such as that a new image works."""
    verdict: Verdict
    """The verdict of the worst risk; without a risk, `not-checked` if there is a doubt."""
    writes: tuple[WriteEvidence, ...]
    """What shows that the API server accepts each object that the change creates or updates."""
    changes: tuple[ObjectChange, ...]
    """For `try` and `check`, the objects that the change creates, alters or deletes."""

    @classmethod
    def convert(cls, assessment: Assessment) -> Self:
        return cls(
            risks=assessment.risks,
            doubts=assessment.doubts,
            assumptions=assessment.assumptions,
            verdict=assessment.verdict,
            writes=assessment.writes,
            changes=assessment.changes,
        )


@published_form_of(Assumption)
class AssumptionJson(Record):
    """An object that is assumed to work as changed, or to exist. It does not affect the verdict."""

    object: ObjectName
    fields: tuple[str, ...]
    """The names of the changed fields, such as "env". A new workload has none."""
    images: tuple[str, ...]
    """The images that the object did not have before."""
    if_not: str
    """A sentence on what happens if its new pods never become Ready; may be empty."""
    message: str
    """A clause on what is assumed."""

    @classmethod
    def convert(cls, assumption: Assumption) -> Self:
        return cls(
            object=assumption.object,
            fields=assumption.fields,
            images=assumption.images,
            if_not=assumption.if_not,
            message=assumption.message,
        )


@published_form_of(BlamedPart)
class BlamedPartJson(Record):
    """A changed field, a written object or a deletion, without which the worst risk is gone."""

    line: int
    """The line of the script that has this part."""
    object: ObjectName
    field: str
    """The field's path, such as "spec.template.spec.nodeSelector.pool"; empty for an object."""
    message: str
    """What the change does, such as "changes nodeSelector.pool of Deployment a/b to appz"."""

    @classmethod
    def convert(cls, part: BlamedPart) -> Self:
        return cls(line=part.line, object=part.object, field=part.field, message=part.message)


@published_form_of(Risk)
class RiskJson(Record):
    """One harm that a change would or may do."""

    code: RiskCode
    workload: ObjectName | None
    """The workload that it concerns; null if there is none."""
    is_certain: bool
    """False if it happens only in some orders of events, or under a condition."""
    obstacles: tuple[PodObstacle, ...]
    """What keeps the workload's new pods from running, in order; empty for other kinds of risk."""
    verdict: Verdict
    """The verdict that this risk alone gives."""
    objects: tuple[ObjectName, ...]
    """The objects that it concerns. `--accept CODE=KIND/NAMESPACE/NAME` must name them all."""
    message: str
    """What happens, and why. If there are many risks, only the worst have a cause."""

    @classmethod
    def convert(cls, risk: Risk) -> Self:
        return cls(
            code=risk.code,
            workload=risk.workload,
            is_certain=risk.is_certain,
            obstacles=risk.obstacles,
            verdict=risk.verdict,
            objects=risk.objects,
            message=risk.message,
        )


@published_form_of(Doubt)
class DoubtJson(Record):
    """Something that was not read or is not simulated, and that could hide a risk."""

    message: str
    code: DoubtCode
    objects: tuple[ObjectName, ...]
    """The objects that it is about; none if it is about the whole change."""

    @classmethod
    def convert(cls, doubt: Doubt) -> Self:
        return cls(message=doubt.message, code=doubt.code, objects=doubt.objects)


@published_form_of(WriteEvidence)
class WriteJson(Record):
    """An object that the change writes, and what shows that the API server accepts it."""

    object: ObjectName
    evidence: Evidence

    @classmethod
    def convert(cls, write: WriteEvidence) -> Self:
        return cls(object=write.object, evidence=write.evidence)


@published_form_of(ObjectChange)
class ObjectChangeJson(Record):
    """An object that the change creates, alters or deletes. No value of a field is shown."""

    action: ChangeAction
    object: ObjectName
    fields: tuple[str, ...]
    """The short names of the changed fields, such as "image" or "data.timeout"."""
    users: tuple[ObjectName, ...]
    """The remaining objects that name an altered or deleted one, as far as they were read."""
    message: str
    """The same as a clause."""

    @classmethod
    def convert(cls, change: ObjectChange) -> Self:
        return cls(
            action=change.action,
            object=change.object,
            fields=change.fields,
            users=change.users,
            message=change.message,
        )
