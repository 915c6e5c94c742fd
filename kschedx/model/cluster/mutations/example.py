"""Example: an existing pod, and what admission has added to the template that it was made from.

Controllers, the API server's own plugins and later updates change a pod too. None of that is
carried over to a new pod: it is left out here, or made anew for that pod.
"""

from collections.abc import Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.node import TAINT_PREFIX
from kschedx.model.api.pod import Container, Pod, PodTemplate, Toleration
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.api.workloads.job import NEXT_RUN, CronJob
from kschedx.model.api.workloads.leaderworkerset import EXCLUSIVE_TOPOLOGY
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.api.workloads.workload import REVISION_LABEL, Rollable, Templated, Workload
from kschedx.model.cluster.mutations.mutation import (
    NODE_TERMS,
    POD_RULES,
    ChangedAmount,
    Injected,
    Mutation,
    containers_of,
    is_same_amount,
    with_amount,
    without_label_keys,
)
from kschedx.model.cluster.ownership import (
    Owner,
    is_one_per_node,
    labelled_owner,
    owner_by_hash,
    owner_of,
    pod_owner_kind,
)
from kschedx.model.ecosystem.injectors import INJECTOR_OF, LIMITS, REQUESTS, Injector
from kschedx.model.ecosystem.operator_pods import OPERATOR_LABELS
from kschedx.model.snapshot.admission.admit import (
    Admission,
    has_limit_range_default,
    merge_tolerations,
)
from kschedx.model.snapshot.admission.defaults import pod_defaults
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.managed_fields import WRITTEN_AT
from kschedx.model.snapshot.snapshot import Snapshot

_CONTROLLERS_LABELS: Final = (
    "apps.kruise.io/",
    "apps.kubernetes.io/",
    "batch.kubernetes.io/",
    "controller-revision-hash",
    "controller-uid",
    "job-name",
    "kueue.x-k8s.io/",
    "leaderworkerset.sigs.k8s.io/",
    "lifecycle.apps.kruise.io/",
    "pod-template-",
    "rollouts-pod-template-hash",
    "statefulset.kubernetes.io/",
    "topology.kubernetes.io/",
)
"""The beginnings of the label keys that controllers and the API server give to single pods."""
_QUEUED: Final = "kueue.x-k8s.io/managed"
"""The label of a pod that gets the selector and tolerations of its flavor when it is admitted."""
_DEFAULT_TOLERATIONS: Final = (f"{TAINT_PREFIX}not-ready", f"{TAINT_PREFIX}unreachable")


class Example(Record):
    """The newest pod of a workload, which shows what admission does to the next one."""

    pod: Pod
    workload: Owner
    template: PodTemplate
    """The template of the pod's own revision, or else the workload's."""
    mutation: Mutation

    @classmethod
    def of(cls, workload: Owner, pods: Sequence[Pod], snapshot: Snapshot) -> Self | None:
        """Choose among a workload's pods, the newest first. Return None without any template."""
        admission = Admission(snapshot, Release())
        known = [pod for pod in pods if not snapshot.unknown_fields_of(pod)]
        # A resize or a deletion raises the generation.
        for pod in sorted(known, key=lambda pod: pod.metadata.generation > 1):
            if (template := template_made_from(pod, snapshot)) is not None:
                mutation = mutation_of(pod, template, admission)
                labels = _added_labels(pod, template, known)
                return cls(pod, workload, template, replace(mutation, labels=labels))
        item = stored_workload(workload, snapshot)
        if item is None or not known or not item.template.spec.containers:
            return None
        # The template may have changed since, so only the name of a container tells its origin.
        injected = mutation_of(known[0], item.template, admission).injected
        certain = tuple(each for each in injected if each.container.name in INJECTOR_OF)
        return cls(known[0], workload, item.template, Mutation(certain))

    def injected_by(self, injector: Injector) -> tuple[Injected, ...]:
        names = injector.container_names
        return tuple(each for each in self.mutation.injected if each.container.name in names)


def stored_workload(owner: Owner | None, snapshot: Snapshot) -> Workload | None:
    """Return a workload of the snapshot, unless some of its fields are unknown."""
    if owner is None or owner.kind not in WORKLOADS_BY_NAME:
        return None
    item = snapshot.get(WORKLOADS_BY_NAME[owner.kind], f"{owner.namespace}/{owner.name}")
    return None if item is None or snapshot.unknown_fields_of(item) else item


