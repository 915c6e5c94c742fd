"""Explains, for `why` and `preempt`, why a job waits for Kueue to admit it.

Kueue keeps a Job suspended, or its pods gated, until a queue has quota for it, so the scheduler
cannot say why the job waits. This module finds such jobs, groups those with the same cause, and
adds an explanation of each group to the report. A `QueuedJob` is one job that Kueue admits as a
whole, with its pods and its Workload, which is Kueue's object that asks for the quota.
`evidence.pending_pod_evidence` is set only if Kueue has released the job, and one of its pods fits
no node.
"""

from collections.abc import Hashable, Iterable, Sequence
from functools import cached_property
from typing import Final, Protocol

from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import advise
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_parts import KueueAnswer
from kschedx.answers.question.resource_pods import ResourcePods
from kschedx.answers.question.targets import find_object_by_name, kind_named_in_target
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_names
from kschedx.diagnosis.kueue import clauses
from kschedx.diagnosis.kueue.clauses import workloads_read
from kschedx.diagnosis.kueue.diagnoses import (
    AdmissibleNow,
    AdmissionNotChecked,
    Admitted,
    QuotaUsed,
    diagnose_admission,
)
from kschedx.diagnosis.kueue.diagnosis import (
    AdmissionDiagnosis,
)
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.kueue.never_admitted import NoWorkload
from kschedx.diagnosis.kueue.node_fit import NodeCheck
from kschedx.diagnosis.kueue.owners import (
    QueuedJob,
    QueuedJobIndex,
    planned_workload,
    pod_set_of,
)
from kschedx.diagnosis.kueue.rows import (
    node_fit_rows,
    recorded_reason_rows,
    unsure_rows,
)
from kschedx.diagnosis.kueue.view import KueueView
from kschedx.diagnosis.leads.lead import Lead
from kschedx.model.api.kueue import KueueWorkload
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import Selector
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import calendar_at_latest_time
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.ecosystem.kueue_integrations import integration_of
from kschedx.model.snapshot.kinds import KUEUE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.admission import AdmissionExplanation, QuotaHolder
from kschedx.output.reports.explanation import ReportedDiagnosis
from kschedx.replay.autoscalers.factory import autoscaler_of
from kschedx.replay.kueue.results import AdmissionState, KueueGap, QueueObstacle
from kschedx.rows.row import Label, Row, in_label_order
lazy from kschedx.advice.searches.admission import AdmissionSearch

_PER_WORKLOAD_FIELDS: Final = (
    "flavor",
    "missing",
    "needed",
    "maximum",
    "detail",
    "remedy",
    "setting",
)
"""The fields of a diagnosis in which workloads may differ and still share an explanation."""
_CODES_THAT_NAME_QUEUE: Final = (
    "admitted",
    "resource-not-covered",
    "larger-than-quota",
    "no-suitable-flavor",
    "preemption-not-allowed",
    "quota-in-use",
)
"""The codes of the diagnoses whose reason names the ClusterQueue."""

_TOPOLOGY_GAPS: Final = (KueueGap.TOPOLOGY, KueueGap.TOPOLOGY_REQUEST)
"""The marks of a Workload that uses topology-aware scheduling, which kschedx does not model."""


_MAX_HOLDERS: Final = 20
"""The most workloads that an explanation lists as holding the quota which a job lacks."""


class WantedFixes(Protocol):
    """The options of a question that concern its fixes, as `WhyQuestion` documents them."""

    @property
    def with_fixes(self) -> bool: ...

    @property
    def all_fixes(self) -> bool: ...

    @property
    def asks_for_evictions(self) -> bool: ...


