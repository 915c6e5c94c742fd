"""Checks whether the ConfigMaps, Secrets and keys that a pod requires exist after a change.

A pod that needs the key `password` of Secret `db` does not start without that key. But a snapshot
usually has no Secrets, so the answer rests on indirect evidence. An object is taken to exist if the
simulated change writes it, if it was read, or if a Ready pod requires it. It counts as missing only
if the change takes it away, or if its kind was really read. Otherwise it is in doubt.

What the workload required before the change is assumed to exist too, unless its kubelets report it
as missing, or a dump lacks it and no pod has ever started with it.

A Ready pod may have started before the object was deleted. So three things count more: the reply of
a live cluster that the object does not exist, the keys that `--read-keys` has read, and a dump that
has all ConfigMaps of the namespace.

In a snapshot, `written_configs` has the objects that the change writes or deletes,
`config_data_keys` has what a live cluster has shown (None for a missing object), and
`untyped_object` returns an object of a dump. A `RequiredObject` with an empty `key` stands for the
whole object.
"""

from collections.abc import Container, Iterator
from enum import Enum
from functools import cached_property
from typing import Final

from kschedx.base.nested_values import items_at
from kschedx.base.record import Record, replace
from kschedx.model.api.core import ConfigMap, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.startup.start_obstacles import KeyMismatch, StartObstacle
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.startup.started_pods import has_started, sources_of
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.workloads.ownership import pods_of, templates_of
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.cluster.workloads.rollbacks import has_ready_pod
from kschedx.model.ecosystem.secret_drivers import SECRET_MAKING_DRIVERS
from kschedx.model.snapshot.admission.requirements import (
    binary_keys_in,
    data_keys_in,
    requirements_of,
)
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.admission.unread_fields import service_account_of
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import ConfigContents, Snapshot

_ROOT_CA: Final = RequiredObject("ConfigMap", "kube-root-ca.crt", "ca.crt")
"""The ConfigMap that every namespace has, with its only key.

Upstream: pkg/controller/certificates/rootcacertpublisher.
"""


class _Lack(Enum):
    """The way in which an object or a key is missing or in doubt, with the clause for it."""

    DELETED = "it needs {}, which the change deletes"
    ABSENT = "it needs {}, which does not exist"
    MAY_BE_REMOVED = "it needs {}, which the change may remove"
    NOT_KNOWN = "it needs {}, and it is not known whether that exists"
    NOT_MADE_YET = "it needs {}, which exists only if a Job or a controller makes it"
    BINARY = "it needs {} for a variable, which cannot use a key of binaryData"

    @property
    def is_certain(self) -> bool:
        return self in (_Lack.DELETED, _Lack.ABSENT, _Lack.BINARY)


