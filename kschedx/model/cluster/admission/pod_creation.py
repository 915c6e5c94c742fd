"""The reasons why the API server rejects a new pod.

When a Deployment wants 3 pods and has none, there is no Pending pod to explain: the pods were never
created. This module repeats the API server's checks on the workload's next pod, and yields a
`CreationRefusal` for each check that fails, such as "PriorityClass high does not exist". Quotas are
checked in `quotas.py`, and `mutations/new_pod.py` makes the pod.

Upstream: plugin/pkg/admission/{limitranger,priority,runtimeclass,security,serviceaccount},
pkg/apis/core/validation ValidateResourceRequirements (v1.35.4).
Differences: none.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.additions import Addition
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.policy import (
    LimitRange,
    LimitRangeItem,
)
from kschedx.model.api.quantity import (
    Quantity,
    format_exact,
    from_thousandths,
    to_milli,
)
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.cluster.admission.critical_pods import lacks_quota_for_system_class
from kschedx.model.cluster.admission.named_objects import (
    KINDS_BY_REFUSAL_CODE,
    named_object_exists,
    names_by_refusal_code,
)
from kschedx.model.cluster.admission.pod_level_resources import pod_level_problems
from kschedx.model.cluster.mutations.addition import additions_of, is_injected
from kschedx.model.cluster.mutations.injection import container_with_net_admin
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.scheduling.accounting import (
    Accounting,
    Amounts,
    is_extended_resource,
    pod_limits,
    pod_requests,
    to_thousandths,
)
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.wording.round_amounts import round_amounts
from kschedx.model.cluster.workloads.ownership import template_of
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import (
    SecurityLevel,
    SecurityRule,
    Traits,
    traits_of,
)
from kschedx.model.snapshot.snapshot import Snapshot

_DELIBERATE_CODES: Final = ("ordered-ready", "paused", "suspended")
"""The codes for pods that a controller deliberately does not create yet, such as "paused"."""
_NET_ADMIN_TRAITS: Final = frozenset({("adds-non-default", ""), ("adds", "")})
"""The traits (settings that Pod Security looks at) of a container that adds NET_ADMIN."""


class NotCreated(Record):
    """A reason why a desired pod of a workload has not been created."""

    code: str
    message: str
    clause: str = ""
    """Another wording of `message` for an answer's first sentence; empty if none is needed."""
    object_name: str = ""
    """The object that is missing or at fault, such as a PriorityClass or a LimitRange."""
    reported_message: ReportedMessage | None = None
    """The controller's condition or event that states this reason; None if kschedx derived it."""

    @classmethod
    def from_report(cls, code: str, report: ReportedMessage) -> Self:
        """Return a reason whose message quotes a controller's condition or event."""
        message = ": ".join(filter(None, (report.reason, report.text)))
        return cls(code, message, reported_message=report)

    @property
    def is_deliberate(self) -> bool:
        """Whether the pods are held back on purpose."""
        return self.code in _DELIBERATE_CODES


class CreationRefusal(NotCreated, kw_only=True):
    """A reason why the API server rejects a new pod."""

    object_or_resource: str = ""
    """The object or resource at fault. It tells apart two rejections that have the same `code`."""
    is_certain: bool = True
    """False if the rejection is only likely, such as one reported for an earlier pod."""
    claim: str = ""
    """The name of the refused claim, which the pod needs; empty if the pod itself is refused."""
    pod_field: tuple[str, ...] = ()
    """The keys of the field at fault below the pod's spec; empty if the code says which it is."""
    admission_additions: tuple[Addition, ...] = ()
    """The changes by mutating admission, such as an injected sidecar, that are at fault too."""
    injected_container: str = ""
    """The name of the injected container that is at fault; empty if the template is at fault."""
    reporting_workload: str = ""
    """The workload whose controller made `reported_message`; empty if it is the pod's own."""

    @property
    def refused_noun(self) -> str:
        """What the controller cannot create, for a sentence such as "its new pod is refused"."""
        return "pod"

    def with_container_at_fault(self, pod: Pod, container: str) -> Self:
        """Return a copy that records whether admission injected or changed the faulty container.

        `container` is the name of that container, or empty if no single container is at fault.
        """
        injected = container if is_injected(pod, container) else ""
        additions = tuple(
            addition
            for addition in additions_of(pod)
            if container and addition.container == container
        )
        return replace(self, admission_additions=additions[:1], injected_container=injected)

    @property
    def not_checked_reason(self) -> str:
        """A clause on why the workload counts as not checked, for a refusal that is not certain."""
        if self.reported_message is None:
            return self.message
        controller = (
            f"the controller of {self.reporting_workload}"
            if self.reporting_workload
            else "its controller"
        )
        return f"{controller} reports that {self.message}, which a replay cannot test"


