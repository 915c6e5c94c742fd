"""Answers `kschedx simulate-upgrade` for one workload: will its rollout complete?

The rollout is simulated with several orders of events, because a real one depends on timing. The
report describes the worst of these runs, and the fixes that get a stuck rollout to complete. A
`Row` is one labelled line of the answer that the user reads. A `ControlPlane` holds the simulated
scheduler and its caches.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Self

from kschedx.advice.kubectl import checks
from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.answers.any_change.assessed_with_use import assess_with_pod_metrics
from kschedx.answers.any_change.change_fixes import search_change_fixes
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import describe_assumed_configs
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.rollouts.sent_change import SentChange
from kschedx.answers.rollouts.uncertain_outcome import (
    FindUncertain,
    format_as_paragraph,
    make_uncertain,
    trust_all_outcomes,
)
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import ParallelMap, map_sequentially
from kschedx.base.record import Record, field, replace
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import card_rows_with_grace_periods
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.single_rollout import rollout_cause, rollout_effects
from kschedx.changes.scenarios.pods import is_held_by_finalizer
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.assumptions import (
    assumption_on_grace_period,
    general_assumptions,
)
from kschedx.changes.scenarios.rollout.change import (
    differences,
)
from kschedx.changes.scenarios.rollout.deadlock import DeadlockCause
from kschedx.changes.scenarios.rollout.description import describe
from kschedx.changes.scenarios.rollout.policies import compare_policies
from kschedx.changes.scenarios.rollout.report import KeyEvent, PolicyOutcome, RolloutRun
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.meta import Object
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing, format_duration
from kschedx.model.cluster.mutations.addition import describe_additions
from kschedx.model.cluster.mutations.new_pod import assumption_on_webhooks
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    pods_of,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.simulation import is_warning
from kschedx.output.reports.upgrade import RolloutReport, doubts_on_unchecked_objects
from kschedx.replay.apiserver.write import manifests_in
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.rows.row import Label, Row, in_label_order
lazy from kschedx.advice.remedies.rollout_steps import steps_to_continue_rollout

NO_NEW_PODS = "nothing else is deployed or scaled up during the rollout"
"""The assumption that the report states if no competing new pods were simulated."""


class UpgradeOptions(AssessmentOptions, kw_only=True):
    """The options of a rollout simulation, including which further analyses to run."""

    timing: Timing = field(default_factory=Timing)
    never_ready: bool = False
    """Whether to assume that the new pods never become Ready."""
    other_workloads: tuple[Workload, ...] = ()
    """The workloads that are applied at the same time as the simulated workload.

    They are applied in the order of this list. The list may include the simulated workload itself.
    """
    refusals: Mapping[Owner, InvalidField] = field(default_factory=dict)
    """For each workload whose new version the API server refuses, the first reason."""
    rows: tuple[Row, ...] = ()
    """The rows on side effects of the change, such as deleted objects, and on what is unknown."""
    assumptions: tuple[str, ...] = ()
    """Further assumptions about the change. Text output shows them only with --details."""
    not_checked: tuple[ObjectName, ...] = ()
    """The objects that are applied with the workload, but are not simulated, such as hooks."""
    find_uncertain: FindUncertain = trust_all_outcomes
    """The function that finds the rollouts to report as "not checked", despite their simulation."""
    shown_name: ObjectName | None = None
    """The name to report the workload under, such as an operator's resource; None for its own."""
    with_fixes: bool = True
    """Whether to search for fixes."""
    all_fixes: bool = True
    """Whether to search also for the fixes that the default text output does not show."""
    policies: bool = True
    """Whether the search for fixes also tries two hypothetical scheduler policies.

    With "hold", upgraded pods are scheduled first. With "reserve", an old pod's capacity is kept
    for its replacement.
    """
    with_outlook: bool = True
    """Whether the report says in which state the change ends. That may take another simulation."""
    parallel_map: ParallelMap = map_sequentially
    """The function that runs the simulations of many workloads, possibly in parallel."""
    on_settled: OnSettled[RolloutReport] = ignore_unfinished
    """A callback that gets the unfinished report, to show it while fixes are searched for."""

    def with_sent_change(self, sent: SentChange) -> Self:
        """Return the options with the writes of an edit, and with its refusal if it has one."""
        refusals = dict(self.refusals)
        if sent.refusal:
            refusals[Owner.of(sent.item)] = sent.refusal
        return replace(self, writes=(*self.writes, *sent.writes), refusals=refusals)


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
    refusal = options.refusals.get(Owner.of(steps[0]))

    def assess_in(cluster: Snapshot) -> ChangeResult:
        plane = control_plane or control_plane_of(setup, cluster)
        _require_workload(
            plane.initial_state(cluster).store.workloads, steps[0], options.other_workloads
        )
        rollout = Rollout(
            plane,
            cluster,
            steps,
            options.timing,
            never_ready=options.never_ready,
            recovery=Recovery.FULL,
            other_workloads=options.other_workloads,
            deletes_old_pods=True,
        )
        result = assess(rollout, replace(options, lists_obstacles=True))
        if refusal is None:
            return result
        return replace(result, rollouts=[replace(result.worst_rollout, refusal=refusal)])

    # `assess_with_pod_metrics` may request the pods' resource usage from the live cluster. A caller
    # that passes a control plane simulates many rollouts, which must not each send such requests.
    result = (
        assess_in(snapshot)
        if control_plane
        else assess_with_pod_metrics(assess_in, snapshot, setup)
    )
    reporter = RolloutReporter(result, setup, options)
    report = reporter.report()
    # A fix is tested on the pods. Of all refusals, they show only that of requests and limits.
    is_refusal_hidden = refusal is not None and refusal.fault is not ValidationFault.RESOURCES
    if not options.with_fixes or is_refusal_hidden:
        return report
    # If the rollout may stop, the search for fixes can add rows, so only the verdict is final.
    outcome = result.worst_rollout.outcome
    may_add_rows = outcome.is_problem or outcome is ChangeOutcome.HELD
    options.on_settled(report, Settled.VERDICT if may_add_rows else Settled.ROWS)
    fixes = search_change_fixes(result, wants_all=options.all_fixes)
    fixes = fixes.with_diffs_of(manifests_in(options.writes))
    return reporter.report(fixes)


