"""Explains the objects other than pods that `kschedx why` can be asked about.

An alert may name a Deployment, a CronJob, a claim, a PodDisruptionBudget, a node or a namespace. A
`Subject` is such an object together with its pods and their state. This module finds the object and
diagnoses its own problems, such as pods that cannot be created. Its Pending pods are explained
separately.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.answers.pending.explaining import reported_diagnosis
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.question.resource_pods import ResourcePods
from kschedx.answers.question.setup import control_plane_of
from kschedx.answers.question.targets import find_node, find_object_by_name, kind_named_in_target
from kschedx.base.record import Record, replace
from kschedx.diagnosis.evidence import Subject
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.lead import Lead
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.node import Node
from kschedx.model.api.pod import ClaimVolume, Pod, PodSpec, Toleration, Volume
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import EVERYTHING, Selector
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import namespace_deletion_refusals
from kschedx.model.cluster.mutations.new_pod import admit_copy
from kschedx.model.cluster.status.events import latest_event
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.workloads.budgets import BudgetIndex
from kschedx.model.cluster.workloads.ownership import Owner, pods_by_owner, pods_of
from kschedx.model.cluster.workloads.pod_counts import (
    WorkloadState,
    cron_job_of,
    state_of_cron_job,
    state_of_pods,
    troubled_workloads,
    workload_state,
)
from kschedx.model.cluster.workloads.workload_progress import waits_for_first_pod
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.output.reports.explanation import ExplainedWorkload, ReportedDiagnosis
from kschedx.replay.engine.scheduler import Ability
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.searches.workload import WorkloadSearch
lazy from kschedx.answers.question.assumed_nodes import with_assumed_nodes
lazy from kschedx.diagnosis.diagnoses.scheduler.not_replayed import shown_state
lazy from kschedx.diagnosis.diagnoses.storage.claims import ClaimDiagnosis
lazy from kschedx.diagnosis.diagnoses.workloads import recovery
lazy from kschedx.diagnosis.diagnoses.workloads.states import (
    PodsNotReady,
    WorkloadDiagnosis,
    count_unseen_pods,
)

OTHER_SUBJECTS: Final = (CronJob, PersistentVolumeClaim, PodDisruptionBudget, Node, Namespace)
"""The kinds besides pods and workloads that `why` can be asked about."""
OTHER_SUBJECT_WORDS: Final = ("cronjob", "pvc", "pdb", "node", "ns")
"""The words for the kinds of `OTHER_SUBJECTS` that hints suggest to the user."""
_PROVISIONING_REASONS: Final = ("ExternalProvisioning", "ProvisioningFailed")
"""The reasons of events which show that a volume for a claim has been requested."""


def find_other_subject(snapshot: Snapshot, target: str, namespace: str | None) -> Object | None:
    """Find the object that "KIND/NAME" or "KIND/NAMESPACE/NAME" names.

    Return None unless the kind is one of `OTHER_SUBJECTS`. Raises KschedxError unless exactly one
    object matches; only a namespace need not be in the snapshot.
    """
    kind = kind_named_in_target(snapshot, target, namespace)
    path = target.split("/")[1:]
    if kind is None or kind.type not in OTHER_SUBJECTS:
        return None
    max_length = 2 if kind.namespaced else 1
    if not all(path) or len(path) > max_length:
        return None
    if len(path) == 1 and snapshot.get(Pod, target) is not None:
        return None  # "node/x" is the pod x, in a namespace that is called "node".
    if kind.type is Node:
        return find_node(snapshot, path[0])
    if kind.type is Namespace:
        return snapshot.get(Namespace, path[0]) or Namespace(metadata=ObjectMeta(path[0]))
    if kind.type is CronJob and not snapshot.was_read(CronJob):
        # The CronJobs were not read, but their Jobs show enough about them.
        cron_jobs = (cron_job_of(job, snapshot) for job in snapshot.all(Job).values())
        snapshot = snapshot.with_objects(filter(None, cron_jobs))
    if len(path) > 1:
        namespace = path[0]
    return find_object_by_name(snapshot, kind, path[-1], namespace)


def subject_for(item: Object | ResourcePods, snapshot: Snapshot, server: Release) -> Subject:
    """Return an object together with its pods and their state.

    The pods of a claim are those that use it, and the pods of a budget are those that it covers.
    The pods of a node are those that run on it or wait for it.
    """
    if isinstance(item, ResourcePods):
        return item.subject(snapshot, server)
    if isinstance(item, Workload):
        return Subject(item, pods_of(snapshot, item), workload_state(snapshot, item, server))
    if isinstance(item, CronJob):
        return Subject(item, *state_of_cron_job(item, snapshot, server, pods_by_owner(snapshot)))
    if isinstance(item, Namespace):
        state = state_of_pods(Owner.of(item), ())
        deletion = namespace_deletion_refusals(snapshot, item.name)
        causes = tuple(
            replace(refusal, clause="its deletion has not finished") for refusal in deletion
        )
        return Subject(item, (), replace(state, not_created=causes))
    # A node has no namespace, so the pods of all namespaces are considered for it.
    pods = [pod for pod in snapshot.all(Pod).values() if item.namespace in ("", pod.namespace)]
    if isinstance(item, PodDisruptionBudget):
        covered = set(BudgetIndex({key_of(item): item}).pods_by_budget(pods).get(key_of(item), ()))
        pods = [pod for pod in pods if pod.key in covered]
    elif isinstance(item, Node):
        pods = [pod for pod in pods if item.name in (pod.spec.node_name, _awaited_node(pod))]
    else:
        pods = [pod for pod in pods if _uses_claim(pod, item.name)]
    return Subject(item, pods, state_of_pods(Owner.of(item), pods))


def _uses_claim(pod: Pod, name: str) -> bool:
    return any(claim_name(pod, volume) == name for volume in pod.spec.volumes)


def _awaited_node(pod: Pod) -> str:
    """Return the one node for which a pod waits; empty if it has a node or may use several."""
    if pod.spec.node_name:
        return ""
    affinity = pod.spec.affinity and pod.spec.affinity.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    # The DaemonSet controller ties each pod to its node with `matchFields` on the node's name.
    names = [
        name for term in terms for requirement in term.match_fields for name in requirement.values
    ]
    if len(names) == 1:
        return names[0]
    hostname = pod.spec.node_selector.get("kubernetes.io/hostname", "")
    return hostname or pod.status.nominated_node_name


class InvestigatedSubject(Record):
    """What is the matter with a subject itself. `ExplainedWorkload` describes the fields."""

    state: WorkloadState
    diagnosis: ReportedDiagnosis
    manual_fixes: Fixes
    """The fixes that need no simulation."""
    is_fault: bool
    investigation: Investigation | None = None
    """None if no fixes are needed, or if none can be simulated."""
    recovers: bool = False

    def search_fixes(self, replays: AllReplays) -> Fixes:
        """Return the fixes for the subject itself, found by simulations if that is possible."""
        if self.investigation is None:
            return self.manual_fixes
        investigation = self.investigation
        snapshot = replays.snapshot
        if investigation.evidence.cluster.lacks_nodes and self.state.has_certain_refusal:
            # Only a whole rollout shows how much quota it needs, so give it nodes to run on.
            snapshot = with_assumed_nodes(snapshot)
            cluster = investigation.evidence.cluster.updated_to(snapshot)
            evidence = replace(investigation.evidence, cluster=cluster)
            investigation = replace(investigation, evidence=evidence)
        make_control_plane = partial(control_plane_of, replays.setup, snapshot)
        return advise(WorkloadSearch(investigation, make_control_plane))

    def explanation(self, fixes: Fixes | None = None) -> ExplainedWorkload:
        """Build the report's entry, with the result of `search_fixes` or else the manual fixes."""
        return ExplainedWorkload(
            *(getattr(self.state, name) for name in WorkloadState.__struct_fields__),
            diagnosis=self.diagnosis,
            fixes=self.manual_fixes if fixes is None else fixes,
            is_fault=self.is_fault,
            recovers=self.recovers,
        )


