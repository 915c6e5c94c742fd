"""The link from the selector of a PodDisruptionBudget to pods.

A budget that selects no pod is valid, and nothing reports it. The next drain may then evict all
pods of its workload at once.
"""

from collections.abc import Collection, Iterator

from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link
from kschedx.changes.detection.links.selectors import EmptySelector, pod_candidates, selector_link
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.wording.references import ObjectName


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether a budget gets a new selector, or pods lose a label."""
    if isinstance(changed.new, PodDisruptionBudget):
        old = changed.old
        return not isinstance(old, PodDisruptionBudget) or (
            old.spec.selector != changed.new.spec.selector
        )
    return changed.loses_pod_label


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each budget. It holds if the budget selects pods that are switched on."""
    for namespace in namespaces:
        for budget in cluster.objects(PodDisruptionBudget, namespace):
            if (selector := budget.spec.selector) is not None:
                found = next(pod_candidates(cluster, namespace, selector), None)
                yield selector_link(ObjectName.of(budget), found)


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a budget that loses pods which stay, or that is new and misses its workload."""
    name = new.source.object
    before = change.before.get(PodDisruptionBudget, name.namespace, name.name)
    after = change.after.get(PodDisruptionBudget, name.namespace, name.name)
    assert after is not None
    assert after.spec.selector is not None
    old_selector = before.spec.selector if before else None
    earlier = pod_candidates(change.before, name.namespace, old_selector) if old else ()
    candidates = list(pod_candidates(change.after, name.namespace))
    empty = EmptySelector(name, after.spec.selector, old_selector, earlier, candidates)
    return empty.explain(change, "protect")
