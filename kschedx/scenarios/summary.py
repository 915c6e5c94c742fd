"""Summary: the cause, the rows and the outlook of a simulated rollout or drain."""

from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import agree, format_count, noun_and_names
from kschedx.fixes.edits.edit import Wording
from kschedx.fixes.harm_rows import losses_in_words, workload_in_words
from kschedx.rows.row import Label, Row
from kschedx.scenarios.pods import name_pods
from kschedx.simulate.events import SimulationEvent
from kschedx.simulate.outcome import LastingLoss, Outcome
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

    def with_outage(self, losses: Iterable[LastingLoss], words: Wording, *, is_sure: bool) -> Self:
        """Name the workloads that end with no Ready pod, so that the verdict begins with them."""
        down = [each.workload for each in losses if each.is_outage]
        if not down:
            return self
        names = agree(len(down), workload_in_words(down[0], words), f"{len(down)} workloads")
        return replace(self, outage=f"{names} {'would' if is_sure else 'may'} be down")

    def with_rows(self, *rows: Row) -> Self:
        return replace(self, rows=(*self.rows, *rows))

    def with_harm(self, *harm: Row) -> Self:
        """Add harm that the reader does not expect. The first is the cause, if there is none."""
        if self.cause or not harm:
            return self.with_rows(*harm)
        cause = f"{harm[0].text}, among other harm" if harm[1:] else harm[0].text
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


def new_victim_rows(
    events: Iterable[SimulationEvent], world: World, namespace: str = ""
) -> Iterator[Row]:
    """Yield the evictions of pods that do not exist yet, which an Outcome does not count."""
    stopped = (live for e in events if e.code == "preempts" for live in e.facts["stops"])
    if pods := [live for live in stopped if not world.initial.has(live)]:
        text = f"evicts {name_pods(pods, world, namespace)}, created in the meantime"
        yield Row(Label.PREEMPTION, text, is_replayed=True)


def preemption_harm(outcome: Outcome, words: Wording) -> Row:
    """Return the evictions in brief, for a verdict. The Preemption rows have them in full."""
    if outages := [each for each in outcome.lasting_losses if each.is_outage]:
        text = f"{losses_in_words(outages, words)}, because of preemption"
        return Row(Label.HARM, text, is_detail=True)
    victims = outcome.victims
    pods = format_count(len(victims), "pod") if outcome.preempted[1:] else words.pods(victims)
    return Row(Label.HARM, f"preemption evicts {pods}", is_detail=True)
