"""Works out what becomes of a StatefulSet's existing claims if its volumeClaimTemplates change.

The API server refuses such a change, so the user has to recreate the StatefulSet. Even then, a
larger template applies only to the claims of new replicas. This module gives the `kubectl patch
pvc` commands that grow the existing claims, or a note on why it cannot give any.
"""

import re
from typing import Final, NamedTuple

from kschedx.model.api.storage import (
    PersistentVolumeClaim,
    PersistentVolumeClaimTemplate,
    StorageClass,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.storage.claims import storage_bytes, storage_class_name
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row


class ClaimExpansionPlan(NamedTuple):
    """The commands that give the existing claims their new size, and notes on them for the user."""

    rows: tuple[Row, ...] = ()
    commands: tuple[CommandLine, ...] = ()


_NEVER_SHRINKS: Final = Row(Label.HARM, "an expanded volume cannot shrink again")


def plan_claim_expansion(old: Rollable, new: Rollable, cluster: Snapshot) -> ClaimExpansionPlan:
    """Return how to grow the claims of the workload `old` to the sizes in its version `new`.

    The plan has commands only if every claim that is too small is known to be expandable. It is
    empty if `old` has no volumeClaimTemplates.
    """
    old_sizes = {template.metadata.name: _size(template) for template in old.claim_templates}
    grown = []
    for template in new.claim_templates:
        size = _size(template)
        if size > old_sizes.get(template.metadata.name, size):  # a new template has no claims yet
            grown.append(template)
    if not grown:
        return (
            _plan_with_note("existing claims stay as they are")
            if old_sizes
            else ClaimExpansionPlan()
        )
    commands = []
    for template in grown:
        claims = _claims_from(template, old, cluster)
        too_small = [claim for claim in claims if _size(claim) < _size(template)]
        classes = [cluster.get(StorageClass, storage_class_name(claim)) for claim in too_small]
        for storage_class in filter(None, classes):
            # An absent allowVolumeExpansion means false, unless the input may omit the field.
            allows_expansion = storage_class.allow_volume_expansion
            is_known = allows_expansion is not None or not cluster.coverage.lacks(
                Omission.UNSAVED_FIELDS
            )
            if is_known and not allows_expansion:
                return _plan_with_note(
                    "existing claims keep their size: "
                    f"StorageClass {storage_class.name} does not allow expansion"
                )
        # The API server lets only a bound claim grow.
        are_bound = all(claim.status.phase == "Bound" for claim in too_small)
        are_expandable = all(
            storage_class and storage_class.allow_volume_expansion for storage_class in classes
        )
        if not (claims and are_bound and are_expandable):
            return _plan_with_note(
                "expand each existing claim too, if its StorageClass allows that"
            )
        if too_small:
            requests = {"storage": template.spec.resources.requests["storage"]}
            patch = compact_json({"spec": {"resources": {"requests": requests}}})
            names = sorted(claim.name for claim in too_small)
            commands.append(kubectl("patch", "pvc", *names, "-n", old.namespace, "-p", patch))
    if not commands:
        return _plan_with_note("the existing claims have the new size already")
    return ClaimExpansionPlan(
        (_NEVER_SHRINKS, Row(Label.NOTE, "the expansion is not simulated")), tuple(commands)
    )


def _plan_with_note(text: str) -> ClaimExpansionPlan:
    """Return a plan that has no commands, and only this note."""
    return ClaimExpansionPlan((Row(Label.NOTE, text),))


def _size(claim: PersistentVolumeClaim | PersistentVolumeClaimTemplate) -> int:
    return storage_bytes(claim.spec.resources.requests)


def _claims_from(
    template: PersistentVolumeClaimTemplate, owner: Rollable, cluster: Snapshot
) -> list[PersistentVolumeClaim]:
    """Return the existing claims that were made from one of the workload's templates."""
    # The StatefulSet controller names each claim TEMPLATE-STATEFULSET-ORDINAL.
    pattern = re.escape(f"{owner.namespace}/{template.metadata.name}-{owner.name}-") + r"\d+"
    claims = cluster.all(PersistentVolumeClaim)
    return [claim for key, claim in claims.items() if re.fullmatch(pattern, key)]
