"""Diagnoses for a pod that anti-affinity or a host port keeps away from other pods.

A typical case is a Deployment with four replicas, three nodes, and an anti-affinity that allows one
replica per node. `evidence` holds the result of replaying the scheduler for the pod, with a cause
for each node: `PodAntiAffinityConflict` for the pod's own anti-affinity, `RepelledByPod` for that
of a running pod, or `HostPortTaken`. A *sibling* is a pod of the same workload.

Each `recognize` returns None unless its diagnosis applies. `reason` is the clause for the headline,
and `shared_reason` is a more general one, by which the list of all Pending pods groups its pods.
"""

from collections.abc import Iterator
from typing import Self

from kschedx.base.words import (
    MAX_NAMES_LISTED,
    format_count,
    inflect,
    join_few_names,
    join_names,
)
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.neighbours.scope import (
    causes_on_all_available_nodes,
    describe_avoided_pods,
    describe_location,
    describe_selected_labels,
    describe_usable_domains,
    distinct_workloads,
    find_term_selector,
    host_port_origin_clause,
    is_bare_pod,
    is_sibling,
    look_up_pods,
    node_of,
    term_selects_pod,
    topology_noun,
    workload_rows,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.selectors import Selector
from kschedx.model.api.workloads.workload import ROLLOUT_HASH_LABEL
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.service_pods import service_of
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict, RepelledByPod
from kschedx.replay.engine.causes.room import HostPortTaken
from kschedx.rows.row import Label, Row


class MoreReplicasThanDomains(Diagnosis):
    """The workload's anti-affinity allows one replica per node or zone, and all are taken."""

    code = "more-replicas-than-domains"
    may_need_nodes = True
    helps = "Run fewer replicas, make the anti-affinity a preference, or add a node or zone."

    topology_key: str
    pods: tuple[str, ...]
    """One pod of the workload for each node or zone."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = causes_on_all_available_nodes(PodAntiAffinityConflict, evidence).values()
        topology_keys = {cause.topology_key for cause in causes}
        pods = look_up_pods((cause.pod for cause in causes), evidence)
        if len(topology_keys) != 1 or not all(is_sibling(pod, evidence) for pod in pods):
            return None
        selectors = {cause.selector for cause in causes}
        if any(_avoids_stable_revision(selector, evidence) for selector in selectors):
            return None  # such a term avoids another revision, and allows many replicas per node
        return cls(topology_keys.pop(), tuple(pod.key for pod in pods))

    def reason(self, evidence: Evidence) -> str:
        domain = topology_noun(self.topology_key)
        every_domain = describe_usable_domains(evidence, self.topology_key)
        return f"its anti-affinity allows one replica per {domain}, and {every_domain} has one"

    def shared_reason(self, evidence: Evidence) -> str:
        return (
            f"it has more replicas than {topology_noun(self.topology_key)}s for its anti-affinity"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        noun = topology_noun(self.topology_key)
        owner = evidence.template_owner
        pods = look_up_pods(self.pods, evidence)
        if owner is None or owner.one_per_node or owner.replicas <= len(pods):
            # The number of replicas is unknown or does not explain the shortage, so do not cite it.
            yield Row(Label.NEEDS, f"a {noun} without another of its pods (anti-affinity)")
            yield from workload_rows(pods, evidence, self.topology_key)
            return
        nodes = evidence.cluster.nodes
        domains = sorted(nodes[node_of(pod)].labels.get(self.topology_key, "") for pod in pods)
        yield Row(Label.NEEDS, f"{owner.replicas} {noun}s for its {owner.replicas} replicas")
        if len(domains) > MAX_NAMES_LISTED:
            yield Row(Label.FOUND, f"{format_count(len(pods), noun)} that it can use")
        else:
            yield Row(Label.FOUND, f"{format_count(len(pods), noun)} ({join_names(domains)})")


def _avoids_stable_revision(selector_text: str, evidence: Evidence) -> bool:
    """Return whether a selector is the one that an Argo Rollout adds against its stable pods.

    That selector is recognized by its first key, which is the label with the revision's hash.
    """
    selector = find_term_selector(selector_text, evidence.attempt.pod)
    keys = sorted(dict(selector.exact))
    keys += [requirement.key for requirement in selector.requirements or ()]
    return bool(keys) and keys[0] == ROLLOUT_HASH_LABEL


class KeptApart(Diagnosis):
    """The pod's anti-affinity matches other pods, and so excludes every node that it may use.

    Often the selector is meant for the pod's own replicas, but also matches another workload.
    """

    code = "kept-apart"
    may_need_nodes = True
    helps = "Narrow the selector, add a node, or make the rule a preference."

    topology_key: str
    selector: str
    pods: tuple[str, ...]
    """For each node or zone, one pod there that the anti-affinity matches."""
    workloads: tuple[str, ...]
    """The workloads of the matched pods, except this pod's own."""
    matches_itself: bool

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = list(
            causes_on_all_available_nodes(
                PodAntiAffinityConflict, evidence, also=RepelledByPod
            ).values()
        )
        if not causes:
            return None
        pods = look_up_pods((cause.pod for cause in causes), evidence)
        other_workloads = distinct_workloads(
            [pod for pod in pods if not is_sibling(pod, evidence)], evidence
        )
        pending_pod = evidence.attempt.pod
        first = causes[0]
        matches_itself = any(
            str(term.selector) == first.selector
            and term_selects_pod(term, pending_pod, evidence.cluster)
            for term in pending_pod.affinity.required_anti
        )
        pod_keys = tuple(pod.key for pod in pods)
        return cls(
            first.topology_key, first.selector, pod_keys, tuple(other_workloads), matches_itself
        )

    def is_selector_too_wide(self, evidence: Evidence) -> bool:
        """Return whether the selector matches one other workload besides the pod's own replicas.

        The selector was then probably meant for the pod's own replicas only.
        """
        has_controller = evidence.pod.metadata.controller is not None
        pods = look_up_pods(self.pods, evidence)
        foreign_pods = [
            pod for pod in pods if not (is_sibling(pod, evidence) or is_bare_pod(pod, evidence))
        ]
        return (
            self.matches_itself
            and has_controller
            and len(distinct_workloads(foreign_pods, evidence)) == 1
        )

    def _describe_avoided_pods(self, evidence: Evidence) -> str:
        return describe_avoided_pods(find_term_selector(self.selector, evidence.attempt.pod))

    def _rejecting_terms(self, evidence: Evidence) -> list[tuple[str, str]]:
        """Return the topology key and the selector of each term that rejects a node."""
        causes = evidence.funnel.main_causes(PodAntiAffinityConflict).values()
        return list(dict.fromkeys((cause.topology_key, cause.selector) for cause in causes))

    def reason(self, evidence: Evidence) -> str:
        every_node = describe_usable_domains(evidence)
        if evidence.funnel.main_causes(RepelledByPod, evidence.funnel.remaining_groups):
            return f"its own anti-affinity or that of other pods excludes {every_node}"
        if _avoids_stable_revision(self.selector, evidence):
            return f"its antiAffinity avoids the stable pods, and {every_node} has one"
        if self.is_selector_too_wide(evidence):
            return (
                f"its anti-affinity also matches {self.workloads[0]}, and so excludes {every_node}"
            )
        if len(self._rejecting_terms(evidence)) > 1:
            return f"its anti-affinity rules together exclude {every_node}"
        every_domain = describe_usable_domains(evidence, self.topology_key)
        return (
            f"its anti-affinity to {self._describe_avoided_pods(evidence)} excludes {every_domain}"
        )

    def shared_reason(self, evidence: Evidence) -> str:
        return f"its anti-affinity to {self._describe_avoided_pods(evidence)} leaves it no node"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        for key, selector in self._rejecting_terms(evidence):
            labels = describe_selected_labels(find_term_selector(selector, evidence.attempt.pod))
            yield Row(
                Label.NEEDS, f"a {topology_noun(key)} that has no pod {labels} (anti-affinity)"
            )
        yield from workload_rows(look_up_pods(self.pods, evidence), evidence, self.topology_key)


class Repelled(Diagnosis):
    """The anti-affinity of running pods matches this pod, and keeps it off their nodes or zones.

    Anti-affinity works in both directions, so it also blocks a pod that has no such rule itself.
    """

    code = "repelled"
    may_need_nodes = True
    helps = "Narrow the other pods' rule, change this pod's labels, or add a node."

    topology_key: str
    selector: str
    pods: tuple[str, ...]
    """For each node or zone, one pod there whose anti-affinity matches this pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = list(causes_on_all_available_nodes(RepelledByPod, evidence).values())
        if not causes:
            return None
        pods = tuple(dict.fromkeys(cause.pod for cause in causes))
        return cls(causes[0].topology_key, causes[0].selector, pods)

    def _selector(self, evidence: Evidence) -> Selector:
        """Return the label selector of the running pod's anti-affinity term."""
        return find_term_selector(self.selector, evidence.cluster.find_pod(self.pods[0]))

    def reason(self, evidence: Evidence) -> str:
        pods = look_up_pods(self.pods, evidence)
        workloads = distinct_workloads(pods, evidence)
        if all(is_sibling(pod, evidence) for pod in pods):
            rule_owner = "running replicas"
        elif len(workloads) == 1:
            rule_owner = workloads[0]
        else:
            rule_owner = "running pods"
        return f"the anti-affinity of {rule_owner} keeps it off {describe_usable_domains(evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        avoided = describe_avoided_pods(self._selector(evidence))
        return f"running pods have an anti-affinity to {avoided}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        pods = look_up_pods(self.pods, evidence)
        domain = topology_noun(self.topology_key)
        labels = describe_selected_labels(self._selector(evidence))
        yield Row(Label.NEEDS, f"a {domain} where no pod has an anti-affinity to pods {labels}")
        yield from workload_rows(pods, evidence, self.topology_key)
        if all(is_sibling(pod, evidence) for pod in pods):
            yield Row(
                Label.WHY, "running pods keep the rule, even if the template no longer has it"
            )
        elif any(pod.namespace != evidence.pod.namespace for pod in pods):
            yield Row(Label.WHY, f"the rule also applies to namespace {evidence.pod.namespace}")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for _, cause in evidence.causes.on_nodes(RepelledByPod):
            yield from _remark_on_other_namespace(evidence.attempt.pod, cause, evidence.cluster)


def _remark_on_other_namespace(
    pod: PodView, cause: RepelledByPod, cluster: ClusterView
) -> Iterator[Remark]:
    """Yield a remark if the anti-affinity of a pod in another namespace blocks `pod`."""
    if cause.pod.startswith(f"{pod.namespace}/"):
        return
    running_pod = cluster.find_pod(cause.pod)
    if running_pod is None:
        return
    for term in running_pod.affinity.required_anti:
        if term.topology_key != cause.topology_key or not term_selects_pod(term, pod, cluster):
            continue
        selector = str(term.namespace_selector)
        if pod.namespace in term.namespaces:
            scope = f"namespace {pod.namespace}"
        elif term.namespace_selector.empty:
            scope = "all namespaces (namespaceSelector {})"
        else:
            scope = f"namespaces that match {selector}"
        yield make_remark(
            "repels-across-namespaces",
            f"{cause.pod} is in another namespace, but its anti-affinity applies to {scope}",
            running_pod.pod,
            namespaces=sorted(term.namespaces),
            namespace_selector=selector,
        )
        return


class HostPortInUse(Diagnosis):
    """The pod needs a host port, but other pods already use it on every node that the pod may use.

    With hostNetwork, every containerPort is a host port.
    """

    code = "host-port-in-use"
    may_need_nodes = True
    helps = "Use another port or a Service. If two installations do the same job, remove one."

    ports: tuple[int, ...]
    holders: tuple[str, ...]
    """For each node, one pod that uses the port there."""
    workloads: tuple[str, ...]
    """The workloads of the pods that use the port."""
    own_replicas: bool
    """Whether all pods that use the port belong to this pod's own workload."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = causes_on_all_available_nodes(HostPortTaken, evidence).values()
        if not causes:
            return None
        pods = look_up_pods((cause.holder for cause in causes), evidence)
        return cls(
            ports=tuple(sorted({cause.port for cause in causes})),
            holders=tuple(pod.key for pod in pods),
            workloads=tuple(distinct_workloads(pods, evidence)),
            own_replicas=all(is_sibling(pod, evidence) for pod in pods),
        )

    @property
    def _port_phrase(self) -> str:
        return f"host port {join_few_names([str(port) for port in self.ports], 'or')}"

    def holding_service(self, evidence: Evidence) -> str:
        """Return the Service for which k3s generated all pods that hold the port; empty if none.

        k3s implements a LoadBalancer Service with pods that use the Service's ports as host ports.
        """
        services = set(map(service_of, look_up_pods(self.holders, evidence)))
        return services.pop() if len(services) == 1 else ""

    def _holder_name(self, evidence: Evidence) -> str:
        """Return the name of the Service, or else of the first workload, that holds the port."""
        service = self.holding_service(evidence)
        return f"Service {evidence.relative_name(service)}" if service else self.workloads[0]

    def reason(self, evidence: Evidence) -> str:
        if self.own_replicas:
            subject_and_verb = inflect(
                len(self.holders), "another replica holds", "other replicas hold"
            )
        elif len(self.workloads) == 1:
            subject_and_verb = f"{self._holder_name(evidence)} holds"
        else:
            subject_and_verb = "other pods hold"
        nodes = list(evidence.funnel.main_causes(HostPortTaken))
        # A pod of a DaemonSet can use only one node, so name that node.
        place = nodes[0] if is_one_per_node(evidence.pod) else describe_usable_domains(evidence)
        return f"{subject_and_verb} its {self._port_phrase} on {place}"

    def shared_reason(self, evidence: Evidence) -> str:
        if self.own_replicas:
            holder = "its own replicas"
        elif len(self.workloads) != 1:
            holder = "other pods"
        elif is_one_per_node(evidence.pod) and self._is_held_by_bare_pod(evidence):
            # A static pod has another name on each node. With that name in the text, the pods of
            # a DaemonSet would not share a row.
            holder = "another pod"
        else:
            holder = self._holder_name(evidence)
        return f"it needs {self._port_phrase}, which is held by {holder}"

    def _is_held_by_bare_pod(self, evidence: Evidence) -> bool:
        """Return whether the pods that hold the port belong to no workload and to no Service."""
        if self.holding_service(evidence):
            return False
        return all(is_bare_pod(pod, evidence) for pod in look_up_pods(self.holders, evidence))

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        causes = evidence.funnel.main_causes(HostPortTaken).values()
        ports = join_few_names(sorted({cause.describe_port() for cause in causes}))
        yield Row(Label.NEEDS, f"{ports}{host_port_origin_clause(evidence)}")
        pods = look_up_pods(self.holders, evidence)
        if self.holding_service(evidence):
            where = describe_location(map(node_of, pods), evidence)
            text = f"the pods that k3s generates for {self._holder_name(evidence)}, {where}"
            yield Row(Label.FOUND, text)
        else:
            # For a DaemonSet's pod, the headline has named the holder and the node.
            repeats_headline = is_one_per_node(evidence.pod) and len(pods) == 1
            for row in workload_rows(pods, evidence):
                yield row.as_detail() if repeats_headline else row
        if self.own_replicas:
            yield Row(Label.WHY, "each replica needs that port, so a node can run only one")
