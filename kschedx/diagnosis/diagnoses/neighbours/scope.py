"""Helpers for the diagnoses about pod affinity, anti-affinity, topology spread and host ports.

They find out whether such a rule is what keeps a pod Pending, look up the other pods involved, and
word phrases such as "every node that it may use" or "in zones a and b".

`evidence` holds the result of replaying the scheduler for one Pending pod. Each node rejects the
pod for one or more *causes*. `evidence.funnel` groups the nodes by their main cause. Its
`remaining_groups` has the nodes that the pod may use, because nothing permanent, such as a label or
a taint, rules them out, and `excluded_groups` has the rest. A node is *unavailable* if it is
cordoned, unhealthy, starting or about to be removed: its group then has the stage `STATE`, or it is
in `funnel.ignored_unavailable_nodes`.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, noun_and_names
from kschedx.diagnosis.diagnoses.nodes.state import unavailable_nodes
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup, only_nodes
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import DOES_NOT_EXIST, EXISTS, IN, NOTHING, Selector
from kschedx.model.cluster.scheduling.affinity import AffinityTerm
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.workloads.ownership import top_controller_of
from kschedx.model.cluster.workloads.pod_workload import BARE_POD, workload_kind_and_name
from kschedx.model.ecosystem.service_pods import service_of
from kschedx.replay.engine.causes.cause import Cause
from kschedx.rows.row import Label, Row

_MAX_WORKLOAD_ROWS: Final = 3
_MAX_NAMED_NODES: Final = 2
"""With more nodes, a phrase for all of the pod's nodes gives their number and not their names."""


def causes_on_all_available_nodes[C: Cause](
    kind: type[C], evidence: Evidence, also: type[Cause] | None = None
) -> dict[str, C]:
    """Return each node's cause of type `kind`, if that is why no available node takes the pod.

    For example, a host port is in use on every available node that the pod may use. The result is
    empty if one of these nodes has a main cause that is neither `kind` nor `also`.

    It is also empty if the pod would fit a cordoned or unhealthy node. That node's state is then
    the better explanation.
    """
    available = [
        group for group in evidence.remaining_groups if group.stage is not FunnelStage.STATE
    ]
    accepted_kinds = (kind, also or kind)
    if not available or not all(isinstance(group.cause, accepted_kinds) for group in available):
        return {}
    if unavailable_nodes(evidence):
        return {}
    return evidence.funnel.main_causes(kind, available)


def describe_usable_domains(evidence: Evidence, topology_key: str = HOSTNAME) -> str:
    """Return a phrase for all the nodes or zones that the pod may use.

    Examples are "every node", "the only available node" and "every zone that it may use".
    """
    funnel = evidence.funnel
    noun = topology_noun(topology_key)
    unavailable = [group for group in funnel.remaining_groups if group.stage is FunnelStage.STATE]
    nodes = [
        node
        for group in funnel.remaining_groups
        if group not in unavailable
        for node in group.nodes
    ]
    domains = {evidence.cluster.nodes[node].labels.get(topology_key, node) for node in nodes}
    quantifier = inflect(len(domains), "the only", "every")
    if unavailable or funnel.ignored_unavailable_nodes:
        noun = f"available {noun}"
    if topology_key == HOSTNAME:
        return f"{quantifier} {noun}{evidence.node_scope_text}"
    restriction = " that it may use" if funnel.excluded_groups else ""
    return f"{quantifier} {noun}{restriction}"


def topology_noun(topology_key: str) -> str:
    """Return a noun for one domain of a topology key, such as "zone" or "rack domain"."""
    word = topology_word(topology_key)
    return f"{topology_key} domain" if word == topology_key else word


def nodes_rejected_only_by[C: Cause](kind: type[C], evidence: Evidence) -> dict[str, C]:
    """Return the nodes whose only causes are of type `kind`, each with its cause.

    The pod would fit these nodes without that one rule. The result is empty if it fits any node.
    """
    if evidence.attempt.best_nodes:
        return {}
    nodes: set[str] = set()
    for group in evidence.attempt.grouped_traces.alike:
        if all(isinstance(cause, kind) for cause in group.first_trace.causes):
            nodes.update(
                group.causes_by_node
            )  # a mapping whose keys are the names of the group's nodes
    if not nodes:
        return {}
    return {
        node: cause for node, cause in evidence.funnel.main_causes(kind).items() if node in nodes
    }


def rejection_groups_of(nodes: Iterable[str], evidence: Evidence) -> list[RejectionGroup]:
    """Return these nodes, grouped by the main cause for which each rejects the pod."""
    return only_nodes(evidence.funnel.groups, nodes)


def look_up_pods(keys: Iterable[str], evidence: Evidence) -> list[Pod]:
    """Look up pods by "namespace/name". Duplicates and unknown pods are skipped."""
    views = map(evidence.cluster.find_pod, dict.fromkeys(keys))
    return [view.pod for view in views if view is not None]


