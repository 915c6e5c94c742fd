"""The answer of `kschedx why` for a PodGroup, a Job or a queue of the batch scheduler Volcano.

Volcano starts the pods of a PodGroup (a "gang") together or not at all, so one pod cannot be
explained alone. This module replays one "session", in which Volcano decides about all queues and
groups, and reports on the one that the user has named. A `Batch` is the result of such a session.
"""

from collections.abc import Iterator, Sequence
from typing import Self

from kschedx.advice.edits.edit import Edits
from kschedx.advice.fixes import Fixes
from kschedx.advice.kubectl import checks
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.remedies.diagnosis_steps.scheduler.volcano import gang_step
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why import WhyQuestion
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.resource_pods import find_resource
from kschedx.answers.question.setup import Setup
from kschedx.answers.question.targets import (
    GROUP_KINDS,
    find_object_by_name,
    find_target,
    kind_named_in_target,
)
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, join_few_names, join_names, no_progress
from kschedx.diagnosis.gangs import GroupExplanation, GroupState, binds_and_evictions, explain_group
from kschedx.diagnosis.leads.lead import Lead
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.volcano import GROUP_ANNOTATION, PodGroup, Queue, VolcanoJob
from kschedx.model.cluster.scheduling.pod_groups import group_of_job, unread_kinds
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.queues import QueueRow
from kschedx.replay.engine.batch import Batch
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.remedies.queues.pod_groups import GroupSolver
lazy from kschedx.advice.searches.solver import SolverSearch
lazy from kschedx.advice.wording.fixes import scope_for
lazy from kschedx.replay.simulate.batch_evictions import BatchEvictions


@with_work_limit
def why_group_or_queue(
    snapshot: Snapshot, question: WhyQuestion, setup: Setup, on_progress: OnProgress = no_progress
) -> PodGroupReport | QueueReport | None:
    """Explain a queue, a PodGroup, a Volcano Job, or a pending pod that is in a PodGroup.

    Return None if `question` is about anything else. Raises KschedxError unless exactly one object
    has the given name.
    """
    if question.target is None or question.node is not None:
        return None  # The question is about all pods, or about one node.
    try:
        # The ordinary `why` explains the custom resources of operators.
        if find_resource(snapshot, question.target, question.namespace) is not None:
            return None
    except KschedxError:
        return None  # The ordinary `why` looks among Kueue's jobs too, and else reports the error.
    if (item := find_volcano_object(snapshot, question.target, question.namespace)) is not None:
        return _why_named(item, question, BatchSession.of(snapshot, setup, on_progress))
    return _why_pod_in_group(snapshot, question.target, question, setup, on_progress)


def find_volcano_object(snapshot: Snapshot, target: str, namespace: str | None) -> Object | None:
    """Return the Queue, PodGroup or Volcano Job that `target` names; None for another kind.

    Raises KschedxError unless exactly one object of that kind has the name.
    """
    kind = kind_named_in_target(snapshot, target, namespace)
    if kind is None or kind.type_or_deferred not in GROUP_KINDS:
        return None
    name = target.partition("/")[2]
    if "/" in name:  # The target is "KIND/NAMESPACE/NAME".
        namespace, _, name = name.partition("/")
    return find_object_by_name(snapshot, kind, name, namespace)


def require_group_of(job: VolcanoJob, snapshot: Snapshot) -> PodGroup:
    """Return the PodGroup of a Volcano Job. Raises KschedxError if it has none."""
    group = group_of_job(job, snapshot)
    if group is None:
        raise KschedxError(
            "no-pod-group",
            f"Volcano Job {key_of(job)} has no PodGroup",
            hint="Volcano's controller makes it: does it run?",
        )
    return group


def _why_pod_in_group(
    snapshot: Snapshot, target: str, question: WhyQuestion, setup: Setup, on_progress: OnProgress
) -> PodGroupReport | None:
    """Explain the PodGroup of the pod that `target` names; None if it names no waiting member."""
    if not snapshot.all(PodGroup):
        return None
    try:
        pod = find_target(snapshot, target, question.namespace)
    except KschedxError:
        return None
    if not isinstance(pod, Pod) or Ability.BATCH not in setup.scheduler_for(pod).abilities:
        return None
    group = _group_of_pod(pod, snapshot)
    if group is None or _missing_kinds(snapshot):
        return None
    return _why_group(
        BatchSession.of(snapshot, setup, on_progress), group, question, f"Pod {pod.key}"
    )


