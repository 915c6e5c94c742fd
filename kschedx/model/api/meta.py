"""The parts that all Kubernetes objects share, and `Object`, the base class of such objects.

Upstream: apimachinery pkg/apis/meta/v1/types.go (v0.35.4).
Differences: only fields that affect scheduling; unknown fields are ignored.
"""

from functools import lru_cache
from typing import Any, ClassVar, Final, Protocol

import msgspec

from kschedx.model.api.facts import FACTS_KEY, NO_FACTS, ObjectFacts, Undecodable
from kschedx.model.api.numbers import Int32, Int64
from kschedx.model.api.struct import Struct

IntOrString = Int32 | str
StringMap = dict[str, str]
DEFAULT_NAMESPACE: Final = "default"


OWNER_GROUPS: Final = frozendict() | {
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
"""For each kind that can own pods, the API group that is meant if the kind is named alone."""


@lru_cache(maxsize=256)
def kind_name(api_version: str, kind: str) -> str:
    """Return the name by which kschedx refers to a kind that owns pods. Usually that is `kind`.

    A custom resource may reuse a kind name that `OWNER_GROUPS` assigns to another group. Its own
    group is then appended, in the form that kubectl accepts: "StatefulSet.apps.kruise.io".
    """
    group = api_version.rpartition("/")[0]
    is_built_in = "." not in group or group.endswith(".k8s.io")
    if is_built_in or OWNER_GROUPS.get(kind, group) == group:
        return kind
    return f"{kind}.{group}"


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
    facts: ObjectFacts = msgspec.field(default=NO_FACTS, name=FACTS_KEY)
    """What kschedx knows about the object. Set it with `with_facts`."""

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


# msgspec reads this when it builds a decoder, so no input can set a fact.
ObjectMeta.__annotations__["facts"] = Undecodable


class HasMetadata(Protocol):
    """An object or a pod template."""

    @property
    def metadata(self) -> ObjectMeta: ...


def with_facts[M: HasMetadata](item: M, facts: ObjectFacts | None = None, /, **changes: Any) -> M:
    """Return a copy with some facts changed, as in `with_facts(template, is_draft=True)`.

    If `facts` is given, it first replaces all that the item had.
    """
    facts = msgspec.structs.replace(item.metadata.facts if facts is None else facts, **changes)
    if facts == item.metadata.facts:
        return item
    # msgspec omits a default only if it is the very same value.
    metadata = msgspec.structs.replace(
        item.metadata, facts=NO_FACTS if facts == NO_FACTS else facts
    )
    return msgspec.structs.replace(item, metadata=metadata)  # type: ignore[type-var]


class LabelSelectorRequirement(Struct, frozen=True):
    key: str = ""
    operator: str = ""
    values: tuple[str, ...] = ()


class LabelSelector(Struct, frozen=True):
    match_labels: StringMap = {}
    match_expressions: tuple[LabelSelectorRequirement, ...] = ()


class Object(Struct, frozen=True, kw_only=True):
    """Base class of whole API objects, which have metadata."""

    kind_name: ClassVar[str] = ""
    """The name of the kind in output, owner references and snapshots; by default the class name.

    A workload class must use the name that the function `kind_name` gives its kind. For example,
    the class ArgoRollout uses "Rollout".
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
