"""Causes related to a pod's PersistentVolumeClaims, their volumes and their StorageClasses.

Each class is one reason why the scheduler's volume plugins reject a pod, such as a claim that does
not exist. `sentence` words the reason in full, `short_label` labels it in a table of nodes,
and `detail` is shown below that label. `Cause` in cause.py documents these methods.
"""

from collections.abc import Mapping, Sequence
from typing import Self

from kschedx.model.api.quantity import STORAGE, format_amounts, show_bytes
from kschedx.model.api.selectors import NodeSelectorTerm, NodeTerm, show_node_term
from kschedx.replay.engine.causes.cause import AnyClaimCause, Cause


class ClaimCause(AnyClaimCause):
    """Base class of the causes that concern one PersistentVolumeClaim of the pod."""

    claim_kind = "PersistentVolumeClaim"


class ClaimNotFound(ClaimCause):
    """The pod refers to a PersistentVolumeClaim that does not exist."""

    code = "claim-not-found"
    fixed_sentence = "{claim} does not exist"


class EphemeralClaimPending(ClaimCause):
    """The claim of a generic ephemeral volume has not been created yet."""

    code = "ephemeral-claim-pending"
    fixed_sentence = "{claim} of an ephemeral volume does not exist yet"


class ClaimOfAnotherPod(ClaimCause):
    """The claim for the pod's ephemeral volume already exists, but the pod does not own it."""

    code = "claim-of-another-pod"
    fixed_sentence = "{claim} exists but was not created for pod {pod}"
    pod: str
    """The pending pod's "namespace/name"."""


class ClaimLost(ClaimCause):
    """The claim is in phase Lost, because its PersistentVolume no longer exists."""

    code = "claim-lost"
    fixed_sentence = "{claim} is Lost: its PersistentVolume {volume} does not exist"
    volume: str


class ClaimBeingDeleted(ClaimCause):
    """The claim has a deletion timestamp."""

    code = "claim-being-deleted"
    fixed_sentence = "{claim} is being deleted"


class ClaimNotBound(ClaimCause):
    """The claim is not bound yet, and it does not use WaitForFirstConsumer binding."""

    code = "claim-not-bound"
    storage_class: str
    """The name of the claim's StorageClass; empty if it has none."""
    class_exists: bool
    volume: str = ""
    """The PersistentVolume that the claim names in `spec.volumeName`, if any."""

    def describe(self, claim: str) -> str:
        if self.volume:
            return f"{claim} requests PersistentVolume {self.volume} but is not bound to it yet"
        if not self.storage_class:
            return f"{claim} is not bound and has no StorageClass"
        if not self.class_exists:
            return f"{claim} is not bound: StorageClass {self.storage_class} does not exist"
        return (
            f"{claim} is not bound yet, although StorageClass {self.storage_class} "
            "binds immediately"
        )

    def pod_independent_sentence(self) -> str:
        if self.storage_class and not self.class_exists:
            return f"StorageClass {self.storage_class} does not exist"
        return self.sentence()

    def short_label(self) -> str:
        return f"claim {self.claim} is not bound"


def _join_with_or(terms: Sequence[str]) -> str:
    """Join alternatives with "or". Without any alternative, no node can match."""
    return " or ".join(terms) or "no node"


def _describe_node_labels(labels: Sequence[str]) -> str:
    """Describe the node's relevant labels, each given as "key=value"."""
    return f"the node has {', '.join(labels) or 'none of these labels'}"


class VolumeOutOfReach(ClaimCause):
    """The node cannot access the PersistentVolume that is bound to the pod's claim."""

    code = "volume-out-of-reach"
    internal_fields = ("terms",)
    volume: str
    wanted: tuple[str, ...]
    """The node affinity terms of the volume, as text; a node has to match one of them."""
    has: tuple[str, ...]
    """The node's labels that the volume's node affinity names, each as "key=value"."""
    terms: tuple[NodeSelectorTerm, ...] = ()
    """The terms of `wanted` as objects. Under CSI migration, they name the driver's zone label."""

    @classmethod
    def from_node(
        cls, claim: str, volume: str, terms: Sequence[NodeTerm], labels: Mapping[str, str]
    ) -> Self:
        """Create the cause for a node whose labels match none of the volume's affinity terms."""
        selector_terms = tuple(term.term for term in terms)
        keys = {expression.key for term in selector_terms for expression in term.match_expressions}
        return cls(
            claim,
            volume,
            wanted=tuple(show_node_term(term) for term in selector_terms),
            has=tuple(f"{key}={labels[key]}" for key in sorted(keys) if key in labels),
            terms=selector_terms,
        )

    def sentence(self) -> str:
        return f"{self.short_label()}, {_describe_node_labels(self.has)}"

    def short_label(self) -> str:
        return f"volume of claim {self.claim} is only accessible from {_join_with_or(self.wanted)}"

    def detail(self) -> str:
        return _describe_node_labels(self.has)


class BoundVolumeMissing(ClaimCause):
    """A claim is bound to a volume that does not exist."""

    code = "bound-volume-missing"
    volume: str

    def sentence(self) -> str:
        return f"PersistentVolume {self.volume} of claim {self.claim} does not exist"

    def short_label(self) -> str:
        return f"volume of claim {self.claim} does not exist"

    def detail(self) -> str:
        return f"PersistentVolume {self.volume}"


