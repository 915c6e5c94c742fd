"""Finds the admission webhooks that are called for a new pod, and whether they can answer.

If a webhook has `failurePolicy: Fail` (it "fails closed") and its Service has no Ready pod, the API
server refuses every pod that the webhook selects. That can explain why a workload has no pods, or
why evicting the webhook's own pods is dangerous. A Service is identified by its key,
"namespace/name".
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from kschedx.model.api.core import Namespace, Service
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import may_match
from kschedx.model.api.webhooks import (
    MutatingAdmissionPolicy,
    MutatingWebhookConfiguration,
    ValidatingWebhookConfiguration,
    Webhook,
)
from kschedx.model.cluster.workloads.ownership import pods_in_namespace, pods_with_labels
from kschedx.model.snapshot.snapshot import Snapshot

WEBHOOK_CONFIGURATION_KINDS: Final = (MutatingWebhookConfiguration, ValidatingWebhookConfiguration)
_NAME_LABEL: Final = "kubernetes.io/metadata.name"
"""The label with a namespace's own name, which the API server sets on every namespace."""


class ConfiguredWebhook(NamedTuple):
    """A webhook with the object that defines it."""

    configuration: MutatingWebhookConfiguration | ValidatingWebhookConfiguration
    webhook: Webhook


def webhooks_in(snapshot: Snapshot) -> Iterator[ConfiguredWebhook]:
    """Yield all webhooks, in the order in which the API server calls them."""
    for mutating in snapshot.all(MutatingWebhookConfiguration).values():
        yield from (ConfiguredWebhook(mutating, webhook) for webhook in mutating.webhooks)
    for validating in snapshot.all(ValidatingWebhookConfiguration).values():
        yield from (ConfiguredWebhook(validating, webhook) for webhook in validating.webhooks)


def webhooks_named(name: str, snapshot: Snapshot) -> list[ConfiguredWebhook]:
    """Return all webhooks with this name. There may be several, as with revisions of Istio."""
    return [entry for entry in webhooks_in(snapshot) if entry.webhook.name == name]


def namespace_named(name: str, snapshot: Snapshot) -> Namespace | None:
    """Return a namespace with the labels that a namespaceSelector sees; None if they are unknown.

    A namespace that does not exist yet gets only the label with its name.
    """
    stored = snapshot.get(Namespace, name)
    if stored is None:
        are_namespaces_read = snapshot.was_read(Namespace) and snapshot.lacks_namespace(name)
        # A namespace that has pods does exist, so the snapshot only lacks its object.
        if not are_namespaces_read or pods_in_namespace(snapshot.before_changes or snapshot, name):
            return None
    labels = {_NAME_LABEL: name, **(stored.labels if stored else {})}
    return Namespace(metadata=ObjectMeta(name=name, labels=labels))


def selected_namespaces(webhook: Webhook, snapshot: Snapshot) -> Iterator[str]:
    """Yield the namespaces of the snapshot in which the webhook may be asked about new pods."""
    if not webhook.matches_new_pods:
        return
    for name in snapshot.all(Namespace):
        namespace = namespace_named(name, snapshot)
        if namespace and may_match(webhook.namespace_selector, namespace.labels):
            yield name


def is_called_for(webhook: Webhook, pod: Pod, snapshot: Snapshot) -> bool | None:
    """Return whether the API server calls the webhook for a new pod; None if that is not known."""
    namespace = namespace_named(pod.namespace, snapshot)
    if not (webhook.matches_new_pods and webhook.selects(namespace, pod.labels)):
        return False
    needs_unknown_labels = namespace is None and webhook.selects_namespaces
    if needs_unknown_labels or webhook.match_conditions:  # matchConditions are not evaluated here
        return None
    return True


def mutators_of(pod: Pod, snapshot: Snapshot) -> list[Object]:
    """Return the webhook configurations and admission policies that may change a new pod."""
    mutators: list[MutatingWebhookConfiguration | MutatingAdmissionPolicy] = [
        *snapshot.all(MutatingWebhookConfiguration).values(),
        *snapshot.all(MutatingAdmissionPolicy).values(),
    ]
    return [
        mutator
        for mutator in mutators
        if any(is_called_for(webhook, pod, snapshot) is not False for webhook in mutator.webhooks)
    ]


def webhooks_of_service(key: str, pod: Pod, snapshot: Snapshot) -> list[ConfiguredWebhook]:
    """Return the webhooks that may refuse the new `pod` while the Service `key` does not answer."""
    if not key:  # it would match the webhooks that have a URL instead of a Service
        return []
    webhooks = []
    for entry in webhooks_in(snapshot):
        needs_service = entry.webhook.service == key and entry.webhook.fails_closed
        if needs_service and is_called_for(entry.webhook, pod, snapshot) is not False:
            webhooks.append(entry)
    return webhooks


def service_pods(key: str, snapshot: Snapshot) -> list[Pod]:
    """Return the unfinished pods that a Service selects.

    The list is empty if the Service is not in the snapshot, or has no selector.
    """
    service = snapshot.get(Service, key)
    if service is None or not service.spec.selector:
        return []
    pods = pods_with_labels(snapshot, service.namespace, service.spec.selector)
    return [pod for pod in pods if not pod.terminal]


def selects(service: Service, pod: Pod) -> bool:
    """Return whether a Service with a selector sends its requests to the pod."""
    has_labels = service.spec.selector.items() <= pod.labels.items()
    return has_labels and pod.namespace == service.namespace


def has_endpoint(key: str, snapshot: Snapshot) -> bool:
    """Return whether a Service selects a Ready pod."""
    return any(pod.ready and not pod.terminating for pod in service_pods(key, snapshot))


def why_service_fails(webhook: Webhook, service: Service | None) -> str:
    """Return a clause if this Service, or its absence, keeps the webhook from being called."""
    if service is None:
        return f"its Service {webhook.service} does not exist"
    port = webhook.port
    ports = {each.port for each in service.spec.ports}
    if port and ports and port not in ports and service.spec.type != "ExternalName":
        return f"its Service {webhook.service} has no port {port}"
    return ""


def why_unreachable(webhook: Webhook, snapshot: Snapshot) -> str:
    """Return a clause if the input shows that a webhook has no endpoint; else empty."""
    key = webhook.service
    namespace = key.partition("/")[0]
    service = snapshot.get(Service, key)
    if service is None:
        is_known = key and (
            snapshot.was_read(Service, namespace) or snapshot.lacks_namespace(namespace)
        )
        return why_service_fails(webhook, None) if is_known else ""
    if why := why_service_fails(webhook, service):
        return why
    has_pods = service.spec.selector and service.spec.type != "ExternalName"
    sees_pods = snapshot.was_read(Pod, namespace) and not snapshot.coverage.lacks_pods
    if has_pods and sees_pods and not has_endpoint(key, snapshot):
        return f"its Service {key} has no Ready pod"
    return ""


def required_webhooks(snapshot: Snapshot) -> list[Webhook]:
    """Return the webhooks that are called for new pods and fail closed."""
    return [
        webhook
        for _, webhook in webhooks_in(snapshot)
        if webhook.matches_new_pods and webhook.fails_closed
    ]


def webhooks_without_endpoint(snapshot: Snapshot) -> list[Webhook]:
    """Return the webhooks that fail closed, and whose Service has pods but no Ready one."""
    return [
        webhook
        for webhook in required_webhooks(snapshot)
        if service_pods(webhook.service, snapshot) and not has_endpoint(webhook.service, snapshot)
    ]
