"""Tells what in a pod names a port, apart from the list of its declared ports.

A declared port is only a note: a program listens where its settings tell it to. So if a variable,
an argument or a probe still has a number, the program probably still uses that port.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.pod_ports import declared_ports
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.pod_links import PodLinks
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.snapshot import key_of


class ProbePort(NamedTuple):
    """A probe that connects to a port by its number."""

    container: str
    is_in_sidecar: bool
    probe: str
    """The probe's field, such as "readinessProbe"."""
    action: str
    """The field in the probe that has the port, such as "httpGet"."""
    number: int


def _is_described(pods: PodSource) -> bool:
    """Return whether the probes and links of an object are those of this one of its templates."""
    return len(templates_of(pods.item)) == 1


def probe_ports(pods: PodSource, cluster: LinkedCluster) -> Iterator[ProbePort]:
    """Yield the known probes of the containers and sidecars that have a numeric port."""
    settings = start_settings_of(pods.item, cluster.snapshot) if _is_described(pods) else None
    if settings is None:
        return
    sidecars = {container.name for container in pods.spec.init_containers if container.restartable}
    containers = [(container, False) for container in settings.containers]
    containers += ((each, True) for each in settings.init_containers if each.name in sidecars)
    for container, is_sidecar in containers:
        for field, probe in container.all_probes.items():
            for action, port in probe.port_by_action.items():
                if isinstance(port, int):
                    yield ProbePort(container.name, is_sidecar, field, action, port)


def links_of(pods: PodSource, cluster: LinkedCluster) -> PodLinks | None:
    """Return what the spec of these pods says about links; None if the input lacks that."""
    return pod_links_of(pods.item, cluster.snapshot) if _is_described(pods) else None


def is_in_settings(number: int, pods: PodSource, cluster: LinkedCluster) -> bool | None:
    """Return whether a variable, an argument or an annotation has a number; None if unknown."""
    links = links_of(pods, cluster)
    return links.mentions(number) if links else None


def is_mentioned(number: int, pods: PodSource, cluster: LinkedCluster) -> bool | None:
    """Return whether the settings, a probe or an injected sidecar has a port; None if unknown."""
    if any(probe.number == number for probe in probe_ports(pods, cluster)):
        return True
    if pods.pods:
        stored = cluster.running.get(type(pods.item), key_of(pods.item))
        templates = templates_of(stored or pods.item)
        in_template = {port.container for each in templates for port in declared_ports(each.spec)}
        for port in declared_ports(pods.pods[0].spec):
            if port.number == number and port.container not in in_template:
                return True
    return is_in_settings(number, pods, cluster)


def unread_settings_doubt(changed: ObjectName, clause: str, workload: ObjectName) -> Doubt:
    """Return the doubt that a link may break. `clause` says what then happens."""
    why = f"it is not known which ports the probes and settings of {workload} name"
    origin = RiskOrigin(changed, clause, why, about=f"ports of {workload}")
    return Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)
