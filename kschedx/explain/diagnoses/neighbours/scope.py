"""Helpers for the diagnoses about pod affinity, anti-affinity, topology spread and host ports."""

from collections.abc import Iterable, Sequence
from typing import Final, TypeVar

from kschedx.api.pod import Pod
from kschedx.api.selectors import DOES_NOT_EXIST, EXISTS, NOTHING, Selector
from kschedx.api.words import agree, few_names
from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.names import BARE_POD, domain_word, workload_kind_and_name
from kschedx.cluster.ownership import top_controller_of
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.explain.diagnoses.nodes.state import unavailable_nodes
from kschedx.explain.evidence import Evidence
from kschedx.explain.rejections.funnel import NodeGroup, Stage

C = TypeVar("C", bound=Cause)
GROUPS_TOLD = 2
"""The maximum number of node groups to describe in sentences. With more, a table is shown.

One group is the nodes that the affinity or spread rule rejects, the other those that it allows.
"""


def on_all_available(
    kind: type[C], evidence: Evidence, also: type[Cause] | None = None
) -> dict[str, C]:
    """Return each node's cause of type `kind`, if that is why no available node takes the pod.

    For example, a host port is in use on every available node that the pod may use. The result is
    empty if one of these nodes has a main cause that is neither `kind` nor `also`.

    It is also empty if the pod would fit a cordoned or unhealthy node. That node's state is then
    the better explanation.
    """
    groups = [group for group in evidence.left if group.stage is not Stage.STATE]
    if not groups or not all(isinstance(g.cause, (kind, also or kind)) for g in groups):
        return {}
    return {} if unavailable_nodes(evidence) else evidence.funnel.causes(kind, groups)


def every(evidence: Evidence, topology_key: str = "kubernetes.io/hostname") -> str:
    """Return a phrase for all the nodes or zones that the pod may use."""
    funnel, word = evidence.funnel, domain_noun(topology_key)
    unavailable = [group for group in funnel.left if group.stage is Stage.STATE]
    nodes = [node for group in funnel.left if group not in unavailable for node in group.nodes]
    domains = {evidence.cluster.nodes[node].labels.get(topology_key, node) for node in nodes}
    which = agree(len(domains), "the only", "every")
    if unavailable:
        return f"{which} available {word}"
    if word == "node":
        return f"{which} node{evidence.scope}"
    return f"{which} {word}{' that it may use' if funnel.excluded else ''}"


def domain_noun(topology_key: str) -> str:
    """Return a noun for one domain of a topology key, such as "zone" or "rack domain"."""
    word = domain_word(topology_key)
    return f"{topology_key} domain" if word == topology_key else word


def alone_on(kind: type[C], evidence: Evidence) -> dict[str, C]:
    """Return the nodes whose only causes are of type `kind`, each with its cause."""
    if evidence.attempt.winners:
        return {}
    groups = evidence.attempt.grouped.alike
    only = (g.causes for g in groups if all(isinstance(c, kind) for c in g.example.causes))
    nodes = set[str]().union(*only)
    found = evidence.funnel.causes(kind) if nodes else {}
    return {node: cause for node, cause in found.items() if node in nodes}


def groups_of(nodes: Iterable[str], evidence: Evidence) -> list[NodeGroup]:
    """Return these nodes, grouped by the main cause for which each rejects the pod."""
    wanted = set(nodes)
    groups = (
        NodeGroup(group.stage, {n: cause for n, cause in group.causes.items() if n in wanted})
        for group in evidence.funnel.groups
    )
    return [group for group in groups if group.causes]


def pods_named(keys: Iterable[str], evidence: Evidence) -> list[Pod]:
    """Look up pods by "namespace/name". Duplicates and unknown pods are skipped."""
    views = map(evidence.cluster.find, dict.fromkeys(keys))
    return [view.pod for view in views if view is not None]


def is_sibling(other: Pod, evidence: Evidence) -> bool:
    """Return whether a pod has the same top controller as the pod to explain."""
    pod, snapshot = evidence.pod, evidence.snapshot
    ours, theirs = top_controller_of(pod, snapshot), top_controller_of(other, snapshot)
    if ours is None or theirs is None or other.namespace != pod.namespace:
        return False
    return (ours.kind, ours.name) == (theirs.kind, theirs.name)


def is_bare(pod: Pod, evidence: Evidence) -> bool:
    """Return whether a pod belongs to no workload, as a static pod does."""
    return workload_kind_and_name(pod, evidence.snapshot)[0] == BARE_POD


def owners(pods: Sequence[Pod], evidence: Evidence) -> list[str]:
    """Return the distinct workloads of these pods, such as "Deployment web" or "pod NAME"."""
    return list(dict.fromkeys(map(evidence.workload_of, pods)))


def placed(pods: Sequence[Pod], evidence: Evidence) -> str:
    """Name pods with their nodes, such as "a on n1 and b on n2"."""
    return few_names([f"{evidence.name(pod.key)} on {node_of(pod)}" for pod in pods])


def node_of(pod: Pod) -> str:
    """Return the node on which the scheduler counts a pod: its own, or its nominated one."""
    return pod.spec.node_name or pod.status.nominated_node_name


def matches(term: AffinityTerm, pod: PodView, cluster: ClusterView) -> bool:
    """Return whether an affinity term selects the pod."""
    return term.matches(pod.namespace, pod.labels, cluster.namespace_labels(pod.namespace))


def selector_of(text: str, pod: PodView | None) -> Selector:
    """Return the selector of the pod's required term that a cause shows as `text`."""
    terms = (*pod.affinity.required, *pod.affinity.required_anti) if pod is not None else ()
    return next((term.selector for term in terms if str(term.selector) == text), NOTHING)


_PRESENCE: Final = {EXISTS: "the label", DOES_NOT_EXIST: "no label"}


def with_labels(selector: Selector) -> str:
    """Describe the labels that a selector asks for, in plain words."""
    if selector.empty:
        return "with any labels"
    rules = selector.requirements or ()
    if not selector.exact and [rule.operator for rule in rules] == [DOES_NOT_EXIST]:
        return f"without the label {rules[0].key}"
    parts = [f"{key}={value}" for key, value in sorted(selector.exact)]
    for rule in rules:
        words = _PRESENCE.get(rule.operator)
        parts.append(f"{words} {rule.key}" if words else str(rule))
    return f"with {', '.join(parts) or selector}"


def avoided(selector: Selector) -> str:
    """Describe the pods that an anti-affinity's label selector matches."""
    if selector.empty or any(rule.operator in _PRESENCE for rule in selector.requirements or ()):
        return f"pods {with_labels(selector)}"
    return str(selector)
