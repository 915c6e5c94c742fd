"""What `kubectl describe` prints for each kind, in its order, and what it never prints.

Upstream: kubectl pkg/describe/describe.go (1.17 to 1.34).
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.pasted import pods, sections
from kschedx.model.snapshot.pasted.lines import indentation
from kschedx.model.snapshot.pasted.sections import (
    Raw,
    Section,
    SectionField,
    fields,
    flag,
    line,
    number,
    text,
)

CLAIM: Final = "PersistentVolumeClaim"
USERS: Final = "users"
"""The key in a claim's draft that has the names of the pods which use it."""
ALLOCATED: Final = "allocated"
"""The key in a node's draft that has the sums of the requests of its pods."""


class Layout(NamedTuple):
    """The output of `kubectl describe` for one kind."""

    kind: str
    signs: tuple[str, ...]
    """Labels of which any one tells this kind from those later in `LAYOUTS`."""
    rows: Sequence[SectionField]
    hidden: tuple[str, ...] = ()
    """The fields that kschedx reads and that are never printed, or only in part."""


def _short_annotations(section: Section) -> dict[str, str]:
    """Read the annotations that fit on their line.

    Longer ones are shortened, and may be manifests.
    """
    found = {}
    inside = 0
    before = section.value
    for row_text in (section.value, *section.below):
        depth = indentation(row_text)
        if before.endswith(":") and not inside:
            inside = depth
        elif depth < inside:
            inside = 0
        before = row_text
        if not inside and (match := re.fullmatch(r"([\w./-]+)(?:: |=)([^{]*)", row_text.strip())):
            found[match[1]] = match[2]
    return found


def _node_conditions(section: Section) -> list[Raw]:
    """Read the rows that have their times. Other lines continue a message."""
    return [
        _NODE_CONDITION(row)
        for row in section.rows
        if re.search(r"\d [+-]\d{4} +\w{3}, .{26}", row)
    ]


def _node_pods(section: Section) -> Raw:
    """Read the table of a node's pods: the namespace, name, cpu and memory of each."""
    found = [(row[0], row[1], row[2], row[6]) for row in map(str.split, section.rows)]
    for amount in {cell for row in found for cell in row[2:]}:
        sections.quantity(amount)
    if section.value != f"({len(found)} in total)":
        raise ValueError("rows are missing")
    return {"rows": found}


def _allocated(section: Section) -> Raw:
    """Read the sum of the requests of each resource, and its share of the node in percent."""
    found = (
        re.match(r" *([a-z]\S*) +(\S+)(?: \((\d{1,4})%\))?", row_text) for row_text in section.below
    )
    return {row[1]: (sections.quantity(row[2]), int(row[3] or 0)) for row in found if row}


def _terms(field: str) -> sections.Reader:
    """Return a reader of the terms that select nodes, each with lines such as "zone in [a, b]"."""
    requirements = sections.lines(r"{key} {operator:operator}(?: \[{values:list}\])?")

    def read(section: Section) -> list[Raw] | None:
        found = list(map(requirements, sections.outline(section.below)))
        if not all(found):  # the term selects by the node's name, which is not printed
            raise ValueError("empty term")
        return [{field: term} for term in found] or None

    return read


def _default_class(section: Section) -> dict[str, str]:
    """Read the annotations of a class, which share a line. Only those on the default matter."""
    return dict(re.findall(r"(storageclass[\w.]*/is-default-class)=(\w+)", text(section)))


def _topology(section: Section) -> Raw:
    """Read a selector in the generic form, which changes the case of a key without a domain."""
    (part,) = sections.outline(section.below)
    found = (sections.matched(r"(\S+/\S+): +(\S+)", item) for item in part.items)
    return {"matchLabels": {match[1]: match[2] for match in found}}


def _update_strategy(section: Section) -> Raw:
    # Old versions print the address of the number.
    partition = re.search(r"Partition: +(\d{1,9})$", text(section))
    return {
        "type": sections.word(section),
        "rollingUpdate": {"partition": partition and int(partition[1])},
    }


def _quota(section: Section) -> Raw:
    found = list(map(str.split, section.rows))
    used, hard = ({row[0]: sections.quantity(row[at]) for row in found} for at in (1, 2))
    return {"spec": {"hard": hard}, "status": {"hard": hard, "used": used}}


