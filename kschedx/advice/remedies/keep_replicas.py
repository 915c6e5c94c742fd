"""Proposes fixes for a change that overwrites a workload's replicas, or that an HPA would undo.

For example, a manifest says `replicas: 2` while an autoscaler has scaled the Deployment to 10.
Either the manifest leaves the number as it is, or the autoscaler gets limits that keep the new
number. A `GoalSearch` is the task of removing one risk from the user's change.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.availability import KeepReplicas, SetScalerLimits
from kschedx.advice.edits.edit import Edits
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.goal import GoalSearch
from kschedx.base.nested_values import value_at
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.snapshot.snapshot import key_of


def _propose_for_changed_replicas(goal: GoalSearch) -> Iterator[Edits]:
    """Yield an edit of the manifest that keeps the old replicas, and one of the HPA's limits."""
    old = goal.run.world.initial.store.workloads.get(goal.owner)
    new = goal.workload_after()
    if old is None or not isinstance(new, Scalable) or old.replicas == new.replicas:
        return
    script = as_script_run(goal.run)
    is_by_manifest = goal.options.before is not None or _is_set_by_manifest(goal.owner, script)
    scaler = scaler_of(ObjectIdentity.of(new), goal.cluster.snapshot)
    stated_replicas = None if script and _lacks_replicas(goal.owner, script) else new.replicas
    scales_down = new.replicas < old.replicas

    if is_by_manifest and scales_down:
        yield (KeepReplicas(goal.owner, stated_replicas, old.replicas, scaler is not None),)
    if stated_replicas and scaler:
        # The new number becomes the limit that stops the autoscaler from going back.
        if scales_down:
            minimum = min(new.replicas, scaler.minimum)
            maximum = new.replicas
        else:
            minimum = new.replicas
            maximum = max(new.replicas, scaler.maximum)
        yield (SetScalerLimits(key_of(scaler), minimum, maximum),)


def _is_set_by_manifest(owner: Owner, script: SimulatedScript | None) -> bool:
    """Return whether a command other than kubectl scale or patch changes the workload."""
    if not script:
        return False
    verbs = (end.command.verb for end in script.command_ends if owner in end.changed_workloads)
    return any(verb not in ("scale", "patch") for verb in verbs)


def _lacks_replicas(owner: Owner, script: SimulatedScript) -> bool:
    """Return whether the script writes a manifest of the workload without `spec.replicas`."""
    written_objects = (
        write.requested_object for end in script.command_ends for write in end.request.writes
    )
    return any(
        written
        and written.manifest
        and written.object_name == ObjectName(*owner)
        and value_at(written.manifest, "spec.replicas") is None
        for written in written_objects
    )


REMEDY: Final[Remedy] = Remedy(
    propose_by_risk=dict.fromkeys(
        (RiskCode.REMOVED, RiskCode.UNDONE), _propose_for_changed_replicas
    )
)
