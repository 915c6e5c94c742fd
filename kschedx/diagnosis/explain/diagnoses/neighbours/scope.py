"""Helpers for the diagnoses about pod affinity, anti-affinity, topology spread and host ports."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, TypeVar

from kschedx.base.words import format_count, inflect, noun_and_names
from kschedx.diagnosis.explain.diagnoses.nodes.state import unavailable_nodes
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, RejectionGroup, only_nodes
from kschedx.diagnosis.explain.rejections.node_rows import named_or_counted
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import DOES_NOT_EXIST, EXISTS, IN, NOTHING, Selector
from kschedx.model.cluster.affinity import AffinityTerm
from kschedx.model.cluster.names import topology_word
from kschedx.model.cluster.ownership import top_controller_of
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pod_workload import BARE_POD, workload_kind_and_name
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.service_pods import service_of
from kschedx.replay.engine.causes.cause import Cause

C = TypeVar("C", bound=Cause)
_MAX_WORKLOAD_ROWS: Final = 3


def on_all_available(
    kind: type[C], evidence: Evidence, also: type[Cause] | None = None
) -> dict[str, C]:
    """Return each node's cause of type `kind`, if that is why no available node takes the pod.

    For example, a host port is in use on every available node that the pod may use. The result is
    empty if one of these nodes has a main cause that is neither `kind` nor `also`.

    It is also empty if the pod would fit a cordoned or unhealthy node. That node's state is then
    the better explanation.
    """
    groups = [group for group in evidence.left if group.stage is not FunnelStage.STATE]
    if not groups or not all(isinstance(g.cause, (kind, also or kind)) for g in groups):
        return {}
    return {} if unavailable_nodes(evidence) else evidence.funnel.causes(kind, groups)


def every(evidence: Evidence, topology_key: str = HOSTNAME) -> str:
    """Return a phrase for all the nodes or zones that the pod may use."""
    funnel = evidence.funnel
    word = topology_noun(topology_key)
    unavailable = [group for group in funnel.left if group.stage is FunnelStage.STATE]
    nodes = [node for group in funnel.left if group not in unavailable for node in group.nodes]
    domains = {evidence.cluster.nodes[node].labels.get(topology_key, node) for node in nodes}
    which = inflect(len(domains), "the only", "every")
    if unavailable or funnel.unavailable:
        word = f"available {word}"
    if topology_key == HOSTNAME:
        return f"{which} {word}{evidence.node_scope_text}"
    return f"{which} {word}{' that it may use' if funnel.excluded else ''}"


def topology_noun(topology_key: str) -> str:
    """Return a noun for one domain of a topology key, such as "zone" or "rack domain"."""
    word = topology_word(topology_key)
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


def groups_of(nodes: Iterable[str], evidence: Evidence) -> list[RejectionGroup]:
    """Return these nodes, grouped by the main cause for which each rejects the pod."""
    return only_nodes(evidence.funnel.groups, nodes)


def pods_named(keys: Iterable[str], evidence: Evidence) -> list[Pod]:
    """Look up pods by "namespace/name". Duplicates and unknown pods are skipped."""
    views = map(evidence.cluster.find, dict.fromkeys(keys))
    return [view.pod for view in views if view is not None]


def is_sibling(other: Pod, evidence: Evidence) -> bool:
    """Return whether a pod has the same top controller as the pod to explain."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    ours = top_controller_of(pod, snapshot)
    theirs = top_controller_of(other, snapshot)
    if ours is None or theirs is None or other.namespace != pod.namespace:
        return False
    return (ours.kind, ours.name) == (theirs.kind, theirs.name)


def is_bare(pod: Pod, evidence: Evidence) -> bool:
    """Return whether a pod belongs to no workload, as a static pod does."""
    return workload_kind_and_name(pod, evidence.snapshot)[0] == BARE_POD


def owners(pods: Sequence[Pod], evidence: Evidence) -> list[str]:
    """Return the distinct workloads of these pods, such as "Deployment web" or "pod NAME"."""
    return list(dict.fromkeys(map(evidence.workload_of, pods)))


def location(nodes: Iterable[str], evidence: Evidence, topology_key: str = HOSTNAME) -> str:
    """Return words such as "on n1 and n2", "on each of the 6 nodes" or "in zones a and b"."""
    names = sorted(set(nodes))
    funnel = evidence.funnel
    if topology_key != HOSTNAME:
        views = filter(None, map(evidence.cluster.nodes.get, names))
        if domains := sorted({v.labels[topology_key] for v in views if topology_key in v.labels}):
            return f"in {noun_and_names(topology_noun(topology_key), domains)}"
    if names[2:] and {*funnel.remaining_nodes, *funnel.unavailable} == set(names):
        return f"on each of the {len(names)} nodes{evidence.node_scope_text}"
    return f"on {named_or_counted(names, evidence)}"


def workload_rows(
    pods: Sequence[Pod], evidence: Evidence, topology_key: str = HOSTNAME
) -> Iterator[Row]:
    """Yield a Found row for each workload of these pods, with its nodes or zones."""
    nodes: dict[str, list[str]] = {}
    for pod in pods:
        nodes.setdefault(evidence.workload_of(pod), []).append(node_of(pod))
    ranked = sorted(nodes, key=lambda name: -len(nodes[name]))
    for name in ranked[:_MAX_WORKLOAD_ROWS]:
        yield Row(Label.FOUND, f"{name} {location(nodes[name], evidence, topology_key)}")
    if rest := ranked[_MAX_WORKLOAD_ROWS:]:
        yield Row(Label.FOUND, f"pods of {format_count(len(rest), 'more workload')}")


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
        if rule.operator in _PRESENCE:
            parts.append(f"{_PRESENCE[rule.operator]} {rule.key}")
        elif rule.operator == IN:
            parts.append(f"{rule.key}={' or '.join(sorted(rule.values))}")
        else:
            parts.append(str(rule))
    return f"with {', '.join(parts) or selector}"


def avoided(selector: Selector) -> str:
    """Describe the pods that an anti-affinity's label selector matches."""
    if selector.empty or any(rule.operator in _PRESENCE for rule in selector.requirements or ()):
        return f"pods {with_labels(selector)}"
    return str(selector)


def source_of_ports(evidence: Evidence) -> str:
    """Return why the pod has host ports, if its manifest does not name them as such."""
    if service := service_of(evidence.pod):
        return f", as k3s makes host ports of the ports of Service {evidence.name(service)}"
    if evidence.pod.spec.host_network:
        return ", as with hostNetwork each containerPort is a host port"
    return ""
