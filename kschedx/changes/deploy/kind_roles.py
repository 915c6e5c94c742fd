"""The table that says, for any kind, what a simulation makes of a write to it."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.words import kind_spellings
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import QUEUE_LABEL, VOLCANO_JOB
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.ecosystem.custom_resources import ResourcePurpose, makes_pods, purpose_of
from kschedx.model.snapshot.custom_resources import mappings_in_list, value_at
from kschedx.model.snapshot.files.other_resources import OtherResource, ReplicaRange
from kschedx.model.snapshot.kinds import BY_TYPE, OPERATED, POD_OWNERS, WORKLOADS, Kind
from kschedx.model.snapshot.snapshot import Snapshot, Source
from kschedx.replay.apiserver.named import Named, OtherKind
from kschedx.replay.apiserver.write import Write


class KindRole(Enum):
    """What a simulation makes of a write."""

    SIMULATED = auto()
    DEFERRED = auto()
    """An operator or a scheduler makes pods of it, which are simulated after the script."""
    REFERRED_TO = auto()
    """Pods name it, so it matters whether it and its keys exist."""
    DEFINES_KIND = auto()
    """Its deletion takes along all objects of the kind, and what these own."""
    MAY_CHANGE_PODS = auto()
    """It can refuse or make pods, in ways that are not simulated. Any write is a doubt."""
    ROUTES = auto()
    """It leads traffic to pods. A write is assumed to work, and a deletion is a doubt."""
    GIVES_RIGHTS = auto()
    """A write is assumed to work, and a deletion is a doubt."""
    OTHER = auto()
    """No pod depends on it to start. A write is assumed to work."""


_BY_KIND: Final = {
    "ConfigMap": KindRole.REFERRED_TO,
    "Secret": KindRole.REFERRED_TO,
    "CustomResourceDefinition": KindRole.DEFINES_KIND,
    "Binding": KindRole.MAY_CHANGE_PODS,
    "Eviction": KindRole.MAY_CHANGE_PODS,
    "Ingress": KindRole.ROUTES,
    "Service": KindRole.ROUTES,
    "Event": KindRole.OTHER,
}
_BY_GROUP: Final = {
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
"""Any other group may change pods."""
_OF_CUSTOM: Final[Mapping[ResourcePurpose | None, KindRole]] = {
    ResourcePurpose.ROUTE: KindRole.ROUTES,
    ResourcePurpose.MAKES_SECRET: KindRole.OTHER,
    ResourcePurpose.RUNS_NO_PODS: KindRole.OTHER,
}
_OF_PODS: Final = frozenset(
    {"*", "cronjobs", "daemonsets", "deployments", "jobs", "nodes", "persistentvolumeclaims"}
    | {"pods", "replicasets", "statefulsets"}
)
"""The resources through which a webhook can keep pods from starting."""
_GROUPS_OF_PODS: Final = ("", "*", "apps", "batch")


def role_of(kind: Kind | OtherKind, name: str) -> KindRole:
    """Return the role of the object with this kind and name."""
    if isinstance(kind, OtherKind):
        if kind.is_custom:
            word, _, group = kind.name.partition(".")
            return _OF_CUSTOM.get(purpose_of(group, word), KindRole.MAY_CHANGE_PODS)
        found = _BY_KIND.get(kind.name) or _BY_GROUP.get(kind.group, KindRole.MAY_CHANGE_PODS)
        return KindRole.OTHER if found is KindRole.SIMULATED else found
    if kind.type in WORKLOADS:
        return KindRole.SIMULATED
    if kind in OPERATED or kind.source is VOLCANO_JOB:
        return KindRole.DEFERRED
    if kind.custom or name in kind.only:  # such as the ConfigMap with a scheduler's settings
        return KindRole.MAY_CHANGE_PODS
    return _BY_KIND.get(kind.name) or _BY_GROUP.get(kind.groups[0], KindRole.MAY_CHANGE_PODS)


def role_of_write(write: Write, cluster: Snapshot) -> KindRole:
    """Return the role of a written object, for which its fields may tell more than its kind."""
    named = write.named or Named.of(write.item)
    role = role_of(named.kind, named.name)
    document = write.after or write.before
    if role is not KindRole.MAY_CHANGE_PODS or document is None:
        return role
    if named.group == "admissionregistration.k8s.io":
        return role if may_admit_pods(document) else KindRole.OTHER
    if not (isinstance(named.kind, OtherKind) and named.kind.is_custom):
        return role
    version = str(document.get("apiVersion"))
    kind = str(document.get("kind"))
    resource = OtherResource.of(version, kind, document, Source(""), named.namespace)
    if resource and (limits := resource.replica_range):
        return KindRole.OTHER if _is_in_force(limits, cluster) else role
    is_listed = purpose_of(named.group, kind) is not None
    seems_to = makes_pods(named.group, kind, document.get("spec"))
    return role if is_listed or seems_to or owns_pods(named, cluster) else KindRole.OTHER


def may_admit_pods(document: Value) -> bool:
    """Return whether webhooks, a policy or a binding may see a request that pods depend on."""
    resources = admitted_resources(document)
    return resources is None or bool(resources & _OF_PODS)


def admitted_resources(configuration: Value) -> set[str] | None:
    """Return the resources that webhooks or a policy see; None if the document does not show it."""
    hooks = mappings_in_list(configuration.get("webhooks"))
    rules = [rule for hook in hooks for rule in mappings_in_list(hook.get("rules"))]
    for match in ("matchConstraints", "matchResources"):
        rules += mappings_in_list(value_at(configuration, f"spec.{match}.resourceRules"))
    found = {str(each).partition("/")[0] for rule in rules for each in rule.get("resources") or ()}
    groups = {str(each) for rule in rules for each in rule.get("apiGroups") or ()}
    is_for_others = groups and groups.isdisjoint(_GROUPS_OF_PODS)
    return (found - {"*"} if is_for_others else found) if found else None


def owns_pods(named: Named, cluster: Snapshot) -> bool:
    """Return whether any object of a custom kind owns a pod or a workload."""
    return (named.group, named.kind.name.partition(".")[0].lower()) in _owner_kinds(cluster.objects)


@cached_for_last
def _owner_kinds(objects: Mapping[type[Object], Mapping[str, Object]]) -> set[tuple[str, str]]:
    kinds: tuple[type[Object], ...] = Pod, *POD_OWNERS
    items = (item for kind in kinds for item in objects.get(kind, {}).values())
    references = (each for item in items for each in item.metadata.owner_references)
    owners = {(each.api_version or "", each.kind) for each in references}
    return {(v.rpartition("/")[0], word) for v, kind in owners for word in kind_spellings(kind)}


def _is_in_force(limits: ReplicaRange, cluster: Snapshot) -> bool:
    """Return whether the HPA that KEDA has made for a ScaledObject has these limits already."""
    stored = map(
        ReplicaRange.of, cluster.in_namespace(HorizontalPodAutoscaler, limits.namespace).values()
    )
    wanted = limits.key, limits.name, max(limits.minimum, 1), limits.maximum
    return not limits.paused and any(
        (e.key, e.name, e.minimum, e.maximum) == wanted for e in stored
    )


def is_deferred(write: Write) -> bool:
    """Return whether the pods of a written object come only when another controller acts."""
    item = write.new
    if item is None or not write.changes_spec or item.metadata.controller is not None:
        return False
    is_queued = write.old is None and QUEUE_LABEL in item.labels
    is_scheduled = isinstance(item, PodOwner) and item.runs_on_schedule
    is_operated = role_of(BY_TYPE[type(item)], item.name) is KindRole.DEFERRED
    return is_queued or is_scheduled or is_operated
