"""The link from a HorizontalPodAutoscaler (HPA) to pods that no other HPA may have.

An HPA measures the pods that the selector of its workload matches. If another HPA measures one of
them too, both get the condition AmbiguousSelector, and only keep their minimum and maximum.

Upstream: pkg/controller/podautoscaler/horizontal.go validateAndParseSelector.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from kschedx.base.words import join_few_names
from kschedx.changes.detection.links.autoscalers import workload_of
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.selectors import Candidate, brings_new_pods
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import Repair
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.selectors import may_match
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.scalers import scaler_name


class _Key(NamedTuple):
    """Some HPAs, and the first pods that all of them measure."""

    scalers: tuple[ObjectName, ...]
    pods: tuple[ObjectName, int]


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether an HPA is written, or there are pods with new labels."""
    is_scaler = changed.new is not None and changed.changes_spec_of(HorizontalPodAutoscaler)
    return is_scaler or brings_new_pods(changed)


def _measured_workload(name: ObjectName, cluster: LinkedCluster) -> Workload | None:
    """Return the workload of an HPA; None if it has no replicas, as the HPA then rests."""
    scaler = cluster.get(HorizontalPodAutoscaler, name.namespace, name.name)
    workload = scaler and workload_of(scaler, cluster)
    return workload if workload and workload.replicas and workload.selector else None


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a broken link for each set of HPAs that measure the same pods."""
    for namespace in namespaces:
        for key in _rivals_in(namespace, cluster):
            first, second, *_ = key.scalers
            yield Link(key, _target_field(second), LinkEnd(first), LinkState.BROKEN)


def _rivals_in(namespace: str, cluster: LinkedCluster) -> Iterator[_Key]:
    scalers = cluster.objects(HorizontalPodAutoscaler, namespace)
    if len(scalers) <= 1:
        return
    # Equal selectors are resolved once, which keeps many copies of one app linear.
    by_selector: dict[str, tuple[LabelSelector, list[ObjectName]]] = {}
    for name in map(ObjectName.of, scalers):
        if (workload := _measured_workload(name, cluster)) and (selector := workload.selector):
            by_selector.setdefault(repr(selector), (selector, []))[1].append(name)
    selectors_of_pods: dict[tuple[ObjectName, int], list[str]] = {}
    for text, (selector, _) in by_selector.items():
        for pods in cluster.selected_by(namespace, selector.match_labels):
            if _is_selected(pods, selector):
                selectors_of_pods.setdefault(pods.key, []).append(text)
    first_pods = {tuple(texts): key for key, texts in sorted(selectors_of_pods.items())[::-1]}
    for texts, key in reversed(first_pods.items()):
        names = sorted(name for text in texts for name in by_selector[text][1])
        if len(names) > 1:
            yield _Key(tuple(names), key)


def _is_selected(pods: PodSource | None, selector: LabelSelector | None) -> bool:
    return pods is not None and not pods.is_switched_off and may_match(selector, pods.labels)


def _target_field(scaler: ObjectName) -> LinkEnd:
    return LinkEnd(scaler, SuspectField(("spec", "scaleTargetRef", "name")))


def _measured_before(name: ObjectName, key: _Key, change: LinkedChange) -> bool:
    workload = _measured_workload(name, change.before)
    pods = change.before.pod_source(key.pods)
    return workload is not None and _is_selected(pods, workload.selector)


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain HPAs that measure the same pods, unless all of them did so before."""
    key = new.key
    assert isinstance(key, _Key)
    newcomers = [name for name in key.scalers if not _measured_before(name, key, change)]
    pods = change.after.pod_source(key.pods)
    if not newcomers or pods is None:
        return None
    found = (_measured_workload(name, change.after) for name in key.scalers)
    workloads = list(dict.fromkeys(ObjectName.of(each) for each in found if each))
    blamed = ([name for name in newcomers if name in change.written] or newcomers)[-1]
    source = _target_field(blamed)
    cause, action = _describe(key.scalers, workloads, pods, change.after)
    names = join_few_names([name.key for name in key.scalers])
    return BrokenLink(
        (Repair(action=action),),
        source=source,
        target=LinkEnd(pods.name),
        stayed_behind=source,
        clause=f"HorizontalPodAutoscalers {names} would not scale by their metrics",
        cause=f"{cause}, and Kubernetes stops autoscalers that share a pod",
    )


def _describe(
    names: Sequence[ObjectName],
    workloads: Sequence[ObjectName],
    pods: PodSource,
    cluster: LinkedCluster,
) -> tuple[str, str]:
    """Return why the HPAs share pods, and what to do about it."""
    if len(workloads) == 1:
        scalers = (cluster.get(HorizontalPodAutoscaler, one.namespace, one.name) for one in names)
        written = join_few_names([scaler_name(scaler) for scaler in scalers if scaler])
        return f"each of them scales {workloads[0]}", f"keep only one of {written}"
    others = join_few_names([str(name) for name in workloads if name != pods.name])
    shared = Candidate.of(pods).description
    return (
        f"{shared} also match the selector of {others}",
        f"give {shared} labels that the selector of {others} does not match",
    )
