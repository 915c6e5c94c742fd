"""The cluster after the manifests are applied, simulated until nothing changes any more.

New workloads, bare pods and changes of size are written at the same time, so they compete for the
same capacity. Changed pod templates are not written at first. Each is simulated later as a rollout
that starts from this state.

Quota usage is calculated from the existing pods.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from kschedx.api.core import ServiceAccount
from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.release import Release
from kschedx.api.storage import PersistentVolume, PersistentVolumeClaim, PersistentVolumeStatus
from kschedx.api.workloads.job import CronJob
from kschedx.api.workloads.workload import Workload
from kschedx.base.record import Record, cached_property, replace
from kschedx.check.delivery import Delivery
from kschedx.check.targets import (
    CHANGED,
    NEW,
    SAME,
    SCALED,
    WITH_PODS,
    CheckTarget,
    changes_only_images,
    only_grows,
    workloads_of,
)
from kschedx.cluster.mutations.new_pod import admit_pod, next_pod_of
from kschedx.cluster.ownership import Owner
from kschedx.cluster.pod_creation import CreationRefusal, refusals
from kschedx.cluster.references import ObjectName
from kschedx.cluster.workload import jobs_of, state_of
from kschedx.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.simulate.change import Apply, Change, CreateClaims, CreatePod, MarkNew, Settle, Step
from kschedx.simulate.conditions import Conditions
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.effect import Effect
from kschedx.simulate.end_state import read_outcome
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.orders import Choices
from kschedx.simulate.run import Result, run
from kschedx.simulate.sampling import sample_effects
from kschedx.simulate.world import World
from kschedx.snapshot import kinds
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.admission.defaults import apply_defaults
from kschedx.snapshot.snapshot import Snapshot, key_of

_CREATED_IN_SIMULATION = frozenset({*WITH_PODS, PersistentVolumeClaim})
"""The kinds of objects that the simulation creates itself, so that controllers react."""


class Applied(Record, dict=True):
    """The result of applying the manifests to a simulated cluster."""

    delivery: Delivery
    with_non_workloads: Snapshot
    """The cluster with the manifests applied, except for their workloads and volume claims.

    The objects that the change deletes are already gone.
    """
    refused: Mapping[ObjectName, tuple[CreationRefusal, ...]]
    """The workloads whose pods the API server rejects, with the reasons."""
    doubts: Mapping[ObjectName, CreationRefusal]
    """The workloads with a recorded refusal that may or may not last."""
    control_plane: ControlPlane
    with_fixes: bool
    """Whether to search for fixes.

    Fixes are not needed when checking the manifests of --base, whose findings are only used for
    comparison.
    """
    rolling: tuple[CheckTarget, ...] = ()
    """The changed workloads that are rolled out too, after the new pods have been placed."""

    @cached_property
    def result(self) -> Result:
        return run(self.control_plane, self.with_non_workloads, self.change())

    def effects_of(self, owner: Owner) -> tuple[Effect, ...]:
        """Return what the pods of one workload do to others, over several orders of events."""

        def in_order(choices: Choices) -> tuple[Effect, ...] | None:
            world = run(self.control_plane, self.with_non_workloads, self.change(), choices).world
            return read_outcome(world, owner).effects if world.settled else None

        return sample_effects(
            [read_outcome(self.world, owner).effects], in_order, self.result
        ).effects

    @property
    def world(self) -> World:
        """The simulated cluster in its final state. It must not be changed."""
        return self.result.world

    def change(self) -> Change:
        """Create and scale the workloads, and then roll out those in `rolling`."""
        release, new = self.control_plane.server, list(self.new_or_scaled)
        claims = self.delivery.manifests.objects.all(PersistentVolumeClaim).values()
        admission = Admission(self.with_non_workloads, release)
        pods = (target.item for target in new if isinstance(target.item, Pod))
        smaller = [t for t in self.targets if t.change == SAME and t.item is not t.before]
        steps: list[Step] = [
            MarkNew(tuple(target.owner for target in new if target.change == NEW)),
            *(CreatePod(admit_pod(pod, admission, f"applied-{pod.key}")) for pod in pods),
            Apply(tuple(workloads_of((*smaller, *new)))),
            Settle(),
        ]
        if self.rolling:
            steps += Apply(tuple(workloads_of(self.rolling)), deletes_old_pods=True), Settle()
        return Change(
            tuple(steps),
            conditions=Conditions(syncs_ready_daemons=False),
            setup=(CreateClaims(tuple(apply_defaults(claim, release) for claim in claims)),),
        )

    @property
    def before(self) -> Snapshot:
        return self.delivery.before

    @property
    def targets(self) -> tuple[CheckTarget, ...]:
        return self.delivery.targets

    @property
    def manifest_budgets(self) -> set[ObjectName]:
        budgets = self.delivery.manifests.objects.all(PodDisruptionBudget)
        return set(map(ObjectName.of, budgets.values()))

    def pods(self, target: CheckTarget) -> list[LivePod]:
        if target.is_bare_pod:
            live = self.world.store.pods.get(key_of(target.item))
            return [] if live is None else [live]
        pods = self.world.store.pods_of_workload(target.owner)
        if target.workload and target.workload.named_pods and target.before is None:
            # The resource may own running pods too, which are no part of this workload.
            names = {pod.name for pod in target.workload.named_pods}
            return [live for live in pods if live.pod.name in names]
        return pods

    def refused_pods(self, target: CheckTarget, refusal: CreationRefusal | None) -> Iterator[str]:
        """Yield the names of an operator's pods that the API server rejects for this reason."""
        item = target.item
        if isinstance(item, Workload) and refusal is not None:
            admission = Admission(self.with_non_workloads, self.control_plane.server)
            for pod in item.named_pods:
                why = refusals(next_pod_of(item, admission, pod.template), admission, item)
                if any(each.message == refusal.message for each in why):
                    yield pod.name

    @cached_property
    def by_pod(self) -> Mapping[str, CheckTarget]:
        """A map from each pod's "namespace/name" to its workload in the manifests."""
        return {live.key: target for target in self.targets for live in self.pods(target)}

    @property
    def new_or_scaled(self) -> Iterator[CheckTarget]:
        """The simulated workloads that the manifests create or scale up."""
        return self._simulated(NEW, SCALED)

    @property
    def changed(self) -> Iterator[CheckTarget]:
        """The simulated workloads for which the manifests start a rollout."""
        return self._simulated(CHANGED)

    def _simulated(self, *changes: str) -> Iterator[CheckTarget]:
        """Yield the targets with these changes, unless their pods are refused or not simulated."""
        for target in (each for each in self.targets if each.change in changes):
            if target.shown not in self.refused and not target.why_not_simulated:
                yield target

    @property
    def after(self) -> Snapshot:
        """A snapshot of the cluster at the end of the simulation."""
        return self.result.snapshot

    @cached_property
    def rolled_out(self) -> Applied:
        """The result of a simulation that also rolls out the changed workloads."""
        rolling = [target for target in self.changed if not changes_only_images(target)]
        return replace(self, rolling=tuple(rolling)) if rolling else self

    @cached_property
    def for_new_pods(self) -> Applied:
        """The simulation in which to check the pods of new and scaled-up workloads.

        Normally this is `self`. It is `rolled_out` if some new pods do not run in `self`, because
        rollouts may free capacity for them. For that, all pods of the changed workloads must run in
        `rolled_out`.
        """
        if self.all_run(self.new_or_scaled) or all(map(only_grows, self.changed)):
            return self
        return self.rolled_out if self.rolled_out.all_run(self.changed) else self

    def all_run(self, targets: Iterable[CheckTarget]) -> bool:
        """Return whether all pods of these workloads are created and become Ready."""
        blocked = set(map(self.world.store.top_owner, self.world.blocked.reasons))
        return all(
            target.owner not in blocked and all(live.ready for live in self.pods(target))
            for target in targets
        )

    @cached_property
    def room_to_spare(self) -> CapacityProof:
        """A quick check that the cluster has enough spare capacity for a rollout to complete.

        If it passes, the rollout does not have to be simulated.
        """
        return CapacityProof(self.control_plane, self.after)


