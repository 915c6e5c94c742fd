"""Reads the fields of a pod spec that decide whether and when its pods start: `StartSettings`.

They help to predict a rollout: a probe's initial delay makes each new pod take longer, and
`runAsNonRoot` with user 0 keeps it from starting at all. So does a subPathExpr with a variable that
is not set, or a host name that is too long. `PodSpec` lacks these fields. They are read for
workloads only, since large clusters have too many pods.
"""

import re
from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.base.nested_values import items_at, value_at
from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.meta import Object
from kschedx.model.api.saved_facts import (
    Mount,
    PodSetup,
    StartSettings,
)
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.requirements import config_map_keys_in_env, mounts_in
from kschedx.model.snapshot.snapshot import Snapshot

_VARIABLE: Final = r"\$\$|\$\(([^)]*)\)"
"""Matches a reference such as $(POD_NAME) and captures the name, or matches the escape $$."""
_SERVICE_VARIABLE: Final = r".*_(SERVICE_HOST|PORT)(_.*)?"
"""Matches the names of the variables that a kubelet adds for Services."""
_SUFFIX_LENGTHS: Final = frozendict() | {
    "CronJob": (15, 15),
    "DaemonSet": (6, 6),
    "Deployment": (13, 17),
    "Pod": (0, 0),
    "StatefulSet": (2, 4),
}
"""The fewest and the most characters that a pod's name adds to its workload's name, by kind.

For example, a DaemonSet adds a dash and five random characters.
"""
_DEFAULT_SUFFIX_LENGTHS: Final = (2, 17)
"""The range that is assumed for all other kinds."""


def start_settings_in(
    item: Object, whole: Any, mounted: Collection[str] | None = None
) -> StartSettings | None:
    """Return the start settings of a pod or workload; None without a readable pod template.

    `whole` is the object `item` as plain JSON values. If it has only some of the fields, `mounted`
    names the volumes that count as mounted although `whole` may have no mount for them.
    """
    spec = value_at(template_in(item, whole), "spec")
    if not isinstance(spec, dict):
        return None
    try:
        return replace(convert(spec, StartSettings), setup=_pod_setup_in(item, spec, mounted))
    except WrongTypeError:
        return None


def start_settings_of(item: Object, snapshot: Snapshot) -> StartSettings | None:
    """Return the start settings of the pods that an object creates; None if they are not known."""
    if item.metadata.facts.start_settings is not None:
        return item.metadata.facts.start_settings
    return start_settings_in(item, snapshot.original_document(item))


def _pod_setup_in(item: Object, spec: Value, mounted: Collection[str] | None) -> PodSetup:
    """Return the `PodSetup` for `spec`, the pod spec of the pod or workload `item`.

    `mounted` is None if the spec is complete. If only a part of it is known, `mounted` names the
    volumes that count as mounted although that part may have no mount for them.
    """
    mounts = tuple(_mounts(spec, is_whole=mounted is None))
    mounted_volumes = {*(mounted or ()), *(mount.volume for mount in mounts)}
    media = []
    for volume in items_at(spec, "volumes"):
        name = str(volume.get("name"))
        medium = value_at(volume, "emptyDir.medium")
        if medium and name in mounted_volumes:
            media.append((name, str(medium)))
    return PodSetup(
        mounts, tuple(media), config_map_keys_in_env(spec), _host_name_lengths(item, spec)
    )


def _mounts(spec: Value, *, is_whole: bool) -> Iterator[Mount]:
    """Yield all mounts of a pod spec. `is_whole` says whether the spec has all its fields."""
    for container, field, mount in mounts_in(spec):
        expression = str(mount.get("subPathExpr") or "")
        variables = filter(None, re.findall(_VARIABLE, expression))  # An escape captures "".
        unset = next((name for name in variables if not _sets_variable(container, name)), "")
        # The variable may come from a part of the spec that is unknown, from envFrom, or from the
        # kubelet, which adds variables for Services.
        has_other_source = (
            not is_whole or container.get("envFrom") or re.fullmatch(_SERVICE_VARIABLE, unset)
        )
        yield Mount(
            container=str(container.get("name")),
            volume=str(mount.get("name")),
            field=field,
            unset_variable=unset,
            may_be_set=bool(unset and has_other_source),
        )


def _sets_variable(container: Value, name: str) -> bool:
    entries = (entry for entry in items_at(container, "env") if entry.get("name") == name)
    return any(entry.get("value") or entry.get("valueFrom") for entry in entries)


def _host_name_lengths(item: Object, spec: Value) -> tuple[int, ...]:
    """Return the shortest and the longest length of HOST.SUBDOMAIN; empty if the pod uses none.

    Upstream: pkg/kubelet/kubelet_pods.go GeneratePodHostNameAndDomain (v1.35.4).
    """
    if not spec.get("setHostnameAsFQDN") or spec.get("hostNetwork"):
        return ()
    host: Any = spec.get("hostname")
    subdomain: Any = spec.get("subdomain")
    if isinstance(item, Workload) and item.has_ordinals:
        # The StatefulSet controller overwrites both, with the pod's name and the serviceName.
        host = ""
        subdomain = getattr(getattr(item, "spec", None), "service_name", subdomain)
    if not subdomain:
        return ()
    # Without `hostname`, the host is the pod's name: the workload's name plus a suffix.
    suffix_lengths = (
        (0, 0) if host else _SUFFIX_LENGTHS.get(item.kind_name, _DEFAULT_SUFFIX_LENGTHS)
    )
    base_length = len(f"{host or item.name}.{subdomain}")
    return tuple(base_length + suffix_length for suffix_length in suffix_lengths)
