"""Finds and explains any object that an alert can name, such as a workload, a claim or a node."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from kschedx.advice.pipeline import ManualProblem, advise
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.answers.replay import AllReplays
from kschedx.answers.resource_pods import ResourcePods
from kschedx.answers.setup import control_plane_of
from kschedx.answers.targets import find_named, find_node, kind_meant
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.diagnosis.explain.evidence import Subject
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.diagnosis.rows.row import Label, Row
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
from kschedx.model.cluster.budgets import BudgetIndex
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.events import latest_event
from kschedx.model.cluster.mutations.new_pod import admit_copy
from kschedx.model.cluster.ownership import Owner, pods_by_owner, pods_of
from kschedx.model.cluster.pod_creation import namespace_deletion
from kschedx.model.cluster.workload import (
    WorkloadState,
    cron_job_of,
    state_of_cron_job,
    state_of_pods,
    troubled_workloads,
    workload_state,
)
from kschedx.model.cluster.workload_progress import waits_for_first_pod
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.output.reports.explanation import ExplainedWorkload, ReportedDiagnosis
from kschedx.replay.engine.scheduler import Ability

if TYPE_CHECKING:
    pass

OTHER_SUBJECTS: Final = (CronJob, PersistentVolumeClaim, PodDisruptionBudget, Node, Namespace)
"""The kinds besides pods and workloads that `why` can be asked about."""
OTHER_WORDS: Final = ("cronjob", "pvc", "pdb", "node", "ns")
"""The names of these kinds, for hints."""
_PROVISIONING: Final = ("ExternalProvisioning", "ProvisioningFailed")


def find_other_subject(snapshot: Snapshot, target: str, namespace: str | None) -> Object | None:
    """Find the object "KIND/NAME" or "KIND/NAMESPACE/NAME" of one of those kinds; else None."""
    kind = kind_meant(snapshot, target, namespace)
    names = target.split("/")[1:]
    if kind is None or kind.type not in OTHER_SUBJECTS:
        return None
    if not all(names) or len(names) > 1 + kind.namespaced:
        return None
    if len(names) == 1 and snapshot.get(Pod, target) is not None:
        return None  # a namespace may be called "node"
    if kind.type is Node:
        return find_node(snapshot, names[0])
    if kind.type is Namespace:
        return snapshot.get(Namespace, names[0]) or Namespace(metadata=ObjectMeta(names[0]))
    if kind.type is CronJob and not snapshot.read(CronJob):  # its Jobs show enough
        owners = (cron_job_of(job, snapshot) for job in snapshot.all(Job).values())
        snapshot = snapshot.with_objects(filter(None, owners))
    return find_named(snapshot, kind, names[-1], names[0] if names[1:] else namespace)


def subject_for(item: Object | ResourcePods, snapshot: Snapshot, server: Release) -> Subject:
    """Return an object with the pods that it owns, that use it, or that it covers or runs."""
    if isinstance(item, ResourcePods):
        return item.subject(snapshot, server)
    if isinstance(item, Workload):
        return Subject(item, pods_of(snapshot, item), workload_state(snapshot, item, server))
    if isinstance(item, CronJob):
        return Subject(item, *state_of_cron_job(item, snapshot, server, pods_by_owner(snapshot)))
    if isinstance(item, Namespace):
        state = state_of_pods(Owner.of(item), ())
        deletion = namespace_deletion(snapshot, item.name)
        causes = tuple(
            replace(refusal, clause="its deletion has not finished") for refusal in deletion
        )
        return Subject(item, (), replace(state, not_created=causes))
    pods = [pod for pod in snapshot.all(Pod).values() if item.namespace in ("", pod.namespace)]
    if isinstance(item, PodDisruptionBudget):
        covered = set(BudgetIndex({key_of(item): item}).covered(pods).get(key_of(item), ()))
        pods = [pod for pod in pods if pod.key in covered]
    elif isinstance(item, Node):
        pods = [pod for pod in pods if item.name in (pod.spec.node_name, _awaited_node(pod))]
    else:
        pods = [
            p for p in pods if any(claim_name(p, volume) == item.name for volume in p.spec.volumes)
        ]
    return Subject(item, pods, state_of_pods(Owner.of(item), pods))


def _awaited_node(pod: Pod) -> str:
    """Return the one node for which a pod waits; empty if it has a node or may use several."""
    if pod.spec.node_name:
        return ""
    affinity = pod.spec.affinity and pod.spec.affinity.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    names = [
        name for term in terms for requirement in term.match_fields for name in requirement.values
    ]
    named = pod.spec.node_selector.get("kubernetes.io/hostname", "")
    return names[0] if len(names) == 1 else named or pod.status.nominated_node_name


def explain_subject(subject: Subject, replays: AllReplays) -> ExplainedWorkload:
    """Explain a workload or another object itself, apart from its Pending pods."""
    return investigate_subject(subject, replays)[0]


def investigate_subject(
    subject: Subject, replays: AllReplays
) -> tuple[ExplainedWorkload, Investigation | None]:
    """Like `explain_subject`, with what `with_tested_fixes` needs; None if it has nothing to do."""
    from kschedx.diagnosis.explain.diagnoses.workloads.states import PodsNotReady, WorkloadDiagnosis

    if (unused := _explain_unused_claim(subject, replays)) is not None:
        return unused, None
    found = investigate(replays.evidence_of(subject))
    diagnosis = found.diagnosis
    assert isinstance(diagnosis, WorkloadDiagnosis)
    is_fault = diagnosis.is_finding(found.evidence)
    if not (is_fault and isinstance(diagnosis, PodsNotReady)):
        found = replace(found, leads=tuple(map(_without_blaming_the_change, found.leads)))
    explained = _explained(subject, found, is_fault=is_fault or found.decisive_lead is not None)
    return explained, found if Ability.SIMULATE in replays.setup.scheduler.abilities else None


def with_tested_fixes(
    explained: ExplainedWorkload, found: Investigation, replays: AllReplays
) -> ExplainedWorkload:
    """Search for the fixes of a workload itself."""
    from kschedx.advice.problems.workload import WorkloadProblem

    problem = WorkloadProblem(found, partial(control_plane_of, replays.setup, replays.snapshot))
    return replace(explained, fixes=advise(problem))


def _without_blaming_the_change(lead: Lead) -> Lead:
    """Make the last change of a template a mere fact, as nothing shows that it does harm."""
    is_mistake = lead.facts is not None and lead.facts.meant is not None
    is_change = lead.code == "revision-changed" and not is_mistake
    return (
        replace(lead, certainty=Certainty.POSSIBLE, in_headline=False, facts=None)
        if is_change
        else lead
    )


def _explained(subject: Subject, found: Investigation, *, is_fault: bool) -> ExplainedWorkload:
    return ExplainedWorkload(
        *(getattr(subject.state, name) for name in WorkloadState.__struct_fields__),
        diagnosis=ReportedDiagnosis.of(found),
        fixes=advise(ManualProblem(Proposals(found).manual_steps)),
        is_fault=is_fault,
    )


def _explain_unused_claim(subject: Subject, replays: AllReplays) -> ExplainedWorkload | None:
    """Explain an unbound claim that no pod uses, by the diagnosis of a pod that would use it."""
    claim = subject.item
    if not isinstance(claim, PersistentVolumeClaim) or subject.state.existing:
        return None
    snapshot = replays.snapshot
    is_asked_for = snapshot.lacks_pods and latest_event(snapshot, claim, *_PROVISIONING)
    if claim.status.phase == "Bound" or (waits_for_first_pod(claim, snapshot) and not is_asked_for):
        return None
    from kschedx.diagnosis.explain.diagnoses.scheduler.not_replayed import shown_state
    from kschedx.diagnosis.explain.diagnoses.storage.claims import ClaimDiagnosis

    volume = Volume("data", persistent_volume_claim=ClaimVolume(claim.name))
    spec = PodSpec(volumes=(volume,), tolerations=(Toleration(operator="Exists"),))
    pod = Pod(metadata=ObjectMeta(f"user-of-{claim.name}", claim.namespace), spec=spec)
    pod = admit_copy(pod, Admission(replays.snapshot, replays.setup.server), uid="")
    found = investigate(replays.of(pod).evidence(pod))
    if not (isinstance(found.diagnosis, ClaimDiagnosis) or shown_state(found.evidence)):
        return None
    is_young = getattr(found.diagnosis, "overdue", None) is False and found.decisive_lead is None
    explained = _explained(subject, found, is_fault=not is_young)
    diagnosis = replace(explained.diagnosis, state="would keep a pod Pending")
    if not replays.snapshot.lacks_pods:
        diagnosis = diagnosis.with_rows(Row(Label.FOUND, "no pod uses the claim"))
    return replace(explained, diagnosis=diagnosis)


def effect_on_cron_job(pod: Pod, replays: AllReplays) -> tuple[str, ...]:
    """Return a clause if a Pending pod belongs to a CronJob whose runs pile up or are skipped."""
    snapshot = replays.snapshot
    owner = pod.metadata.controller
    job = snapshot.get(Job, f"{pod.namespace}/{owner.name}") if owner and pod.pending else None
    cron = cron_job_of(job, snapshot) if job is not None else None
    if cron is None:
        return ()
    of_cron_job = explain_subject(
        subject_for(cron, snapshot, replays.setup.server), replays
    ).diagnosis
    if of_cron_job.code != "jobs-unfinished":
        return ()
    return (f"this affects CronJob {cron.name}: {of_cron_job.reason}",)


def faulty_workloads(
    replays: AllReplays, namespace: str | None, selector: Selector = EVERYTHING
) -> Iterator[ExplainedWorkload]:
    """Yield the workloads that lack pods or are stuck, if something shows why."""
    for each in troubled_workloads(replays.snapshot, namespace, replays.setup.server, selector):
        explained = explain_subject(Subject(*each), replays)
        if replays.snapshot.lacks_pods:
            from kschedx.diagnosis.explain.diagnoses.workloads.states import unseen_pods

            unseen = unseen_pods(replays.evidence_of(Subject(*each)))
            explained = replace(explained, existing=explained.existing + unseen)
        diagnosis = explained.diagnosis
        has_cause = diagnosis.code != "pods-missing" or any(
            lead.in_headline for lead in diagnosis.leads
        )
        if explained.is_fault and has_cause:
            yield explained


def require_namespace(snapshot: Snapshot, name: str | None) -> None:
    """Raise KschedxError if all namespaces were read, and this one is not among them."""
    known = snapshot.all(Namespace)
    if name is None or name in known or not (known and snapshot.complete):
        return
    if not any(name in places for places in (snapshot.read_in or {}).values()):
        hint = did_you_mean(closest_names(name, known)) or None
        raise KschedxError("no-such-namespace", f"namespace {name} does not exist", hint=hint)
