"""Whether a node can access the volumes of bound claims, and which ones waiting claims get there.

Upstream: plugins/volumebinding/binder.go (v1.35.4), checkBoundClaims, tryTranslatePVToCSI,
FindPodVolumes, findMatchingVolumes, checkVolumeProvisions, hasEnoughCapacity;
pkg/apis/core/v1/helper/helpers.go, MatchTopologySelectorTerms.
Differences: all claims that fail for the same reason are reported, whereas upstream stops at the
first. If several CSIStorageCapacities are large enough, kschedx uses the first by name. Upstream
uses the first in its cache.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.api.quantity import STORAGE, to_whole_units
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import IN, NodeTerm, Requirement, Selector, SelectorError, parse
from kschedx.model.api.storage import (
    NO_PROVISIONER,
    SELECTED_NODE,
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    TopologySelectorTerm,
)
from kschedx.model.cluster.claims import (
    Matches,
    MatchFinder,
    StaticVolume,
    parse_terms,
    satisfies_volume_affinity,
    storage_bytes,
    storage_class_name,
    storage_nano,
    volume_node_affinity,
)
from kschedx.model.cluster.label_index import LabelIndex, required_label_of
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.claims import (
    BoundVolumeMissing,
    NoVolumeToBind,
    ProvisionedElsewhere,
    StorageExhausted,
    TopologyNotAllowed,
    VolumeOutOfReach,
)
from kschedx.replay.schedulers.kube.csi_migration import (
    InTreePlugin,
    TranslationError,
    driver_affinity,
    handle_of,
    migrated_on,
    plugin_of,
)

_BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"

Terms = tuple[NodeTerm, ...] | None
"""A volume's node affinity terms, of which a node must match one; None matches all nodes."""


class BoundVolume(Record):
    """An existing volume that a claim is bound to."""

    terms: Terms
    plugin: InTreePlugin | None = None
    migrated_terms: Terms = None
    """The node affinity that applies on nodes where the in-tree plugin has migrated to CSI."""
    error: str = ""
    """Upstream's error message if the volume cannot be translated to CSI, otherwise empty."""

    @classmethod
    def of(cls, volume: PersistentVolume) -> Self:
        terms = volume_node_affinity(volume)
        plugin = plugin_of(volume.spec)
        if plugin is None:
            return cls(terms)
        try:
            handle_of(volume.spec, volume.labels)
        except TranslationError as error:
            return cls(terms, plugin, error=f"could not translate pv: {error}")
        return cls(terms, plugin, parse_terms(driver_affinity(volume, plugin)))


class BoundClaim(Record):
    """A bound claim with its volume."""

    key: str
    """The claim's key, "namespace/name"."""
    volume_name: str
    volume: BoundVolume | SnapshotLacks | None
    """The claim's volume, or None if that volume does not exist.

    It is a SnapshotLacks if the snapshot does not include PersistentVolumes.
    """

    @classmethod
    def of(cls, claim: PersistentVolumeClaim, snapshot: Snapshot) -> Self:
        key = f"{claim.namespace}/{claim.name}"
        name = claim.spec.volume_name
        if not snapshot.read(PersistentVolume):
            return cls(key, name, SnapshotLacks.named("PersistentVolume", name))
        volume = snapshot.get(PersistentVolume, name)
        return cls(key, name, None if volume is None else BoundVolume.of(volume))


def is_bound(claim: PersistentVolumeClaim) -> bool:
    """Return whether the claim's binding to a volume is complete. Upstream: isPVCFullyBound."""
    return bool(claim.spec.volume_name) and _BIND_COMPLETED in claim.metadata.annotations


