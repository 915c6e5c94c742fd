"""Tests whether one pod would be admitted, get a node and start, with some changes taken back."""

from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import cached_property
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.trials import cluster_without, next_pod_refusals
from kschedx.diagnosis.obstacles.hindrance import Hindrance, SuspectedChange
from kschedx.diagnosis.obstacles.obstacle import (
    PREEMPTS,
    PodStage,
)
from kschedx.diagnosis.repairs import Repair, carry_over, last_stage
from kschedx.diagnosis.situation import LACKS_A_NODE, Situation
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.nodes.daemon_pods import added_tolerations
from kschedx.model.cluster.startup.pod_starts import PodStart
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import is_one_per_node, pods_of
from kschedx.model.cluster.workloads.template_parts import TemplateChange
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource

_CLAIM_MISSING: Final = "claim-missing"


class PodTrial(Record, dict=True):
    """One pod in one state of the cluster, and what is assumed to be put right."""

    cluster: ClusterView
    replay: Callable[[Pod], Evidence]
    """The function that replays the scheduler and the autoscaler for a pod in `cluster`."""
    change: TemplateChange | None = None
    """The workload of the pod, with the last change of its template; None for a bare pod."""
    pending: Evidence | None = None
    """The replay of the pod if it exists; None if the test is of the workload's next pod."""
    working: Object | None = None
    """The last version of the workload that has worked; None if there is none."""
    replaces_pods: bool = False
    """Whether the workload's present pods are gone by the time that the pod is created."""
    server: Release = Release()
    taken_back: tuple[SuspectedChange, ...] = ()
    repairs: tuple[Repair, ...] = ()
    base: PodTrial | None = None
    """The trial with nothing taken back or repaired; None if this is that trial."""

    def without(self, changes: Sequence[SuspectedChange]) -> Self:
        return replace(self, taken_back=(*self.taken_back, *changes), base=self.base or self)

    def with_repair(self, repair: Repair) -> Self:
        return replace(self, repairs=(*self.repairs, repair), base=self.base or self)

    @cached_property
    def _workload(self) -> Workload | None:
        parts = [suspect.template_part for suspect in self.taken_back if suspect.template_part]
        return self.change.workload_without(parts) if self.change else None

    @cached_property
    def _cluster(self) -> ClusterView:
        cluster = cluster_without(self.cluster, self.taken_back)
        workload = self._workload
        if workload is None:
            return cluster
        if self.replaces_pods:
            cluster = cluster.without_pods(pod.key for pod in pods_of(cluster.snapshot, workload))
        return cluster

    @cached_property
    def _next_pod(self) -> Pod:
        assert self._workload is not None
        return next_pod_of(self._workload, Admission(self._cluster.snapshot, self.server))

    @cached_property
    def _start(self) -> Evidence:
        """The replay of the pod with nothing taken back or repaired."""
        if self.base is not None:
            return self.base._start
        return self.pending or self.replay(_for_scheduling(self._next_pod))

    def _with_changes(self, pod: Pod) -> Pod:
        """Return a pod of the workload with all that is taken back or repaired."""
        if self.base is not None and self.taken_back and self.change is not None:
            pod = carry_over(pod, self.base._next_pod.spec, self._next_pod.spec)
        for repair in self.repairs:
            pod = repair.change_pod(pod)
        return pod

    def hindrances(self, stage: PodStage) -> Sequence[Hindrance]:
        """Return what certainly stops the pod at one stage."""
        if stage is PodStage.ADMISSION:
            return self._refusals
        if stage is PodStage.START:
            return self._lacks
        evidence = self._replay
        if evidence is None:
            return ()
        if evidence.situation is Situation.PREEMPTION_WILL_HELP:
            # A pod that is back at its earlier template is no news, whatever it does.
            is_news = not any(suspect.template_part for suspect in self.taken_back)
            return [Hindrance.of_preemption(evidence)] if is_news else ()
        if not _gets_no_node(evidence):
            return ()
        diagnosis = diagnose(evidence)
        # Other claims that are not bound may be about to get their volumes.
        if evidence.situation is Situation.REJECTED_BEFORE_NODES and (
            diagnosis.code != _CLAIM_MISSING
        ):
            return ()
        return [Hindrance.of_diagnosis(diagnosis, evidence)]

    @cached_property
    def _refusals(self) -> Sequence[Hindrance]:
        if self._workload is None:
            return ()
        refusals = next_pod_refusals(self._next_pod, self._workload, self._cluster, self.server)
        return [Hindrance.of_refusal(refusal) for refusal in refusals if refusal.is_certain]

    @cached_property
    def _lacks(self) -> Sequence[Hindrance]:
        source: Object | None = self._workload
        spec = self._workload.template.spec if self._workload else None
        if source is None or spec is None:
            source, spec = self._start.pod, self._start.pod.spec
        start = PodStart(source, spec, self.working, self._cluster.snapshot)
        return [Hindrance.of_lack(lack) for lack in start.obstacles() if lack.is_certain]

    @cached_property
    def _replay(self) -> Evidence | None:
        """The replay of the pod with all assumptions; None if it cannot be replayed."""
        start = self._start
        if not start.was_replayed:
            return None
        cluster = self._cluster
        if self._workload is not None:
            # A diagnosis blames admission for any difference between a pod and its template.
            cluster = cluster.with_snapshot(cluster.snapshot.with_objects([self._workload]))
        nodes = {node.name: node for repair in self.repairs for node in repair.nodes}
        repair = Repair(change_pod=self._with_changes, nodes=tuple(nodes.values()))
        return repair.evidence_after(start, cluster)

    def gets_past(self, hindrance: Hindrance, before: PodTrial) -> bool:
        """Return whether this trial is proved to be free of a hindrance that `before` has."""
        if hindrance.code == PREEMPTS:
            return False  # no change is at fault: the pod does run
        if hindrance.evidence is None:
            return all(other.key != hindrance.key for other in self.hindrances(hindrance.stage))
        pod = self._start.pod
        changes_cluster = any(
            not each.template_part for each in self.taken_back[len(before.taken_back) :]
        )
        if not changes_cluster and self._with_changes(pod) == before._with_changes(pod):
            return False  # the scheduler does not read what was taken back
        after = self._replay
        if after is None or after.situation is Situation.NOT_CHECKED:
            return False
        if after.situation not in LACKS_A_NODE:
            return True
        return _has_got_further(hindrance.evidence, after)


