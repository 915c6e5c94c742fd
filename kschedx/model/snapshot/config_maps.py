"""Reads and rewrites the ConfigMap in which Cluster Autoscaler reports its status.

That status tells kschedx which node groups exist, how large they may get, and whether a scale-up
has failed. It can also quote the cloud provider's error messages, so only a trimmed form is saved
in a snapshot file. To simulate a fix such as a higher maximum, kschedx edits the status in memory.
"""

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
    STATUS_CONFIG_MAP,
    AutoscalerStatus,
    NodeGroupStatus,
)
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.meta import StringMap
from kschedx.model.api.node import Node
from kschedx.model.ecosystem.event_phrases import only_phrases
from kschedx.model.ecosystem.quota_figures import quota_figures
from kschedx.model.snapshot.legacy_status import parse_legacy_status
lazy from kschedx.model.snapshot.yaml_values import documents


def yaml_values(text: str, name: str) -> Iterator[Any]:
    """Yield the YAML documents of a text in a ConfigMap. `name` is used in error messages."""
    return (document.value for document in documents(text, name))


_STATUS_KEY: Final = "status"
_TEMPLATE_KEY_PREFIX: Final = "template of "
"""The prefix of the keys that `node_template_entry` makes.

No real ConfigMap can have such a key, because it contains spaces.
"""
_TELLTALE_KEYS: Final = ("autoscalerStatus", "nodeGroups")
"""The top-level keys by which a YAML text is recognized as the autoscaler's status."""
_TIME: Final = lazy_compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(?:\.\d+)? ?([+-]\d\d:?\d\d)?")
"""Pattern of a time as the autoscaler writes it. The groups are date, time and UTC offset."""


def read_status(data: StringMap) -> AutoscalerStatus | None:
    """Parse Cluster Autoscaler's status from the data of its ConfigMap.

    Returns None for any other content.
    """
    return _parse_status(data.get(_STATUS_KEY, ""))


@lru_cache(maxsize=8)
def _parse_status(text: str) -> AutoscalerStatus | None:
    """Parse the status, in YAML or in the older plain text; None if the text is neither."""
    try:
        value = parse_legacy_status(text) or next(yaml_values(text, STATUS_CONFIG_MAP), None)
        if not isinstance(value, dict) or not any(key in value for key in _TELLTALE_KEYS):
            return None
        status = convert(value, AutoscalerStatus)
    except KschedxError, WrongTypeError:
        return None
    return replace(
        status,
        time=_in_utc(status.time),
        # Only this one state is kept, so that no free text gets into a snapshot.
        autoscaler_status=INITIALIZING if status.autoscaler_status == INITIALIZING else "",
        node_groups=tuple(map(_without_free_text, status.node_groups)),
    )


def _in_utc(text: str) -> str:
    """Convert the autoscaler's local time into a UTC timestamp; empty if it is not a valid time."""
    match = _TIME.match(text)
    if not match:
        return ""
    date, time, offset = match.groups()
    try:
        moment = datetime.fromisoformat(f"{date}T{time}{offset or 'Z'}").astimezone(UTC)
    except ValueError, OverflowError:
        return ""
    return f"{moment.replace(tzinfo=None).isoformat()}Z"


def _without_free_text(group: NodeGroupStatus, *, names_quota: bool = True) -> NodeGroupStatus:
    """Reduce the cloud's error message for a group to a quota's figures, or to known phrases.

    `names_quota` says whether the name of an exceeded quota is kept with its figures.
    """
    backoff = group.scale_up.backoff_info
    figures = quota_figures(backoff.error_message, with_names=names_quota)
    message = figures or only_phrases(backoff.error_message, with_names=False)
    backoff = replace(backoff, error_message=message)
    return replace(group, scale_up=replace(group.scale_up, backoff_info=backoff))


def trim_to_status(data: StringMap) -> StringMap:
    """Return the ConfigMap's data with only the parsed status of Cluster Autoscaler.

    Of the cloud provider's error messages, only known phrases and a quota's figures are kept.
    """
    status = read_status(data)
    return {} if status is None else {_STATUS_KEY: msgspec.json.encode(status).decode()}


def rename_node_groups(data: StringMap, name_of: Callable[[str], str]) -> StringMap:
    """Return the ConfigMap's data with each group renamed by `name_of`, and no quota named."""

    def renamed(group: NodeGroupStatus) -> NodeGroupStatus:
        return replace(_without_free_text(group, names_quota=False), name=name_of(group.name))

    return with_node_groups(data, lambda groups: map(renamed, groups))


def with_node_groups(
    data: StringMap, change: Callable[[Iterable[NodeGroupStatus]], Iterable[NodeGroupStatus]]
) -> StringMap:
    """Return the ConfigMap's data with its node groups replaced by the result of `change`.

    Data that holds no status is returned unchanged.
    """
    status = read_status(data)
    if status is None:
        return data
    changed = replace(status, node_groups=tuple(change(status.node_groups)))
    return data | {_STATUS_KEY: msgspec.json.encode(changed).decode()}


def node_template_entry(group: str, node: Node) -> StringMap:
    """Return an entry for the ConfigMap's data that says what the nodes of a new group look like.

    A fix may propose a node group that does not exist yet, and so has no node to copy. `node` is
    the template for its nodes, and has the name of the existing node that it is modelled on.
    """
    return {f"{_TEMPLATE_KEY_PREFIX}{group}": msgspec.json.encode(node).decode()}


def read_node_template(data: StringMap, group: str) -> Node | None:
    """Return the node that `node_template_entry` has stored for a group; None if there is none."""
    text = data.get(f"{_TEMPLATE_KEY_PREFIX}{group}")
    return msgspec.json.decode(text, type=Node) if text else None
