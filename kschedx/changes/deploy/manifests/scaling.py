"""Works out how many replicas an autoscaled workload has during and after an apply.

A manifest with `replicas: 2` overwrites the 10 that a HorizontalPodAutoscaler or KEDA has set, so
the workload drops to 2 until the autoscaler reacts. The load is taken to stay as it is, so the
autoscaler then returns to 10, within its new limits. `Scalers.scaling` computes these three numbers
for a workload.

Upstream: pkg/controller/podautoscaler/horizontal.go (v1.35.4); KEDA's
pkg/scaling/executor/scale_scaledobjects.go.
Differences: a manifest with more replicas than now is tested with its own number, although the
autoscaler would remove pods after some minutes.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from itertools import product

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record
from kschedx.base.words import format_count
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.input.files.other_resources import ReplicaRange
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import replicas_of, templates_of
from kschedx.model.snapshot.admission.field_owners import applying_tool
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of


class ReplicasReset(RiskFacts):
    """The facts on why an apply overwrites an autoscaler's replicas, from which a fix is chosen."""

    item: Object
    """The workload as the cluster has it."""
    stated: object
    """The replicas in the manifest; None if it has none."""
    is_server_side: bool
    has_annotation: bool
    """Whether the tool compares the manifest with the last applied one in an annotation."""


class Scaling(Record):
    """The replicas of an autoscaled workload before an apply, right after it, and in the end."""

    limits: ReplicaRange
    """The autoscaler, with its minimum and maximum."""
    replicas_before_apply: int
    """The replicas before the apply; 0 for a new workload."""
    replicas_after_apply: int
    """The replicas right after the apply."""
    final_replicas: int
    """The replicas once the autoscaler has reacted."""
    why_autoscaler_is_off: str = ""
    """A clause that says why the autoscaler does nothing after the apply; empty if it works."""
    cause: str = ""
    """A clause that says why the apply lowers the replicas; may be empty."""
    reset: ReplicasReset | None = None
    """The facts behind `cause`; None if there is no drop, or if the autoscaler is off."""

    @property
    def replicas_during_dip(self) -> int | None:
        """The replicas right after the apply, if they are fewer than before and at the end.

        None if the replicas do not dip.
        """
        return (
            self.replicas_after_apply
            if self.replicas_after_apply < min(self.replicas_before_apply, self.final_replicas)
            else None
        )

    @property
    def lowers_replicas(self) -> bool:
        """Whether the apply takes replicas away, for a while or for good."""
        return self.replicas_during_dip is not None or (
            bool(self.why_autoscaler_is_off)
            and self.replicas_after_apply < self.replicas_before_apply
        )

    @property
    def is_idle(self) -> bool:
        """Whether the workload has no pods until its autoscaler finds work for them."""
        return (
            self.replicas_before_apply == 0
            and self.replicas_after_apply == 0
            and self.final_replicas > 0
        )

    def describe_drop(self, name: ObjectName) -> str:
        """Return the clause that says how far the replicas drop."""
        replicas_after = format_count(self.replicas_after_apply, "replica")
        return f"{name} would drop from {self.replicas_before_apply} to {replicas_after}"

    @property
    def clause_after_drop(self) -> str:
        """A clause on what follows the drop."""
        if self.why_autoscaler_is_off:
            return f"it stays there, because {self.why_autoscaler_is_off}"
        return f"{self.limits.autoscaler_text} then has to scale it up again"

    def describe_tested_replicas(self, subject: str) -> str:
        """Return a clause on why the workload `subject` is tested with `final_replicas`."""
        replicas = format_count(self.final_replicas, "replica")
        scaler = self.limits.autoscaler_text
        if self.is_idle:
            return f"{subject} is tested with {replicas}, because {scaler} scales it from 0"
        verb = "sets" if self.replicas_during_dip is None else "returns to"
        return f"{subject} is tested with the {replicas} that {scaler} {verb}"


