"""Answers `kschedx simulate-upgrade` for several workloads, with one summary for each rollout.

`simulate_all` answers "which workloads would get stuck if they were restarted?", and tests each
workload separately. `simulate_together` is for workloads that one set of manifests changes at the
same time. `outcome.is_problem` is true for a rollout that gets stuck or may get stuck. A `Row` is
one labelled line of the answer.
"""

import itertools
from collections.abc import Iterable, Iterator, Sequence

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.remedies.new_nodes.models import new_nodes_by_size
from kschedx.answers.question.needed_configs import look_up_for_workloads
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.rollouts.uncertain_outcome import (
    format_as_paragraph,
    make_uncertain,
    trust_all_outcomes,
)
from kschedx.answers.rollouts.upgrade import (
    NO_NEW_PODS,
    UpgradeOptions,
    describe_timing,
    shared_rows,
    simulate_upgrade,
)
from kschedx.base.errors import KschedxError
from kschedx.base.parallel import map_sequentially, split_into_parts
from kschedx.base.record import replace
from kschedx.base.words import OnProgress, format_count, join_few_names, no_progress
from kschedx.changes.scenarios.rollout.assumptions import NEVER_READY
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.scenarios.rollout.change import (
    default_change,
    rollables,
)
from kschedx.changes.scenarios.rollout.description import format_requests
from kschedx.changes.scenarios.rollout.new_pods import (
    MAX_SIMULATED_CASES,
    extra_pods,
)
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import assumption_rows
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskCode
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.startup.required_objects import lacks_requirement
from kschedx.model.cluster.status.missing_facts import require_namespace_read
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    keys_by_controller,
    rollable_owner,
    top_controller_of,
    unread_owner,
    unread_workloads,
    workload_kind,
)
from kschedx.model.cluster.workloads.workload_progress import active_pods
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.simulation import is_warning
from kschedx.output.reports.upgrade import (
    CANNOT_SIMULATE,
    RolloutList,
    RolloutReport,
    RolloutSummary,
)
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.kinds import CONTROLLERS
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.named_pods import has_bad_health
from kschedx.rows.row import Label, assumption_row, in_label_order

_NOT_IN_INPUT = "the input has the pods, but not their workload"
_MAX_ROLLOUTS_WITH_EXTRA_NODE = 20
"""Maximum number of stuck rollouts that are simulated again with an extra node."""
_MAX_NODE_SIZES = 3
"""Maximum number of node sizes to try when testing whether an extra node helps a rollout."""
_MIN_WORKLOADS_FOR_PARALLEL = 40
"""Rollouts are simulated in parallel if there are at least this many workloads."""


