"""What the storage diagnoses share: a pod's claims, the places of their volumes, and rows."""

from collections.abc import Iterator, Mapping
from typing import Final, Self, TypeVar

from kschedx.base.record import Record
from kschedx.base.words import join_all, join_few_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.nodes.labels import unmet_labels
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, RejectionGroup, without_nodes
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_requirement
from kschedx.diagnosis.explain.rejections.node_rows import rejection_rows
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import show_bytes
from kschedx.model.api.selectors import IN
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.claims import (
    claim_name,
    is_own_claim,
    parse_terms,
    satisfies_volume_affinity,
    storage_bytes,
    storage_class_name,
)
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.ownership import workload_kind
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

C = TypeVar("C", bound=Cause)
GETS_VOLUME: Final = "the claim gets a volume"


class ClaimDiagnosis(Diagnosis):
    """Base class of the diagnoses about one claim that the pod cannot use on any node."""

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""

    @property
    def name(self) -> str:
        """The claim's name without its namespace, which is always the pod's."""
        return self.claim.partition("/")[2]

    def item(self, evidence: Evidence) -> PersistentVolumeClaim:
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


def first_cause(evidence: Evidence, *kinds: type[C]) -> C | None:
    """Return the first cause that has one of the types `kinds`."""
    if not evidence.pod.spec.volumes or evidence.attempt.winners:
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
    also = evidence.also_blocked
    for cause in also.rejection[:1] if also is not None else ():
        yield Row(Label.THEN, f"it stays Pending: {cause.message}", is_replayed=True)


def is_from_template(claim: str, evidence: Evidence) -> bool:
    """Return whether the claim ("namespace/name") comes from the set's volumeClaimTemplates."""
    pod = evidence.pod
    return workload_kind(pod.metadata.controller).has_ordinals and is_own_claim(claim, pod)


def wanted_volume(claim: PersistentVolumeClaim, classless: str = "without a class") -> str:
    """Return words such as "of class fast, with 10Gi and ReadWriteOnce". Pasted text has fewer."""
    requests = claim.spec.resources.requests
    needs = [show_bytes(storage_bytes(requests))] if requests else []
    needs += claim.spec.access_modes
    if claim.spec.volume_mode == "Block":
        needs.append("volumeMode Block")
    if labels := [
        describe_requirement(failure) for failure in unmet_labels(claim.spec.selector, {})
    ]:
        needs.append(f"the {noun_and_names('label', labels)}")
    of_class = f"of class {storage_class_name(claim)}" if storage_class_name(claim) else classless
    return f"{of_class}, with {join_all(needs)}" if needs else of_class


def volume_needs_row(claim: PersistentVolumeClaim) -> Row:
    """Return the Needs row of an unbound claim."""
    return Row(Label.NEEDS, f"a volume {wanted_volume(claim)}")


def decisive_volume_problems(evidence: Evidence, *kinds: type[C]) -> dict[str, C]:
    """Return each node's volume problem, if such problems are why the pod is Pending; otherwise {}.

    Only problems of the types `kinds` count, such as a missing CSI driver. They are to blame if
    they occur on every node, or if some node would take the pod without them.
    """
    if not evidence.pod.spec.volumes or evidence.attempt.winners:
        return {}
    causes = evidence.causes
    if evidence.attempt.feasible:
        return {}  # a batch scheduler may refuse a pod that fits a node
    found = {node: cause for kind in kinds for node, cause in reversed(causes.on_nodes(kind))}
    if not found:
        return {}
    alone = any(all(isinstance(c, kinds) for c in causes.by_node[node]) for node in found)
    if not alone and len(found) < len(causes.by_node):
        return {}
    return {node: found[node] for node in causes.by_node if node in found}


def on_usable_nodes(evidence: Evidence, kind: type[C]) -> dict[str, C]:
    """Return each node's volume problem, if the same `kind` blocks all usable nodes; otherwise {}.

    An example is the limit of attached volumes. A node is usable if the pod may run on it, and it
    is neither cordoned nor unhealthy.
    """
    left = evidence.left if evidence.pod.spec.volumes else ()
    groups = [group for group in left if group.stage is not FunnelStage.STATE]
    return evidence.funnel.common_causes(kind, groups) if groups else {}


