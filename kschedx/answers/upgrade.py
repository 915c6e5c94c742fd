"""The `simulate-upgrade` command's answer for one workload: whether its rollout completes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from kschedx.advice.kubectl import checks
from kschedx.advice.problems.change_fixes import ChangeFixes
from kschedx.answers.assessed_with_use import assess_with_use
from kschedx.answers.change_fixes import fixes_of
from kschedx.answers.limited import with_work_limit
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import field, replace
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import answer_rows
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.rollout_result import RolloutResult
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.assumptions import assumption_on_grace, plain_assumptions
from kschedx.changes.scenarios.rollout.change import (
    differences,
)
from kschedx.changes.scenarios.rollout.deadlock import DeadlockCause
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.policies import compare_policies
from kschedx.diagnosis.rows.row import Row, in_label_order
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing, format_duration
from kschedx.model.cluster.mutations.addition import assumptions_on
from kschedx.model.cluster.mutations.new_pod import assumption_on_webhooks
from kschedx.model.cluster.ownership import (
    Owner,
    pods_of,
)
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.unready_pods import Recovery

NO_NEW_PODS = "no other pods are created during the rollout"


class UpgradeOptions(AssessmentOptions, kw_only=True):
    """The options of a rollout simulation, including which further analyses to run."""

    timing: Timing = field(default_factory=Timing)
    never_ready: bool = False
    also: tuple[Workload, ...] = ()
    """The workloads that are applied at the same time as the simulated workload.

    They are applied in the order of this list. The list may include the simulated workload itself.
    """
    rows: tuple[Row, ...] = ()
    """The rows on side effects of the change, such as deleted objects, and on what is unknown."""
    assumptions: tuple[str, ...] = ()
    """Further assumptions about the change. Text output shows them only with --details."""
    fixes: bool = True
    all_fixes: bool = True
    """Whether to search also for the fixes that a card does not show."""
    policies: bool = True
    """Whether the search for fixes also tries two hypothetical scheduler policies.

    With "hold", upgraded pods are scheduled first. With "reserve", an old pod's capacity is kept
    for its replacement.
    """
    with_outlook: bool = True
    """Whether the report says how the change ends. With a doubt, that may take a simulation."""
    spread: ParallelMap = map_sequentially
    """The function that runs the simulations of many workloads, possibly in parallel."""
    on_settled: OnSettled[RolloutReport] = ignore_unfinished
    """The function that gets each report before the search for fixes."""


@with_work_limit
def simulate_upgrade(
    snapshot: Snapshot,
    steps: Sequence[Rollable],
    setup: Setup,
    options: UpgradeOptions | None = None,
    control_plane: ControlPlane | None = None,
) -> RolloutReport:
    """Simulate the rollout of one workload, and search for fixes if it gets stuck.

    `steps` are successive versions of the workload. Each is applied once nothing changes in the
    simulated cluster any more. Pass the `control_plane` of an earlier simulation to reuse its
    caches. Raises KschedxError if the workload is not in the snapshot.
    """
    options = options or UpgradeOptions()

    def assess_in(cluster: Snapshot) -> ChangeResult:
        plane = control_plane or control_plane_of(setup, cluster)
        _require_workload(plane.initial_state(cluster).store.workloads, steps[0], options.also)
        rollout = Rollout(
            plane,
            cluster,
            steps,
            options.timing,
            never_ready=options.never_ready,
            recovery=Recovery.FULL,
            also=options.also,
            deletes_old_pods=True,
        )
        return assess(rollout, options)

    # One of many rollouts, which share a control plane, sends no request of its own.
    result = assess_in(snapshot) if control_plane else assess_with_use(assess_in, snapshot, setup)
    report = rollout_report(result, setup, options)
    if not options.fixes:
        return report
    # The search for a stuck rollout adds rows.
    options.on_settled(report, Settled.VERDICT if report.outcome.finding else Settled.ROWS)
    return rollout_with_fixes(
        report, result, fixes_of(result, wants_all=options.all_fixes), options
    )


def rollout_report(result: ChangeResult, setup: Setup, options: UpgradeOptions) -> RolloutReport:
    """Return the report on the rollout with the worst outcome in an assessed change."""
    rollout = RolloutResult(result)
    analysis = rollout.analysis
    worst = rollout.worst
    simulated = analysis.worst
    stuck = analysis.stuck
    old = analysis.stored
    snapshot = simulated.rollout.snapshot
    scheduler = analysis.scheduler
    return RolloutReport(
        assessment=result.assessment,
        prediction=analysis.prediction(result.effects),
        cause=rollout.cause,
        symptom=rollout.summary.symptom,
        rows=answer_rows(result, *shared_rows(options, snapshot, setup)),
        outlook=answer_outlook(result) if options.with_outlook else "",
        ends_well=result.ends_well,
        effects=rollout.effects,
        under_way=analysis.is_under_way,
        needs_recovery=rollout.needs_recovery,
        waits_outside=rollout.waits_outside,
        key_events=DeadlockCause(simulated, worst, stuck.new_pod).key_events(),
        workload=ObjectName.of(simulated.item),
        change=differences(old, simulated.item) if old else ("new",),
        replicas=simulated.wanted,
        strategy=simulated.item.strategy_summary,
        controller_basis=simulated.controller.basis,
        written_from_source=simulated.controller.written_from_source,
        scheduler=scheduler.name,
        version_assumed=setup.version_assumed and scheduler is setup.scheduler,
        outcome=rollout.outcome,
        worst=worst,
        best=describe(analysis.best) if analysis.has_both_ends else None,
        search=result.search,
        new_pod=stuck.new_pod,
        new_pods=analysis.arrivals,
        long_grace=any(assumption_on_grace(simulated)),
        assumptions=tuple(_assumptions(analysis, setup, options)),
    )


def rollout_with_fixes(
    report: RolloutReport, result: ChangeResult, found: ChangeFixes, options: UpgradeOptions
) -> RolloutReport:
    """Return the report with the fixes, and with where to look if a stuck rollout has none."""
    analysis = result.rollouts[0]
    stuck = analysis.stuck
    unchanged = describe(analysis.after_wait) if report.waits_outside else stuck.run
    runs = tuple(found.runs.get(fix.edits, unchanged) for fix in found.items)
    report = replace(report, fixes=found.items, rejected_fixes=found.rejected, with_fixes=runs)
    if not report.outcome.finding:
        return report
    lacks_node = not all(live.node for live in stuck.worst.not_ready)
    pods = pods_of(stuck.cluster.snapshot, analysis.stored or stuck.item)
    pending = (pod.key for pod in pods if lacks_node and pod.key in stuck.cluster.waiting)
    listing = "pods", "-n", report.workload.namespace, "-o", "wide"
    check = checks.get(*listing, look_for="the nodes of the old pods, and any that is not Ready")
    is_comparable = analysis.scheduler is stuck.worst.world.scheduler and not report.needs_recovery
    return replace(
        report,
        searched=True,
        check=found.or_check(check).check,
        already_pending=min(pending, default=""),
        rows=in_label_order((*report.rows, *filter(None, [found.later_obstacle]))),
        avoid=found.avoid,
        failed_edits=found.failed,
        policies=compare_policies(stuck, report.outcome)
        if options.policies and options.all_fixes and is_comparable
        else (),
    )


def shared_rows(options: UpgradeOptions, snapshot: Snapshot, setup: Setup) -> tuple[Row, ...]:
    """Return the rows on the input and on the whole change, which concern every rollout."""
    return (*setup.doubt_rows(snapshot), *options.rows)


def _assumptions(analysis: RolloutAnalysis, setup: Setup, options: UpgradeOptions) -> Iterator[str]:
    simulated = analysis.worst
    yield describe_timing(options.timing)
    if simulated.world.autoscaling is not None:
        node_start = format_duration(setup.autoscaler.node_start_seconds)
        yield f"the autoscaler's new nodes are ready after {node_start}"
    yield NO_NEW_PODS if analysis.arrivals is None else analysis.arrivals.message
    yield from dict.fromkeys((*plain_assumptions(simulated), *analysis.assumptions))
    yield from assumptions_on([analysis.admitted_pod], assumed=False)
    yield from assumption_on_webhooks(analysis.admitted_pod, simulated.rollout.snapshot)
    yield from (row.text for row in options.rows)
    yield from options.assumptions


def _require_workload(
    stored: Mapping[Owner, Workload], item: Rollable, created: Sequence[Object]
) -> None:
    if as_rollable(stored.get(Owner.of(item))) is None and item not in created:
        raise KschedxError(
            "no-such-workload",
            f"no {item.kind_name} {item.namespace}/{item.name}",
            hint="--to changes an existing workload; --with adds one",
        )


def describe_timing(timing: Timing) -> str:
    """Return a sentence that says how long pods are assumed to take to stop and become Ready."""
    stop = "their grace period"
    if timing.stop_seconds is not None:
        stop = f"{float(timing.stop_seconds):.12g}s"
    return (
        f"deleted pods stop after {stop} and are removed {float(timing.gone_seconds):.12g}s later; "
        f"new pods are Ready {float(timing.start_seconds):.12g}s after they get a node"
    )
