"""The link from the selector of a PodDisruptionBudget to pods.

A budget that selects no pod is valid, and nothing reports it. The next drain may then evict all
pods of its workload at once.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd
from kschedx.changes.detection.links.selectors import (
    Candidate,
    EmptySelector,
    pod_candidates,
    selector_link,
)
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
            selector = budget.spec.selector  # without one, a budget selects no pod
            pods = iter(()) if selector is None else pod_candidates(cluster, namespace, selector)
            yield selector_link(ObjectName.of(budget), next(pods, None))


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a budget that loses pods which stay, or that is new and misses its workload."""
    name = new.source.object
    before = change.before.get(PodDisruptionBudget, name.namespace, name.name)
    after = change.after.get(PodDisruptionBudget, name.namespace, name.name)
    assert after is not None
    old_selector = before.spec.selector if before else None
    earlier = pod_candidates(change.before, name.namespace, old_selector) if old else ()
    candidates = list(pod_candidates(change.after, name.namespace))
    if after.spec.selector is None:
        return _explain_lost_selector(new, earlier, candidates)
    empty = EmptySelector(name, after.spec.selector, old_selector, earlier, candidates)
    return empty.explain(change, "protect")


def _explain_lost_selector(
    link: Link, earlier: Iterable[Candidate], candidates: Sequence[Candidate]
) -> BrokenLink | None:
    """Explain a budget that loses its whole selector, if the pods that it selected stay."""
    earlier_names = {target.name for target in earlier}
    target = next((each for each in candidates if each.name in earlier_names), None)
    if target is None:
        return None
    return BrokenLink(
        source=link.source,
        target=LinkEnd(target.name),
        stayed_behind=link.source,
        clause=f"{link.source.object} would no longer protect {target.description}",
        cause="without a selector, it selects no pod",
    )
