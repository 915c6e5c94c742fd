"""Pods that the scheduler does not try, and whether a simulation knows their fate."""

from kschedx.model.api.optional import RESOURCE_CLAIM_TEMPLATE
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
    read = snapshot.read(RESOURCE_CLAIM_TEMPLATE.if_loaded, namespace)
    if isinstance(cause, DEVICE_CLAIM_PENDING.if_loaded) and not read:
        return SnapshotLacks("ResourceClaimTemplate", namespace=namespace).sentence()
    return "" if held.plugin else cause.sentence()
