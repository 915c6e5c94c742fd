"""Detection of custom `schedulerName` values that refer to a form of kube-scheduler."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.ecosystem.schedulers import BY_DOMAIN, SCHEDULERS, UNLISTED, KubeBased
from kschedx.schedulers.kube.configuration import DEFAULT_SCHEDULER, KubeBasedName
from kschedx.snapshot.snapshot import Snapshot


def other_names(snapshot: Snapshot) -> Iterator[KubeBasedName]:
    """Yield the non-default scheduler names that refer to a variant of kube-scheduler.

    Known names are looked up in a built-in list. An unknown name is included if the scheduling
    messages of its pods look like those of kube-scheduler.
    """
    labels = {label for node in snapshot.all(Node).values() for label in node.labels}
    by_name: dict[str, list[Pod]] = {
        name: []  # a manifest may name it before any pod does
        for name, product in SCHEDULERS.items()
        if isinstance(product, KubeBased) and product.node_label in labels
    }
    for pod in snapshot.all(Pod).values():
        if pod.spec.scheduler_name != DEFAULT_SCHEDULER:
            by_name.setdefault(pod.spec.scheduler_name, []).append(pod)
    for name, pods in sorted(by_name.items()):
        product = SCHEDULERS.get(name) or BY_DOMAIN.get(name.rpartition("/")[0])
        if product is None and _writes_as_kube_scheduler(pods):
            product = UNLISTED
        if isinstance(product, KubeBased):
            built_in = product.node_label in labels
            yield KubeBasedName(name, product, runs=built_in or any(map(_was_tried, pods)))


def _was_tried(pod: Pod) -> bool:
    condition = pod.condition("PodScheduled")
    return bool(pod.spec.node_name) or (
        condition is not None and condition.reason != "SchedulingGated"
    )


def _writes_as_kube_scheduler(pods: Sequence[Pod]) -> bool:
    from kschedx.explain.agreement import parse_fit_error

    conditions = filter(None, (pod.condition("PodScheduled") for pod in pods))
    return any(parse_fit_error(condition.message) for condition in conditions)
