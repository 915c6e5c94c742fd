"""The answers for `--each`: could any one node be drained, or any one node or zone fail?

A "case" is the drain or the failure of one node, or the failure of all nodes with the same value of
a label. Each case is simulated on its own, from the cluster as it is now. The report lists the
cases, and the worst that any of them does to each workload.
"""

import itertools
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property, partial
from typing import Final

from kschedx.answers.nodes.drain import DrainPlan
from kschedx.answers.nodes.failure import FailurePlan, failure_of_nodes
from kschedx.answers.nodes.fragile import (
    closing_sentences,
    doubt_rows,
    leading_verdict,
    summarize_drains,
    summarize_failures,
    worst_by_workload,
)
from kschedx.answers.nodes.known_cases import KnownCases
from kschedx.answers.nodes.node_cases import Case, SimulatedCase, entry_key
from kschedx.answers.question.needed_configs import look_up_for_workloads, workloads_on
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import OnProgress, no_progress
from kschedx.changes.scenarios.drain.maintenance import Maintenance
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import Assumption, assumption_rows
from kschedx.model.api.node import Node
from kschedx.model.cluster.scheduling.placement import ZONE, is_zone_label
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.what_if import FragileWorkload, NodeCase, NodeCaseList
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import worst_per_workload

EACH_NODE: Final = "node"
"""The value of --each that takes one node at a time, and not the values of a label."""
_MIN_NODES_FOR_PARALLEL: Final = 40


