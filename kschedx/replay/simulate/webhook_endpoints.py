"""Simulates admission webhooks that refuse new pods once their own pods are gone.

If a webhook has `failurePolicy: Fail` and its Service has no endpoint, the API server refuses the
pods that the webhook matches. So a drain that evicts the only pod of a policy engine can block the
replacements of other evicted pods, or even its own. An endpoint is a pod of the Service that is
Ready and not being deleted.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import Record
from kschedx.model.api.core import Service
from kschedx.model.api.pod import Pod
from kschedx.model.api.webhooks import Webhook
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.reported_refusals import WEBHOOK_FAILS
from kschedx.model.cluster.admission.webhooks import (
    is_called_for,
    required_webhooks,
    selects,
    service_pods,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import CannotStart
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore


class EndpointRefusal(CreationRefusal, kw_only=True):
    """A refusal that ends as soon as the webhook has a Ready pod again."""


class ServedWebhook(Record):
    """A webhook that new pods must pass, and that has an endpoint when the simulation starts."""

    webhook: Webhook
    service: Service
    pods: tuple[str, ...]
    """The keys of the pods that are its endpoints at the start."""


def served_webhooks(snapshot: Snapshot) -> Iterator[ServedWebhook]:
    """Yield the webhooks that work now, but would refuse new pods if they lost their endpoints."""
    for webhook in required_webhooks(snapshot):
        pods = service_pods(webhook.service, snapshot)
        if ready := tuple(pod.key for pod in pods if pod.ready and not pod.terminating):
            yield ServedWebhook(webhook, snapshot.all(Service)[webhook.service], ready)


class WebhookEndpoints:
    """Tracks which webhooks have endpoints during one simulation."""

    def __init__(self, served: Sequence[ServedWebhook], store: ObjectStore) -> None:
        self._served = served
        self._store = store
        self.possibly_refused: list[tuple[LivePod, ServedWebhook]] = []
        """The new pods of a webhook itself that were admitted while it had no endpoint.

        In a real cluster the webhook may refuse such a pod, and then it never comes back.
        """
        self.interrupted: dict[str, ServedWebhook] = {}
        """The webhooks that had no endpoint when a pod was created, by their names."""

    def refusal(self, new: LivePod, snapshot: Snapshot) -> EndpointRefusal | None:
        """Return the refusal of a new pod by a webhook whose pods have all stopped; else None.

        A webhook's pod that is being deleted may still answer, so the new pod is admitted then. If
        the real webhook no longer answers, other workloads retry until it is back. Only the
        webhook's own replacement could be refused for good, so that pod is added to
        `possibly_refused`.
        """
        for served in self.without_endpoint():
            name = served.webhook.name
            self.interrupted[name] = served
            is_called = is_called_for(
                served.webhook, new.pod, snapshot
            )  # None if that is not known
            if is_called and not self._ready_pods(served):
                return _refusal_by(name)
            if is_called is not False and selects(served.service, new.pod):
                self.possibly_refused.append((new, served))
        return None

    def permanent_refusal(self, pod: Pod, snapshot: Snapshot) -> EndpointRefusal | None:
        """Return the refusal of a pod that would be created after the simulation; else None."""
        for served in self.without_endpoint():
            if is_called_for(served.webhook, pod, snapshot):
                return _refusal_by(served.webhook.name)
        return None

    def without_endpoint(self) -> Iterator[ServedWebhook]:
        """Yield the webhooks that have no endpoint at this moment."""
        for served in self._served:
            # Usually one of the original pods still serves, which saves a search of the namespace.
            original_pods = filter(None, map(self._store.pods.get, served.pods))
            if any(map(_can_serve, original_pods)):
                continue
            if not any(map(_can_serve, self._ready_pods(served))):
                yield served

    def is_endpoint(self, live: LivePod) -> bool:
        """Return whether the pod is an endpoint of any of the tracked webhooks."""
        if not _can_serve(live):
            return False
        return any(selects(served.service, live.pod) for served in self._served)

    def _ready_pods(self, served: ServedWebhook) -> list[LivePod]:
        """Return the Ready pods of the webhook's Service, including those being deleted."""
        pods = self._store.pods.in_namespace(served.service.namespace)
        return [live for live in pods if live.ready and selects(served.service, live.pod)]


def _refusal_by(name: str) -> EndpointRefusal:
    """Return the refusal by the webhook with this name."""
    return EndpointRefusal(WEBHOOK_FAILS, CannotStart.WEBHOOK_STOPPED.of(name), object_name=name)


def _can_serve(live: LivePod) -> bool:
    return live.ready and not live.terminating
