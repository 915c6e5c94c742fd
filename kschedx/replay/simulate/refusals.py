"""Finds the reasons why the API server would refuse a new pod, apart from a full quota.

There are three sources. kschedx replays admission itself, such as LimitRanges. A server-side dry
run may have tried the pod. And a controller may report a refusal in an event or a condition, such
as the denial by a webhook, which no replay can reproduce. A report is about one template at one
time, so for a new pod it may still hold, have ended, or be uncertain.
"""

import copy
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from itertools import groupby
from typing import Any, NamedTuple, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import (
    Workload,
)
from kschedx.model.cluster.admission.named_objects import (
    KINDS_BY_REFUSAL_CODE,
    names_by_refusal_code,
)
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    creation_refusals,
    dry_run_refusal,
    security_refusal,
)
from kschedx.model.cluster.admission.quotas import QuotaRefusal, replica_set_refusal
from kschedx.model.cluster.admission.replayed_refusals import replay_reproduces_refusal
from kschedx.model.cluster.admission.reported_refusals import (
    CREATION_REFUSED,
    WEBHOOK_FAILS,
    default_security_level,
    refusal_in,
    refusal_still_applies,
)
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.workloads.ownership import Owner, template_of, templates_of
from kschedx.model.cluster.workloads.pod_counts import (
    NO_REPLICA_SET,
    has_failure_on_record,
    workload_state,
)
from kschedx.model.cluster.workloads.revisions import changes_since, revisions_of, template_changes
from kschedx.model.cluster.workloads.workload_progress import has_unseen_change
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import traits_of
from kschedx.model.snapshot.events import workloads_lacking_pods
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.failing_webhooks import FailingWebhooks


class _ReportedRefusal(NamedTuple):
    """A refusal that a workload's controller reports, and that the replay does not find."""

    workload: Workload
    """The workload as it was read from the cluster."""
    report: ReportedMessage
    refusal: CreationRefusal
    older_reporters: frozenset[Owner]
    """The older ReplicaSets that report the refusal, if the newest does not; otherwise empty."""
    is_miscounted: bool
    """Whether the refusal comes from a quota whose status overstates the usage."""


class DeniedPods(NamedTuple):
    """A version of a workload whose pods a policy or a webhook certainly refuses."""

    workload: Workload
    reason: str

    def __hash__(self) -> int:
        return hash(self.reason)  # a workload has no hash


