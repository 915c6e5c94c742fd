"""Tells cheaply that a change can break no link, so that the table of links need not be loaded.

Most changes are a new image, or other amounts. This module lists only what is harmless, so a field
that it does not know counts as one that can break a link.
"""

from collections.abc import Callable, Set
from functools import cache

from kschedx.base.record import replace
from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Container, PodSpec, ResourceRequirements
from kschedx.model.api.workloads.rollable import as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.snapshot.admission.config_addresses import addresses_by_key
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.admission.unread_fields import service_account_of
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Deleted, Refused, Write
lazy from kschedx.changes.deploy.link_ends import typed_link_end

_Label = tuple[str, str]


def may_touch_links(change: ChangeResult) -> bool:
    """Return False only if no row of the table of links can have anything to say."""
    cluster = change.before
    writes = [write for write in change.writes if not isinstance(write, Refused)]
    if change.untracked_deletions or any(_may_touch_link(write, cluster) for write in writes):
        return True

    @cache
    def selected_labels(namespace: str) -> Set[_Label]:
        services = cluster.in_namespace(Service, namespace).values()
        return {label for service in services for label in service.spec.selector.items()}

    rolled_out = (target for target in change.targets if target.difference == CHANGED)
    return any(
        _may_leave_service(target.stored, cluster, selected_labels)
        or _may_change_end(target.stored, target.item, cluster)
        for target in rolled_out
        if isinstance(target.stored, Workload) and isinstance(target.item, Workload)
    )


def _may_touch_link(write: Write, cluster: Snapshot) -> bool:
    if isinstance(write, Deleted):
        return True
    if write.name.kind in LINK_END_BY_NAME:
        return not _is_same_link_end(write, cluster)
    if write.name.kind == "ConfigMap" and not write.is_unchanged:
        return bool(addresses_by_key(write.after.document))
    old = write.before.typed_object
    new = write.after.typed_object
    if new is None or isinstance(new, Node):
        return False
    if isinstance(old, Workload) and isinstance(new, Workload):
        return old != new and _may_change_end(old, new, cluster)
    if old is None or write.changes_spec:
        return True
    return old.labels != new.labels or old.metadata.facts.links != new.metadata.facts.links


def _is_same_link_end(write: Write, cluster: Snapshot) -> bool:
    """Return whether a written Ingress or the like is known to stay as it is."""
    name = write.name
    kind = LINK_END_BY_NAME[name.kind]
    if not kind.is_read_from_cluster:  # the typed form of a plugin's policy lacks its rules
        return write.is_unchanged
    stored = cluster.get(kind.type, kind.key(name.name, name.namespace))
    if stored is None and not cluster.was_read(kind.type, name.namespace):
        stored = typed_link_end(name, write.before.document)
    new = typed_link_end(name, write.after.document)
    return bool(stored and new and replace(new, metadata=stored.metadata) == stored)


def _may_change_end(old: Workload, new: Workload, cluster: Snapshot) -> bool:
    """Return whether two versions of a workload differ in more than what no link depends on."""
    if new.replicas < old.replicas or not old.replicas or new.first_ordinal != old.first_ordinal:
        return True
    if _linked_templates(old) != _linked_templates(new):
        return True
    if old.claim_templates != new.claim_templates:
        return True
    return _linked_settings(old, cluster) != _linked_settings(new, cluster)


def _linked_templates(workload: Workload) -> list[object]:
    return [(each.metadata.labels, _without_unlinked(each.spec)) for each in workload.templates]


def _without_unlinked(spec: PodSpec) -> PodSpec:
    """Return a pod spec without its images, its amounts and the rules for its placement."""
    return replace(
        spec,
        containers=tuple(map(_without_image_and_amounts, spec.containers)),
        init_containers=tuple(map(_without_image_and_amounts, spec.init_containers)),
        node_selector={},
        affinity=None,
        tolerations=(),
        topology_spread_constraints=(),
        priority_class_name="",
    )


def _without_image_and_amounts(container: Container) -> Container:
    # An autoscaler needs a request, whatever its amount is.
    resources = ResourceRequirements(
        requests=dict.fromkeys(container.resources.requests, 1),
        limits=dict.fromkeys(container.resources.limits, 1),
    )
    return replace(container, image="", resources=resources)


def _linked_settings(item: Object, cluster: Snapshot) -> object:
    """Return what links depend on in the fields that a typed pod spec lacks."""
    links = pod_links_of(item, cluster)
    # A snapshot file lacks the names of variables.
    addresses = links and {replace(address, variable="") for address in links.addresses}
    return addresses, links and links.mounted_volumes, service_account_of(item, cluster)


def _may_leave_service(
    workload: Workload, cluster: Snapshot, selected_labels: Callable[[str], Set[_Label]]
) -> bool:
    """Return whether a Service may need something of the old pods that their template lacks."""
    rollable = as_rollable(workload)
    if rollable and rollable.is_rolling_out:
        return True
    # An example is the hash of the template, which changes with every rollout.
    in_template = workload.template.metadata.labels.items()
    selected = selected_labels(workload.namespace)
    return any(
        not selected.isdisjoint(pod.labels.items() - in_template)
        for pod in pods_of(cluster, workload)
    )
