"""Finds the validating admission webhooks that may refuse the evictions of a drain.

A snapshot of the cluster shows which webhooks the API server calls, but not what they answer. If a
webhook such as Strimzi's Drain Cleaner sees a pod's eviction, the answer must therefore name it as
a doubt, even though the simulated drain completes.
"""

from typing import Final

from kschedx.base.words import noun_and_names
from kschedx.changes.scenarios.pods import name_pods
from kschedx.model.api.core import Namespace
from kschedx.model.api.webhooks import ValidatingWebhookConfiguration, Webhook
from kschedx.model.ecosystem.operator_budgets import EVICTION_WEBHOOKS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_EVICTION: Final = "pods/eviction"
_WILDCARDS: Final = frozenset({"*/*", "pods/*", "*/eviction"})


def eviction_webhooks(world: World, *, general: bool = False) -> dict[str, list[LivePod]]:
    """Return, by webhook name, the evicted pods of a simulation that the webhook is asked about.

    By default, only webhooks that are aimed at evictions count. With `general`, only those count
    that see all kinds of requests, as the webhooks of policy engines do.
    """
    hooks: list[Webhook] = []
    for configuration in world.snapshot.all(ValidatingWebhookConfiguration).values():
        hooks += [
            hook for hook in configuration.webhooks if _has_eviction_rule(hook, general=general)
        ]
    if not hooks:
        return {}
    evicted = [event.pod for event in world.events if event.facts.get("why") == "evicted"]
    pods_by_hook = {
        hook.name: [live for live in evicted if _is_asked(hook, live, world)] for hook in hooks
    }
    return {name: pods_by_hook[name] for name in sorted(pods_by_hook) if pods_by_hook[name]}


def _has_eviction_rule(hook: Webhook, *, general: bool) -> bool:
    """Return whether the webhook has a rule that matches evictions, and is `general` or is not.

    A rule is general if it matches evictions only by a wildcard, or also lists the resource "*".
    """
    for rule in hook.rules:
        # An eviction is a CREATE request for the subresource pods/eviction.
        if not rule.matches_core_creations:
            continue
        if _EVICTION in rule.resources:
            is_general = "*" in rule.resources
        elif _WILDCARDS.intersection(rule.resources):
            is_general = True
        else:
            continue
        if is_general == general:
            return True
    return False


def _is_asked(hook: Webhook, live: LivePod, world: World) -> bool:
    """Return whether the webhook has a say in the eviction of this pod."""
    namespace = world.snapshot.get(Namespace, live.pod.namespace)
    # Some well-known webhooks see every eviction, but refuse only those of pods with one label.
    required_label = EVICTION_WEBHOOKS.get(hook.name)
    if required_label is not None and required_label not in live.pod.labels.items():
        return False
    # The objectSelector sees the Eviction object, which does not have the pod's labels.
    return hook.selects(namespace, {})


def name_webhooks_and_pods(world: World) -> tuple[str, str]:
    """Return words for the webhooks that are asked about evictions, and words for their pods.

    An example is ("webhook a.example.com", "2 pods of Deployment shop/web"). Both are empty if no
    webhook is asked.
    """
    pods_by_hook = eviction_webhooks(world)
    pod_names = name_pods((live for pods in pods_by_hook.values() for live in pods), world)
    hook_names = noun_and_names("webhook", list(pods_by_hook)) if pods_by_hook else ""
    return hook_names, pod_names
