"""Tells the user how to get the objects that the input of a simulation lacks.

If a result is "not checked" because, say, no PodDisruptionBudgets were read, the answer gets a
"Check" row. That row has the command that saves the missing objects, or names the right that is
needed to list them.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import SnapshotLacks
from kschedx.replay.simulate.new_pod_doubts import missing_facts_of
from kschedx.replay.simulate.undecided_pods import undecided_pod
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row
lazy from kschedx.diagnosis.diagnoses.scheduler.undecided import resources_to_save
lazy from kschedx.model.cluster.wording.printed_commands import save_objects_command

SAVE_ALL_PODS: Final = Row(
    Label.CHECK,
    "save all pods with kschedx snapshot, or kubectl cluster-info dump --all-namespaces. "
    "If the input has them all, add --complete",
)
SAVE_AGAIN: Final = Row(
    Label.CHECK, "ask the live cluster, or take a new snapshot without --redact"
)


def shown_kind(name: str) -> str:
    """Return the name of a kind for a message. One of `LINK_ENDS` is clear without its group."""
    return LINK_END_BY_NAME[name].kind if name in LINK_END_BY_NAME else name


def how_to_save_rows(snapshot: Snapshot, *kinds: str) -> tuple[Row, ...]:
    """Return one row on how to get the objects of these kinds; none if no kind can be saved."""
    # Saving a kind that the cluster was asked for in vain would fail too.
    if snapshot.coverage.failure_of(*kinds):
        return (Row(Label.CHECK, "ask again later, since the server failed to list the objects"),)
    if forbidden := sorted(filter(snapshot.coverage.is_unreadable, set(kinds))):
        names = join_few_names(list(map(shown_kind, forbidden)))
        text = f"ask for the right to list {names} objects, if you lack it"
        if LINK_END_BY_NAME.keys() & forbidden:  # the role of an earlier release lacks these
            text += ". kschedx rbac prints a role that has it"
        return (Row(Label.CHECK, text),)
    if LINK_END_BY_NAME.keys() & kinds:  # kubectl would fail for a custom kind that is not served
        if snapshot.redacted:
            return (SAVE_AGAIN,)
        return (Row(Label.CHECK, "ask the live cluster, or save it anew with kschedx snapshot"),)
    resources = resources_to_save(kinds)
    if not resources:
        return ()
    text = "save the missing objects, and read them with another -f more.json"
    return (
        Row(
            Label.CHECK, text, (save_objects_command(resources, snapshot.coverage.sole_namespace),)
        ),
    )


def how_to_settle_rows(snapshot: Snapshot, *kinds: str) -> tuple[Row, ...]:
    """Like `how_to_save_rows`, and say how to tell kschedx that a file lacks nothing."""
    rows = how_to_save_rows(snapshot, *kinds)
    if snapshot.coverage.is_of_whole_cluster or snapshot.coverage.is_unreadable(*kinds):
        return rows
    return tuple(
        replace(row, text=f"{row.text}. If there are none, add --complete") for row in rows
    )


def unread_namespace_rows(snapshot: Snapshot, namespace: str) -> tuple[Row, ...]:
    """Return the row on how to get an answer about a namespace that the snapshot does not cover."""
    if snapshot.context_namespace is None or snapshot.coverage.lacks(
        Omission.UNSAVED_FIELDS
    ):  # it is from a file
        return (Row(Label.CHECK, f"ask the live cluster, or save namespace {namespace} too"),)
    text = f"ask for the right to read namespace {namespace}, if you lack it"
    return (Row(Label.CHECK, f"{text}. kschedx rbac -n {namespace} prints a role that has it"),)


def missing_input_rows(world: World, key: str) -> tuple[Row, ...]:
    """Return the rows on how to get the input that would decide an undecided pod or workload.

    `key` names that pod or workload in `World.not_checked`, whose values are the reasons.
    """
    if world.not_checked[key] == describe_unseen_pods(world.snapshot):
        return (SAVE_ALL_PODS,)
    return how_to_save_rows(world.snapshot, *_unread_kinds(world, key))


def _unread_kinds(world: World, key: str) -> Iterator[str]:
    """Yield the kinds of objects whose absence leaves the pod or workload `key` undecided."""
    live = undecided_pod(world, key)
    if live is None:  # the key may name a workload instead
        facts = missing_facts_of(world, (owner for owner in world.watched if str(owner) == key))
        yield from (fact.kind for fact in facts.values())
        return
    # Replay the scheduler with every rule, and collect the causes that say "this was not read".
    attempt = world.scheduler.attempt(live.view, world.cluster, every_rule=True, dry_runs=False)
    causes = [cause for group in attempt.grouped_traces.alike for cause in group.first_trace.causes]
    if attempt.prefilter_rejection:
        causes += attempt.prefilter_rejection.causes
    yield from (cause.kind for cause in causes if isinstance(cause, SnapshotLacks))