class RequiredObjects(Record, dict=True):
    """The check of the ConfigMaps, Secrets and keys that the pods of one template require."""

    source: Object
    """The workload or pod whose requirements are checked."""
    stored: Object | None
    """The workload before the change; None if it is new.

    What it required is assumed to exist, unless the input shows otherwise.
    """
    cluster: Snapshot
    """The cluster after the change."""

    def missing_object_obstacles(self) -> Iterator[StartObstacle]:
        """Yield an obstacle for each required object or key that is missing or in doubt."""
        has_evidence = (
            self.cluster.written_configs
            or lacks_requirement(self.source, self.cluster)
            or self._missing_before_change
        )
        if self.source is self.stored and not has_evidence:
            return  # the workload is unchanged, and nothing shows that it lacks anything
        for wanted in dict.fromkeys(self._requirements()):
            problem = self._find_problem(wanted)
            if problem is None:
                continue
            missing, lack = problem
            is_certain = lack.is_certain and not wanted.may_be_needless
            lacks_only_key = missing.key and lack is _Lack.ABSENT
            address = missing.kind, self.source.namespace, missing.name
            written = self.cluster.written_config(*address)
            yield StartObstacle(
                lack.value.format(missing),
                NeedKind.OBJECT,
                is_certain,
                missing_object=missing,
                is_object_unread=lack is _Lack.NOT_KNOWN,
                is_object_unreadable=self.cluster.coverage.is_object_unreadable(address),
                key_mismatch=self._compare_keys(missing.without_key) if lacks_only_key else None,
                is_key_left_out=bool(
                    missing.key and written and lack in (_Lack.ABSENT, _Lack.DELETED)
                ),
                keys_to_create=(
                    self._keys_needed(missing) if lack is _Lack.ABSENT and not missing.key else None
                ),
                predates_change=written is None and self._was_required(wanted),
            )

    def _was_required(self, wanted: RequiredObject) -> bool:
        """Return whether the workload before the change required `wanted`, met or not."""
        before = self.cluster.before_changes or self.cluster
        return wanted in requirements_met_by_running(self.stored, before)

    def assumed_objects(self) -> Iterator[RequiredObject]:
        """Yield the objects and keys that are taken to exist only because pods needed them."""
        cluster = self.cluster
        for wanted in requirements_of(self.source, cluster) or ():
            target = wanted.without_key
            address = (target.kind, self.source.namespace, target.name)
            is_known = target == _ROOT_CA.without_key or address in cluster.config_data_keys
            if not (is_known or wanted.may_be_needless) and self._is_in_use(target):
                yield wanted

    def _compare_keys(self, target: RequiredObject) -> KeyMismatch | None:
        """Compare the keys that the ConfigMap or Secret `target` has with those that the pods need.

        Return None if its keys were not read, or if the change writes it.
        """
        cluster = self.cluster
        address = (target.kind, self.source.namespace, target.name)
        document = cluster.untyped_object(*address)
        keys = cluster.config_data_keys.get(address) if document is None else data_keys_in(document)
        if keys is None or cluster.written_config(*address):
            return None
        needed = set(self._keys_needed(target))
        owners = items_at(document, "metadata.ownerReferences")
        controllers = (
            f"{owner.get('kind')} {owner.get('name')}"
            for owner in owners
            if owner.get("controller")
        )
        lacking = sorted(needed.difference(keys))
        unused = sorted(set(keys) - needed)
        is_immutable = address in cluster.immutable_objects or (
            document is not None and document.get("immutable") is True
        )
        controller = next(controllers, "")
        return KeyMismatch(target, tuple(lacking), tuple(unused), controller, is_immutable)

    def _keys_needed(self, target: RequiredObject) -> tuple[str, ...]:
        """Return the keys of the ConfigMap or Secret `target` that the pods name, sorted."""
        keys = {wanted.key for wanted in self._requirements() if wanted.without_key == target}
        return tuple(sorted(keys - {""}))

    def _requirements(self) -> Iterator[RequiredObject]:
        """Yield the objects and keys that the pods require, possibly with duplicates."""
        of_template = requirements_of(self.source, self.cluster) or ()
        yield from of_template
        # Admission gives a pod without pull secrets those of its ServiceAccount.
        if self.cluster.written_configs and not any(wanted.is_for_images for wanted in of_template):
            key = f"{self.source.namespace}/{service_account_of(self.source, self.cluster)}"
            if account := self.cluster.get(ServiceAccount, key):
                yield from requirements_of(account, self.cluster) or ()

    def _find_problem(self, wanted: RequiredObject) -> tuple[RequiredObject, _Lack] | None:
        """Return the object or key that is missing or in doubt, with the way in which it is.

        Return None if `wanted` exists, or is assumed to.
        """
        if wanted.without_key == _ROOT_CA.without_key:
            return None if wanted.key in ("", _ROOT_CA.key) else (wanted, _Lack.ABSENT)
        # What the change has left of the object; None if the change does not touch it.
        written = self.cluster.written_config(wanted.kind, self.source.namespace, wanted.name)
        if wanted.key and self._is_binary_variable(wanted, written):
            return wanted, _Lack.BINARY
        if written is not None:
            if not written.exists:
                return wanted.without_key, _Lack.DELETED
            # An object that `assumes_all_keys`, such as an operator's, counts as having every key.
            if (
                not wanted.key
                or written.presence_by_key.get(wanted.key)
                or written.assumes_all_keys
            ):
                return None
            # `presence_by_key` maps a written key to True and a removed one to False. None here is
            # unknown.
            keeps_key = written.presence_by_key.get(wanted.key, written.keeps_other_keys)
            if not keeps_key:
                return self._problem_after_write(wanted, written, is_gone=keeps_key is False)

        # The change leaves the object or key as it was. Did it exist before?
        is_gone = is_shown_missing(wanted, self.source.namespace, self.cluster)
        if wanted.may_be_replaced and is_gone:
            return self._problem_in_input(wanted)  # an edit has probably left the reference alone
        if wanted.may_be_needless or self.cluster.is_invented:
            return None  # the pod may start without it, or there is no real cluster to look at
        if self._is_in_use(wanted) and not is_gone:
            return None
        return self._problem_in_input(wanted)

    def _problem_after_write(
        self, wanted: RequiredObject, written: ConfigContents, *, is_gone: bool
    ) -> tuple[RequiredObject, _Lack] | None:
        """Like `_find_problem`, for a key of an object that the change writes without that key.

        `is_gone` is true if the written object certainly lacks the key, and false if the write may
        have kept it.
        """
        existed = not written.is_new and self._is_in_use(wanted)
        if is_gone:
            return wanted, _Lack.DELETED if existed else _Lack.ABSENT
        if written.presence_by_key and self._was_read_without(wanted):
            return self._problem_in_input(wanted)
        if existed:
            return wanted, _Lack.MAY_BE_REMOVED
        # An object that is written without any data is probably filled in later.
        return wanted, _Lack.NOT_KNOWN if written.presence_by_key else _Lack.NOT_MADE_YET

    def _was_read_without(self, wanted: RequiredObject) -> bool:
        """Return whether `--read-keys` found that the key did not exist before the change."""
        read = self.cluster.config_data_keys
        address = (wanted.kind, self.source.namespace, wanted.name)
        return address in read and wanted.key not in (read[address] or ())

    def _is_binary_variable(self, wanted: RequiredObject, written: ConfigContents | None) -> bool:
        """Return whether an environment variable refers to a key in a ConfigMap's `binaryData`."""
        if written:
            binary_keys = written.binary_keys
        else:
            address = wanted.kind, self.source.namespace, wanted.name
            read = self.cluster.config_binary_keys.get(address)
            binary_keys = read or binary_keys_in(self.cluster.untyped_object(*address))
        if wanted.key not in binary_keys:
            return False
        settings = start_settings_of(self.source, self.cluster)
        return settings is not None and wanted in settings.setup.variables

    def _problem_in_input(self, wanted: RequiredObject) -> tuple[RequiredObject, _Lack] | None:
        """Like `_find_problem`, but judged only by what a dump or the live cluster shows."""
        cluster = self.cluster
        namespace = self.source.namespace
        address = wanted.kind, namespace, wanted.name
        document = cluster.untyped_object(*address)
        keys = cluster.config_data_keys.get(address) if document is None else data_keys_in(document)
        if keys is not None and (not wanted.key or wanted.key in keys):
            return None
        is_read = address in cluster.config_data_keys or cluster.has_listed_untyped(
            wanted.kind, namespace
        )
        if keys is None and not is_read:
            if wanted.without_key in self._missing_before_change:
                return wanted.without_key, _Lack.ABSENT
            return (
                wanted,
                _Lack.ABSENT if wanted in self._missing_before_change else _Lack.NOT_KNOWN,
            )
        lacking = wanted.without_key if keys is None else wanted
        # A Job or an operator that the change starts may still create the object.
        need = lacking.kind, lacking.name, lacking.key
        makers = (maker for maker in cluster.config_makers if maker.namespace == namespace)
        may_be_made = any(need not in maker.needs for maker in makers) or (
            keys is None and wanted.kind == "Secret" and self._mounts_secret_driver()
        )
        return lacking, _Lack.NOT_MADE_YET if may_be_made else _Lack.ABSENT

    def _mounts_secret_driver(self) -> bool:
        """Return whether the pods have a volume whose driver may create the Secrets they need."""
        if not isinstance(self.source, Workload | Pod):
            return False
        specs = (template.spec for template in templates_of(self.source))
        drivers = (volume.csi.driver for spec in specs for volume in spec.volumes if volume.csi)
        return not SECRET_MAKING_DRIVERS.isdisjoint(drivers)

    def _is_in_use(self, wanted: RequiredObject) -> bool:
        """Return whether the workload before the change, or any Ready pod, required `wanted`."""
        return wanted in self._required_before_change or wanted in self._required_by_ready_pods

    @cached_property
    def _required_before_change(self) -> set[RequiredObject]:
        required = requirements_met_by_running(
            self.stored, self.cluster.before_changes or self.cluster
        )
        return {wanted for wanted in required if not _is_among(wanted, self._missing_before_change)}

    @cached_property
    def _missing_before_change(self) -> set[RequiredObject]:
        return known_missing(self.stored, self.cluster.before_changes or self.cluster)

    @cached_property
    def _required_by_ready_pods(self) -> set[RequiredObject]:
        return required_by_ready_pods(
            self.cluster.before_changes or self.cluster, self.source.namespace
        )


