"""What kschedx knows about an object beyond its Kubernetes fields.

For example, a pod template may be a draft whose image a CI pipeline still fills in. Such a fact
travels with its object in `metadata.facts`. It is no part of the Kubernetes object: no manifest or
cluster can set it, and `as_document` leaves it out.

Facts count when objects are compared or hashed. Between templates, `as_revision` keeps only those
that stand for a change.
"""

from __future__ import annotations

import enum
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.struct import Struct
lazy from kschedx.model.api.pod_links import PodLinks
lazy from kschedx.model.api.saved_facts import (
    FieldOwners,
    LastChange,
    ManagerWrite,
    Reference,
    ReplicaGrowth,
    RequiredObject,
    ScalerStatus,
    ScalingStep,
    StartSettings,
    TemplateFacts,
)

FACTS_KEY: Final = "(facts)"
"""The key under which msgspec encodes the facts. No Kubernetes field or label has such a name."""


class Undecodable:
    """A type of field that msgspec refuses to fill from JSON or YAML, and does not look into."""

    __slots__ = ()


class PodFact(Struct, frozen=True):
    """The base class of the facts that have parts of a pod, which itself has facts."""


class ManifestGap(enum.Enum):
    """What a manifest lacks that kschedx has made in place of a command's output."""

    VALUES_OF_DATA = enum.auto()
    """All but its name and the keys of its data, as for `kubectl create secret`."""
    UNREAD_FIELDS = enum.auto()
    """The fields that the input lacks of the pod or workload of which it is a copy."""
    VALUES_OF_SPEC = enum.auto()
    """The values in its spec: it is the outline of a last applied manifest."""


class RestoredRevision(Record):
    """The revision whose pod template a rollback has restored."""

    name: str
    fingerprint: str = ""
    """The hash of the templates as they were restored, by which a later edit shows."""


class UnknownFields(Record):
    """The fields of an operator's resource that the CRD which kschedx knows does not define."""

    paths: tuple[str, ...]
    values_hash: int
    """A hash of the fields, so that a change of their values shows."""


class ObjectFacts(Record, Undecodable, kw_only=True, omit_defaults=True):
    """The facts about one object or pod template. A default means that the fact does not apply."""

    # Facts that a snapshot file saves.

    original_version: str | None = None
    """The API version of a Kueue object that kschedx has converted to v1beta2."""
    kind_names: tuple[str, ...] = ()
    """The plural and the short names of the kind of an `OtherObject`."""
    writers: tuple[tuple[str, str], ...] = ()
    """Who has written a node's labels and annotations, as pairs of a domain and a field manager.

    ("example.com", "agent") means that "agent" has written a key that begins with "example.com/".
    """
    written_at: str | None = None
    """The time of a LimitRange's last change."""
    field_owners: FieldOwners | None = None
    """The tool that has applied an object of a snapshot file, and who owns which of its fields."""
    template: TemplateFacts | None = None
    """What a workload's pod template uses, and how it differs from the previous revision."""
    security_traits: frozenset[tuple[str, str]] | None = None
    """The rules of Pod Security that a pod spec breaks, and where. Read them with `traits_of`."""
    requirements: tuple[RequiredObject, ...] | None = None
    """The ConfigMaps and Secrets that a pod spec needs. Read them with `requirements_of`."""
    references: tuple[Reference, ...] | None = None
    """The fields that name those objects, if a snapshot file has them in place of the fields."""
    service_account: str | None = None
    """The ServiceAccount that a pod spec names. Read it with `service_account_of`."""
    start_settings: StartSettings | None = None
    """The probes and other start settings of a pod spec. Read them with `start_settings_of`."""
    unsaved_fields_digest: str | None = None
    """The digest of the fields of a revision's template that a snapshot file lacks."""
    growth: ReplicaGrowth | None = None
    """The last rise in a workload's replicas that is shown by other traces than events."""
    scaling_steps: tuple[ScalingStep, ...] = ()
    """The scaling events of a Deployment, whose text a snapshot file lacks."""
    last_change: LastChange | None = None
    """The last change of the limits in a ResourceQuota, a LimitRange or a namespace."""
    scaler_status: ScalerStatus | None = None
    """The metrics of a HorizontalPodAutoscaler, and when it last scaled."""
    later_writes: tuple[ManagerWrite, ...] = ()
    """The writes of a node's labels, taints or cordon since it has joined the cluster.

    An empty string in a write's `fields` means that the manager also owns other fields.
    """
    links: PodLinks | None = None
    """What a workload's pod spec says about other objects. Read it with `pod_links_of`."""

    # Facts that last for one run: those that make a pod template another revision.

    restart: str = ""
    """A word that stands for a restart of the template's pods. Another word is another restart."""
    changed_fields: tuple[str, ...] = ()
    """The changed fields of a template that its type lacks, such as `env`."""
    has_unseen_change: bool = False
    """Whether a template has changed in a field that OpenKruise cannot update in place."""
    pod_refusal: str = ""
    """Why the API server accepts a template, but refuses its pods."""

    # The other facts that last for one run. Pods inherit those of their template.

    is_draft: bool = False
    """Whether a CI pipeline may still fill in the image and the references of this template."""
    real_pod: PodFact | None = None
    """The pod that a server-side dry run has returned for a template. Use `real_pod_of`."""
    restored_revision: RestoredRevision | None = None
    possible_revision: str = ""
    """A revision whose template a written workload has as far as the incomplete input shows."""
    additions: tuple[PodFact, ...] = ()
    """What admission has added to a simulated pod. Read it with `additions_of`."""
    has_unknown_driver: bool = False
    """Whether the provisioner of a simulated volume may or may not be a CSI driver."""
    unknown_fields: UnknownFields | None = None
    inherited_options: tuple[str, ...] = ()
    """The options, such as "Prune=false", that only a rendered object's deployer states.

    That is its Argo CD Application or its Flux Kustomization.
    """
    gap: ManifestGap | None = None
    """What the manifest of a request lacks. A stored object has no gap."""

    @property
    def of_revision(self) -> ObjectFacts:
        """Only the facts that make a pod template another revision."""
        return ObjectFacts(
            restart=self.restart,
            changed_fields=self.changed_fields,
            has_unseen_change=self.has_unseen_change,
            pod_refusal=self.pod_refusal,
        )

    @property
    def found_on_reading(self) -> ObjectFacts:
        """Only the facts that stand for parts of the input which are dropped when it is read."""
        if self is NO_FACTS:
            return self
        kept = ObjectFacts(
            original_version=self.original_version,
            kind_names=self.kind_names,
            writers=self.writers,
            written_at=self.written_at,
        )
        return NO_FACTS if kept == NO_FACTS else kept


NO_FACTS: Final = ObjectFacts()
"""The facts of most objects. All of them share this one value."""
