"""The answer to "will these nodes drain?", for a `kubectl drain` or an upgrade of nodes.

`simulate_drain` runs the evictions on a snapshot of the cluster, and reports whether the drain
completes, what blocks it and how to fix that. Events can happen in different orders, so several
orders are simulated, and the report describes the worst one.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from kschedx.advice.edits.drains import not_cordoned
from kschedx.advice.remedies.drains.manual import stuck_drain_check
from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.answers.any_change.assessed_with_use import assess_with_pod_metrics
from kschedx.answers.any_change.change_fixes import search_change_fixes
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import describe_assumed_configs
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.question.targets import find_node
from kschedx.answers.rollouts.upgrade import describe_timing
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field
from kschedx.base.words import OnProgress, format_count, join_names, no_progress
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import card_rows_with_grace_periods
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.analysis import DrainAnalysis, created_pods
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, DrainOptions
from kschedx.changes.scenarios.drain.maintenance import (
    NODE_DOWNTIME_SECONDS,
    Maintenance,
    SimulatedMaintenance,
)
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.drain.variants import Blockers
from kschedx.changes.scenarios.drain.webhooks import eviction_webhooks
from kschedx.model.api.additions import AdditionSource
from kschedx.model.api.node import Node
from kschedx.model.api.selectors import EXISTS, Selector
from kschedx.model.api.webhooks import ValidatingWebhookConfiguration
from kschedx.model.cluster.clock import Timing, format_duration
from kschedx.model.cluster.mutations.addition import additions_of, describe_additions
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.rows.row import Row


class DrainPlan(Record):
    """The options for simulating a drain or a node upgrade."""

    options: DrainOptions = field(default_factory=DrainOptions)
    replacement: NodeReplacement | None = None
    """The strategy for replacing the nodes; None if they are only drained."""
    timing: Timing = field(default_factory=Timing)
    with_fixes: bool = True
    """Whether to search for fixes."""
    selector: Selector | None = None
    """The selector of one drain for all its nodes; None if they were named."""
    on_settled: OnSettled[DrainReport] = ignore_unfinished
    """A callback that gets the report before the search for fixes, to show it early."""


@with_work_limit
def simulate_drain(
    snapshot: Snapshot,
    nodes: Sequence[str],
    setup: Setup,
    plan: DrainPlan,
    on_progress: OnProgress = no_progress,
) -> DrainReport:
    """Simulate draining or upgrading the nodes, and search for fixes if that fails.

    Raises KschedxError for a node that is not in the snapshot.
    """
    nodes = tuple(dict.fromkeys(find_node(snapshot, name).name for name in nodes))

    def assess_in(cluster: Snapshot) -> ChangeResult:
        maintenance = Maintenance(
            control_plane_of(setup, cluster),
            cluster,
            tuple(nodes),
            plan.options,
            plan.replacement,
            plan.timing,
            selector=plan.selector,
            on_progress=on_progress,
        )
        return assess(maintenance)

    result = assess_with_pod_metrics(assess_in, snapshot, setup)
    reporter = DrainReporter(result, setup, plan)
    report = reporter.report()
    if not plan.with_fixes:
        return report
    plan.on_settled(report, Settled.ROWS)
    return reporter.report(search_change_fixes(result, wants_all=True))


class DrainReporter(Record, dict=True):
    """Writes the report on the worst simulated run of the drain in `result`.

    A terminal gets the report twice, before and after the search for fixes. So the parts that take
    further simulations or replays are cached.
    """

    result: ChangeResult
    setup: Setup
    plan: DrainPlan

    def report(self, fixes: ChangeFixes | None = None) -> DrainReport:
        """Return the report. `fixes` is None if they have not been searched for."""
        result = self.result
        analysis = self._analysis
        summary = result.drain_summary
        simulated = analysis.worst_run
        blockers = analysis.blockers  # None unless the drain is stuck
        replacement = self.plan.replacement
        # For a stuck drain without a fix, the report suggests flags, or else says where to look.
        hint = ""
        check = None
        if fixes and blockers:
            hint = _suggest_missing_flags(blockers, fixes)
            if not hint:
                check = fixes.with_check_if_empty(
                    stuck_drain_check(blockers.run_with_options)
                ).check
        return DrainReport(
            assessment=result.assessment,
            prediction=analysis.prediction,
            cause=summary.cause or result.assessment.reason,
            symptom=summary.symptom,
            effects=result.effects,
            place=summary.stuck_workload,
            has_begun=_has_begun(simulated),
            rows=self._rows,
            outlook=f"{self._outlook} {hint}" if hint else self._outlook,
            scheduler=self.setup.scheduler.name,
            version_assumed=self.setup.version_assumed,
            nodes=tuple(simulated.maintenance.nodes),
            pools=analysis.pools,
            upgrade=_describe_replacement(replacement) if replacement is not None else "",
            outcome=analysis.outcome,
            worst=analysis.run_report,
            best=self._best_run,
            search=result.order_search,
            assumptions=self._assumptions,
            blocking_budgets=tuple(sorted(blockers.pod_by_budget if blockers else ())),
            operators=simulated.operators.names,
            fixes=fixes.items if fixes else (),
            rejected_fixes=fixes.rejected if fixes and not hint else (),
            avoid=fixes.avoid if fixes and blockers else (),
            searched_for_fixes=check is not None,
            check_rows=check or (),
        )

    @property
    def _analysis(self) -> DrainAnalysis:
        assert self.result.drain is not None
        return self.result.drain

    @cached_property
    def _rows(self) -> tuple[Row, ...]:
        snapshot = self._analysis.worst_run.maintenance.snapshot
        return card_rows_with_grace_periods(self.result, *self.setup.doubt_rows(snapshot))

    @cached_property
    def _outlook(self) -> str:
        return answer_outlook(self.result)

    @cached_property
    def _best_run(self) -> DrainRun | None:
        best = self._analysis.compared_runs.best_run
        return None if best is None else describe_drain(best)

    @cached_property
    def _assumptions(self) -> tuple[str, ...]:
        return (
            *_describe_assumptions(self.plan, self._analysis.worst_run),
            *describe_assumed_configs(self.result, self.setup),
        )


def _has_begun(simulated: SimulatedMaintenance) -> bool:
    """Return whether the real drain has begun.

    It has if the node at which the simulation stops is cordoned already. If the simulation stops at
    none, all nodes must be cordoned.
    """
    nodes = simulated.maintenance.nodes
    decisive_nodes = [name for name in nodes if name == simulated.stuck_node_name] or nodes
    return not not_cordoned(decisive_nodes, simulated.maintenance.cluster)


def _suggest_missing_flags(blockers: Blockers, fixes: ChangeFixes) -> str:
    """Return a sentence that suggests a simulation with the flags that kubectl asks for.

    kubectl refuses some pods unless it gets a flag such as --force. The result is empty if no flag
    is missing, if there is a fix, or if the flags alone would do.
    """
    blocked_pods = blockers.stuck_run.blocked_pods
    missing_flags = sorted(
        {
            NEEDED_OPTION[blocked.block_reason]
            for blocked in blocked_pods
            if blocked.block_reason in NEEDED_OPTION
        }
    )
    # The flags alone do if one of the fixes that work but are harmful has only one edit.
    flags_suffice = any(len(fix.edits) == 1 for fix in fixes.avoid)
    if not missing_flags or fixes.items or flags_suffice:
        return ""
    return f"To see what happens then, add {' '.join(missing_flags)} to this command."


def selected_nodes(snapshot: Snapshot, selector: Selector) -> tuple[str, ...]:
    """Return the sorted names of the matching nodes. Raises KschedxError if there are none.

    A selector such as "gpu,spot" asks for nodes with these label keys. If it matches no node, its
    words are tried as names of node pools or nodes, or as "all".
    """
    nodes = snapshot.all(Node)
    chosen = [name for name, node in nodes.items() if selector.matches(node.labels)]
    if not chosen and (words := _plain_words(selector)):
        nodes_by_word: dict[str, Iterable[str]] = {"all": nodes, **{name: [name] for name in nodes}}
        nodes_by_word |= {
            pool.name: pool.nodes for pool in pools_of(ClusterView.of(snapshot)).items
        }
        if nodes_by_word.keys() >= set(words):
            chosen = [name for word in words for name in nodes_by_word[word]]
    if not chosen:
        raise KschedxError(
            "no-such-node",
            f"no node matches {selector}",
            hint="see kubectl get nodes --show-labels",
        )
    return tuple(sorted(set(chosen)))


def _plain_words(selector: Selector) -> list[str]:
    """Return the keys of a selector such as "a,b"; empty if it tests more than their existence."""
    rules = selector.requirements or ()
    is_plain = not selector.exact and all(rule.operator == EXISTS for rule in rules)
    return [rule.key for rule in rules] if is_plain else []


def _describe_replacement(replacement: NodeReplacement) -> str:
    """Describe a node replacement strategy, such as "1 new node first, 1 at a time"."""
    phrases = [f"{format_count(replacement.surge, 'new node')} first"] if replacement.surge else []
    phrases.append(f"{replacement.parallel_drain_count} at a time")
    if replacement.cordon_first:
        phrases.append("all old nodes cordoned at once")
    return ", ".join(phrases)


def _describe_assumptions(plan: DrainPlan, simulated: SimulatedMaintenance) -> Iterator[str]:
    """Yield a sentence for each thing that the simulation assumes and cannot know."""
    yield describe_timing(simulated.maintenance.timing)
    if plan.replacement is not None:
        yield (
            f"a node is away for {format_duration(NODE_DOWNTIME_SECONDS)} "
            "while it is upgraded or replaced"
        )
        if plan.replacement.surge and not plan.replacement.surges_in_any_zone:
            yield "each new node comes in the zone of the node that it replaces"
        if plan.options.timeout_seconds:
            consequence = (
                "it is removed by force"
                if plan.replacement.replaces_by_force
                else "the upgrade ends"
            )
            yield (
                "if a node is not empty after "
                f"{format_duration(plan.options.timeout_seconds)}, {consequence}"
            )
    if simulated.operators.names:
        yield (
            "operators run with their default settings and act at once; "
            "an application is healthy when its pods are Ready"
        )
    if broken := set(map(str, simulated.broken_workloads)):
        yield f"new pods of {join_names(sorted(broken))} do not become Ready, as those of today"
    yield from describe_additions(created_pods(simulated), assumed=True)
    pods = created_pods(simulated)
    if any(addition.source is AdditionSource.POD for pod in pods for addition in additions_of(pod)):
        yield "new pods get what admission has added to the newest pod of their workload"
    if not simulated.world.snapshot.was_read(ValidatingWebhookConfiguration):
        yield "no eviction is refused by a webhook, since none was read"
    elif policy_engines := eviction_webhooks(simulated.world, general=True):
        yield f"no eviction is refused by {join_names(list(policy_engines))}"
    if simulated.world.autoscaling is None:
        yield "nothing else creates pods, and no autoscaler adds nodes"
    else:
        start_time = format_duration(simulated.world.autoscaling.node_start_seconds)
        yield f"nothing else creates pods; the autoscaler's new nodes are ready after {start_time}"