class BoundClaims(Record):
    """A pod's bound claims, with the CSINodes that show where in-tree plugins have migrated."""

    claims: Sequence[BoundClaim]
    nodes: Mapping[str, CSINode] | None
    """The CSINodes by name; None if the snapshot does not include them."""
    release: Release

    def problems(self, node: NodeView) -> Iterator[Cause]:
        """Yield the reasons why the pod's bound claims cannot be used on the node.

        After the first failing claim, only claims that fail in the same way are reported. Raises
        TranslationError if upstream would fail to translate an in-tree volume to CSI.
        """
        first: type[Cause] | None = None
        for claim in self.claims:
            cause = self._problem(claim, node, may_fail=first is None)
            if cause is None:
                continue
            if cause.outcome is not FilterResult.NOT_CHECKED:
                first = first or type(cause)
                if type(cause) is not first:
                    continue
            yield cause

    def _problem(self, claim: BoundClaim, node: NodeView, *, may_fail: bool) -> Cause | None:
        volume = claim.volume
        if volume is None:
            return BoundVolumeMissing(claim.key, claim.volume_name)
        if isinstance(volume, SnapshotLacks):
            return volume
        migrated = self._migrated(volume, node)
        if migrated is None:
            what = f"whether the plugin of {claim.volume_name} has migrated on node {node.name}"
            return SnapshotLacks("CSINode", what)
        if migrated and volume.error:
            if may_fail:
                raise TranslationError(volume.error)
            return None
        terms = volume.migrated_terms if migrated else volume.terms
        if terms is None or satisfies_volume_affinity(terms, node.labels):
            return None
        return VolumeOutOfReach.from_node(claim.key, claim.volume_name, terms, node.labels)

    def _migrated(self, volume: BoundVolume, node: NodeView) -> bool | None:
        """Return whether the volume's in-tree plugin has migrated to CSI on the node.

        Only a CSINode shows this. If the snapshot has no CSINodes, return None for "unknown". As an
        exception, return False if migration makes no difference to whether the node can use the
        volume.
        """
        if volume.plugin is None:
            return False
        if self.nodes is not None:
            return migrated_on(volume.plugin, self.nodes.get(node.name), self.release)
        is_reached = satisfies_volume_affinity(volume.terms, node.labels)
        relevant = volume.error or is_reached is not satisfies_volume_affinity(
            volume.migrated_terms, node.labels
        )
        return None if relevant else False


class StorageCapacity(Record):
    """A parsed CSIStorageCapacity: the storage that can still be provisioned for some nodes."""

    name: str
    """The key of the CSIStorageCapacity, "namespace/name"."""
    selector: Selector
    largest_bytes: int
    """The size of the largest single volume that can be provisioned."""
    total_bytes: int
    """The total available capacity; 0 if the driver does not report it."""


class Provisioning(Record):
    """The topology and capacity limits within which a StorageClass can provision volumes."""

    storage_class: StorageClass
    topologies: tuple[tuple[Requirement, ...], ...] | None
    """The allowedTopologies terms, of which a node must match one; None if any node is allowed."""
    tracks_capacity: bool | None
    """Whether the scheduler checks the driver's capacity; None if that is unknown."""
    capacities: LabelIndex[StorageCapacity] | None
    """The CSIStorageCapacities of the class; None if the snapshot does not include that kind."""

    @property
    def possible(self) -> bool:
        return self.storage_class.provisioner not in ("", NO_PROVISIONER)

    def allows(self, labels: Mapping[str, str]) -> bool:
        return self.topologies is None or any(
            all(requirement.matches(labels) for requirement in term) for term in self.topologies
        )

    def capacities_for(self, labels: Mapping[str, str]) -> list[StorageCapacity]:
        """Return the capacities that a node with these labels can access, sorted by name."""
        if self.capacities is None:
            return []
        return [c for c in self.capacities.candidates(labels) if c.selector.matches(labels)]


