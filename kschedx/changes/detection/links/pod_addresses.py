"""Finds the pods whose variables or arguments name a Service, in any namespace.

A Service can be named from anywhere in the cluster. To find its clients, the documents of all
workloads are searched for the name of its namespace, and only those that have it are read.
"""

from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import LinkEnd
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.pod_links import ServiceAddress
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.config_addresses import all_addresses
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.field_path import FieldPath, Where
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.model.snapshot.retired import without_retired

ALL_NAMESPACES: Final = ""
"""The namespace of a changed object that has none, such as a Namespace itself."""


class UsedAddress(NamedTuple):
    """An address in pods that are not switched off."""

    client: PodSource
    address: ServiceAddress
    service_name: ObjectName
    service: Service | None
    """The Service; None if it does not exist or was not read."""

    @property
    def place(self) -> str:
        """Where the address is, as in "variable CACHE_URL". It never has the value."""
        return self._place("")

    @property
    def own_place(self) -> str:
        """The same in a sentence about the client, as in "its variable CACHE_URL"."""
        return self._place("its ")

    def _place(self, owner: str) -> str:
        address = self.address
        source = f" from ConfigMap {address.config_map}" if address.config_map else ""
        if address.variable:
            return f"{owner}variable {address.variable}{source}"
        texts = {"env": "a variable", "args": "an argument", "command": "the command"}
        return f"{texts[address.field]} of {owner}container {address.container}{source}"

    @property
    def end(self) -> LinkEnd:
        address = self.address
        if address.key:
            config_map = ObjectName("ConfigMap", self.client.name.namespace, address.config_map)
            in_data = SuspectField(("data", address.key), object=config_map, hides_value=True)
            return LinkEnd(config_map, in_data, address.port or None)
        init_names = (container.name for container in self.client.spec.init_containers)
        containers = "initContainers" if address.container in init_names else "containers"
        path: FieldPath = containers, Where(("name",), address.container), address.field
        if address.variable:
            path = *path, Where(("name",), address.variable), "value"
        field = SuspectField(path, is_in_pod_spec=True, hides_value=True)
        return LinkEnd(self.client.name, field, address.port or None)


def used_addresses(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[UsedAddress]:
    """Yield the addresses that are in one of these namespaces, or lead there."""
    for namespace in sorted({*namespaces, *_client_namespaces(cluster, namespaces)}):
        is_wanted = namespace in namespaces or ALL_NAMESPACES in namespaces
        for client in cluster.pod_sources(namespace):
            for used in addresses_of(client, cluster):
                if is_wanted or used.service_name.namespace in namespaces:
                    yield used


def addresses_of(client: PodSource, cluster: LinkedCluster) -> Iterator[UsedAddress]:
    """Yield the addresses of some pods; none if they are switched off, or if that is not known."""
    # The links of a workload are those of its first template.
    if client.is_switched_off or client.index:
        return
    links = pod_links_of(client.item, cluster.running)
    for address in all_addresses(links, client.name.namespace, cluster.snapshot) if links else ():
        namespace = address.namespace or client.name.namespace
        service = cluster.get(Service, namespace, address.service)
        # Only a headless Service has names for its pods.
        is_misread = service and address.is_of_one_pod and not service.is_headless
        if not is_misread:
            name = ObjectName(Service.kind_name, namespace, address.service)
            yield UsedAddress(client, address, name, service)


def _client_namespaces(cluster: LinkedCluster, namespaces: Collection[str]) -> set[str]:
    """Return the other namespaces in which a workload names a Service in one of these."""
    found = {
        namespace
        for (namespace, _), by_key in cluster.snapshot.config_addresses.items()
        if any(each.namespace in namespaces for addresses in by_key.values() for each in addresses)
    }
    for kind in POD_OWNERS:
        for item in without_retired(cluster.snapshot, kind).values():
            is_listed = item.namespace in found or item.namespace in namespaces
            if not is_listed and _names_service_in(item, namespaces, cluster):
                found.add(item.namespace)
    return found


def _names_service_in(item: Object, namespaces: Collection[str], cluster: LinkedCluster) -> bool:
    if ALL_NAMESPACES in namespaces:
        return True
    original = cluster.running.original_as_read(item)
    is_unread = item.metadata.facts.links is None and isinstance(original, bytes)
    if is_unread and not any(name.encode() in (original or b"") for name in namespaces):
        return False
    links = pod_links_of(item, cluster.running)
    return links is not None and any(each.namespace in namespaces for each in links.addresses)
