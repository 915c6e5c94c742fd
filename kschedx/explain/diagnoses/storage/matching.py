"""The comparison of a claim with the existing volumes that it does not match."""

from collections.abc import Iterator, Sequence
from operator import itemgetter
from typing import Any

from kschedx.api.quantity import STORAGE, show_each
from kschedx.api.selectors import IN, parse
from kschedx.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.base.record import replace
from kschedx.base.similar import meant_name
from kschedx.base.words import few_names, join_names
from kschedx.cluster.claims import affinity_of, class_of, reaches, storage_bytes, volume_class
from kschedx.cluster.names import relative_name
from kschedx.cluster.placement import HOSTNAME
from kschedx.engine.causes.claims import NoVolumeToBind
from kschedx.engine.causes.placement import FailedRequirement
from kschedx.explain.diagnoses.common_steps import with_command
from kschedx.explain.diagnoses.nodes.labels import correction_of, unmet_labels
from kschedx.explain.diagnoses.storage.claims import GETS_VOLUME, wanted_volume
from kschedx.explain.evidence import Evidence
from kschedx.explain.rejections.funnel_rows import requirement_words
from kschedx.fixes.commands import kubectl
from kschedx.fixes.diffs import diff_of
from kschedx.fixes.edits.claims import CorrectSelector, LabelVolume, ProvideClaim
from kschedx.fixes.edits.edit import Approach, Edits
from kschedx.fixes.edits.manual import ManualStep
from kschedx.rows.row import Label, Row
from kschedx.snapshot.snapshot import Snapshot, key_of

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
        found, foreign = list(differences(claim, volume)), volume_class(volume) != class_of(claim)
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
        and (failure.found is None or meant_name(failure.found, failure.values[:1]))
        for failure in unmet
    )
    alone = is_open and len(list(differences(claim, volume))) == 1
    return tuple(f"{failure.key}={failure.values[0]}" for failure in unmet if alone)


def almost_matching(claim: PersistentVolumeClaim, evidence: Evidence) -> PersistentVolume | None:
    """Return an unused volume that almost matches the claim.

    The volume must have exactly one problem: it lacks labels, has another StorageClass, or is
    Released. It must be in reach of a node that could take the pod, and match no other claim that
    waits.
    """
    snapshot, nodes = evidence.snapshot, evidence.cluster.nodes
    usable = [nodes[name] for name in nodes_lacking_only_a_volume(evidence)]
    waiting = [c for c in snapshot.all(PersistentVolumeClaim).values() if c.status.phase != "Bound"]
    for volume, found in nearest_volumes(claim, snapshot):
        if claim.spec.volume_name not in ("", volume.name) or volume.status.phase == "Bound":
            continue
        terms = affinity_of(volume)
        if len(found) != 1 or not any(reaches(terms, node.labels) for node in usable):
            continue
        competitors = (other for other in waiting if other.spec.volume_name in ("", volume.name))
        if any(not mismatch(competitor, volume) for competitor in competitors):
            continue
        is_of_other_class = volume_class(volume) != class_of(claim)
        if labels_to_add(claim, volume) or volume.status.phase == "Released" or is_of_other_class:
            return volume
    return None