def simulate_all(
    snapshot: Snapshot,
    setup: Setup,
    options: UpgradeOptions,
    namespace: str | None = None,
    on_progress: OnProgress = no_progress,
) -> RolloutList:
    """Simulate a restart or the running update of each workload, and return one summary for each.

    Raises KschedxError if no workloads were read.
    """
    options = replace(options, with_fixes=False, simulates_rollback=False, with_outlook=False)
    snapshot, unread_configs = look_up_for_workloads(
        rollables(snapshot, namespace), snapshot, setup
    )
    control_plane = control_plane_of(setup, snapshot)
    state = control_plane.initial_state(snapshot)
    cluster = state.cluster
    # These are pods that other workloads may create, and that would take the room a rollout frees.
    competing_pods = extra_pods(control_plane, snapshot) if options.tests_arriving_pods else {}
    capacity_proof = CapacityProof(control_plane, snapshot, competing_pods)
    workloads = find_restartable_workloads(state, namespace)
    unread_owners = sorted(unread_workloads(snapshot))
    if unread_owners:
        workloads = [workload for workload in workloads if not unread_owner(workload, snapshot)]
    not_checked = find_unchecked_workloads(state, workloads, unread_owners, namespace)
    has_custom_resources = any(reason != _NOT_IN_INPUT for reason in not_checked.values())
    has_workloads = workloads or has_custom_resources
    if not has_workloads and not any(snapshot.was_read(kind) for kind in ROLLED_OUT):
        raise KschedxError(
            "no-workloads",
            "found no workload with rollouts",
            hint="kschedx snapshot FILE saves them, and all else that affects rollouts",
        )

    progress_counter = itertools.count()

    def simulate_part(part: Sequence[Rollable], on_progress: OnProgress) -> list[RolloutSummary]:
        # Cached decisions let a search get further within its work limit. Each part has its own
        # caches, so that its results do not depend on which parts ran before it.
        separate_plane = control_plane.with_separate_caches()
        summaries = []
        for workload in part:
            on_progress("workloads", next(progress_counter), len(workloads))
            if not options.never_ready and _is_safe_without_simulation(
                workload, capacity_proof, snapshot
            ):
                name = ObjectName.of(workload)
                summary = RolloutSummary(name, ChangeOutcome.COMPLETES, proved=True)
                basis = CONTROLLERS[type(workload)]().model_basis
                summaries.append(replace(summary, controller_basis=basis))
            else:
                changed = default_change(workload, snapshot)
                report = simulate_upgrade(snapshot, [changed], setup, options, separate_plane)
                summary = _summarize_rollout(workload, report, cluster, setup)
                summaries.append(_with_cause_of_verdict(summary, report))
        return summaries

    parts = split_into_parts(workloads, _MIN_WORKLOADS_FOR_PARALLEL)
    summaries_by_part = options.parallel_map(simulate_part, parts, on_progress)
    on_progress("workloads", len(workloads), len(workloads))
    rollouts = [summary for summaries in summaries_by_part for summary in summaries]
    stuck_names = {summary.workload for summary in rollouts if summary.outcome.is_problem}
    stuck = [workload for workload in workloads if ObjectName.of(workload) in stuck_names]
    _sort_worst_first(rollouts)

    def count_helped(new_node: AddNode, on_progress: OnProgress) -> int:
        """Return how many of the stuck rollouts are no longer stuck if `new_node` is added."""
        larger_cluster = new_node.apply_to_cluster(cluster)
        worst_case = replace(options, event_order="worst")
        separate_plane = control_plane.with_separate_caches()
        reports = (
            simulate_upgrade(
                larger_cluster.snapshot,
                [default_change(workload, snapshot)],
                setup,
                worst_case,
                separate_plane,
            )
            for workload in stuck[:_MAX_ROLLOUTS_WITH_EXTRA_NODE]
        )
        return sum(not report.outcome.is_problem for report in reports)

    new_nodes = new_nodes_by_size(cluster)[:_MAX_NODE_SIZES] if stuck else []
    is_worth_parallel = new_nodes and len(stuck) >= _MAX_ROLLOUTS_WITH_EXTRA_NODE
    map_function = options.parallel_map if is_worth_parallel else map_sequentially
    helped_counts = map_function(count_helped, new_nodes, on_progress)
    is_all_proved = all(rollout.proved for rollout in rollouts)
    return RolloutList(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        rollouts=tuple(rollouts),
        not_checked=tuple(not_checked),
        why_not_checked=", or ".join(dict.fromkeys(not_checked.values())),
        rows=(
            *map(
                assumption_row, _describe_health_assumptions(snapshot, workloads, rollouts, options)
            ),
            *assumption_rows(unread_configs),
            *shared_rows(options, snapshot, setup),
            *Assessment.combine([rollout.assessment for rollout in rollouts]).check_rows(),
        ),
        room={node.message: count for node, count in zip(new_nodes, helped_counts, strict=True)},
        assumptions=()
        if is_all_proved
        else tuple(_describe_general_assumptions(options, len(competing_pods))),
    )


def _is_safe_without_simulation(
    workload: Rollable, capacity_proof: CapacityProof, snapshot: Snapshot
) -> bool:
    """Return whether spare capacity proves that the rollout completes and keeps enough pods up."""
    return (
        capacity_proof.proves_completion(workload)
        and capacity_proof.keeps_enough_ready(workload)
        and not capacity_proof.needs_simulation(workload)
        and not lacks_requirement(workload, snapshot)
    )


