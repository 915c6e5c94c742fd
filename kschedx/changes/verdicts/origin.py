"""Ties a risk of a change to the object that causes it, and to the fields that may be at fault.

Suppose that a manifest gives a Deployment a nodeSelector that no node matches. The risk is that its
rollout gets stuck. The `RiskOrigin` names the Deployment, says what would happen, and lists the
nodeSelector as a `SuspectField`, so that `kschedx check` can point at that line. A "written" object
is one that the change creates or updates.
"""

from collections.abc import Hashable
from typing import Final, Self

from kschedx.base.nested_values import split_pointer
from kschedx.base.record import Record, replace
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.snapshot.field_path import FieldPath
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.row import Label, Row, fit_rows_to_card

NEXT_ROLLOUT: Final = "next rollout"
"""The value of `RiskOrigin.about` for a risk in a workload's next rollout."""


ABOUT_ROLLOUT: Final = "rollout"
"""The value of `RiskOrigin.about` for a rollout whose outcome is not known."""
POSSIBLE_ROLLOUT: Final = "possible rollout"
"""The value of `RiskOrigin.about` for a rollout that may or may not start.

It starts if the change touches a field that the input does not show.
"""
ABOUT_LATER_ROOM: Final = "later room"
"""The `about` of the doubt `room` for pods that only a later rollout or drain creates."""
ABOUT_LACKING_PLACE: Final = "lacking place"
"""The subject of the doubt `placement`, if a pod of the workload waits for such a place already."""
ABOUT_ADMISSION: Final = "policy"
"""The value of `RiskOrigin.about` for a request that a policy or a webhook refuses, or may."""
ABOUT_MISSING_INPUT: Final = "input"
"""The value of `RiskOrigin.about` for new pods that depend on a fact which the input lacks."""
ABOUT_UNREAD: Final = "unread "
"""The start of `RiskOrigin.about` for a risk that objects of a kind would show, had they been read.

The name of the kind follows.
"""
ABOUT_UNREAD_LINK: Final = f"{ABOUT_UNREAD}end of a link: "
"""Like `ABOUT_UNREAD`, if those objects may have a link that the change breaks."""
ABOUT_USED: Final = "used"
"""The start of `RiskOrigin.about` for something that goes, and that other objects need."""


class SuspectField(Record):
    """A field that may be the cause of a risk.

    It is reported only if the manifest contains it.
    """

    path: FieldPath
    is_in_pod_spec: bool = False
    """Whether `path` is relative to the pod spec instead of the top of the manifest."""
    object: ObjectName | None = None
    """The object that has the field; None if that is the object of the `RiskOrigin`."""
    hides_value: bool = False
    """Whether a quotation of the field shows only its key, because the value may be secret."""

    def paths_in(self, kind: str) -> tuple[FieldPath, ...]:
        """Return the field's path from the top of an object of this kind, once per pod template."""
        if not self.is_in_pod_spec:
            return ((*self.path,),)
        template_paths = workload_kind(kind).template_paths
        if len(template_paths) > 1:
            return tuple(("spec", *template, "spec", *self.path) for template in template_paths)
        # The default is the path in a Job of Volcano, whose tasks have the templates.
        pod_spec_path = POD_SPEC_PATHS.get(kind, "/spec/tasks/template/spec")
        return ((*split_pointer(pod_spec_path), *self.path),)


class Grounds(Record):
    """What tells an error from others of its object, so that `check` knows if the base has it."""

    values: tuple[Hashable, ...] = ()
    """The codes, names and amounts that the error consists of. None of them is a sentence."""
    fields: tuple[SuspectField, ...] = ()
    """The fields of the manifests whose values belong to the error."""
    is_complete: bool = False
    """Whether nothing else matters. If not, nearly any change of the object makes the error new."""

    @classmethod
    def only(cls, *values: Hashable) -> Self:
        """Return the grounds of an error that is the same whenever these values are."""
        return cls(values, is_complete=True)


class RiskFacts(Record):
    """The data behind an origin's text, from which its fixes are made. Each cause has a subclass.

    The data may include whole simulations. So all instances of one class compare equal, and origins
    are in effect compared by their text alone.
    """

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other)

    def __hash__(self) -> int:
        return hash(type(self))


class RiskOrigin(Record):
    """An object that a change writes, with the problem that this would cause.

    `check` reports it as a finding, at the object's line in the manifests.
    """

    object: ObjectName
    headline: str
    """A clause that names the object and what would happen to it."""
    label: str = ""
    """The cause in a few words, which the text output prints below the line that is at fault."""
    rows: tuple[Row, ...] = ()
    """The facts that decide the finding, its harm, and the doubts."""
    outlook: str = ""
    """Sentences on the state after the change, such as "The 3 old pods keep serving." """
    facts: RiskFacts | None = None
    suspect_fields: tuple[SuspectField, ...] = ()
    """The fields that may be at fault. The first that the manifests contain is reported."""
    about: str = ""
    """The subject of the finding, such as a claim, a quota or a disruption budget.

    It distinguishes findings with the same rule and object.
    """
    amount: int = 1
    """The size of the problem, such as the number of affected pods."""
    effect: str = ""
    """The effect of the problem on this object, such as "2 of 3 pods get no node"."""
    cause: tuple[str, ...] = ()
    """A description of the cause, without details that are specific to the object.

    Findings with the same cause have equal values. It is empty if the cause concerns only this
    object.
    """
    shared_cause_key: Hashable = None
    """The data that `cause` describes, if available. Findings are then grouped by it instead."""
    plural_predicate: str = ""
    """The end of a headline about all objects with this cause; empty for that of the rule."""
    blames_other_object: bool = False
    """Whether `label` is about another object, such as a quota. It then goes in the headline."""
    is_minor: bool = False
    """Whether the problem is a mild case, such as a preemption whose victims all come back."""
    refusal: CreationRefusal | None = None
    """The API server's refusal of the object's pods, if that is the problem; else None."""
    states_assumptions: bool = False
    """Whether `rows` already say what admission is assumed to add to pods, such as a sidecar."""
    predates_change: bool | None = None
    """For one obstacle to the start of pods, whether it predates the change; otherwise None."""
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that the object's change touches."""
    grounds: Grounds = Grounds()

    def with_rows(self, *rows: Row) -> Self:
        """Return a copy with `rows` added, and all rows sorted by label.

        If there are too many rows for an answer, the least important are left to --details.
        """
        return replace(self, rows=fit_rows_to_card((*self.rows, *rows), keep=[Label.PREEMPTION]))
