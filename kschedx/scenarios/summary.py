"""Summary: the cause, the rows and the outlook of a simulated rollout or drain."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import MAX_NAMES_LISTED, noun_and_names
from kschedx.fixes.edits.edit import Wording
from kschedx.fixes.harm_rows import eviction_rows, rows_beside_table, workloads_in_words
from kschedx.rows.effects import downtime_clause, has_table, loss_clause, unknown_loss_clause
from kschedx.rows.row import Label, Row
from kschedx.scenarios.pods import name_pods
from kschedx.simulate.effect import Effect
from kschedx.simulate.events import Disruption, SimulationEvent
from kschedx.simulate.outcome import Outcome
from kschedx.simulate.world import World


class Summary(Record):
    """What a card says about one simulation, apart from the answer and the fixes."""

    cause: str = ""
    """A clause on why it gets stuck. If it completes, this is its worst harm instead."""
    rows: tuple[Row, ...] = ()
    outlook: str = ""
    """Sentences on the state in which it ends."""
    symptom: str = ""
    """A clause that `cause` explains, such as "the new pod stays Pending"; may be empty."""
    outage: str = ""
    """A clause on the other workloads that lose all Ready pods, if `cause` is about the stop."""

    def with_rows(self, *rows: Row) -> Self:
        return replace(self, rows=(*self.rows, *rows))

    def with_harm(self, *harm: Row) -> Self:
        """Add harm that the reader does not expect. The first is the cause, if there is none."""
        if self.cause or not harm:
            return self.with_rows(*harm)
        cause = harm[0].text
        if not all(row.is_detail for row in harm[1:]):
            cause += ", among other harm"
        return replace(self, cause=cause).with_rows(harm[0].as_detail(), *harm[1:])


ENDLESS: Final = Summary(
    "the simulation never comes to an end",
    (Row(Label.WHY, "the same events repeat, such as pods that are created and evicted"),),
)


def undecided(world: World, namespace: str = "") -> Summary:
    """Return the summary of a simulation that cannot predict the fate of a pod or workload."""
    key, why = min(world.not_checked.items())
    live = world.store.pods.get(key)
    name = key if live is None else name_pods([live], world, namespace)
    if live is not None and (answer := world.unknown_scale_ups.get(key)):
        cause = f"it depends on whether {answer.autoscaler} adds a node"
        return Summary(cause, (Row(Label.WHY, f"{name} fits none of the existing nodes"),))
    return Summary(why, symptom=f"the simulation cannot decide about {name}")


def webhook_rows(world: World) -> Iterator[Row]:
    """Yield the harm to all other workloads if a webhook loses its last Ready pod."""
    down = sorted({each.webhook.name for each in world.webhooks.without_endpoint()})
    brief = sorted(world.webhooks.interrupted.keys() - down)
    worst = ", or for good if it refuses its own new pod" if world.webhooks.doubted else ""
    for names, when in ((down, "from then on"), (brief, f"for a moment{worst}")):
        if names:
            hooks = noun_and_names("admission webhook", names)
            yield Row(
                Label.HARM, f"new pods that need {hooks} are refused {when}", is_replayed=True
            )
    if world.webhooks.doubted:
        yield Row(
            Label.NOTE, "first give the webhook a second pod, or let it skip its own namespace"
        )


def assumption_row(clause: str) -> Row:
    """Return the row for an assumption that could change the verdict."""
    return Row(Label.UNSURE, f"assumes that {clause}")


def victims_of(events: Iterable[SimulationEvent]) -> tuple[str, ...]:
    """Return the keys of all pods that the events preempt, also of new and terminating ones."""
    return tuple(dict.fromkeys(key for e in events for key in e.facts.get("victims", ())))


def bystander_harm(effects: Sequence[Effect], *, others: bool = False) -> Iterator[Row]:
    """Yield the serious effects in brief, the worst first, for a verdict. The table has all."""
    losses = loss_clause(effects, others=others), unknown_loss_clause(effects)
    for clause in filter(None, (*losses, downtime_clause(effects))):
        yield Row(Label.HARM, clause, is_detail=True, is_replayed=True)


def preemption_harm(effects: Sequence[Effect], outcome: Outcome, words: Wording) -> Iterator[Row]:
    """Yield the preemptions in brief, for a verdict, if no lasting loss stands for them."""
    preempted = [each for each in effects if Disruption.PREEMPTED in each.disruptions]
    if not preempted or any(each.is_harmed for each in preempted):
        return
    if len(preempted) == 1 and outcome.victims and not _varies(preempted):
        pods = words.pods(outcome.victims)
    elif preempted[MAX_NAMES_LISTED:]:
        pods = f"pods of {len(preempted)} workloads"
    else:
        pods = f"pods of {workloads_in_words([each.workload for each in preempted], words)}"
    verb = "evicts" if outcome.victims else "may evict"
    yield Row(Label.HARM, f"preemption {verb} {pods}", is_detail=True)


def _varies(effects: Sequence[Effect]) -> bool:
    return any(each.evicted.min < each.evicted.max for each in effects)


def preemption_rows(effects: Sequence[Effect], outcome: Outcome, words: Wording) -> Iterator[Row]:
    """Yield the preemptions of a rollout or a drain, as far as no table has them."""
    preempted = [each for each in effects if Disruption.PREEMPTED in each.disruptions]
    if has_table(effects):
        yield from rows_beside_table(outcome, words)
    elif _varies(preempted):
        names = workloads_in_words([each.workload for each in preempted], words)
        text = f"evicts pods that timing chooses among those of {names}"
        yield Row(Label.PREEMPTION, text, is_replayed=True)
        yield from rows_beside_table(outcome, words)
    else:
        yield from eviction_rows(outcome, words, Label.PREEMPTION)


ONE_ORDER: Final = Row(
    Label.UNSURE, "in another order of events, other pods may be evicted or wait"
)
