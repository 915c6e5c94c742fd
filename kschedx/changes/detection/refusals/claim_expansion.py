"""What becomes of a StatefulSet's existing claims when its volumeClaimTemplates change."""

import re
from typing import Final, NamedTuple

from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.storage import (
    PersistentVolumeClaim,
    PersistentVolumeClaimTemplate,
    StorageClass,
)
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.claims import storage_bytes, storage_class_name
from kschedx.model.cluster.printed_commands import compact_json, kubectl
from kschedx.model.snapshot.snapshot import Snapshot


class ClaimExpansionPlan(NamedTuple):
    """The commands that give the existing claims their new size, and the rows on these claims."""

    rows: tuple[Row, ...] = ()
    commands: tuple[str, ...] = ()


_NEVER_SHRINKS: Final = Row(Label.HARM, "an expanded volume cannot shrink again")


def expansion_of(old: Rollable, new: Rollable, cluster: Snapshot) -> ClaimExpansionPlan:
    """Return how to expand the claims. A larger template only applies to those of new replicas."""
    sizes = {each.metadata.name: _size(each) for each in old.claim_templates}
    grown = [t for t in new.claim_templates if _size(t) > sizes.get(t.metadata.name, _size(t))]
    if not grown:
        return _note("existing claims stay as they are") if sizes else ClaimExpansionPlan()
    commands = []
    for template in grown:
        claims = _claims_from(template, old, cluster)
        small = [claim for claim in claims if _size(claim) < _size(template)]
        classes = [cluster.get(StorageClass, storage_class_name(claim)) for claim in small]
        for each in filter(None, classes):
            is_known = each.allow_volume_expansion is not None or not cluster.may_lack_fields
            if is_known and not each.allow_volume_expansion:
                why = f"StorageClass {each.name} does not allow expansion"
                return _note(f"existing claims keep their size: {why}")
        is_bound = all(claim.status.phase == "Bound" for claim in small)
        if not (claims and is_bound and all(c and c.allow_volume_expansion for c in classes)):
            return _note("expand each existing claim too, if its StorageClass allows that")
        if small:
            requests = {"storage": template.spec.resources.requests["storage"]}
            patch = compact_json({"spec": {"resources": {"requests": requests}}})
            names = sorted(claim.name for claim in small)
            commands.append(kubectl("patch", "pvc", *names, "-n", old.namespace, "-p", patch))
    if not commands:
        return _note("the existing claims have the new size already")
    return ClaimExpansionPlan(
        (_NEVER_SHRINKS, Row(Label.NOTE, "the expansion is not simulated")), tuple(commands)
    )


def _note(text: str) -> ClaimExpansionPlan:
    return ClaimExpansionPlan((Row(Label.NOTE, text),))


def _size(claim: PersistentVolumeClaim | PersistentVolumeClaimTemplate) -> int:
    return storage_bytes(claim.spec.resources.requests)


def _claims_from(
    template: PersistentVolumeClaimTemplate, owner: Rollable, cluster: Snapshot
) -> list[PersistentVolumeClaim]:
    key = re.escape(f"{owner.namespace}/{template.metadata.name}-{owner.name}-") + r"\d+"
    return [c for name, c in cluster.all(PersistentVolumeClaim).items() if re.fullmatch(key, name)]
