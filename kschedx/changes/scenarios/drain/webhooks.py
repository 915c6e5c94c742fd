"""The admission webhooks that may refuse a drain's evictions. No snapshot shows their answers."""

from collections.abc import Iterator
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
    """Return the webhooks that are asked about a simulation's evictions, each with its pods.

    The `general` ones are those of policy engines, which are asked about all kinds of requests.
    """
    configurations = world.snapshot.all(ValidatingWebhookConfiguration).values()
    hooks = [h for each in configurations for h in each.webhooks if general in _rule_kinds(h)]
    evicted = [e.pod for e in (world.events if hooks else ()) if e.facts.get("why") == "evicted"]
    asked = {h.name: [live for live in evicted if _is_asked(h, live, world)] for h in hooks}
    return {name: asked[name] for name in sorted(asked) if asked[name]}


def _rule_kinds(hook: Webhook) -> Iterator[bool]:
    """Yield for each rule that matches evictions whether it is a general one."""
    for rule in (rule for rule in hook.rules if rule.has_creations):
        if _EVICTION in rule.resources:
            yield "*" in rule.resources
        elif _WILDCARDS.intersection(rule.resources):
            yield True


def _is_asked(hook: Webhook, live: LivePod, world: World) -> bool:
    namespace = world.snapshot.get(Namespace, live.pod.namespace)
    label = EVICTION_WEBHOOKS.get(hook.name)
    # The object of the request is the Eviction, which does not have the pod's labels.
    return (label is None or label in live.pod.labels.items()) and hook.selects(namespace, {})


def webhook_names(world: World) -> tuple[str, str]:
    """Name the webhooks that are asked about evictions, and their pods; empty if there are none."""
    asked = eviction_webhooks(world)
    pods = name_pods((live for pods in asked.values() for live in pods), world)
    return noun_and_names("webhook", list(asked)) if asked else "", pods
