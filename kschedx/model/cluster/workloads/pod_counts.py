"""Counts a workload's desired, existing and pending pods, and explains the missing ones.

A Deployment that wants 3 pods and has 1 may have no Pending pod at all. The other two were never
created, for example because a quota is used up. `workload_state` gives the counts and the reasons
for one workload, and `troubled_workloads` finds all workloads that need such a look.

A reason is either *recorded*, which means that the controller has reported it in a condition or an
event, or *replayed*, which means that kschedx has repeated the API server's checks on the
workload's next pod.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import EVERYTHING, Selector
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.admission.new_claims import claim_limit_refusals
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    NotCreated,
    creation_refusals,
)
from kschedx.model.cluster.admission.quotas import (
    QuotaRefusal,
    claims_of_next_pod,
    next_quota_refusals,
)
from kschedx.model.cluster.admission.reported_refusals import (
    CREATION_REFUSED,
    quota_demands_amounts,
    refusal_in,
    refusal_still_applies,
)
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    controller_chain,
    owner_of,
    pods_by_owner,
    pods_of,
    replica_sets_of,
    template_of,
    users_of_template,
)
from kschedx.model.cluster.workloads.revisions import revision_number
from kschedx.model.cluster.workloads.workload_progress import (
    active_pods,
    is_controller_behind,
    pods_on_dead_nodes,
    started_unready_pods,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.other_objects import seen_generation
from kschedx.model.snapshot.retired import without_retired
from kschedx.model.snapshot.snapshot import Snapshot

REFUSAL_ENDED: Final = "refusal-ended"
"""The code for a reported refusal whose cause no longer exists."""
NO_REPLICA_SET: Final = "replica-set-refused"
"""The code for a workload whose new ReplicaSet the API server has rejected."""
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
    remark: str = ""
    """A clause on the number of desired pods, such as an aborted update; often empty."""

    @property
    def missing(self) -> int:
        """Number of desired pods that do not exist."""
        return max(0, self.wanted - self.existing)

    @property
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
    def has_certain_refusal(self) -> bool:
        """Whether kschedx has worked out a refusal of the pods, and not just read a report."""
        return any(isinstance(c, CreationRefusal) and c.is_certain for c in self.not_created)

    @property
    def main_cause(self) -> NotCreated | None:
        """The main reason why pods are not created, or None if no reason is known.

        A reason that kschedx worked out is preferred to the message of a ReplicaFailure condition.
        """
        return min(self.not_created, key=lambda cause: cause.code == CREATION_REFUSED, default=None)


def workload_state(snapshot: Snapshot, workload: Workload, server: Release) -> WorkloadState:
    """Count the workload's pods, and find out why any missing ones are not created."""
    state = _build_state(snapshot, workload, pods_of(snapshot, workload), server)
    if state.existing and not (state.not_created or state.remark):
        # Nothing is refused now, but the replacement of a pod might be.
        admission = Admission(snapshot, server)
        refusals = creation_refusals(next_pod_of(workload, admission), admission, workload)
        if refusal := next(refusals, None):
            remark = f"the API server would refuse its next pod: {refusal.message}"
            return replace(state, remark=remark)
    return state


def _build_state(
    snapshot: Snapshot, workload: Workload, all_pods: Iterable[Pod], server: Release
) -> WorkloadState:
    """Count the pods and explain missing ones. `all_pods` may include finished pods."""
    pods = active_pods(all_pods)
    wanted = _desired_pods(snapshot, workload)
    not_created: tuple[NotCreated, ...] = ()
    if workload.suspended:
        not_created = (NotCreated("suspended", f"the {workload.kind} is suspended"),)
    elif wanted > len(pods) or _lacks_daemon_pod(snapshot, workload, pods):
        causes = _reasons_not_created(snapshot, workload, pods, server)
        not_created = _current_causes(causes, workload, snapshot)
    elif workload.uses_replica_sets:
        # The old pods may all exist, while a rollout cannot even begin.
        causes = _replica_set_failures(snapshot, workload)
        not_created = _current_causes(causes, workload, snapshot)
    return WorkloadState(
        kind=workload.kind,
        namespace=workload.namespace,
        name=workload.name,
        wanted=wanted,
        existing=len(pods),
        pending=sum(pod.pending for pod in pods),
        not_created=not_created,
        remark=_remark_on_desired_pods(snapshot, workload),
    )