class ResourceRefusal(CreationRefusal, kw_only=True):
    """A rejection because of a request or limit."""

    container: str
    """The container's name; empty if the sum of all containers is rejected."""
    resource: str
    side: str
    """The field that is at fault: "requests" or "limits"."""
    accepted_amounts: Mapping[str, Quantity]
    """The amounts that would end this rejection, by field: "requests" or "limits".

    Setting either field to its amount is enough.
    """
    violation_text: str = ""
    """What violates a LimitRange, such as "container web has a memory limit of 6Gi"."""
    bound_text: str = ""
    """What the violated LimitRange allows, such as "the maximum is 2Gi"."""


class SecurityRefusal(CreationRefusal, kw_only=True):
    """A rejection by Pod Security. The field `name` holds the level, such as "restricted"."""

    traits: Traits
    """The pod's settings that Pod Security looks at."""
    violated_rules: tuple[SecurityRule, ...]
    """The rules of the level that the pod violates."""
    violations_text: str
    """The violations as the API server lists them, such as "hostPort, seccompProfile"."""
    accepting_level: str
    """The strictest level that would accept the pod: "baseline" or "privileged"."""

    @property
    def only_lacks_fields(self) -> bool:
        """Whether the pod has nothing that is forbidden, and only omits required fields."""
        return all(rule.is_required for rule in self.violated_rules)


def creation_refusals(pod: Pod, admission: Admission, source: Object) -> Iterator[CreationRefusal]:
    """Yield the reasons, other than quotas, why the API server would reject a new pod.

    `pod` already has the defaults and injected containers that admission gives it. `source` is the
    workload or revision whose template the pod has, or the manifest of a bare pod.
    """
    yield from namespace_deletion_refusals(admission.snapshot, pod.namespace)
    if invalid := pod.metadata.facts.pod_refusal:
        yield CreationRefusal("pod-invalid", invalid, object_or_resource="invalid")
    yield from _missing_object_refusals(pod, source, admission.snapshot)
    yield from _priority_refusals(pod, admission)
    if lacks_quota_for_system_class(pod, admission.snapshot):
        yield _system_class_refusal(pod)
    yield from _runtime_class_refusals(pod, template_of(source).spec, admission.snapshot)
    yield from _pod_security_refusals(pod, admission, source)
    limit_ranges = admission.limit_ranges.get(pod.namespace, ())
    for refusal in invalid_resources(pod):
        # The refused limit may be a LimitRange's default, which the user's manifest does not show.
        range_name = _limit_range_with_default(refusal, template_of(source), limit_ranges)
        blamed = replace(refusal, object_name=range_name).with_container_at_fault(
            pod, refusal.container
        )
        if range_name and blamed.injected_container:
            blamed = replace(blamed, clause=_describe_default_limit(blamed))
        yield blamed
    for problem in pod_level_problems(pod, admission.release):
        path = ("resources", *problem.path)
        yield CreationRefusal(
            "pod-invalid", problem.message, object_or_resource=".".join(path), pod_field=path
        )
    for limit_range in limit_ranges:
        for item in limit_range.spec.limits:
            yield from _limit_range_refusals(
                pod, limit_range.name, item, Accounting.of(admission.release)
            )


def dry_run_refusal(refusal: str, doubt: str) -> CreationRefusal:
    """Return the refusal for a pod that did not pass a dry run on the real API server.

    `refusal` says why the server rejected the pod. If it is empty, the dry run gave no answer:
    `doubt` then says why, and the result is not certain.
    """
    message = refusal or f"the API server may refuse its pods: {doubt}"
    return CreationRefusal(
        "pod-invalid", message, object_or_resource="invalid", is_certain=bool(refusal)
    )


def namespace_deletion_refusals(snapshot: Snapshot, name: str) -> Iterator[CreationRefusal]:
    """Yield a reason if the namespace is being deleted, so that nothing can be created in it."""
    namespace = snapshot.get(Namespace, name)
    if namespace is not None and namespace.metadata.deletion_timestamp:
        yield CreationRefusal(
            "namespace-terminating", f"namespace {name} is being deleted", object_name=name
        )


