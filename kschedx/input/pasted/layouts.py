"""What `kubectl describe` prints for each kind, in its order, and what it never prints.

These tables turn pasted output back into the fields of an object. A section is a line "Label:
value" with the lines below it. `SectionField("Priority", "spec.priority", number)` says that the
section "Priority" gives the field spec.priority, and that the function `number` reads it. The
constants named `unknown.X` are such field paths. Start at `LAYOUTS`, near the end.

`is_always_printed=True` marks a section that kubectl never omits, so that its field is unknown if
the text lacks it. A "+" before a path means that the reader returns whole fields of the object.

Upstream: kubectl pkg/describe/describe.go (1.17 to 1.34).
"""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from kschedx.input.pasted import pods, sections
from kschedx.input.pasted.lines import indentation
from kschedx.input.pasted.sections import (
    JsonFields,
    Section,
    SectionField,
    fields,
    flag,
    line,
    number,
    text,
)
from kschedx.model.snapshot import unknown_fields as unknown

CLAIM: Final = "PersistentVolumeClaim"
USED_BY: Final = "users"
"""The key under which the names of the pods that use a claim are stored with its fields."""
ALLOCATED: Final = "allocated"
"""The key under which a node's "Allocated resources" are stored with its fields."""


class Layout(NamedTuple):
    """The output of `kubectl describe` for one kind."""

    kind: str
    """The kind, such as "Pod". It is empty for custom resources and for a pod template."""
    distinctive_labels: tuple[str, ...]
    """Labels that identify the kind: any one of them rules out the later kinds in `LAYOUTS`."""
    section_fields: Sequence[SectionField]
    """The sections that kschedx reads, in the order in which kubectl prints them."""
    hidden: tuple[str, ...] = ()
    """The paths of the fields that kschedx needs, but kubectl prints never or only in part."""


def _read_short_annotations(section: Section) -> dict[str, str]:
    """Read the annotations whose value is on the same line as the key.

    kubectl prints a longer value on further lines, and shortens it. It may be a whole manifest.
    """
    annotations = {}
    long_value_depth = 0  # the indentation of the long value being skipped; 0 outside of one
    previous_line = section.value
    for current_line in (section.value, *section.indented_lines):
        depth = indentation(current_line)
        if previous_line.endswith(":") and not long_value_depth:
            long_value_depth = depth
        elif depth < long_value_depth:
            long_value_depth = 0
        previous_line = current_line
        if long_value_depth:
            continue
        if match := re.fullmatch(r"([\w./-]+)(?:: |=)([^{]*)", current_line.strip()):
            annotations[match[1]] = match[2]
    return annotations


def _read_node_conditions(section: Section) -> list[JsonFields]:
    """Read a node's conditions. A line without the two timestamps only continues a message."""
    return [
        _NODE_CONDITION(row)
        for row in section.rows
        if re.search(r"\d [+-]\d{4} +\w{3}, .{26}", row)
    ]


def _read_node_pods(section: Section) -> JsonFields:
    """Read a node's table of pods into rows of (namespace, name, CPU request, memory request)."""
    # Each amount is followed by its percentage, and the CPU limit comes before the memory request.
    rows = [(cells[0], cells[1], cells[2], cells[6]) for cells in map(str.split, section.rows)]
    for amount in {cell for row in rows for cell in row[2:]}:
        sections.quantity(amount)  # raises ValueError for anything else
    if section.value != f"({len(rows)} in total)":
        raise ValueError("rows are missing")
    return {"rows": rows}


def _read_allocated_resources(section: Section) -> JsonFields:
    """Read lines such as "cpu  950m (47%)" into {resource: (sum of requests, percentage)}."""
    allocated: JsonFields = {}
    for row in section.indented_lines:
        if match := re.match(r" *([a-z]\S*) +(\S+)(?: \((\d{1,4})%\))?", row):
            resource, amount, percentage = match.groups()
            allocated[resource] = (sections.quantity(amount), int(percentage or 0))
    return allocated


