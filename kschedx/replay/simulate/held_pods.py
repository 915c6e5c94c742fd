"""Tells whether a pod that the scheduler does not try is known to stay Pending.

A pod is held if it never enters the scheduling queue, for example because of a scheduling gate.
Usually a simulation can say that such a pod stays Pending. But if the pod belongs to a scheduler
that kschedx does not model, or waits for objects that were not read, its fate is unknown.
A misspelt "default-scheduler" is no such scheduler.
"""

from kschedx.model.api.optional import RESOURCE_CLAIM_TEMPLATE
from kschedx.model.cluster.scheduling.scheduler_names import misspells_default_scheduler
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import SnapshotLacks
from kschedx.replay.engine.causes.optional import DEVICE_CLAIM_PENDING
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.simulate.live_pod import LivePod


def why_held_is_unknown(live: LivePod, held: PluginResult, snapshot: Snapshot) -> str:
    """Return why kschedx cannot tell whether the scheduler will ever try this pod.

    `held` says why the scheduler does not try the pod now, such as a scheduling gate. Return ""
    if the pod is known to stay held back.
    """
    cause = held.causes[0]
    namespace = live.pod.namespace
    # `if_loaded` gives a class without importing its module, which keeps the start fast.
    templates_were_read = snapshot.was_read(RESOURCE_CLAIM_TEMPLATE.if_loaded, namespace)
    if isinstance(cause, DEVICE_CLAIM_PENDING.if_loaded) and not templates_were_read:
        # The pod waits for a ResourceClaim, which a template that was not read may provide.
        return SnapshotLacks("ResourceClaimTemplate", namespace=namespace).sentence()
    # If no plugin holds the pod, its `schedulerName` is that of another scheduler.
    if held.plugin or misspells_default_scheduler(live.pod.spec.scheduler_name, snapshot):
        return ""
    return cause.sentence()
