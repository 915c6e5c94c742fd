"""The base class and the helpers of the diagnoses about a pod's PersistentVolumeClaims.

They answer: which claims are unbound, is a volume really why the pod is Pending, and where is that
volume? They also word shared rows, such as "Needs: a volume of class fast, with 10Gi".

`evidence` holds the result of replaying the scheduler for the pod. `evidence.causes` has every
reason for which each node rejects the pod, and `evidence.funnel` groups the nodes by their main
reason. `evidence.attempt.best_nodes` is not empty if the pod gets a node.
"""

from collections.abc import Iterator, Mapping
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.words import join_all, join_few_names, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.nodes.labels import unmet_labels
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup, without_nodes
from kschedx.diagnosis.rejections.node_rows import rejection_rows
from kschedx.diagnosis.rejections.predicates import describe_requirement
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import show_bytes
from kschedx.model.api.selectors import IN
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import (
    claim_name,
    is_claim_named_after,
    parse_terms,
    satisfies_volume_affinity,
    storage_bytes,
    storage_class_name,
)
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.ecosystem.storage_drivers import PER_NODE_SUFFIXES
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.claims import (
    ClaimNotBound,
    ClaimWithoutClass,
    ClaimWithoutVolume,
    StorageClassNotFound,
    VolumeInOtherZone,
    VolumeOutOfReach,
)
from kschedx.rows.row import Label, Row

CLAIM_GETS_VOLUME: Final = "the claim gets a volume"
"""The text for the expected result of a fix for an unbound claim."""


class ClaimDiagnosis(Diagnosis):
    """Base class of the diagnoses about one claim that the pod cannot use on any node."""

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""

    @property
    def claim_name(self) -> str:
        """The claim's name without its namespace, which is always the pod's."""
        return self.claim.partition("/")[2]

    def claim_object(self, evidence: Evidence) -> PersistentVolumeClaim:
        """Return the claim itself. Call it only if the claim exists."""
        return evidence.snapshot.all(PersistentVolumeClaim)[self.claim]

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


def claims_of(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, PersistentVolumeClaim]]:
    """Yield ("namespace/name", claim) for each of the pod's claims that exists."""
    for volume in pod.spec.volumes:
        key = f"{pod.namespace}/{claim_name(pod, volume)}"
        claim = snapshot.get(PersistentVolumeClaim, key)
        if claim is not None:
            yield key, claim


def first_cause[C: Cause](evidence: Evidence, *kinds: type[C]) -> C | None:
    """Return the first cause of the types `kinds`; None if there is none or the pod gets a node."""
    if not evidence.pod.spec.volumes or evidence.attempt.best_nodes:
        return None
    return next((cause for kind in kinds for cause in evidence.causes.all(kind)), None)


def unbound_claims(evidence: Evidence) -> list[PersistentVolumeClaim]:
    """Return the claims that must be bound before the scheduler places the pod."""
    if not evidence.pod.spec.volumes:
        return []
    kinds = (ClaimNotBound, ClaimWithoutClass, StorageClassNotFound, ClaimWithoutVolume)
    keys = {cause.claim for kind in kinds for cause in evidence.causes.all(kind)}
    claims = dict(claims_of(evidence.pod, evidence.snapshot))
    return [claim for key, claim in claims.items() if key in keys]


def next_obstacle_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield a row if the scheduler would stop at another claim once this one is repaired."""
    further = evidence.further_blockers
    if further is not None and further.rejection:
        next_cause = further.rejection[0]
        yield Row(Label.THEN, f"it stays Pending: {next_cause.message}", is_from_simulation=True)


def is_from_template(claim: str, evidence: Evidence) -> bool:
    """Return whether a claim ("namespace/name") comes from a StatefulSet's volumeClaimTemplates."""
    pod = evidence.pod
    return workload_kind(pod.metadata.controller).has_ordinals and is_claim_named_after(claim, pod)


