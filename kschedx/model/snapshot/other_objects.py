"""Objects of the custom kinds that kschedx has no type for, and the conditions of any object.

A pod may be missing or stuck because the custom resource that owns it has failed. kschedx cannot
know every CRD, so it reduces such an object to an `OtherObject`, which has only the usual parts:
metadata, phase and conditions. Objects that own nothing and report nothing are dropped again.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import GenericStatus, OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import WorkloadCondition
from kschedx.model.ecosystem.conditions import BAD_IF_TRUE, GOOD_IF_TRUE
from kschedx.model.ecosystem.drift import undoes_patches
from kschedx.model.snapshot.kinds import POD_OWNERS, find_kind, is_group_meant
from kschedx.model.snapshot.snapshot import Snapshot, key_of

FAILED_PHASES: Final = lazy_compile(r"(?i)fail|error|degraded|lost|invalid")
"""Pattern of a `status.phase` that reports a failure."""
_KEPT_METADATA: Final = (
    "uid",
    "ownerReferences",
    "creationTimestamp",
    "deletionTimestamp",
    "finalizers",
    "generation",
)
_OWNED_KINDS: Final[tuple[type[Object], ...]] = (Pod, OtherObject, *POD_OWNERS)
"""The kinds whose owners are kept in a snapshot."""


def is_custom(api_version: str) -> bool:
    """Return whether an apiVersion belongs to a CRD, judging by the name of its group."""
    group = api_version.rpartition("/")[0]
    # The Gateway API has a group below k8s.io, but is installed through CRDs.
    return "." in group and (group.startswith("gateway.") or not group.endswith(".k8s.io"))


def name_of_kind(api_version: str, kind: str) -> str:
    """Return the name for a kind without a type in kschedx: "KIND", or "KIND.GROUP" if custom."""
    return f"{kind}.{api_version.rpartition('/')[0]}" if is_custom(api_version) else kind


def reduce_to_other_object(
    api_version: str, kind: str, value: Any, names: Sequence[str] = ()
) -> OtherObject | None:
    """Reduce the object `value` to its metadata, phase and conditions.

    `names` are the plural and the short names of its kind. Return None if the metadata cannot be
    read.
    """
    full_metadata = value.get("metadata")
    if not isinstance(full_metadata, dict) or not isinstance(full_metadata.get("name"), str):
        return None
    metadata = {key: full_metadata[key] for key in _KEPT_METADATA if key in full_metadata}
    metadata["name"] = OtherObject.name_of(api_version, kind, full_metadata["name"])
    metadata["namespace"] = full_metadata.get("namespace") or "default"
    # Each CRD defines `status` in its own way, so a field is kept only if it has the usual type.
    status = {}
    for key in ("phase", "observedGeneration", "conditions"):
        with suppress(WrongTypeError, KeyError, TypeError):
            convert({key: value["status"][key]}, GenericStatus)
            status[key] = value["status"][key]
    try:
        item = convert({"metadata": metadata, "status": status}, OtherObject)
    except WrongTypeError:
        return None
    full_kind = item.name.partition("/")[0]
    item = with_facts(item, kind_names=tuple(names))
    return replace(item, undoes_patches=undoes_patches(full_kind, value))


def with_full_kind(target: str, snapshot: Snapshot) -> str:
    """Spell out a custom kind's plural or short name in a command's argument "KIND/NAME".

    For example, "cert/web" becomes "Certificate.cert-manager.io/web" if the snapshot has objects of
    that kind. Any other `target` is returned unchanged.
    """
    word, slash, rest = target.partition("/")
    name, _, group = word.lower().partition(".")
    # The target may also begin with a known kind, or be a pod's "NAMESPACE/NAME".
    if not slash or find_kind(word) is not None or snapshot.get(Pod, target) is not None:
        return target
    for item in snapshot.all(OtherObject).values():
        kind_names = item.metadata.facts.kind_names
        if name in kind_names and is_group_meant(group, item.identity[0]):
            full_kind = item.name.partition("/")[0]
            return f"{full_kind}/{rest}"
    return target


def conditions_of(item: Object) -> Sequence[WorkloadCondition]:
    """Return the conditions of any object, without those about an earlier generation."""
    conditions = getattr(getattr(item, "status", None), "conditions", ())
    current = []
    for condition in conditions:
        observed = getattr(condition, "observed_generation", 0)  # 0 if it is not stated
        is_outdated = 0 < observed < item.metadata.generation
        if not is_outdated:
            current.append(condition)
    return current


def seen_generation(item: Object) -> int:
    """Return the highest `observedGeneration` in an object's status and conditions; 0 if none."""
    status = getattr(item, "status", None)
    parts = status, *getattr(status, "conditions", ())
    observed = (getattr(part, "observed_generation", 0) for part in parts)
    # The status of an Argo Rollout has a string there.
    return max((generation for generation in observed if isinstance(generation, int)), default=0)


