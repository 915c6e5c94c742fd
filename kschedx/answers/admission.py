"""The part of `why` and `preempt` that explains what waits for Kueue."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from typing import Final

from kschedx.advice.pipeline import advise
from kschedx.answers.replay import AllReplays
from kschedx.answers.resource_pods import ResourcePods
from kschedx.answers.targets import find_named, kind_meant
from kschedx.base.errors import KschedxError
from kschedx.base.record import cached_property, replace
from kschedx.base.words import inflect, join_names
from kschedx.diagnosis.explain.kueue import clauses
from kschedx.diagnosis.explain.kueue.clauses import workloads_read
from kschedx.diagnosis.explain.kueue.diagnoses import (
    AdmissibleNow,
    AdmissionNotChecked,
    Admitted,
    QuotaUsed,
    diagnose_admission,
)
from kschedx.diagnosis.explain.kueue.diagnosis import (
    AdmissionDiagnosis,
)
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.explain.kueue.never_admitted import NoWorkload
from kschedx.diagnosis.explain.kueue.node_fit import NodeCheck
from kschedx.diagnosis.explain.kueue.owners import (
    Queued,
    QueuedIndex,
    planned_workload,
    pod_set_of,
)
from kschedx.diagnosis.explain.kueue.rows import (
    node_rows,
    status_rows,
    unsure_rows,
)
from kschedx.diagnosis.explain.kueue.view import KueueView
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.api.kueue import KueueWorkload
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import Selector
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import latest_time
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.ecosystem.kueue_integrations import integration_of
from kschedx.model.snapshot.kinds import KUEUE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.admission import AdmissionExplanation, QuotaHolder
from kschedx.output.reports.explanation import ReportedDiagnosis
from kschedx.output.reports.why import WhyReport
from kschedx.replay.autoscalers.factory import autoscaler_of
from kschedx.replay.kueue.results import AdmissionState, KueueGap, QueueObstacle

_FACTS_OF_ONE_WORKLOAD: Final = (
    "flavor",
    "missing",
    "needed",
    "maximum",
    "detail",
    "remedy",
    "setting",
)
_NAME_THEIR_QUEUE: Final = (
    "admitted",
    "resource-not-covered",
    "larger-than-quota",
    "no-suitable-flavor",
    "preemption-not-allowed",
    "quota-in-use",
)
"""The codes of the diagnoses whose reason names the ClusterQueue."""

_TOPOLOGY: Final = (KueueGap.TOPOLOGY, KueueGap.TOPOLOGY_REQUEST)


_MAX_HOLDERS: Final = 20


class Admissions:
    """Finds and explains the workloads of one snapshot that Kueue decides about."""

    def __init__(self, replays: AllReplays) -> None:
        self._replays = replays
        self.kueue = replays.kueue = replays.kueue or _with_planned_workloads(replays.snapshot)

    def of(self, target: Object | ResourcePods) -> list[Queued]:
        """Return what Kueue admits for a pod, a workload or a custom resource."""
        if isinstance(target, ResourcePods):
            itself = Owner(target.owner.kind, target.namespace, target.owner.name)
            owners = [itself, *map(Owner.of, target.pods)]
        else:
            suspends = integration_of(target.kind_name).suspends
            parent = owner_of(target.metadata) if suspends else None
            owners = [Owner.of(target), *filter(None, [parent])]
        by_owner = self.kueue.index.by_owner
        found = by_owner.get(owners[0]) or [q for owner in owners for q in by_owner.get(owner, ())]
        return list({id(each): each for each in found if self._can_explain(each)}.values())

    def named(self, target: str, namespace: str | None) -> list[Queued]:
        """Find a Workload, or those of an owner such as "rayjob/x". Return [] for other kinds.

        Raises KschedxError unless exactly one object has the name.
        """
        snapshot = self.kueue.snapshot
        index = self.kueue.index
        word, *names = target.split("/")
        if len(names) not in (1, 2) or not all(names):
            return []
        name = names[-1]
        namespace = names[0] if names[1:] else namespace
        kind = kind_meant(snapshot, target, namespace)
        if kind is not None and kind.type is KueueWorkload:
            found = find_named(snapshot, kind, name, namespace, noun=kind.kind)
            return [index.by_key[f"{found.namespace}/{name}"]]
        word = word.lower().partition(".")[0].removesuffix("s")
        of_kind = [o for o in index.by_owner if o.kind.lower().partition(".")[0] == word]
        owners = [o for o in of_kind if o.name == name and namespace in (None, o.namespace)]
        owners = [o for o in owners if o.namespace == snapshot.context_namespace] or owners
        if len(owners) > 1:
            problem = f"{len(owners)} {owners[0].kind}s are named {name}"
            raise KschedxError(
                "ambiguous-workload", problem, hint=f"choose one: -n {owners[0].namespace}"
            )
        if not owners and kind is None and of_kind:
            others = join_names([f"{word}/{o.namespace}/{o.name}" for o in of_kind])
            hint = f"these have one: {others}"
            raise KschedxError(
                "no-such-workload", f"no Workload of Kueue belongs to {target}", hint=hint
            )
        return index.by_owner[owners[0]] if owners else []

    def waiting(self, namespace: str | None, selector: Selector) -> list[Queued]:
        index = self.kueue.index
        return [
            each
            for each in (*index.by_key.values(), *index.without_workload)
            if namespace in (None, each.owner.namespace) and self._can_explain(each)
            if each.is_not_resumed
            or not (each.is_admitted or (each.workload and each.workload.finished))
            if selector.empty or selector.matches(each.metadata.labels)
        ]

    def _can_explain(self, queued: Queued) -> bool:
        """Return False for gated pods whose Workloads were not read: they keep their own answer."""
        return bool(queued.workload) or not queued.pods or self._read

    @cached_property
    def _read(self) -> bool:
        return workloads_read(self.kueue.snapshot)

    def add_overview(self, report: WhyReport, waiting: Sequence[Queued]) -> WhyReport:
        """Add one explanation for each cause. It checks no nodes, and searches for no fixes."""
        self.kueue.quick = True
        groups = _by_cause(AdmissionEvidence(each, self.kueue) for each in waiting)
        admissions = tuple(map(self._with_leads, groups))
        self.kueue.quick = False
        return replace(report, admissions=admissions, gated=_gated(waiting))

    def add_answer(
        self,
        report: WhyReport,
        queued: Sequence[Queued],
        *,
        with_fixes: bool,
        all_fixes: bool = False,
        pod: Pod | None = None,
    ) -> WhyReport:
        """Add the full explanation for a named object, unless Kueue has no part in its state."""
        running = [each for each in queued if not (each.workload and each.workload.finished)]
        groups = _by_cause(self._evidence(each, pod) for each in running or queued[:1])
        groups = [group for group in groups if not isinstance(group[0][1], Admitted)] or (
            groups if report.names_queued and not report.explanations else []
        )
        if not groups:
            return report
        (evidence, _), *alike = groups[0]
        evidence = replace(evidence, nodes=self._nodes)
        diagnosis = diagnose_admission(evidence)
        first = self._with_leads([(evidence, diagnosis), *alike], pod)
        owner = evidence.queued.owner
        if pod is not None or len(queued) > 1:
            first = replace(first, subject=pod.key if pod else f"a pod of {owner}")
        if alike:
            more = inflect(len(alike), "1 more pod waits", f"{len(alike)} more pods wait")
            longer = first.diagnosis.with_rows(Row(Label.WHY, f"{more} for the same reason"))
            first = replace(first, diagnosis=longer)
        if with_fixes and not evidence.pending and not isinstance(diagnosis, Admitted):
            from kschedx.advice.problems.admission import AdmissionProblem

            fixes = advise(AdmissionProblem(evidence, diagnosis, first.diagnosis.leads))
            fixes = replace(fixes, shows_all=all_fixes)
            first = replace(
                first,
                fixes=fixes if fixes.items or first.finding else None,
                nodes_replayed=first.nodes_replayed
                or bool(fixes.replays and self._nodes.cluster.nodes),
            )
        waiting = [each.queued for group in groups for each, _ in group if not each.pending]
        return replace(report, admissions=(first, *map(_merge, groups[1:])), gated=_gated(waiting))

    def _with_leads(
        self, group: Sequence[_Diagnosed], pod: Pod | None = None
    ) -> AdmissionExplanation:
        """Merge a group, and add whether Kueue is at fault and what the objects report."""
        merged = _merge(group)
        (evidence, diagnosis) = group[0]
        reported = merged.diagnosis
        need = _need_of(evidence, diagnosis)
        items = [pod, *(o for e, _ in group for o in (e.queued.item, e.queued.workload))]
        items += [each for e, _ in group for each in e.queued.pods if each.pending]
        known = [item for item in items if item is not None]
        if not known or (self.kueue.quick and need is None):
            return merged
        cluster = self._replays.of(Pod()).cluster
        leads = self._replays.leads_about(known, need, cluster)
        stuck = next((lead for lead in leads if lead.outlook), None)
        if stuck and stuck.outlook:
            reported = replace(reported, outlook=(stuck.outlook.text,))
        if stuck and stuck.code != "actor-unknown":
            reported = replace(reported, reason=stuck.message, shared_reason=stuck.message)
            reported = replace(reported, clauses=(stuck.statement,))
            merged = replace(merged, finding=True)
        rows = (row for lead in leads for row in lead.rows)
        return replace(merged, diagnosis=replace(reported.with_rows(*rows), leads=leads))

    def _evidence(self, queued: Queued, pod: Pod | None) -> AdmissionEvidence:
        pending = None
        if queued.is_admitted and not queued.is_not_resumed:
            pods = (member for member in ([pod] if pod else queued.pods) if member.pending)
            if waiting := next(
                (p for p in pods if not p.spec.node_name and not p.terminating), None
            ):
                pending = self._replays.of(waiting).evidence(waiting)
                pending = None if pending.attempt.winners or not pending.replayed else pending
        return AdmissionEvidence(queued, self.kueue, pending=pending)

    @cached_property
    def _nodes(self) -> NodeCheck:
        setup = self._replays.setup
        snapshot = self._replays.snapshot
        make = autoscaler_of(snapshot, setup.scheduler, setup.autoscaler)
        scale_up = (lambda c: make(c).answer) if make else None
        cluster = self._replays.of(Pod()).cluster
        return NodeCheck(cluster, setup.scheduler_for, setup.server, scale_up)


_Diagnosed = tuple[AdmissionEvidence, AdmissionDiagnosis]


def _with_planned_workloads(snapshot: Snapshot) -> KueueView:
    """Return the view in which each Job from a manifest has the Workload that it would get."""
    index = QueuedIndex(snapshot)
    has_queues = any(snapshot.all(kind.type) for kind in KUEUE)
    planned = [
        planned_workload(job.kind, job.metadata, [pod_set_of(job)], snapshot)
        for job in (each.item for each in index.without_workload if not each.pods)
        if has_queues and isinstance(job, Workload) and not job.metadata.uid
    ]
    return KueueView(snapshot.with_objects(planned)) if planned else KueueView(snapshot, index)


def _need_of(evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis) -> Need | None:
    """Return the need for Kueue's controller, which has lasted since the queue last changed."""
    is_ignored = isinstance(diagnosis, NoWorkload) and not diagnosis.remedy
    metadata = evidence.workload.metadata if evidence.queued.workload else evidence.queued.metadata
    is_real = metadata.uid and not evidence.snapshot.has_what_if_changes
    if not (is_real and (diagnosis.awaits_kueue or is_ignored)):
        return None
    verdicts = evidence.kueue.replay.workloads.values()
    competitors = (
        verdict.workload for verdict in verdicts if verdict.cluster_queue == evidence.queue.name
    )
    times = [metadata.creation_timestamp, evidence.queue.metadata.creation_timestamp]
    times += [
        each.last_transition_time for workload in competitors for each in workload.status.conditions
    ]
    since = latest_time(evidence.snapshot).seconds(max(filter(None, times), default=None))
    return Need(NeedKind.ADMISSION, "Kueue", waited=since and -since)


