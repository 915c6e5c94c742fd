"""The reasons why the API server rejects a new pod.

Quotas are in `quotas.py`, and `mutations/new_pod.py` makes the pod.

Upstream: plugin/pkg/admission/{limitranger,priority,runtimeclass,security,serviceaccount},
pkg/apis/core/validation ValidateResourceRequirements (v1.35.4).
Differences: none.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Self

from kschedx.base.published import Hidden
from kschedx.base.record import Record, replace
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
from kschedx.model.api.workloads.workload import INVALID_POD
from kschedx.model.cluster.accounting import (
    Accounting,
    Amounts,
    is_extended,
    pod_limits,
    pod_requests,
    to_thousandths,
)
from kschedx.model.cluster.critical_pods import lacks_quota_for_system_class
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.mutations.addition import Addition, additions_of, is_injected
from kschedx.model.cluster.mutations.injection import container_with_net_admin
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.named_objects import NAMED, exists, names_in
from kschedx.model.cluster.ownership import template_of
from kschedx.model.cluster.round_amounts import round_amounts
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import (
    SecurityLevel,
    SecurityRule,
    Traits,
    traits_of,
)
from kschedx.model.snapshot.admission.start_settings import START
from kschedx.model.snapshot.snapshot import Snapshot

_EXPECTED: Final = ("ordered-ready", "paused", "suspended")
"""The codes for pods that a controller deliberately does not create yet, such as "paused"."""
_NET_ADMIN: Final = frozenset({("adds-non-default", ""), ("adds", "")})
"""The traits of a container that adds this capability."""


class NotCreated(Record):
    """A reason why a desired pod of a workload has not been created."""

    code: str
    message: str
    clause: Hidden[str] = ""
    """The message as it follows the colon of a headline; empty if it needs no other form."""
    name: Hidden[str] = ""
    """The object that is missing or at fault, such as a PriorityClass or a LimitRange."""
    report: Hidden[Reported | None] = None
    """The condition or event, if the message is a controller's own."""

    @classmethod
    def reported(cls, code: str, report: Reported) -> Self:
        return cls(code, ": ".join(filter(None, (report.reason, report.text))), report=report)

    @property
    def expected(self) -> bool:
        """Whether the pods are held back on purpose."""
        return self.code in _EXPECTED


class CreationRefusal(NotCreated, kw_only=True):
    """A reason why the API server rejects a new pod."""

    about: Hidden[str] = ""
    """The object or resource at fault. It tells apart two rejections that have the same `code`."""
    is_certain: Hidden[bool] = True
    """False if it is on record, but may not hold for this pod."""
    additions: Hidden[tuple[Addition, ...]] = ()
    """What admission adds to the pod, as far as that is part of what is refused."""
    injected: Hidden[str] = ""
    """The injected container that is at fault; empty if the template is."""
    reporter: Hidden[str] = ""
    """The workload whose controller has made the `report`, if that is another one."""

    def blaming(self, pod: Pod, container: str) -> Self:
        """Return the refusal with what admission has done to the container that is at fault."""
        injected = container if is_injected(pod, container) else ""
        additions = tuple(a for a in additions_of(pod) if container and a.container == container)
        return replace(self, additions=additions[:1], injected=injected)

    @property
    def doubt(self) -> str:
        """The reason why a workload with an uncertain refusal is not checked."""
        if self.report is None:
            return self.message
        who = f"the controller of {self.reporter}" if self.reporter else "its controller"
        return f"{who} reports that {self.message}, which a replay cannot test"


class ResourceRefusal(CreationRefusal, kw_only=True):
    """A rejection because of a request or limit."""

    container: Hidden[str]
    """The container's name; empty if the sum of all containers is rejected."""
    resource: Hidden[str]
    side: Hidden[str]
    """The field that is at fault: "requests" or "limits"."""
    accepted: Hidden[Mapping[str, Quantity]]
    """The amounts for "requests" or "limits", of which each would end this rejection."""
    asked: Hidden[str] = ""
    """What violates a LimitRange, such as "container web has a memory limit of 6Gi"."""
    bound: Hidden[str] = ""
    """What that LimitRange allows, such as "the maximum is 2Gi"."""


