"""Find the edits with which the waiting pod gets a node, beginning with those of its diagnosis."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edits, apply_all
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.remedies.autoscaler.pools import has_pool_fix, pool_fixes
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.node_search.edit_sets import is_fixable
from kschedx.advice.remedies.node_search.search import Hints, solve_pod
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.mutations.new_pod import replacement_of
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.outcome import StopCode

if TYPE_CHECKING:  # a simulation that needs no diagnosis starts faster without it
    from kschedx.diagnosis.explain.investigation import Investigation

_CANNOT_GROW: Final = (Obstacle.FAULT, Obstacle.NO_MACHINE, Obstacle.QUOTA)


def edits_of_diagnosis(found: Investigation) -> tuple[Edits, ...]:
    """Return the edits that address the diagnosed cause. A rollback has a remedy of its own."""
    proposed = proposals_for(found).edits
    return tuple(edits for edits in proposed if not isinstance(edits[0], UndoRollout))


def is_searched(incident: Incident) -> bool:
    """Return whether the pod has no node, and edits can be tested by scheduling it again."""
    found = incident.investigation
    if found is None or found.evidence.placement is not None:
        return False
    if Ability.BATCH in incident.scheduler.abilities:
        return False
    return bool(edits_of_diagnosis(found)) or is_fixable(found.evidence.attempt)


def is_noise(incident: Incident) -> bool:
    """Return whether nobody would read a fix, because the pod is about to get a node anyway."""
    gets_new_node = incident.evidence is not None and incident.evidence.gets_new_node
    return incident.waiting_is_enough and (gets_new_node or not incident.wants_details)


def hints_for(incident: Incident, found: Investigation) -> Hints:
    """Return what the diagnosis and the fixes so far tell the search."""
    evidence = found.evidence
    proposals = proposals_for(found)
    cloud_fails = evidence.scale_up is not None and evidence.scale_up.obstacle in _CANNOT_GROW
    has_repair = any(step.repairs_cause and step.changes for step in proposals.manual_steps)
    known_kinds = {fix.codes for fix in incident.fixes if fix.complete}
    has_simulated_fix = any(
        fix.complete and not fix.harm and incident.review.would_show(fix) for fix in incident.fixes
    )

    def allows(edits: Edits) -> bool:
        is_known = tuple(edit.code for edit in edits) in known_kinds
        return not is_known and all(map(incident.can_make, edits))

    return Hints(
        edits_of_diagnosis(found),
        allows,
        never_met=evidence.oversized_resources,
        cannot_grow=cloud_fails and not pool_fixes(evidence),
        has_other_fix=has_repair or has_pool_fix(evidence),
        is_solved=has_simulated_fix,
        with_details=incident.wants_details,
        # A change is simulated with each result afterwards.
        outcomes=None if incident.is_tested_with_change else incident.outcomes,
    )


def _propose(incident: Incident) -> Iterator[Proposal]:
    found = incident.investigation
    if found is None or is_noise(incident):
        return
    evidence = found.evidence
    if is_searched(incident):
        hints = hints_for(incident, found)
        cluster = incident.cluster_with_all_pods
        yield from solve_pod(evidence.attempt, cluster, incident.scheduler, hints, incident.review)
    elif evidence.placement is not None:
        for edits in edits_of_diagnosis(found):
            if _is_visible(edits, evidence.pod):
                incident.review.replays += 1
                yield _for_placed_pod(edits, incident)


def _is_visible(edits: Edits, pod: Pod) -> bool:
    """Return False if no simulation sees the edited fields, such as the name of a Secret."""
    return not all(isinstance(e, CorrectValue) and e.apply_to_pod(pod) == pod for e in edits)


def _for_placed_pod(edits: Edits, incident: Incident) -> Candidate:
    """Test edits for a pod that has a node already, by scheduling the pod that would replace it."""
    pod = incident.pod
    cluster = incident.cluster
    replacement = replacement_of(pod, cluster.snapshot)
    new_pod, after = apply_all(edits, replacement, cluster.without_pods([pod.key]))
    attempt = incident.scheduler.attempt(after.view(new_pod), after, dry_runs=False)
    winners = attempt.winners
    feasible = attempt.feasible
    named_node = apply_all(edits, pod, cluster)[0].spec.node_name
    if named_node not in ("", pod.spec.node_name):  # a corrected nodeName leaves no choice
        winners = feasible = tuple(name for name in feasible if name == named_node)

    fix = Candidate(edits, nodes=winners, repairs_cause=True)
    fix = fix.with_other_nodes(feasible, new_pod, after)
    tested = incident.tested(fix)
    stop = tested.outcome and tested.outcome.stop
    # The simulation does not see every field, such as the name of a Secret.
    is_unseen = stop and (stop.code, stop.pod) == (StopCode.NOT_READY, pod.key)
    return replace(fix, may_fall_short=True) if is_unseen else tested


REMEDY: Final = Remedy(propose=_propose)
