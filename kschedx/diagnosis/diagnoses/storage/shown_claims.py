"""Explains an unbound claim from incomplete input, such as pasted output of `kubectl describe`.

kschedx cannot replay the scheduler on such input. So it goes by the claim's events, and by the
volumes and StorageClasses that the input happens to show. Each result is a `ShownState`: a reason
for the answer's headline, with the rows that support it. The input may list only some volumes and
classes, so one that is not listed may still exist.
"""

import re
from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.base.words import format_count, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.diagnoses.storage.claims import claims_of
from kschedx.diagnosis.diagnoses.storage.matching import volume_differences
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.status.events import latest_event
from kschedx.model.cluster.storage.claims import (
    satisfies_volume_affinity,
    storage_class_name,
    volume_class,
    volume_node_affinity,
)
from kschedx.model.cluster.storage.storage_classes import is_static
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.scheduler_advice import WAITS_FOR_CLAIM
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_EVENT_REASONS: Final = ("ProvisioningFailed", "FailedBinding", "ExternalProvisioning")
"""The reasons of the events that say why a claim has no volume."""
_PROVISIONER_PATTERN: Final = r"external provisioner ['\"]([\w./-]+)"
"""The pattern for the provisioner's name in the event ExternalProvisioning."""
_FIELD_BY_FACT: Final = frozendict() | {
    "storage_class": unknown.CLAIM_CLASS,
    "volume_mode": unknown.VOLUME_MODE,
    "capacity_bytes": "spec.capacity.storage",
    "missing_access_modes": unknown.CLAIM_MODES,
}
"""The field of the claim or the volume from which each fact of a `Difference` is computed."""


def pending_claim_states(evidence: Evidence) -> Iterator[ShownState]:
    """Yield the state of each of the pod's Pending claims.

    Yield nothing if the scheduler's message gives a reason that is not about a claim.
    """
    scheduler_reason = quoted_reason(evidence.pod)
    if scheduler_reason and not re.search(WAITS_FOR_CLAIM, scheduler_reason):
        return
    for _, claim in claims_of(evidence.pod, evidence.snapshot):
        if claim.status.phase == "Pending":
            yield from states_of_claim(claim, evidence)
    if guessed_claim := _guess_claim_of_pod(evidence):
        doubt = Row(Label.UNSURE, "the input does not show that the pod uses this claim")
        for state in states_of_claim(guessed_claim, evidence, "the claim in the input"):
            yield state._replace(rows=(*state.rows, doubt))


def _guess_claim_of_pod(evidence: Evidence) -> PersistentVolumeClaim | None:
    """Return the claim that the pod probably uses, if the input does not show the pod's volumes.

    The guess is made only if the input has a single pod, and a single failing claim in that pod's
    namespace. Otherwise the result is None.
    """
    snapshot = evidence.snapshot
    pod = evidence.pod
    volumes_unknown = unknown.VOLUMES in snapshot.unknown_fields_of(pod) and not pod.spec.volumes
    if not volumes_unknown or pod.spec.node_name or len(snapshot.all(Pod)) > 1:
        return None
    failing_claims = []
    for claim in snapshot.all(PersistentVolumeClaim).values():
        is_candidate = claim.namespace == pod.namespace and claim.status.phase == "Pending"
        if is_candidate and latest_event(snapshot, claim, *_EVENT_REASONS):
            failing_claims.append(claim)
    return failing_claims[0] if len(failing_claims) == 1 else None


def states_of_claim(
    claim: PersistentVolumeClaim, evidence: Evidence, subject: str = ""
) -> Iterator[ShownState]:
    """Yield the state of one unbound claim; nothing if the input shows no more than its phase.

    `subject` is how the headline refers to the claim. The default is "its claim NAME".
    """
    snapshot = evidence.snapshot
    subject = subject or f"its claim {claim.name}"
    event = latest_event(snapshot, claim, *_EVENT_REASONS)
    origin = event.source if event else Origin.of(claim, unknown.PHASE)
    make_state = partial(ShownState, origin=origin, claim=claim)

    class_name = storage_class_name(claim)
    storage_class = snapshot.get(StorageClass, class_name)
    is_class_name_known = unknown.CLAIM_CLASS not in snapshot.unknown_fields_of(claim)
    # The part of the event's message which says that the StorageClass was not found, if any.
    missing_class_phrase = event and event.find_phrase(Meaning.MISSING_CLASS)
    # Volumes that are created by hand need only the name of a class, not the object.
    class_has_volumes = class_name in map(volume_class, snapshot.all(PersistentVolume).values())
    # A static class has no provisioner. Without the class, the scheduler's message may show that.
    is_static_class = is_static(storage_class) if storage_class else _found_no_volume(evidence)

    has_no_class = (event and event.meaning is Meaning.NO_CLASS) or (
        is_class_name_known and not class_name
    )
    needs_existing_volume = is_static_class or (missing_class_phrase and class_has_volumes)

    event_rows: list[Row] = []
    if event:
        event_rows.append(Row.of(Label.REPORTED, event.summary(evidence.cluster.calendar)))
    volume_rows = list(_volume_rows(claim, evidence))
    all_rows = (*event_rows, *_class_rows(snapshot), *volume_rows)

    # The first case that applies wins. Its `StateKind` names it.
    if event and (match := re.search(_PROVISIONER_PATTERN, event.text)):
        provisioner = match[1]
        reason = f"{subject} waits for the provisioner {provisioner}"
        yield make_state(reason, event_rows, StateKind.WAITS_FOR_PROVISIONER, name=provisioner)
    elif has_no_class:
        reason = f"{subject} has no StorageClass, and is bound to no volume"
        yield make_state(reason, all_rows, StateKind.NO_CLASS)
    elif is_class_name_known and needs_existing_volume:
        if storage_class:
            volume_rows.append(_found_row(f"no provisioner for class {class_name}"))
        reason = f"no volume is available for {subject}"
        yield make_state(reason, [*event_rows, *volume_rows], StateKind.NO_VOLUME)
    elif missing_class_phrase:
        missing_name = (
            missing_class_phrase.object_names[0] if missing_class_phrase.object_names else ""
        )
        reason = f"{subject} needs StorageClass {missing_name}, which was not found"
        yield make_state(reason, all_rows, StateKind.CLASS_MISSING, name=missing_name)
    elif is_class_name_known and storage_class is None and all_rows:
        # The input lacks the class, but no event says that the cluster lacks it too.
        rows = (Row(Label.NEEDS, f"StorageClass {class_name}"), *all_rows)
        yield make_state(
            f"{subject} is not bound", rows, StateKind.CLASS_NOT_SHOWN, name=class_name
        )


