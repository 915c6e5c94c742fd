"""Let an autoscaler add a node: raise the limit of a pool, widen it, or tolerate its taints."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.workloads import FOR_NEXT_ROLLOUT
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.remedies.autoscaler.pools import node_pool_fixes, pool_fixes, pool_tolerations
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.new_nodes.manual import higher_maximum_step, node_group_steps
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.base.record import replace
from kschedx.diagnosis.explain.autoscaling.refusal import is_at_maximum_size
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.diagnoses.capacity.at_maximum import AutoscalerHeldBack
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.investigation import Investigation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.replay.autoscalers.scale_up import Obstacle


def _propose(incident: Incident) -> Iterator[Proposal]:
    found = incident.investigation
    if found is None:
        return
    evidence = found.evidence
    for fix in _pool_changes(incident, evidence):
        tested = incident.tested(replace(fix, repairs_cause=True))
        yield _with_room_to_roll(tested, incident)
    yield from _toleration_for_pool(incident, evidence)
    steps = node_group_steps(evidence, proposals_for(found).proposer)
    yield from map(Candidate.of_manual_step, steps)
    yield from _reported_maximum(incident, found)


def _reported_maximum(incident: Incident, found: Investigation) -> Iterator[Proposal]:
    """Yield the step that raises a maximum which only an event reports, if a new node helps."""
    evidence = found.evidence
    scale_up = found.evidence.scale_up
    if scale_up is None or scale_up.event is None or not is_at_maximum_size(scale_up):
        return
    if isinstance(found.diagnosis, AutoscalerHeldBack):  # that has the step
        return
    if not found.diagnosis.autoscaler_clause(evidence):
        return
    for fix in incident.fixes:
        edit = fix.edits[0]
        is_enough = fix.complete and len(fix.edits) == 1
        if is_enough and isinstance(edit, AddNode) and not edit.differences:
            yield Candidate.of_manual_step(higher_maximum_step(edit, evidence))
            return


def _pool_changes(incident: Incident, evidence: Evidence) -> Iterator[Candidate]:
    if incident.is_tested_with_change:
        return  # `new_nodes` sizes the pools for all pods that the change goes on to create
    if not incident.is_foreseen:
        for of_pool in pool_fixes(evidence).values():
            yield from of_pool.items
    elif incident.outcomes and (autoscaling := incident.outcomes.control_plane.autoscaling):
        cluster = incident.cluster_with_all_pods
        yield from node_pool_fixes(evidence.pod, cluster, autoscaling.of(cluster)).items


def _with_room_to_roll(fix: Candidate, incident: Incident) -> Candidate:
    """Raise a pool's limit for one more pod, if the next rollout needs that."""
    edits = tuple(edit.for_more(1) for edit in fix.edits)
    if not (fix.outcome and fix.outcome.next_rollout) or edits == fix.edits:
        return fix
    higher = incident.tested(replace(fix, edits=edits, steps=()))
    is_better = higher.complete and higher.outcome and not higher.outcome.next_rollout
    return higher.with_rows(FOR_NEXT_ROLLOUT) if is_better else fix


def _toleration_for_pool(incident: Incident, evidence: Evidence) -> Iterator[Proposal]:
    """Yield the toleration that gets the pod no node now, but one from the autoscaler."""
    if evidence.scale_up is None or not (evidence.autoscaler or incident.is_foreseen):
        return
    for fix in incident.fixes:
        is_correction = fix.complete and fix.edits[0].corrects
        if not fix.harm and (is_correction or fix.codes == (AddToleration.code,)):
            return

    tolerations = pool_tolerations(evidence.scale_up.forecast, evidence.cluster)
    edits = next(filter(incident.review.allows, tolerations), None)
    if edits and not forbidden_reason(edits, evidence.pod, evidence.cluster):
        fix = incident.tested(Candidate(edits, repairs_cause=True))
        if fix.complete:
            yield fix


def with_note_on_pool(fix: Candidate, scale_up: ScaleUpReport | None) -> Candidate:
    """Return a fix that adds nodes in the terms of the autoscaler that may manage their pool."""
    if scale_up is None or AddNode.code not in fix.codes:
        return fix
    # A maximum that helps is a fix of its own, unless only an event tells of the limit.
    declines = scale_up.adds is False and not scale_up.event
    if declines and scale_up.obstacle in (None, Obstacle.LIMIT):
        edits = (replace(e, by_minimum=True) if isinstance(e, AddNode) else e for e in fix.edits)
        fix = replace(fix, edits=tuple(edits))
    if scale_up.event and scale_up.event.may_be_limit and fix.codes[0] == AddNode.code:
        note = f"if {scale_up.autoscaler} manages that pool, raise its maximum by as many instead"
        fix = fix.with_rows(Row(Label.NOTE, note))
    return fix


REMEDY: Final = Remedy(propose=_propose)
