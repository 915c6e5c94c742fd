"""Counts a workload's desired, existing and pending pods, and explains the missing ones."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import EVERYTHING, Selector
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.events import Reported, latest_event
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import (
    Owner,
    controller_chain,
    owner_of,
    pods_by_owner,
    pods_of,
    replica_sets_of,
    template_of,
    users_of_template,
)
from kschedx.model.cluster.pod_creation import CreationRefusal, NotCreated, creation_refusals
from kschedx.model.cluster.quotas import QuotaRefusal, next_quota_refusals
from kschedx.model.cluster.reported_refusals import RECORDED, demands_amounts, lasts, refusal_in
from kschedx.model.cluster.revisions import revision_number
from kschedx.model.cluster.workload_progress import active_pods, is_behind, on_dead_nodes, unready
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.other_objects import seen_generation
from kschedx.model.snapshot.snapshot import Snapshot

ENDED: Final = "refusal-ended"
NO_REPLICA_SET: Final = "replica-set-refused"
_REPLICA_SET_ERROR: Final = "ReplicaSetCreateError"


class WorkloadState(Record):
    """The numbers of desired, existing and pending pods of a workload."""

    kind: str
    namespace: str
    name: str
    wanted: int
    existing: int
    """Number of the workload's pods that have not ended and are not being deleted."""
    pending: int
    """Number of the workload's existing pods that have no node."""
    not_created: tuple[NotCreated, ...] = ()
    """The reasons why pods are not created, as far as the snapshot shows them."""
    remark: Hidden[str] = ""
    """A clause on the number of desired pods, such as an aborted update; often empty."""

    @published
    def missing(self) -> int:
        """Number of desired pods that do not exist."""
        return max(0, self.wanted - self.existing)

    @published
    def message(self) -> str:
        """A sentence that says why pods are missing.

        It is empty if no pod is missing, or if the cause is unknown.
        """
        cause = self.main_cause
        if not self.missing or cause is None:
            return ""
        verb = inflect(self.missing, "is", "are")
        return (
            f"{self.missing} of {format_count(self.wanted, 'pod')} {verb} not created: "
            f"{cause.message}"
        )

    @property
    def main_cause(self) -> NotCreated | None:
        """The main reason why pods are not created, or None if no reason is known.

        A reason that kschedx worked out is preferred to the message of a ReplicaFailure condition.
        """
        return min(self.not_created, key=lambda cause: cause.code == RECORDED, default=None)


def workload_state(snapshot: Snapshot, workload: Workload, server: Release) -> WorkloadState:
    """Count the workload's pods, and find out why any missing ones are not created."""
    state = _state(snapshot, workload, pods_of(snapshot, workload), server)
    if state.existing and not (state.not_created or state.remark):
        admission = Admission(snapshot, server)
        for refusal in creation_refusals(next_pod_of(workload, admission), admission, workload):
            return replace(
                state, remark=f"the API server would refuse its next pod: {refusal.message}"
            )
    return state


def _state(
    snapshot: Snapshot, workload: Workload, all_pods: Iterable[Pod], server: Release
) -> WorkloadState:
    pods = active_pods(all_pods)
    wanted = _desired_pods(snapshot, workload)
    not_created: tuple[NotCreated, ...] = ()
    if workload.suspended:
        not_created = (NotCreated("suspended", f"the {workload.kind} is suspended"),)
    elif wanted > len(pods) or _lacks_daemon_pod(snapshot, workload, pods):
        not_created = _current(_obstacles(snapshot, workload, pods, server), workload, snapshot)
    elif workload.uses_replica_sets:
        not_created = _current(_without_replica_set(snapshot, workload), workload, snapshot)
    return WorkloadState(
        kind=workload.kind,
        namespace=workload.namespace,
        name=workload.name,
        wanted=wanted,
        existing=len(pods),
        pending=sum(pod.pending for pod in pods),
        not_created=not_created,
        remark=_remark(snapshot, workload),
    )


def _lacks_daemon_pod(snapshot: Snapshot, workload: Workload, pods: Sequence[Pod]) -> bool:
    """Return whether a DaemonSet is refused a pod that its status does not count.

    That is a surge pod, or its first pod: a controller that fails may never write the status.
    """
    has_no_status = workload.one_per_node and not (pods or seen_generation(workload))
    may_lack = workload.has_pods_to_update or has_no_status
    return may_lack and any(recorded_failures(snapshot, workload, pods))