def _is_from_manifest(pod: Pod) -> bool:
    """Return whether the pod comes from a manifest, or from a template that a change writes."""
    return pod.metadata.facts.start_settings is not None


def _priority_refusals(pod: Pod, admission: Admission) -> Iterator[CreationRefusal]:
    """Yield a refusal if the pod's priority or preemptionPolicy contradicts its PriorityClass."""
    if not _is_from_manifest(pod) or not admission.snapshot.was_read(PriorityClass):
        return
    spec = pod.spec
    name = spec.priority_class_name
    if name and not admission.snapshot.get(PriorityClass, name):
        return  # there are no values to compare with
    priority_class = admission.snapshot.get(PriorityClass, name) or PriorityClass()
    class_policy = priority_class.preemption_policy or "PreemptLowerPriority"
    for field, pod_value, class_value in (
        ("priority", spec.priority, priority_class.value),
        ("preemptionPolicy", spec.preemption_policy, class_policy),
    ):
        if pod_value not in (None, "", class_value):  # an unset field gets the class's value
            holder = f"PriorityClass {name}" if name else "a pod without a PriorityClass"
            message = f"its {field} is {pod_value}, and {holder} has {class_value}"
            yield CreationRefusal("pod-invalid", message, object_or_resource=field)


def _system_class_refusal(pod: Pod) -> CreationRefusal:
    """Return GKE's likely refusal of a system PriorityClass in a namespace without a quota for it.

    The refusal is not certain, because no object shows this setting of the API server.
    """
    message = (
        f"GKE probably refuses its pods, because namespace {pod.namespace} has no "
        f"ResourceQuota for {pod.spec.priority_class_name}"
    )
    return CreationRefusal(
        "pod-invalid", message, object_or_resource="priorityClassName", is_certain=False
    )


def _runtime_class_refusals(
    pod: Pod, template_spec: PodSpec, snapshot: Snapshot
) -> Iterator[CreationRefusal]:
    """Yield a refusal for overhead without a RuntimeClass, or a nodeSelector that defies one."""
    name = pod.spec.runtime_class_name
    if pod.spec.overhead and not name and _is_from_manifest(pod):
        yield CreationRefusal(
            "pod-invalid", "only a RuntimeClass may set overhead", object_or_resource="overhead"
        )
    runtime = snapshot.get(RuntimeClass, name) if name else None
    if not runtime or not runtime.scheduling:
        return
    # Admission merges the two node selectors, and rejects a key that has different values in them.
    for key, value in runtime.scheduling.node_selector.items():
        if template_spec.node_selector.get(key, value) != value:
            message = f"its nodeSelector contradicts {key}={value} of RuntimeClass {name}"
            yield CreationRefusal("pod-invalid", message, object_or_resource="nodeSelector")


def _missing_object_refusals(
    pod: Pod, source: Object, snapshot: Snapshot
) -> Iterator[CreationRefusal]:
    """Yield a refusal if the pod's PriorityClass, RuntimeClass or ServiceAccount is missing."""
    for code, name in names_by_refusal_code(pod.spec, source, snapshot).items():
        if not name or name in SYSTEM_PRIORITIES:  # every cluster has the system classes
            continue
        kind = KINDS_BY_REFUSAL_CODE[code]
        if named_object_exists(kind, name, pod.namespace, snapshot) is False:  # None is unknown
            about = f"{kind.kind_name} {name}"
            yield CreationRefusal(
                code, f"{about} does not exist", object_name=name, object_or_resource=about
            )


def _pod_security_refusals(
    pod: Pod, admission: Admission, source: Object
) -> Iterator[SecurityRefusal]:
    """Yield a refusal if the pod violates the Pod Security level of its namespace."""
    snapshot = admission.snapshot
    level = SecurityLevel.of(source.namespace, snapshot, admission.release)
    if level is None:
        return
    traits = traits_of(source, snapshot) or frozenset()
    rules = level.rules_violated_by(traits)
    # A rule that `is_required` demands a setting, such as runAsNonRoot, instead of forbidding one.
    if any(rule.is_required for rule in rules) and _pods_get_security_context(
        source.namespace, snapshot
    ):
        # The template lacks required settings, but the new pod will probably be given them.
        rules = [rule for rule in rules if not rule.is_required]
    if rules:
        yield security_refusal(level, traits, rules)
    elif container := container_with_net_admin(pod, snapshot):
        # The template passes, but an injected container needs the capability NET_ADMIN.
        traits |= _NET_ADMIN_TRAITS
        if rules := level.rules_violated_by(_NET_ADMIN_TRAITS):
            refusal = security_refusal(level, traits, rules)
            yield replace(refusal, injected_container=container)


