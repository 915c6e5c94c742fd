"""FailingWebhooks: a webhook that does not answer refuses every new pod that it is asked about."""

from collections.abc import Iterable, Iterator
from functools import cache

from kschedx.base.record import Record, replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner, owner_of, pods_in_namespace
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.reported_refusals import WEBHOOK_FAILS, lasts
from kschedx.model.cluster.webhooks import (
    CONFIGURATIONS,
    is_asked,
    webhooks_named,
    webhooks_without_endpoint,
)
from kschedx.model.cluster.workload import time_of_last_failure
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import Unknown


class _FailedCall(Record):
    refusal: CreationRefusal
    namespace: str
    at: str
    """The timestamp of the latest report; empty if it has none."""


class FailingWebhooks:
    """The webhooks that fail in the cluster as it was read."""

    def __init__(
        self, reported: Iterable[tuple[Workload, CreationRefusal]], snapshot: Snapshot
    ) -> None:
        """`reported` has the workloads whose controllers report a failed call."""
        self._snapshot = snapshot
        calls = (
            _FailedCall(
                replace(refusal, reporter=str(_workload_of(item))),
                item.namespace,
                time_of_last_failure(snapshot, item),
            )
            for item, refusal in reported
        )
        latest = {(c.refusal.name, c.namespace): c for c in sorted(calls, key=lambda c: c.at)}
        self._calls = list(latest.values())
        self._without_endpoint = webhooks_without_endpoint(snapshot)
        self._last_answer = cache(self._find_last_answer)

    def refusals(self, pod: Pod, now: Snapshot) -> Iterator[CreationRefusal]:
        """Yield at most one refusal of a new pod. `now` is the cluster with a change or a fix."""
        found = [*filter(None, (self._refusal(call, pod, now) for call in self._calls))]
        if found:
            yield max(found, key=lambda refusal: refusal.is_certain)
            return
        # No controller has tried yet, and the webhook's own pod may be about to start.
        for webhook in webhooks_without_endpoint(now) if self._without_endpoint else ():
            if is_asked(webhook, pod, now) is not False:
                message = Unknown.WEBHOOK_NOT_READY.of(webhook.name, webhook.service)
                yield CreationRefusal(WEBHOOK_FAILS, message, name=webhook.name, is_certain=False)
                return

    def _refusal(self, call: _FailedCall, pod: Pod, now: Snapshot) -> CreationRefusal | None:
        refusal = call.refusal
        report = call.refusal.report
        if report is None or not lasts(report, call.namespace, now):
            return None
        if named := [webhook for _, webhook in webhooks_named(refusal.name, now)]:
            asked = {is_asked(webhook, pod, now) for webhook in named if webhook.fails_closed}
            if asked <= {False} or "" < call.at < self._last_answer(refusal.name):
                return None
            # The report does not say which of several configurations it is about.
            configurations = {item.name for item, _ in webhooks_named(refusal.name, now)}
            return replace(refusal, is_certain=True in asked and len(configurations) == 1)
        is_unread = not all(map(self._snapshot.read, CONFIGURATIONS))
        if pod.namespace != call.namespace and not is_unread:
            return None
        newest = _newest(pods_in_namespace(self._snapshot, pod.namespace))
        return None if "" < call.at < newest else replace(refusal, is_certain=False)

    def _find_last_answer(self, name: str) -> str:
        """Return when the newest pod was created that a webhook must have admitted."""
        snapshot = self._snapshot
        named = [webhook for _, webhook in webhooks_named(name, snapshot)]
        since = min(call.at for call in self._calls)
        pods = (pod for pod in snapshot.all(Pod).values() if _newest([pod]) > since)
        return _newest(pod for pod in pods if any(is_asked(each, pod, snapshot) for each in named))


def _workload_of(item: Workload) -> Owner:
    return (item.holds_one_revision and owner_of(item.metadata)) or Owner.of(item)


def _newest(pods: Iterable[Pod]) -> str:
    return max((pod.metadata.creation_timestamp or "" for pod in pods), default="")