def other_groups(evidence: Evidence, excluded: Mapping[str, Cause]) -> list[RejectionGroup]:
    """Return the nodes that reject the pod, except those in `excluded`, grouped by main cause."""
    return without_nodes(evidence.funnel.groups, excluded)


def other_node_rows(evidence: Evidence, excluded: Mapping[str, Cause]) -> Iterator[Row]:
    """Yield why the nodes outside `excluded` reject the pod. Its own pools come before others."""
    nodes = evidence.causes.by_node.keys() - excluded
    return rejection_rows(nodes - evidence.funnel.foreign or nodes, evidence)


class VolumeLocation(Record):
    """The location of a volume, such as a zone: the most specific rule of its node affinity."""

    key: str = ""
    """The node label that defines the location; empty if the affinity names no label values."""
    values: tuple[str, ...] = ()
    is_local: bool = False
    """Whether the volume is on the disks of certain nodes, so that no new node can reach it."""

    @classmethod
    def of(cls, cause: VolumeOutOfReach | VolumeInOtherZone, snapshot: Snapshot) -> Self:
        """Return the location of the volume that `cause` reports as unreachable."""
        if isinstance(cause, VolumeInOtherZone):
            return cls(cause.label, cause.wanted)
        values: dict[str, dict[str, None]] = {}
        for term in cause.terms:
            for rule in term.match_expressions:
                if rule.operator == IN and any(rule.values):
                    values.setdefault(rule.key, {}).update(dict.fromkeys(filter(None, rule.values)))
        places = (
            cls(key, tuple(named), _names_a_node(key, snapshot)) for key, named in values.items()
        )
        return min(places, key=lambda p: (not p.is_local, not p.is_zone), default=cls())

    @property
    def is_zone(self) -> bool:
        return topology_word(self.key) in ("zone", "region") and "/" in self.key

    def __str__(self) -> str:
        names = join_few_names(self.values, "or")
        if self.is_local:
            return f"on {names}"
        if self.is_zone:
            return f"in {topology_word(self.key)} {names}"
        return f"on nodes with {self.key}={names}" if self.key else "on certain nodes"


def _names_a_node(key: str, snapshot: Snapshot) -> bool:
    nodes = snapshot.all(Node).values()
    return key.endswith(PER_NODE_SUFFIXES) or any(n.labels.get(key) == n.name for n in nodes)


def out_of_reach(evidence: Evidence) -> dict[str, VolumeOutOfReach | VolumeInOtherZone]:
    """Map each node that cannot reach a bound volume to the reason, such as another zone."""
    found = decisive_volume_problems(evidence, VolumeOutOfReach, VolumeInOtherZone)
    return {n: c for n, c in found.items() if isinstance(c, VolumeOutOfReach | VolumeInOtherZone)}


def place_row(place: VolumeLocation, claim: str, evidence: Evidence) -> Row:
    """Return the row that says where a claim's volume makes the pod run."""
    return Row(Label.NEEDS, f"to run {place}, for claim {evidence.name(claim)}")


def unreachable_volume(evidence: Evidence) -> VolumeOutOfReach | VolumeInOtherZone | None:
    """Return details on a volume of the pod that no node can reach; None if there is none."""
    if not evidence.pod.spec.volumes or evidence.attempt.winners:
        return None
    causes = evidence.causes
    nodes = evidence.cluster.nodes
    for cause in {cause.volume: cause for cause in causes.all(VolumeOutOfReach)}.values():
        terms = parse_terms(cause.terms)
        rejecting = {n for n, c in causes.on_nodes(VolumeOutOfReach) if c.volume == cause.volume}
        untried = (node for name, node in nodes.items() if name not in causes.by_node)
        reaching = (satisfies_volume_affinity(terms, node.labels) for node in untried)
        if len(rejecting) == len(causes.by_node) and not any(reaching):
            return cause
    zoned = causes.on_nodes(VolumeInOtherZone)
    for _, first in zoned[:1]:
        if len({node for node, c in zoned if c.volume == first.volume}) == len(nodes):
            return first
    return None
