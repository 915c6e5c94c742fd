"""Simulates how the claims of generic ephemeral volumes are retried after they were refused.

Such a claim is created together with its pod. If a ResourceQuota or a LimitRange refuses the claim,
the pod exists but stays Pending. This controller creates the claim once it is allowed, for example
after a rollout has removed an old pod with its claim. It also replaces a claim that somebody
deletes.

Upstream: pkg/controller/volume/ephemeral/controller.go (v1.35.4).
Differences: a refused claim is created as soon as the quota allows it, without a backoff.
"""

from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.admission.new_claims import first_claim_refusal
from kschedx.model.cluster.storage.claims import ephemeral_claims
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.persistent_volumes import allowed_ephemeral_claims
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


class EphemeralVolumeController:
    """Creates the claims that were deleted, and those that a quota has refused and now allows."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._last_snapshot = world.snapshot
        """The objects at the last sync. A snapshot is replaced whenever an object changes."""

    def sync(self) -> None:
        """Create the claims for which there is room now, and requeue their pods."""
        world = self._world
        if world.snapshot is self._last_snapshot:
            return
        for live in world.store.pods.with_keys(sorted(world.cache.waiting_with_ephemeral_volumes)):
            claims = allowed_ephemeral_claims(live.pod, world.snapshot)
            if claims and (self._was_refused(live) or any(map(self._has_existed, claims))):
                world.create_claims(claims)
                world.queue.remove(live.key)
                world.enqueue(live)
        self._last_snapshot = world.snapshot

    def _has_existed(self, claim: PersistentVolumeClaim) -> bool:
        """Return whether a missing claim was there at the start, and so has been deleted."""
        return key_of(claim) in self._world.initial.snapshot.all(PersistentVolumeClaim)

    def _was_refused(self, live: LivePod) -> bool:
        """Return whether a quota or a LimitRange is the reason why the pod lacks a claim.

        That is so for any pod that the simulation has created. A pod that existed at the start may
        lack its claim for another reason, which the simulation must not repair.
        """
        initial = self._world.initial
        if not initial.has_pod(live):
            return True
        return first_claim_refusal(list(ephemeral_claims(live.pod)), initial.snapshot) is not None