class RolloutReporter(Record, dict=True):
    """Writes the report on the worst simulated run of the rollout in `result`.

    A terminal gets the report twice, before and after the search for fixes. So the parts that take
    further simulations or replays are cached.
    """

    result: ChangeResult
    setup: Setup
    options: UpgradeOptions

    def report(self, fixes: ChangeFixes | None = None) -> RolloutReport:
        """Return the report. `fixes` is None if they have not been searched for."""
        result = self.result
        analysis = result.worst_rollout
        simulated = analysis.worst_run
        old_workload = analysis.stored
        scheduler = analysis.scheduler
        # These are the fixes for getting stuck, which the report says more about than about others.
        against_deadlock = fixes if analysis.outcome.is_problem else None
        why_uncertain = self._why_uncertain
        return RolloutReport(
            assessment=self._assessment,
            prediction=analysis.prediction(result.effects),
            cause=why_uncertain.cause if why_uncertain else rollout_cause(result),
            symptom="" if why_uncertain else result.summaries[simulated.owner].symptom,
            rows=self._rows_with(fixes.later_obstacle_row if fixes else None),
            outlook="" if why_uncertain else self._outlook,
            is_ok_but_for_doubts=result.is_ok_but_for_doubts,
            effects=rollout_effects(result),
            is_under_way=analysis.is_under_way,
            needs_recovery=analysis.needs_recovery,
            key_events=() if why_uncertain else self._key_events,
            workload=self._shown_name,
            change=differences(old_workload, simulated.item) if old_workload else ("new",),
            replicas=simulated.desired_count,
            strategy=simulated.item.strategy_summary,
            controller_basis=simulated.controller.model_basis,
            written_from_source=simulated.controller.untested_features,
            scheduler=scheduler.name,
            version_assumed=self.setup.version_assumed and scheduler is self.setup.scheduler,
            outcome=ChangeOutcome.NOT_CHECKED if why_uncertain else analysis.outcome,
            worst=self._worst_run,
            best=self._best_run,
            search=result.order_search,
            new_pod=analysis.blocking_new_pod,
            new_pods=analysis.arrivals,
            assumes_long_grace_period=any(assumption_on_grace_period(simulated)),
            assumptions=self._assumptions,
            not_checked=self._unchecked_objects,
            fixes=fixes.items if fixes else (),
            rejected_fixes=fixes.rejected if fixes else (),
            with_fixes=_runs_with_fixes(analysis, fixes) if fixes and fixes.items else (),
            searched_for_fixes=against_deadlock is not None,
            check_rows=_check_without_fix(analysis, against_deadlock) if against_deadlock else (),
            already_pending_pod=_already_pending_pod(analysis) if against_deadlock else "",
            avoid=against_deadlock.avoid if against_deadlock else (),
            failed_edits=against_deadlock.failed_edits if against_deadlock else (),
            policies=self._compare_policies() if against_deadlock else (),
        )

    @property
    def _shown_name(self) -> ObjectName:
        return self.options.shown_name or ObjectName.of(self.result.worst_rollout.worst_run.item)

    @cached_property
    def _why_uncertain(self) -> Summary | None:
        """The reason why the simulated outcome cannot be trusted; None if it can."""
        reasons = self.options.find_uncertain({self._shown_name: self.result.worst_rollout.outcome})
        return reasons.get(self._shown_name)

    @cached_property
    def _unchecked_objects(self) -> tuple[ObjectName, ...]:
        """The objects that are not simulated, except for one whose reason the answer gives."""
        explained = self._shown_name if self._why_uncertain else None
        return tuple(name for name in self.options.not_checked if name != explained)

    @cached_property
    def _assessment_of_rollout(self) -> Assessment:
        if self._why_uncertain:
            return make_uncertain(self.result.assessment, self._why_uncertain)
        return self.result.assessment

    @cached_property
    def _assessment(self) -> Assessment:
        """The assessment of the rollout, with a doubt on the objects that are not simulated."""
        if not self._unchecked_objects:
            return self._assessment_of_rollout
        unchecked = Assessment(doubts=doubts_on_unchecked_objects(self._unchecked_objects))
        return Assessment.combine([self._assessment_of_rollout, unchecked])

    @cached_property
    def _simulated_rows(self) -> tuple[Row, ...]:
        snapshot = self.result.worst_rollout.worst_run.rollout.snapshot
        rows = shared_rows(self.options, snapshot, self.setup)
        return card_rows_with_grace_periods(self.result, *rows)

    def _rows_with(self, later_obstacle: Row | None) -> tuple[Row, ...]:
        """Return the report's rows. `later_obstacle` is a row from the search for fixes."""
        rows = self._simulated_rows
        if later_obstacle:
            rows = in_label_order((*rows, later_obstacle))
        if self._why_uncertain:  # The rows on the course of the rollout may be wrong.
            rows = in_label_order((*self._assessment_of_rollout.rows(), *filter(is_warning, rows)))
        if self.options.not_checked:
            doubt_rows = (row for row in self._assessment.rows() if row.label is Label.UNSURE)
            rows = in_label_order((*rows, *doubt_rows))
        return rows

    @cached_property
    def _outlook(self) -> str:
        return answer_outlook(self.result) if self.options.with_outlook else ""

    @cached_property
    def _key_events(self) -> tuple[KeyEvent, ...]:
        analysis = self.result.worst_rollout
        cause = DeadlockCause(
            analysis.worst_run, self.result.described_rollout, analysis.blocking_new_pod
        )
        return cause.key_events()

    @property
    def _worst_run(self) -> RolloutRun:
        run = self.result.described_rollout
        if self._why_uncertain is None:
            return run
        reason = format_as_paragraph(self._why_uncertain)
        return replace(run, outcome=ChangeOutcome.NOT_CHECKED, reason=reason)

    @cached_property
    def _best_run(self) -> RolloutRun | None:
        analysis = self.result.worst_rollout
        return describe(analysis.best_run) if analysis.differs_between_runs else None

    @cached_property
    def _assumptions(self) -> tuple[str, ...]:
        return (
            *_describe_assumptions(self.result.worst_rollout, self.setup, self.options),
            *describe_assumed_configs(self.result, self.setup),
        )

    def _compare_policies(self) -> tuple[PolicyOutcome, ...]:
        """Return the outcome with each hypothetical scheduler, if that is wanted and can differ."""
        analysis = self.result.worst_rollout
        is_wanted = self.options.policies and self.options.all_fixes
        uses_main_scheduler = analysis.scheduler is analysis.worst_run.world.scheduler
        if is_wanted and uses_main_scheduler and not analysis.needs_recovery:
            return compare_policies(analysis)
        return ()