def _gated(waiting: Iterable[Queued]) -> frozenset[str]:
    return frozenset(pod.key for each in waiting for pod in each.pods if pod.spec.scheduling_gates)


def _by_cause(evidences: Iterable[AdmissionEvidence]) -> list[list[_Diagnosed]]:
    """Group workloads by their cause. Causes that do not pass come first, then the most common."""
    groups: dict[Hashable, list[_Diagnosed]] = {}
    for evidence in sorted(evidences, key=lambda each: each.verdict.place or 0):
        diagnosis = diagnose_admission(evidence)
        groups.setdefault(_shared_cause(diagnosis, evidence), []).append((evidence, diagnosis))
    return sorted(groups.values(), key=lambda group: (not group[0][1].lasting, -len(group)))


def _shared_cause(diagnosis: AdmissionDiagnosis, evidence: AdmissionEvidence) -> Hashable:
    """Return a value that is equal for the workloads of which one `shared_reason` is true."""
    names = (name for name in diagnosis.__struct_fields__ if name not in _FACTS_OF_ONE_WORKLOAD)
    verdict = evidence.verdict
    return (
        diagnosis.code,
        *(getattr(diagnosis, name) for name in names),
        verdict.cluster_queue if diagnosis.code in _NAME_THEIR_QUEUE else "",
        evidence.namespace if diagnosis.code == "local-queue-missing" else "",
        verdict.eviction and verdict.eviction.by,
    )


