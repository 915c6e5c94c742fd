"""Defines `Summary`, the explanation of one simulation, and the rows that many summaries share.

An answer about a rollout or a drain begins with a verdict, such as "Stuck: the new pod stays
Pending". Below it come rows, each with a label such as "Why" or "Unsure" and one fact. A `Summary`
supplies the cause for the verdict, and those rows.
"""

from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.changes.scenarios.missing_input import (
    SAVE_ALL_PODS,
    how_to_save_rows,
    missing_input_rows,
)
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.verdicts.doubt_subject import DoubtSubject, Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.world import World
from kschedx.rows.evictions import eviction_rows, rows_beside_table
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row, assumption_row


class Summary(Record):
    """The cause, the rows and the outlook that explain how one simulation ends."""

    cause: str = ""
    """A clause on why the simulated change gets stuck; empty if there is nothing to explain."""
    rows: tuple[Row, ...] = ()
    outlook: str = ""
    """Sentences on the state in which the cluster is left."""
    symptom: str = ""
    """A clause that `cause` explains, such as "the new pod stays Pending"; may be empty."""

    serving_pods_text: str = ""
    """A sentence before `outlook` on the old pods that serve while a rollout is stuck, or empty.

    It is apart from `outlook`, because it is untrue if the change moves a Service away from them.
    """
    dip_rows: tuple[Row, ...] = ()
    """The rows on a temporary drop in Ready pods.

    They are apart from `rows`, because the verdict or the table of workloads may say the same.
    """
    shared_cause: str = ""
    """`cause` without the names of a pod and its node, so that workloads can share it, or empty."""
    unknown: DoubtSubject | None = None
    """What is not known, if the summary explains why a change is not checked; else None."""

    @property
    def reason(self) -> str:
        """The symptom and the cause, as one clause."""
        return ": ".join(filter(None, (self.symptom, self.cause)))

    @property
    def as_doubt(self) -> Doubt:
        """The summary as a reason why the change is not checked."""
        assert self.unknown is not None
        return Doubt(self.reason, self.unknown, rows=self.rows)

    def with_rows(self, *rows: Row) -> Self:
        return replace(self, rows=(*self.rows, *rows))


ENDLESS_SUMMARY: Final = Summary(
    "the simulation never comes to an end",
    (Row(Label.WHY, "the same events repeat, such as pods that are created and evicted"),),
    unknown=Uncertainty.ENDLESS_SIMULATION.of(),
)
"""The summary of a simulation that never settles."""


def undecided_summary(world: World, namespace: str = "") -> Summary:
    """Return the summary of a simulation that cannot predict the fate of a pod or workload.

    If there are several, it is about the first by name. Names in `namespace` leave that out.
    """
    key, why = min(world.not_checked.items())
    live = world.store.pods.get(key)
    name = key if live is None else name_pods([live], world, namespace)
    if live is not None and (answer := world.unknown_scale_ups.get(key)):
        cause = f"it depends on whether {answer.autoscaler} adds a node"
        return Summary(
            cause,
            (Row(Label.WHY, f"{name} fits none of the existing nodes"),),
            unknown=Uncertainty.SCALE_UP.of(answer.autoscaler),
        )
    # The name of a new pod may differ from one simulation to the next.
    undecided = (live and world.store.workload_of(live)) or key
    symptom = f"the simulation cannot decide about {name}"
    return Summary(
        why,
        missing_input_rows(world, key),
        symptom=symptom,
        unknown=Uncertainty.UNDECIDED_PODS.of(undecided),
    )


def already_failing_rows(workloads: Iterable[str]) -> Iterator[Row]:
    """Yield the assumption that new pods start, for workloads whose present pods are failing.

    Yield nothing if `workloads` is empty.
    """
    if names := join_few_names(sorted(workloads)):
        yield assumption_row(
            f"the new pods of {names} start, "
            "although some are refused, Pending or not Ready even before the change"
        )


def victims_of(events: Iterable[SimulationEvent]) -> tuple[str, ...]:
    """Return the keys of all pods that the events preempt, including new and terminating pods."""
    keys = (key for event in events for key in event.facts.get("victims", ()))
    return tuple(dict.fromkeys(keys))


def preemption_rows(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the rows on preemptions, for an answer whose table lists the harmed workloads.

    The rows that would repeat that table, such as the victims, are shown only with --details.
    """
    shown = list(rows_beside_table(outcome, naming))
    yield from shown
    for row in eviction_rows(outcome, naming, Label.PREEMPTION):
        if row not in shown:
            yield row.as_detail()


def unseen_pods_doubt(clause: str) -> Doubt:
    """Return the doubt that the input lacks pods. `clause` is from `describe_unseen_pods`."""
    return Doubt(
        clause, Uncertainty.UNREAD_PODS.of(), rows=(SAVE_ALL_PODS,), code=DoubtCode.NOT_READ
    )


def unread_budgets_doubt(world: World) -> Doubt:
    """Return the doubt that no PodDisruptionBudgets were read, with advice on how to get them."""
    message = "no PodDisruptionBudgets were read: if there is none, add --complete"
    as_read = world.snapshot.before_changes or world.snapshot
    if as_read.coverage.is_unreadable(PodDisruptionBudget.kind_name):
        message = "no PodDisruptionBudgets were read, as they could not be listed"
    rows = how_to_save_rows(as_read, PodDisruptionBudget.kind_name)
    return Doubt(
        message,
        rows=rows,
        code=DoubtCode.NOT_READ,
        subject=Uncertainty.UNREAD_KIND.of(PodDisruptionBudget.kind_name),
    )


OTHER_ORDER_ROW: Final = Row(
    Label.UNSURE, "in another order of events, other pods may be evicted or wait"
)
"""The warning that the answer shows only one of several possible orders of events."""
