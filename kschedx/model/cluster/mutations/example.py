"""Learns what mutating webhooks do to a workload's pods, by comparing a pod with its template.

An `Example` is an existing pod together with that difference, its `Mutation`. If the pod has a
container istio-proxy that its template lacks, the workload's next pod is expected to get one too.

Controllers, the API server's own admission plugins and later updates change a pod as well. Those
changes must not be carried over to a new pod, so much of this module filters them out.

In a change, `in_template` is the template's value and `in_pod` is the pod's; None means unset. An
object's generation is 1 until its spec changes, and 0 if the input omits it.
"""

from collections.abc import Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.node import TAINT_PREFIX
from kschedx.model.api.pod import Container, Pod, PodTemplate, Toleration
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.api.workloads.job import NEXT_RUN_SUFFIX, CronJob
from kschedx.model.api.workloads.leaderworkerset import EXCLUSIVE_TOPOLOGY
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import REVISION_LABEL, Templated, Workload
from kschedx.model.cluster.mutations.mutation import (
    NODE_TERMS,
    POD_RULE_LISTS,
    ChangedAmount,
    InjectedContainer,
    Mutation,
    containers_of,
    is_same_amount,
    with_amount,
    without_label_keys,
)
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    is_one_per_node,
    owner_of,
    pod_owner_kind,
    workload_from_replica_set_name,
    workload_named_by_label,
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
from kschedx.model.snapshot.snapshot import Snapshot

