"""Undoes recent changes in a copy of the cluster, and tests whether a pod would then run.

A `Suspect` is a recent change that may be to blame, such as a cordon, with the objects as they were
before. A trial *passes* if the problem is gone without certain suspects: `FitTrial` for a Pending
pod, and `AdmissionTrial` for pods that the API server refuses.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from kschedx.base.record import Record, replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import Suspect
from kschedx.diagnosis.rejections.funnel import FunnelStage, stage_of
from kschedx.diagnosis.repairs import carry_over
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, creation_refusals
from kschedx.model.cluster.admission.quotas import quota_refusals
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import pods_in_namespace, pods_of
from kschedx.model.cluster.workloads.revisions import template_of_revision
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import count_placed
lazy from kschedx.diagnosis.obstacles.hindrance import SuspectedChange


class UndoTrial(Record, dict=True):
    """Base class of the tests of whether a workload's problem would exist without some changes."""

    evidence: Evidence
    workload: Workload
    blamed_in_template: str = ""
    """The words for the change of the template that the obstacle is proved to come from, if any."""

    def passes(self, suspects: Sequence[Suspect]) -> bool:
        """Return whether the problem would be gone if these changes were undone."""
        raise NotImplementedError

    def may_suffice(self, suspect: Suspect) -> bool:
        """Return False if a cheap estimate shows that undoing this one change is not enough."""
        return True

    def has_raised_request(self, own_change: Suspect) -> bool:
        """Return whether a change of the workload's own template has made its pods larger."""
        cluster = self.evidence.cluster
        admission = Admission(cluster.snapshot, Release())
        now = cluster.view(next_pod_of(self.workload, admission)).requests
        before = cluster.view(
            next_pod_of(self.workload, admission, self.template_without([own_change]))
        ).requests
        return any(amount > before.get(resource, 0) for resource, amount in now.items())

    def template_without(self, suspects: Sequence[Suspect]) -> PodTemplate:
        """Return the workload's pod template without these changes."""
        revision = _own_earlier_revision(suspects)
        return template_of_revision(revision) if revision else self.workload.template


def cluster_without(
    cluster: ClusterView, suspects: Sequence[Suspect | SuspectedChange]
) -> ClusterView:
    """Return the cluster as it would be without these changes."""
    added_keys: dict[type[Object], set[str]] = {}
    earlier_objects: dict[tuple[type[Object], str], Object] = {}
    for suspect in suspects:
        for item in suspect.added_objects:
            added_keys.setdefault(type(item), set()).add(key_of(item))
        for item in suspect.earlier_objects:
            identity = type(item), key_of(item)
            other_version = earlier_objects.get(identity)
            if isinstance(item, Node) and isinstance(other_version, Node):
                # Two suspects have changed this node, for example a cordon and a taint.
                current = cluster.nodes[item.name].node
                earlier_objects[identity] = _undo_both_changes(item, other_version, current)
            else:
                earlier_objects[identity] = item
    if earlier_objects:
        cluster = cluster.with_objects(earlier_objects.values())
    for kind, keys in added_keys.items():
        cluster = cluster.without_objects(kind, keys)
    return cluster


def next_pod_refusals(
    pod: Pod, source: Object, cluster: ClusterView, server: Release
) -> Iterator[CreationRefusal]:
    """Yield why the API server would refuse a pod from the template of `source`."""
    snapshot = cluster.snapshot
    yield from creation_refusals(pod, Admission(snapshot, server), source)
    if quotas := snapshot.in_namespace(ResourceQuota, pod.namespace).values():
        pods = pods_in_namespace(snapshot, pod.namespace)
        counted_pods = (cluster.view(other) for other in pods if not other.terminal)
        yield from quota_refusals(cluster.view(pod), quotas, counted_pods)


def _own_earlier_revision(suspects: Sequence[Suspect]) -> Revision | None:
    """Return the workload's earlier revision, if a change of its own template is a suspect."""
    for suspect in suspects:
        if suspect.is_own_workload and suspect.earlier_revision:
            return suspect.earlier_revision
    return None


def _undo_both_changes(first: Node, second: Node, current: Node) -> Node:
    """Return a node with two changes undone. `first` and `second` each have one of them undone."""
    restored_labels = {
        key: value for key, value in first.labels.items() if current.labels.get(key) != value
    }
    spec = replace(
        current.spec,
        taints=tuple(taint for taint in first.spec.taints if taint in second.spec.taints),
        unschedulable=first.spec.unschedulable and second.spec.unschedulable,
    )
    metadata = replace(current.metadata, labels=second.labels | restored_labels)
    return replace(second, metadata=metadata, spec=spec)


