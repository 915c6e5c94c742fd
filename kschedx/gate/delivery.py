"""Delivery: what a change of manifests writes to a cluster, and what it deletes there."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.api.meta import Object
from kschedx.api.node import Node
from kschedx.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.api.record import Record, field, replace
from kschedx.api.release import Release
from kschedx.api.storage import PersistentVolume
from kschedx.api.words import listed
from kschedx.api.workloads import Job, Namespace
from kschedx.cluster.references import ObjectName
from kschedx.ecosystem.deliverers import ARGO_CD, ARGO_CD_HOOK, UNKNOWN, has_option, release_of
from kschedx.gate.deletion import being_deleted
from kschedx.gate.targets import SAME, Target, targets
from kschedx.snapshot.admission.apply import Applier, has_all_fields
from kschedx.snapshot.admission.field_owners import FieldOwners, field_owners
from kschedx.snapshot.files.hooks import Hook, HookRules
from kschedx.snapshot.files.manifests import Manifests
from kschedx.snapshot.kinds import APPLIED, ROLLED_OUT
from kschedx.snapshot.snapshot import Snapshot, key_of

_OUTLIVE_DELETION: Final = (Namespace, Node, PersistentVolume)
"""Their deletion is not simulated."""
_IN_RELEASES: Final = (*APPLIED, LimitRange, PodDisruptionBudget, ResourceQuota)
"""The kinds that are looked for by their release. Controllers copy its name to others."""


class ManifestChange(Record):
    """What the user is about to apply."""

    manifests: Manifests
    base: Manifests | None = None
    """The manifests that were applied last."""
    prune: bool | None = None
    """Whether objects that the manifests no longer have are deleted; None leaves that to their deliverer."""


class Delivery(Record, dict=True):
    """One way in which a change may be applied."""

    before: Snapshot
    manifests: Manifests
    applier: Applier
    targets: tuple[Target, ...]
    pruned: tuple[Object, ...] = ()
    """Stored objects that the manifests no longer have, and that are deleted."""
    release: FieldOwners = field(default_factory=FieldOwners)
    """Who applied the stored workloads of these manifests, and how."""

    @cached_property
    def cluster(self) -> Snapshot:
        """Today's cluster once the deletions are sent: their pods are still stopping."""
        recreated = (target.replaces for target in self.targets if target.replaces is not None)
        return being_deleted(self.before, (*self.pruned, *recreated))

    @property
    def seem_unchanged(self) -> tuple[ObjectName, ...]:
        """Workloads in which neither the snapshot nor a base would show a change of arguments."""
        base = self.applier.base or Snapshot()
        return tuple(
            target.shown
            for target in self.targets
            if isinstance(target.before, ROLLED_OUT)
            and target.change == SAME
            and not has_all_fields(target.before, self.before)
            and base.get(type(target.before), key_of(target.before)) is None
        )

    def earlier_run(self, hook: Hook) -> Job | None:
        """Return the finished Job of the hook's earlier run, if the delete policy keeps it."""
        job = self.before.get(type(hook.item), key_of(hook.item))
        if not hook.keeps_earlier_run or not isinstance(job, Job) or job.status.active:
            return None
        return job if job.status.succeeded or job.status.failed else None

    def notes(self) -> Iterator[str]:
        """What is deleted, and what is assumed about the stored workloads."""
        yield from deletions(sorted(map(ObjectName.of, self.pruned)))
        if names := list(map(str, self.seem_unchanged)):
            yield (
                f"{listed(names)} {'does' if len(names) == 1 else 'do'} not roll out: the snapshot "
                f"has no environment variables, commands or probes, so only --base shows a change "
                f"of them"
            )


def deletions(names: Sequence[ObjectName]) -> tuple[str, ...]:
    """A sentence about the objects that a change deletes, if there are any."""
    return (f"the change deletes {listed(list(map(str, names)))}",) if names else ()


def deliver(
    change: ManifestChange, today: Snapshot, server: Release, *, removes_in_doubt: bool = False
) -> Delivery:
    """`removes_in_doubt`: a field or an object goes if it is not known whether it does."""
    last = _applied_last(change, today)
    stored = [
        before
        for item in (*change.manifests.items, *last)
        if isinstance(item, APPLIED) and (before := today.get(type(item), key_of(item))) is not None
    ]
    owners = (field_owners(item, today) for item in stored)
    release = next((each for each in owners if each.deliverer is not UNKNOWN), FieldOwners())
    deliverer = release.deliverer
    if deliverer is UNKNOWN and any(
        ARGO_CD_HOOK in item.metadata.annotations for item in change.manifests.items
    ):
        deliverer = ARGO_CD
    rules = HookRules(deliverer, upgrades=bool(stored))
    manifests = replace(change.manifests, hook_rules=rules)
    base = None if change.base is None else change.base.written
    applier = Applier(today, manifests.written, server, base, removes_in_doubt)
    delivery = Delivery(today, manifests, applier, targets(manifests, applier), release=release)
    return replace(delivery, pruned=tuple(_pruned(change, last, delivery)))


def _applied_last(change: ManifestChange, today: Snapshot) -> list[Object]:
    """The objects of the base; without one, the stored objects of the same Helm release."""
    if change.base is not None:
        return list(change.base.items)
    releases = {
        (item.namespace, name)
        for item in change.manifests.items
        if (name := release_of(item, today.get(type(item), key_of(item))))
    }
    stored = (item for kind in _IN_RELEASES for item in today.all(kind).values() if releases)
    return [item for item in stored if (item.namespace, release_of(item, item)) in releases]


def _pruned(change: ManifestChange, last: Sequence[Object], delivery: Delivery) -> Iterator[Object]:
    for item in last:
        kind, key = type(item), key_of(item)
        stored = delivery.before.get(kind, key)
        if (
            stored is None
            or isinstance(stored, _OUTLIVE_DELETION)
            or change.manifests.written.get(kind, key) is not None
            or delivery.manifests.hook_rules.events(item)
        ):
            continue
        owners = field_owners(stored, delivery.before)
        deliverer = (owners if isinstance(stored, APPLIED) else delivery.release).deliverer
        # Without a base, the manifests may be only a part of their release.
        certain = deliverer.keeps_releases and change.base is not None
        by_default = certain or delivery.applier.removes_in_doubt
        kept = owners.kept or has_option(item, *deliverer.keep)
        if not kept and (by_default if change.prune is None else change.prune):
            yield stored


class Doubt(Record):
    """A change that may be applied in two ways."""

    removing: Delivery
    """The way in which all goes that may go."""
    reasons: Sequence[str]
    """What is not known, and how to make it known."""


def doubt_about(keeping: Delivery, change: ManifestChange) -> Doubt | None:
    """None if it is known what the change removes."""
    removing = deliver(change, keeping.before, keeping.applier.server, removes_in_doubt=True)
    pairs = zip(keeping.targets, removing.targets, strict=False)
    changed = [str(one.shown) for one, other in pairs if one != other]
    pruned = [str(ObjectName.of(item)) for item in removing.pruned if item not in keeping.pruned]
    reasons = []
    if changed:
        remedy = "A new snapshot or the live cluster" if change.base else "--base"
        reasons.append(
            f"It is not known which fields of {listed(changed)} were applied last, or how. "
            f"{remedy} shows that."
        )
    if pruned:
        reasons.append(
            f"It is not known whether {keeping.release.deliverer.name} deletes {listed(pruned)}, "
            f"which the manifests no longer have. Use {'' if change.base else '--base, '}--prune or "
            f"--no-prune."
        )
    return Doubt(removing, reasons) if reasons else None
