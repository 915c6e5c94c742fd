"""Checks whether the pods of a Kueue Workload would get nodes once it is admitted.

Kueue counts quota, and does not look at the nodes. So a Workload may get quota for 8 GPUs although
no node has that many free. `NodeCheck` builds the pods as Kueue would release them, and replays the
scheduler for one pod after the other. The result is a `NodeFit`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.kueue import KueueWorkload, ResourceFlavor
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.mutations.new_pod import admit_pod
from kschedx.model.cluster.scheduling.device_claims import with_claims
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.scale_up import ReplayAutoscaler
from kschedx.replay.engine.decision import decision_of
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.kueue.results import PodSetQuota

_MAX_PODS: Final = 2000
"""The pods of a Workload are not placed if there are more than this many."""


class NodeFit(Record, dict=True):
    """The result of placing all pods of a Workload, one after the other."""

    pod_count: int
    """The number of the Workload's pods."""
    placed_count: int
    """The number of pods that got a node before the first one failed."""
    unplaced_evidence: Evidence | None = None
    """The evidence about the first pod that gets no node; None if all get one."""

    @property
    def preempts(self) -> bool:
        """Whether the scheduler would evict pods for the unplaced pod."""
        preemption = self.unplaced_evidence.preemption if self.unplaced_evidence else None
        return preemption is not None and bool(preemption.victims)

    @cached_property
    def rescue_clause(self) -> str:
        """What may get the unplaced pod a node anyway, as a clause; empty if nothing does."""
        if self.unplaced_evidence is None:
            return ""
        scale_up = self.unplaced_evidence.scale_up
        if self.preempts:
            return "the scheduler would evict pods of lower priority"
        if scale_up is not None and scale_up.adds is not False:
            verb = "would" if scale_up.adds else "may"  # `adds` is None if that is unknown
            return f"{scale_up.autoscaler} {verb} add a node"
        return ""

    @property
    def is_blocked(self) -> bool:
        """Whether a pod gets no node, not even by preemption or an autoscaler."""
        return self.unplaced_evidence is not None and not self.rescue_clause

    @property
    def reason(self) -> str:
        """Why a pod gets no node, as a clause; empty if all get one."""
        if self.unplaced_evidence is None:
            return ""
        after = (
            f"after {self.placed_count} of its {self.pod_count} pods, " if self.placed_count else ""
        )
        return after + no_node_reason(self.unplaced_evidence)


def no_node_reason(evidence: Evidence) -> str:
    """Return why a pod gets no node, such as "no node has 8 free GPUs"."""
    shortage = evidence.shortage
    # The short wording below is only for a resource that is short on every usable node, although
    # the nodes are large enough. Anything else gets the reason of an ordinary Pending pod.
    if (
        shortage is None
        or shortage.are_nodes_too_small
        or shortage.other_rejection_groups
        or not shortage.short_on_all_nodes
    ):
        return diagnose(evidence).reason(evidence)
    unit = evidence.display_unit(shortage.resource)
    need = shortage.requested_amount(shortage.resource)
    scope = "" if len(shortage.nodes) == len(evidence.cluster.nodes) else " that it may use"
    return f"no node{scope} has {unit.format_number(need, needed=True)} free {unit.noun_for(need)}"


class NodeCheck(Record):
    """The nodes of a cluster, and the schedulers that place pods on them."""

    cluster: ClusterView
    scheduler_for: Callable[[Pod], Scheduler]
    server: Release
    scale_up: Callable[[ClusterView], ReplayAutoscaler] | None
    """Creates the autoscaler's replay for a state of the cluster; None without an autoscaler."""

    def pods_of(
        self, workload: KueueWorkload, quotas: Sequence[PodSetQuota], snapshot: Snapshot
    ) -> Iterator[Pod]:
        """Yield the pods that a Workload would have once Kueue has admitted it.

        `quotas` has the number of pods and the flavors of each pod set. Like Kueue, this adds the
        node labels and the tolerations of those flavors to the pods.
        """
        templates = {pod_set.name: pod_set.template for pod_set in workload.spec.pod_sets}
        admission = Admission(snapshot, self.server)
        for quota in quotas:
            if quota.name not in templates:
                continue
            template = templates[quota.name]
            selector = template.spec.node_selector
            tolerations = template.spec.tolerations
            for flavor_name in dict.fromkeys(quota.flavors.values()):
                flavor = snapshot.get(ResourceFlavor, flavor_name) or ResourceFlavor()
                selector = flavor.spec.node_labels | selector
                tolerations = (*tolerations, *flavor.spec.tolerations)
            # One pod above the limit is enough for `place` to see that there are too many.
            for number in range(min(quota.count, _MAX_PODS + 1)):
                name = f"{workload.name}-{quota.name}-{number}"
                metadata = replace(
                    template.metadata,
                    name=name,
                    namespace=workload.namespace,
                    owner_references=workload.metadata.owner_references,
                )
                pod = Pod(metadata=metadata, spec=template.spec).with_spec(
                    node_selector=selector, tolerations=tolerations, scheduling_gates=()
                )
                stored = admit_pod(pod, admission, name)  # applies the API server's defaults
                yield replace(stored, metadata=replace(stored.metadata, owner_references=()))

    def place(
        self, pods: Sequence[Pod], without: Iterable[Pod] = (), first: Sequence[Pod] = ()
    ) -> NodeFit | None:
        """Place a Workload's `pods` on the nodes. Return None if the result cannot be decided.

        The pods in `without` are removed beforehand. Those in `first` belong to other Workloads and
        are placed first. It does not matter if one of those gets no node.
        """
        if not pods or not self.cluster.nodes or len(pods) > _MAX_PODS:
            return None
        cluster = self.cluster.without_pods(pod.key for pod in without)
        scheduler = self.scheduler_for(pods[0])
        if Ability.BATCH in scheduler.abilities:
            return None  # a batch scheduler does not decide pod by pod
        decisions = scheduler.new_decision_cache()
        # The pods in `first` get negative numbers, so `number` counts the placed ones of `pods`.
        for number, planned in enumerate((*first, *pods), -len(first)):
            pod, claims = with_claims(planned, cluster.snapshot)
            cluster = cluster.with_objects(claims) if claims else cluster
            view = cluster.view(pod)
            if winners := decisions.decide(view, cluster).best_nodes:
                cluster = scheduler.bind(view, cluster, winners[0])
            elif number >= 0:
                attempt = scheduler.attempt(view, cluster)
                if attempt.pre_enqueue_rejection is not None or decision_of(attempt).unknown_reason:
                    return None  # the scheduler does not try the pod, or its result is unknown
                scale_up = self.scale_up and self.scale_up(cluster.with_pending_pod(view))
                evidence = Evidence(
                    attempt, cluster, replay_autoscaler=scale_up, is_from_unapplied_manifest=True
                )
                return NodeFit(len(pods), number, evidence)
        return NodeFit(len(pods), len(pods))
