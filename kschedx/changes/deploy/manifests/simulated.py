"""Simulates a deployment of manifests for `kschedx check`, until nothing changes any more.

It answers "will the new pods of these manifests run?". A `Target` is a workload or a bare pod of
the manifests, compared with its version in the cluster: it is NEW, SCALED up, CHANGED so that it
rolls out, or the SAME.

New workloads, bare pods and changes of size are written at the same time, so they compete for the
same capacity. Changed pod templates are not written, because a repository may change hundreds of
them. Instead, each rollout is proved harmless, or else simulated on its own from the final state.
Quota usage is calculated from the existing pods.
"""

import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Self

from kschedx.base.record import Record, field, replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import (
    CHANGED,
    KINDS_WITH_PODS,
    NEW,
    SAME,
    SCALED,
    Target,
    changes_only_images,
    only_raises_resources,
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
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.storage import (
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeStatus,
)
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload, runs_to_completion
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, creation_refusals
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.mutations.new_pod import admit_pod, next_pod_of
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_counts import jobs_of, workload_state
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.change import (
    Action,
    Apply,
    Change,
    CreateClaims,
    CreatePod,
    MarkNew,
    Settle,
)
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.scenario import Scenario
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.deploy.link_ends import changes_by_writes, with_link_ends

_CREATED_IN_SIMULATION = frozenset({*KINDS_WITH_PODS, PersistentVolumeClaim})
"""The kinds of objects that the simulation creates itself, so that controllers react."""
_START_SECONDS = 120
"""An upper bound on the time that a simulated pod takes to start, without its stated delays."""
_LABELS_OF_KUBELET = (ZONE, "kubernetes.io/os", "kubernetes.io/arch")
"""The labels besides the host name that a node has even if its manifest lacks them."""


class ManifestApply(Scenario, kw_only=True):
    """The input of the simulation: the workloads and claims that the manifests write.

    The inherited `snapshot` is the cluster with the manifests' other objects and deletions applied.
    """

    plan: ApplyPlan
    refusals_by_workload: Mapping[ObjectName, tuple[CreationRefusal, ...]] = field(
        default_factory=dict
    )
    """The workloads whose pods the API server rejects, with the reasons."""
    possible_refusals: Mapping[ObjectName, CreationRefusal] = field(default_factory=dict)
    """The workloads whose pods the API server may or may not reject, with the first such reason."""
    rolling: tuple[Target, ...] = ()
    """The changed workloads that are rolled out too, after the new pods have been placed."""

    @classmethod
    def of(cls, plan: ApplyPlan, plane: ControlPlane) -> Self:
        """Build the scenario, and find the workloads whose pods the API server would reject."""
        cluster = apply_non_workloads(plan, plane.server)
        admission = Admission(cluster, plane.server)
        refused = {}
        doubts = {}
        for target in plan.targets:
            refusals = list(_refusals_of(target, admission, plane))
            certain = {refusal.message: refusal for refusal in refusals if refusal.is_certain}
            if certain:
                refused[target.shown_name] = tuple(certain.values())
            elif refusals:
                doubts[target.shown_name] = refusals[0]
        return cls(
            plane, cluster, plan=plan, refusals_by_workload=refused, possible_refusals=doubts
        )

    def simulate(self, choices: Choices | None = None) -> SimulatedApply:
        return SimulatedApply(self, run(self.control_plane, self.snapshot, self.change(), choices))

    def change(self) -> Change:
        """Return the actions that create and scale workloads, and then roll out `rolling`."""
        release = self.control_plane.server
        growing = list(self.simulated_targets(NEW, SCALED))
        written = (*self.plan.targets_without_new_pods, *growing)
        claims = self.plan.manifests.applied_objects.all(PersistentVolumeClaim).values()
        admission = Admission(self.snapshot, release)
        bare_pods = [target.item for target in growing if isinstance(target.item, Pod)]
        created = [target for target in growing if target.difference == NEW]
        # A Job that is marked as new creates all its pods, and not only those that it has lost.
        jobs = [target for target in written if runs_to_completion(target.item)]
        new_owners = dict.fromkeys(target.owner for target in (*created, *jobs))
        actions: list[Action] = [
            MarkNew(tuple(new_owners)),
            _OfferChangedQuotas(self.plan.before),
            *(CreatePod(admit_pod(pod, admission, f"applied-{pod.key}")) for pod in bare_pods),
            Apply(tuple(workloads_of(written))),
            Settle(),
        ]
        if self.rolling:
            actions.append(Apply(tuple(workloads_of(self.rolling)), deletes_old_pods=True))
            actions.append(Settle())
        # A DaemonSet creates its pods at once, but needs a sync for each pod that it replaces.
        rolls_daemon_set = any(workload.one_per_node for workload in workloads_of(self.rolling))
        return Change(
            tuple(actions),
            conditions=Conditions(syncs_ready_daemons=rolls_daemon_set),
            setup=(CreateClaims(tuple(apply_defaults(claim, release) for claim in claims)),),
        )

    def simulated_targets(self, *changes: str) -> Iterator[Target]:
        """Yield the targets whose `difference` is one of `changes`, such as NEW.

        Targets whose pods are rejected or cannot be simulated are left out.
        """
        for target in self.plan.targets:
            if target.difference not in changes or target.shown_name in self.refusals_by_workload:
                continue
            if not target.why_not_simulated:
                yield target


class _OfferChangedQuotas(Action):
    """Let the controllers that wait for a quota race for what the manifests add to it."""

    before: Snapshot
    """The cluster with the earlier quotas."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        namespaces = set()
        for key, old in self.before.all(ResourceQuota).items():
            new = world.snapshot.get(ResourceQuota, key)
            if new is None or new.spec != old.spec:
                namespaces.add(old.namespace)
        for namespace in sorted(namespaces):
            old_quotas = self.before.in_namespace(ResourceQuota, namespace).values()
            world.resting.rest_under(old_quotas, namespace)
            world.resting.offer_written_quota(namespace)


class SimulatedApply(Record, dict=True):
    """The result of simulating a `ManifestApply`, in one of the possible orders of events."""

    scenario: ManifestApply
    result: Result

    @property
    def world(self) -> World:
        """The simulated cluster in its final state. It must not be changed."""
        return self.result.world

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """How many pods stay Ready in the workloads that change without getting new pods.

        A scale-down is such a change. What new pods do to other workloads is left out.
        """
        owners = {target.owner for target in self.plan.targets_without_new_pods}
        reader = replace(self.result.effect_reader, target_workloads=owners)
        effects = map(reader.effect_on, sorted(owners & self.world.store.workloads.keys()))
        # An effect has `disruptions` if something else has stopped its pods, such as a preemption.
        return tuple(effect for effect in effects if not effect.disruptions)

    @property
    def succeeds(self) -> bool:
        return self.all_run(self.new_or_scaled_targets)

    @property
    def plan(self) -> ApplyPlan:
        return self.scenario.plan

    @property
    def control_plane(self) -> ControlPlane:
        return self.scenario.control_plane

    @property
    def before(self) -> Snapshot:
        """The cluster before the manifests are applied."""
        return self.plan.before

    @property
    def with_non_workloads(self) -> Snapshot:
        """The cluster after the deletions, with all written objects but workloads and claims."""
        return self.scenario.snapshot

    @property
    def targets(self) -> tuple[Target, ...]:
        return self.plan.targets

    def pods(self, target: Target) -> list[LivePod]:
        """Return the pods that a target has at the end of the simulation."""
        return target.pods_in(self.world)

    def lasting_refusals(self, target: Target) -> Sequence[CreationRefusal]:
        """Return why a target's pods are refused, except for a quota that the change relieves."""
        refusals = self.scenario.refusals_by_workload.get(target.shown_name, ())
        others = [refusal for refusal in refusals if not isinstance(refusal, QuotaRefusal)]
        if target.difference != SAME or len(others) == len(refusals):
            return refusals
        recovers = self._gets_freed_quota(target) or self.with_rollouts._gets_freed_quota(target)
        return others if recovers else refusals

    def _gets_freed_quota(self, target: Target) -> bool:
        """Return whether a workload that waits for quota gets all its pods, whoever comes first."""
        resting = self.world.resting
        # This is only one order of events. In another, whoever is still refused may win.
        is_enough_for_all = not resting.is_anyone_refused(target.owner.namespace)
        return target.owner in resting.woken and is_enough_for_all and self.all_run([target])

    def refused_pods(self, target: Target, refusal: CreationRefusal | None) -> Iterator[str]:
        """Yield the names of the target's pods that the API server rejects with `refusal`.

        This is for an operator's custom resource, whose pods each have a template of their own. Any
        other target yields nothing.
        """
        item = target.item
        if not isinstance(item, Workload) or refusal is None:
            return
        admission = Admission(self.with_non_workloads, self.control_plane.server)
        for pod in item.named_pods:
            reasons = creation_refusals(next_pod_of(item, admission, pod.template), admission, item)
            if any(reason.message == refusal.message for reason in reasons):
                yield pod.name

    @cached_property
    def targets_by_name(self) -> Mapping[ObjectName, Target]:
        """The targets by the kind and name that their manifests have."""
        return {target.shown_name: target for target in self.targets}

    @cached_property
    def targets_by_pod(self) -> Mapping[str, Target]:
        """A map from each pod's "namespace/name" to its workload in the manifests."""
        return {live.key: target for target in self.targets for live in self.pods(target)}

    @property
    def new_or_scaled_targets(self) -> Iterator[Target]:
        """The simulated workloads that the manifests create or scale up."""
        return self.scenario.simulated_targets(NEW, SCALED)

    @property
    def changed_targets(self) -> Iterator[Target]:
        """The simulated workloads whose rollouts are still to come."""
        return self.scenario.simulated_targets(CHANGED)

    @property
    def after(self) -> Snapshot:
        """A snapshot of the cluster at the end of the simulation."""
        return self.result.snapshot

    @cached_property
    def with_rollouts(self) -> SimulatedApply:
        """The result of a second simulation that also rolls out the changed workloads.

        A change of only images is left out, because its pods need the same capacity as before.
        """
        rolling = [target for target in self.changed_targets if not changes_only_images(target)]
        return replace(self.scenario, rolling=tuple(rolling)).simulate() if rolling else self

    @cached_property
    def for_new_pods(self) -> SimulatedApply:
        """The simulation in which to check the pods of new and scaled-up workloads.

        Normally this is `self`. If some new pods do not run, the rollouts may free capacity for
        them. Then it is `with_rollouts`, provided that all pods of the changed workloads run there.
        """
        if self.all_run(self.new_or_scaled_targets) or all(
            map(only_raises_resources, self.changed_targets)
        ):
            return self
        return self.with_rollouts if self.with_rollouts.all_run(self.changed_targets) else self

    def all_run(self, targets: Iterable[Target]) -> bool:
        """Return whether all pods of these workloads are created and become Ready."""
        blocked = set(map(self.world.store.top_owner, self.world.blocked.reasons))
        return all(
            target.owner not in blocked and all(live.ready for live in self.pods(target))
            for target in targets
        )

    @cached_property
    def capacity_proof(self) -> CapacityProof:
        """A quick test of whether the cluster has enough spare capacity for a rollout to complete.

        A rollout that passes the test does not have to be simulated.
        """
        extra = extra_pods(self.control_plane, self.after)
        return CapacityProof(self.control_plane, self.after, extra)

    @cached_property
    def start_obstacles(self) -> Mapping[ObjectName, Sequence[StartObstacle]]:
        """For each target, what keeps its pods from starting, such as a missing ConfigMap."""
        return start_obstacles(self.targets, self.world, before_pods_start=True)

    @cached_property
    def proved_rollouts(self) -> Collection[ObjectName]:
        """The changed workloads whose current and later rollouts are certain to complete."""
        return {
            target.shown_name for target in self.changed_targets if self._is_certain_to_roll(target)
        }

    def _is_certain_to_roll(self, target: Target) -> bool:
        workload = target.rollable
        is_simple_change = (
            changes_only_images(target) and target.shown_name not in self.start_obstacles
        )
        if workload is None or not is_simple_change:
            return False
        return not self.may_miss_deadline(workload) and self.capacity_proof.proves_completion(
            workload
        )

    def may_miss_deadline(self, item: Rollable) -> bool:
        """Return whether a workload's pods start so slowly that a rollout may miss its deadline."""
        settings = start_settings_of(item, self.before)
        delay = item.min_ready_seconds + (settings.delay_seconds if settings else 0)
        return delay + _START_SECONDS > (item.progress_deadline or math.inf)


def _refusals_of(
    target: Target, admission: Admission, plane: ControlPlane
) -> Iterator[CreationRefusal]:
    """Yield the reasons why the API server rejects, or may reject, the pods of a target.

    An unchanged workload has only the refusals that it suffers already, or that its controller
    reports.
    """
    item = target.item
    cluster = admission.snapshot
    reporter = reporting_workload_of(target, cluster)
    if target.difference != SAME:
        yield from plane.refusals.for_workload(item, admission, reporter)
        return
    if target.workload is not None and not target.why_not_simulated:
        causes = workload_state(cluster, target.workload, admission.release).not_created
        yield from (cause for cause in causes if isinstance(cause, CreationRefusal))
    yield from filter(None, [plane.refusals.reported(reporter, item, cluster)])


def reporting_workload_of(target: Target, cluster: Snapshot) -> Owner:
    """Return the workload on which the cluster records refusals of a target's pods.

    For a CronJob that has Jobs, that is its last Job. Otherwise it is the target itself.
    """
    name = target.shown_name
    cron_job = cluster.get(CronJob, f"{name.namespace}/{name.name}")
    jobs = (
        jobs_of(cron_job, cluster)
        if cron_job is not None and name.kind == cron_job.kind_name
        else ()
    )
    return Owner.of(jobs[-1]) if jobs else target.owner


def apply_non_workloads(plan: ApplyPlan, server: Release) -> Snapshot:
    """Return the cluster after the deletions, with the manifests' objects applied.

    Workloads, pods and volume claims are left out, because the simulation creates them.
    """
    cluster = plan.cluster
    unread = {kind.name for kind in kinds.ALL if not cluster.was_read(kind.type_if_loaded)}
    # PodMetrics count as unread only if the metrics API has failed.
    unread.discard(PodMetrics.kind_name)
    snapshot = replace(
        cluster,
        coverage=cluster.coverage.with_unreadable(unread),
        written_configs=plan.written_configs,
        config_makers=plan.config_makers,
    )
    for kind, items in plan.manifests.applied_objects.objects.items():
        if kind not in _CREATED_IN_SIMULATION:
            written = (_object_after_write(item, plan, server) for item in items.values())
            snapshot = snapshot.with_objects(written)
    if any(write.name.kind in kinds.LINK_END_BY_NAME for write in plan.writes):
        snapshot = with_link_ends(snapshot, dict(changes_by_writes(plan.writes)))
    accounts = (
        account
        for account in plan.manifests.service_accounts
        if plan.manifests.is_deployed(ObjectName.of(account).as_tuple)
    )
    return snapshot.with_objects(
        cluster.get(ServiceAccount, key_of(account)) or account for account in accounts
    )


def _object_after_write(manifest: Object, plan: ApplyPlan, server: Release) -> Object:
    """Return the object that the cluster stores after a manifest is applied."""
    before = plan.cluster.get(type(manifest), key_of(manifest))
    if before is not None:
        write = plan.sync.write_of(manifest)
        # Without a written version, as when the deploy tool skips it, the object stays as it is.
        return (write and write.after.typed_object) or before
    item = apply_defaults(manifest, server)
    if isinstance(item, PersistentVolume):
        # A new volume is Pending, but the volume controller makes it Available at once.
        return replace(item, status=PersistentVolumeStatus(phase="Available"))
    if isinstance(item, Node) and plan.before.has_assumed_nodes:
        return _as_assumed_node(item, plan.before)
    return item


def _as_assumed_node(manifest: Node, cluster: Snapshot) -> Node:
    """Return the node of a Node manifest in a cluster whose nodes are assumed.

    Only a kubelet can give a node capacity, so the manifest is taken to be for an existing node.
    The result has the manifest's labels and taints, and the capacity of an invented node.
    """
    assumed = next(iter(cluster.all(Node).values()))
    labels = {key: assumed.labels[key] for key in _LABELS_OF_KUBELET if key in assumed.labels}
    labels[HOSTNAME] = manifest.name
    metadata = replace(manifest.metadata, labels=labels | manifest.labels)
    return replace(manifest, metadata=metadata, status=assumed.status)
