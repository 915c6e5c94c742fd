"""The records that describe an Argo Rollout to one sync of its simulated controller.

A Rollout updates its pods through ReplicaSets, each named here by the hash of its pod template. The
*stable* ReplicaSet runs the last version that was fully rolled out, and the *new* one has the
Rollout's present template. An update ends when the new ReplicaSet is *promoted* to be the stable
one.
"""

from kschedx.base.record import Record
from kschedx.model.api.workloads.argo_rollout import ArgoRollout, CanaryStep, TrafficWeights
from kschedx.model.cluster.clock import Seconds

_DEFAULT_DELAY_SECONDS = 30
"""Argo Rollouts' default for scaleDownDelaySeconds and abortScaleDownDelaySeconds."""


class ReplicaSetCounts(Record):
    """The pod counts of one ReplicaSet of a Rollout."""

    hash: str
    replicas: int
    """The number of pods that the ReplicaSet's spec asks for."""
    available: int
    existing: int
    """The number of its pods that are neither finished nor being deleted."""


class UpdateState(Record):
    """How far a Rollout's update has come.

    The real controller keeps these facts in the Rollout's status and in the selectors of Services.
    """

    stable_hash: str = ""
    """The hash of the stable ReplicaSet; empty before the first pods are created."""
    current_hash: str = ""
    """The hash of the ReplicaSet that is being rolled out."""
    step_index: int = 0
    """The index of the canary step; after the last step, the number of steps."""
    abort: bool = False
    """Whether the update is aborted, so that pods and traffic return to the stable ReplicaSet."""
    promote_full: bool = False
    """Whether a person has asked to skip all remaining steps, with `promote --full`."""
    paused_at: Seconds | None = None
    """The time at which the present pause began; None if there is none."""
    controller_pause: bool = False
    """Whether the controller has begun a pause.

    If this is set and `paused_at` is None, a person has just ended the pause.
    """
    weights: TrafficWeights | None = None
    """How the router splits the traffic; None without traffic routing."""
    canary_service_hash: str = ""
    """The hash that the canary Service selects."""
    active_service_hash: str = ""
    """The hash that a canary's stable Service selects, or the active Service in blue-green."""
    past_preview: bool = False
    """Whether the preview of blue-green is over, so that the new ReplicaSet may get all pods."""


class ObservedRollout(Record):
    """A Rollout and its ReplicaSets at the start of one sync."""

    item: ArgoRollout
    state: UpdateState
    replica_sets: tuple[ReplicaSetCounts, ...]
    """All ReplicaSets of the Rollout, the oldest first."""
    new_replica_set: ReplicaSetCounts
    """The ReplicaSet that has the Rollout's template."""

    @property
    def stable_replica_set(self) -> ReplicaSetCounts | None:
        """The stable ReplicaSet, which may also be the new one; None if there is none."""
        return next(
            (
                replica_set
                for replica_set in self.replica_sets
                if replica_set.hash == self.state.stable_hash
            ),
            None,
        )

    @property
    def older_replica_sets(self) -> list[ReplicaSetCounts]:
        """The ReplicaSets that are neither new nor stable, the oldest first."""
        return [
            replica_set
            for replica_set in self.replica_sets
            if replica_set.hash not in (self.new_replica_set.hash, self.state.stable_hash)
        ]

    @property
    def is_promoted(self) -> bool:
        """Whether the ReplicaSet being rolled out is the stable one, so that no step is left."""
        return self.state.stable_hash == self.state.current_hash

    @property
    def step(self) -> CanaryStep | None:
        """The current canary step; None after the last step, or if there are no steps."""
        steps = self.item.canary.steps
        return steps[self.state.step_index] if self.state.step_index < len(steps) else None

    @property
    def scale_down_delay(self) -> int:
        """The seconds for which old pods stay after traffic has left them; 0 means forever."""
        configured = self.item.strategy_settings.scale_down_delay_seconds
        return _DEFAULT_DELAY_SECONDS if configured is None else configured

    @property
    def abort_delay_seconds(self) -> int:
        """The seconds for which new pods stay after an abort; 0 means forever."""
        configured = self.item.strategy_settings.abort_scale_down_delay_seconds
        return _DEFAULT_DELAY_SECONDS if configured is None else configured
