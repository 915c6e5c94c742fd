"""What one sync of Argo Rollouts' controller reads: the Rollout, its progress and ReplicaSets."""

from kschedx.base.record import Record
from kschedx.model.api.workloads.argo_rollout import ArgoRollout, CanaryStep, TrafficWeights
from kschedx.model.cluster.clock import Seconds

_DEFAULT_DELAY_SECONDS = 30


class SetSize(Record):
    """The pod counts of one ReplicaSet of a Rollout."""

    hash: str
    replicas: int
    available: int
    existing: int


class UpdateState(Record):
    """How far a Rollout's update has come.

    Its controller keeps this in the status and in Services.
    """

    stable: str = ""
    """The hash of the stable ReplicaSet; empty before the first pods are created."""
    current: str = ""
    """The hash of the ReplicaSet that is being rolled out."""
    step: int = 0
    """The index of the canary step; after the last step, the number of steps."""
    abort: bool = False
    promote_full: bool = False
    paused_at: Seconds | None = None
    """The time at which the present pause began; None if there is none."""
    controller_pause: bool = False
    """Whether the controller has paused. If so without `paused_at`, a person has promoted."""
    weights: TrafficWeights | None = None
    canary_service: str = ""
    """The hash that the canary Service selects."""
    active_service: str = ""
    """The hash that the stable Service selects, or the active one of blue-green."""
    past_preview: bool = False
    """Whether the preview of blue-green is over, so that the new ReplicaSet may get all pods."""


class SyncState(Record):
    """A Rollout and its ReplicaSets at the start of one sync."""

    item: ArgoRollout
    state: UpdateState
    sets: tuple[SetSize, ...]
    """All ReplicaSets of the Rollout, the oldest first."""
    new: SetSize
    """The ReplicaSet that has the Rollout's template."""

    @property
    def stable(self) -> SetSize | None:
        return next((each for each in self.sets if each.hash == self.state.stable), None)

    @property
    def older(self) -> list[SetSize]:
        """The ReplicaSets that are neither new nor stable, the oldest first."""
        return [each for each in self.sets if each.hash not in (self.new.hash, self.state.stable)]

    @property
    def promoted(self) -> bool:
        return self.state.stable == self.state.current

    @property
    def step(self) -> CanaryStep | None:
        steps = self.item.canary.steps
        return steps[self.state.step] if self.state.step < len(steps) else None

    @property
    def scale_down_delay(self) -> int:
        """The seconds for which old pods stay after traffic has left them; 0 means forever."""
        stated = self.item.settings.scale_down_delay_seconds
        return _DEFAULT_DELAY_SECONDS if stated is None else stated

    @property
    def abort_delay(self) -> int:
        """The seconds for which new pods stay after an abort; 0 means forever."""
        stated = self.item.settings.abort_scale_down_delay_seconds
        return _DEFAULT_DELAY_SECONDS if stated is None else stated