_CONTROLLER_LABEL_PREFIXES: Final = (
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
"""Prefixes of the label keys that controllers and the API server, not webhooks, give to pods."""
_MANAGED_BY_KUEUE: Final = "kueue.x-k8s.io/managed"
"""The label of a pod to which Kueue adds the nodeSelector and tolerations of a ResourceFlavor."""
_DEFAULT_TOLERATIONS: Final = (f"{TAINT_PREFIX}not-ready", f"{TAINT_PREFIX}unreachable")
"""The keys of the tolerations that the admission plugin DefaultTolerationSeconds adds."""


class Example(Record):
    """The newest pod of a workload, which shows what admission will do to its next pod."""

    pod: Pod
    workload: Owner
    template: PodTemplate
    """The template of the pod's own revision, or else the workload's."""
    mutation: Mutation
    """What webhooks have changed in `pod`, compared with `template`."""

    @classmethod
    def of(cls, workload: Owner, pods: Sequence[Pod], snapshot: Snapshot) -> Self | None:
        """Return the best example among a workload's `pods`, which are sorted newest first.

        Return None if there is no fully known pod, or no template to compare it with.
        """
        admission = Admission(snapshot, Release())
        complete_pods = [pod for pod in pods if not snapshot.unknown_fields_of(pod)]
        # Prefer pods that are as they were created. A resize or a deletion raises the generation.
        for pod in sorted(complete_pods, key=lambda pod: pod.metadata.generation > 1):
            if (template := template_made_from(pod, snapshot)) is not None:
                mutation = mutation_of(pod, template, admission)
                labels = _added_labels(pod, template, complete_pods)
                return cls(pod, workload, template, replace(mutation, added_labels=labels))

        stored = stored_workload(workload, snapshot)
        if stored is None or not complete_pods or not stored.template.spec.containers:
            return None
        # Only the workload's present template is left, and it may have changed since the pod was
        # created. So the only certain additions are the containers of well-known injectors.
        newest = complete_pods[0]
        injected = mutation_of(newest, stored.template, admission).injected_containers
        certain = tuple(each for each in injected if each.container.name in INJECTOR_OF)
        return cls(newest, workload, stored.template, Mutation(certain))

    def containers_injected_by(self, injector: Injector) -> tuple[InjectedContainer, ...]:
        """Return the containers that this injector has added to the example's pod."""
        names = injector.container_names
        return tuple(
            each for each in self.mutation.injected_containers if each.container.name in names
        )


def stored_workload(owner: Owner | None, snapshot: Snapshot) -> Workload | None:
    """Return the workload that `owner` names; None if it, or any of its fields, is unknown."""
    if owner is None or owner.kind not in WORKLOADS_BY_NAME:
        return None
    item = snapshot.get(WORKLOADS_BY_NAME[owner.kind], f"{owner.namespace}/{owner.name}")
    return None if item is None or snapshot.unknown_fields_of(item) else item


def example_workload_of(pod: Pod, snapshot: Snapshot) -> Owner | None:
    """Return the top-level workload of a pod, whose other pods may serve as its examples.

    That is the Deployment above a ReplicaSet, or the CronJob above a Job. Return None for a pod
    without an owner.
    """
    if (labelled := workload_named_by_label(pod, snapshot)) is not None:
        return Owner.of(labelled)
    owner = owner_of(pod.metadata)
    stored = stored_workload(owner, snapshot)
    # kschedx makes up a Job with this suffix for the next run of a CronJob.
    if stored is None and owner is not None and owner.name.endswith(NEXT_RUN_SUFFIX):
        return Owner(CronJob.kind_name, owner.namespace, owner.name.removesuffix(NEXT_RUN_SUFFIX))
    if stored is None:
        return workload_from_replica_set_name(pod) or owner
    parent = owner_of(stored.metadata)
    is_scheduled_run = parent is not None and pod_owner_kind(parent.kind).runs_on_schedule
    return parent if parent and (stored.holds_one_revision or is_scheduled_run) else owner


def template_made_from(pod: Pod, snapshot: Snapshot) -> PodTemplate | None:
    """Return the template that an existing pod was made from; None if the snapshot lacks it."""
    if snapshot.unknown_fields_of(pod):
        return None
    templates = _candidate_templates(pod, snapshot)
    return next((template for template in templates if template.spec.containers), None)


def own_empty_dirs(pod: Pod, snapshot: Snapshot) -> set[str]:
    """Return the names of a pod's emptyDir volumes, without those that a webhook has added."""
    names = {volume.name for volume in pod.spec.volumes if volume.empty_dir is not None}
    template = template_made_from(pod, snapshot) if names else None
    if template is None:
        return names
    return names & {volume.name for volume in template.spec.volumes}


def _candidate_templates(pod: Pod, snapshot: Snapshot) -> Iterator[PodTemplate]:
    """Yield the template of the pod's ControllerRevision, then its owner's if that is unchanged."""
    owner = owner_of(pod.metadata)
    if owner is None:
        return
    if label := pod.labels.get(REVISION_LABEL):
        # The label of a StatefulSet's pod is the revision's name; a DaemonSet's is only the hash.
        for name in (label, f"{owner.name}-{label}"):
            revision = snapshot.get(ControllerRevision, f"{owner.namespace}/{name}")
            if revision is not None and owner_of(revision.metadata) in (owner, None):
                yield revision.template
    workload = stored_workload(owner, snapshot) or stored_workload(
        example_workload_of(pod, snapshot), snapshot
    )
    if workload is None:
        return
    # A workload without a uid may come from `--with`, and then it has not made the pod.
    is_from_manifest = snapshot.has_what_if_changes and not workload.metadata.uid
    if not is_from_manifest and _has_template_of(workload, pod):
        yield workload.for_pod(pod).template


def _has_template_of(workload: Workload, pod: Pod) -> bool:
    """Return whether the workload's present template is certainly the one that made `pod`."""
    generation = workload.metadata.generation
    observed = workload.observed_generation
    if workload.runs_to_completion or generation == 1:
        return True  # a Job's template counts as immutable, and generation 1 was never changed
    if not isinstance(workload, Rollable):
        # A Deployment makes a new ReplicaSet for a new template. A bare ReplicaSet may be edited.
        is_controlled = workload.metadata.controller is not None
        return workload.holds_one_revision and (is_controlled or not generation)
    if observed and observed < generation:  # the status is about an older spec
        return False
    _, update_revision = workload.revision_names
    if update_revision:  # the status names the newest revision, as a StatefulSet's does
        return workload.is_template_current_for(pod)
    is_rolled_out = not (workload.is_rolling_out or workload.has_pods_to_update or workload.paused)
    # A file that is written by hand has neither generation.
    is_status_current = bool(observed) or not generation
    return is_status_current and is_rolled_out and workload.replaces_pods and not pod.terminating


def mutation_of(pod: Pod, template: PodTemplate, admission: Admission) -> Mutation:
    """Return what webhooks have changed in a pod, compared with the template that made it."""
    written = pod_defaults(Pod(metadata=pod.metadata, spec=template.spec), admission.release)
    actual = without_label_keys(pod.spec)
    mutation = Mutation.between(without_label_keys(written.spec), actual)
    if not mutation:
        return mutation
    plain_pod, _ = admission.admit_pod(written)  # the pod as it would be stored without any webhook
    mutation = _without_defaults(mutation, plain_pod, admission)
    amounts = tuple(_amounts_set_by_webhooks(mutation, pod, plain_pod, admission))
    mutation = replace(mutation, changed_amounts=amounts)
    return _without_controllers_rules(mutation, pod, admission.snapshot)


def _without_defaults(mutation: Mutation, plain_pod: Pod, admission: Admission) -> Mutation:
    """Return the mutation without what the API server's own admission plugins do.

    `plain_pod` is the template after those plugins, without any webhook.
    """
    plain = plain_pod.spec
    snapshot = admission.snapshot

    def is_default(toleration: Toleration) -> bool:
        return toleration in plain.tolerations or toleration.key in _DEFAULT_TOLERATIONS

    def is_deleted_class(name: str, value: object) -> bool:
        """Return whether a field names a PriorityClass that no longer exists."""
        exists = value in SYSTEM_PRIORITIES or snapshot.get(PriorityClass, str(value)) is not None
        return name == "priority_class_name" and snapshot.was_read(PriorityClass) and not exists

    added = dict(mutation.added_list_entries)
    added["tolerations"] = tuple(t for t in added.get("tolerations", ()) if not is_default(t))
    # The API server itself drops redundant tolerations when it merges lists of them.
    not_redundant = merge_tolerations(plain.tolerations, ()) if mutation.removed else ()
    removed = tuple(
        toleration
        for toleration in mutation.removed.get("tolerations", ())
        if toleration in not_redundant and not toleration.key.startswith(TAINT_PREFIX)
    )
    injected = tuple(
        sidecar._replace(container=_without_limit_range(sidecar.container, plain_pod, admission))
        for sidecar in mutation.injected_containers
    )
    fields = tuple(
        change
        for change in mutation.changed_fields
        if getattr(plain, change.name) != change.in_pod
        and not is_deleted_class(change.name, change.in_pod)
    )
    selectors = tuple(
        change
        for change in mutation.node_selector_changes
        if plain.node_selector.get(change.name) != change.in_pod
    )
    return replace(
        mutation,
        injected_containers=injected,
        changed_fields=fields,
        node_selector_changes=selectors,
        added_list_entries={name: entries for name, entries in added.items() if entries},
        removed={"tolerations": removed} if removed else {},
    )


def _without_limit_range(container: Container, pod: Pod, admission: Admission) -> Container:
    """Return an injected container without the amounts that equal the LimitRange's defaults.

    The next pod gets the defaults anew, and they may have changed by then.
    """
    defaults = admission.default_resources(pod.namespace)
    stated = container.resources
    for name, limit in stated.limits.items():
        if is_same_amount(limit, defaults.limits.get(name)):
            container = with_amount(container, LIMITS, name, None)
    for name, request in stated.requests.items():
        # Keep a request whose limit stays, since a missing request defaults to the limit.
        has_limit = name in container.resources.limits
        if not has_limit and is_same_amount(request, defaults.requests.get(name)):
            container = with_amount(container, REQUESTS, name, None)
    return container


def _amounts_set_by_webhooks(
    mutation: Mutation, pod: Pod, plain_pod: Pod, admission: Admission
) -> Iterator[ChangedAmount]:
    """Yield the changed requests and limits that come neither from a LimitRange nor a resize.

    Those that a VerticalPodAutoscaler has set are marked with its name.
    """
    updates = VpaUpdates.of(pod)
    defaulted = {container.name: container.resources for container in containers_of(plain_pod.spec)}
    for change in mutation.changed_amounts:
        default = getattr(defaulted[change.container], change.requests_or_limits).get(
            change.resource
        )
        if is_same_amount(default, change.in_pod):
            continue
        if (
            updates.has_set_request(pod, change.container, change.resource)
            and change.in_pod is not None
        ):
            yield change._replace(vpa_name=updates.autoscaler)
        elif change.in_pod is None:
            # Policies remove limits. Any other missing amount is a default that came later.
            if change.requests_or_limits == LIMITS and pod.metadata.uid:
                yield change
        elif pod.metadata.generation <= 1 and not _is_former_default(change, pod, admission):
            yield change  # with a higher generation, a resize may have set the amount


def _is_former_default(change: ChangedAmount, pod: Pod, admission: Admission) -> bool:
    """Return whether an amount may be the default of a LimitRange that has changed since."""
    created = pod.metadata.creation_timestamp or ""
    older_ranges = [
        limit_range.metadata
        for limit_range in admission.limit_ranges.get(pod.namespace, ())
        if (limit_range.metadata.creation_timestamp or "") <= created
    ]
    write_times = [metadata.facts.written_at or "" for metadata in older_ranges]
    ranges_are_unchanged = write_times and all(write_times) and max(write_times) <= created
    if change.in_template is not None or ranges_are_unchanged:
        return False  # a default only fills a gap, and the present defaults were ruled out before
    defaults = getattr(admission.default_resources(pod.namespace), change.requests_or_limits)
    # LimitRanger notes in an annotation of the pod which "request" or "limit" it has set.
    singular_side = change.requests_or_limits[:-1]
    is_noted = has_limit_range_default(pod, change.container, change.resource, singular_side)
    return is_noted or (bool(older_ranges) and change.resource in defaults)


def _without_controllers_rules(mutation: Mutation, pod: Pod, snapshot: Snapshot) -> Mutation:
    """Return the mutation without the rules and volumes that the pod's controller or Kueue adds."""
    owner = workload_named_by_label(pod, snapshot) or stored_workload(
        owner_of(pod.metadata), snapshot
    )
    if owner is None or owner.claim_templates:
        # The added claims may come from volumeClaimTemplates.
        mutation = mutation.without_lists(["claims"])
    if isinstance(owner, Templated) and owner.generated_terms:
        # The controllers of LeaderWorkerSets and Argo Rollouts add pod affinity of their own.
        topology_key = pod.metadata.annotations.get(EXCLUSIVE_TOPOLOGY)
        selectors = tuple(
            change for change in mutation.node_selector_changes if change.name != topology_key
        )
        mutation = replace(mutation.without_lists(POD_RULE_LISTS), node_selector_changes=selectors)
    if _MANAGED_BY_KUEUE in pod.labels:
        mutation = replace(mutation.without_lists(["tolerations"]), node_selector_changes=())
    if is_one_per_node(pod):
        # A DaemonSet replaces the node affinity, and adds tolerations for the nodes' conditions.
        added = dict(mutation.without_lists(["tolerations"]).added_list_entries)
        tolerations = mutation.added_list_entries.get("tolerations", ())
        if others := tuple(t for t in tolerations if not t.key.startswith(TAINT_PREFIX)):
            added["tolerations"] = others
        fields = tuple(change for change in mutation.changed_fields if change.name != NODE_TERMS)
        mutation = replace(mutation, added_list_entries=added, changed_fields=fields)
    return mutation


def _added_labels(pod: Pod, template: PodTemplate, siblings: Sequence[Pod]) -> dict[str, str]:
    """Return the labels that webhooks have added to a pod.

    A label counts only if the workload's other pods, its `siblings`, have the same value. That
    leaves out labels that tell pods apart, such as a leader's.
    """
    added = {
        key: value
        for key, value in pod.labels.items()
        if key not in template.metadata.labels and key not in OPERATOR_LABELS
        if not key.startswith(_CONTROLLER_LABEL_PREFIXES)
    }
    if not added:
        return added
    created = pod.metadata.creation_timestamp or ""
    for other in siblings:
        # A pod that is older than the webhook has none of its labels.
        is_older = (other.metadata.creation_timestamp or "") < created
        if not (is_older and added.keys().isdisjoint(other.labels)):
            added = {key: value for key, value in added.items() if other.labels.get(key) == value}
    return added
