"""The answer of `kschedx preempt` for a pod, a PodGroup or a Job of Volcano.

Volcano evicts for a whole PodGroup (a "gang"), and not for one pod. It decides about all gangs in
one "session", which `why` replays too. Both commands take their reasons and fixes from there.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.queues import RaiseGroupPriority
from kschedx.answers.pending.pod_groups import (
    BatchSession,
    doubt_rows,
    explain_with_leads,
    find_fixes,
    require_batch_kinds,
    why_in_vain,
)
from kschedx.answers.preemption.gang_aftermath import Evictions
from kschedx.answers.preemption.question import PreemptQuestion, assumed_priority
from kschedx.answers.question.setup import Setup
from kschedx.base.record import Record, asdict, replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.gang_evictions import OTHERS_COME_FIRST, deciding_tier_row
from kschedx.diagnosis.gangs import GroupExplanation, GroupState, explain_group
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.scheduling.pod_groups import (
    gang_name,
    group_key,
    group_name,
    new_group,
    unread_kinds,
    with_created_pods,
    with_group,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.output.reports.gang_preemption import GangPreemption, GangResult
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.settled import Settled, ignore_unfinished
from kschedx.output.reports.victim_table import VictimTable
from kschedx.output.reports.victims import EvictedPod
from kschedx.replay.engine.causes.queues import GroupMissing, GroupNotAdmitted
from kschedx.rows.row import Label, Row, in_label_order

_RESULT_WITHOUT_EVICTIONS: Final = frozendict() | {
    GroupState.RUNS: GangResult.NOT_WAITING,
    GroupState.FINISHED: GangResult.NOT_WAITING,
    GroupState.STARTS: GangResult.FITS,
    GroupState.MAKES_ROOM: GangResult.UNDER_WAY,
}
_MAX_FURTHER_SESSIONS: Final = 3


class _Findings(Record):
    """The fields of a `PreemptReport` that follow from the sessions."""

    gang: GangPreemption
    rows: tuple[Row, ...]
    outlook: tuple[str, ...] = ()
    not_checked: bool = False
    diagnosis: str = ""
    winners: tuple[str, ...] = ()
    nominated: tuple[str, ...] = ()
    evicted: tuple[EvictedPod, ...] = ()
    victim_table: VictimTable = VictimTable()


def preempt_for_gang(
    target: Pod | PodGroup,
    snapshot: Snapshot,
    question: PreemptQuestion,
    setup: Setup,
    notes: Sequence[Row] = (),
) -> PreemptReport:
    """Return whom Volcano evicts for a PodGroup, or for that of a pod. `notes` are further rows.

    Raises KschedxError if the snapshot lacks a kind that a session needs.
    """
    require_batch_kinds(snapshot)
    scheduler = setup.batch_scheduler
    cluster = setup.view_of(snapshot, scheduler)
    if isinstance(target, Pod) and not group_name(target):
        target, cluster = _with_own_group(target, cluster)
        notes = *notes, Row(Label.ASSUMES, "Volcano's controller creates a PodGroup for the pod")
    key = group_key(target) if isinstance(target, Pod) else key_of(target)
    pod = target if isinstance(target, Pod) else _first_waiting_pod(key, cluster)
    group = cluster.snapshot.get(PodGroup, key)
    reference = PodReference.of(pod) if pod else PodReference(target.namespace, target.name)
    build = partial(PreemptReport, scheduler=scheduler.name, node_count=len(snapshot.all(Node)))
    if group is None:
        reason = f"its PodGroup {key} does not exist"
        subject = f"pod {key_of(target)}"
        gang = GangPreemption(key, GangResult.EVICTS_NOTHING, subject, reason, GroupMissing.code)
        return build(pod=reference, gang=gang, rows=tuple(notes))

    assumed = assumed_priority(question, pod or Pod(metadata=group.metadata), snapshot)
    session = BatchSession.of_cluster(
        _with_priority(group, assumed, cluster) if assumed else cluster, setup, scheduler
    )
    session, explanation = _explain_with_pods(replace(session, is_real=assumed is None), key)
    deciding, decided = _after_other_gangs(session, explanation)
    if deciding is not session:
        notes = *notes, Row(Label.NOTE, "other gangs come first, and this is what follows them")
    findings = _findings(gang_name(group, snapshot), decided, deciding)
    priority = assumed.priority if assumed else explanation.priority
    build = partial(
        build,
        **asdict(findings),
        pod=replace(reference, priority=priority),
        priority_class=assumed.priority_class if assumed else group.spec.priority_class_name,
        is_class_assumed=assumed is not None,
        not_modelled=session.batch.not_modelled,
    )
    build = partial(
        build,
        outlook=() if assumed else findings.outlook,
        rows=in_label_order((*findings.rows, *doubt_rows(session.batch), *notes)),
    )
    is_solved = findings.gang.is_solved
    if not question.with_fixes or (is_solved and deciding is not session):
        return build()
    question.on_settled(build(), Settled.OUTLOOK)
    only: Edits = ()
    if assumed is not None:  # Fixes are for the gang as it is.
        as_it_is = BatchSession.of_cluster(cluster, setup, scheduler)
        session, explanation = _explain_with_pods(as_it_is, key)
        if is_solved and not (explanation.state.is_problem and assumed.priority_class):
            return build()
        if is_solved:
            only = (RaiseGroupPriority(key, assumed.priority, assumed.priority_class),)
    fixes = find_fixes(
        session, explanation, shows_all=question.all_fixes, only=only, asks_for_evictions=True
    )
    return build(fixes=None if only and not (fixes and fixes.items) else fixes)


def preempt_for_first_gang(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport | None:
    """Return the report on the first gang that is not enqueued; None if there is none.

    Volcano's controller creates the pods of a Job only once its gang is enqueued.
    """
    if unread_kinds(snapshot):
        return None
    priorities = {name: item.value for name, item in snapshot.all(PriorityClass).items()}
    groups = [
        group
        for group in snapshot.all(PodGroup).values()
        if group.status.phase in ("", "Pending") and question.namespace in (None, group.namespace)
    ]
    if not groups:
        return None
    first, *others = sorted(
        groups,
        key=lambda group: (
            -priorities.get(group.spec.priority_class_name, 0),
            group.metadata.creation_timestamp or "",
            key_of(group),
        ),
    )
    notes = []
    if others:
        names = join_few_names([gang_name(group, snapshot) for group in others])
        wait = inflect(len(others), "waits", "wait")
        notes.append(Row(Label.NOTE, f"{names} {wait} too. Name a gang to ask about it"))
    question = replace(question, on_settled=ignore_unfinished)
    return preempt_for_gang(first, snapshot, question, setup, notes)


def _first_waiting_pod(group: str, cluster: ClusterView) -> Pod | None:
    return next(iter(_waiting_pods(group, cluster)), None)


def _waiting_pods(group: str, cluster: ClusterView) -> list[Pod]:
    pods = (view.pod for view in cluster.waiting.values())
    return [pod for pod in pods if group_key(pod) == group]


def _with_own_group(pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
    """Return the pod and the cluster after Volcano's controller has made a PodGroup for it."""
    group = new_group(cluster.view(pod))
    group = cluster.snapshot.get(PodGroup, key_of(group)) or group
    pod = with_group(pod, group.name)
    return pod, cluster.with_objects([group, pod])


