"""WebhookEndpoints: a working webhook fails once a simulation takes its last Ready pod away."""

from collections.abc import Iterator, Sequence

from kschedx.base.record import Record
from kschedx.model.api.core import Service
from kschedx.model.api.pod import Pod
from kschedx.model.api.webhooks import Webhook
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.reported_refusals import WEBHOOK_FAILS
from kschedx.model.cluster.webhooks import is_asked, required_webhooks, selects, service_pods
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import CannotStart
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore


class EndpointRefusal(CreationRefusal, kw_only=True):
    """A refusal that ends as soon as the webhook has a Ready pod again."""


class ServedWebhook(Record):
    """A webhook that new pods must pass, and that has a Ready pod at the start."""

    webhook: Webhook
    service: Service
    pods: tuple[str, ...]


def served_webhooks(snapshot: Snapshot) -> Iterator[ServedWebhook]:
    """Yield the webhooks that would refuse new pods if their own were gone."""
    for webhook in required_webhooks(snapshot):
        pods = service_pods(webhook.service, snapshot)
        if ready := tuple(pod.key for pod in pods if pod.ready and not pod.terminating):
            yield ServedWebhook(webhook, snapshot.all(Service)[webhook.service], ready)


class WebhookEndpoints:
    """Follows the pods of the served webhooks through one simulation."""

    def __init__(self, served: Sequence[ServedWebhook], store: ObjectStore) -> None:
        self._served = served
        self._store = store
        self.doubted: list[tuple[LivePod, ServedWebhook]] = []
        """The pods that were admitted, although their webhook may have refused them for good."""
        self.interrupted: dict[str, None] = {}
        """The names of the webhooks that had no endpoint when a pod was created."""

    def refusal(self, new: LivePod, snapshot: Snapshot) -> EndpointRefusal | None:
        """Return the refusal of a pod by a webhook whose pods have all stopped.

        A pod that is being deleted may still answer. Any other workload tries again until the
        webhook is back, so only the webhook's own replacement depends on that race.
        """
        for served in self.without_endpoint():
            name = served.webhook.name
            self.interrupted[name] = None
            asked = is_asked(served.webhook, new.pod, snapshot)
            if asked and not self._ready_pods(served):
                return _refusal_by(name)
            if asked is not False and selects(served.service, new.pod):
                self.doubted.append((new, served))
        return None

    def lasting_refusal(self, pod: Pod, snapshot: Snapshot) -> EndpointRefusal | None:
        """Return the refusal of a pod that is created once nothing moves any more."""
        for served in self.without_endpoint():
            if is_asked(served.webhook, pod, snapshot):
                return _refusal_by(served.webhook.name)
        return None

    def without_endpoint(self) -> Iterator[ServedWebhook]:
        for served in self._served:
            first = filter(None, map(self._store.pods.get, served.pods))  # usually one of them
            if not (any(map(_serves, first)) or any(map(_serves, self._ready_pods(served)))):
                yield served

    def is_endpoint(self, live: LivePod) -> bool:
        return _serves(live) and any(selects(each.service, live.pod) for each in self._served)

    def _ready_pods(self, served: ServedWebhook) -> list[LivePod]:
        pods = self._store.pods.in_namespace(served.service.namespace)
        return [live for live in pods if live.ready and selects(served.service, live.pod)]


def _refusal_by(name: str) -> EndpointRefusal:
    return EndpointRefusal(WEBHOOK_FAILS, CannotStart.WEBHOOK_STOPPED.of(name), name=name)


def _serves(live: LivePod) -> bool:
    return live.ready and not live.terminating
