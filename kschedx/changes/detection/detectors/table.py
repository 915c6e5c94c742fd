"""Runs all detectors on a simulated change, to find its risks and doubts.

A detector is a function that reads a `ChangeResult` and yields one kind of issue: a risk (harm that
the change would or may do) or a doubt (something unknown that could hide a risk). Every command
that assesses a change uses this one table, so a new detector only needs a line here.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.detection.detectors import (
    already_failing,
    assumed_gates,
    availability,
    blocks_drain,
    cannot_start,
    data_loss,
    dead_webhooks,
    deadline,
    doubts,
    earlier_state,
    empty_claim,
    held,
    links,
    namespaces,
    no_restart,
    no_rollout,
    node_loss,
    not_created,
    not_validated,
    policies,
    possible_rollouts,
    preemption,
    refused,
    rights,
    room,
    shared_claims,
    side_effects,
    skipped_runs,
    stuck,
    traffic,
    unchecked_pods,
    undone,
    unfinished,
    unplaced,
    unread,
    users,
    waiting_faults,
)
from kschedx.changes.detection.orders import with_targets_and_commands
from kschedx.changes.detection.priorities import with_priority
from kschedx.changes.detection.pruning import mark_pruned_workloads
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.detection.unread_namespaces import with_unread_namespaces
from kschedx.changes.verdicts.origin import (
    ABOUT_ADMISSION,
    ABOUT_MISSING_INPUT,
    ABOUT_ROLLOUT,
    ABOUT_UNREAD,
    NEXT_ROLLOUT,
    POSSIBLE_ROLLOUT,
)
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.scenario import Simulated
lazy from kschedx.changes.detection.obstacles import with_obstacles

DETECTORS: Final[Sequence[Detector]] = (
    refused.detect,  # kubectl, Helm or the API server refuses a step
    rights.detect,  # the user may not send a request
    stuck.detect,  # a rollout or a drain does not end
    unfinished.detect,  # a Job fails, or waits for a reason that the next three do not know
    cannot_start.detect,  # the pods of a template would start on no node
    not_created.detect,  # the API server refuses new pods
    dead_webhooks.detect,  # a webhook that cannot be called refuses a write or its pods
    unplaced.detect,  # new pods get no node, or cannot start on it
    stuck.detect_waits,  # a command does not end, often because of one of the risks above
    shared_claims.detect,  # pods on two nodes may need the same volume
    namespaces.detect,  # a namespace is deleted that no command names
    data_loss.detect,  # a claim or a volume is deleted
    availability.detect,  # a workload loses Ready pods, is preempted or is removed
    preemption.detect,  # new pods evict others
    empty_claim.detect,  # a workload leaves the claim with its data
    no_restart.detect,  # a pod keeps running, but would not be replaced
    undone.detect,  # an autoscaler, an operator or a GitOps tool takes the change back
    held.detect,  # a rollout stops on purpose
    deadline.detect,  # a time limit is exceeded
    unchecked_pods.detect,  # it is not known whether new pods run
    doubts.detect,  # something was not read, or is not simulated
    traffic.detect,  # a Service may lose its pods, or loses them for a time
    links.detect,  # a port, a name or a selector no longer agrees with another object
    users.detect,  # something goes that another object names
    no_rollout.detect,  # the next rollout would get stuck
    blocks_drain.detect,  # a disruption budget would block later drains
    side_effects.detect,  # something else happens that is probably not meant
    already_failing.detect,  # a written workload fails with or without the change
    skipped_runs.detect,  # a Job that does not start keeps its CronJob from running
    node_loss.detect,  # the pods of a lost node would fit nowhere else
    waiting_faults.detect,  # in an audit, a workload fails, or its rollout or scale-up would
    possible_rollouts.detect,  # a field that the input lacks may start a harmful rollout
    policies.detect,  # a policy or a webhook may refuse a write or its pods
    not_validated.detect,  # nothing shows that the API server accepts a write
    earlier_state.detect,  # a written object may exist already, although the input lacks it
    unread.detect,  # objects of a kind that was not read may show a risk
    assumed_gates.detect,  # a feature gate that is assumed to be off may be on
    room.detect,  # new pods need a place on nodes that were not read
)
"""All detectors. If two report the same code for the same workload, the earlier risk is kept."""

_CODES_THAT_STOP_ROLLOUTS: Final = (RiskCode.STUCK, RiskCode.NO_RESTART, RiskCode.NO_ROLLOUT)


def find_issues(change: ChangeResult) -> list[Issue]:
    """Return the risks and doubts of any change."""
    # If the API server refuses the new template, nothing rolls out, and no other risk arises.
    if any(rollout.is_refused for rollout in change.rollouts):
        return list(refused.detect(change))
    issues = [issue for detect in DETECTORS for issue in detect(change)]
    issues = list(namespaces.mark_namespace_deletions(issues, change))
    issues = list(mark_pruned_workloads(issues, change))
    # `issues_of_parts` has the issues of what was simulated separately, such as Helm hooks.
    issues = list(_without_consequences([*issues, *change.issues_of_parts]))
    issues = list(room.without_idle_room(list(_without_idle_doubts(issues))))
    issues = [with_priority(issue, change.world) for issue in issues]
    if change.before.coverage.covered_namespaces:
        issues = list(with_unread_namespaces(issues, change))
    if not (change.options.lists_obstacles and any(isinstance(each, Risk) for each in issues)):
        return issues
    return with_obstacles(issues, change)


def assess_one_order(run: Simulated, options: AssessmentOptions) -> ChangeResult:
    """Assess a single simulated order of events, as is enough to test a candidate fix.

    To save time, this does not look for the causes of losses, or for rollouts that may start.
    """
    options = replace(options, max_explained_losses=0, reports_existing_problems=False)
    options = replace(options, autoscaled=(), tests_possible_rollouts=False, lists_obstacles=False)
    return with_targets_and_commands(ChangeResult(options, find_issues, [run], run.effects))


def _without_consequences(issues: Sequence[Issue]) -> Iterator[Issue]:
    """Yield the issues, except those that add nothing to another issue of the same workload.

    These are left out:

    - the harm of a rollout that may start, if the workload is stuck or failing anyway;
    - a doubt about a rollout, if another doubt says what the input lacks for the workload;
    - the risk that a pod could not restart, if the workload loses pods anyway.
    """
    lacking_input: set[ObjectName] = set()
    losing_pods: set[ObjectName] = set()
    failing: set[ObjectName] = set()
    for issue in issues:
        if _subject_of(issue) == ABOUT_MISSING_INPUT:
            lacking_input.update(issue.objects)
        if issue.code is RiskCode.LOSS:
            losing_pods.update(issue.objects)
        fails = issue.code in _CODES_THAT_STOP_ROLLOUTS or issue.topic is RiskTopic.ALREADY_FAILING
        if fails and _subject_of(issue) != POSSIBLE_ROLLOUT:
            failing.update(issue.objects)

    for issue in issues:
        already_reported: Collection[ObjectName] = ()
        if _subject_of(issue) == POSSIBLE_ROLLOUT:
            already_reported = failing
        elif isinstance(issue, Doubt) and _subject_of(issue) in (ABOUT_ROLLOUT, NEXT_ROLLOUT):
            already_reported = lacking_input
        elif issue.code is RiskCode.NO_RESTART:
            already_reported = losing_pods
        if not any(name in already_reported for name in issue.objects):
            yield issue


def _without_idle_doubts(issues: Sequence[Issue]) -> Iterator[Issue]:
    """Yield the issues, except the doubts about unread kinds for objects that may fail anyway."""
    failing = {name for issue in issues if _keeps_from_completing(issue) for name in issue.objects}
    for issue in issues:
        if failing.isdisjoint(issue.objects) or not _subject_of(issue).startswith(ABOUT_UNREAD):
            yield issue


def _keeps_from_completing(issue: Issue) -> bool:
    """Return whether an issue says that a change fails or may fail, apart from unread kinds."""
    is_about_places = isinstance(issue, Doubt) and issue.is_about_places
    if is_about_places or _subject_of(issue) == ABOUT_ADMISSION:
        return False  # most such changes pass, so what else is unknown still matters
    if isinstance(issue, Doubt):
        return issue.is_about_outcome and not _subject_of(issue).startswith(ABOUT_UNREAD)
    return issue.code in (RiskCode.REFUSED, RiskCode.STUCK)


def _subject_of(issue: Issue) -> str:
    """Return the tag that says what an issue is about, such as `NEXT_ROLLOUT`; else empty."""
    return issue.origin.about if issue.origin else ""