class Refusals:
    """Tells why new pods would be refused. All simulations of a cluster share one instance.

    Reports always come from `snapshot`, the cluster as it was read. The methods take the cluster in
    which the pod is created, which a change or a fix may have edited, as `admission` or `now`.
    """

    def __init__(self, snapshot: Snapshot, server: Release) -> None:
        self._snapshot = snapshot
        self._server = server
        self._report_for = cache(self._find_report)
        self._failing_webhooks = cache(self._find_failing_webhooks)
        self.denied: Mapping[Owner, DeniedPods] = {}
        """What only the written documents show, so that a first simulation has to find it."""

    def with_denied(self, denied: Iterable[DeniedPods]) -> Self:
        other = copy.copy(self)
        other.denied = {**self.denied, **{Owner.of(each.workload): each for each in denied}}
        return other

    def for_workload(
        self, item: Object, admission: Admission, reporter: Owner | None = None
    ) -> Iterator[CreationRefusal]:
        """Yield the refusals of a workload's next pods, or of a bare pod.

        `reporter` is another workload whose report applies, such as an earlier Job of a CronJob.
        """
        for template, _ in groupby(templates_of(item)):  # skips repetitions of a template
            pod = next_pod_of(item, admission, template)
            yield from self.for_pod(pod, item, reporter or Owner.of(item), admission)

    def for_pod(
        self, pod: Pod, source: Object, owner: Owner, admission: Admission
    ) -> Iterator[CreationRefusal]:
        """Yield the refusals of one new pod of the workload `owner`.

        `source` has the pod's template: it is a version of the workload, or one of its revisions.
        """
        replayed = list(creation_refusals(pod, admission, source))
        yield from replayed
        if (denied := self.denied.get(owner)) and not self._changes(denied.workload, source):
            yield dry_run_refusal(denied.reason, "")
            return
        dry_run = self._dry_run_result(owner, source, admission.snapshot)
        # The server has refused the pod, or its reply has left open whether it would.
        if dry_run and (dry_run.pod_refusal or dry_run.doubt):
            yield dry_run_refusal(dry_run.pod_refusal, dry_run.doubt)
        # If the real API server has just accepted the pod, an earlier report no longer holds.
        passed_dry_run = pod.metadata.facts.real_pod is not None or (dry_run and dry_run.pod)
        reported = None if passed_dry_run else self.reported(owner, source, admission.snapshot)
        if reported is not None and all(refusal.code != reported.code for refusal in replayed):
            yield reported
        if reported is None or reported.code != WEBHOOK_FAILS:
            # A webhook that fails for other workloads may fail for this one too.
            yield from self._failing_webhooks().refusals(pod, admission.snapshot)

    def _dry_run_result(self, owner: Owner, source: Object, now: Snapshot) -> Any:
        """Return the `DryRunResult` of creating one more pod of the workload.

        Return None if there was no dry run, if `source` has another template than the one that was
        tried, or if the replay finds the same refusal.
        """
        dry_run = now.next_pod_dry_runs.get(owner)
        if not dry_run:
            return None
        stored = stored_workload(owner, self._snapshot)
        is_revision = isinstance(source, Revision) and Owner.of(source) != owner
        if not stored or self._template_differs(stored, source, is_revision=is_revision):
            return None
        admission_as_read = Admission(self._snapshot.before_changes or self._snapshot, self._server)
        return (
            None
            if replay_reproduces_refusal(dry_run.pod_codes, stored, admission_as_read)
            else dry_run
        )

    def reported(self, owner: Owner, source: Object, now: Snapshot) -> CreationRefusal | None:
        """Return the refusal that the workload's controller reports, for a pod made from `source`.

        Return None if there is no report, if its cause has ended in the cluster `now`, or if it
        does not apply to that pod.
        """
        if (reported := self._report_for(owner)) is None:
            return None
        stored, report, refusal, older_reporters, is_miscounted = reported
        still_holds = refusal_still_applies(report, owner.namespace, now)  # None if that is unknown
        # The usage of a new quota is counted from the objects that exist.
        is_recounted = is_miscounted and self._is_recreated(
            f"{owner.namespace}/{refusal.object_name}", now
        )
        if still_holds is False or is_recounted:
            return None
        if refusal.code in KINDS_BY_REFUSAL_CODE:
            # A missing PriorityClass, RuntimeClass or ServiceAccount stops the pods that name it.
            name = names_by_refusal_code(template_of(source).spec, source, now)[refusal.code]
            if name is not None:  # it is None if the input does not show the ServiceAccount
                return refusal if name == refusal.object_name else None
        is_revision = isinstance(source, Revision) and Owner.of(source) != owner
        if is_revision and refusal.object_or_resource == NO_REPLICA_SET:
            return None  # only the new ReplicaSet was refused, and this one exists
        if refusal.code == WEBHOOK_FAILS:
            return refusal  # a webhook that does not answer fails for any template
        if older_reporters and Owner.of(source) not in older_reporters:
            return None  # the report is only about other, older templates
        has_same_template = bool(older_reporters) or not self._template_differs(
            stored, source, is_revision=is_revision
        )
        # The usage of a quota changes with each pod, and what a webhook adds to them is unknown.
        is_certain = bool(still_holds) and has_same_template and refusal.code != "quota-exceeded"
        level = default_security_level(report, stored, now, self._server)
        if level is not None and (traits := traits_of(source, now)) is not None:
            # The report shows the level, so any other template can be tested against it.
            rules = level.rules_violated_by(traits)
            if not rules:
                return None
            refusal = replace(security_refusal(level, traits, rules), reported_message=report)
        return replace(refusal, is_certain=is_certain)

    def _is_recreated(self, quota_key: str, now: Snapshot) -> bool:
        """Return whether a quota of the input has been deleted, and perhaps created again."""
        old = self._snapshot.get(ResourceQuota, quota_key)
        new = now.get(ResourceQuota, quota_key)
        return old is not None and (new is None or new.metadata.uid != old.metadata.uid)

    def _changes(self, workload: Workload, source: Object) -> bool:
        """Return whether `source` has another template than `workload`, in the fields of pods."""
        if isinstance(source, Revision) and Owner.of(source) != Owner.of(workload):
            return bool(changes_since(source, workload, self._snapshot))
        return bool(template_changes(workload.template, template_of(source)))

    def _template_differs(self, stored: Workload, source: Object, *, is_revision: bool) -> bool:
        """Return whether `source` has another template than `stored`, apart from a restart."""
        template = template_of(source)
        facts = template.metadata.facts
        if is_revision and isinstance(source, Revision):
            changes = changes_since(source, stored, self._snapshot)
        elif has_unseen_change(stored) or facts.changed_fields or facts.restored_revision:
            # Either the controller's status is about an earlier spec, or a field has changed that
            # kschedx does not keep, such as `env`.
            return True
        else:
            changes = template_changes(stored.template, template)
        return bool(changes)

    def _find_report(self, owner: Owner) -> _ReportedRefusal | None:
        """Return the refusal that a workload's controller reports.

        Return None if it reports none, or if the replay finds the same refusal by itself.
        """
        kind = WORKLOADS_BY_NAME.get(owner.kind)
        snapshot = self._snapshot
        stored = snapshot.get(kind, f"{owner.namespace}/{owner.name}") if kind else None
        if stored is None or not has_failure_on_record(snapshot, stored):
            return None
        causes = workload_state(snapshot, stored, self._server).not_created
        replayed_codes: set[str] = set()
        miscounted_quotas: set[str] = set()
        for cause in causes:
            # A simulation counts the pods itself, so it cannot find a refusal that comes from a
            # wrong count in the quota's status.
            if isinstance(cause, QuotaRefusal) and cause.is_miscounted:
                miscounted_quotas.add(cause.object_name)
            elif isinstance(cause, CreationRefusal):
                replayed_codes.add(cause.code)
        for cause in causes:
            if cause.reported_message is None:
                continue
            refusal = replace(refusal_in(cause.reported_message), object_or_resource=cause.code)
            is_replica_set_quota = cause.code == NO_REPLICA_SET and self._replica_sets_fill_quota(
                refusal.object_name, owner
            )
            # CREATION_REFUSED is the code of a report of no known kind, which any replayed refusal
            # may explain.
            is_explained = refusal.code in replayed_codes or (
                bool(replayed_codes) and refusal.code == CREATION_REFUSED
            )
            older = self._older_reporters(stored) if cause.code == CREATION_REFUSED else frozenset()
            if is_explained or is_replica_set_quota:
                return None
            is_miscounted = (
                refusal.code == "quota-exceeded" and refusal.object_name in miscounted_quotas
            )
            return _ReportedRefusal(stored, cause.reported_message, refusal, older, is_miscounted)
        return None

    def _replica_sets_fill_quota(self, quota_name: str, owner: Owner) -> bool:
        """Return whether the snapshot's ReplicaSets use up a quota in the namespace of `owner`.

        If so, a simulation finds the refusal by itself. It does not if a dump lacks some of them.
        """
        quota = self._snapshot.get(ResourceQuota, f"{owner.namespace}/{quota_name}")
        count = len(self._snapshot.in_namespace(ReplicaSet, owner.namespace))
        return replica_set_refusal(owner.namespace, count, filter(None, [quota])) is not None

    def _older_reporters(self, stored: Workload) -> frozenset[Owner]:
        """Return the older ReplicaSets that report a refusal, if the newest one creates its pods.

        The refusal is then about the old templates alone. Otherwise return an empty set.
        """
        replica_sets = [
            revision
            for revision in revisions_of(stored, self._snapshot)  # the newest first
            if isinstance(revision, Workload)  # only these create pods, and so report refusals
        ]
        reporters = [
            replica_set
            for replica_set in replica_sets
            if has_failure_on_record(self._snapshot, replica_set)
        ]
        if not reporters:
            return frozenset()
        newest = replica_sets[0]
        if reporters[0] is newest or not newest.replicas:
            return frozenset()
        return frozenset(map(Owner.of, reporters))

    def _find_failing_webhooks(self) -> FailingWebhooks:
        """Collect the failed webhook calls that the controllers of all workloads report."""
        snapshot = self._snapshot
        # A Deployment repeats the report of its ReplicaSet, so it is needed only without those.
        deployments = () if snapshot.all(ReplicaSet) else snapshot.all(Deployment).values()
        owners = sorted(map(Owner.of, (*workloads_lacking_pods(snapshot), *deployments)))
        reports = filter(None, map(self._report_for, owners))
        failed_calls = (
            (reported.workload, reported.refusal)
            for reported in reports
            if reported.refusal.code == WEBHOOK_FAILS
        )
        return FailingWebhooks(failed_calls, snapshot)
