"""The controller that tries again to create the claims of generic ephemeral volumes.

A quota may refuse such a claim. The pod then exists, but stays Pending until the quota has room.

Upstream: pkg/controller/volume/ephemeral/controller.go (v1.35.4).
Differences: a refused claim is created as soon as the quota allows it, without a backoff.
"""

from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.quotas import ephemeral_claim_refusals
from kschedx.replay.simulate.controllers.persistent_volumes import allowed_ephemeral_claims
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


class EphemeralVolumeController:
    """Creates the claims that a quota has refused, once it allows them."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._synced = world.snapshot

    def sync(self) -> None:
        """Create the claims for which there is room now, and requeue their pods."""
        world = self._world
        if world.snapshot is self._synced:
            return
        if self._synced.all(ResourceQuota) or world.snapshot.all(ResourceQuota):
            for live in world.store.pods.with_keys(sorted(world.cache.waiting)):
                claims = allowed_ephemeral_claims(live.pod, world.snapshot)
                if claims and self._was_refused(live):
                    world.create_claims(claims)
                    world.queue.remove(live.key)
                    world.enqueue(live)
        self._synced = world.snapshot

    def _was_refused(self, live: LivePod) -> bool:
        """Return False for a pod of the input that lacks its claim for another reason."""
        initial = self._world.initial
        return not initial.has(live) or any(ephemeral_claim_refusals(live.pod, initial.snapshot))