def _with_priority(group: PodGroup, assumed: RaisePriority, cluster: ClusterView) -> ClusterView:
    """Return the cluster in which the PodGroup and its waiting pods have the assumed class."""
    cluster = assumed.with_class(cluster)
    policy = cluster.snapshot.all(PriorityClass)[assumed.class_name].preemption_policy
    pods = [
        pod.with_spec(
            priority=assumed.priority,
            priority_class_name=assumed.class_name,
            preemption_policy=policy,
        )
        for pod in _waiting_pods(key_of(group), cluster)
    ]
    spec = replace(group.spec, priority_class_name=assumed.class_name)
    return cluster.with_objects([replace(group, spec=spec), *pods])


def _explain_with_pods(session: BatchSession, key: str) -> tuple[BatchSession, GroupExplanation]:
    """Explain a PodGroup. If its Job creates the pods next, go on to the session that has them."""
    explanation = explain_with_leads(session, key)
    is_uncertain = explanation.stalled_rows or explanation.is_admission_unknown
    if explanation.state is not GroupState.ADMITTED or is_uncertain:
        return session, explanation
    cluster = with_created_pods(key, session.cluster, session.setup.server_release)
    if cluster is None:
        return session, explanation
    session = session.on(cluster)
    return session, explain_with_leads(session, key)


def _after_other_gangs(
    session: BatchSession, explanation: GroupExplanation
) -> tuple[BatchSession, GroupExplanation]:
    """Go on to the session that decides about the gang, if this one only serves other gangs."""
    for _ in range(_MAX_FURTHER_SESSIONS):
        forbidden = explanation.no_eviction
        has_own_obstacle = forbidden is not None and forbidden.code != OTHERS_COME_FIRST
        batch = session.batch
        serves_others = batch.binds or (batch.evictions and "allocate" in batch.actions)
        if has_own_obstacle or not (explanation.state.is_problem and serves_others):
            break
        session = session.afterwards()
        explanation = explain_with_leads(session, explanation.name)
    return session, explanation


