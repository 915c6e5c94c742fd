"""Reduces the `PodLinks` of workloads to what a snapshot file may have.

A variable or an argument can hold a secret, and a number can be a PIN. So the file has only the
numbers that the objects show as ports anyway, and of an address only the Service and the port.
"""

from collections.abc import Callable, Iterable, Iterator

from kschedx.base.record import replace
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.pod_links import PodLinks, ServiceAddress
from kschedx.model.api.workloads.revision import ControllerRevision, Revision
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.snapshot.admission.config_addresses import all_addresses
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.model.snapshot.snapshot import Snapshot


def with_links_saved(saved: Snapshot, source: Snapshot, *, with_probes: bool = True) -> Snapshot:
    """Give the workloads in `saved`, a reduced form of `source`, the links that a file keeps.

    `with_probes` says whether the file shows the ports of probes.
    """
    services_by_label: dict[tuple[str, tuple[str, str]], list[Service]] = {}
    for service in source.all(Service).values():
        if service.spec.selector:
            label = min(service.spec.selector.items())
            services_by_label.setdefault((service.namespace, label), []).append(service)

    with_links: list[Object] = []
    for item, stored in _with_saved_forms(source, saved):
        if (links := pod_links_of(item, source)) is None:
            continue
        labels = item.template.metadata.labels.items()
        services = (
            service
            for label in labels
            for service in services_by_label.get((item.namespace, label), ())
        )
        ports = {*_declared_ports(item.template.spec), *_target_ports(services)}
        if with_probes:
            ports.update(_probe_ports(item, source))
        links = _with_only_addresses_of_services(_with_only(links, ports), item, source)
        with_links.append(with_facts(stored, links=links))
    return saved.with_objects(with_links)


def _with_saved_forms(
    source: Snapshot, saved: Snapshot
) -> Iterator[tuple[PodOwner | Revision, Object]]:
    """Yield each workload, and each revision that a rollback can restore, with its saved form."""
    kinds: tuple[type[Object], ...] = (*POD_OWNERS, ControllerRevision)
    for kind in kinds:
        for key, stored in saved.all(kind).items():
            is_revision = isinstance(stored, Revision) and stored.metadata.controller
            # The file has the start settings of just those revisions.
            is_wanted = not is_revision or start_settings_of(stored, saved) is not None
            if is_wanted and isinstance(item := source.get(kind, key), PodOwner | Revision):
                yield item, stored


def _declared_ports(spec: PodSpec) -> Iterator[int]:
    for container in (*spec.init_containers, *spec.containers):
        yield from (port.container_port for port in container.ports)


def _target_ports(services: Iterable[Service]) -> Iterator[int]:
    for service in services:
        targets = (port.target_port or port.port for port in service.spec.ports)
        yield from (target for target in targets if isinstance(target, int))


def _probe_ports(item: Object, snapshot: Snapshot) -> Iterator[int]:
    settings = start_settings_of(item, snapshot)
    for container in (*settings.init_containers, *settings.containers) if settings else ():
        for probe in container.all_probes.values():
            yield from (port for port in probe.port_by_action.values() if isinstance(port, int))


def _with_only(links: PodLinks, ports: set[int]) -> PodLinks:
    """Return links that tell only whether each of `ports` is mentioned."""
    if links.searched_ports is not None:
        ports = ports.intersection(links.searched_ports)
    elif ports.issuperset(links.numbers):
        return links
    numbers = tuple(number for number in links.numbers if number in ports)
    return replace(links, numbers=numbers, searched_ports=tuple(sorted(ports)))


def _with_only_addresses_of_services(links: PodLinks, item: Object, source: Snapshot) -> PodLinks:
    addresses = (
        replace(address, variable="", key="")
        for address in all_addresses(links, item.namespace, source)
        if _is_surely_address(address, item.namespace, source)
    )
    return replace(links, addresses=tuple(dict.fromkeys(addresses)), variable_sources=())


def _is_surely_address(address: ServiceAddress, namespace: str, snapshot: Snapshot) -> bool:
    """Return whether a text names a Service, and is not just like one, as "db:1234" may be."""
    if address.form == "full":
        return True
    service = snapshot.get(Service, f"{address.namespace or namespace}/{address.service}")
    if service is None:
        return False
    ports = (port.port for port in service.spec.ports)
    return address.form == "url" or address.port in (0, *ports, *_target_ports([service]))


def with_other_names(links: PodLinks, rename: Callable[[str], str]) -> PodLinks:
    """Return saved links with each name replaced, as for a redacted file."""
    addresses = (
        replace(
            address,
            service=rename(address.service),
            namespace=rename(address.namespace),
            container=rename(address.container),
            config_map=rename(address.config_map),
        )
        for address in links.addresses
    )
    mounted = tuple(map(rename, links.mounted_volumes))
    return replace(links, mounted_volumes=mounted, addresses=tuple(addresses))
