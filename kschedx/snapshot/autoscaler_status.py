"""Reading and trimming of the cluster-autoscaler-status ConfigMap."""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from kschedx.api.cluster_autoscaler import STATUS_MAP, AutoscalerStatus
from kschedx.api.errors import KschedxError
from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.meta import StringMap
from kschedx.api.record import replace
from kschedx.snapshot.files.convert import WrongTypeError, convert

_KEY: Final = "status"
_MARK: Final = ("autoscalerStatus", "nodeGroups")
_TIME: Final = lazy_compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)")


def read_status(data: StringMap) -> AutoscalerStatus | None:
    """Parse Cluster Autoscaler's status from the data of its ConfigMap.

    Returns None for any other content, such as the plain text that releases before 1.30 wrote.
    """
    # Not at the top: few clusters have this text, and the parser takes time to load.
    from kschedx.snapshot.files.yaml_values import documents

    try:
        values: list[Any] = [own.value for own in documents(data.get(_KEY, ""), STATUS_MAP)]
        value = values[0] if values else None
        if not isinstance(value, dict) or not any(key in value for key in _MARK):
            return None
        status = convert(value, AutoscalerStatus)
    except (KschedxError, WrongTypeError):
        return None
    time = _TIME.match(status.time)
    return replace(status, time=f"{time[1]}T{time[2]}Z" if time else "")


def trim_to_status(data: StringMap) -> StringMap:
    """Return the ConfigMap's data with only the parsed status of Cluster Autoscaler.

    Error messages from the cloud provider are dropped.
    """
    status = read_status(data)
    return {} if status is None else {_KEY: msgspec.json.encode(status).decode()}


def rename_node_groups(data: StringMap, name_of: Callable[[str], str]) -> StringMap:
    """Return the ConfigMap's data with each node group renamed by `name_of`."""
    status = read_status(data)
    if status is None:
        return data
    groups = tuple(replace(own, name=name_of(own.name)) for own in status.node_groups)
    return data | trim_to_status(
        {_KEY: msgspec.json.encode(replace(status, node_groups=groups)).decode()}
    )
