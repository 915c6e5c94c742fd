"""The diagnoses for a pod whose volume is in a place where the pod cannot run.

For example, the volume is on the disk of a node that was removed, or in a zone that has no node.
Each diagnosis class looks for one such problem among the *causes*, the reasons for which each node
rejects the pod when kschedx replays the scheduler. It then words the answer: a `reason` for the
headline, labelled `rows`, and an `outlook` on what happens if nobody acts.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Self

from kschedx.base.similar import nearest_first
from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.nodes.near_labels import likely_intended_node
from kschedx.diagnosis.diagnoses.storage.claims import (
    ClaimDiagnosis,
    VolumeLocation,
    decisive_volume_problems,
    nodes_out_of_reach,
    other_node_rows,
    other_rejection_groups,
    unreachable_volume,
    volume_location_row,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, default_outlook, waiting_outlook
from kschedx.diagnosis.rejections.predicates import describe_obstacle
from kschedx.diagnosis.remark import MAX_NAMED_OBJECTS, Remark, make_remark
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import (
    PROVISIONED_BY,
    SELECTED_NODE,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.storage.claims import volume_class
from kschedx.model.cluster.storage.storage_classes import is_static
from kschedx.replay.engine.causes.claims import (
    ProvisionedElsewhere,
    VolumeInOtherZone,
    VolumeOutOfReach,
)
from kschedx.rows.row import Label, Row


class ClaimTiedToNode(ClaimDiagnosis):
    """The pod's unbound claim has a selected node, but that node is gone or cannot take the pod."""

    code = "claim-tied-to-node"
    helps = "Remove the claim's annotation volume.kubernetes.io/selected-node. It has no data yet."

    node: str
    node_exists: bool

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = list(decisive_volume_problems(evidence, ProvisionedElsewhere).values())
        if not causes:
            return None
        cause = causes[0]
        return cls(cause.claim, cause.node, node_exists=cause.node in evidence.cluster.nodes)

    def reason(self, evidence: Evidence) -> str:
        # The claim rules out all nodes but the selected one. Find out what is wrong with that node.
        ruled_out = decisive_volume_problems(evidence, ProvisionedElsewhere)
        obstacle = (
            describe_obstacle(other_rejection_groups(evidence, ruled_out), evidence)
            or "cannot take it"
        )
        node_state = obstacle if self.node_exists else "no longer exists"
        return f"its claim {self.claim_name} is tied to {self.node}, which {node_state}"

    def shared_reason(self, evidence: Evidence) -> str:
        node_state = "rejects it" if self.node_exists else "is gone"
        return f"its unbound claim is tied to a node that {node_state}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(Label.NEEDS, f"to run on {self.node}, by the claim's annotation selected-node")
        yield Row(Label.FOUND, "no volume yet: the scheduler chose that node in an earlier attempt")
        yield from other_node_rows(
            evidence, decisive_volume_problems(evidence, ProvisionedElsewhere)
        )

    def outlook(self, evidence: Evidence) -> Outlook | None:
        # With an existing node, the outlook is unknown: a provisioner that fails removes the
        # annotation, and the scheduler can then choose another node.
        return None if self.node_exists else STAYS


