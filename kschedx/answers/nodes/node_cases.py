"""Simulates one case of `--each`, and lists what it does to each workload.

With `--each`, every node or zone is drained or fails on its own, and each such run is a "case". A
blocked drain stops at its first blocker and hides any others. It is therefore simulated in
"stages": first as the user asked, and then again with the flags that kubectl lacked or without the
PodDisruptionBudgets that blocked it.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.remedies.repair_failed_nodes import recovers_after_uncordon
from kschedx.advice.searches.risk import first_fix
from kschedx.answers.nodes.failure import outcome_of_failure
from kschedx.answers.question.limited import work_limit_for
from kschedx.base.record import Record, replace
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.detectors.availability import explain_loss
from kschedx.changes.detection.fragility import fragility_of
from kschedx.changes.detection.grace_periods import grace_period_rows
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.scenarios.drain.blocked_pods import refusal_without_option
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import Maintenance
from kschedx.changes.scenarios.drain.variants import without_budgets
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.outcomes import change_outcome, failure_outcome
from kschedx.changes.verdicts.risk import DRAIN, ChangeOutcome, Risk, RiskCode
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.reports.what_if import FragileWorkload, NodeCase
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.scenario import Scenario
from kschedx.rows.row import Row

_ROUTINE_REFUSALS: Final = (BlockReason.DAEMON_SET, BlockReason.LOCAL_DATA)
"""The refusals of kubectl that nearly every node meets, so that they say nothing about one node."""
_MAX_STAGES: Final = 10
"""The most stages in which one drain is simulated."""


class Case(Record):
    """The drain or the failure of some nodes."""

    name: str
    """The name of the node, or the label value that the nodes share."""
    nodes: tuple[str, ...]
    scenario: Scenario
    domain: str = ""
    """What `name` is the name of, such as "zone"; empty for a node."""

    @property
    def key(self) -> tuple[str, str]:
        return self.domain, self.name

    def stages(self) -> Iterator[ChangeResult]:
        """Yield the result of the case. For a blocked drain, go on without each blocker in turn."""
        # With caches of its own, a case's result does not depend on the cases that ran before it.
        plane = self.scenario.control_plane.with_separate_caches()
        scenario: Scenario = replace(self.scenario, control_plane=plane)
        for _ in range(_MAX_STAGES):
            # Without some budgets, only what else blocks the drain is of interest, so further
            # orders of events need not be sampled.
            has_all_budgets = scenario.snapshot is self.scenario.snapshot
            result = assess(
                scenario,
                AssessmentOptions(max_explained_losses=1, samples_more_orders=has_all_budgets),
            )
            yield result
            next_stage = _without_first_blocker(result)
            if next_stage is None:
                return
            scenario = next_stage

    def simulate(self) -> SimulatedCase:
        """Simulate all stages of the case, with a work limit of its own."""
        with work_limit_for(self.scenario.snapshot).applied():
            stages = list(self.stages())
            flags = {
                NEEDED_OPTION[reason] for stage in stages for reason in _routine_refusals(stage)
            }
            # A stage in which kubectl only lacks a routine flag shows nothing about the workloads.
            informative = [stage for stage in stages if not _routine_refusals(stage)] or stages
            entries = tuple(
                entry for stage in informative for entry, _ in self._fragile_workloads(stage)
            )
            return SimulatedCase(
                self._report(stages[0]),
                informative[0].assessment,
                entries,
                frozenset(flags),
                tuple(grace_period_rows(informative[0])),
                informative[0].is_ok_but_for_doubts,
            )

    def add_causes_and_fixes(
        self, wanted: Sequence[FragileWorkload], *, with_fixes: bool
    ) -> list[FragileWorkload]:
        """Return the `wanted` entries with their causes and first fixes, by simulating again."""
        entries = {entry_key(entry): entry for entry in wanted}
        remaining_keys = set(entries)
        fix_for_all_blockers = None
        informative_stages = (stage for stage in self.stages() if not _routine_refusals(stage))
        for stage in informative_stages:
            for entry, risk in self._fragile_workloads(stage):
                key = entry_key(entry)
                blocks = entry.fragility is Fragility.BLOCKS
                if key not in remaining_keys or entry.fragility is not entries[key].fragility:
                    continue
                remaining_keys.remove(key)
                with work_limit_for(self.scenario.snapshot).applied():
                    risk_with_cause = entry.risk if risk.cause else explain_loss(entry.risk, stage)
                    fix = fix_for_all_blockers if blocks else None
                    if with_fixes and fix is None:
                        fix = first_fix(stage, risk)
                # If a single edit lets the whole drain complete, it fixes the later blockers too.
                if blocks and fix and fix.solves_problem and len(fix.edits) == 1:
                    fix_for_all_blockers = fix
                entries[key] = replace(entries[key], risk=risk_with_cause, option=fix)
            if not remaining_keys:
                break
        return list(entries.values())

    def _fragile_workloads(self, stage: ChangeResult) -> Iterator[tuple[FragileWorkload, Risk]]:
        """Yield an entry for each workload that a stage puts at risk, with the stage's own risk."""
        # Once budgets were removed, the harm to workloads is not real, and only blockers count.
        has_all_budgets = stage.worst_run.scenario.snapshot is self.scenario.snapshot
        risks = stage.assessment.risks if has_all_budgets else stage.risks_of(DRAIN)
        # If the control plane has stopped, the other risks only follow from that.
        relevant_risks = risks[:1] if stage.worst_run.world.stopped_because else risks
        for risk in relevant_risks:
            fragility = fragility_of(risk, stage.worst_run.world)
            if has_all_budgets or fragility is Fragility.BLOCKS:
                returns = fragility is Fragility.STAYS_DOWN and self._returns_with_node(risk, stage)
                for named_risk in _split_by_refused_pod(risk, stage):
                    entry = FragileWorkload(fragility, named_risk, (self.name,), self.domain)
                    yield replace(entry, returns_with_node=returns), risk

    def _returns_with_node(self, risk: Risk, stage: ChangeResult) -> bool:
        if risk.effect is None or not isinstance(self.scenario, Maintenance):
            return False
        return recovers_after_uncordon(risk.effect.owner, self.nodes, stage.worst_run)

    def harmless_report(self, effects: tuple[Effect, ...], assessment: Assessment) -> NodeCase:
        """Return the report for a case in which every workload gets its pods back."""
        is_drain = isinstance(self.scenario, Maintenance)
        successes = [True]  # as if one order of events had been simulated, and had ended well
        outcome = change_outcome(assessment) if is_drain else failure_outcome(assessment, successes)
        cause = assessment.risks[0].clause if assessment.risks else ""
        return NodeCase(self.name, self.nodes, outcome, cause, effects, assessment)

    def _report(self, result: ChangeResult) -> NodeCase:
        assessment = result.assessment
        if result.drain is None:  # The case is a failure of nodes.
            outcome = outcome_of_failure(result)
            cause = assessment.reason
        else:
            outcome = change_outcome(assessment)
            summary = result.drain_summary
            cause = ": ".join(
                filter(None, (summary.stuck_workload, summary.reason or assessment.reason))
            )
            if outcome is ChangeOutcome.COMPLETES and assessment.risks:
                cause = assessment.risks[0].clause
            # Without the node's name, the same cause reads the same in all cases.
            cause = re.sub(rf"(?<![\w./-]){re.escape(self.name)}(?![\w/-])", "the node", cause)
        return NodeCase(
            self.name, self.nodes, outcome, cause, result.effects, assessment, self.domain
        )


