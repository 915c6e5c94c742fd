"""Admission webhooks and policies: which requests they see, but not what they do with them.

Upstream: api/admissionregistration/v1 (v1.35.4).
"""

from collections.abc import Mapping

from kschedx.api.meta import LabelSelector, Object, Struct
from kschedx.api.selectors import may_match


class WebhookRule(Struct, frozen=True):
    operations: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()

    @property
    def has_creations(self) -> bool:
        return not {"CREATE", "*"}.isdisjoint(self.operations)


class Webhook(Struct, frozen=True):
    name: str = ""
    rules: tuple[WebhookRule, ...] = ()
    namespace_selector: LabelSelector | None = None
    object_selector: LabelSelector | None = None

    def selects(self, namespace: Object | None, labels: Mapping[str, str]) -> bool:
        """Return whether it may be asked about an object. An unread namespace is None."""
        in_namespace = namespace is None or may_match(self.namespace_selector, namespace.labels)
        return in_namespace and may_match(self.object_selector, labels)

    @property
    def sees_new_pods(self) -> bool:
        rules = (rule for rule in self.rules if rule.has_creations)
        return any(not {"pods", "*", "*/*"}.isdisjoint(rule.resources) for rule in rules)


class ValidatingWebhookConfiguration(Object, frozen=True, kw_only=True):
    webhooks: tuple[Webhook, ...] = ()


class MutatingWebhookConfiguration(Object, frozen=True, kw_only=True):
    webhooks: tuple[Webhook, ...] = ()


class MatchResources(Struct, frozen=True):
    resource_rules: tuple[WebhookRule, ...] = ()
    namespace_selector: LabelSelector | None = None
    object_selector: LabelSelector | None = None


class MutatingPolicySpec(Struct, frozen=True):
    match_constraints: MatchResources = MatchResources()


class MutatingAdmissionPolicy(Object, frozen=True, kw_only=True):
    spec: MutatingPolicySpec = MutatingPolicySpec()

    @property
    def webhooks(self) -> tuple[Webhook, ...]:
        """The policy as a webhook that sees the same requests. Its bindings may narrow them."""
        match = self.spec.match_constraints
        selectors = match.namespace_selector, match.object_selector
        return (Webhook(self.name, match.resource_rules, *selectors),)