class _Provisioners:
    """A lookup of the provisioning limits of each StorageClass in one snapshot."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._capacities: dict[str, list[StorageCapacity]] = defaultdict(list)
        for stored in snapshot.all(CSIStorageCapacity).values():
            capacity = _parse_capacity(stored)
            if capacity is not None:
                self._capacities[stored.storage_class_name].append(capacity)

    def provisioning(self, storage_class: StorageClass) -> Provisioning:
        terms = storage_class.allowed_topologies
        capacities = sorted(self._capacities[storage_class.name], key=lambda each: each.name)
        return Provisioning(
            storage_class,
            tuple(_topologies(terms)) if terms else None,
            self._tracks_capacity(storage_class.provisioner),
            LabelIndex((capacity, required_label_of(capacity.selector)) for capacity in capacities)
            if self._snapshot.read(CSIStorageCapacity)
            else None,
        )

    def _tracks_capacity(self, provisioner: str) -> bool | None:
        # A CSIDriver has the name of a host. A provisioner with a slash is of another kind.
        if not self._snapshot.read(CSIDriver) and "/" not in provisioner:
            return None
        driver = self._snapshot.get(CSIDriver, provisioner)
        return driver is not None and bool(driver.spec.storage_capacity)


def _topologies(terms: tuple[TopologySelectorTerm, ...]) -> Iterator[tuple[Requirement, ...]]:
    for term in terms:
        try:
            parsed = tuple(Requirement(e.key, IN, e.values) for e in term.match_label_expressions)
        except SelectorError:
            continue
        if parsed:
            yield parsed


def _parse_capacity(stored: CSIStorageCapacity) -> StorageCapacity | None:
    """Parse a CSIStorageCapacity, or return None if no node can use it."""
    largest = stored.capacity if stored.maximum_volume_size is None else stored.maximum_volume_size
    if largest is None or stored.node_topology is None:
        return None
    try:
        selector = parse(stored.node_topology)
    except SelectorError:
        return None
    total = 0 if stored.capacity is None else to_whole_units(stored.capacity)
    return StorageCapacity(
        f"{stored.namespace}/{stored.name}", selector, to_whole_units(largest), total
    )


class WaitingClaim(Record):
    """A claim that gets its volume once the pod has a node."""

    key: str
    """The claim's key, "namespace/name"."""
    storage_class: str
    size_nano: int
    """The requested size in units of 10^-9 bytes, for exact comparisons."""
    size_bytes: int
    sized: bool
    """Whether the claim requests a size at all."""
    selected_node: str | None
    """The node for which a volume is already being provisioned."""
    matches: Matches | None
    """The existing volumes that match the claim; None if the snapshot has no PersistentVolumes."""
    provisioning: Provisioning
    error: str = ""
    """Upstream's error message if the claim's selector is invalid, otherwise empty."""


@dataclass
class ChosenVolumes:
    """The existing and new volumes that a pod's unbound claims would get on one node."""

    static: list[tuple[WaitingClaim, StaticVolume]] = field(default_factory=list)
    provisioned: list[tuple[WaitingClaim, StorageCapacity | None]] = field(default_factory=list)


def waiting_claims(
    claims: list[tuple[PersistentVolumeClaim, StorageClass]], snapshot: Snapshot, minor: int
) -> Iterator[WaitingClaim]:
    """Yield the WaitForFirstConsumer claims, each with the volumes that it could get."""
    if not claims:
        return
    read = snapshot.read(PersistentVolume)
    finder = MatchFinder(snapshot.all(PersistentVolume).values(), minor) if read else None
    provisioners = _Provisioners(snapshot)
    for claim, storage_class in claims:
        matches: Matches | None = None
        error = ""
        try:
            matches = finder.matches(claim) if finder is not None else None
        except SelectorError as refused:
            error = str(refused)
        requests = claim.spec.resources.requests
        yield WaitingClaim(
            key=f"{claim.namespace}/{claim.name}",
            storage_class=storage_class_name(claim),
            size_nano=storage_nano(requests),
            size_bytes=storage_bytes(requests),
            sized=STORAGE in requests,
            selected_node=claim.metadata.annotations.get(SELECTED_NODE),
            matches=matches,
            provisioning=provisioners.provisioning(storage_class),
            error=error,
        )


