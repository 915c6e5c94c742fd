"""The sections that `kubectl describe` prints for pods and for pod templates.

Commands, arguments and environment variables are never looked at.
"""

import re
from typing import Final

from kschedx.model.api.meta import OWNER_GROUPS
from kschedx.model.snapshot.pasted import sections
from kschedx.model.snapshot.pasted.sections import (
    Raw,
    Section,
    SectionField,
    fields,
    flag,
    named,
    number,
    text,
)

_PORT: Final = re.compile(r"(\d{1,5})/(\w*)")
_SOURCES: Final = {
    "PersistentVolumeClaim": "persistentVolumeClaim",
    "EphemeralVolume": "ephemeral",
    "EmptyDir": "emptyDir",
    "HostPath": "hostPath",
    "LocalVolume": "local",
    "GCEPersistentDisk": "gcePersistentDisk",
    "AWSElasticBlockStore": "awsElasticBlockStore",
    "AzureDisk": "azureDisk",
    "PortworxVolume": "portworxVolume",
    "vSphereVolume": "vsphereVolume",
} | {
    title: title.lower() for title in ("Projected", "FC", "Image", "CSI", "Cinder", "ISCSI", "RBD")
}
"""The field of each type of volume."""
_SOURCE: Final = fields(
    SectionField("Type", "type", lambda section: _SOURCES.get(section.value.partition(" ")[0])),
    SectionField("ClaimName", "claimName"),
    SectionField("StorageClass", "volumeClaimTemplate.spec.storageClassName"),
    SectionField("Reference", "reference"),
    SectionField("Driver", "driver"),
    SectionField("VolumeHandle", "volumeHandle", text),
    SectionField("PDName", "pdName"),
    SectionField("VolumeID", "volumeID"),
    SectionField("DiskName", "diskName"),
    SectionField("DiskURI", "diskURI"),
    SectionField("Kind", "kind"),
    SectionField("VolumePath", "volumePath", text),
    SectionField("IQN", "iqn"),
    SectionField("RBDImage", "image"),
    SectionField("RBDPool", "pool"),
    SectionField("CephMonitors", "monitors", sections.listed),
    SectionField("ReadOnly", "readOnly", flag),
)
resources: Final = fields(
    SectionField("Requests", "requests", sections.quantities),
    SectionField("Limits", "limits", sections.quantities),
)
_CONTAINER: Final = fields(
    SectionField("Image", "image", lambda section: section.value, always=True),
    *(SectionField(label, "ports", text) for label in ("Port", "Ports")),
    *(SectionField(label, "hosts", text) for label in ("Host Port", "Host Ports")),
)
_STATE: Final = fields(
    SectionField("Reason", "reason", text),
    SectionField("Message", "message", text),
    SectionField("Exit Code", "exitCode", number),
)
_STATUS: Final = fields(
    SectionField("State", "state", lambda section: {section.value.lower(): _STATE(section)}),
    SectionField(
        "Last State", "lastState", lambda section: {section.value.lower(): _STATE(section)}
    ),
    SectionField("Ready", "ready", flag),
    SectionField("Restart Count", "restartCount", number),
)
_TOLERATION: Final = sections.template(
    r"(?:(?!op=Exists){key})?(?:=(?:{value})?)?(?::{effect})? ?(?:op={operator})? ?"
    r"(?:for {tolerationSeconds:number}s)?"
)
spread_constraints: Final = sections.lines(
    "{topologyKey}:{whenUnsatisfiable} when max skew {maxSkew:number} is exceeded"
    "(?: for selector {labelSelector:selector})?"
)
conditions: Final = sections.lines(
    r"{type:word} +{status:status}(?: +{reason:word}.*)?", table=True
)


def _container(section: Section) -> Raw:
    found = _CONTAINER(section) | {"resources": resources(section)}
    ports, hosts = (_PORT.findall(found.pop(key, "")) for key in ("ports", "hosts"))
    found["ports"] = [
        {"containerPort": int(port), "hostPort": int(host), "protocol": protocol}
        for (port, protocol), (host, _) in zip(ports, hosts, strict=False)
    ]
    return found


def container_statuses(section: Section) -> list[Raw]:
    """Read the status of each container that has one."""
    found = (
        {"name": container.label, **_STATUS(container)}
        for container in sections.outline(section.below)
    )
    # Without the line on readiness, a container that has finished would seem to be unfinished.
    return [
        status
        for status in found
        if "state" in status and ("ready" in status or "waiting" in status["state"])
    ]


def volume_source(section: Section) -> Raw:
    """Read the source of a pod's volume or of a PersistentVolume."""
    source = _SOURCE(section)
    if source.get("type") == "persistentVolumeClaim" and "claimName" not in source:
        return {}
    return {source.pop("type"): source} if "type" in source else {}


containers: Final = named(_container)
volumes: Final = named(volume_source)


def tolerations(section: Section) -> list[Raw]:
    """Read lines such as "gpu=true:NoSchedule" and "spot:NoExecute op=Exists for 300s"."""
    without_items = [] if section.value == "<none>" else [""]
    found = map(_TOLERATION, section.items or without_items)
    return [
        {"operator": "Equal" if "key" in toleration else "Exists"} | toleration
        for toleration in found
    ]


def pod_conditions(section: Section) -> list[Raw]:
    """Read the conditions. PodScheduled=False is left out: an event gives it with its message."""
    found = conditions(section)
    return [
        condition
        for condition in found
        if (condition["type"], condition["status"]) != ("PodScheduled", "False")
    ]


def names(section: Section) -> list[str]:
    """Read the names of pods, each on its own line."""
    return [item for item in section.items if re.fullmatch(r"[a-z0-9][a-z0-9.-]*", item)]


def node_name(section: Section) -> str:
    """Read "worker-1/10.0.0.7"."""
    return (sections.word(section) or "").partition("/")[0]


def owners(section: Section) -> list[Raw]:
    """Read "ReplicaSet/web-5d". The owner's API group is not printed."""
    kind, name = sections.matched(r"(\w+)/(\S+)", section.value).groups()
    version = f"{OWNER_GROUPS[kind]}/v1" if OWNER_GROUPS.get(kind) else ""
    return [{"kind": kind, "name": name, "apiVersion": version, "controller": True}]


def phase(section: Section) -> Raw:
    """Read "Pending" or "Terminating (lasts 5m)". An age stands for a time, until now is known."""
    name, lasts = sections.matched(
        r"(\w*)(?: \((?:lasts|since|expires) (.*)\))?", section.value
    ).groups()
    if lasts is None:
        return {"status": {"phase": name}}
    return {"metadata": {"deletionTimestamp": sections.seconds(lasts) or 0}}
