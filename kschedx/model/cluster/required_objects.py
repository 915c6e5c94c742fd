"""Whether the ConfigMaps, Secrets and keys that a pod requires are known, missing or in doubt.

One is known if the change writes it, if it was read, or if a Ready pod requires it. It is missing
only if the change takes it away, or if its kind was really read. What --read-keys has found counts
more than a Ready pod, which may have started before the object was deleted.
"""

from collections.abc import Container, Iterator
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.start_obstacles import KeyMismatch, StartObstacle
from kschedx.model.snapshot.admission.requirements import (
    RequiredObject,
    binary_keys_in,
    items_at,
    keys_in,
    requirements_of,
)
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.admission.unread_fields import account_of
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Contents, Snapshot

_DELETED: Final = "it needs {}, which the change deletes"
_ABSENT: Final = "it needs {}, which does not exist"
_MAY_BE_REMOVED: Final = "it needs {}, which the change may remove"
_NOT_KNOWN: Final = "it needs {}, and it is not known whether that exists"
_NOT_MADE_YET: Final = "it needs {}, which exists only if a Job or a controller makes it"
_BINARY: Final = "it needs {} for a variable, which cannot use a key of binaryData"
_ROOT_CA: Final = RequiredObject("ConfigMap", "kube-root-ca.crt", "ca.crt")
"""Upstream: pkg/controller/certificates/rootcacertpublisher keeps it in every namespace."""


class RequiredObjects(Record, dict=True):
    """What the pods of one template require."""

    source: Object
    stored: Object | None
    """The workload before the change. What that requires is no news."""
    cluster: Snapshot

    def lacks(self) -> Iterator[StartObstacle]:
        if self.source is self.stored and not (self.cluster.rewritten or self.cluster.read_keys):
            return
        for wanted in dict.fromkeys(self._required()):
            if found := self._lack(wanted):
                lacking, words = found
                is_certain = words in (_DELETED, _ABSENT, _BINARY) and not wanted.may_be_needless
                yield StartObstacle(
                    words.format(lacking),
                    NeedKind.OBJECT,
                    is_certain,
                    requirement=lacking,
                    is_unread=words == _NOT_KNOWN,
                    keys=self._mismatch(lacking.whole)
                    if lacking.key and words == _ABSENT
                    else None,
                )

    def _mismatch(self, source: RequiredObject) -> KeyMismatch | None:
        """Compare the keys of an object that was read. One that the change writes is left out."""
        cluster = self.cluster
        address = (source.kind, self.source.namespace, source.name)
        document = cluster.unread_object(*address)
        keys = cluster.read_keys.get(address) if document is None else keys_in(document)
        if keys is None or cluster.contents_of(*address):
            return None
        named = {each.key for each in self._required() if each.key and each.whole == source}
        owners = (e for e in items_at(document, "metadata.ownerReferences") if e.get("controller"))
        controller = next((f"{e.get('kind')} {e.get('name')}" for e in owners), "")
        lacking = sorted(named.difference(keys))
        unused = sorted(set(keys) - named)
        return KeyMismatch(source, tuple(lacking), tuple(unused), controller)

    def _required(self) -> Iterator[RequiredObject]:
        own = requirements_of(self.source, self.cluster) or ()
        yield from own
        # Admission gives a pod without pull secrets those of its ServiceAccount.
        if self.cluster.rewritten and not any(each.is_for_images for each in own):
            key = f"{self.source.namespace}/{account_of(self.source, self.cluster)}"
            if account := self.cluster.get(ServiceAccount, key):
                yield from requirements_of(account, self.cluster) or ()

    def _lack(self, wanted: RequiredObject) -> tuple[RequiredObject, str] | None:
        """Return the object or the key that is missing or in doubt, and the words for that."""
        if wanted.whole == _ROOT_CA.whole:
            return None if wanted.key in ("", _ROOT_CA.key) else (wanted, _ABSENT)
        written = self.cluster.contents_of(wanted.kind, self.source.namespace, wanted.name)
        if wanted.key and self._is_binary_variable(wanted, written):
            return wanted, _BINARY
        if written is not None and not written.exists:
            return wanted.whole, _DELETED
        has_key = written and written.keys.get(wanted.key, written.others)
        if written and (not wanted.key or written.keys.get(wanted.key) or written.is_assumed):
            return None
        if written and not has_key:
            was_there = not written.is_new and self._is_in_use(wanted)
            if has_key is False:
                return wanted, _DELETED if was_there else _ABSENT
            if written.keys and self._was_read_without(wanted):
                return self._lack_in_input(wanted)
            unsure = _NOT_KNOWN if written.keys else _NOT_MADE_YET
            return wanted, _MAY_BE_REMOVED if was_there else unsure
        if wanted.may_be_needless or self.cluster.assumed_nodes:
            return None
        is_read = (wanted.kind, self.source.namespace, wanted.name) in self.cluster.read_keys
        if not is_read and self._is_in_use(wanted):
            return None
        return self._lack_in_input(wanted)

    def _was_read_without(self, wanted: RequiredObject) -> bool:
        """Return whether the stored object, which a write may keep in part, lacks a key."""
        read = self.cluster.read_keys
        address = (wanted.kind, self.source.namespace, wanted.name)
        return address in read and wanted.key not in (read[address] or ())

    def _is_binary_variable(self, wanted: RequiredObject, written: Contents | None) -> bool:
        address = wanted.kind, self.source.namespace, wanted.name
        keys = (
            written.binary_keys if written else binary_keys_in(self.cluster.unread_object(*address))
        )
        settings = start_settings_of(self.source, self.cluster) if wanted.key in keys else None
        return settings is not None and wanted in settings.setup.variables

    def _lack_in_input(self, wanted: RequiredObject) -> tuple[RequiredObject, str] | None:
        cluster = self.cluster
        namespace = self.source.namespace
        address = wanted.kind, namespace, wanted.name
        document = cluster.unread_object(*address)
        keys = cluster.read_keys.get(address) if document is None else keys_in(document)
        if keys is not None and (not wanted.key or wanted.key in keys):
            return None
        is_read = address in cluster.read_keys or cluster.has_listed(wanted.kind, namespace)
        if keys is None and not is_read:
            return wanted, _NOT_KNOWN
        lacking = wanted.whole if keys is None else wanted
        return lacking, _NOT_MADE_YET if namespace in cluster.may_gain_objects else _ABSENT

    def _is_in_use(self, wanted: RequiredObject) -> bool:
        return wanted in self._own_before or wanted in self._of_ready_pods

    @cached_property
    def _own_before(self) -> set[RequiredObject]:
        return with_whole_objects(self.stored, self.cluster.as_read or self.cluster)

    @cached_property
    def _of_ready_pods(self) -> set[RequiredObject]:
        return required_by_ready_pods(self.cluster.as_read or self.cluster, self.source.namespace)