def choose_volumes(
    claims: Sequence[WaitingClaim], node: NodeView
) -> tuple[list[Cause], ChosenVolumes]:
    """Choose a volume for each claim, assuming that the pod runs on this node.

    Returns the reasons why some claims get no volume, and the volumes chosen for the others. Raises
    SelectorError if a claim has an invalid selector.
    """
    chosen = ChosenVolumes()
    elsewhere: list[Cause] = [
        ProvisionedElsewhere(claim.key, claim.selected_node)
        for claim in claims
        if claim.selected_node is not None and claim.selected_node != node.name
    ]
    if elsewhere:
        return elsewhere, chosen
    to_provision = [claim for claim in claims if claim.selected_node is not None]
    to_match = [claim for claim in claims if claim.selected_node is None]
    taken: set[str] = set()
    for claim in sorted(to_match, key=lambda claim: claim.size_nano):
        if claim.error:
            raise SelectorError(claim.error)
        match = (
            claim.matches.volume_for_node(node.labels, taken) if claim.matches is not None else None
        )
        if match is None:
            to_provision.append(claim)
        else:
            taken.add(match.name)
            chosen.static.append((claim, match))
    return list(_provision_all(to_provision, node, chosen)), chosen


def _provision_all(
    claims: Iterable[WaitingClaim], node: NodeView, chosen: ChosenVolumes
) -> Iterator[Cause]:
    """Add a new volume for each claim to `chosen`, and yield why some claims get none.

    If the first claim that fails has run out of storage capacity, only such failures are yielded.
    Otherwise, only failures for other reasons are yielded. Claims that could not be checked are
    always reported.

    Upstream: checkVolumeProvisions, which stops at the first failure.
    """
    exhausted: bool | None = None
    for claim in claims:
        cause = _provision(claim, node, chosen)
        if cause is None:
            continue
        if cause.outcome is not FilterResult.NOT_CHECKED:
            kind = isinstance(cause, StorageExhausted)
            exhausted = kind if exhausted is None else exhausted
            if kind is not exhausted:
                continue
        yield cause


def _provision(claim: WaitingClaim, node: NodeView, chosen: ChosenVolumes) -> Cause | None:
    """Add a new volume for the claim to `chosen`, or return why none can be provisioned."""
    offer = claim.provisioning
    unread_volumes = claim.matches is None and claim.selected_node is None
    if not offer.possible or not offer.allows(node.labels):
        if unread_volumes:
            return SnapshotLacks("PersistentVolume", f"volumes of class {claim.storage_class}")
        return _not_allowed(claim, node) if offer.possible else _no_match(claim)
    if not claim.sized or offer.tracks_capacity is False:
        chosen.provisioned.append((claim, None))
        return None
    capacities = offer.capacities_for(node.labels)
    enough = next((c for c in capacities if c.largest_bytes >= claim.size_bytes), None)
    if enough is not None:
        chosen.provisioned.append((claim, enough))
        return None
    if offer.tracks_capacity is None:
        what = f"whether {offer.storage_class.provisioner} tracks its capacity"
        return SnapshotLacks("CSIDriver", what)
    if offer.capacities is None:
        return SnapshotLacks("CSIStorageCapacity", f"capacity of class {claim.storage_class}")
    if unread_volumes:
        return SnapshotLacks("PersistentVolume", f"volumes of class {claim.storage_class}")
    largest = max((c.largest_bytes for c in capacities), default=0)
    size = claim.size_bytes
    return StorageExhausted(claim.key, claim.storage_class, size, largest, len(capacities))


def _no_match(claim: WaitingClaim) -> NoVolumeToBind:
    matches = claim.matches
    return NoVolumeToBind(
        claim.key,
        claim.storage_class,
        claim.size_bytes,
        volumes=matches.of_class if matches is not None else 0,
        suitable=len(matches.free) if matches is not None else 0,
        reserved=matches.reserved[0].name if matches is not None and matches.reserved else "",
    )


def _not_allowed(claim: WaitingClaim, node: NodeView) -> TopologyNotAllowed:
    terms = claim.provisioning.topologies or ()
    keys = sorted({requirement.key for term in terms for requirement in term})
    return TopologyNotAllowed(
        claim.key,
        claim.storage_class,
        tuple(" and ".join(str(requirement) for requirement in term) for term in terms),
        tuple(f"{key}={node.labels[key]}" for key in keys if key in node.labels),
    )
