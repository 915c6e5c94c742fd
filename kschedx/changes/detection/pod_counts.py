"""Formats the phrases that say how many pods of a workload have a problem, such as "2 of 5"."""

from collections.abc import Iterable

from kschedx.base.words import inflect
from kschedx.changes.detection.new_pods.facts import NewPods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.live_pod import LivePod


def format_part_of_total(count: int, total: int, noun: str) -> str:
    """Format a part of a total, such as "2 of 5 pods", or "its only pod" if the total is 1."""
    return inflect(total, f"its only {noun}", f"{count} of {total} {noun}s")


def format_pods_would_not(
    count: int, total: int, name: ObjectName, verb: str, noun: str = "pod"
) -> str:
    """Format a clause such as "2 of the 5 pods of Deployment prod/web would not start".

    `name` is the workload or the bare pod, and `count` of its `total` pods would not do `verb`.
    """
    if name.kind == "Pod":
        return f"{name} would not {verb}"
    if total == 1:
        return f"the only {noun} of {name} would not {verb}"
    if count == total:
        return f"none of the {total} {noun}s of {name} would {verb}"
    return f"{count} of the {total} {noun}s of {name} would not {verb}"


def pod_total_and_noun(pods: NewPods, healthy: Iterable[LivePod]) -> tuple[int, str]:
    """Return the total and the noun for a phrase such as "2 of 5 pods" about a workload.

    `healthy` are the pods without a problem. For an operator's custom resource, only the roles
    that have a pod with a problem are counted, as in "2 of 5 mon pods" for a Ceph cluster.
    """
    if (resource := pods.resource) is None:
        return pods.wanted_count, "pod"
    if resource.pod_counts_by_role:
        return resource.count_peer_pods({live.pod.name for live in healthy})
    return pods.wanted_count + sum(resource.unsimulated_pod_counts.values()), "pod"