def _found_no_volume(evidence: Evidence) -> bool:
    """Return whether the scheduler reports that it found no existing volume to bind."""
    return "find available persistent volumes" in quoted_reason(evidence.pod)


def _found_row(text: str) -> Row:
    return Row(Label.FOUND, text)


def _class_rows(snapshot: Snapshot) -> Iterator[Row]:
    """Yield a row on the StorageClasses in the input; nothing if the input is silent on them."""
    names = [
        f"{name} (default)" if storage_class.is_default else name
        for name, storage_class in sorted(snapshot.all(StorageClass).items())
    ]
    if names:
        noun = inflect(len(names), "only StorageClass", "StorageClasses")
        yield _found_row(f"{noun} {join_names(names)} in the input")
    elif snapshot.was_read(StorageClass):
        yield _found_row("no StorageClass at all")


def known_differences(
    claim: PersistentVolumeClaim, volume: PersistentVolume, snapshot: Snapshot
) -> list[str]:
    """Return phrases on why the volume does not match the claim, such as "has no class".

    A difference is left out if it comes from a field that the input does not show.
    """
    unknown_fields = snapshot.unknown_fields_of(claim) | snapshot.unknown_fields_of(volume)
    return [
        phrase
        for phrase, facts in volume_differences(claim, volume)
        if unknown_fields.isdisjoint(map(_FIELD_BY_FACT.get, facts))
    ]


def possibly_matching_volumes(
    claim: PersistentVolumeClaim, snapshot: Snapshot
) -> list[PersistentVolume]:
    """Return the volumes that match the claim, as far as the input shows both."""
    volumes = snapshot.all(PersistentVolume).values()
    # A claim with a volumeName accepts only that volume.
    candidates = (volume for volume in volumes if claim.spec.volume_name in ("", volume.name))
    return [volume for volume in candidates if not known_differences(claim, volume, snapshot)]


def unmet_volume_affinity(volume: PersistentVolume, evidence: Evidence) -> str:
    """Return the volume's node affinity, such as "zone=a", if it may be why the pod has no node.

    That is so if the scheduler found no volume to bind, and no node in the input satisfies the
    affinity. Return "" otherwise, or if the affinity is not a single `In` requirement.
    """
    if not _found_no_volume(evidence):
        return ""
    nodes = evidence.cluster.nodes.values()
    if any(satisfies_volume_affinity(volume_node_affinity(volume), node.labels) for node in nodes):
        return ""
    affinity = volume.spec.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    rules = [requirement for term in terms for requirement in term.match_expressions]
    if len(rules) != 1 or rules[0].operator != "In":
        return ""
    return f"{rules[0].key}={join_few_names(rules[0].values, 'or')}"


def _volume_rows(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Row]:
    """Yield rows on the volumes that may match the claim, or else on the closest volume."""
    snapshot = evidence.snapshot
    volumes = snapshot.all(PersistentVolume).values()
    matching = possibly_matching_volumes(claim, snapshot)
    if len(matching) == 1 and (place := unmet_volume_affinity(matching[0], evidence)):
        yield _found_row(f"volume {matching[0].name} may match, but is only for nodes with {place}")
    elif matching:
        names = [volume.name for volume in matching]
        yield _found_row(f"{noun_and_names('volume', names)}, which may match")
        yield Row(Label.UNSURE, "the input does not show what the claim requests")
    elif volumes:
        phrases = {volume.name: known_differences(claim, volume, snapshot) for volume in volumes}
        closest = min(phrases, key=lambda name: (len(phrases[name]), name))
        yield _found_row(f"{format_count(len(volumes), 'volume')} in the input, and no match")
        for phrase in phrases[closest][:2]:
            yield _found_row(f"volume {closest} {phrase}")
    elif snapshot.was_read(PersistentVolume):
        yield _found_row("no PersistentVolume at all")
