"""Why a claim has no volume, as far as its events and the listed volumes and classes show it.

A text may list only some volumes and classes, so nothing here says that one does not exist.
"""

import re
from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.base.words import format_count, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.explain.diagnoses.storage.claims import claims_of
from kschedx.diagnosis.explain.diagnoses.storage.matching import differences
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.claims import (
    satisfies_volume_affinity,
    storage_class_name,
    volume_class,
    volume_node_affinity,
)
from kschedx.model.cluster.events import latest_event
from kschedx.model.cluster.statements import Origin
from kschedx.model.cluster.storage_classes import is_static
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.scheduler_advice import WAITS_FOR_CLAIM
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot

_REASONS: Final = ("ProvisioningFailed", "FailedBinding", "ExternalProvisioning")
_PROVISIONER: Final = r"external provisioner ['\"]([\w./-]+)"
_DECIDED_BY: Final = {
    "storage_class": unknown.CLAIM_CLASS,
    "volume_mode": unknown.VOLUME_MODE,
    "capacity_bytes": "spec.capacity.storage",
    "missing_access_modes": unknown.CLAIM_MODES,
}
"""For a fact of a difference, the field of the claim or the volume that it rests on."""


def shown_claims(evidence: Evidence) -> Iterator[ShownState]:
    """Yield the state of each unbound claim of a pod that waits for nothing else."""
    reported = quoted_reason(evidence.pod)
    if reported and not re.search(WAITS_FOR_CLAIM, reported):
        return
    for _, claim in claims_of(evidence.pod, evidence.snapshot):
        if claim.status.phase == "Pending":
            yield from shown_claim(claim, evidence)
    if beside := _claim_beside(evidence):
        doubt = Row(Label.UNSURE, "the input does not show that the pod uses this claim")
        for state in shown_claim(beside, evidence, "the claim in the input"):
            yield state._replace(rows=(*state.rows, doubt))


def _claim_beside(evidence: Evidence) -> PersistentVolumeClaim | None:
    """Return the only failing claim of a text, if that leaves out the volumes of its only pod."""
    snapshot = evidence.snapshot
    pod = evidence.pod
    is_open = unknown.VOLUMES in snapshot.unknown_fields_of(pod) and not pod.spec.volumes
    if not is_open or pod.spec.node_name or len(snapshot.all(Pod)) > 1:
        return None
    failing = [
        claim
        for claim in snapshot.all(PersistentVolumeClaim).values()
        if claim.namespace == pod.namespace and claim.status.phase == "Pending"
        if latest_event(snapshot, claim, *_REASONS)
    ]
    return failing[0] if len(failing) == 1 else None


def shown_claim(
    claim: PersistentVolumeClaim, evidence: Evidence, subject: str = ""
) -> Iterator[ShownState]:
    """Yield what the input shows about an unbound claim, if that is more than its phase."""
    snapshot = evidence.snapshot
    name = storage_class_name(claim)
    subject = subject or f"its claim {claim.name}"
    event = latest_event(snapshot, claim, *_REASONS)
    reported = [Row.of(Label.REPORTED, event.summary(evidence.cluster.calendar))] if event else []
    origin = event.source if event else Origin.of(claim, unknown.PHASE)
    missing = event and event.phrase(Meaning.MISSING_CLASS)
    storage_class = snapshot.get(StorageClass, name)
    is_known = unknown.CLAIM_CLASS not in snapshot.unknown_fields_of(claim)
    # Volumes that are created by hand need only the name of a class, not the object.
    has_volumes = name in map(volume_class, snapshot.all(PersistentVolume).values())
    is_by_hand = is_static(storage_class) if storage_class else _lacks_volume(evidence)
    nearest = list(_nearest_rows(claim, evidence))
    shown = partial(ShownState, origin=origin, claim=claim)
    around = (*reported, *_class_rows(snapshot), *nearest)
    if event and (named := re.search(_PROVISIONER, event.text)):
        why = f"{subject} waits for the provisioner {named[1]}"
        yield shown(why, reported, StateKind.WAITS_FOR_PROVISIONER, name=named[1])
    elif (event and event.meaning is Meaning.NO_CLASS) or (is_known and not name):
        why = f"{subject} has no StorageClass, and is bound to no volume"
        yield shown(why, around, StateKind.NO_CLASS)
    elif is_known and (is_by_hand or (missing and has_volumes)):
        if storage_class:
            nearest.append(_found(f"no provisioner for class {name}"))
        yield shown(
            f"no volume is available for {subject}", [*reported, *nearest], StateKind.NO_VOLUME
        )
    elif missing:
        name = "".join(missing.names[:1])
        why = f"{subject} needs StorageClass {name}, which was not found"
        yield shown(why, around, StateKind.CLASS_MISSING, name=name)
    elif is_known and storage_class is None and around:
        rows = (Row(Label.NEEDS, f"StorageClass {name}"), *around)
        yield shown(f"{subject} is not bound", rows, StateKind.CLASS_NOT_SHOWN, name=name)


