"""Rollable: the base class of workloads that roll out a changed pod template.

It describes a rollout without running it: how many extra pods the strategy creates, how many pods
stay Ready, and how the strategy could be changed to need less room. Most members here are only a
default, which the kinds that differ override. The members that all workloads have are in
`workload.py`.
"""

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.strategy import StrategyChange
from kschedx.model.api.workloads.workload import REVISION_LABEL, Templated


class Rollable(Templated, frozen=True, kw_only=True):
    """A workload that rolls out a changed pod template, such as a Deployment or a StatefulSet."""

    revision_label: ClassVar[str] = REVISION_LABEL
    """The pod label whose value differs between revisions."""
    service_annotation: ClassVar[str] = ""
    """The annotation of the Services that the controller switches to each new revision.

    It is empty for a kind whose controller does not manage Services.
    """
    restart_is_rollout: ClassVar[bool] = True
    """Whether a restart changes the pod template, as `kubectl rollout restart` does."""

    @property
    def replaces_pods(self) -> bool:
        return True

    def with_templates_in(self, revision: Revision) -> Self:
        """Return a copy with the pod templates that the workload had in one of its revisions.

        They have no containers if the input does not show them.
        """
        metadata = revision.template.metadata
        labels = {k: v for k, v in metadata.labels.items() if k != self.revision_label}
        return self.with_template(
            replace(revision.template, metadata=replace(metadata, labels=labels))
        )

    @property
    def deletes_pods_of_members(self) -> bool:
        """Whether an operator itself deletes outdated pods, instead of their StatefulSets."""
        return False

    @property
    def stops_at_once_with_gate(self) -> int:
        """How many replicas a rollout stops at once with the gate MaxUnavailableStatefulSet.

        It is 0 if the rollout does not depend on that feature gate.
        """
        return 0

    @property
    def min_ready_seconds(self) -> int:
        """The time that a pod must be Ready before it counts as available."""
        return self._read("spec", "min_ready_seconds", 0)

    @property
    def strategy(self) -> object:
        """All settings that control the rollout, as one value that can be compared."""
        return None

    @property
    def strategy_summary(self) -> str:
        """The strategy in a few words for the user, such as "surge 1, unavailable 0"."""
        return ""

    @property
    def revision_names(self) -> tuple[str, str]:
        """The status's `currentRevision` and `updateRevision`; empty if it does not name them."""
        current = self._read("status", "current_revision", "")
        update = self._read("status", "update_revision", "")
        return current, update

    @property
    def reported_ready_pods(self) -> int:
        """The number of Ready pods in the status; 0 if kschedx does not read it for the kind."""
        return 0

    @property
    def progress_deadline(self) -> int | None:
        """The seconds without progress after which a rollout counts as failed; None if unset."""
        return None

    @property
    def is_rolling_out(self) -> bool:
        """Whether the status shows that some pods do not have the newest revision yet."""
        current, update = self.revision_names
        return update not in ("", current)

    @property
    def surge_pods(self) -> int:
        """The maximum number of pods beyond `replicas` during a rollout."""
        return 0

    @property
    def needs_spare_capacity(self) -> bool:
        """Whether a new pod must be available before any old pod may stop."""
        limits = self.replica_limits
        return limits is not None and limits.max_unavailable == 0 and self.surge_pods > 0

    @property
    def has_simple_rollout(self) -> bool:
        """Whether a capacity check can prove that the rollout completes, without a simulation.

        The check passes if each new pod fits on its old pod's node, and `surge_pods` extra pods fit
        in the cluster. If the check fails, the rollout is still simulated.
        """
        return False

    def ready_pods_kept(self, ready: int, pending_ordinal: int | None) -> int:
        """Return how many pods the update strategy keeps Ready during a rollout.

        The rollout starts with `ready` Ready pods and one Pending pod. `pending_ordinal` is that
        pod's ordinal, if it has one. The result is not limited to the range from 0 to `ready`.
        """
        return ready

    def with_limits(self, max_surge: int, max_unavailable: int) -> Self:
        """Return a copy with these limits. Each kind that has `replica_limits` implements it."""
        raise NotImplementedError

    def max_unavailable_of(self, pods: int) -> int:
        """Return how many pods may be unavailable in a rolling update, out of `pods` in total."""
        return self.replica_limits.max_unavailable if self.replica_limits else 1

    @property
    def takes_partition(self) -> bool:
        """Whether its controller replaces pods by ordinal, so that `with_partition` applies."""
        return self.numbers_pods_in_sequence and self.replaces_pods and not self.recreates

    def with_partition(self, partition: int) -> Self:
        """Return a copy with this partition. Kinds with `numbers_pods_in_sequence` implement it."""
        raise NotImplementedError

    def leaner_strategies(self) -> Iterator[StrategyChange]:
        """Yield changes of the strategy with which a rollout needs less room in the cluster.

        Lowering maxSurge with `with_limits` is not among them.
        """
        yield from ()

    def with_higher_max_unavailable(self, limit: int) -> StrategyChange | None:
        """Return the change that lets a rollout pass nodes that are down, or None.

        Only a kind with one pod on each node keeps counting the pods of such nodes.
        """
        return None

    def one_pod_at_a_time(self) -> Self:
        """Return a copy of this OnDelete workload, changed to replace its pods one at a time.

        This imitates a person who deletes the old pods by hand. Use it if `replaces_pods` is false.
        """
        return self


def as_rollable(item: Object | None) -> Rollable | None:
    """Return the object if it is a workload with rollouts, and otherwise None."""
    return item if isinstance(item, Rollable) else None


def strategy_of(item: Object | None) -> object:
    """Return the settings that say how a workload replaces its pods; None if it has no rollouts."""
    rollable = as_rollable(item)
    return None if rollable is None else rollable.strategy
