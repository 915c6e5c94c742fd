"""Remarks about nodes and their pods: labels, taints, affinity and topology spread."""

from __future__ import annotations

import difflib
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.api.node import UNSCHEDULABLE, Node, Taint
from kschedx.api.numbers import parse_integer
from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, show_each
from kschedx.api.selectors import parse
from kschedx.api.words import format_count, join_names
from kschedx.api.workloads.workload import TEMPLATE_HASH_LABEL
from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.ownership import is_one_per_node
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView, NodeView
from kschedx.ecosystem.taints import STARTING
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.neighbours import NoPodToBeNear, RepelledByPod, SkewTooLarge
from kschedx.engine.causes.placement import NodeAffinityMismatch, NodeCordoned, UntoleratedTaint
from kschedx.engine.causes.room import InsufficientResource, TooManyPods
from kschedx.explain.blockers import is_cordon_taint
from kschedx.explain.remark import Causes, Remark, amount_fact, remark

_CONDITIONS: Final = {
    "node.kubernetes.io/not-ready": ("Ready", "not ready"),
    "node.kubernetes.io/unreachable": ("Ready", "unreachable"),
    "node.kubernetes.io/disk-pressure": ("DiskPressure", "low on disk space"),
    "node.kubernetes.io/memory-pressure": ("MemoryPressure", "low on memory"),
    "node.kubernetes.io/pid-pressure": ("PIDPressure", "low on process IDs"),
    "node.kubernetes.io/network-unavailable": ("NetworkUnavailable", "without a network"),
}
"""The taints that Kubernetes sets for node problems.

Each taint key maps to a node condition and a description, such as ("DiskPressure", "low on disk
space").
"""
_UNINITIALIZED: Final = "node.cloudprovider.kubernetes.io/uninitialized"
_KUBELET_RESOURCES: Final = (CPU, MEMORY, EPHEMERAL_STORAGE)
"""Resources that every kubelet reports."""
_SYSTEM_PRIORITY: Final = 2_000_000_000
"""The lowest priority that is reserved for system pods."""
_MAX_DOMAINS: Final = 12