class BatchSession(Record):
    """The inputs and the result of one session (scheduling round) of a batch scheduler."""

    setup: Setup
    scheduler: Scheduler
    cluster: ClusterView
    batch: Batch
    is_real: bool = True
    """Whether `cluster` is the state that was read, and not an assumed or later one."""

    @classmethod
    def of(cls, snapshot: Snapshot, setup: Setup, on_progress: OnProgress) -> Self:
        """Replay one session. Raises KschedxError if the snapshot lacks a kind that it needs."""
        scheduler = setup.batch_scheduler
        require_batch_kinds(snapshot)
        return cls.of_cluster(setup.view_of(snapshot, scheduler), setup, scheduler, on_progress)

    @classmethod
    def of_cluster(
        cls,
        cluster: ClusterView,
        setup: Setup,
        scheduler: Scheduler,
        on_progress: OnProgress = no_progress,
    ) -> Self:
        return cls(setup, scheduler, cluster, scheduler.run_batch_session(cluster, on_progress))

    def on(self, cluster: ClusterView) -> Self:
        """Replay a session of the same scheduler on a later state of the cluster."""
        return replace(self.of_cluster(cluster, self.setup, self.scheduler), is_real=False)

    def afterwards(self) -> Self:
        """Replay the session after all pods that are evicted or terminating have ended."""
        return self.on(BatchEvictions(self.batch, self.cluster).cluster_afterwards())


def why_in_vain(explanation: GroupExplanation, after: BatchSession) -> str:
    """Return why a group gets no node in the session `after` its evictions.

    The result is empty if it gets one, or goes on to evict further pods.
    """
    binds = after.batch.binds
    if explanation.starts or any(member.pod in binds for member in explanation.waiting):
        return ""
    if any(victim in binds for victim in explanation.evicted):
        return "the replacements of the victims get the room"
    group = after.batch.groups[explanation.name]
    then = explain_group(group, after.batch, after.cluster, is_real=False)
    return "" if then.state is GroupState.MAKES_ROOM else f"it still waits, as {then.reason}"


def _with_in_vain_reasons(
    groups: Sequence[GroupExplanation], session: BatchSession
) -> Sequence[GroupExplanation]:
    """Add to each group that evicts why that is in vain. This takes at most one more session."""
    if not any(group.evicted for group in groups):
        return groups
    after = session.afterwards()
    return [
        replace(group, in_vain_reason=why_in_vain(group, after)) if group.evicted else group
        for group in groups
    ]


def _group_of_pod(pod: Pod, snapshot: Snapshot) -> PodGroup | None:
    """Return the PodGroup of a pending pod; None if the pod has no group or is not pending."""
    if pod.terminal or pod.terminating or pod.spec.node_name:
        return None
    name = pod.metadata.annotations.get(GROUP_ANNOTATION, "")
    return snapshot.get(PodGroup, f"{pod.namespace}/{name}")


def _why_named(
    item: Object, question: WhyQuestion, session: BatchSession
) -> PodGroupReport | QueueReport:
    """Explain the Queue, PodGroup or Volcano Job that the user has named."""
    if isinstance(item, Queue):
        return _why_queue(session, item)
    if isinstance(item, PodGroup):
        return _why_group(session, item, question)
    assert isinstance(item, VolcanoJob)
    group = require_group_of(item, session.cluster.snapshot)
    return _why_group(session, group, question, f"Volcano Job {key_of(item)}")


def _why_group(
    session: BatchSession, group: PodGroup, question: WhyQuestion, asked: str = ""
) -> PodGroupReport:
    """Explain a PodGroup. `asked` is the job or pod that the user named instead of the group."""
    batch = session.batch
    explanation = explain_with_leads(session, key_of(group), asked)
    [explanation] = _with_in_vain_reasons([explanation], session)
    fixes = None
    if question.with_fixes:
        fixes = find_fixes(session, explanation, shows_all=question.all_fixes)
    queue = batch.queues.get(explanation.queue)
    return PodGroupReport(
        scheduler=session.scheduler.name,
        group=explanation,
        queue=None if queue is None else QueueRow.of(queue),
        fixes=fixes,
        notes=tuple(batch_notes(batch)),
        gaps=tuple(doubt_rows(batch)),
    )


def explain_with_leads(session: BatchSession, key: str, asked: str = "") -> GroupExplanation:
    """Explain the PodGroup with this key, with its possible victims and the faults behind it."""
    cluster = session.cluster
    batch = session.batch
    search = session.scheduler.search_victims(key, cluster)
    leads = _find_leads(session, cluster.snapshot.all(PodGroup)[key])
    return explain_group(
        batch.groups[key], batch, cluster, search, asked, leads=leads, is_real=session.is_real
    )


