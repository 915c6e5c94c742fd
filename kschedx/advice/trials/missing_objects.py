"""Completes a fix with the ConfigMaps and Secrets that its pods would lack once they have a node.

A pod that is refused or Pending does not show that it also needs a missing object. The list of its
obstacles does, and a fix for the first obstacle has to create that object too.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.edits.creation import FILL_IN_VALUES, ProvideKeys
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.put_parts_back import PutPartsBack
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.base.record import replace
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.model.api.meta import Object
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.snapshot import Snapshot

_TAKE_THE_NEED_BACK: Final = (PutPartsBack, UndoRollout)
"""The edits after which the pods no longer refer to what a change has made them need."""


def keys_needed(missing: RequiredObject, source: Object, snapshot: Snapshot) -> list[str]:
    """Return the missing key, or, if a whole object is missing, all keys that the pod reads."""
    if missing.key:
        return [missing.key]
    requirements = requirements_of(source, snapshot) or ()
    return [
        required.key
        for required in requirements
        if required.key and required.without_key == missing.without_key
    ]


def edits_for_missing_objects(
    edits: Edits, obstacles: Sequence[PodObstacle], source: Object | None, snapshot: Snapshot
) -> Edits:
    """Return what a fix with `edits` still has to provide, so that the pods of `source` start."""
    if source is None or any(isinstance(edit, _TAKE_THE_NEED_BACK) for edit in edits):
        return ()
    keys_by_object: dict[tuple[str, str, bool], set[str]] = {}
    for obstacle in obstacles[1:]:
        if missing := obstacle.missing_object:
            exists = bool(missing.key)  # a key is reported only for an object that exists
            keys = keys_by_object.setdefault((missing.kind, missing.name, exists), set())
            keys.update(keys_needed(missing, source, snapshot))
    provided = {(edit.kind, edit.name) for edit in edits if isinstance(edit, ProvideKeys)}
    return tuple(
        ProvideKeys(kind, source.namespace, name, tuple(sorted(keys)), exists=exists)
        for (kind, name, exists), keys in keys_by_object.items()
        if (kind, name) not in provided
    )


def with_missing_objects(fix: Fix, problem: Problem) -> Fix:
    """Return a fix for pods that exist now, with the steps that create what they lack first.

    For a planned change, the search has added these edits already, in order to simulate them.
    """
    pod, cluster = problem.pod, problem.cluster
    if problem.is_predicted or pod is None or cluster is None or not fix.is_simulated:
        return fix
    source = problem.workload or pod
    more = edits_for_missing_objects(fix.edits, problem.obstacles, source, cluster.snapshot)
    if not more:
        return fix
    own_steps = fix.steps or steps_for_edits(fix.edits, pod, cluster)
    steps = FILL_IN_VALUES, *steps_for_edits(more, pod, cluster), *own_steps
    fix = replace(fix, edits=(*fix.edits, *more)).with_steps(steps)
    outcomes = fix.context.outcomes if isinstance(fix.context, InCluster) else None
    return outcomes.simulate_fix(fix, pod) if outcomes and fix.outcome else fix