def _merge(group: Sequence[_Diagnosed]) -> AdmissionExplanation:
    return replace(
        _explain_admission(*group[0]),
        workloads=tuple(dict.fromkeys(str(each.queued.owner) for each, _ in group)),
        owners=tuple(dict.fromkeys(each.queued.owner for each, _ in group)),
        pod_count=sum(each.queued.pod_count for each, _ in group),
    )


def _explain_admission(
    evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis
) -> AdmissionExplanation:
    """Make the rows and collect the facts about one Workload."""
    queued = evidence.queued
    verdict = evidence.verdict
    workload = evidence.workload
    has_quota = verdict.had_quota and not evidence.waits
    starts = not (has_quota and verdict.state is AdmissionState.ADMITTED)
    starts &= all(part.gap not in _TOPOLOGY for part in verdict.not_checked)
    fit = evidence.fit if starts else None
    rows = [*diagnosis.rows(evidence)]
    outlook = diagnosis.outlook(evidence)
    is_in_reason = isinstance(diagnosis, AdmissibleNow) and fit and fit.is_blocked
    if starts and not is_in_reason:
        rows += node_rows(evidence)
    named = evidence.decisive_gap if isinstance(diagnosis, AdmissionNotChecked) else None
    rows += (*unsure_rows(evidence, named), *status_rows(evidence))
    held = evidence.holders(evidence.shortfalls[0]) if isinstance(diagnosis, QuotaUsed) else []
    recorded = workload.status.condition("QuotaReserved")
    fits = False if evidence.pending else None if fit is None else fit.unplaced is None
    replayed = queued.workload is not None and verdict.obstacle is not QueueObstacle.NOT_READ
    return AdmissionExplanation(
        workloads=(str(queued.owner),),
        pod_count=queued.pod_count,
        diagnosis=ReportedDiagnosis(
            diagnosis.code,
            diagnosis.state,
            diagnosis.reason(evidence),
            diagnosis.shared_reason(evidence),
            in_label_order(rows),
            (outlook.text,) if outlook else (),
            {name: getattr(diagnosis, name) for name in diagnosis.__struct_fields__},
        ),
        target=queued.target,
        reason_continues_state=diagnosis.reason_continues_state,
        finding=fits is False or not isinstance(diagnosis, AdmissibleNow | Admitted),
        workload=workload.key if queued.workload else "",
        local_queue=workload.spec.queue_name,
        cluster_queue=verdict.cluster_queue,
        has_quota=has_quota,
        place=verdict.place,
        holders=tuple(_holder(evidence, key) for key in held[:_MAX_HOLDERS]),
        evicts=tuple(_holder(evidence, victim.key) for victim in verdict.victims),
        fits_nodes=fits,
        nodes_replayed=fits is not None,
        replayed_with=clauses.KUEUE if replayed else "",
        recorded_message=clauses.quote(recorded.message) if recorded and recorded.message else "",
    )


def _holder(evidence: AdmissionEvidence, key: str) -> QuotaHolder:
    other = evidence.about(key)
    queue = other.verdict.cluster_queue
    priority = other.workload.spec.priority
    return QuotaHolder(str(other.queued.owner), key, queue, priority, other.queued.owner)
