"""Edits of a workload's update strategy or number of replicas, and of a ResourceQuota.

An edit is one change that a fix proposes, such as "set maxSurge 0 and maxUnavailable 1" for a
rollout that has no room for an extra pod. Each class here can apply its change to the modelled
cluster, describe it in words, and give the user's command as a `Step`. `Edit` in `edit.py`
documents the members that the classes override.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Final, Self, cast

from kschedx.advice.edits.edit import Cost, Edit, FixScope, KeyedEdit, Step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, join_names
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import PODS, format_exact
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable, Templated, Workload
from kschedx.model.cluster.admission.quotas import counted_resource
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.wording.round_amounts import round_amounts, round_up
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    controller_chain,
    ordinal_of,
    pods_of,
    template_owner,
    top_controller_of,
    workload_kind,
)
from kschedx.model.cluster.workloads.scalers import scaler_of, scaler_of_owner
from kschedx.model.ecosystem.replica_scalers import scaler_behind
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row

NEXT_ROLLOUT_NOTE: Final = Row(Label.NOTE, "the fix includes room for the next rollout")


class SetStrategy(Edit):
    """An edit that lets a workload delete old pods before their replacements are Ready."""

    code: ClassVar[str] = "set-strategy"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    cost: ClassVar[Cost] = Cost.REPAIRED
    changes_strategy: ClassVar[bool] = True
    deployment: str
    """The workload, as "namespace/name"."""
    max_surge: int
    max_unavailable: int
    kind: str = Deployment.kind_name

    @property
    def message(self) -> str:
        return (
            f"set maxSurge {self.max_surge} and maxUnavailable {self.max_unavailable} "
            f"in {self.kind} {self.deployment}"
        )

    def describe(self, scope: FixScope) -> str:
        workload = scope.cluster.snapshot.get(workload_kind(self.kind), self.deployment)
        old_pods = inflect(self.max_unavailable, "an old pod", "old pods")
        if workload is not None and workload.desired_pods == 1:
            old_pods = "the old pod"
        return (
            f"let the rollout stop {old_pods} first "
            f"(maxSurge {self.max_surge}, maxUnavailable {self.max_unavailable})"
        )

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        assert isinstance(workload, Rollable)
        return workload.with_limits(self.max_surge, self.max_unavailable)

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        # The edit applies only to kinds whose rollouts limit their surge and unavailable replicas.
        if not isinstance(item, Rollable) or not (item.uses_replica_sets or item.replica_limits):
            return None
        return replace(self, deployment=key_of(item), kind=item.kind)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        workload = cluster.snapshot.all(workload_kind(self.kind))[self.deployment]
        assert isinstance(workload, Rollable)
        return self.workload_step(workload)


class SetPartition(Edit):
    """An edit that sets a StatefulSet's partition, so that its last pod is updated as a test."""

    code: ClassVar[str] = "set-partition"
    defeats_workload: ClassVar[bool] = True
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STRATEGY
    cost: ClassVar[Cost] = Cost.REPAIRED
    stateful_set: str
    """The StatefulSet, as "namespace/name"."""
    partition: int

    @property
    def message(self) -> str:
        return (
            f"update one pod first (partition {self.partition} in StatefulSet {self.stateful_set})"
        )

    def describe(self, scope: FixScope) -> str:
        return (
            f"update only one pod of {scope.short_name(self.stateful_set)} "
            f"first (partition {self.partition})"
        )

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        assert isinstance(workload, Rollable)
        return workload.with_partition(self.partition)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        workload = template_owner(pod, cluster.snapshot)
        assert workload is not None
        return self.workload_step(workload)


class WorkloadEdit(Edit):
    """Base class of the edits that scale or restart one workload."""

    kind: str
    workload: str
    """The workload, as "namespace/name"."""

    @property
    def owner(self) -> Owner:
        """The workload's kind, namespace and name."""
        return Owner(self.kind, *self.workload.split("/", 1))

    @property
    def approver(self) -> str:
        return f"the owner of {self.owner}"

    @property
    def kubectl_arguments(self) -> tuple[str, ...]:
        """The arguments with which kubectl names the workload."""
        return f"{self.kind.lower()}/{self.owner.name}", "-n", self.owner.namespace

    @property
    def scale_command(self) -> CommandLine:
        return kubectl("scale", *self.kubectl_arguments, f"--replicas={self.new_replica_count}")

    def describe_as_scaler_change(self, scope: FixScope) -> str:
        """Describe a scale-down as a change of the limits of the workload's autoscaler.

        An autoscaler would undo a plain `kubectl scale`. The result is empty if there is no
        autoscaler, if the new count is 0, or if the maximum is already low enough.
        """
        snapshot = scope.cluster.snapshot
        workload = snapshot.get(workload_kind(self.kind), self.workload)
        scaler = scaler_of_owner(workload, snapshot) if workload else None
        replicas = self.new_replica_count
        if scaler is None or not replicas or replicas >= scaler.maximum:
            return ""
        scaler_type, scaler_name = scaler_behind(scaler)
        name = f"{scaler_type.kind} {scope.short_name(f'{scaler.namespace}/{scaler_name}')}"
        count = format_count(replicas, "replica")
        if replicas < scaler.minimum:
            return f"lower the minimum and the maximum of {name} to {count}"
        return f"lower the maximum of {name} from {scaler.maximum} to {count}"