def lacks_requirement(item: Object, cluster: Snapshot) -> bool:
    """Return whether the input shows that something is gone which the pods of `item` require."""
    if not (cluster.config_data_keys or _has_all_config_maps(item.namespace, cluster)):
        return False  # a shortcut, since finding the requirements means decoding the object
    required = requirements_met_by_running(item, cluster)
    return any(is_shown_missing(wanted, item.namespace, cluster) for wanted in required)


def is_shown_missing(wanted: RequiredObject, namespace: str, cluster: Snapshot) -> bool:
    """Return whether the input proves that an object or key is gone, even if Ready pods use it."""
    address = (wanted.kind, namespace, wanted.name)
    if address in cluster.config_data_keys:
        keys = cluster.config_data_keys[address]
        return keys is None or bool(wanted.key and wanted.key not in keys)
    return (
        wanted.kind == _ROOT_CA.kind
        and _has_all_config_maps(namespace, cluster)
        and cluster.get(ConfigMap, f"{namespace}/{wanted.name}") is None
        and _dump_lacks(wanted, namespace, cluster)
    )


def _has_all_config_maps(namespace: str, cluster: Snapshot) -> bool:
    """Return whether a dump has a whole list of the ConfigMaps in a namespace.

    Nobody picks `kube-root-ca.crt` by its name or by a label, so only such a list has it.
    """
    return (_ROOT_CA.kind, namespace, _ROOT_CA.name) in cluster.untyped_objects