def security_refusal(
    level: SecurityLevel, traits: Traits, rules: Sequence[SecurityRule]
) -> SecurityRefusal:
    """Return the refusal of a pod with these traits, which break these rules of the level."""
    reasons = ", ".join(dict.fromkeys(rule.reason for rule in rules))
    violates_baseline = replace(level, name="baseline").rules_violated_by(traits)
    return SecurityRefusal(
        "pod-security-violated",
        f'Pod Security at the level {level.name} objects to "{reasons}"',
        f"Pod Security forbids new pods at the level {level.name}",
        level.name,
        traits=traits,
        violated_rules=tuple(rules),
        violations_text=reasons,
        accepting_level="privileged" if violates_baseline else "baseline",
    )


def _pods_get_security_context(namespace: str, snapshot: Snapshot) -> bool:
    """Return whether something, such as a webhook, adds security settings to a namespace's pods.

    The evidence is a container that has a securityContext in a pod, but none in the template of
    the pod's ReplicaSet.
    """
    for pod in snapshot.all(Pod).values():
        owner = pod.metadata.controller if pod.namespace == namespace else None
        replica_set = snapshot.get(ReplicaSet, f"{namespace}/{owner.name}") if owner else None
        if not replica_set:
            continue
        names_without_context = {
            container.name
            for container in replica_set.template.spec.containers
            if not container.security_context
        }
        for container in pod.spec.containers:
            if container.security_context and container.name in names_without_context:
                return True
    return False


def _limit_range_with_default(
    refusal: ResourceRefusal, template: PodTemplate, limit_ranges: Iterable[LimitRange]
) -> str:
    """Return the name of the LimitRange whose default is the refused limit; empty if none is."""
    # The request that would be accepted equals the container's limit.
    limit = refusal.accepted_amounts.get("requests")
    if limit is None:
        return ""
    for container in containers_of(template.spec):
        if container.name == refusal.container and refusal.resource in container.resources.limits:
            return ""  # the template states the limit, so no default applies
    for limit_range in limit_ranges:
        for item in limit_range.spec.limits:
            # -1 stands for no default, because it equals no valid limit.
            if to_milli(item.default.get(refusal.resource, -1)) == to_milli(limit):
                return limit_range.name
    return ""


def _describe_default_limit(refusal: ResourceRefusal) -> str:
    """Say that a LimitRange's default limit is below the request of an injected container."""
    # To end the refusal, each field would have to take the present value of the other one.
    limit = refusal.accepted_amounts["requests"]
    request = refusal.accepted_amounts["limits"]
    container = refusal.injected_container
    return (
        f"LimitRange {refusal.object_name} gives the injected container {container} a "
        f"{refusal.resource} limit of {limit}, below its request of {request}"
    )


def invalid_resources(pod: Pod) -> Iterator[ResourceRefusal]:
    """Yield a rejection for each container request that is invalid given its limit.

    No request may exceed its limit. For extended resources and huge pages, the request must equal
    the limit.
    """
    for container in containers_of(pod.spec):
        requests = container.resources.requests
        limits = container.resources.limits
        for name in sorted(requests):
            may_overcommit = not is_extended_resource(name) and not name.startswith("hugepages-")
            request = to_milli(requests[name])
            problem = ""
            if name not in limits:
                if not may_overcommit:
                    problem = f"requests {name} without a limit"
            elif request != to_milli(limits[name]) and not may_overcommit:
                problem = f"requests {requests[name]} {name}, not its limit of {limits[name]}"
            elif request > to_milli(limits[name]):
                problem = f"requests {requests[name]} {name}, above its limit of {limits[name]}"
            if problem:
                lowered_request = {"requests": limits[name]} if name in limits else {}
                yield ResourceRefusal(
                    "resources-invalid",
                    f"container {container.name} {problem}",
                    object_or_resource=f"{container.name} {name}",
                    container=container.name,
                    resource=name,
                    side="requests",
                    accepted_amounts={"limits": requests[name], **lowered_request},
                )