def example_workload_of(pod: Pod, snapshot: Snapshot) -> Owner | None:
    """Return the workload whose pods are alike: the pod's own, or the CronJob of its Job."""
    if (named := labelled_owner(pod, snapshot)) is not None:
        return Owner.of(named)
    owner = owner_of(pod.metadata)
    item = stored_workload(owner, snapshot)
    if item is None and owner is not None and owner.name.endswith(NEXT_RUN):
        return Owner(CronJob.kind_name, owner.namespace, owner.name.removesuffix(NEXT_RUN))
    if item is None:
        return owner_by_hash(pod) or owner
    parent = owner_of(item.metadata)
    is_run = parent is not None and pod_owner_kind(parent.kind).runs_on_schedule
    return parent if parent and (item.holds_one_revision or is_run) else owner


def template_made_from(pod: Pod, snapshot: Snapshot) -> PodTemplate | None:
    """Return the template that an existing pod was made from; None if the snapshot lacks it."""
    templates = () if snapshot.unknown_fields_of(pod) else _templates(pod, snapshot)
    return next((template for template in templates if template.spec.containers), None)


def own_empty_dirs(pod: Pod, snapshot: Snapshot) -> set[str]:
    """Return the names of a pod's emptyDir volumes, without those of injected containers."""
    names = {volume.name for volume in pod.spec.volumes if volume.empty_dir is not None}
    template = template_made_from(pod, snapshot) if names else None
    return names & {volume.name for volume in template.spec.volumes} if template else names


def _templates(pod: Pod, snapshot: Snapshot) -> Iterator[PodTemplate]:
    owner = owner_of(pod.metadata)
    if owner is None:
        return
    if label := pod.labels.get(REVISION_LABEL):
        for name in (label, f"{owner.name}-{label}"):
            revision = snapshot.get(ControllerRevision, f"{owner.namespace}/{name}")
            if revision is not None and owner_of(revision.metadata) in (owner, None):
                yield revision.template
    item = stored_workload(owner, snapshot) or stored_workload(
        example_workload_of(pod, snapshot), snapshot
    )
    is_replaced = item is not None and snapshot.has_what_if_changes and not item.metadata.uid
    if item is not None and not is_replaced and _has_template_of(item, pod):
        yield item.for_pod(pod).template


def _has_template_of(item: Workload, pod: Pod) -> bool:
    """Return whether the workload's template is known to be that of its pod."""
    generation = item.metadata.generation
    seen = item.observed_generation
    if item.runs_to_completion or generation == 1:
        return True
    if not isinstance(item, Rollable):
        return item.holds_one_revision and (item.metadata.controller is not None or not generation)
    if seen and seen < generation:
        return False
    if item.revision_names[1]:
        return item.is_template_current_for(pod)
    is_rolled_out = not (item.is_rolling_out or item.has_pods_to_update or item.paused)
    is_reported = bool(seen) or not generation  # a file that is written by hand has neither
    return is_reported and is_rolled_out and item.replaces_pods and not pod.terminating


def mutation_of(pod: Pod, template: PodTemplate, admission: Admission) -> Mutation:
    """Return what webhooks have done to the template of a pod."""
    written = pod_defaults(Pod(metadata=pod.metadata, spec=template.spec), admission.server)
    actual = without_label_keys(pod.spec)
    found = Mutation.between(without_label_keys(written.spec), actual)
    if not found:
        return found
    plain = admission.pod(written)[0]
    found = _without_defaults(found, plain, admission)
    found = replace(found, amounts=tuple(_lasting_amounts(found, pod, plain, admission)))
    return _without_controllers_rules(found, pod, admission.snapshot)


def _without_defaults(found: Mutation, plain: Pod, admission: Admission) -> Mutation:
    """Remove what the API server's own plugins add. `plain` has nothing but that."""
    spec = plain.spec
    snapshot = admission.snapshot

    def is_default(toleration: Toleration) -> bool:
        return toleration in spec.tolerations or toleration.key in _DEFAULT_TOLERATIONS

    def is_lost_class(name: str, value: object) -> bool:
        is_known = value in SYSTEM_PRIORITIES or snapshot.get(PriorityClass, str(value)) is not None
        return name == "priority_class_name" and snapshot.read(PriorityClass) and not is_known

    added = dict(found.added)
    added["tolerations"] = tuple(t for t in added.get("tolerations", ()) if not is_default(t))
    needed = merge_tolerations(spec.tolerations, ()) if found.removed else ()
    removed = tuple(t for t in found.removed.get("tolerations", ()) if t in needed)
    removed = tuple(t for t in removed if not t.key.startswith(TAINT_PREFIX))
    injected = (
        each._replace(container=_without_limit_range(each.container, plain, admission))
        for each in found.injected
    )
    return replace(
        found,
        injected=tuple(injected),
        fields=tuple(
            each
            for each in found.fields
            if getattr(spec, each.name) != each.actual and not is_lost_class(each.name, each.actual)
        ),
        selectors=tuple(e for e in found.selectors if spec.node_selector.get(e.name) != e.actual),
        added={name: entries for name, entries in added.items() if entries},
        removed={"tolerations": removed} if removed else {},
    )