def worst_lack(item: Object, cluster: Snapshot) -> StartObstacle | None:
    """Return what a change has taken away from the pods of an object that it leaves as it is."""
    if cluster.read_keys:  # what was missing before is not the change's doing
        cluster = replace(cluster, read_keys={})
    if any(contents.is_new for contents in cluster.rewritten.values()):  # nor what a new one lacks
        rewritten = {key: each for key, each in cluster.rewritten.items() if not each.is_new}
        cluster = replace(cluster, rewritten=rewritten)
    lacks = RequiredObjects(item, item, cluster).lacks()
    return max(lacks, key=lambda each: each.is_certain, default=None)


def required_by_ready_pods(cluster: Snapshot, namespace: str) -> set[RequiredObject]:
    """Return the objects and keys that must have existed when the running pods started."""
    items = (each for kind in APPLIED for each in cluster.in_namespace(kind, namespace).values())
    running = (item for item in items if has_only_ready_pods(item, cluster))
    return {each for item in running for each in with_whole_objects(item, cluster)}


def with_whole_objects(item: Object | None, cluster: Snapshot) -> set[RequiredObject]:
    """Return an object's requirements, and for each key the object that has it."""
    found = (item and requirements_of(item, cluster)) or ()
    return {part for each in found if not each.is_for_images for part in (each, each.whole)}


def has_only_ready_pods(item: Object, cluster: Snapshot) -> bool:
    """Return whether an object's current template is shown to work."""
    if isinstance(item, Pod):
        return item.ready
    pods = pods_of(cluster, item) if isinstance(item, Workload) else ()
    return bool(pods) and all(pod.ready for pod in pods)


def lost_account(
    source: Object, before: Snapshot, cluster: Snapshot, created: Container[str]
) -> Iterator[StartObstacle]:
    """Yield a deleted ServiceAccount. A pod that was admitted just before gets no token.

    `created` has the keys of the accounts that the change has created since `before`.
    """
    name = account_of(source, cluster)
    key = f"{source.namespace}/{name}"
    was_there = name != "default" and (key in created or before.get(ServiceAccount, key))
    if was_there and not cluster.get(ServiceAccount, key):
        yield StartObstacle(_DELETED.format(f"ServiceAccount {name}"), NeedKind.OBJECT)