class VolumeNodeGone(ClaimDiagnosis):
    """The pod's volume is on a disk of a node that is not in the cluster.

    The node was removed, or a volume that was made by hand has a wrong node name.
    """

    code = "volume-node-gone"
    helps = (
        "Bring the node back with its disk and its name. Otherwise delete the claim and then the "
        "pod, which loses the data. A new node does not help. If the name is wrong, recreate the "
        "volume."
    )

    volume: str
    nodes: tuple[str, ...]
    """The names of the missing nodes, according to the volume's node affinity."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = unreachable_volume(evidence)
        if cause is None:
            return None
        nodes = _missing_nodes(cause, evidence)
        return cls(cause.claim, cause.volume, nodes) if nodes else None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        cause_by_claim = {cause.claim: cause for cause in evidence.causes.all(VolumeOutOfReach)}
        for cause in cause_by_claim.values():
            if missing := _missing_nodes(cause, evidence):
                yield make_remark(
                    "volume-on-missing-node",
                    f"the data of claim {cause.claim} is on a disk of {join_names(missing, 'or')}; "
                    "without that node, only a backup or another replica has it",
                    evidence.snapshot.get(PersistentVolume, cause.volume),
                    claim=cause.claim,
                    missing_nodes=list(missing),
                )

    def reason(self, evidence: Evidence) -> str:
        if self.may_be_misnamed(evidence):
            names = inflect(len(self.nodes), "that name", "these names")
            return (
                f"its volume is tied to {join_few_names(self.nodes, 'or')}, but no node has {names}"
            )
        exist = inflect(len(self.nodes), "exists", "exist")
        return f"its volume is on {join_few_names(self.nodes)}, which no longer {exist}"

    def shared_reason(self, evidence: Evidence) -> str:
        if self.may_be_misnamed(evidence):
            return self.reason(evidence)
        return (
            f"its volume is on {join_few_names(self.nodes)}, "
            f"which {inflect(len(self.nodes), 'is', 'are')} gone"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        nodes = join_few_names(self.nodes, "or")
        yield Row(
            Label.NEEDS, f"to run on {nodes}, for the local volume of claim {self.claim_name}"
        )
        if self.may_be_misnamed(evidence):
            names = nearest_first(self.nodes[0], evidence.cluster.nodes)
            yield Row(Label.FOUND, noun_and_names("node", names))
            yield Row(
                Label.FOUND,
                f"volume {self.volume} has no provisioner, and its claim is as new as the pod",
                is_detail=True,
            )
        if evidence.scale_up is not None and evidence.scale_up.node is not None:
            yield Row(Label.AUTOSCALER, f"{evidence.scale_up.autoscaler} would add a node in vain")

    def may_be_misnamed(self, evidence: Evidence) -> bool:
        """Return whether the volume may name a node that never existed, rather than a lost one.

        That is plausible if a person wrote the PersistentVolume, and no pod can have used it yet.
        """
        snapshot = evidence.snapshot
        volume = snapshot.get(PersistentVolume, self.volume)
        claim = snapshot.get(PersistentVolumeClaim, self.claim)
        if volume is None or claim is None or volume.spec.csi is not None:
            return False
        is_provisioned = PROVISIONED_BY in volume.metadata.annotations
        if is_provisioned or SELECTED_NODE in claim.metadata.annotations:
            return False
        storage_class = snapshot.get(StorageClass, volume_class(volume))
        if storage_class is not None and not is_static(storage_class):
            return False  # the class has a provisioner, which may have made the volume
        if any(pod.spec.node_name in self.nodes for pod in snapshot.all(Pod).values()):
            return False  # a pod is still bound to the node, so the node did exist
        if likely_intended_node(self.nodes[0], evidence.cluster):
            return True  # a node has a similar name
        claim_age = evidence.seconds_since(claim.metadata.creation_timestamp)
        pod_age = evidence.seconds_since(evidence.pod.metadata.creation_timestamp)
        if claim_age is None or pod_age is None:
            return False
        # If the claim was created at about the same time as the pod, no earlier pod has used it.
        return claim_age - pod_age <= 2 * RETRY_SECONDS


def _missing_nodes(
    cause: VolumeOutOfReach | VolumeInOtherZone, evidence: Evidence
) -> tuple[str, ...]:
    """Return the nodes to which a local volume is tied, if none of them exists; otherwise ()."""
    place = VolumeLocation.of(cause, evidence.snapshot)
    nodes = evidence.cluster.nodes.values()
    any_exists = any(
        {node.name, node.labels.get(place.label_key)} & set(place.label_values) for node in nodes
    )
    return place.label_values if place.is_node_local and not any_exists else ()


class VolumeUnreachable(ClaimDiagnosis):
    """No node matches the node affinity of the pod's volume, usually as its zone has no node."""

    code = "volume-unreachable"
    helps = (
        "Add a node in the volume's zone. If there is one, the storage driver has not labelled it: "
        "check its pod on that node."
    )

    volume: str
    label: str
    """The node label, such as the zone, that confines the volume; empty if it names no values."""
    values: tuple[str, ...]
    unlabelled: tuple[str, ...]
    """The first few nodes in the right place for the volume that lack a label that it needs.

    An example is a node in the volume's zone without the CSI driver's own zone label.
    """

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = unreachable_volume(evidence)
        if cause is None:
            return None
        place = VolumeLocation.of(cause, evidence.snapshot)
        unlabelled = tuple(islice(_unlabelled_nodes(place, evidence), MAX_NAMED_OBJECTS))
        return cls(cause.claim, cause.volume, place.label_key, place.label_values, unlabelled)

    @property
    def place(self) -> VolumeLocation:
        return VolumeLocation(self.label, self.values)

    def reason(self, evidence: Evidence) -> str:
        if self.unlabelled:
            return f"no node has the label {self.label} that its volume requires"
        if self.is_empty_zone(evidence):
            return f"its volume is {self.place}, which has no node"
        return "no node matches the node affinity of its volume"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.is_empty_zone(evidence):
            yield volume_location_row(self.place, self.claim, evidence)
            zones = {node.labels.get(self.label, "") for node in evidence.cluster.nodes.values()}
            if other_zones := sorted(zones - {""}):
                yield Row(Label.FOUND, f"nodes only in {join_names(other_zones)}")
            return
        cause = unreachable_volume(evidence)
        wanted = join_few_names(cause.wanted, "or") if cause is not None else ""
        if wanted:
            yield Row(Label.NEEDS, f"a node with {wanted}, for claim {self.claim_name}")
        else:
            yield Row(
                Label.FOUND, f"an empty node affinity in the volume of claim {self.claim_name}"
            )
        if self.unlabelled:
            yield Row(
                Label.FOUND,
                f"{join_few_names(self.unlabelled)} in the right place, without that label",
            )

    def outlook(self, evidence: Evidence) -> Outlook | None:
        # The kubelet sets the hostname label itself, so no driver would correct it.
        if self.unlabelled and self.label != HOSTNAME:
            return waiting_outlook("the storage driver labels such a node")
        return default_outlook(evidence)

    def is_empty_zone(self, evidence: Evidence) -> bool:
        """Return whether the volume is in a zone or region that has no node."""
        zones = (node.labels.get(self.label) for node in evidence.cluster.nodes.values())
        return self.place.is_zone and not self.unlabelled and set(self.values).isdisjoint(zones)


