"""Applying: the scenario of a delivery, which is simulated until nothing changes any more.

New workloads, bare pods and changes of size are written at the same time, so they compete for the
same capacity. Changed pod templates are not written. A repository may change hundreds of them, so
each rollout is proved harmless, or else assessed as a change that starts from this state.

Quota usage is calculated from the existing pods.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Self

from kschedx.base.record import Record, cached_property, field, replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import (
    CHANGED,
    MAX_ROLLOUTS_WITH_ARRIVALS,
    NEW,
    SAME,
    SCALED,
    WITH_PODS,
    Target,
    changes_only_images,
    only_grows,
    start_obstacles,
    workloads_of,
)
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.scenarios.rollout.new_pods import extra_pods
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.storage import (
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeStatus,
)
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Rollable, Workload, runs_to_completion
from kschedx.model.cluster.mutations.new_pod import admit_pod, next_pod_of
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.placement import HOSTNAME, ZONE
from kschedx.model.cluster.pod_creation import CreationRefusal, refusals
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.cluster.workload import jobs_of, state_of
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.change import (
    Apply,
    Change,
    CreateClaims,
    CreatePod,
    MarkNew,
    Settle,
    Step,
)
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.sampling import sample_effects
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.world import World

_CREATED_IN_SIMULATION = frozenset({*WITH_PODS, PersistentVolumeClaim})
"""The kinds of objects that the simulation creates itself, so that controllers react."""
_START_SECONDS = 120
"""More than a simulated pod takes to start, apart from the delays that it states."""
_LABELS_OF_KUBELET = (ZONE, "kubernetes.io/os", "kubernetes.io/arch")
"""The labels that a node has whatever its manifest says, beside its host name."""


class ManifestApply(Scenario, kw_only=True):
    """The workloads and claims of a delivery. `snapshot` has its other objects and deletions."""

    plan: ApplyPlan
    refused: Mapping[ObjectName, tuple[CreationRefusal, ...]] = field(default_factory=dict)
    """The workloads whose pods the API server rejects, with the reasons."""
    doubts: Mapping[ObjectName, CreationRefusal] = field(default_factory=dict)
    """The workloads with a recorded refusal that may or may not last."""
    rolling: tuple[Target, ...] = ()
    """The changed workloads that are rolled out too, after the new pods have been placed."""

    @classmethod
    def of(cls, plan: ApplyPlan, plane: ControlPlane) -> Self:
        cluster = apply_non_workloads(plan, plane.server)
        admission = Admission(cluster, plane.server)
        refused, doubts = {}, {}
        for target in plan.targets:
            found = list(_refusals_of(target, admission, plane))
            if certain := {refusal.message: refusal for refusal in found if refusal.is_certain}:
                refused[target.shown] = tuple(certain.values())
            elif found:
                doubts[target.shown] = found[0]
        return cls(plane, cluster, plan=plan, refused=refused, doubts=doubts)

    def simulate(self, choices: Choices | None = None) -> SimulatedApply:
        return SimulatedApply(self, run(self.control_plane, self.snapshot, self.change(), choices))

    def change(self) -> Change:
        """Create and scale the workloads, and then roll out those in `rolling`."""
        release, new = self.control_plane.server, list(self.simulated(NEW, SCALED))
        claims = self.plan.manifests.objects.all(PersistentVolumeClaim).values()
        admission = Admission(self.snapshot, release)
        pods = (target.item for target in new if isinstance(target.item, Pod))
        jobs = (t for t in (*self.plan.without_new_pods, *new) if runs_to_completion(t.item))
        steps: list[Step] = [
            MarkNew(tuple({t.owner: None for t in (*(t for t in new if t.change == NEW), *jobs)})),
            *(CreatePod(admit_pod(pod, admission, f"applied-{pod.key}")) for pod in pods),
            Apply(tuple(workloads_of((*self.plan.without_new_pods, *new)))),
            Settle(),
        ]
        if self.rolling:
            steps += Apply(tuple(workloads_of(self.rolling)), deletes_old_pods=True), Settle()
        return Change(
            tuple(steps),
            conditions=Conditions(syncs_ready_daemons=False),
            setup=(CreateClaims(tuple(apply_defaults(claim, release) for claim in claims)),),
        )

    def simulated(self, *changes: str) -> Iterator[Target]:
        """Yield the targets with these changes, unless their pods are refused or not simulated."""
        for target in (each for each in self.plan.targets if each.change in changes):
            if target.shown not in self.refused and not target.why_not_simulated:
                yield target


class SimulatedApply(Record, dict=True):
    """The cluster with the written workloads, in one order of events."""

    scenario: ManifestApply
    result: Result

    @property
    def world(self) -> World:
        """The simulated cluster in its final state. It must not be changed."""
        return self.result.world

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """The effects on the workloads that get smaller. `effects_of` has those of new pods."""
        owners = {target.owner for target in self.plan.without_new_pods}
        reader = replace(self.result.reader, subjects=owners)
        effects = map(reader.effect, sorted(owners & self.world.store.workloads.keys()))
        return tuple(each for each in effects if not each.disruptions)

    @property
    def succeeds(self) -> bool:
        return self.all_run(self.new_or_scaled)

    def effects_of(self, owner: Owner) -> tuple[Effect, ...]:
        """Return what the pods of one workload do to others, over several orders of events."""

        def in_order(choices: Choices) -> tuple[Effect, ...] | None:
            world = self.scenario.simulate(choices).world
            return read_outcome(world, owner).effects if world.settled else None

        return sample_effects(
            [read_outcome(self.world, owner).effects], in_order, self.result
        ).effects

    @property
    def plan(self) -> ApplyPlan:
        return self.scenario.plan

    @property
    def control_plane(self) -> ControlPlane:
        return self.scenario.control_plane

    @property
    def before(self) -> Snapshot:
        return self.plan.before

    @property
    def with_non_workloads(self) -> Snapshot:
        """The cluster after the deletions, with all written objects but workloads and claims."""
        return self.scenario.snapshot

    @property
    def targets(self) -> tuple[Target, ...]:
        return self.plan.targets

    def pods(self, target: Target) -> list[LivePod]:
        return target.pods_in(self.world)

    def refused_pods(self, target: Target, refusal: CreationRefusal | None) -> Iterator[str]:
        """Yield the names of an operator's pods that the API server rejects for this reason."""
        item = target.item
        if isinstance(item, Workload) and refusal is not None:
            admission = Admission(self.with_non_workloads, self.control_plane.server)
            for pod in item.named_pods:
                why = refusals(next_pod_of(item, admission, pod.template), admission, item)
                if any(each.message == refusal.message for each in why):
                    yield pod.name

    @cached_property
    def by_name(self) -> Mapping[ObjectName, Target]:
        return {target.shown: target for target in self.targets}

    @cached_property
    def by_pod(self) -> Mapping[str, Target]:
        """A map from each pod's "namespace/name" to its workload in the manifests."""
        return {live.key: target for target in self.targets for live in self.pods(target)}

    @property
    def new_or_scaled(self) -> Iterator[Target]:
        """The simulated workloads that the manifests create or scale up."""
        return self.scenario.simulated(NEW, SCALED)

    @property
    def changed(self) -> Iterator[Target]:
        """The simulated workloads whose rollouts are still to come."""
        return self.scenario.simulated(CHANGED)

    @property
    def after(self) -> Snapshot:
        """A snapshot of the cluster at the end of the simulation."""
        return self.result.snapshot

    @cached_property
    def rolled_out(self) -> SimulatedApply:
        """The result of a simulation that also rolls out the changed workloads."""
        rolling = [target for target in self.changed if not changes_only_images(target)]
        return replace(self.scenario, rolling=tuple(rolling)).simulate() if rolling else self

    @cached_property
    def for_new_pods(self) -> SimulatedApply:
        """The simulation in which to check the pods of new and scaled-up workloads.

        Normally this is `self`. It is `rolled_out` if some new pods do not run in `self`, because
        rollouts may free capacity for them. For that, all pods of the changed workloads must run in
        `rolled_out`.
        """
        if self.all_run(self.new_or_scaled) or all(map(only_grows, self.changed)):
            return self
        return self.rolled_out if self.rolled_out.all_run(self.changed) else self

    def all_run(self, targets: Iterable[Target]) -> bool:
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
        extra = extra_pods(self.control_plane, self.after) if self.tests_arrivals else None
        return CapacityProof(self.control_plane, self.after, extra)

    @cached_property
    def start_obstacles(self) -> Mapping[ObjectName, Sequence[StartObstacle]]:
        return start_obstacles(self.targets, self.world, before_pods_start=True)

    @cached_property
    def proved_rollouts(self) -> Collection[ObjectName]:
        """The changed workloads whose current and later rollouts are certain to complete."""
        return {target.shown for target in self.changed if self._is_certain_to_roll(target)}

    def _is_certain_to_roll(self, target: Target) -> bool:
        item = target.rollable
        is_plain = changes_only_images(target) and target.shown not in self.start_obstacles
        if item is None or not is_plain:
            return False
        return not self.is_slow(item) and self.room_to_spare.proves(item)

    def is_slow(self, item: Rollable) -> bool:
        """Return whether its pods start so late that a rollout may miss its deadline."""
        settings = start_settings_of(item, self.before)
        delay = item.min_ready_seconds + (settings.delay_seconds if settings else 0)
        return delay + _START_SECONDS > (item.progress_deadline or math.inf)

    @property
    def tests_arrivals(self) -> bool:
        """Whether the rollouts are few enough to try each with a pod that arrives meanwhile."""
        return len(list(self.changed)) <= MAX_ROLLOUTS_WITH_ARRIVALS