def _current(
    causes: Iterable[NotCreated], item: Object, snapshot: Snapshot
) -> tuple[NotCreated, ...]:
    """Return each cause once.

    A report whose cause is gone only says so, if nothing else refuses.
    """
    found = []
    ended = []
    for cause in {cause.message: cause for cause in causes}.values():
        if cause.report is None or lasts(cause.report, item.namespace, snapshot) is not False:
            found.append(cause)
        else:
            was = refusal_in(cause.report).message
            ended.append(
                NotCreated(ENDED, f"its controller reported that {was}, which is no longer so")
            )
    is_refused = any(cause.report or isinstance(cause, CreationRefusal) for cause in found)
    return tuple(found) if is_refused else (*found, *ended[:1])


def _remark(snapshot: Snapshot, workload: Workload) -> str:
    if workload.update_state:
        return f"its update {workload.update_state}"
    users = [] if workload.replicas else users_of_template(workload, snapshot)
    names = join_names([f"{user.kind} {user.name}" for user in users])
    return f"its template is used by {names}, so ask about that" if users else ""


def troubled_workloads(
    snapshot: Snapshot, namespace: str | None, server: Release, selector: Selector = EVERYTHING
) -> Iterator[tuple[Workload | CronJob, Sequence[Pod], WorkloadState]]:
    """Yield the workloads that lack pods or may be stuck, each with its pods and its state.

    A CronJob stands for its Jobs. A workload that holds pods back on purpose is skipped. The run
    time is O(pods + workloads).
    """
    pods = pods_by_owner(snapshot)
    if snapshot.read(Pod):
        found = _suspects(snapshot, namespace, selector, pods)
    else:  # only a controller's report shows that pods are missing
        refused = refused_workloads(snapshot, namespace)
        labelled = (
            candidate
            for candidate in refused
            if selector.matches(template_of(candidate).metadata.labels)
        )
        found = {Owner.of(candidate): candidate for candidate in labelled}
    for owner, top in sorted(found.items()):
        if isinstance(top, CronJob):
            yield top, *state_of_cron_job(top, snapshot, server, pods)
            continue
        state = _state(snapshot, top, pods.get(owner, ()), server)
        if not state.not_created or not all(cause.expected for cause in state.not_created):
            yield top, pods.get(owner, ()), state


def _suspects(
    snapshot: Snapshot,
    namespace: str | None,
    selector: Selector,
    pods: Mapping[Owner | None, Sequence[Pod]],
) -> dict[Owner, Workload | CronJob]:
    """Return the top workloads that lack pods or may be stuck."""
    with_replica_sets = {owner_of(item.metadata) for item in snapshot.all(ReplicaSet).values()}
    found: dict[Owner, Workload | CronJob] = {}
    for item in (workload for kind in WORKLOADS for workload in snapshot.all(kind).values()):
        if namespace in (None, item.namespace) and selector.matches(item.template.metadata.labels):
            own_pods = pods.get(Owner.of(item), ())
            is_counted = Owner.of(item) in with_replica_sets  # its ReplicaSets say what it lacks
            lacks = not is_counted and item.desired_pods > len(active_pods(own_pods))
            if lacks or _may_be_stuck(item, own_pods, snapshot):
                top = cron_job_of(item, snapshot) or (item, *controller_chain(item, snapshot))[-1]
                found.setdefault(Owner.of(top), top)
    for cron in snapshot.all(CronJob).values():
        labels = cron.template.metadata.labels
        is_asked = namespace in (None, cron.namespace) and selector.matches(labels)
        if is_asked and latest_event(snapshot, cron, FAILED_CREATE):
            found.setdefault(Owner.of(cron), cron)
    return found


def refused_workloads(snapshot: Snapshot, namespace: str | None) -> list[Workload | CronJob]:
    """Return the top workloads that have fewer pods than they want, and a refusal on record."""
    pods = pods_by_owner(snapshot)
    found = dict[Owner, Workload | CronJob]()
    for item in (workload for kind in WORKLOADS for workload in snapshot.all(kind).values()):
        its_pods = active_pods(pods.get(Owner.of(item), ()))
        counted = max(len(its_pods), getattr(getattr(item, "status", None), "replicas", 0) or 0)
        is_short = item.desired_pods > counted and any(recorded_failures(snapshot, item, its_pods))
        if is_short or any(_without_replica_set(snapshot, item)):
            top = cron_job_of(item, snapshot) or (item, *controller_chain(item, snapshot))[-1]
            is_read = snapshot.get(type(top), f"{top.namespace}/{top.name}") is not None
            found.setdefault(Owner.of(top if is_read else item), top if is_read else item)
    for cron in snapshot.all(CronJob).values():
        if latest_event(snapshot, cron, FAILED_CREATE):
            found.setdefault(Owner.of(cron), cron)
    return [top for _, top in sorted(found.items()) if namespace in (None, top.namespace)]


