"""The pod templates that each workload has had: in the cluster, and after each simulated request.

A script may change a Deployment and then run `kubectl rollout undo`, so the simulation needs the
history of templates. It also needs to know whether a new template equals an earlier one. kschedx's
typed templates lack fields such as `env`, so that is decided here, on plain JSON values with all
known fields.
"""

import copy
from collections.abc import Callable

from kschedx.base.record import Record
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import CHANGED_FIELDS_ANNOTATION, Workload
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import revision_number, revisions_of, template_of_revision
from kschedx.model.snapshot.admission.stored_template import changed_fields
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot, key_of


class _Version(Record):
    """A workload's pod template at one time: as plain values, and in the typed workload."""

    template: Value
    item: Workload


class Revisions:
    """The history of each workload's pod template. `first` is the cluster before all requests."""

    def __init__(self, first: Snapshot) -> None:
        self._first = first
        self._versions: dict[ObjectName, tuple[_Version, ...]] = {}
        """For each updated workload, its version before the first update and the later ones."""

    def copy(self) -> "Revisions":
        other = copy.copy(self)
        other._versions = dict(self._versions)
        return other

    def forget(self, name: ObjectName) -> None:
        self._versions.pop(name, None)

    def templates_by_revision(self, item: Workload) -> dict[int, Value]:
        """Return the templates that `kubectl rollout undo` can choose from, by revision number."""
        original = self._first.get(type(item), key_of(item))
        revisions = revisions_of(original, self._first) if original else []
        sole_owner = original if len(revisions) == 1 else None
        templates: dict[int, Value] = {}
        for position, revision in enumerate(reversed(revisions), 1):  # the oldest first
            templates[revision_number(revision) or position] = self._template_of(
                revision, sole_owner
            )

        versions = self._versions.get(ObjectName.of(item), ())
        if templates:
            versions = versions[1:]  # The first version is among the cluster's revisions.
        for version in versions:
            number = max(templates, default=0) + 1
            # A controller reuses the revision of an equal template, and gives it the next number.
            templates = {
                old_number: template
                for old_number, template in templates.items()
                if changed_fields(template, version.template)
            }
            templates[number] = version.template
        return templates

    def _template_of(self, revision: Revision, owner: Workload | None) -> Value:
        """Return the template of a ReplicaSet or ControllerRevision, with all its known fields.

        `owner` is the workload if this is its only revision, and else None. Its template supplies
        the fields if the input does not have the revision in full.
        """
        path = "spec.template" if revision.owns_pods else "data.spec.template"
        typed_fields = as_document(template_of_revision(revision))
        original = self._first.original(revision) or (owner and self._first.original(owner))
        full_template = value_at(original, path)
        if value_at(full_template, "spec"):
            return dict(typed_fields | {"spec": full_template["spec"]})
        return dict(typed_fields)

    def add(
        self,
        old: Workload,
        new: Workload,
        documents: tuple[Value | None, Value],
        complete: Callable[[Workload], Workload],
    ) -> Workload:
        """Record the update of a workload from `old` to `new`, and return the workload to store.

        The typed template of the result equals an earlier one only if all fields are equal.
        `documents` are `old` and `new` as plain values. If the template changes, the function
        `complete` is called to add kschedx's annotations to it.
        """
        old_document, new_document = documents
        old_template = value_at(old_document, "spec.template") or {}
        new_template = value_at(new_document, "spec.template") or {}
        versions = self._versions.setdefault(ObjectName.of(new), (_Version(old_template, old),))
        if new.templates == old.templates:
            return new
        new = complete(new)
        if not changed_fields(old_template, new_template):
            return new  # The documents lack the changed field. Only the last manifest has shown it.
        equal_versions = [
            version for version in versions if not changed_fields(version.template, new_template)
        ]
        if equal_versions:  # The update returns to an earlier template.
            new = new.with_templates_of(equal_versions[0].item)
        elif any(version.item.templates == new.templates for version in versions):
            # It differs from an earlier template only in fields that the typed form lacks.
            new = new.with_template_annotation(
                CHANGED_FIELDS_ANNOTATION, f"version {len(versions) + 1}"
            )
        self._versions[ObjectName.of(new)] = *versions, _Version(new_template, new)
        return new