def _runs_with_fixes(analysis: RolloutAnalysis, fixes: ChangeFixes) -> tuple[RolloutRun, ...]:
    """Return the course of the rollout with each fix, or a placeholder if it is not known."""
    runs = dict(fixes.runs_by_edits)
    # The rollout's own simulation has taken these steps, such as deleting the old pods by hand.
    for step in steps_to_continue_rollout(analysis):
        waits = analysis.has_unsimulated_wait
        runs[step.edits] = describe(analysis.after_wait) if waits else analysis.run_report
    unknown = analysis.run_report.as_placeholder("no run with this fix is recorded")
    return tuple(runs.get(fix.edits, unknown) for fix in fixes.items)


def _check_without_fix(analysis: RolloutAnalysis, fixes: ChangeFixes) -> tuple[Row, ...]:
    """Return the rows with a command that lets the user investigate, if there is no fix."""
    stuck = analysis.worst_run.stuck_pod
    if stuck and is_held_by_finalizer(analysis.worst_run.world, stuck):
        finalizer = stuck.pod.blocking_finalizers[0]
        look_for = f"the controller that removes {finalizer}, and whether it runs"
        all_pods = checks.get("pods", checks.ALL_NAMESPACES_FLAG, look_for=look_for)
        return fixes.with_check_if_empty(all_pods).check
    get_arguments = ("pods", "-n", analysis.worst_run.item.namespace, "-o", "wide")
    check = checks.get(
        *get_arguments, look_for="the nodes of the old pods, and any that is not Ready"
    )
    return fixes.with_check_if_empty(check).check


