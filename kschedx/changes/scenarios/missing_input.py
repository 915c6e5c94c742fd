"""The rows that say how to get what the input of a simulation lacks."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import join_few_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.missing_facts import unseen_pods
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import SnapshotLacks
from kschedx.replay.simulate.new_pod_doubts import missing_facts_of
from kschedx.replay.simulate.undecided_pods import undecided_pod
from kschedx.replay.simulate.world import World

SAVE_ALL_PODS: Final = Row(
    Label.CHECK,
    "save all pods with kschedx snapshot, or kubectl cluster-info dump --all-namespaces. "
    "If the input has them all, add --complete",
)


def saving_rows(snapshot: Snapshot, *kinds: str) -> tuple[Row, ...]:
    """Return the row on how to get the objects of these kinds, if there are any."""
    from kschedx.diagnosis.explain.diagnoses.scheduler.undecided import resources_to_save
    from kschedx.model.cluster.printed_commands import saving_command

    if forbidden := sorted(snapshot.unread.intersection(kinds)):
        ask = f"ask for the right to list {join_few_names(forbidden)} objects, if you lack it"
        return (Row(Label.CHECK, ask),)
    if not (resources := resources_to_save(kinds)):
        return ()
    save = "save the missing objects, and read them with another -f more.json"
    return (Row(Label.CHECK, save, (saving_command(resources),)),)


def input_rows(world: World, key: str) -> tuple[Row, ...]:
    """Return how to get what would decide about one entry of `World.not_checked`."""
    if world.not_checked[key] == unseen_pods(world.snapshot):
        return (SAVE_ALL_PODS,)
    return saving_rows(world.snapshot, *_unread_kinds(world, key))


def _unread_kinds(world: World, key: str) -> Iterator[str]:
    if (live := undecided_pod(world, key)) is None:
        facts = missing_facts_of(world, (owner for owner in world.watched if str(owner) == key))
        yield from (fact.kind for fact in facts.values())
        return
    attempt = world.scheduler.attempt(live.view, world.cluster, every_rule=True, dry_runs=False)
    causes = [cause for group in attempt.grouped.alike for cause in group.example.causes]
    causes += attempt.prefilter.causes if attempt.prefilter else ()
    yield from (cause.kind for cause in causes if isinstance(cause, SnapshotLacks))
