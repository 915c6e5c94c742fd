"""The status ConfigMap of Cluster Autoscaler, and its trimming for a snapshot file."""

from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.cluster_autoscaler import (
    INITIALIZING,
    STATUS_MAP,
    AutoscalerStatus,
    NodeGroupStatus,
)
from kschedx.model.api.meta import StringMap
from kschedx.model.api.node import Node
from kschedx.model.ecosystem.event_phrases import only_phrases
from kschedx.model.ecosystem.quota_figures import quota_figures
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.legacy_status import parse_legacy_status


def yaml_values(text: str, name: str) -> Iterator[Any]:
    """Parse a text of a ConfigMap."""
    # Not at the top: few clusters have these texts, and the parser takes time to load.
    from kschedx.model.snapshot.files.yaml_values import documents

    return (document.value for document in documents(text, name))


_KEY: Final = "status"
_TEMPLATE: Final = "template of "
"""The start of keys that no real ConfigMap can have, and that `trim_to_status` drops."""
_MARK: Final = ("autoscalerStatus", "nodeGroups")
_TIME: Final = lazy_compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(?:\.\d+)? ?([+-]\d\d:?\d\d)?")


def read_status(data: StringMap) -> AutoscalerStatus | None:
    """Parse Cluster Autoscaler's status from the data of its ConfigMap.

    Returns None for any other content.
    """
    return _parse_status(data.get(_KEY, ""))


@lru_cache(maxsize=8)
def _parse_status(text: str) -> AutoscalerStatus | None:
    try:
        value = parse_legacy_status(text) or next(yaml_values(text, STATUS_MAP), None)
        if not isinstance(value, dict) or not any(key in value for key in _MARK):
            return None
        status = convert(value, AutoscalerStatus)
    except (KschedxError, WrongTypeError):
        return None
    return replace(
        status,
        time=_in_utc(status.time),
        autoscaler_status=INITIALIZING if status.autoscaler_status == INITIALIZING else "",
        node_groups=tuple(map(_without_free_text, status.node_groups)),
    )


def _in_utc(text: str) -> str:
    """Return the autoscaler's local time as a timestamp; empty if it is no valid time."""
    if not (time := _TIME.match(text)):
        return ""
    try:
        moment = datetime.fromisoformat(f"{time[1]}T{time[2]}{time[3] or 'Z'}").astimezone(UTC)
    except (ValueError, OverflowError):
        return ""
    return f"{moment.replace(tzinfo=None).isoformat()}Z"


def _without_free_text(group: NodeGroupStatus, *, names_quota: bool = True) -> NodeGroupStatus:
    info = group.scale_up.backoff_info
    figures = quota_figures(info.error_message, with_names=names_quota)
    info = replace(
        info, error_message=figures or only_phrases(info.error_message, with_names=False)
    )
    return replace(group, scale_up=replace(group.scale_up, backoff_info=info))


def trim_to_status(data: StringMap) -> StringMap:
    """Return the ConfigMap's data with only the parsed status of Cluster Autoscaler.

    Of the cloud provider's error messages, only known phrases and a quota's figures are kept.
    """
    status = read_status(data)
    return {} if status is None else {_KEY: msgspec.json.encode(status).decode()}


def rename_node_groups(data: StringMap, name_of: Callable[[str], str]) -> StringMap:
    """Return the ConfigMap's data with each node group renamed, and no quota named."""

    def renamed(group: NodeGroupStatus) -> NodeGroupStatus:
        return replace(_without_free_text(group, names_quota=False), name=name_of(group.name))

    return with_node_groups(data, lambda groups: map(renamed, groups))


def with_node_groups(
    data: StringMap, change: Callable[[Iterable[NodeGroupStatus]], Iterable[NodeGroupStatus]]
) -> StringMap:
    """Return the ConfigMap's data with changed node groups."""
    status = read_status(data)
    if status is None:
        return data
    changed = replace(status, node_groups=tuple(change(status.node_groups)))
    return data | {_KEY: msgspec.json.encode(changed).decode()}


def template_entry(group: str, node: Node) -> StringMap:
    """Return an entry for the status's ConfigMap with the node of a group that a fix proposes."""
    return {f"{_TEMPLATE}{group}": msgspec.json.encode(node).decode()}


def template_in(data: StringMap, group: str) -> Node | None:
    """Return the node of a `template_entry`, which has the name of the node that it is like."""
    text = data.get(f"{_TEMPLATE}{group}")
    return msgspec.json.decode(text, type=Node) if text else None