def _limit_range_refusals(
    pod: Pod, limit_range: str, item: LimitRangeItem, accounting: Accounting
) -> Iterator[CreationRefusal]:
    """Yield the pod's violations of one item of the LimitRange that is named `limit_range`.

    Upstream: PodValidateLimitFunc.
    """
    # Each entry has a container's name, requests and limits. An empty name means the whole pod.
    checked: list[tuple[str, Amounts, Amounts]] = []
    if item.type == "Container":
        for container in containers_of(pod.spec):
            container_requests = to_thousandths(container.resources.requests)
            container_limits = to_thousandths(container.resources.limits)
            checked.append((container.name, container_requests, container_limits))
    elif item.type == "Pod":
        without_overhead = pod.with_spec(overhead={})
        total_requests = pod_requests(without_overhead, accounting, use_status=False)
        checked.append(("", total_requests, pod_limits(without_overhead, accounting)))
    for container_name, requests, limits in checked:
        subject = f"container {container_name}" if container_name else "the pod"
        for bound, resource, problem, accepted in _violations(item, requests, limits):
            allowed = _describe_bound(item, bound, resource)
            yield ResourceRefusal(
                "limit-range-violated",
                f"LimitRange {limit_range}: {subject} {problem}, {allowed}",
                f"{subject} violates LimitRange {limit_range}",
                limit_range,
                object_or_resource=f"LimitRange {limit_range} {subject} {bound} {resource}",
                container=container_name,
                resource=resource,
                side="requests" if bound == "min" else "limits",
                accepted_amounts=accepted,
                violation_text=f"{subject} {problem}",
                bound_text=allowed,
            ).with_container_at_fault(pod, container_name)


def _describe_bound(item: LimitRangeItem, bound: str, resource: str) -> str:
    """Return words such as "the maximum is 2Gi". `bound` is "min", "max" or "ratio"."""
    word, amounts = {
        "min": ("minimum", item.min),
        "max": ("maximum", item.max),
        "ratio": ("maximum ratio", item.max_limit_request_ratio),
    }[bound]
    return f"the {word} is {amounts[resource]}"


def _violations(
    item: LimitRangeItem, requests: Amounts, limits: Amounts
) -> Iterator[tuple[str, str, str, Mapping[str, Quantity]]]:
    """Yield (bound, resource, message, accepted amounts) for each violation of a LimitRange item.

    `bound` is "min", "max" or "ratio". `requests` and `limits` are in thousandths.
    """
    for resource, quantity in sorted(item.min.items()):
        minimum = to_milli(quantity)
        request = requests.get(resource)
        limit = limits.get(resource)
        if request is None or request < minimum:
            yield "min", resource, _describe_request(resource, request), {"requests": quantity}
        elif limit is not None and limit < minimum:
            yield "min", resource, _describe_limit(resource, limit), {"limits": quantity}
    for resource, quantity in sorted(item.max.items()):
        maximum = to_milli(quantity)
        request = requests.get(resource)
        limit = limits.get(resource)
        if limit is None or limit > maximum:
            yield "max", resource, _describe_limit(resource, limit), {"limits": quantity}
        elif request is not None and request > maximum:
            yield "max", resource, _describe_request(resource, request), {"requests": quantity}
    for resource, quantity in sorted(item.max_limit_request_ratio.items()):
        request = requests.get(resource)
        limit = limits.get(resource)
        # A ratio can be checked only if both amounts are set, so a missing one is a violation.
        if not request or not limit or limit * 1000 > to_milli(quantity) * request:
            problem = (
                f"{_describe_request(resource, request)} and {_describe_limit(resource, limit)}"
            )
            accepted = {"limits": _highest_limit(resource, request, quantity)} if request else {}
            yield "ratio", resource, problem, accepted


def _highest_limit(resource: str, request: int, ratio: Quantity) -> str:
    """Return the highest round limit that a ratio allows. `request` is in thousandths."""
    lowest = from_thousandths(resource, request)
    highest = lowest * to_milli(ratio) // 1000
    allowed = round_amounts(resource, lowest, highest + 1)
    return format_exact(resource, max(allowed, default=lowest))


def _describe_request(resource: str, thousandths: int | None) -> str:
    return f"requests {_format_amount(resource, thousandths)} {resource}"


def _describe_limit(resource: str, thousandths: int | None) -> str:
    if thousandths is None:
        return f"has no {resource} limit"
    return f"has a {resource} limit of {_format_amount(resource, thousandths)}"


def _format_amount(resource: str, thousandths: int | None) -> str:
    if thousandths is None:
        return "no"
    return format_exact(resource, from_thousandths(resource, thousandths))