class SimulatedCase(Record):
    """The result of one case."""

    report: NodeCase
    """The result of the case exactly as the user asked for it."""
    assessment: Assessment
    """The risks and doubts of the case once kubectl has `missing_flags`."""
    workloads: tuple[FragileWorkload, ...]
    missing_flags: frozenset[str]
    """The routine flags that kubectl lacks for this node, such as --ignore-daemonsets."""
    rows: tuple[Row, ...] = ()
    """The notes on what the reported times assume."""
    is_ok_but_for_doubts: bool = False
    """Whether the verdict would be OK, were it not for something that could not be checked."""


def entry_key(entry: FragileWorkload) -> object:
    """Return a key for what an entry is about: a workload, or something like the control plane."""
    return entry.risk.workload or entry.risk.key


def _blocked_pods(result: ChangeResult) -> Sequence[UnevictedPod]:
    """Return the pods that a stuck drain cannot evict; empty if the case is no stuck drain."""
    blockers = result.drain.blockers if result.drain else None
    return blockers.stuck_run.all_blocked_pods if blockers else ()


def _routine_refusals(result: ChangeResult) -> set[BlockReason]:
    return {blocked.block_reason for blocked in _blocked_pods(result)}.intersection(
        _ROUTINE_REFUSALS
    )


def _split_by_refused_pod(risk: Risk, stage: ChangeResult) -> Iterator[Risk]:
    """Yield the risk. If kubectl refuses the node, yield a copy for each pod that it refuses."""
    if risk.code is not RiskCode.REFUSED:
        yield risk
        return
    for blocked in _blocked_pods(stage):
        name = ObjectName.of(blocked.pod.pod)
        yield replace(
            risk, workload=name, cause=refusal_without_option(blocked.block_reason) or risk.cause
        )


def _without_first_blocker(result: ChangeResult) -> Maintenance | None:
    """Return the next stage: the drain with the flags it lacks, or without the blocking budgets.

    Return None if the drain is not blocked, or if neither of the two would change anything.
    """
    blockers = result.drain.blockers if result.drain else None
    if blockers is None:
        return None
    drain = blockers.stuck_run.maintenance
    refusals = _routine_refusals(result)
    blocked_despite_flags = blockers.run_with_options.blocked_pods
    budgets = list(blocked_despite_flags[0].budgets) if blocked_despite_flags else []
    if budgets and not refusals:  # Routine flags are added first, in a stage of their own.
        unblocked = without_budgets(drain, budgets)
        return None if unblocked.snapshot is drain.snapshot else unblocked
    reasons = refusals or {blocked.block_reason for blocked in _blocked_pods(result)}
    options = drain.options.with_flags_for(reasons)
    return None if options == drain.options else replace(drain, options=options)