def failing_conditions(item: Object) -> list[WorkloadCondition]:
    """Return the conditions that report a fault, the most telling first.

    A condition such as Stalled=True says more than Ready=False, so it comes first. For a node, the
    order is the reverse.
    """
    conditions = conditions_of(item)
    faults = [each for each in conditions if each.type in BAD_IF_TRUE and each.status == "True"]
    unmet = [each for each in conditions if each.type in GOOD_IF_TRUE and each.status == "False"]
    return unmet + faults if isinstance(item, Node) else faults + unmet


def custom_owners(item: Object, snapshot: Snapshot) -> Iterator[OtherObject]:
    """Yield the direct owners of `item` that the snapshot has as an `OtherObject`."""
    for reference in item.metadata.owner_references:
        name = OtherObject.name_of(reference.api_version, reference.kind, reference.name)
        # A cluster-scoped owner is stored in the namespace "default".
        for namespace in (item.namespace, "default"):
            owner = snapshot.get(OtherObject, f"{namespace}/{name}")
            if owner is not None:
                yield owner
                break


def without_unrelated_custom_objects(snapshot: Snapshot) -> tuple[Snapshot, list[OtherObject]]:
    """Remove the objects of custom kinds that own nothing and report nothing.

    Return the new snapshot and the removed objects.
    """
    others = snapshot.all(OtherObject)
    if not others:
        return snapshot, []
    relevant_keys = _keys_of_owners_and_failures(snapshot)
    relevant_kinds = {_group_and_kind(others[key]) for key in relevant_keys & others.keys()}
    kept: dict[str, OtherObject] = {}
    dropped: list[OtherObject] = []
    for key, item in others.items():
        # An object without a status, of a kind that matters, may never have been seen by its
        # operator. That can be the reason why it has no pods.
        may_be_unseen = _group_and_kind(item) in relevant_kinds and item.status == GenericStatus()
        # `undoes_patches` is None except for a kind such as Argo CD's Application.
        is_gitops_application = item.undoes_patches is not None
        if key in relevant_keys or may_be_unseen or is_gitops_application or item.status.conditions:
            kept[key] = item
        else:
            dropped.append(item)
    objects = {kind: items for kind, items in snapshot.objects.items() if kind is not OtherObject}
    if kept:
        objects[OtherObject] = kept
    return replace(snapshot, objects=objects), dropped


def _keys_of_owners_and_failures(snapshot: Snapshot) -> set[str]:
    """Return the keys of the objects with a Warning, and of custom owners and failed objects."""
    warned = (
        event.involved_object for event in snapshot.all(Event).values() if event.type == "Warning"
    )
    keys = {f"{subject.namespace}/{subject.name}" for subject in warned}
    for kind in _OWNED_KINDS:
        for item in snapshot.all(kind).values():
            if any(is_custom(owner.api_version) for owner in item.metadata.owner_references):
                keys.update(map(key_of, custom_owners(item, snapshot)))
    for key, other in snapshot.all(OtherObject).items():
        if FAILED_PHASES.search(other.status.phase):
            keys.add(key)
    return keys


def _group_and_kind(item: OtherObject) -> tuple[str, str]:
    group, kind, _ = item.identity
    return group, kind
