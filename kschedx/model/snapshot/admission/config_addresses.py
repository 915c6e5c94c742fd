"""Finds the addresses of Services that reach a container's variables from a ConfigMap.

Most charts and kustomizations pass addresses in this way. Such a value counts as if the pod stated
it. Of a ConfigMap, only the Services and the ports are kept.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from kschedx.base.nested_values import items_at, mapping_or_empty, text_at, value_at
from kschedx.base.record import replace
from kschedx.model.api.pod_links import PodLinks, ServiceAddress, VariableSource
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.admission.addresses import addresses_in_text, is_for_connections
from kschedx.model.snapshot.snapshot import Snapshot

AddressesByKey = Mapping[str, tuple[ServiceAddress, ...]]


def variable_sources_in(container: Value) -> Iterator[VariableSource]:
    """Yield the ConfigMaps from which a container takes variables."""
    name = text_at(container, "name")
    entries = items_at(container, "env")
    for entry in entries:
        if reference := value_at(entry, "valueFrom.configMapKeyRef"):
            key = text_at(reference, "key")
            yield VariableSource(name, text_at(reference, "name"), key, text_at(entry, "name"))
    for entry in items_at(container, "envFrom"):
        if config_map := text_at(entry, "configMapRef.name"):
            own = tuple(text_at(each, "name") for each in entries)
            yield VariableSource(name, config_map, "", text_at(entry, "prefix"), own)


def addresses_by_key(config_map: Any) -> AddressesByKey:
    """Return the addresses in the values of a ConfigMap. One of several lines is a file."""
    data = mapping_or_empty(value_at(config_map, "data"))
    lines = ((str(key), text) for key, text in data.items() if isinstance(text, str))
    found = (
        (key, tuple(addresses_in_text(text))) for key, text in lines if "\n" not in text.strip()
    )
    return {key: addresses for key, addresses in found if addresses}


def known_addresses(namespace: str, name: str, cluster: Snapshot) -> AddressesByKey | None:
    """Return the addresses in a ConfigMap; None if it was not read."""
    if (namespace, name) in cluster.config_addresses:
        return cluster.config_addresses[namespace, name]
    document = cluster.untyped_object("ConfigMap", namespace, name)
    return None if document is None else addresses_by_key(document)


def all_addresses(links: PodLinks, namespace: str, cluster: Snapshot) -> Iterator[ServiceAddress]:
    """Yield the addresses of a pod spec, with those of the ConfigMaps that are known."""
    for address in links.addresses:
        # A snapshot file has what a ConfigMap had, which a change may have replaced since.
        known = (
            known_addresses(namespace, address.config_map, cluster) if address.config_map else None
        )
        current = (each.target for found in (known or {}).values() for each in found)
        if known is None or address.target in current:
            yield address
    for source in links.variable_sources:
        for key, found in (known_addresses(namespace, source.config_map, cluster) or {}).items():
            variable = source.variable if source.key else f"{source.variable}{key}"
            is_taken = source.key in ("", key) and variable not in source.overridden
            for address in found if is_taken and is_for_connections(variable) else ():
                yield replace(
                    address,
                    container=source.container,
                    variable=variable,
                    config_map=source.config_map,
                    key=key,
                )
