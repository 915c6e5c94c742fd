"""One case of `--each`: its simulations, and what they show about each workload."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.problems.risk import first_fix
from kschedx.answers.failure import outcome_of_failure
from kschedx.answers.limited import work_limit_for
from kschedx.base.record import Record, replace
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.detectors.availability import explained
from kschedx.changes.detection.fragility import fragility_of
from kschedx.changes.detection.grace_periods import grace_rows
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.scenarios.drain.blocked_pods import refusal_without_option
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason, UnevictedPod
from kschedx.changes.scenarios.drain.maintenance import Maintenance
from kschedx.changes.scenarios.drain.variants import without_budgets
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.outcomes import change_outcome, failure_outcome
from kschedx.changes.verdicts.risk import DRAIN, ChangeOutcome, Risk, RiskCode
from kschedx.diagnosis.rows.row import Row
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.what_if import FragileWorkload, NodeCase
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.scenario import Scenario

_ROUTINE: Final = (BlockReason.DAEMON_SET, BlockReason.LOCAL_DATA)
"""The refusals of kubectl that nearly every node meets, so that they say nothing about it."""
_MAX_BLOCKERS: Final = 10


class Case(Record):
    """The drain or the failure of some nodes."""

    name: str
    nodes: tuple[str, ...]
    scenario: Scenario
    domain: str = ""

    @property
    def key(self) -> tuple[str, str]:
        return self.domain, self.name

    def stages(self) -> Iterator[ChangeResult]:
        """Assess the case. A blocked drain is assessed again without each blocker in turn."""
        # With caches of its own, each case gets the answer that it gets alone.
        plane = self.scenario.control_plane.with_separate_caches()
        scenario: Scenario | None = replace(self.scenario, control_plane=plane)
        for _ in range(_MAX_BLOCKERS):
            if scenario is not None:
                # Without some budgets, only what else blocks the drain is of interest.
                options = AssessmentOptions(
                    explains=1, samples=scenario.snapshot is self.scenario.snapshot
                )
                yield (result := assess(scenario, options))
                scenario = _without_first_blocker(result)

    def simulate(self) -> SimulatedCase:
        with work_limit_for(self.scenario.snapshot).applied():
            stages = list(self.stages())
            flags = {NEEDED_OPTION[why] for each in stages for why in _routine_refusals(each)}
            telling = [each for each in stages if not _routine_refusals(each)] or stages
            found = tuple(each for stage in telling for each, _ in self._workloads(stage))
            return SimulatedCase(
                self._report(stages[0]),
                telling[0].assessment,
                found,
                frozenset(flags),
                tuple(grace_rows(telling[0])),
                telling[0].ends_well,
            )

    def completed(
        self, wanted: Sequence[FragileWorkload], *, with_fixes: bool
    ) -> list[FragileWorkload]:
        """Simulate the case again, to find the causes and first fixes of these workloads."""
        found = {identity_of(each): each for each in wanted}
        open_keys = set(found)
        for_all_blockers = None
        for stage in (each for each in self.stages() if not _routine_refusals(each)):
            for each, risk in self._workloads(stage):
                key = identity_of(each)
                blocks = each.fragility is Fragility.BLOCKS
                if key not in open_keys or each.fragility is not found[key].fragility:
                    continue
                open_keys.remove(key)
                with work_limit_for(self.scenario.snapshot).applied():
                    with_cause = each.risk if risk.cause else explained(each.risk, stage)
                    fix = for_all_blockers if blocks else None
                    if with_fixes and fix is None:
                        fix = first_fix(stage, risk)
                if blocks and fix and fix.complete and len(fix.edits) == 1:
                    for_all_blockers = fix  # the drain completes with it
                found[key] = replace(found[key], risk=with_cause, option=fix)
            if not open_keys:
                break
        return list(found.values())

    def _workloads(self, stage: ChangeResult) -> Iterator[tuple[FragileWorkload, Risk]]:
        """Yield the entries of the list that a stage shows, each with its risk in that stage."""
        has_all_budgets = stage.worst.scenario.snapshot is self.scenario.snapshot
        risks = stage.assessment.risks if has_all_budgets else stage.risks_of(DRAIN)
        for risk in risks[:1] if stage.worst.world.stopped_because else risks:  # the rest follows
            fragility = fragility_of(risk, stage.worst.world)
            if has_all_budgets or fragility is Fragility.BLOCKS:
                for named in _with_refused_pods(risk, stage):
                    yield FragileWorkload(fragility, named, (self.name,), self.domain), risk

    def harmless_report(self, effects: tuple[Effect, ...], assessment: Assessment) -> NodeCase:
        """Return the report for a case in which every workload gets its pods back."""
        is_drain = isinstance(self.scenario, Maintenance)
        outcome = change_outcome(assessment) if is_drain else failure_outcome(assessment, [True])
        cause = assessment.risks[0].clause if assessment.risks else ""
        return NodeCase(self.name, self.nodes, outcome, cause, effects, assessment)

    def _report(self, result: ChangeResult) -> NodeCase:
        assessment = result.assessment
        if result.drain is None:
            outcome = outcome_of_failure(result)
            cause = assessment.reason
        else:
            outcome = change_outcome(assessment)
            summary = result.drain_summary
            cause = ": ".join(filter(None, (summary.place, summary.reason or assessment.reason)))
            if outcome is ChangeOutcome.COMPLETES and assessment.risks:
                cause = assessment.risks[0].clause
            cause = re.sub(rf"(?<![\w./-]){re.escape(self.name)}(?![\w/-])", "the node", cause)
        return NodeCase(
            self.name, self.nodes, outcome, cause, result.effects, assessment, self.domain
        )


class SimulatedCase(Record):
    """What one case shows."""

    report: NodeCase
    assessment: Assessment
    """The assessment once kubectl has `missing_flags`."""
    workloads: tuple[FragileWorkload, ...]
    missing_flags: frozenset[str]
    rows: tuple[Row, ...] = ()
    """The rows on what its times assume."""
    ends_well: bool = False
    """Whether only doubts keep it from being OK."""


def identity_of(entry: FragileWorkload) -> object:
    """Return what an entry is about: a workload, or else something like the control plane."""
    return entry.risk.workload or entry.risk.clause


def _blocked(result: ChangeResult) -> Sequence[UnevictedPod]:
    blockers = result.drain.blockers if result.drain else None
    return blockers.stuck.all_blocked if blockers else ()


def _routine_refusals(result: ChangeResult) -> set[BlockReason]:
    return {each.why for each in _blocked(result)}.intersection(_ROUTINE)


def _with_refused_pods(risk: Risk, stage: ChangeResult) -> Iterator[Risk]:
    """Yield the risk. If kubectl refuses the node, yield it for each pod that is the reason."""
    if risk.code is not RiskCode.REFUSED:
        yield risk
        return
    for each in _blocked(stage):
        name = ObjectName.of(each.pod.pod)
        yield replace(risk, workload=name, cause=refusal_without_option(each.why) or risk.cause)


def _without_first_blocker(result: ChangeResult) -> Maintenance | None:
    """Return the drain with the flags that it lacks, or without the budgets that stop it."""
    blockers = result.drain.blockers if result.drain else None
    if blockers is None:
        return None
    plan = blockers.stuck.maintenance
    refusals = _routine_refusals(result)
    budgets = [key for each in blockers.with_options.blocked[:1] for key in each.budgets]
    if budgets and not refusals:
        unblocked = without_budgets(plan, budgets)
        return None if unblocked.snapshot is plan.snapshot else unblocked
    options = plan.options.accepting(refusals or {each.why for each in _blocked(result)})
    return None if options == plan.options else replace(plan, options=options)
