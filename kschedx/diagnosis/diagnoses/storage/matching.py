"""Explains why the existing PersistentVolumes do not match a claim.

If a claim stays unbound although there are volumes, the answer names the volume that is closest to
matching and says what differs, as in "the nearest volume, pv-1, has 5Gi, but the claim needs 10Gi".
"""

from collections.abc import Iterator
from operator import itemgetter
from typing import Any

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import join_few_names, join_names
from kschedx.diagnosis.diagnoses.nodes.labels import find_label_correction, unmet_labels
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.predicates import describe_requirement
from kschedx.model.api.quantity import STORAGE, format_amounts
from kschedx.model.api.selectors import IN, parse_label_selector
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import storage_bytes, storage_class_name, volume_class
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.causes.placement import FailedRequirement
from kschedx.rows.row import Label, Row

Difference = tuple[str, dict[str, Any]]
"""One reason why a volume does not match a claim: a phrase, and its values for JSON output."""


def nearest_volumes(
    claim: PersistentVolumeClaim, snapshot: Snapshot
) -> list[tuple[PersistentVolume, list[Difference]]]:
    """Return the volumes that do not match the claim, with their differences, the nearest first.

    Volumes with fewer differences come first, and each unmet label counts as one. Ties go to a
    volume that is not Bound, and then to a volume that only lacks labels.

    Volumes of another class come last. They are left out if anything else differs, apart from the
    phase Released.
    """
    ranked = []
    for volume in snapshot.all(PersistentVolume).values():
        reasons = list(volume_differences(claim, volume))
        if not reasons:
            continue
        has_other_class = volume_class(volume) != storage_class_name(claim)
        allowed_with_other_class = 2 if volume.status.phase == "Released" else 1
        if has_other_class and len(reasons) != allowed_with_other_class:
            continue
        # `reasons` has a single entry for all unmet labels.
        further_labels = max(0, len(unmet_labels(claim.spec.selector, volume.labels)) - 1)
        rank = (
            has_other_class,
            len(reasons) + further_labels,
            volume.status.phase == "Bound",
            not labels_to_add(claim, volume),
            volume.name,
        )
        ranked.append((rank, volume, reasons))
    return [(volume, reasons) for _, volume, reasons in sorted(ranked, key=itemgetter(0))]


def nearest_volume_rows(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Row]:
    """Yield up to two differences of the volume that is closest to matching, if there is one."""
    nearest = nearest_volumes(claim, evidence.snapshot)
    if not nearest:
        return
    volume, reasons = nearest[0]
    phrases = [phrase for phrase, _ in reasons]
    yield Row(Label.FOUND, f"the nearest volume, {volume.name}, {phrases[0]}")
    if len(phrases) > 1:
        yield Row(Label.FOUND, f"that volume also {phrases[1]}")


def first_volume_difference(claim: PersistentVolumeClaim, volume: PersistentVolume) -> str:
    """Return the first reason why the volume does not match the claim, or "" if it matches."""
    return next((text for text, _ in volume_differences(claim, volume)), "")


def labels_to_add(claim: PersistentVolumeClaim, volume: PersistentVolume) -> tuple[str, ...]:
    """Return the labels, as "key=value", that would make the volume match the claim.

    The result is empty if labels are not the only difference, or if one of them should not be set.
    """
    unmet = unmet_labels(claim.spec.selector, volume.labels)
    if not all(map(_may_set_label, unmet)):
        return ()
    if len(list(volume_differences(claim, volume))) != 1:
        return ()
    return tuple(f"{requirement.key}={requirement.values[0]}" for requirement in unmet)


def _may_set_label(requirement: FailedRequirement) -> bool:
    """Return whether the volume may be given the first value that the requirement asks for."""
    if requirement.operator != IN:
        return False
    if requirement.found is None:
        return True
    # Overwrite only a misspelt value. Any other value marks the volume as someone else's.
    return bool(likely_intended_name(requirement.found, requirement.values[:1]))


def volume_differences(
    claim: PersistentVolumeClaim, volume: PersistentVolume
) -> Iterator[Difference]:
    """Yield the reasons why a volume does not match the claim.

    Each phrase continues a sentence that begins with the volume's name.
    """
    claim_ref = volume.spec.claim_ref
    phase = volume.status.phase
    if claim_ref is not None:
        holder_key = f"{claim_ref.namespace}/{claim_ref.name}"
        holder_name = relative_name(holder_key, claim.namespace)
        holder_facts = {"held_by_claim": holder_key}
        if phase == "Released":
            yield (
                f"is Released, and still reserved for the former claim {holder_name}",
                holder_facts,
            )
        elif holder_key != key_of(claim):
            yield f"belongs to claim {holder_name}", holder_facts

    mode = volume.spec.volume_mode or "Filesystem"
    wanted_mode = claim.spec.volume_mode or "Filesystem"
    if mode != wanted_mode:
        mode_facts = {"volume_mode": mode, "wanted_volume_mode": wanted_mode}
        yield f"has volumeMode {mode}, but the claim needs {wanted_mode}", mode_facts

    missing = [
        access for access in claim.spec.access_modes if access not in volume.spec.access_modes
    ]
    if missing:
        yield f"lacks access mode {join_names(missing)}", {"missing_access_modes": missing}

    capacity_bytes = storage_bytes(volume.spec.capacity)
    wanted_bytes = storage_bytes(claim.spec.resources.requests)
    if capacity_bytes < wanted_bytes:
        capacity, wanted_size = format_amounts(STORAGE, capacity_bytes, wanted_bytes)
        size_facts = {"capacity_bytes": capacity_bytes, "wanted_bytes": wanted_bytes}
        yield f"has {capacity}, but the claim needs {wanted_size}", size_facts

    if claim_ref is None and phase not in ("", "Available"):
        yield f"is {phase}", {"phase": phase}

    if unmet := unmet_labels(claim.spec.selector, volume.labels):
        wanted_labels = join_few_names([describe_requirement(requirement) for requirement in unmet])
        labels = dict.fromkeys(_nearest_label(requirement, volume) for requirement in unmet)
        phrase = f"has {join_few_names(list(labels))}, but the claim selects {wanted_labels}"
        yield phrase, {"selector": str(parse_label_selector(claim.spec.selector))}

    class_name = volume_class(volume)
    if class_name != storage_class_name(claim):
        phrase = f"has the class {class_name}" if class_name else "has no class"
        yield phrase, {"storage_class": class_name}


def _nearest_label(unmet: FailedRequirement, volume: PersistentVolume) -> str:
    """Describe what the volume has instead of a required label, such as a similar key."""
    correction = find_label_correction(unmet, [volume])
    return (
        f"{correction.key}={volume.labels[correction.key]}"
        if correction
        else unmet.describe_node_label()
    )
