"""Decides, for any kind of object, how a simulation handles a write to an object of that kind.

A script or a set of manifests can write anything, but kschedx simulates only what affects
scheduling. A `KindRole` says what happens to the rest. For example, a new Ingress is assumed to
work, while a new webhook for pods is a "doubt": the answer reports it as not checked.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.nested_values import mappings_in_list, value_at
from kschedx.base.words import kind_spellings
from kschedx.input.files.other_resources import OtherResource, ReplicaRange
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import (
    QUEUE_LABEL,
    RESOURCE_CLAIM,
    RESOURCE_CLAIM_TEMPLATE,
    VOLCANO_JOB,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.ecosystem.custom_resources import ResourcePurpose, makes_pods, purpose_of
from kschedx.model.snapshot.kinds import BY_TYPE, OPERATOR_KINDS, POD_OWNERS, WORKLOADS, Kind
from kschedx.model.snapshot.snapshot import Snapshot, Source
from kschedx.replay.apiserver.objects.named import OtherKind, RequestedObject
from kschedx.replay.apiserver.write import Write


class KindRole(Enum):
    """How a simulation handles a write to an object."""

    SIMULATED = auto()
    """The simulation tracks the object, such as a Deployment or a Node."""
    DEFERRED = auto()
    """An operator or a scheduler creates pods for the object, which are simulated afterwards."""
    REFERRED_TO = auto()
    """Pods refer to the object, such as a Secret, so it matters whether it and its keys exist."""
    DEFINES_KIND = auto()
    """A CustomResourceDefinition. Deleting it deletes all objects of its kind, and all they own."""
    MAY_CHANGE_PODS = auto()
    """The object can refuse or create pods in ways that are not simulated. Any write is a doubt."""
    ROUTES = auto()
    """The object leads traffic to pods. A write is assumed to work, and a deletion is a doubt."""
    GIVES_RIGHTS = auto()
    """An RBAC role or binding. A write is assumed to work, and a deletion is a doubt."""
    OTHER = auto()
    """No pod needs the object in order to start. A write is assumed to work."""


_ROLE_BY_KIND: Final = frozendict() | {
    "ConfigMap": KindRole.REFERRED_TO,
    "Secret": KindRole.REFERRED_TO,
    "CustomResourceDefinition": KindRole.DEFINES_KIND,
    "Binding": KindRole.MAY_CHANGE_PODS,
    "Eviction": KindRole.MAY_CHANGE_PODS,
    "Ingress": KindRole.ROUTES,
    "Service": KindRole.ROUTES,
    "Event": KindRole.OTHER,
}
"""The kinds whose role is not that of their API group."""
_ROLE_BY_GROUP: Final = frozendict() | {
    "": KindRole.SIMULATED,
    "autoscaling": KindRole.SIMULATED,
    "batch": KindRole.SIMULATED,
    "node.k8s.io": KindRole.SIMULATED,
    "policy": KindRole.SIMULATED,
    "scheduling.k8s.io": KindRole.SIMULATED,
    "storage.k8s.io": KindRole.SIMULATED,
    "apiregistration.k8s.io": KindRole.ROUTES,
    "rbac.authorization.k8s.io": KindRole.GIVES_RIGHTS,
    "certificates.k8s.io": KindRole.OTHER,
    "coordination.k8s.io": KindRole.OTHER,
    "discovery.k8s.io": KindRole.OTHER,
    "flowcontrol.apiserver.k8s.io": KindRole.OTHER,
    "networking.k8s.io": KindRole.OTHER,
}
"""The role of the kinds in each API group. Any other group has the role `MAY_CHANGE_PODS`."""
_ROLE_BY_PURPOSE: Final[Mapping[ResourcePurpose | None, KindRole]] = frozendict() | {
    ResourcePurpose.ROUTE: KindRole.ROUTES,
    ResourcePurpose.MAKES_SECRET: KindRole.OTHER,
    ResourcePurpose.RUNS_NO_PODS: KindRole.OTHER,
}
"""The role of a custom kind by its known purpose. Any other has the role `MAY_CHANGE_PODS`."""
_RESOURCES_THAT_PODS_NEED: Final = frozenset(
    {"*", "cronjobs", "daemonsets", "deployments", "jobs", "nodes", "persistentvolumeclaims"}
    | {"pods", "replicasets", "statefulsets"}
)
"""The resources through which a webhook can keep pods from starting."""
_GROUPS_THAT_PODS_NEED: Final = ("", "*", "apps", "batch")
"""The API groups of `_RESOURCES_THAT_PODS_NEED`, as the rule of a webhook names them."""


def role_of(kind: Kind | OtherKind, name: str) -> KindRole:
    """Return the role of the object with this kind and name.

    An `OtherKind` is a kind for which kschedx has no Python type, so it is never simulated.
    """
    if isinstance(kind, OtherKind):
        if kind.is_custom:
            kind_name, _, group = kind.name.partition(".")
            return _ROLE_BY_PURPOSE.get(purpose_of(group, kind_name), KindRole.MAY_CHANGE_PODS)
        role = _ROLE_BY_KIND.get(kind.name) or _ROLE_BY_GROUP.get(
            kind.group, KindRole.MAY_CHANGE_PODS
        )
        return KindRole.OTHER if role is KindRole.SIMULATED else role
    if kind.type in WORKLOADS:
        return KindRole.SIMULATED
    if kind in OPERATOR_KINDS or kind.type_or_deferred is VOLCANO_JOB:
        return KindRole.DEFERRED
    # `only_names` names the few objects of a kind that kschedx reads, such as the ConfigMap with a
    # scheduler's settings.
    if kind.is_custom or name in kind.only_names:
        return KindRole.MAY_CHANGE_PODS
    return _ROLE_BY_KIND.get(kind.name) or _ROLE_BY_GROUP.get(
        kind.groups[0], KindRole.MAY_CHANGE_PODS
    )


def is_device_claim(kind: Kind | OtherKind) -> bool:
    """Return whether a kind is ResourceClaim or its template, which only a script simulates."""
    return isinstance(kind, Kind) and kind.type_or_deferred in (
        RESOURCE_CLAIM,
        RESOURCE_CLAIM_TEMPLATE,
    )


def role_in_script(kind: Kind | OtherKind, name: str) -> KindRole:
    """Return the role of an object that a command of a script names."""
    return KindRole.SIMULATED if is_device_claim(kind) else role_of(kind, name)


def role_of_write(write: Write, cluster: Snapshot) -> KindRole:
    """Return the role of a written object, judging by its fields as well as its kind.

    The fields can show that an object is harmless although its kind may change pods. An example is
    a webhook that only sees Ingresses.
    """
    named = write.requested_object or RequestedObject.of(write.item)
    role = role_of(named.kind, named.name)
    document = write.after.document or write.before.document
    if role is not KindRole.MAY_CHANGE_PODS or not document:
        return role
    if named.group == "admissionregistration.k8s.io":
        return role if may_intercept_pod_requests(document) else KindRole.OTHER
    if not (isinstance(named.kind, OtherKind) and named.kind.is_custom):
        return role

    version = str(document.get("apiVersion"))
    kind = str(document.get("kind"))
    resource = OtherResource.of(version, kind, document, Source(""), named.namespace)
    if resource and (limits := resource.replica_range):  # an autoscaler, such as a ScaledObject
        # If its limits are in force already, the write changes nothing for pods.
        return KindRole.OTHER if _is_in_force(limits, cluster) else role
    has_known_purpose = purpose_of(named.group, kind) is not None
    seems_to_make_pods = makes_pods(named.group, kind, document.get("spec"))
    if has_known_purpose or seems_to_make_pods or kind_owns_pods(named, cluster):
        return role
    return KindRole.OTHER


def may_intercept_pod_requests(document: Value) -> bool:
    """Return whether an admission webhook or policy may see a request that pods depend on.

    `document` is a webhook configuration, an admission policy, or the binding of a policy.
    """
    resources = intercepted_resources(document)
    return resources is None or bool(resources & _RESOURCES_THAT_PODS_NEED)


def intercepted_resources(configuration: Value) -> set[str] | None:
    """Return the resources, such as "pods", in the rules of a webhook configuration or a policy.

    Return None if the document names no resource, so that it may apply to any.
    """
    webhooks = mappings_in_list(configuration.get("webhooks"))
    rules = [rule for webhook in webhooks for rule in mappings_in_list(webhook.get("rules"))]
    for field in ("matchConstraints", "matchResources"):  # of a policy, and of its binding
        rules += mappings_in_list(value_at(configuration, f"spec.{field}.resourceRules"))
    resources: set[str] = set()
    groups: set[str] = set()
    for rule in rules:
        # A subresource, such as "pods/binding", counts as its resource.
        resources.update(str(name).partition("/")[0] for name in rule.get("resources") or ())
        groups.update(str(group) for group in rule.get("apiGroups") or ())
    if not resources:
        return None
    # "*" does not include pods or workloads if the rules are only for other API groups.
    if groups and groups.isdisjoint(_GROUPS_THAT_PODS_NEED):
        return resources - {"*"}
    return resources


def kind_owns_pods(named: RequestedObject, cluster: Snapshot) -> bool:
    """Return whether any object with the custom kind of `named` owns a pod or a workload."""
    group_and_kind = named.group, named.kind.name.partition(".")[0].lower()
    return group_and_kind in _owner_kinds(cluster.objects)


@cached_for_last
def _owner_kinds(objects: Mapping[type[Object], Mapping[str, Object]]) -> set[tuple[str, str]]:
    """Return the API group and each spelling of the kinds that own a pod or a workload."""
    kinds: tuple[type[Object], ...] = Pod, *POD_OWNERS
    items = (item for kind in kinds for item in objects.get(kind, {}).values())
    references = (reference for item in items for reference in item.metadata.owner_references)
    owners = {(reference.api_version or "", reference.kind) for reference in references}
    return {
        (api_version.rpartition("/")[0], spelling)
        for api_version, kind in owners
        for spelling in kind_spellings(kind)
    }


def _is_in_force(limits: ReplicaRange, cluster: Snapshot) -> bool:
    """Return whether the HPA that KEDA has made for a ScaledObject has these limits already."""
    autoscalers = cluster.in_namespace(HorizontalPodAutoscaler, limits.namespace).values()
    # KEDA scales to 0 by itself, and gives its HPA a minimum of at least 1.
    wanted = limits.autoscaler_key, limits.name, max(limits.minimum, 1), limits.maximum
    return not limits.paused and any(
        (stored.autoscaler_key, stored.name, stored.minimum, stored.maximum) == wanted
        for stored in map(ReplicaRange.of, autoscalers)
    )


def is_deferred(write: Write) -> bool:
    """Return whether the pods of a written object come only when another controller acts.

    That is so for a new job in a queue of Kueue, for a CronJob, and for the custom resource of an
    operator. Their pods are simulated after the script.
    """
    item = write.after.typed_object
    if item is None or not write.changes_spec or item.metadata.controller is not None:
        return False
    is_queued = write.before.typed_object is None and QUEUE_LABEL in item.labels
    is_scheduled = isinstance(item, PodOwner) and item.runs_on_schedule
    is_operated = role_of(BY_TYPE[type(item)], item.name) is KindRole.DEFERRED
    return is_queued or is_scheduled or is_operated
