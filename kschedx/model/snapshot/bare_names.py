"""Names without a kind, such as "web" for deploy/shop/web, and the full names of objects."""

from collections.abc import Iterable, Sequence
from typing import Final, TypeVar

from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOAD_WORDS, WORKLOADS, find_kind
from kschedx.model.snapshot.snapshot import Snapshot, key_of

Item = TypeVar("Item", bound=Object)
KindGroups = Sequence[Sequence[type[Object]]]

BARE_KINDS: Final[KindGroups] = ((*WORKLOADS, CronJob), (Node,), (Namespace,))
"""What `why` takes a name for if no pod has it. The first group with a match wins."""
_WORDS: Final[dict[type[Object], str]] = dict(zip(WORKLOADS, WORKLOAD_WORDS, strict=True))


def full_name(item: Object) -> str:
    """Return the name by which a command finds the object whatever -n says: "deploy/shop/web"."""
    return f"{_WORDS.get(type(item)) or BY_TYPE[type(item)].name.lower()}/{key_of(item)}"


def full_names(
    snapshot: Snapshot, target: str, namespace: str | None, groups: KindGroups
) -> list[str]:
    """Return the objects that "NAME" or "NAMESPACE/NAME" may mean; none if it means a pod."""
    place, _, name = target.rpartition("/")
    if place and (find_kind(place) or namespace not in (None, place)):
        return []
    namespace = place or namespace
    if matches_by_name(snapshot, snapshot.all(Pod).values(), name, namespace):
        return []
    for kinds in groups:
        items = (item for kind in kinds for item in snapshot.all(kind).values())
        within = None if Node in kinds and not place else namespace  # kubectl ignores -n for a node
        if found := matches_by_name(snapshot, items, name, within):
            # A LeaderWorkerSet, for one, has a StatefulSet of the same name.
            tops = [item for item in found if not _has_namesake_owner(item)]
            return [full_name(item) for item in tops or found]
    return []


def _has_namesake_owner(item: Object) -> bool:
    return any(owner.name == item.name for owner in item.metadata.owner_references)


def matches_by_name(
    snapshot: Snapshot, items: Iterable[Item], name: str, namespace: str | None
) -> list[Item]:
    """Return the items that have this name and are in this namespace.

    If `namespace` is None, all namespaces are searched. If a match is in the namespace of the
    current kubeconfig context, only that match is returned.
    """
    matches = [i for i in items if i.metadata.name == name and namespace in (None, i.namespace)]
    return [i for i in matches if i.namespace == snapshot.context_namespace] or matches
