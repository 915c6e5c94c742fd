"""The diagnoses for nodes that cannot provide a pod's volume.

A node may lack the volume's CSI driver or enough free storage, or it may have reached its limit of
attached volumes. Each diagnosis class looks for one of these problems among the *causes*, the
reasons for which each node rejects the pod when kschedx replays the scheduler. It then words the
answer: a `reason` for the headline, labelled `rows`, and an `outlook` on what happens if nobody
acts.
"""

from collections.abc import Iterable, Iterator
from typing import Self

from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.storage.claims import (
    ClaimDiagnosis,
    VolumeLocation,
    decisive_volume_problems,
    nodes_out_of_reach,
    other_node_rows,
    problems_on_usable_nodes,
    volume_needs_row,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.quantity import STORAGE, format_amounts
from kschedx.model.api.storage import CSINode, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.storage.claims import bound_volumes
from kschedx.model.cluster.storage.storage_classes import is_registered
from kschedx.replay.engine.causes.claims import StorageExhausted
from kschedx.replay.engine.causes.room import DriverNotInstalled, VolumeLimitReached
from kschedx.rows.row import Label, Row


class CapacityNotPublished(ClaimDiagnosis):
    """The claim's CSI driver sets storageCapacity, but publishes no CSIStorageCapacity for it."""

    code = "storage-capacity-not-published"
    helps = (
        "Let the driver's provisioner publish CSIStorageCapacity objects, or turn off "
        "storageCapacity in the CSIDriver."
    )
    fixed_shared_reason = "no CSIStorageCapacity is published for class {storage_class}"

    storage_class: str
    driver: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = list(decisive_volume_problems(evidence, StorageExhausted).values())
        # `capacities` counts the CSIStorageCapacity objects that apply to a node. With any such
        # object, the storage is really too small, which `StorageFull` reports.
        if not causes or any(cause.capacities for cause in causes):
            return None
        is_everywhere = len(causes) >= len(evidence.causes.by_node)
        if not (is_everywhere or problems_on_usable_nodes(evidence, StorageExhausted)):
            return None
        storage_class = evidence.snapshot.all(StorageClass)[causes[0].storage_class]
        return cls(causes[0].claim, storage_class.name, storage_class.provisioner)

    def reason(self, evidence: Evidence) -> str:
        cause_by_node = decisive_volume_problems(evidence, StorageExhausted)
        nodes = "any node" if len(cause_by_node) == len(evidence.cluster.nodes) else "its nodes"
        return f"its storage driver {self.driver} publishes no CSIStorageCapacity for {nodes}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        nodes = name_or_count_nodes(
            [*decisive_volume_problems(evidence, StorageExhausted)], evidence
        )
        yield volume_needs_row(self.claim_object(evidence))
        yield Row(Label.FOUND, f"no figure for {nodes}, so the scheduler assumes no free storage")
        yield Row(Label.FOUND, "storageCapacity: true in the CSIDriver", is_detail=True)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("the driver publishes its capacity")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield Need(NeedKind.VOLUME, self.driver)


class DriverNotOnNode(Diagnosis):
    """The CSI driver of the pod's volume is not registered on the nodes that could take the pod.

    The driver's CSIDriver object tells the scheduler to avoid nodes without the driver.
    """

    code = "driver-not-on-node"
    helps = (
        "Get the driver's pod running on those nodes. "
        "Check the selector and tolerations of its DaemonSet."
    )

    drivers: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = list(decisive_volume_problems(evidence, DriverNotInstalled).values())
        return cls(causes[0].drivers) if causes else None

    def reason(self, evidence: Evidence) -> str:
        return f"no node that could take it has the storage driver {join_few_names(self.drivers)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        nodes_without_driver = decisive_volume_problems(evidence, DriverNotInstalled)
        nodes = name_or_count_nodes([*nodes_without_driver], evidence)
        yield Row(Label.FOUND, f"the driver has not registered on {nodes}")
        yield from other_node_rows(evidence, nodes_without_driver)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("the driver has registered on such a node")

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        nodes = tuple(decisive_volume_problems(evidence, DriverNotInstalled))
        return (Need(NeedKind.MOUNT, driver, nodes) for driver in self.drivers)