def apply(delivery: Delivery, control_plane: ControlPlane, *, with_fixes: bool = True) -> Applied:
    """Apply the manifests to a simulated cluster, and run it until nothing changes any more."""
    release = control_plane.server
    cluster = apply_non_workloads(delivery, release)
    admission = Admission(cluster, release)
    refused, doubts = {}, {}
    for target in delivery.targets:
        found = list(_refusals_of(target, admission, control_plane))
        if certain := {refusal.message: refusal for refusal in found if refusal.is_certain}:
            refused[target.shown] = tuple(certain.values())
        elif found:
            doubts[target.shown] = found[0]
    applied = Applied(delivery, cluster, refused, doubts, control_plane, with_fixes)
    _ = applied.result  # now, so that no search is charged for it
    return applied


def _refusals_of(
    target: CheckTarget, admission: Admission, plane: ControlPlane
) -> Iterator[CreationRefusal]:
    """Yield the refusals of a target's pods.

    An unchanged one has some only if it lacks pods now.
    """
    item, cluster = target.item, admission.snapshot
    reporter = recorded_for(target, cluster)
    if target.change != SAME:
        yield from plane.refusals.of(item, admission, reporter)
        return
    if target.workload is not None and not target.why_not_simulated:
        causes = state_of(cluster, target.workload, admission.server).not_created
        yield from (cause for cause in causes if isinstance(cause, CreationRefusal))
    yield from filter(None, [plane.refusals.reported(reporter, item, cluster)])


def recorded_for(target: CheckTarget, cluster: Snapshot) -> Owner:
    """Return the workload whose controller reports on the target. For a CronJob that is a Job."""
    shown = target.shown
    cron = cluster.get(CronJob, f"{shown.namespace}/{shown.name}")
    jobs = jobs_of(cron, cluster) if cron is not None and shown.kind == cron.kind_name else ()
    return Owner.of(jobs[-1]) if jobs else target.owner


def apply_non_workloads(delivery: Delivery, server: Release) -> Snapshot:
    """Return the cluster after the deletions, with the manifests' objects applied.

    Workloads, pods and volume claims are left out, because the simulation creates them.
    """
    cluster = delivery.cluster
    unread = {kind.name for kind in kinds.ALL if not cluster.read(kind.type_if_loaded)}
    snapshot = replace(cluster, unread=cluster.unread | unread)
    for kind, items in delivery.manifests.objects.objects.items():
        if kind not in _CREATED_IN_SIMULATION:
            snapshot = snapshot.with_objects(
                _stored(item, delivery, server) for item in items.values()
            )
    accounts = delivery.manifests.service_accounts
    return snapshot.with_objects(
        cluster.get(ServiceAccount, key_of(account)) or account for account in accounts
    )


def _stored(manifest: Object, delivery: Delivery, server: Release) -> Object:
    """Return what the cluster has after the write of a manifest."""
    before = delivery.cluster.get(type(manifest), key_of(manifest))
    if before is not None:
        write = delivery.sync.write_of(manifest)
        return (write and write.new) or before
    item = apply_defaults(manifest, server)
    if isinstance(item, PersistentVolume):  # its controller ends the phase Pending at once
        return replace(item, status=PersistentVolumeStatus(phase="Available"))
    return item
