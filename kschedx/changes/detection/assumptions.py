"""Lists what an answer assumes about a change, because no simulation can know it.

Nobody can tell beforehand whether a new image or environment variable works. So the answer has a
row such as "Assumes that image web:2 exists and starts". It also says what happens if the new pods
never become Ready, which follows from the workload's update strategy.
"""

from collections.abc import Collection, Iterable, Mapping
from math import inf
from typing import Final

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.deploy.accounting import FieldTreatments, without_api_group
from kschedx.changes.deploy.treatments import Treatment
from kschedx.changes.verdicts.assumption import STAYS_DOWN, Assumption
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.webhooks import ValidatingAdmissionPolicy, ValidatingWebhookConfiguration
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_of, replicas_of, templates_of, wants_pods
from kschedx.model.cluster.workloads.rollbacks import returns_to_running_revision
from kschedx.model.snapshot.admission.start_settings import start_settings_of
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.evidence import Evidence, evidence_for
from kschedx.replay.apiserver.merging.differences import FieldChange
from kschedx.replay.apiserver.write import Refused, Stored, Write
lazy from kschedx.changes.detection.links.service_ports import describe_lost_traffic

_ABOVE_POD_FIELDS: Final = frozenset(
    {"spec", "template", "jobTemplate", "containers", "initContainers", "resources"}
)
"""The keys that only lead to a field of a pod, and so are not used as the name of a change."""
_ENDING_LIMITS: Final = ("memory", "ephemeral-storage")
"""The resources for which a container that exceeds its limit is killed or evicted."""
_LATE_FIELDS: Final = ("livenessProbe",)
"""The fields that take effect only after a pod has become Ready."""

Versions = tuple[Object | None, Object]
"""A workload or a pod before and after a change. The first is None if the object is new."""


def assumptions_of(
    writes: Collection[Write], written: Iterable[Versions], before: Snapshot
) -> tuple[Assumption, ...]:
    """Return an assumption for each workload with new images, or changed fields that may not work.

    `written` has the workloads that roll out, which they may also do without one of the `writes`.
    """
    fields: dict[ObjectName, dict[str, None]] = {}  # each value is an ordered set of field names
    versions = {ObjectName.of(new): (old, new) for old, new in written}
    services = _services_after(writes, before)
    for write in writes:
        if not isinstance(write, Stored):
            continue
        if isinstance(write.after.typed_object, PodOwner | Pod):
            assumed = FieldTreatments(write, before).changes_with_treatment(Treatment.ASSUMED)
            fields.setdefault(write.name, {}).update(dict.fromkeys(map(field_name, assumed)))
            # Of an object that is written several times, compare the first and the last version.
            oldest = (
                versions[write.name][0] if write.name in versions else write.before.typed_object
            )
            versions[write.name] = oldest, write.after.typed_object
    assumptions = []
    for name, pair in versions.items():
        assumption = _assumption_about(name, tuple(fields.get(name, ())), pair, before, services)
        if assumption.images or assumption.fields:
            assumptions.append(assumption)
    assumptions += _assumptions_on_values(writes)
    # For new pods, a doubt covers the webhooks and policies that were not read.
    if not any(_gets_new_pods(old, new, before) for old, new in versions.values()):
        assumptions += _assumptions_on_admission(writes, before)
    return tuple(assumptions)


def _assumptions_on_values(writes: Iterable[Write]) -> list[Assumption]:
    """Return one assumption for the custom resources that no definition has validated."""
    names = [
        without_api_group(each.object)
        for each in evidence_for(writes)
        if each.evidence is Evidence.STORED_OBJECT
    ]
    if not names:
        return []
    objects = join_few_names(list(map(str, names)))
    reliance = f"the API server accepts the new values of {objects}, which were not validated"
    return [Assumption(names[0], reliance=reliance)]


def _gets_new_pods(old: Object | None, new: Object, before: Snapshot) -> bool:
    has_other_template = old is None or templates_of(old) != templates_of(new)
    if not has_other_template:
        return old is not None and replicas_of(new) > replicas_of(old)
    return wants_pods(new) and not returns_to_running_revision(new, before)


def _assumptions_on_admission(writes: Iterable[Write], before: Snapshot) -> list[Assumption]:
    """Return one assumption if the user may not read what could refuse some of the writes."""
    kinds = (ValidatingWebhookConfiguration, ValidatingAdmissionPolicy)
    if not before.lacks_rest_of_cluster or all(before.was_read(kind) for kind in kinds):
        return []
    for write in writes:
        if not (isinstance(write, Refused) or write.is_unchanged or write.dry_run.is_accepted):
            reliance = "no webhook or admission policy refuses the change, as none was read"
            return [Assumption(without_api_group(write.name), reliance=reliance)]
    return []


