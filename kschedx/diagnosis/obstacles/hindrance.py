"""What the search for obstacles works with: what stops a pod, and the changes that may be why."""

from collections.abc import Hashable
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.obstacles.obstacle import (
    PREEMPTS,
    BlamedChange,
    PodObstacle,
    PodStage,
)
from kschedx.diagnosis.shared_cause import further_values
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import PODS
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.workloads.template_parts import TemplatePart
from kschedx.rows.refusals import refusal_reason

_CANNOT_START: Final = "cannot-start"


class SuspectedChange(Record):
    """A change that may be to blame for an obstacle, with what is needed to take it back."""

    change: BlamedChange
    template_part: TemplatePart | None = None
    """The part of the pod's own template; None for a change of other objects."""
    added_objects: tuple[Object, ...] = ()
    """The objects that would not be there without the change."""
    earlier_objects: tuple[Object, ...] = ()
    """The objects that the change has modified or deleted, as they were before."""


class Hindrance(Record):
    """What stops a pod at one stage.

    At most one of `refusal`, `evidence` and `start_obstacle` is set.
    """

    stage: PodStage
    code: str
    cause: str
    refusal: CreationRefusal | None = None
    evidence: Evidence | None = None
    diagnosis: Diagnosis | None = None
    """The diagnosis of `evidence`."""
    start_obstacle: StartObstacle | None = None

    @classmethod
    def of_refusal(cls, refusal: CreationRefusal) -> Self:
        return cls(PodStage.ADMISSION, refusal.code, refusal_reason(refusal), refusal=refusal)

    @classmethod
    def of_diagnosis(cls, diagnosis: Diagnosis, evidence: Evidence) -> Self:
        cause = diagnosis.reason(evidence)
        return cls(PodStage.SCHEDULING, diagnosis.code, cause, None, evidence, diagnosis)

    @classmethod
    def of_preemption(cls, evidence: Evidence) -> Self:
        shortage = evidence.shortage
        room = "room"
        if shortage is not None and shortage.resource != PODS and not shortage.differs_by_node:
            unit = evidence.display_unit(shortage.resource)
            room = f"{unit.format_with_noun(shortage.requested_amount(shortage.resource))} free"
        cause = f"no node that it may use has {room}, so it evicts pods of lower priority"
        return cls(PodStage.SCHEDULING, PREEMPTS, cause)

    @classmethod
    def of_lack(cls, lack: StartObstacle) -> Self:
        return cls(PodStage.START, _CANNOT_START, lack.clause, start_obstacle=lack)

    @property
    def missing_object(self) -> RequiredObject | None:
        """The object or key that the pod lacks; None for the key of an immutable object."""
        lack = self.start_obstacle
        return (
            lack.missing_object
            if lack and not (lack.key_mismatch and lack.key_mismatch.is_immutable)
            else None
        )

    @property
    def key(self) -> Hashable:
        """What tells it from others of its stage, whatever the amounts are."""
        if self.refusal is not None:
            # A pod that violates one LimitRange in several ways has one obstacle.
            return self.code, self.refusal.object_name or self.refusal.object_or_resource
        if self.start_obstacle is not None:
            return self.start_obstacle.missing_object or (
                self.start_obstacle.container,
                self.start_obstacle.path,
            )
        return self.stage

    def repeats(self, earlier: Self) -> bool:
        """Return whether this is the same problem as `earlier`, which was assumed to be gone."""
        if self.diagnosis != earlier.diagnosis:
            return False
        if self.diagnosis and self.evidence and earlier.evidence:
            earlier_values = further_values(self.diagnosis, earlier.evidence)
            return further_values(self.diagnosis, self.evidence) == earlier_values
        if self.start_obstacle and earlier.start_obstacle and self.start_obstacle.image:
            return (
                self.start_obstacle.image == earlier.start_obstacle.image
            )  # two containers may have one image
        return self.code == earlier.code and self.key == earlier.key


class FoundObstacle(PodObstacle, kw_only=True):
    """An obstacle with the replay or the refusal behind it, which a report does not keep."""

    hindrance: Hindrance

    @property
    def for_report(self) -> PodObstacle:
        return PodObstacle(**{name: getattr(self, name) for name in PodObstacle.__struct_fields__})