class CaseRunner(Record, dict=True):
    """Simulates cases one by one in a cluster. Call `simulate_drains` or `simulate_failures`."""

    snapshot: Snapshot
    setup: Setup
    nodes: Sequence[str]
    """The names of the nodes that the cases cover."""
    parallel_map: ParallelMap = map_sequentially
    """The function that distributes the cases over processes in a large cluster."""
    on_progress: OnProgress = no_progress
    on_settled: OnSettled[NodeCaseList] = ignore_unfinished
    """A callback that gets the report before the search for fixes, to show it early."""

    def simulate_drains(self, plan: DrainPlan) -> NodeCaseList:
        """Simulate the drain of each node on its own."""
        drain = partial(
            Maintenance,
            self._control_plane,
            self._cluster,
            options=plan.options,
            timing=plan.timing,
        )
        cases = [Case(name, (name,), drain((name,))) for name in sorted(self.nodes)]
        results = self._simulate_cases(cases, "drains")
        # These are flags such as --ignore-daemonsets, without which kubectl refuses a node.
        flags = sorted({flag for result in results for flag in result.missing_flags})
        workloads = worst_by_workload(results)
        build_report = partial(
            self._report_builder(results, "drain"),
            prediction=summarize_drains(workloads, results, flags),
            missing_flags=tuple(flags),
            leading_verdict=leading_verdict(workloads, results) if flags else None,
        )
        preview = build_report(workloads=workloads)
        self.on_settled(preview, Settled.ROWS)
        return build_report(
            workloads=self._explain_worst(preview, cases, with_fixes=plan.with_fixes)
        )

    def simulate_failures(self, each: str | None, plan: FailurePlan) -> NodeCaseList:
        """Simulate the failure of each node, or of each group of nodes with the same label value.

        `each` is the value of --each: "node", or the key of a label. None means each node, and
        also each zone if there are several.
        """
        is_by_node = each in (None, EACH_NODE, f"{EACH_NODE}s")
        label = None if is_by_node else each  # the label that groups nodes; None for no groups
        zones = {self.snapshot.all(Node)[name].labels.get(ZONE) for name in self.nodes} - {None}
        if each is None and len(zones) > 1:
            label = ZONE
        fail = partial(failure_of_nodes, self._control_plane, self._cluster)
        cases: list[Case] = []
        if is_by_node:
            cases += [Case(name, (name,), fail((name,), plan)) for name in sorted(self.nodes)]
        if label is not None:
            plan = replace(plan, is_selected_by_zone=is_zone_label(label))
            for value, nodes in sorted(self._nodes_by_label_value(label).items()):
                cases.append(Case(value, tuple(nodes), fail(nodes, plan), topology_word(label)))
        results = self._simulate_cases(cases, "failures")
        workloads = worst_by_workload(results)
        build_report = partial(
            self._report_builder(results, "loss"),
            prediction=summarize_failures(workloads, results),
            label=label or "",
        )
        preview = build_report(workloads=workloads)
        self.on_settled(preview, Settled.ROWS)
        return build_report(
            workloads=self._explain_worst(preview, cases, with_fixes=plan.with_fixes)
        )

    @cached_property
    def _looked_up(self) -> tuple[Snapshot, tuple[Assumption, ...]]:
        """The result of asking for the ConfigMaps and Secrets of all pods that a case may move."""
        return look_up_for_workloads(
            workloads_on(self.nodes, self.snapshot), self.snapshot, self.setup
        )

    @property
    def _cluster(self) -> Snapshot:
        """The snapshot in which the cases are simulated."""
        return self._looked_up[0]

    @cached_property
    def _control_plane(self) -> ControlPlane:
        plane = control_plane_of(self.setup, self._cluster)
        # The control plane caches the initial state, so all cases share this work.
        plane.initial_state(self._cluster)
        return plane

    def _nodes_by_label_value(self, label: str) -> Mapping[str, Sequence[str]]:
        """Group the nodes by their value of a label. Raises KschedxError if none has the label."""
        nodes = self.snapshot.all(Node)
        groups = dict[str, list[str]]()
        for name in self.nodes:
            if label in nodes[name].labels:
                groups.setdefault(nodes[name].labels[label], []).append(name)
        if not groups:
            keys = sorted({key for node in nodes.values() for key in node.labels})
            # The user may have left out the key's prefix, such as "topology.kubernetes.io/".
            with_prefix = [key for key in keys if key.endswith(f"/{label}")]
            similar = with_prefix or closest_names(label, keys, 1)
            hint = did_you_mean(similar) or f"--each {EACH_NODE} takes one node at a time"
            raise KschedxError("no-such-node", f"no node has the label {label}", hint=hint)
        return groups

    def _simulate_cases(self, cases: Sequence[Case], progress_label: str) -> list[SimulatedCase]:
        """Return the result of each case. A case is not simulated if others imply its result."""
        known = KnownCases(self._control_plane, self._cluster)
        results: dict[tuple[str, str], SimulatedCase] = {}

        def simulate(batch: Iterable[Case]) -> None:
            for result in self._map_cases(Case.simulate, list(batch), progress_label):
                results[result.report.domain, result.report.name] = result
                known.add(result)

        simulate(known.first_to_simulate(cases))
        for case in cases:
            if case.key not in results and (result := known.derive_result(case)):
                results[case.key] = result
        if remaining := [case for case in cases if case.key not in results]:
            simulate(remaining)
        return [results[case.key] for case in cases]

    def _map_cases[T](
        self, work: Callable[[Case], T], cases: Sequence[Case], progress_label: str
    ) -> list[T]:
        """Return `work(case)` for each case, using several processes if the cluster is large."""
        counter = itertools.count()

        def work_on(case: Case, on_progress: OnProgress) -> T:
            on_progress(progress_label, next(counter), len(cases))
            return work(case)

        is_parallel = len(self.nodes) >= _MIN_NODES_FOR_PARALLEL and bool(cases)
        map_cases = self.parallel_map if is_parallel else map_sequentially
        results = map_cases(work_on, cases, self.on_progress)
        self.on_progress(progress_label, len(cases), len(cases))
        return results

    def _report_builder(self, results: Sequence[SimulatedCase], noun: str) -> partial[NodeCaseList]:
        """Return the report's constructor, with the fields that drains and failures share.

        `noun` is the word for one case: "drain" or "loss".
        """
        cases = _worst_first([result.report for result in results])
        _, unread_configs = self._looked_up
        assessment = Assessment.combine([case.assessment for case in cases])
        return partial(
            NodeCaseList,
            scheduler=self.setup.scheduler.name,
            version_assumed=self.setup.version_assumed,
            outcome=cases[0].outcome,
            assessment=replace(assessment, assumptions=unread_configs),
            rows=(
                *doubt_rows(results),
                *assumption_rows(unread_configs),
                *self.setup.doubt_rows(self.snapshot),
            ),
            outlook=closing_sentences(results, noun),
            effects=worst_per_workload(effect for case in cases for effect in case.effects),
            cases=tuple(cases),
            noun=noun,
        )

    def _explain_worst(
        self, preview: NodeCaseList, cases: Sequence[Case], *, with_fixes: bool
    ) -> tuple[FragileWorkload, ...]:
        """Return the workloads of `preview`, with causes and fixes for those shown in full."""
        # Each workload is explained by simulating the first of its worst cases again.
        entries_by_case: dict[tuple[str, str], list[FragileWorkload]] = {}
        for entry in preview.shown_in_full:
            if with_fixes or not entry.risk.cause:  # It lacks a fix or a cause.
                entries_by_case.setdefault((entry.domain, entry.cases[0]), []).append(entry)

        def complete(case: Case) -> list[FragileWorkload]:
            return case.add_causes_and_fixes(entries_by_case[case.key], with_fixes=with_fixes)

        needed_cases = [case for case in cases if case.key in entries_by_case]
        results = self._map_cases(complete, needed_cases, "fixes")
        completed = {entry_key(entry): entry for entries in results for entry in entries}
        return tuple(completed.get(entry_key(entry), entry) for entry in preview.workloads)


def _worst_first(cases: Sequence[NodeCase]) -> list[NodeCase]:
    """Sort the cases by severity. Among equally severe ones, the most common cause comes first."""
    case_counts = Counter((case.outcome, case.cause) for case in cases)

    def rank(case: NodeCase) -> tuple[object, ...]:
        harms = any(effect.is_harmed for effect in case.effects)
        severity = case.outcome.rank, case.assessment.verdict.rank, not harms, not case.cause
        return *severity, -case_counts[case.outcome, case.cause], case.name

    return sorted(cases, key=rank)