def describe_wanted_volume(claim: PersistentVolumeClaim, classless: str = "without a class") -> str:
    """Describe the volume that a claim asks for: "of class fast, with 10Gi and ReadWriteOnce".

    `classless` replaces "of class ..." for a claim without a StorageClass. A claim from pasted
    output of kubectl may lack its size and access modes, which are then left out.
    """
    requests = claim.spec.resources.requests
    needs = [show_bytes(storage_bytes(requests))] if requests else []
    needs += claim.spec.access_modes
    if claim.spec.volume_mode == "Block":
        needs.append("volumeMode Block")
    # Against no labels at all, every requirement that asks for a label is unmet.
    labels = [describe_requirement(rule) for rule in unmet_labels(claim.spec.selector, {})]
    if labels:
        needs.append(f"the {noun_and_names('label', labels)}")
    class_name = storage_class_name(claim)
    of_class = f"of class {class_name}" if class_name else classless
    return f"{of_class}, with {join_all(needs)}" if needs else of_class


def volume_needs_row(claim: PersistentVolumeClaim) -> Row:
    """Return the Needs row of an unbound claim."""
    return Row(Label.NEEDS, f"a volume {describe_wanted_volume(claim)}")


def decisive_volume_problems[C: Cause](evidence: Evidence, *kinds: type[C]) -> dict[str, C]:
    """Return each node's volume problem, if such problems are why the pod is Pending; otherwise {}.

    Only problems of the types `kinds` count, such as a missing CSI driver. They are to blame if
    they occur on every node, or if some node would take the pod without them.
    """
    if not evidence.pod.spec.volumes or evidence.attempt.best_nodes:
        return {}
    causes = evidence.causes
    if evidence.attempt.feasible_nodes:
        return {}  # the pod fits a node, and a batch scheduler refuses it for another reason
    problems: dict[str, C] = {}
    for kind in kinds:
        # In reverse, so that a node's first cause of this kind is the one that stays.
        problems.update(reversed(causes.on_nodes(kind)))
    if not problems:
        return {}
    is_only_obstacle_somewhere = any(
        all(isinstance(cause, kinds) for cause in causes.by_node[node]) for node in problems
    )
    if not is_only_obstacle_somewhere and len(problems) < len(causes.by_node):
        return {}
    return {node: problems[node] for node in causes.by_node if node in problems}  # in node order


def problems_on_usable_nodes[C: Cause](evidence: Evidence, kind: type[C]) -> dict[str, C]:
    """Return each node's volume problem, if the same `kind` blocks all usable nodes; otherwise {}.

    An example is the limit of attached volumes. A node is usable if the pod may run on it, and it
    is neither cordoned nor unhealthy.
    """
    if not evidence.pod.spec.volumes:
        return {}
    groups = [group for group in evidence.remaining_groups if group.stage is not FunnelStage.STATE]
    return evidence.funnel.common_causes(kind, groups) if groups else {}


def other_rejection_groups(
    evidence: Evidence, excluded: Mapping[str, Cause]
) -> list[RejectionGroup]:
    """Return the nodes that reject the pod, except those in `excluded`, grouped by main cause."""
    return without_nodes(evidence.funnel.groups, excluded)


def other_node_rows(evidence: Evidence, excluded: Mapping[str, Cause]) -> Iterator[Row]:
    """Yield rows on why the nodes outside `excluded` reject the pod.

    Nodes of pools that the pod is not meant for are left out, unless there are no others.
    """
    nodes = evidence.causes.by_node.keys() - excluded
    nodes_of_own_pools = nodes - evidence.funnel.other_pool_nodes
    return rejection_rows(nodes_of_own_pools or nodes, evidence)


