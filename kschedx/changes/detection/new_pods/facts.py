"""`NewPods`: the pods that a change gives one written workload, and what stops them.

These facts are read from the end of a simulation, whichever kind it is. They have no words for the
user: the detectors decide what is a risk or a doubt, and describe it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import Enum, auto
from functools import cached_property

from kschedx.base.record import Record, field
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.next_runs import lacked_room_before, next_run_in
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate import kubelet
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.pod_limit import room_on_empty_nodes
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.deploy.operated.resource_change import ResourceChange
lazy from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod, diagnose_new_pod
lazy from kschedx.changes.detection.new_pods.shared_volumes import ClaimConflict
lazy from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis


class Course(Enum):
    """How the new pods of a workload are simulated."""

    IN_RUNS = auto()
    """The runs of the change follow them step by step, as a rollout or as a Job."""
    PLACED = auto()
    """They are created at once, together with those of the other new and scaled-up workloads."""
    SIMULATED_ALONE = auto()
    """Their rollout is assessed as a change of its own."""
    PROVED = auto()
    """Their rollout is proved to complete."""
    NONE = auto()
    """The workload needs no new pod, its pods are refused, or its controller is not simulated."""


class NewPods(Record, dict=True):
    """The pods of one written workload when a simulation ends."""

    target: Target
    course: Course
    run: Simulated
    """The simulation that shows on which nodes the pods are placed."""
    before: Snapshot
    """The cluster without the write of the workload."""
    rollout: RolloutAnalysis | None = None
    """The analysis of the workload's rollout; None if none was simulated."""
    template_obstacles: Sequence[StartObstacle] = ()
    """What keeps the pods from starting on any node, such as a missing Secret."""
    is_unfinished: bool = False
    """Whether the runs certainly leave this Job or bare pod waiting for a pod."""
    counts_old_faults: bool = False
    """Whether a fault of the template counts even if the workload had it before the change."""

    # The following facts are known without a simulation. If the course is `IN_RUNS`, they are
    # empty, because the runs show their effect.
    refusals: Sequence[CreationRefusal] = ()
    """Why the API server refuses the pods, no matter which other pods exist."""
    possible_refusal: CreationRefusal | None = None
    has_invalid_template: bool = False
    """Whether the API server refuses the workload itself, for the resources of its pods."""
    claim_conflicts: Mapping[ClaimConflict, Sequence[str]] = field(default_factory=dict)
    """The ReadWriteOnce claims that two made-up nodes may need at once, by the reason."""
    lacks_namespace: bool = False
    new_policy: str = ""
    """The name of a new MutatingAdmissionPolicy that may change the pods."""
    cron_job: CronJob | None = None
    """The written CronJob whose next run the workload is."""
    resource: ResourceChange | None = None
    """The change of the operator's custom resource that the workload stands for."""
    is_decided_by_kueue: bool = False
    """Whether the replay of Kueue, which knows what a flavor adds, decides on the pods' nodes."""
    excused_by: Snapshot | None = None
    """The earlier cluster, if a CronJob's lack of room does not count when it has that too."""

    @property
    def name(self) -> ObjectName:
        return self.target.shown_name

    @property
    def world(self) -> World:
        return self.run.world

    @cached_property
    def live(self) -> Sequence[LivePod]:
        """All pods that the workload has in the end, including its old ones."""
        return self.target.pods_in(self.world)

    @cached_property
    def created(self) -> Sequence[LivePod]:
        """The pods that did not exist before the simulation."""
        return [live for live in self.live if not self.world.initial.has_pod(live)]

    @cached_property
    def without_node(self) -> Sequence[LivePod]:
        return [live for live in self.live if not live.node and not live.terminal]

    @property
    def wanted_count(self) -> int:
        return count_wanted_pods(self.world, self.target)

    @property
    def is_read_pod_by_pod(self) -> bool:
        """Whether each pod shows what stops it, because no rollout accounts for the workload."""
        return self.course is Course.PLACED or self.is_unfinished

    @property
    def new_template_obstacles(self) -> Sequence[StartObstacle]:
        """The certain `template_obstacles` that count, or else the first possible one."""
        obstacles = self.template_obstacles
        if not obstacles or (self.target.keeps_its_pods and not self.counts_old_faults):
            return ()
        return [obstacle for obstacle in obstacles if obstacle.is_certain] or obstacles[:1]

    @property
    def is_refused(self) -> bool:
        """Whether the API server refuses some pods, and no rollout in the runs shows that."""
        if not self.is_read_pod_by_pod:
            return bool(self.refusals)
        return self.is_uncreated_bare_pod or bool(self.controller_refusals)

    @property
    def is_stopped(self) -> bool:
        """Whether the stored workload certainly lacks pods, and no simulated rollout shows that."""
        if self.is_refused and not self.has_invalid_template:
            return True
        return self.is_read_pod_by_pod and bool(
            self.rejected_pod
            or self.excess_count
            or self.on_wrong_node
            or self.broken_provisioner
            or self.waits_for_volume
            or self.node_obstacles
        )

    @property
    def is_uncreated_bare_pod(self) -> bool:
        return self.target.is_bare_pod and not self.live

    @cached_property
    def controller_refusals(self) -> Sequence[CreationRefusal]:
        """Why the API server has refused pods during the simulation, as for a full quota."""
        # The blocked controller may be a ReplicaSet that the written Deployment owns.
        refusals = [
            refusal
            for controller, refusal in sorted(self.world.blocked.reasons.items())
            if self.target.owner in (controller, self.world.store.owner_of(controller))
        ]
        is_excused = refusals and (self.had_no_room or self._runs_after_other_jobs())
        return () if is_excused else refusals

    @cached_property
    def has_lost_race_for_quota(self) -> bool:
        """Whether more of the pods are created if the controllers that wait for quota come last."""
        namespace = self.target.owner.namespace
        has_rival = any(owner.namespace == namespace for owner in self.world.resting.woken)
        # Pods that are `PLACED` are simulated in only one order, in which the rivals come first.
        if not (has_rival and self.course is Course.PLACED):
            return False
        with_late_rivals = self.run.scenario.simulate(Choices(takes_last_option=True))
        return len(self.target.pods_in(with_late_rivals.world)) > len(self.live)

    def _runs_after_other_jobs(self) -> bool:
        """Return whether this is a CronJob whose only pod fits its quota once other new Jobs end.

        The simulation starts the next runs of all CronJobs at once, whatever their schedules. If
        runs do meet, the Job controller tries again until the quota has room.
        """
        if self.cron_job is None or self.wanted_count != 1:
            return False
        return not next_run_in(self.world, self.run.scenario.control_plane, self.cron_job).fails

    @cached_property
    def had_no_room(self) -> bool:
        """Whether this is a CronJob whose next run has no room, and had none before the change."""
        if self.excused_by is None:
            return False
        lacks_room = bool(self.without_node or self.world.refusal_of(self.target.owner))
        plane = self.run.scenario.control_plane
        return lacks_room and lacked_room_before(self.target, self.excused_by, plane)

    @cached_property
    def pending_pod(self) -> DiagnosedPod | None:
        """The first pod without a node, with the reason; None if all have one."""
        if not self.without_node:
            return None
        return diagnose_new_pod(self.without_node[0], self.target.workload, self.run, self.before)

    @property
    def rejected_pod(self) -> DiagnosedPod | None:
        """The `pending_pod`, if it is certain that it finds no node because of the change."""
        pod = self.pending_pod
        if pod is None or not pod.is_rejected or self.had_no_room:
            return None
        return None if self.is_decided_by_kueue and not pod.blocked_by_volumes else pod

    @cached_property
    def capacity_if_partly_simulated(self) -> int | None:
        """How many of the pods empty nodes could hold, if they are too many to simulate them all.

        It is None if all were simulated, or if one of the simulated ones has no node.
        """
        if not self.world.count_unsimulated_pods(self.target.owner):
            return None
        if not self.live or self.without_node:
            return None
        return room_on_empty_nodes(self.world, self.live[0].view)

    @property
    def excess_count(self) -> int:
        """The number of unsimulated pods that not even empty nodes would hold."""
        capacity = self.capacity_if_partly_simulated
        return 0 if capacity is None else max(self.wanted_count - capacity, 0)

    @cached_property
    def on_wrong_node(self) -> LivePod | None:
        """The first pod whose spec.nodeName names no node, or one whose kubelet refuses it."""
        if self.before.has_unread_nodes:
            return None
        nodes = self.world.cluster.nodes
        for live in self.live:
            if not live.node or live.ready or live.terminal:
                continue
            if live.node not in nodes or kubelet.admission_failure(live, nodes[live.node]):
                return live
        return None

    @property
    def broken_provisioner(self) -> StartObstacle | None:
        """Why a pod stays Pending, if the provisioner of its claim is broken."""
        obstacles = filter(None, (self.world.cannot_start.get(live.uid) for live in self.live))
        return next((each for each in obstacles if each.need_kind is NeedKind.VOLUME), None)

    @cached_property
    def blocked_volumes(self) -> Sequence[AttachedElsewhere]:
        """For each pod that waits for a volume on another node, the first such volume."""
        world = self.world
        return [
            attached[0]
            for live in self.live
            if live.node
            and (attached := world.attachments.attached_elsewhere(live.pod, world.snapshot))
        ]

    @property
    def waits_for_volume(self) -> bool:
        """Whether a pod waits for a volume that certainly cannot be attached to a second node."""
        return bool(self.blocked_volumes) and not self.blocked_volumes[0].driver

    @cached_property
    def node_obstacles(self) -> Sequence[StartObstacle]:
        """For each new pod that never starts on its node, the reason, such as a broken network.

        It is empty if the first reason is one of the `template_obstacles`.
        """
        found = filter(None, (self.world.cannot_start.get(live.uid) for live in self.created))
        obstacles = list(found)
        if self.target.workload and self.target.workload.one_per_node:
            # A DaemonSet's pod on a broken node waits for that node, whatever its manifest is.
            of_node = NeedKind.NODE, NeedKind.NETWORK
            obstacles = [obstacle for obstacle in obstacles if obstacle.need_kind not in of_node]
        return () if obstacles and obstacles[0] in self.template_obstacles else obstacles

    @property
    def why_start_is_doubted(self) -> str:
        """Why a new pod may never start although all pods have a node; empty if all will."""
        if self.without_node:
            return ""
        return next(filter(None, (self.world.doubts.get(live.uid) for live in self.created)), "")

    @property
    def is_undecided(self) -> bool:
        """Whether the simulation could not predict the fate of the workload or of a pod."""
        keys = str(self.target.owner), *(live.key for live in self.live)
        return not self.world.not_checked.keys().isdisjoint(keys)


def count_wanted_pods(world: World, target: Target) -> int:
    """Return the number of pods that the workload should have."""
    return 1 if target.is_bare_pod else controller_of(world, target.owner).desired_pods()
