"""Settle who sets the replicas of a workload: its manifest or its autoscaler."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.availability import KeepReplicas, SetScalerLimits
from kschedx.advice.edits.edit import Edits
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.goal import Goal
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import key_of


def _for_replicas(goal: Goal) -> Iterator[Edits]:
    """Yield the ways to settle who sets the replicas: the manifest or the autoscaler."""
    old = goal.run.world.initial.store.workloads.get(goal.owner)
    new = goal.item()
    if old is None or not isinstance(new, Scalable) or old.replicas == new.replicas:
        return
    script = as_script_run(goal.run)
    writers = (
        end.command.verb for end in (script.ends if script else ()) if goal.owner in end.subjects
    )
    is_by_manifest = goal.options.before is not None or not {"scale", "patch"}.issuperset(writers)
    scaler = scaler_of(ObjectIdentity.of(new), goal.cluster.snapshot)
    stated = None if script and _lacks_replicas(goal.owner, script) else new.replicas
    if is_by_manifest and new.replicas < old.replicas:
        yield (KeepReplicas(goal.owner, stated, old.replicas, scaler is not None),)
    if stated and scaler:
        limits = new.replicas, max(new.replicas, scaler.maximum)
        if new.replicas < old.replicas:
            limits = min(new.replicas, scaler.minimum), new.replicas
        yield (SetScalerLimits(key_of(scaler), *limits),)


def _lacks_replicas(owner: Owner, script: SimulatedScript) -> bool:
    """Return whether a workload's manifest does not state its replicas."""
    named = (write.named for end in script.ends for write in end.request.writes)
    return any(
        each
        and each.manifest
        and each.address == ObjectName(*owner)
        and value_at(each.manifest, "spec.replicas") is None
        for each in named
    )


REMEDY: Final = Remedy(
    against_risk=dict.fromkeys((RiskCode.REMOVED, RiskCode.UNDONE), _for_replicas)
)
