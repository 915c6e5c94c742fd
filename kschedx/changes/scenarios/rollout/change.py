"""Changes a workload's template or replicas, and describes how two versions differ.

Options such as `--image web=nginx:1.27` are turned into a changed copy of the workload, whose
rollout is then simulated. `differences` gives phrases such as "replicas 3 -> 5" for the answer. A
`Rollable` is a workload that has rollouts, such as a Deployment, a StatefulSet or a DaemonSet.
"""

from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from typing import Final

from kschedx.base.errors import UsageError
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.model.api.change import as_revision
from kschedx.model.api.pod import Container, Pod, PodTemplate
from kschedx.model.api.quantity import canonical_quantity
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import (
    REVISION_LABEL,
    Scalable,
)
from kschedx.model.cluster.workloads.ownership import is_part_of_workload, pods_of
from kschedx.model.cluster.workloads.revisions import revisions_of, with_restart
from kschedx.model.cluster.workloads.rollbacks import restored_revision
from kschedx.model.cluster.workloads.workload_progress import outdated_pod_keys
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot

_UNFINISHED_REASONS: Final = ("ReplicaSetUpdated", "ProgressDeadlineExceeded")
"""The reasons of the condition Progressing while a Deployment has not finished its rollout."""


class Action(Enum):
    """What a new version does to a workload. The value precedes the workload's name in a clause."""

    CREATION = "creating"
    RESTART = "a restart of"
    SCALING = "scaling"
    ROLLBACK = "the rollback of"
    ROLLOUT = "the rollout of"
    CONTINUATION = "the running rollout of"


def rollables(snapshot: Snapshot, namespace: str | None = None) -> list[Rollable]:
    """Return the workloads that can be rolled out, ordered by kind.

    Those that are part of another workload are left out. A `namespace` of None means all
    namespaces.
    """
    items = (item for kind in ROLLED_OUT for item in snapshot.all(kind).values())
    top_level = (item for item in items if not is_part_of_workload(item))
    return [item for item in top_level if namespace in (None, item.namespace)]


def default_change(item: Rollable, snapshot: Snapshot) -> Rollable:
    """Return what to simulate without a requested change: the current rollout, or a restart."""
    return item if is_under_way(item, snapshot) else with_restart(item)


def is_under_way(item: Rollable, snapshot: Snapshot) -> bool:
    """Return whether a rollout has begun, and is not held back by a setting such as `paused`."""
    if (
        item.unfinished_update_text
    ):  # the status of a kind such as an Argo Rollout reports an update
        return item.is_rolling_out
    if item.paused or item.partition or not item.replaces_pods:
        return False
    # The members are the StatefulSets through which an operator runs the workload's pods.
    for member in item.direct_pod_owners:
        stateful_set = snapshot.get(StatefulSet, f"{item.namespace}/{member.name}")
        if stateful_set and _is_replacing_pods(stateful_set, snapshot):
            return True
    has_old_revision = len(revisions_of(item, snapshot)) > 1
    if has_old_revision and outdated_pod_keys(item, pods_of(snapshot, item), snapshot):
        return True
    if item.uses_replica_sets:
        # A Deployment's count of updated pods is also low while it scales up, so it proves nothing.
        return any(condition.reason in _UNFINISHED_REASONS for condition in item.conditions)
    return item.is_rolling_out


def _is_replacing_pods(stateful_set: StatefulSet, snapshot: Snapshot) -> bool:
    """Return whether the StatefulSet has a pod of an old revision, and no partition to keep it."""
    newest = stateful_set.status.update_revision
    if stateful_set.partition or not newest:
        return False
    pods = pods_of(snapshot, stateful_set)
    return any(pod.labels.get(REVISION_LABEL, newest) != newest for pod in pods)


def container_of(item: Rollable, name: str) -> Container:
    """Return the container `name`. Raises UsageError if there is none.

    `name` may be empty if the pod template has only one container, or a main one.
    """
    specs = [template.spec for template in item.templates]
    containers: dict[str, Container] = {}
    for spec in specs:
        for container in (*spec.containers, *spec.init_containers):
            containers[container.name] = container
    if not name and len(specs[0].containers) == 1:
        name = specs[0].containers[0].name
    elif not name and item.main_container in containers:
        name = item.main_container
    if name not in containers:
        problem = f"has no container {name!r}" if name else "has several containers"
        usage = "" if name else "name one, as in --image NAME=IMAGE or --requests NAME:cpu=2; "
        raise UsageError(
            "no-such-container",
            f"{item.kind_name} {item.namespace}/{item.name} {problem}",
            hint=f"{usage}containers: {', '.join(containers)}",
        )
    return containers[name]


def with_container(item: Rollable, name: str, change: Callable[[Container], Container]) -> Rollable:
    """Return the workload with `change` applied to the container that `container_of` finds."""
    name = container_of(item, name).name

    def apply_change(template: PodTemplate) -> PodTemplate:
        pod = Pod(spec=template.spec).with_containers(lambda c: change(c) if c.name == name else c)
        return replace(template, spec=pod.spec)

    return item.with_each_template(apply_change)


def with_image(item: Rollable, container: str, image: str) -> Rollable:
    """Return the workload with a new image. Raises KschedxError if the container does not exist."""
    return with_container(item, container, lambda current: replace(current, image=image))


def with_requests(item: Rollable, container: str, requests: Mapping[str, str]) -> Rollable:
    """Return the workload with these requests set on a container, keeping its other requests.

    Raises KschedxError if the container does not exist.
    """

    def change(current: Container) -> Container:
        merged = {**current.resources.requests, **requests}
        return replace(current, resources=replace(current.resources, requests=merged))

    return with_container(item, container, change)


