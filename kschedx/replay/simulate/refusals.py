"""All that refuses a new pod, apart from quotas: what a replay finds, and what controllers report.

A report is about one template at one time. So it may hold for a new pod, have ended, or be
uncertain.
"""

from collections.abc import Iterator
from functools import cache
from itertools import groupby
from typing import Any, NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import CHANGED_FIELDS, RESTART_ANNOTATION, Workload
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.named_objects import NAMED, names_in
from kschedx.model.cluster.ownership import Owner, template_of, templates_of
from kschedx.model.cluster.pod_creation import CreationRefusal, creation_refusals, dry_run_refusal
from kschedx.model.cluster.quotas import QuotaRefusal, replica_set_refusal
from kschedx.model.cluster.replayed_refusals import is_replayed
from kschedx.model.cluster.reported_refusals import RECORDED, WEBHOOK_FAILS, lasts, refusal_in
from kschedx.model.cluster.revisions import changes_since, revisions_of, template_changes
from kschedx.model.cluster.workload import NO_REPLICA_SET, has_failure_on_record, workload_state
from kschedx.model.cluster.workload_progress import has_unseen_change
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.unread_fields import REAL_POD
from kschedx.model.snapshot.events import short_workloads
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.failing_webhooks import FailingWebhooks


class _Record(NamedTuple):
    stored: Workload
    report: Reported
    refusal: CreationRefusal
    only: frozenset[Owner]
    """The older ReplicaSets that report it, if the newest one does not."""