def _sort_worst_first(rollouts: list[RolloutSummary]) -> None:
    """Sort the list in place by verdict, then with the stuck rollouts first, then by name."""
    rollouts.sort(
        key=lambda rollout: (
            rollout.assessment.verdict.rank,
            rollout.outcome.rank if rollout.outcome.is_problem else len(ChangeOutcome),
            rollout.workload.namespace,
            rollout.workload,
        )
    )


def find_unchecked_workloads(
    state: InitialState,
    simulated: Sequence[Rollable],
    unread_owners: Sequence[Owner],
    namespace: str | None,
) -> dict[ObjectName, str]:
    """Return the workloads that have pods but cannot be simulated, each with the reason.

    `unread_owners` are custom workloads, such as CloneSets, that are known only from their pods.
    """
    unread = [ObjectName(*owner) for owner in unread_owners if namespace in (None, owner.namespace)]
    reasons = dict.fromkeys(unread, "custom resources of that kind were not read")
    other_reasons = _find_owners_of_other_pods(state, simulated, namespace)
    # The kinds in `other_reasons` have no API group, so strip it in order to recognize duplicates.
    duplicates = {(name.kind.partition(".")[0], name.namespace, name.name) for name in unread}
    for name in sorted(other_reasons.keys() - unread):
        if name.as_tuple not in duplicates:
            reasons[name] = other_reasons[name]
    return reasons


def find_restartable_workloads(state: InitialState, namespace: str | None) -> list[Rollable]:
    """Return the workloads whose rollouts can be simulated.

    Some operators delete the outdated pods of their StatefulSets themselves. The operator's custom
    resource is then returned in place of those StatefulSets, which are called its *members*.
    """
    require_namespace_read(state.cluster.snapshot, namespace)
    store = state.store
    custom_resources = [
        workload
        for workload in store.workloads.values()
        if isinstance(workload, Rollable) and workload.deletes_pods_of_members
        if namespace in (None, workload.namespace)
    ]
    members: set[Owner] = set()
    for resource in custom_resources:
        members.update(store.replica_sets_of(Owner.of(resource)))
    workloads = rollables(state.snapshot, namespace)
    independent = [workload for workload in workloads if Owner.of(workload) not in members]
    return [*independent, *custom_resources]


def _find_owners_of_other_pods(
    state: InitialState, simulated: Sequence[Rollable], namespace: str | None
) -> dict[ObjectName, str]:
    """Return the owners of the long-running pods that belong to no `simulated` workload.

    The value for each owner is the reason why its rollout is not simulated.
    """
    snapshot = state.snapshot
    reasons: dict[ObjectName, str] = {}
    simulated_pod_keys = {
        pod.key for workload in simulated for pod in active_pods_of(Owner.of(workload), state.store)
    }
    for owner, pod_keys in keys_by_controller(snapshot.all(Pod)).items():
        if owner is None or namespace not in (None, owner.namespace):
            continue
        if simulated_pod_keys.intersection(pod_keys):
            continue
        pods = active_pods(snapshot.all(Pod)[key] for key in pod_keys)
        if not pods:
            continue
        pod = pods[0]  # One pod stands for all pods of its controller.
        runs_to_completion = pod.spec.restart_policy not in ("", "Always")
        if runs_to_completion or rollable_owner(pod, snapshot):
            continue
        if resource := operator_of_pod(pod, snapshot):
            reasons[ObjectName(resource.kind, pod.namespace, resource.name)] = CANNOT_SIMULATE
        elif (top := top_controller_of(pod, snapshot)) and workload_kind(top) in ROLLED_OUT:
            reasons.setdefault(ObjectName(top.kind, pod.namespace, top.name), _NOT_IN_INPUT)
    return reasons


