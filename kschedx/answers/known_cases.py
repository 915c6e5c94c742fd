"""The cases of `--each` whose result follows from other cases, so that they need no simulation.

Two nodes that are alike, with pods that are alike, have the same result. And if the pods of a node
provably fit elsewhere, no workload depends on another: each fares as it does on any other such node
that has as many of its pods. Only a result without a loss or a doubt is taken over.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import islice

from kschedx.answers.node_cases import Case, SimulatedCase
from kschedx.base.record import replace
from kschedx.base.work import free_of_charge
from kschedx.changes.detection.next_runs import next_run_in
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.node_kinds import is_control_plane
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import Owner, is_one_per_node
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.pod_view import spec_text
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.what_if import FragileWorkload
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import worst_first
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.placing import find_ample_node, may_use
from kschedx.replay.simulate.stopped_actors import runs_etcd
from kschedx.replay.simulate.world import World

Parts = Mapping[Hashable, frozenset[Owner]]
"""The independent parts of a case, each with the workloads that it is about."""


class KnownCases:
    """Collects the results of simulated cases, and puts those of others together from them."""

    def __init__(self, plane: ControlPlane, snapshot: Snapshot) -> None:
        self._plane = plane
        self._state = plane.initial_state(snapshot)
        self._cluster, self._store = self._state.cluster, self._state.store
        self._sources: dict[Hashable, SimulatedCase] = {}
        self._parts = cache(self._parts_of)
        self._fits_elsewhere = cache(self._has_ample_room)
        waiting = self._cluster.waiting.values()
        nodes = self._cluster.nodes.values()
        self._rivals = len(waiting) + max((len(node.pods) for node in nodes), default=0)
        """The most pods that look for a node at the same time."""
        self._is_calm = not (
            self._cluster.cordoned
            or any(node.node.is_unready for node in nodes)
            or any(plane.scheduler.reads_beyond_node(pod, self._cluster) for pod in waiting)
        )

    def first_to_simulate(self, cases: Sequence[Case]) -> Iterator[Case]:
        """Yield the cases that have a part which no earlier one has."""
        seen: set[Hashable] = set()
        for case in cases:
            parts = self._parts(case.nodes, case.domain)
            if not parts or not seen.issuperset(parts):
                seen.update(parts)
                yield case

    def add(self, result: SimulatedCase) -> None:
        """Keep a result, if nothing in it can depend on the node or on the other workloads."""
        report = result.report
        parts = self._parts(report.nodes, report.domain)
        assessment = report.assessment
        owners = frozenset[Owner]().union(*parts.values())
        only_dips = all(
            risk.code is RiskCode.OUTAGE and risk.effect and not risk.cause
            for risk in assessment.risks
        )
        is_own = all(each.owner in owners and not each.is_short for each in report.effects)
        if only_dips and is_own and not (assessment.doubts or result.missing_flags):
            self._sources |= dict.fromkeys(parts.keys() - self._sources.keys(), result)

    def result_of(self, case: Case) -> SimulatedCase | None:
        """Return what the simulation of a case would show; None if that is open."""
        parts = self._parts(case.nodes, case.domain)
        if not parts or not parts.keys() <= self._sources.keys():
            return None
        sources = {owner: self._sources[part] for part in parts for owner in parts[part]}
        effects = worst_first(
            effect
            for owner, source in sources.items()
            for effect in source.report.effects
            if effect.owner == owner
        )
        entries: dict[object, FragileWorkload] = {
            entry.risk.key: replace(entry, cases=(case.name,))
            for effect in effects
            for entry in sources[effect.owner].workloads
            if entry.risk.workload == effect.workload
        }
        assessment = Assessment.of(entry.risk for entry in entries.values())
        workloads = tuple(entries[risk.key] for risk in assessment.risks)
        report = case.harmless_report(effects, assessment)
        return SimulatedCase(report, assessment, workloads, frozenset())

    def _parts_of(self, names: tuple[str, ...], domain: str) -> Parts:
        node = self._cluster.nodes[names[0]]
        if domain or is_control_plane(node.node) or runs_etcd(node.node) or node.node.is_unready:
            return {}
        pods = self._store.pods.on_nodes(names)
        counts = Counter(map(self._store.workload_of, pods))
        owners = frozenset(filter(None, counts))
        if None in counts or not all(live.active and live.ready for live in pods):
            return {}
        moving = {live.owner: live for live in pods if not is_one_per_node(live.pod)}
        if self._may_crowd_out_cron_job(node, pods):
            return {}
        if pods and self._is_calm and all(map(self._fits_elsewhere, filter(None, moving))):
            return {(owner, counts[owner]): frozenset([owner]) for owner in owners}
        return {(_shape_of_node(node), frozenset(Counter(map(_shape, pods)).items())): owners}

    def _may_crowd_out_cron_job(self, node: NodeView, pods: Sequence[LivePod]) -> bool:
        """Return whether the next run of a CronJob may have no room without this node."""
        moving = (live.view for live in pods if not is_one_per_node(live.pod))
        rivals = [*moving, *self._cluster.waiting.values()]
        for fitting in self._nodes_of_scarce_runs:
            others = [other for other in fitting if other.name != node.name]
            takers = [pod for pod in rivals if any(may_run_on(pod, other) for other in others)]
            if len(others) <= len(takers):
                return True
        return False

    @cached_property
    def _nodes_of_scarce_runs(self) -> list[list[NodeView]]:
        """For each CronJob whose pod fits only a few nodes, those nodes."""
        world = World(self._plane, self._state.snapshot, Timing())
        found = []
        with free_of_charge():
            for cron_job in self._state.snapshot.all(CronJob).values():
                pod = next_run_in(world, self._plane, cron_job).pod
                usable = (node for node in self._cluster.nodes.values() if may_use(pod, node))
                fitting = list(islice(usable, self._rivals + 2))
                if not cron_job.spec.suspend and 0 < len(fitting) <= self._rivals + 1:
                    found.append(fitting)
        return found

    def _has_ample_room(self, owner: Owner) -> bool:
        """Return whether a ReplicaSet's new pod finds a node, wherever all rivals have gone."""
        store = self._store
        top = self._store.top_owner(owner)
        item = store.workloads.get(owner)
        pods = store.pods_of_workload(top)
        pod = pods[0].pod
        keys = {live.key for live in pods}
        covered = (self._state.covered_keys(key) for key in self._state.budgets.of(pod))
        if (
            not (item and item.holds_one_revision)
            or not all(live.owner == owner and live.active and live.ready for live in pods)
            or named_claims(pod.spec)
            or pod.spec.resource_claims
            or self._state.snapshot.in_namespace(ResourceQuota, pod.namespace)
            or not all(map(keys.issuperset, covered))
        ):
            return False
        with free_of_charge():
            new, cluster = self._cluster.with_replacement(pod)
            scheduler = self._plane.scheduler_for(pod)
            is_local = not scheduler.reads_beyond_node(new, cluster)
            return is_local and bool(find_ample_node(new, cluster, scheduler, self._rivals + 1))


def _shape_of_node(view: NodeView) -> Hashable:
    labels = frozenset(each for each in view.labels.items() if each[0] != HOSTNAME)
    spec = view.node.spec
    return labels, spec.taints, spec.unschedulable, frozenset(view.allocatable.items())


def _shape(live: LivePod) -> Hashable:
    """Return a key for a pod that leaves out its node. A DaemonSet's pod names it in its rules."""
    pod = live.pod
    spec = "" if is_one_per_node(pod) else spec_text(pod.with_spec(node_name="").spec)
    return live.owner, live.ordinal, frozenset(pod.labels.items()), spec