def _has_got_further(before: Evidence, after: Evidence) -> bool:
    """Return whether a pod that still gets no node is now rejected only for what was behind."""
    # A pod that is now rejected at an earlier check may still have the hindrance behind it.
    if last_stage(after) < last_stage(before):
        return False
    # What no node had against the pod before comes from taking the change back.
    groups = after.remaining_groups if before.remaining_groups else ()
    if not all(before.causes.all(type(group.cause)) for group in groups):
        return False
    return set(_rejections(before)).isdisjoint(_rejections(after, of_all_resources=True))


def _for_scheduling(pod: Pod) -> Pod:
    """Return a workload's next pod as the scheduler would get it, as far as that is known.

    The claims that would be created for the pod do not exist yet, so it is tested without them.
    """
    spec = pod.spec
    added = added_tolerations(host_network=spec.host_network) if is_one_per_node(pod) else ()
    return pod.with_spec(
        volumes=tuple(volume for volume in spec.volumes if not volume.ephemeral),
        resource_claims=(),
        tolerations=(*spec.tolerations, *added),
    )


def _gets_no_node(evidence: Evidence) -> bool:
    """Return whether neither waiting, preemption nor an autoscaler would get the pod a node."""
    if evidence.situation not in LACKS_A_NODE or evidence.attempt.best_nodes:
        return False
    if evidence.shortage and evidence.situation is Situation.FULL_NOW:
        freed = {view.pod.spec.node_name for view in evidence.cluster.terminating}
        if not freed.isdisjoint(evidence.shortage.nodes):
            return False
    replay_autoscaler = evidence.replay_autoscaler
    scale_up = replay_autoscaler(evidence.pod) if replay_autoscaler else None
    return scale_up is None or not (scale_up.adds_node or scale_up.is_undecided)


def _rejections(evidence: Evidence, *, of_all_resources: bool = False) -> Iterator[Hashable]:
    """Yield what the nodes have against a pod, without the amounts.

    A node counts only for its scarcest resource, unless `of_all_resources` is set.
    """
    if evidence.situation is Situation.REJECTED_BEFORE_NODES:
        yield evidence.attempt.prefilter_rejection and evidence.attempt.prefilter_rejection.causes
    for group in evidence.remaining_groups:
        cause = group.cause
        if isinstance(cause, InsufficientResource) and (shortage := evidence.shortage):
            for resource in (cause.resource, *(shortage.short_on_all_nodes * of_all_resources)):
                yield resource, shortage.exceeds_every_node(resource)
        elif isinstance(cause, NodeAffinityMismatch):
            yield from ((type(cause), failed.key) for failed in cause.failed)
        else:
            yield type(cause), cause.key if isinstance(cause, UntoleratedTaint) else ""
