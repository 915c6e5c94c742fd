"""Gives a workload the pod template of one of its revisions again, and recognizes such a template.

After `kubectl rollout undo`, or a revert in git, a controller takes the old revision back, with
those of its pods that still run. That is how a rollback ends a deadlock. kschedx's typed templates
lack fields such as `env`, so two revisions may look the same. A restored template therefore names
its revision in a fact, by which the simulated controllers find it.
"""

from functools import partial

from kschedx.base.caching import cached_for_last
from kschedx.base.nested_values import value_at
from kschedx.model.api.change import as_revision, fingerprint
from kschedx.model.api.facts import RestoredRevision
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.quantity import canonical_quantity, to_nano
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.revisions import is_of_revision, revisions_of
from kschedx.model.snapshot.admission.stored_template import changed_fields
from kschedx.model.snapshot.admission.unread_fields import (
    with_saved_unread_fields,
    with_start_in_template,
    with_unread_fields_of,
    without_unread_fields,
)
from kschedx.model.snapshot.admission.unsaved_fields import digest_of_unsaved_fields
from kschedx.model.snapshot.allow_list import apply_allow_list, apply_older_allow_list
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def rolled_back_to[W: Rollable](workload: W, revision: Revision, snapshot: Snapshot) -> W:
    """Return the workload with the whole pod template of one of its revisions in `snapshot`."""
    # What is known of the newer template must not stand in for what is unknown of the older one.
    restored = without_unread_fields(workload.with_templates_in(revision))
    restored = with_facts(restored, template=None, possible_revision="")
    restored = with_unread_fields_of(restored, revision, snapshot)
    restored = with_start_in_template(restored, snapshot, is_draft=False)
    mark = RestoredRevision(revision.name, _fingerprint_of(restored))
    return restored.with_each_template(partial(with_facts, restored_revision=mark))


def without_revision_mark[W: Rollable](workload: W) -> W:
    """Return the workload without the fact by which `rolled_back_to` names a revision."""
    return workload.with_each_template(partial(with_facts, restored_revision=None))


def restored_revision(workload: Workload) -> str:
    """Return the name of the revision that `rolled_back_to` has restored; empty if there is none.

    It is also empty if the template was edited afterwards.
    """
    mark = workload.template.metadata.facts.restored_revision
    return mark.name if mark and mark.fingerprint == _fingerprint_of(workload) else ""


@cached_for_last
def _fingerprint_of(workload: Workload) -> str:
    return "".join(map(fingerprint, map(as_revision, workload.templates)))


def revision_named(name: str, workload: Workload, snapshot: Snapshot) -> Revision | None:
    """Return the revision of the workload with this name; None if there is none."""
    revisions = revisions_of(workload, snapshot) if name else ()
    return next((revision for revision in revisions if revision.name == name), None)


def has_ready_pod(revision: Revision, workload: Workload, snapshot: Snapshot) -> bool:
    """Return whether a Ready pod of the workload was made from this revision."""
    pods = pods_of(snapshot, workload)
    return any(pod.ready and is_of_revision(pod, revision) for pod in pods)


def returns_to_running_revision(item: Object, snapshot: Snapshot) -> bool:
    """Return whether a workload is rolled back to a revision that has a Ready pod in `snapshot`.

    That pod shows that the template's images exist and start, and that they have what they need.
    """
    if not isinstance(item, Workload):
        return False
    revision = revision_named(restored_revision(item), item, snapshot)
    return revision is not None and has_ready_pod(revision, item, snapshot)


def may_be_rolled_back(workload: Workload) -> bool:
    """Return whether a written workload has the template of an earlier revision, or may have."""
    return bool(workload.metadata.facts.possible_revision or restored_revision(workload))


def has_saved_fields_of(workload: Rollable, revision: Revision, snapshot: Snapshot) -> bool:
    """Return whether the workload's templates equal a revision's in all that a snapshot saves."""
    earlier = workload.with_templates_in(revision)
    is_restarted = bool(workload.template.metadata.facts.restart)
    # Most revisions differ in an image, which is much faster to compare than all fields.
    if is_restarted or _images(workload) != _images(earlier):
        return False
    if workload.group_size != earlier.group_size:
        return False
    trim = (
        apply_older_allow_list
        if snapshot.coverage.lacks(Omission.INJECTOR_ANNOTATIONS)
        else apply_allow_list
    )
    quantity = to_nano if workload.compares_amounts else canonical_quantity
    return not any(
        changed_fields(_comparable(trim(old)), _comparable(trim(new)), quantity)
        for old, new in zip(earlier.templates, workload.templates, strict=True)
    )


def _comparable(saved: PodTemplate) -> Value:
    """Return a saved template as plain values, without the mounts of which nothing is saved.

    Such mounts have no name, so that a merge with a manifest cannot remove them.
    """
    template: Value = as_document(saved)
    spec = template.get("spec", {})
    for container in (*spec.get("containers", ()), *spec.get("initContainers", ())):
        container["volumeMounts"] = [mount for mount in container.get("volumeMounts", ()) if mount]
    return template


def _images(workload: Workload) -> list[list[str]]:
    """Return the images of each pod template."""
    specs = (template.spec for template in workload.templates)
    return [[container.image for container in spec.containers] for spec in specs]


def digest_of_revision(revision: Revision, workload: Rollable, snapshot: Snapshot) -> str | None:
    """Return the digest of the revision's unsaved fields; None if the input does not show it."""
    original = snapshot.original_document(revision)
    if original is None:
        return revision.metadata.facts.unsaved_fields_digest
    own_annotations = workload.with_templates_in(revision).template.metadata.annotations
    added = revision.template.metadata.annotations.keys() - own_annotations.keys()
    return digest_of_unsaved_fields(workload, value_at(original, revision.spec_path), added)


def with_revisions_saved(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Give the revisions in `saved` what a rollback to each of them needs.

    `saved` is the reduced snapshot that will be written to a file, and `source` is the snapshot
    that it was made from. A workload with only one revision has nothing to roll back to.
    """
    changed = []
    for kind in ROLLED_OUT:
        for workload in source.all(kind).values():
            revisions = revisions_of(workload, source)
            for revision in revisions if len(revisions) > 1 else ():
                stored = saved.all(type(revision))[key_of(revision)]
                stored = with_saved_unread_fields(stored, revision, source)
                if digest := digest_of_revision(revision, workload, source):
                    stored = with_facts(stored, unsaved_fields_digest=digest)
                changed.append(stored)
    return saved.with_objects(changed)