class StorageFull(Diagnosis):
    """The claim's CSI driver reports too little free storage for each node that the pod may use."""

    code = "storage-full"
    helps = (
        "Add disks, delete volumes that nobody needs, or recreate the claim with a smaller size."
    )
    fixed_shared_reason = "too little storage of class {storage_class} is free"

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    storage_class: str
    wanted_bytes: int
    largest_bytes: int
    """The size of the largest volume that can be created for `node`."""
    node: str
    """The node that has the most free storage."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = problems_on_usable_nodes(evidence, StorageExhausted)
        if not causes:
            return None
        # Report the node with the most free storage.
        node = max(causes, key=lambda name: (causes[name].largest_bytes, causes[name].capacities))
        cause = causes[node]
        return cls(cause.claim, cause.storage_class, cause.size_bytes, cause.largest_bytes, node)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for cause in dict.fromkeys(evidence.causes.all(StorageExhausted)):
            if cause.capacities:
                code = "capacity-as-published"
                message = (
                    f"the driver of StorageClass {cause.storage_class} reports this capacity; "
                    "the API does not show the disks themselves"
                )
            else:
                code = "capacity-not-published"
                message = (
                    f"the driver of StorageClass {cause.storage_class} enables storageCapacity but "
                    "publishes no CSIStorageCapacity for the node: the disk is not necessarily full"
                )
            yield make_remark(
                code,
                message,
                evidence.snapshot.get(StorageClass, cause.storage_class),
                evidence.snapshot.get(PersistentVolumeClaim, cause.claim),
                claim=cause.claim,
                storage_class=cause.storage_class,
                wanted_bytes=cause.size_bytes,
                largest_bytes=cause.largest_bytes,
                capacity_count=cause.capacities,
            )

    def reason(self, evidence: Evidence) -> str:
        no_node = _no_node_phrase(evidence)
        return (
            f"{no_node} has enough free storage for its claim {evidence.relative_name(self.claim)}"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        wanted, largest = format_amounts(STORAGE, self.wanted_bytes, self.largest_bytes)
        yield Row(Label.NEEDS, f"{wanted} of class {self.storage_class}")
        if self.largest_bytes:
            free = f"at most {largest} for one volume, on {self.node}"
        else:
            free = "nothing"
        yield Row(Label.FREE, f"{free}, as the driver reports")


def _no_node_phrase(evidence: Evidence) -> str:
    """Return the subject of a headline, such as "no node of pool data" or "no available node"."""
    # `remaining_groups` groups the nodes that the pod may use by why they reject it. If there are
    # several groups, the storage problem need not apply to all: some nodes may be cordoned.
    if len(evidence.remaining_groups) == 1:
        return f"no node{evidence.node_scope_text}"
    return "no available node"


def attachments_row(node: str, attached: int, limit: int) -> Row:
    """Return the row that compares the volumes attached to a node with the node's limit."""
    volumes = format_count(attached, "volume")
    return Row(Label.FOUND, f"{volumes} attached to {node}, whose limit is {limit}")


class VolumeLimit(Diagnosis):
    """The pod's volumes would exceed the limit of attached volumes on the nodes that it may use."""

    code = "volume-limit"
    needs_nodes = True
    helps = (
        "Add a node, or move a pod with volumes away. Larger machines often attach more volumes."
    )
    fixed_shared_reason = "it exceeds the nodes' volume limit of {driver}"

    driver: str
    node: str
    """The node whose volume limit the pod would exceed by the least."""
    needed: int
    attached: int
    unused: int
    """The number of attached volumes that no pod on the node uses."""
    limit: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = problems_on_usable_nodes(evidence, VolumeLimitReached)
        if not causes:
            return None

        def distance_from_fitting(node: str) -> tuple[bool, int]:
            cause = causes[node]
            exceeds_limit_alone = cause.adding > cause.limit
            return exceeds_limit_alone, cause.missing_amount()

        closest_node = min(causes, key=distance_from_fitting)
        closest = causes[closest_node]
        return cls(
            driver=closest.driver,
            node=closest_node,
            needed=closest.adding,
            attached=closest.attached,
            unused=closest.lingering,
            limit=closest.limit,
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if the pod may get a node on which its CSI driver is not registered.

        The scheduler knows no volume limit for such a node.
        """
        snapshot = evidence.snapshot
        best_nodes = evidence.attempt.best_nodes
        registrations: set[tuple[str, str]] = set()  # pairs of a driver and a node
        if best_nodes:
            for csi_node in snapshot.all(CSINode).values():
                registrations.update((entry.name, csi_node.name) for entry in csi_node.spec.drivers)
        sources = (volume.spec.csi for _, volume in bound_volumes(evidence.pod, snapshot))
        for driver in dict.fromkeys(csi.driver for csi in sources if csi is not None):
            nodes = [name for name in best_nodes if (driver, name) not in registrations]
            if nodes and is_registered(driver, snapshot):
                yield make_remark(
                    "driver-not-registered",
                    f"driver {driver} is not registered on {join_names(nodes)} (CSINode), "
                    "so the scheduler knows no volume limit there; "
                    "above the real limit the pod would hang in ContainerCreating",
                    *(evidence.cluster.nodes[name].node for name in nodes),
                    driver=driver,
                    node_count=len(nodes),
                )

    def reason(self, evidence: Evidence) -> str:
        if self.needed > self.limit:
            return (
                f"it needs {format_count(self.needed, 'volume')} of {self.driver}, "
                "more than a node can attach"
            )
        no_node = _no_node_phrase(evidence)
        volumes = inflect(self.needed, "another volume", f"{self.needed} more volumes")
        return f"{no_node} can attach {volumes} within the limit of {self.driver}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.needed > self.limit:
            yield Row(
                Label.FOUND, f"a limit of {format_count(self.limit, 'volume')} on {self.node}"
            )
            return
        needs = format_count(self.needed, "attached volume")
        # If a volume confines the pod to some nodes, say where, such as "in zone z1".
        if unreachable := list(nodes_out_of_reach(evidence).values()):
            needs += f" {VolumeLocation.of(unreachable[0], evidence.snapshot)}"
        yield Row(Label.NEEDS, needs)
        yield attachments_row(self.node, self.attached, self.limit)
        if self.unused:
            unused = format_count(self.unused, "attached volume")
            yield Row(Label.FOUND, f"{unused} that no pod there uses")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        fits_without_unused = self.attached - self.unused + self.needed <= self.limit
        if self.unused and fits_without_unused:
            return waiting_outlook("an unused volume is detached")
        return super().outlook(evidence)