def _lacks_daemon_pod(snapshot: Snapshot, workload: Workload, pods: Sequence[Pod]) -> bool:
    """Return whether a DaemonSet is refused a pod that the counts in its status do not show.

    That is a surge pod, or its first pod: a controller that fails may never write the status.
    """
    has_no_status = workload.one_per_node and not (pods or seen_generation(workload))
    may_lack = workload.has_pods_to_update or has_no_status
    return may_lack and any(recorded_failures(snapshot, workload, pods))


def _current_causes(
    causes: Iterable[NotCreated], item: Object, snapshot: Snapshot
) -> tuple[NotCreated, ...]:
    """Drop the duplicate causes, and the recorded refusals that no longer apply.

    If no other refusal is left, the result gets a note that says that the recorded one has ended.
    """
    remaining = []
    ended = []
    by_message = {cause.message: cause for cause in causes}
    for cause in by_message.values():
        # A recorded refusal stays if it is unknown (None) whether it still applies.
        if (
            cause.reported_message is None
            or refusal_still_applies(cause.reported_message, item.namespace, snapshot) is not False
        ):
            remaining.append(cause)
        else:
            refusal = refusal_in(cause.reported_message)
            message = f"its controller reported that {refusal.message}, which is no longer so"
            ended.append(NotCreated(REFUSAL_ENDED, message))
    is_refused = any(
        cause.reported_message or isinstance(cause, CreationRefusal) for cause in remaining
    )
    if ended and not is_refused:
        remaining.append(ended[0])
    return tuple(remaining)


def _remark_on_desired_pods(snapshot: Snapshot, workload: Workload) -> str:
    """Return a clause that explains a surprising number of desired pods; usually empty."""
    if (
        workload.unfinished_update_text
    ):  # an Argo Rollout's unfinished update, such as "has been aborted"
        return f"its update {workload.unfinished_update_text}"
    # A Deployment without replicas may only hold the template for an Argo Rollout.
    users = [] if workload.replicas else users_of_template(workload, snapshot)
    names = join_names([f"{user.kind} {user.name}" for user in users])
    return f"its template is used by {names}, so ask about that" if users else ""


def troubled_workloads(
    snapshot: Snapshot, namespace: str | None, server: Release, selector: Selector = EVERYTHING
) -> Iterator[tuple[Workload | CronJob, Sequence[Pod], WorkloadState]]:
    """Yield the workloads that lack pods or may be stuck, each with its pods and its state.

    A `namespace` of None means all namespaces, and `selector` applies to the labels of the pod
    template. A CronJob stands for its Jobs. A workload that holds pods back on purpose is skipped.
    The run time is O(pods + workloads).
    """
    by_owner = pods_by_owner(snapshot)
    if snapshot.was_read(Pod):
        candidates = _troubled_candidates(snapshot, namespace, selector, by_owner)
    else:  # only a controller's report shows that pods are missing
        candidates = {
            Owner.of(refused): refused
            for refused in refused_workloads(snapshot, namespace)
            if selector.matches(template_of(refused).metadata.labels)
        }
    for owner, workload in sorted(candidates.items()):
        if isinstance(workload, CronJob):
            yield workload, *state_of_cron_job(workload, snapshot, server, by_owner)
            continue
        pods = by_owner.get(owner, ())
        state = _build_state(snapshot, workload, pods, server)
        is_deliberate = state.not_created and all(
            cause.is_deliberate for cause in state.not_created
        )
        if not is_deliberate:
            yield workload, pods, state


