"""Tells which pods are expendable: they only use spare room, and are meant to give it up.

A cluster often has a lowest PriorityClass for batch work, so that other workloads can preempt its
pods. That is then no risk of a change, although the answer still shows it.
"""

from collections.abc import Iterable

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.ecosystem.node_groups import EXPENDABLE_PRIORITY_CUTOFF
from kschedx.model.snapshot.snapshot import Snapshot


def is_expendable(pod: Pod, cluster: Snapshot) -> bool:
    """Return whether the pod's priority or its PriorityClass makes it expendable."""
    name = pod.spec.priority_class_name
    if pod.priority < EXPENDABLE_PRIORITY_CUTOFF or name in cluster.expendable_classes:
        return True
    # A change that writes the annotation must not switch off its own check.
    priority_class = (cluster.before_changes or cluster).get(PriorityClass, name)
    return priority_class is not None and priority_class.is_expendable


def has_expendable_pods(cluster: Snapshot) -> bool:
    """Return whether an expendable pod has a node, and so could be preempted."""
    pods = cluster.all(Pod).values()
    return any(pod.spec.node_name and is_expendable(pod, cluster) for pod in pods)


def is_lowest_class(name: str, cluster: Snapshot) -> bool:
    """Return whether the cluster has a PriorityClass with this name, and none below it."""
    classes = cluster.all(PriorityClass)
    return name in classes and all(classes[name].value <= other.value for other in classes.values())


def with_expendable_classes(cluster: Snapshot, names: Iterable[str]) -> Snapshot:
    """Return the cluster with these PriorityClasses taken to be expendable."""
    classes = cluster.expendable_classes.union(names)
    if classes == cluster.expendable_classes:
        return cluster  # Caches know a snapshot by its identity.
    return replace(cluster, expendable_classes=classes)


def expendable_class_names(items: Iterable[Object]) -> list[str]:
    """Return the names of the PriorityClasses among `items` that have the annotation."""
    return [item.name for item in items if isinstance(item, PriorityClass) and item.is_expendable]