def _node_terms_reader(field: str) -> sections.Reader:
    """Return a reader of the terms that select nodes, each with lines such as "zone in [a, b]".

    The requirements of each term are stored under `field`, such as "matchExpressions".
    """
    read_requirements = sections.lines(r"{key} {operator:operator}(?: \[{values:list}\])?")

    def read(section: Section) -> list[JsonFields] | None:
        terms = list(map(read_requirements, sections.split_sections(section.indented_lines)))
        if not all(terms):  # an empty term selects by the node's name, which is not printed
            raise ValueError("empty term")
        return [{field: requirements} for requirements in terms] or None

    return read


def _read_default_class_annotations(section: Section) -> dict[str, str]:
    """Read the annotations that mark a StorageClass as the default. All share one line."""
    return dict(re.findall(r"(storageclass[\w.]*/is-default-class)=(\w+)", text(section)))


def _read_node_topology(section: Section) -> JsonFields:
    """Read the "Node Topology" of a CSIStorageCapacity. Raises ValueError for a key without "/".

    For this kind, kubectl changes the case of a label's key unless the key has a domain.
    """
    (match_labels,) = sections.split_sections(section.indented_lines)
    matches = (sections.require_match(r"(\S+/\S+): +(\S+)", item) for item in match_labels.items)
    return {"matchLabels": {match[1]: match[2] for match in matches}}


def _read_update_strategy(section: Section) -> JsonFields:
    # Old versions of kubectl print the partition's memory address, which has more than 9 digits.
    partition = re.search(r"Partition: +(\d{1,9})$", text(section))
    return {
        "type": sections.word(section),
        "rollingUpdate": {"partition": partition and int(partition[1])},
    }


def _read_quota_table(section: Section) -> JsonFields:
    """Read a ResourceQuota's table, which has the columns Resource, Used and Hard."""
    rows = list(map(str.split, section.rows))
    used = {cells[0]: sections.quantity(cells[1]) for cells in rows}
    hard = {cells[0]: sections.quantity(cells[2]) for cells in rows}
    return {"spec": {"hard": hard}, "status": {"hard": hard, "used": used}}


def _read_limits_table(section: Section) -> list[JsonFields]:
    """Read a LimitRange's table into one item per type, such as "Container"."""
    columns = ("min", "max", "defaultRequest", "default", "maxLimitRequestRatio")
    item_by_type: dict[str, JsonFields] = {}
    for limit_type, resource, *amounts in map(str.split, section.rows):
        item = item_by_type.setdefault(limit_type, {"type": limit_type})
        for column, amount in zip(columns, amounts, strict=True):
            if amount != "-":
                item.setdefault(column, {})[resource] = sections.quantity(amount)
    return list(item_by_type.values())


def _replicas_section(pattern: str) -> SectionField:
    """Return the section "Replicas" of a workload, whose line fits this `sections.template`."""
    return SectionField("Replicas", f"+{unknown.REPLICAS}", line(pattern), is_always_printed=True)


_NODE_CONDITION: Final = sections.template(
    "{type:word} +{status:word} +{lastHeartbeatTime:date} +{lastTransitionTime:date}"
    "(?: *{reason:word})? *{message:text}"
)