def _troubled_candidates(
    snapshot: Snapshot,
    namespace: str | None,
    selector: Selector,
    by_owner: Mapping[Owner | None, Sequence[Pod]],
) -> dict[Owner, Workload | CronJob]:
    """Return the topmost workloads that lack pods or may be stuck, by cheap tests only."""
    candidates: dict[Owner, Workload | CronJob] = {}
    for item in _all_workloads(snapshot):
        if namespace in (None, item.namespace) and selector.matches(item.template.metadata.labels):
            pods = by_owner.get(Owner.of(item), ())
            # If the workload has ReplicaSets, the loop counts the pods of each of those instead.
            has_too_few = item.desired_pods > len(active_pods(pods))
            lacks_pods = has_too_few and not replica_sets_of(snapshot, item)
            if lacks_pods or _may_be_stuck(item, pods, snapshot):
                top = _topmost_workload(item, snapshot)
                candidates.setdefault(Owner.of(top), top)
    for cron in snapshot.all(CronJob).values():
        labels = cron.template.metadata.labels
        is_selected = namespace in (None, cron.namespace) and selector.matches(labels)
        if is_selected and latest_event(snapshot, cron, FAILED_CREATE):
            candidates.setdefault(Owner.of(cron), cron)
    return candidates


def _all_workloads(snapshot: Snapshot) -> Iterator[Workload]:
    for kind in WORKLOADS:
        yield from without_retired(snapshot, kind).values()


def _topmost_workload(item: Workload, snapshot: Snapshot) -> Workload | CronJob:
    """Return the CronJob of a Job, the Deployment of a ReplicaSet and so on, or else `item`."""
    if cron_job := cron_job_of(item, snapshot):
        return cron_job
    controllers = controller_chain(item, snapshot)
    return controllers[-1] if controllers else item


def refused_workloads(snapshot: Snapshot, namespace: str | None) -> list[Workload | CronJob]:
    """Return the topmost workloads that lack pods, and whose controllers report a refusal.

    A `namespace` of None means all namespaces.
    """
    by_owner = pods_by_owner(snapshot)
    refused: dict[Owner, Workload | CronJob] = {}
    for item in _all_workloads(snapshot):
        pods = active_pods(by_owner.get(Owner.of(item), ()))
        # The snapshot may lack the pods, so also use `status.replicas`, if the kind has it.
        status = getattr(item, "status", None)
        existing = max(len(pods), getattr(status, "replicas", 0) or 0)
        has_refused_pods = item.desired_pods > existing and any(
            recorded_failures(snapshot, item, pods)
        )
        if has_refused_pods or any(_replica_set_failures(snapshot, item)):
            top = _topmost_workload(item, snapshot)
            if snapshot.get(type(top), f"{top.namespace}/{top.name}") is None:
                top = item  # the owner is known only by its name
            refused.setdefault(Owner.of(top), top)
    for cron in snapshot.all(CronJob).values():
        if latest_event(snapshot, cron, FAILED_CREATE):
            refused.setdefault(Owner.of(cron), cron)
    return [top for _, top in sorted(refused.items()) if namespace in (None, top.namespace)]