class Admissions:
    """Finds and explains the workloads of one snapshot that Kueue decides about."""

    def __init__(self, replays: AllReplays) -> None:
        self._replays = replays
        # Kueue is replayed once for a snapshot, so the view is kept in `replays`.
        replays.kueue = replays.kueue or _view_with_planned_workloads(replays.snapshot)
        self.kueue = replays.kueue

    def jobs_of(self, target: Object | ResourcePods) -> list[QueuedJob]:
        """Return the jobs of Kueue that a pod, a workload or a custom resource belongs to."""
        if isinstance(target, ResourcePods):
            resource = Owner(target.owner.kind, target.namespace, target.owner.name)
            owners = [resource, *map(Owner.of, target.pods)]
        else:
            # The Workload of a suspended Job may belong to the Job's controller, such as a JobSet.
            is_suspended_kind = integration_of(target.kind_name).suspends
            controller = owner_of(target.metadata) if is_suspended_kind else None
            owners = [Owner.of(target)]
            if controller:
                owners.append(controller)
        by_owner = self.kueue.index.by_owner
        jobs = by_owner.get(owners[0])
        if not jobs:
            jobs = [job for owner in owners for job in by_owner.get(owner, ())]
        distinct_jobs = {id(job): job for job in jobs if self._can_explain(job)}
        return list(distinct_jobs.values())

    def find_named_jobs(self, target: str, namespace: str | None) -> list[QueuedJob]:
        """Return the jobs that `target` names, as "KIND/NAME" or "KIND/NAMESPACE/NAME".

        The kind is Workload, or that of a Workload's owner, as in "rayjob/x". The result is empty
        if `target` names something else. Raises KschedxError if the name is ambiguous, or if the
        kind can only mean a job of Kueue and none has the name.
        """
        snapshot = self.kueue.snapshot
        index = self.kueue.index
        kind_word, *path = target.split("/")
        if len(path) not in (1, 2) or not all(path):
            return []
        name = path[-1]
        if len(path) > 1:
            namespace = path[0]
        kind = kind_named_in_target(snapshot, target, namespace)
        if kind is not None and kind.type is KueueWorkload:
            workload = find_object_by_name(snapshot, kind, name, namespace, noun=kind.kind)
            return [index.by_key[f"{workload.namespace}/{name}"]]

        # The user may write the plural and the API group, as in "rayjobs.ray.io".
        kind_word = kind_word.lower().partition(".")[0].removesuffix("s")
        owners_of_kind = [
            owner for owner in index.by_owner if owner.kind.lower().partition(".")[0] == kind_word
        ]
        owners = [
            owner
            for owner in owners_of_kind
            if owner.name == name and namespace in (None, owner.namespace)
        ]
        in_context_namespace = [
            owner for owner in owners if owner.namespace == snapshot.context_namespace
        ]
        owners = in_context_namespace or owners
        if len(owners) > 1:
            problem = f"{len(owners)} {owners[0].kind}s are named {name}"
            raise KschedxError(
                "ambiguous-workload", problem, hint=f"choose one: -n {owners[0].namespace}"
            )
        if not owners and kind is None and owners_of_kind:
            alternatives = join_names(
                [f"{kind_word}/{owner.namespace}/{owner.name}" for owner in owners_of_kind]
            )
            hint = f"these have one: {alternatives}"
            raise KschedxError(
                "no-such-workload", f"no Workload of Kueue belongs to {target}", hint=hint
            )
        return index.by_owner[owners[0]] if owners else []

    def waiting_jobs(self, namespace: str | None, selector: Selector) -> list[QueuedJob]:
        """Return the jobs that wait for Kueue and match `selector`. None means all namespaces."""
        index = self.kueue.index
        waiting_jobs = []
        for job in (*index.by_key.values(), *index.without_workload):
            if namespace not in (None, job.owner.namespace) or not self._can_explain(job):
                continue
            # An admitted job still waits if Kueue has not yet unsuspended it or ungated its pods.
            waits = job.is_not_resumed or not (job.is_admitted or _is_finished(job))
            if waits and (selector.empty or selector.matches(job.metadata.labels)):
                waiting_jobs.append(job)
        return waiting_jobs

    def _can_explain(self, queued: QueuedJob) -> bool:
        """Return False for gated pods if Kueue's Workloads were not read.

        Those pods are explained like any other pod with a scheduling gate.
        """
        return bool(queued.workload) or not queued.pods or self._were_workloads_read

    @cached_property
    def _were_workloads_read(self) -> bool:
        return workloads_read(self.kueue.snapshot)

    def explain_briefly(self, waiting: Sequence[QueuedJob]) -> KueueAnswer:
        """Return one explanation for each cause for which the jobs wait.

        An overview covers many jobs, so this checks no nodes and searches for no fixes.
        """
        self.kueue.reuses_attempts = True
        groups = _group_by_cause(AdmissionEvidence(job, self.kueue) for job in waiting)
        admissions = tuple(
            _explain_group(group, self._diagnosis_with_leads(group)) for group in groups
        )
        self.kueue.reuses_attempts = False
        return KueueAnswer(admissions, _gated_pod_keys(waiting))

    def explain_in_full(
        self,
        queued: Sequence[QueuedJob],
        wanted: WantedFixes,
        *,
        pod: Pod | None = None,
        tells_if_admitted: bool = False,
    ) -> KueueAnswer:
        """Return a full explanation for the object that the user has named.

        `queued` holds the object's jobs, and `pod` is set if the object is a pod. Only the first
        cause is checked against the nodes and gets fixes. The result is empty if Kueue has no part
        in the object's state, unless `tells_if_admitted` is set.
        """
        unfinished = [job for job in queued if not _is_finished(job)]
        jobs = unfinished or queued[:1]
        all_groups = _group_by_cause(self._collect_evidence(job, pod) for job in jobs)
        groups = [group for group in all_groups if not isinstance(_diagnosis_of(group), Admitted)]
        if not groups and tells_if_admitted:
            groups = all_groups
        if not groups:
            return KueueAnswer()

        (evidence, _), *same_cause = groups[0]
        evidence = replace(evidence, node_check=self._node_check)
        diagnosis = diagnose_admission(evidence)
        first_group = [(evidence, diagnosis), *same_cause]
        reported = self._diagnosis_with_leads(first_group, pod)
        subject = ""
        if pod is not None or len(queued) > 1:
            subject = pod.key if pod else f"a pod of {evidence.queued_job.owner}"
        if same_cause:
            count = len(same_cause)
            more_wait = inflect(count, "1 more pod waits", f"{count} more pods wait")
            reported = reported.with_rows(Row(Label.WHY, f"{more_wait} for the same reason"))
        fixes = None
        needs_fixes = not (evidence.pending_pod_evidence or isinstance(diagnosis, Admitted))
        if wanted.with_fixes and needs_fixes:
            fixes = advise(
                AdmissionSearch(evidence, diagnosis, reported.leads, wanted.asks_for_evictions)
            )
            fixes = replace(fixes, shows_all=wanted.all_fixes)
        explanation = _explain_group(first_group, reported, subject, fixes)
        others = (_explain_group(group, _reported_diagnosis(*group[0])) for group in groups[1:])

        # A job with `pending_pod_evidence` waits for a node, and no longer for Kueue.
        waiting = [
            member.queued_job
            for group in groups
            for member, _ in group
            if not member.pending_pod_evidence
        ]
        return KueueAnswer((explanation, *others), _gated_pod_keys(waiting))

    def _diagnosis_with_leads(
        self, group: Sequence[_Diagnosed], pod: Pod | None = None
    ) -> ReportedDiagnosis:
        """Put the diagnosis of a group of jobs into words, and add the leads.

        A lead is a fact that may be behind the diagnosis: that Kueue's controller is broken, or a
        fault that the jobs, their Workloads or their pods report.
        """
        evidence, diagnosis = group[0]
        reported = _reported_diagnosis(evidence, diagnosis)
        need = _need_for_controller(evidence, diagnosis)
        jobs = [member.queued_job for member, _ in group]
        candidates: list[Object | None] = [pod]
        for job in jobs:
            candidates += [job.owner_object, job.workload]
        for job in jobs:
            candidates += [job_pod for job_pod in job.pods if job_pod.pending]
        objects = [item for item in candidates if item is not None]
        is_overview = self.kueue.reuses_attempts
        # An overview looks for leads only if the jobs wait for Kueue's controller to act.
        if not objects or (is_overview and need is None):
            return reported

        cluster = self._replays.for_pod(
            Pod()
        ).cluster  # An empty pod selects the default scheduler.
        leads = self._replays.leads_for_queued_job(objects, need, cluster)
        # A lead that says what happens if nobody acts overrides what the diagnosis says about it.
        decisive = next((lead for lead in leads if lead.outlook), None)
        if decisive and decisive.outlook:
            reported = replace(reported, outlook=(decisive.outlook.text,))
        if fault := _lead_that_is_the_reason(leads):
            reported = replace(reported, reason=fault.message, shared_reason=fault.message)
            reported = replace(reported, clauses=(fault.statement,))
        rows = (row for lead in leads for row in lead.rows)
        return replace(reported.with_rows(*rows), leads=leads)

    def _collect_evidence(self, queued: QueuedJob, pod: Pod | None) -> AdmissionEvidence:
        """Return the facts about a job, and about a pod that Kueue released but that fits no node.

        If `pod` is given, the job's other pods are not considered.
        """
        pod_evidence = None
        if queued.is_admitted and not queued.is_not_resumed:
            pods = [pod] if pod else queued.pods
            unscheduled_pods = (
                member
                for member in pods
                if member.pending and not member.spec.node_name and not member.terminating
            )
            if unscheduled := next(unscheduled_pods, None):
                evidence = self._replays.for_pod(unscheduled).evidence(unscheduled)
                if not evidence.attempt.best_nodes and evidence.was_replayed:
                    pod_evidence = evidence
        return AdmissionEvidence(queued, self.kueue, pending_pod_evidence=pod_evidence)

    @cached_property
    def _node_check(self) -> NodeCheck:
        """The means to test whether a job's pods would fit the nodes, or get new ones."""
        setup = self._replays.setup
        snapshot = self._replays.snapshot
        make_autoscaler = autoscaler_of(snapshot, setup.scheduler, setup.autoscaler)
        scale_up = (
            (lambda view: make_autoscaler(view).predict_scale_up) if make_autoscaler else None
        )
        cluster = self._replays.for_pod(Pod()).cluster
        return NodeCheck(cluster, setup.scheduler_for, setup.server_release, scale_up)


