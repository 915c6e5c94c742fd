"""Which of the pods that block a drain end by themselves, as those of a CI job do?

The simulation does not know when such a pod ends, and so lets it run for ever. The real drain goes
on once it has ended, because the API server asks no budget about such a pod.

Upstream: pkg/registry/core/pod/storage/eviction.go canIgnorePDB.
"""

from typing import Final

from kschedx.changes.scenarios.drain.kubectl import UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.replay.simulate.controllers.disruption import covered_pods
from kschedx.replay.simulate.live_pod import LivePod

_BATCH_OWNERS: Final = frozenset({"Job", "Workflow", "TaskRun"})
"""The kinds whose pods do one piece of work: of Kubernetes, Argo Workflows and Tekton.

The restartPolicy alone does not tell. Longhorn and KubeVirt have `Never` on pods that keep running.
"""


def waits_for_pods_to_end(simulated: SimulatedMaintenance) -> bool:
    """Return whether the first pod that blocks the drain does so only until it has ended."""
    return bool(simulated.blocked_pods) and ends_by_itself(simulated.blocked_pods[0], simulated)


def ends_by_itself(blocked: UnevictedPod, simulated: SimulatedMaintenance) -> bool:
    """Return whether budgets keep the pod, and all their pods run to completion."""
    if not blocked.budgets or not _runs_to_completion(blocked.pod):
        return False
    # A pod that does not work, or whose node is dead, may never get to its end.
    if not blocked.pod.ready or blocked.pod.node in simulated.world.initial.dead_nodes:
        return False
    pods = (live for key in blocked.budgets for live in covered_pods(simulated.world, key))
    return all(map(_runs_to_completion, pods))


def _runs_to_completion(live: LivePod) -> bool:
    owner_kinds = {owner.kind for owner in live.pod.metadata.owner_references}
    return live.pod.spec.restart_policy in ("Never", "OnFailure") and owner_kinds <= _BATCH_OWNERS
