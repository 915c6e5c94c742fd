"""What a change is assumed to do right, and what happens if its new pods never become Ready."""

from collections.abc import Iterable
from typing import Final

from kschedx.base.words import format_count, inflect
from kschedx.changes.deploy.accounting import WriteAccount, short_name
from kschedx.changes.deploy.treatments import Treatment
from kschedx.changes.verdicts.assumption import STAYS_DOWN, Assumption
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.ownership import pods_of, templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.differences import FieldChange
from kschedx.replay.apiserver.write import Write

_ABOVE_POD_FIELDS: Final = frozenset(
    {"spec", "template", "jobTemplate", "containers", "initContainers", "resources"}
)

Versions = tuple[Object | None, Object]
"""A workload or a pod before and after a change."""


def assumptions_of(
    writes: Iterable[Write], written: Iterable[Versions], before: Snapshot
) -> tuple[Assumption, ...]:
    """Return one for each object. `written` has workloads that may have changed without a write."""
    fields: dict[ObjectName, dict[str, None]] = {}
    versions = {ObjectName.of(new): (old, new) for old, new in written}
    for write in (each for each in writes if not each.is_deletion and not each.refusals):
        assumed = WriteAccount(write, before).with_treatment(Treatment.ASSUMED)
        if _is_known_change(write, before):
            fields.setdefault(write.name, {}).update(dict.fromkeys(map(_field_name, assumed)))
        if isinstance(write.new, PodOwner | Pod):
            versions[write.name] = versions.get(write.name, (write.old,))[0], write.new
    found = (
        _assumption(name, tuple(fields.get(name, ())), versions.get(name), before)
        for name in dict.fromkeys((*versions, *fields))
    )
    return tuple(each for each in found if each.images or each.fields)


def _is_known_change(write: Write, before: Snapshot) -> bool:
    """Return False for a manifest of an object that was not read, which may be the same."""
    if write.before is not None or write.after is None:  # it is compared, or it is an edit
        return True
    if write.new is not None:
        return before.read(type(write.new), write.name.namespace)
    return before.has_listed(write.name.kind, write.name.namespace)


def _field_name(change: FieldChange) -> str:
    """Return a name such as "env". The keys below it may tell too much, and are too many."""
    names = [key for key in change.path if not key.startswith("[")]
    return next((key for key in names if key not in (*_ABOVE_POD_FIELDS, "metadata")), names[-1])


def _assumption(
    name: ObjectName, fields: tuple[str, ...], versions: Versions | None, before: Snapshot
) -> Assumption:
    if versions is None:
        return Assumption(short_name(name), fields)
    old, new = versions
    images = tuple(each for each in _images(new) if each not in _images(old))
    fields = tuple(each for each in fields if each != "image") if old else ()
    rolls_out = old is not None and templates_of(old) != templates_of(new)
    if_not = _if_never_ready(old, new, before) if old and rolls_out else ""
    return Assumption(name, fields, images, if_not, has_pods=True)


def _images(item: Object | None) -> list[str]:
    specs = (template.spec for template in templates_of(item)) if item else ()
    return list(dict.fromkeys(c.image for spec in specs for c in containers_of(spec) if c.image))


def _if_never_ready(old: Object, new: Object, before: Snapshot) -> str:
    """Return a sentence on what follows from the strategy; empty for a kind with other rules."""
    is_known = isinstance(new, APPLIED)
    if not (is_known and isinstance(new, Rollable) and isinstance(old, Rollable)):
        return ""
    if new.paused or not new.replaces_pods:
        return ""
    ready = sum(pod.ready and not pod.terminating for pod in pods_of(before, old))
    wanted = ready if new.one_per_node else new.replicas
    if not (ready and wanted) or new.partition >= wanted:
        return ""
    kept = pods_kept(new, ready, wanted)
    if not kept:
        return STAYS_DOWN
    serving = (
        f"the rollout stops, and {format_count(kept, 'pod')} "
        f"{inflect(kept, 'keeps', 'keep')} serving"
    )
    settings = start_settings_of(new, before)
    if settings is None:
        return f"If a new pod never becomes Ready, {serving}"
    if not settings.has_probe:
        return "Without a readiness probe, pods that start and then fail replace all old ones"
    return f"If not, {serving}"


def pods_kept(item: Rollable, ready: int, wanted: int) -> int:
    """Return how many old pods stay Ready if no new pod ever does."""
    unavailable = wanted if item.recreates else item.max_unavailable_of(wanted)
    if item.one_per_node and item.surge_pods:
        unavailable = 0
    return max(0, min(ready, max(wanted - unavailable, item.partition)))
