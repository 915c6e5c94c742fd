"""The types of the facts that a snapshot file saves about an object.

A snapshot has only some fields of each object. What kschedx needs of the others, such as when a
workload last got more replicas, is worked out before saving and kept in `ObjectFacts`.

These types are part of the file format: a field may be added, but not renamed or removed.
"""

from typing import Final

from kschedx.model.api.meta import Struct
from kschedx.model.api.quantity import Quantity, is_quantity, to_milli

UTILIZATION: Final = "averageUtilization"
AVERAGE: Final = "averageValue"


class ManagerWrite(Struct, frozen=True):
    """The last write of one field manager."""

    manager: str
    """The manager's name; empty if it is unknown, as for a taint, or is no plain name."""
    time: str
    """The time of its last write of any of its fields."""
    fields: tuple[str, ...] = ()
    """The fields that it owns, such as "spec.taints" or "metadata.labels.pool"."""


class LastChange(Struct, frozen=True):
    """The last change of an object's limiting fields, such as a quota's `spec.hard`."""

    write: ManagerWrite | None = None
    """The last write of the limiting fields; None if managedFields show none after the creation."""
    is_time_certain: bool = False
    """Whether the limiting fields were certainly written at the time of `write`.

    managedFields have one time per field manager, so the manager must own no other field.
    """
    hard: dict[str, Quantity] = {}
    """The amounts of a quota in its last applied manifest, where they differ from today's."""


class ReplicaGrowth(Struct, frozen=True):
    """The last rise in the replicas of one workload."""

    before: int
    """The earlier number of replicas."""
    at: str
    """The time of the rise. Unless `is_time_certain`, the rise may have been earlier."""
    is_time_certain: bool = True
    is_count_certain: bool = True
    """False if the workload may have had even fewer replicas."""


class ScalingStep(Struct, frozen=True):
    """One change of a ReplicaSet's replicas, from `before` to `after`, at the timestamp `at`."""

    at: str
    replica_set: str
    """The name of the ReplicaSet; empty if it no longer exists."""
    before: int
    after: int


class Measure(Struct, frozen=True):
    """One metric of an HPA, with its target and its current value."""

    name: str
    field: str
    """The kind of target, as the API names it: averageUtilization, averageValue or value."""
    target: str
    current: str = ""
    """A quantity, like `target`; empty if it is not known."""
    container: str = ""
    """The container that is measured; empty if the metric is not about a single container."""

    @property
    def ratio_to_target(self) -> float | None:
        """The current value as a multiple of the target; None if that is not known."""
        if not (
            is_quantity(self.current) and is_quantity(self.target) and to_milli(self.target) > 0
        ):
            return None
        return to_milli(self.current) / to_milli(self.target)

    @property
    def clause(self) -> str:
        """Words such as "cpu is at 90% of the request, and the target is 70%"."""
        name = f"{self.name} of container {self.container}" if self.container else self.name
        percent = "%" if self.field == UTILIZATION else ""
        basis = {UTILIZATION: " of the request", AVERAGE: " per pod"}.get(self.field, "")
        if self.ratio_to_target is None:
            return f"its target for {name} is {self.target}{percent}{basis}"
        current = f"{self.current}{percent}{basis}"
        return f"{name} is at {current}, and the target is {self.target}{percent}"


class ScalerStatus(Struct, frozen=True):
    """The metrics of an HPA, and the time at which it last scaled."""

    measures: tuple[Measure, ...] = ()
    scaled_at: str = ""
    """When the HPA last changed the number of replicas; empty if that is not known."""
