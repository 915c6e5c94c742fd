"""The admission webhooks that are asked about a new pod, and whether they can answer."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import may_match
from kschedx.model.api.webhooks import (
    MutatingWebhookConfiguration,
    ValidatingWebhookConfiguration,
    Webhook,
)
from kschedx.model.cluster.ownership import pods_in_namespace
from kschedx.model.snapshot.snapshot import Snapshot

CONFIGURATIONS: Final = (MutatingWebhookConfiguration, ValidatingWebhookConfiguration)
_NAME_LABEL: Final = "kubernetes.io/metadata.name"


class ConfiguredWebhook(NamedTuple):
    """A webhook with the object that defines it."""

    configuration: MutatingWebhookConfiguration | ValidatingWebhookConfiguration
    webhook: Webhook


def _webhooks_in(snapshot: Snapshot) -> Iterator[ConfiguredWebhook]:
    for item in snapshot.all(MutatingWebhookConfiguration).values():
        yield from (ConfiguredWebhook(item, webhook) for webhook in item.webhooks)
    for other in snapshot.all(ValidatingWebhookConfiguration).values():
        yield from (ConfiguredWebhook(other, webhook) for webhook in other.webhooks)


def webhooks_named(name: str, snapshot: Snapshot) -> list[ConfiguredWebhook]:
    """Return the webhooks of a name. Each revision of Istio, for example, has the same names."""
    return [each for each in _webhooks_in(snapshot) if each.webhook.name == name]


def namespace_named(name: str, snapshot: Snapshot) -> Namespace | None:
    """Return a namespace as selectors see it, also one yet to be created; None if it is unread."""
    item = snapshot.get(Namespace, name)
    if item is None:
        is_listed = snapshot.read(Namespace) and snapshot.all(Namespace)
        if not is_listed or pods_in_namespace(snapshot.as_read or snapshot, name):
            return None
    labels = {_NAME_LABEL: name, **(item.labels if item else {})}
    return Namespace(metadata=ObjectMeta(name=name, labels=labels))


def selected_namespaces(webhook: Webhook, snapshot: Snapshot) -> Iterator[str]:
    """Yield the namespaces of the snapshot in which the webhook may be asked about new pods."""
    for name in snapshot.all(Namespace) if webhook.sees_new_pods else ():
        namespace = namespace_named(name, snapshot)
        if namespace and may_match(webhook.namespace_selector, namespace.labels):
            yield name


def is_asked(webhook: Webhook, pod: Pod, snapshot: Snapshot) -> bool | None:
    """Return whether the API server calls the webhook for a new pod; None if that is not known."""
    namespace = namespace_named(pod.namespace, snapshot)
    if not (webhook.sees_new_pods and webhook.selects(namespace, pod.labels)):
        return False
    is_open = namespace is None and webhook.selects_namespaces
    return None if is_open or webhook.match_conditions else True


def webhooks_of_service(key: str, pod: Pod, snapshot: Snapshot) -> list[ConfiguredWebhook]:
    """Return the webhooks that may refuse a new pod while a Service does not answer."""
    return [
        each
        for each in _webhooks_in(snapshot)
        if key and each.webhook.service == key and each.webhook.fails_closed
        if is_asked(each.webhook, pod, snapshot) is not False
    ]


def service_pods(key: str, snapshot: Snapshot) -> list[Pod]:
    """Return the pods that a Service selects; none if it was not read or has no selector."""
    service = snapshot.get(Service, key)
    if service is None or not service.spec.selector:
        return []
    pods = pods_in_namespace(snapshot, service.namespace)
    return [pod for pod in pods if selects(service, pod) and not pod.terminal]


def selects(service: Service, pod: Pod) -> bool:
    """Return whether a Service with a selector sends its requests to the pod."""
    return (
        service.spec.selector.items() <= pod.labels.items() and pod.namespace == service.namespace
    )


def has_endpoint(key: str, snapshot: Snapshot) -> bool:
    """Return whether a Service selects a Ready pod."""
    return any(pod.ready and not pod.terminating for pod in service_pods(key, snapshot))


def required_webhooks(snapshot: Snapshot) -> list[Webhook]:
    """Return the webhooks without whose answer the pods that they select are refused."""
    return [each for _, each in _webhooks_in(snapshot) if each.sees_new_pods and each.fails_closed]


def webhooks_without_endpoint(snapshot: Snapshot) -> list[Webhook]:
    """Return the webhooks that no new pod gets past, as none of their own pods is Ready."""
    return [
        webhook
        for webhook in required_webhooks(snapshot)
        if service_pods(webhook.service, snapshot) and not has_endpoint(webhook.service, snapshot)
    ]
