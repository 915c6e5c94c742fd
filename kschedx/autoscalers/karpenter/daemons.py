"""The overhead of DaemonSet pods on the nodes that Karpenter creates.

Upstream: sigs.k8s.io/karpenter pkg/utils/daemonset/daemonset.go,
pkg/controllers/provisioning/{provisioner,scheduling/scheduler}.go (v1.15.0),
buildDaemonOverheadGroups.
"""

from collections.abc import Collection, Iterable

from kschedx.api.karpenter import NodePool
from kschedx.api.meta import ObjectMeta
from kschedx.api.pod import Affinity, NodeAffinity, Pod
from kschedx.api.record import replace
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.autoscalers.karpenter import room
from kschedx.autoscalers.karpenter.compatibility import are_compatible, mismatch
from kschedx.autoscalers.karpenter.existing import StateNode
from kschedx.autoscalers.karpenter.machines import DaemonOverheadGroup, ParsedInstanceType
from kschedx.autoscalers.karpenter.request import ANY_PREFERENCE, without_first_term
from kschedx.autoscalers.karpenter.requirements import Requirements, of_labels, of_pod
from kschedx.autoscalers.karpenter.topology import untolerated_taints
from kschedx.cluster.daemon_pods import default_requests_to_limits
from kschedx.cluster.ownership import workload_kind
from kschedx.ecosystem.karpenter import well_known
from kschedx.snapshot.snapshot import Snapshot


class DaemonPods:
    """One representative pod for each DaemonSet, used to compute the overhead on a node.

    This class reproduces a Karpenter bug. If an instance type does not match a required node
    affinity term of such a pod, the term may be removed from the pod for good. The remaining
    instance types are then checked without that term.
    """

    def __init__(self, snapshot: Snapshot) -> None:
        by_owner: dict[str, Pod] = {}
        for pod in snapshot.all(Pod).values():
            owner = pod.metadata.controller
            if owner is not None and workload_kind(owner).one_per_node:
                newest = by_owner.get(owner.uid)
                if newest is None or _creation_time(pod) > _creation_time(newest):
                    by_owner[owner.uid] = pod
        self._pods = [
            _pod_of(daemon_set, by_owner.get(daemon_set.metadata.uid))
            for daemon_set in snapshot.all(DaemonSet).values()
        ]
        self._pods = [pod for pod in self._pods if not pod.spec.resource_claims]

    def groups(
        self,
        node_pool: NodePool,
        requirements: Requirements,
        machines: Iterable[ParsedInstanceType],
    ) -> tuple[DaemonOverheadGroup, ...]:
        """Group the NodePool's instance types by the set of DaemonSets that would run on them."""
        taints = node_pool.spec.template.spec.taints
        by_daemons: dict[tuple[str, ...], tuple[list[ParsedInstanceType], list[Pod]]] = {}
        for machine in machines:
            here = [
                self._pods[index]
                for index in range(len(self._pods))
                if not untolerated_taints(taints, self._add_toleration(index).spec.tolerations)
                and self._runs_on(index, machine, requirements, well_known(node_pool.provider))
            ]
            key = tuple(sorted(pod.key for pod in here))
            by_daemons.setdefault(key, ([], here))[0].append(machine)
        return tuple(DaemonOverheadGroup.of(types, pods) for types, pods in by_daemons.values())

    def _add_toleration(self, index: int) -> Pod:
        pod = self._pods[index]
        if ANY_PREFERENCE not in pod.spec.tolerations:
            pod = pod.with_spec(tolerations=(*pod.spec.tolerations, ANY_PREFERENCE))
            self._pods[index] = pod
        return pod

    def _runs_on(
        self,
        index: int,
        machine: ParsedInstanceType,
        requirements: Requirements,
        labels: Collection[str],
    ) -> bool:
        while True:
            wanted = of_pod(self._pods[index], preferences=False)
            if mismatch(requirements, wanted, labels) is None and are_compatible(
                machine.requirements, wanted
            ):
                return True
            relaxed = without_first_term(self._pods[index])
            if relaxed is None:
                return False
            self._pods[index] = relaxed

    def overhead_on(self, node: StateNode) -> dict[str, int]:
        """Return the total requests of the DaemonSet pods that should run on the node."""
        labels = of_labels(node.labels)
        return room.total(
            *(
                room.requests_of(pod)
                for pod in self._pods
                if not untolerated_taints(node.taints, pod.spec.tolerations)
                and mismatch(labels, of_pod(pod, preferences=False)) is None
            )
        )


def _creation_time(pod: Pod) -> str:
    return pod.metadata.creation_timestamp or ""


def _pod_of(daemon_set: DaemonSet, running: Pod | None) -> Pod:
    """Return the DaemonSet's running pod if one is given, or else a pod from its template.

    In both cases the pod gets the template's required node affinity.
    """
    template = daemon_set.spec.template.spec
    pod = running or Pod(
        metadata=ObjectMeta(name=daemon_set.name, namespace=daemon_set.namespace), spec=template
    ).with_containers(default_requests_to_limits)
    wanted = template.node_affinity
    if wanted is None or wanted.required is None:
        return pod
    affinity = pod.spec.affinity or Affinity()
    nodes = replace(affinity.node_affinity or NodeAffinity(), required=wanted.required)
    return pod.with_spec(affinity=replace(affinity, node_affinity=nodes))
