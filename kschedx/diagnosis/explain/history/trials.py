"""Takes recent changes back, and tests whether a pod would then be admitted or get a node."""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.record import Record, cached_property, replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import Suspect
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, stage_of
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import pods_in_namespace, pods_of
from kschedx.model.cluster.pod_creation import CreationRefusal, creation_refusals
from kschedx.model.cluster.quotas import quota_refusals
from kschedx.model.cluster.revisions import template_of_revision
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import count_placed


class PastTrial(Record, dict=True):
    """The test for one workload's waiting or refused pod."""

    evidence: Evidence
    workload: Workload

    def passes(self, suspects: Sequence[Suspect]) -> bool:
        """Return whether all would be well without these changes."""
        raise NotImplementedError

    def may_suffice(self, suspect: Suspect) -> bool:
        """Return False if a sum shows that one change is not enough, which saves its replay."""
        return True

    def has_raised_request(self, own: Suspect) -> bool:
        """Return whether a change of the workload's own template has made its pods larger."""
        cluster = self.evidence.cluster
        admission = Admission(cluster.snapshot, Release())
        now = cluster.view(next_pod_of(self.workload, admission)).requests
        before = cluster.view(next_pod_of(self.workload, admission, self.template([own]))).requests
        return any(amount > before.get(resource, 0) for resource, amount in now.items())

    def without(self, suspects: Sequence[Suspect]) -> ClusterView:
        """Return the cluster as it would be without these changes."""
        cluster = self.evidence.cluster
        gone = dict[type[Object], set[str]]()
        for item in (item for suspect in suspects for item in suspect.added):
            gone.setdefault(type(item), set()).add(key_of(item))
        earlier: dict[tuple[type[Object], str], Object] = {}
        for item in (item for suspect in suspects for item in suspect.earlier):
            place = type(item), key_of(item)
            if isinstance(item, Node) and isinstance(other := earlier.get(place), Node):
                item = _without_both(item, other, cluster.nodes[item.name].node)
            earlier[place] = item
        cluster = cluster.with_objects(earlier.values()) if earlier else cluster
        for kind, keys in gone.items():
            cluster = cluster.without_objects(kind, keys)
        return cluster

    def template(self, suspects: Sequence[Suspect]) -> PodTemplate:
        """Return the workload's pod template without these changes."""
        revisions = (each.revision for each in suspects if each.is_own and each.revision)
        return next(map(template_of_revision, revisions), self.workload.template)


def _without_both(one: Node, other: Node, now: Node) -> Node:
    """Return a node without two changes, from its versions without each."""
    labels = {key: value for key, value in one.labels.items() if now.labels.get(key) != value}
    spec = replace(
        now.spec,
        taints=tuple(taint for taint in one.spec.taints if taint in other.spec.taints),
        unschedulable=one.spec.unschedulable and other.spec.unschedulable,
    )
    return replace(other, metadata=replace(now.metadata, labels=other.labels | labels), spec=spec)


class FitTrial(PastTrial):
    """The test whether a Pending pod would get a node."""

    scheduler: Scheduler

    def passes(self, suspects: Sequence[Suspect]) -> bool:
        return bool(self.nodes(suspects))

    def nodes(self, suspects: Sequence[Suspect]) -> Sequence[str]:
        """Return the nodes that the pod would fit without these changes."""
        cluster = self.without(suspects)
        view = cluster.view(self._pod(suspects, cluster))
        return self.scheduler.attempt(view, cluster, dry_runs=False).feasible

    def places_all(self, suspects: Sequence[Suspect]) -> bool:
        """Return whether all waiting pods of the workload would get nodes."""
        cluster = self.without(suspects)
        keys = (pod.key for pod in pods_of(cluster.snapshot, self.workload))
        waiting = list(filter(None, map(cluster.waiting.get, keys)))
        return count_placed(waiting, cluster, self.scheduler) == len(waiting)

    def _pod(self, suspects: Sequence[Suspect], cluster: ClusterView) -> Pod:
        """Return the pod with the fields that its earlier template and limits would give it."""
        pod = self.evidence.pod
        now = self.evidence.snapshot
        template = self.template(suspects)
        has_same_limits = cluster.snapshot.all(LimitRange) is now.all(LimitRange)
        if has_same_limits and template is self.workload.template:
            return pod
        new = next_pod_of(self.workload, Admission(now, Release())).spec
        old = next_pod_of(self.workload, Admission(cluster.snapshot, Release()), template).spec
        fields = (
            name for name in PodSpec.__struct_fields__ if getattr(old, name) != getattr(new, name)
        )
        return pod.with_spec(**{name: getattr(old, name) for name in fields})

    @cached_property
    def _lacks_only_room(self) -> bool:
        """Whether only the pods on a node itself can be in the pod's way there."""
        causes = (c for group in self.evidence.attempt.grouped.alike for c in group.example.causes)
        return all(stage_of(cause) is not FunnelStage.NEIGHBOURS for cause in causes)

    def may_suffice(self, suspect: Suspect) -> bool:
        if not (self._lacks_only_room and suspect.pods) or suspect.is_of_nodes:
            return True
        nodes = self.evidence.cluster.nodes
        keys = {pod.key for pod in suspect.pods}
        hosts = (
            nodes[name] for name in {pod.spec.node_name for pod in suspect.pods} & self._usable
        )
        freed = (node.without(pod for pod in node.pods if pod.key in keys) for node in hosts)
        return any(node.has_room_for(self.evidence.attempt.pod) for node in freed)

    @cached_property
    def _usable(self) -> frozenset[str]:
        return frozenset(self.evidence.funnel.remaining_nodes)

    def pods_in_the_way(self, reopened: Iterable[str]) -> Iterator[Pod]:
        """Yield the pods that may keep the pod from its nodes, or from the `reopened` ones."""
        nodes = self.evidence.cluster.nodes
        names = sorted(self._usable.union(reopened)) if self._lacks_only_room else nodes
        return (view.pod for name in names for view in nodes[name].pods)


class AdmissionTrial(PastTrial):
    """The test whether the API server would accept a workload's next pod."""

    def passes(self, suspects: Sequence[Suspect]) -> bool:
        return not any(self.refusals(suspects))

    def refusals(self, suspects: Sequence[Suspect]) -> Iterator[CreationRefusal]:
        """Yield what would refuse the pod without these changes."""
        cluster = self.without(suspects)
        namespace = self.workload.namespace
        snapshot = cluster.snapshot
        admission = Admission(cluster.snapshot, Release())
        pod = next_pod_of(self.workload, admission, self.template(suspects))
        source = next((each.revision for each in suspects if each.is_own and each.revision), None)
        yield from creation_refusals(pod, admission, source or self.workload)
        others = (cluster.view(p) for p in pods_in_namespace(snapshot, namespace) if not p.terminal)
        quotas = snapshot.in_namespace(ResourceQuota, namespace).values()
        yield from quota_refusals(cluster.view(pod), quotas, others)
