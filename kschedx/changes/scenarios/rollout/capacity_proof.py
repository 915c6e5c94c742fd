"""A proof, without a simulation, that every step of a rollout has enough capacity.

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
from kschedx.model.cluster.attachments import disks_of
from kschedx.model.cluster.budgets import budget_health
from kschedx.model.cluster.clock import grace_period
from kschedx.model.cluster.majority import lacks_majority
from kschedx.model.cluster.missing_facts import missing_fact
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.template_differences import placement_rules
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
    looks_elsewhere: bool

    def is_rejected(self, node: NodeView) -> bool:
        if not self.rules.evaluates(node.name):
            return True
        if self.looks_elsewhere:
            return self.rules.rejected_by_node_alone(node)
        try:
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
        self._cluster = cluster = self._state.cluster
        pods = [pod for node in cluster.nodes.values() for pod in node.pods]
        self._lowest_priority = min((pod.priority for pod in pods), default=0)
        """The lowest priority of any scheduled pod.

        A pending pod with a higher priority might be able to preempt another pod.
        """
        uncertain = cluster.nominated or snapshot.all(ResourceQuota)
        self._certain = not uncertain and not cluster.terminating
        self._competitors: list[_PossibleCompetitor] = []
        waiting = {self._scheduler.equivalence_key(pod): pod for pod in cluster.waiting.values()}
        for pod in waiting.values():
            self._add_competitor(pod, None)
        for workload, pod in (extra or {}).items():
            self._add_competitor(pod, workload)

    def _add_competitor(self, pod: PodView, workload: Owner | None) -> None:
        if self._scheduler.hold_verdict(pod, self._cluster) is not None:
            return
        try:
            rules = self._scheduler.rules(pod, self._cluster)
        except CycleError:
            self._certain = False
            return
        if rules.rejection is None:
            self._certain = self._certain and not rules.not_checked
            looks_elsewhere = self._scheduler.reads_beyond_node(pod, self._cluster)
            self._competitors.append(_PossibleCompetitor(workload, rules, looks_elsewhere))

    def proves(self, item: Rollable) -> bool:
        """Return whether the workload's rollout certainly completes.

        This assumes that the new pods have the same scheduling requirements as the old ones.
        """
        owner = Owner.of(item)
        pods = [live for live in self._state.store.pods_of_workload(owner) if not live.terminal]
        if not self._certain or not pods or not item.has_simple_rollout or why_not_simulated(item):
            return False
        if any(self._refusals.of(item, self._admission)) or self._actors.doubt(owner):
            return False
        if not self._admits_alike(item, pods):
            return False
        by_node: dict[str, list[PodView]] = {}
        for live in pods:
            by_node.setdefault(live.node, []).append(live.view)
        if any(True for live in pods for _ in disks_of(live.pod, self._state.snapshot)):
            return False  # a replacement may have to wait for the volume
        competitors = [each for each in self._competitors if each.workload != owner]
        return (
            len(pods) == item.desired_pods
            and all(live.ready for live in pods)
            and all(
                self._keeps_capacity(name, node_pods, competitors)
                for name, node_pods in by_node.items()
            )
            and self._can_surge(item.surge_pods, pods[0].view)
        )

    def stays_up(self, item: Rollable) -> bool:
        """Return whether a rollout that `proves` accepts keeps a pod, budgets and a majority."""
        pods = active_pods_of(Owner.of(item), self._state.store)
        down = len(pods) if item.recreates else item.max_unavailable_of(len(pods))
        if not down:
            return True
        budgets = self._state.snapshot.all(PodDisruptionBudget)
        specs = (budgets[key].spec for live in pods[:1] for key in self._state.budgets.of(live.pod))
        needed = max([1, *(budget_health(spec, 0, len(pods)).desired for spec in specs)])
        left = len(pods) - down
        return item.replaces_pods and left >= needed and not lacks_majority(item, left, len(pods))

    def needs_simulation(self, item: Rollable) -> bool:
        """Return whether the input lacks a fact, or a stopping pod may outlast the deadline."""
        pod = next_pod_of(item, self._admission)
        deadline = item.progress_deadline
        is_slow = deadline is not None and grace_period(pod) >= deadline
        return is_slow or missing_fact(pod, item, self._state.snapshot) is not None

    def _admits_alike(self, item: Rollable, pods: Sequence[LivePod]) -> bool:
        """Return whether admission leaves the next pod with the requests and rules of the old."""
        new = self._cluster.view(next_pod_of(item, self._admission))
        rules = set(placement_rules(new.pod))
        return not additions_of(new.pod) or all(
            live.view.requests == new.requests and rules <= set(placement_rules(live.pod))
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
        lowest = min(other.priority for other in node.pods)
        emptied = node.without(pods)
        if any(c.rules.pod.priority > lowest or not c.is_rejected(emptied) for c in competitors):
            return False
        rules = [(pod, self._replacement_rules(pod)) for pod in pods]
        return all(
            replacement is not None and replacement.fits(node, removed=(pod,))
            for pod, replacement in rules
        )

    def _replacement_rules(self, pod: PodView) -> Rules | None:
        """Return the scheduling rules that apply to the pod's replacement.

        Returns None if the rules alone do not prove where it fits. For example, they may depend on
        other nodes, or a competitor may block the replacement.
        """
        new = self._cluster.view(pod.pod.with_spec(node_name=""))
        if (
            self._scheduler.reads_beyond_node(new, self._cluster)
            or self._scheduler.hold_verdict(new, self._cluster) is not None
            or any(self._may_block(competitor, new) for competitor in self._competitors)
        ):
            return None
        rules = self._scheduler.rules_if_tried(new, self._cluster)
        return None if rules is None or rules.not_checked else rules

    def _may_block(self, competitor: _PossibleCompetitor, pod: PodView) -> bool:
        """Return whether `competitor` might block the replacement of `pod`.

        Even on a different node, `competitor` could do so through anti-affinity or preemption.
        """
        other = competitor.rules.pod
        evicts = other.priority > self._lowest_priority
        if pod.pod.spec.preemption_policy == PREEMPT_NEVER and evicts:
            return True
        terms = other.affinity.required_anti
        if not any(term.may_match(pod.namespace, pod.labels) for term in terms):
            return False
        return evicts or not all(map(competitor.is_rejected, self._cluster.nodes.values()))

    def _can_surge(self, surge: int, pod: PodView) -> bool:
        rules = self._replacement_rules(pod) if surge else None
        if rules is None:
            return surge == 0
        copy = self._cluster.view(Pod(metadata=pod.pod.metadata, spec=pod.pod.spec))
        for node in self._cluster.nodes.values():
            if any(c.workload is None and not c.is_rejected(node) for c in self._competitors):
                continue  # a pending pod may take this capacity first
            filled = node
            while rules.fits(filled):
                surge -= 1
                if surge == 0:
                    return True
                filled = filled.with_pod(copy)
        return False