class ScaleDown(WorkloadEdit):
    """An edit that scales down another workload to free capacity."""

    code: ClassVar[str] = "scale-down"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    shrinks_other: ClassVar[bool] = True
    cost: ClassVar[Cost] = Cost.OTHER_POD
    replicas: int
    """The new number of replicas."""
    pods: tuple[str, ...]
    """The pods that the workload's controller deletes, as "namespace/name"."""

    @property
    def new_replica_count(self) -> int:
        return self.replicas

    @property
    def message(self) -> str:
        all_pods = "" if self.replicas else "all its pods: "
        return (
            f"scale {self.kind} {self.workload} down to {self.replicas}, which deletes {all_pods}"
            f"{join_names(self.pods)}"
        )

    def describe(self, scope: FixScope) -> str:
        before = self.replicas + len(self.pods)
        after = format_count(self.replicas, "replica")
        scaling = f"scale {self.kind} {scope.short_name(self.workload)} from {before} to {after}"
        return self.describe_as_scaler_change(scope) or scaling

    @property
    def drawback(self) -> str:
        return f"deletes {format_count(len(self.pods), 'pod')} of {self.owner}"

    def warning(self, scope: FixScope, veto: str) -> str:
        return f"Do not {self.describe(scope)}: {veto}."

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Delete the pods, and scale all their controllers, such as ReplicaSet and Deployment."""
        first_pod = cluster.snapshot.all(Pod)[self.pods[0]]
        scaled = [
            controller.with_replicas(controller.replicas - len(self.pods))
            for controller in controller_chain(first_pod, cluster.snapshot)
            if isinstance(controller, Scalable)
        ]
        return cluster.without_objects(Pod, self.pods).with_objects(scaled)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity(*self.owner)
        return Step(self.code, self.message, target, command=self.scale_command)


class RaiseQuota(KeyedEdit):
    """An edit that raises a ResourceQuota's limit for one resource."""

    code: ClassVar[str] = "raise-quota"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    approver: ClassVar[str] = "an administrator of the cluster"
    raised_limit_kind: ClassVar[type[Object] | None] = ResourceQuota
    cost: ClassVar[Cost] = Cost.REPAIRED
    quota: str
    """The ResourceQuota, as "namespace/name"."""
    resource: str
    """The resource's name in the quota, such as "count/replicasets.apps"."""
    before: int
    """The present limit, in millicores for cpu and in whole units otherwise."""
    after: int
    per_pod: int
    """How much of the resource one more pod takes."""
    limit_for_next_rollout: int = 0
    """The limit below which the workload's next rollout gets stuck; 0 if it needs no more."""
    rollout_of: str = ""
    """The Deployment that needs `limit_for_next_rollout`, if the workload's rollout does not."""
    replicas: int = 0
    """The replicas that the new limit is for, which a change may have raised; 0 if unknown."""

    def with_room_for_rollout(self) -> Self:
        """Return the edit with a limit that is also enough for the workload's next rollout."""
        return replace(self, after=max(self.after, self.limit_for_next_rollout))

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if self.limit_for_next_rollout == self.after:  # the next rollout has decided the new limit
            note = f"that includes quota for the next rollout of Deployment {self.rollout_of}"
            yield Row(Label.NOTE, note) if self.rollout_of else NEXT_ROLLOUT_NOTE
        workload = template_owner(scope.pod, scope.cluster.snapshot)
        scaler = workload and scaler_of(ObjectIdentity.of(workload), scope.cluster.snapshot)
        replicas = max(self.replicas, workload.replicas) if workload else 0
        if scaler and scaler.maximum > replicas:
            for_maximum = self.for_more_pods(scaler.maximum - replicas)
            yield Row(
                Label.NOTE,
                f"the {scaler.maximum} replicas that its autoscaler allows, with their rollout, "
                f"need {self.resource} {for_maximum.hard}",
            )

    @property
    def hard(self) -> str:
        """The new limit, as it is written in the quota's spec.hard."""
        return format_exact(counted_resource(self.resource), self.after)

    def milder_versions(self) -> list[Self]:
        amounts = round_amounts(counted_resource(self.resource), self.before, self.after)
        return [replace(self, after=amount) for amount in amounts]

    def for_more_pods(self, pods: int) -> Self:
        after = self.after + pods * self.per_pod
        return replace(self, after=round_up(counted_resource(self.resource), after))

    def message_in(self, namespace: str) -> str:
        quota = relative_name(self.quota, namespace)
        return f"raise {self.resource} to {self.hard} in ResourceQuota {quota}"

    def _amounts(self, scope: FixScope) -> str:
        before, after = scope.format_amounts(
            counted_resource(self.resource), self.before, self.after
        )
        return f"from {before} to {after}"

    def describe(self, scope: FixScope) -> str:
        quota = scope.short_name(self.quota)
        return f"raise {self.resource} of ResourceQuota {quota} {self._amounts(scope)}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        if any(other.quota != self.quota for other in others):
            return ""
        limits = [f"{edit.resource} {edit._amounts(scope)}" for edit in (self, *others)]
        if len(others) > 1:
            # With three or more limits, only the diff shows the old amounts.
            limits = [f"{edit.resource} to {edit.hard}" for edit in (self, *others)]
        return f"raise {join_all(limits)} in ResourceQuota {scope.short_name(self.quota)}"

    def _before_and_after(self, cluster: ClusterView) -> tuple[ResourceQuota, ResourceQuota]:
        quota = cluster.snapshot.all(ResourceQuota)[self.quota]
        hard = {**quota.spec.hard, self.resource: self.hard}
        return quota, replace(quota, spec=replace(quota.spec, hard=hard))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        _, raised_quota = self._before_and_after(cluster)
        return cluster.with_objects([raised_quota])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        before, after = self._before_and_after(cluster)
        return self.patch_step(ObjectIdentity.of(before), json_patch(before, after))


