"""The answer to "will these nodes drain?", for a `kubectl drain` or an upgrade of nodes.

`simulate_drain` runs the evictions on a snapshot of the cluster, and reports whether the drain
completes, what blocks it and how to fix that. Events can happen in different orders, so several
orders are simulated, and the report describes the worst one.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.advice.edits.drains import not_cordoned
from kschedx.advice.remedies.drains.manual import stuck_drain_check
from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.answers.any_change.assessed_with_use import assess_with_pod_metrics
from kschedx.answers.any_change.change_fixes import search_change_fixes
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.question.targets import find_node
from kschedx.answers.rollouts.upgrade import describe_timing
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field, replace
from kschedx.base.words import OnProgress, format_count, join_names, no_progress
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import card_rows_with_grace_periods
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.drain.analysis import created_pods
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, DrainOptions
from kschedx.changes.scenarios.drain.maintenance import (
    NODE_DOWNTIME_SECONDS,
    Maintenance,
    SimulatedMaintenance,
)
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement
from kschedx.changes.scenarios.drain.webhooks import eviction_webhooks
from kschedx.model.api.node import Node
from kschedx.model.api.selectors import EXISTS, Selector
from kschedx.model.api.webhooks import ValidatingWebhookConfiguration
from kschedx.model.cluster.clock import Timing, format_duration
from kschedx.model.cluster.mutations.addition import (
    AdditionSource,
    additions_of,
    describe_additions,
)
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished


class DrainPlan(Record):
    """The options for simulating a drain or a node upgrade."""

    options: DrainOptions = field(default_factory=DrainOptions)
    replacement: NodeReplacement | None = None
    """The strategy for replacing the nodes; None if they are only drained."""
    timing: Timing = field(default_factory=Timing)
    fixes: bool = True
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
    report = drain_report(result, setup, plan)
    if not plan.fixes:
        return report
    plan.on_settled(report, Settled.ROWS)
    return drain_with_fixes(report, result, search_change_fixes(result, wants_all=True))


def drain_report(result: ChangeResult, setup: Setup, plan: DrainPlan) -> DrainReport:
    """Return the report, still without fixes, for a simulated change that includes a drain."""
    analysis = result.drain
    summary = result.drain_summary
    assert analysis is not None
    simulated = analysis.worst
    worst = analysis.run
    blockers = analysis.blockers
    best_run = analysis.compared_runs.best
    maintenance = simulated.maintenance
    nodes = maintenance.nodes
    outcome = analysis.outcome

    # The real drain counts as begun if the node at which the simulation stops is cordoned already.
    # If the simulation stops at none, all nodes must be cordoned.
    decisive_nodes = [name for name in nodes if name == simulated.stopped_at] or nodes
    uncordoned_nodes = not_cordoned(decisive_nodes, maintenance.cluster)
    return DrainReport(
        assessment=result.assessment,
        prediction=analysis.prediction,
        cause=summary.cause or result.assessment.reason,
        symptom=summary.symptom,
        effects=result.effects,
        place=summary.stuck_workload,
        has_begun=not uncordoned_nodes,
        rows=card_rows_with_grace_periods(result, *setup.doubt_rows(maintenance.snapshot)),
        outlook=answer_outlook(result),
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        nodes=tuple(nodes),
        pools=analysis.pools,
        upgrade=_describe_replacement(plan.replacement) if plan.replacement is not None else "",
        outcome=outcome,
        worst=worst,
        best=None if best_run is None else describe_drain(best_run),
        search=result.search,
        assumptions=tuple(_assumptions(plan, simulated)),
        blocking_budgets=tuple(sorted(blockers.pod_by_budget if blockers else ())),
        operators=simulated.operators.names,
    )


def drain_with_fixes(report: DrainReport, result: ChangeResult, fixes: ChangeFixes) -> DrainReport:
    """Return the report with the fixes. If a stuck drain has none, say where to look instead."""
    blockers = result.drain.blockers if result.drain else None
    if blockers is None:  # The drain is not stuck.
        return replace(report, fixes=fixes.items, rejected_fixes=fixes.rejected)
    # kubectl refuses some pods unless it gets a flag such as --force. Suggest a simulation with
    # the missing flags, unless there is a fix, or the flags alone would do. They do if one of the
    # fixes that work but are harmful (`avoid`) has only one edit.
    blocked_pods = blockers.stuck.blocked
    flags_suffice = any(len(fix.edits) == 1 for fix in fixes.avoid)
    missing_flags = sorted(
        {NEEDED_OPTION[blocked.why] for blocked in blocked_pods if blocked.why in NEEDED_OPTION}
    )
    if missing_flags and not (fixes.items or flags_suffice):
        hint = f"To see what happens then, add {' '.join(missing_flags)} to this command."
        return replace(report, outlook=f"{report.outlook} {hint}", avoid=fixes.avoid)
    check = fixes.with_check_if_empty(stuck_drain_check(blockers.with_options)).check
    return replace(
        report,
        fixes=fixes.items,
        rejected_fixes=fixes.rejected,
        avoid=fixes.avoid,
        searched=True,
        check=check,
    )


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
    phrases.append(f"{replacement.at_once} at a time")
    if replacement.cordon_first:
        phrases.append("all old nodes cordoned at once")
    return ", ".join(phrases)


def _assumptions(plan: DrainPlan, simulated: SimulatedMaintenance) -> Iterator[str]:
    """Yield a sentence for each thing that the simulation assumes and cannot know."""
    yield describe_timing(simulated.maintenance.timing)
    if plan.replacement is not None:
        yield (
            f"a node is away for {format_duration(NODE_DOWNTIME_SECONDS)} "
            "while it is upgraded or replaced"
        )
        if plan.replacement.surge and not plan.replacement.any_zone:
            yield "each new node comes in the zone of the node that it replaces"
        if plan.options.timeout_seconds:
            consequence = (
                "it is removed by force" if plan.replacement.by_force else "the upgrade ends"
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
    if not simulated.world.snapshot.read(ValidatingWebhookConfiguration):
        yield "no eviction is refused by a webhook, since none was read"
    elif policy_engines := eviction_webhooks(simulated.world, general=True):
        yield f"no eviction is refused by {join_names(list(policy_engines))}"
    if simulated.world.autoscaling is None:
        yield "nothing else creates pods, and no autoscaler adds nodes"
    else:
        start_time = format_duration(simulated.world.autoscaling.node_start_seconds)
        yield f"nothing else creates pods; the autoscaler's new nodes are ready after {start_time}"
