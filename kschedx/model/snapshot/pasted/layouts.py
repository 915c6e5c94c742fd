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
    Row,
    Section,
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
    rows: Sequence[Row]
    hidden: tuple[str, ...] = ()
    """The fields that kschedx reads and that are never printed, or only in part."""


def _short_annotations(section: Section) -> dict[str, str]:
    """Read the annotations that fit on their line.

    Longer ones are shortened, and may be manifests.
    """
    found, inside, before = {}, 0, section.value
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


def _replicas(pattern: str) -> Row:
    return Row("Replicas", f"+{unknown.REPLICAS}", line(pattern), always=True)


_NODE_CONDITION: Final = sections.template(
    "{type:word} +{status:word} +{lastHeartbeatTime:date} +{lastTransitionTime:date}"
    "(?: *{reason:word})? *{message:text}"
)
_NAMESPACE: Final = Row("Namespace", "metadata.namespace")
_CREATED: Final = Row("CreationTimestamp", "metadata.creationTimestamp", sections.time)
_LABELS: Final = Row("Labels", unknown.LABELS, sections.labels, always=True)
_ANNOTATIONS: Final = Row("Annotations", "metadata.annotations", _short_annotations)
_NAMED: Final = (_LABELS, _ANNOTATIONS)
_ACCESS: Final = (
    Row("Access Modes", "spec.accessModes", sections.modes),
    Row("VolumeMode", "spec.volumeMode"),
)
_FINALIZERS: Final = Row("Finalizers", "metadata.finalizers", sections.listed)
_OWNER: Final = Row("Controlled By", unknown.OWNERS, pods.owners)
_PHASE: Final = Row("Status", f"+{unknown.PHASE}", pods.phase, always=True)
_SELECTOR: Final = Row("Selector", "spec.selector", sections.selector)
_CONDITIONS: Final = Row("Conditions", "status.conditions", pods.conditions)
_TEMPLATE: Final = Row("Pod Template", "spec.template", lambda _: None, always=True)
_WORKLOAD: Final = (_NAMESPACE, _CREATED, _SELECTOR, _LABELS, _ANNOTATIONS, _OWNER)
_SPEC: Final = (
    Row("Init Containers", unknown.INIT_CONTAINERS, pods.containers),
    Row("Containers", unknown.CONTAINERS, pods.containers, always=True),
    Row("Volumes", unknown.VOLUMES, pods.volumes, always=True),
    Row("Node-Selectors", unknown.NODE_SELECTOR, sections.labels, always=True),
    Row("Tolerations", unknown.TOLERATIONS, pods.tolerations, always=True),
    Row("Topology Spread Constraints", unknown.SPREAD, pods.spread_constraints),
)
_CLASS: Final = Row("Priority Class Name", "spec.priorityClassName")
TEMPLATE: Final = Layout("", (), (*_NAMED, *_SPEC, _CLASS), unknown.NOT_IN_TEMPLATE)
"""The layout of the lines below "Pod Template"."""

_OWNERS: Final = sections.series(
    Row("API Version", "apiVersion"),
    Row("Controller", "controller", flag),
    Row("Kind", "kind"),
    Row("Name", "name"),
)
_METADATA: Final = fields(
    Row("Creation Timestamp", "creationTimestamp"),
    Row("Deletion Timestamp", "deletionTimestamp"),
    Row("Finalizers", "finalizers", lambda section: section.items),
    Row("Generation", "generation", number),
    Row("Owner References", "ownerReferences", _OWNERS),
)
_CUSTOM_CONDITIONS: Final = sections.series(
    Row("Last Transition Time", "lastTransitionTime", text),
    *(Row(label, label.lower(), text) for label in ("Message", "Reason", "Status", "Type")),
)
_STATUS: Final = fields(
    Row("Conditions", "conditions", _CUSTOM_CONDITIONS),
    Row("Observed Generation", "observedGeneration", number),
    Row("Phase", "phase", text),
)
_GENERIC: Final = (
    _NAMESPACE,
    Row("API Version", "apiVersion"),
    Row("Kind", "kind"),
    Row("Metadata", "metadata", _METADATA),
)
_CSI_DRIVER: Final = fields(
    Row("Attach Required", "attachRequired", flag),
    Row("Prevent Pod Scheduling If Missing", "preventPodSchedulingIfMissing", flag),
    Row("Storage Capacity", "storageCapacity", flag),
)
_STORAGE_CAPACITY: Final = (
    Row("Capacity", "capacity", sections.amount),
    Row("Maximum Volume Size", "maximumVolumeSize", sections.amount),
    Row("Node Topology", "nodeTopology", _topology),
    Row("Storage Class Name", "storageClassName", always=True),
)
GENERIC: Final = {
    "CSIDriver": Layout("CSIDriver", (), (*_GENERIC[1:], Row("Spec", "spec", _CSI_DRIVER))),
    "CSIStorageCapacity": Layout("CSIStorageCapacity", (), (*_GENERIC, *_STORAGE_CAPACITY)),
}
"""The kinds of Kubernetes that kubectl prints like custom resources, with a line "Kind"."""

