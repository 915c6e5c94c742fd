"""Saves simulations in `--each` by deriving the results of some nodes from those of others.

`--each` drains or fails every node on its own, and each such run is a "case". Simulating them all
is slow in a large cluster, so two shortcuts apply:

- Nodes that are alike, with pods that are alike, have the same result.
- If the pods of a node provably fit elsewhere, its workloads do not affect each other. Each then
  fares as it does on any other such node that has as many of its pods.

A case is therefore split into "parts": one for the whole node, or one for each workload. A case
whose parts have all been simulated is put together from them. Only results without a permanent loss
or a doubt are reused.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import islice

from kschedx.answers.nodes.node_cases import Case, SimulatedCase
from kschedx.base.record import replace
from kschedx.base.work import free_of_charge
from kschedx.changes.detection.next_runs import next_run_in
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import RiskCode, RiskKey
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.nodes.node_kinds import is_control_plane
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView, spec_text
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.what_if import FragileWorkload
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import worst_first
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.placing import has_ample_room, may_take_node
from kschedx.replay.simulate.stopped_actors import runs_etcd
from kschedx.replay.simulate.world import World

Parts = Mapping[Hashable, frozenset[Owner]]
"""The independent parts of a case: for each part's key, the workloads that the part is about."""


class KnownCases:
    """Collects the results of simulated cases, and derives the results of other cases from them."""

    def __init__(self, plane: ControlPlane, snapshot: Snapshot) -> None:
        self._plane = plane
        self._state = plane.initial_state(snapshot)
        self._cluster = self._state.cluster
        self._store = self._state.store
        self._result_by_part: dict[Hashable, SimulatedCase] = {}
        """For the key of each part that has been simulated, the result that shows it."""
        self._parts = cache(self._parts_of)
        self._fits_elsewhere = cache(self._is_independent)
        waiting = self._cluster.waiting.values()
        nodes = self._cluster.nodes.values()
        self._max_rivals = len(waiting) + max((len(node.pods) for node in nodes), default=0)
        """The most pods that may look for a node at once: the waiting ones, and one node's."""
        self._is_calm = not (
            self._cluster.cordoned_nodes
            or any(node.node.is_unready for node in nodes)
            or any(plane.scheduler.depends_on_other_nodes(pod, self._cluster) for pod in waiting)
        )
        """Whether no node is cordoned or unready, and no waiting pod's rules span nodes."""

    def first_to_simulate(self, cases: Sequence[Case]) -> Iterator[Case]:
        """Yield the cases that must be simulated: those with a new part, or without any parts."""
        seen: set[Hashable] = set()
        for case in cases:
            parts = self._parts(case.nodes, case.domain)
            if not parts or not seen.issuperset(parts):
                seen.update(parts)
                yield case

    def add(self, result: SimulatedCase) -> None:
        """Keep a result for reuse, if nothing in it can depend on the node or other workloads."""
        report = result.report
        parts = self._parts(report.nodes, report.domain)
        assessment = report.assessment
        owners = frozenset[Owner]().union(*parts.values())
        # A plain outage has no `cause`, whose words might hold for this node only.
        has_only_plain_outages = all(
            risk.code is RiskCode.OUTAGE and risk.effect and not risk.cause
            for risk in assessment.risks
        )
        # Only the workloads of this node are affected, and each gets all its pods back.
        is_contained = all(
            effect.owner in owners and not effect.ends_with_fewer_pods for effect in report.effects
        )
        is_certain = not (assessment.doubts or result.missing_flags)
        if has_only_plain_outages and is_contained and is_certain:
            new_parts = parts.keys() - self._result_by_part.keys()
            self._result_by_part |= dict.fromkeys(new_parts, result)

    def derive_result(self, case: Case) -> SimulatedCase | None:
        """Return what the simulation of a case would show; None if it has to be simulated."""
        parts = self._parts(case.nodes, case.domain)
        if not parts or not parts.keys() <= self._result_by_part.keys():
            return None
        # Take the effect on each workload, and its risks, from the case that simulated its part.
        sources = {owner: self._result_by_part[part] for part in parts for owner in parts[part]}
        effects = worst_first(
            effect
            for owner, source in sources.items()
            for effect in source.report.effects
            if effect.owner == owner
        )
        entries: dict[RiskKey, FragileWorkload] = {}
        for effect in effects:
            for entry in sources[effect.owner].workloads:
                if entry.risk.workload == effect.workload:
                    entries[entry.risk.key] = replace(entry, cases=(case.name,))
        assessment = Assessment.of(entry.risk for entry in entries.values())
        workloads = tuple(entries[risk.key] for risk in assessment.risks)
        report = case.harmless_report(effects, assessment)
        return SimulatedCase(report, assessment, workloads, frozenset())

    def _parts_of(self, names: tuple[str, ...], domain: str) -> Parts:
        """Split the case of these nodes into parts. Without parts, it always needs a simulation.

        `domain` is a word such as "zone" if the case is a group of nodes, and else empty.
        """
        node = self._cluster.nodes[names[0]]
        # The shortcuts hold only for a single, healthy worker.
        if domain or is_control_plane(node.node) or runs_etcd(node.node) or node.node.is_unready:
            return {}
        pods = self._store.pods.on_nodes(names)
        pod_counts = Counter(map(self._store.workload_of, pods))
        owners = frozenset(filter(None, pod_counts))
        has_pod_without_workload = None in pod_counts
        if has_pod_without_workload or not all(live.active and live.ready for live in pods):
            return {}
        # The pods of a DaemonSet are not replaced on another node.
        moving_owners = dict.fromkeys(live.owner for live in pods if not is_one_per_node(live.pod))
        if self._may_crowd_out_cron_job(node, pods):
            return {}
        if pods and self._is_calm and all(map(self._fits_elsewhere, filter(None, moving_owners))):
            # The workloads do not compete for room, so each is a part of its own.
            return {(owner, pod_counts[owner]): frozenset([owner]) for owner in owners}
        pod_shapes = frozenset(Counter(map(_shape_of_pod, pods)).items())
        return {(_shape_of_node(node), pod_shapes): owners}

    def _may_crowd_out_cron_job(self, node: NodeView, pods: Sequence[LivePod]) -> bool:
        """Return whether the next run of a CronJob may have no room without this node."""
        moving = (live.view for live in pods if not is_one_per_node(live.pod))
        rivals = [*moving, *self._cluster.waiting.values()]
        for fitting in self._scarce_cron_job_nodes:
            other_nodes = [other for other in fitting if other.name != node.name]
            takers = [pod for pod in rivals if _may_run_on_any(pod, other_nodes)]
            # In the worst case, each of these pods fills a different node.
            if len(other_nodes) <= len(takers):
                return True
        return False

    @cached_property
    def _scarce_cron_job_nodes(self) -> list[list[NodeView]]:
        """For each CronJob whose pod fits so few nodes that others may fill them, those nodes."""
        world = World(self._plane, self._state.snapshot, Timing())
        node_lists = []
        with free_of_charge():  # This does not count against the work limit.
            for cron_job in self._state.snapshot.all(CronJob).values():
                pod = next_run_in(world, self._plane, cron_job).pod
                usable = (node for node in self._cluster.nodes.values() if may_take_node(pod, node))
                # With two more nodes than rivals, one is left even after the case's node is gone.
                fitting = list(islice(usable, self._max_rivals + 2))
                if not cron_job.spec.suspend and 0 < len(fitting) <= self._max_rivals + 1:
                    node_lists.append(fitting)
        return node_lists

    def _is_independent(self, owner: Owner) -> bool:
        """Return whether a ReplicaSet replaces a lost pod, whatever other workloads do."""
        store = self._store
        top_owner = store.top_owner(owner)
        controller = store.workloads.get(owner)
        pods = store.pods_of_workload(top_owner)
        pod = pods[0].pod
        pod_keys = {live.key for live in pods}
        keys_by_budget = (
            self._state.pod_keys_of_budget(key) for key in self._state.budgets.covering(pod)
        )

        is_stable = (
            controller
            and controller.holds_one_revision
            and all(live.owner == owner and live.active and live.ready for live in pods)
        )
        if not is_stable:
            return False
        # Claims may tie the pod to some nodes, and a quota or a shared budget to other workloads.
        if (
            named_claims(pod.spec)
            or pod.spec.resource_claims
            or self._state.snapshot.in_namespace(ResourceQuota, pod.namespace)
            or not all(map(pod_keys.issuperset, keys_by_budget))
        ):
            return False
        with free_of_charge():
            new_pod, cluster = self._cluster.with_replacement(pod)
            scheduler = self._plane.scheduler_for(pod)
            # A rule that spans nodes, such as a spread constraint, depends on where other pods go.
            if scheduler.depends_on_other_nodes(new_pod, cluster):
                return False
            # The case's own node may be one of those that fit, so it counts as a rival.
            return has_ample_room(pod, self._cluster, scheduler, self._max_rivals + 1)


def _may_run_on_any(pod: PodView, nodes: Sequence[NodeView]) -> bool:
    return any(may_run_on(pod, node) for node in nodes)


def _shape_of_node(view: NodeView) -> Hashable:
    """Return a key that is equal for nodes which differ only in their names, for scheduling."""
    labels = frozenset((key, value) for key, value in view.labels.items() if key != HOSTNAME)
    spec = view.node.spec
    return labels, spec.taints, spec.unschedulable, frozenset(view.allocatable.items())


def _shape_of_pod(live: LivePod) -> Hashable:
    """Return a key that is equal for replicas which differ only in their nodes."""
    pod = live.pod
    # The spec of a DaemonSet's pod names its node in the node affinity, so it is left out.
    spec = "" if is_one_per_node(pod) else spec_text(pod.with_spec(node_name="").spec)
    return live.owner, live.ordinal, frozenset(pod.labels.items()), spec
