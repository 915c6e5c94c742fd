"""`LinkedChange`: the objects that a change writes, and the cluster before and after that.

Only the first and the last version of each object count. So a script may break a link in one step,
if it mends the link in a later one.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Final, Self

from kschedx.base.nested_values import text_at
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.link_ends import changes_by_writes, typed_link_end
from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.detection.endpoints import Endpoints
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.convert import WrongTypeError
from kschedx.model.api.core import ConfigMap, Namespace, Service
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.pod_links import PodLinks
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.ecosystem.custom_resources import makes_pods
from kschedx.model.snapshot.admission.config_addresses import AddressesByKey, addresses_by_key
from kschedx.model.snapshot.admission.pod_links import pod_links_of, with_pod_links
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.objects.documents import typed_without_defaults
from kschedx.replay.apiserver.write import Refused, Write

_NOT_IN_SPEC: Final = ("metadata", "status")
_TARGET_NAMESPACE_FIELDS: Final = ("spec.targetNamespace", "spec.destination.namespace")
"""Where the resources of Flux, k3s and Argo CD name the namespace into which they deploy."""


class ChangedObject(Record):
    """An object that a change creates, updates or deletes."""

    old: Object | None
    """The object before the change; None if it is created, or if its kind was not read."""
    new: Object | None
    """The object after the change; None if it is deleted."""
    cluster: Snapshot
    """The cluster before the change, which has the documents of the stored objects."""
    ignored_labels: Collection[str] = ()
    """The keys of the labels whose loss does not count."""

    @property
    def item(self) -> Object:
        """The object after the change, or else before it."""
        item = self.new or self.old
        assert item is not None
        return item

    @property
    def name(self) -> ObjectName:
        return ObjectName.of(self.item)

    @property
    def has_pods(self) -> bool:
        """Whether the object is a workload, a CronJob or a pod."""
        return isinstance(self.item, PodOwner | Pod)

    @property
    def old_templates(self) -> Sequence[PodTemplate]:
        return _pod_templates(self.old)

    @property
    def new_templates(self) -> Sequence[PodTemplate]:
        return _pod_templates(self.new)

    @property
    def old_links(self) -> PodLinks | None:
        """What the old pod spec says about links; None if there is none, or it is not known."""
        return None if self.old is None else pod_links_of(self.old, self.cluster)

    @property
    def new_links(self) -> PodLinks | None:
        return None if self.new is None else pod_links_of(self.new, self.cluster)

    @property
    def changes_pod_labels(self) -> bool:
        """Whether pods get other labels, or their workload is created or deleted."""
        old = [template.metadata.labels for template in self.old_templates]
        new = [template.metadata.labels for template in self.new_templates]
        return old != new

    @property
    def loses_pod_label(self) -> bool:
        """Whether the pods of a workload that stays lose a label, or get another value for one."""
        versions = zip(self.old_templates, self.new_templates, strict=False)
        return any(self._lacks_label(old.metadata, new.metadata) for old, new in versions)

    @property
    def loses_label(self) -> bool:
        """Whether the object itself loses a label, or gets another value for one."""
        if self.old is None or self.new is None:
            return False
        return self._lacks_label(self.old.metadata, self.new.metadata)

    def _lacks_label(self, old: ObjectMeta, new: ObjectMeta) -> bool:
        lost = old.labels.items() - new.labels.items()
        return any(key not in self.ignored_labels for key, _ in lost)

    def changes_spec_of(self, *kinds: type[Object]) -> bool:
        """Return whether the object has one of these kinds, and changes outside its metadata."""
        if not isinstance(self.item, kinds):
            return False
        if self.old is None or self.new is None:
            return True
        fields = (name for name in self.item.__struct_fields__ if name not in _NOT_IN_SPEC)
        return any(getattr(self.old, name) != getattr(self.new, name) for name in fields)


def _pod_templates(item: Object | None) -> Sequence[PodTemplate]:
    if isinstance(item, PodOwner) and item.runs_on_schedule:
        return (item.template,)
    return templates_of(item) if isinstance(item, PodOwner | Pod) else ()


def changed_objects(writes: Iterable[Write], before: Snapshot) -> dict[ObjectName, ChangedObject]:
    """Return the objects that differ after these writes. Kinds without a type are left out."""
    versions: dict[ObjectName, ChangedObject] = {}
    for write in writes:
        old = write.before.typed_object
        new = write.after.typed_object
        if isinstance(write, Refused) or (old is None and new is None):
            continue
        if old is None and isinstance(new, PodOwner) and new.runs_on_schedule:
            old = before.get(type(new), key_of(new))  # see `_cron_jobs_of_base`
        name = ObjectName.of(write.item)
        versions[name] = ChangedObject(versions[name].old if name in versions else old, new, before)
    return {name: changed for name, changed in versions.items() if changed.old != changed.new}


def _rolled_out_without_write(result: ChangeResult) -> dict[ObjectName, ChangedObject]:
    """Return the workloads that get new pods in another way, as when Reloader restarts them."""
    written = {write.name for write in result.writes}
    return {
        target.shown_name: ChangedObject(target.stored, target.item, result.before)
        for target in result.targets
        if target.difference == CHANGED and target.shown_name not in written
    }


def _with_last_applied_ends(result: ChangeResult) -> Snapshot:
    """Return the cluster before a change, with the ends of links that only old manifests show.

    If a kind of `kinds.LINK_ENDS` was not read, the Helm release or --base stands in for it.
    """
    before = result.before
    documents = {write.name: write.before.document for write in reversed(result.writes)}
    stand_ins = list(_cron_jobs_of_base(result.writes)) if before.is_invented else []
    for name, document in documents.items():
        kind = LINK_END_BY_NAME.get(name.kind)
        if kind is None or before.get(kind.type, kind.key(name.name, name.namespace)):
            continue
        # No kind that is never listed counts as read, even in a complete snapshot.
        was_read = kind.is_read_from_cluster and before.was_read(kind.type, name.namespace)
        if not was_read and (item := typed_link_end(name, document)):
            stand_ins.append(item)
    return before.with_objects(stand_ins) if stand_ins else before


def _cron_jobs_of_base(writes: Iterable[Write]) -> Iterator[Object]:
    """Yield the earlier versions of written CronJobs, which an assumed cluster does not hold."""
    for write in writes:
        new = write.after.typed_object
        if isinstance(new, PodOwner) and new.runs_on_schedule and (document := write.last_applied):
            with suppress(WrongTypeError):
                old = replace(typed_without_defaults(document, type(new)), metadata=new.metadata)
                yield with_pod_links(with_unread_fields(old, document), document)


def _changed_link_ends(result: ChangeResult, before: Snapshot) -> dict[ObjectName, ChangedObject]:
    """Return the objects of `kinds.LINK_ENDS` that differ. A write lacks their types."""
    after = dict(changes_by_writes(result.options.writes))
    for command in result.commands:
        after |= command.end.request.link_ends
    changed = {}
    for name, new in after.items():
        kind = LINK_END_BY_NAME[name.kind]
        old = before.get(kind.type, kind.key(name.name, name.namespace))
        if old != new:
            changed[name] = ChangedObject(old, new, before)
    return changed


def _addresses_in_config_maps(
    writes: Iterable[Write],
) -> tuple[dict[tuple[str, str], AddressesByKey], dict[tuple[str, str], AddressesByKey]]:
    """Return the known addresses in the written ConfigMaps, before and after the writes."""
    old: dict[tuple[str, str], AddressesByKey] = {}
    new: dict[tuple[str, str], AddressesByKey] = {}
    for write in writes:
        if write.name.kind == ConfigMap.kind_name and not isinstance(write, Refused):
            key = write.name.namespace, write.name.name
            if write.before.document and key not in new:
                old[key] = addresses_by_key(write.before.document)
            if write.after.document:
                new[key] = addresses_by_key(write.after.document)
    return old, new


class LinkedChange(Record, dict=True):
    """A change, as the rows of the table of links see it."""

    result: ChangeResult
    changed: Mapping[ObjectName, ChangedObject]
    start: Snapshot
    """The cluster before the change, as far as it was read or the last manifests show it."""
    written_addresses: Mapping[tuple[str, str], AddressesByKey] = {}
    """The addresses in the ConfigMaps that the change writes, by namespace and name."""

    @classmethod
    def of(cls, result: ChangeResult) -> Self:
        start = _with_last_applied_ends(result)
        changed = changed_objects(result.writes, start) | _changed_link_ends(result, start)
        changed |= _rolled_out_without_write(result)
        old, new = _addresses_in_config_maps(result.writes)
        for (namespace, name), addresses in new.items():
            if addresses and addresses != old.get((namespace, name)):
                item = ConfigMap(metadata=ObjectMeta(name=name, namespace=namespace))
                changed.setdefault(ObjectName.of(item), ChangedObject(item, item, start))
        if old:
            start = replace(start, config_addresses={**start.config_addresses, **old})
        return cls(result, changed, start, new)

    @cached_property
    def before(self) -> LinkedCluster:
        return LinkedCluster(self.start, self.result.before)

    @cached_property
    def during(self) -> LinkedCluster:
        """The cluster when all is written, while the workloads still have their old pods."""
        return self._with(
            [changed for changed in self.changed.values() if not (changed.has_pods and changed.old)]
        )

    @cached_property
    def after(self) -> LinkedCluster:
        """The cluster when all is written, and every rollout has completed."""
        return self._with(self.changed.values())

    @cached_property
    def endpoints(self) -> Endpoints:
        return Endpoints(self.result)

    @cached_property
    def simulated(self) -> LinkedCluster:
        """The cluster as the simulation leaves it, with the old pods of stuck rollouts."""
        return self._as_simulated(is_rolled_out=False)

    @cached_property
    def unblocked(self) -> LinkedCluster:
        """The `simulated` cluster, once its stuck rollouts have completed too."""
        is_stuck = bool(self.endpoints.stuck_workloads)
        return self._as_simulated(is_rolled_out=True) if is_stuck else self.simulated

    def _as_simulated(self, *, is_rolled_out: bool) -> LinkedCluster:
        endpoints = self.endpoints

        def pods_behind(service: Service) -> list[Pod]:
            return [pod for _, pod in endpoints.selected_by(service, is_rolled_out=is_rolled_out)]

        snapshot = self.result.world.snapshot
        return LinkedCluster(
            snapshot, self.result.before, minor=endpoints.minor, simulated_pods=pods_behind
        )

    @cached_property
    def written(self) -> Collection[ObjectName]:
        """The objects that the change writes or deletes, including those that stay as they are."""
        return {write.name for write in self.result.writes}

    @cached_property
    def refused(self) -> Collection[ObjectName]:
        """The objects that stay as they are, because the server refuses their change."""
        requests = (command.end.request for command in self.result.commands)
        writes = (*self.result.writes, *(each for one in requests for each in one.refused_writes))
        return {write.name for write in writes if isinstance(write, Refused)} - self.changed.keys()

    def is_written_later(self, name: ObjectName, *, than: ObjectName) -> bool:
        """Return whether a script writes one object only in a later command than another."""
        first_command: dict[ObjectName, int] = {}
        for position, command in enumerate(self.result.commands):
            for write in command.end.writes:
                first_command.setdefault(write.name, position)
        return first_command.get(name, 0) > first_command.get(than, len(self.result.commands))

    def may_make_services_in(self, namespace: str) -> bool:
        """Return whether an unread part of the change, or an operator, may make Services there.

        An Ingress often leads to a Service of a remote chart. That is in no manifest, and not yet
        in the cluster, but the link holds.
        """
        return self.result.has_unread_input or namespace in self._operated_namespaces

    @cached_property
    def _operated_namespaces(self) -> Collection[str]:
        """The namespaces in which a written custom resource deploys something."""
        is_cluster_assumed = self.result.before.is_invented
        namespaces = set()
        for write in self.result.writes:
            document = write.after.document
            group = str(document.get("apiVersion")).rpartition("/")[0]
            if "." not in group or isinstance(write.after.typed_object, PodOwner):
                continue
            # A real cluster already has what an unchanged resource makes.
            if not is_cluster_assumed and write.is_unchanged:
                continue
            if makes_pods(group, str(document.get("kind")), document.get("spec")):
                targets = (text_at(document, path) for path in _TARGET_NAMESPACE_FIELDS)
                namespaces.add(next(filter(None, targets), write.name.namespace))
        return namespaces

    def _with(self, changes: Collection[ChangedObject]) -> LinkedCluster:
        """Return the cluster with these objects written or deleted."""
        before = self.result.before
        deleted = [changed.item for changed in changes if changed.new is None]
        snapshot = self.start.with_objects(changed.new for changed in changes if changed.new)
        addresses = {**snapshot.config_addresses, **self.written_addresses}
        snapshot = replace(snapshot, config_addresses=addresses)
        namespaces = frozenset(item.name for item in deleted if isinstance(item, Namespace))
        return LinkedCluster(_without(snapshot, deleted), before, namespaces)


def _without(snapshot: Snapshot, items: Iterable[Object]) -> Snapshot:
    keys_by_kind: dict[type[Object], list[str]] = {}
    for item in items:
        if snapshot.get(type(item), key_of(item)):
            keys_by_kind.setdefault(type(item), []).append(key_of(item))
    for kind, keys in keys_by_kind.items():
        snapshot = snapshot.without_object(kind, *keys)
    return snapshot