def _may_be_stuck(item: Workload, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether the workload may fail to reach its spec, even if it has enough pods."""
    if is_controller_behind(item, pods, snapshot):
        return True
    # A StatefulSet does not replace a pod until the old one is confirmed to be gone.
    if item.has_ordinals and pods_on_dead_nodes(pods, snapshot):
        return True
    if not isinstance(item, Rollable):
        return False
    if any(_replica_set_failures(snapshot, item)) or _lacks_daemon_pod(snapshot, item, pods):
        return True
    is_changing = item.is_rolling_out or len(pods) > item.desired_pods
    return is_changing and bool(started_unready_pods(pods))


def _desired_pods(snapshot: Snapshot, workload: Workload) -> int:
    replica_sets = replica_sets_of(snapshot, workload)
    # In a rollout, the old and the new ReplicaSets together may want more than the workload does.
    wanted = workload.desired_pods
    return max(wanted, sum(item.replicas for item in replica_sets)) if replica_sets else wanted


def _reasons_not_created(
    snapshot: Snapshot, workload: Workload, pods: Sequence[Pod], server: Release
) -> Iterator[NotCreated]:
    """Yield why the next pod is not created: recorded, replayed, and then deliberate reasons."""
    recorded = list(recorded_failures(snapshot, workload, pods))
    yield from (*recorded, *_replica_set_failures(snapshot, workload))

    admission = Admission(snapshot, server)
    replayed = (
        *creation_refusals(next_pod_of(workload, admission), admission, workload),
        *claim_limit_refusals(claims_of_next_pod(workload, pods), snapshot),
        *next_quota_refusals(workload, pods, admission),
    )
    # With incomplete input the replay may be wrong, so it must agree with the controller's message.
    reports = [
        failure.reported_message
        for failure in recorded
        if failure.reported_message and failure.reported_message.text
    ]
    has_all_fields = not snapshot.unknown_fields_of(workload)
    is_input_complete = has_all_fields and snapshot.was_read(LimitRange, workload.namespace)
    if reports and not is_input_complete:
        replayed = tuple(
            refusal
            for refusal in replayed
            if _is_credible(refusal, reports[0], has_all_fields=has_all_fields)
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


def _is_credible(replayed: NotCreated, report: ReportedMessage, *, has_all_fields: bool) -> bool:
    """Return whether a refusal from a replay on incomplete input is credible beside `report`.

    The report comes from the real API server, which has seen all objects. `has_all_fields` says
    whether the input has the whole workload.
    """
    if replayed.code != refusal_in(report).code:
        # Another reason than the reported one may only come from a field that the input omits.
        is_invalid_in_both = replayed.code == "resources-invalid" and " is invalid" in report.text
        return has_all_fields or is_invalid_in_both
    if not isinstance(replayed, QuotaRefusal):
        return True
    # A LimitRange that was not read may fill in the requests that a quota demands. So the two must
    # agree on whether the pod omits an amount, or needs too much.
    omits_amount = not replayed.requested_amount
    return omits_amount == quota_demands_amounts(report)


@cached_for_last
def finalizer_holders(snapshot: Snapshot) -> Mapping[str, Object]:
    """Return, for each namespace, an object whose finalizers may block the namespace's deletion.

    An object with a third-party finalizer is preferred to one with only those of Kubernetes.
    """
    items = (item for of_kind in snapshot.objects.values() for item in of_kind.values())
    with_finalizers = [item for item in items if item.metadata.finalizers]
    with_finalizers.sort(key=_has_third_party_finalizer)
    return {item.namespace: item for item in with_finalizers}  # the last of a namespace wins


def _has_third_party_finalizer(item: Object) -> bool:
    return any("kubernetes.io/" not in finalizer for finalizer in item.metadata.finalizers)


def _replica_set_failures(snapshot: Snapshot, workload: Workload) -> Iterator[NotCreated]:
    """Yield a reason if the API server has rejected the workload's new ReplicaSet."""
    reports = [
        ReportedMessage.of_condition(workload, condition)
        for condition in workload.conditions
        if condition.reason == _REPLICA_SET_ERROR
    ]
    if event := latest_event(snapshot, workload, _REPLICA_SET_ERROR):
        replica_sets = replica_sets_of(snapshot, workload)
        # The event stays after the change that needed the ReplicaSet has been undone.
        is_undone = replica_sets and isinstance(workload, Rollable) and not workload.is_rolling_out
        if not is_undone and _created_nothing_since(event, replica_sets):
            reports.append(event)
    if reports:
        # Prefer a report with a message. A condition in a saved snapshot may have none.
        best_report = max(reports, key=lambda report: bool(report.text))
        yield NotCreated.from_report(NO_REPLICA_SET, best_report)


def _created_nothing_since(failure: ReportedMessage, children: Iterable[Object]) -> bool:
    """Return whether all `children` of a controller are older than the failure that it reported."""
    return all((item.metadata.creation_timestamp or "") < failure.seen_at for item in children)


def cron_job_of(item: Object, snapshot: Snapshot) -> CronJob | None:
    """Return the CronJob that controls a Job; None for any other object.

    If the snapshot lacks that CronJob, the result is a stub with only its name and namespace.
    """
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
    """Return the state of an object that has pods but states no number, such as a CronJob.

    `parts` are the states of the workloads that it owns. `lacking` is a number of pods that the
    caller knows to be missing.
    """
    active = active_pods(pods)
    missing = max(lacking, sum(part.missing for part in parts))
    causes = {cause.message: cause for part in parts for cause in part.not_created}
    return WorkloadState(
        kind=item.kind,
        namespace=item.namespace,
        name=item.name,
        wanted=len(active) + missing,
        existing=len(active),
        pending=sum(pod.pending for pod in active),
        not_created=tuple(causes.values()),
    )


def state_of_cron_job(
    cron: CronJob,
    snapshot: Snapshot,
    server: Release,
    by_owner: Mapping[Owner | None, Sequence[Pod]],
) -> tuple[list[Pod], WorkloadState]:
    """Return the pods of a CronJob's Jobs, and their state. `by_owner` is from `pods_by_owner`."""
    jobs = [(job, by_owner.get(Owner.of(job), ())) for job in jobs_of(cron, snapshot)]
    parts = [
        _build_state(snapshot, job, job_pods, server) for job, job_pods in jobs if not job.has_ended
    ]
    pods = [pod for _, job_pods in jobs for pod in job_pods]
    state = state_of_pods(Owner.of(cron), pods, parts)
    if state.missing and cron.spec.concurrency_policy == "Forbid":
        remark = f"its concurrencyPolicy Forbid skips later runs until Job {parts[0].name} ends"
        state = replace(state, remark=remark)
    # On a CronJob, FailedCreate means that a whole Job was refused.
    event = latest_event(snapshot, cron, FAILED_CREATE)
    if event is not None and _created_nothing_since(event, (job for job, _ in jobs)):
        cause = NotCreated.from_report(CREATION_REFUSED, event)
        state = replace(state, not_created=_current_causes([cause], cron, snapshot))
    return pods, state


def has_failure_on_record(snapshot: Snapshot, workload: Workload) -> bool:
    """Return whether a controller has reported a refused pod or ReplicaSet of the workload.

    This does not look at pods, so it is fast.
    """
    if any(recorded_failures(snapshot, workload, ())):
        return True
    return any(_replica_set_failures(snapshot, workload))


def time_of_last_failure(snapshot: Snapshot, workload: Workload) -> str:
    """Return the timestamp of the latest report that a pod was refused; empty if none has one."""
    times = []
    for holder in (workload, *replica_sets_of(snapshot, workload)):
        if event := latest_event(snapshot, holder, FAILED_CREATE):
            times.append(event.seen_at)
        for condition in holder.conditions:
            if condition.type == "ReplicaFailure":
                times.append(condition.last_transition_time or "")
    return max(times, default="")


def recorded_failures(
    snapshot: Snapshot, workload: Workload, pods: Sequence[Pod]
) -> Iterator[NotCreated]:
    """Yield the pod creation errors that the cluster reports for a workload and its ReplicaSets.

    They come from ReplicaFailure conditions or, if none has a message, from FailedCreate events.
    An event is outdated once a pod has been created after it.
    """
    # During a rollout, the newest ReplicaSet's report comes first. An older ReplicaSet may blame
    # what the newest has corrected, and so may a Deployment's own condition, which keeps its first
    # message. A retired ReplicaSet wants no pod, so its report no longer holds.
    in_use = replica_sets_of(snapshot, workload, with_retired=False)
    replica_sets = sorted(in_use, key=revision_number, reverse=True)
    is_rolling_out = sum(bool(replica_set.replicas) for replica_set in replica_sets) > 1
    holders = (*replica_sets, workload) if is_rolling_out else (workload, *replica_sets)
    reports = [
        ReportedMessage.of_condition(holder, condition)
        for holder in holders
        for condition in holder.conditions
        if condition.type == "ReplicaFailure" and condition.status == "True"
    ]
    if not any(report.text for report in reports):  # a saved condition may have no message
        events = (latest_event(snapshot, holder, FAILED_CREATE) for holder in holders)
        last_created = max((pod.metadata.creation_timestamp or "" for pod in pods), default="")
        current_events = [
            event
            for event in events
            if event and (not event.seen_at or event.seen_at >= last_created)
        ]
        reports = current_events or reports
    return (NotCreated.from_report(CREATION_REFUSED, report) for report in reports)