class SecurityRefusal(CreationRefusal, kw_only=True):
    """A rejection by Pod Security. Its `name` is the level."""

    traits: Hidden[Traits]
    rules: Hidden[tuple[SecurityRule, ...]]
    reasons: Hidden[str]
    """The violations as the API server lists them, such as "hostPort, seccompProfile"."""


def creation_refusals(pod: Pod, admission: Admission, source: Object) -> Iterator[CreationRefusal]:
    """Yield the reasons, other than quotas, why the API server would reject the admitted pod.

    `source` is the workload or revision whose template the pod has, or the manifest of a bare pod.
    """
    yield from namespace_deletion(admission.snapshot, pod.namespace)
    if invalid := pod.metadata.annotations.get(INVALID_POD):
        yield CreationRefusal("pod-invalid", invalid, about="invalid")
    yield from _missing_objects(pod, source, admission.snapshot)
    yield from _other_priority(pod, admission)
    if lacks_quota_for_system_class(pod, admission.snapshot):
        yield _system_class_refusal(pod)
    yield from _other_runtime(pod, template_of(source).spec, admission.snapshot)
    yield from _pod_security(pod, admission, source)
    limit_ranges = admission.limit_ranges.get(pod.namespace, ())
    for refusal in invalid_resources(pod):
        name = _source_of_limit(refusal, template_of(source), limit_ranges)
        found = replace(refusal, name=name).blaming(pod, refusal.container)
        yield replace(found, clause=_default_clause(found)) if name and found.injected else found
    for limit_range in limit_ranges:
        for item in limit_range.spec.limits:
            yield from _outside_limits(pod, limit_range.name, item, Accounting.of(admission.server))


def dry_run_refusal(refusal: str, doubt: str) -> CreationRefusal:
    """Return the reason for a pod whose dry run was refused, or else gave no answer."""
    message = refusal or f"the API server may refuse its pods: {doubt}"
    return CreationRefusal("pod-invalid", message, about="invalid", is_certain=bool(refusal))


def namespace_deletion(snapshot: Snapshot, name: str) -> Iterator[CreationRefusal]:
    """Yield a reason if the namespace is being deleted, so that nothing can be created in it."""
    namespace = snapshot.get(Namespace, name)
    if namespace is not None and namespace.metadata.deletion_timestamp:
        yield CreationRefusal(
            "namespace-terminating", f"namespace {name} is being deleted", name=name
        )


def _other_priority(pod: Pod, admission: Admission) -> Iterator[CreationRefusal]:
    """Yield a reason if a written template states what only its PriorityClass may set."""
    if START not in pod.metadata.annotations or not admission.snapshot.read(PriorityClass):
        return
    spec = pod.spec
    name = pod.spec.priority_class_name
    if name and not admission.snapshot.get(PriorityClass, name):
        return
    of_class = admission.snapshot.get(PriorityClass, name) or PriorityClass()
    stated = {"priority": spec.priority, "preemptionPolicy": spec.preemption_policy}
    wanted = of_class.value, of_class.preemption_policy or "PreemptLowerPriority"
    for (field, value), its in zip(stated.items(), wanted, strict=True):
        if value not in (None, "", its):
            holder = f"PriorityClass {name}" if name else "a pod without a PriorityClass"
            message = f"its {field} is {value}, and {holder} has {its}"
            yield CreationRefusal("pod-invalid", message, about=field)


def _system_class_refusal(pod: Pod) -> CreationRefusal:
    """Return a refusal that is not certain, since no object shows the API server's setting."""
    message = (
        f"GKE probably refuses its pods, because namespace {pod.namespace} has no "
        f"ResourceQuota for {pod.spec.priority_class_name}"
    )
    return CreationRefusal("pod-invalid", message, about="priorityClassName", is_certain=False)


