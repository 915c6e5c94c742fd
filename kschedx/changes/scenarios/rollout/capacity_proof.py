"""A proof, without a simulation, that every step of a rollout has enough capacity.

This is a shortcut for checking many workloads at once. A rollout can get stuck if an old pod stops,
and another pod takes the freed capacity before the replacement is scheduled.

Two conditions must hold on each node that runs a pod of the workload. First, the pod's replacement
fits the node once the pod is gone. Second, no competitor fits the node. A competitor is a
pending pod or a hypothetical new pod (new_pods.py). The second condition is tested with all of the
workload's pods removed, because earlier replacements may have gone to other nodes. If both hold, no
other pod can take the freed capacity, so every replacement finds a node.

A workload with surge pods also needs free capacity for them now. That capacity must be on nodes
where no pending pod fits.

Some scheduling rules of a pending pod may depend on other nodes. These are ignored, and only its
rules about the node itself count. A pending pod must also be unable to block the replacement from
another node. It could do so through its anti-affinity, or by preempting a pod that then takes the
freed capacity.

If any of this is uncertain, the rollout is simulated, which takes hundreds of times as long.
"""

from collections.abc import Sequence

from kschedx.base.record import Record
from kschedx.changes.scenarios.rollout.new_pods import ExtraPods
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget, ResourceQuota
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.clock import grace_period
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.status.missing_facts import missing_fact
from kschedx.model.cluster.storage.attachments import single_node_volumes_of
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.budgets import budget_health
from kschedx.model.cluster.workloads.majority import lacks_majority
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.template_differences import placement_rules
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.rules import Rules
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.live_pod import LivePod


class _PossibleCompetitor(Record):
    """A pending or new pod that might take the capacity that a rollout frees."""

    workload: Owner | None
    """The workload of a hypothetical new pod; None for a pod that is already pending."""
    rules: Rules
    """The scheduler's filters, prepared for this pod. `rules.pod` is the pod itself."""
    depends_on_other_nodes: bool
    """Whether other nodes can decide if the pod fits a node, as with topology spread."""

    def is_rejected(self, node: NodeView) -> bool:
        """Return whether the pod certainly does not fit the node."""
        if not self.rules.evaluates(node.name):
            return True  # PreFilter has excluded the node
        if self.depends_on_other_nodes:
            # The other nodes change during the rollout, so only the node's own filters count.
            return self.rules.rejected_by_node_alone(node)
        try:
            # The results are ordered, and those after NOT_CHECKED are rejections.
            return self.rules.trace(node, every=False).outcome > FilterResult.NOT_CHECKED
        except CycleError:
            return False