def investigate_subject(subject: Subject, replays: AllReplays) -> InvestigatedSubject:
    """Diagnose a workload or another object itself, apart from its Pending pods."""
    now = _investigate_present_state(subject, replays)
    return _after_waiting(now, replays) if now.is_fault or now.manual_fixes.items else now


def _after_waiting(now: InvestigatedSubject, replays: AllReplays) -> InvestigatedSubject:
    """Simulate doing nothing, if that is possible, and add what it shows.

    If the workload recovers, that replaces the diagnosis of its present state.
    """
    present = now.investigation
    if present is None:
        return now
    subject = present.evidence.subject
    assert subject is not None
    if present.decisive_lead is not None:  # such as a broken controller, or a misspelt image
        return now
    simulations = replays.for_pod(present.evidence.pod).waiting_simulations
    evidence = replace(present.evidence, waiting_simulations=simulations)
    if recovery.RecoversByItself.recognize(evidence):
        investigation = investigate(evidence)
        leads = tuple(lead for lead in investigation.leads if not _only_blames_change(lead))
        investigation = replace(investigation, leads=leads)
        if investigation.recovers_by_itself:
            diagnosis = reported_diagnosis(investigation)
            return InvestigatedSubject(
                subject.state, diagnosis, Fixes(), is_fault=False, recovers=True
            )
    rows = tuple(recovery.rows_on_later_trouble(evidence))
    if not rows:
        return now
    diagnosis = now.diagnosis.with_rows(*rows)
    return replace(now, diagnosis=diagnosis, investigation=replace(present, evidence=evidence))


