"""The table of detectors, and the one loop that runs them for every command."""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.detection.detectors import (
    availability,
    blocks_drain,
    data_loss,
    deadline,
    doubts,
    empty_claim,
    held,
    namespaces,
    no_restart,
    no_rollout,
    node_loss,
    possible_rollouts,
    refused,
    side_effects,
    stuck,
    traffic,
    undone,
)
from kschedx.changes.detection.orders import with_writes
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, OF_INPUT, OF_ROLLOUT, POSSIBLE_ROLLOUT
from kschedx.changes.verdicts.risk import Doubt, Issue, RiskCode, RiskTopic
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.scenario import Simulated

DETECTORS: Final[Sequence[Detector]] = (
    refused.detect,  # kubectl, Helm or the API server refuses a step
    stuck.detect,  # a rollout, a drain or a wait does not end, or new pods never run
    namespaces.detect,  # a namespace is deleted that no command names
    data_loss.detect,  # a claim or a volume is deleted
    availability.detect,  # a workload loses Ready pods, is preempted or is removed
    empty_claim.detect,  # a workload leaves the claim with its data
    no_restart.detect,  # a pod keeps running, but would not be replaced
    undone.detect,  # an autoscaler, an operator or a GitOps tool takes the change back
    held.detect,  # a rollout stops on purpose
    deadline.detect,  # a time limit is exceeded
    doubts.detect,  # something was not read, or is not simulated
    traffic.detect,  # a Service no longer leads to its pods
    no_rollout.detect,  # the next rollout would get stuck
    blocks_drain.detect,  # a disruption budget would block later drains
    side_effects.detect,  # something else happens that is probably not meant
    node_loss.detect,  # the pods of a lost node would fit nowhere else
    possible_rollouts.detect,  # a field that the input lacks may start a harmful rollout
)
"""Of two risks with the same code and workload, that of the earlier detector is kept."""

_MOOT_ROLLOUT: Final = (RiskCode.STUCK, RiskCode.NO_RESTART, RiskCode.NO_ROLLOUT)


def find_issues(change: ChangeResult) -> list[Issue]:
    """Return the risks and doubts of any change."""
    if any(each.run.is_refused for each in change.rollouts):  # so nothing rolls out
        return list(refused.detect(change))
    found = [issue for detect in DETECTORS for issue in detect(change)]
    found = list(namespaces.under_namespaces(found, change))
    return list(_without_consequences([*found, *change.of_parts]))


def assess_one_order(run: Simulated, options: AssessmentOptions) -> ChangeResult:
    """Assess the trial of a fix: in one order of events, and without the causes of losses."""
    options = replace(options, explains=0, as_it_stands=False)
    options = replace(options, autoscaled=(), tests_possible_rollouts=False)
    return with_writes(ChangeResult(options, find_issues, [run], run.effects))


def _without_consequences(issues: Sequence[Issue]) -> Iterator[Issue]:
    """Leave out the later troubles of a workload that fails, or lacks a fact, anyway."""
    lacking = {name for each in issues if _about(each) == OF_INPUT for name in each.objects}
    losing = {name for each in issues if each.code is RiskCode.LOSS for name in each.objects}
    failing = {
        name
        for each in issues
        if each.code in _MOOT_ROLLOUT or each.topic is RiskTopic.ALREADY_FAILING
        for name in (each.objects if _about(each) != POSSIBLE_ROLLOUT else ())
    }
    for issue in issues:
        moot: Collection[ObjectName] = ()
        if _about(issue) == POSSIBLE_ROLLOUT:
            moot = failing
        elif isinstance(issue, Doubt) and _about(issue) in (OF_ROLLOUT, NEXT_ROLLOUT):
            moot = lacking
        elif issue.code is RiskCode.NO_RESTART:
            moot = losing
        if not any(name in moot for name in issue.objects):
            yield issue


def _about(issue: Issue) -> str:
    return issue.origin.about if issue.origin else ""
