"""The answer of `kschedx check --all`: what is broken already, and waits for its moment.

An "audit" is a change that writes nothing. Each workload of the cluster is an unchanged `Target`,
and the usual detectors test what comes next: a restart, a rollout, a drain, a run or a scale-up.
The snapshot is not turned into manifests, because it lacks some of their fields.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.answers.manifests.check_result import (
    CheckedApply,
    CheckNotes,
    CheckResult,
    doubts_left_out,
    worst_outcome,
)
from kschedx.answers.question.failed_reads import (
    require_reads_for_findings,
    require_reads_of_kinds,
    require_reads_of_workloads,
)
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import (
    NeededConfigs,
    assumed_from_file,
    is_file_input,
    lacks_names_of_configs,
    look_up_for_workloads,
)
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.question.targets import require_namespace
from kschedx.answers.rollouts.upgrade_list import (
    find_restartable_workloads,
    find_unchecked_workloads,
)
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection.audit.next_pods import idle_targets
from kschedx.changes.detection.audit.rollouts import doubt_about_rollout
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.changes.detection.audit.unread_input import (
    ROUTE_KINDS,
    doubt_about_configs,
    doubts_about_input,
)
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.scenarios.rollout.change import rollables
from kschedx.changes.verdicts.risk import Doubt, Issue, RiskCode, attribute_to_object
from kschedx.findings.findings import Finding, Severity, worse_than
from kschedx.findings.rules import finding_of, group_by_origin, outcome_of
from kschedx.findings.settings import CheckSettings
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import runs_on_schedule
from kschedx.model.cluster.status.missing_facts import LACKS_UNNAMED_CONFIG, require_namespace_read
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.expendable import with_expendable_classes
from kschedx.model.cluster.workloads.ownership import unread_owner, unread_workloads
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.wanted_kind import WantedKind
from kschedx.output.reports.check import Checked, problem_key
from kschedx.replay.simulate.change import Change
from kschedx.replay.simulate.scenario import PlainChange
lazy from kschedx.advice.searches.audit import fixes_for_waiting_fault

MAX_FIXED_PROBLEMS: Final = 3
"""The number of problems that get a fix on the short screen, which must have room for the rest."""
_LIMIT_OF_DRAINS: Final = (
    "a budget that allows an eviction may still block a drain, "
    "which kschedx simulate-drain --each tests"
)


@with_work_limit
def audit_cluster(  # noqa: PLR0913
    snapshot: Snapshot,
    scope: AuditScope,
    setup: Setup,
    settings: CheckSettings | None = None,
    accepted: Sequence[Finding] = (),
    *,
    max_fixed_problems: int | None = None,
) -> CheckResult:
    """Find the faults of the objects in `scope`, apart from those in the baseline `accepted`.

    The first `max_fixed_problems` causes get a fix; None stands for all. Raises KschedxError if the
    namespace is unknown, or if the server has failed to list a kind that could show a fault.
    """
    settings = settings or CheckSettings()
    snapshot = with_expendable_classes(snapshot, settings.fail_on.expendable_classes)
    require_namespace_read(snapshot, scope.namespace)
    require_namespace(snapshot, scope.namespace)
    if scope.objects is None:
        require_reads_of_workloads(snapshot)
        snapshot = _with_routes(snapshot, scope, setup)
    workloads = _audited_workloads(snapshot, scope)
    snapshot, unread_configs = look_up_for_workloads(workloads, snapshot, setup)
    unseen_configs = list(_doubts_about_configs(workloads, snapshot, scope, setup))

    audit = _assess(snapshot, scope, setup, unseen_configs)
    found = [finding_of(*group) for group in group_by_origin(_with_origins(audit, scope))]
    if scope.objects is None:
        require_reads_for_findings(snapshot, found)
    enabled = [_with_verdict_of_error(finding) for finding in settings.apply_to(found)]
    reported = _worst_first(worse_than(enabled, accepted))
    reported = list(_with_fixes(reported, audit, max_fixed_problems))

    cron_jobs = (ObjectName.of(item) for item in workloads if runs_on_schedule(item))
    idle = [target.shown_name for target in idle_targets(audit)]
    names = sorted({*(target.shown_name for target in audit.targets), *cron_jobs}.difference(idle))
    apply = CheckedApply(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        node_count=0 if snapshot.has_unread_nodes else len(snapshot.all(Node)),
        nodes_unread=snapshot.has_unread_nodes,
        cluster_assumed=False,
        compared_to_base=False,
        outcome=worst_outcome(map(outcome_of, found)),
        checked=tuple(Checked(name, None, SAME) for name in names),
        not_checked=tuple(sorted({each.object for each in found if each.leaves_object_unchecked})),
        deleted=(),
        rolled_out=(),
        seem_unchanged=(),
        assumptions=unread_configs,
        in_base=0,
        known=(),
        is_audit=True,
    )
    limits = (*snapshot.warnings, *setup.scheduler.doubts)
    # Only an OK could be taken to promise that each drain completes.
    on_drains = (_LIMIT_OF_DRAINS,) if audit.options.also_tested_budgets else ()
    on_idle = (_describe_idle(idle),) if idle else ()
    notes = CheckNotes(limits, (*limits, *on_idle, *on_drains), skipped=(), additions=())
    accepted_count = len(enabled) - len(reported)
    doubts = doubts_left_out(enabled, reported)
    return CheckResult(tuple(reported), accepted_count, apply, notes, accepted_doubts=doubts)


def _describe_idle(names: Sequence[ObjectName]) -> str:
    verb = inflect(len(names), "wants no pods, and is", "want no pods, and are")
    shown = join_few_names(list(map(str, names)))
    return f"{shown} {verb} not counted"


def _with_routes(snapshot: Snapshot, scope: AuditScope, setup: Setup) -> Snapshot:
    """Return the snapshot with the routes, which a live cluster lists only on demand."""
    kinds = [LINK_END_BY_NAME[kind.kind_name] for kind in ROUTE_KINDS]
    if setup.read_link_ends is not None:
        namespaces = (scope.namespace,) if scope.namespace else snapshot.coverage.covered_namespaces
        wanted = [WantedKind(kind, namespaces, not namespaces) for kind in kinds]
        snapshot = setup.read_link_ends(snapshot, wanted)
    require_reads_of_kinds(snapshot, [kind.name for kind in kinds])
    return snapshot


def _audited_workloads(snapshot: Snapshot, scope: AuditScope) -> list[Object]:
    """Return the workloads in the scope that have rollouts, and the CronJobs that are on."""
    cron_jobs = (item for item in snapshot.all(CronJob).values() if not item.spec.suspend)
    items: list[Object] = [*rollables(snapshot, scope.namespace), *cron_jobs]
    return sorted((item for item in items if scope.covers(ObjectName.of(item))), key=ObjectName.of)


def _audited_budgets(snapshot: Snapshot, scope: AuditScope) -> set[str]:
    """Return the "namespace/name" of the disruption budgets in the scope."""
    budgets = snapshot.all(PodDisruptionBudget)
    return {key for key, budget in budgets.items() if scope.covers(ObjectName.of(budget))}


def _doubts_about_configs(
    workloads: Sequence[Object], snapshot: Snapshot, scope: AuditScope, setup: Setup
) -> Iterator[Doubt]:
    """Yield a doubt if a file does not show that the required ConfigMaps and Secrets exist."""
    if any(snapshot.coverage.lacks_unnamed_config(item.namespace) for item in workloads):
        yield doubt_about_configs(LACKS_UNNAMED_CONFIG, snapshot, scope)
    elif is_file_input(snapshot, setup):
        needed = NeededConfigs.of(((item, item) for item in workloads), snapshot)
        if unseen := [str(each.object) for each in assumed_from_file(needed, snapshot)]:
            why = f"the input does not show whether {join_few_names(unseen)} still "
            yield doubt_about_configs(
                why + inflect(len(unseen), "exists", "exist"), snapshot, scope
            )
        elif lacks_names_of_configs(workloads, snapshot):
            why = "the input lacks the names of the required ConfigMaps and Secrets"
            yield doubt_about_configs(why, snapshot, scope)


def _assess(
    snapshot: Snapshot, scope: AuditScope, setup: Setup, on_input: Sequence[Doubt]
) -> ChangeResult:
    """Return the result of the change that does nothing, with the workloads as its targets.

    The next run of a CronJob is tested without a target. `on_input` has doubts that are known.
    """
    run = PlainChange(control_plane_of(setup, snapshot), snapshot, Change(())).simulate()
    state = run.world.initial
    workloads = find_restartable_workloads(state, scope.namespace)
    if unread_owners := sorted(unread_workloads(snapshot)):
        workloads = [item for item in workloads if not unread_owner(item, snapshot)]
    reasons = find_unchecked_workloads(state, workloads, unread_owners, scope.namespace)
    targets = (Target.of(item, item) for item in sorted(workloads, key=ObjectName.of))
    doubts = [doubt_about_rollout(name, why) for name, why in reasons.items() if scope.covers(name)]
    options = AssessmentOptions(
        audit=scope,
        also_tested_budgets=_audited_budgets(snapshot, scope),
        drains_each_node=False,
        also_tested_links=scope,
    )
    return ChangeResult(
        options,
        find_issues,
        [run],
        effects=(),
        targets=[target for target in targets if scope.covers(target.shown_name)],
        issues_of_parts=[*doubts_about_input(snapshot, scope), *on_input, *doubts],
    )


def _with_origins(audit: ChangeResult, scope: AuditScope) -> Iterator[Issue]:
    """Yield the issues, each with an object to report it at."""
    namespace = ObjectName(Namespace.kind_name, "", scope.namespace or "*")
    for issue in audit.issues:
        if issue.origin is not None:
            yield issue
        else:
            yield attribute_to_object(issue, issue.objects[0] if issue.objects else namespace)


def _with_verdict_of_error(finding: Finding) -> Finding:
    """Return the finding with the verdict Unsafe if it is an error, which fails the audit.

    For a change, a pod that could not be replaced later only calls for caution.
    """
    if finding.severity is not Severity.ERROR:
        return finding
    risks = (replace(risk, is_mild=False, is_severe=True) for risk in finding.assessment.risks)
    return replace(finding, assessment=replace(finding.assessment, risks=tuple(risks)))


def _worst_first(findings: Sequence[Finding]) -> list[Finding]:
    """Sort the findings by severity, by their risk, and by how many objects share their cause."""
    sizes = Counter(map(problem_key, findings))
    codes = list(RiskCode)

    def order(finding: Finding) -> tuple[object, ...]:
        risks = finding.assessment.risks
        return (
            list(Severity).index(finding.severity),
            finding.assessment.verdict.rank,
            codes.index(risks[0].code) if risks else len(codes),
            -sizes[problem_key(finding)],
            finding.key,
        )

    return sorted(findings, key=order)


def _with_fixes(
    findings: Sequence[Finding], audit: ChangeResult, max_problems: int | None
) -> Iterator[Finding]:
    """Yield the findings. The first of each cause gets the fixes, and none keeps a simulation."""
    by_cause: dict[object, list[Finding]] = {}
    for finding in findings:
        by_cause.setdefault(problem_key(finding), []).append(finding)
    for position, (first, *others) in enumerate(by_cause.values()):
        fixes: tuple[Fix, ...] = ()
        if first.assessment.risks and (max_problems is None or position < max_problems):
            fixes = fixes_for_waiting_fault(first, [other.object for other in others], audit)
        yield replace(first, fixes=fixes, facts=None)
        yield from (replace(other, facts=None) for other in others)