def _unlabelled_nodes(place: VolumeLocation, evidence: Evidence) -> Iterator[str]:
    """Yield the nodes that are in the volume's place, but lack the label that the volume needs.

    For a local volume, a node's place is its name. Otherwise it is its standard zone label.
    """
    for node in evidence.cluster.nodes.values():
        node_place = node.name if place.is_node_local else node.labels.get(ZONE)
        if (
            node_place in place.label_values
            and node.labels.get(place.label_key) not in place.label_values
        ):
            yield node.name


class VolumeLabelConflict(Diagnosis):
    """The pod's volume has a zone label and a node affinity, and no node satisfies both."""

    code = "volume-label-conflict"
    helps = "Find out where the disk is, and correct the PersistentVolume."
    fixed_reason = "no node satisfies both the zone label and the node affinity of its volume"

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    volume: str
    label: str
    """The volume's zone or region label."""
    values: tuple[str, ...]
    affinity: str
    """A phrase on the place that the volume's node affinity names, such as "in zone z1"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if not nodes_out_of_reach(evidence):
            return None
        # Pairs of a node and the cause for which it rejects the pod.
        label_rejections = evidence.causes.on_nodes(VolumeInOtherZone)
        affinity_rejections = evidence.causes.on_nodes(VolumeOutOfReach)
        label_causes = {cause.volume: cause for _, cause in label_rejections}
        affinity_causes = {cause.volume: cause for _, cause in affinity_rejections}
        for volume, label_cause in label_causes.items():
            ruled_out = {node for node, cause in label_rejections if cause.volume == volume}
            ruled_out.update(node for node, cause in affinity_rejections if cause.volume == volume)
            if volume in affinity_causes and len(ruled_out) == len(evidence.cluster.nodes):
                place = VolumeLocation.of(affinity_causes[volume], evidence.snapshot)
                return cls(
                    label_cause.claim, volume, label_cause.label, label_cause.wanted, str(place)
                )
        return None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        label = f"{self.label}={join_few_names(self.values, 'or')}"
        yield Row(
            Label.NEEDS, f"to run on a node with {label}, by the label of volume {self.volume}"
        )
        yield Row(Label.NEEDS, f"to run {self.affinity}, by the node affinity of that volume")
        yield Row(
            Label.FOUND,
            f"claim {evidence.relative_name(self.claim)} is bound to it",
            is_detail=True,
        )

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


class VolumesApart(Diagnosis):
    """The pod's volumes are in different zones or on different nodes, so no node reaches all."""

    code = "volumes-apart"
    helps = (
        "Copy the data of one volume to a new one beside the others. A class with "
        "WaitForFirstConsumer creates all volumes of a pod in one place."
    )
    fixed_reason = "no node can reach all of its volumes"

    claims: tuple[str, ...]
    """The claims whose volumes restrict the nodes, as "namespace/name"."""
    places: tuple[str, ...]
    """A phrase on the place of each claim's volume, such as "in zone z1"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        ruled_out_nodes = nodes_out_of_reach(evidence)
        if not ruled_out_nodes or len(ruled_out_nodes) < len(evidence.cluster.nodes):
            return None
        causes: list[VolumeOutOfReach | VolumeInOtherZone]
        causes = [*evidence.causes.all(VolumeInOtherZone), *evidence.causes.all(VolumeOutOfReach)]
        cause_by_claim = dict(sorted({cause.claim: cause for cause in causes}.items()))
        places = tuple(
            str(VolumeLocation.of(cause, evidence.snapshot)) for cause in cause_by_claim.values()
        )
        return cls(tuple(cause_by_claim), places) if len(set(places)) > 1 else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        claims_by_place: dict[str, list[str]] = {}
        for claim, place in zip(self.claims, self.places, strict=True):
            claims_by_place.setdefault(place, []).append(evidence.relative_name(claim))
        for place, names in claims_by_place.items():
            yield Row(Label.NEEDS, f"{noun_and_names('claim', names)} {place}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS
