"""Reduces objects of any custom kind to their status, and finds the owners among them."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import GenericStatus, OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import WorkloadCondition
from kschedx.model.ecosystem.conditions import BAD_IF_TRUE, GOOD_IF_TRUE
from kschedx.model.ecosystem.drift import undoes_patches
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.kinds import POD_OWNERS, find_kind, is_group_meant
from kschedx.model.snapshot.snapshot import Snapshot, key_of

KIND_NAMES: Final = "kschedx.io/kind-names"
"""The annotation with the plural and the short names of an object's kind, separated by commas."""
FAILED_PHASES: Final = lazy_compile(r"(?i)fail|error|degraded|lost|invalid")
_KEPT_METADATA: Final = (
    "uid",
    "ownerReferences",
    "creationTimestamp",
    "deletionTimestamp",
    "finalizers",
    "generation",
)
_OWNED: Final[tuple[type[Object], ...]] = (Pod, OtherObject, *POD_OWNERS)


def is_custom(api_version: str) -> bool:
    """Return whether an API group is not one of Kubernetes' own."""
    group = api_version.rpartition("/")[0]
    return "." in group and (group.startswith("gateway.") or not group.endswith(".k8s.io"))


def name_of_kind(api_version: str, kind: str) -> str:
    """Return the name of a kind that has no type. That of a custom one ends with its group."""
    return f"{kind}.{api_version.rpartition('/')[0]}" if is_custom(api_version) else kind


def reduced(
    api_version: str, kind: str, value: Any, names: Sequence[str] = ()
) -> OtherObject | None:
    """Return the object's metadata, phase and conditions; None if its metadata cannot be read.

    Any product may define `status` in its own way, so a part with another form is left out.
    """
    stated = value.get("metadata")
    if not isinstance(stated, dict) or not isinstance(stated.get("name"), str):
        return None
    kept = {key: stated[key] for key in _KEPT_METADATA if key in stated}
    kept["name"] = OtherObject.name_of(api_version, kind, stated["name"])
    kept["namespace"] = stated.get("namespace") or "default"
    kept["annotations"] = {KIND_NAMES: ",".join(names)} if names else {}
    parts = {}
    for key in ("phase", "observedGeneration", "conditions"):
        with suppress(WrongTypeError, KeyError, TypeError):
            convert({key: value["status"][key]}, GenericStatus)
            parts[key] = value["status"][key]
    try:
        item = convert({"metadata": kept, "status": parts}, OtherObject)
    except WrongTypeError:
        return None
    return replace(item, undoes_patches=undoes_patches(item.name.partition("/")[0], value))


def with_full_kind(target: str, snapshot: Snapshot) -> str:
    """Replace a custom kind's plural or short name in a target, such as "lg" in "lg/books"."""
    word, slash, rest = target.partition("/")
    name, _, group = word.lower().partition(".")
    if slash and find_kind(word) is None and snapshot.get(Pod, target) is None:
        for item in snapshot.all(OtherObject).values():
            names = item.metadata.annotations.get(KIND_NAMES, "").split(",")
            if name and name in names and is_group_meant(group, item.identity[0]):
                return f"{item.name.partition('/')[0]}/{rest}"
    return target


def conditions_of(item: Object) -> Sequence[WorkloadCondition]:
    """Return the conditions of any object, without those about an earlier generation."""
    conditions = getattr(getattr(item, "status", None), "conditions", ())
    latest = item.metadata.generation
    return [each for each in conditions if not 0 < getattr(each, "observed_generation", 0) < latest]


def seen_generation(item: Object) -> int:
    """Return the newest generation that an object's status or conditions are about; else 0."""
    status = getattr(item, "status", None)
    parts = status, *getattr(status, "conditions", ())
    seen = (getattr(part, "observed_generation", 0) for part in parts)
    return max((each for each in seen if isinstance(each, int)), default=0)


def failing_conditions(item: Object) -> list[WorkloadCondition]:
    """Return the conditions that report a fault. Stalled=True says more than Ready=False."""
    stated = conditions_of(item)
    bad = [each for each in stated if each.type in BAD_IF_TRUE and each.status == "True"]
    unmet = [each for each in stated if each.type in GOOD_IF_TRUE and each.status == "False"]
    return unmet + bad if isinstance(item, Node) else bad + unmet


def custom_owners(item: Object, snapshot: Snapshot) -> Iterator[OtherObject]:
    """Yield the objects of custom kinds that own this one, as far as they were read."""
    for owner in item.metadata.owner_references:
        name = OtherObject.name_of(owner.api_version, owner.kind, owner.name)
        found = (
            snapshot.get(OtherObject, f"{namespace}/{name}")
            for namespace in (item.namespace, "default")
        )
        yield from islice(filter(None, found), 1)


def without_unrelated(snapshot: Snapshot) -> tuple[Snapshot, list[OtherObject]]:
    """Remove the objects of custom kinds that own nothing and report nothing, and return both."""
    others = snapshot.all(OtherObject)
    if not others:
        return snapshot, []
    warned = (
        event.involved_object for event in snapshot.all(Event).values() if event.type == "Warning"
    )
    keys = {f"{about.namespace}/{about.name}" for about in warned}
    for kind in _OWNED:
        for item in snapshot.all(kind).values():
            if any(is_custom(owner.api_version) for owner in item.metadata.owner_references):
                keys.update(map(key_of, custom_owners(item, snapshot)))
    keys.update(key for key, other in others.items() if FAILED_PHASES.search(other.status.phase))
    kinds = {others[key].identity[:2] for key in keys & others.keys()}
    # Without a status, the operator of a kind that owns pods has probably not seen the object.
    keys.update(
        k for k, o in others.items() if o.identity[:2] in kinds and o.status == type(o.status)()
    )
    keys.update(key for key, other in others.items() if other.undoes_patches is not None)
    kept = {k: o for k, o in others.items() if k in keys or o.status.conditions}
    dropped = [item for key, item in others.items() if key not in kept]
    objects = {
        kind: of_kind for kind, of_kind in snapshot.objects.items() if kind is not OtherObject
    }
    return replace(snapshot, objects=objects | ({OtherObject: kept} if kept else {})), dropped
