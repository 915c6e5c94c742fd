"""Predicts whether an admission webhook that is down will refuse a new pod.

A webhook with `failurePolicy: Fail` that does not answer blocks every pod that it is called for. So
if one controller reports "failed calling webhook", the rollout of another workload may get stuck
too. This module applies such reports to other pods, unless the cluster shows that the webhook has
worked since. Timestamps are compared as strings, and an empty one is unknown.
"""

from collections.abc import Iterable, Iterator
from functools import cache

from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.reported_refusals import WEBHOOK_FAILS, refusal_still_applies
from kschedx.model.cluster.admission.webhooks import (
    WEBHOOK_CONFIGURATION_KINDS,
    is_called_for,
    webhooks_named,
    webhooks_without_endpoint,
)
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, pods_in_namespace
from kschedx.model.cluster.workloads.pod_counts import time_of_last_failure
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import Unknown


class _FailedCall(Record):
    """A controller's report that a call to a webhook has failed in one namespace."""

    refusal: CreationRefusal
    namespace: str
    at: str
    """The timestamp of the latest report; empty if it has none."""


class FailingWebhooks:
    """The webhooks that fail in the cluster as it was read."""

    def __init__(
        self, reported: Iterable[tuple[Workload, CreationRefusal]], snapshot: Snapshot
    ) -> None:
        """`reported` has each workload whose controller reports a failed call, and the refusal."""
        self._snapshot = snapshot
        calls = (
            _FailedCall(
                replace(refusal, reporting_workload=str(_top_workload_of(workload))),
                workload.namespace,
                time_of_last_failure(snapshot, workload),
            )
            for workload, refusal in reported
        )
        oldest_first = sorted(calls, key=lambda call: call.at)
        latest = {(call.refusal.object_name, call.namespace): call for call in oldest_first}
        self._calls = list(latest.values())
        """The latest failed call for each webhook and namespace."""
        self._without_endpoint = webhooks_without_endpoint(snapshot)
        self._time_of_last_answer = cache(self._find_time_of_last_answer)

    def refusals(self, pod: Pod, now: Snapshot) -> Iterator[CreationRefusal]:
        """Yield at most one refusal of a new pod, a certain one if possible.

        `now` is the cluster in which the pod is created, which a change or a fix may have edited.
        """
        reported = list(filter(None, (self._apply_report(call, pod, now) for call in self._calls)))
        if reported:
            yield max(reported, key=lambda refusal: refusal.is_certain)
            return
        if not self._without_endpoint:
            return
        # A webhook has no Ready pod, but no report applies. The refusal is not certain, because the
        # webhook's own pod may be about to start.
        for webhook in webhooks_without_endpoint(now):
            if is_called_for(webhook, pod, now) is not False:  # it is called, or that is unknown
                message = Unknown.WEBHOOK_NOT_READY.of(webhook.name, webhook.service)
                yield CreationRefusal(
                    WEBHOOK_FAILS, message, object_name=webhook.name, is_certain=False
                )
                return

    def _apply_report(self, call: _FailedCall, pod: Pod, now: Snapshot) -> CreationRefusal | None:
        """Return the refusal that a reported failure predicts for `pod`; None if there is none."""
        refusal = call.refusal
        report = call.refusal.reported_message
        if report is None or not refusal_still_applies(report, call.namespace, now):
            return None
        if webhooks := [webhook for _, webhook in webhooks_named(refusal.object_name, now)]:
            # `is_called_for` returns None if it is unknown whether the webhook is called.
            is_called = {
                is_called_for(webhook, pod, now) for webhook in webhooks if webhook.fails_closed
            }
            if is_called <= {False}:
                return None  # surely no webhook with `failurePolicy: Fail` is called for the pod
            if call.at and call.at < self._time_of_last_answer(refusal.object_name):
                return None  # the webhook has admitted a pod since the failure
            # The report does not say which of several configurations it is about.
            configurations = {item.name for item, _ in webhooks_named(refusal.object_name, now)}
            return replace(refusal, is_certain=True in is_called and len(configurations) == 1)

        # Without the webhook's configuration, it is unknown which pods it is called for.
        configurations_were_read = all(map(self._snapshot.was_read, WEBHOOK_CONFIGURATION_KINDS))
        if pod.namespace != call.namespace and configurations_were_read:
            return None  # nothing suggests that the failure reaches beyond its own namespace
        last_creation = _latest_creation_time(pods_in_namespace(self._snapshot, pod.namespace))
        if call.at and call.at < last_creation:
            return None  # the pod's namespace has got a new pod since the failure
        return replace(refusal, is_certain=False)

    def _find_time_of_last_answer(self, webhook_name: str) -> str:
        """Return the creation time of the newest pod that the webhook must have admitted.

        Return "" if no such pod is newer than the earliest failed call.
        """
        snapshot = self._snapshot
        webhooks = [webhook for _, webhook in webhooks_named(webhook_name, snapshot)]
        earliest_failure = min(call.at for call in self._calls)
        admitted_pods = []
        for pod in snapshot.all(Pod).values():
            is_newer = (pod.metadata.creation_timestamp or "") > earliest_failure
            if is_newer and any(is_called_for(webhook, pod, snapshot) for webhook in webhooks):
                admitted_pods.append(pod)
        return _latest_creation_time(admitted_pods)


def _top_workload_of(workload: Workload) -> Owner:
    """Return the Deployment of a ReplicaSet, and otherwise the workload itself."""
    if workload.holds_one_revision and (parent := owner_of(workload.metadata)):
        return parent
    return Owner.of(workload)


def _latest_creation_time(pods: Iterable[Pod]) -> str:
    return max((pod.metadata.creation_timestamp or "" for pod in pods), default="")
