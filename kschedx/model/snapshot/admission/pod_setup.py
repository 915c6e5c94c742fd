"""PodSetup: what a kubelet needs to set up the mounts, variables and host name of a pod.

Only a manifest or a whole object has it. A snapshot does not keep it.
"""

import re
from collections.abc import Collection, Iterator
from typing import Any, Final

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.admission.requirements import (
    RequiredObject,
    items_at,
    mounts_in,
    variables_in,
)
from kschedx.model.snapshot.custom_resources import value_at

_VARIABLE: Final = r"\$\$|\$\(([^)]*)\)"
"""A reference such as $(POD_NAME), or an escaped dollar sign."""
_OF_SERVICES: Final = r".*_(SERVICE_HOST|PORT)(_.*)?"
"""The variables that a kubelet adds for Services."""
_SUFFIX_LENGTHS: Final = {
    "CronJob": (15, 15),
    "DaemonSet": (6, 6),
    "Deployment": (13, 17),
    "Pod": (0, 0),
    "StatefulSet": (2, 4),
}
"""The fewest and the most characters that follow the name of a workload in those of its pods."""
_ANY_SUFFIX: Final = (2, 17)


class Mount(Struct, frozen=True):
    """One use of a volume by a container."""

    container: str
    volume: str
    field: str
    """volumeMounts or volumeDevices."""
    unset_variable: str = ""
    """A variable of its subPathExpr that has no value in the container's `env`."""
    may_be_set: bool = False
    """Whether that variable may come from somewhere else."""


class PodSetup(Struct, frozen=True):
    """A part of a pod spec. It has names, and no path or value of a variable."""

    mounts: tuple[Mount, ...] = ()
    media: tuple[tuple[str, str], ...] = ()
    """The name and the medium of each mounted emptyDir that states one."""
    variables: tuple[RequiredObject, ...] = ()
    """The keys of ConfigMaps that become variables."""
    host_name_lengths: tuple[int, ...] = ()
    """The shortest and the longest HOST.SUBDOMAIN, if the host name is fully qualified."""


def pod_setup_in(item: Object, spec: Value, mounted: Collection[str] | None) -> PodSetup:
    """Return that of a pod spec. If the spec is only a part, `mounted` has its earlier volumes."""
    mounts = tuple(_mounts(spec, is_whole=mounted is None))
    used = {*(mounted or ()), *(each.volume for each in mounts)}
    media = (
        (str(v.get("name")), value_at(v, "emptyDir.medium")) for v in items_at(spec, "volumes")
    )
    return PodSetup(
        mounts,
        tuple((name, str(medium)) for name, medium in media if medium and name in used),
        variables_in(spec),
        _host_name_lengths(item, spec),
    )


def _mounts(spec: Value, *, is_whole: bool) -> Iterator[Mount]:
    for container, field, mount in mounts_in(spec):
        names = filter(None, re.findall(_VARIABLE, str(mount.get("subPathExpr") or "")))
        unset = next((name for name in names if not _has_value(container, name)), "")
        has_others = not is_whole or container.get("envFrom") or re.fullmatch(_OF_SERVICES, unset)
        place = str(container.get("name")), str(mount.get("name")), field
        yield Mount(*place, unset, may_be_set=bool(unset and has_others))


def _has_value(container: Value, name: str) -> bool:
    variables = (each for each in items_at(container, "env") if each.get("name") == name)
    return any(each.get("value") or each.get("valueFrom") for each in variables)


def _host_name_lengths(item: Object, spec: Value) -> tuple[int, ...]:
    """Upstream: pkg/kubelet/kubelet_pods.go GeneratePodHostNameAndDomain (v1.35.4)."""
    if not spec.get("setHostnameAsFQDN") or spec.get("hostNetwork"):
        return ()
    host: Any = spec.get("hostname")
    subdomain: Any = spec.get("subdomain")
    if isinstance(item, Workload) and item.has_ordinals:  # its controller sets both
        host, subdomain = "", getattr(getattr(item, "spec", None), "service_name", subdomain)
    suffixes = (0, 0) if host else _SUFFIX_LENGTHS.get(item.kind_name, _ANY_SUFFIX)
    return tuple(len(f"{host or item.name}.{subdomain}") + n for n in suffixes if subdomain)
