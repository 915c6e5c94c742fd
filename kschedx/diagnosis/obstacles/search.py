"""The loop that finds all obstacles of a new pod, each with its own culprit.

It takes the first obstacle, and finds the changes without which that one is gone. It takes those
back, or else assumes that the obstacle is remedied, and then tests the pod again.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Final

from kschedx.diagnosis.obstacles.hindrance import FoundObstacle, Hindrance, SuspectedChange
from kschedx.diagnosis.obstacles.obstacle import (
    PodStage,
)
from kschedx.diagnosis.obstacles.trial import PodTrial

_MAX_OBSTACLES: Final = 5
_MAX_SUSPECTS: Final = 24
"""With more changes than this, none is blamed. Each test may replay the scheduler."""
_ONCE_PASSED: Final = frozendict() | {
    PodStage.ADMISSION: "even if it is admitted",
    PodStage.SCHEDULING: "even with a node",
    PodStage.START: "apart from that",
}
"""The words for the assumption that the pod has got through a stage."""
Suspects = Callable[[Hindrance], Sequence[SuspectedChange]]
"""A function that returns the changes that may be to blame for a hindrance, the likeliest first."""


def find_obstacles(
    trial: PodTrial, first: Hindrance, stages: Sequence[PodStage], suspects: Suspects
) -> tuple[FoundObstacle, ...]:
    """Return the obstacles of a pod, beginning with `first`, which the caller has diagnosed.

    `stages` are those to test, in their order. They begin with the stage of `first`.
    """
    obstacles: list[FoundObstacle] = []
    assumed_gone: set[Hashable] = set()
    condition = ""
    found: Hindrance | None = first
    while found is not None and len(obstacles) < _MAX_OBSTACLES:
        culprit = _culprit_of(found, trial, suspects)
        obstacles.append(
            FoundObstacle(
                found.stage,
                found.code,
                found.cause,
                culprit=tuple(suspect.change for suspect in culprit),
                assumption_text=condition,
                hindrance=found,
                missing_object=found.missing_object,
                blamed_template_parts=tuple(
                    suspect.template_part for suspect in culprit if suspect.template_part
                ),
            )
        )
        if culprit:
            trial = trial.without(culprit)
            condition = f"even without {'that change' if len(culprit) == 1 else 'those changes'}"
        elif (
            found.diagnosis
            and found.evidence
            and (repair := found.diagnosis.repair(found.evidence))
        ):
            trial = trial.with_repair(repair)
            condition = repair.condition
        else:
            assumed_gone.add(found.key)
            condition = "apart from that"

        stage = found.stage
        # A pod has one obstacle at a time in scheduling, whose key is that stage.
        open_stages = (each for each in stages[stages.index(stage) :] if each not in assumed_gone)
        remaining = (hindrance for each in open_stages for hindrance in trial.hindrances(each))
        found = next((each for each in remaining if each.key not in assumed_gone), None)
        if found is not None and found.stage is not stage:
            condition = _ONCE_PASSED[stage]
        elif found is not None and found.repeats(obstacles[-1].hindrance):
            break  # the assumed remedy has not helped
    return tuple(obstacles)


def _culprit_of(found: Hindrance, trial: PodTrial, suspects: Suspects) -> list[SuspectedChange]:
    """Return the fewest changes without which a hindrance is gone; empty if there are none."""
    remaining = [suspect for suspect in suspects(found) if suspect not in trial.taken_back]
    # What only the cluster reports, such as the denial of a webhook, cannot be tested.
    if not 0 < len(remaining) <= _MAX_SUSPECTS or (
        found.evidence is None and trial.gets_past(found, trial)
    ):
        return []

    def suffices(changes: Sequence[SuspectedChange]) -> bool:
        return bool(changes) and trial.without(changes).gets_past(found, trial)

    if single := next((suspect for suspect in remaining if suffices([suspect])), None):
        return [single]
    if len(remaining) == 1 or not suffices(remaining):
        return []
    needed = remaining
    for suspect in reversed(remaining):
        others = [other for other in needed if other is not suspect]
        if len(others) > 1 and suffices(others):
            needed = others
    return needed
