"""Proposes to delete an operator's Job whose Pending pod still has outdated settings.

Some operators run a Job to prepare a pod, and do not update that Job if the custom resource
changes. So the Job's pod stays Pending even after the user has corrected the resource. Once the Job
is deleted, the operator creates a new one with the current settings.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.commands.operator_jobs import RecreateJob
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trial import Trial
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.named_pod import with_copied_resources
from kschedx.replay.engine.scheduler import Scheduler
lazy from kschedx.advice.commands.resource_patch import ResourceFields
lazy from kschedx.changes.deploy.operated.pod_set_change import changed_template


def propose_recreating_job(evidence: Evidence, scheduler: Scheduler) -> Fix | None:
    """Return a fix that deletes the pod's Job, if a pod with the current settings would get a node.

    Return None if it would not, or if the pod does not belong to a known Job of an operator.
    """
    pod = evidence.pod
    cluster = evidence.cluster
    edit = RecreateJob.of(pod, cluster.snapshot) if pod.pending else None
    # `with_claims` is None for a Job whose deletion was not tested with the real operator.
    # `best_nodes` are the nodes that the pod can get as it is.
    if edit is None or edit.with_claims is None or evidence.attempt.best_nodes:
        return None

    pod_set = ResourceFields.of(edit.owner, pod, cluster.snapshot).pod_set
    if pod_set is None:
        return None
    spec = changed_template(PodTemplate(spec=pod.spec), None, pod_set).spec
    new_pod = replace(pod, spec=with_copied_resources(pod.spec, spec))
    nodes = scheduler.attempt(cluster.view(new_pod), cluster, dry_runs=False).best_nodes
    if not nodes:
        return None
    edit_with_new_spec = replace(edit, renew=partial(replace, spec=new_pod.spec))
    return Fix((edit_with_new_spec,), trial=Trial(best_nodes=nodes), repairs_cause=True)


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    evidence = search.problem.evidence
    if evidence is None or not search.problem.has_outdated_template:
        return
    if fix := propose_recreating_job(evidence, search.scheduler):
        yield search.simulate_fix(fix)


REMEDY: Final[Remedy] = Remedy(propose=_propose)