def _refusals_of(
    target: Target, admission: Admission, plane: ControlPlane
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


def recorded_for(target: Target, cluster: Snapshot) -> Owner:
    """Return the workload whose controller reports on the target. For a CronJob that is a Job."""
    shown = target.shown
    cron = cluster.get(CronJob, f"{shown.namespace}/{shown.name}")
    jobs = jobs_of(cron, cluster) if cron is not None and shown.kind == cron.kind_name else ()
    return Owner.of(jobs[-1]) if jobs else target.owner


def apply_non_workloads(plan: ApplyPlan, server: Release) -> Snapshot:
    """Return the cluster after the deletions, with the manifests' objects applied.

    Workloads, pods and volume claims are left out, because the simulation creates them.
    """
    cluster = plan.cluster
    unread = {kind.name for kind in kinds.ALL if not cluster.read(kind.type_if_loaded)}
    # PodMetrics count as unread only if the metrics API has failed.
    unread.discard(PodMetrics.kind_name)
    snapshot = replace(
        cluster,
        unread=cluster.unread | unread,
        rewritten=plan.rewritten,
        may_gain_objects=plan.may_gain_objects,
    )
    for kind, items in plan.manifests.objects.objects.items():
        if kind not in _CREATED_IN_SIMULATION:
            snapshot = snapshot.with_objects(_stored(item, plan, server) for item in items.values())
    accounts = plan.manifests.service_accounts
    return snapshot.with_objects(
        cluster.get(ServiceAccount, key_of(account)) or account for account in accounts
    )


def _stored(manifest: Object, plan: ApplyPlan, server: Release) -> Object:
    """Return what the cluster has after the write of a manifest."""
    before = plan.cluster.get(type(manifest), key_of(manifest))
    if before is not None:
        write = plan.sync.write_of(manifest)
        return (write and write.new) or before
    item = apply_defaults(manifest, server)
    if isinstance(item, PersistentVolume):  # its controller ends the phase Pending at once
        return replace(item, status=PersistentVolumeStatus(phase="Available"))
    if isinstance(item, Node) and plan.before.assumed_nodes:
        return _as_assumed_node(item, plan.before)
    return item


def _as_assumed_node(manifest: Node, cluster: Snapshot) -> Node:
    """Return a node with the labels and taints of its manifest, and the room of the assumed ones.

    Only a kubelet gives a node room. So the manifest is taken to be for a node that exists.
    """
    assumed = next(iter(cluster.all(Node).values()))
    labels = {key: assumed.labels[key] for key in _LABELS_OF_KUBELET if key in assumed.labels}
    labels[HOSTNAME] = manifest.name
    metadata = replace(manifest.metadata, labels=labels | manifest.labels)
    return replace(manifest, metadata=metadata, status=assumed.status)