def _is_among(wanted: RequiredObject, missing: set[RequiredObject]) -> bool:
    return wanted in missing or wanted.without_key in missing


def known_missing(item: Object | None, cluster: Snapshot) -> set[RequiredObject]:
    """Return the objects and keys that a stored workload requires, and that it lacks already."""
    if item is None:
        return set()
    return _reported_missing(item, cluster) | _missing_in_dump(item, cluster)


def _missing_in_dump(item: Object, cluster: Snapshot) -> set[RequiredObject]:
    """Return what a workload requires and a dump lacks.

    If a pod has started with it, the dump must be known to have all objects of that kind.
    """
    namespace = item.namespace
    # Without all pods, the input cannot show that none has started.
    may_lack_pods = cluster.coverage.may_lack_pods_anywhere
    if not cluster.untyped_objects or may_lack_pods or not cluster.was_read(Pod, namespace):
        return set()
    required = requirements_met_by_running(item, cluster)
    absent = {wanted for wanted in required if _dump_lacks(wanted, namespace, cluster)}
    if not absent:
        return absent
    proven = _required_by_started_pods(item, cluster)
    # If the dump lacks an object with which a pod has started, it may have only some of that kind.
    partly_listed = {
        wanted.kind
        for wanted in proven
        if not wanted.key and _dump_lacks(wanted, namespace, cluster)
    }
    never_met = {wanted for wanted in absent - proven if wanted.kind not in partly_listed}
    return never_met | {wanted for wanted in absent if is_shown_missing(wanted, namespace, cluster)}


def _dump_lacks(wanted: RequiredObject, namespace: str, cluster: Snapshot) -> bool:
    """Return whether a dump has objects of the wanted kind, but not that object or its key."""
    if wanted.without_key == _ROOT_CA.without_key:
        return False
    document = cluster.untyped_object(wanted.kind, namespace, wanted.name)
    if document is None:
        return cluster.has_listed_untyped(wanted.kind, namespace)
    # Somebody may have removed the data before sharing the dump.
    keys = data_keys_in(document)
    return bool(wanted.key and keys) and wanted.key not in keys


def _required_by_started_pods(item: Object, cluster: Snapshot) -> set[RequiredObject]:
    """Return the requirements of all pods in the namespace of `item` that have ever started."""
    workloads: list[Object] = [] if isinstance(item, APPLIED_WORKLOADS) else [item]
    for kind in APPLIED_WORKLOADS:
        workloads += cluster.in_namespace(kind, item.namespace).values()
    required: set[RequiredObject] = set()
    for workload in workloads:
        for source in _sources_of_started_pods(workload, cluster):
            required |= requirements_met_by_running(source, cluster)
    return required


def _sources_of_started_pods(item: Object, cluster: Snapshot) -> Iterator[Object]:
    """Yield the revisions of a workload, or the workload itself, that have had a started pod."""
    if isinstance(item, Pod) and has_started(item):
        yield item
    if not isinstance(item, Workload):
        return
    yield from sources_of(filter(has_started, pods_of(cluster, item)), item, cluster)
    if item.run_counts.succeeded:  # the pods of a Job that has succeeded may be gone
        yield item


