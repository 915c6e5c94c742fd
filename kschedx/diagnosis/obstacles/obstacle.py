"""The obstacles of a new pod and their culprits, as reports have them."""

import enum
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.template_parts import TemplatePart

PREEMPTS: Final = "preempts"
"""The code for a pod that gets a node only by evicting others."""


class PodStage(enum.StrEnum):
    """What a new pod has to get through, in this order."""

    ADMISSION = "admission"
    """The API server accepts the pod."""
    SCHEDULING = "scheduling"
    """The pod gets a node."""
    START = "start"
    """The containers start."""


class BlamedChange(Record):
    """A change without which an obstacle is gone."""

    object: ObjectName
    """The changed object; the first, if several were changed alike."""
    field: str
    """The changed field of a pod template, such as "serviceAccountName"; otherwise empty."""
    message: str
    """Who changes what, such as "the command changes serviceAccountName from app to ap"."""
    line: int = 0
    """The line of the script that makes the change; 0 if it does not come from a script."""
    action_text: str = ""
    """`message` without its subject and its time."""


class PodObstacle(Record):
    """One reason why a new pod does not run, with the changes that are to blame for it."""

    stage: PodStage
    code: str
    """The code of the cause, such as "claim-missing"; or else "preempts" or "cannot-start"."""
    cause: str
    """A clause on what stops the pod."""
    culprit: tuple[BlamedChange, ...] = ()
    """The changes without which this obstacle is gone; empty if none was found."""
    assumption_text: str = ""
    """What is assumed of the obstacle before, such as "even with a toleration"; else empty."""
    blamed_template_parts: tuple[TemplatePart, ...] = ()
    """The parts of the pod's own template that are in `culprit`."""
    missing_object: RequiredObject | None = None
    """The ConfigMap, Secret or key that the pod lacks, if that can be provided; otherwise None."""
