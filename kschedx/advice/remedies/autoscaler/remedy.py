"""Proposes the fixes with which Cluster Autoscaler or Karpenter adds a node for a Pending pod.

A fix raises the limit of a node pool, widens the pool's requirements, or lets the pod tolerate the
pool's taints. `search.fixes` are the fixes that other remedies have found so far.
`evidence.scale_up` is what the autoscaler would do, according to a replay or to its own events.

A problem `is_predicted` if it has not happened yet. A search `is_tested_with_change` if edits are
tested by simulating the user's whole change with them.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.workloads import NEXT_ROLLOUT_NOTE
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.autoscaler.pools import (
    karpenter_pool_fixes,
    pool_fixes,
    pool_tolerations,
)
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.new_nodes.manual import higher_maximum_step, node_group_steps
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import replace
from kschedx.diagnosis.autoscaling.refusal import is_at_maximum_size
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.diagnoses.capacity.at_maximum import AutoscalerHeldBack
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.investigation import Investigation
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.rows.row import Label, Row


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    investigation = search.problem.investigation
    if investigation is None:
        return
    evidence = investigation.evidence
    for fix in _pool_changes(search, evidence):
        tested = search.simulate_fix(replace(fix, repairs_cause=True))
        yield _with_room_to_roll(tested, search)
    yield from _toleration_for_pool(search, evidence)
    steps = node_group_steps(evidence, proposals_for(investigation).proposer)
    yield from map(Fix.of_manual_step, steps)
    yield from _raise_reported_maximum(search, investigation)


def _raise_reported_maximum(
    search: RemedySearch, investigation: Investigation
) -> Iterator[Proposal]:
    """Yield a manual step that raises a pool's maximum, if only an event reports that maximum.

    The step needs an earlier fix which shows that more nodes like the existing ones are enough.
    """
    evidence = investigation.evidence
    scale_up = evidence.scale_up
    if scale_up is None or scale_up.event is None or not is_at_maximum_size(scale_up):
        return
    if isinstance(investigation.diagnosis, AutoscalerHeldBack):
        return  # that diagnosis proposes the step itself
    if not investigation.diagnosis.autoscaler_clause(evidence):
        return  # the answer does not mention the autoscaler
    for fix in search.fixes:
        edit = fix.edits[0]
        is_enough = fix.solves_problem and len(fix.edits) == 1
        # Without differences, the new nodes are plain copies of an existing one.
        if is_enough and isinstance(edit, AddNode) and not edit.difference_count:
            yield Fix.of_manual_step(higher_maximum_step(edit, evidence))
            return


def _pool_changes(search: RemedySearch, evidence: Evidence) -> Iterator[Fix]:
    """Yield the changes of pools, before their outcome for the workload is simulated."""
    if search.is_tested_with_change:
        return  # `new_nodes` sizes the pools for all pods that the change goes on to create
    if not search.problem.is_predicted:
        for fixes_of_pool in pool_fixes(evidence).values():
            yield from fixes_of_pool.items
    elif search.outcome_simulator and (
        autoscaling := search.outcome_simulator.control_plane.autoscaling
    ):
        cluster = search.cluster_with_all_pods
        yield from karpenter_pool_fixes(evidence.pod, cluster, autoscaling.model_for(cluster)).items


def _with_room_to_roll(fix: Fix, search: RemedySearch) -> Fix:
    """Raise a pool's limit for one more pod, if the next rollout would otherwise get stuck."""
    larger_edits = tuple(edit.for_more_pods(1) for edit in fix.edits)
    # `next_rollout` is what stops the next rollout, and is None if nothing does.
    if not (fix.outcome and fix.outcome.next_rollout) or larger_edits == fix.edits:
        return fix
    larger_fix = search.simulate_fix(replace(fix, edits=larger_edits).with_steps(()))
    is_better = (
        larger_fix.solves_problem and larger_fix.outcome and not larger_fix.outcome.next_rollout
    )
    return larger_fix.with_rows(NEXT_ROLLOUT_NOTE) if is_better else fix


def _toleration_for_pool(search: RemedySearch, evidence: Evidence) -> Iterator[Proposal]:
    """Yield a toleration with which no present node fits the pod, but the autoscaler adds one."""
    if evidence.scale_up is None or not (evidence.autoscaler or search.problem.is_predicted):
        return
    for fix in search.fixes:
        is_correction = fix.solves_problem and fix.edits[0].corrects_misspelling
        if not fix.reason_to_avoid and (is_correction or fix.codes == (AddToleration.code,)):
            return  # an earlier fix already corrects a typo, or adds a toleration

    tolerations = pool_tolerations(evidence.scale_up.forecast, evidence.cluster)
    edits = next(filter(search.review.allows, tolerations), None)
    if edits and not forbidden_reason(edits, evidence.pod, evidence.cluster):
        fix = search.simulate_fix(Fix(edits, repairs_cause=True))
        if fix.solves_problem:
            yield fix


def adapt_to_autoscaler(fix: Fix, scale_up: ScaleUpReport | None) -> Fix:
    """Adapt a fix that adds nodes to the autoscaler that may manage their pool.

    If the autoscaler would not add the nodes by itself, the fix raises the pool's minimum. If an
    event suggests that the pool is at its limit, the fix gets a note. Other fixes are unchanged.
    """
    if scale_up is None or AddNode.code not in fix.codes:
        return fix
    # If a higher maximum helps, that is a separate fix, unless only an event tells of the limit.
    adds_no_node = scale_up.adds is False and not scale_up.event  # `adds` is None if not known
    if adds_no_node and scale_up.obstacle in (None, Obstacle.LIMIT):
        edits = (
            replace(edit, needs_higher_minimum=True) if isinstance(edit, AddNode) else edit
            for edit in fix.edits
        )
        fix = replace(fix, edits=tuple(edits))
    if scale_up.event and scale_up.event.may_be_limit and fix.codes[0] == AddNode.code:
        note = f"if {scale_up.autoscaler} manages that pool, raise its maximum by as many instead"
        fix = fix.with_rows(Row(Label.NOTE, note))
    return fix


REMEDY: Final[Remedy] = Remedy(propose=_propose)