def _limits(section: Section) -> list[Raw]:
    columns = ("min", "max", "defaultRequest", "default", "maxLimitRequestRatio")
    found: dict[str, Raw] = {}
    for kind, resource, *amounts in map(str.split, section.rows):
        item = found.setdefault(kind, {"type": kind})
        for column, amount in zip(columns, amounts, strict=True):
            if amount != "-":
                item.setdefault(column, {})[resource] = sections.quantity(amount)
    return list(found.values())


def _replicas(pattern: str) -> SectionField:
    return SectionField("Replicas", f"+{unknown.REPLICAS}", line(pattern), always=True)


_NODE_CONDITION: Final = sections.template(
    "{type:word} +{status:word} +{lastHeartbeatTime:date} +{lastTransitionTime:date}"
    "(?: *{reason:word})? *{message:text}"
)
_NAMESPACE: Final = SectionField("Namespace", "metadata.namespace")
_CREATED: Final = SectionField("CreationTimestamp", "metadata.creationTimestamp", sections.time)
_LABELS: Final = SectionField("Labels", unknown.LABELS, sections.labels, always=True)
_ANNOTATIONS: Final = SectionField("Annotations", "metadata.annotations", _short_annotations)
_NAMED: Final = (_LABELS, _ANNOTATIONS)
_ACCESS: Final = (
    SectionField("Access Modes", "spec.accessModes", sections.modes),
    SectionField("VolumeMode", "spec.volumeMode"),
)
_FINALIZERS: Final = SectionField("Finalizers", "metadata.finalizers", sections.listed)
_OWNER: Final = SectionField("Controlled By", unknown.OWNERS, pods.owners)
_PHASE: Final = SectionField("Status", f"+{unknown.PHASE}", pods.phase, always=True)
_SELECTOR: Final = SectionField("Selector", "spec.selector", sections.selector)
_CONDITIONS: Final = SectionField("Conditions", "status.conditions", pods.conditions)
_TEMPLATE: Final = SectionField("Pod Template", "spec.template", lambda _: None, always=True)
_WORKLOAD: Final = (_NAMESPACE, _CREATED, _SELECTOR, _LABELS, _ANNOTATIONS, _OWNER)
_SPEC: Final = (
    SectionField("Init Containers", unknown.INIT_CONTAINERS, pods.containers),
    SectionField("Containers", unknown.CONTAINERS, pods.containers, always=True),
    SectionField("Volumes", unknown.VOLUMES, pods.volumes, always=True),
    SectionField("Node-Selectors", unknown.NODE_SELECTOR, sections.labels, always=True),
    SectionField("Tolerations", unknown.TOLERATIONS, pods.tolerations, always=True),
    SectionField("Topology Spread Constraints", unknown.SPREAD, pods.spread_constraints),
)
_CLASS: Final = SectionField("Priority Class Name", "spec.priorityClassName")
TEMPLATE: Final = Layout("", (), (*_NAMED, *_SPEC, _CLASS), unknown.NOT_IN_TEMPLATE)
"""The layout of the lines below "Pod Template"."""

_OWNERS: Final = sections.series(
    SectionField("API Version", "apiVersion"),
    SectionField("Controller", "controller", flag),
    SectionField("Kind", "kind"),
    SectionField("Name", "name"),
)
_METADATA: Final = fields(
    SectionField("Creation Timestamp", "creationTimestamp"),
    SectionField("Deletion Timestamp", "deletionTimestamp"),
    SectionField("Finalizers", "finalizers", lambda section: section.items),
    SectionField("Generation", "generation", number),
    SectionField("Owner References", "ownerReferences", _OWNERS),
)
_CUSTOM_CONDITIONS: Final = sections.series(
    SectionField("Last Transition Time", "lastTransitionTime", text),
    *(
        SectionField(label, label.lower(), text)
        for label in ("Message", "Reason", "Status", "Type")
    ),
)
_STATUS: Final = fields(
    SectionField("Conditions", "conditions", _CUSTOM_CONDITIONS),
    SectionField("Observed Generation", "observedGeneration", number),
    SectionField("Phase", "phase", text),
)
_GENERIC: Final = (
    _NAMESPACE,
    SectionField("API Version", "apiVersion"),
    SectionField("Kind", "kind"),
    SectionField("Metadata", "metadata", _METADATA),
)
_CSI_DRIVER: Final = fields(
    SectionField("Attach Required", "attachRequired", flag),
    SectionField("Prevent Pod Scheduling If Missing", "preventPodSchedulingIfMissing", flag),
    SectionField("Storage Capacity", "storageCapacity", flag),
)
_STORAGE_CAPACITY: Final = (
    SectionField("Capacity", "capacity", sections.amount),
    SectionField("Maximum Volume Size", "maximumVolumeSize", sections.amount),
    SectionField("Node Topology", "nodeTopology", _topology),
    SectionField("Storage Class Name", "storageClassName", always=True),
)
GENERIC: Final = {
    "CSIDriver": Layout(
        "CSIDriver", (), (*_GENERIC[1:], SectionField("Spec", "spec", _CSI_DRIVER))
    ),
    "CSIStorageCapacity": Layout("CSIStorageCapacity", (), (*_GENERIC, *_STORAGE_CAPACITY)),
}
"""The kinds of Kubernetes that kubectl prints like custom resources, with a line "Kind"."""