def placement_remarks(pod: PodView, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    """Yield remarks that explain why nodes reject the pod."""
    yield from _labels(pod, cluster, causes)
    yield from _full_but_idle(cluster, causes)
    yield from _unreported_resources(cluster, causes)
    yield from _taints(pod, cluster, causes)
    yield from _spreading(pod, cluster, causes)
    yield from _affinity(pod, cluster, causes)


def _labels(pod: PodView, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    for key, operator, value in invalid_comparisons(pod.pod):
        yield remark(
            "value-not-an-integer",
            f"the pod's rule {key} {operator} {value} matches no node: {operator} compares integers, "
            f"and {value} is not an integer",
            key=key,
            value=value,
            operator=operator,
        )
    failed = {
        (name, requirement)
        for name, cause in causes.on_nodes(NodeAffinityMismatch)
        for requirement in cause.failed
    }
    for name, requirement in sorted(failed):
        label, operator = requirement.found, requirement.operator
        if operator in ("Gt", "Lt") and label is not None and parse_integer(label) is None:
            yield remark(
                "label-not-an-integer",
                f"{name}: label {requirement.key}={label} is not an integer, so {operator} never "
                "matches",
                cluster.nodes[name].node,
                key=requirement.key,
                value=label,
                operator=operator,
            )
    for key in sorted({requirement.key for _, requirement in failed}):
        yield from _similar_key(key, cluster)


def invalid_comparisons(pod: Pod) -> Iterator[tuple[str, str, str]]:
    """Yield the invalid `Gt` and `Lt` comparisons in the pod's required node affinity.

    A comparison is invalid if its value is not an integer. Each is given as (key, operator, value).
    """
    affinity = pod.spec.affinity
    node_affinity = affinity.node_affinity if affinity is not None else None
    required = node_affinity.required if node_affinity is not None else None
    for term in required.node_selector_terms if required is not None else ():
        for expression in term.match_expressions:
            for value in expression.values:
                if expression.operator in ("Gt", "Lt") and parse_integer(value) is None:
                    yield expression.key, expression.operator, value


def _similar_key(key: str, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark that suggests a similar label key if no node has the label `key`."""
    keys = {label for node in cluster.nodes.values() for label in node.labels}
    if key in keys:
        return
    for similar in difflib.get_close_matches(key, sorted(keys), n=1):
        nodes = [node for node in cluster.nodes.values() if similar in node.labels]
        verb = "has" if len(nodes) == 1 else "have"
        yield remark(
            "label-key-unknown",
            f"no node has label {key}, but {join_names([node.name for node in nodes])} {verb} {similar}",
            *(node.node for node in nodes),
            key=key,
            nearest_key=similar,
            node_count=len(nodes),
        )


def _full_but_idle(cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    """Yield a remark if a node has free cpu but already runs its maximum number of pods.

    That limit must be the node's only reason to reject the pod. Only the first such node is
    reported.
    """
    for name, full in causes.on_nodes(TooManyPods):
        if len(causes.by_node[name]) != 1:
            continue
        node = cluster.nodes[name]
        total = node.allocatable.get(CPU, 0)
        free = total - node.requested.get(CPU, 0)
        if free > 0:
            left, in_all = show_each(CPU, free, total)
            yield remark(
                "slots-not-usage",
                f"{name} runs its maximum of {full.allocatable} pods, although {left} of its {in_all} "
                "cpu are not requested",
                node.node,
                pods=full.pods,
                allocatable_pods=full.allocatable,
                **amount_fact("free_cpu", CPU, free),
            )
            return


def _unreported_resources(cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    silent: dict[str, list[NodeView]] = {}
    for name, cause in causes.on_nodes(InsufficientResource):
        node, resource = cluster.nodes[name], cause.resource
        if resource in _KUBELET_RESOURCES and resource not in node.node.status.allocatable:
            silent.setdefault(resource, []).append(node)
    for resource, nodes in silent.items():
        kubelets = "its kubelet does" if len(nodes) == 1 else "their kubelets do"
        yield remark(
            "resource-not-reported",
            f"{join_names([node.name for node in nodes])}: {resource} is missing in status.allocatable, "
            f"because {kubelets} not report it, not because it is used up",
            *(node.node for node in nodes),
            resource=resource,
            node_count=len(nodes),
        )


def _taints(pod: PodView, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    tainted: dict[Taint, list[NodeView]] = {}
    for name, cause in causes.on_nodes(UntoleratedTaint):
        taint = Taint(cause.key, cause.value, cause.effect)
        tainted.setdefault(taint, []).append(cluster.nodes[name])
    for taint, nodes in tainted.items():
        yield from _taint(pod, taint, nodes)


def _unready_daemon_pods(nodes: Sequence[NodeView]) -> str:
    """Return a note that lists the DaemonSet pods on these nodes that are not Ready.

    Return "" if there are none. Such a pod may be the one that has to remove a startup taint from
    its node.
    """
    unready = [
        f"{pod.key} on {node.name}"
        for node in nodes
        for pod in node.pods
        if is_one_per_node(pod.pod)
        and (ready := pod.pod.condition("Ready")) is not None
        and ready.status != "True"
    ]
    return (
        f" ({join_names(unready)} {'is' if len(unready) == 1 else 'are'} not Ready)"
        if unready
        else ""
    )


def _taint(pod: PodView, taint: Taint, nodes: Sequence[NodeView]) -> Iterator[Remark]:
    effects = sorted(
        {
            toleration.effect
            for toleration in pod.pod.spec.tolerations
            if toleration.key == taint.key and toleration.effect
        }
        - {taint.effect}
    )
    if effects:
        yield remark(
            "tolerated-with-other-effect",
            f"the pod tolerates {taint.key} only with effect {join_names(effects)}, not {taint.effect}",
            *(node.node for node in nodes),
            key=taint.key,
            effect=taint.effect,
            tolerated_effects=effects,
            node_count=len(nodes),
        )
    if node_trouble(taint.key, nodes[0].node):
        removal = f"Kubernetes removes taint {taint} once the node has recovered"
        if taint.key == _UNINITIALIZED:
            removal = (
                f"the cloud controller manager removes taint {taint} when it initializes the node"
            )
        elif taint.key not in _CONDITIONS:
            removal = f"an agent removes taint {taint} once it works on the node{_unready_daemon_pods(nodes)}"
        yield remark(
            "taint-of-condition",
            f"{removal}; a toleration would put the pod on a node that does not work",
            *(node.node for node in nodes),
            key=taint.key,
            value=taint.value,
            effect=taint.effect,
            node_count=len(nodes),
        )
    if pod.priority >= _SYSTEM_PRIORITY:
        yield remark(
            "priority-is-no-toleration",
            f"priority {pod.priority} does not override taints, only a toleration does",
            priority=pod.priority,
            key=taint.key,
        )


def node_trouble(taint_key: str, node: Node) -> str:
    """Describe the node problem that a taint indicates; empty if it indicates none.

    An example is "not ready: condition Ready=False".
    """
    if taint_key == _UNINITIALIZED:
        return "not initialized by the cloud controller manager yet"
    if taint_key not in _CONDITIONS:
        return "not ready for pods yet" if taint_key.endswith(STARTING) else ""
    kind, meaning = _CONDITIONS[taint_key]
    condition = next((c for c in node.status.conditions if c.type == kind), None)
    if condition is None:
        return meaning
    reason = f", {condition.reason}" if condition.reason else ""
    return f"{meaning}: condition {kind}={condition.status}{reason}"


def _spreading(pod: PodView, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    """Yield remarks for each topology key on which the pod would exceed maxSkew."""
    skews: dict[str, SkewTooLarge] = {}
    for _, cause in causes.on_nodes(SkewTooLarge):
        skews.setdefault(cause.topology_key, cause)
    for key, skew in skews.items():
        if skew.domains < skew.min_domains:
            yield remark(
                "too-few-domains",
                f"the nodes have {format_count(skew.domains, 'domain')} of {key}, but minDomains is "
                f"{skew.min_domains}, so the minimum counts as 0; a node in another domain would "
                "change that",
                topology_key=key,
                domain_count=skew.domains,
                min_domains=skew.min_domains,
            )
        else:
            yield from _emptiest_domain(pod, cluster, causes, skew)
        yield from _pods_by_domain(pod, cluster, key)


def _emptiest_domain(
    pod: PodView, cluster: ClusterView, causes: Causes, skew: SkewTooLarge
) -> Iterator[Remark]:
    """Yield a remark if the emptiest topology domain, such as a zone, cannot take the pod.

    The emptiest domain is the one with the fewest matching pods. Because of `maxSkew`, it then
    limits the number of pods in all other domains.
    """
    nodes = [
        node
        for node in cluster.nodes.values()
        if node.labels.get(skew.topology_key) == skew.minimum_domain
    ]
    others = [
        [
            cause
            for cause in causes.by_node.get(node.name, ())
            if not isinstance(cause, SkewTooLarge)
        ]
        for node in nodes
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


def _pods_by_domain(pod: PodView, cluster: ClusterView, key: str) -> Iterator[Remark]:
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
    values = {node.labels[key] for node in cluster.nodes.values() if key in node.labels}
    if selector is None or not 0 < len(values) <= _MAX_DOMAINS:
        return
    domains = {value: Counter[str]() for value in sorted(values)}
    matching = parse(selector)
    for name, pods in cluster.pods_in_namespace(pod.namespace).items():
        node = cluster.nodes.get(name)
        if node is not None and key in node.labels:
            for other in pods:
                if matching.matches(other.labels) and not other.terminating:
                    domains[node.labels[key]][other.labels.get(TEMPLATE_HASH_LABEL, "")] += 1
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


def _affinity(pod: PodView, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    if causes.on_nodes(NoPodToBeNear):
        yield from _self_affinity(pod, cluster)
    for _, cause in causes.on_nodes(RepelledByPod):
        yield from _other_namespace(pod, cause, cluster)


def _matches(term: AffinityTerm, pod: PodView, cluster: ClusterView) -> bool:
    return term.matches(pod.namespace, pod.labels, cluster.namespace_labels(pod.namespace))


def _self_affinity(pod: PodView, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod has affinity to pods like itself and is not the first.

    The first such pod may run anywhere. Once a matching pod is scheduled, later pods must run next
    to one.
    """
    terms = pod.affinity.required
    if not terms or not all(_matches(term, pod, cluster) for term in terms):
        return
    others = [
        other
        for node in cluster.nodes.values()
        for other in node.pods
        if all(_matches(term, other, cluster) for term in terms)
    ]
    if others:
        names = [
            f"{other.key} on {other.pod.spec.node_name}"
            f"{' (being deleted)' if other.terminating else ''}"
            for other in others
        ]
        yield remark(
            "not-the-first-of-its-kind",
            f"the pod matches its own affinity rule, but must now run next to {join_names(names)}",
            *(other.pod for other in others),
            pod_count=len(others),
            terminating_count=sum(other.terminating for other in others),
        )


def _other_namespace(pod: PodView, cause: RepelledByPod, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the anti-affinity of a pod in another namespace blocks this pod.

    The remark says which namespaces that anti-affinity applies to.
    """
    other = cluster.find(cause.pod)
    if other is None or other.namespace == pod.namespace:
        return
    for term in other.affinity.required_anti:
        if term.topology_key == cause.topology_key and _matches(term, pod, cluster):
            selector = str(term.namespace_selector)
            scope = f"namespaces that match {selector}"
            if pod.namespace in term.namespaces:
                scope = f"namespace {pod.namespace}"
            elif selector == "everything":
                scope = "all namespaces (namespaceSelector {})"
            yield remark(
                "repels-across-namespaces",
                f"{cause.pod} is in another namespace, but its anti-affinity applies to {scope}",
                other.pod,
                namespaces=sorted(term.namespaces),
                namespace_selector=selector,
            )
            return