def _investigate_present_state(subject: Subject, replays: AllReplays) -> InvestigatedSubject:
    """Like `investigate_subject`, but without a look at what waiting brings."""
    if (unused_claim := _investigate_unused_claim(subject, replays)) is not None:
        return unused_claim
    investigation = investigate(replays.evidence_of(subject))
    diagnosis = investigation.diagnosis
    assert isinstance(diagnosis, WorkloadDiagnosis)
    is_fault = diagnosis.is_finding(investigation.evidence)
    # Only pods that fail to become Ready suggest that the template's last change does harm.
    if not (is_fault and isinstance(diagnosis, PodsNotReady)):
        leads = tuple(map(_without_blaming_the_change, investigation.leads))
        investigation = replace(investigation, leads=leads)
    is_fault = is_fault or investigation.decisive_lead is not None
    can_simulate = Ability.SIMULATE in replays.setup.scheduler.abilities
    return InvestigatedSubject(
        subject.state,
        reported_diagnosis(investigation),
        _manual_fixes(investigation),
        is_fault=is_fault,
        investigation=investigation if can_simulate else None,
    )


def _only_blames_change(lead: Lead) -> bool:
    """Return whether the lead suspects the last rollout, although no value is evidently wrong."""
    # `meant_value` is the value that was probably intended, as for a typo.
    is_mistake = lead.facts is not None and lead.facts.meant_value is not None
    return lead.code == "revision-changed" and not is_mistake


def _without_blaming_the_change(lead: Lead) -> Lead:
    """Demote a lead, which is a suspected cause, to a remark if it blames the last rollout.

    Other leads are returned unchanged, and so is a rollout with an evidently wrong value.
    """
    if not _only_blames_change(lead):
        return lead
    return replace(lead, certainty=Certainty.POSSIBLE, is_in_headline=False, facts=None)


def _manual_fixes(investigation: Investigation) -> Fixes:
    return advise(KnownFixes(Proposals(investigation).manual_steps))