def _may_be_stuck(item: Workload, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether a change of the workload may not take effect. Few pods are looked at."""
    if is_behind(item, pods, snapshot) or (item.has_ordinals and on_dead_nodes(pods, snapshot)):
        return True
    if not isinstance(item, Rollable):
        return False
    is_changing = item.is_rolling_out or len(pods) > item.desired_pods
    is_refused = any(_without_replica_set(snapshot, item)) or _lacks_daemon_pod(
        snapshot, item, pods
    )
    return (is_changing and bool(unready(pods))) or is_refused


def _desired_pods(snapshot: Snapshot, workload: Workload) -> int:
    sets = replica_sets_of(snapshot, workload)
    # In a rollout old and new pods exist side by side.
    wanted = workload.desired_pods
    return max(wanted, sum(item.replicas for item in sets)) if sets else wanted


def _obstacles(
    snapshot: Snapshot, workload: Workload, pods: Sequence[Pod], server: Release
) -> Iterator[NotCreated]:
    recorded = list(recorded_failures(snapshot, workload, pods))
    yield from (*recorded, *_without_replica_set(snapshot, workload))
    admission = Admission(snapshot, server)
    replayed = (
        *creation_refusals(next_pod_of(workload, admission), admission, workload),
        *next_quota_refusals(workload, pods, admission),
    )
    reports = [refused.report for refused in recorded if refused.report and refused.report.text]
    is_whole = not snapshot.unknown_fields_of(workload)
    if not is_whole or not snapshot.read(LimitRange, workload.namespace):
        for report in reports[:1]:
            replayed = tuple(
                refusal for refusal in replayed if _may_stand(refusal, report, is_whole=is_whole)
            )
    yield from replayed
    if workload.creates_pods_in_order:
        for pod in pods:
            if not pod.reports_ready:
                message = f"the next pod waits until {pod.name} is Ready (OrderedReady)"
                yield NotCreated("ordered-ready", message)
                return
    if workload.paused:
        yield NotCreated("paused", f"the {workload.kind} is paused")


def _may_stand(replayed: NotCreated, report: Reported, *, is_whole: bool) -> bool:
    """Return whether a replayed refusal counts beside a recorded one, which has seen all objects.

    A LimitRange that was not read may fill in the requests that a quota demands.
    """
    if replayed.code != refusal_in(report).code:
        return is_whole or (replayed.code == "resources-invalid" and " is invalid" in report.text)
    is_omission = isinstance(replayed, QuotaRefusal) and not replayed.need
    return not isinstance(replayed, QuotaRefusal) or is_omission == demands_amounts(report)


@cached_for_last
def finalized_objects(snapshot: Snapshot) -> Mapping[str, Object]:
    """Return one object with finalizers for each namespace, if possible with those of a product."""
    items = (item for of_kind in snapshot.objects.values() for item in of_kind.values())
    held = sorted(
        (item for item in items if item.metadata.finalizers),
        key=lambda item: any(
            "kubernetes.io/" not in finalizer for finalizer in item.metadata.finalizers
        ),
    )
    return {item.namespace: item for item in held}


def _without_replica_set(snapshot: Snapshot, workload: Workload) -> Iterator[NotCreated]:
    """Yield a reason if the API server has rejected the workload's new ReplicaSet."""
    stated = (
        condition for condition in workload.conditions if condition.reason == _REPLICA_SET_ERROR
    )
    reports = [Reported.of_condition(workload, each) for each in stated]
    if event := latest_event(snapshot, workload, _REPLICA_SET_ERROR):
        sets = replica_sets_of(snapshot, workload)
        is_undone = sets and isinstance(workload, Rollable) and not workload.is_rolling_out
        if not is_undone and _is_current(event, sets):
            reports.append(event)
    if reports:  # a saved condition may have no message
        yield NotCreated.reported(
            NO_REPLICA_SET, max(reports, key=lambda reported: bool(reported.text))
        )


def _is_current(failure: Reported, children: Iterable[Object]) -> bool:
    """Return whether a controller has created nothing since it reported a failure."""
    return all((item.metadata.creation_timestamp or "") < failure.seen_at for item in children)


def cron_job_of(item: Object, snapshot: Snapshot) -> CronJob | None:
    """Return the CronJob that owns a Job. If it was not read, the result has only its name."""
    owner = owner_of(item.metadata)
    if owner is None or owner.kind != CronJob.kind_name:
        return None
    stored = snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")
    return stored or CronJob(metadata=ObjectMeta(owner.name, owner.namespace))


def jobs_of(cron: PodOwner, snapshot: Snapshot) -> list[Job]:
    """Return the Jobs of a CronJob, the oldest first."""
    jobs = (job for job in snapshot.all(Job).values() if owner_of(job.metadata) == Owner.of(cron))
    return sorted(jobs, key=lambda job: (job.metadata.creation_timestamp or "", job.name))


def state_of_pods(
    item: Owner, pods: Iterable[Pod], parts: Sequence[WorkloadState] = (), lacking: int = 0
) -> WorkloadState:
    """Count the pods of an object that has no template. `parts` are the workloads that it owns."""
    own_pods = active_pods(pods)
    missing = max(lacking, sum(part.missing for part in parts))
    causes = {cause.message: cause for part in parts for cause in part.not_created}
    pending = sum(pod.pending for pod in own_pods)
    return WorkloadState(
        *item, len(own_pods) + missing, len(own_pods), pending, tuple(causes.values())
    )


def state_of_cron_job(
    cron: CronJob,
    snapshot: Snapshot,
    server: Release,
    by_owner: Mapping[Owner | None, Sequence[Pod]],
) -> tuple[list[Pod], WorkloadState]:
    """Return the pods of a CronJob's Jobs, and their state. `by_owner` has all pods."""
    jobs = [(job, by_owner.get(Owner.of(job), ())) for job in jobs_of(cron, snapshot)]
    parts = [_state(snapshot, job, job_pods, server) for job, job_pods in jobs if not job.has_ended]
    pods = [pod for _, job_pods in jobs for pod in job_pods]
    state = state_of_pods(Owner.of(cron), pods, parts)
    if state.missing and cron.spec.concurrency_policy == "Forbid":
        skips = f"skips later runs until Job {parts[0].name} ends"
        state = replace(state, remark=f"its concurrencyPolicy Forbid {skips}")
    event = latest_event(snapshot, cron, FAILED_CREATE)
    if event is not None and _is_current(event, (job for job, _ in jobs)):
        state = replace(
            state, not_created=_current([NotCreated.reported(RECORDED, event)], cron, snapshot)
        )
    return pods, state


def has_failure_on_record(snapshot: Snapshot, workload: Workload) -> bool:
    """Return whether a controller has reported a refusal.

    It does not look at pods, so it is fast.
    """
    failures = recorded_failures(snapshot, workload, ()), _without_replica_set(snapshot, workload)
    return any(map(any, failures))


def time_of_last_failure(snapshot: Snapshot, workload: Workload) -> str:
    """Return the timestamp of the latest report that a pod was refused; empty if none has one."""
    holders = workload, *replica_sets_of(snapshot, workload)
    events = filter(None, (latest_event(snapshot, holder, FAILED_CREATE) for holder in holders))
    conditions = (c for holder in holders for c in holder.conditions if c.type == "ReplicaFailure")
    times = *(e.seen_at for e in events), *(c.last_transition_time or "" for c in conditions)
    return max(times, default="")


def recorded_failures(
    snapshot: Snapshot, workload: Workload, pods: Sequence[Pod]
) -> Iterator[NotCreated]:
    """Yield the pod creation errors that the cluster reports for a workload and its ReplicaSets.

    They come from ReplicaFailure conditions or, if none has a message, from FailedCreate events.
    An event is outdated once a pod has been created after it.
    """
    # An older ReplicaSet may blame what the newest has corrected, and so may a Deployment's own
    # condition, which keeps its first message.
    sets = sorted(replica_sets_of(snapshot, workload), key=revision_number, reverse=True)
    is_rolling = sum(bool(each.replicas) for each in sets) > 1
    holders = (*sets, workload) if is_rolling else (workload, *sets)
    reports = [
        Reported.of_condition(holder, condition)
        for holder in holders
        for condition in holder.conditions
        if condition.type == "ReplicaFailure" and condition.status == "True"
    ]
    if not any(report.text for report in reports):  # a saved condition may have no message
        events = (latest_event(snapshot, holder, FAILED_CREATE) for holder in holders)
        newest = max((pod.metadata.creation_timestamp or "" for pod in pods), default="")
        reports = [e for e in events if e and (e.seen_at or newest) >= newest] or reports
    return (NotCreated.reported(RECORDED, report) for report in reports)
