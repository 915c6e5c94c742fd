"""Phrases about the nodes that a fix adds: their zones, their size and their kind of machine."""

from collections.abc import Mapping
from typing import Final

from kschedx.base.words import format_count, join_all
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, format_exact
from kschedx.model.ecosystem.node_kinds import MACHINE_LABELS, OS_LABELS, POOL_LABELS

NEW_DOMAIN_PREFIX: Final = "another-than-"
"""The prefix of a made-up label value for a new zone or other domain: "another-than-zone-a"."""
ROUND_AMOUNTS: Final = frozendict() | {CPU: 1000, MEMORY: 1 << 30, EPHEMERAL_STORAGE: 1 << 30}
"""The steps to which the size of a new node is rounded up: whole cores, and whole Gi."""


def pop_machine_labels(labels: dict[str, str]) -> tuple[str, list[str]]:
    """Move the OS, node pool and hardware labels out of `labels`, and return them in words.

    An example is ("Linux node pool", ["arm64 processors"]). Both are empty without such labels.
    """
    systems = [labels.pop(key).capitalize() for key in OS_LABELS if key in labels]
    names = [f"named {labels.pop(key)}" for key in POOL_LABELS if key in labels]
    traits = [text.format(labels.pop(key)) for key, text in MACHINE_LABELS.items() if key in labels]
    pool = " ".join([*systems[:1], "node pool", *names[:1]])
    if not (systems or names or traits):
        return "", []
    return pool, list(dict.fromkeys(traits))


def describe_least_size(sizes: Mapping[str, int]) -> str:
    """Return a phrase such as "at least 4 cpu and 2 GPUs allocatable"."""
    amounts = join_all([_format_amount(resource, amount) for resource, amount in sizes.items()])
    # The kubelet reserves some cpu, memory and storage, so the machine must be larger than that.
    suffix = " allocatable" if sizes.keys() & ROUND_AMOUNTS.keys() else ""
    return f"at least {amounts}{suffix}"


def _format_amount(resource: str, value: int) -> str:
    """Return an amount with its resource, such as "4 cpu" or "2 GPUs"."""
    if resource.endswith("/gpu"):
        return format_count(value, "GPU")
    return f"{format_exact(resource, value)} {resource}"


def describe_zone(zone: str) -> str:
    """Return a phrase such as " in zone a"; empty if any zone will do."""
    if zone.startswith(NEW_DOMAIN_PREFIX):
        return " in a new zone"
    return f" in zone {zone}" if zone else ""


def describe_zones(count_by_zone: Mapping[str, int]) -> str:
    """Return where new nodes are, such as " in zone a" or ": 2 in zone a, 1 in zone b"."""
    if len(count_by_zone) == 1 or "" in count_by_zone:
        return describe_zone(min(count_by_zone))
    shares = (f"{count}{describe_zone(zone)}" for zone, count in sorted(count_by_zone.items()))
    return f": {', '.join(shares)}"
