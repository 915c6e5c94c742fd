"""Reads the `PodLinks` of a pod or workload from its document.

A stored workload's links are read only when somebody asks. A simulated write replaces the document,
so the written object carries its links as a fact, and so does a workload in a snapshot file.
"""

from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.base.caching import cached_for_last
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import items_at, value_at
from kschedx.base.record import replace
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod_links import PodLinks
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.addresses import MAX_PORT, addresses_in, arguments_in
from kschedx.model.snapshot.admission.config_addresses import variable_sources_in
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.requirements import containers_in_spec, mounts_in
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_NUMBER: Final = lazy_compile(r"(?:(?<![a-z0-9])|(?<=-p))(?<!\d\.)(\d{1,5})(?![a-z0-9]|\.\d)")
"""Matches the number in :8080, PORT_8080 and -p8080, but none in a checksum or an IP address."""
_SETTINGS_VOLUMES: Final = ("configMap", "secret")
_SETTINGS_REFERENCES: Final = ("valueFrom.configMapKeyRef", "valueFrom.secretKeyRef")


def pod_links_of(item: Object, snapshot: Snapshot) -> PodLinks | None:
    """Return the links of the pods that an object creates; None if they are not known."""
    if item.metadata.facts.links is not None:
        return item.metadata.facts.links
    known = _links_of_originals(snapshot.original_documents)
    key = type(item), key_of(item)
    if key not in known:
        known[key] = pod_links_in(item, snapshot.original_document(item))
    return known[key]


@cached_for_last
def _links_of_originals(_originals: object) -> dict[tuple[type[Object], str], PodLinks | None]:
    """Return the links that were read so far from the original documents of one cluster."""
    return {}


def pod_links_in(item: Object, whole: Any) -> PodLinks | None:
    """Return the links of a pod or workload; None if it has no pod template.

    `whole` is the object `item` as plain JSON values, with all its fields.
    """
    template = template_in(item, whole)
    spec = value_at(template, "spec")
    if not isinstance(spec, dict):
        return None
    containers = containers_in_spec(spec)
    mounted = sorted({str(mount.get("name")) for _, _, mount in mounts_in(spec)})
    addresses = (address for container in containers for address in addresses_in(container))
    text = "\n".join(_texts(template, containers)).lower()
    numbers = {int(number) for number in _NUMBER.findall(text)}
    return PodLinks(
        mounted_volumes=tuple(mounted),
        addresses=tuple(dict.fromkeys(addresses)),
        variable_sources=tuple(each for c in containers for each in variable_sources_in(c)),
        numbers=tuple(sorted(number for number in numbers if 0 < number <= MAX_PORT)),
        has_unread_settings=_has_unread_settings(spec, mounted),
    )


def _texts(template: Value, containers: list[Value]) -> Iterator[str]:
    """Yield the texts that may tell a program on which port to listen."""
    annotations = value_at(template, "metadata.annotations")
    if isinstance(annotations, dict):
        # A bare pod's last manifest repeats its probes and its declared ports.
        yield from (str(value) for key, value in annotations.items() if key != LAST_APPLIED)
    for container in containers:
        yield from (str(entry.get("value") or "") for entry in items_at(container, "env"))
        yield from arguments_in(container, "command")
        yield from arguments_in(container, "args")


def _has_unread_settings(spec: Value, mounted: Collection[str]) -> bool:
    for container in containers_in_spec(spec):
        variables = items_at(container, "env")
        if container.get("envFrom") or any(
            value_at(entry, path) for entry in variables for path in _SETTINGS_REFERENCES
        ):
            return True
    volumes = (volume for volume in items_at(spec, "volumes") if str(volume.get("name")) in mounted)
    sources = (
        source for volume in volumes for source in (volume, *items_at(volume, "projected.sources"))
    )
    return any(source.get(field) for source in sources for field in _SETTINGS_VOLUMES)


def with_pod_links[T: Object](item: T, whole: Any) -> T:
    """Return a written object with the links in `whole`, its document with all fields."""
    links = pod_links_in(item, whole)
    return item if links is None else with_facts(item, links=links)


def with_edited_pod_links[T: Object](item: T, part: Any) -> T:
    """Add to the links of a workload from a snapshot file those that an edit sets.

    `part` is the workload as plain JSON values, with the fields that the edit sets, and perhaps
    those that the file has. Links that are not known stay unknown.
    """
    saved = item.metadata.facts.links
    edited = saved and pod_links_in(item, part)
    if saved is None or edited is None:
        return item
    spec = value_at(template_in(item, part), "spec")
    containers = {str(container.get("name")): container for container in containers_in_spec(spec)}
    addresses = list(edited.addresses)
    for address in saved.addresses:
        container = containers.get(address.container, {})
        variables = [entry.get("name") for entry in items_at(container, "env")]
        if address.field not in container:
            addresses.append(address)
        elif address.field == "env" and address.variable not in variables:
            # A file does not say which variable has the address. Arguments are replaced together.
            addresses.append(replace(address, may_be_replaced=not address.variable))
    links = PodLinks(
        mounted_volumes=tuple(sorted({*saved.mounted_volumes, *edited.mounted_volumes})),
        addresses=tuple(dict.fromkeys(addresses)),
        numbers=tuple(sorted({*saved.numbers, *edited.numbers})),
        variable_sources=edited.variable_sources,
        searched_ports=saved.searched_ports,
        has_unread_settings=saved.has_unread_settings or edited.has_unread_settings,
    )
    return with_facts(item, links=links)