_NODE: Final = (
    *_NAMED,
    _CREATED,
    Row("Taints", unknown.TAINTS, sections.lines("{key}(?:=(?:{value})?)?:{effect}"), always=True),
    Row("Unschedulable", "spec.unschedulable", flag),
    Row("Lease", "", fields(Row("RenewTime", "renewed", sections.time))),
    Row("Conditions", "status.conditions", _node_conditions),
    Row("Capacity", "status.capacity", sections.quantities),
    Row("Allocatable", unknown.ALLOCATABLE, sections.quantities, always=True),
    Row("System Info", "status.nodeInfo", fields(Row("Kubelet Version", "kubeletVersion"))),
    Row("ProviderID", "spec.providerID"),
    Row("Non-terminated Pods", unknown.NODE_PODS, _node_pods, always=True),
    Row("Allocated resources", ALLOCATED, _allocated),
)
_SURGE: Final = line("{maxUnavailable:share} max unavailable, {maxSurge:share} max surge")
_DEPLOYMENT: Final = (
    *_WORKLOAD,
    _replicas(
        r"{spec.replicas:number} desired \| {status.updatedReplicas:number} updated \| "
        r"{status.replicas:number} total \| {status.availableReplicas:number} available.*"
    ),
    Row("StrategyType", "spec.strategy.type", always=True),
    Row("MinReadySeconds", "spec.minReadySeconds", number),
    Row("RollingUpdateStrategy", "spec.strategy.rollingUpdate", _SURGE),
    _TEMPLATE,
    _CONDITIONS,
)
_CLAIM_TEMPLATES: Final = sections.series(
    Row("Name", "metadata.name"),
    Row("StorageClass", "spec.storageClassName"),
    Row("Capacity", "spec.resources.requests.storage", sections.amount),
    _ACCESS[0],
)
_STATEFUL_SET: Final = (
    *_WORKLOAD,
    Row("Pod Management Policy", "spec.podManagementPolicy", always=True),
    _replicas(r"{spec.replicas:number} desired \| {status.replicas:number} total"),
    Row("Update Strategy", "spec.updateStrategy", _update_strategy),
    _TEMPLATE,
    Row("Volume Claims", "spec.volumeClaimTemplates", _CLAIM_TEMPLATES, always=True),
)
_DAEMON_SET: Final = (
    *_WORKLOAD,
    Row("Node-Selector", "spec.template.spec.nodeSelector", sections.labels),
    Row("Desired Number of Nodes Scheduled", "status.desiredNumberScheduled", number),
    Row("Current Number of Nodes Scheduled", "status.currentNumberScheduled", number),
    Row("Number of Nodes Scheduled with Up-to-date Pods", "status.updatedNumberScheduled", number),
    Row("Number of Nodes Scheduled with Available Pods", "status.numberAvailable", number),
    _TEMPLATE,
)
_CRON_JOB: Final = (
    _NAMESPACE,
    *_NAMED,
    Row("Concurrency Policy", "spec.concurrencyPolicy"),
    Row("Suspend", "spec.suspend", flag),
    _TEMPLATE._replace(path="spec.jobTemplate.spec.template"),
)
_JOB_PODS: Final = line("{active:number} .*/ {succeeded:number} Succeeded / {failed:number} Failed")
_JOB: Final = (
    *_WORKLOAD,
    Row("Parallelism", "spec.parallelism", number),
    Row("Completions", "spec.completions", number),
    Row("Suspend", "spec.suspend", flag, always=True),
    Row("Start Time", "metadata.creationTimestamp", sections.time),
    Row("Completed At", "status.conditions", lambda _: [{"type": "Complete", "status": "True"}]),
    Row("Pods Statuses", "status", _JOB_PODS),
    _TEMPLATE,
)
_REPLICA_SET: Final = (
    *_WORKLOAD,
    _replicas("{status.replicas:number} current / {spec.replicas:number} desired"),
    _TEMPLATE,
    _CONDITIONS,
)
_AFFINITY: Final = fields(
    Row("Required Terms", "required.nodeSelectorTerms", _terms("matchExpressions"))
)
_VOLUME: Final = (
    *_NAMED,
    _FINALIZERS,
    Row("StorageClass", "spec.storageClassName"),
    _PHASE,
    Row("Claim", "spec.claimRef", line("(?:{namespace:name}/{name:name})?")),
    Row("Reclaim Policy", "spec.persistentVolumeReclaimPolicy"),
    *_ACCESS,
    Row("Capacity", "spec.capacity.storage", sections.amount),
    Row(
        "Node Affinity",
        unknown.VOLUME_NODES,
        lambda section: _AFFINITY(section) or None,
        always=True,
    ),
    Row("Source", "spec", pods.volume_source),
)
_CLAIM: Final = (
    _NAMESPACE,
    Row("StorageClass", unknown.CLAIM_CLASS, always=True),
    _PHASE,
    Row("Volume", "spec.volumeName", always=True),
    *_NAMED,
    _FINALIZERS,
    Row("Capacity", "status.capacity.storage", sections.amount),
    *_ACCESS,
    Row("DataSource", "spec.dataSource", fields(Row("Kind", "kind"), Row("Name", "name"))),
    *(Row(label, USERS, pods.names) for label in ("Used By", "Mounted By")),
)
_STORAGE_CLASS: Final = (
    Row("Annotations", "metadata.annotations", _default_class),
    Row("Provisioner", "provisioner", always=True),
    Row("ReclaimPolicy", "reclaimPolicy"),
    Row("VolumeBindingMode", "volumeBindingMode", always=True),
    Row("AllowedTopologies", "allowedTopologies", _terms("matchLabelExpressions")),
)
_PRIORITY_CLASS: Final = (
    Row("Value", "value", number, always=True),
    Row("GlobalDefault", "globalDefault", flag),
    Row("PreemptionPolicy", "preemptionPolicy"),
)
_BUDGET_STATUS: Final = fields(
    Row("Allowed disruptions", "disruptionsAllowed", number, always=True),
    Row("Current", "currentHealthy", number, always=True),
    Row("Desired", "desiredHealthy", number, always=True),
    Row("Total", "expectedPods", number, always=True),
)
_BUDGET: Final = (
    _NAMESPACE,
    Row("Min available", "spec", line("{minAvailable:share}")),
    Row("Max unavailable", "spec", line("{maxUnavailable:share}")),
    _SELECTOR,
    Row("Status", "status", _BUDGET_STATUS, always=True),
)
_QUOTA: Final = (
    _NAMESPACE,
    Row("Scopes", "spec.scopes", sections.listed),
    Row("Resource", "+spec.hard", _quota, always=True),
)
_DRIVER: Final = fields(
    Row("Allocatables", "allocatable", fields(Row("Count", "count", number))),
    Row("Topology Keys", "topologyKeys", sections.listed),
)
_CSI_NODE: Final = (
    *_NAMED,
    _CREATED,
    Row("Spec", "spec", fields(Row("Drivers", "drivers", sections.named(_DRIVER)))),
)
_POD: Final = (
    _NAMESPACE,
    Row("Priority", unknown.PRIORITY, number),
    _CLASS,
    _CLASS._replace(label="PriorityClassName"),
    Row("Runtime Class Name", "spec.runtimeClassName"),
    Row("Node", unknown.NODE_NAME, pods.node_name, always=True),
    Row("Start Time", "status.startTime", sections.time),
    *_NAMED,
    _PHASE,
    Row("Termination Grace Period", "spec", line("{terminationGracePeriodSeconds:number}s")),
    Row("Reason", "status.reason"),
    Row("Message", "status.message", text),
    _OWNER,
    Row("NominatedNodeName", unknown.NOMINATED),
    Row("Resources", "spec.resources", pods.resources),
    _SPEC[0],
    Row("Init Containers", "status.initContainerStatuses", pods.container_statuses),
    _SPEC[1],
    Row("Containers", unknown.STATUSES, pods.container_statuses, always=True),
    Row("Conditions", "status.conditions", pods.pod_conditions),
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
    Layout("", ("API Version",), (*_GENERIC, Row("Status", "status", _STATUS))),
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
    Layout("LimitRange", ("Type",), (_NAMESPACE, Row("Type", "spec.limits", _limits, always=True))),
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