# Sections that several kinds share.
_NAMESPACE: Final = SectionField("Namespace", "metadata.namespace")
_CREATED: Final = SectionField("CreationTimestamp", "metadata.creationTimestamp", sections.time)
_LABELS: Final = SectionField("Labels", unknown.LABELS, sections.labels, is_always_printed=True)
_ANNOTATIONS: Final = SectionField("Annotations", "metadata.annotations", _read_short_annotations)
_LABELS_AND_ANNOTATIONS: Final = (_LABELS, _ANNOTATIONS)
_ACCESS_MODES: Final = SectionField("Access Modes", "spec.accessModes", sections.modes)
_ACCESS_AND_VOLUME_MODE: Final = (_ACCESS_MODES, SectionField("VolumeMode", "spec.volumeMode"))
_FINALIZERS: Final = SectionField("Finalizers", "metadata.finalizers", sections.listed)
_CONTROLLED_BY: Final = SectionField("Controlled By", unknown.OWNERS, pods.owners)
_PHASE: Final = SectionField("Status", f"+{unknown.PHASE}", pods.phase, is_always_printed=True)
_SELECTOR: Final = SectionField("Selector", "spec.selector", sections.selector)
_CONDITIONS: Final = SectionField("Conditions", "status.conditions", pods.conditions)
_POD_TEMPLATE: Final = SectionField(
    "Pod Template", "spec.template", lambda _: None, is_always_printed=True
)
"""The section of a pod template. It needs no reader, because its lines have their own layout."""
_WORKLOAD_HEAD: Final = (_NAMESPACE, _CREATED, _SELECTOR, _LABELS, _ANNOTATIONS, _CONTROLLED_BY)
_INIT_CONTAINERS: Final = SectionField("Init Containers", unknown.INIT_CONTAINERS, pods.containers)
_CONTAINERS: Final = SectionField(
    "Containers", unknown.CONTAINERS, pods.containers, is_always_printed=True
)
_REST_OF_POD_SPEC: Final = (
    SectionField("Volumes", unknown.VOLUMES, pods.volumes, is_always_printed=True),
    SectionField("Node-Selectors", unknown.NODE_SELECTOR, sections.labels, is_always_printed=True),
    SectionField("Tolerations", unknown.TOLERATIONS, pods.tolerations, is_always_printed=True),
    SectionField("Topology Spread Constraints", unknown.SPREAD, pods.spread_constraints),
)
_PRIORITY_CLASS_NAME: Final = SectionField("Priority Class Name", "spec.priorityClassName")
TEMPLATE_LAYOUT: Final = Layout(
    "",
    (),
    (
        *_LABELS_AND_ANNOTATIONS,
        _INIT_CONTAINERS,
        _CONTAINERS,
        *_REST_OF_POD_SPEC,
        _PRIORITY_CLASS_NAME,
    ),
    unknown.NOT_IN_TEMPLATE,
)
"""The layout of the lines below "Pod Template"."""

