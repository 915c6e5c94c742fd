"""The published form of the names of objects, and of facts and statements about the cluster."""

from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.admission.pod_creation import NotCreated
from kschedx.model.cluster.nodes.dead_nodes import DeadNodes
from kschedx.model.cluster.nodes.held_nodes import HeldNode
from kschedx.model.cluster.nodes.pools import Pool
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.wording.references import (
    ObjectIdentity,
    ObjectName,
    PodReference,
    TerminatingPod,
)
from kschedx.model.cluster.wording.statements import Origin, Statement, StatementKind
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Source
from kschedx.output.markers import NodeNames
from kschedx.output.published.forms import published_form_of
from kschedx.rows.row import Label, Row


@published_form_of(NotCreated)
class NotCreatedJson(Record):
    """A reason why a desired pod of a workload has not been created."""

    code: str
    message: str

    @classmethod
    def convert(cls, refusal: NotCreated) -> Self:
        return cls(code=refusal.code, message=refusal.message)


@published_form_of(DeadNodes)
class DeadNodesJson(Record):
    """The nodes that do not respond, and the pods that are still on them."""

    nodes: tuple[str, ...]
    pods: tuple[str, ...]
    """The keys of the started pods that are not yet evicted, as "namespace/name"."""
    workloads: tuple[str, ...]
    """The workloads of `pods`, such as "Deployment prod/web". DaemonSets come last."""
    down: tuple[str, ...]
    """The `workloads` that have no Ready pod on another node."""
    terminating: tuple[str, ...]
    """The keys of the deleted pods that remain, because no kubelet confirms that they stopped."""
    waiting: tuple[str, ...]
    """The StatefulSets that cannot replace a pod in `terminating` until that pod is gone."""

    @classmethod
    def convert(cls, nodes: DeadNodes) -> Self:
        return cls(
            nodes=nodes.nodes,
            pods=nodes.pods,
            workloads=nodes.workloads,
            down=nodes.down,
            terminating=nodes.terminating,
            waiting=nodes.waiting,
        )


@published_form_of(HeldNode)
class HeldNodeJson(Record):
    """A cordoned node on which budgets keep every pod that a drain would still have to evict."""

    name: str
    pods: tuple[str, ...]
    """The keys of those pods, as "namespace/name"."""
    budgets: tuple[str, ...]
    """The keys of the PodDisruptionBudgets that allow no eviction of them."""

    @classmethod
    def convert(cls, node: HeldNode) -> Self:
        return cls(name=node.name, pods=node.pods, budgets=node.budgets)


@published_form_of(Pool)
class PoolJson(Record):
    """The nodes with one value of a pool label, or with the same roles, taints and hardware."""

    name: str
    """The value of the pool label, or else the role, taint or label that sets the nodes apart."""
    is_labelled: bool
    """Whether the name comes from a pool label or from an autoscaler, and not from kschedx."""
    nodes: NodeNames
    zones: tuple[str, ...]
    machine_type: str
    """The instance type of most of its nodes, or else their size, such as "8 cpu, 32Gi"."""
    autoscaler: str
    """The autoscaler that is known to manage the pool; empty if there is none."""
    maximum: int | None
    """The number of nodes to which Cluster Autoscaler may grow the pool; null if unknown."""

    @classmethod
    def convert(cls, pool: Pool) -> Self:
        return cls(
            name=pool.name,
            is_labelled=pool.is_labelled,
            nodes=pool.nodes,
            zones=pool.zones,
            machine_type=pool.machine_type,
            autoscaler=pool.autoscaler,
            maximum=pool.maximum,
        )


@published_form_of(AttachedElsewhere)
class AttachedElsewhereJson(Record):
    """A volume that keeps a pod from starting, because it is attached to another node."""

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    volume: str
    node: str
    pods: tuple[str, ...]
    """The first few pods that use the volume on its current node, as "namespace/name"."""
    pod_count: int
    """Number of pods that use the volume on the node that it is attached to."""
    driver: str
    """The name of the CSI driver if it is unknown whether that attaches volumes; else empty.

    It is unknown if no CSIDriver objects were read, and for a simulated volume whose provisioner
    may not be a CSI driver.
    """
    message: str
    """One sentence that says where the volume is attached and which pods use it."""

    @classmethod
    def convert(cls, attachment: AttachedElsewhere) -> Self:
        return cls(
            claim=attachment.claim,
            volume=attachment.volume,
            node=attachment.node,
            pods=attachment.pods,
            pod_count=attachment.pod_count,
            driver=attachment.driver,
            message=attachment.message,
        )


