"""The diagnoses for a pod that anti-affinity or a host port keeps away from other pods."""

from collections.abc import Iterator
from typing import Self

from kschedx.base.words import (
    MAX_NAMES_LISTED,
    format_count,
    inflect,
    join_few_names,
    join_names,
)
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.neighbours.scope import (
    avoided,
    every,
    is_bare,
    is_sibling,
    location,
    matches,
    node_of,
    on_all_available,
    owners,
    pods_named,
    selector_of,
    source_of_ports,
    topology_noun,
    with_labels,
    workload_rows,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.selectors import Selector
from kschedx.model.api.workloads.workload import ROLLOUT_HASH_LABEL
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.service_pods import service_of
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom, RepelledByPod
from kschedx.replay.engine.causes.room import HostPortTaken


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
        causes = on_all_available(PodToBeApartFrom, evidence).values()
        keys = {cause.topology_key for cause in causes}
        pods = pods_named((cause.pod for cause in causes), evidence)
        if len(keys) != 1 or not all(is_sibling(pod, evidence) for pod in pods):
            return None
        if any(_avoids_revision(text, evidence) for text in {cause.selector for cause in causes}):
            return None  # that term avoids another revision, and allows many replicas per node
        return cls(keys.pop(), tuple(pod.key for pod in pods))

    def reason(self, evidence: Evidence) -> str:
        word = topology_noun(self.topology_key)
        taken = every(evidence, self.topology_key)
        return f"its anti-affinity allows one replica per {word}, and {taken} has one"

    def shared_reason(self, evidence: Evidence) -> str:
        return (
            f"it has more replicas than {topology_noun(self.topology_key)}s for its anti-affinity"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        word = topology_noun(self.topology_key)
        owner = evidence.template_owner
        pods = pods_named(self.pods, evidence)
        if owner is None or owner.one_per_node or owner.replicas <= len(pods):
            yield Row(Label.NEEDS, f"a {word} without another of its pods (anti-affinity)")
            yield from workload_rows(pods, evidence, self.topology_key)
            return
        nodes = evidence.cluster.nodes
        names = sorted(nodes[node_of(pod)].labels.get(self.topology_key, "") for pod in pods)
        yield Row(Label.NEEDS, f"{owner.replicas} {word}s for its {owner.replicas} replicas")
        which = "that it can use" if names[MAX_NAMES_LISTED:] else f"({join_names(names)})"
        yield Row(Label.FOUND, f"{format_count(len(pods), word)} {which}")


def _avoids_revision(text: str, evidence: Evidence) -> bool:
    """Return whether the selector is the one that an Argo Rollout adds against its stable pods."""
    selector = selector_of(text, evidence.attempt.pod)
    keys = [*sorted(dict(selector.exact)), *(rule.key for rule in selector.requirements or ())]
    return keys[:1] == [ROLLOUT_HASH_LABEL]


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
        causes = list(on_all_available(PodToBeApartFrom, evidence, RepelledByPod).values())
        if not causes:
            return None
        pods = pods_named((cause.pod for cause in causes), evidence)
        others = owners([pod for pod in pods if not is_sibling(pod, evidence)], evidence)
        view = evidence.attempt.pod
        first = causes[0]
        itself = any(
            str(term.selector) == first.selector and matches(term, view, evidence.cluster)
            for term in view.affinity.required_anti
        )
        keys = tuple(pod.key for pod in pods)
        return cls(first.topology_key, first.selector, keys, tuple(others), itself)

    def too_wide(self, evidence: Evidence) -> bool:
        """Return whether the selector matches one other workload besides the pod's own replicas."""
        owned = evidence.pod.metadata.controller is not None
        pods = pods_named(self.pods, evidence)
        others = [pod for pod in pods if not (is_sibling(pod, evidence) or is_bare(pod, evidence))]
        return self.matches_itself and owned and len(owners(others, evidence)) == 1

    def _avoided(self, evidence: Evidence) -> str:
        return avoided(selector_of(self.selector, evidence.attempt.pod))

    def _rules(self, evidence: Evidence) -> list[tuple[str, str]]:
        """Return the topology key and the selector of each term that rejects a node."""
        causes = evidence.funnel.causes(PodToBeApartFrom).values()
        return list(dict.fromkeys((cause.topology_key, cause.selector) for cause in causes))

    def reason(self, evidence: Evidence) -> str:
        nodes = every(evidence)
        if evidence.funnel.causes(RepelledByPod, evidence.funnel.left):
            return f"its own anti-affinity or that of other pods excludes {nodes}"
        if _avoids_revision(self.selector, evidence):
            return f"its antiAffinity avoids the stable pods, and {nodes} has one"
        if self.too_wide(evidence):
            return f"its anti-affinity also matches {self.workloads[0]}, and so excludes {nodes}"
        if self._rules(evidence)[1:]:
            return f"its anti-affinity rules together exclude {nodes}"
        domains = every(evidence, self.topology_key)
        return f"its anti-affinity to {self._avoided(evidence)} excludes {domains}"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"its anti-affinity to {self._avoided(evidence)} leaves it no node"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        for key, selector in self._rules(evidence):
            labels = with_labels(selector_of(selector, evidence.attempt.pod))
            yield Row(
                Label.NEEDS, f"a {topology_noun(key)} that has no pod {labels} (anti-affinity)"
            )
        yield from workload_rows(pods_named(self.pods, evidence), evidence, self.topology_key)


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
        causes = list(on_all_available(RepelledByPod, evidence).values())
        if not causes:
            return None
        pods = tuple(dict.fromkeys(cause.pod for cause in causes))
        return cls(causes[0].topology_key, causes[0].selector, pods)

    def _selector(self, evidence: Evidence) -> Selector:
        return selector_of(self.selector, evidence.cluster.find(self.pods[0]))

    def reason(self, evidence: Evidence) -> str:
        pods = pods_named(self.pods, evidence)
        names = owners(pods, evidence)
        whose = names[0] if len(names) == 1 else "running pods"
        if all(is_sibling(pod, evidence) for pod in pods):
            whose = "running replicas"
        return f"the anti-affinity of {whose} keeps it off {every(evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"running pods have an anti-affinity to {avoided(self._selector(evidence))}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        pods = pods_named(self.pods, evidence)
        word = topology_noun(self.topology_key)
        labels = with_labels(self._selector(evidence))
        yield Row(Label.NEEDS, f"a {word} where no pod has an anti-affinity to pods {labels}")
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
            yield from _other_namespace(evidence.attempt.pod, cause, evidence.cluster)


def _other_namespace(pod: PodView, cause: RepelledByPod, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the anti-affinity of a pod in another namespace blocks this pod."""
    other = None if cause.pod.startswith(f"{pod.namespace}/") else cluster.find(cause.pod)
    if other is None:
        return
    for term in other.affinity.required_anti:
        if term.topology_key == cause.topology_key and matches(term, pod, cluster):
            selector = str(term.namespace_selector)
            scope = f"namespaces that match {selector}"
            if pod.namespace in term.namespaces:
                scope = f"namespace {pod.namespace}"
            elif term.namespace_selector.empty:
                scope = "all namespaces (namespaceSelector {})"
            yield make_remark(
                "repels-across-namespaces",
                f"{cause.pod} is in another namespace, but its anti-affinity applies to {scope}",
                other.pod,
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
        causes = on_all_available(HostPortTaken, evidence).values()
        if not causes:
            return None
        pods = pods_named((cause.holder for cause in causes), evidence)
        return cls(
            tuple(sorted({cause.port for cause in causes})),
            tuple(pod.key for pod in pods),
            tuple(owners(pods, evidence)),
            all(is_sibling(pod, evidence) for pod in pods),
        )

    @property
    def _port(self) -> str:
        return f"host port {join_few_names([str(port) for port in self.ports], 'or')}"

    def service(self, evidence: Evidence) -> str:
        """Return the Service for which k3s generated all pods that hold the port; empty if none."""
        services = set(map(service_of, pods_named(self.holders, evidence)))
        return services.pop() if len(services) == 1 else ""

    def _holder(self, evidence: Evidence) -> str:
        service = self.service(evidence)
        return f"Service {evidence.name(service)}" if service else self.workloads[0]

    def reason(self, evidence: Evidence) -> str:
        who = f"{self._holder(evidence)} holds" if len(self.workloads) == 1 else "other pods hold"
        if self.own_replicas:
            who = inflect(len(self.holders), "another replica holds", "other replicas hold")
        nodes = list(evidence.funnel.causes(HostPortTaken))
        where = nodes[0] if is_one_per_node(evidence.pod) else every(evidence)
        return f"{who} its {self._port} on {where}"

    def shared_reason(self, evidence: Evidence) -> str:
        who = self._holder(evidence) if len(self.workloads) == 1 else "other pods"
        is_one_pod = (
            len(self.workloads) == 1
            and not self.service(evidence)
            and all(is_bare(pod, evidence) for pod in pods_named(self.holders, evidence))
        )
        if is_one_per_node(evidence.pod) and is_one_pod:
            who = "another pod"  # static pods have another name on each node
        return (
            f"it needs {self._port}, "
            f"which is held by {'its own replicas' if self.own_replicas else who}"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        causes = evidence.funnel.causes(HostPortTaken).values()
        ports = join_few_names(sorted({cause.describe_port() for cause in causes}))
        yield Row(Label.NEEDS, f"{ports}{source_of_ports(evidence)}")
        pods = pods_named(self.holders, evidence)
        if self.service(evidence):
            where = location(map(node_of, pods), evidence)
            text = f"the pods that k3s generates for {self._holder(evidence)}, {where}"
            yield Row(Label.FOUND, text)
        else:
            # For a DaemonSet's pod, the verdict has named the holder and the node.
            is_said = is_one_per_node(evidence.pod) and len(pods) == 1
            rows = workload_rows(pods, evidence)
            yield from (row.as_detail() if is_said else row for row in rows)
        if self.own_replicas:
            yield Row(Label.WHY, "each replica needs that port, so a node can run only one")