def _lacks_volume(evidence: Evidence) -> bool:
    """Return whether the scheduler has looked for an existing volume, as none is provisioned."""
    return "find available persistent volumes" in quoted_reason(evidence.pod)


def _found(text: str) -> Row:
    return Row(Label.FOUND, text)


def _class_rows(snapshot: Snapshot) -> Iterator[Row]:
    classes = sorted(snapshot.all(StorageClass).items())
    if names := [f"{name} (default)" if each.is_default else name for name, each in classes]:
        noun = inflect(len(names), "only StorageClass", "StorageClasses")
        yield _found(f"{noun} {join_names(names)} in the input")
    elif snapshot.read(StorageClass):
        yield _found("no StorageClass at all")


def known_differences(
    claim: PersistentVolumeClaim, volume: PersistentVolume, snapshot: Snapshot
) -> list[str]:
    """Return the differences that rest on no unknown field."""
    lacks = snapshot.unknown_fields_of(claim) | snapshot.unknown_fields_of(volume)
    found = differences(claim, volume)
    return [text for text, facts in found if lacks.isdisjoint(map(_DECIDED_BY.get, facts))]


def free_volumes(claim: PersistentVolumeClaim, snapshot: Snapshot) -> list[PersistentVolume]:
    """Return the volumes that match the claim, as far as the input shows both."""
    volumes = snapshot.all(PersistentVolume).values()
    named = (volume for volume in volumes if claim.spec.volume_name in ("", volume.name))
    return [volume for volume in named if not known_differences(claim, volume, snapshot)]


def volume_place(volume: PersistentVolume, evidence: Evidence) -> str:
    """Return the nodes of a volume, such as "zone=a", if they may be why no node can bind it."""
    nodes = evidence.cluster.nodes.values()
    if not _lacks_volume(evidence) or any(
        satisfies_volume_affinity(volume_node_affinity(volume), n.labels) for n in nodes
    ):
        return ""
    affinity = volume.spec.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    rules = [requirement for term in terms for requirement in term.match_expressions]
    is_plain = len(rules) == 1 and rules[0].operator == "In"
    return f"{rules[0].key}={join_few_names(rules[0].values, 'or')}" if is_plain else ""


def _nearest_rows(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Row]:
    snapshot = evidence.snapshot
    volumes = snapshot.all(PersistentVolume).values()
    free = free_volumes(claim, snapshot)
    if len(free) == 1 and (place := volume_place(free[0], evidence)):
        yield _found(f"volume {free[0].name} may match, but is only for nodes with {place}")
    elif free:
        yield _found(f"{noun_and_names('volume', [each.name for each in free])}, which may match")
        yield Row(Label.UNSURE, "the input does not show what the claim requests")
    elif volumes:
        found = ((known_differences(claim, volume, snapshot), volume.name) for volume in volumes)
        texts, name = min(found, key=lambda pair: (len(pair[0]), pair[1]))
        yield _found(f"{format_count(len(volumes), 'volume')} in the input, and no match")
        yield from (_found(f"volume {name} {text}") for text in texts[:2])
    elif snapshot.read(PersistentVolume):
        yield _found("no PersistentVolume at all")
