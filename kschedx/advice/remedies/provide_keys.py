"""Proposes the keys, ConfigMaps and Secrets that new pods wait for."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.creation import FILL_IN_VALUES, ProvideKeys
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.search import Trial
from kschedx.base.record import replace
from kschedx.base.words import capitalized, inflect, join_all, join_few_names
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.cluster.start_obstacles import KeyMismatch
from kschedx.model.snapshot.admission.requirements import RequiredObject, requirements_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_MAX_ROUNDS: Final = 8
"""A pod tells only of the first thing that it lacks, so each round finds one more."""


def for_missing_keys(goal: Goal) -> Iterator[Trial]:
    """Yield the edits that provide all that the change refers to, and that does not exist."""
    wanted: dict[tuple[str, str, str], ProvideKeys] = {}
    for _ in range(_MAX_ROUNDS):
        before = dict(wanted)
        world = goal.simulate(Trial(tuple(wanted.values()))).run.world
        for live in world.store.pods.values():
            obstacle = world.cannot_start.get(live.pod.metadata.uid)
            if obstacle and obstacle.is_certain and (needed := obstacle.requirement):
                address = needed.kind, live.pod.namespace, needed.name
                is_written = bool(needed.key) and address in goal.run.world.snapshot.rewritten
                new = ProvideKeys(*address, (), exists=bool(needed.key), is_in_change=is_written)
                edit = wanted.get(address, new)
                keys = {*edit.keys, *_keys_needed(needed, live, world)}
                wanted[address] = replace(edit, keys=tuple(sorted(keys)))
        if wanted == before:
            break
    yield Trial(tuple(wanted.values()), is_exact=True)


def _keys_needed(needed: RequiredObject, live: LivePod, world: World) -> list[str]:
    """Return the missing key, or all that the pod needs of a missing object."""
    if needed.key:
        return [needed.key]
    owner = world.store.workload_of(live)
    item = world.store.workloads.get(owner) if owner else None
    named = requirements_of(item or live.pod, world.snapshot) or ()
    return [each.key for each in named if each.key and each.whole == needed.whole]


def use_existing_keys(keys: KeyMismatch | None) -> Iterator[ManualStep]:
    """Yield the step that names the object's other keys. Only a person knows what they hold."""
    if keys and len(keys.unused) >= len(keys.lacking):
        own = inflect(len(keys.lacking), "a key", "keys")
        yield ManualStep(
            f"Replace {join_all(keys.lacking)} with {own} that {keys.source} has "
            f"({join_few_names(keys.unused)}), if that was meant",
            result="the pod starts",
            remedy=RemedyKind.CORRECT_VALUE,
            is_guess=True,
        )


def steps_for_keys(keys: KeyMismatch, namespace: str) -> Iterator[ManualStep]:
    """Yield the steps for a workload without a rollout to simulate, such as a CronJob."""
    yield from use_existing_keys(keys)
    edit = ProvideKeys(keys.source.kind, namespace, keys.source.name, keys.lacking, exists=True)
    step = ManualStep(
        capitalized(edit.message),
        result="the pod starts",
        remedy=RemedyKind.CREATE_MISSING,
        is_guess=True,
    )
    if keys.controller:  # it would undo a patch
        yield replace(step, action=f"{step.action}, through {keys.controller}")
    else:
        yield step.after(FILL_IN_VALUES.wait, edit.command)


REMEDY: Final = Remedy(against_risk={RiskCode.STUCK: for_missing_keys})
