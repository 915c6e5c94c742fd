"""The parts that all Kubernetes objects share.

Upstream: apimachinery pkg/apis/meta/v1/types.go (v0.35.4).
Differences: only fields that affect scheduling; unknown fields are ignored.
"""

from functools import lru_cache
from typing import ClassVar, Final

import msgspec

from kschedx.model.api.numbers import Int32, Int64

IntOrString = Int32 | str
StringMap = dict[str, str]
DEFAULT_NAMESPACE: Final = "default"


class Struct(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True, gc=False):
    """Base class of API types: immutable, and encoded as camelCase JSON without default values."""


OWNER_GROUPS: Final = {
    "CloneSet": "apps.kruise.io",
    "DaemonSet": "apps",
    "Deployment": "apps",
    "Job": "batch",
    "LeaderWorkerSet": "leaderworkerset.x-k8s.io",
    "Node": "",
    "ReplicaSet": "apps",
    "ReplicationController": "",
    "Rollout": "argoproj.io",
    "StatefulSet": "apps",
}
"""The API group that each kind of pod owner belongs to if it is named without a group."""


@lru_cache(maxsize=256)
def kind_name(api_version: str, kind: str) -> str:
    """Return the name that tells a kind of pod owner from those of other API groups.

    That is the kind alone for the group in `OWNER_GROUPS`, and without an apiVersion. Any other
    group is appended, as kubectl accepts it: "StatefulSet.apps.kruise.io".
    """
    group = api_version.rpartition("/")[0]
    built_in = "." not in group or group.endswith(".k8s.io")
    return kind if built_in or OWNER_GROUPS.get(kind, group) == group else f"{kind}.{group}"


class OwnerReference(Struct, frozen=True):
    kind: str = ""
    name: str = ""
    uid: str = ""
    api_version: str = ""
    controller: bool = False


class Condition(Struct, frozen=True):
    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""


class ObjectMeta(Struct, frozen=True):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    labels: StringMap = {}
    annotations: StringMap = {}
    owner_references: tuple[OwnerReference, ...] = ()
    creation_timestamp: str | None = None
    deletion_timestamp: str | None = None
    finalizers: tuple[str, ...] = ()
    generate_name: str = ""
    generation: Int64 = 0
    resource_version: str = ""

    @property
    def controller(self) -> OwnerReference | None:
        """The owner reference that is marked as controller, if there is one.

        Its kind is given as `kind_name` returns it, such as "StatefulSet.apps.kruise.io".
        """
        for owner in self.owner_references:
            if owner.controller:
                kind = kind_name(owner.api_version, owner.kind)
                return owner if kind == owner.kind else msgspec.structs.replace(owner, kind=kind)
        return None


class LabelSelectorRequirement(Struct, frozen=True):
    key: str = ""
    operator: str = ""
    values: tuple[str, ...] = ()


class LabelSelector(Struct, frozen=True):
    match_labels: StringMap = {}
    match_expressions: tuple[LabelSelectorRequirement, ...] = ()


class Object(Struct, frozen=True, kw_only=True):
    kind_name: ClassVar[str] = ""
    """The name of the object's kind in answers, owners and snapshots; by default that of its class.

    For a workload it must be what the function `kind_name` returns, such as "Rollout".
    """
    metadata: ObjectMeta = ObjectMeta()

    def __init_subclass__(cls) -> None:
        if "kind_name" not in vars(cls):
            cls.kind_name = cls.__name__

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def namespace(self) -> str:
        return self.metadata.namespace

    @property
    def labels(self) -> StringMap:
        return self.metadata.labels