def _findings(subject: str, explanation: GroupExplanation, session: BatchSession) -> _Findings:
    """Return what the session does for the gang that is called `subject`."""
    batch = session.batch
    # Even a feature that never blocks a gang may change who is evicted.
    features = batch.not_modelled if explanation.state.is_waiting else explanation.may_refuse
    gang = GangPreemption(
        explanation.name,
        _RESULT_WITHOUT_EVICTIONS.get(explanation.state, GangResult.EVICTS_NOTHING),
        subject,
        waiting_count=len(explanation.waiting) + len(explanation.starts),
        placed_count=len(explanation.starts),
        is_in_doubt=bool(features or batch.default_config_reason),
        paragraphs=tuple(explanation.paragraphs()),
    )
    if explanation.is_admission_unknown:
        unknown = join_names(explanation.may_not_admit)
        reason = f"{subject} may evict only once it is enqueued, and that depends on {unknown}"
        gang = replace(gang, result=GangResult.NOT_CHECKED, reason=reason)
        return _Findings(gang=gang, rows=explanation.stalled_rows, not_checked=True)
    if explanation.evicted:
        return _findings_on_evictions(gang, explanation, session)

    rows = explanation.rows_before_preemption
    if explanation.state is GroupState.ADMITTED:
        reason = f"{subject} has no pods yet"
        gang = replace(gang, result=GangResult.NOT_CHECKED, reason=reason)
    elif explanation.state.is_problem and batch.unmodelled_evicting_features:
        actions = join_names(batch.unmodelled_evicting_features)
        reason = f"Volcano may evict for {subject} by {actions}, which kschedx does not replay"
        gang = replace(gang, result=GangResult.NOT_CHECKED, reason=reason)
    elif (forbidden := explanation.no_eviction) is not None:
        gang = replace(gang, reason=forbidden.reason, reason_code=forbidden.code)
        # The rows on a gang that is not enqueued say why it waits.
        if not (forbidden.code == GroupNotAdmitted.code and forbidden.rows):
            rows += (Row(Label.WHY, f"it waits because {explanation.reason}"),)
        rows += forbidden.rows
    elif explanation.state.is_problem:
        gang = replace(gang, reason=explanation.reason)
    outlook = explanation.outlook
    return _Findings(
        gang=gang,
        not_checked=gang.result is GangResult.NOT_CHECKED,
        winners=tuple(sorted(set(explanation.starts))),
        diagnosis=explanation.reason if explanation.state.is_problem else "",
        rows=rows,
        outlook=(outlook.text,) if outlook else (),
    )


def _findings_on_evictions(
    gang: GangPreemption, explanation: GroupExplanation, session: BatchSession
) -> _Findings:
    """Return what comes of the evictions that the session makes for the gang."""
    key = explanation.name
    pods = session.cluster.snapshot.all(Pod)
    evicted = set(explanation.evicted)
    evictions = Evictions(session, key, [pods[victim] for victim in explanation.evicted])
    after = evictions.next_session
    waiting = {member.pod for member in explanation.waiting}
    nodes = [node for pod, node in after.batch.binds.items() if pod in waiting]
    actions = (victim.reason for victim in session.batch.evictions if victim.pod in evicted)
    gang = replace(
        gang,
        result=GangResult.STARTS,
        actions=tuple(dict.fromkeys(actions)),
        placed_count=gang.placed_count + len(nodes),
        broken_gangs=evictions.broken_gangs,
        is_refused=explanation.is_refused,
    )
    rows = list(evictions.rows())
    if not gang.placed_count:
        if reason := why_in_vain(explanation, after):
            gang = replace(gang, result=GangResult.EVICTS_IN_VAIN, reason=reason)
        else:
            then = explain_group(after.batch.groups[key], after.batch, after.cluster, is_real=False)
            placed_count = sum(bool(member.node) for member in then.waiting)
            gang = replace(gang, placed_count=placed_count, is_in_doubt=True)
            rows.append(
                Row(Label.UNSURE, "it then needs further evictions, which are not followed")
            )
    tier = explanation.victim_search.deciding_tier
    tier_rows = [deciding_tier_row(tier)] if tier else []
    lead_rows = (row for lead in explanation.leads for row in lead.rows)
    return _Findings(
        gang=gang,
        evicted=tuple(evictions.evicted_pods()),
        nominated=tuple(sorted({member.node for member in explanation.waiting if member.node})),
        victim_table=evictions.table(explanation.victim_search.chosen_by_chance),
        rows=(*tier_rows, *rows, *explanation.stalled_rows, *lead_rows),
    )
