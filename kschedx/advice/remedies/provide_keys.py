"""Proposes to provide the ConfigMaps, Secrets and keys that new pods cannot start without.

For example, a new revision reads the key DB_URL from a Secret that lacks it, and so its rollout
gets stuck. The fix adds the key, or points to the Secret's other keys, one of which may have been
meant. A `GoalSearch` is the task of removing such a risk from the user's change.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.creation import FILL_IN_VALUES, ProvideKeys
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import GoalSearch, SimulatedEdits
from kschedx.advice.trials.missing_objects import keys_needed
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.base.words import capitalized, inflect, join_all, join_few_names, noun_and_names
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.meta import Object
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.cluster.startup.required_objects import is_shown_missing
from kschedx.model.cluster.startup.start_obstacles import KeyMismatch, StartObstacle
from kschedx.rows.row import Label, Row

_MAX_ROUNDS: Final = 8
"""The limit on simulations. A pod reports only the first thing that it lacks in each one."""


def provide_missing_keys(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield one set of edits that provides all the objects and keys that the new pods lack.

    The change is simulated with the edits found so far, until no pod lacks anything new.
    """
    edit_by_object: dict[tuple[str, str, str], ProvideKeys] = {}
    for _ in range(_MAX_ROUNDS):
        before = dict(edit_by_object)
        tried = goal.simulate(ProposedEdits(tuple(edit_by_object.values())))
        for source, obstacle in _start_obstacles(tried):
            if not (obstacle.is_certain and obstacle.missing_object):
                continue
            if obstacle.key_mismatch and obstacle.key_mismatch.is_immutable:
                return  # `suggest_new_object` has the advice for that
            missing = obstacle.missing_object
            address = (missing.kind, source.namespace, missing.name)
            exists = bool(missing.key)  # a key is reported only for an object that exists
            is_in_change = exists and address in goal.run.world.snapshot.written_configs
            first_edit = ProvideKeys(*address, (), exists=exists, is_in_change=is_in_change)
            edit = edit_by_object.get(address, first_edit)
            keys = {*edit.keys, *keys_needed(missing, source, tried.run.world.snapshot)}
            edit_by_object[address] = replace(edit, keys=tuple(sorted(keys)))
        if edit_by_object == before:
            break
    yield ProposedEdits(tuple(edit_by_object.values()), has_final_amounts=True)


def _start_obstacles(tried: SimulatedEdits) -> Iterator[tuple[Object, StartObstacle]]:
    """Yield what keeps each new pod from starting, after the pod's workload or the pod itself."""
    # Under OnDelete, no pod is stuck until an old one is deleted.
    world = tried.world_after_deletions or tried.run.world
    for live in world.store.pods.values():
        if obstacle := world.cannot_start.get(live.pod.metadata.uid):
            owner = world.store.workload_of(live)
            workload = world.store.workloads.get(owner) if owner else None
            yield workload or live.pod, obstacle


def suggest_existing_keys(keys: KeyMismatch | None) -> Iterator[ManualStep]:
    """Yield a step that suggests the object's unused keys in place of the missing ones.

    The step is a guess, since only a person knows what those keys hold. Nothing is yielded if there
    are fewer unused keys than missing ones.
    """
    if keys and len(keys.unused) >= len(keys.lacking):
        noun = inflect(len(keys.lacking), "a key", "keys")
        yield ManualStep(
            f"Replace {join_all(keys.lacking)} with {noun} that {keys.source} has "
            f"({join_few_names(keys.unused)}), if that was meant",
            expected_result="the pod starts",
            remedy=RemedyKind.CORRECT_VALUE,
            is_guess=True,
        )


def suggest_new_object(keys: KeyMismatch | None) -> Iterator[ManualStep]:
    """Yield the advice for an immutable object, which cannot get the missing keys; else nothing."""
    if keys and keys.is_immutable:
        source = keys.source
        yield ManualStep(
            f"Create a copy of {source} that has the {noun_and_names('key', keys.lacking)}, "
            "and let the pods use the copy",
            (Row(Label.NOTE, f"{source} is immutable, so it cannot get another key"),),
            expected_result="the pod starts",
            remedy=RemedyKind.CREATE_MISSING,
        )


def steps_for_missing_keys(keys: KeyMismatch, namespace: str) -> Iterator[ManualStep]:
    """Yield the steps for a workload without a rollout to simulate, such as a CronJob."""
    yield from suggest_existing_keys(keys)
    if keys.is_immutable:
        yield from suggest_new_object(keys)
        return
    edit = ProvideKeys(keys.source.kind, namespace, keys.source.name, keys.lacking, exists=True)
    step = ManualStep(
        capitalized(edit.message),
        expected_result="the pod starts",
        remedy=RemedyKind.CREATE_MISSING,
        is_guess=True,
    )
    if keys.controller:  # a controller, such as that of an ExternalSecret, would undo a patch
        yield replace(step, action=f"{step.action}, through {keys.controller}")
    else:
        yield step.with_command_after(FILL_IN_VALUES.wait, edit.command)


def step_for_absent_object(
    missing: RequiredObject, keys: tuple[str, ...], namespace: str
) -> ManualStep:
    """Return the step that creates an object, for a workload without a rollout to simulate."""
    edit = ProvideKeys(missing.kind, namespace, missing.name, keys, exists=False)
    step = ManualStep(
        capitalized(edit.message),
        expected_result="the pod starts",
        remedy=RemedyKind.CREATE_MISSING,
    )
    return step.with_command_after(FILL_IN_VALUES.wait, edit.command)


def step_for_key_in_change(missing: RequiredObject, namespace: str) -> ManualStep:
    """Return the step that adds a key to an object which the user's change writes without it."""
    keys = (missing.key,)
    edit = ProvideKeys(missing.kind, namespace, missing.name, keys, exists=True, is_in_change=True)
    return ManualStep(
        capitalized(edit.message),
        expected_result="the pod starts",
        remedy=RemedyKind.CREATE_MISSING,
    )


def _provide_for_replaced_pods(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Like `provide_missing_keys`, for pods that a drain or a deletion leaves without successor."""
    world = goal.run.world
    # Most losses have other causes, and are spared the simulation.
    for live in world.store.pods.unready_or_terminating():
        obstacle = world.cannot_start.get(live.uid)
        missing = obstacle and obstacle.missing_object
        if missing and is_shown_missing(missing, live.pod.namespace, world.snapshot):
            yield from provide_missing_keys(goal)
            return


REMEDY: Final[Remedy] = Remedy(
    propose_by_risk={
        RiskCode.STUCK: provide_missing_keys,
        RiskCode.NO_RESTART: provide_missing_keys,
        RiskCode.LOSS: _provide_for_replaced_pods,
    }
)