def _reported_missing(item: Object | None, cluster: Snapshot) -> set[RequiredObject]:
    """Return the objects and keys for which the kubelets of a workload's pods wait."""
    pods = pods_of(cluster, item) if isinstance(item, Workload) else ()
    waiting = [pod for pod in pods if pod.spec.node_name and pod.status.phase == "Pending"]
    if not waiting:
        return set()
    calendar = Calendar.of(cluster)
    missing = set()
    for pod in waiting:
        progress = StartProgress.of(pod, cluster, calendar)
        is_current = progress.symptom is not None and not progress.symptom.is_stale(calendar)
        if is_current and progress.missing_object:
            missing.add(progress.missing_object)
    return missing


def worst_lost_requirement(item: Object, cluster: Snapshot) -> StartObstacle | None:
    """Return an object or key that a change takes away from the unchanged workload `item`.

    A certain loss is preferred to a possible one. Return None if the workload loses nothing.
    """
    # Only what the change takes away counts. So ignore what was missing before, and what a newly
    # created object lacks.
    if cluster.config_data_keys:
        cluster = replace(cluster, config_data_keys={})
    if any(contents.is_new for contents in cluster.written_configs.values()):
        rewritten = {
            address: contents
            for address, contents in cluster.written_configs.items()
            if not contents.is_new
        }
        cluster = replace(cluster, written_configs=rewritten)
    obstacles = RequiredObjects(
        source=item, stored=item, cluster=cluster
    ).missing_object_obstacles()
    missing = known_missing(item, cluster.before_changes or cluster)
    losses = (
        obstacle
        for obstacle in obstacles
        if not (obstacle.missing_object and _is_among(obstacle.missing_object, missing))
    )
    return max(losses, key=lambda obstacle: obstacle.is_certain, default=None)


def missing_requirement(item: Object, cluster: Snapshot) -> StartObstacle | None:
    """Return an object or key that a stored workload requires, and that is known to be gone."""
    obstacles = RequiredObjects(item, item, cluster).missing_object_obstacles()
    return next((obstacle for obstacle in obstacles if obstacle.is_certain), None)


def required_by_ready_pods(cluster: Snapshot, namespace: str) -> set[RequiredObject]:
    """Return the objects and keys that must have existed when the running pods started."""
    required: set[RequiredObject] = set()
    for kind in APPLIED_WORKLOADS:
        for workload in cluster.in_namespace(kind, namespace).values():
            if has_only_ready_pods(workload, cluster):
                for source in sources_of(pods_of(cluster, workload), workload, cluster):
                    required |= requirements_met_by_running(source, cluster)
            # During a rollout, the old pods show what their own revision requires.
            for revision in _older_revisions_with_ready_pods(workload, cluster):
                required |= requirements_met_by_running(revision, cluster)
    return required


def _older_revisions_with_ready_pods(workload: Workload, cluster: Snapshot) -> Iterator[Revision]:
    older = revisions_of(workload, cluster)[1:]
    return (revision for revision in older if has_ready_pod(revision, workload, cluster))


def requirements_met_by_running(item: Object | None, cluster: Snapshot) -> set[RequiredObject]:
    """Return what must exist if the pods of `item` run: its requirements, and each key's object.

    Image pull secrets are left out, because a pod may start without them.
    """
    required: set[RequiredObject] = set()
    if item is None:
        return required
    for wanted in requirements_of(item, cluster) or ():
        if not wanted.is_for_images:
            required.update((wanted, wanted.without_key))
    return required


def has_only_ready_pods(item: Object, cluster: Snapshot) -> bool:
    """Return whether `item` is a Ready pod, or a workload that has pods, all of them Ready."""
    if isinstance(item, Pod):
        return item.ready
    pods = pods_of(cluster, item) if isinstance(item, Workload) else ()
    return bool(pods) and all(pod.ready for pod in pods)


def deleted_account_obstacles(
    source: Object, before: Snapshot, cluster: Snapshot, created: Container[str]
) -> Iterator[StartObstacle]:
    """Yield an obstacle if the change has deleted the ServiceAccount that `source` uses.

    A pod that was admitted just before the deletion gets no token, and so cannot start. `before`
    and `cluster` are the cluster before and after the change. `created` has the keys of the
    accounts that the change has created.
    """
    name = service_account_of(source, cluster)
    key = f"{source.namespace}/{name}"
    # Kubernetes recreates the account "default".
    was_there = name != "default" and (key in created or before.get(ServiceAccount, key))
    if was_there and not cluster.get(ServiceAccount, key):
        yield StartObstacle(_Lack.DELETED.value.format(f"ServiceAccount {name}"), NeedKind.OBJECT)