def _investigate_unused_claim(subject: Subject, replays: AllReplays) -> InvestigatedSubject | None:
    """Explain an unbound claim that no pod uses, by the diagnosis of a pod that would use it.

    Return None if the subject is no such claim, or if that pod shows no problem of the claim.
    """
    claim = subject.item
    # `existing` is the number of the subject's pods, here those that use the claim.
    if not isinstance(claim, PersistentVolumeClaim) or subject.state.existing:
        return None
    snapshot = replays.snapshot
    # With WaitForFirstConsumer, an unused claim is meant to stay unbound. But if the input lacks
    # some pods, an event on provisioning shows that one of them has asked for the volume.
    is_asked_for = snapshot.coverage.lacks_pods and latest_event(
        snapshot, claim, *_PROVISIONING_REASONS
    )
    if claim.status.phase == "Bound" or (waits_for_first_pod(claim, snapshot) and not is_asked_for):
        return None
    # The made-up pod tolerates every taint, so that only the claim can keep it Pending.
    volume = Volume("data", persistent_volume_claim=ClaimVolume(claim.name))
    spec = PodSpec(volumes=(volume,), tolerations=(Toleration(operator="Exists"),))
    pod = Pod(metadata=ObjectMeta(f"user-of-{claim.name}", claim.namespace), spec=spec)
    pod = admit_copy(pod, Admission(replays.snapshot, replays.setup.server_release), uid="")
    investigation = investigate(replays.for_pod(pod).evidence(pod))
    if not (
        isinstance(investigation.diagnosis, ClaimDiagnosis) or shown_state(investigation.evidence)
    ):
        return None
    # A claim that is not yet overdue may simply still be provisioning. Only some diagnoses have
    # the field `overdue`, and the others count as a fault.
    is_young = (
        getattr(investigation.diagnosis, "overdue", None) is False
        and investigation.decisive_lead is None
    )
    diagnosis = reported_diagnosis(investigation, state="would keep a pod Pending")
    if not replays.snapshot.coverage.lacks_pods:
        diagnosis = diagnosis.with_rows(Row(Label.FOUND, "no pod uses the claim"))
    return InvestigatedSubject(
        subject.state, diagnosis, _manual_fixes(investigation), is_fault=not is_young
    )


def effect_on_cron_job(pod: Pod, replays: AllReplays) -> tuple[str, ...]:
    """Return a clause if a Pending pod makes its CronJob's runs pile up or be skipped; else ()."""
    snapshot = replays.snapshot
    owner = pod.metadata.controller
    job = snapshot.get(Job, f"{pod.namespace}/{owner.name}") if owner and pod.pending else None
    cron_job = cron_job_of(job, snapshot) if job is not None else None
    if cron_job is None:
        return ()
    subject = subject_for(cron_job, snapshot, replays.setup.server_release)
    diagnosis = investigate_subject(subject, replays).diagnosis
    if diagnosis.code != "jobs-unfinished":
        return ()
    return (f"this affects CronJob {cron_job.name}: {diagnosis.reason}",)


def held_up_workloads(
    replays: AllReplays, namespace: str | None, selector: Selector = EVERYTHING
) -> Iterator[ExplainedWorkload]:
    """Yield the workloads that lack pods or are stuck, if something shows why.

    Each of them either `is_fault`, or `recovers_by_itself`.
    """
    troubled = troubled_workloads(
        replays.snapshot, namespace, replays.setup.server_release, selector
    )
    for workload, pods, state in troubled:
        subject = Subject(workload, pods, state)
        now = _investigate_present_state(subject, replays)
        if replays.snapshot.coverage.lacks_pods:
            # The workload's status may count pods that the input does not have.
            unseen = count_unseen_pods(replays.evidence_of(subject))
            now = replace(now, state=replace(state, existing=state.existing + unseen))
        diagnosis = now.diagnosis
        # "pods-missing" names no cause by itself, so it needs a lead that does.
        has_cause = diagnosis.code != "pods-missing" or any(
            lead.is_in_headline for lead in diagnosis.leads
        )
        if now.is_fault and has_cause:
            yield _after_waiting(now, replays).explanation()
