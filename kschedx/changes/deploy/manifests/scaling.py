"""The replicas of a workload that a HorizontalPodAutoscaler or KEDA scales, through an apply.

An apply may overwrite the autoscaler's number. The load is taken to stay as it is, so the
autoscaler returns to that number, within its new limits.

Upstream: pkg/controller/podautoscaler/horizontal.go (v1.35.4); KEDA's
pkg/scaling/executor/scale_scaledobjects.go.
Differences: a manifest with more replicas than now is tested with its own number, although the
autoscaler would remove pods after some minutes.
"""

from collections.abc import Iterator, Mapping
from itertools import product

from kschedx.base.record import Record, cached_property
from kschedx.base.words import format_count
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.ownership import replicas_of, templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.files.other_resources import ReplicaRange
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of


class ReplicasReset(RiskFacts):
    """How an apply comes to overwrite the autoscaler's number."""

    item: Object
    stated: object
    """The replicas in the manifest; None if it has none."""
    is_server_side: bool
    has_annotation: bool
    """Whether the tool compares the manifest with the last applied one in an annotation."""


class Scaling(Record):
    """The replicas of an autoscaled workload before an apply, right after it, and in the end."""

    limits: ReplicaRange
    now: int
    applied: int
    final: int
    why_off: str = ""
    """A clause that says why the autoscaler does nothing after the apply; empty if it works."""
    cause: str = ""
    """A clause on the apply that lowers the number; may be empty."""
    reset: ReplicasReset | None = None

    @property
    def dip(self) -> int | None:
        """The number right after the apply, if it is lower than before and than in the end."""
        return self.applied if self.applied < min(self.now, self.final) else None

    @property
    def drops(self) -> bool:
        """Whether the apply takes replicas away, for a while or for good."""
        return self.dip is not None or (bool(self.why_off) and self.applied < self.now)

    @property
    def is_idle(self) -> bool:
        """Whether the workload has no pods until its autoscaler finds work for them."""
        return self.now == self.applied == 0 < self.final

    def drop(self, name: ObjectName) -> str:
        """Return the clause that says how far the replicas drop."""
        return f"{name} would drop from {self.now} to {format_count(self.applied, 'replica')}"

    @property
    def afterwards(self) -> str:
        """A clause on what follows the drop."""
        if self.why_off:
            return f"it stays there, because {self.why_off}"
        return f"{self.limits.scaler} then has to scale it up again"

    def tested_with(self, subject: str) -> str:
        """Return the clause that says why the tested number is not the applied one."""
        replicas = format_count(self.final, "replica")
        scaler = self.limits.scaler
        if self.is_idle:
            return f"{subject} is tested with {replicas}, because {scaler} scales it from 0"
        verb = "sets" if self.dip is None else "returns to"
        return f"{subject} is tested with the {replicas} that {scaler} {verb}"


class Scalers(Record, dict=True):
    """The autoscalers of the cluster and of the manifests."""

    sync: Sync

    @cached_property
    def _written(self) -> tuple[ReplicaRange, ...]:
        return self.sync.manifests.replica_ranges

    @cached_property
    def _deleted(self) -> set[tuple[str, str]]:
        scalers = (item for item in self.sync.pruned if isinstance(item, HorizontalPodAutoscaler))
        return {ReplicaRange.of(item).key for item in scalers}

    @cached_property
    def _by_workload(self) -> Mapping[tuple[str, str, str], ReplicaRange]:
        """The autoscaler of each workload. That of the manifests wins, and a deleted one loses."""
        rewritten = {limits.key for limits in self._written}
        stored = (each for _, each in stored_scalers(self.sync.stored))
        kept = (limits for limits in stored if limits.key not in rewritten)
        ranges = (*sorted(kept, key=lambda r: r.key not in self._deleted), *self._written)
        return {(limits.kind, limits.namespace, limits.name): limits for limits in ranges}

    def stored_workloads(self) -> Iterator[tuple[Scalable, Source | None]]:
        """Yield the stored workloads that the manifests' autoscalers name, with their places."""
        for limits, kind in product(self._written, WORKLOADS):
            item = self.sync.stored.get(kind, f"{limits.namespace}/{limits.name}")
            if (
                isinstance(item, Scalable)
                and self._of(item) is limits
                and item not in self.sync.pruned
            ):
                yield item, limits.source

    def _of(self, item: Scalable) -> ReplicaRange | None:
        return self._by_workload.get((item.kind.partition(".")[0], item.namespace, item.name))

    def scaling(self, item: Scalable, before: Object | None) -> Scaling | None:
        """Return what becomes of the replicas of an applied workload; None if nothing scales it."""
        limits = self._of(item)
        if limits is None:
            return None
        now = replicas_of(before) if before else 0
        applied = item.replicas
        if before is not None and self._survives_removal(before):
            applied = now
        if self.sync.stored.assumed_nodes and _stated(item, self.sync.manifests.written):
            now = min(now, max(applied, limits.minimum))  # the base's number shows no load
        if why_off := self._why_off(limits, applied):
            return Scaling(limits, now, applied, applied, why_off)
        lowest = limits.minimum
        if before is None or templates_of(before) != templates_of(item):
            lowest = max(lowest, 1)  # pods of a new template must be able to start
        elif not now and not applied and not limits.source:
            lowest = 0  # KEDA's HPA never has a minimum of 0
        highest = max(limits.maximum, limits.minimum) if limits.scales_out else limits.minimum
        final = min(max(now, applied, lowest), highest)
        if before is None or applied >= now:
            return Scaling(limits, now, applied, final)
        return Scaling(limits, now, applied, final, "", *self._cause_of_drop(before))

    def _why_off(self, limits: ReplicaRange, applied: int) -> str:
        if limits.key in self._deleted:
            return f"the change deletes {limits.scaler}"
        if limits.paused:
            return f"{limits.scaler} is paused"
        if not limits.scales_out and applied >= limits.minimum:
            return f"{limits.scaler} does not scale out"
        return "" if applied or limits.starts_from_zero else f"0 turns {limits.scaler} off"

    def _survives_removal(self, before: Object) -> bool:
        """Return whether a server-side apply without `replicas` keeps the autoscaler's number.

        This is for snapshots without field owners. If the number is not the base's, the
        autoscaler has set it and owns the field.
        """
        owners = self.sync.owners(before)
        if not owners.server_side or owners.own is not None:
            return False
        last = _stated(before, self.sync.last)
        return _stated(before, self.sync.manifests.written) is None and last != replicas_of(before)

    def _cause_of_drop(self, before: Object) -> tuple[str, ReplicasReset]:
        """Return the cause of a drop, as a clause and as facts."""
        owners = self.sync.owners(before)
        tool = owners.deploy_tool
        # Helm compares with its last release, and the others with an annotation.
        has_annotation = not tool.keeps_releases and not owners.server_side
        stated = _stated(before, self.sync.manifests.written)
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


def _stated(item: Object, manifests: Snapshot) -> object:
    """Return `replicas` as the workload's manifest has it; None if it does not."""
    manifest = manifests.get(type(item), key_of(item))
    return None if manifest is None else value_at(manifests.original(manifest), "spec.replicas")