def _already_pending_pod(analysis: RolloutAnalysis) -> str:
    """Return the key of a pod of the workload that waits for a node even before the rollout.

    The result is empty if there is none, or if the rollout does not end with a pod without a node.
    """
    if all(pod.node for pod in analysis.worst_run.unavailable_pods):
        return ""
    cluster = analysis.cluster
    current_pods = pods_of(cluster.snapshot, analysis.stored or analysis.first_version)
    return min((pod.key for pod in current_pods if pod.key in cluster.waiting), default="")


def shared_rows(options: UpgradeOptions, snapshot: Snapshot, setup: Setup) -> tuple[Row, ...]:
    """Return the rows that apply to every rollout: doubts about the input, and `options.rows`."""
    return (*setup.doubt_rows(snapshot), *options.rows)


def _describe_assumptions(
    analysis: RolloutAnalysis, setup: Setup, options: UpgradeOptions
) -> Iterator[str]:
    """Yield a sentence for each assumption that the simulation has made."""
    simulated = analysis.worst_run
    yield describe_timing(options.timing)
    if simulated.world.autoscaling is not None:
        node_start = format_duration(setup.autoscaler.node_start_seconds)
        yield f"the autoscaler's new nodes are ready after {node_start}"
    yield NO_NEW_PODS if analysis.arrivals is None else analysis.arrivals.message
    yield from dict.fromkeys((*general_assumptions(simulated), *analysis.assumptions))
    yield from describe_additions([analysis.admitted_pod], assumed=False)
    yield from assumption_on_webhooks(analysis.admitted_pod, simulated.rollout.snapshot)
    yield from (row.text for row in options.rows)
    yield from options.assumptions


def _require_workload(
    stored: Mapping[Owner, Workload], item: Rollable, created: Sequence[Object]
) -> None:
    """Raise KschedxError unless `item` is in the cluster, or among the `created` workloads."""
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
    removal_delay = f"{float(timing.removal_seconds):.12g}s"
    return (
        f"deleted pods stop after {stop} and are removed {removal_delay} later; "
        f"new pods are Ready {float(timing.start_seconds):.12g}s after they get a node"
    )