class VolumeLocation(Record):
    """The location of a volume, such as a zone: the most specific rule of its node affinity."""

    label_key: str = ""
    """The node label that defines the location; empty if the affinity names no label values."""
    label_values: tuple[str, ...] = ()
    is_node_local: bool = False
    """Whether the volume is on the disks of certain nodes, so that no new node can reach it."""

    @classmethod
    def of(cls, cause: VolumeOutOfReach | VolumeInOtherZone, snapshot: Snapshot) -> Self:
        """Return the location of the volume that `cause` reports as unreachable."""
        if isinstance(cause, VolumeInOtherZone):
            return cls(cause.label, cause.wanted)
        values_by_key: dict[str, list[str]] = {}
        for term in cause.terms:
            for rule in term.match_expressions:
                if rule.operator == IN and any(rule.values):
                    values_by_key.setdefault(rule.key, []).extend(filter(None, rule.values))
        locations = [
            cls(key, tuple(dict.fromkeys(values)), _is_per_node_label(key, snapshot))
            for key, values in values_by_key.items()
        ]
        # Prefer a node to a zone, and a zone to any other label.
        return min(
            locations, key=lambda place: (not place.is_node_local, not place.is_zone), default=cls()
        )

    @property
    def is_zone(self) -> bool:
        """Whether the label is that of a zone or a region, such as topology.kubernetes.io/zone."""
        return topology_word(self.label_key) in ("zone", "region") and "/" in self.label_key

    def __str__(self) -> str:
        names = join_few_names(self.label_values, "or")
        if self.is_node_local:
            return f"on {names}"
        if self.is_zone:
            return f"in {topology_word(self.label_key)} {names}"
        return f"on nodes with {self.label_key}={names}" if self.label_key else "on certain nodes"


def _is_per_node_label(key: str, snapshot: Snapshot) -> bool:
    """Return whether a node label identifies a single node, as kubernetes.io/hostname does."""
    if key.endswith(PER_NODE_SUFFIXES):
        return True
    return any(node.labels.get(key) == node.name for node in snapshot.all(Node).values())


def nodes_out_of_reach(evidence: Evidence) -> dict[str, VolumeOutOfReach | VolumeInOtherZone]:
    """Map each node that cannot reach a bound volume to the reason, such as another zone.

    The result is empty unless that is why the pod is Pending.
    """
    problems = decisive_volume_problems(evidence, VolumeOutOfReach, VolumeInOtherZone)
    return {
        node: cause
        for node, cause in problems.items()
        if isinstance(cause, VolumeOutOfReach | VolumeInOtherZone)  # only narrows the type
    }


def volume_location_row(place: VolumeLocation, claim: str, evidence: Evidence) -> Row:
    """Return the row that says where a claim's volume makes the pod run."""
    return Row(Label.NEEDS, f"to run {place}, for claim {evidence.relative_name(claim)}")


def unreachable_volume(evidence: Evidence) -> VolumeOutOfReach | VolumeInOtherZone | None:
    """Return the cause about a volume of the pod that no node can reach; None if there is none."""
    if not evidence.pod.spec.volumes or evidence.attempt.best_nodes:
        return None
    cause_by_volume = {cause.volume: cause for cause in evidence.causes.all(VolumeOutOfReach)}
    for cause in cause_by_volume.values():
        if _matches_no_node(cause, evidence):
            return cause

    # A volume can also be confined by its zone labels, and not by a node affinity.
    zone_causes = evidence.causes.on_nodes(VolumeInOtherZone)
    if not zone_causes:
        return None
    _, first = zone_causes[0]
    rejecting = {node for node, other in zone_causes if other.volume == first.volume}
    return first if len(rejecting) == len(evidence.cluster.nodes) else None


def _matches_no_node(cause: VolumeOutOfReach, evidence: Evidence) -> bool:
    """Return whether no node of the cluster satisfies the node affinity of a cause's volume."""
    terms = parse_terms(cause.terms)
    causes = evidence.causes
    rejecting = {
        node for node, other in causes.on_nodes(VolumeOutOfReach) if other.volume == cause.volume
    }
    if len(rejecting) != len(causes.by_node):
        return False
    # The scheduler has not evaluated the nodes that the pod excludes by name, so check them here.
    skipped = (node for name, node in evidence.cluster.nodes.items() if name not in causes.by_node)
    return not any(satisfies_volume_affinity(terms, node.labels) for node in skipped)