_Diagnosed = tuple[AdmissionEvidence, AdmissionDiagnosis]


def _diagnosis_of(group: Sequence[_Diagnosed]) -> AdmissionDiagnosis:
    """Return the diagnosis of a group's first job, which stands for the whole group."""
    _, diagnosis = group[0]
    return diagnosis


def _is_finished(job: QueuedJob) -> bool:
    return bool(job.workload and job.workload.finished)


def _view_with_planned_workloads(snapshot: Snapshot) -> KueueView:
    """Return Kueue's view, in which each Job from a manifest has the Workload that it would get."""
    index = QueuedJobIndex(snapshot)
    has_queues = any(snapshot.all(kind.type) for kind in KUEUE)
    jobs_without_pods = [
        queued.owner_object for queued in index.without_workload if not queued.pods
    ]
    # An object without a UID was never created in a cluster, so it comes from a manifest.
    planned = [
        planned_workload(job.kind, job.metadata, [pod_set_of(job)], snapshot)
        for job in jobs_without_pods
        if has_queues and isinstance(job, Workload) and not job.metadata.uid
    ]
    return KueueView(snapshot.with_objects(planned)) if planned else KueueView(snapshot, index)


def _need_for_controller(evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis) -> Need | None:
    """Return the job's need for Kueue's controller to act, with how long it has waited for that.

    Return None if the next step is not up to the controller, or if the controller cannot see the
    job as it is here, because of a manifest or a what-if change.
    """
    is_ignored_by_kueue = isinstance(diagnosis, NoWorkload) and not diagnosis.remedy
    metadata = (
        evidence.workload.metadata if evidence.queued_job.workload else evidence.queued_job.metadata
    )
    is_real = metadata.uid and not evidence.snapshot.has_what_if_changes
    if not (is_real and (diagnosis.awaits_kueue or is_ignored_by_kueue)):
        return None
    # The wait counts from the last change in the ClusterQueue, which may be what freed the quota.
    verdicts = evidence.kueue.replay.workloads.values()
    times = [metadata.creation_timestamp, evidence.cluster_queue.metadata.creation_timestamp]
    for verdict in verdicts:
        if verdict.cluster_queue == evidence.cluster_queue.name:
            conditions = verdict.workload.status.conditions
            times += [condition.last_transition_time for condition in conditions]
    last_change = max(filter(None, times), default=None)
    offset = calendar_at_latest_time(evidence.snapshot).seconds_from_start(
        last_change
    )  # negative for a time in the past
    return Need(NeedKind.ADMISSION, "Kueue", waited_seconds=None if offset is None else -offset)


def _gated_pod_keys(waiting: Iterable[QueuedJob]) -> frozenset[str]:
    return frozenset(pod.key for job in waiting for pod in job.pods if pod.spec.scheduling_gates)


def _group_by_cause(evidences: Iterable[AdmissionEvidence]) -> list[list[_Diagnosed]]:
    """Diagnose the jobs, and group them by cause. A group is in the order of the queue.

    The causes that last until somebody acts come first. After that, larger groups come first.
    """
    groups: dict[Hashable, list[_Diagnosed]] = {}
    for evidence in sorted(evidences, key=lambda job: job.verdict.queue_position or 0):
        diagnosis = diagnose_admission(evidence)
        groups.setdefault(_cause_key(diagnosis, evidence), []).append((evidence, diagnosis))
    return sorted(
        groups.values(), key=lambda group: (not _diagnosis_of(group).is_permanent, -len(group))
    )


def _cause_key(diagnosis: AdmissionDiagnosis, evidence: AdmissionEvidence) -> Hashable:
    """Return a key that is equal for jobs which one sentence, the `shared_reason`, can explain."""
    names = (name for name in diagnosis.__struct_fields__ if name not in _PER_WORKLOAD_FIELDS)
    verdict = evidence.verdict
    return (
        diagnosis.code,
        *(getattr(diagnosis, name) for name in names),
        verdict.cluster_queue if diagnosis.code in _CODES_THAT_NAME_QUEUE else "",
        evidence.namespace if diagnosis.code == "local-queue-missing" else "",
        verdict.eviction and verdict.eviction.preemptor_key,
    )


def _lead_that_is_the_reason(leads: Iterable[Lead]) -> Lead | None:
    """Return the first lead with an outlook, unless the controller's state is merely unknown."""
    decisive = next((lead for lead in leads if lead.outlook), None)
    return decisive if decisive and decisive.code != "actor-unknown" else None


def _has_quota(evidence: AdmissionEvidence) -> bool:
    return evidence.verdict.had_quota and not evidence.waits_for_quota


def _checks_nodes(evidence: AdmissionEvidence) -> bool:
    """Return whether the answer says if the job's pods would fit the nodes."""
    verdict = evidence.verdict
    is_admitted = _has_quota(evidence) and verdict.state is AdmissionState.ADMITTED
    uses_topology = any(part.gap in _TOPOLOGY_GAPS for part in verdict.not_checked)
    return not is_admitted and not uses_topology


def _reported_diagnosis(
    evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis
) -> ReportedDiagnosis:
    """Return the diagnosis of one job: its lines of text, and its facts for the JSON output."""
    checks_nodes = _checks_nodes(evidence)
    fit = evidence.node_fit if checks_nodes else None
    rows = [*diagnosis.rows(evidence)]
    outlook = diagnosis.outlook(evidence)
    # The rows do not repeat what the reason in the headline says.
    is_fit_in_reason = isinstance(diagnosis, AdmissibleNow) and fit and fit.is_blocked
    if checks_nodes and not is_fit_in_reason:
        rows += node_fit_rows(evidence)
    gap_in_reason = (
        evidence.decisive_unchecked_part if isinstance(diagnosis, AdmissionNotChecked) else None
    )
    rows += (*unsure_rows(evidence, gap_in_reason), *recorded_reason_rows(evidence))
    return ReportedDiagnosis(
        diagnosis.code,
        diagnosis.state,
        diagnosis.reason(evidence),
        diagnosis.shared_reason(evidence),
        in_label_order(rows),
        (outlook.text,) if outlook else (),
        {name: getattr(diagnosis, name) for name in diagnosis.__struct_fields__},
    )


def _explain_group(
    group: Sequence[_Diagnosed],
    reported: ReportedDiagnosis,
    subject: str = "",
    fixes: Fixes | None = None,
) -> AdmissionExplanation:
    """Build the explanation of the group's first job, with the owners and pods of all its jobs."""
    jobs = [member.queued_job for member, _ in group]
    evidence, diagnosis = group[0]
    queued = evidence.queued_job
    verdict = evidence.verdict
    workload = evidence.workload
    holder_keys = (
        evidence.quota_holder_keys(evidence.shortfalls[0])
        if isinstance(diagnosis, QuotaUsed)
        else []
    )
    recorded = workload.status.condition("QuotaReserved")
    fits: bool | None = None  # whether the pods fit the nodes; None if that was not checked
    if evidence.pending_pod_evidence:
        fits = False
    elif _checks_nodes(evidence) and evidence.node_fit is not None:
        fits = evidence.node_fit.unplaced_evidence is None
    is_blocked = (
        fits is False
        or not isinstance(diagnosis, AdmissibleNow | Admitted)
        or _lead_that_is_the_reason(reported.leads) is not None
    )
    fixes_use_nodes = (
        fixes and fixes.replays and evidence.node_check and evidence.node_check.cluster.nodes
    )
    replayed = queued.workload is not None and verdict.obstacle is not QueueObstacle.NOT_READ
    return AdmissionExplanation(
        workloads=tuple(dict.fromkeys(str(job.owner) for job in jobs)),
        owners=tuple(dict.fromkeys(job.owner for job in jobs)),
        pod_count=sum(job.pod_count for job in jobs),
        subject=subject,
        diagnosis=reported,
        target=queued.why_argument,
        reason_continues_state=diagnosis.reason_continues_state,
        finding=is_blocked,
        workload=workload.key if queued.workload else "",
        local_queue=workload.spec.queue_name,
        cluster_queue=verdict.cluster_queue,
        has_quota=_has_quota(evidence),
        place=verdict.queue_position,
        holders=tuple(_describe_holder(evidence, key) for key in holder_keys[:_MAX_HOLDERS]),
        evicts=tuple(_describe_holder(evidence, victim.key) for victim in verdict.victims),
        fits_nodes=fits,
        was_scheduler_replayed=fits is not None or bool(fixes_use_nodes),
        replayed_with=clauses.KUEUE_RELEASE if replayed else "",
        recorded_message=clauses.quote(recorded.message) if recorded and recorded.message else "",
        fixes=fixes if fixes and (fixes.items or is_blocked) else None,
    )


def _describe_holder(evidence: AdmissionEvidence, key: str) -> QuotaHolder:
    """Return the report's entry for the Workload whose "namespace/name" is `key`."""
    holder = evidence.evidence_about(key)
    queue = holder.verdict.cluster_queue
    priority = holder.workload.spec.priority
    return QuotaHolder(str(holder.queued_job.owner), key, queue, priority, holder.queued_job.owner)
