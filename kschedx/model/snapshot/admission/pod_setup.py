"""What a kubelet needs to set up the mounts, environment variables and host name of a pod.

A pod can get a node and still not start, for example because a subPathExpr uses a variable that is
not set, or because its host name is too long. `PodSetup` has the facts that are needed to predict
this. They come from a manifest or from an object that was read with all its fields; a file from
`kschedx snapshot` does not keep them.
"""

import re
from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.admission.requirements import (
    RequiredObject,
    config_map_keys_in_env,
    items_at,
    mounts_in,
)
from kschedx.model.snapshot.custom_resources import value_at

_VARIABLE: Final = r"\$\$|\$\(([^)]*)\)"
"""Matches a reference such as $(POD_NAME) and captures the name, or matches the escape $$."""
_SERVICE_VARIABLE: Final = r".*_(SERVICE_HOST|PORT)(_.*)?"
"""Matches the names of the variables that a kubelet adds for Services."""
_SUFFIX_LENGTHS: Final = {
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


class Mount(Struct, frozen=True):
    """One use of a volume by a container."""

    container: str
    volume: str
    field: str
    """The container's field that lists the mount: volumeMounts or volumeDevices."""
    unset_variable: str = ""
    """The first variable in the mount's subPathExpr that has no value in the container's `env`."""
    may_be_set: bool = False
    """Whether `unset_variable` may get a value from somewhere else, such as envFrom."""


class PodSetup(Struct, frozen=True):
    """The mounts, variables and host name of a pod spec, without paths or values of variables."""

    mounts: tuple[Mount, ...] = ()
    media: tuple[tuple[str, str], ...] = ()
    """The name and the medium of each mounted emptyDir that states one."""
    variables: tuple[RequiredObject, ...] = ()
    """The keys of ConfigMaps that become variables."""
    host_name_lengths: tuple[int, ...] = ()
    """The shortest and the longest possible length of HOST.SUBDOMAIN.

    Empty unless the pod's host name is fully qualified (setHostnameAsFQDN with a subdomain).
    """


def pod_setup_in(item: Object, spec: Value, mounted: Collection[str] | None) -> PodSetup:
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
