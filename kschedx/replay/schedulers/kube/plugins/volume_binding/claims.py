"""Checks whether a pod's PersistentVolumeClaims can have their volumes on a given node.

A bound claim already has its volume, and the node must satisfy that volume's node affinity
(`BoundClaims`). A "waiting" claim, whose StorageClass is WaitForFirstConsumer, needs an existing
volume that the node can use, or a new one that can be provisioned for it (`choose_volumes`). A
`SnapshotLacks` cause means that the result is unknown, because a kind of object was not read. Its
outcome is NOT_CHECKED; any other cause is a sure failure.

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
from kschedx.model.api.selectors import (
    IN,
    NodeTerm,
    Requirement,
    Selector,
    SelectorError,
    parse_label_selector,
)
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
from kschedx.model.cluster.storage.claims import (
    MatchingVolumes,
    StaticVolume,
    VolumeMatcher,
    parse_terms,
    satisfies_volume_affinity,
    storage_bytes,
    storage_class_name,
    storage_nano,
    volume_node_affinity,
)
from kschedx.model.cluster.views.label_index import LabelIndex, required_label_of
from kschedx.model.cluster.views.node_view import NodeView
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

_BIND_COMPLETED_ANNOTATION: Final = "pv.kubernetes.io/bind-completed"

Terms = tuple[NodeTerm, ...] | None
"""A volume's node affinity terms, of which a node must match one; None matches all nodes."""


class BoundVolume(Record):
    """An existing volume that a claim is bound to."""

    terms: Terms
    plugin: InTreePlugin | None = None
    """The in-tree volume plugin that a CSI driver may replace; None for other volumes."""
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
            handle_of(volume.spec, volume.labels)  # only to find out whether translation fails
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
        if not snapshot.was_read(PersistentVolume):
            return cls(key, name, SnapshotLacks.for_object("PersistentVolume", name))
        volume = snapshot.get(PersistentVolume, name)
        return cls(key, name, None if volume is None else BoundVolume.of(volume))


def is_bound(claim: PersistentVolumeClaim) -> bool:
    """Return whether the claim's binding to a volume is complete. Upstream: isPVCFullyBound."""
    return bool(claim.spec.volume_name) and _BIND_COMPLETED_ANNOTATION in claim.metadata.annotations


class BoundClaims(Record):
    """A pod's bound claims, with the CSINodes that show where in-tree plugins have migrated."""

    claims: Sequence[BoundClaim]
    csi_nodes: Mapping[str, CSINode] | None
    """The CSINodes by name; None if the snapshot does not include them."""
    release: Release

    def problems(self, node: NodeView) -> Iterator[Cause]:
        """Yield the reasons why the pod's bound claims cannot be used on the node.

        After the first failing claim, only claims that fail in the same way are reported. Raises
        TranslationError if upstream would fail to translate an in-tree volume to CSI.
        """
        first_failure: type[Cause] | None = None
        for claim in self.claims:
            # Upstream stops at the first rejection, so it never meets a later claim's error.
            cause = self._problem(claim, node, may_raise=first_failure is None)
            if cause is None:
                continue
            if cause.outcome is not FilterResult.NOT_CHECKED:
                first_failure = first_failure or type(cause)
                if type(cause) is not first_failure:
                    continue
            yield cause

    def _problem(self, claim: BoundClaim, node: NodeView, *, may_raise: bool) -> Cause | None:
        """Return why the node cannot use the claim's volume, or None if it can.

        If the volume cannot be translated to CSI, raise TranslationError if `may_raise` is true,
        and otherwise return None.
        """
        volume = claim.volume
        if volume is None:
            return BoundVolumeMissing(claim.key, claim.volume_name)
        if isinstance(volume, SnapshotLacks):
            return volume
        migrated = self._is_migrated(volume, node)
        if migrated is None:
            needed_for = (
                f"whether the plugin of {claim.volume_name} has migrated on node {node.name}"
            )
            return SnapshotLacks("CSINode", needed_for)
        if migrated and volume.error:
            if may_raise:
                raise TranslationError(volume.error)
            return None
        terms = volume.migrated_terms if migrated else volume.terms
        if terms is None or satisfies_volume_affinity(terms, node.labels):
            return None
        return VolumeOutOfReach.from_node(claim.key, claim.volume_name, terms, node.labels)

    def _is_migrated(self, volume: BoundVolume, node: NodeView) -> bool | None:
        """Return whether the volume's in-tree plugin has migrated to CSI on the node.

        Only a CSINode shows this. If the snapshot has no CSINodes, return None for "unknown". As an
        exception, return False if migration makes no difference to whether the node can use the
        volume.
        """
        if volume.plugin is None:
            return False
        if self.csi_nodes is not None:
            return migrated_on(volume.plugin, self.csi_nodes.get(node.name), self.release)
        if volume.error:
            return None
        usable_in_tree = satisfies_volume_affinity(volume.terms, node.labels)
        usable_migrated = satisfies_volume_affinity(volume.migrated_terms, node.labels)
        return False if usable_in_tree == usable_migrated else None