class CapacityProof:
    """Proves that rollouts in one snapshot have enough capacity, without simulating them."""

    def __init__(
        self, control_plane: ControlPlane, snapshot: Snapshot, extra: ExtraPods | None = None
    ) -> None:
        """Prepare the proofs. `extra` holds new pods that may be created during a rollout."""
        self._scheduler = control_plane.scheduler
        self._refusals = control_plane.refusals
        self._actors = control_plane.actors
        self._admission = Admission(snapshot, control_plane.server)
        self._state = control_plane.initial_state(snapshot)
        cluster = self._state.cluster
        self._cluster = cluster
        pods = [pod for node in cluster.nodes.values() for pod in node.pods]
        self._lowest_priority = min((pod.priority for pod in pods), default=0)
        """The lowest priority of any scheduled pod.

        A pending pod with a higher priority might be able to preempt another pod.
        """
        self._allows_proofs = not (
            cluster.nominated_pods or snapshot.all(ResourceQuota) or cluster.terminating
        )
        """False if the cluster has something that the proof does not cover, so that none holds."""
        self._competitors: list[_PossibleCompetitor] = []
        # Of pending pods that the scheduler treats alike, one is enough.
        waiting = {self._scheduler.equivalence_key(pod): pod for pod in cluster.waiting.values()}
        for pod in waiting.values():
            self._add_competitor(pod, None)
        for workload, pod in (extra or {}).items():
            self._add_competitor(pod, workload)

    def _add_competitor(self, pod: PodView, workload: Owner | None) -> None:
        """Record the pod as a possible competitor, unless the scheduler gives it no node at all."""
        if self._scheduler.pre_enqueue_rejection(pod, self._cluster) is not None:
            return  # it is not tried, for example because of a scheduling gate
        try:
            rules = self._scheduler.prepare_rules(pod, self._cluster)
        except CycleError:
            self._allows_proofs = False
            return
        # A `prefilter_rejection` rules out all nodes at once. A rule that is `not_checked` spoils
        # every proof.
        if rules.prefilter_rejection is None:
            self._allows_proofs = self._allows_proofs and not rules.not_checked
            depends_on_other_nodes = self._scheduler.depends_on_other_nodes(pod, self._cluster)
            self._competitors.append(_PossibleCompetitor(workload, rules, depends_on_other_nodes))

    def proves_completion(self, item: Rollable) -> bool:
        """Return whether the workload's rollout certainly completes.

        False only means that there is no proof. The proof assumes that the new pods have the same
        scheduling requirements as the old ones.
        """
        owner = Owner.of(item)
        pods = [live for live in self._state.store.pods_of_workload(owner) if not live.terminal]
        if (
            not self._allows_proofs
            or not pods
            or not item.has_simple_rollout
            or why_not_simulated(item)
        ):
            return False
        if any(
            self._refusals.for_workload(item, self._admission)
        ) or self._actors.why_pods_may_differ(owner):
            return False  # the API server or another component may interfere with the new pods
        if not self._is_admitted_like_old_pods(item, pods):
            return False
        by_node: dict[str, list[PodView]] = {}
        for live in pods:
            by_node.setdefault(live.node, []).append(live.view)
        disks = (
            disk for live in pods for disk in single_node_volumes_of(live.pod, self._state.snapshot)
        )
        if next(disks, None) is not None:
            return False  # a replacement may have to wait until its volume is detached
        competitors = [other for other in self._competitors if other.workload != owner]
        return (
            len(pods) == item.desired_pods
            and all(live.ready for live in pods)
            and all(
                self._keeps_capacity(name, node_pods, competitors)
                for name, node_pods in by_node.items()
            )
            and self.can_surge(item.surge_pods, pods[0].view)
        )

    def keeps_enough_ready(self, item: Rollable) -> bool:
        """Return whether enough pods stay Ready during a rollout that `proves_completion` accepts.

        Enough means at least one pod, as many as the disruption budgets need, and a majority for a
        StatefulSet that may need a quorum.
        """
        pods = active_pods_of(Owner.of(item), self._state.store)
        unavailable = len(pods) if item.recreates else item.max_unavailable_of(len(pods))
        if not unavailable:
            return True
        budgets = self._state.snapshot.all(PodDisruptionBudget)
        needed = 1
        if pods:
            for key in self._state.budgets.covering(pods[0].pod):
                needed = max(needed, budget_health(budgets[key].spec, 0, len(pods)).desired_healthy)
        available = len(pods) - unavailable
        return (
            item.replaces_pods
            and available >= needed
            and not lacks_majority(item, available, len(pods))
        )

    def needs_simulation(self, item: Rollable) -> bool:
        """Return whether the rollout must be simulated even if its capacity is proved.

        That is so if the snapshot lacks a fact about the new pods, or if a pod's grace period may
        outlast the progress deadline.
        """
        pod = next_pod_of(item, self._admission)
        deadline = item.progress_deadline
        is_slow = deadline is not None and grace_period(pod) >= deadline
        return is_slow or missing_fact(pod, item, self._state.snapshot) is not None

    def _is_admitted_like_old_pods(self, item: Rollable, pods: Sequence[LivePod]) -> bool:
        """Return whether the next pod, after admission, needs no more than the old `pods` do.

        A mutating webhook may add a sidecar, for example, that the old pods do not have.
        """
        new_pod = self._cluster.view(next_pod_of(item, self._admission))
        new_rules = set(placement_rules(new_pod.pod))
        return not additions_of(new_pod.pod) or all(
            live.view.requests == new_pod.requests and new_rules <= set(placement_rules(live.pod))
            for live in pods
        )

    def _keeps_capacity(
        self, name: str, pods: Sequence[PodView], competitors: Sequence[_PossibleCompetitor]
    ) -> bool:
        """Return whether `pods` can be replaced on node `name` with no other pod taking their room.

        Each replacement must fit that node. None of `competitors` may be able to preempt
        there, or fit there even after all of `pods` have left.
        """
        node = self._cluster.nodes[name]
        lowest_priority = min(other.priority for other in node.pods)
        node_without_pods = node.without_pods(pods)
        for competitor in competitors:
            may_preempt = competitor.rules.pod.priority > lowest_priority
            if may_preempt or not competitor.is_rejected(node_without_pods):
                return False
        replacements = [(pod, self._replacement_rules(pod)) for pod in pods]
        return all(
            rules is not None and rules.fits(node, removed=(pod,)) for pod, rules in replacements
        )

    def _replacement_rules(self, pod: PodView) -> Rules | None:
        """Return the scheduling rules that apply to the pod's replacement.

        Returns None if the rules alone do not prove where it fits. For example, they may depend on
        other nodes, or a competitor may block the replacement.
        """
        replacement = self._cluster.view(pod.pod.with_spec(node_name=""))
        if (
            self._scheduler.depends_on_other_nodes(replacement, self._cluster)
            or self._scheduler.pre_enqueue_rejection(replacement, self._cluster) is not None
            or any(self._may_block(competitor, replacement) for competitor in self._competitors)
        ):
            return None
        rules = self._scheduler.rules_if_tried(replacement, self._cluster)
        return None if rules is None or rules.not_checked else rules

    def _may_block(self, competitor: _PossibleCompetitor, pod: PodView) -> bool:
        """Return whether `competitor` might block the replacement of `pod`.

        Even on a different node, `competitor` could do so through anti-affinity or preemption.
        """
        competing_pod = competitor.rules.pod
        may_preempt = competing_pod.priority > self._lowest_priority
        if pod.pod.spec.preemption_policy == PREEMPT_NEVER and may_preempt:
            # A victim's own replacement may take the freed capacity, and `pod` cannot preempt it.
            return True
        terms = competing_pod.affinity.required_anti
        if not any(term.may_match(pod.namespace, pod.labels) for term in terms):
            return False
        return may_preempt or not all(map(competitor.is_rejected, self._cluster.nodes.values()))

    def can_surge(self, surge: int, pod: PodView) -> bool:
        """Return whether `surge` further pods like `pod` fit nodes that no pending pod fits."""
        if surge == 0:
            return True
        rules = self._replacement_rules(pod)
        if rules is None:
            return False
        surge_pod = self._cluster.view(Pod(metadata=pod.pod.metadata, spec=pod.pod.spec))
        pending_competitors = [other for other in self._competitors if other.workload is None]
        unplaced = surge
        for node in self._cluster.nodes.values():
            if any(not competitor.is_rejected(node) for competitor in pending_competitors):
                continue  # a pending pod may take this capacity first
            filled_node = node
            while rules.fits(filled_node):
                unplaced -= 1
                if unplaced == 0:
                    return True
                filled_node = filled_node.with_pod(surge_pod)
        return False
