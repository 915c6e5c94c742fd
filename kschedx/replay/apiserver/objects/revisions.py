"""The pod templates that each workload has had: in the cluster, and after each simulated request.

A script may change a Deployment and then run `kubectl rollout undo`, and a manifest may revert an
earlier release. In both cases, the controller takes an old revision back. kschedx's typed templates
lack fields such as `env`, so whether a new template equals an earlier one is decided here, with all
that is known of both. A "digest" stands for the fields that a snapshot file does not save.
"""

import copy
from collections.abc import Callable, Iterator

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import with_facts
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.revisions import (
    is_of_revision,
    revision_number,
    revisions_of,
    template_of_revision,
)
from kschedx.model.cluster.workloads.rollbacks import (
    digest_of_revision,
    has_saved_fields_of,
    restored_revision,
    revision_named,
    rolled_back_to,
    without_revision_mark,
)
from kschedx.model.snapshot.admission.field_owners import saved_owners
from kschedx.model.snapshot.admission.stored_template import changed_fields
from kschedx.model.snapshot.admission.unread_fields import (
    with_unread_fields_of,
)
from kschedx.model.snapshot.admission.unsaved_fields import digest_of_unsaved_fields
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.method import ApplyMode
from kschedx.replay.apiserver.objects.documents import add_start_settings
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal


class _Version(Record):
    """A workload's pod template at one time: as plain values, and in the typed workload."""

    template: Value
    item: Workload
    digest: str | None = None
    """The digest of the template's unsaved fields; None if it is unknown or was not needed."""


class RevisionTemplate(Record):
    """A template that `kubectl rollout undo` can restore, with all its known fields."""

    values: Value
    revision: str = ""
    """The revision's name if the input lacks some fields of its template. It stands for them."""

    def is_same_as(self, template: Value) -> bool:
        return not (self.revision or changed_fields(self.values, template))


