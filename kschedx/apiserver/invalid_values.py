"""The invalid values for which the API server refuses an object that a command writes.

Upstream: pkg/apis/{core,apps,policy,scheduling}/validation (v1.35.4).
Differences: only the values that scheduling reads, and a few common mistakes. Webhooks and
admission policies are not asked.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.api.core import Namespace
from kschedx.api.label_syntax import is_label
from kschedx.api.meta import Object
from kschedx.api.node import NO_EXECUTE, NO_SCHEDULE, PREFER_NO_SCHEDULE, Node
from kschedx.api.pod import Pod, PodSpec, Toleration
from kschedx.api.policy import PodDisruptionBudget, ResourceQuota
from kschedx.api.quantity import milli
from kschedx.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.api.selectors import term_errors
from kschedx.api.workloads.workload import PodOwner, Workload
from kschedx.base.lazy_regex import lazy_compile
from kschedx.cluster.pod_creation import invalid_resources
from kschedx.snapshot.admission.validation import invalid_fields
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.kinds import BY_TYPE
from kschedx.snapshot.snapshot import Snapshot

EFFECTS: Final = (NO_SCHEDULE, PREFER_NO_SCHEDULE, NO_EXECUTE)
_NAME: Final = lazy_compile(
    r"(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
)
_COUNT: Final = lazy_compile(r"[0-9]+|([0-9]{1,2}|100)%")
_RESOURCES: Final = lazy_compile(r"cpu|memory|ephemeral-storage|hugepages-.+|.+/.+")
_HIGHEST_PRIORITY: Final = 1_000_000_000


_PROTECTED_NAMESPACES: Final = ("default", "kube-public", "kube-system")


def problems_of(item: Object) -> Iterator[str]:
    """Yield a clause for each invalid value of an object that has its defaults."""
    if not _NAME.fullmatch(item.name):
        yield "metadata.name may have only lower-case letters, digits, - and ."
    yield from _labels("metadata.labels", item.labels)
    if isinstance(item, PodOwner) and not BY_TYPE[type(item)].custom:
        if isinstance(item, Workload) and not (item.selector or item.runs_to_completion):
            yield "spec.selector is missing"
        yield from _labels("the labels of the template", item.template.metadata.labels)
        yield from _pod_spec(item.template.spec)
    yield from _pod_spec(item.spec) if isinstance(item, Pod) else _other_kinds(item)
    yield from (invalid.message for invalid in invalid_fields(item))


def creation_problems(item: Object, snapshot: Snapshot) -> Iterator[str]:
    """Yield why admission refuses a new object beside those of the cluster."""
    if isinstance(item, PriorityClass):
        if item.name.startswith("system-"):
            yield "names that begin with system- are reserved"
        for other in snapshot.all(PriorityClass).values() if item.global_default else ():
            if other.global_default:
                yield f"PriorityClass {other.name} is the default already"
    kind = BY_TYPE[type(item)]
    names = f"count/{kind.plural}.{kind.groups[0]}".rstrip("."), kind.plural
    quotas = snapshot.in_namespace(ResourceQuota, item.namespace).values()
    for quota in quotas if kind.namespaced and not isinstance(item, Pod) else ():
        count = len(snapshot.in_namespace(kind.type, item.namespace))
        for name in filter(quota.spec.hard.__contains__, names):
            if milli(count) >= milli(quota.spec.hard[name]):
                yield (
                    f"ResourceQuota {quota.name} allows only {quota.spec.hard[name]} {kind.plural}"
                )


def template_problems(item: Object, spec: Any) -> Iterator[str]:
    """Yield what is invalid in a pod spec that has all its fields."""
    if spec is None or BY_TYPE[type(item)].custom:
        return
    if isinstance(item, PodOwner):
        allowed = ("OnFailure", "Never") if item.runs_to_completion else ("Always",)
        if (spec.get("restartPolicy") or "Always") not in allowed:
            yield f"its restartPolicy must be {' or '.join(allowed)}"
    volumes = {value_at(volume, "name") for volume in spec.get("volumes") or ()}
    if isinstance(item, Workload):
        volumes.update(claim.metadata.name for claim in item.claim_templates)
    for container in (*(spec.get("initContainers") or ()), *(spec["containers"] or ())):
        for mount in value_at(container, "volumeMounts") or ():
            if (name := value_at(mount, "name")) not in volumes:
                yield f"container {container.get('name')} mounts {name}, which is no volume"


def is_protected(item: Object) -> bool:
    """Return whether the API server refuses to delete an object."""
    if isinstance(item, PriorityClass):
        return item.name in SYSTEM_PRIORITIES
    return isinstance(item, Namespace) and item.name in _PROTECTED_NAMESPACES


def _other_kinds(item: Object) -> Iterator[str]:
    if isinstance(item, Node):
        taints = item.spec.taints
        if any(t.effect not in EFFECTS or not is_label(t.key, t.value) for t in taints):
            yield "a taint needs a valid key, value and effect"
        if len({(taint.key, taint.effect) for taint in taints}) < len(taints):
            yield "two taints have the same key and effect"
    elif isinstance(item, PodDisruptionBudget):
        counts = item.spec.min_available, item.spec.max_unavailable
        for count in (count for count in counts if count is not None):
            if not _COUNT.fullmatch(str(count)) or (isinstance(count, str) and "%" not in count):
                yield "a budget needs a number of pods, or a percentage of at most 100%"
    elif isinstance(item, PriorityClass) and not item.name.startswith("system-"):
        if item.value > _HIGHEST_PRIORITY:
            yield f"its value must be at most {_HIGHEST_PRIORITY}"
    elif isinstance(item, ResourceQuota) and any(milli(q) < 0 for q in item.spec.hard.values()):
        yield "spec.hard must not be negative"


def _labels(field: str, labels: Mapping[str, str]) -> Iterator[str]:
    yield from (f"{field}: {k} is no valid label" for k in labels if not is_label(k, labels[k]))


def _pod_spec(spec: PodSpec) -> Iterator[str]:
    containers = (*spec.containers, *spec.init_containers)
    if not spec.containers:
        yield "it has no containers"
    for name, count in Counter(container.name for container in containers).items():
        if count > 1 or not _NAME.fullmatch(name):
            yield "each container needs a valid name of its own"
    for container in containers:
        if not container.image:
            yield f"container {container.name} has no image"
        stated = container.resources
        for name, amount in (*stated.requests.items(), *stated.limits.items()):
            if not _RESOURCES.fullmatch(name) or milli(amount) < 0:
                yield f"container {container.name} has an invalid amount or resource: {name}"
    yield from (refusal.message for refusal in invalid_resources(Pod(spec=spec)))
    yield from _labels("nodeSelector", spec.node_selector)
    yield from filter(None, map(_toleration, spec.tolerations))
    yield from _placement(spec)


def _toleration(rule: Toleration) -> str:
    if rule.operator == "Exists" and rule.value:
        return "a toleration with the operator Exists must have no value"
    if rule.operator not in ("", "Equal", "Exists", "Lt", "Gt") or rule.effect not in (
        "",
        *EFFECTS,
    ):
        return "a toleration has an unknown operator or effect"
    if rule.operator != "Exists" and not rule.key:
        return "a toleration without a key needs the operator Exists"
    if rule.toleration_seconds is not None and rule.effect != NO_EXECUTE:
        return f"a toleration with tolerationSeconds needs the effect {NO_EXECUTE}"
    return ""


def _placement(spec: PodSpec) -> Iterator[str]:
    for rule in spec.topology_spread_constraints:
        is_known = rule.when_unsatisfiable in ("DoNotSchedule", "ScheduleAnyway")
        if rule.max_skew < 1 or not rule.topology_key or not is_known:
            yield "a spread constraint needs a maxSkew above 0, a topologyKey and whenUnsatisfiable"
    if (required := spec.required_nodes) is not None:
        if not required.node_selector_terms:
            yield "a required node affinity needs a term"
        yield from (error for term in required.node_selector_terms for error in term_errors(term))
    sides = (spec.affinity.pod_affinity, spec.affinity.pod_anti_affinity) if spec.affinity else ()
    if any(not term.topology_key for side in sides if side for term in side.required):
        yield "a pod affinity needs a topologyKey"
