"""The overhead of DaemonSet pods on the nodes that Karpenter creates.

A new node must have room for its DaemonSet pods as well as for the pending pods. Which DaemonSets
run on it can depend on its instance type: a GPU driver may select only GPU types, for example. So a
NodePool's instance types ("machines") are split into groups that run the same DaemonSets.

Upstream: sigs.k8s.io/karpenter pkg/utils/daemonset/daemonset.go,
pkg/controllers/provisioning/{provisioner,scheduling/scheduler}.go (v1.15.0),
buildDaemonOverheadGroups.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property

from kschedx.base.overlay import Grouping, KeyOrder
from kschedx.base.record import replace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Affinity, NodeAffinity, Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.ecosystem.karpenter import well_known_labels
from kschedx.model.snapshot.admission.defaults import default_requests_to_limits
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.compatibility import meets_requirements
from kschedx.replay.autoscalers.karpenter.machines import (
    DaemonOverheadGroup,
    InstanceTypeFilter,
    ParsedInstanceType,
)
from kschedx.replay.autoscalers.karpenter.request import (
    TOLERATE_PREFER_NO_SCHEDULE,
    without_first_term,
)
from kschedx.replay.autoscalers.karpenter.requirements import Requirements, requirements_of_pod
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints


class DaemonPods:
    """One representative pod for each DaemonSet, used to compute the overhead on a node.

    This class reproduces a Karpenter bug. If an instance type does not match a required node
    affinity term of such a pod, the term may be removed from the pod for good. The remaining
    instance types are then checked without that term.
    """

    def __init__(self, pods: Iterable[Pod]) -> None:
        self._pods = list(pods)

    def overhead_groups(
        self,
        node_pool: NodePool,
        requirements: Requirements,
        machines: Sequence[ParsedInstanceType],
        type_filter: InstanceTypeFilter,
    ) -> tuple[DaemonOverheadGroup, ...]:
        """Group the NodePool's instance types by the set of DaemonSets that would run on them.

        `requirements` are the NodePool's requirements on node labels.
        """
        taints = node_pool.spec.template.spec.taints
        well_known = well_known_labels(node_pool.provider)

        def types_for(pod: Pod) -> Collection[ParsedInstanceType]:
            pod_requirements = requirements_of_pod(pod, preferences=False)
            if not meets_requirements(requirements, pod_requirements, well_known):
                return ()
            with_matching_labels, _ = type_filter.compatible_types(pod_requirements)
            return with_matching_labels

        # Pods are referred to by their index in `_pods`, because the steps below replace them.
        daemons_by_type: dict[ParsedInstanceType, list[int]] = {machine: [] for machine in machines}
        for index in range(len(self._pods)):
            pod = self._tolerate_prefer_no_schedule(index)
            if untolerated_taints(taints, pod.spec.tolerations):
                continue
            for machine in self._types_that_run_pod(index, machines, types_for):
                daemons_by_type[machine].append(index)

        types_by_daemons: dict[tuple[int, ...], list[ParsedInstanceType]] = {}
        for machine, indexes in daemons_by_type.items():
            types_by_daemons.setdefault(tuple(indexes), []).append(machine)
        return tuple(
            DaemonOverheadGroup.of(types, [self._pods[index] for index in indexes])
            for indexes, types in types_by_daemons.items()
        )

    def _tolerate_prefer_no_schedule(self, index: int) -> Pod:
        """Make the pod at `index` tolerate all PreferNoSchedule taints, and return it.

        Karpenter treats those taints as obstacles, but they never keep a DaemonSet off a node.
        """
        pod = self._pods[index]
        if TOLERATE_PREFER_NO_SCHEDULE not in pod.spec.tolerations:
            pod = pod.with_spec(tolerations=(*pod.spec.tolerations, TOLERATE_PREFER_NO_SCHEDULE))
            self._pods[index] = pod
        return pod

    def _types_that_run_pod(
        self,
        index: int,
        machines: Iterable[ParsedInstanceType],
        types_for: Callable[[Pod], Collection[ParsedInstanceType]],
    ) -> Iterator[ParsedInstanceType]:
        """Yield the instance types on which the pod at `index` would run.

        `types_for(pod)` returns the types that match the first node affinity term of a pod.
        """
        matching_types = types_for(self._pods[index])
        for machine in machines:
            while machine not in matching_types:
                relaxed = without_first_term(self._pods[index])
                if relaxed is None:
                    break
                self._pods[index] = relaxed  # the bug that the class's docstring describes
                matching_types = types_for(relaxed)
            if machine in matching_types:
                yield machine

    @cached_property
    def _requests(self) -> list[tuple[Pod, Requirements, ResourceAmounts]]:
        """Each pod with its label requirements and resource requests.

        `overhead_groups` changes the pods, so this must be read only after `overhead_groups` has
        seen all NodePools.
        """
        return [
            (pod, requirements_of_pod(pod, preferences=False), room.requests_of(pod))
            for pod in self._pods
        ]

    def overhead_on(self, node: StateNode) -> dict[str, int]:
        """Return the total requests of the DaemonSet pods that should run on the node."""
        expected_requests = []
        for pod, requirements, requests in self._requests:
            is_tolerated = not untolerated_taints(node.taints, pod.spec.tolerations)
            if is_tolerated and meets_requirements(node.requirements, requirements):
                expected_requests.append(requests)
        return room.total(*expected_requests)


class DaemonPodIndex:
    """Finds the newest pod of each DaemonSet, in one snapshot after another."""

    def __init__(self) -> None:
        self._grouping = Grouping(_daemon_set_and_creation_time)
        self._order = KeyOrder()

    def representative_pods(self, snapshot: Snapshot) -> list[Pod]:
        """Return one pod for each DaemonSet: its newest, or else one from its template.

        Pods with resource claims are left out, as Karpenter does not support Dynamic Resource
        Allocation.
        """
        daemon_sets = snapshot.all(DaemonSet).values()
        newest_pods = self._newest_pods(snapshot.all(Pod))
        pods = (
            _representative_pod(daemon_set, newest_pods.get(daemon_set.metadata.uid))
            for daemon_set in daemon_sets
        )
        return [pod for pod in pods if not pod.spec.resource_claims]

    def _newest_pods(self, pods: Mapping[str, Pod]) -> dict[str, Pod]:
        """Return the newest pod of each DaemonSet, by its uid. Of equally new pods, the first."""
        groups = self._grouping.keys_by_group(pods)
        latest_times = dict(sorted(groups))  # the last time of each uid replaces the earlier ones
        return {
            uid: pods[self._order.sort(groups[uid, time], pods)[0]]
            for uid, time in latest_times.items()
        }


def _daemon_set_and_creation_time(pod: Pod) -> list[tuple[str, str]]:
    """Return the pod's group for a `Grouping`; empty if it does not belong to a DaemonSet."""
    owner = pod.metadata.controller
    if owner is None or not workload_kind(owner).one_per_node:
        return []
    return [(owner.uid, pod.metadata.creation_timestamp or "")]


def _representative_pod(daemon_set: DaemonSet, running: Pod | None) -> Pod:
    """Return the DaemonSet's running pod if one is given, or else a pod from its template.

    In both cases the pod gets the template's required node affinity. The DaemonSet controller has
    replaced that of a running pod by one that selects only the pod's own node.
    """
    template = daemon_set.spec.template.spec
    pod = running
    if pod is None:
        metadata = ObjectMeta(name=daemon_set.name, namespace=daemon_set.namespace)
        # The API server defaults requests to limits in pods, but not in templates.
        pod = Pod(metadata=metadata, spec=template).with_containers(default_requests_to_limits)
    template_affinity = template.node_affinity
    if template_affinity is None or template_affinity.required is None:
        return pod
    affinity = pod.spec.affinity or Affinity()
    node_affinity = affinity.node_affinity or NodeAffinity()
    node_affinity = replace(node_affinity, required=template_affinity.required)
    return pod.with_spec(affinity=replace(affinity, node_affinity=node_affinity))