class Revisions:
    """The history of each workload's pod template. `first` is the cluster before all requests."""

    def __init__(self, first: Snapshot) -> None:
        self._first = first
        self._versions: dict[ObjectName, tuple[_Version, ...]] = {}
        """For each updated workload, its version before the first update and the later ones."""

    def copy(self) -> Revisions:
        other = copy.copy(self)
        other._versions = dict(self._versions)
        return other

    def forget(self, name: ObjectName) -> None:
        self._versions.pop(name, None)

    def templates_by_revision(self, item: Workload) -> dict[int, RevisionTemplate]:
        """Return the templates that `kubectl rollout undo` can choose from, by revision number."""
        revisions = self._stored_revisions(item)
        numbers = {
            revision.name: revision_number(revision) or position
            for position, revision in enumerate(reversed(revisions), 1)  # the oldest first
        }
        templates = {numbers[revision.name]: self._template_of(revision) for revision in revisions}

        versions = self._versions.get(ObjectName.of(item), ())
        if templates:
            versions = versions[1:]  # The first version is among the cluster's revisions.
        for version in versions:
            number = max(templates, default=0) + 1
            # A controller reuses the revision of an equal template, and gives it the next number.
            name = self._name_of_stored_revision(version.item)
            if name in numbers:
                templates[number] = templates.pop(numbers[name])
                numbers[name] = number
                continue
            templates = {
                old_number: template
                for old_number, template in templates.items()
                if not template.is_same_as(version.template)
            }
            templates[number] = RevisionTemplate(version.template)
        return templates

    def is_in_use(self, item: Workload, template: RevisionTemplate, now: Snapshot) -> bool:
        """Return whether a template of `templates_by_revision` is of a revision with pods `now`.

        No controller deletes such a revision, whatever the workload's revisionHistoryLimit is.
        """
        pods = [pod for pod in pods_of(now, item) if not pod.terminating]
        return any(
            self._template_of(revision) == template
            and any(is_of_revision(pod, revision) for pod in pods)
            for revision in self._stored_revisions(item)
        )

    def _original(self, item: Workload) -> Workload | None:
        return self._first.get(type(item), key_of(item))

    def _stored_revisions(self, item: Workload) -> list[Revision]:
        """Return the revisions that the workload has before all requests, the newest first."""
        return revisions_of(item, self._first) if self._original(item) else []

    def _current_revision(self, item: Workload) -> Revision | None:
        """Return the revision with the template that the workload has before all requests."""
        original = self._original(item)
        revisions = self._stored_revisions(item)
        if not (isinstance(original, Rollable) and revisions):
            return None
        # The template of a paused Deployment, for example, may have no revision yet.
        newest = revisions[0]
        is_unknown = not original.with_templates_in(newest).template.spec.containers
        return newest if is_unknown or has_saved_fields_of(original, newest, self._first) else None

    def _name_of_stored_revision(self, item: Workload) -> str:
        """Return the cluster's revision whose template a written workload has; empty if none."""
        original = self._original(item)
        is_original = original is not None and original.templates == item.templates
        current = self._current_revision(item) if is_original else None
        return current.name if current else restored_revision(item)

    def _template_of(self, revision: Revision) -> RevisionTemplate:
        """Return the template of a ReplicaSet or ControllerRevision."""
        template: Value = as_document(template_of_revision(revision))
        whole_spec = value_at(
            self._first.original_document(revision), f"{revision.spec_path}.template.spec"
        )
        if whole_spec:
            return RevisionTemplate(template | {"spec": whole_spec})
        add_start_settings(template.get("spec", {}), revision)
        return RevisionTemplate(template, revision.name)

    def add(
        self,
        old: Workload,
        new: Workload,
        proposal: Proposal,
        complete: Callable[[Workload], Workload],
    ) -> Workload:
        """Record the update of a workload from `old` to `new`, and return the workload to store.

        The typed template of the result equals an earlier one only if all fields are equal. If the
        template is new, the function `complete` is called to add kschedx's facts to it.
        """
        if new.templates == old.templates and proposal.is_fully_compared:
            return new
        name = ObjectName.of(new)
        old_template = value_at(proposal.before.document, "spec.template") or {}
        new_template = value_at(proposal.after.document, "spec.template") or {}
        if name not in self._versions:
            self._versions[name] = (_Version(old_template, old, self._digest_of(old)),)
        versions = self._versions[name]

        digest = self._digest_after(new, proposal, versions[-1])
        new, is_restored = self._matched_with_revisions(old, new, proposal, digest)
        if new.templates == old.templates:
            return new
        if is_restored:
            self._versions[name] = *versions, _Version(new_template, new, self._digest_of(new))
            return new
        new = complete(new)
        if not changed_fields(old_template, new_template):
            return new  # The documents lack the changed field. Only the last manifest has shown it.
        equal_versions = [
            version.item
            for version in versions
            if not changed_fields(version.template, new_template)
            and (None in (digest, version.digest) or digest == version.digest)
            and not restored_revision(version.item)  # `_equal_revisions` has decided about these
        ]
        if equal_versions:  # The update returns to a template that an earlier request has written.
            new = self._with_version(new, equal_versions[0])
        elif any(version.item.templates == new.templates for version in versions):
            # It differs from an earlier template only in fields that the typed form lacks.
            new = new.with_template_facts(changed_fields=(f"version {len(versions) + 1}",))
        self._versions[name] = *versions, _Version(new_template, new, digest)
        return new

    def _matched_with_revisions(
        self, old: Workload, item: Workload, proposal: Proposal, digest: str | None
    ) -> tuple[Workload, bool]:
        """Return a written workload, and whether it certainly has the template of a revision.

        If so, the result has that revision's own template. If it only may, a fact says so.
        """
        item = with_facts(item, possible_revision="")
        if not isinstance(item, Rollable):
            return item, False
        if item.templates != old.templates:
            item = without_revision_mark(item)
        for revision, is_certain in self._equal_revisions(item, proposal, digest):
            if is_certain:
                restored = self._with_revision(item, revision)
                if proposal.manifest is None and proposal.known_fields is Knowledge.SNAPSHOT_ONLY:
                    # The request has only some fields, and so does not show the revision's links.
                    is_current = revision is self._current_revision(item)
                    source = (is_current and self._original(item)) or revision
                    restored = with_facts(restored, links=source.metadata.facts.links)
                return restored, True
            # The request may as well leave the template as it is, which is no rollback.
            if revision.name != self._name_of_stored_revision(old):
                return with_facts(item, possible_revision=revision.name), False
        return item, False

    def _with_revision(self, item: Rollable, revision: Revision) -> Workload:
        """Return the workload with the template of one of the cluster's revisions."""
        original = self._original(item)
        if original is not None and revision is self._current_revision(item):
            return self._with_version(item, original)
        return rolled_back_to(item, revision, self._first)

    def _with_version(self, item: Workload, earlier: Workload) -> Workload:
        """Return the workload with the whole template of an earlier version of it."""
        return with_unread_fields_of(item.with_templates_of(earlier), earlier, self._first)

    def _has_history(self, item: Workload) -> bool:
        return isinstance(item, Rollable) and len(self._stored_revisions(item)) > 1

    def _digest_of(self, item: Workload) -> str | None:
        """Return the digest of a workload that has the template of one of the cluster's revisions.

        It is None if it is not known, or if the input has all fields and so makes it needless.
        """
        if not self._has_history(item) or self._first.has_all_fields(item):
            return None
        assert isinstance(item, Rollable)
        revision = revision_named(self._name_of_stored_revision(item), item, self._first)
        return digest_of_revision(revision, item, self._first) if revision else None

    def _digest_after(self, item: Workload, proposal: Proposal, last: _Version) -> str | None:
        """Return the digest of the template that a request writes; None if it is not known."""
        if not self._has_history(item):
            return None
        after = digest_of_unsaved_fields(item, proposal.after.document.get("spec"))
        if proposal.known_fields is not Knowledge.SNAPSHOT_ONLY:
            return after
        if proposal.manifest is not None:
            # An apply keeps the fields that others have set, such as with `kubectl set env`.
            is_all = proposal.has_all_fields and not saved_owners(item).has_unsaved_others
            return digest_of_unsaved_fields(item, proposal.manifest.get("spec")) if is_all else None
        # An edit such as `kubectl set image` leaves the unsaved fields as they are. But one that
        # removes something, such as a container, may take some of them along.
        before = digest_of_unsaved_fields(item, value_at(proposal.before.document, "spec"))
        removes = any(change.is_in_whole_item for change in proposal.changes())
        return last.digest if before == after and not removes else None

    def _equal_revisions(
        self, item: Rollable, proposal: Proposal, digest: str | None
    ) -> Iterator[tuple[Revision, bool]]:
        """Yield the cluster's revisions whose template a request may write, the newest first.

        Each comes with whether that is certain. `digest` is that of the written template.
        """
        if named := revision_named(proposal.intent.revision, item, self._first):
            yield named, True
            return
        for revision in self._stored_revisions(item) if self._has_history(item) else ():
            if has_saved_fields_of(item, revision, self._first):
                stored_digest = digest_of_revision(revision, item, self._first)
                if digest is not None and digest == stored_digest:
                    yield revision, True
                elif digest is None or stored_digest is None or _may_remove_more(proposal):
                    yield revision, False


def _may_remove_more(proposal: Proposal) -> bool:
    """Return whether an apply may remove fields of a dumped object that its merge has kept.

    A server-side apply goes by the managedFields, which kubectl leaves out of its dumps.
    """
    may_be_server_side = (
        proposal.manifest is not None and proposal.method.mode is not ApplyMode.CLIENT_SIDE
    )
    managed_fields = value_at(proposal.before.document, "metadata.managedFields")
    is_recorded = proposal.last_applied is not None or managed_fields
    is_from_dump = proposal.known_fields is Knowledge.WHOLE
    return is_from_dump and may_be_server_side and not is_recorded
