"""The comparison of a claim with the existing volumes that it does not match."""

from collections.abc import Iterator
from operator import itemgetter
from typing import Any

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import join_few_names, join_names
from kschedx.diagnosis.explain.diagnoses.nodes.labels import correction_of, unmet_labels
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_requirement
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.quantity import STORAGE, format_amounts
from kschedx.model.api.selectors import IN, parse
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.claims import storage_bytes, storage_class_name, volume_class
from kschedx.model.cluster.names import relative_name
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.causes.placement import FailedRequirement

Difference = tuple[str, dict[str, Any]]
"""One reason why a volume does not match a claim: a phrase, and its values for JSON output."""


def nearest_volumes(
    claim: PersistentVolumeClaim, snapshot: Snapshot
) -> list[tuple[PersistentVolume, list[Difference]]]:
    """Return the volumes that do not match the claim, with their differences, the nearest first.

    A volume of another class comes last, and only if nothing else differs but that it is Released.
    Each label counts as one difference. Among equals, an unused volume comes first, and then one
    that only lacks labels.
    """
    ranked = []
    for volume in snapshot.all(PersistentVolume).values():
        found = list(differences(claim, volume))
        foreign = volume_class(volume) != storage_class_name(claim)
        is_released = volume.status.phase == "Released"
        if found and (not foreign or len(found) == 1 + is_released):
            count = len(found) + len(unmet_labels(claim.spec.selector, volume.labels)[1:])
            rank = foreign, count, volume.status.phase == "Bound", not labels_to_add(claim, volume)
            ranked.append(((*rank, volume.name), volume, found))
    return [(volume, found) for _, volume, found in sorted(ranked, key=itemgetter(0))]


def nearest_rows(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Row]:
    """Yield up to two differences of the volume that is closest to matching, if there is one."""
    for volume, found in nearest_volumes(claim, evidence.snapshot)[:1]:
        yield Row(Label.FOUND, f"the nearest volume, {volume.name}, {found[0][0]}")
        yield from (Row(Label.FOUND, f"that volume also {text}") for text, _ in found[1:2])


def mismatch(claim: PersistentVolumeClaim, volume: PersistentVolume) -> str:
    """Return the first reason why the volume does not match the claim, or "" if it matches."""
    return next((text for text, _ in differences(claim, volume)), "")


def labels_to_add(claim: PersistentVolumeClaim, volume: PersistentVolume) -> tuple[str, ...]:
    """Return the labels, as "key=value", that would make the volume match without another change.

    Only a misspelt value is overwritten, because another one marks the volume as someone else's.
    """
    unmet = unmet_labels(claim.spec.selector, volume.labels)
    is_open = all(
        failure.operator == IN
        and (failure.found is None or likely_intended_name(failure.found, failure.values[:1]))
        for failure in unmet
    )
    alone = is_open and len(list(differences(claim, volume))) == 1
    return tuple(f"{failure.key}={failure.values[0]}" for failure in unmet if alone)


def differences(claim: PersistentVolumeClaim, volume: PersistentVolume) -> Iterator[Difference]:
    """Yield the reasons why a volume does not match the claim."""
    holder = volume.spec.claim_ref
    phase = volume.status.phase
    if holder is not None:
        other = f"{holder.namespace}/{holder.name}"
        name = relative_name(other, claim.namespace)
        held = {"held_by_claim": other}
        if phase == "Released":
            yield f"is Released, and still reserved for the former claim {name}", held
        elif other != key_of(claim):
            yield f"belongs to claim {name}", held
    mode = volume.spec.volume_mode or "Filesystem"
    wanted = claim.spec.volume_mode or "Filesystem"
    if mode != wanted:
        facts = {"volume_mode": mode, "wanted_volume_mode": wanted}
        yield f"has volumeMode {mode}, but the claim needs {wanted}", facts
    modes = [m for m in claim.spec.access_modes if m not in volume.spec.access_modes]
    if modes:
        yield f"lacks access mode {join_names(modes)}", {"missing_access_modes": modes}
    size = storage_bytes(volume.spec.capacity)
    need = storage_bytes(claim.spec.resources.requests)
    if size < need:
        has, needs = format_amounts(STORAGE, size, need)
        sizes = {"capacity_bytes": size, "wanted_bytes": need}
        yield f"has {has}, but the claim needs {needs}", sizes
    if holder is None and phase not in ("", "Available"):
        yield f"is {phase}", {"phase": phase}
    if unmet := unmet_labels(claim.spec.selector, volume.labels):
        wanted = join_few_names([describe_requirement(failure) for failure in unmet])
        has = join_few_names(
            list(dict.fromkeys(_nearest_label(failure, volume) for failure in unmet))
        )
        text = f"has {has}, but the claim selects {wanted}"
        yield text, {"selector": str(parse(claim.spec.selector))}
    if (name := volume_class(volume)) != storage_class_name(claim):
        yield f"has the class {name}" if name else "has no class", {"storage_class": name}


def _nearest_label(unmet: FailedRequirement, volume: PersistentVolume) -> str:
    meant = correction_of(unmet, [volume])
    return f"{meant.key}={volume.labels[meant.key]}" if meant else unmet.actual_label()
