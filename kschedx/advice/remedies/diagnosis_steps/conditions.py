"""The edits that make no sense for a pod that waits in the cluster, so that none is simulated."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, PodEdit
from kschedx.advice.edits.nodes import RemoveTaint
from kschedx.advice.edits.placement import AddNodeSelector, AddToleration, DropNodeSelector
from kschedx.advice.remedies.autoscaler.pools import has_pool_fix, is_up_to
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedies.diagnosis_steps.unknown_fields import may_offer
from kschedx.advice.remedies.new_nodes.models import is_in_dead_zone
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.diagnosis.explain.leads.actors import SAYS_TEMPORARY
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.model.api.optional import KUEUE_WORKLOAD
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.node_kinds import is_one_computer
from kschedx.model.ecosystem.service_pods import service_of

if TYPE_CHECKING:  # a simulation that needs no diagnosis starts faster without it
    from kschedx.diagnosis.explain.investigation import Investigation


def _for_waiting_pod(
    test: Callable[[Edits, Investigation], bool],
) -> Callable[[Candidate, ProblemFacts], bool]:
    """Return a rule that tests the edits which a search has proposed for such a pod."""

    def is_broken(candidate: Candidate, problem: ProblemFacts) -> bool:
        if problem.investigation is None or candidate.repairs_cause or not candidate.replayed:
            return False
        return test(candidate.edits, problem.investigation)

    return is_broken


@_for_waiting_pod
def misses_cause(edits: Edits, found: Investigation) -> bool:
    """Return whether the diagnosis knows them as useless, even if the pod then gets a node."""
    return not proposer_for(found.diagnosis).allows(edits)


@_for_waiting_pod
def is_unprovable(edits: Edits, found: Investigation) -> bool:
    """Return whether pasted text could never prove them."""
    return not all(may_offer(edit, found.evidence) for edit in edits)


@_for_waiting_pod
def is_up_to_autoscaler(edits: Edits, found: Investigation) -> bool:
    """Return whether they add or change a node by hand where an autoscaler does that."""
    evidence = found.evidence
    autoscaler = evidence.autoscaler
    scale_up = evidence.scale_up
    if scale_up and _adds_node(edits):
        # If it only announces nodes in vain, nothing shows that one added by hand would fail too.
        is_in_vain = scale_up.event is not None and scale_up.event.is_repeated
        if scale_up.adds or (scale_up.retries and not is_in_vain) or has_pool_fix(evidence):
            return True
    if autoscaler is None or (scale_up is not None and scale_up.reason):  # no pool would do
        return False
    return any(is_up_to(autoscaler, edit, evidence.cluster) for edit in edits)


@_for_waiting_pod
def bypasses_fault(edits: Edits, found: Investigation) -> bool:
    """Return whether they replace the only machine, or use a dead zone or an unprepared node."""
    evidence = found.evidence
    lead = found.decisive_lead
    if _adds_node(edits) and is_one_computer(evidence.cluster):
        return {group.stage for group in evidence.funnel.left} == {FunnelStage.STATE}
    taints = (edit.taint.key for edit in edits if isinstance(edit, AddToleration | RemoveTaint))
    if lead and lead.need is NeedKind.TAINT and any(map(SAYS_TEMPORARY.search, taints)):
        return True
    return any(is_in_dead_zone(edit, evidence.cluster) for edit in edits)


def misses_pod(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it changes the template, and something else decides that field of the pod."""
    if problem.investigation is None or candidate.repairs_cause:
        return False
    evidence = problem.investigation.evidence
    pod = evidence.pod
    changed = [edit.apply_to_pod(pod) for edit in candidate.edits if isinstance(edit, PodEdit)]
    if changed and (problem.has_outdated_template or service_of(pod)):  # k3s reverts its DaemonSets
        return True
    return any(evidence.template_differences.touched_by(pod, after) for after in changed)


def changes_flavor(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it changes a part of the nodeSelector that Kueue has added."""
    keys = {e.key for e in candidate.all_edits if isinstance(e, AddNodeSelector | DropNodeSelector)}
    if not (
        keys
        and problem.pod
        and problem.cluster
        and problem.cluster.snapshot.all(KUEUE_WORKLOAD.if_loaded)
    ):
        return False
    from kschedx.diagnosis.explain.kueue.owners import QueuedIndex

    return not keys.isdisjoint(QueuedIndex(problem.cluster.snapshot).flavor_labels(problem.pod))


def _adds_node(edits: Edits) -> bool:
    return any(isinstance(edit, AddNode) for edit in edits)