def _services_after(writes: Iterable[Write], before: Snapshot) -> Mapping[str, Service] | None:
    """Return the Services after a change by key; None if it updates and deletes none."""
    services = None
    for write in writes:
        old = write.before.typed_object
        new = write.after.typed_object
        if not isinstance(old, Service) or isinstance(write, Refused) or not write.changes_spec:
            continue
        if services is None:
            services = dict(before.all(Service))
        if isinstance(new, Service):
            services[key_of(old)] = new
        else:
            services.pop(key_of(old), None)
    return services


def field_name(change: FieldChange) -> str:
    """Return the short name of a changed field, such as "env" for any environment variable.

    The keys below that level may reveal too much, and would be too many to list.
    """
    names = [key for key in change.path if not key.startswith("[")]
    return next((key for key in names if key not in (*_ABOVE_POD_FIELDS, "metadata")), names[-1])


def _assumption_about(
    name: ObjectName,
    fields: tuple[str, ...],
    versions: Versions,
    before: Snapshot,
    services: Mapping[str, Service] | None,
) -> Assumption:
    """Return what is assumed about one workload or pod."""
    old, new = versions
    if returns_to_running_revision(new, before):
        return Assumption(name, ())
    new_images = tuple(image for image in _images_of(new) if image not in _images_of(old))
    # Images are named apart, and a new workload has no changed fields.
    fields = tuple(field for field in fields if field != "image") if old else ()
    rolls_out = old is not None and templates_of(old) != templates_of(new)
    if_not = ""
    if old and rolls_out:
        if_not = _describe_failed_rollout(old, new, before, services, fields)
    return Assumption(name, fields, new_images, if_not, has_pods=True)


def _describe_late_failure(old: Object, new: Object, fields: Collection[str]) -> str:
    """Return a sentence on a change whose failure no rollout notices; empty if there is none."""
    old_limits, new_limits = _limits_of(old), _limits_of(new)
    for (container, resource), limit in new_limits.items():
        if resource in _ENDING_LIMITS and limit < old_limits.get((container, resource), inf):
            age = "lower" if (container, resource) in old_limits else "new"
            return f"A {age} {resource} limit can pass the rollout, and kill all pods later"
    if late := next((field for field in fields if field in _LATE_FIELDS), None):
        return f"A wrong {late} can pass the rollout, and make all pods fail later"
    return ""


def _limits_of(item: Object) -> dict[tuple[str, str], float]:
    containers = (c for template in templates_of(item) for c in containers_of(template.spec))
    return {
        (container.name, resource): to_whole_units(limit)
        for container in containers
        for resource, limit in container.resources.limits.items()
    }


def _images_of(item: Object | None) -> list[str]:
    if item is None:
        return []
    containers = [c for template in templates_of(item) for c in containers_of(template.spec)]
    return list(dict.fromkeys(container.image for container in containers if container.image))


def _describe_failed_rollout(
    old: Object,
    new: Object,
    before: Snapshot,
    services: Mapping[str, Service] | None,
    fields: Collection[str],
) -> str:
    """Return a sentence on what happens to a rollout whose new pods never become Ready.

    The result is empty if no Ready pod would be replaced, or if the kind's strategy is not
    modelled.
    """
    is_known = isinstance(new, APPLIED_WORKLOADS)
    if not (is_known and isinstance(new, Rollable) and isinstance(old, Rollable)):
        return ""
    # With the strategy OnDelete, `replaces_pods` is False.
    if new.paused or not new.replaces_pods:
        return ""
    ready = sum(pod.ready and not pod.terminating for pod in pods_of(before, old))
    wanted = ready if new.one_per_node else new.replicas
    if not (ready and wanted) or new.partition >= wanted:
        return ""
    kept = count_surviving_old_pods(new, ready, wanted)
    if not kept:
        return STAYS_DOWN
    traffic = ""
    if services is not None:
        traffic = describe_lost_traffic(pods_of(before, old), before, services)
    if not traffic and (late := _describe_late_failure(old, new, fields)):
        return late
    traffic = traffic or f"{format_count(kept, 'pod')} {inflect(kept, 'keeps', 'keep')} serving"
    serving = f"the rollout stops, and {traffic}"
    settings = start_settings_of(new, before)
    if settings is not None and not settings.has_probe:
        return "Without a readiness probe, pods that start and then fail replace all old ones"
    # "If not" would also cover a pod that is Ready and does not work.
    if settings is None or fields:
        return f"If a new pod never becomes Ready, {serving}"
    return f"If not, {serving}"


def count_surviving_old_pods(item: Rollable, ready: int, wanted: int) -> int:
    """Return how many old pods stay Ready in a rollout whose new pods never become Ready.

    `ready` is the number of Ready pods before the rollout, and `wanted` the desired number.
    """
    unavailable = wanted if item.recreates else item.max_unavailable_of(wanted)
    if item.one_per_node and item.surge_pods:
        unavailable = 0  # a DaemonSet with maxSurge stops an old pod only once the new one is Ready
    return max(0, min(ready, max(wanted - unavailable, item.partition)))