class ProvisionedElsewhere(ClaimCause):
    """The claim's volume is being provisioned for another node."""

    code = "provisioned-elsewhere"
    fixed_sentence = "the volume of {claim} is being provisioned for node {node}"
    node: str

    def short_label(self) -> str:
        return f"volume of claim {self.claim} is being provisioned for another node"

    def detail(self) -> str:
        return f"for node {self.node}"


class NoVolumeToBind(ClaimCause):
    """No PersistentVolume is available for the claim on this node.

    No existing volume is suitable, and the claim's StorageClass cannot provision a new one.
    """

    code = "no-volume-to-bind"
    storage_class: str
    size_bytes: int
    volumes: int
    """The number of PersistentVolumes of the claim's StorageClass."""
    suitable: int
    """The number of free PersistentVolumes that match the claim, on any node."""
    reserved: str = ""
    """The volume that is reserved for the claim, if any."""

    def describe(self, claim: str) -> str:
        needs = (
            f"{claim} needs a volume with {show_bytes(self.size_bytes)} "
            f"of class {self.storage_class}"
        )
        if self.reserved:
            return f"{needs}, but the node cannot access its PersistentVolume {self.reserved}"
        if self.suitable:
            return f"{needs}, 0 of {self.suitable} matching volumes are available on the node"
        if self.volumes:
            return f"{needs}, 0 of {self.volumes} match and are free"
        return f"{needs}, which has no volumes"

    def short_label(self) -> str:
        return f"no volume for claim {self.claim}"


class TopologyNotAllowed(ClaimCause):
    """The node is outside the allowed topologies of the claim's StorageClass."""

    code = "storage-topology-not-allowed"
    storage_class: str
    wanted: tuple[str, ...]
    """The allowed topologies of the StorageClass; a node has to match one of them."""
    has: tuple[str, ...]
    """The node's labels that `allowedTopologies` names, each as "key=value"."""

    def sentence(self) -> str:
        return (
            f"StorageClass {self.storage_class} of claim {self.claim} provisions volumes only for "
            f"{_join_with_or(self.wanted)}, {_describe_node_labels(self.has)}"
        )

    def short_label(self) -> str:
        return (
            f"class {self.storage_class} provisions volumes only for {_join_with_or(self.wanted)}"
        )

    def detail(self) -> str:
        return f"claim {self.claim}, {_describe_node_labels(self.has)}"


class StorageExhausted(ClaimCause):
    """There is not enough storage capacity to provision the claim's volume for this node."""

    code = "storage-exhausted"
    storage_class: str
    size_bytes: int
    largest_bytes: int
    """The size of the largest volume that can still be provisioned for the node."""
    capacities: int
    """The number of CSIStorageCapacity objects that apply to the node."""

    def describe(self, claim: str) -> str:
        need, largest = format_amounts(STORAGE, self.size_bytes, self.largest_bytes)
        available = f"at most {largest} can be provisioned for the node"
        if not self.capacities:
            available = "no CSIStorageCapacity applies to the node"
        return f"{claim} needs {need} of class {self.storage_class}, {available}"

    def short_label(self) -> str:
        return f"not enough storage of class {self.storage_class}"

    def missing_amount(self) -> int:
        return self.size_bytes - self.largest_bytes


class ClaimWithoutName(Cause):
    """A volume of the pod refers to a PersistentVolumeClaim with an empty name."""

    code = "claim-without-name"
    fixed_sentence = "a volume of the pod refers to a claim without a name"


class ClaimWithoutClass(ClaimCause):
    """The claim is not bound and has no StorageClass that could provision a volume."""

    code = "claim-without-class"
    fixed_sentence = "{claim} has neither a volume nor a StorageClass"


class StorageClassNotFound(ClaimCause):
    """The claim's StorageClass does not exist."""

    code = "storage-class-not-found"
    fixed_sentence = "{claim} needs StorageClass {storage_class}, which does not exist"
    storage_class: str

    def pod_independent_sentence(self) -> str:
        return f"StorageClass {self.storage_class} does not exist"


class BindingModeNotSet(Cause):
    """The claim's StorageClass has no volumeBindingMode."""

    code = "binding-mode-not-set"
    fixed_sentence = "StorageClass {storage_class} has no volumeBindingMode"
    storage_class: str


class ClaimWithoutVolume(ClaimCause):
    """The PersistentVolumeClaim has no volume yet."""

    code = "claim-without-volume"
    fixed_sentence = "{claim} has no volume yet"


class VolumeNotFound(ClaimCause):
    """The PersistentVolume that the claim refers to does not exist."""

    code = "volume-not-found"
    fixed_sentence = "{claim} is bound to PersistentVolume {volume}, which does not exist"
    volume: str


class VolumeInOtherZone(ClaimCause):
    """The node does not match a zone or region label of the claim's volume."""

    code = "volume-in-other-zone"
    volume: str
    label: str
    """The key of the volume's zone or region label, such as "topology.kubernetes.io/zone"."""
    wanted: tuple[str, ...]
    """The zones or regions that the volume's label allows, sorted."""
    has: str | None
    """The node's value for the zone or region label; None if the node lacks the label."""

    def sentence(self) -> str:
        return (
            f"PersistentVolume {self.volume} of claim {self.claim} requires {self.label} "
            f"{_join_with_or(self.wanted)}, {self._node_label_clause}"
        )

    @property
    def _node_label_clause(self) -> str:
        return "the node has no such label" if self.has is None else f"the node has {self.has}"

    def short_label(self) -> str:
        return f"volume of claim {self.claim} requires {self.label} {_join_with_or(self.wanted)}"

    def detail(self) -> str:
        return f"PersistentVolume {self.volume}, {self._node_label_clause}"