class Refusals:
    """The reports are those of the cluster as it was read. Simulations with changes share them."""

    def __init__(self, snapshot: Snapshot, server: Release) -> None:
        self._snapshot = snapshot
        self._server = server
        self._record = cache(self._find)
        self._webhooks = cache(self._find_webhooks)

    def of(
        self, item: Object, admission: Admission, reporter: Owner | None = None
    ) -> Iterator[CreationRefusal]:
        """Yield what refuses the next pods of a workload, or a bare pod.

        `reporter` is another workload whose report applies, such as an earlier Job of a CronJob.
        """
        for template, _ in groupby(templates_of(item)):
            pod = next_pod_of(item, admission, template)
            yield from self.of_pod(pod, item, reporter or Owner.of(item), admission)

    def of_pod(
        self, pod: Pod, source: Object, owner: Owner, admission: Admission
    ) -> Iterator[CreationRefusal]:
        """Yield what refuses a pod of `owner`.

        `source` is the version or revision that it is of.
        """
        replayed = list(creation_refusals(pod, admission, source))
        yield from replayed
        tried = self._tried(owner, source, admission.snapshot)
        if tried and (tried.pod_refusal or tried.doubt):
            yield dry_run_refusal(tried.pod_refusal, tried.doubt)
        is_accepted = REAL_POD in pod.metadata.annotations or (tried and tried.pod)
        reported = None if is_accepted else self.reported(owner, source, admission.snapshot)
        if reported is not None and all(refusal.code != reported.code for refusal in replayed):
            yield reported
        if reported is None or reported.code != WEBHOOK_FAILS:
            yield from self._webhooks().refusals(pod, admission.snapshot)

    def _tried(self, owner: Owner, source: Object, now: Snapshot) -> Any:
        """Return the result of a dry run of the workload's pod, unless its template has changed."""
        tried = now.next_pods.get(owner)
        stored = tried and stored_workload(owner, self._snapshot)
        is_revision = isinstance(source, Revision) and Owner.of(source) != owner
        if not (tried and stored) or self._differs(stored, source, is_revision=is_revision):
            return None
        as_asked = Admission(self._snapshot.as_read or self._snapshot, self._server)
        return None if is_replayed(tried.pod_codes, stored, as_asked) else tried

    def reported(self, owner: Owner, source: Object, now: Snapshot) -> CreationRefusal | None:
        """Return the refusal that is reported for a workload, unless it has ended `now`."""
        if (record := self._record(owner)) is None:
            return None
        stored, report, refusal, only = record
        if (holds := lasts(report, owner.namespace, now)) is False:
            return None
        if refusal.code in NAMED:
            name = names_in(template_of(source).spec, source, now)[refusal.code]
            if name is not None:
                return refusal if name == refusal.name else None
        is_revision = isinstance(source, Revision) and Owner.of(source) != owner
        if is_revision and refusal.about == NO_REPLICA_SET:
            return None
        if refusal.code == WEBHOOK_FAILS:
            return refusal
        if only and Owner.of(source) not in only:
            return None
        is_same = bool(only) or not self._differs(stored, source, is_revision=is_revision)
        # The usage of a quota changes with each pod, and what a webhook adds to them is unknown.
        is_certain = bool(holds) and is_same and refusal.code != "quota-exceeded"
        return replace(refusal, is_certain=is_certain)

    def _differs(self, stored: Workload, source: Object, *, is_revision: bool) -> bool:
        """Return whether a template differs from the reported one by more than a restart."""
        template = template_of(source)
        if is_revision and isinstance(source, Revision):
            changes = changes_since(source, stored, self._snapshot)
        elif has_unseen_change(stored) or CHANGED_FIELDS in template.metadata.annotations:
            return True
        else:
            changes = template_changes(stored.template, template)
        return any(RESTART_ANNOTATION not in change.path for change in changes)

    def _find(self, owner: Owner) -> _Record | None:
        """Return what a workload's controller reports, unless the replay finds the same."""
        kind = WORKLOADS_BY_NAME.get(owner.kind)
        snapshot = self._snapshot
        stored = snapshot.get(kind, f"{owner.namespace}/{owner.name}") if kind else None
        if stored is None or not has_failure_on_record(snapshot, stored):
            return None
        causes = workload_state(snapshot, stored, self._server).not_created
        # A simulation counts the pods itself, so only the record tells of a wrong count.
        found = (
            each for each in causes if not (isinstance(each, QuotaRefusal) and each.is_miscounted)
        )
        replayed = {other.code for other in found if isinstance(other, CreationRefusal)}
        for cause in causes:
            if cause.report is not None:
                refusal = replace(refusal_in(cause.report), about=cause.code)
                is_counted = cause.code == NO_REPLICA_SET and self._is_full(refusal.name, owner)
                is_same = refusal.code in replayed or (replayed and refusal.code == RECORDED)
                only = self._older_reporters(stored) if cause.code == RECORDED else frozenset()
                return (
                    None if is_same or is_counted else _Record(stored, cause.report, refusal, only)
                )
        return None

    def _is_full(self, name: str, owner: Owner) -> bool:
        """Return whether the ReplicaSets in the snapshot use up this quota.

        A dump may lack some.
        """
        quota = self._snapshot.get(ResourceQuota, f"{owner.namespace}/{name}")
        sets = self._snapshot.all(ReplicaSet).values()
        count = sum(replica_set.namespace == owner.namespace for replica_set in sets)
        return replica_set_refusal(owner.namespace, count, filter(None, [quota])) is not None

    def _older_reporters(self, stored: Workload) -> frozenset[Owner]:
        sets = [
            revision
            for revision in revisions_of(stored, self._snapshot)
            if isinstance(revision, Workload)  # only these create pods, and so report refusals
        ]
        reporters = [
            replica_set
            for replica_set in sets
            if has_failure_on_record(self._snapshot, replica_set)
        ]
        is_older = reporters and reporters[0] is not sets[0] and sets[0].replicas
        return frozenset(map(Owner.of, reporters if is_older else ()))

    def _find_webhooks(self) -> FailingWebhooks:
        snapshot = self._snapshot
        # A Deployment repeats the report of its ReplicaSet.
        parents = () if snapshot.all(ReplicaSet) else snapshot.all(Deployment).values()
        short = sorted(map(Owner.of, (*short_workloads(snapshot), *parents)))
        records = filter(None, map(self._record, short))
        failed = ((e.stored, e.refusal) for e in records if e.refusal.code == WEBHOOK_FAILS)
        return FailingWebhooks(failed, snapshot)