_NODE: Final = (
    *_NAMED,
    _CREATED,
    SectionField(
        "Taints", unknown.TAINTS, sections.lines("{key}(?:=(?:{value})?)?:{effect}"), always=True
    ),
    SectionField("Unschedulable", "spec.unschedulable", flag),
    SectionField("Lease", "", fields(SectionField("RenewTime", "renewed", sections.time))),
    SectionField("Conditions", "status.conditions", _node_conditions),
    SectionField("Capacity", "status.capacity", sections.quantities),
    SectionField("Allocatable", unknown.ALLOCATABLE, sections.quantities, always=True),
    SectionField(
        "System Info", "status.nodeInfo", fields(SectionField("Kubelet Version", "kubeletVersion"))
    ),
    SectionField("ProviderID", "spec.providerID"),
    SectionField("Non-terminated Pods", unknown.NODE_PODS, _node_pods, always=True),
    SectionField("Allocated resources", ALLOCATED, _allocated),
)
_SURGE: Final = line("{maxUnavailable:share} max unavailable, {maxSurge:share} max surge")
_DEPLOYMENT: Final = (
    *_WORKLOAD,
    _replicas(
        r"{spec.replicas:number} desired \| {status.updatedReplicas:number} updated \| "
        r"{status.replicas:number} total \| {status.availableReplicas:number} available.*"
    ),
    SectionField("StrategyType", "spec.strategy.type", always=True),
    SectionField("MinReadySeconds", "spec.minReadySeconds", number),
    SectionField("RollingUpdateStrategy", "spec.strategy.rollingUpdate", _SURGE),
    _TEMPLATE,
    _CONDITIONS,
)
_CLAIM_TEMPLATES: Final = sections.series(
    SectionField("Name", "metadata.name"),
    SectionField("StorageClass", "spec.storageClassName"),
    SectionField("Capacity", "spec.resources.requests.storage", sections.amount),
    _ACCESS[0],
)
_STATEFUL_SET: Final = (
    *_WORKLOAD,
    SectionField("Pod Management Policy", "spec.podManagementPolicy", always=True),
    _replicas(r"{spec.replicas:number} desired \| {status.replicas:number} total"),
    SectionField("Update Strategy", "spec.updateStrategy", _update_strategy),
    _TEMPLATE,
    SectionField("Volume Claims", "spec.volumeClaimTemplates", _CLAIM_TEMPLATES, always=True),
)
_DAEMON_SET: Final = (
    *_WORKLOAD,
    SectionField("Node-Selector", "spec.template.spec.nodeSelector", sections.labels),
    SectionField("Desired Number of Nodes Scheduled", "status.desiredNumberScheduled", number),
    SectionField("Current Number of Nodes Scheduled", "status.currentNumberScheduled", number),
    SectionField(
        "Number of Nodes Scheduled with Up-to-date Pods", "status.updatedNumberScheduled", number
    ),
    SectionField("Number of Nodes Scheduled with Available Pods", "status.numberAvailable", number),
    _TEMPLATE,
)
_CRON_JOB: Final = (
    _NAMESPACE,
    *_NAMED,
    SectionField("Concurrency Policy", "spec.concurrencyPolicy"),
    SectionField("Suspend", "spec.suspend", flag),
    _TEMPLATE._replace(path="spec.jobTemplate.spec.template"),
)
_JOB_PODS: Final = line("{active:number} .*/ {succeeded:number} Succeeded / {failed:number} Failed")
_JOB: Final = (
    *_WORKLOAD,
    SectionField("Parallelism", "spec.parallelism", number),
    SectionField("Completions", "spec.completions", number),
    SectionField("Suspend", "spec.suspend", flag, always=True),
    SectionField("Start Time", "metadata.creationTimestamp", sections.time),
    SectionField(
        "Completed At", "status.conditions", lambda _: [{"type": "Complete", "status": "True"}]
    ),
    SectionField("Pods Statuses", "status", _JOB_PODS),
    _TEMPLATE,
)
_REPLICA_SET: Final = (
    *_WORKLOAD,
    _replicas("{status.replicas:number} current / {spec.replicas:number} desired"),
    _TEMPLATE,
    _CONDITIONS,
)
_AFFINITY: Final = fields(
    SectionField("Required Terms", "required.nodeSelectorTerms", _terms("matchExpressions"))
)
_VOLUME: Final = (
    *_NAMED,
    _FINALIZERS,
    SectionField("StorageClass", "spec.storageClassName"),
    _PHASE,
    SectionField("Claim", "spec.claimRef", line("(?:{namespace:name}/{name:name})?")),
    SectionField("Reclaim Policy", "spec.persistentVolumeReclaimPolicy"),
    *_ACCESS,
    SectionField("Capacity", "spec.capacity.storage", sections.amount),
    SectionField(
        "Node Affinity",
        unknown.VOLUME_NODES,
        lambda section: _AFFINITY(section) or None,
        always=True,
    ),
    SectionField("Source", "spec", pods.volume_source),
)
_CLAIM: Final = (
    _NAMESPACE,
    SectionField("StorageClass", unknown.CLAIM_CLASS, always=True),
    _PHASE,
    SectionField("Volume", "spec.volumeName", always=True),
    *_NAMED,
    _FINALIZERS,
    SectionField("Capacity", "status.capacity.storage", sections.amount),
    *_ACCESS,
    SectionField(
        "DataSource",
        "spec.dataSource",
        fields(SectionField("Kind", "kind"), SectionField("Name", "name")),
    ),
    *(SectionField(label, USERS, pods.names) for label in ("Used By", "Mounted By")),
)
_STORAGE_CLASS: Final = (
    SectionField("Annotations", "metadata.annotations", _default_class),
    SectionField("Provisioner", "provisioner", always=True),
    SectionField("ReclaimPolicy", "reclaimPolicy"),
    SectionField("VolumeBindingMode", "volumeBindingMode", always=True),
    SectionField("AllowedTopologies", "allowedTopologies", _terms("matchLabelExpressions")),
)
_PRIORITY_CLASS: Final = (
    SectionField("Value", "value", number, always=True),
    SectionField("GlobalDefault", "globalDefault", flag),
    SectionField("PreemptionPolicy", "preemptionPolicy"),
)
_BUDGET_STATUS: Final = fields(
    SectionField("Allowed disruptions", "disruptionsAllowed", number, always=True),
    SectionField("Current", "currentHealthy", number, always=True),
    SectionField("Desired", "desiredHealthy", number, always=True),
    SectionField("Total", "expectedPods", number, always=True),
)
_BUDGET: Final = (
    _NAMESPACE,
    SectionField("Min available", "spec", line("{minAvailable:share}")),
    SectionField("Max unavailable", "spec", line("{maxUnavailable:share}")),
    _SELECTOR,
    SectionField("Status", "status", _BUDGET_STATUS, always=True),
)
_QUOTA: Final = (
    _NAMESPACE,
    SectionField("Scopes", "spec.scopes", sections.listed),
    SectionField("Resource", "+spec.hard", _quota, always=True),
)
_DRIVER: Final = fields(
    SectionField("Allocatables", "allocatable", fields(SectionField("Count", "count", number))),
    SectionField("Topology Keys", "topologyKeys", sections.listed),
)
_CSI_NODE: Final = (
    *_NAMED,
    _CREATED,
    SectionField(
        "Spec", "spec", fields(SectionField("Drivers", "drivers", sections.named(_DRIVER)))
    ),
)
_POD: Final = (
    _NAMESPACE,
    SectionField("Priority", unknown.PRIORITY, number),
    _CLASS,
    _CLASS._replace(label="PriorityClassName"),
    SectionField("Runtime Class Name", "spec.runtimeClassName"),
    SectionField("Node", unknown.NODE_NAME, pods.node_name, always=True),
    SectionField("Start Time", "status.startTime", sections.time),
    *_NAMED,
    _PHASE,
    SectionField(
        "Termination Grace Period", "spec", line("{terminationGracePeriodSeconds:number}s")
    ),
    SectionField("Reason", "status.reason"),
    SectionField("Message", "status.message", text),
    _OWNER,
    SectionField("NominatedNodeName", unknown.NOMINATED),
    SectionField("Resources", "spec.resources", pods.resources),
    _SPEC[0],
    SectionField("Init Containers", "status.initContainerStatuses", pods.container_statuses),
    _SPEC[1],
    SectionField("Containers", unknown.STATUSES, pods.container_statuses, always=True),
    SectionField("Conditions", "status.conditions", pods.pod_conditions),
    *_SPEC[2:],
)
GROUP_LABELS: Final = ("SchedulingGroup", "WorkloadRef")
"""The labels which show that a pod belongs to a group. kubectl describes no such group."""
_SIGNS: Final = (
    *("Node", "Containers", "Init Containers", "Volumes", "QoS Class", "Node-Selectors"),
    *("Tolerations", "Priority", "Service Account", "NominatedNodeName"),
)
_NODE_SIGNS: Final = (
    *("Roles", "Role", "Taints", "Unschedulable", "Allocatable", "System Info"),
    *("Non-terminated Pods", "Allocated resources"),
)
POD: Final = Layout("Pod", _SIGNS, _POD, unknown.NEVER_DESCRIBED)
BUDGET: Final = Layout("PodDisruptionBudget", ("Min available", "Max unavailable"), _BUDGET)
_REVISIONS: Final = (unknown.REVISIONS,)
_UPDATES: Final = (unknown.REVISIONS, "spec.updateStrategy")
_REQUEST: Final = (unknown.CLAIM_REQUEST,)
LAYOUTS: Final = (
    Layout("", ("API Version",), (*_GENERIC, SectionField("Status", "status", _STATUS))),
    Layout("Node", _NODE_SIGNS, _NODE),
    Layout("Deployment", ("StrategyType", "NewReplicaSet"), _DEPLOYMENT),
    Layout("StatefulSet", ("Volume Claims", "Update Strategy"), _STATEFUL_SET, _REVISIONS),
    Layout("DaemonSet", ("Desired Number of Nodes Scheduled",), _DAEMON_SET, _UPDATES),
    Layout("CronJob", ("Schedule",), _CRON_JOB),
    Layout("Job", ("Parallelism", "Pods Statuses"), _JOB),
    Layout("ReplicaSet", ("Pods Status",), _REPLICA_SET),
    Layout("PersistentVolume", ("Reclaim Policy", "Claim", "Node Affinity"), _VOLUME),
    Layout(CLAIM, ("Volume", "Used By", "Mounted By"), _CLAIM, _REQUEST),
    Layout("StorageClass", ("IsDefaultClass",), _STORAGE_CLASS),
    Layout("PriorityClass", ("GlobalDefault",), _PRIORITY_CLASS),
    BUDGET,
    Layout("ResourceQuota", ("Resource",), _QUOTA, ("spec.scopeSelector",)),
    POD,
    Layout(
        "LimitRange",
        ("Type",),
        (_NAMESPACE, SectionField("Type", "spec.limits", _limits, always=True)),
    ),
    Layout("CSINode", ("Spec",), _CSI_NODE),
    Layout("Namespace", ("Status",), (*_NAMED, _PHASE)),
)
"""The layouts, in the order in which they are tried. The first is that of custom resources."""
_WORKLOAD_SIGNS: Final = ("Selector", "Replicas", "Pod Template", "Pods Status", "NewReplicaSet")
OF_OTHER_KINDS: Final = frozenset(
    ("Endpoints", "Session Affinity", "Data", "Rules", "Tokens", "Image pull secrets")
)
OUTSIDE_NAMESPACES: Final = ("Node", "PersistentVolume")
FAMILIES: Final = {
    "Namespace": {"Pod", CLAIM, "workload"},
    **{label: {"other"} for label in OF_OTHER_KINDS},
    "StorageClass": {CLAIM, "PersistentVolume"},
    **{label: {"workload"} for label in _WORKLOAD_SIGNS},
    **{
        label: {layout.kind}
        for layout in LAYOUTS
        if layout.kind in ("Pod", "Node", CLAIM, "PersistentVolume")
        for label in layout.signs
    },
}
"""For a label, what it can describe. Two labels without a common family are of two objects."""
