"""The edits that are worth a try against each reason why the API server refuses a workload's pods."""

from collections.abc import Iterator
from typing import Final

from kschedx.api.pod import Container, Pod
from kschedx.api.policy import ResourceQuota
from kschedx.api.quantity import CPU, MEMORY, amount, nano, round_down, whole
from kschedx.api.record import replace
from kschedx.api.workloads.statefulset import StatefulSet
from kschedx.api.workloads.workload import Rollable, Workload
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.ownership import pods_of
from kschedx.cluster.pod_creation import (
    REPLICA_SETS,
    CreationRefusal,
    QuotaRefusal,
    ResourceRefusal,
    SecurityRefusal,
    containers_of,
    next_pod_of,
    quota_use,
)
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.workload_progress import living, outdated
from kschedx.fixes.edits.creation import (
    CompleteSecurityContext,
    CreatePriorityClass,
    CreateServiceAccount,
    LowerSecurityLevel,
    RemovePriorityClass,
    SetResources,
    ShrinkClaimTemplate,
)
from kschedx.fixes.edits.edit import Approach, Edit
from kschedx.fixes.edits.resources import LowerRequest
from kschedx.fixes.edits.workloads import RaiseQuota
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.admission.pod_security import SecurityLevel
from kschedx.snapshot.snapshot import key_of

Candidates = Iterator[tuple[Approach, Edit]]
_USUAL_AMOUNTS: Final = {CPU: "100m", MEMORY: "128Mi"}
"""The amounts to begin with if a quota requires them."""


def edits_against(refusal: CreationRefusal, item: Workload, admission: Admission) -> Candidates:
    """Yield edits that end one refusal, each with its approach. The best comes first."""
    pod = next_pod_of(item, admission)
    match refusal:
        case SecurityRefusal():
            yield from _for_security(refusal, item, admission)
        case ResourceRefusal():
            yield from _for_resources(refusal, pod)
        case QuotaRefusal() if refusal.need:
            yield from _for_quota(refusal, item, pod, admission)
        case QuotaRefusal():
            yield Approach.JOIN, _required_amounts(refusal.resource, pod)
        case CreationRefusal(code="service-account-missing") if refusal.name:
            yield Approach.JOIN, CreateServiceAccount(refusal.name)
        case CreationRefusal(code="priority-class-missing"):
            specs = (own.spec for own in admission.snapshot.all(Pod).values())
            values = (own.priority for own in specs if own.priority_class_name == refusal.name)
            if (value := next(values, None)) is not None:
                yield Approach.REPAIR, CreatePriorityClass(refusal.name, value)
            yield Approach.GIVE_UP, RemovePriorityClass()


def _for_security(refusal: SecurityRefusal, item: Workload, admission: Admission) -> Candidates:
    if all(rule.is_required for rule in refusal.rules):
        # A Windows pod must not set these fields, and a seccomp annotation must agree with them.
        if refusal.traits.isdisjoint({("windows", ""), ("own-seccomp", "")}):
            missing = tuple(rule.code for rule in refusal.rules)
            yield Approach.JOIN, CompleteSecurityContext(refusal.traits, missing)
    elif level := SecurityLevel.of(item.namespace, admission.snapshot, admission.server):
        is_privileged = replace(level, name="baseline").violated_by(refusal.traits)
        weaker = LowerSecurityLevel(item.namespace, "privileged" if is_privileged else "baseline")
        yield Approach.GIVE_UP, weaker


def _for_resources(refusal: ResourceRefusal, pod: Pod) -> Candidates:
    name, (first, *others) = refusal.resource, containers_of(pod.spec) or (Container(),)
    container = next((own for own in others if own.name == refusal.container), first)
    request = amount(name, container.resources.requests.get(name, 0))
    for side, quantity in refusal.accepted.items() if refusal.container or not others else ():
        if side == "requests" and (lower := amount(name, quantity)) < request:
            yield Approach.GIVE_UP, LowerRequest(container.name, name, request, lower)
        else:
            yield Approach.JOIN, SetResources(side, name, ((container.name, quantity),))


def _required_amounts(required: str, pod: Pod) -> SetResources:
    """Return the edit that sets what a quota requires. A limit is at least the request."""
    side, _, name = required.rpartition(".")
    amounts = tuple(
        (own.name, max(_USUAL_AMOUNTS[name], own.resources.requests.get(name, 0), key=nano))
        for own in containers_of(pod.spec)
        if name not in getattr(own.resources, side or "requests")
    )
    return SetResources(side or "requests", name, amounts)


def _for_quota(refusal: QuotaRefusal, item: Workload, pod: Pod, admission: Admission) -> Candidates:
    """Yield edits that make room for all pods, and for the surge of a rollout that replaces some."""
    snapshot, resource = admission.snapshot, refusal.resource
    pods = living(pods_of(snapshot, item))
    surge = item.surge_pods if isinstance(item, Rollable) and pods else 0
    stored = snapshot.get(type(item), key_of(item)) or item
    rolls = stored.template != item.template or bool(outdated(item, pods, snapshot))
    more = 1 if resource == REPLICA_SETS else max(item.desired_pods - len(pods) + surge * rolls, 1)
    yield Approach.ADD_CAPACITY, RaiseQuota(refusal.quota, resource, refusal.hard_for(more))
    hard = snapshot.all(ResourceQuota)[refusal.quota].spec.hard[resource]
    name, containers = resource.removeprefix("requests."), containers_of(pod.spec)
    if name in (CPU, MEMORY) and len(containers) == 1:
        views = (PodView.of(own, Accounting.of(admission.server)) for own in pods)
        room = amount(name, hard) - refusal.used + sum(quota_use(own, resource) for own in views)
        each = round_down(name, max(room, 0) // max(item.desired_pods + surge, 1))
        if 0 < each < refusal.need:
            yield Approach.GIVE_UP, LowerRequest(containers[0].name, name, refusal.need, each)
    elif name.endswith("storage") and len(item.claim_templates) == 1:
        gibibytes = (whole(hard) - refusal.used) // more >> 30
        if gibibytes > 0 and type(item) is StatefulSet:
            yield Approach.GIVE_UP, ShrinkClaimTemplate(f"{gibibytes}Gi")