class Scalers(Record, dict=True):
    """Finds the autoscaler of each workload, among those of the cluster and of the manifests."""

    sync: Sync
    """The apply: the manifests, the cluster that they are written to, and what is pruned."""

    @cached_property
    def _written_scalers(self) -> tuple[ReplicaRange, ...]:
        """The autoscalers in the manifests."""
        return self.sync.manifests.replica_ranges

    @cached_property
    def _deleted_keys(self) -> set[tuple[str, str]]:
        """The keys of the autoscalers that the change deletes."""
        scalers = (item for item in self.sync.pruned if isinstance(item, HorizontalPodAutoscaler))
        return {ReplicaRange.of(item).autoscaler_key for item in scalers}

    @cached_property
    def _scaler_by_workload(self) -> Mapping[tuple[str, str, str], ReplicaRange]:
        """The autoscaler of each workload, by the workload's kind, namespace and name."""
        written_keys = {limits.autoscaler_key for limits in self._written_scalers}
        stored = [
            limits
            for _, limits in stored_scalers(self.sync.stored)
            if limits.autoscaler_key not in written_keys
        ]
        # If a workload has several, the last one wins. First come those that the change deletes,
        # then the others in the cluster, and then those in the manifests.
        stored.sort(key=lambda limits: limits.autoscaler_key not in self._deleted_keys)
        return {
            (limits.kind, limits.namespace, limits.name): limits
            for limits in (*stored, *self._written_scalers)
        }

    def stored_workloads(self) -> Iterator[tuple[Scalable, Source | None]]:
        """Yield each workload in the cluster that an autoscaler in the manifests scales.

        It comes with the file and line of that autoscaler.
        """
        for limits, kind in product(self._written_scalers, WORKLOADS):
            item = self.sync.stored.get(kind, f"{limits.namespace}/{limits.name}")
            if (
                isinstance(item, Scalable)
                and self._scaler_of(item) is limits
                and item not in self.sync.pruned
            ):
                yield item, limits.source

    def _scaler_of(self, item: Scalable) -> ReplicaRange | None:
        return self._scaler_by_workload.get(
            (item.kind.partition(".")[0], item.namespace, item.name)
        )

    def scaling(self, item: Scalable, before: Object | None) -> Scaling | None:
        """Return what becomes of the replicas of a workload; None if it has no autoscaler.

        `item` is the workload after the apply, and `before` its version in the cluster, if any.
        """
        limits = self._scaler_of(item)
        if limits is None:
            return None
        now = replicas_of(before) if before else 0
        applied = item.replicas
        if before is not None and self._keeps_replicas_without_field(before):
            applied = now
        # In the cluster that `check --no-cluster` invents, `now` comes from the old manifest. It
        # says nothing about the load, so the autoscaler has no reason to return to it.
        if self.sync.stored.is_invented and _replicas_in_manifest(
            item, self.sync.manifests.all_objects
        ):
            now = min(now, max(applied, limits.minimum))
        if why_off := self._why_off(limits, applied):
            return Scaling(limits, now, applied, applied, why_off)

        lowest = limits.minimum
        if before is None or templates_of(before) != templates_of(item):
            lowest = max(lowest, 1)  # pods of a new template must be able to start
        elif not now and not applied and not limits.source:
            # Limits without a `source` file are those of an HPA in the cluster. KEDA never gives
            # its HPA a minimum of 0, even if it scales the workload to 0.
            lowest = 0
        highest = max(limits.maximum, limits.minimum) if limits.scales_out else limits.minimum
        final = min(max(now, applied, lowest), highest)
        if before is None or applied >= now:
            return Scaling(limits, now, applied, final)
        cause, reset = self._cause_of_drop(before)
        return Scaling(limits, now, applied, final, cause=cause, reset=reset)

    def _why_off(self, limits: ReplicaRange, applied: int) -> str:
        """Return why the autoscaler leaves the `applied` replicas alone; empty if it works."""
        if limits.autoscaler_key in self._deleted_keys:
            return f"the change deletes {limits.autoscaler_text}"
        if limits.paused:
            return f"{limits.autoscaler_text} is paused"
        if not limits.scales_out and applied >= limits.minimum:
            return f"{limits.autoscaler_text} does not scale out"
        if not applied and not limits.starts_from_zero:
            return f"0 turns {limits.autoscaler_text} off"
        return ""

    def _keeps_replicas_without_field(self, before: Object) -> bool:
        """Return whether the autoscaler's replicas stay if a server-side apply drops `replicas`.

        This is a guess for snapshots that do not show the owners of fields. If the stored number is
        not that of the last manifest, the autoscaler has set it, and so owns the field.
        """
        owners = self.sync.field_owners(before)
        shows_owned_fields = owners.own is not None
        if not owners.server_side or shows_owned_fields:
            return False
        in_last_manifest = _replicas_in_manifest(before, self.sync.last_applied)
        in_new_manifest = _replicas_in_manifest(before, self.sync.manifests.all_objects)
        return in_new_manifest is None and in_last_manifest != replicas_of(before)

    def _cause_of_drop(self, before: Object) -> tuple[str, ReplicasReset]:
        """Return why the apply lowers the replicas, as a clause for the user and as facts."""
        owners = self.sync.field_owners(before)
        tool = applying_tool(owners)
        # Helm compares with its last release, and the others with an annotation.
        has_annotation = not tool.remembers_releases and not owners.server_side
        stated = _replicas_in_manifest(before, self.sync.manifests.all_objects)
        reset = ReplicasReset(before, stated, bool(owners.server_side), has_annotation)
        if stated is None:
            apply = "an apply" if owners.server_side else "a client-side apply"
            cause = f"the manifest no longer has replicas, so {apply} resets them this one time"
            return cause, reset
        return tool.resets_replicas, reset


def stored_scalers(cluster: Snapshot) -> Iterator[tuple[HorizontalPodAutoscaler, ReplicaRange]]:
    """Yield the cluster's HorizontalPodAutoscalers, which include KEDA's, with their limits."""
    for _, item in sorted(cluster.all(HorizontalPodAutoscaler).items()):
        yield item, ReplicaRange.of(item)


def _replicas_in_manifest(item: Object, manifests: Snapshot) -> object:
    """Return `spec.replicas` of the workload's manifest; None if there is no such value."""
    manifest = manifests.get(type(item), key_of(item))
    return (
        None
        if manifest is None
        else value_at(manifests.original_document(manifest), "spec.replicas")
    )
