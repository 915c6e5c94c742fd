"""The volumes that unbound WaitForFirstConsumer claims would get on a node.

Upstream: plugins/volumebinding/binder.go (v1.35.4), FindPodVolumes, findMatchingVolumes,
checkVolumeProvisions, hasEnoughCapacity; pkg/apis/core/v1/helper/helpers.go,
MatchTopologySelectorTerms.
Differences: all claims that fail for the same reason are reported, whereas upstream stops at the
first. If several CSIStorageCapacities are large enough, kschedx uses the first by name. Upstream
uses the first in its cache.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from kschedx.api.quantity import STORAGE, whole
from kschedx.api.record import Record
from kschedx.api.selectors import IN, Requirement, Selector, SelectorError, parse
from kschedx.api.storage import (
    NO_PROVISIONER,
    SELECTED_NODE,
    CSIDriver,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    TopologySelectorTerm,
)
from kschedx.cluster.claims import (
    Matches,
    MatchFinder,
    StaticVolume,
    class_of,
    storage_bytes,
    storage_nano,
)
from kschedx.cluster.label_index import LabelIndex, required_label_of
from kschedx.cluster.node_view import NodeView
from kschedx.engine.causes.cause import Cause, Outcome, SnapshotLacks
from kschedx.engine.causes.claims import (
    NoVolumeToBind,
    ProvisionedElsewhere,
    StorageExhausted,
    TopologyNotAllowed,
)
from kschedx.snapshot.snapshot import Snapshot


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
    total = 0 if stored.capacity is None else whole(stored.capacity)
    return StorageCapacity(f"{stored.namespace}/{stored.name}", selector, whole(largest), total)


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
            storage_class=class_of(claim),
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
        if cause.outcome is not Outcome.NOT_CHECKED:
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