class FitTrial(UndoTrial, kw_only=True):
    """Tests whether a Pending pod would get a node."""

    scheduler: Scheduler

    def passes(self, suspects: Sequence[Suspect]) -> bool:
        return bool(self.feasible_nodes_without(suspects))

    def feasible_nodes_without(self, suspects: Sequence[Suspect]) -> Sequence[str]:
        """Return the nodes that the pod would fit without these changes."""
        cluster = cluster_without(self.evidence.cluster, suspects)
        view = cluster.view(self._earlier_pod(suspects, cluster))
        return self.scheduler.attempt(view, cluster, dry_runs=False).feasible_nodes

    def places_all(self, suspects: Sequence[Suspect]) -> bool:
        """Return whether all Pending pods of the workload would get nodes without these changes."""
        cluster = cluster_without(self.evidence.cluster, suspects)
        keys = (pod.key for pod in pods_of(cluster.snapshot, self.workload))
        waiting = list(filter(None, map(cluster.waiting.get, keys)))
        return count_placed(waiting, cluster, self.scheduler) == len(waiting)

    def _earlier_pod(self, suspects: Sequence[Suspect], earlier_cluster: ClusterView) -> Pod:
        """Return the pod as the earlier template and LimitRanges would have made it."""
        pod = self.evidence.pod
        current_snapshot = self.evidence.snapshot
        earlier_snapshot = earlier_cluster.snapshot
        template = self.template_without(suspects)
        has_same_limits = earlier_snapshot.all(LimitRange) is current_snapshot.all(LimitRange)
        if has_same_limits and template is self.workload.template:
            return pod
        new = next_pod_of(self.workload, Admission(current_snapshot, Release())).spec
        old = next_pod_of(self.workload, Admission(earlier_snapshot, Release()), template).spec
        return carry_over(pod, new, old)

    @cached_property
    def _lacks_only_room(self) -> bool:
        """Whether no rule about other pods, such as an anti-affinity, rejects the pod anywhere.

        A pod can then be in the way only on its own node.
        """
        groups = self.evidence.attempt.grouped_traces.alike
        causes = (cause for group in groups for cause in group.first_trace.causes)
        return all(stage_of(cause) is not FunnelStage.NEIGHBOURS for cause in causes)

    def may_suffice(self, suspect: Suspect) -> bool:
        if not (self._lacks_only_room and suspect.changed_pods) or suspect.is_node_change:
            return True
        # At best, undoing the change removes its pods. Check whether that frees enough on one node.
        keys = {pod.key for pod in suspect.changed_pods}
        node_names = {pod.spec.node_name for pod in suspect.changed_pods} & self._usable_nodes
        for name in node_names:
            node = self.evidence.cluster.nodes[name]
            freed_node = node.without_pods(pod for pod in node.pods if pod.key in keys)
            if freed_node.has_room_for(self.evidence.attempt.pod):
                return True
        return False

    @cached_property
    def _usable_nodes(self) -> frozenset[str]:
        return frozenset(self.evidence.funnel.remaining_nodes)

    def pods_in_the_way(self, reopened: Iterable[str], since: str) -> Iterator[Pod]:
        """Yield the pods that may keep the Pending pod from nodes with pods newer than `since`.

        `reopened` are nodes that the pod cannot use now, but could if a change of them were undone.
        """
        nodes = self.evidence.cluster.nodes
        names = sorted(self._usable_nodes.union(reopened)) if self._lacks_only_room else nodes
        changed = (nodes[name] for name in names if nodes[name].newest_pod_created > since)
        return (view.pod for node in changed for view in node.pods)


class AdmissionTrial(UndoTrial):
    """Tests whether the API server would accept a workload's next pod."""

    def passes(self, suspects: Sequence[Suspect]) -> bool:
        return not any(self.refusals(suspects))

    def refusals(self, suspects: Sequence[Suspect]) -> Iterator[CreationRefusal]:
        """Yield the reasons for which the pod would still be refused without these changes."""
        cluster = cluster_without(self.evidence.cluster, suspects)
        admission = Admission(cluster.snapshot, Release())
        pod = next_pod_of(self.workload, admission, self.template_without(suspects))
        template_source = _own_earlier_revision(suspects) or self.workload
        return next_pod_refusals(pod, template_source, cluster, Release())
