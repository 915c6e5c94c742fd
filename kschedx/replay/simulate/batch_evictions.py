"""The state of a cluster once the pods that a batch scheduler has evicted are gone.

Volcano decides in "sessions", and keeps no reservation from one to the next. So only a session on
this later state shows whether a PodGroup really gets the room, and which victims come back.

Upstream: volcano pkg/controllers/job/job_controller_util.go applyPolicies (v1.15).
Differences: a restart of a Volcano Job never exceeds its maxRetry.
"""

from collections import Counter
from collections.abc import Iterable
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import OwnerReference
from kschedx.model.api.pod import Pod, PodStatus
from kschedx.model.api.volcano import TASK_ANNOTATION, LifecyclePolicy, PodGroup, VolcanoJob
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import recreated_pod
from kschedx.model.cluster.scheduling.pod_groups import VOLCANO_JOB_KIND, group_key
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.replay.engine.batch import Batch
from kschedx.replay.simulate.victim import Aftermath

RESTART_JOB: Final = "RestartJob"
ENDING_ACTIONS: Final = ("AbortJob", "TerminateJob", "CompleteJob")
"""The actions of a Volcano Job's policies that stop all its pods, and create none again."""
COUNTED_STATUSES: Final = ("Running", "Bound", "Binding", "Succeeded")
"""Volcano's statuses of the pods that count towards the minimum of their gang."""


class BatchEvictions(Record, dict=True):
    """The evictions of one session, and what the victims' controllers make of them."""

    batch: Batch
    cluster: ClusterView
    """The cluster before the session."""

    @cached_property
    def _victims(self) -> list[Pod]:
        pods = self.cluster.snapshot.all(Pod)
        return [pods[eviction.pod] for eviction in self.batch.evictions]

    def cluster_afterwards(self) -> ClusterView:
        """Return the cluster after the session, once all evicted and terminating pods are gone."""
        batch = self.batch
        snapshot = self.cluster.snapshot
        pods = snapshot.all(Pod)
        stopped = {pod.key: pod for pod in self._victims}
        for key in self.job_actions:
            members = (pods[member.pod] for member in batch.groups[key].members)
            stopped |= {pod.key: pod for pod in members if not pod.terminal}
        changed = {
            key: replace(pods[key].with_spec(node_name=node), status=PodStatus(phase="Running"))
            for key, node in batch.binds.items()
        }
        freed_nodes = {pod.spec.node_name for pod in self._victims}
        for group in batch.groups.values():
            for member in group.members:
                if member.status == "Pipelined" and member.node in freed_nodes:
                    status = PodStatus(phase="Pending", nominated_node_name=member.node)
                    changed[member.pod] = replace(pods[member.pod], status=status)
        for key, pod in stopped.items():
            changed.pop(key, None)
            if self.end_of(pod) is None:
                changed[key] = recreated_pod(pod, snapshot)
        groups = [
            replace(group, status=replace(group.status, phase=batch.groups[key].phase))
            for key, group in snapshot.all(PodGroup).items()
            if batch.groups[key].phase != group.status.phase
        ]
        gone = [*stopped, *(view.key for view in self.cluster.terminating)]
        return self.cluster.without_objects(Pod, gone).with_objects([*groups, *changed.values()])

    def broken_gangs(self, victims: Iterable[Pod]) -> dict[str, int]:
        """Return how many pods remain in each gang of several pods that is left with too few."""
        broken = {}
        for key, lost in Counter(map(group_key, victims)).items():
            group = self.batch.groups[key]
            remaining = sum(member.status in COUNTED_STATUSES for member in group.members)
            was_whole = remaining + lost >= max(group.min_member, 2)
            if key in self.job_actions:
                remaining = 0
            if was_whole and remaining < group.min_member:
                broken[key] = remaining
        return broken

    def end_of(self, pod: Pod) -> Aftermath | None:
        """Return what becomes of a stopped pod; None if its controller creates it again."""
        controller = pod.metadata.controller
        if controller is None:
            return Aftermath.GONE
        kind = workload_kind(controller)
        if kind.runs_to_completion:
            return self._end_in_job(pod, controller)
        if controller.kind != VOLCANO_JOB_KIND:
            return Aftermath.NOT_CHECKED if kind is Workload else None  # an unknown kind
        if action := self.job_actions.get(group_key(pod)):
            return Aftermath.FAILS_JOB if action in ENDING_ACTIONS else None
        policy = self._policy_for(pod)
        return None if policy is None or policy.action == "RestartPod" else Aftermath.NOT_CHECKED

    def _end_in_job(self, pod: Pod, controller: OwnerReference) -> Aftermath | None:
        """Return `end_of` for the pod of a Kubernetes Job, which counts it as a failure."""
        job = self.cluster.snapshot.get(Job, f"{pod.namespace}/{controller.name}")
        if job is None or job.spec.failure_rules or job.spec.backoff_limit_per_index is not None:
            return Aftermath.NOT_CHECKED
        failures = job.status.failed + self._victim_count_by_group[group_key(pod)]
        return Aftermath.FAILS_JOB if failures > job.spec.backoff_limit else None

    @cached_property
    def _victim_count_by_group(self) -> Counter[str]:
        return Counter(map(group_key, self._victims))

    @cached_property
    def job_actions(self) -> dict[str, str]:
        """The actions with which Volcano Jobs at once stop all their pods, by PodGroup."""
        actions: dict[str, str] = {}
        for pod in self._victims:
            policy = self._policy_for(pod)
            if policy and not policy.timeout and policy.action in (RESTART_JOB, *ENDING_ACTIONS):
                actions.setdefault(group_key(pod), policy.action)
        return actions

    def _policy_for(self, pod: Pod) -> LifecyclePolicy | None:
        """Return the policy of the pod's Volcano Job that its eviction sets off; None if none."""
        controller = pod.metadata.controller
        if controller is None or controller.kind != VOLCANO_JOB_KIND:
            return None
        job = self.cluster.snapshot.get(VolcanoJob, f"{pod.namespace}/{controller.name}")
        if job is None:
            return None
        role = pod.metadata.annotations.get(TASK_ANNOTATION)
        of_task = (
            policy for task in job.spec.tasks if task.name == role for policy in task.policies
        )
        for policy in (*of_task, *job.spec.policies):
            if policy.is_for_eviction:
                return policy
        return None
