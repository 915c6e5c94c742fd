"""API types for admission webhooks and policies, and tests of which requests they receive.

kschedx cannot know what a webhook does with a request. It can tell whether a webhook would be
called, for example for a new pod, and so whether that webhook may change or refuse the pod.

Upstream: api/admissionregistration/v1 (v1.35.4).
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from kschedx.model.api.meta import LabelSelector, Object
from kschedx.model.api.selectors import EXISTS, IN, may_match
from kschedx.model.api.struct import Struct


class AdmissionRequest(NamedTuple):
    """A request to the API server, as far as the rules of policies and webhooks select by it."""

    operation: str
    group: str
    resources: Collection[str]
    """The possible spellings of the resource's name."""
    namespace: str
    name: str = ""
    """The object's name; empty if a controller will choose it."""
    subresource: str = ""


class WebhookRule(Struct, frozen=True):
    operations: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()
    api_groups: tuple[str, ...] = ()
    scope: str = ""

    def matches_request(self, request: AdmissionRequest) -> bool:
        """Return whether the rule matches the operation and the resource of a request."""
        if {request.operation, "*"}.isdisjoint(self.operations):
            return False
        if self.scope == ("Cluster" if request.namespace else "Namespaced"):
            return False
        resources = set()
        for entry in self.resources:
            resource, _, subresource = entry.partition("/")
            if subresource in (request.subresource, "*"):
                resources.add(resource)
        names_resource = not resources.isdisjoint(request.resources)
        if not self.api_groups:
            # Older snapshot files lack the groups. A wildcard may then be meant for another group.
            return names_resource
        matches_group = not {request.group, "*"}.isdisjoint(self.api_groups)
        return matches_group and (names_resource or "*" in resources)

    @property
    def matches_core_creations(self) -> bool:
        """Whether the rule matches creations in the core group, which has pods and evictions."""
        # Older snapshot files lack the groups.
        is_of_core = not self.api_groups or not {"", "*"}.isdisjoint(self.api_groups)
        return is_of_core and not {"CREATE", "*"}.isdisjoint(self.operations)


class WebhookService(Struct, frozen=True):
    namespace: str = ""
    name: str = ""
    port: int = 0
    """The server fills in 443, so it is 0 only in a manifest or an older snapshot."""


class WebhookClientConfig(Struct, frozen=True):
    service: WebhookService | None = None


class MatchCondition(Struct, frozen=True):
    """A condition that narrows the requests of a webhook. Its CEL expression is not read."""

    name: str = ""


class Webhook(Struct, frozen=True):
    name: str = ""
    rules: tuple[WebhookRule, ...] = ()
    namespace_selector: LabelSelector | None = None
    object_selector: LabelSelector | None = None
    match_conditions: tuple[MatchCondition, ...] = ()
    failure_policy: str = ""
    client_config: WebhookClientConfig | None = None

    @property
    def fails_closed(self) -> bool:
        """Whether a request is refused if the call fails, which is the default."""
        return self.failure_policy != "Ignore"

    @property
    def service(self) -> str:
        """The Service that is called, as "namespace/name"; empty if the webhook has a URL."""
        service = self.client_config and self.client_config.service
        return f"{service.namespace}/{service.name}" if service else ""

    @property
    def port(self) -> int:
        """The port of the Service; 0 if it is not known."""
        service = self.client_config and self.client_config.service
        return service.port if service else 0

    @property
    def selects_namespaces(self) -> bool:
        """Whether the webhook has a namespace selector that is not empty."""
        return self.namespace_selector not in (None, LabelSelector())

    @property
    def is_opt_in(self) -> bool:
        """Whether the webhook is called only for namespaces or objects with a certain label."""
        for selector in (self.namespace_selector, self.object_selector):
            if selector is None:
                continue
            operators = (expression.operator for expression in selector.match_expressions)
            if selector.match_labels or any(operator in (IN, EXISTS) for operator in operators):
                return True
        return False

    def selects(self, namespace: Object | None, labels: Mapping[str, str]) -> bool:
        """Return whether the webhook's selectors may match an object with these labels.

        `namespace` is the object's Namespace. None means that it could not be read, and so may
        match.
        """
        in_namespace = namespace is None or may_match(self.namespace_selector, namespace.labels)
        return in_namespace and may_match(self.object_selector, labels)

    @property
    def matches_new_pods(self) -> bool:
        """Whether one of the webhook's rules matches the creation of a pod."""
        rules = (rule for rule in self.rules if rule.matches_core_creations)
        return any(not {"pods", "*", "*/*"}.isdisjoint(rule.resources) for rule in rules)