def _other_runtime(pod: Pod, stated: PodSpec, snapshot: Snapshot) -> Iterator[CreationRefusal]:
    """Yield a reason if a template contradicts its RuntimeClass."""
    name = pod.spec.runtime_class_name
    if pod.spec.overhead and not name and START in pod.metadata.annotations:
        yield CreationRefusal(
            "pod-invalid", "only a RuntimeClass may set overhead", about="overhead"
        )
    runtime = snapshot.get(RuntimeClass, name) if name else None
    for key, value in (
        runtime.scheduling.node_selector.items() if runtime and runtime.scheduling else ()
    ):
        if stated.node_selector.get(key, value) != value:
            message = f"its nodeSelector contradicts {key}={value} of RuntimeClass {name}"
            yield CreationRefusal("pod-invalid", message, about="nodeSelector")


def _missing_objects(pod: Pod, source: Object, snapshot: Snapshot) -> Iterator[CreationRefusal]:
    for code, name in names_in(pod.spec, source, snapshot).items():
        is_named = name and name not in SYSTEM_PRIORITIES
        if name and is_named and exists(NAMED[code], name, pod.namespace, snapshot) is False:
            about = f"{NAMED[code].kind_name} {name}"
            yield CreationRefusal(code, f"{about} does not exist", name=name, about=about)


def _pod_security(pod: Pod, admission: Admission, source: Object) -> Iterator[SecurityRefusal]:
    snapshot = admission.snapshot
    level = SecurityLevel.of(source.namespace, snapshot, admission.server)
    if level is None:
        return
    traits = traits_of(source, snapshot) or frozenset()
    rules = level.violated_by(traits)
    if any(rule.is_required for rule in rules) and _is_completed(source.namespace, snapshot):
        rules = [rule for rule in rules if not rule.is_required]
    if rules:
        yield _security_refusal(level, traits, rules)
    elif container := container_with_net_admin(pod, snapshot):
        traits |= _NET_ADMIN
        if rules := level.violated_by(_NET_ADMIN):
            refusal = _security_refusal(level, traits, rules)
            yield replace(refusal, injected=container)


def _security_refusal(
    level: SecurityLevel, traits: Traits, rules: Sequence[SecurityRule]
) -> SecurityRefusal:
    reasons = ", ".join(dict.fromkeys(rule.reason for rule in rules))
    return SecurityRefusal(
        "pod-security-violated",
        f'Pod Security at the level {level.name} objects to "{reasons}"',
        f"Pod Security forbids new pods at the level {level.name}",
        level.name,
        traits=traits,
        rules=tuple(rules),
        reasons=reasons,
    )


def _is_completed(namespace: str, snapshot: Snapshot) -> bool:
    """Return whether something, such as a webhook, adds security settings to a namespace's pods."""
    for pod in snapshot.all(Pod).values():
        owner = pod.metadata.controller if pod.namespace == namespace else None
        made_by = owner and snapshot.get(ReplicaSet, f"{namespace}/{owner.name}")
        bare = (
            {c.name for c in made_by.template.spec.containers if not c.security_context}
            if made_by
            else ()
        )
        if any(
            container.security_context and container.name in bare
            for container in pod.spec.containers
        ):
            return True
    return False


def _source_of_limit(
    refusal: ResourceRefusal, template: PodTemplate, ranges: Iterable[LimitRange]
) -> str:
    """Return the LimitRange whose default is the refused limit; empty if there is none."""
    written = (each for each in containers_of(template.spec) if each.name == refusal.container)
    limit = refusal.accepted.get("requests")
    if limit is None or any(refusal.resource in each.resources.limits for each in written):
        return ""
    names = (
        limit_range.name
        for limit_range in ranges
        for item in limit_range.spec.limits
        if to_milli(item.default.get(refusal.resource, -1)) == to_milli(limit)
    )
    return next(names, "")


