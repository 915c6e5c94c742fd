"""Details on topology spread: how many matching pods each zone or node has, and which has fewest."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.api.node import UNSCHEDULABLE
from kschedx.api.selectors import parse
from kschedx.api.words import join_names
from kschedx.cluster.ownership import revision_label_of
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.neighbours import SkewTooLarge
from kschedx.engine.causes.placement import NodeCordoned, UntoleratedTaint
from kschedx.explain.blockers import is_cordon_taint
from kschedx.explain.remark import Causes, Remark, remark

_MAX_DOMAINS: Final = 12


def emptiest_domain(
    pod: PodView, cluster: ClusterView, causes: Causes, skew: SkewTooLarge
) -> Iterator[Remark]:
    """Yield a remark if the emptiest topology domain, such as a zone, cannot take the pod.

    The emptiest domain is the one with the fewest matching pods. Because of `maxSkew`, it then
    limits the number of pods in all other domains.
    """
    nodes = cluster.index.by_labels((skew.topology_key,)).get((skew.minimum_domain,), ())
    by_node = causes.by_node
    others = [
        [cause for cause in on_node if not isinstance(cause, SkewTooLarge)]
        for on_node in (by_node.get(node.name, ()) for node in nodes)
    ]
    if not nodes or not all(others):
        return
    policies = {
        constraint.node_taints_policy or "Ignore"
        for constraint in pod.pod.spec.topology_spread_constraints
        if constraint.topology_key == skew.topology_key
    }
    cordoned = all(any(map(_is_cordon, on_node)) for on_node in others)
    tainted = all(any(isinstance(c, UntoleratedTaint) for c in on_node) for on_node in others)
    maximum = skew.minimum + skew.max_skew
    message = (
        f"{join_names([node.name for node in nodes])} cannot take the pod "
        f"({join_names([cause.subject() for cause in others[0] if not is_cordon_taint(cause)])}) but "
        f"{'counts' if len(nodes) == 1 else 'count'} as the domain with the fewest matching pods "
        f"({skew.minimum}), so no domain may have more than {maximum}"
    )
    if tainted and "Ignore" in policies:
        message += "; it counts because nodeTaintsPolicy is Ignore"
    elif cordoned and not tainted:
        message += f"; it lacks taint {UNSCHEDULABLE.key}, so nodeTaintsPolicy cannot exclude it"
    if cordoned:
        message += "; this ends once the node is uncordoned or deleted"
    yield remark(
        "minimum-held-by-closed-node",
        message,
        *(node.node for node in nodes),
        topology_key=skew.topology_key,
        domain=skew.minimum_domain,
        minimum=skew.minimum,
        most_per_domain=maximum,
        node_count=len(nodes),
        closed_by=[cause.code for cause in others[0]],
        node_taints_policies=sorted(policies),
    )


def _is_cordon(cause: Cause) -> bool:
    return isinstance(cause, NodeCordoned) or is_cordon_taint(cause)


def pods_by_domain(pod: PodView, cluster: ClusterView, key: str) -> Iterator[Remark]:
    """Yield a remark that shows how the pods are spread over the topology key `key`.

    It counts the pods in each domain that match the pod's topology spread constraint. Each count is
    broken down by the `pod-template-hash` label.
    """
    selector = next(
        (
            constraint.label_selector
            for constraint in pod.pod.spec.topology_spread_constraints
            if constraint.topology_key == key and constraint.label_selector is not None
        ),
        None,
    )
    values = [value for (value,) in cluster.index.by_labels((key,)) if value is not None]
    if selector is None or not 0 < len(values) <= _MAX_DOMAINS:
        return
    domains = {value: Counter[str]() for value in sorted(values)}
    for name, pods in cluster.select(pod.namespace, parse(selector)).items():
        if (domain := cluster.nodes[name].labels.get(key)) is not None:
            running = (other.pod for other in pods if not other.terminating)
            domains[domain].update(own.labels.get(revision_label_of(own), "") for own in running)
    revisions = {
        domain: {revision: n for revision, n in sorted(pods.items()) if revision}
        for domain, pods in domains.items()
    }
    counts = []
    for domain, total in domains.items():
        parts = ", ".join(f"{n} of {revision}" for revision, n in revisions[domain].items())
        counts.append(f"{domain} {total.total()}{f' ({parts})' if parts else ''}")
    yield remark(
        "spread-counts",
        f"matching pods by {key}: {', '.join(counts)}",
        topology_key=key,
        pods_by_domain={domain: pods.total() for domain, pods in domains.items()},
        pods_by_revision={domain: pods for domain, pods in revisions.items() if pods},
    )
