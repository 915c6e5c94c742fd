"""Edits of how workloads are rolled and scaled, and of the pods that wait beside a rollout."""

from __future__ import annotations

from typing import ClassVar

from kschedx.api.change import replaced
from kschedx.api.json_patch import json_patch
from kschedx.api.pod import Pod
from kschedx.api.policy import ResourceQuota
from kschedx.api.words import listed
from kschedx.api.workloads import (
    DaemonSet,
    Deployment,
    DeploymentStrategy,
    RollingUpdateDeployment,
    RollingUpdateStatefulSet,
    StatefulSet,
    StatefulSetUpdateStrategy,
)
from kschedx.cluster.ownership import controllers
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.replicas import replicas_of
from kschedx.cluster.views import ClusterView
from kschedx.fixes.commands import kubectl, patch_command
from kschedx.fixes.edits.edit import Cost, Edit, Step, W


class SetStrategy(Edit):
    """A Deployment deletes old pods before their successors are ready."""

    code: ClassVar[str] = "set-strategy"
    cost: ClassVar[Cost] = Cost.REPAIRED
    deployment: str
    """ "namespace/name"."""
    max_surge: int
    max_unavailable: int

    @property
    def message(self) -> str:
        numbers = f"maxSurge {self.max_surge} and maxUnavailable {self.max_unavailable}"
        return f"set {numbers} in Deployment {self.deployment}"

    def in_workload(self, workload: W) -> W:
        rolling = RollingUpdateDeployment(self.max_unavailable, self.max_surge)
        strategy = DeploymentStrategy("RollingUpdate", rolling)
        return replaced(workload, spec=replaced(workload.spec, strategy=strategy))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.workload_step(cluster.snapshot.all(Deployment)[self.deployment])


class SetPartition(Edit):
    """A StatefulSet updates only its last pod, to see what becomes of it."""

    code: ClassVar[str] = "set-partition"
    cost: ClassVar[Cost] = Cost.REPAIRED
    stateful_set: str
    """ "namespace/name"."""
    partition: int

    @property
    def message(self) -> str:
        return (
            f"update one pod first (partition {self.partition} in StatefulSet {self.stateful_set})"
        )

    def in_workload(self, workload: W) -> W:
        rolling = RollingUpdateStatefulSet(partition=self.partition)
        if isinstance(workload, StatefulSet) and workload.spec.update_strategy.rolling_update:
            old = workload.spec.update_strategy.rolling_update
            rolling = replaced(old, partition=self.partition)
        strategy = StatefulSetUpdateStrategy("RollingUpdate", rolling)
        return replaced(workload, spec=replaced(workload.spec, update_strategy=strategy))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.workload_step(cluster.snapshot.all(StatefulSet)[self.stateful_set])


class LowerPartition(SetPartition):
    """A StatefulSet updates a pod that its partition keeps at the old revision."""

    code: ClassVar[str] = "lower-partition"

    @property
    def message(self) -> str:
        return f"set partition {self.partition} in StatefulSet {self.stateful_set}"


class ScaleDown(Edit):
    """Another workload gets fewer replicas."""

    code: ClassVar[str] = "scale-down"
    cost: ClassVar[Cost] = Cost.OTHER_POD
    kind: str
    workload: str
    """ "namespace/name"."""
    replicas: int
    pods: tuple[str, ...]
    """The pods that its controller deletes, "namespace/name"."""

    @property
    def ask(self) -> str:
        return f"the owner of {self.kind} {self.workload}"

    @property
    def message(self) -> str:
        which = "" if self.replicas else "all its pods: "
        return (
            f"scale {self.kind} {self.workload} down to {self.replicas}, which deletes {which}"
            f"{listed(self.pods)}"
        )

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        first, fewer = cluster.snapshot.all(Pod)[self.pods[0]], len(self.pods)
        scaled = [
            replaced(item, spec=replaced(item.spec, replicas=replicas_of(item) - fewer))
            for item in controllers(first, cluster.snapshot)
            if not isinstance(item, DaemonSet)
        ]
        return cluster.without_objects(Pod, self.pods).with_objects(scaled)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.workload.partition("/")
        item = f"{self.kind.lower()}/{name}"
        command = kubectl("scale", item, "-n", namespace, f"--replicas={self.replicas}")
        return Step(self.code, self.message, command=command)


class HoldPods(Edit):
    """Waiting pods of others are not scheduled for a while."""

    code: ClassVar[str] = "hold-pods"
    cost: ClassVar[Cost] = Cost.REPAIRED
    pods: tuple[str, ...]
    """ "namespace/name"."""
    gates: bool = True
    """The scheduler knows scheduling gates."""

    @property
    def ask(self) -> str:
        return f"the owner of {listed(self.pods)}"

    @property
    def message(self) -> str:
        """A gate can only be set when a pod is created."""
        them = "it" if len(self.pods) == 1 else "them"
        gate = f", or recreate {them} with a scheduling gate" if self.gates else ""
        return f"suspend {listed(self.pods)} until the rollout is done{gate}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """No scheduler serves them meanwhile."""
        return cluster.with_objects(
            cluster.waiting[key].pod.with_spec(scheduler_name="") for key in self.pods
        )


class HoldNewPods(Edit):
    """No workload creates another pod for a while."""

    code: ClassVar[str] = "hold-new-pods"
    cost: ClassVar[Cost] = Cost.REPAIRED
    like: str
    """The workload that would, such as "Deployment prod/web"."""

    @property
    def message(self) -> str:
        return f"create no new pods of {self.like} until the rollout is done"


class RaiseQuota(Edit):
    """A quota allows more of one resource."""

    code: ClassVar[str] = "raise-quota"
    cost: ClassVar[Cost] = Cost.REPAIRED
    quota: str
    """ "namespace/name"."""
    resource: str
    """Such as "count/replicasets.apps"."""
    hard: str

    @property
    def message(self) -> str:
        return f"raise {self.resource} to {self.hard} in ResourceQuota {self.quota}"

    def changed(self, cluster: ClusterView) -> tuple[ResourceQuota, ResourceQuota]:
        """The quota before and after."""
        quota = cluster.snapshot.all(ResourceQuota)[self.quota]
        hard = {**quota.spec.hard, self.resource: self.hard}
        return quota, replaced(quota, spec=replaced(quota.spec, hard=hard))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self.changed(cluster)[1]])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        before, after = self.changed(cluster)
        target, patch = ObjectIdentity.of(before), json_patch(before, after)
        command = patch_command(target.kind, target.namespace, target.name, patch)
        return Step(self.code, self.message, target, patch, command)