# The generic form, in which kubectl prints custom resources and a few built-in kinds.
_OWNER_REFERENCES: Final = sections.series(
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
    SectionField("Owner References", "ownerReferences", _OWNER_REFERENCES),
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
_GENERIC_HEAD: Final = (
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
    SectionField("Node Topology", "nodeTopology", _read_node_topology),
    SectionField("Storage Class Name", "storageClassName", is_always_printed=True),
)
GENERIC_LAYOUTS: Final = frozendict() | {
    "CSIDriver": Layout(
        "CSIDriver", (), (*_GENERIC_HEAD, SectionField("Spec", "spec", _CSI_DRIVER))
    ),
    "CSIStorageCapacity": Layout(
        "CSIStorageCapacity", (), (_NAMESPACE, *_GENERIC_HEAD, *_STORAGE_CAPACITY)
    ),
}
"""The layouts of the built-in kinds that kubectl prints like custom resources, by their "Kind"."""

# The sections of each kind that has a form of its own.
_NODE: Final = (
    *_LABELS_AND_ANNOTATIONS,
    _CREATED,
    SectionField(
        "Taints",
        unknown.TAINTS,
        sections.lines("{key}(?:=(?:{value})?)?:{effect}"),
        is_always_printed=True,
    ),
    SectionField("Unschedulable", "spec.unschedulable", flag),
    SectionField("Lease", "", fields(SectionField("RenewTime", "renewed", sections.time))),
    SectionField("Conditions", "status.conditions", _read_node_conditions),
    SectionField("Capacity", "status.capacity", sections.quantities),
    SectionField("Allocatable", unknown.ALLOCATABLE, sections.quantities, is_always_printed=True),
    SectionField(
        "System Info", "status.nodeInfo", fields(SectionField("Kubelet Version", "kubeletVersion"))
    ),
    SectionField("ProviderID", "spec.providerID"),
    SectionField("Non-terminated Pods", unknown.NODE_PODS, _read_node_pods, is_always_printed=True),
    SectionField("Allocated resources", ALLOCATED, _read_allocated_resources),
)
_SURGE: Final = line("{maxUnavailable:share} max unavailable, {maxSurge:share} max surge")
_DEPLOYMENT: Final = (
    *_WORKLOAD_HEAD,
    _replicas_section(
        r"{spec.replicas:number} desired \| {status.updatedReplicas:number} updated \| "
        r"{status.replicas:number} total \| {status.availableReplicas:number} available.*"
    ),
    SectionField("StrategyType", "spec.strategy.type", is_always_printed=True),
    SectionField("MinReadySeconds", "spec.minReadySeconds", number),
    SectionField("RollingUpdateStrategy", "spec.strategy.rollingUpdate", _SURGE),
    _POD_TEMPLATE,
    _CONDITIONS,
)
_CLAIM_TEMPLATES: Final = sections.series(
    SectionField("Name", "metadata.name"),
    SectionField("StorageClass", "spec.storageClassName"),
    SectionField("Capacity", "spec.resources.requests.storage", sections.amount),
    _ACCESS_MODES,
)
_STATEFUL_SET: Final = (
    *_WORKLOAD_HEAD,
    SectionField("Pod Management Policy", "spec.podManagementPolicy", is_always_printed=True),
    _replicas_section(r"{spec.replicas:number} desired \| {status.replicas:number} total"),
    SectionField("Update Strategy", "spec.updateStrategy", _read_update_strategy),
    _POD_TEMPLATE,
    SectionField(
        "Volume Claims", "spec.volumeClaimTemplates", _CLAIM_TEMPLATES, is_always_printed=True
    ),
)
_DAEMON_SET: Final = (
    *_WORKLOAD_HEAD,
    SectionField("Node-Selector", "spec.template.spec.nodeSelector", sections.labels),
    SectionField("Desired Number of Nodes Scheduled", "status.desiredNumberScheduled", number),
    SectionField("Current Number of Nodes Scheduled", "status.currentNumberScheduled", number),
    SectionField(
        "Number of Nodes Scheduled with Up-to-date Pods", "status.updatedNumberScheduled", number
    ),
    SectionField("Number of Nodes Scheduled with Available Pods", "status.numberAvailable", number),
    _POD_TEMPLATE,
)
_CRON_JOB: Final = (
    _NAMESPACE,
    *_LABELS_AND_ANNOTATIONS,
    SectionField("Concurrency Policy", "spec.concurrencyPolicy"),
    SectionField("Suspend", "spec.suspend", flag),
    _POD_TEMPLATE._replace(path="spec.jobTemplate.spec.template"),
)
_JOB_PODS: Final = line("{active:number} .*/ {succeeded:number} Succeeded / {failed:number} Failed")
_JOB: Final = (
    *_WORKLOAD_HEAD,
    SectionField("Parallelism", "spec.parallelism", number),
    SectionField("Completions", "spec.completions", number),
    SectionField("Suspend", "spec.suspend", flag, is_always_printed=True),
    SectionField("Start Time", "metadata.creationTimestamp", sections.time),
    SectionField(
        "Completed At", "status.conditions", lambda _: [{"type": "Complete", "status": "True"}]
    ),
    SectionField("Pods Statuses", "status", _JOB_PODS),
    _POD_TEMPLATE,
)
_REPLICA_SET: Final = (
    *_WORKLOAD_HEAD,
    _replicas_section("{status.replicas:number} current / {spec.replicas:number} desired"),
    _POD_TEMPLATE,
    _CONDITIONS,
)
_AFFINITY: Final = fields(
    SectionField(
        "Required Terms", "required.nodeSelectorTerms", _node_terms_reader("matchExpressions")
    )
)
_VOLUME: Final = (
    *_LABELS_AND_ANNOTATIONS,
    _FINALIZERS,
    SectionField("StorageClass", "spec.storageClassName"),
    _PHASE,
    SectionField("Claim", "spec.claimRef", line("(?:{namespace:name}/{name:name})?")),
    SectionField("Reclaim Policy", "spec.persistentVolumeReclaimPolicy"),
    *_ACCESS_AND_VOLUME_MODE,
    SectionField("Capacity", "spec.capacity.storage", sections.amount),
    SectionField(
        "Node Affinity",
        unknown.VOLUME_NODES,
        lambda section: _AFFINITY(section) or None,
        is_always_printed=True,
    ),
    SectionField("Source", "spec", pods.volume_source),
)
_CLAIM: Final = (
    _NAMESPACE,
    SectionField("StorageClass", unknown.CLAIM_CLASS, is_always_printed=True),
    _PHASE,
    SectionField("Volume", "spec.volumeName", is_always_printed=True),
    *_LABELS_AND_ANNOTATIONS,
    _FINALIZERS,
    SectionField("Capacity", "status.capacity.storage", sections.amount),
    *_ACCESS_AND_VOLUME_MODE,
    SectionField(
        "DataSource",
        "spec.dataSource",
        fields(SectionField("Kind", "kind"), SectionField("Name", "name")),
    ),
    *(SectionField(label, USED_BY, pods.names) for label in ("Used By", "Mounted By")),
)
_STORAGE_CLASS: Final = (
    SectionField("Annotations", "metadata.annotations", _read_default_class_annotations),
    SectionField("Provisioner", "provisioner", is_always_printed=True),
    SectionField("ReclaimPolicy", "reclaimPolicy"),
    SectionField("VolumeBindingMode", "volumeBindingMode", is_always_printed=True),
    SectionField(
        "AllowedTopologies", "allowedTopologies", _node_terms_reader("matchLabelExpressions")
    ),
)
_PRIORITY_CLASS: Final = (
    SectionField("Value", "value", number, is_always_printed=True),
    SectionField("GlobalDefault", "globalDefault", flag),
    SectionField("PreemptionPolicy", "preemptionPolicy"),
)
_BUDGET_STATUS: Final = fields(
    SectionField("Allowed disruptions", "disruptionsAllowed", number, is_always_printed=True),
    SectionField("Current", "currentHealthy", number, is_always_printed=True),
    SectionField("Desired", "desiredHealthy", number, is_always_printed=True),
    SectionField("Total", "expectedPods", number, is_always_printed=True),
)
_BUDGET: Final = (
    _NAMESPACE,
    SectionField("Min available", "spec", line("{minAvailable:share}")),
    SectionField("Max unavailable", "spec", line("{maxUnavailable:share}")),
    _SELECTOR,
    SectionField("Status", "status", _BUDGET_STATUS, is_always_printed=True),
)
_QUOTA: Final = (
    _NAMESPACE,
    SectionField("Scopes", "spec.scopes", sections.listed),
    SectionField("Resource", "+spec.hard", _read_quota_table, is_always_printed=True),
)
_DRIVER: Final = fields(
    SectionField("Allocatables", "allocatable", fields(SectionField("Count", "count", number))),
    SectionField("Topology Keys", "topologyKeys", sections.listed),
)
_CSI_NODE: Final = (
    *_LABELS_AND_ANNOTATIONS,
    _CREATED,
    SectionField(
        "Spec", "spec", fields(SectionField("Drivers", "drivers", sections.named_items(_DRIVER)))
    ),
)
_POD: Final = (
    _NAMESPACE,
    SectionField("Priority", unknown.PRIORITY, number),
    _PRIORITY_CLASS_NAME,
    _PRIORITY_CLASS_NAME._replace(label="PriorityClassName"),
    SectionField("Runtime Class Name", "spec.runtimeClassName"),
    SectionField("Node", unknown.NODE_NAME, pods.node_name, is_always_printed=True),
    SectionField("Start Time", "status.startTime", sections.time),
    *_LABELS_AND_ANNOTATIONS,
    _PHASE,
    SectionField(
        "Termination Grace Period", "spec", line("{terminationGracePeriodSeconds:number}s")
    ),
    SectionField("Reason", "status.reason"),
    SectionField("Message", "status.message", text),
    _CONTROLLED_BY,
    SectionField("NominatedNodeName", unknown.NOMINATED),
    SectionField("Resources", "spec.resources", pods.resources),
    # The sections on containers are read twice: for the spec, and for the status.
    _INIT_CONTAINERS,
    SectionField("Init Containers", "status.initContainerStatuses", pods.container_statuses),
    _CONTAINERS,
    SectionField("Containers", unknown.STATUSES, pods.container_statuses, is_always_printed=True),
    SectionField("Conditions", "status.conditions", pods.pod_conditions),
    *_REST_OF_POD_SPEC,
)
GROUP_LABELS: Final = ("SchedulingGroup", "WorkloadRef")
"""The labels which show that a pod belongs to a pod group, whose settings are not printed."""
_POD_SIGNS: Final = (
    *("Node", "Containers", "Init Containers", "Volumes", "QoS Class", "Node-Selectors"),
    *("Tolerations", "Priority", "Service Account", "NominatedNodeName"),
)
_NODE_SIGNS: Final = (
    *("Roles", "Role", "Taints", "Unschedulable", "Allocatable", "System Info"),
    *("Non-terminated Pods", "Allocated resources"),
)
POD_LAYOUT: Final = Layout("Pod", _POD_SIGNS, _POD, unknown.NEVER_DESCRIBED)
PDB_LAYOUT: Final = Layout("PodDisruptionBudget", ("Min available", "Max unavailable"), _BUDGET)

LAYOUTS: Final = (
    Layout(
        "",
        ("API Version",),
        (_NAMESPACE, *_GENERIC_HEAD, SectionField("Status", "status", _STATUS)),
    ),
    Layout("Node", _NODE_SIGNS, _NODE),
    Layout("Deployment", ("StrategyType", "NewReplicaSet"), _DEPLOYMENT),
    Layout(
        "StatefulSet",
        ("Volume Claims", "Update Strategy"),
        _STATEFUL_SET,
        hidden=(unknown.REVISIONS,),
    ),
    Layout(
        "DaemonSet",
        ("Desired Number of Nodes Scheduled",),
        _DAEMON_SET,
        hidden=(unknown.REVISIONS, "spec.updateStrategy"),
    ),
    Layout("CronJob", ("Schedule",), _CRON_JOB),
    Layout("Job", ("Parallelism", "Pods Statuses"), _JOB),
    Layout("ReplicaSet", ("Pods Status",), _REPLICA_SET),
    Layout("PersistentVolume", ("Reclaim Policy", "Claim", "Node Affinity"), _VOLUME),
    Layout(CLAIM, ("Volume", "Used By", "Mounted By"), _CLAIM, hidden=(unknown.CLAIM_REQUEST,)),
    Layout("StorageClass", ("IsDefaultClass",), _STORAGE_CLASS),
    Layout("PriorityClass", ("GlobalDefault",), _PRIORITY_CLASS),
    PDB_LAYOUT,
    Layout("ResourceQuota", ("Resource",), _QUOTA, hidden=("spec.scopeSelector",)),
    POD_LAYOUT,
    Layout(
        "LimitRange",
        ("Type",),
        (
            _NAMESPACE,
            SectionField("Type", "spec.limits", _read_limits_table, is_always_printed=True),
        ),
    ),
    Layout("CSINode", ("Spec",), _CSI_NODE),
    Layout("Namespace", ("Status",), (*_LABELS_AND_ANNOTATIONS, _PHASE)),
)
"""The layouts, in the order in which they are tried. The first is that of custom resources."""
_WORKLOAD_SIGNS: Final = ("Selector", "Replicas", "Pod Template", "Pods Status", "NewReplicaSet")
LABELS_OF_OTHER_KINDS: Final = frozenset(
    ("Endpoints", "Session Affinity", "Data", "Rules", "Tokens", "Image pull secrets")
)
"""Labels of kinds that kschedx does not read from text, such as Service, ConfigMap and Ingress."""
CLUSTER_SCOPED_KINDS: Final = ("Node", "PersistentVolume")
"""The cluster-scoped kinds that a description without a "Namespace" may be about."""
KINDS_BY_LABEL: Final = frozendict() | {
    "Namespace": {"Pod", CLAIM, "workload"},
    **{label: {"other"} for label in LABELS_OF_OTHER_KINDS},
    "StorageClass": {CLAIM, "PersistentVolume"},
    **{label: {"workload"} for label in _WORKLOAD_SIGNS},
    **{
        label: {layout.kind}
        for layout in LAYOUTS
        if layout.kind in ("Pod", "Node", CLAIM, "PersistentVolume")
        for label in layout.distinctive_labels
    },
}
"""For a label, the kinds whose description can have it. "workload" and "other" cover several.

Two labels without a common kind belong to two objects, even if the line "Name:" between them is
left out.
"""