def _default_clause(refusal: ResourceRefusal) -> str:
    limit = refusal.accepted["requests"]
    request = refusal.accepted["limits"]
    return (
        f"LimitRange {refusal.name} gives the injected container {refusal.injected} a "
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
            overcommit = not is_extended(name) and not name.startswith("hugepages-")
            request = to_milli(requests[name])
            problem = ""
            if name not in limits:
                if not overcommit:
                    problem = f"requests {name} without a limit"
            elif request != to_milli(limits[name]) and not overcommit:
                problem = f"requests {requests[name]} {name}, not its limit of {limits[name]}"
            elif request > to_milli(limits[name]):
                problem = f"requests {requests[name]} {name}, above its limit of {limits[name]}"
            if problem:
                lower = {"requests": limits[name]} if name in limits else {}
                yield ResourceRefusal(
                    "resources-invalid",
                    f"container {container.name} {problem}",
                    about=f"{container.name} {name}",
                    container=container.name,
                    resource=name,
                    side="requests",
                    accepted={"limits": requests[name], **lower},
                )


def _outside_limits(
    pod: Pod, limit_range: str, item: LimitRangeItem, accounting: Accounting
) -> Iterator[CreationRefusal]:
    """Yield the pod's violations of a LimitRange item. Upstream: PodValidateLimitFunc."""
    checked: list[tuple[str, Amounts, Amounts]] = []
    if item.type == "Container":
        for container in containers_of(pod.spec):
            resources = container.resources
            amounts = to_thousandths(resources.requests), to_thousandths(resources.limits)
            checked.append((container.name, *amounts))
    elif item.type == "Pod":
        bare = pod.with_spec(overhead={})
        asked = pod_requests(bare, accounting, use_status=False)
        checked.append(("", asked, pod_limits(bare, accounting)))
    for container_name, requests, limits in checked:
        subject = f"container {container_name}" if container_name else "the pod"
        for bound, name, problem, accepted in _violations(item, requests, limits):
            allowed = _bound_in_words(item, bound, name)
            yield ResourceRefusal(
                "limit-range-violated",
                f"LimitRange {limit_range}: {subject} {problem}, {allowed}",
                f"{subject} violates LimitRange {limit_range}",
                limit_range,
                about=f"LimitRange {limit_range} {subject} {bound} {name}",
                container=container_name,
                resource=name,
                side="requests" if bound == "min" else "limits",
                accepted=accepted,
                asked=f"{subject} {problem}",
                bound=allowed,
            ).blaming(pod, container_name)


def _bound_in_words(item: LimitRangeItem, bound: str, resource: str) -> str:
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
    for name, quantity in sorted(item.min.items()):
        least = to_milli(quantity)
        request = requests.get(name)
        limit = limits.get(name)
        if request is None or request < least:
            yield "min", name, _requests(name, request), {"requests": quantity}
        elif limit is not None and limit < least:
            yield "min", name, _limits(name, limit), {"limits": quantity}
    for name, quantity in sorted(item.max.items()):
        maximum = to_milli(quantity)
        request = requests.get(name)
        limit = limits.get(name)
        if limit is None or limit > maximum:
            yield "max", name, _limits(name, limit), {"limits": quantity}
        elif request is not None and request > maximum:
            yield "max", name, _requests(name, request), {"requests": quantity}
    for name, quantity in sorted(item.max_limit_request_ratio.items()):
        request = requests.get(name)
        limit = limits.get(name)
        if not request or not limit or limit * 1000 > to_milli(quantity) * request:
            problem = f"{_requests(name, request)} and {_limits(name, limit)}"
            accepted = {"limits": _highest_limit(name, request, quantity)} if request else {}
            yield "ratio", name, problem, accepted


def _highest_limit(name: str, request: int, ratio: Quantity) -> str:
    """Return the highest round limit that a ratio allows. `request` is in thousandths."""
    lowest = from_thousandths(name, request)
    allowed = round_amounts(name, lowest, lowest * to_milli(ratio) // 1000 + 1)
    return format_exact(name, max(allowed, default=lowest))


def _requests(name: str, thousandths: int | None) -> str:
    return f"requests {_format_amount(name, thousandths)} {name}"


def _limits(name: str, thousandths: int | None) -> str:
    if thousandths is None:
        return f"has no {name} limit"
    return f"has a {name} limit of {_format_amount(name, thousandths)}"


def _format_amount(name: str, thousandths: int | None) -> str:
    if thousandths is None:
        return "no"
    return format_exact(name, from_thousandths(name, thousandths))
