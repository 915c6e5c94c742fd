"""Tracks the revisions of a pod template, for controllers that label each pod with its revision.

A simulated StatefulSet, DaemonSet or CloneSet tells its old pods from its new ones by the label
`controller-revision-hash`. The known revisions come from the ControllerRevisions that were read
from the cluster, and a simulated change of the template adds another.

Upstream: pkg/controller/history/controller_history.go (v1.35.4).
Differences: old revisions are never removed.
"""

from collections.abc import Sequence
from typing import Self

from kschedx.base.record import Record, field, replace
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.revision import ControllerRevision, Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.cluster.workloads.rollbacks import restored_revision, revision_named
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.controllers.templates import template_hash
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


class Revisions(Record):
    """A StatefulSet's or DaemonSet's revisions, by name."""

    current_revision: str
    """The revision that the pods had before the rollout under way; else `update_revision`."""
    update_revision: str
    """The newest revision, to which a rollout updates the pods."""
    templates: dict[str, PodTemplate] = field(default_factory=dict)
    """The pod template of each revision whose template is known."""

    def with_template(self, name: str, template: PodTemplate) -> Self:
        """Return a copy in which `template` is the update revision, the one that new pods get.

        A revision that already has this template is reused. Otherwise one called `name` is added.
        """
        matching = [revision for revision, other in self.templates.items() if other == template]
        if matching:
            # Several revisions can look equal, if they differ only in fields that were not read.
            # If the update revision is among them, the template has not changed.
            return (
                self
                if self.update_revision in matching
                else replace(self, update_revision=matching[0])
            )
        return replace(self, update_revision=name, templates={**self.templates, name: template})

    def with_update_completed(self) -> Self:
        """Return the revisions as they are after a completed rollout."""
        return replace(self, current_revision=self.update_revision)


class RevisionController[R: Rollable](Controller[R]):
    """Base of the controllers that tell old pods from new ones by a revision label."""

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        self.revisions: Revisions | None = None
        """The workload's revisions; None before the first sync."""

    def history(self) -> list[ControllerRevision]:
        """Return the ControllerRevisions that the workload owns."""
        stored = self.world.snapshot.in_namespace(ControllerRevision, self.owner.namespace).values()
        return [revision for revision in stored if owner_of(revision.metadata) == self.owner]

    def name_of(self, revision: Revision) -> str:
        """Return the name of a stored revision in `Revisions`, which its pods have as a label."""
        return revision.name

    def initial_revisions(self, item: R) -> Revisions:
        """Return the workload's revisions in the snapshot, before any simulated change."""
        templates = {
            revision.name: revision.data.spec.template
            for revision in self.history()
            if revision.data.spec.template is not None
        }
        current, update = item.revision_names
        labels = sorted({live.revision for live in self.world.store.pods_of(self.owner)} - {""})
        if not update:
            # The workload's status names no revision. Take one from its pods, or else invent one.
            update = labels[-1] if labels else f"{item.name}-{template_hash(item.template)}"
        templates[update] = item.template
        return Revisions(current or update, update, templates)

    def record_revision(self, name: str) -> Revisions:
        """Make the workload's current template the revision that new pods get.

        If no revision has this template yet, one is created under `name`.
        """
        item = self.item
        revisions = self.revisions
        if revisions is None:
            # `item` may be changed already. The snapshot still has the workload as it was read.
            original = self.world.snapshot.get(type(item), key_of(item)) or item
            revisions = self.initial_revisions(original)
        if restored := revision_named(restored_revision(item), item, self.world.snapshot):
            templates = {**revisions.templates, self.name_of(restored): item.template}
            revisions = replace(revisions, templates=templates)
        self.revisions = revisions.with_template(name, item.template)
        return self.revisions

    def revision_of(self, live: LivePod) -> str:
        """Return the pod's revision. A pod without the label counts as the current revision."""
        if live.revision or self.revisions is None:
            return live.revision
        return self.revisions.current_revision

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        revisions = self.revisions
        if revisions is None:
            return pods
        return [live for live in pods if self.revision_of(live) == revisions.update_revision]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        revisions = self.revisions
        if revisions is None:
            return True
        return revisions.templates.get(self.revision_of(live)) == template

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        return "its update strategy is OnDelete" if healthy and not self.item.replaces_pods else ""
