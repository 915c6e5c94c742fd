"""Resolves a name that the user gives without a kind, such as "web" in `kschedx why web`.

Such a *bare name* means a pod if a pod has it. Otherwise it is looked up among other kinds, and is
replaced by a *full name* such as "deploy/shop/web": kind, namespace and name.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOAD_WORDS, WORKLOADS, find_kind
from kschedx.model.snapshot.snapshot import Snapshot, key_of

KindGroups = Sequence[Sequence[type[Object]]]
"""Groups of kinds, in the order in which they are searched for a name."""

BARE_KINDS: Final[KindGroups] = ((*WORKLOADS, CronJob), (Node,), (Namespace,))
"""The kinds that `kschedx why` searches if no pod has a name. The first group with a match wins."""
_SHORT_KIND_NAMES: Final[dict[type[Object], str]] = dict(
    zip(WORKLOADS, WORKLOAD_WORDS, strict=True)
)
"""The short name of each workload kind, such as "deploy"."""


def full_name(item: Object) -> str:
    """Return a name such as "deploy/shop/web", which identifies the object regardless of -n."""
    kind_word = _SHORT_KIND_NAMES.get(type(item)) or BY_TYPE[type(item)].name.lower()
    return f"{kind_word}/{key_of(item)}"


def full_names(
    snapshot: Snapshot, target: str, namespace: str | None, groups: KindGroups
) -> list[str]:
    """Return the full names of the objects that `target`, "NAME" or "NAMESPACE/NAME", may mean.

    `namespace` is the value of -n, if any. Return no names if `target` means a pod, begins with a
    kind, contradicts `namespace`, or matches nothing in `groups`.
    """
    prefix, _, name = target.rpartition("/")
    if prefix and (find_kind(prefix) or namespace not in (None, prefix)):
        return []
    namespace = prefix or namespace
    if matches_by_name(snapshot, snapshot.within(Pod, namespace).values(), name, namespace):
        return []
    for kinds in groups:
        scope = None if Node in kinds and not prefix else namespace  # kubectl ignores -n for a node
        items = (item for kind in kinds for item in snapshot.within(kind, scope).values())
        matches = matches_by_name(snapshot, items, name, scope)
        if matches:
            # A LeaderWorkerSet, for example, owns a StatefulSet of the same name. Prefer the owner.
            outermost = [item for item in matches if not _has_owner_of_same_name(item)]
            return [full_name(item) for item in outermost or matches]
    return []


def _has_owner_of_same_name(item: Object) -> bool:
    return any(owner.name == item.name for owner in item.metadata.owner_references)


def matches_by_name[Item: Object](
    snapshot: Snapshot, items: Iterable[Item], name: str, namespace: str | None
) -> list[Item]:
    """Return the items that have this name and are in this namespace.

    If `namespace` is None, all namespaces are searched. If a match is in the namespace of the
    current kubeconfig context, only that match is returned.
    """
    matches = [
        item for item in items if item.metadata.name == name and namespace in (None, item.namespace)
    ]
    return [item for item in matches if item.namespace == snapshot.context_namespace] or matches
