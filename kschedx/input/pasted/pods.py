"""Reads the sections that `kubectl describe` prints for pods and for pod templates.

A section is a line "Label: value" with the lines below it. Each reader here takes one section, such
as "Tolerations", and returns the corresponding field as it would be in JSON. `fields(...)` builds a
reader from the sections that are nested in another. Commands, arguments and environment variables,
which may have secrets, are never looked at.
"""

import re
from typing import Final

from kschedx.input.pasted import sections
from kschedx.input.pasted.sections import (
    JsonFields,
    Section,
    SectionField,
    fields,
    flag,
    named_items,
    number,
    text,
)
from kschedx.model.api.meta import OWNER_GROUPS

_PORT: Final = re.compile(r"(\d{1,5})/(\w*)")
_SOURCE_FIELD_BY_TYPE: Final = {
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
"""The field of a volume's source, by the type that kubectl prints."""
_read_source_fields: Final = fields(
    SectionField(
        "Type", "type", lambda section: _SOURCE_FIELD_BY_TYPE.get(section.value.partition(" ")[0])
    ),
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
_read_image_and_ports: Final = fields(
    SectionField("Image", "image", lambda section: section.value, is_always_printed=True),
    *(SectionField(label, "ports", text) for label in ("Port", "Ports")),
    *(SectionField(label, "hosts", text) for label in ("Host Port", "Host Ports")),
)
_read_state: Final = fields(
    SectionField("Reason", "reason", text),
    SectionField("Message", "message", text),
    SectionField("Exit Code", "exitCode", number),
)
_read_container_status: Final = fields(
    SectionField("State", "state", lambda section: {section.value.lower(): _read_state(section)}),
    SectionField(
        "Last State", "lastState", lambda section: {section.value.lower(): _read_state(section)}
    ),
    SectionField("Ready", "ready", flag),
    SectionField("Restart Count", "restartCount", number),
)
_read_toleration: Final = sections.template(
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


def _read_container(section: Section) -> JsonFields:
    """Read the image, resources and ports of one container."""
    container: JsonFields = _read_image_and_ports(section) | {"resources": resources(section)}
    # "Ports" and "Host Ports" are two lists in the same order, such as "80/TCP, 443/TCP".
    ports = _PORT.findall(container.pop("ports", ""))
    host_ports = _PORT.findall(container.pop("hosts", ""))
    container["ports"] = [
        {"containerPort": int(port), "hostPort": int(host_port), "protocol": protocol}
        for (port, protocol), (host_port, _) in zip(ports, host_ports, strict=False)
    ]
    return container


def container_statuses(section: Section) -> list[JsonFields]:
    """Read the status of each container that has one."""
    statuses = (
        {"name": container.label, **_read_container_status(container)}
        for container in sections.split_sections(section.indented_lines)
    )
    # Without the line on readiness, a container that has finished would seem to be unfinished.
    return [
        status
        for status in statuses
        if "state" in status and ("ready" in status or "waiting" in status["state"])
    ]


def volume_source(section: Section) -> JsonFields:
    """Read the source of a pod's volume or of a PersistentVolume.

    The result is empty for a type that kschedx does not need, and for a claim whose name is cut
    off.
    """
    source = _read_source_fields(section)
    if source.get("type") == "persistentVolumeClaim" and "claimName" not in source:
        return {}
    return {source.pop("type"): source} if "type" in source else {}


containers: Final = named_items(_read_container)
volumes: Final = named_items(volume_source)


def tolerations(section: Section) -> list[JsonFields]:
    """Read lines such as "gpu=true:NoSchedule" and "spot:NoExecute op=Exists for 300s"."""
    lines = section.items
    if not lines and section.value != "<none>":
        lines = [""]  # an old kubectl prints nothing for the toleration that matches every taint
    return [
        {"operator": "Equal" if "key" in toleration else "Exists"} | toleration
        for toleration in map(_read_toleration, lines)
    ]


def pod_conditions(section: Section) -> list[JsonFields]:
    """Read a pod's conditions, except PodScheduled=False.

    That condition is printed without its message. The event FailedScheduling supplies both.
    """
    return [
        condition
        for condition in conditions(section)
        if (condition["type"], condition["status"]) != ("PodScheduled", "False")
    ]


def names(section: Section) -> list[str]:
    """Read the pods in a claim's section "Used By", which has one name on each line."""
    return [item for item in section.items if re.fullmatch(r"[a-z0-9][a-z0-9.-]*", item)]


def node_name(section: Section) -> str:
    """Read the node's name from a value such as "worker-1/10.0.0.7"; empty for "<none>"."""
    return (sections.word(section) or "").partition("/")[0]


def owners(section: Section) -> list[JsonFields]:
    """Read "ReplicaSet/web-5d" as ownerReferences. The API group is inferred from the kind."""
    kind, name = sections.require_match(r"(\w+)/(\S+)", section.value).groups()
    version = f"{OWNER_GROUPS[kind]}/v1" if OWNER_GROUPS.get(kind) else ""
    return [{"kind": kind, "name": name, "apiVersion": version, "controller": True}]


def phase(section: Section) -> JsonFields:
    """Read "Pending" as the phase, or "Terminating (lasts 5m)" as a deletionTimestamp.

    The deletionTimestamp is an age in seconds. It is converted later, when the time is known.
    """
    match = sections.require_match(r"(\w*)(?: \((?:lasts|since|expires) (.*)\))?", section.value)
    name, duration = match.groups()
    if duration is None:
        return {"status": {"phase": name}}
    return {"metadata": {"deletionTimestamp": sections.parse_age(duration) or 0}}