def with_limits(item: Rollable, container: str, limits: Mapping[str, str]) -> Rollable:
    """Return the workload with these limits set on a container, keeping its other limits.

    Raises KschedxError if the container does not exist.
    """

    def change(current: Container) -> Container:
        merged = {**current.resources.limits, **limits}
        return replace(current, resources=replace(current.resources, limits=merged))

    return with_container(item, container, change)


def with_priority_class(item: Rollable, name: str) -> Rollable:
    """Return the workload with pods of this PriorityClass, or of none if `name` is empty."""

    def change(template: PodTemplate) -> PodTemplate:
        if template.spec.priority_class_name == name:
            return template
        # The API server fills in both fields from the class, and refuses any other value.
        spec = replace(
            template.spec, priority_class_name=name, priority=None, preemption_policy=None
        )
        return replace(template, spec=spec)

    return item.with_each_template(change)


def with_replicas(item: Rollable, replicas: int) -> Rollable:
    """Return the workload scaled to `replicas`. Raises KschedxError for a kind without replicas."""
    if not isinstance(item, Scalable):
        raise UsageError(
            "no-replicas",
            f"{item.kind} {item.namespace}/{item.name} has no replicas",
            hint="its nodes decide how many pods there are",
        )
    return item.with_replicas(replicas)


def action_of(old: Rollable | None, new: Rollable) -> Action | None:
    """Return what the version `new` does to the workload; None if it changes nothing."""
    if old is None:
        return Action.CREATION
    if _changed_template(old, new) is None:
        return Action.SCALING if old.replicas != new.replicas else None
    if only_restarts(old, new) and new.restart_is_rollout:
        return Action.RESTART
    return Action.ROLLBACK if restored_revision(new) else Action.ROLLOUT


def restarts(old: Rollable, new: Rollable) -> bool:
    """Return whether `new` restarts the pods, as `kubectl rollout restart` does."""
    templates = _changed_template(old, new)
    return templates is not None and _adds_restart(*templates)


def only_restarts(old: Rollable, new: Rollable) -> bool:
    """Return whether `new` restarts the pods, and has none of the other `differences`."""
    return restarts(old, new) and len(differences(old, new)) == 1


def at_most_restarts(old: Rollable, new: Rollable) -> bool:
    """Return whether `new` changes nothing, or only restarts the pods."""
    return only_restarts(old, new) or not differences(old, new)


def _adds_restart(old: PodTemplate, new: PodTemplate) -> bool:
    return bool(new.metadata.facts.restart) and not old.metadata.facts.restart


def differences(old: Rollable, new: Rollable) -> tuple[str, ...]:
    """Return one phrase for each difference between two versions of a workload.

    Only the pod template and the number of replicas are compared.
    """
    old_template, new_template = _changed_template(old, new) or (old.template, old.template)
    phrases = list(_all_container_differences(old_template, new_template))
    if old.replicas != new.replicas:
        phrases.append(f"replicas {old.replicas} -> {new.replicas}")
    if old_template != new_template:
        phrases += _template_differences(old_template, new_template)
        if not phrases:
            # A container has changed in a field other than its image and requests.
            phrases.append("template changed")
    return tuple(phrases)


def _changed_template(old: Rollable, new: Rollable) -> tuple[PodTemplate, PodTemplate] | None:
    """Return the old and the new version of the first changed pod template; None if none is."""
    old_templates = old.templates
    new_templates = new.templates
    if len(old_templates) != len(new_templates):
        # The templates cannot be paired by position, so compare only the first of each.
        old_templates = old_templates[:1]
    for old_template, new_template in zip(old_templates, new_templates, strict=False):
        if old_template != new_template:
            return old_template, new_template
    return None


def _all_container_differences(old: PodTemplate, new: PodTemplate) -> Iterator[str]:
    before = {c.name: c for c in old.spec.containers}
    after = {c.name: c for c in new.spec.containers}
    for name in sorted(before.keys() | after.keys()):
        if name not in before:
            yield f"container {name} added"
        elif name not in after:
            yield f"container {name} removed"
        else:
            yield from _container_differences(before[name], after[name], omit_name=len(before) == 1)


def _container_differences(old: Container, new: Container, *, omit_name: bool) -> Iterator[str]:
    """Yield phrases on a changed image and on changed requests, such as "cpu request 1 -> 2"."""
    of_container = "" if omit_name else f" of {new.name}"
    if old.image != new.image:
        yield f"image{of_container} {old.image} -> {new.image}"
    # Kubernetes uses the limit as the request if no request is stated.
    old_requests = {**old.resources.limits, **old.resources.requests}
    new_requests = {**new.resources.limits, **new.resources.requests}
    for resource in sorted(old_requests.keys() | new_requests.keys()):
        before = canonical_quantity(old_requests[resource]) if resource in old_requests else "none"
        after = canonical_quantity(new_requests[resource]) if resource in new_requests else "none"
        if before != after:
            yield f"{resource} request{of_container} {before} -> {after}"


def _template_differences(old: PodTemplate, new: PodTemplate) -> Iterator[str]:
    """Yield at most one phrase on a restart, or on changes other than images and requests."""
    spec_with_old_containers = replace(new.spec, containers=old.spec.containers)
    if _adds_restart(old, new):
        yield "restarted with the same template"
    elif field_names := join_names(new.metadata.facts.changed_fields):
        # kschedx drops fields that scheduling ignores, such as `env`, and only notes their names.
        yield f"{field_names} changed"
    elif (
        spec_with_old_containers != old.spec
        or as_revision(new).metadata != as_revision(old).metadata
    ):
        yield "template changed"
