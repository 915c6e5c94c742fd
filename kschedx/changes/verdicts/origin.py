"""RiskOrigin: the written object that causes a risk or a doubt, and its fields at fault."""

from collections.abc import Hashable
from typing import Final, Self

from kschedx.base.published import Hidden
from kschedx.base.record import Record, replace
from kschedx.diagnosis.rows.row import Label, Row, fit_rows_to_card
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.files.field_path import FieldPath
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS
from kschedx.replay.simulate.effect import Effect

NEXT_ROLLOUT: Final = "next rollout"
"""The value of `RiskOrigin.about` for a risk in a workload's next rollout."""


OF_ROLLOUT: Final = "rollout"
"""Its value for a rollout whose end is not known."""
POSSIBLE_ROLLOUT: Final = "possible rollout"
"""Its value for a rollout that starts only if a field changes which the input lacks."""
OF_INPUT: Final = "input"
"""Its value for new pods that need a fact which the input lacks."""


class SuspectField(Record):
    """A field that may be the cause of a risk.

    It is reported only if the manifest contains it.
    """

    path: FieldPath
    in_pod: bool = False
    """Whether `path` is relative to the pod spec instead of the top of the manifest."""
    object: ObjectName | None = None
    """The object that has the field; None if that is the object of the `RiskOrigin`."""
    hides_value: bool = False
    """Whether an excerpt shows only its key, as the value may be secret."""

    def paths_in(self, kind: str) -> tuple[FieldPath, ...]:
        """Return the path from the top of an object of this kind, once for each template."""
        if self.in_pod and len(templates := workload_kind(kind).template_paths) > 1:
            return tuple(("spec", *template, "spec", *self.path) for template in templates)
        start = POD_SPEC_PATHS.get(kind, "/spec/tasks/template/spec") if self.in_pod else ""
        return ((*start.split("/")[1:], *self.path),)


class RiskFacts(Record):
    """The values behind the words of an origin. Each kind of cause has a subclass.

    They may hold whole simulations, so origins are compared by their words alone.
    """

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other)

    def __hash__(self) -> int:
        return hash(type(self))


class RiskOrigin(Record):
    """A written object, and what becomes of it. `check` reports it as a finding, at its line."""

    object: ObjectName
    headline: Hidden[str]
    """A clause that names the object and what would happen to it."""
    label: Hidden[str] = ""
    """The cause in a few words, which the text output prints below the line that is at fault."""
    rows: tuple[Row, ...] = ()
    """The facts that decide the finding, its harm, and the doubts."""
    outlook: Hidden[str] = ""
    """Sentences on the state in which it ends, such as "The 3 old pods keep serving."."""
    facts: Hidden[RiskFacts | None] = None
    suspects: Hidden[tuple[SuspectField, ...]] = ()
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
    shared_cause: Hidden[Hashable] = None
    """The values that `cause` describes, if a diagnosis has them. They then group the findings."""
    blames_other_object: Hidden[bool] = False
    """Whether `label` is about another object, such as a quota. It then goes in the headline."""
    is_minor: Hidden[bool] = False
    """Whether it is a mild case of its kind, such as a preemption whose victims all come back."""
    refusal: Hidden[CreationRefusal | None] = None
    """The API server's refusal of the object's pods, if it is about that."""
    has_assumptions: Hidden[bool] = False
    """Whether the rows say what admission is assumed to add to pods, as those of a rollout do."""
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that the object's change touches."""

    def with_rows(self, *rows: Row) -> Self:
        """Return it with these rows too, in the order and the number of a card."""
        return replace(self, rows=fit_rows_to_card((*self.rows, *rows), keep=[Label.PREEMPTION]))
