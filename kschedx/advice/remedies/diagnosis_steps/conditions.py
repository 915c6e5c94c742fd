"""The tests that rule out edits which make no sense for a Pending pod, given its diagnosis.

For example, adding a node by hand is no fix if an autoscaler is about to add one. Each public
function is the condition of one rule in `advice/rules.py`, and returns True if the fix is to be
dropped. An `Investigation` has the pod's diagnosis, and the evidence on which that rests.
"""

from collections.abc import Callable, Sequence

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, PodEdit
from kschedx.advice.edits.nodes import RemoveTaint
from kschedx.advice.edits.placement import AddNodeSelector, AddToleration, DropNodeSelector
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.autoscaler.pools import adds_autoscaled_node, has_pool_fix
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedies.diagnosis_steps.unknown_fields import is_provable_edit
from kschedx.advice.remedies.new_nodes.models import is_in_dead_zone
from kschedx.diagnosis.leads.actors import TEMPORARY_TAINT_WORDS
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.model.api.optional import KUEUE_WORKLOAD
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.nodes.node_kinds import is_one_computer
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.revisions import template_changes
from kschedx.model.ecosystem.service_pods import service_of
lazy from kschedx.diagnosis.investigation import Investigation
lazy from kschedx.diagnosis.kueue.owners import QueuedJobIndex


def _for_waiting_pod(
    test: Callable[[Edits, Investigation], bool],
) -> Callable[[Fix, Problem], bool]:
    """Turn a test of edits into the condition of a rule, for a pod that is Pending now.

    The condition is False for other problems, for the diagnosis's own steps, and for a fix that
    repairs the diagnosed cause.
    """

    def condition(candidate: Fix, problem: Problem) -> bool:
        if problem.is_predicted or problem.investigation is None:
            return False
        if candidate.repairs_cause or not candidate.is_simulated:
            return False
        if candidate.source_step and candidate.source_step.edits == candidate.edits:
            return False
        return test(candidate.edits, problem.investigation)

    return condition


@_for_waiting_pod
def is_useless_for_diagnosis(edits: Edits, investigation: Investigation) -> bool:
    """Return whether the diagnosis rules the edits out, even if the pod then gets a node."""
    proposer = proposer_for(investigation.diagnosis)
    if proposer.allows(edits):
        return False
    # In a fix for several obstacles, the further edits are for the later ones.
    later = investigation.later_rejections if proposer.allows(edits[:1]) else ()
    return not any(proposer_for(each.diagnosis).allows(edits[1:]) for each in later)


@_for_waiting_pod
def is_unprovable(edits: Edits, investigation: Investigation) -> bool:
    """Return whether the input, such as pasted text, lacks the fields to prove that edits work."""
    return not all(is_provable_edit(edit, investigation.evidence) for edit in edits)


@_for_waiting_pod
def interferes_with_autoscaler(edits: Edits, investigation: Investigation) -> bool:
    """Return whether the edits add a node by hand, although that is an autoscaler's job."""
    evidence = investigation.evidence
    autoscaler = evidence.autoscaler
    scale_up = evidence.scale_up
    if scale_up and _adds_node(edits):
        # If the autoscaler keeps announcing nodes in vain, its retries do not count. Nothing then
        # shows that a node added by hand would fail too.
        retries_in_vain = scale_up.event is not None and scale_up.event.is_repeated
        will_add_node = scale_up.adds or (scale_up.will_retry and not retries_in_vain)
        if will_add_node or has_pool_fix(evidence):
            return True
    # With a `reason`, the autoscaler considers no pool at all for this pod.
    if autoscaler is None or (scale_up is not None and scale_up.reason):
        return False
    return any(adds_autoscaled_node(autoscaler, edit, evidence.cluster) for edit in edits)


@_for_waiting_pod
def bypasses_fault(edits: Edits, investigation: Investigation) -> bool:
    """Return whether the edits go around something that has to be repaired instead."""
    evidence = investigation.evidence
    # The lead says what the pod waits for, and which component should provide it.
    lead = investigation.decisive_lead
    if _adds_node(edits) and is_one_computer(evidence.cluster):
        # A second machine is no fix if only the state of the single one keeps the pod out.
        return {group.stage for group in evidence.funnel.remaining_groups} == {FunnelStage.STATE}
    # A startup taint keeps pods off a node until an agent has prepared it.
    taint_keys = (edit.taint.key for edit in edits if isinstance(edit, AddToleration | RemoveTaint))
    if lead and lead.need is NeedKind.TAINT and any(map(TEMPORARY_TAINT_WORDS.search, taint_keys)):
        return True
    return any(is_in_dead_zone(edit, evidence.cluster) for edit in edits)


def does_not_reach_pod(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix changes the pod's template, but the pod would not get that change."""
    evidence = problem.evidence
    if evidence is None or problem.is_predicted or candidate.repairs_cause:
        return False
    pod = evidence.pod
    edited_pods = [edit.apply_to_pod(pod) for edit in candidate.edits if isinstance(edit, PodEdit)]
    # k3s generates a DaemonSet for a Service, and reverts any change of it.
    if edited_pods and (problem.has_outdated_template or service_of(pod)):
        return True
    if edited_pods and _edits_outdated_job(edited_pods, problem):
        return True
    # Where the pod differs from its template, something else sets the field, such as a webhook.
    return any(
        evidence.template_differences.are_affected_by_edit(pod, edited) for edited in edited_pods
    )


def _edits_outdated_job(edited_pods: Sequence[Pod], problem: Problem) -> bool:
    """Return whether edits for a Job's pod would go to a CronJob that has moved on since.

    It has if its present template cures the problem, or has other values in the edited fields.
    """
    investigation = problem.investigation
    if investigation is None:
        return False
    pod = investigation.evidence.pod
    match list(owners_of(pod, investigation.evidence.snapshot)):
        case [Job() as job, CronJob() as cron_job, *_]:
            differing = _changed_paths(job.template.spec, cron_job.template.spec)
        case _:
            return False
    return is_cured_by_next_run(investigation) or any(
        differing & _changed_paths(pod.spec, edited.spec) for edited in edited_pods
    )


def is_cured_by_next_run(investigation: Investigation) -> bool:
    """Return whether the pod's Job has a fault that its CronJob no longer has."""
    lead = investigation.decisive_lead
    if lead is None or lead.code != "pod-outdated" or lead.facts is None:
        return False
    return isinstance(lead.facts.item, Workload)  # for a StatefulSet, the item is its pod


def _changed_paths(old: PodSpec, new: PodSpec) -> set[str]:
    changes = template_changes(PodTemplate(spec=old), PodTemplate(spec=new))
    return {change.path for change in changes}


def changes_kueue_selector(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix changes a nodeSelector key that Kueue sets from a ResourceFlavor."""
    keys = {
        edit.key
        for edit in candidate.all_edits
        if isinstance(edit, AddNodeSelector | DropNodeSelector)
    }
    if not (keys and problem.pod and problem.cluster):
        return False
    if not problem.cluster.snapshot.all(KUEUE_WORKLOAD.if_loaded):
        return False
    return not keys.isdisjoint(QueuedJobIndex(problem.cluster.snapshot).flavor_labels(problem.pod))


def _adds_node(edits: Edits) -> bool:
    return any(isinstance(edit, AddNode) for edit in edits)