def _with_cause_of_verdict(summary: RolloutSummary, report: RolloutReport) -> RolloutSummary:
    """Return the summary with the reason that the workload's full report gives for its verdict.

    A rollout that is not stuck may still have a risk. The first risk then becomes the `cause`,
    unless it only says that the rollout is held, as by a pause. A hold is named after a worse risk.
    """
    risks = report.assessment.risks
    cause = summary.cause
    if risks and not summary.outcome.is_problem and risks[0].code is not RiskCode.HELD:
        cause = risks[0].message
        if summary.outcome is ChangeOutcome.HELD and summary.cause:
            cause = f"{cause}. It is also held: {summary.cause}"
    assumption_rows = tuple(row for row in report.rows if row.label is Label.ASSUMES)
    return replace(
        summary,
        cause=cause,
        rows=assumption_rows if risks else (),
        is_ok_but_for_doubts=report.is_ok_but_for_doubts,
    )


def _describe_health_assumptions(
    snapshot: Snapshot,
    workloads: Sequence[Rollable],
    rollouts: Sequence[RolloutSummary],
    options: UpgradeOptions,
) -> Iterator[str]:
    """Yield what the simulations assume about the pods' readiness and about operators."""
    if options.never_ready:
        yield NEVER_READY
    # A workload has `direct_pod_owners` if it is an operator's custom resource.
    operated = [workload for workload in workloads if workload.direct_pod_owners]
    unhealthy = {ObjectName.of(item) for item in operated if has_bad_health(item, snapshot)}
    held = {rollout.workload for rollout in rollouts if rollout.outcome is ChangeOutcome.HELD}
    if recovering := sorted(map(str, unhealthy - held)):
        yield f"the health of {join_few_names(recovering)} recovers"
    if len(unhealthy) < len(operated):
        yield f"the {'other ' if unhealthy else ''}applications that operators run stay healthy"
    kinds_of_unknown_controllers = {
        rollout.workload.kind for rollout in rollouts if rollout.controller_basis is Basis.ASSUMED
    }
    if kinds_of_unknown_controllers:
        kinds = join_few_names(sorted(kinds_of_unknown_controllers))
        yield f"the pods of {kinds} are replaced one at a time"


def simulate_together(
    snapshot: Snapshot, items: Sequence[Rollable], setup: Setup, options: UpgradeOptions
) -> RolloutList:
    """Simulate workloads that change at the same time, and return one summary for each."""
    snapshot, unread_configs = look_up_for_workloads(items, snapshot, setup)
    common_rows = shared_rows(options, snapshot, setup)
    # The list itself says what concerns the whole change, so the single reports leave that out.
    for_one = replace(
        options,
        with_fixes=False,
        simulates_rollback=False,
        with_outlook=False,
        rows=(),
        not_checked=(),
        find_uncertain=trust_all_outcomes,
    )
    control_plane = control_plane_of(setup, snapshot)
    cluster = control_plane.initial_state(snapshot).cluster
    reports = [simulate_upgrade(snapshot, [item], setup, for_one, control_plane) for item in items]
    # A doubt about the whole change is in every report, and is shown once.
    doubt_rows = (row for row in reports[0].rows if row.label is Label.UNSURE)
    common_rows += tuple(row for row in doubt_rows if all(row in other.rows for other in reports))
    rollouts = []
    for item, report in zip(items, reports, strict=True):
        summary = _summarize_rollout(item, report, cluster, setup)
        change = ", ".join(report.change) or "nothing to roll out"
        warnings = (row for row in report.rows if is_warning(row) and row not in common_rows)
        entry_rows = (row for row in warnings if row.label is not Label.ASSUMES)
        if report.outcome is ChangeOutcome.COMPLETES:
            # The assessment also has the risks for other workloads. Show only this workload's.
            risks = (risk for risk in report.assessment.risks if risk.workload == report.workload)
            summary = replace(summary, cause=next((risk.message for risk in risks), ""))
        rollouts.append(replace(summary, reason=summary.reason or change, rows=tuple(entry_rows)))
    rollouts.sort(key=lambda rollout: rollout.outcome.rank)
    reasons = options.find_uncertain({rollout.workload: rollout.outcome for rollout in rollouts})
    for position, rollout in enumerate(rollouts):
        if why := reasons.get(rollout.workload):
            rollouts[position] = _summarize_uncertain_rollout(rollout, why)
    reason_rows = (row for why in reasons.values() for row in why.rows)
    assessments = [report.assessment for report in reports]
    combined = Assessment.combine([*assessments, Assessment(assumptions=unread_configs)])
    assumes_rows = (row for row in combined.rows() if row.label is Label.ASSUMES)
    common_assumptions = set.intersection(*(set(report.assumptions) for report in reports))
    return RolloutList(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        rollouts=tuple(rollouts),
        together=True,
        rows=in_label_order((*reason_rows, *common_rows, *assumes_rows, *combined.check_rows())),
        assumptions=tuple(text for text in reports[0].assumptions if text in common_assumptions),
        not_checked=tuple(name for name in options.not_checked if name not in reasons),
    )