class ValidatingWebhookConfiguration(Object, frozen=True, kw_only=True):
    webhooks: tuple[Webhook, ...] = ()


class MutatingWebhookConfiguration(Object, frozen=True, kw_only=True):
    webhooks: tuple[Webhook, ...] = ()


class PolicyRule(WebhookRule, frozen=True):
    resource_names: tuple[str, ...] = ()


class MatchResources(Struct, frozen=True):
    resource_rules: tuple[PolicyRule, ...] = ()
    namespace_selector: LabelSelector | None = None
    object_selector: LabelSelector | None = None
    exclude_resource_rules: tuple[PolicyRule, ...] = ()

    def matches_request(self, request: AdmissionRequest) -> bool:
        """Return whether the rules may match a request. Without any rule, all requests match."""
        for rule in self.exclude_resource_rules:
            has_name = not rule.resource_names or request.name in rule.resource_names
            if has_name and rule.matches_request(request):
                return False
        for rule in self.resource_rules:
            names_others = rule.resource_names and request.name not in ("", *rule.resource_names)
            if not names_others and rule.matches_request(request):
                return True
        return not self.resource_rules


class PolicySpec(Struct, frozen=True):
    match_constraints: MatchResources = MatchResources()


class AdmissionPolicy(Object, frozen=True, kw_only=True):
    """Base class of the admission policies, which use CEL in place of a webhook server."""

    spec: PolicySpec = PolicySpec()

    @property
    def webhooks(self) -> tuple[Webhook, ...]:
        """One webhook that matches the same requests, so that both can be handled alike.

        The policy's bindings may narrow the requests further.
        """
        constraints = self.spec.match_constraints
        webhook = Webhook(
            name=self.name,
            rules=constraints.resource_rules,
            namespace_selector=constraints.namespace_selector,
            object_selector=constraints.object_selector,
        )
        return (webhook,)


class MutatingAdmissionPolicy(AdmissionPolicy, frozen=True, kw_only=True):
    pass


class PolicyExpression(Struct, frozen=True):
    expression: str = ""
    message: str = ""


class PolicyVariable(Struct, frozen=True):
    name: str = ""
    expression: str = ""


class ValidatingPolicySpec(PolicySpec, frozen=True):
    """A snapshot file has one validation in place of all expressions: the fields that they read."""

    match_conditions: tuple[PolicyExpression, ...] = ()
    variables: tuple[PolicyVariable, ...] = ()
    validations: tuple[PolicyExpression, ...] = ()
    """An older snapshot has none, and in a redacted one their expressions are empty."""


class ValidatingAdmissionPolicy(AdmissionPolicy, frozen=True, kw_only=True):
    spec: ValidatingPolicySpec = ValidatingPolicySpec()


class PolicyBindingSpec(Struct, frozen=True):
    policy_name: str = ""
    validation_actions: tuple[str, ...] = ()
    match_resources: MatchResources = MatchResources()


class ValidatingAdmissionPolicyBinding(Object, frozen=True, kw_only=True):
    spec: PolicyBindingSpec = PolicyBindingSpec()

    @property
    def denies(self) -> bool:
        """Whether a request that fails the policy is refused, and not only warned of or logged."""
        return "Deny" in self.spec.validation_actions