def label_existing_volume(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[Edits]:
    """Yield the edit that makes an unused volume match, if only its labels do not.

    The claim is at fault if other volumes have this one's spelling, and none has the claim's.
    """
    volume = almost_matching(claim, evidence)
    if volume is None or not (labels := labels_to_add(claim, volume)):
        return
    edit = LabelVolume(key_of(claim), volume.name, labels)
    first, *more = unmet_labels(claim.spec.selector, volume.labels)
    volumes = evidence.snapshot.all(PersistentVolume).values()
    meant = correction_of(first, [volume]) and correction_of(first, volumes)
    if meant and not more and claim.spec.selector and first.key in claim.spec.selector.match_labels:
        value = meant.value or first.values[0]
        has = [candidate for candidate in volumes if candidate.labels.get(meant.key) == value]
        if volume in has and has[1:]:
            edit = CorrectSelector(edit.claim, volume.name, (f"{meant.key}={value}",), first.key)
    yield (edit,)


def use_existing_volume(claim: PersistentVolumeClaim, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield advice on how to bind the claim to a volume that is Released or of another class."""
    volume = almost_matching(claim, evidence)
    if volume is not None and volume.status.phase == "Released":
        yield release_volume(volume)
    elif volume is not None and (name := volume_class(volume)) != class_of(claim):
        value = name or '""'
        action = f"Recreate the claim with storageClassName {value}, to use volume {volume.name}"
        edit = replace(ProvideClaim.of(key_of(claim), name, evidence.cluster), volume=volume.name)
        step = ManualStep(action, result=GETS_VOLUME, approach=Approach.CORRECT, edits=(edit,))
        yield with_command(step, edit, evidence)


def release_volume(volume: PersistentVolume) -> ManualStep:
    """Return the advice to make a Released volume available again."""
    return ManualStep(
        f"Remove the claimRef of PersistentVolume {volume.name}",
        (Row(Label.HARM, "the pod sees the data of the former claim, and can change it"),),
        kubectl("patch", "pv", volume.name, "-p", '{"spec":{"claimRef":null}}'),
        result="the claim binds to that volume",
        approach=Approach.JOIN,
    )


def nodes_lacking_only_a_volume(evidence: Evidence) -> list[str]:
    """Return the nodes that have no known objection to the pod, once its claim has a volume."""
    if evidence.attempt.traces:
        by_node = evidence.causes.by_node.items()
        lacking = (n for n, causes in by_node if all(isinstance(c, NoVolumeToBind) for c in causes))
        return list(dict.fromkeys((*evidence.attempt.feasible, *lacking)))
    blockers = evidence.also_blocked.blockers if evidence.also_blocked else ()
    refusing = {node for blocker in blockers if blocker.checked for node in blocker.nodes}
    return [name for name in evidence.cluster.nodes if name not in refusing]


def create_volume(claim: PersistentVolumeClaim, nodes: Sequence[str] = ()) -> ManualStep:
    """Return the advice to create a matching PersistentVolume by hand, on one of these nodes."""
    where = f", on {few_names(nodes, 'or')}" if nodes else ""
    fields = {
        "storageClassName": class_of(claim),
        "capacity": {"storage": claim.spec.resources.requests.get("storage", "SIZE")},
        "accessModes": list(claim.spec.access_modes) or ["ACCESS_MODE"],
        "volumeMode": claim.spec.volume_mode == "Block" and "Block",
    }
    spec: dict[str, object] = {key: value for key, value in fields.items() if value}
    rule = {"key": HOSTNAME, "operator": "In", "values": list(nodes[:1])}
    on_node = {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    if nodes:
        spec |= {"local": {"path": "PATH"}, "nodeAffinity": on_node}
    else:
        spec["VOLUME_TYPE"] = "ITS_SETTINGS"
    labels = dict(claim.spec.selector.match_labels) if claim.spec.selector else {}
    volume = {"metadata": {"labels": labels}, "spec": spec} if labels else spec
    return ManualStep(
        f"Create a PersistentVolume {wanted_volume(claim)}{where}",
        () if nodes else (Row(Label.NOTE, "VOLUME_TYPE is nfs, csi or another kind of source"),),
        result="the claim binds to it",
        approach=Approach.JOIN,
        diff=diff_of("A new PersistentVolume", {}, volume, "" if labels else "spec"),
    )


def differences(claim: PersistentVolumeClaim, volume: PersistentVolume) -> Iterator[Difference]:
    """Yield the reasons why a volume does not match the claim."""
    holder, phase = volume.spec.claim_ref, volume.status.phase
    if holder is not None:
        other = f"{holder.namespace}/{holder.name}"
        name, held = relative_name(other, claim.namespace), {"held_by_claim": other}
        if phase == "Released":
            yield f"is Released, and still reserved for the former claim {name}", held
        elif other != key_of(claim):
            yield f"belongs to claim {name}", held
    mode, wanted = volume.spec.volume_mode or "Filesystem", claim.spec.volume_mode or "Filesystem"
    if mode != wanted:
        facts = {"volume_mode": mode, "wanted_volume_mode": wanted}
        yield f"has volumeMode {mode}, but the claim needs {wanted}", facts
    modes = [m for m in claim.spec.access_modes if m not in volume.spec.access_modes]
    if modes:
        yield f"lacks access mode {join_names(modes)}", {"missing_access_modes": modes}
    size, need = storage_bytes(volume.spec.capacity), storage_bytes(claim.spec.resources.requests)
    if size < need:
        has, needs = show_each(STORAGE, size, need)
        sizes = {"capacity_bytes": size, "wanted_bytes": need}
        yield f"has {has}, but the claim needs {needs}", sizes
    if holder is None and phase not in ("", "Available"):
        yield f"is {phase}", {"phase": phase}
    if unmet := unmet_labels(claim.spec.selector, volume.labels):
        wanted = few_names([requirement_words(failure) for failure in unmet])
        has = few_names(list(dict.fromkeys(_nearest_label(failure, volume) for failure in unmet)))
        text = f"has {has}, but the claim selects {wanted}"
        yield text, {"selector": str(parse(claim.spec.selector))}
    if (name := volume_class(volume)) != class_of(claim):
        yield f"has the class {name}" if name else "has no class", {"storage_class": name}


def _nearest_label(unmet: FailedRequirement, volume: PersistentVolume) -> str:
    meant = correction_of(unmet, [volume])
    return f"{meant.key}={volume.labels[meant.key]}" if meant else unmet.actual_label()
