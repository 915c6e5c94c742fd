"""The link from a claim among a workload's volumes to the containers that mount it.

If the mount goes and the volume stays, the pods start as before. The app then finds its folder
empty, and what it writes there is lost with the container.
"""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from kschedx.base.nested_values import Address, split_pointer, value_at
from kschedx.base.words import noun_and_names
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.suspects import in_pod
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.pod_links import pod_links_of
from kschedx.model.snapshot.field_path import Where
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS


class _Claim(NamedTuple):
    """A claim of a workload's pods, or the template of their claims."""

    name: str
    is_template: bool


def _volumes_by_claim(item: Object | None) -> dict[_Claim, list[str]]:
    """Return the names of the volumes that each claim of a workload has."""
    if not isinstance(item, PodOwner):
        return {}
    templates = item.claim_templates if isinstance(item, Workload) else ()
    names = [template.metadata.name for template in templates]
    volumes = {_Claim(name, is_template=True): [name] for name in names}
    for volume in item.template.spec.volumes:
        # A template replaces a volume of its name.
        if volume.persistent_volume_claim and volume.name not in names:
            claim = _Claim(volume.persistent_volume_claim.claim_name, is_template=False)
            volumes.setdefault(claim, []).append(volume.name)
    return volumes


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether a workload that exists already is written with a claim that lacks a mount."""
    if changed.old is None or changed.new is None:
        return False
    links = changed.new.metadata.facts.links
    mounted = set(links.mounted_volumes if links else ())
    return any(map(mounted.isdisjoint, _volumes_by_claim(changed.new).values()))


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each claim of each workload. It holds if any container mounts it."""
    for namespace in namespaces:
        for source in cluster.pod_sources(namespace):
            volumes_by_claim = _volumes_by_claim(source.item)
            links = pod_links_of(source.item, cluster.running) if volumes_by_claim else None
            for claim, volumes in volumes_by_claim.items():
                state = LinkState.UNKNOWN
                if links is not None:
                    is_mounted = any(volume in links.mounted_volumes for volume in volumes)
                    state = LinkState.HOLDS if is_mounted else LinkState.BROKEN
                end = LinkEnd(source.name, _field_of(claim, volumes[0]), claim.name)
                yield Link((source.key, claim), end, None, state)


def _field_of(claim: _Claim, volume: str) -> SuspectField:
    if claim.is_template:
        named = Where(("metadata", "name"), volume)
        return SuspectField(("spec", "volumeClaimTemplates", named, "metadata", "name"))
    return in_pod("volumes", Where(("name",), volume), "name")


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | Doubt | None:
    """Explain a claim that loses its last mount, while its volume stays listed."""
    assert isinstance(new.key, tuple)
    source_key, claim = new.key
    source = change.after.pod_source(source_key)
    if old is None or source is None or source.is_switched_off:
        return None
    workload: ObjectName = source.name
    what = (
        f"the claims of its template {claim.name}" if claim.is_template else f"claim {claim.name}"
    )
    cause = "the volume stays listed, but no container mounts it"
    if old.state is LinkState.UNKNOWN:
        why = f"{cause}, and the input does not show whether one did"
        origin = RiskOrigin(workload, f"{workload} may stop using {what}", why, about=claim.name)
        return Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)
    return BrokenLink(
        (_mount_again(workload, _volumes_by_claim(source.item)[claim], change),),
        source=new.source,
        target=LinkEnd(workload, in_pod("containers", "volumeMounts")),
        stayed_behind=new.source,
        clause=f"{workload} would stop using {what}",
        cause=f"{cause} any more",
    )


def _mount_again(workload: ObjectName, volumes: Collection[str], change: LinkedChange) -> Repair:
    """Return the repair that puts the lost mounts back; in words, if the input lacks them."""
    action = f"mount {noun_and_names('volume', list(volumes))} again in {workload}"
    write = next((write for write in change.result.writes if write.name == workload), None)
    if write is None or workload.kind not in POD_SPEC_PATHS:
        return Repair(action=action)
    old = write.last_applied or write.before.document
    spec_path = split_pointer(POD_SPEC_PATHS[workload.kind])
    values = []
    for container_path in _container_paths(old, spec_path):
        if value_at(write.after.document, container_path) is None:
            continue
        for field, key in (("volumeMounts", "mountPath"), ("volumeDevices", "devicePath")):
            for mount in value_at(old, (*container_path, field)) or ():
                if mount.get("name") in volumes:
                    path = *container_path, field, f"[{mount.get(key)}]"
                    values.append(FieldValue(workload, path, mount))
    return Repair(tuple(values), action=action)


def _container_paths(document: object, spec_path: Address[str]) -> Iterator[Address[str]]:
    for field in ("initContainers", "containers"):
        for container in value_at(document, (*spec_path, field)) or ():
            yield *spec_path, field, f"[{container.get('name')}]"
