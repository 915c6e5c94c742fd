"""The pods of one simulation, stored as differences from the pods of the snapshot.

A cluster may have 150,000 pods, and one answer takes many simulations, each of which changes only a
few. So all tables share the snapshot's pods, and each keeps only what was created, updated or
removed. A pod's key is its "namespace/name", and a `LivePod` is a pod with its simulated state.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import filterfalse

from kschedx.base.caching import LazyDict
from kschedx.base.overlay import updated_mapping
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import in_namespace
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.snapshot_pods import SnapshotPods


class PodTable:
    """The pods by key. `copy` takes time only for the changed pods and their controllers."""

    def __init__(self, base: SnapshotPods) -> None:
        self._base = base
        self._changed: dict[str, LivePod] = {}
        """The pods that were created or updated, and still exist."""
        self._changed_objects: dict[str, Pod] = {}
        """The Pod object of each entry of `_changed`."""
        self._created: dict[str, str] = {}
        """The namespace of each new pod, by key."""
        self._created_by_namespace: dict[str, dict[str, None]] = {}
        """The keys of the new pods of each namespace, as an ordered set."""
        self._changed_by_node: dict[str, tuple[str, ...]] = {}
        """The keys of the changed pods of each node."""
        self._removed: set[str] = set()
        """The keys of the snapshot's pods that are gone, even if a new pod has the same one."""
        self._keys_by_owner: dict[Owner, dict[str, None]] = {}
        """The keys of all pods of each owner that has gained or lost one, as an ordered set."""
        self._subscriptions: dict[Owner | None, list[dict[str, None]]] = {}
        """The results of `subscribe` for each owner. A copy of the table has none."""
        self._cache = LazyDict(self._find)
        self.get = self._cache.__getitem__
        """Return the pod with a key, or None. A method is too slow for the scheduling loop."""

    def copy(self) -> PodTable:
        other = PodTable(self._base)
        other._changed = self._changed.copy()
        other._changed_objects = self._changed_objects.copy()
        other._created = self._created.copy()
        other._created_by_namespace = _copy_of_sets(self._created_by_namespace)
        other._changed_by_node = self._changed_by_node.copy()
        other._removed = self._removed.copy()
        other._keys_by_owner = _copy_of_sets(self._keys_by_owner)
        return other

    def _find(self, key: str) -> LivePod | None:
        if key in self._changed or key in self._removed or key not in self._base.objects:
            return self._changed.get(key)
        return self._base.live[key]

    def __getitem__(self, key: str) -> LivePod:
        if (live := self._cache[key]) is None:
            raise KeyError(key)
        return live

    def __contains__(self, key: str) -> bool:
        return self._cache[key] is not None

    def __len__(self) -> int:
        return len(self._base.objects) - len(self._removed) + len(self._created)

    def __iter__(self) -> Iterator[str]:
        yield from filterfalse(self._removed.__contains__, self._base.objects)
        yield from self._created

    def put(self, live: LivePod) -> None:
        """Create or update a pod. A pod whose owner changes is removed and created again."""
        key = live.key
        old = self.get(live.key)
        if old is None or old.owner != live.owner:
            if old is not None:
                self.remove(key)
            namespace = live.view.namespace
            self._created[key] = namespace
            self._created_by_namespace.setdefault(namespace, {})[key] = None
            if live.owner is not None:
                self._own_keys_of(live.owner)[key] = None
        if live.node:
            keys_on_node = self._changed_by_node.get(live.node, ())
            if key not in keys_on_node:
                self._changed_by_node[live.node] = (*keys_on_node, key)
        self._changed[key] = self._cache[key] = live
        self._changed_objects[key] = live.view.pod
        self._notify(live.owner, key)

    def remove(self, key: str) -> None:
        if (owner := self[key].owner) is not None:
            self._notify(owner, key)
            del self._own_keys_of(owner)[key]
        if key in self._base.objects:
            self._removed.add(key)
        self._changed_objects.pop(key, None)
        if (live := self._changed.pop(key, None)) and live.node:
            self._changed_by_node[live.node] = _without(key, self._changed_by_node[live.node])
        if (namespace := self._created.pop(key, None)) is not None:
            del self._created_by_namespace[namespace][key]
        self._cache[key] = None

    def _own_keys_of(self, owner: Owner) -> dict[str, None]:
        """Return the keys of an owner's pods, in a set that this table may modify."""
        if owner not in self._keys_by_owner:
            self._keys_by_owner[owner] = dict.fromkeys(self.keys_of(owner))
        return self._keys_by_owner[owner]

    def subscribe(self, owner: Owner) -> dict[str, None]:
        """Return the keys of an owner's pods, as an ordered set that the caller may clear.

        From now on, the table adds the key of each of its pods that is created, updated or removed.
        """
        keys = dict.fromkeys(self.keys_of(owner))
        self._subscriptions.setdefault(owner, []).append(keys)
        return keys

    def _notify(self, owner: Owner | None, key: str) -> None:
        for keys in self._subscriptions.get(owner, ()):
            keys[key] = None

    def with_keys(self, keys: Iterable[str]) -> list[LivePod]:
        """Return the pods with these keys, skipping keys for which there is no pod."""
        return list(filter(None, map(self.get, keys)))

    def _existing(self, keys: Iterable[str]) -> list[LivePod]:
        """Return the pods with these keys, which must exist. This is faster than `with_keys`."""
        changed = self._changed
        unchanged = self._base.live
        return [changed[key] if key in changed else unchanged[key] for key in keys]

    def of_owner(self, owner: Owner) -> list[LivePod]:
        """Return the pods that `owner` controls directly, sorted by key."""
        return self._existing(sorted(self.keys_of(owner)))

    def values(self) -> list[LivePod]:
        """Return all pods, which is slow in a large cluster."""
        return self.with_keys(self)

    def created(self) -> list[LivePod]:
        """Return the pods that the snapshot does not have, the oldest first."""
        return self.with_keys(self._created)

    def items(self) -> list[tuple[str, LivePod]]:
        return list(zip(self, self.values(), strict=True))

    def objects(self) -> Mapping[str, Pod]:
        """Return the Pod objects by key, as a snapshot holds them."""
        return updated_mapping(self._base.objects, self._changed_objects, sorted(self._removed))

    def as_in_snapshot(self, owner: Owner) -> list[LivePod]:
        """Return the pods that an owner had before any change."""
        return [self._base.live[key] for key in self._base.by_owner.get(owner, ())]

    def changed_keys(self) -> set[str]:
        """Return the keys of the pods that were created, updated or removed."""
        return self._changed.keys() | self._removed

    def owners(self) -> list[Owner]:
        """Return the controllers that have at least one pod."""
        owners = filter(None, dict.fromkeys([*self._base.by_owner, *self._keys_by_owner]))
        return list(filter(self.keys_of, owners))

    def keys_of(self, owner: Owner) -> Collection[str]:
        """Return the keys of an owner's pods. The result is valid until the table changes."""
        keys = self._keys_by_owner.get(owner)
        return self._base.by_owner.get(owner, ()) if keys is None else keys

    def in_namespace(self, namespace: str) -> list[LivePod]:
        stored = in_namespace(Pod, self._base.objects, namespace)
        kept = filterfalse(self._removed.__contains__, stored)
        return self._existing([*kept, *self._created_by_namespace.get(namespace, ())])

    def on_nodes(self, names: Collection[str]) -> list[LivePod]:
        """Return the pods on the named nodes: first those of the snapshot, then the new ones."""
        snapshot_keys = [key for name in sorted(names) for key in self._base.by_node.get(name, ())]
        kept = dict.fromkeys(filterfalse(self._removed.__contains__, snapshot_keys))
        changed = {key for name in names for key in self._changed_by_node.get(name, ())}
        arrived = changed.difference(kept)
        # A set has no reproducible order, so take the order of `_changed`.
        ordered = filter(arrived.__contains__, self._changed) if len(arrived) > 1 else arrived
        return [live for live in self.with_keys([*kept, *ordered]) if live.node in names]

    def unready_or_terminating(self) -> list[LivePod]:
        """Return the pods that are not Ready, or are being deleted."""
        kept = dict.fromkeys(filterfalse(self._removed.__contains__, self._base.unsettled))
        pods = self.with_keys(kept | self._changed)
        return [live for live in pods if not live.ready or live.terminating]


def _copy_of_sets[K](sets: dict[K, dict[str, None]]) -> dict[K, dict[str, None]]:
    return {name: keys.copy() for name, keys in sets.items()}


def _without(key: str, keys: tuple[str, ...]) -> tuple[str, ...]:
    index = keys.index(key)
    return keys[:index] + keys[index + 1 :]
