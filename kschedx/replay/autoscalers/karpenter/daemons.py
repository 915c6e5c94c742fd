"""The overhead of DaemonSet pods on the nodes that Karpenter creates.

Upstream: sigs.k8s.io/karpenter pkg/utils/daemonset/daemonset.go,
pkg/controllers/provisioning/{provisioner,scheduling/scheduler}.go (v1.15.0),
buildDaemonOverheadGroups.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

from kschedx.base.caching import cached_for_last
from kschedx.base.overlay import Overlay
from kschedx.base.record import cached_property, replace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Affinity, NodeAffinity, Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.ecosystem.karpenter import well_known_labels
from kschedx.model.snapshot.admission.defaults import default_requests_to_limits
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import room
from kschedx.replay.autoscalers.karpenter.compatibility import is_met
from kschedx.replay.autoscalers.karpenter.machines import (
    DaemonOverheadGroup,
    InstanceTypeFilter,
    ParsedInstanceType,
)
from kschedx.replay.autoscalers.karpenter.request import ANY_PREFERENCE, without_first_term
from kschedx.replay.autoscalers.karpenter.requirements import Requirements, of_pod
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

    def groups(
        self,
        node_pool: NodePool,
        requirements: Requirements,
        machines: Sequence[ParsedInstanceType],
        market: InstanceTypeFilter,
    ) -> tuple[DaemonOverheadGroup, ...]:
        """Group the NodePool's instance types by the set of DaemonSets that would run on them."""
        taints = node_pool.spec.template.spec.taints
        labels = well_known_labels(node_pool.provider)

        def types_for(pod: Pod) -> Collection[ParsedInstanceType]:
            wanted = of_pod(pod, preferences=False)
            return (
                market.compatible_types(wanted)[0] if is_met(requirements, wanted, labels) else ()
            )

        running: dict[ParsedInstanceType, list[int]] = {machine: [] for machine in machines}
        for index in range(len(self._pods)):
            if not untolerated_taints(taints, self._add_toleration(index).spec.tolerations):
                for machine in self._runs_on(index, machines, types_for):
                    running[machine].append(index)
        by_daemons: dict[tuple[int, ...], list[ParsedInstanceType]] = {}
        for machine, indexes in running.items():
            by_daemons.setdefault(tuple(indexes), []).append(machine)
        return tuple(
            DaemonOverheadGroup.of(types, [self._pods[index] for index in indexes])
            for indexes, types in by_daemons.items()
        )

    def _add_toleration(self, index: int) -> Pod:
        pod = self._pods[index]
        if ANY_PREFERENCE not in pod.spec.tolerations:
            pod = pod.with_spec(tolerations=(*pod.spec.tolerations, ANY_PREFERENCE))
            self._pods[index] = pod
        return pod

    def _runs_on(
        self,
        index: int,
        machines: Iterable[ParsedInstanceType],
        types_for: Callable[[Pod], Collection[ParsedInstanceType]],
    ) -> Iterator[ParsedInstanceType]:
        suit = types_for(self._pods[index])
        for machine in machines:
            while machine not in suit and (relaxed := without_first_term(self._pods[index])):
                self._pods[index], suit = relaxed, types_for(relaxed)
            if machine in suit:
                yield machine

    @cached_property
    def _requests(self) -> list[tuple[Pod, Requirements, ResourceAmounts]]:
        """Each pod with what it asks of a node, once `groups` has seen all NodePools."""
        return [(pod, of_pod(pod, preferences=False), room.requests_of(pod)) for pod in self._pods]

    def overhead_on(self, node: StateNode) -> dict[str, int]:
        """Return the total requests of the DaemonSet pods that should run on the node."""
        return room.total(
            *(
                needs
                for pod, wanted, needs in self._requests
                if not untolerated_taints(node.taints, pod.spec.tolerations)
                and is_met(node.requirements, wanted)
            )
        )


def daemon_pods_of(snapshot: Snapshot) -> list[Pod]:
    """Return one pod for each DaemonSet: its newest, or else one from its template."""
    daemon_sets = snapshot.all(DaemonSet).values()
    by_owner = _newest_pods(snapshot.all(Pod))
    pods = (_pod_of(item, by_owner.get(item.metadata.uid)) for item in daemon_sets)
    return [pod for pod in pods if not pod.spec.resource_claims]


def _newest_pods(pods: Mapping[str, Pod]) -> Mapping[str, Pod]:
    """Return the newest pod of each DaemonSet, by the DaemonSet's uid."""
    if not isinstance(pods, Overlay):
        return _newest_as_read(pods)
    known = _newest_as_read(pods.base).values()
    are_kept = all(pods.get(pod.key) is pod for pod in known)
    return _newest_among((*known, *pods.changed.values()) if are_kept else pods.values())


@cached_for_last
def _newest_as_read(pods: Mapping[str, Pod]) -> Mapping[str, Pod]:
    return _newest_among(pods.values())


def _newest_among(pods: Iterable[Pod]) -> Mapping[str, Pod]:
    by_owner: dict[str, Pod] = {}
    for pod in pods:
        if (owner := pod.metadata.controller) is not None and workload_kind(owner).one_per_node:
            newest = by_owner.get(owner.uid)
            if newest is None or _creation_time(pod) > _creation_time(newest):
                by_owner[owner.uid] = pod
    return by_owner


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
