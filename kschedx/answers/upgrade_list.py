"""The answer of `simulate-upgrade` for several workloads: one summary for each rollout."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.remedies.new_nodes.models import new_nodes_by_size
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.answers.upgrade import (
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
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.scenarios.summary import assumption_row
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.rows.row import Label, in_label_order
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import (
    Owner,
    keys_by_controller,
    rollable_owner,
    top_controller_of,
    unread_owner,
    unread_workloads,
    workload_kind,
)
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload_progress import active_pods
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
    options = replace(options, fixes=False, undo=False, with_outlook=False)
    control_plane = control_plane_of(setup, snapshot)
    cluster = control_plane.initial_state(snapshot).cluster
    extra = extra_pods(control_plane, snapshot) if options.new_pods else {}
    capacity_proof = CapacityProof(control_plane, snapshot, extra)
    items = _restartable(control_plane.initial_state(snapshot), namespace)
    owners = sorted(unread_workloads(snapshot))
    items = [item for item in items if not (owners and unread_owner(item, snapshot))]
    unread = [ObjectName(*each) for each in owners if namespace in (None, each.namespace)]
    others = _unlisted_owners(control_plane.initial_state(snapshot), items, namespace)
    named = {(each.kind.partition(".")[0], each.namespace, each.name) for each in unread}
    left_out = dict.fromkeys(unread, "custom resources of that kind were not read")
    # The names of the others have no API group.
    left_out |= {
        each: others[each] for each in sorted(others.keys() - unread) if each.parts not in named
    }
    has_custom = any(why != _NOT_IN_INPUT for why in left_out.values())
    if not (items or has_custom) and not any(snapshot.read(kind) for kind in ROLLED_OUT):
        raise KschedxError(
            "no-workloads",
            "found no workload with rollouts",
            hint="kschedx snapshot FILE saves them, and all else that affects rollouts",
        )

    numbers = itertools.count()

    def simulate(part: Sequence[Rollable], on_progress: OnProgress) -> list[RolloutSummary]:
        # Each part has decisions of its own: how long a search goes on must not depend on others.
        separate_plane = control_plane.with_separate_caches()
        summaries = []
        for item in part:
            on_progress("workloads", next(numbers), len(items))
            if (
                not options.never_ready
                and capacity_proof.proves(item)
                and capacity_proof.stays_up(item)
                and not capacity_proof.needs_simulation(item)
            ):
                summary = RolloutSummary(ObjectName.of(item), RolloutOutcome.COMPLETES, proved=True)
                basis = CONTROLLERS[type(item)].value.basis
                summaries.append(replace(summary, controller_basis=basis))
            else:
                report = simulate_upgrade(
                    snapshot, [default_change(item, snapshot)], setup, options, separate_plane
                )
                summaries.append(_as_asked_alone(_summary(item, report, cluster, setup), report))
        return summaries

    summaries_by_part = options.spread(
        simulate, split_into_parts(items, _MIN_WORKLOADS_FOR_PARALLEL), on_progress
    )
    on_progress("workloads", len(items), len(items))
    rollouts = [summary for summaries in summaries_by_part for summary in summaries]
    names = {summary.workload for summary in rollouts if summary.outcome.finding}
    stuck = [item for item in items if ObjectName.of(item) in names]
    order = list(RolloutOutcome)
    rollouts.sort(
        key=lambda each: (
            each.assessment.verdict.rank,
            order.index(each.outcome) if each.outcome.finding else len(order),
            each.workload.namespace,
            each.workload,
        )
    )

    def count_helped(edit: AddNode, on_progress: OnProgress) -> int:
        larger = edit.apply_to_cluster(cluster)
        worst = replace(options, order="worst")
        separate_plane = control_plane.with_separate_caches()
        reports = (
            simulate_upgrade(
                larger.snapshot, [default_change(item, snapshot)], setup, worst, separate_plane
            )
            for item in stuck[:_MAX_ROLLOUTS_WITH_EXTRA_NODE]
        )
        return sum(not report.outcome.finding for report in reports)

    edits = new_nodes_by_size(cluster)[:_MAX_NODE_SIZES] if stuck else []
    is_much_work = edits and len(stuck) >= _MAX_ROLLOUTS_WITH_EXTRA_NODE
    spread = options.spread if is_much_work else map_sequentially
    helped = spread(count_helped, edits, on_progress)
    return RolloutList(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        rollouts=tuple(rollouts),
        not_checked=tuple(left_out),
        why_not_checked=", or ".join(dict.fromkeys(left_out.values())),
        rows=(
            *map(assumption_row, _gaps_for_all(snapshot, items, rollouts, options)),
            *shared_rows(options, snapshot, setup),
            *Assessment.across([each.assessment for each in rollouts]).check_rows(),
        ),
        room={edit.message: count for edit, count in zip(edits, helped, strict=True)},
        assumptions=()
        if all(rollout.proved for rollout in rollouts)
        else tuple(_assumptions_for_all(options, len(extra))),
    )


def _restartable(state: InitialState, namespace: str | None) -> list[Rollable]:
    """Return the workloads with rollouts.

    An operator that deletes pods stands for its StatefulSets.
    """
    store = state.store
    operated = [
        item
        for item in store.workloads.values()
        if isinstance(item, Rollable) and item.deletes_pods_of_members
        if namespace in (None, item.namespace)
    ]
    members = {member for item in operated for member in store.replica_sets_of(Owner.of(item))}
    items = rollables(state.snapshot, namespace)
    return [*(item for item in items if Owner.of(item) not in members), *operated]


def _unlisted_owners(
    state: InitialState, items: Sequence[Rollable], namespace: str | None
) -> dict[ObjectName, str]:
    """Return the owners of lasting pods that no listed rollout has, each with the reason."""
    snapshot = state.snapshot
    found = dict[ObjectName, str]()
    listed = {live.key for item in items for live in active_pods_of(Owner.of(item), state.store)}
    for owner, keys in keys_by_controller(snapshot.all(Pod)).items():
        if owner is None or namespace not in (None, owner.namespace) or listed.intersection(keys):
            continue
        for pod in active_pods(snapshot.all(Pod)[key] for key in keys)[:1]:
            if pod.spec.restart_policy not in ("", "Always") or rollable_owner(pod, snapshot):
                continue
            if custom := operator_of_pod(pod, snapshot):
                found[ObjectName(custom.kind, pod.namespace, custom.name)] = CANNOT_SIMULATE
            elif (top := top_controller_of(pod, snapshot)) and workload_kind(top) in ROLLED_OUT:
                found.setdefault(ObjectName(top.kind, pod.namespace, top.name), _NOT_IN_INPUT)
    return found


def _as_asked_alone(summary: RolloutSummary, report: RolloutReport) -> RolloutSummary:
    """Give a summary the reason for its verdict, which a doubt or a pause must not replace."""
    risks = report.assessment.risks
    is_other = risks and not summary.outcome.finding and risks[0].code is not RiskCode.HELD
    return replace(
        summary,
        cause=risks[0].message if is_other else summary.cause,
        rows=tuple(row for row in report.rows if row.label is Label.ASSUMES and risks),
        ends_well=report.ends_well,
    )


def _gaps_for_all(
    snapshot: Snapshot,
    items: Sequence[Rollable],
    rollouts: Sequence[RolloutSummary],
    options: UpgradeOptions,
) -> Iterator[str]:
    if options.never_ready:
        yield NEVER_READY
    operated = [item for item in items if item.members]
    unhealthy = {ObjectName.of(item) for item in operated if has_bad_health(item, snapshot)}
    held = {each.workload for each in rollouts if each.outcome is RolloutOutcome.HELD}
    if recovering := sorted(map(str, unhealthy - held)):
        yield f"the health of {join_few_names(recovering)} recovers"
    if len(unhealthy) < len(operated):
        yield f"the {'other ' if unhealthy else ''}applications that operators run stay healthy"
    assumed = {each.workload.kind for each in rollouts if each.controller_basis is Basis.ASSUMED}
    if assumed:
        yield f"the pods of {join_few_names(sorted(assumed))} are replaced one at a time"


def simulate_together(
    snapshot: Snapshot, items: Sequence[Rollable], setup: Setup, options: UpgradeOptions
) -> RolloutList:
    """Simulate workloads that change at the same time, and return one summary for each."""
    common = shared_rows(options, snapshot, setup)
    options = replace(options, fixes=False, undo=False, with_outlook=False, rows=())
    control_plane = control_plane_of(setup, snapshot)
    cluster = control_plane.initial_state(snapshot).cluster
    reports = [simulate_upgrade(snapshot, [item], setup, options, control_plane) for item in items]
    rollouts = []
    for item, report in zip(items, reports, strict=True):
        summary = _summary(item, report, cluster, setup)
        change = ", ".join(report.change) or "nothing to roll out"
        warnings = (row for row in report.rows if is_warning(row) and row not in common)
        own = (row for row in warnings if row.label is not Label.ASSUMES)
        if report.outcome is RolloutOutcome.COMPLETES:  # the verdict has the harm of the others
            risks = (risk for risk in report.assessment.risks if risk.workload == report.workload)
            summary = replace(summary, cause=next((risk.message for risk in risks), ""))
        rollouts.append(replace(summary, reason=summary.reason or change, rows=tuple(own)))
    whole = Assessment.across([report.assessment for report in reports])
    shared = set.intersection(*(set(report.assumptions) for report in reports))
    return RolloutList(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        rollouts=tuple(sorted(rollouts, key=lambda each: list(RolloutOutcome).index(each.outcome))),
        together=True,
        rows=in_label_order(
            (*common, *(row for row in whole.rows() if row.label is Label.ASSUMES))
        ),
        assumptions=tuple(text for text in reports[0].assumptions if text in shared),
    )


def not_simulated(setup: Setup, workloads: Iterable[ObjectName], why: str) -> RolloutList:
    """Return the answer that none of the workloads is checked."""
    return RolloutList(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        rollouts=(),
        not_checked=tuple(workloads),
        why_not_checked=why,
    )


def _summary(
    item: Rollable, report: RolloutReport, cluster: ClusterView, setup: Setup
) -> RolloutSummary:
    run = report.worst
    finding = report.outcome.finding
    reason = run.reason or (report.strategy if finding else "")
    if report.new_pod is not None:
        reason = f"{report.condition}, {run.reason}"
    cause = report.cause
    if finding and run.named_step:
        cause = f"at {run.named_step}, {cause}"
    missing = ""
    if finding:
        pod = next_pod_of(item, Admission(cluster.snapshot, setup.server))
        missing = format_requests(cluster.view(pod).spec_requests)
    return RolloutSummary(
        report.workload,
        report.outcome,
        proved=False,
        step=run.step,
        steps=run.steps,
        controller_basis=report.controller_basis,
        reason=reason,
        thieves=tuple(dict.fromkeys(competitor.pod for competitor in run.thieves))
        if finding
        else (),
        missing=missing,
        cause=cause,
        effects=report.effects,
        assessment=report.assessment,
        strategy_step=run.strategy_step,
    )


def _assumptions_for_all(options: UpgradeOptions, extra: int) -> Iterator[str]:
    yield describe_timing(options.timing)
    if extra and options.order != "best":
        yield (
            f"new pods of {format_count(extra, 'workload')} would need the freed room: at most "
            f"{MAX_SIMULATED_CASES} cases are simulated for each rollout"
        )
    else:
        yield NO_NEW_PODS
    if options.never_ready:
        yield NEVER_READY
