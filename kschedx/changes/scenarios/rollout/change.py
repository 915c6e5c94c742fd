"""Functions that change a workload's image, requests or replicas, and describe the difference."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.base.errors import UsageError
from kschedx.base.record import replace
from kschedx.model.api.pod import Container, Pod, PodTemplate
from kschedx.model.api.quantity import canonical_quantity
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import (
    CHANGED_FIELDS,
    RESTART_ANNOTATION,
    REVISION_LABEL,
    Scalable,
)
from kschedx.model.cluster.ownership import is_part_of_workload, pods_of
from kschedx.model.cluster.revisions import revisions_of, with_restart_annotation
from kschedx.model.cluster.workload_progress import outdated
from kschedx.model.snapshot.admission.unread_fields import as_written
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot

RESTARTED: Final = "restarted with the same template"
_UNFINISHED: Final = ("ReplicaSetUpdated", "ProgressDeadlineExceeded")
"""The reasons of the condition Progressing while a Deployment has not finished its rollout."""


def rollables(snapshot: Snapshot, namespace: str | None = None) -> list[Rollable]:
    """Return all workloads that can be rolled out, ordered by kind."""
    items = (item for kind in ROLLED_OUT for item in snapshot.all(kind).values())
    top_level = (item for item in items if not is_part_of_workload(item))
    return [item for item in top_level if namespace in (None, item.namespace)]


def default_change(item: Rollable, snapshot: Snapshot) -> Rollable:
    """Return what to simulate without a requested change: the current rollout, or a restart."""
    return item if is_under_way(item, snapshot) else with_restart_annotation(item)


def is_under_way(item: Rollable, snapshot: Snapshot) -> bool:
    """Return whether the workload has a rollout that has begun, and that no setting holds."""
    if item.update_state:
        return item.is_rolling_out
    if item.paused or item.partition or not item.replaces_pods:
        return False
    for member in item.members:
        stateful_set = snapshot.get(StatefulSet, f"{item.namespace}/{member.name}")
        if (
            stateful_set
            and not stateful_set.partition
            and (revision := stateful_set.status.update_revision)
        ):
            found = {
                pod.labels.get(REVISION_LABEL, revision) for pod in pods_of(snapshot, stateful_set)
            }
            if found - {revision}:
                return True
    if revisions_of(item, snapshot)[1:] and outdated(item, pods_of(snapshot, item), snapshot):
        return True
    if item.uses_replica_sets:  # its count of updated pods is also low while it scales up
        return any(condition.reason in _UNFINISHED for condition in item.conditions)
    return item.is_rolling_out


def container_of(item: Rollable, name: str) -> Container:
    """Return the container `name`. Raises UsageError if there is none.

    `name` may be empty if the pod template has only one container, or a main one.
    """
    specs = [template.spec for template in item.templates]
    names = {c.name: c for s in specs for c in (*s.containers, *s.init_containers)}
    if not name and len(specs[0].containers) == 1:
        name = specs[0].containers[0].name
    elif not name and item.main_container in names:
        name = item.main_container
    if name not in names:
        problem = f"has no container {name!r}" if name else "has several containers"
        how = "" if name else "name one, as in --image NAME=IMAGE or --requests NAME:cpu=2; "
        raise UsageError(
            "no-such-container",
            f"{item.kind_name} {item.namespace}/{item.name} {problem}",
            hint=f"{how}containers: {', '.join(names)}",
        )
    return names[name]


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


def with_replicas(item: Rollable, replicas: int) -> Rollable:
    """Return the workload scaled to `replicas`. Raises KschedxError for a kind without replicas."""
    if not isinstance(item, Scalable):
        raise UsageError(
            "no-replicas",
            f"{item.kind} {item.namespace}/{item.name} has no replicas",
            hint="its nodes decide how many pods there are",
        )
    return item.with_replicas(replicas)


def action_of(old: Rollable, new: Rollable) -> str:
    """Return the words for a change that precede the workload's name; "" if nothing changes."""
    changes = differences(old, new)
    if changes == (RESTARTED,) and new.restart_is_rollout:
        return "a restart of"
    if changes != (RESTARTED,) and _changed_template(old, new) is None:
        return "scaling" if changes else ""
    return "the rollout of"


def differences(old: Rollable, new: Rollable) -> tuple[str, ...]:
    """Return one phrase for each difference between two versions of a workload.

    Only the pod template and the number of replicas are compared.
    """
    was, now = _changed_template(old, new) or (old.template, old.template)
    scaled = [f"replicas {old.replicas} -> {new.replicas}"] if old.replicas != new.replicas else []
    rest = _template_differences(was, now) if was != now else ()
    phrases = (*_all_container_differences(was, now), *scaled, *rest)
    return phrases or (("template changed",) if was != now else ())


def _changed_template(old: Rollable, new: Rollable) -> tuple[PodTemplate, PodTemplate] | None:
    """Return the first pod template that differs, as it was and as it is; None if none does."""
    before = old.templates
    after = new.templates
    pairs = zip(before if len(before) == len(after) else before[:1], after, strict=False)
    return next(((was, now) for was, now in pairs if was != now), None)


def _all_container_differences(old: PodTemplate, new: PodTemplate) -> Iterator[str]:
    before = {c.name: c for c in old.spec.containers}
    after = {c.name: c for c in new.spec.containers}
    for name in sorted(before.keys() | after.keys()):
        if name not in before:
            yield f"container {name} added"
        elif name not in after:
            yield f"container {name} removed"
        else:
            yield from _container_differences(before[name], after[name], alone=len(before) == 1)


def _container_differences(old: Container, new: Container, *, alone: bool) -> Iterator[str]:
    where = "" if alone else f" of {new.name}"
    if old.image != new.image:
        yield f"image{where} {old.image} -> {new.image}"
    # A limit is the request too if none is stated.
    requests = [{**r.limits, **r.requests} for r in (old.resources, new.resources)]
    for resource in sorted(requests[0].keys() | requests[1].keys()):
        was, now = (canonical_quantity(r[resource]) if resource in r else "none" for r in requests)
        if was != now:
            yield f"{resource} request{where} {was} -> {now}"


def _template_differences(old: PodTemplate, new: PodTemplate) -> Iterator[str]:
    was = old.metadata.annotations
    now = new.metadata.annotations
    plain = replace(new.spec, containers=old.spec.containers)
    if now.get(RESTART_ANNOTATION) and not was.get(RESTART_ANNOTATION):
        yield RESTARTED
    elif hidden := now.get(CHANGED_FIELDS):
        yield f"{hidden} changed"
    elif plain != old.spec or as_written(new).metadata != as_written(old).metadata:
        yield "template changed"