def _summarize_uncertain_rollout(simulated: RolloutSummary, why: Summary) -> RolloutSummary:
    """Return the list's entry for a rollout whose `simulated` outcome cannot be trusted."""
    return RolloutSummary(
        simulated.workload,
        ChangeOutcome.NOT_CHECKED,
        proved=False,
        reason=format_as_paragraph(why),
        cause=why.cause,
        assessment=make_uncertain(simulated.assessment, why),
    )


def report_not_simulated(setup: Setup, workloads: Iterable[ObjectName], why: str) -> RolloutList:
    """Return a report that lists the workloads as not checked, with `why` as the reason."""
    return RolloutList(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        rollouts=(),
        not_checked=tuple(workloads),
        why_not_checked=why,
    )


def _summarize_rollout(
    item: Rollable, report: RolloutReport, cluster: ClusterView, setup: Setup
) -> RolloutSummary:
    """Condense the full report on the rollout of `item` into an entry of the list."""
    run = report.worst
    may_get_stuck = report.outcome.is_problem
    reason = run.reason or (report.strategy if may_get_stuck else "")
    if report.new_pod is not None:  # The outcome depends on whether somebody creates that pod.
        reason = f"{report.stuck_condition}, {run.reason}"
    cause = report.cause
    if may_get_stuck and run.named_step:
        cause = f"at {run.named_step}, {cause}"
    if report.new_pod is not None:
        cause = f"not as things are, but {cause}"
    missing_capacity = ""
    competing_pods: tuple[str, ...] = ()
    if may_get_stuck:
        pod = next_pod_of(item, Admission(cluster.snapshot, setup.server_release))
        missing_capacity = format_requests(cluster.view(pod).spec_requests)
        # The `thieves` are the pods that have taken the room which the rollout has freed.
        competing_pods = tuple(dict.fromkeys(competitor.pod for competitor in run.thieves))
    return RolloutSummary(
        report.workload,
        report.outcome,
        proved=False,
        step=run.step,
        steps=run.steps,
        controller_basis=report.controller_basis,
        reason=reason,
        thieves=competing_pods,
        missing=missing_capacity,
        cause=cause,
        effects=report.effects,
        assessment=report.assessment,
        strategy_step=run.strategy_step,
    )


def _describe_general_assumptions(options: UpgradeOptions, competitor_count: int) -> Iterator[str]:
    """Yield what the simulations assume about timing and about new pods.

    `competitor_count` is the number of workloads whose next pod would need the room a rollout
    frees.
    """
    yield describe_timing(options.timing)
    if competitor_count and options.event_order != "best":
        yield (
            f"new pods of {format_count(competitor_count, 'workload')} would need the freed room: "
            f"at most {MAX_SIMULATED_CASES} cases are simulated for each rollout"
        )
    else:
        yield NO_NEW_PODS
    if options.never_ready:
        yield NEVER_READY