def _without_limit_range(container: Container, pod: Pod, admission: Admission) -> Container:
    """Remove the amounts that equal the namespace's defaults, which the next pod gets anew."""
    defaults = admission.default_resources(pod.namespace)
    stated = container.resources
    for name, limit in stated.limits.items():
        if is_same_amount(limit, defaults.limits.get(name)):
            container = with_amount(container, LIMITS, name, None)
    for name, request in stated.requests.items():
        # A limit that stays would become the request.
        is_free = name not in container.resources.limits
        if is_free and is_same_amount(request, defaults.requests.get(name)):
            container = with_amount(container, REQUESTS, name, None)
    return container


def _lasting_amounts(
    found: Mutation, pod: Pod, plain: Pod, admission: Admission
) -> Iterator[ChangedAmount]:
    """Yield the changed amounts that come neither from a LimitRange nor from a resize."""
    updates = VpaUpdates.of(pod)
    defaulted = {container.name: container.resources for container in containers_of(plain.spec)}
    for change in found.amounts:
        default = getattr(defaulted[change.container], change.side).get(change.resource)
        if is_same_amount(default, change.actual):
            continue
        if updates.has_set(pod, change.container, change.resource) and change.actual is not None:
            yield change._replace(autoscaler=updates.autoscaler)
        elif change.actual is None:
            # Policies remove limits. Any other missing amount is a default that came later.
            yield from [change] if change.side == LIMITS and pod.metadata.uid else ()
        elif pod.metadata.generation <= 1 and not _is_former_default(change, pod, admission):
            yield change


def _is_former_default(change: ChangedAmount, pod: Pod, admission: Admission) -> bool:
    """Return whether an amount that the template lacks may be the default of an earlier time."""
    created = pod.metadata.creation_timestamp or ""
    ranges = admission.limit_ranges
    its_ranges = [
        item.metadata
        for item in ranges.get(pod.namespace, ())
        if (item.metadata.creation_timestamp or "") <= created
    ]
    times = [metadata.annotations.get(WRITTEN_AT, "") for metadata in its_ranges]
    if change.written is not None or (times and all(times) and max(times) <= created):
        return False
    defaults = getattr(admission.default_resources(pod.namespace), change.side)
    is_noted = has_limit_range_default(pod, change.container, change.resource, change.side[:-1])
    return is_noted or (bool(its_ranges) and change.resource in defaults)


def _without_controllers_rules(found: Mutation, pod: Pod, snapshot: Snapshot) -> Mutation:
    """Remove the rules and volumes that the pod's controller or queue has added."""
    owner = labelled_owner(pod, snapshot) or stored_workload(owner_of(pod.metadata), snapshot)
    if owner is None or owner.claim_templates:
        found = found.without_lists(["claims"])
    if isinstance(owner, Templated) and owner.generated_terms:
        domain = pod.metadata.annotations.get(EXCLUSIVE_TOPOLOGY)
        selectors = tuple(each for each in found.selectors if each.name != domain)
        found = replace(found.without_lists(POD_RULES), selectors=selectors)
    if _QUEUED in pod.labels:
        found = replace(found.without_lists(["tolerations"]), selectors=())
    if is_one_per_node(pod):  # its node affinity is replaced, and it tolerates nodes' conditions
        added = dict(found.without_lists(["tolerations"]).added)
        tolerations = found.added.get("tolerations", ())
        if others := tuple(t for t in tolerations if not t.key.startswith(TAINT_PREFIX)):
            added["tolerations"] = others
        fields = tuple(each for each in found.fields if each.name != NODE_TERMS)
        found = replace(found, added=added, fields=fields)
    return found


def _added_labels(pod: Pod, template: PodTemplate, siblings: Sequence[Pod]) -> dict[str, str]:
    """Return the added labels, except those that tell pods apart, such as a leader's."""
    added = {
        key: value
        for key, value in pod.labels.items()
        if key not in template.metadata.labels and key not in OPERATOR_LABELS
        if not key.startswith(_CONTROLLERS_LABELS)
    }
    created = pod.metadata.creation_timestamp or ""
    for other in siblings if added else ():
        # A pod that is older than the webhook has none of its labels.
        is_older = (other.metadata.creation_timestamp or "") < created
        if not (is_older and added.keys().isdisjoint(other.labels)):
            added = {key: value for key, value in added.items() if other.labels.get(key) == value}
    return added