def find_fixes(
    session: BatchSession,
    explanation: GroupExplanation,
    *,
    shows_all: bool,
    only: Edits = (),
    asks_for_evictions: bool = False,
) -> Fixes | None:
    """Return the fixes for a PodGroup; None if it needs none. With `only`, test just these."""
    # A group that waits for Volcano itself or for terminating pods gets advice without a search.
    if step := gang_step(explanation):
        return advise(KnownFixes([step]))
    if not explanation.state.is_problem:
        return None
    solver = GroupSolver(
        session.batch.groups[explanation.name],
        session.batch,
        session.cluster,
        session.scheduler,
        session.setup.server_release,
        explanation.victim_search.victims,
        only,
    )
    scope = scope_for(solver.pending_pod(), session.cluster)
    fixes = advise(SolverSearch(solver.solve, scope, asks_for_evictions))
    namespace = explanation.name.partition("/")[0]
    check = checks.warnings(namespace, "what its pods and its job wait for")
    return replace(fixes, shows_all=shows_all).with_check_if_empty(check)


def _find_leads(session: BatchSession, group: PodGroup) -> tuple[Lead, ...]:
    """Return the faults that may be behind a group's state.

    These are a broken scheduler, and the faults that the group and its waiting pods report.
    """
    cluster = session.cluster
    snapshot = session.cluster.snapshot
    waiting = (view.pod for view in cluster.waiting.values())
    pods = [pod for pod in waiting if _group_of_pod(pod, snapshot) is group]
    need = None
    # If the replay starts the group or evicts for it, the next step is up to the real scheduler.
    if pods and any(binds_and_evictions(session.batch.groups[key_of(group)], session.batch)):
        need = Need(NeedKind.DECISION, pods[0].spec.scheduler_name, is_expected_on_nodes=False)
    return AllReplays(snapshot, session.setup).leads_for_queued_job([group, *pods], need, cluster)


def _why_queue(session: BatchSession, queue: Queue) -> QueueReport:
    """Return the report on a queue, with an explanation of each PodGroup that waits in it."""
    batch = session.batch
    queued = (group for group in batch.groups.values() if group.queue == queue.name)
    explained = [explain_group(group, batch, session.cluster) for group in queued]
    groups = _with_in_vain_reasons(explained, session)
    return QueueReport(
        scheduler=session.scheduler.name,
        queue=QueueRow.of(batch.queues[queue.name]),
        groups=tuple(group for group in groups if group.state.is_waiting),
        notes=tuple(batch_notes(batch)),
        gaps=tuple(doubt_rows(batch)),
    )


def _missing_kinds(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the object kinds that batch scheduling needs but the snapshot did not read."""
    no_nodes = not snapshot.all(Node) and not snapshot.was_read(Node)
    node_kind = [Node.__name__] if no_nodes else []
    return (*node_kind, *unread_kinds(snapshot))


def require_batch_kinds(snapshot: Snapshot) -> None:
    """Raise KschedxError if nodes, PodGroups or queues were not read into the snapshot."""
    unread = _missing_kinds(snapshot)
    if unread:
        raise KschedxError(
            "no-queues",
            f"no {join_names(unread)} objects were read",
            hint="save them too: kubectl get nodes,pods,podgroups.scheduling.volcano.sh,"
            "queues.scheduling.volcano.sh -A -o json > FILE",
        )


def batch_notes(batch: Batch) -> Iterator[str]:
    """Yield notes on what is assumed or uncertain in the replay of a batch scheduler."""
    if batch.default_config_reason:  # It says why the real configuration is not known.
        yield f"the scheduler's default configuration is assumed: {batch.default_config_reason}"
    if batch.not_modelled:
        yield f"not replayed: {', '.join(batch.not_modelled)}"
    if batch.unmodelled_evicting_features:
        features = join_names(batch.unmodelled_evicting_features)
        yield f"{features} may evict pods, so a group that waits here may start"
    if batch.depends_on_chance:
        yield (
            "Volcano chooses at random among equal nodes and pods: "
            "another session may end otherwise"
        )


def doubt_rows(batch: Batch) -> Iterator[Row]:
    """Yield the limits of the Volcano replay that could change whether a group starts."""
    if batch.default_config_reason:
        reason = batch.default_config_reason
        yield Row(Label.UNSURE, f"Volcano's default configuration is assumed, as {reason}")
    if batch.not_modelled:
        names = join_few_names(batch.not_modelled)
        yield Row(Label.UNSURE, f"not simulated, but in Volcano's configuration: {names}")
    if batch.unmodelled_evicting_features:
        names = join_few_names(batch.unmodelled_evicting_features)
        yield Row(Label.UNSURE, f"{names} may evict pods, so a gang may start anyway")