class ReduceReplicas(KeyedEdit, WorkloadEdit):
    """An edit that scales a workload down to its running pods, so that none is left waiting."""

    code: ClassVar[str] = "reduce-replicas"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.FEWER_REPLICAS
    approver: ClassVar[str] = ""
    cost: ClassVar[Cost] = Cost.POD_CHANGED
    before: int
    after: int

    @classmethod
    def of(cls, pod: Pod, cluster: ClusterView) -> Self | None:
        """Create the edit. Return None unless scaling down deletes exactly the waiting pods.

        A ReplicaSet deletes pods without a node first, and a StatefulSet the highest ordinals.
        """
        workload = template_owner(pod, cluster.snapshot)
        if workload is None:
            return None
        if not (workload.uses_replica_sets or workload.numbers_pods_in_sequence):
            return None
        active = [
            replica
            for replica in pods_of(cluster.snapshot, workload)
            if not (replica.terminal or replica.terminating)
        ]
        running = [replica for replica in active if replica.spec.node_name]
        waiting = [replica for replica in active if not replica.spec.node_name]
        is_pod_waiting = any(replica.key == pod.key for replica in waiting)
        if not is_pod_waiting or not 0 < len(running) < workload.replicas:
            return None
        if len({replica.metadata.controller for replica in active}) > 1:
            return None  # during a rollout, the controller scales all revisions
        if workload.has_ordinals:  # the running pods must be those with the lowest ordinals
            ordinals = sorted(ordinal_of(replica) or 0 for replica in running)
            highest = ordinals[-1]
            has_gaps = highest - ordinals[0] >= len(ordinals)
            if has_gaps or any((ordinal_of(replica) or 0) < highest for replica in waiting):
                return None
        return cls(workload.kind, key_of(workload), workload.replicas, len(running))

    def milder_versions(self) -> list[Self]:
        counts = reversed([*round_amounts(PODS, self.after, self.before)])
        return [replace(self, after=count) for count in counts]

    @property
    def new_replica_count(self) -> int:
        return self.after

    def message_in(self, namespace: str) -> str:
        name = relative_name(self.workload, namespace)
        replicas = format_count(self.after, "replica")
        return f"scale {self.kind} {name} from {self.before} to {replicas}"

    def describe(self, scope: FixScope) -> str:
        return self.describe_as_scaler_change(scope) or super().describe(scope)

    @property
    def proviso(self) -> str:
        return "if it needs no quorum" if workload_kind(self.kind).has_ordinals else ""

    @property
    def drawback(self) -> str:
        return f"leaves {inflect(self.after, 'no redundancy', 'less capacity and redundancy')}"

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        scalable: Workload = workload
        assert isinstance(scalable, Scalable)
        return cast("WorkloadT", scalable.with_replicas(self.after))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        workload = template_owner(pod, cluster.snapshot)
        owner = top_controller_of(pod, cluster.snapshot)
        assert workload is not None
        if workload.metadata.controller is not None and owner is not None:
            # The workload's own controller would undo `kubectl scale`, so the step only names it.
            target = ObjectIdentity(owner.kind, pod.namespace, owner.name, owner.uid)
            return Step(self.code, self.message, target)
        return replace(self.workload_step(workload), command=self.scale_command)