def is_sibling(other: Pod, evidence: Evidence) -> bool:
    """Return whether `other` and the Pending pod share a top controller, such as a Deployment."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    ours = top_controller_of(pod, snapshot)
    theirs = top_controller_of(other, snapshot)
    if ours is None or theirs is None or other.namespace != pod.namespace:
        return False
    return (ours.kind, ours.name) == (theirs.kind, theirs.name)


def is_bare_pod(pod: Pod, evidence: Evidence) -> bool:
    """Return whether a pod belongs to no workload, as a static pod does."""
    return workload_kind_and_name(pod, evidence.snapshot)[0] == BARE_POD


def distinct_workloads(pods: Sequence[Pod], evidence: Evidence) -> list[str]:
    """Return the distinct workloads of these pods, such as "Deployment web" or "pod NAME"."""
    return list(dict.fromkeys(map(evidence.workload_of, pods)))


def describe_location(
    nodes: Iterable[str], evidence: Evidence, topology_key: str = HOSTNAME
) -> str:
    """Say where these nodes are: "on n1 and n2", "on each of the 6 nodes" or "in zones a and b"."""
    names = sorted(set(nodes))
    funnel = evidence.funnel
    if topology_key != HOSTNAME:
        domains = set()
        for name in names:
            node = evidence.cluster.nodes.get(name)
            if node is not None and topology_key in node.labels:
                domains.add(node.labels[topology_key])
        if domains:
            return f"in {noun_and_names(topology_noun(topology_key), sorted(domains))}"
    is_many = len(names) > _MAX_NAMED_NODES
    if is_many and set(names) == {*funnel.remaining_nodes, *funnel.ignored_unavailable_nodes}:
        return f"on each of the {len(names)} nodes{evidence.node_scope_text}"
    return f"on {name_or_count_nodes(names, evidence)}"


def workload_rows(
    pods: Sequence[Pod], evidence: Evidence, topology_key: str = HOSTNAME
) -> Iterator[Row]:
    """Yield a Found row for each workload of these pods, such as "Deployment web on n1 and n2".

    The workloads with the most pods come first. Those beyond `_MAX_WORKLOAD_ROWS` are only counted.
    """
    nodes_by_workload: dict[str, list[str]] = {}
    for pod in pods:
        nodes_by_workload.setdefault(evidence.workload_of(pod), []).append(node_of(pod))
    workloads = sorted(nodes_by_workload, key=lambda workload: -len(nodes_by_workload[workload]))
    for workload in workloads[:_MAX_WORKLOAD_ROWS]:
        place = describe_location(nodes_by_workload[workload], evidence, topology_key)
        yield Row(Label.FOUND, f"{workload} {place}")
    if rest := workloads[_MAX_WORKLOAD_ROWS:]:
        yield Row(Label.FOUND, f"pods of {format_count(len(rest), 'more workload')}")


def node_of(pod: Pod) -> str:
    """Return the node on which the scheduler counts a pod: its own, or its nominated one."""
    return pod.spec.node_name or pod.status.nominated_node_name


def term_selects_pod(term: AffinityTerm, pod: PodView, cluster: ClusterView) -> bool:
    """Return whether an affinity term selects the pod."""
    return term.matches(pod.namespace, pod.labels, cluster.namespace_labels(pod.namespace))


def find_term_selector(text: str, pod: PodView | None) -> Selector:
    """Find the selector that prints as `text` among the pod's required (anti-)affinity terms.

    A cause keeps only the text of its selector. If the pod is None or has no such term, return the
    selector that matches nothing.
    """
    terms = (*pod.affinity.required, *pod.affinity.required_anti) if pod is not None else ()
    return next((term.selector for term in terms if str(term.selector) == text), NOTHING)


_PRESENCE_WORDS: Final = frozendict() | {EXISTS: "the label", DOES_NOT_EXIST: "no label"}
"""The words before a label's key, for the operators that ask only whether the label is there."""


def describe_selected_labels(selector: Selector) -> str:
    """Describe the labels that a selector asks for, such as "with app=web, tier=a or b"."""
    if selector.empty:
        return "with any labels"
    requirements = selector.requirements or ()
    if not selector.exact and [requirement.operator for requirement in requirements] == [
        DOES_NOT_EXIST
    ]:
        return f"without the label {requirements[0].key}"
    parts = [f"{key}={value}" for key, value in sorted(selector.exact)]
    for requirement in requirements:
        if requirement.operator in _PRESENCE_WORDS:
            parts.append(f"{_PRESENCE_WORDS[requirement.operator]} {requirement.key}")
        elif requirement.operator == IN:
            parts.append(f"{requirement.key}={' or '.join(sorted(requirement.values))}")
        else:
            parts.append(str(requirement))
    return f"with {', '.join(parts) or selector}"


def describe_avoided_pods(selector: Selector) -> str:
    """Describe the pods that an anti-affinity matches: "app=web", or "pods with the label app".

    The selector's own syntax is used, unless it is empty or has Exists or DoesNotExist in it.
    """
    if selector.empty or any(
        rule.operator in _PRESENCE_WORDS for rule in selector.requirements or ()
    ):
        return f"pods {describe_selected_labels(selector)}"
    return str(selector)


def host_port_origin_clause(evidence: Evidence) -> str:
    """Return a clause on why the pod has host ports that its author may not expect; or "".

    The clause begins with a comma, and follows the list of the ports.
    """
    if service := service_of(evidence.pod):
        return (
            f", as k3s makes host ports of the ports of Service {evidence.relative_name(service)}"
        )
    if evidence.pod.spec.host_network:
        return ", as with hostNetwork each containerPort is a host port"
    return ""