class StorageCapacity(Record):
    """A parsed CSIStorageCapacity: the storage that can still be provisioned for some nodes."""

    name: str
    """The key of the CSIStorageCapacity, "namespace/name"."""
    selector: Selector
    """Selects the nodes that can access the storage, by their labels."""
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
    def has_provisioner(self) -> bool:
        """Whether the class has a provisioner, and so can create new volumes at all."""
        return self.storage_class.provisioner not in ("", NO_PROVISIONER)

    def allows(self, labels: Mapping[str, str]) -> bool:
        """Return whether the class's allowedTopologies include a node with these labels."""
        return self.topologies is None or any(
            all(requirement.matches(labels) for requirement in term) for term in self.topologies
        )

    def capacities_for(self, labels: Mapping[str, str]) -> list[StorageCapacity]:
        """Return the capacities that a node with these labels can access, sorted by name."""
        if self.capacities is None:
            return []
        candidates = self.capacities.candidates(labels)
        return [capacity for capacity in candidates if capacity.selector.matches(labels)]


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
        topologies = tuple(_parse_topologies(terms)) if terms else None
        tracks_capacity = self._tracks_capacity(storage_class.provisioner)
        capacities = sorted(
            self._capacities[storage_class.name], key=lambda capacity: capacity.name
        )
        index: LabelIndex[StorageCapacity] | None = None
        if self._snapshot.was_read(CSIStorageCapacity):
            index = LabelIndex(
                (capacity, required_label_of(capacity.selector)) for capacity in capacities
            )
        return Provisioning(storage_class, topologies, tracks_capacity, index)

    def _tracks_capacity(self, provisioner: str) -> bool | None:
        """Return the `storageCapacity` setting of the provisioner's CSIDriver; None if unknown."""
        # A CSIDriver is named like a DNS host. A provisioner with a slash, such as
        # "rancher.io/local-path", cannot have one, even if the CSIDrivers were not read.
        if not self._snapshot.was_read(CSIDriver) and "/" not in provisioner:
            return None
        driver = self._snapshot.get(CSIDriver, provisioner)
        return driver is not None and bool(driver.spec.storage_capacity)


def _parse_topologies(terms: tuple[TopologySelectorTerm, ...]) -> Iterator[tuple[Requirement, ...]]:
    """Parse allowedTopologies. Empty and invalid terms match no node, and are left out."""
    for term in terms:
        try:
            requirements = tuple(
                Requirement(expression.key, IN, expression.values)
                for expression in term.match_label_expressions
            )
        except SelectorError:
            continue
        if requirements:
            yield requirements


def _parse_capacity(stored: CSIStorageCapacity) -> StorageCapacity | None:
    """Parse a CSIStorageCapacity, or return None if no node can use it."""
    largest = stored.capacity if stored.maximum_volume_size is None else stored.maximum_volume_size
    if largest is None or stored.node_topology is None:
        return None
    try:
        selector = parse_label_selector(stored.node_topology)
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
    has_size: bool
    """Whether the claim requests a size at all."""
    selected_node: str | None
    """The node for which a volume is already being provisioned; None if there is none yet."""
    matches: MatchingVolumes | None
    """The existing volumes that match the claim; None if the snapshot has no PersistentVolumes."""
    provisioning: Provisioning
    error: str = ""
    """Upstream's error message if the claim's selector is invalid, otherwise empty."""


@dataclass
class ChosenVolumes:
    """The existing and new volumes that a pod's unbound claims would get on one node."""

    static: list[tuple[WaitingClaim, StaticVolume]] = field(default_factory=list)
    """The claims that bind to an existing volume, each with that volume."""
    provisioned: list[tuple[WaitingClaim, StorageCapacity | None]] = field(default_factory=list)
    """The claims that get a new volume, each with the capacity it uses (None if not tracked)."""