@published_form_of(ObjectName)
class ObjectNameJson(Record):
    """The kind, namespace and name of an object."""

    kind: str
    namespace: str
    """Namespace of the object; empty for cluster-scoped objects."""
    name: str

    @classmethod
    def convert(cls, name: ObjectName) -> Self:
        return cls(kind=name.kind, namespace=name.namespace, name=name.name)


@published_form_of(ObjectIdentity)
class ObjectIdentityJson(Record):
    """A reference to an object, with the UID and resourceVersion that it has in the snapshot."""

    kind: str
    namespace: str
    """Namespace of the object; empty for cluster-scoped objects."""
    name: str
    uid: str
    """UID of the object; empty if it is not in the cluster yet."""
    resource_version: str

    @classmethod
    def convert(cls, identity: ObjectIdentity) -> Self:
        return cls(
            kind=identity.kind,
            namespace=identity.namespace,
            name=identity.name,
            uid=identity.uid,
            resource_version=identity.resource_version,
        )


@published_form_of(PodReference)
class PodReferenceJson(Record):
    """A reference to a pod, with the UID and resourceVersion that it has in the snapshot."""

    namespace: str
    name: str
    uid: str
    resource_version: str
    priority: int
    owner: str
    """The pod's controller as "Kind/name"; empty if it has none."""

    @classmethod
    def convert(cls, reference: PodReference) -> Self:
        return cls(
            namespace=reference.namespace,
            name=reference.name,
            uid=reference.uid,
            resource_version=reference.resource_version,
            priority=reference.priority,
            owner=reference.owner,
        )


@published_form_of(TerminatingPod)
class TerminatingPodJson(Record):
    """A pod that is being deleted and still uses resources on its node."""

    pod: PodReference
    since: str
    """The pod's deletionTimestamp, which is when its grace period ends."""
    grace_seconds: int | None
    finalizers: tuple[str, ...]
    overdue_seconds: int | None
    """How many seconds before the snapshot the pod's grace period ended; null if unknown.

    If the snapshot's time is unknown, kschedx may instead use the creation time of the pending pod
    that waits for this one.
    """
    message: str
    """One sentence that describes the pod, its grace period and its finalizers."""

    @classmethod
    def convert(cls, pod: TerminatingPod) -> Self:
        return cls(
            pod=pod.pod,
            since=pod.since,
            grace_seconds=pod.grace_seconds,
            finalizers=pod.finalizers,
            overdue_seconds=pod.overdue_seconds,
            message=pod.message,
        )


@published_form_of(Origin)
class OriginJson(Record):
    """The field that a reported statement comes from."""

    kind: str
    namespace: str
    name: str
    field: str
    """The field's path. Brackets select an item by name or type: "status.conditions[Ready]"."""

    @classmethod
    def convert(cls, origin: Origin) -> Self:
        return cls(
            kind=origin.kind, namespace=origin.namespace, name=origin.name, field=origin.field
        )


@published_form_of(Statement)
class StatementJson(Record):
    """A sentence or a clause with what it rests on."""

    text: str
    source: Origin | None
    """The field that says it; null unless it is reported."""
    kind: StatementKind

    @classmethod
    def convert(cls, statement: Statement) -> Self:
        return cls(text=statement.text, source=statement.source, kind=statement.kind)


@published_form_of(Row)
class RowJson(Record):
    """One fact of an answer. It can be read without the rows around it."""

    label: Label
    text: str
    lines: tuple[str, ...]
    """Commands or a diff below the text. They are never wrapped."""
    source: Origin | None
    """The object and field from which the cluster's own words are quoted; null for other rows."""
    is_detail: bool
    """Whether only --details shows the row."""
    kind: StatementKind
    """What the row rests on."""

    @classmethod
    def convert(cls, row: Row) -> Self:
        return cls(
            label=row.label,
            text=row.text,
            lines=row.lines,
            source=row.source,
            is_detail=row.is_detail,
            kind=row.kind,
        )


@published_form_of(ManifestField)
class ManifestFieldJson(Record):
    """A field in the text of a manifest."""

    path: str
    """The path within its object, such as "spec.template.spec.containers[0].ports[1].hostPort"."""
    place: Source
    """The position at which the field's key begins."""
    template: str
    """The Helm template that the object was rendered from; empty if the input names none."""

    @classmethod
    def convert(cls, field: ManifestField) -> Self:
        return cls(path=field.path, place=field.place, template=field.template)


@published_form_of(Source)
class SourceJson(Record):
    """The position in a file from which an object was read.

    Line and column are counted from 1, and 0 means unknown.
    """

    file: str
    line: int
    column: int

    @classmethod
    def convert(cls, source: Source) -> Self:
        return cls(file=source.file, line=source.line, column=source.column)
