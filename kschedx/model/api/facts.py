"""What kschedx knows about an object beyond its Kubernetes fields.

For example, a pod template may be a draft whose image a CI pipeline still fills in. Such a fact
travels with its object in `metadata.facts`. It is no part of the Kubernetes object: no manifest or
cluster can set it, and `as_document` leaves it out.

Facts count when objects are compared or hashed, so a template with other facts is another revision.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from kschedx.base.record import Record

if TYPE_CHECKING:
    from kschedx.model.api.pod_links import PodLinks
    from kschedx.model.api.saved_facts import (
        FieldOwners,
        LastChange,
        ManagerWrite,
        ReplicaGrowth,
        ScalerStatus,
        ScalingStep,
        TemplateFacts,
    )

FACTS_KEY: Final = "(facts)"
"""The key under which msgspec encodes the facts. No Kubernetes field or label has such a name."""


class Undecodable:
    """A type of field that msgspec refuses to fill from JSON or YAML, and does not look into."""

    __slots__ = ()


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

    # Facts that last for one run.

    is_draft: bool = False
    """Whether a CI pipeline may still fill in the image and the references of this template."""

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
