"""The answers for `--each`: one drain or one failure at a time, in the cluster as it is now."""

import itertools
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final, TypeVar

from kschedx.answers.drain import DrainPlan
from kschedx.answers.failure import FailurePlan, failure_of_nodes
from kschedx.answers.fragile import (
    about_drains,
    about_failures,
    by_workload,
    doubt_rows,
    leading_verdict,
    outlook_on,
)
from kschedx.answers.known_cases import KnownCases
from kschedx.answers.node_cases import Case, SimulatedCase, identity_of
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import OnProgress, no_progress
from kschedx.changes.scenarios.drain.maintenance import Maintenance
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.model.api.node import Node
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.placement import ZONE, is_zone_label
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.what_if import FragileWorkload, NodeCase, NodeCaseList
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import worst_of_each

T = TypeVar("T")

EACH_NODE: Final = "node"
"""The value of --each that takes one node at a time, and not the values of a label."""
_MIN_NODES_FOR_PARALLEL: Final = 40


class EachCase(Record, dict=True):
    """The cluster, and the nodes of which the cases are made."""

    snapshot: Snapshot
    setup: Setup
    nodes: Sequence[str]
    spread: ParallelMap = map_sequentially
    on_progress: OnProgress = no_progress
    on_settled: OnSettled[NodeCaseList] = ignore_unfinished
    """The function that gets the report before the search for fixes."""

    def drains(self, plan: DrainPlan) -> NodeCaseList:
        """Simulate the drain of each node on its own."""
        drain = partial(
            Maintenance, self._plane, self.snapshot, options=plan.options, timing=plan.timing
        )
        cases = [Case(name, (name,), drain((name,))) for name in sorted(self.nodes)]
        results = self._results(cases, "drains")
        flags = sorted({flag for each in results for flag in each.missing_flags})
        report = self._list(results, "drain")
        report = replace(
            report,
            prediction=about_drains(report.workloads, results, flags),
            missing_flags=tuple(flags),
            leading_verdict=leading_verdict(report.workloads, results) if flags else None,
        )
        return self._completed(report, cases, with_fixes=plan.fixes)

    def failures(self, each: str | None, plan: FailurePlan) -> NodeCaseList:
        """Fail each node, or each value of a label. With None, fail each node and each zone."""
        is_by_node = each in (None, EACH_NODE, f"{EACH_NODE}s")
        label = None if is_by_node else each
        zones = {self.snapshot.all(Node)[name].labels.get(ZONE) for name in self.nodes} - {None}
        if each is None and len(zones) > 1:
            label = ZONE
        fail = partial(failure_of_nodes, self._plane, self.snapshot)
        cases = [
            Case(name, (name,), fail((name,), plan)) for name in sorted(self.nodes) if is_by_node
        ]
        if label is not None:
            plan = replace(plan, by_zone=is_zone_label(label))
            for value, nodes in sorted(self._by_value(label).items()):
                cases.append(Case(value, tuple(nodes), fail(nodes, plan), topology_word(label)))
        results = self._results(cases, "failures")
        report = self._list(results, "loss")
        report = replace(
            report, prediction=about_failures(report.workloads, results), label=label or ""
        )
        return self._completed(report, cases, with_fixes=plan.fixes)

    @cached_property
    def _plane(self) -> ControlPlane:
        plane = control_plane_of(self.setup, self.snapshot)
        plane.initial_state(self.snapshot)  # once, for all cases
        return plane

    def _by_value(self, label: str) -> Mapping[str, Sequence[str]]:
        nodes = self.snapshot.all(Node)
        groups = dict[str, list[str]]()
        for name in (name for name in self.nodes if label in nodes[name].labels):
            groups.setdefault(nodes[name].labels[label], []).append(name)
        if not groups:
            keys = sorted({key for node in nodes.values() for key in node.labels})
            similar = [key for key in keys if key.endswith(f"/{label}")] or closest_names(
                label, keys, 1
            )
            hint = did_you_mean(similar) or f"--each {EACH_NODE} takes one node at a time"
            raise KschedxError("no-such-node", f"no node has the label {label}", hint=hint)
        return groups

    def _results(self, cases: Sequence[Case], what: str) -> list[SimulatedCase]:
        """Return the result of each case. It is simulated unless it follows from others."""
        known = KnownCases(self._plane, self.snapshot)
        results: dict[tuple[str, str], SimulatedCase] = {}

        def simulate(some: Iterable[Case]) -> None:
            for result in self._map(Case.simulate, list(some), what):
                results[result.report.domain, result.report.name] = result
                known.add(result)

        simulate(known.first_to_simulate(cases))
        for case in cases:
            if case.key not in results and (result := known.result_of(case)):
                results[case.key] = result
        if left := [case for case in cases if case.key not in results]:
            simulate(left)
        return [results[case.key] for case in cases]

    def _map(self, work: Callable[[Case], T], cases: Sequence[Case], what: str) -> list[T]:
        """Do the work for each case, in several processes if the cluster is large."""
        numbers = itertools.count()

        def do(case: Case, on_progress: OnProgress) -> T:
            on_progress(what, next(numbers), len(cases))
            return work(case)

        spread = (
            self.spread
            if len(self.nodes) >= _MIN_NODES_FOR_PARALLEL and cases
            else map_sequentially
        )
        results = spread(do, cases, self.on_progress)
        self.on_progress(what, len(cases), len(cases))
        return results

    def _list(self, results: Sequence[SimulatedCase], noun: str) -> NodeCaseList:
        cases = _worst_first([each.report for each in results])
        return NodeCaseList(
            scheduler=self.setup.scheduler.name,
            version_assumed=self.setup.version_assumed,
            outcome=cases[0].outcome,
            assessment=Assessment.across([case.assessment for case in cases]),
            rows=(*doubt_rows(results), *self.setup.doubt_rows(self.snapshot)),
            outlook=outlook_on(results, noun),
            effects=worst_of_each(effect for case in cases for effect in case.effects),
            cases=tuple(cases),
            workloads=by_workload(results),
            noun=noun,
        )

    def _completed(
        self, report: NodeCaseList, cases: Sequence[Case], *, with_fixes: bool
    ) -> NodeCaseList:
        """Add the causes and the fixes of the workloads that a card shows in full."""
        self.on_settled(report, Settled.ROWS)
        wanted: dict[tuple[str, str], list[FragileWorkload]] = {}
        for each in report.shown_in_full:
            if with_fixes or not each.risk.cause:
                wanted.setdefault((each.domain, each.cases[0]), []).append(each)

        def complete(case: Case) -> list[FragileWorkload]:
            return case.completed(wanted[case.key], with_fixes=with_fixes)

        parts = self._map(complete, [case for case in cases if case.key in wanted], "fixes")
        completed = {identity_of(each): each for part in parts for each in part}
        return replace(
            report,
            workloads=tuple(completed.get(identity_of(each), each) for each in report.workloads),
        )


def _worst_first(cases: Sequence[NodeCase]) -> list[NodeCase]:
    alike = Counter((case.outcome, case.cause) for case in cases)

    def rank(case: NodeCase) -> tuple[object, ...]:
        severity = case.outcome.rank, case.assessment.verdict.rank, not case.harmed, not case.cause
        return *severity, -alike[case.outcome, case.cause], case.name

    return sorted(cases, key=rank)