def waiting_claims(
    claims: list[tuple[PersistentVolumeClaim, StorageClass]], snapshot: Snapshot, minor: int
) -> Iterator[WaitingClaim]:
    """Yield the WaitForFirstConsumer claims, each with the volumes that it could get."""
    if not claims:
        return
    has_volumes = snapshot.was_read(PersistentVolume)
    finder = VolumeMatcher(snapshot.all(PersistentVolume).values(), minor) if has_volumes else None
    provisioners = _Provisioners(snapshot)
    for claim, storage_class in claims:
        matches: MatchingVolumes | None = None
        error = ""
        try:
            matches = finder.matching_volumes(claim) if finder is not None else None
        except SelectorError as selector_error:
            error = str(selector_error)
        requests = claim.spec.resources.requests
        yield WaitingClaim(
            key=f"{claim.namespace}/{claim.name}",
            storage_class=storage_class_name(claim),
            size_nano=storage_nano(requests),
            size_bytes=storage_bytes(requests),
            has_size=STORAGE in requests,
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
    # Once provisioning has begun for a node, the claim ties the pod to that node.
    other_node_causes: list[Cause] = [
        ProvisionedElsewhere(claim.key, claim.selected_node)
        for claim in claims
        if claim.selected_node is not None and claim.selected_node != node.name
    ]
    if other_node_causes:
        return other_node_causes, chosen
    to_provision = [claim for claim in claims if claim.selected_node is not None]
    to_match = [claim for claim in claims if claim.selected_node is None]
    taken_volumes: set[str] = set()
    # Like upstream, match the smallest claims first. Those that find no volume need a new one.
    for claim in sorted(to_match, key=lambda claim: claim.size_nano):
        if claim.error:
            raise SelectorError(claim.error)
        match = (
            claim.matches.volume_for_node(node.labels, taken_volumes)
            if claim.matches is not None
            else None
        )
        if match is None:
            to_provision.append(claim)
        else:
            taken_volumes.add(match.name)
            chosen.static.append((claim, match))
    causes = list(_provision_all(to_provision, node, chosen))
    return causes, chosen


def _provision_all(
    claims: Iterable[WaitingClaim], node: NodeView, chosen: ChosenVolumes
) -> Iterator[Cause]:
    """Add a new volume for each claim to `chosen`, and yield why some claims get none.

    If the first claim that fails has run out of storage capacity, only such failures are yielded.
    Otherwise, only failures for other reasons are yielded. Claims that could not be checked are
    always reported.

    Upstream: checkVolumeProvisions, which stops at the first failure.
    """
    first_was_exhausted: bool | None = None
    for claim in claims:
        cause = _provision(claim, node, chosen)
        if cause is None:
            continue
        if cause.outcome is not FilterResult.NOT_CHECKED:
            is_exhausted = isinstance(cause, StorageExhausted)
            if first_was_exhausted is None:
                first_was_exhausted = is_exhausted
            elif is_exhausted is not first_was_exhausted:
                continue
        yield cause


def _provision(claim: WaitingClaim, node: NodeView, chosen: ChosenVolumes) -> Cause | None:
    """Add a new volume for the claim to `chosen`, or return why none can be provisioned."""
    provisioning = claim.provisioning
    # If PersistentVolumes were not read, an existing one might match, so no failure is certain.
    may_match_existing = claim.matches is None and claim.selected_node is None
    if not provisioning.has_provisioner or not provisioning.allows(node.labels):
        if may_match_existing:
            return SnapshotLacks("PersistentVolume", f"volumes of class {claim.storage_class}")
        return (
            _topology_cause(claim, node)
            if provisioning.has_provisioner
            else _no_volume_cause(claim)
        )
    if not claim.has_size or provisioning.tracks_capacity is False:  # surely no capacity check
        chosen.provisioned.append((claim, None))
        return None
    capacities = provisioning.capacities_for(node.labels)
    large_enough = next(
        (capacity for capacity in capacities if capacity.largest_bytes >= claim.size_bytes), None
    )
    if large_enough is not None:
        chosen.provisioned.append((claim, large_enough))
        return None
    # No known capacity is large enough. That is a failure only if the snapshot lacks nothing.
    if provisioning.tracks_capacity is None:
        needed_for = f"whether {provisioning.storage_class.provisioner} tracks its capacity"
        return SnapshotLacks("CSIDriver", needed_for)
    if provisioning.capacities is None:
        return SnapshotLacks("CSIStorageCapacity", f"capacity of class {claim.storage_class}")
    if may_match_existing:
        return SnapshotLacks("PersistentVolume", f"volumes of class {claim.storage_class}")
    largest = max((capacity.largest_bytes for capacity in capacities), default=0)
    size = claim.size_bytes
    return StorageExhausted(claim.key, claim.storage_class, size, largest, len(capacities))


def _no_volume_cause(claim: WaitingClaim) -> NoVolumeToBind:
    """Return the cause for a claim that finds no volume, and whose class cannot provision one."""
    matches = claim.matches
    return NoVolumeToBind(
        claim.key,
        claim.storage_class,
        claim.size_bytes,
        volumes=matches.class_volume_count if matches is not None else 0,
        suitable=len(matches.free) if matches is not None else 0,
        reserved=matches.reserved[0].name if matches is not None and matches.reserved else "",
    )


def _topology_cause(claim: WaitingClaim, node: NodeView) -> TopologyNotAllowed:
    """Return the cause for a node that is outside the allowedTopologies of the claim's class."""
    terms = claim.provisioning.topologies or ()
    keys = sorted({requirement.key for term in terms for requirement in term})
    return TopologyNotAllowed(
        claim.key,
        claim.storage_class,
        tuple(" and ".join(str(requirement) for requirement in term) for term in terms),
        tuple(f"{key}={node.labels[key]}" for key in keys if key in node.labels),
    )
